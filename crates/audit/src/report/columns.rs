//! Shortens the cells of a table until its rows fit a width.

use fencedlock_core::util::text::printable;

use crate::table;

/// The maximum width of a row.
const MAX_WIDTH: usize = 120;
/// The space between two columns.
const GAP: usize = 3;

/// The way in which a column's cells may be shortened, and the least width.
#[derive(Clone, Copy)]
pub(super) enum Shorten {
    Never,
    /// Names often share their start.
    Middle(usize),
    /// A path's end says the most.
    Start(usize),
}

/// The columns that a character takes in a terminal, at most.
fn width_of(c: char) -> usize {
    if c < '\u{1100}' || c == '…' { 1 } else { 2 }
}

fn width(text: &str) -> usize {
    text.chars().map(width_of).sum()
}

/// The leading characters that fit a width.
fn fitting(characters: impl Iterator<Item = char>, limit: usize) -> Vec<char> {
    let mut used = 0;
    characters
        .take_while(|c| {
            used += width_of(*c);
            used <= limit
        })
        .collect()
}

fn shorten(text: &str, how: Shorten, limit: usize) -> String {
    if width(text) <= limit {
        return text.to_owned();
    }
    let head = if matches!(how, Shorten::Middle(_)) {
        (limit - 1) / 3
    } else {
        0
    };
    let tail = fitting(text.chars().rev(), limit - 1 - head);
    fitting(text.chars(), head)
        .into_iter()
        .chain(['…'])
        .chain(tail.into_iter().rev())
        .collect()
}

/// Renders a table, and returns whether it fits. `terminal` is the width of the terminal.
pub(super) fn render(
    columns: &[(&str, Shorten)],
    rows: &[Vec<String>],
    terminal: Option<usize>,
) -> (String, bool) {
    let rows: Vec<Vec<_>> = rows
        .iter()
        .map(|row| row.iter().map(|cell| printable(cell)).collect())
        .collect();
    let widest = |index: usize| {
        rows.iter()
            .map(|row| width(&row[index]))
            .fold(columns[index].0.len(), usize::max)
    };
    let mut widths: Vec<_> = (0..columns.len()).map(widest).collect();
    let least = |index: usize| match columns[index] {
        (_, Shorten::Never) => usize::MAX,
        (header, Shorten::Middle(least) | Shorten::Start(least)) => least.max(header.len()),
    };
    let limit = terminal.map_or(MAX_WIDTH, |width| width.min(MAX_WIDTH));
    let mut excess =
        (widths.iter().sum::<usize>() + GAP * (columns.len() - 1)).saturating_sub(limit);
    // Each column loses width in proportion to its least width.
    while excess > 0
        && let Some(index) = (0..columns.len())
            .filter(|index| widths[*index] > least(*index))
            .max_by_key(|index| widths[*index] * 100 / least(*index))
    {
        widths[index] -= 1;
        excess -= 1;
    }
    let shortened = |row: &Vec<String>| {
        row.iter()
            .zip(columns)
            .zip(&widths)
            .map(|((cell, (_, how)), width)| shorten(cell, *how, *width))
            .collect()
    };
    let header: Vec<_> = columns.iter().map(|(header, _)| *header).collect();
    (
        table::render(&header, &rows.iter().map(shortened).collect::<Vec<_>>()),
        excess == 0,
    )
}

/// The first of several places: `FILE:LINE (+2)`.
pub(super) fn with_others(first: &str, others: usize) -> String {
    if others == 0 {
        first.to_owned()
    } else {
        format!("{first} (+{others})")
    }
}
