//! The `OwnerUnique` condition: whether the cluster shows a lock's owner to be a single run of a single
//! process.
//!
//! Start with [`evaluate`]. The Lease alone cannot distinguish two processes that share an identity, so every
//! unconfirmed case is reported as `Unknown`.

use fencedlock_core::{
    api::{Identity, Reason, conditions::Truth},
    epoch::{
        Holder,
        pod::{PodView, RunState},
        recent::ProcessReuse,
        recorded::Grant,
        term::{LeaseView, MAX_SAME_HOLDER_STEPS},
    },
    util::text::{shorten, truncate_to_seconds},
};

use crate::verdict::lock::OwnerUnique;

/// The result of reading an owner's pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodRead {
    /// No read was attempted: there is no owner, or its identity is opaque or not a pod name.
    NotSought,
    /// There is no pod of that name.
    Missing,
    /// The read was forbidden. Contains the verb, resource and namespace of the missing permission.
    Forbidden(String),
    /// The read failed for another reason.
    Unreadable(String),
    /// The pod exists.
    Found(PodView),
}

impl PodRead {
    /// The pod, when it is known.
    pub const fn view(&self) -> Option<&PodView> {
        match self {
            Self::Found(pod) => Some(pod),
            _ => None,
        }
    }

    /// The pod's uid, when it is known.
    pub fn uid(&self) -> Option<&str> {
        self.view().map(|pod| pod.uid.as_str())
    }
}

/// The requirements of a lock's boundaries that identify the owner by its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodRequirements {
    /// Whether any boundary identifies the owner by its pod.
    pub is_needed: bool,
    /// The containers that can hold the lock, combined over those boundaries. Empty means all of the pod's
    /// containers.
    pub containers: Vec<String>,
}

/// Evaluates whether the owner is a single run of a single process.
///
/// A container that started after the lock was acquired may be the restarted owner or a sidecar. This is
/// reported but starts no term (docs/development/design.md, Terms). The times are comparable because they come from one
/// node's clock.
pub fn evaluate(
    holder: Option<&Holder>,
    identity: Identity,
    lease: Option<&LeaseView>,
    grant: Option<&Grant>,
    pod: &PodRead,
    requirements: &PodRequirements,
) -> OwnerUnique {
    let Some(holder) = holder else {
        return unknown(Reason::Nobody, "the lock has no owner".into());
    };

    let name = shorten(holder.as_str(), 80);
    if grant.is_some_and(|grant| grant.same_holder_steps >= MAX_SAME_HOLDER_STEPS) {
        return unknown(
            Reason::CounterUnreliable,
            format!(
                "the client of {name:?} rewrites leaseTransitions and acquireTime while it holds the \
                 Lease, so the operator cannot detect an intervening owner: use a client that leaves both \
                 unchanged when it renews"
            ),
        );
    }

    if identity == Identity::Opaque {
        return unknown(
            Reason::Opaque,
            format!(
                "{name:?} is declared opaque, so the operator cannot distinguish two processes with this \
                 identity"
            ),
        );
    }

    evaluate_pod(holder, lease, grant, pod, requirements)
}

/// The condition for an owner whose identity is meant to name a pod, from the result of reading that pod.
fn evaluate_pod(
    holder: &Holder,
    lease: Option<&LeaseView>,
    grant: Option<&Grant>,
    pod: &PodRead,
    requirements: &PodRequirements,
) -> OwnerUnique {
    let name = shorten(holder.as_str(), 80);

    match pod {
        PodRead::NotSought => unknown(
            Reason::NotAPod,
            format!(
                "{name:?} is neither a pod's name nor <pod>_<suffix>: use the pod's name, so that the \
                 operator can distinguish processes"
            ),
        ),
        PodRead::Missing if grant.is_some_and(|grant| grant.term.pod_uid.is_some()) => unknown(
            Reason::HolderGone,
            format!(
                "the pod of {name:?}, which owned the lock, is gone, or spec.coordinator.lease.podNamespace \
                 was changed since. The next owner gets its epoch once the Lease has expired and it \
                 acquires it"
            ),
        ),
        PodRead::Missing => unknown(
            Reason::NotAPod,
            format!(
                "there is no pod {:?}: if the owners' pods run in another namespace, set \
                 spec.coordinator.lease.podNamespace",
                holder.pod_name().unwrap_or_default()
            ),
        ),
        PodRead::Forbidden(permission) => unknown(
            Reason::Forbidden,
            format!(
                "the operator may not {permission}, so it cannot distinguish two processes with this \
                 identity: grant it that permission"
            ),
        ),
        PodRead::Unreadable(cause) => unknown(
            Reason::PodUnreadable,
            format!("the operator could not read the pod of {name:?}: {cause}"),
        ),
        PodRead::Found(_) if grant.is_some_and(|grant| grant.term.pod_uid.is_none()) => unknown(
            Reason::PodNotRecorded,
            format!(
                "the pod of {name:?} was not known when its epoch was granted, so it may be a successor \
                 with the same name. The pod is recorded from the next term on"
            ),
        ),
        PodRead::Found(pod) if requirements.is_needed && !pod.has_bound_token => unknown(
            Reason::TokenNotBound,
            format!(
                "the pod of {name:?} mounts no token that is bound to it, so the API server refuses its \
                 writes: use the token that the kubelet projects (automountServiceAccountToken), not one \
                 from a Secret. Or use claim: Annotation"
            ),
        ),
        PodRead::Found(pod) => check_restarts(&name, pod, lease, grant, &requirements.containers),
    }
}

