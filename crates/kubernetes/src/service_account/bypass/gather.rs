//! Reads the input of the audit.

use fencedlock_rules::findings::finding::Findings;
use fencedlock_store::StoreError;

use super::evaluate;
use crate::{
    objects::{bypass::permissions::GuardContext, cluster_exemptions, rbac_watch::RbacCheck},
    service_account::{context::AccountGuard, enrolment::Enrolment},
};

/// Adds the guard's bypasses and the account's limits to `findings`. With `only_workers`, only what a late worker may do counts.
pub(in crate::service_account) async fn audit(
    guard: &AccountGuard,
    account: &Enrolment,
    only_workers: bool,
    findings: &mut Findings,
) -> Result<(), StoreError> {
    let AccountGuard {
        client,
        kubernetes,
        spec,
        ..
    } = guard;

    let context = evaluate::guard_context(account, cluster_exemptions::read(client).await?);
    let context = GuardContext {
        only_workers,
        ..context
    };

    let mut scope = context.rbac_scope();
    // The policy reads the fence as the permissions of this account.
    scope.add_account(&account.operator_namespace, &account.role_name());
    let listed = kubernetes.rbac.read(client, &scope).await?;

    let (bypasses, notes) = evaluate::bypasses(&listed, &context, account, spec);
    findings.extend(bypasses);
    findings.add_notes(notes);
    findings.extend(evaluate::limits(&listed, account));

    let boundary = (
        guard.boundary.namespace.as_str(),
        guard.boundary.name.as_str(),
    );
    let enrolment = account.clone();
    let spec = spec.clone();
    kubernetes.rbac_watch.record(
        boundary,
        RbacCheck::Bypasses,
        &listed,
        move |rbac| -> Vec<_> {
            let (bypasses, _) = evaluate::bypasses(rbac, &context, &enrolment, &spec);
            bypasses.into_iter().map(|bypass| bypass.message).collect()
        },
    );

    let enrolment = account.clone();
    kubernetes.rbac_watch.record(
        boundary,
        RbacCheck::AccountLimits,
        &listed,
        move |rbac| -> Vec<_> {
            evaluate::limits(rbac, &enrolment)
                .into_iter()
                .map(|limit| limit.message)
                .collect()
        },
    );

    Ok(())
}
