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
use fencedlock_rules::verdict::fenced::Fencing;

use super::{
    columns::{self, Column, wrap},
    counts::{FindingCounts, unexcused},
    next_commands::{self, Omitted},
    possible,
    undeclared::{self, Listed},
    unread,
};
use crate::{
    assess::{
        assessment::{Assessment, EvaluatedLock},
        file_summary::Unread,
    },
    inventory::is_undeclared,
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
    terminal: &TerminalStyle<'_>,
) -> io::Result<()> {
    let undeclared = undeclared::list(result);
    let report = TextReport {
        result,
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

    report.write(out, report.fitting_extent())
}

impl TextReport<'_> {
    /// The most that fits `MAX_LINES`, or else the least that is always shown.
    fn fitting_extent(&self) -> Extent {
        let mut least = Extent {
            rows: MIN_ROWS,
            counts_repeats: false,
        };

        least.counts_repeats = self.spare_lines(least).is_none();

        // In a narrow terminal, a row can take several lines.
        let spare = self.spare_lines(least).unwrap_or_default();

        (MIN_ROWS + 1..=MIN_ROWS + spare)
            .rev()
            .map(|rows| Extent { rows, ..least })
            .find(|extent| self.spare_lines(*extent).is_some())
            .unwrap_or(least)
    }

    /// The number of lines that the report leaves unused. `None` if it is too long.
    fn spare_lines(&self, extent: Extent) -> Option<usize> {
        let mut counter = LineCounter(0);
        self.write(&mut counter, extent).ok()?;
        Some(MAX_LINES - counter.0)
    }

    fn write(&self, out: &mut impl Write, extent: Extent) -> io::Result<()> {
        let Self {
            result, terminal, ..
        } = *self;

        let unread = result.unread_input();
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
                verdicts(result, terminal.width)
            )?;
        }

        self.undeclared_locks(out, extent, &mut gap)?;
        if !result.source.possible.is_empty() {
            writeln!(
                out,
                "{}{}",
                std::mem::replace(&mut gap, "\n"),
                possible::render(&result.source.possible, terminal.width)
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
                    || undeclared::is_about_default_timings(found, result))
        };
        let others = unexcused(result)
            .filter(|found| !is_fault(found) && !unread::is_summarized(found) && !is_listed(found));
        self.findings(out, others, extent, &mut gap)?;

        self.closing_lines(out, &unread, gap)
    }

    /// Writes the end of the report: the notes, the counts and the next commands.
    fn closing_lines(&self, out: &mut impl Write, unread: &[Unread], gap: &str) -> io::Result<()> {
        let Self {
            result, terminal, ..
        } = *self;

        for note in &result.unread {
            let head = terminal.paint(style(Severity::Warning), "note:");
            writeln!(out, "\n{head} {}", printable(note))?;
        }

        let input = unread::summary(&result.files, unread, terminal.list_unread);
        writeln!(
            out,
            "{gap}{input}{}",
            summary(result, self.undeclared.len(), result.source.possible.len())
        )?;

        let omitted = Omitted {
            sites: !terminal.verbose,
            unread: !terminal.list_unread && unread::is_abridged(unread),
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
            if let Some(at) = found.finding.checked_at {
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
            result, terminal, ..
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

        let (harmless, own): (Vec<_>, Vec<_>) = own
            .into_iter()
            .partition(|listed| listed.is_harmless && !terminal.verbose);
        let timings = unexcused(result).filter(|found| {
            !terminal.verbose && undeclared::is_about_default_timings(found, result)
        });

        let groups = undeclared::group(&own, &result.init_input, terminal.verbose);
        let (shown, hidden) = groups.split_at(groups.len().min(extent.rows));

        let mut lines = Vec::new();
        if !shown.is_empty() {
            lines.push(undeclared::table(shown, terminal.verbose, terminal.width));
        }

        if !hidden.is_empty() {
            let count: usize = hidden.iter().map(Vec::len).sum();
            lines.push(format!("--verbose lists {count} more"));
        }
        lines.extend(undeclared::not_needed(harmless.len()));
        lines.extend(undeclared::controllers(&foreign, timings.count()));

        if lines.is_empty() {
            return Ok(());
        }

        writeln!(out, "{}{}", std::mem::replace(gap, "\n"), lines.join("\n"))?;
        advice(out, result, &own, terminal)
    }
}

/// Writes one line for the findings of each rule and severity about undeclared locks, and then the advice for all of them.
fn advice(
    out: &mut impl Write,
    result: &Assessment,
    locks: &[&Listed<'_>],
    terminal: TerminalStyle<'_>,
) -> io::Result<()> {
    let mut rules: Vec<(&LocatedFinding, usize)> = Vec::new();
    for found in unexcused(result).filter(|found| is_undeclared(found.finding.rule)) {
        match rules.iter_mut().find(|(first, _)| {
            first.finding.rule == found.finding.rule
                && first.finding.severity == found.finding.severity
        }) {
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

    undeclared::advice(locks, &result.source.clients)
        .iter()
        .try_for_each(|line| writeln!(out, "{}", wrap(&printable(line), terminal.width)))
}

fn verdicts(result: &Assessment, width: Option<usize>) -> String {
    // List locks with problems first.
    let mut locks: Vec<_> = result.locks.iter().collect();
    locks.sort_by_key(|lock| {
        matches!(
            lock.judged.verdict,
            Verdict::NotRequired | Verdict::RiskAccepted | Verdict::Enforced
        )
    });
    let rows: Vec<_> = locks.into_iter().map(verdict_row).collect();

    // Only a cluster audit has the last column.
    let headings = [
        Column::required("NAMESPACE"),
        Column::required("NAME"),
        Column::optional("CLASS"),
        Column::required("VERDICT"),
        Column::required("REASON"),
        Column::optional("BOUNDARIES"),
        Column::required("FENCED"),
    ];
    columns::render(&headings[..rows.first().map_or(0, Vec::len)], &rows, width)
}

/// The cells of a declared lock in the table of verdicts.
fn verdict_row(lock: &EvaluatedLock) -> Vec<String> {
    let (good, all) = lock.judged.summary;
    let mut row = vec![
        lock.id.namespace.to_string(),
        lock.id.name.to_string(),
        lock.class
            .map_or_else(|| "?".to_owned(), |class| format!("{class:?}")),
        format!("{:?}", lock.judged.verdict),
        lock.reason_column().unwrap_or_default().to_owned(),
        format!("{good}/{all}"),
    ];
    row.extend(lock.fencing.as_ref().map(Fencing::column));
    row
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

pub(super) fn summary(result: &Assessment, undeclared: usize, possible: usize) -> String {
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
            "{} obsolete baseline {}",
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
    use std::fs;

    use k8s_openapi::jiff::SignedDuration;

    use super::*;
    use crate::{
        assess::lookup::AuditOptions,
        manifests::Exclude,
        scan::{
            files::{self, ReadOptions},
            render::RenderOptions,
        },
    };
    use fencedlock_source::Patterns;

    const EXPIRING: &str =
        "import redis\n\ndef moor():\n    with cache.lock('berth', timeout=30):\n        pass\n";
    const IN_TRANSACTION: &str = "def weigh(db):\n    db.execute('SELECT pg_advisory_xact_lock(4711)')\n\n\
                                  def stow(db):\n    db.execute('SELECT pg_advisory_xact_lock(4712)')\n";

    fn audit(sources: &[(&str, &str)]) -> Assessment {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in sources {
            fs::write(folder.path().join(name), text).unwrap();
        }

        let read = ReadOptions {
            exclude: &Exclude::default(),
            namespace: "default",
            patterns: Some(&Patterns::new(&[])),
            render: RenderOptions {
                timeout: None,
                charts: &[],
                values: &[],
                progress: &|_, _, _| {},
            },
        };
        let project = files::read(&[folder.path().display().to_string()], &read).unwrap();

        let options = AuditOptions {
            now: "2026-12-01T00:00:00Z".parse().unwrap(),
            soon: SignedDuration::from_hours(720),
            is_cluster: false,
            baseline: None,
            severities: BTreeMap::new(),
            team_label: None,
        };
        project.evaluate(&options)
    }

    fn text(result: &Assessment, width: Option<usize>, verbose: bool) -> String {
        let terminal = TerminalStyle {
            width,
            verbose,
            command: "fencedlock audit .",
            ..TerminalStyle::default()
        };
        let mut out = Vec::new();
        write(&mut out, result, &terminal).unwrap();
        String::from_utf8(out).unwrap()
    }

    fn set_severity(result: &mut Assessment, lock: &str, severity: Severity) {
        for found in &mut result.findings {
            if found.finding.message.contains(lock) {
                found.finding.severity = severity;
            }
        }
    }

    #[test]
    fn locks_that_need_no_fence_are_one_line_unless_verbose() {
        let mut audit = audit(&[("berths.py", EXPIRING), ("cargo.py", IN_TRANSACTION)]);
        set_severity(&mut audit, "471", Severity::Info);

        let short = text(&audit, None, false);
        assert!(
            short.contains("Fence not needed: 2 transaction-level locks"),
            "{short}"
        );
        assert!(
            short.contains("\nberth ") && !short.contains("\n471"),
            "{short}"
        );
        assert!(
            short.contains("berths.py\n"),
            "the warning counts no notes: {short}"
        );

        let long = text(&audit, None, true);
        assert!(
            long.contains("\n4711 ") && long.contains("\n4712 "),
            "{long}"
        );
        assert!(!long.contains("Fence not needed"), "{long}");
    }

    #[test]
    fn a_lock_with_a_warning_keeps_its_row_although_it_needs_no_fence() {
        let mut audit = audit(&[("cargo.py", IN_TRANSACTION)]);
        set_severity(&mut audit, "4711", Severity::Info);
        set_severity(&mut audit, "4712", Severity::Warning);

        let text = text(&audit, None, false);

        assert!(
            text.contains("\n4712 ") && !text.contains("\n4711 "),
            "{text}"
        );
        assert!(
            text.contains("Fence not needed: 1 transaction-level lock,"),
            "{text}"
        );
    }

    #[test]
    fn names_and_paths_are_whole_and_the_report_keeps_its_length_at_any_width() {
        let name = "harbour:berths:reservation:by:vessel:and:by:tide";
        let file = "reservations_of_berths_for_arriving_vessels.py";
        let locks: Vec<_> = (0..70)
            .map(|number| EXPIRING.replace("berth", &format!("{name}:{number}")))
            .collect();
        let source = locks.concat() + "\ndef sail():\n    take_lease_of_a_pilot_boat('pilot')\n";
        let audit = audit(&[(file, &source)]);

        for width in [None, Some(60), Some(80), Some(120), Some(160), Some(400)] {
            let text = text(&audit, width, false);
            assert!(text.contains(&format!("\n{name}:0")), "{text}");
            assert!(text.contains(&format!("{file}:4\n")), "{text}");
            assert!(
                text.contains("- {call: take_lease_of_a_pilot_boat"),
                "{text}"
            );
            assert!(text.contains("notLocks") && !text.contains('…'), "{text}");
            assert!(text.lines().count() <= MAX_LINES, "{text}");
        }
    }

    #[test]
    fn a_narrow_terminal_keeps_the_workload_of_a_lock_without_a_name() {
        let job = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: dredge}, spec: {schedule: '@daily', \
                   concurrencyPolicy: Forbid, jobTemplate: {spec: {template: {spec: {containers: [{name: a, image: a}]}}}}}}";

        let unnamed = text(&audit(&[("job.yaml", job)]), Some(40), false);
        let named = text(&audit(&[("berths.py", EXPIRING)]), Some(40), false);

        assert!(unnamed.contains("USED BY"), "{unnamed}");
        assert!(!named.contains("USED BY"), "{named}");
    }

    #[test]
    fn the_hint_for_a_baseline_ends_with_a_gate_that_fails_on_warnings() {
        let mut audit = audit(&[("berths.py", EXPIRING)]);
        audit.source.sites.clear();

        let text = text(&audit, None, false);

        assert!(
            text.contains(
                "  fencedlock audit . --write-baseline known.json  # accept these findings\n  \
                 fencedlock audit . --baseline known.json  #"
            ),
            "{text}"
        );
    }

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
