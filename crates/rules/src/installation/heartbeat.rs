//! The Lease that a working operator renews, and what a reader may conclude from such Leases.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{api::OPERATOR_ELECTION_LABEL, util::digest::sha256};
use k8s_openapi::{
    api::coordination::v1::Lease,
    apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta},
    jiff::Timestamp,
};
use kube::ResourceExt;

/// The start of every heartbeat's name.
pub const NAME_PREFIX: &str = "fencedlock-heartbeat";
/// The annotation of the chart's Deployment that lists its admission policies and bindings, as
/// `Kind/name` with commas between.
pub const POLICIES_ANNOTATION: &str = "fencedlock.dev/admission-policies";
/// The labels of the chart's Deployment.
pub const DEPLOYMENT_SELECTOR: &str = "app.kubernetes.io/name=fencedlock";
/// The namespaces that the operator serves, separated by commas. Empty for all of them.
pub const NAMESPACES_ANNOTATION: &str = "fencedlock.dev/namespaces";
/// The version of the operator that renewed the heartbeat last.
pub const VERSION_ANNOTATION: &str = "fencedlock.dev/version";

/// The metadata of the heartbeat for these namespaces, or for all if there are none. The chart derives the
/// same name. With the election's label, no version reports the Lease as an undeclared lock.
pub fn metadata(namespaces: &[String]) -> ObjectMeta {
    let sorted: BTreeSet<_> = namespaces.iter().map(String::as_str).collect();
    let list = Vec::from_iter(sorted).join(",");
    let suffix = if list.is_empty() {
        String::new()
    } else {
        format!("-{}", &sha256(&list)[..10])
    };

    ObjectMeta {
        name: Some(format!("{NAME_PREFIX}{suffix}")),
        labels: Some(BTreeMap::from([(
            OPERATOR_ELECTION_LABEL.to_owned(),
            "heartbeat".to_owned(),
        )])),
        annotations: Some(BTreeMap::from([
            (NAMESPACES_ANNOTATION.to_owned(), list),
            (
                VERSION_ANNOTATION.to_owned(),
                env!("CARGO_PKG_VERSION").to_owned(),
            ),
        ])),
        ..ObjectMeta::default()
    }
}

/// When an object's status was last written, by the API server's clock.
pub fn status_written_at(entries: &[ManagedFieldsEntry]) -> Option<Timestamp> {
    let writes = entries
        .iter()
        .filter(|entry| entry.subresource.as_deref() == Some("status"));
    writes
        .filter_map(|entry| Some(entry.time.as_ref()?.0))
        .max()
}

/// An operator's heartbeat, or the Lease of its leader election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperatorLease {
    namespace: String,
    holder: String,
    /// The value of [`NAMESPACES_ANNOTATION`]. `None` for an election.
    served: Option<String>,
    /// By the API server's clock. `None` unless the Lease has certainly expired.
    expired_at: Option<Timestamp>,
}

impl OperatorLease {
    pub fn new(lease: &Lease, expired_at: Option<Timestamp>) -> Self {
        Self {
            namespace: lease.namespace().unwrap_or_default(),
            holder: lease
                .spec
                .as_ref()
                .and_then(|spec| spec.holder_identity.clone())
                .unwrap_or_default(),
            served: lease.annotations().get(NAMESPACES_ANNOTATION).cloned(),
            expired_at,
        }
    }

    fn serves(&self, namespace: &str) -> bool {
        self.served
            .as_ref()
            .is_some_and(|list| list.is_empty() || list.split(',').any(|name| name == namespace))
    }

    fn is_held(&self) -> bool {
        self.expired_at.is_none() && !self.holder.is_empty()
    }
}

/// Whether an operator serves a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Liveness<'a> {
    /// Every heartbeat for the namespace has expired. `home` is the namespace of the last one.
    Stopped {
        home: &'a str,
        since: Timestamp,
    },
    /// An operator in `home` leads an election and sends no heartbeat, so its namespaces are unknown.
    LeadsWithoutHeartbeat {
        home: &'a str,
    },
    /// No heartbeat accounts for the namespace's statuses.
    NoHeartbeat,
    Running,
}

/// Decides whether an operator serves a namespace, whose latest status was written at `written_at`.
pub(super) fn liveness<'a>(
    leases: &'a [OperatorLease],
    namespace: &str,
    written_at: Option<Timestamp>,
) -> Liveness<'a> {
    let heartbeats = || leases.iter().filter(|lease| lease.serves(namespace));
    if heartbeats().any(OperatorLease::is_held) {
        return Liveness::Running;
    }

    let has_heartbeat = |holder: &str| {
        leases
            .iter()
            .any(|lease| lease.served.is_some() && lease.is_held() && lease.holder == holder)
    };
    if let Some(election) = leases
        .iter()
        .find(|lease| lease.is_held() && !has_heartbeat(&lease.holder))
    {
        return Liveness::LeadsWithoutHeartbeat {
            home: &election.namespace,
        };
    }

    match heartbeats()
        .filter_map(|lease| Some((lease.expired_at?, &lease.namespace)))
        .max()
    {
        // A later status is the work of an operator that may not renew its heartbeat.
        Some((since, home)) if written_at <= Some(since) => Liveness::Stopped { home, since },
        _ => Liveness::NoHeartbeat,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn lease(holder: &str, served: Option<&str>, expired_at: Option<i64>) -> OperatorLease {
        OperatorLease {
            namespace: "home".into(),
            holder: holder.into(),
            served: served.map(str::to_owned),
            expired_at: expired_at.map(at),
        }
    }

    #[test]
    fn an_operator_has_stopped_only_if_nothing_suggests_one_without_a_heartbeat() {
        let (expired, elsewhere) = (
            lease("a", Some(""), Some(100)),
            lease("b", Some("shopping,web"), None),
        );
        let stopped = Liveness::Stopped {
            home: "home",
            since: at(100),
        };
        for (case, leases, written_at, expected) in [
            (
                "all namespaces",
                vec![lease("a", Some(""), None)],
                0,
                Liveness::Running,
            ),
            (
                "second release",
                vec![expired.clone(), lease("b", Some("web,shop"), None)],
                0,
                Liveness::Running,
            ),
            ("expired", vec![expired.clone()], 90, stopped),
            (
                "released election",
                vec![expired.clone(), lease("", None, None)],
                90,
                stopped,
            ),
            (
                "other namespaces",
                vec![expired.clone(), elsewhere.clone(), lease("b", None, None)],
                90,
                stopped,
            ),
            (
                "only other namespaces",
                vec![elsewhere],
                0,
                Liveness::NoHeartbeat,
            ),
            ("no Lease", vec![], 0, Liveness::NoHeartbeat),
            (
                "a later status",
                vec![expired.clone()],
                101,
                Liveness::NoHeartbeat,
            ),
            (
                "an election without a heartbeat",
                vec![expired, lease("old", None, None)],
                90,
                Liveness::LeadsWithoutHeartbeat { home: "home" },
            ),
        ] {
            assert_eq!(
                liveness(&leases, "shop", Some(at(written_at))),
                expected,
                "{case}"
            );
        }
    }
}
