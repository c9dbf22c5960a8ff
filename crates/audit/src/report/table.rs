//! Human-readable output: the certain faults, the tables of declared, undeclared and possible locks, the other
//! findings, a summary and the next commands.

use std::{
    collections::BTreeMap,
    io::{self, Write},
};

use anstyle::{AnsiColor, Style};
use fencedlock_catalog::findings::{Severity, catalogue as rule, object::LocatedFinding};
use fencedlock_core::{
    api::Verdict,
    util::text::{and_more, plural, printable},
};
use fencedlock_rules::fenced::Fencing;

use super::{
    columns,
    counts::{FindingCounts, unexcused},
    next_commands::{self, Omitted},
    possible,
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
    /// Whether to list every undeclared lock with each of its sites, and every finding.
    pub verbose: bool,
    /// The command that repeats this audit, for the suggested commands.
    pub command: &'a str,
}

impl TerminalStyle<'_> {
    fn paint(self, style: Style, text: &str) -> String {
        if self.colour {
            format!("{style}{text}{style:#}")
        } else {
            text.to_owned()
        }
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

/// The number of lines that a report should fit. Errors and declared locks are never omitted for that.
const MAX_LINES: usize = 60;
/// The number of undeclared locks that are always shown.
const MIN_ROWS: usize = 8;

/// Whether a finding shows that a lock excludes nobody, or that a workload has none where it needs one.
fn is_fault(found: &LocatedFinding) -> bool {
    let rules = [
        &rule::LOCK_EXCLUDES_NOBODY,
        &rule::RUNS_MORE_THAN_ONCE,
        &rule::LOCKS_DO_NOT_EXCLUDE,
        &rule::SESSION_LOCK_BEHIND_POOLER,
        &rule::SHARED_IDENTITY,
        &rule::PER_RUN_LEASE_NAME,
    ];
    found.finding.severity > Severity::Info && rules.contains(&found.finding.rule)
}

/// The contents of a report.
struct TextReport<'a> {
    result: &'a Assessment,
    coverages: &'a Coverages,
    survey: &'a Survey,
    terminal: TerminalStyle<'a>,
    undeclared: Vec<Listed<'a>>,
}

/// How much of a report is shown.
#[derive(Clone, Copy)]
struct Extent {
    /// The number of undeclared locks.
    rows: usize,
    /// Whether a rule's warnings and notes after the first are only counted.
    counts_repeats: bool,
}

/// Counts the lines of a report, and fails at the first one too many.
struct LineCounter(usize);