/// The condition with the status `Unknown`.
const fn unknown(reason: Reason, message: String) -> OwnerUnique {
    OwnerUnique {
        status: Truth::Unknown,
        reason,
        message,
    }
}

/// The message for a boundary that identifies owners by pod when the owner's pod is unknown.
pub fn unknown_pod_message(holder: &Holder) -> String {
    format!(
        "it identifies owners by pod, and {:?} matches no pod (see OwnerUnique). Use the pod's name or \
         <pod>_<suffix> as the identity, and set podNamespace of the coordinator if the pods run elsewhere. \
         Or use claim: Annotation",
        shorten(holder.as_str(), 80)
    )
}

/// Like [`unknown_pod_message`], for a boundary that fences the ServiceAccount `account`.
pub fn unknown_account_pod_message(holder: &Holder, account: &str) -> String {
    format!(
        "{:?} matches no pod of ServiceAccount {:?} (see OwnerUnique). The holder identity must start with \
         the pod's name. If the pods run in another namespace, set spec.coordinator.lease.podNamespace of \
         the lock",
        shorten(holder.as_str(), 80),
        shorten(account, 80)
    )
}

/// The message for a grant that is held back because the owner's process may have owned the lock before.
pub fn process_reuse_message(holder: &Holder, reused: &ProcessReuse) -> String {
    let name = shorten(holder.as_str(), 80);
    let before = reused.epoch.map_or_else(
        || {
            "its pod is older than every former owner on record, so it may have owned the lock before"
                .to_owned()
        },
        |epoch| format!("its pod owned the lock under epoch {epoch}, and others have owned it since"),
    );

    format!(
        "{name:?} may be a former owner's process: {before}. Container {:?} is not known to have started \
         after that term, so a delayed write of that term could be accepted now. Delete the pod (kubectl \
         delete pod)",
        reused.container
    )
}

