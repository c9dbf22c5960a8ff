//! Opens the user's browser.

use std::{env, process::Stdio};

use tokio::process::Command;

/// Opens a URL if there is a graphical display, without waiting for the result. Without a display, a text
/// browser would take over the terminal, and other users of a shared machine could read the URL in its
/// arguments.
///
/// A private redirect file would keep the URL out of the arguments, but sandboxed browsers (Snap, Flatpak)
/// cannot read such a file.
pub(super) fn open(url: &str) {
    let is_set = |name| env::var_os(name).is_some_and(|value| !value.is_empty());
    let opener = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };

    if cfg!(target_os = "macos") || ["DISPLAY", "WAYLAND_DISPLAY"].into_iter().any(is_set) {
        let mut command = Command::new(opener);
        // A separate process group keeps Ctrl-C from reaching the browser.
        command
            .arg(url)
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        // On failure, the user can still open the printed URL.
        drop(command.spawn());
    }
}