impl Write for LineCounter {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.0 += memchr::memchr_iter(b'\n', text).count();
        if self.0 > MAX_LINES {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            Ok(text.len())
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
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
    let report = TextReport {
        result,
        coverages,
        survey,
        terminal: *terminal,
        undeclared,
    };
    if terminal.verbose || terminal.list_unread {
        return report.write(
            out,
            Extent {
                rows: usize::MAX,
                counts_repeats: false,
            },
        );
    }
    let spare_lines = |counts_repeats| {
        let mut counter = LineCounter(0);
        report
            .write(
                &mut counter,
                Extent {
                    rows: MIN_ROWS,
                    counts_repeats,
                },
            )
            .ok()
            .map(|()| MAX_LINES - counter.0)
    };
    let complete = spare_lines(false);
    let rows = MIN_ROWS + complete.or_else(|| spare_lines(true)).unwrap_or_default();
    report.write(
        out,
        Extent {
            rows,
            counts_repeats: complete.is_none(),
        },
    )
}

impl TextReport<'_> {
    fn write(&self, out: &mut impl Write, extent: Extent) -> io::Result<()> {
        let Self {
            result,
            coverages,
            survey,
            terminal,
            ..
        } = *self;
        let unread = survey.unread(result);
        let mut gap = "";
        self.findings(
            out,
            unexcused(result).filter(|found| is_fault(found)),
            extent,
            &mut gap,
        )?;
        if !result.locks.is_empty() {
            writeln!(
                out,
                "{}{}",
                std::mem::replace(&mut gap, "\n"),
                verdicts(result, coverages, terminal.width)
            )?;
        }
        self.undeclared_locks(out, extent, &mut gap)?;
        if !survey.possible.is_empty() {
            writeln!(
                out,
                "{}{}",
                std::mem::replace(&mut gap, "\n"),
                possible::render(&survey.possible, terminal.width)
            )?;
        }
        if gap.is_empty() && (!unread.is_empty() || !result.unread.is_empty()) {
            writeln!(
                out,
                "Some input was not read (see below). The rest shows no lock."
            )?;
            gap = "\n";
        } else if gap.is_empty() && result.findings.is_empty() {
            writeln!(out, "No lock was found.")?;
            gap = "\n";
        }
        let is_listed = |found: &LocatedFinding| {
            !terminal.verbose
                && (is_undeclared(found.finding.rule)
                    || undeclared::is_about_default_timings(found, coverages))
        };
        let others = unexcused(result)
            .filter(|found| !is_fault(found) && !unread::is_summarized(found) && !is_listed(found));
        self.findings(out, others, extent, &mut gap)?;
        for note in &result.unread {
            let head = terminal.paint(style(Severity::Warning), "note:");
            writeln!(out, "\n{head} {}", printable(note))?;
        }
        let input = unread::summary(survey, &unread, terminal.list_unread);
        writeln!(
            out,
            "{gap}{input}{}",
            summary(result, self.undeclared.len(), survey.possible.len())
        )?;
        let omitted = Omitted {
            sites: !terminal.verbose,
            unread: !terminal.list_unread && unread::is_abridged(&unread),
        };
        let commands = next_commands::choose(result, &self.undeclared, terminal.command, omitted);
        if !commands.is_empty() {
            writeln!(out, "\nNext:")?;
        }
        commands.iter().try_for_each(|(command, purpose)| {
            writeln!(out, "  {}  # {purpose}", printable(command))
        })
    }

    /// Writes findings. `gap` precedes each part of the report, and is empty before the first.
    fn findings<'f>(
        &self,
        out: &mut impl Write,
        findings: impl Iterator<Item = &'f LocatedFinding>,
        extent: Extent,
        gap: &mut &str,
    ) -> io::Result<()> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for found in findings {
            if extent.counts_repeats && found.finding.severity < Severity::Error {
                let count = counts.entry(found.finding.rule.id).or_default();
                *count += 1;
                if *count > 1 {
                    continue;
                }
            }
            write!(out, "{}", std::mem::replace(gap, "\n"))?;
            finding(out, found, self.terminal)?;
            if let Some(at) = self.coverages.finding_checked_at(found) {
                writeln!(out, "  checked at {at}")?;
            }
        }
        let repeats: Vec<_> = counts
            .iter()
            .filter(|(_, count)| **count > 1)
            .map(|(id, count)| format!("{} more of {id}", count - 1))
            .collect();
        if repeats.is_empty() {
            Ok(())
        } else {
            writeln!(out, "\n--verbose lists {}", repeats.join(", "))
        }
    }

    fn undeclared_locks(
        &self,
        out: &mut impl Write,
        extent: Extent,
        gap: &mut &str,
    ) -> io::Result<()> {
        let Self {
            result,
            coverages,
            survey,
            terminal,
            ..
        } = *self;
        let has_several = self
            .undeclared
            .iter()
            .filter(|listed| listed.controller.is_some())
            .count()
            > 1;
        let (foreign, own): (Vec<_>, Vec<_>) = self
            .undeclared
            .iter()
            .partition(|listed| listed.controller.is_some() && has_several && !terminal.verbose);
        let timings = unexcused(result).filter(|found| {
            !terminal.verbose && undeclared::is_about_default_timings(found, coverages)
        });
        let mut lines = Vec::new();
        if !own.is_empty() {
            let rows: Vec<_> = own
                .iter()
                .take(extent.rows)
                .flat_map(|lock| undeclared::rows(lock, terminal.verbose))
                .collect();
            lines.push(columns::render(&undeclared::COLUMNS, &rows, terminal.width).0);
        }
        if own.len() > extent.rows {
            lines.push(format!("--verbose lists {} more", own.len() - extent.rows));
        }
        lines.extend(undeclared::controllers(&foreign, timings.count()));
        if lines.is_empty() {
            return Ok(());
        }
        writeln!(out, "{}{}", std::mem::replace(gap, "\n"), lines.join("\n"))?;
        advice(out, result, &own, survey, terminal)
    }
}

