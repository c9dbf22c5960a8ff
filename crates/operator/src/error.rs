//! Errors of cluster operations, classified by how the operator handles them.

use std::{panic::AssertUnwindSafe, time::Duration};

use fencedlock_client::apiserver;
use futures::FutureExt;
use thiserror::Error;

/// A failed request or reconcile.
#[derive(Clone, Debug, Error)]
pub enum Error {
    /// Another client changed the object first. The caller must read and decide again.
    #[error("{0} was modified concurrently")]
    Conflict(String),
    /// An RBAC permission is missing.
    #[error("the operator may not {0}")]
    Forbidden(String),
    /// The API server refused the request.
    #[error("the API server refused {what}: {why}")]
    Refused {
        /// The request, as `verb resource namespace/name`.
        what: String,
        /// The API server's message.
        why: String,
    },
    /// The input is beyond one of the operator's own limits.
    #[error("{0}")]
    OverLimit(String),
    /// A failure that may be transient.
    #[error("{what}: {why}")]
    Unavailable {
        /// The request or operation that failed.
        what: String,
        /// The error message.
        why: String,
    },
    /// A panic, which is a bug in the operator.
    #[error("{0} panicked, which is a bug in fencedlock")]
    Defect(String),
    /// An operation exceeded its timeout.
    #[error("{what} took longer than {limit:?}")]
    TimedOut {
        /// The operation, such as `reconciling namespace/name`.
        what: String,
        /// The timeout.
        limit: Duration,
    },
}

impl Error {
    /// All values that [`Error::category`] returns.
    pub const CATEGORIES: [&'static str; 6] = [
        "conflict",
        "forbidden",
        "refused",
        "unavailable",
        "timeout",
        "defect",
    ];

    /// A stable label for metrics and logs, one of [`Error::CATEGORIES`].
    pub const fn category(&self) -> &'static str {
        match self {
            Self::Conflict(_) => "conflict",
            Self::Forbidden(_) => "forbidden",
            Self::Refused { .. } | Self::OverLimit(_) => "refused",
            Self::Unavailable { .. } => "unavailable",
            Self::TimedOut { .. } => "timeout",
            Self::Defect(_) => "defect",
        }
    }

    /// Whether trying again soon can help.
    pub const fn is_retryable(&self) -> bool {
        !matches!(
            self,
            Self::Forbidden(_) | Self::Refused { .. } | Self::OverLimit(_) | Self::Defect(_)
        )
    }
}

/// Runs a reconcile with a timeout, and catches panics so that other objects are still reconciled.
pub(super) async fn run_isolated<T>(
    what: String,
    limit: Duration,
    reconcile: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    // State shared between reconciles is behind mutexes that remain usable after a panic.
    let reconcile = AssertUnwindSafe(reconcile).catch_unwind();
    match tokio::time::timeout(limit, reconcile).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err(Error::Defect(what)),
        Err(_) => Err(Error::TimedOut { what, limit }),
    }
}

/// Describes an API request for error messages: verb, resource, namespace and name.
#[derive(Clone, Copy, Debug)]
pub(super) struct ApiRequest<'a> {
    /// The verb, as RBAC spells it.
    pub(super) verb: &'static str,
    /// The resource and its group, as RBAC spells them.
    pub(super) resource: &'a str,
    /// The namespace, or an empty string for a request across all namespaces.
    pub(super) namespace: &'a str,
    /// The object's name, or an empty string for a request about a collection.
    pub(super) name: &'a str,
}

impl ApiRequest<'_> {
    /// The RBAC permission that the request needs.
    pub(super) fn permission(&self) -> String {
        let scope = if self.namespace.is_empty() {
            "in all namespaces".to_owned()
        } else {
            format!("in namespace {:?}", self.namespace)
        };
        format!("{} {} {scope}", self.verb, self.resource)
    }

    /// Formats the request as `verb resource namespace/name`.
    fn describe(&self) -> String {
        format!(
            "{} {} {}/{}",
            self.verb, self.resource, self.namespace, self.name
        )
    }

    /// The error for an object that was changed or deleted since it was read.
    pub(super) fn conflict(&self) -> Error {
        Error::Conflict(format!(
            "{} {}/{}",
            self.resource, self.namespace, self.name
        ))
    }

    /// Classifies the error of a failed request.
    pub(super) fn classify(&self, error: &kube::Error) -> Error {
        match error {
            kube::Error::Api(status) if status.code == 409 => self.conflict(),
            kube::Error::Api(status) if apiserver::is_missing_permission(status) => {
                Error::Forbidden(self.permission())
            }
            kube::Error::Api(status) if (400..429).contains(&status.code) => Error::Refused {
                what: self.describe(),
                why: status.message.clone(),
            },
            other => Error::Unavailable {
                what: self.describe(),
                why: apiserver::error_message(other),
            },
        }
    }
}

/// Whether the API server returned 404 Not Found.
pub(super) fn is_not_found(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 404)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reconcile_panic_or_timeout_becomes_an_error() {
        let limit = Duration::from_millis(1);
        let panics = async { panic!("on purpose") };
        assert!(
            matches!(run_isolated::<()>("a reconcile".into(), Duration::from_mins(1), panics).await, Err(Error::Defect(what)) if what == "a reconcile")
        );
        assert!(matches!(
            run_isolated::<()>("a reconcile".into(), limit, std::future::pending()).await,
            Err(Error::TimedOut { .. })
        ));
        assert!(
            run_isolated("a reconcile".into(), Duration::from_mins(1), async {
                Ok(())
            })
            .await
            .is_ok()
        );
    }
}
