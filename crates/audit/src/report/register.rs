//! The register as one table, in Markdown or CSV: a row for each write boundary, and for each lock without one.

use std::io::{self, Write};

use fencedlock_core::{
    api::Reason,
    util::text::{printable, truncate_to_seconds},
};
use k8s_openapi::jiff::Timestamp;

use super::{
    columns::with_others,
    undeclared::{self, Listed},
};
use crate::{
    assess::{
        assessment::{Assessment, EvaluatedLock},
        details::{BoundaryWithoutLock, EvaluatedBoundary},
        file_summary::Unread,
    },
    inventory::{DetectedLock, LockMechanism, UndeclaredLock},
};

const HEADINGS: [&str; 15] = [
    "Namespace",
    "Lock",
    "Team",
    "Class",
    "Purpose",
    "Verdict",
    "Reason",
    "Verdict since",
    "Boundary",
    "Store",
    "Boundary verdict",
    "Last proof",
    "Accepted by",
    "Acceptance expires",
    "Compensation",
];

/// The values of [`HEADINGS`]. Missing ones are empty.
type Row = Vec<String>;

pub(super) fn write_markdown(
    out: &mut impl Write,
    result: &Assessment,
    now: Timestamp,
) -> io::Result<()> {
    // The file is read without the terminal's output, so it says what it is about, and repeats the reasons to doubt it.
    let scope = markdown_text(&one_line(result.scope.as_deref().unwrap_or("manifests")));
    writeln!(out, "Locks as of {}: {scope}\n", truncate_to_seconds(now))?;
    for note in &result.unread {
        writeln!(out, "> Note: {}\n", markdown_text(&one_line(note)))?;
    }

    writeln!(out, "| {} |", HEADINGS.join(" | "))?;
    writeln!(out, "|{}", "---|".repeat(HEADINGS.len()))?;
    for row in rows(result, markdown_text) {
        writeln!(out, "| {} |", row.join(" | "))?;
    }
    Ok(())
}

pub(super) fn write_csv(out: &mut impl Write, result: &Assessment) -> io::Result<()> {
    // The library's error would hide that the reader has closed a pipe.
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(HEADINGS)?;
    for row in rows(result, spreadsheet_text) {
        writer.write_record(row)?;
    }

    writer.flush()?;
    out.write_all(writer.get_ref())
}

/// The declared locks, the boundaries without one, the undeclared locks and the unread input, with each cell on one line and escaped.
fn rows(result: &Assessment, escape: fn(&str) -> String) -> impl Iterator<Item = Row> {
    let declared = result.locks.iter().flat_map(declared_rows);
    let undeclared = undeclared::all(result)
        .into_iter()
        .map(|listed| undeclared_row(&listed, &result.team_label));

    declared
        .chain(result.without_lock.iter().map(missing_lock_row))
        .chain(undeclared)
        .chain(unread_rows(result))
        .map(move |mut row| {
            row.resize(HEADINGS.len(), String::new());
            row.iter().map(|cell| escape(&one_line(cell))).collect()
        })
}

fn declared_rows(lock: &EvaluatedLock) -> Vec<Row> {
    let own = vec![
        lock.id.namespace.to_string(),
        lock.id.name.to_string(),
        cell(lock.team.as_ref()),
        cell(lock.class.map(|class| format!("{class:?}"))),
        cell(lock.purpose.as_ref()),
        format!("{:?}", lock.judged.verdict),
        cell(lock.reason_column()),
        cell(lock.verdict_since),
    ];
    if lock.boundaries.is_empty() {
        return vec![own];
    }

    lock.boundaries
        .iter()
        .map(|boundary| [own.clone(), boundary_cells(boundary)].concat())
        .collect()
}

fn missing_lock_row(without: &BoundaryWithoutLock) -> Row {
    let (namespace, name) = (&*without.id.namespace, cell(without.lock.as_ref()));
    let reason = Reason::LockNotFound.as_str();
    let lock = [namespace, &name, "", "", "", "Missing", reason, ""].map(str::to_owned);
    [lock.to_vec(), boundary_cells(&without.boundary)].concat()
}