/// The condition for an owner whose pod is known: `True`, unless a container started after the lock was acquired.
fn check_restarts(
    name: &str,
    pod: &PodView,
    lease: Option<&LeaseView>,
    grant: Option<&Grant>,
    containers: &[String],
) -> OwnerUnique {
    let acquired = grant.map_or_else(
        || lease.and_then(|l| l.acquire_time),
        |g| g.term.acquire_time.or(Some(g.since.0)),
    );

    let started = pod
        .holders(containers)
        .filter_map(|container| match container.life {
            RunState::Since(started) => Some((&container.name, started)),
            RunState::None | RunState::Unknown => None,
        });
    let restarted = started.into_iter().find(|(_, started)| {
        acquired.is_some_and(|acquired| *started > truncate_to_seconds(acquired))
    });

    match restarted {
        Some((container, at)) => OwnerUnique {
            status: Truth::Unknown,
            reason: Reason::ContainerRestarted,
            message: format!(
                "container {container:?} of the owner's pod was started at {at}, after the lock was \
                 acquired. If it is the owner, writes from before its restart may still be in flight. Delete \
                 the pod (kubectl delete pod) to begin a new term. With an identity that changes at each \
                 start, such as client-go's <pod>_<uuid>, the owner's restart begins one by itself"
            ),
        },
        None => OwnerUnique {
            status: Truth::True,
            reason: Reason::OneProcess,
            message: format!("{name:?} is one pod, and none of its containers was restarted since"),
        },
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::epoch::{Epoch, pod::Container, recorded::GrantState, term::Term};
    use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn grant(acquired: Option<i64>, steps: u8) -> Grant {
        Grant {
            epoch: Epoch::FIRST,
            holder: Holder::new("db-0").unwrap(),
            state: GrantState::Active,
            since: Time(at(100)),
            same_holder_steps: steps,
            term: Term {
                lease_uid: "u".into(),
                lease_transitions: None,
                acquire_time: acquired.map(at),
                pod_uid: Some("p".into()),
                resource_version: "1".into(),
            },
        }
    }

    fn pod(started: i64) -> PodRead {
        let app = Container {
            name: "app".into(),
            life: RunState::Since(at(started)),
        };
        PodRead::Found(PodView {
            uid: "p".into(),
            containers: vec![app],
            ..PodView::default()
        })
    }

    /// Cases that the cluster cannot confirm, including an in-place container restart, are `Unknown` with a
    /// specific reason.
    #[test]
    fn unconfirmed_owner_is_reported_as_unknown() {
        let holder = Holder::new("db-0").unwrap();
        let evaluate = |identity, grant: &Grant, pod: &PodRead| {
            let owner = super::evaluate(
                Some(&holder),
                identity,
                None,
                Some(grant),
                pod,
                &PodRequirements::default(),
            );
            (owner.status, owner.reason)
        };
        let usual = grant(Some(90), 0);
        let never = Grant {
            term: Term {
                pod_uid: None,
                ..usual.term.clone()
            },
            ..usual.clone()
        };
        for (case, actual, expected) in [
            (
                "one pod",
                evaluate(Identity::Auto, &usual, &pod(80)),
                (Truth::True, Reason::OneProcess),
            ),
            (
                "started in the second of acquisition",
                evaluate(Identity::Auto, &usual, &pod(90)),
                (Truth::True, Reason::OneProcess),
            ),
            (
                "restarted",
                evaluate(Identity::Auto, &usual, &pod(91)),
                (Truth::Unknown, Reason::ContainerRestarted),
            ),
            (
                "no acquireTime",
                evaluate(Identity::Auto, &grant(None, 0), &pod(101)),
                (Truth::Unknown, Reason::ContainerRestarted),
            ),
            (
                "opaque",
                evaluate(Identity::Opaque, &usual, &PodRead::NotSought),
                (Truth::Unknown, Reason::Opaque),
            ),
            (
                "free text",
                evaluate(Identity::Auto, &usual, &PodRead::NotSought),
                (Truth::Unknown, Reason::NotAPod),
            ),
            (
                "the pod is gone",
                evaluate(Identity::Auto, &usual, &PodRead::Missing),
                (Truth::Unknown, Reason::HolderGone),
            ),
            (
                "never a pod",
                evaluate(Identity::Auto, &never, &PodRead::Missing),
                (Truth::Unknown, Reason::NotAPod),
            ),
            (
                "forbidden",
                evaluate(
                    Identity::Auto,
                    &usual,
                    &PodRead::Forbidden("get pods".into()),
                ),
                (Truth::Unknown, Reason::Forbidden),
            ),
            (
                "counter",
                evaluate(Identity::Auto, &grant(Some(90), 3), &pod(80)),
                (Truth::Unknown, Reason::CounterUnreliable),
            ),
        ] {
            assert_eq!(actual, expected, "{case}");
        }
        assert_eq!(
            super::evaluate(
                None,
                Identity::Auto,
                None,
                None,
                &PodRead::NotSought,
                &PodRequirements::default()
            )
            .reason,
            Reason::Nobody
        );
    }

    /// If a boundary identifies the owner by its pod, the token must be bound to that pod, and only
    /// containers that can hold the lock are checked.
    #[test]
    fn pod_identity_requires_a_bound_token_and_checks_only_listed_containers() {
        let holder = Holder::new("db-0").unwrap();
        let PodRead::Found(view) = pod(91) else {
            unreachable!()
        };
        let sidecar = Container {
            name: "proxy".into(),
            life: RunState::Since(at(80)),
        };
        let view = PodView {
            containers: [view.containers, vec![sidecar]].concat(),
            ..view
        };
        let evaluate = |bound: bool, is_needed: bool, containers: &[&str]| {
            let requirements = PodRequirements {
                is_needed,
                containers: containers.iter().map(ToString::to_string).collect(),
            };
            let pod = PodRead::Found(PodView {
                has_bound_token: bound,
                ..view.clone()
            });
            super::evaluate(
                Some(&holder),
                Identity::Auto,
                None,
                Some(&grant(Some(90), 0)),
                &pod,
                &requirements,
            )
            .reason
        };
        assert_eq!(evaluate(false, true, &[]), Reason::TokenNotBound);
        assert_eq!(evaluate(false, false, &[]), Reason::ContainerRestarted);
        assert_eq!(evaluate(true, true, &[]), Reason::ContainerRestarted);
        assert_eq!(evaluate(true, true, &["proxy"]), Reason::OneProcess);
    }
}
