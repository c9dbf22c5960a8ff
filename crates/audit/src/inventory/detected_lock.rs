//! A detected lock: its location, its mechanism, and the finding reported if it is undeclared.

use std::{fmt, sync::Arc};

use fencedlock_catalog::findings::{
    AuditFinding, Rule, catalogue, leases,
    object::{ObjectId, SourceLocation},
    suppress::Suppression,
};
use fencedlock_core::api::{ExternalCoordinator, TokenKind};
use fencedlock_source::GuardedDatabase;

use super::singleton;
use crate::labels::Labels;

/// The mechanism of a detected lock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMechanism {
    /// A container elects a leader.
    Election {
        /// The container's name, or empty if unknown.
        container: String,
        /// The Lease's name, if known.
        lease: Option<String>,
        /// The Lease's namespace.
        namespace: Arc<str>,
        /// The evidence, such as `flag --leader-elect`.
        shown_by: String,
    },
    /// A container elects a leader or acquires a lock without using a Lease.
    Elsewhere {
        /// The container.
        container: String,
        /// The system that stores the lock, such as `ConfigMap` or `Consul`.
        system: String,
        /// The lock's namespace, if it is a Kubernetes object.
        namespace: Option<Arc<str>>,
        /// The lock's name, if known.
        name: Option<String>,
        /// The kind of token that owners receive.
        token: TokenKind,
        /// The evidence for the lock.
        shown_by: String,
    },
    /// A Lease in a cluster.
    Lease {
        /// A description of the Lease's owner, owning object, creation date and transitions.
        seen: String,
    },
    /// A workload relies on running as a single instance.
    Single(singleton::Single),
}

/// The verb for an election in a message.
pub(super) const fn elects(may_be_off: bool) -> &'static str {
    if may_be_off { "may elect" } else { "elects" }
}

/// A lock that the audit detected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetectedLock {
    /// The object in which the lock was detected.
    pub object: ObjectId,
    /// The object's source location.
    pub place: SourceLocation,
    /// The lock's mechanism.
    pub form: LockMechanism,
    /// The suppressions in the object's annotations.
    pub suppressions: Vec<Suppression>,
    /// Whether it is an election that the input permits, but does not show to be enabled.
    pub may_be_off: bool,
    /// The database with a guard that the workload's settings name.
    pub database: Option<GuardedDatabase>,
    /// How often a Lease has changed its owner.
    pub transitions: Option<u64>,
    /// The labels of its Lease and its workload. The Lease's take precedence.
    pub labels: Labels,
}

/// A finding with its object, source location and suppressions.
pub(crate) type ObjectFinding = (ObjectId, SourceLocation, Vec<Suppression>, AuditFinding);

/// Whether a rule reports undeclared locks.
pub fn is_undeclared(rule: &Rule) -> bool {
    [
        &catalogue::UNCLASSIFIED_LEADER_ELECTION,
        &catalogue::UNCLASSIFIED_LEASE,
        &catalogue::UNFENCED_SINGLETON,
        &catalogue::UNCLASSIFIED_SOURCE_LOCK,
    ]
    .contains(&rule)
}

impl DetectedLock {
    /// Attributes a finding to the lock's object.
    pub(crate) fn locate(&self, finding: AuditFinding) -> ObjectFinding {
        (
            self.object.clone(),
            self.place.clone(),
            self.suppressions.clone(),
            finding,
        )
    }

    /// The lock's coordinator, unless it is or would be a Lease. It has no name, which may be a setting's value.
    pub fn external_coordinator(&self) -> Option<ExternalCoordinator> {
        let (system, token) = match &self.form {
            LockMechanism::Elsewhere { system, token, .. } => (system.as_str(), *token),
            LockMechanism::Single(single @ singleton::Single::ReadWriteOncePod) => {
                (single.name(), TokenKind::None)
            }
            _ => return None,
        };

        Some(ExternalCoordinator {
            system: system.to_owned(),
            token,
            epochs: None,
            key: None,
        })
    }

    /// What shows the lock in its workload. It names settings, and has none of their values.
    pub fn evidence(&self) -> String {
        match &self.form {
            LockMechanism::Elsewhere {
                container,
                system,
                shown_by,
                ..
            } => {
                format!(
                    "{} uses {system} ({shown_by})",
                    describe_container(container)
                )
            }
            single @ LockMechanism::Single(_) => {
                format!("it relies on running alone, as a {single}")
            }
            other => format!("it is a {other}"),
        }
    }

    /// Returns the finding that reports this lock as undeclared.
    pub fn finding(&self) -> AuditFinding {
        let elects = elects(self.may_be_off);
        let (takes, declare) = if self.may_be_off {
            ("may take", "If the election is on, declare")
        } else {
            ("takes", "Declare")
        };

        let (container, message) = match &self.form {
            LockMechanism::Election {
                container,
                lease,
                namespace,
                shown_by,
            } => {
                let on = lease.as_ref().map_or_else(
                    || " on a Lease whose name is not in the manifest".into(),
                    |name| format!(" on Lease {namespace}/{name}"),
                );
                let message = format!(
                    "{} {elects} a leader{on} ({shown_by}), and no FencedLock declares it. Leader election \
                     does not stop a former leader. {declare} the lock and choose its class. If it is \
                     critical, fence its API writes with a WriteBoundary of type ServiceAccount (fencedlock \
                     init generates both)",
                    describe_container(container)
                );
                (container, message)
            }
            LockMechanism::Elsewhere {
                container,
                system,
                name,
                namespace,
                token,
                shown_by,
            } => {
                let action = match (namespace, name) {
                    (Some(namespace), Some(name)) => {
                        format!("{elects} a leader on {system} {namespace}/{name}")
                    }
                    (None, Some(name)) => format!("{takes} a lock in {system}, {name:?}"),
                    _ => format!("{takes} a lock in {system} whose name is not in the manifest"),
                };
                let order = if *token == TokenKind::Ordered {
                    "and no boundary is declared to check its fencing tokens"
                } else {
                    "and issues no fencing token"
                };
                let message = format!(
                    "{} {action} ({shown_by}), and no FencedLock declares it. The lock does not stop a \
                     former owner, {order}. {declare} it (--scaffold generates the manifest) and choose its \
                     class",
                    describe_container(container)
                );
                (container, message)
            }
            LockMechanism::Lease { seen } => return leases::unclassified(seen),
            LockMechanism::Single(single) => {
                return catalogue::UNFENCED_SINGLETON.finds(single.key(), single.message());
            }
        };

        catalogue::UNCLASSIFIED_LEADER_ELECTION.finds(container, message)
    }
}

fn describe_container(container: &str) -> String {
    if container.is_empty() {
        "the workload".to_owned()
    } else {
        format!("container {container:?}")
    }
}

impl fmt::Display for LockMechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Election { .. }
            | Self::Elsewhere {
                namespace: Some(_), ..
            } => "leader election",
            Self::Elsewhere { .. } => "lock",
            Self::Lease { .. } => "Lease",
            Self::Single(single) => single.name(),
        })
    }
}
