//! Derives from workloads, RBAC and the catalogue what the operator will report about each boundary of type
//! ServiceAccount. Start with [`FencedAccounts::new`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_catalog::{
    findings::AuditFinding,
    systems::{catalog, external_effects},
};
use fencedlock_core::api::{LimitName, Reason, WriteBoundarySpec};
use fencedlock_rules::{
    access::{rbac::account_limits, service_account},
    verdict::boundary::{BoundaryEvaluation, with_predicted_limits},
};
use k8s_openapi::jiff::Timestamp;

use super::read::{BoundaryObject, Declared, LockObject};
use crate::{
    inventory::{AccountKey, Inventory, WorkerAccounts},
    rules::controller,
};

pub(crate) type ByName<T> = BTreeMap<(Arc<str>, Arc<str>), T>;
pub(crate) type Locks = ByName<Box<Declared<LockObject>>>;
pub(crate) type Boundaries = ByName<Box<Declared<BoundaryObject>>>;

/// The facts about one boundary of type ServiceAccount.
pub(super) struct FencedAccount {
    pub(super) key: AccountKey,
    /// The entry that the chart's `guard.writers` needs.
    enrolment: String,
    /// `None` if the input does not include the rendered chart.
    is_enrolled: Option<bool>,
    /// The reason and message if mode Enforce cannot begin.
    obstacle: Option<(Reason, String)>,
    pub(super) limits: Vec<(LimitName, String)>,
    /// Whether an External boundary of the lock accounts for the controller's known effects.
    pub(super) has_delegated_effects: bool,
    /// Settings under which the guard would stop legitimate work.
    pub(super) findings: Vec<AuditFinding>,
}

/// The valid boundaries of type ServiceAccount whose lock has a Lease, by namespace and name.
pub(super) struct FencedAccounts(pub(super) ByName<FencedAccount>);

/// A boundary with its lock and account.
struct AccountDeclaration<'a> {
    spec: &'a WriteBoundarySpec,
    lock: &'a Declared<LockObject>,
    account: AccountKey,
}

impl FencedAccounts {
    pub(super) fn new(locks: &Locks, boundaries: &Boundaries, inventory: &Inventory) -> Self {
        let specs = boundaries
            .iter()
            .filter_map(|(name, boundary)| Some((name, &boundary.object.as_ref()?.spec)));
        let declarations: Vec<_> = specs
            .clone()
            .filter_map(|(name, spec)| Some((name, AccountDeclaration::new(&name.0, spec, locks)?)))
            .collect();
        if declarations.is_empty() {
            return Self(ByName::new());
        }

        let locks_with_external: BTreeSet<_> = specs
            .filter(|(_, spec)| !spec.type_.kind().can_refuse)
            .map(|((namespace, _), spec)| format!("{namespace}/{}", spec.lock_ref.name))
            .collect();

        let mut locks_by_account: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (_, declaration) in &declarations {
            locks_by_account
                .entry(&declaration.account)
                .or_default()
                .insert(declaration.lock_name());
        }

        let workers = inventory.workers();
        let accounts = declarations.iter().map(|(name, declaration)| {
            let has_external = locks_with_external.contains(&declaration.lock_name());
            let locks = &locks_by_account[&declaration.account];
            (
                (*name).clone(),
                declaration.evaluate(&workers, locks, has_external),
            )
        });

        Self(accounts.collect())
    }
}

impl<'a> AccountDeclaration<'a> {
    fn new(namespace: &Arc<str>, spec: &'a WriteBoundarySpec, locks: &'a Locks) -> Option<Self> {
        let name = spec.fenced_account()?;
        let lock = locks.get(&(namespace.clone(), spec.lock_ref.name.as_str().into()))?;
        let lease = lock.object.as_ref()?.spec.coordinator.lease.as_ref()?;
        let pod_namespace = lease.pod_namespace.as_deref().unwrap_or(namespace);
        Some(Self {
            spec,
            lock,
            account: (pod_namespace.into(), name.into()),
        })
    }

    fn lock_name(&self) -> String {
        format!("{}/{}", self.lock.id.namespace, self.lock.id.name)
    }

