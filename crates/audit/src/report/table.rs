//! Human-readable output: the tables of declared and undeclared locks, the findings, a summary and
//! the next commands.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use fencedlock_catalog::findings::{Severity, object::LocatedFinding};
use fencedlock_core::{
    api::Verdict,
    util::text::{and_more, plural, printable},
};

use super::{
    counts::{FindingCounts, unexcused},
    next_commands::{self, Omitted},
    undeclared::{self, Listed},
    unread,
};
use crate::{
    assess::{coverage::Coverages, survey::Survey, verdicts::Assessment},
    inventory::is_undeclared,
    table,
};

/// The options of the table format. The output stream strips colours if the user has disabled them.
#[derive(Clone, Copy, Debug, Default)]
pub struct TerminalStyle<'a> {
    pub colour: bool,
    /// The column at which text wraps; `None` if the output is not a terminal.
    pub width: Option<usize>,
    /// Whether to list all unread input, instead of one example of each kind.
    pub list_unread: bool,
    /// Whether to list every site of an undeclared lock, and its finding.
    pub verbose: bool,
    /// The command that repeats this audit, for the suggested commands.
    pub command: &'a str,
}

impl TerminalStyle<'_> {
    fn paint(self, style: Style, text: &str) -> String {
        if self.colour { format!("{style}{text}{style:#}") } else { text.to_owned() }
    }
}

const fn style(severity: Severity) -> Style {
    let colour = match severity {
        Severity::Error => AnsiColor::Red,
        Severity::Warning => AnsiColor::Yellow,
        Severity::Info => AnsiColor::Cyan,
    };
    colour.on_default().bold()
}

/// Writes the report. Findings are streamed, because there can be many thousands.
pub fn write(
    out: &mut impl Write,
    result: &Assessment,
    coverages: &Coverages,
    survey: &Survey,
    terminal: &TerminalStyle<'_>,
) -> io::Result<()> {
    let undeclared = undeclared::list(result, coverages, survey);
    let unread = survey.unread(result);
    if !result.locks.is_empty() {
        writeln!(out, "{}", verdicts(result, coverages, terminal.width))?;
    }
    if !undeclared.is_empty() {
        let gap = if result.locks.is_empty() { "" } else { "\n" };
        let rows: Vec<_> =
            undeclared.iter().flat_map(|lock| undeclared::rows(lock, terminal.verbose)).collect();
        writeln!(out, "{gap}{}", table::render_within(&undeclared::HEADER, &rows, terminal.width))?;
        advice(out, result, &undeclared, survey, *terminal)?;
    } else if result.locks.is_empty() && unread.is_empty() && result.unread.is_empty() {
        writeln!(out, "No lock was found.")?;
    } else if result.locks.is_empty() {
        writeln!(out, "Some input was not read (see below). The rest shows no lock.")?;
    }
    let is_listed = |found: &LocatedFinding| !terminal.verbose && is_undeclared(found.finding.rule);
    for found in unexcused(result).filter(|found| !unread::is_summarized(found) && !is_listed(found)) {
        finding(out, found, *terminal)?;
        if let Some(at) = coverages.finding_checked_at(found) {
            writeln!(out, "  checked at {at}")?;
        }
    }
    for note in &result.unread {
        let head = terminal.paint(style(Severity::Warning), "note:");
        writeln!(out, "\n{head} {}", printable(note))?;
    }
    let input = unread::summary(survey, &unread, terminal.list_unread);
    writeln!(out, "\n{input}{}", summary(result, undeclared.len()))?;
    let omitted =
        Omitted { sites: !terminal.verbose, unread: !terminal.list_unread && unread::is_abridged(&unread) };
    let commands = next_commands::choose(result, &undeclared, terminal.command, omitted);
    if !commands.is_empty() {
        writeln!(out, "\nNext:")?;
    }
    commands.iter().try_for_each(|(command, purpose)| writeln!(out, "  {}  # {purpose}", printable(command)))
}

