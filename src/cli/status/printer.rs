//! Formats successive listings as a table, JSON or YAML, and leaves out what it has printed before. Pure.

use std::{collections::BTreeMap, io, iter, mem};

use fencedlock_core::util::text::printable;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::row::{COLUMNS, Cell, DEFAULT_COLUMNS, Row, RowObject};

/// The spaces between two columns, as in kubectl.
const GAP: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    Wide,
    Json,
    Yaml,
}

pub(super) struct Printer {
    format: Option<Format>,
    shows_namespace: bool,
    /// Whether JSON and YAML are one `List`, instead of one document for each lock.
    is_list: bool,
    /// The widths of the columns so far. Empty until the header is printed.
    widths: Vec<usize>,
    printed: BTreeMap<(String, String), Row>,
    notes: Vec<String>,
}

impl Printer {
    pub(super) const fn new(format: Option<Format>, shows_namespace: bool, is_list: bool) -> Self {
        Self {
            format,
            shows_namespace,
            is_list,
            widths: Vec::new(),
            printed: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// The notes that the previous listing did not have.
    pub(super) fn new_notes(&mut self, notes: &[String]) -> Vec<String> {
        let before = mem::replace(&mut self.notes, notes.to_vec());
        notes
            .iter()
            .filter(|note| !before.contains(note))
            .cloned()
            .collect()
    }

    /// The text for the locks that differ from the previous listing.
    pub(super) fn changes(&mut self, locks: &[Row], now: Timestamp) -> io::Result<String> {
        let key = |row: &Row| (row.namespace.clone(), row.name.clone());
        let mut before = mem::replace(
            &mut self.printed,
            locks.iter().map(|row| (key(row), row.clone())).collect(),
        );

        let mut changed: Vec<_> = locks
            .iter()
            .filter(|row| {
                before
                    .remove(&key(row))
                    .is_none_or(|old| self.differs(&old, row))
            })
            .collect();
        let gone: Vec<_> = before.into_values().map(gone).collect();
        changed.extend(&gone);

        if self.is_table() {
            return Ok(self.table(&changed, now));
        }

        let objects = changed.into_iter().map(|row| row.object.to_json());
        if self.is_list {
            let mut list = json!({"apiVersion": "v1", "kind": "List"});
            list["items"] = objects.collect();
            return self.serialize(&list);
        }
        objects.map(|object| self.serialize(&object)).collect()
    }

    const fn is_table(&self) -> bool {
        matches!(self.format, None | Some(Format::Wide))
    }

    const fn columns(&self) -> usize {
        if self.format.is_none() {
            DEFAULT_COLUMNS
        } else {
            COLUMNS.len()
        }
    }

    fn differs(&self, old: &Row, new: &Row) -> bool {
        if self.is_table() {
            old.cells[..self.columns()] != new.cells[..self.columns()]
        } else {
            old.object.to_json() != new.object.to_json()
        }
    }

    /// The value as a JSON or YAML document.
    fn serialize(&self, value: &Value) -> io::Result<String> {
        if self.format == Some(Format::Json) {
            return Ok(serde_json::to_string_pretty(value)? + "\n");
        }
        Ok(format!(
            "---\n{}",
            serde_saphyr::to_string(value).map_err(io::Error::other)?
        ))
    }

    /// Formats the rows, with the header before the first ones. Columns only ever grow, so that `--watch` stays aligned.
    fn table(&mut self, rows: &[&Row], now: Timestamp) -> String {
        let shown = usize::from(!self.shows_namespace)..2 + self.columns();

        let mut lines: Vec<Vec<String>> = Vec::new();
        if self.widths.is_empty() && !rows.is_empty() {
            lines.push(
                ["NAMESPACE", "NAME"]
                    .into_iter()
                    .chain(COLUMNS)
                    .map(str::to_owned)
                    .collect(),
            );
            self.widths = vec![0; shown.len()];
        }

        lines.extend(rows.iter().map(|row| {
            let cells = row.cells.iter().map(|cell| printable(&cell.display(now)));
            [row.namespace.clone(), row.name.clone()]
                .into_iter()
                .chain(cells)
                .collect()
        }));

        for line in &lines {
            for (width, cell) in iter::zip(&mut self.widths, &line[shown.clone()]) {
                *width = (*width).max(cell.chars().count() + GAP);
            }
        }

        let pad = |line: &Vec<String>| {
            let cells = iter::zip(&self.widths, &line[shown.clone()])
                .map(|(&width, cell)| format!("{cell:width$}"));
            format!("{}\n", cells.collect::<Vec<_>>().concat().trim_end())
        };
        lines.iter().map(pad).collect()
    }
}

/// The last row of a lock that was deleted, or no longer matches the selector. It has no verdict.
fn gone(mut row: Row) -> Row {
    let cell = |column| {
        if column == "REASON" {
            Cell::Text("(gone)".to_owned())
        } else {
            Cell::Empty
        }
    };
    row.cells = COLUMNS.map(cell).to_vec();

    let mut object = row.object.to_json();
    object["status"] = Value::Null;
    row.object = RowObject::Json(object);
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(name: &str, verdict: &str) -> Row {
        let mut cells = vec![Cell::Empty; COLUMNS.len()];
        cells[1] = Cell::Text(verdict.to_owned());
        cells[8] = Cell::Age(Timestamp::UNIX_EPOCH);
        let object = json!({"metadata": {"name": name}, "status": {"verdict": verdict}});
        Row {
            namespace: "n".to_owned(),
            name: name.to_owned(),
            cells,
            object: RowObject::Json(object),
        }
    }

    #[test]
    fn a_watch_prints_the_header_once_and_then_only_changes() {
        let mut printer = Printer::new(None, true, false);
        let mut print = |rows: &[Row], second| {
            printer
                .changes(rows, Timestamp::from_second(second).unwrap())
                .unwrap()
        };
        assert_eq!(print(&[], 0), "");
        assert_eq!(
            print(&[row("a", "Enforced"), row("b", "Enforced")], 1),
            "NAMESPACE   NAME   CLASS   VERDICT    FENCED   EPOCH   REASON   HOLDER   GRANT   PROVEN   AGE\n\
             n           a      -       Enforced   -        -       -        -        -       -        1s\n\
             n           b      -       Enforced   -        -       -        -        -       -        1s\n"
        );
        assert_eq!(
            print(&[row("a", "Enforced"), row("b", "Enforced")], 2),
            "",
            "an age is no change"
        );
        assert_eq!(
            print(&[row("b", "Violated")], 3),
            "n           b      -       Violated   -        -       -        -        -       -        3s\n\
             n           a      -       -          -        -       (gone)   -        -       -        -\n"
        );
    }

    #[test]
    fn an_empty_list_is_valid_json() {
        let text = Printer::new(Some(Format::Json), false, true)
            .changes(&[], Timestamp::UNIX_EPOCH)
            .unwrap();
        assert_eq!(
            serde_json::from_str::<Value>(&text).unwrap()["items"],
            json!([])
        );
    }
}
