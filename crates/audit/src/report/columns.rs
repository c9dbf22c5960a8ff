//! Fits a table to a terminal. No cell is ever cut, because the reader copies names and opens paths.

use fencedlock_core::util::text::printable;

use crate::table;

/// The space between two columns.
const GAP: &str = "   ";
/// The start of a line that continues a row.
const INDENT: &str = "  ";

/// A column of a table.
#[derive(Clone, Copy)]
pub(super) struct Column {
    header: &'static str,
    /// True if the column is dropped when the terminal is too narrow for it.
    is_optional: bool,
}

impl Column {
    pub(super) const fn required(header: &'static str) -> Self {
        Self {
            header,
            is_optional: false,
        }
    }

    pub(super) const fn optional(header: &'static str) -> Self {
        Self {
            header,
            is_optional: true,
        }
    }
}

/// The indices of the columns that are shown.
struct Layout {
    in_row: Vec<usize>,
    below_row: Vec<usize>,
}

/// Renders a table. `terminal` is the width of the terminal; without one, each row is one line with all its cells.
///
/// A table that is too wide loses its optional columns, the last one first. If that is not enough, the last required
/// columns move below their rows.
pub(super) fn render(columns: &[Column], rows: &[Vec<String>], terminal: Option<usize>) -> String {
    let limit = terminal.unwrap_or(usize::MAX);
    let Layout { in_row, below_row } = layout(columns, &widths(columns, rows), limit);

    let header: Vec<_> = in_row.iter().map(|index| columns[*index].header).collect();
    let cells: Vec<Vec<_>> = rows
        .iter()
        .map(|row| in_row.iter().map(|index| row[*index].clone()).collect())
        .collect();
    let table = table::render(&header, &cells);

    let mut aligned = table.split('\n').map(str::to_owned);
    let mut lines = Vec::from_iter(aligned.next());
    for (line, row) in aligned.zip(rows) {
        let moved = below_row
            .iter()
            .filter(|index| !row[**index].is_empty())
            .map(|index| format!("{} {}", columns[*index].header, printable(&row[*index])));
        lines.push(line);
        lines.extend(continuation(moved, limit));
    }

    lines.retain(|line| !line.is_empty());
    lines.join("\n")
}

/// Whether the terminal has room for all columns.
pub(super) fn fits(columns: &[Column], rows: &[Vec<String>], terminal: Option<usize>) -> bool {
    terminal.is_none_or(|limit| row_width(widths(columns, rows).into_iter()) <= limit)
}

/// Moves as few columns as possible, and then drops as few as possible. The first column always stays.
fn layout(columns: &[Column], widths: &[usize], limit: usize) -> Layout {
    let (optional, required): (Vec<_>, Vec<_>) =
        (0..columns.len()).partition(|index| columns[*index].is_optional);

    let staying = fitting(&required, widths, limit).max(1);
    let (staying, below_row) = required.split_at(staying.min(required.len()));

    let mut in_row = [staying, &optional].concat();
    in_row.truncate(fitting(&in_row, widths, limit).max(1));
    in_row.sort_unstable();

    Layout {
        in_row,
        below_row: below_row.to_vec(),
    }
}

/// The number of leading `columns` that fit in one row.
fn fitting(columns: &[usize], widths: &[usize], limit: usize) -> usize {
    (1..=columns.len())
        .take_while(|count| {
            row_width(columns[..*count].iter().map(|index| widths[*index])) <= limit
        })
        .count()
}

/// The indented lines for the cells that moved below their row.
fn continuation(cells: impl Iterator<Item = String>, limit: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for cell in cells {
        match lines.last_mut() {
            Some(line) if width(line) + GAP.len() + width(&cell) <= limit => {
                line.extend([GAP, &cell]);
            }
            _ => lines.push(format!("{INDENT}{cell}")),
        }
    }
    lines
}

fn row_width(widths: impl ExactSizeIterator<Item = usize>) -> usize {
    GAP.len() * widths.len().saturating_sub(1) + widths.sum::<usize>()
}

