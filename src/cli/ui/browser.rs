//! Opens the user's browser. Other users of the machine can read a process's arguments, so these never contain the key.

use std::{
    env,
    io::{self, Write},
    process::Stdio,
};

use fencedlock_audit::ui::Authenticator;
use tokio::process::Command;

/// Opens the page without waiting for the result. Without a graphical display it does nothing, because a text
/// browser would take over the terminal.
pub(super) fn open(authenticator: &Authenticator) -> io::Result<()> {
    let is_set = |name| env::var_os(name).is_some_and(|value| !value.is_empty());

    if cfg!(target_os = "macos") {
        let (script, mut writer) = io::pipe()?;
        writeln!(writer, "open location \"{}\"", authenticator.login_url())?;
        start(Command::new("osascript").stdin(script))
    } else if ["DISPLAY", "WAYLAND_DISPLAY"].into_iter().any(is_set) {
        // A private file with a redirect would do too, but sandboxed browsers (Snap, Flatpak) cannot read one.
        let url = authenticator.launch_url().map_err(io::Error::other)?;
        start(Command::new("xdg-open").arg(url).stdin(Stdio::null()))
    } else {
        Ok(())
    }
}

fn start(command: &mut Command) -> io::Result<()> {
    // A separate process group keeps Ctrl-C from reaching the browser.
    command
        .process_group(0)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}