fn boundary_cells(boundary: &EvaluatedBoundary) -> Row {
    let verdict = match boundary.judged {
        Ok((_, verdict, _)) => format!("{verdict:?}"),
        Err(cause) => format!("{cause:?}"),
    };
    let acceptance = boundary.acceptance.as_deref();

    vec![
        boundary.name.to_string(),
        cell(boundary.store()),
        verdict,
        cell(boundary.proven_at),
        cell(acceptance.map(|risk| &risk.accepted_by)),
        cell(acceptance.map(|risk| risk.expires.0)),
        cell(acceptance.and_then(|risk| risk.compensation.as_ref())),
    ]
}

/// A lock that no FencedLock declares.
fn undeclared_row(listed: &Listed<'_>, team_label: &str) -> Row {
    let lock = &listed.lock;
    let namespace = lock.detected.first().map(|found| &*found.object.namespace);

    let mut row = vec![
        cell(namespace),
        undeclared_name(lock),
        cell(lock.label(team_label)),
    ];
    row.extend(["", "", "Unclassified", listed.reason()].map(str::to_owned));
    row
}

/// The lock's type and name. Its workload or its call tells apart locks with the same name or without one.
fn undeclared_name(lock: &UndeclaredLock<'_>) -> String {
    let (kind, name) = (lock.kind(), lock.name());
    let title =
        |name: Option<&str>| name.map_or_else(|| kind.clone(), |name| format!("{kind} {name}"));

    let Some(DetectedLock { object, form, .. }) = lock.detected.first() else {
        let call = lock
            .places()
            .next()
            .map(|at| format!("{}:{}", at.file, at.line));
        return format!("{} ({})", title(name.as_deref()), cell(call));
    };

    // The row has a cell for the object's namespace.
    let own_namespace = format!("{}/", object.namespace);
    let name = name
        .as_deref()
        .map(|name| name.strip_prefix(&own_namespace).unwrap_or(name));
    match form {
        LockMechanism::Lease { .. } => title(name),
        LockMechanism::Single(_) => format!("{} {} (singleton)", object.kind, object.name),
        _ => format!("{} ({}/{})", title(name), object.kind, object.name),
    }
}

/// One row for each kind of input that was not read, because it may have further locks.
fn unread_rows(result: &Assessment) -> Vec<Row> {
    let unread = result.unread_input();
    let row = |group: &[Unread]| {
        let first = &group[0];
        let name = format!(
            "Not read: {}",
            with_others(&first.place.file, group.len() - 1)
        );
        ["", &name, "", "", "", "Unknown", &first.reason]
            .map(str::to_owned)
            .to_vec()
    };

    unread
        .chunk_by(|one, next| one.kind == next.kind)
        .map(row)
        .collect()
}

fn cell(value: Option<impl ToString>) -> String {
    value.map_or_default(|value| value.to_string())
}

fn one_line(text: &str) -> String {
    printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Escapes what would end the cell, or start markup, a formula or a link to a page.
fn markdown_text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if r"\|`*_~[]<>&$#@{}".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }

    escaped.replace("://", r"\://").replace("www.", r"www\.")
}

/// Puts an apostrophe before what a spreadsheet would run as a formula. In many regions, a semicolon starts a cell too.
fn spreadsheet_text(text: &str) -> String {
    let defuse = |part: &str| {
        let start = part.trim_start_matches([' ', '"']);
        if start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) {
            format!("'{part}")
        } else {
            part.to_owned()
        }
    };

    text.split(';').map(defuse).collect::<Vec<_>>().join(";")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_is_escaped_and_ordinary_text_is_not() {
        for (text, expected) in [
            (r"a|b \| c", r"a\|b \\\| c"),
            ("![x](y) <img> **z**", r"!\[x\](y) \<img\> \*\*z\*\*"),
            ("https://www.example.com", r"https\://www\.example.com"),
            (
                "Refund it (by hand), 2027-03-31T00:00:00Z.",
                "Refund it (by hand), 2027-03-31T00:00:00Z.",
            ),
        ] {
            assert_eq!(markdown_text(text), expected);
        }
    }

    #[test]
    fn a_formula_is_defused_and_ordinary_text_is_not() {
        for (text, expected) in [
            ("=1+1", "'=1+1"),
            ("\t\n@SUM(A1)", "'@SUM(A1)"),
            ("refund; -2+3;\"=4", "refund;' -2+3;'\"=4"),
            (
                "refund; mail on-call@example.com, 1+1=2",
                "refund; mail on-call@example.com, 1+1=2",
            ),
        ] {
            assert_eq!(spreadsheet_text(&one_line(text)), expected);
        }
    }
}
