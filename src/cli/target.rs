//! The cluster and the namespace that this process reads. Each command that it prints names them.
//!
//! They apply to the whole process, like the kubeconfig, so that an error from any depth gets them too.

use std::sync::{Mutex, MutexGuard, PoisonError};

use fencedlock_core::util::command_target::CommandTarget;
#[cfg(feature = "operator")]
use fencedlock_core::util::text::printable;

static TARGET: Mutex<Option<CommandTarget>> = Mutex::new(None);

fn lock() -> MutexGuard<'static, Option<CommandTarget>> {
    TARGET.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The target of the last connection. Without one, it leaves commands as they are.
pub(super) fn current() -> CommandTarget {
    lock().clone().unwrap_or_default()
}

/// Records the target of a connection.
#[cfg(feature = "operator")]
pub(super) fn select(target: CommandTarget) {
    *lock() = Some(target);
}

/// Records that the process reads all namespaces.
#[cfg(feature = "operator")]
pub(super) fn select_all_namespaces() {
    if let Some(target) = lock().as_mut() {
        target.namespace = None;
    }
}

/// Prepares a message of the CLI or the operator for one line of a terminal.
#[cfg(feature = "operator")]
pub(super) fn message(text: &str) -> String {
    printable(&current().apply(text))
}