/// Writes one line for the findings of each rule about undeclared locks, and then the advice for all of them.
fn advice(
    out: &mut impl Write,
    result: &Assessment,
    locks: &[Listed<'_>],
    survey: &Survey,
    terminal: TerminalStyle<'_>,
) -> io::Result<()> {
    let mut rules: Vec<(&LocatedFinding, usize)> = Vec::new();
    for found in unexcused(result).filter(|found| is_undeclared(found.finding.rule)) {
        match rules.iter_mut().find(|(first, _)| first.finding.rule == found.finding.rule) {
            Some((_, more)) => *more += 1,
            None => rules.push((found, 0)),
        }
    }
    if !rules.is_empty() {
        writeln!(out)?;
    }
    for (LocatedFinding { object, place, finding, .. }, more) in rules {
        let head =
            terminal.paint(style(finding.severity), &format!("{}[{}]", finding.severity, finding.rule.id));
        let first = if object.kind.is_empty() { place.file.to_string() } else { object.to_string() };
        writeln!(out, "{head}: {}{}", printable(&first), and_more(more))?;
    }
    undeclared::advice(locks, survey)
        .iter()
        .try_for_each(|line| writeln!(out, "{}", wrap(&printable(line), terminal.width)))
}

fn verdicts(result: &Assessment, coverages: &Coverages, width: Option<usize>) -> String {
    let row = |lock: &crate::assess::verdicts::EvaluatedLock| {
        let (good, all) = lock.judged.summary;
        let mut row = vec![
            lock.id.namespace.to_string(),
            lock.id.name.to_string(),
            lock.class.map_or_else(|| "?".to_owned(), |class| format!("{class:?}")),
            format!("{:?}", lock.judged.verdict),
            lock.judged.reason.to_owned(),
            format!("{good}/{all}"),
        ];
        row.extend(coverages.fencing(&lock.id).map(|fencing| fencing.fenced.to_string()));
        row
    };
    // List locks with problems first.
    let mut locks: Vec<_> = result.locks.iter().collect();
    locks.sort_by_key(|lock| {
        matches!(lock.judged.verdict, Verdict::NotRequired | Verdict::RiskAccepted | Verdict::Enforced)
    });
    let rows: Vec<_> = locks.into_iter().map(row).collect();
    // Only a cluster audit has the last column.
    let headings = ["NAMESPACE", "NAME", "CLASS", "VERDICT", "REASON", "BOUNDARIES", "FENCED"];
    table::render_within(&headings[..rows.first().map_or(0, Vec::len)], &rows, width)
}

fn finding(out: &mut impl Write, found: &LocatedFinding, terminal: TerminalStyle<'_>) -> io::Result<()> {
    let severity = found.finding.severity;
    let head = terminal.paint(style(severity), &format!("{severity}[{}]", found.finding.rule.id));
    let object = if found.object.kind.is_empty() {
        String::new()
    } else {
        format!(": {}", printable(&found.object.to_string()))
    };
    let place = if found.place.line == 0 {
        String::new()
    } else {
        format!("  at {}:{}\n", printable(&found.place.file), found.place.line)
    };
    writeln!(out, "\n{head}{object}\n{place}{}", wrap(&printable(&found.finding.message), terminal.width))
}

/// Indents a message and wraps it at spaces.
fn wrap(message: &str, width: Option<usize>) -> String {
    let Some(width) = width.filter(|width| *width >= 20) else { return format!("  {message}") };
    let mut text = String::from("  ");
    let mut column = 2;
    for word in message.split(' ') {
        let length = word.chars().count();
        if column > 2 && column + 1 + length > width {
            text.push_str("\n  ");
            column = 2;
        } else if column > 2 {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += length;
    }
    text
}

fn summary(result: &Assessment, undeclared: usize) -> String {
    let counts = FindingCounts::new(result);
    let locks = plural(result.locks.len() + undeclared, "lock");
    let mut parts = vec![
        if undeclared == 0 { locks } else { format!("{locks} ({undeclared} undeclared)") },
        plural(counts.errors, "error"),
        plural(counts.warnings, "warning"),
    ];
    if counts.infos > 0 {
        parts.push(format!("{} informational", counts.infos));
    }
    // Without declared locks, the number of workloads shows how much the audit covered.
    if result.locks.is_empty() {
        parts.push(format!("{} scanned", plural(result.workloads, "workload")));
    }
    if counts.suppressed > 0 {
        parts.push(format!("{} suppressed", counts.suppressed));
    }
    if counts.in_baseline > 0 {
        parts.push(format!("{} in the baseline", counts.in_baseline));
    }
    if result.gone > 0 {
        parts.push(format!(
            "{} obsolete baseline {} (regenerate it)",
            result.gone,
            if result.gone == 1 { "entry" } else { "entries" }
        ));
    }
    if result.off > 0 {
        parts.push(format!("{} from disabled rules", result.off));
    }
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_wrap_only_when_a_width_is_given() {
        let sentence = "one two three four five six seven eight nine ten eleven twelve";
        assert_eq!(wrap(sentence, None), format!("  {sentence}"));
        let wrapped = wrap(sentence, Some(40));
        assert!(
            wrapped.lines().count() == 2
                && wrapped.lines().all(|line| line.starts_with("  ") && line.len() <= 40),
            "{wrapped}"
        );
        assert_eq!(wrapped.split_whitespace().collect::<Vec<_>>().join(" "), sentence);
    }
}
