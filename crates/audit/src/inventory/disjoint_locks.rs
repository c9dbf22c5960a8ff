//! Detects workloads that do the same work under different locks, and therefore do not exclude each other.
//!
//! Start with [`findings`].

use fencedlock_catalog::findings::catalogue as rule;

use super::{
    detected_lock::{DetectedLock, LockMechanism, ObjectFinding, elects},
    elections::DetectedElection,
};

/// A container that acquires a lock stored in a Kubernetes object.
#[derive(Clone, Copy)]
struct LockUser<'a> {
    container: &'a str,
    detected: &'a DetectedLock,
    may_be_off: bool,
    /// The lock's kind, namespace and name.
    lock: (&'a str, &'a str, Option<&'a str>),
}

impl<'a> LockUser<'a> {
    fn from_election(election: &'a DetectedElection) -> Option<Self> {
        let detected = &election.lock;
        let (container, lock) = match &detected.form {
            LockMechanism::Election {
                container,
                lease,
                namespace,
                ..
            } => (container, ("Lease", &**namespace, lease.as_deref())),
            LockMechanism::Elsewhere {
                container,
                system,
                namespace: Some(namespace),
                name,
                ..
            } => (container, (&**system, &**namespace, name.as_deref())),
            _ => return None,
        };

        Some(Self {
            container,
            detected,
            may_be_off: election.lock.may_be_off,
            lock,
        })
    }

    fn describe_lock(&self) -> String {
        let (kind, namespace, name) = self.lock;
        let doubt = if self.may_be_off {
            " (this election may be off)"
        } else {
            ""
        };

        format!("{kind} {namespace}/{}{doubt}", name.unwrap_or("?"))
    }
}

/// Grouping key for workloads that do the same work.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum WorkKey<'a> {
    /// A cluster-wide application and its lock's name. Each component of an application has its own lock.
    Application(&'static str, Option<&'a str>),
    /// The lock's namespace and name. A ConfigMap and a Lease with the same name suggest an old and a new
    /// version of one application.
    Name(&'a str, &'a str),
}

/// Reports each workload whose lock differs from that of the first workload in its group.
pub(super) fn findings(elections: &[DetectedElection]) -> Vec<ObjectFinding> {
    let mut all: Vec<(WorkKey<'_>, LockUser<'_>)> = Vec::new();
    for election in elections {
        let Some(
            owner @ LockUser {
                lock: (_, namespace, name),
                ..
            },
        ) = LockUser::from_election(election)
        else {
            continue;
        };

        let program = election
            .cluster_wide_application
            .map(|program| WorkKey::Application(program, name));
        all.extend(
            program
                .into_iter()
                .chain(name.map(|name| WorkKey::Name(namespace, name)))
                .map(|work| (work, owner)),
        );
    }

    all.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut findings = Vec::new();
    for owners in all.chunk_by(|(a, _), (b, _)| a == b) {
        let [(work, first), others @ ..] = owners else {
            continue;
        };

        // One workload can take several locks.
        for (_, other) in others.iter().filter(|(_, other)| {
            other.detected.object != first.detected.object && other.lock != first.lock
        }) {
            let explanation = match work {
                WorkKey::Application(program, _) => {
                    format!("both run {program} for the whole cluster")
                }
                WorkKey::Name(..) => "they appear to be two versions of one application".to_owned(),
            };

            let message = format!(
                "container {:?} {} a leader on {}, and {} on {}: {explanation}. Separate locks provide \
                 no mutual exclusion, so both are active at once. Run only one of them, or configure both \
                 to use the same lock",
                other.container,
                elects(other.may_be_off),
                other.describe_lock(),
                first.detected.object,
                first.describe_lock(),
            );

            findings.push(
                other
                    .detected
                    .locate(rule::LOCKS_DO_NOT_EXCLUDE.finds(other.container, message)),
            );
        }
    }

    findings
}
