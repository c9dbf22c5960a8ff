//! The table of the possible locks.

use fencedlock_source::{PossibleKind, PossibleLock};

use super::columns::{self, Column, with_others};

const COLUMNS: [Column; 4] = [
    Column::required("POSSIBLE LOCK"),
    Column::required("AT"),
    Column::required("CONFIRM IN wrappers:"),
    Column::required("DISMISS IN notLocks:"),
];

/// The most likely possible locks, each with the lines that confirm or dismiss it.
pub(super) fn render(locks: &[PossibleLock], width: Option<usize>) -> String {
    let rows: Vec<_> = locks
        .iter()
        .take(PossibleLock::MAX_SHOWN)
        .filter_map(row)
        .collect();

    // The name that dismisses a lock is also in the rest of its row.
    let table = if columns::fits(&COLUMNS, &rows, width) {
        columns::render(&COLUMNS, &rows, width)
    } else {
        let table = columns::render(&COLUMNS[..3], &rows, width);
        format!("{table}\n  To dismiss one, add the name of its call or dependency to notLocks.")
    };

    let hidden = locks.len().saturating_sub(PossibleLock::MAX_SHOWN);
    let more = if hidden == 0 {
        String::new()
    } else {
        format!(" -o json lists {hidden} more.")
    };

    let note = format!(
        "Possible locks never fail the audit. Confirm or dismiss each in .fencedlock.yaml.{more}"
    );
    format!("{table}\n{}", columns::wrap(&note, width))
}

fn row(lock: &PossibleLock) -> Option<Vec<String>> {
    let first = lock.sites.first()?;
    let name = match lock.kind {
        PossibleKind::Dependency => format!("{} (a dependency)", lock.name),
        PossibleKind::Call => first
            .lock
            .as_deref()
            .filter(|name| !name.starts_with('{'))
            .unwrap_or(&lock.name)
            .to_owned(),
    };

    let at = with_others(
        &format!("{}:{}", first.place.file, first.place.line),
        lock.sites.len() - 1,
    );

    Some(vec![
        name,
        at,
        format!("- {}", lock.confirmation()),
        format!("- {}", lock.dismissal()),
    ])
}
