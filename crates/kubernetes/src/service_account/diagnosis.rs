//! Runs those steps of a proof that only read, for a boundary that is not applied yet.

use fencedlock_core::api::{GuardMode, subject::parse_service_account};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Findings, Obstacle};
use fencedlock_store::{ClusterDiagnosis, DiagnosisRequest, proof::default_limit};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::Api;

use super::{
    bypass,
    context::AccountGuard,
    enrolment::{self, Enrolment},
    policy,
};
use crate::objects::api_servers::api_error;

impl AccountGuard {
    pub(super) async fn run_diagnosis(&self, request: DiagnosisRequest<'_>) -> ClusterDiagnosis {
        let mut diagnosis = ClusterDiagnosis::default();
        diagnosis
            .findings
            .extend(self.spec.declared_limits().into_iter().map(default_limit));

        let (namespace, name) = (request.pod_namespace, self.spec.name.as_str());
        let accounts = Api::<ServiceAccount>::namespaced(self.client.clone(), namespace);
        let existing = accounts
            .get_metadata_opt(name)
            .await
            .map_err(|error| api_error("get serviceaccount", &error));
        // A missing account is only a note, because the workload may be installed later.
        if matches!(diagnosis.take("its ServiceAccount", existing), Some(None)) {
            diagnosis.notes.push(format!(
                "ServiceAccount {namespace}/{name} does not exist yet"
            ));
        }

        let enrolled = self.diagnose_enrolment(request, &mut diagnosis).await;
        let account = enrolled.unwrap_or_else(|| Enrolment {
            operator_namespace: parse_service_account(request.operator)
                .unwrap_or_default()
                .0
                .to_owned(),
            operator_user: request.operator.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            lock: self.boundary.qualified_lock(),
            binding_uid: None,
        });

        let mut gaps = Findings::default();
        let audited = bypass::audit(self, &account, !request.includes_neighbours, &mut gaps).await;
        diagnosis.take("the permissions that bypass its guard", audited);
        // As in a proof, only mode Enforce has the limits of the account's permissions.
        if self.mode == GuardMode::Observe {
            gaps.retain(Finding::is_bypass);
        }

        diagnosis.findings.extend(gaps.iter().cloned());
        diagnosis
            .notes
            .push("not checked: the account's pods, and the RBAC in the manifests".to_owned());
        diagnosis
    }

    /// Checks the enrolment and its policy. Returns the enrolment if it exists and can be read.
    async fn diagnose_enrolment(
        &self,
        request: DiagnosisRequest<'_>,
        diagnosis: &mut ClusterDiagnosis,
    ) -> Option<Enrolment> {
        let lock = self.boundary.qualified_lock();
        let found = enrolment::find(&self.client, request.operator, &lock, &self.spec.name).await;
        let found = diagnosis.take("its enrolment and its admission policy", found)?;
        let Some(account) = found.filter(|account| account.namespace == request.pod_namespace)
        else {
            let (reason, message) = self.not_enrolled(request.pod_namespace);
            // Every new boundary starts like this, and an administrator takes the next step.
            if self.mode == GuardMode::Observe {
                diagnosis.notes.push(format!(
                    "{message}. Until then, its admission policy cannot be checked"
                ));
            } else {
                diagnosis
                    .findings
                    .end_early(Obstacle::named(reason), message);
            }
            return None;
        };

        let installation = policy::inspect(&self.client, &account, self.mode).await;
        let defect = diagnosis
            .take("its admission policy", installation)
            .and_then(Result::err);
        diagnosis.findings.add(&FindingReason::GuardAltered, defect);
        Some(account)
    }
}
