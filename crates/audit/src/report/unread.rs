//! The summary of the input that was and was not read.

use std::fmt::Write;

use fencedlock_catalog::findings::{Severity, object::LocatedFinding};
use fencedlock_core::util::text::{and_more, plural, printable};

use crate::assess::file_summary::{FileSummary, ReadCounts, Unread, UnreadKind};

/// Whether a finding appears only in the summary, so that many unread files do not hide the other findings.
pub(super) fn is_summarized(found: &LocatedFinding) -> bool {
    found.finding.severity == Severity::Info && UnreadKind::of(found).is_some()
}

/// Whether the summary shows only examples.
pub(super) fn is_abridged(unread: &[Unread]) -> bool {
    unread.windows(2).any(|pair| pair[0].kind == pair[1].kind)
}

/// Counts the input, with one example for each kind of unread input, or all of it with `list_all`. Empty if
/// the user named each file and all were read.
pub(super) fn summary(files: &FileSummary, unread: &[Unread], list_all: bool) -> String {
    let mut text = String::new();
    if files.has_directories {
        write_read_counts(&mut text, files);
    }

    if unread.is_empty() {
        return text;
    }

    let hint = if list_all || !is_abridged(unread) {
        ""
    } else {
        " (--list-unread lists all)"
    };
    let _ = writeln!(text, "{}{hint}", counts(unread));

    for group in by_kind(unread) {
        write_group(&mut text, group, list_all);
    }

    text
}

fn by_kind(unread: &[Unread]) -> impl Iterator<Item = &[Unread]> {
    unread.chunk_by(|one, other| one.kind == other.kind)
}

/// The line that counts the unread input.
pub(super) fn counts(unread: &[Unread]) -> String {
    let counts: Vec<_> = by_kind(unread)
        .map(|group| count(group.len(), group[0].kind))
        .collect();
    format!("Not read: {}", counts.join(", "))
}

/// Writes the line that counts the input that was read.
fn write_read_counts(text: &mut String, files: &FileSummary) {
    let ReadCounts {
        manifest_files,
        charts,
        kustomizations,
        source_files,
        skipped_tests,
    } = files.read;

    let others = [
        (charts, UnreadKind::Chart),
        (kustomizations, UnreadKind::Kustomization),
        (source_files, UnreadKind::SourceFile),
    ];
    let others = others
        .into_iter()
        .filter(|(number, _)| *number > 0)
        .map(|(number, kind)| count(number, kind));
    let parts: Vec<_> = [plural(manifest_files, "manifest file")]
        .into_iter()
        .chain(others)
        .collect();

    let tests = (skipped_tests > 0)
        .then(|| format!(". Skipped as tests: {}", plural(skipped_tests, "file")));
    // Writing to a String cannot fail.
    let _ = writeln!(
        text,
        "Read: {}{}",
        parts.join(", "),
        tests.unwrap_or_default()
    );
}

/// Writes the unread input of one kind: its first item, or all of them with `list_all`.
fn write_group(text: &mut String, group: &[Unread], list_all: bool) {
    let listed = if list_all { group } else { &group[..1] };
    for Unread {
        place,
        reason,
        kind,
    } in listed
    {
        let line = if place.line > 1 {
            format!(":{}", place.line)
        } else {
            String::new()
        };
        let is_folders = *kind == UnreadKind::Directory && !list_all;
        let name = if is_folders {
            folders(group, reason)
        } else {
            format!("{}{line}", place.file)
        };

        let _ = writeln!(text, "  {}", printable(&format!("{name}: {reason}")));
    }
}

/// Names several folders that were skipped for one reason, because the first is usually just tests.
fn folders(group: &[Unread], reason: &str) -> String {
    const MAX_LISTED: usize = 5;
    let mut names: Vec<_> = group
        .iter()
        .filter(|own| own.reason == reason)
        .map(|own| &*own.place.file)
        .collect();
    names.sort_by_key(|name| name.to_ascii_lowercase().contains("test"));
    format!(
        "{}{}",
        names[..names.len().min(MAX_LISTED)].join(", "),
        and_more(names.len().saturating_sub(MAX_LISTED))
    )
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
        UnreadKind::TestFile => "test file",
    };
    plural(number, noun)
}
