//! The table of the possible locks.

use super::columns::{self, Shorten, with_others};
use crate::source::{PossibleKind, PossibleLock};

const COLUMNS: [(&str, Shorten); 4] = [
    ("POSSIBLE LOCK", Shorten::Middle(13)),
    ("AT", Shorten::Start(22)),
    ("CONFIRM IN wrappers:", Shorten::Never),
    ("DISMISS IN notLocks:", Shorten::Never),
];

/// The most likely possible locks, each with the lines that confirm or dismiss it.
pub(super) fn render(locks: &[PossibleLock], width: Option<usize>) -> String {
    let row = |lock: &PossibleLock| {
        let first = lock.sites.first()?;
        let name = match lock.kind {
            PossibleKind::Dependency => "(a dependency)",
            PossibleKind::Call => first
                .lock
                .as_deref()
                .filter(|name| !name.starts_with('{'))
                .unwrap_or(&lock.name),
        };
        let at = with_others(
            &format!("{}:{}", first.place.file, first.place.line),
            lock.sites.len() - 1,
        );
        Some(vec![
            name.to_owned(),
            at,
            format!("- {}", lock.confirmation()),
            format!("- {}", lock.dismissal()),
        ])
    };
    let mut rows: Vec<_> = locks
        .iter()
        .take(PossibleLock::MAX_SHOWN)
        .filter_map(row)
        .collect();
    let (mut table, fits) = columns::render(&COLUMNS, &rows, width);
    if !fits {
        // The name that dismisses a lock is also in the line that confirms it.
        for (row, lock) in rows.iter_mut().zip(locks) {
            row.truncate(3);
            if lock.kind == PossibleKind::Dependency {
                row[0].clone_from(&lock.name);
            }
        }
        let last = (
            "CONFIRM IN wrappers:, OR DISMISS call IN notLocks:",
            Shorten::Never,
        );
        table = columns::render(&[COLUMNS[0], COLUMNS[1], last], &rows, width).0;
    }
    let hidden = locks.len().saturating_sub(PossibleLock::MAX_SHOWN);
    let more = if hidden == 0 {
        String::new()
    } else {
        format!(" -o json lists {hidden} more.")
    };
    format!(
        "{table}\n  Possible locks never fail the audit. Confirm or dismiss each in .fencedlock.yaml.{more}"
    )
}
