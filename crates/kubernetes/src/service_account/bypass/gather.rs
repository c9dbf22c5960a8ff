//! Reads the input of the audit.

use fencedlock_rules::finding::Findings;
use fencedlock_store::StoreError;

use super::evaluate;
use crate::{
    objects::{bypass::rbac, cluster_exemptions, rbac_watch::RbacCheck},
    service_account::{context::AccountGuard, enrolment::Enrolment},
};

/// Adds the guard's bypasses and the account's limits to `findings`.
pub(in crate::service_account) async fn audit(
    guard: &AccountGuard,
    account: &Enrolment,
    findings: &mut Findings,
) -> Result<(), StoreError> {
    let AccountGuard { client, kubernetes, spec, .. } = guard;
    let context = evaluate::guard_context(account, cluster_exemptions::read(client).await?);
    let accounts = [(account.namespace.as_str(), account.name.as_str())];
    let guard_rbac = rbac::read(client, &kubernetes.rbac, &context.namespaces()).await?;
    let account_rbac = rbac::read_for_accounts(client, &kubernetes.rbac, &accounts).await?;
    let (bypasses, notes) = evaluate::bypasses(&guard_rbac, &context, account, spec);
    findings.extend(bypasses);
    findings.add_notes(notes);
    findings.extend(evaluate::limits(&account_rbac, account));

    let boundary = (guard.boundary.namespace.as_str(), guard.boundary.name.as_str());
    let (enrolment, spec) = (account.clone(), spec.clone());
    kubernetes.rbac_watch.record(boundary, RbacCheck::Bypasses, &guard_rbac, move |rbac| -> Vec<_> {
        let (bypasses, _) =
            evaluate::bypasses(&rbac.within(&context.namespaces()), &context, &enrolment, &spec);
        bypasses.into_iter().map(|bypass| bypass.message).collect()
    });
    let enrolment = account.clone();
    kubernetes.rbac_watch.record(boundary, RbacCheck::AccountLimits, &account_rbac, move |rbac| -> Vec<_> {
        evaluate::limits(rbac, &enrolment).into_iter().map(|limit| limit.message).collect()
    });
    Ok(())
}
