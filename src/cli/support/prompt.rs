//! Asks the user for confirmation.

use std::io::{self, IsTerminal, Write};

/// Writes a yes-or-no question to `out`, and reads the answer. Without a terminal, it asks nothing and the answer
/// is no.
pub(crate) fn confirm(mut out: impl Write, question: &str) -> io::Result<bool> {
    if !io::stdin().is_terminal() {
        return Ok(false);
    }

    write!(out, "{question} [y/N] ")?;
    out.flush()?;

    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
