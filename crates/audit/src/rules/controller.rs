//! Finds the settings of a ServiceAccount boundary under which its guard would stop legitimate work.

use std::fmt::Display;

use fencedlock_catalog::{
    findings::{catalogue::CONTROLLER_MAY_BE_BLOCKED, finding::AuditFinding},
    systems::KnownController,
};
use fencedlock_core::{
    api::{Reacquire, Refuse, WriteBoundarySpec},
    util::text::shorten,
};

/// Compares a boundary with the needs of the `controllers` and `workloads` that use its account.
pub(crate) fn check(
    spec: &WriteBoundarySpec,
    pod_namespace: &str,
    controllers: &[&KnownController],
    workloads: &[String],
) -> Vec<AuditFinding> {
    let Some(account) = spec.account_settings() else {
        return Vec::new();
    };

    let admits_only_owner = account.refuse == Refuse::AllButOwner;
    let mut findings = Vec::new();
    let mut report = |field: &str, message: String| {
        findings
            .push(CONTROLLER_MAY_BE_BLOCKED.finds(format!("spec.serviceAccount.{field}"), message));
    };

    for controller in controllers {
        let name = &controller.name;
        if controller.rejoins && account.reacquire != Reacquire::Allow {
            let message = format!(
                "{name} rejoins its election without restarting, so a pod that regains the lock gets no \
                 grant: set spec.serviceAccount.reacquire to Allow, and the lock's spec.contract to \
                 AfterAcceptance"
            );
            report("reacquire", message);
        }

        if controller.hosts_operator && admits_only_owner {
            let message = format!(
                "a new leader of {name} cannot write while the fencedlock operator is down. If the operator \
                 depends on it to run, neither can recover: set spec.serviceAccount.refuse to FormerOwners"
            );
            report("refuse", message);
        }

        let missing =
            controller.missing_exceptions(pod_namespace, &account.name, &account.exceptions);
        if !missing.is_empty() && admits_only_owner {
            let message = format!(
                "{name} writes some objects without being the leader, and the guard would refuse that. Add \
                 to spec.serviceAccount.exceptions: {}",
                missing.join(", ")
            );
            report("exceptions", message);
        }
    }

    if workloads.len() > 1 && admits_only_owner {
        let message = format!(
            "several workloads use this ServiceAccount ({}), and only the owner's pod may write: give the \
             others their own account",
            enumerate(workloads.iter())
        );
        report("name", message);
    }

    findings
}

/// Joins names for a message, and truncates a long list.
pub(crate) fn enumerate(names: impl Iterator<Item = impl Display>) -> String {
    shorten(
        &names
            .map(|name| name.to_string())
            .collect::<Vec<_>>()
            .join(", "),
        200,
    )
}