/// Writes one line for the findings of each rule about undeclared locks, and then the advice for all of them.
fn advice(
    out: &mut impl Write,
    result: &Assessment,
    locks: &[&Listed<'_>],
    survey: &Survey,
    terminal: TerminalStyle<'_>,
) -> io::Result<()> {
    let mut rules: Vec<(&LocatedFinding, usize)> = Vec::new();
    for found in unexcused(result).filter(|found| is_undeclared(found.finding.rule)) {
        match rules
            .iter_mut()
            .find(|(first, _)| first.finding.rule == found.finding.rule)
        {
            Some((_, more)) => *more += 1,
            None => rules.push((found, 0)),
        }
    }
    if !rules.is_empty() {
        writeln!(out)?;
    }
    for (
        LocatedFinding {
            object,
            place,
            finding,
            ..
        },
        more,
    ) in rules
    {
        let head = terminal.paint(
            style(finding.severity),
            &format!("{}[{}]", finding.severity, finding.rule.id),
        );
        let first = if object.kind.is_empty() {
            place.file.to_string()
        } else {
            object.to_string()
        };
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
            lock.class
                .map_or_else(|| "?".to_owned(), |class| format!("{class:?}")),
            format!("{:?}", lock.judged.verdict),
            lock.judged.reason.to_owned(),
            format!("{good}/{all}"),
        ];
        row.extend(coverages.fencing(&lock.id).map(Fencing::column));
        row
    };
    // List locks with problems first.
    let mut locks: Vec<_> = result.locks.iter().collect();
    locks.sort_by_key(|lock| {
        matches!(
            lock.judged.verdict,
            Verdict::NotRequired | Verdict::RiskAccepted | Verdict::Enforced
        )
    });
    let rows: Vec<_> = locks.into_iter().map(row).collect();
    // Only a cluster audit has the last column.
    let headings = [
        "NAMESPACE",
        "NAME",
        "CLASS",
        "VERDICT",
        "REASON",
        "BOUNDARIES",
        "FENCED",
    ];
    table::render_within(&headings[..rows.first().map_or(0, Vec::len)], &rows, width)
}

fn finding(
    out: &mut impl Write,
    found: &LocatedFinding,
    terminal: TerminalStyle<'_>,
) -> io::Result<()> {
    let severity = found.finding.severity;
    let head = terminal.paint(
        style(severity),
        &format!("{severity}[{}]", found.finding.rule.id),
    );
    let object = if found.object.kind.is_empty() {
        String::new()
    } else {
        format!(": {}", printable(&found.object.to_string()))
    };
    let place = if found.place.line == 0 {
        String::new()
    } else {
        format!(
            "  at {}:{}\n",
            printable(&found.place.file),
            found.place.line
        )
    };
    writeln!(
        out,
        "{head}{object}\n{place}{}",
        wrap(&printable(&found.finding.message), terminal.width)
    )
}

/// Indents a message and wraps it at spaces.
fn wrap(message: &str, width: Option<usize>) -> String {
    let Some(width) = width.filter(|width| *width >= 20) else {
        return format!("  {message}");
    };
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

fn summary(result: &Assessment, undeclared: usize, possible: usize) -> String {
    let counts = FindingCounts::new(result);
    let locks = plural(result.locks.len() + undeclared, "lock");
    let mut parts = vec![
        if undeclared == 0 {
            locks
        } else {
            format!("{locks} ({undeclared} undeclared)")
        },
        plural(counts.errors, "error"),
        plural(counts.warnings, "warning"),
    ];
    if possible > 0 {
        parts.insert(1, plural(possible, "possible lock"));
    }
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
                && wrapped
                    .lines()
                    .all(|line| line.starts_with("  ") && line.len() <= 40),
            "{wrapped}"
        );
        assert_eq!(
            wrapped.split_whitespace().collect::<Vec<_>>().join(" "),
            sentence
        );
    }
}
