//! The state of an installation, and its effect on recorded statuses.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{
    api::{Reason, WriteBoundaryStatus},
    util::text::and_more,
};
use k8s_openapi::jiff::Timestamp;

use super::{
    guard::{AdmissionGuard, GuardState},
    heartbeat::{Liveness, OperatorLease, liveness},
};
use crate::verdict::recorded::Withdrawal;

/// The maximum number of namespaces that a note names.
const MAX_NAMED: usize = 5;

/// The operators and admission guards of a cluster, as a reader found them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Installation {
    /// The operators' Leases, or the reason why they could not be read.
    pub leases: Result<Vec<OperatorLease>, String>,
    pub guards: BTreeMap<AdmissionGuard, GuardState>,
}

/// A reason to doubt recorded statuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Whether no operator is running. The other notes describe what could not be determined.
    pub is_outage: bool,
    /// Whether it means that no operator is known to keep the statuses up to date.
    pub is_about_operator: bool,
    pub text: String,
}

impl Installation {
    /// Withdraws the verdict of a boundary whose guard is not in force. Returns whether it did.
    pub fn correct(&self, guard: &AdmissionGuard, status: &mut WriteBoundaryStatus) -> bool {
        let Some(GuardState::NotInForce(message)) = self.guards.get(guard) else {
            return false;
        };
        Withdrawal::undated(Reason::GuardNotInForce, message).boundary(status);
        true
    }

    /// Keeps the faults of an earlier reading for the guards that could not be checked this time.
    pub fn keep_faults_of(&mut self, earlier: &Self) {
        for (guard, state) in &mut self.guards {
            if let (GuardState::Unchecked(_), Some(fault @ GuardState::NotInForce(_))) =
                (&state, earlier.guards.get(guard))
            {
                state.clone_from(fault);
            }
        }
    }

    /// The notes for the locks of some namespaces, each given with the time of its latest status.
    pub fn notes(&self, namespaces: &BTreeMap<&str, Option<Timestamp>>) -> Vec<Note> {
        let unknown = |is_about_operator, text| Note {
            is_outage: false,
            is_about_operator,
            text,
        };
        let mut notes = match &self.leases {
            Ok(leases) => {
                let mut groups = BTreeMap::<_, Vec<_>>::new();
                for (namespace, written_at) in namespaces {
                    groups
                        .entry(liveness(leases, namespace, *written_at))
                        .or_default()
                        .push(*namespace);
                }
                groups
                    .into_iter()
                    .filter_map(|(liveness, names)| operator_note(liveness, &names))
                    .collect()
            }
            Err(_) if namespaces.is_empty() => Vec::new(),
            Err(cause) => vec![unknown(
                true,
                format!("cannot tell whether an operator is running: {cause}"),
            )],
        };

        let causes: BTreeSet<_> = self
            .guards
            .values()
            .filter_map(|state| {
                if let GuardState::Unchecked(cause) = state {
                    Some(cause)
                } else {
                    None
                }
            })
            .collect();
        notes.extend(causes.into_iter().map(|cause| {
            unknown(
                false,
                format!("cannot tell whether the admission policies are still in force: {cause}"),
            )
        }));

        notes
    }
}

fn operator_note(liveness: Liveness<'_>, namespaces: &[&str]) -> Option<Note> {
    let (named, others) = namespaces.split_at(namespaces.len().min(MAX_NAMED));
    let noun = if named.len() == 1 {
        "namespace"
    } else {
        "namespaces"
    };
    let scope = format!("{noun} {}{}", named.join(", "), and_more(others.len()));

    let text = match liveness {
        Liveness::Running => return None,
        Liveness::Stopped { home, since } => format!(
            "no operator is running for {scope}: its heartbeat expired at {since}. Nothing tests the guards, \
             and no new owner of a Lease gets an epoch. Check its pods: kubectl get pods -n {home}"
        ),
        Liveness::LeadsWithoutHeartbeat { home } => format!(
            "cannot tell whether the operator in namespace {home} serves {scope}, because it sends no \
             heartbeat: upgrade its chart"
        ),
        Liveness::NoHeartbeat => format!(
            "either no operator is running for {scope}, or it sends no heartbeat, because it is of an earlier \
             version or lacks the permission: install or upgrade the chart"
        ),
    };

    Some(Note {
        is_outage: matches!(liveness, Liveness::Stopped { .. }),
        is_about_operator: true,
        text,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_successful_check_clears_a_fault() {
        let with = |state: &GuardState| Installation {
            leases: Ok(Vec::new()),
            guards: BTreeMap::from([(AdmissionGuard::Objects { by_name: false }, state.clone())]),
        };
        let (fault, unchecked) = (
            GuardState::NotInForce("gone".into()),
            GuardState::Unchecked("away".into()),
        );
        for (earlier, later, expected) in [
            (&fault, &unchecked, &fault),
            (&fault, &GuardState::InForce, &GuardState::InForce),
            (&GuardState::InForce, &unchecked, &unchecked),
        ] {
            let mut installation = with(later);
            installation.keep_faults_of(&with(earlier));
            assert_eq!(installation, with(expected));
        }
    }
}