    /// `locks` are all locks with a boundary on this account.
    fn evaluate(
        &self,
        workers: &WorkerAccounts<'_>,
        locks: &BTreeSet<String>,
        has_external: bool,
    ) -> FencedAccount {
        let usage = workers.usage(&self.account);
        let lease = self.lock.lease.as_deref();
        let effects = external_effects(&usage.images, lease);
        let mut limits = service_account::limits(self.spec, &effects, has_external);
        let rules = workers.rbac.write_rules(&self.account);
        limits.extend(account_limits((&self.account.0, &self.account.1), &rules));

        let controllers = catalog().controllers(&usage.images, lease);
        let account = qualified(&self.account);
        let lock = self.lock_name();

        FencedAccount {
            key: self.account.clone(),
            enrolment: format!("{{serviceAccount: {account}, lock: {lock}}}"),
            is_enrolled: workers.rbac.is_enrolled(&account, &lock),
            obstacle: self
                .wrong_account(workers)
                .or_else(|| shared(&account, "elections", &usage.elections))
                .or_else(|| shared(&account, "locks", locks))
                .or_else(|| shared(&account, "workloads", &usage.lasting)),
            limits,
            has_delegated_effects: has_external && !effects.is_empty(),
            findings: controller::check(self.spec, &self.account.0, &controllers, &usage.workloads),
        }
    }

    /// Reports a lock whose known workloads all run under other accounts.
    fn wrong_account(&self, workers: &WorkerAccounts<'_>) -> Option<(Reason, String)> {
        let Declared {
            id,
            lease,
            workloads,
            ..
        } = self.lock;
        let accounts = workers.accounts(&id.namespace, lease.as_deref(), workloads.as_deref());
        if accounts.contains(&self.account) {
            return None;
        }

        let actual = accounts
            .iter()
            .find(|account| !workers.usage(account).workloads.is_empty())?;

        let message = format!(
            "the lock's workload runs as ServiceAccount {}, not {}: correct spec.serviceAccount.name or the \
             lock's spec.coordinator.lease.podNamespace",
            qualified(actual),
            qualified(&self.account)
        );
        Some((Reason::HolderPodUnknown, message))
    }
}

impl FencedAccount {
    /// Adds the predictions to the verdict of a boundary that has had no proof. It remains unproven.
    pub(super) fn predict(
        &self,
        mut evaluation: BoundaryEvaluation,
        spec: &WriteBoundarySpec,
        now: Timestamp,
    ) -> BoundaryEvaluation {
        if !matches!(evaluation.reason, Reason::ProofPending | Reason::Observing) {
            return evaluation;
        }

        let enrolment = &self.enrolment;
        match &self.obstacle {
            // This comes first, because enrolling the wrong account would not help.
            Some((reason, message)) if !spec.observes() => {
                return BoundaryEvaluation {
                    reason: *reason,
                    message: message.clone(),
                    ..evaluation
                };
            }
            _ if self.is_enrolled == Some(false) => {
                let message = format!(
                    "the ServiceAccount is not enrolled for this lock: add {enrolment} to the chart's \
                     guard.writers"
                );
                return BoundaryEvaluation {
                    reason: Reason::NotEnrolled,
                    message,
                    ..evaluation
                };
            }
            Some((reason, message)) => {
                evaluation.message = format!(
                    "{}. Mode Enforce will report {reason}: {message}",
                    evaluation.message
                );
            }
            None => evaluation = with_predicted_limits(evaluation, spec, &self.limits, now),
        }

        if self.is_enrolled.is_none() {
            evaluation.message = format!(
                "{}. The fencedlock chart is not in the input: check that its guard.writers lists \
                 {enrolment}",
                evaluation.message
            );
        }

        evaluation
    }
}

/// Reports an account with more than one of `items`, which `plural` describes.
fn shared(account: &str, plural: &str, items: &BTreeSet<String>) -> Option<(Reason, String)> {
    (items.len() > 1).then(|| {
        let message = format!(
            "ServiceAccount {account} is used for several {plural} ({}), and the guard admits only one \
             owner: give each its own ServiceAccount",
            controller::enumerate(items.iter())
        );
        (Reason::AccountShared, message)
    })
}

/// Formats an account as `namespace/name`.
pub(super) fn qualified((namespace, name): &AccountKey) -> String {
    format!("{namespace}/{name}")
}

#[cfg(test)]
mod tests;
