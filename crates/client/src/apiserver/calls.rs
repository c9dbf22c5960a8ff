//! Shared helpers for API server calls: paginated lists and error classification.

use std::{fmt::Debug, sync::Arc};

use fencedlock_core::util::text::error_chain;
use kube::{Api, api::ListParams, core::Status, runtime::watcher};
use serde::de::DeserializeOwned;

/// The oldest supported Kubernetes minor version, from the chart's `kubeVersion`.
pub fn oldest_supported_version() -> &'static str {
    let chart = include_str!("../../../../charts/fencedlock/Chart.yaml");
    chart
        .lines()
        .find_map(|line| {
            line.strip_prefix("kubeVersion: \">=")?
                .strip_suffix(".0-0\"")
        })
        .unwrap_or_default()
}

/// The timeout of the watches that takeovers depend on. kube detects a dead connection by reconnecting a
/// watch that has been silent for 5 s longer than this.
pub const WATCH_SECONDS: u32 = 20;

/// The page size of list requests.
const PAGE_SIZE: u32 = 500;

/// Lists all matching objects, following pagination.
///
/// # Errors
/// Returns the error of the first page that fails. A partial list is never returned.
pub async fn list_all<K: Clone + DeserializeOwned + Debug>(
    api: &Api<K>,
    params: ListParams,
) -> kube::Result<Vec<K>> {
    let mut params = params.limit(PAGE_SIZE);
    let mut items = Vec::new();
    loop {
        let page = api.list(&params).await?;
        items.extend(page.items);
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(items),
        }
    }
}

/// A failed request, which is displayed as by [`error_message`].
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}", error_message(.0))]
pub struct RequestError(Arc<kube::Error>);

impl From<kube::Error> for RequestError {
    fn from(error: kube::Error) -> Self {
        Self(Arc::new(error))
    }
}

/// Formats an error, using the API server's message if there was a response.
pub fn error_message(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        error => error_chain(error),
    }
}

/// Formats a watcher error, using the API server's message if there was a response.
pub fn watch_error_message(error: &watcher::Error) -> String {
    use watcher::Error::{
        InitialListFailed, NoResourceVersion, WatchError, WatchFailed, WatchStartFailed,
    };
    match error {
        InitialListFailed(error) | WatchStartFailed(error) | WatchFailed(error) => {
            error_message(error)
        }
        WatchError(status) => status.message.clone(),
        NoResourceVersion => error.to_string(),
    }
}

/// The HTTP status code and verb of a watcher's failed request; `None` if the API server returned no status.
pub fn watch_error_status(error: &watcher::Error) -> Option<(u16, &'static str)> {
    use watcher::Error::{InitialListFailed, WatchError, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(kube::Error::Api(status)) => Some((status.code, "list")),
        WatchStartFailed(kube::Error::Api(status))
        | WatchFailed(kube::Error::Api(status))
        | WatchError(status) => Some((status.code, "watch")),
        _ => None,
    }
}

/// Whether an authorizer denied the request, so that granting a permission would fix it.
///
/// Admission (policies, webhooks, quotas, a terminating namespace) returns the same code and reason, and only
/// sometimes adds a cause. The start of the message distinguishes the two: an authorizer's names the user,
/// whereas an admission message follows a prefix from the API server.
pub fn is_missing_permission(status: &Status) -> bool {
    let has_cause = status
        .details
        .as_ref()
        .is_some_and(|details| !details.causes.is_empty());
    let names_user = || {
        status
            .message
            .split_once("forbidden: ")
            .is_some_and(|(_, detail)| detail.starts_with("User \""))
    };
    status.code == 403 && status.reason == "Forbidden" && !has_cause && names_user()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_failed_connection_is_reported_with_its_cause() {
        #[derive(Debug, thiserror::Error)]
        #[error("client error (Connect)")]
        struct Connect(#[source] std::io::Error);

        let error = kube::Error::Service(Box::new(Connect(
            std::io::ErrorKind::ConnectionRefused.into(),
        )));
        assert_eq!(
            error_message(&error),
            "ServiceError: client error (Connect): connection refused"
        );
    }

    /// The messages use kube-apiserver's exact wording.
    #[test]
    fn missing_permission_is_distinguished_from_admission_denial() {
        let is_authorizer_denial = |message: &str, causes: Value| {
            let mut status = json!({"status": "Failure", "code": 403, "reason": "Forbidden",
                "message": message, "details": {"name": "x", "kind": "configmaps"}});
            status["details"]["causes"] = causes;
            is_missing_permission(&serde_json::from_value(status).unwrap())
        };
        assert!(is_authorizer_denial(
            r#"configmaps "x" is forbidden: User "u" cannot get resource "configmaps" in API group "" in the namespace "n""#,
            json!([])
        ));
        assert!(is_authorizer_denial(
            r#"nodes is forbidden: User "u" cannot list resource "nodes" in API group "" at the cluster scope: RBAC: not found"#,
            json!([])
        ));
        assert!(is_authorizer_denial(
            r#"forbidden: User "u" cannot get path "/metrics/slis""#,
            json!([])
        ));
        for message in [
            r#"configmaps "x" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'p' denied request: User "u" cannot have it"#,
            r#"configmaps "x" is forbidden: exceeded quota: q, requested: count/configmaps=1, used: count/configmaps=1, limited: count/configmaps=1"#,
            r#"admission webhook "w.example.com" denied the request: you cannot do that"#,
        ] {
            assert!(!is_authorizer_denial(message, json!([])), "{message}");
        }
        let terminating = r#"configmaps "x" is forbidden: unable to create new content in namespace n because it is being terminated"#;
        assert!(!is_authorizer_denial(
            terminating,
            json!([{"reason": "NamespaceTerminating", "message": "namespace n is being terminated",
                "field": "metadata.namespace"}])
        ));
    }

    #[test]
    fn chart_docs_and_tests_agree_on_the_oldest_version() {
        let oldest_supported_version = oldest_supported_version();
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
        assert!(
            oldest_supported_version.starts_with("1."),
            "{oldest_supported_version:?}"
        );
        for file in ["README.md", "docs/install.md", "docs/kubernetes.md"] {
            let text = std::fs::read_to_string(format!("{root}/{file}")).unwrap();
            assert!(
                text.contains(&format!("Kubernetes {oldest_supported_version} or later")),
                "{file}"
            );
        }
        let tested = std::fs::read_to_string(format!("{root}/hack/pins/oldest/go.mod")).unwrap();
        assert!(
            tested.contains(&format!("k8s.io/kubernetes v{oldest_supported_version}.")),
            "hack/pins/oldest/go.mod"
        );
    }
}
