//! The [`Backend`] implementation for ServiceAccount boundaries.

use fencedlock_store::{
    Backend, ChangeCallback, ClusterDiagnosis, DiagnosisRequest, ExamineError, ExamineRequest,
    Handover, Observation, Owner, PollCallback, QueuedExamination, StoreError, Urgency, unqueued,
};
use futures::{
    FutureExt, TryFutureExt,
    future::{BoxFuture, join},
};

use super::{
    context::AccountGuard,
    release::release,
    role::{FenceRole, retry_on_conflict},
};

impl Backend for AccountGuard {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        Box::pin(async move {
            let Some(account) = self.enrolment().await? else {
                return Ok(Observation::default());
            };

            let fence = FenceRole::read(&self.client, &account).await?.fence();
            // RBAC protects the Role in every mode, so its epoch counts even while the guard is open.
            Ok(Observation {
                fence: fence.map(|fence| fence.latest()),
                trusted: true,
            })
        })
    }

    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        is_contract_withdrawn: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        retry_on_conflict(move || self.advance(owner, is_contract_withdrawn)).boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        _: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        unqueued(
            retry_on_conflict(move || self.run_examination(request))
                .map_err(ExamineError::classify),
        )
    }

    fn diagnose_cluster<'a>(
        &'a self,
        request: DiagnosisRequest<'a>,
    ) -> Option<BoxFuture<'a, ClusterDiagnosis>> {
        Some(self.run_diagnosis(request).boxed())
    }

    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        retry_on_conflict(move || release(self)).boxed()
    }

    fn follow(&self, on_change: ChangeCallback, _: PollCallback) -> Option<BoxFuture<'static, ()>> {
        let lock_out = self.clone().monitor_lock_out(on_change.clone());
        Some(
            join(self.clone().monitor(on_change), lock_out)
                .map(drop)
                .boxed(),
        )
    }
}