/// The width of each column's widest cell or header.
fn widths(columns: &[Column], rows: &[Vec<String>]) -> Vec<usize> {
    columns
        .iter()
        .enumerate()
        .map(|(index, column)| {
            rows.iter()
                .map(|row| width(&printable(&row[index])))
                .fold(column.header.len(), usize::max)
        })
        .collect()
}

/// The columns that a text takes in a terminal.
fn width(text: &str) -> usize {
    textwrap::core::display_width(text)
}

/// The first of several places: `FILE:LINE (+2)`.
pub(super) fn with_others(first: &str, others: usize) -> String {
    if others == 0 {
        first.to_owned()
    } else {
        format!("{first} (+{others})")
    }
}

/// Indents a message and wraps it at spaces.
pub(super) fn wrap(message: &str, width: Option<usize>) -> String {
    let Some(width) = width.filter(|width| *width >= 20) else {
        return format!("{INDENT}{message}");
    };

    let options = textwrap::Options::new(width)
        .initial_indent(INDENT)
        .subsequent_indent(INDENT)
        .word_splitter(textwrap::WordSplitter::NoHyphenation)
        .break_words(false);
    textwrap::fill(message, options)
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column; 5] = [
        Column::required("LOCK"),
        Column::optional("TYPE"),
        Column::required("RISK"),
        Column::optional("USER"),
        Column::required("AT"),
    ];
    const ROW: [&str; 5] = [
        "tide:{port}",
        "Redis",
        "pause",
        "chart",
        "harbour/tides.py:7",
    ];

    fn table(rows: &[[&str; 5]], terminal: Option<usize>) -> String {
        let rows: Vec<_> = rows
            .iter()
            .map(|row| row.map(str::to_owned).to_vec())
            .collect();
        render(&COLUMNS, &rows, terminal)
    }

    #[test]
    fn a_pipe_and_a_wide_terminal_get_every_cell() {
        let long = "n".repeat(300);
        let rows = [[&*long, "Redis", "pause", "chart", &*long]];

        let text = table(&rows, None);

        assert_eq!(text.lines().nth(1), Some(&*rows[0].join(GAP)));
        assert_eq!(table(&rows, Some(627)), text);
    }

    #[test]
    fn optional_columns_are_dropped_before_required_ones_move() {
        let cases = [
            (
                56,
                "tide:{port}   Redis   pause   chart   harbour/tides.py:7",
            ),
            (55, "tide:{port}   Redis   pause   harbour/tides.py:7"),
            (40, "tide:{port}   pause   harbour/tides.py:7"),
            (30, "tide:{port}   Redis   pause\n  AT harbour/tides.py:7"),
            (1, "tide:{port}\n  RISK pause\n  AT harbour/tides.py:7"),
        ];

        for (terminal, expected) in cases {
            let text = table(&[ROW], Some(terminal));
            assert_eq!(text.split_once('\n').unwrap().1, expected, "{terminal}");
        }
    }

    #[test]
    fn rows_fit_each_terminal_that_has_room_for_their_cells() {
        for terminal in 23..60 {
            let text = table(&[ROW], Some(terminal));
            assert!(text.lines().all(|line| line.len() <= terminal), "{text}");
            assert!(text.contains(ROW[0]) && text.contains(ROW[4]), "{text}");
        }
    }

    #[test]
    fn a_message_is_wrapped_only_at_spaces() {
        let message = "pass it --write-baseline and deploy/overlays/production.yaml too";

        assert_eq!(wrap(message, None), format!("  {message}"));
        assert_eq!(
            wrap(message, Some(22)),
            "  pass it\n  --write-baseline and\n  deploy/overlays/production.yaml\n  too"
        );
    }

    #[test]
    fn a_further_site_is_escaped_and_gets_no_empty_line() {
        let text = table(&[ROW, ["", "", "", "", "a\nb.py:2"]], Some(30));

        assert!(text.ends_with("tides.py:7\n  AT a\\u{a}b.py:2"), "{text}");
    }
}
