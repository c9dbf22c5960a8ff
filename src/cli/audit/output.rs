//! Writes the audit report to the destinations given with `--output`.

use std::io::{self, IsTerminal, Write};

use fencedlock_audit::report::{AuditReport, Format, TerminalStyle};
use fencedlock_core::util::text::printable;

use crate::cli::{failure::Failure, output};

/// An output format and its destination.
pub(super) type Output = output::Output<Format>;

/// Rejects two outputs with the same destination.
pub(super) fn check(outputs: &[Output]) -> Result<(), Failure> {
    for (index, output) in outputs.iter().enumerate() {
        if outputs[..index]
            .iter()
            .any(|earlier| earlier.file == output.file)
        {
            let place = output.file.as_ref().map_or_else(
                || "standard output".to_owned(),
                |file| file.display().to_string(),
            );
            return Err(Failure::Other(format!(
                "--output: two formats write to {place}: give each its own destination (-o sarif=FILE)"
            )));
        }
    }

    Ok(())
}

/// Writes every requested output. The default is a table on standard output.
pub(super) fn write_all(
    outputs: &[Output],
    report: &AuditReport<'_>,
    table: TerminalStyle<'_>,
) -> Result<(), Failure> {
    let default = [Output {
        format: Format::Table,
        file: None,
    }];
    let outputs = if outputs.is_empty() {
        &default
    } else {
        outputs
    };

    // A table on standard output has these notes already.
    if !outputs
        .iter()
        .any(|output| output.format == Format::Table && output.file.is_none())
    {
        let mut notes = report.result.unread.iter();
        notes.try_for_each(|note| writeln!(io::stderr(), "note: {}", printable(note)))?;
    }

    for output in outputs {
        let mut out = output.open()?;
        let written = report.write(&mut out, output.format, terminal_style(output, table));
        output.finish(written.and_then(|()| out.flush()))?;
    }
    Ok(())
}

/// Enables colour and wrapping only for standard output on a terminal.
fn terminal_style<'a>(output: &Output, table: TerminalStyle<'a>) -> TerminalStyle<'a> {
    let is_terminal = output.file.is_none() && io::stdout().is_terminal();
    let size = terminal_size::terminal_size().filter(|_| is_terminal);
    TerminalStyle {
        colour: is_terminal,
        width: size.map(|(width, _)| usize::from(width.0)),
        ..table
    }
}
