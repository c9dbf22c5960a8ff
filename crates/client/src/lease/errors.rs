//! Error messages for a worker's API server calls, with a suggested fix.

use kube::runtime::watcher;

use crate::apiserver;

/// Formats a request error, and adds an RBAC hint if the status is 403.
pub fn error_message(error: &kube::Error) -> String {
    let is_forbidden = matches!(error, kube::Error::Api(status) if status.code == 403);
    format!(
        "{}{}",
        apiserver::error_message(error),
        rbac_hint(is_forbidden)
    )
}

/// Formats a watcher error, and adds an RBAC hint if the status is 403.
pub(crate) fn watch_error_message(error: &watcher::Error) -> String {
    let is_forbidden = apiserver::watch_error_status(error).is_some_and(|(code, _)| code == 403);
    format!(
        "{}{}",
        apiserver::watch_error_message(error),
        rbac_hint(is_forbidden)
    )
}

const fn rbac_hint(is_forbidden: bool) -> &'static str {
    if is_forbidden {
        ". Grant this account the permissions in examples/clients/rbac.yaml"
    } else {
        ""
    }
}
