//! The summary of the input that was and was not read.

use std::fmt::Write;

use crate::{
    audit::assess::{
        LocatedFinding,
        survey::{ReadCounts, Survey, Unread, UnreadKind},
        verdicts::Assessment,
    },
    findings::Severity,
    util::text::{plural, printable},
};

/// Whether a finding appears only in the summary, so that many unread files do not hide the other findings.
pub(super) fn is_summarized(found: &LocatedFinding) -> bool {
    found.finding.severity == Severity::Info && UnreadKind::of(found).is_some()
}

/// Counts the input, with one example for each kind of unread input, or all of it with `list_all`. Empty if
/// the user named each file and all were read.
pub(super) fn summary(result: &Assessment, survey: &Survey, list_all: bool) -> String {
    let unread = survey.unread(result);
    let mut text = String::new();
    if survey.has_directories {
        let ReadCounts { manifest_files, charts, kustomizations, source_files } = survey.read;
        let others = [
            (charts, UnreadKind::Chart),
            (kustomizations, UnreadKind::Kustomization),
            (source_files, UnreadKind::SourceFile),
        ];
        let others =
            others.into_iter().filter(|(number, _)| *number > 0).map(|(number, kind)| count(number, kind));
        let parts: Vec<_> = [plural(manifest_files, "manifest file")].into_iter().chain(others).collect();
        // Writing to a String cannot fail.
        let _ = writeln!(text, "Read: {}", parts.join(", "));
    }
    if unread.is_empty() {
        return text;
    }
    let groups: Vec<_> = unread.chunk_by(|one, other| one.kind == other.kind).collect();
    let counts: Vec<_> = groups.iter().map(|group| count(group.len(), group[0].kind)).collect();
    let hint = if list_all || groups.len() == unread.len() { "" } else { " (--list-unread lists all)" };
    let _ = writeln!(text, "Not read: {}{hint}", counts.join(", "));
    for Unread { place, reason, .. } in
        groups.iter().flat_map(|group| if list_all { *group } else { &group[..1] })
    {
        let line = if place.line > 1 { format!(":{}", place.line) } else { String::new() };
        let _ = writeln!(text, "  {}", printable(&format!("{}{line}: {reason}", place.file)));
    }
    text
}

fn count(number: usize, kind: UnreadKind) -> String {
    let noun = match kind {
        UnreadKind::Chart => "chart",
        UnreadKind::Kustomization => "kustomization",
        UnreadKind::Release => "release",
        UnreadKind::Template => "template",
        UnreadKind::Document => "document",
        UnreadKind::SourceFile => "source file",
        UnreadKind::Reference => "reference",
        UnreadKind::Directory => "folder",
    };
    plural(number, noun)
}
