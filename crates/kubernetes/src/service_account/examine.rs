//! Tests a ServiceAccount boundary for a proof: its enrolment, policy, Role, probes and bypasses. Also applies the
//! changes to a fence that need no owner, such as a switch to Observe.

use fencedlock_core::api::{
    Contract, GuardMode, InFlight, LimitName, Reacquire, Reason, Refuse, WritesPerEpoch,
};
use fencedlock_rules::findings::finding::{self, Finding, FindingReason, Findings};
use fencedlock_store::{
    Examination, ExamineError, ExamineRequest,
    proof::{
        ClaimForm, GuardScope, Outcome, Probe, ProbeFailure, Profile, default_limit,
        examination::KeepPartial,
    },
};
use k8s_openapi::{api::core::v1::Pod, jiff::Timestamp};

use super::{
    bypass,
    context::{AccountGuard, InstalledParts, Milestone},
    eligibility::{Ineligibility, unidentified_owner},
    pods, policy,
    probe::Unconfirmed,
    role::RoleError,
    state::AccountFence,
};

const NOT_COUNTED: &str = "NotCounted: the API server sends a warning to each pod that would be refused, and \
                           records the write in its audit log";

/// The assumptions of the drain, which no probe can test.
fn drain_assumptions(in_flight: InFlight) -> Option<String> {
    let deadline =
        "the drain assumes that etcd commits no write after the API server's 34 s deadline";
    match in_flight {
        InFlight::Drain => Some(format!(
            "{deadline}, and that a cancelled write reaches etcd before a later one of the same API server"
        )),
        InFlight::Ignore => None,
        InFlight::FullDrain => Some(deadline.to_owned()),
    }
}

/// Ends a report with a finding that rules out a proof.
fn unproven(mut report: Examination, (reason, message): Ineligibility) -> Examination {
    report
        .findings
        .end_early(finding::Obstacle::named(reason), message);
    Examination {
        voids_proof: true,
        ..report
    }
}

impl AccountGuard {
    /// A report with everything that follows from the spec.
    fn initial_report(&self) -> Examination {
        let profile = Profile {
            contract: match self.spec.reacquire {
                Reacquire::NewProcess => Contract::AfterActivation,
                Reacquire::Allow => Contract::AfterAcceptance,
            },
            writes: WritesPerEpoch::Many,
            claim: ClaimForm::Identity,
            names_holder: true,
            stays_on_connection: false,
            judges: GuardScope::Everything,
        };

        let mut findings: Findings = self
            .spec
            .declared_limits()
            .into_iter()
            .map(default_limit)
            .collect();
        let assumptions =
            drain_assumptions(self.spec.in_flight).filter(|_| self.mode == GuardMode::Enforce);
        findings.add_notes(assumptions);

        Examination {
            findings,
            last_refused: Some(NOT_COUNTED.to_owned()),
            ..Examination::begun(profile, String::new(), policy::guard_hash())
        }
    }

    pub(super) async fn run_examination(
        &self,
        request: &ExamineRequest,
    ) -> Result<Examination, RoleError> {
        let mut report = self.initial_report();
        let pod_namespace = request
            .pods_in
            .as_deref()
            .unwrap_or(&self.boundary.namespace);
        let Some(mut guard) = self.read().await? else {
            return Ok(unproven(report, self.not_enrolled(pod_namespace)));
        };

        report.server = format!(
            "policy {}",
            guard.installation.as_deref().unwrap_or("missing")
        );
        report.findings.add(
            &FindingReason::TargetShared,
            guard.role.fence().and_then(|fence| self.conflict(&fence)),
        );
        if !report.is_sound() {
            return Ok(report);
        }

        let grant = self.lock_status().await?.grant;
        let pods = pods::list(&self.client, &guard.account).await?;
        report.images = pods::images(&pods);
        let fence = self.maintain(&mut guard, &pods, request).await?;
        report.fence = fence.as_ref().map(AccountFence::activated);

        let defect = guard
            .installation
            .clone()
            .err()
            .or_else(|| role_defect(&guard, request));
        report.findings.add(&FindingReason::GuardAltered, defect);
        if !report.is_sound() {
            return Ok(report);
        }

        report.warns = self.mode == GuardMode::Observe && guard.role.fence().is_some();
        if guard.account.namespace != pod_namespace {
            return Ok(unproven(report, self.not_enrolled(pod_namespace)));
        }
        if let Some(obstacle) = self.shared_account(&guard.account, &pods).await? {
            return Ok(unproven(report, obstacle));
        }
        // A leader under another account writes unfenced, even while its grant is pending. The pod in the
        // fence was checked at its activation, and may have been deleted since.
        if let Some(pod) = grant.map(|grant| grant.term.pod_uid)
            && (pod.is_none() || fence.as_ref().is_none_or(|fence| fence.pod != pod))
            && let Some(obstacle) = unidentified_owner(&guard.account, &pods, pod.as_deref())
        {
            return Ok(unproven(report, obstacle));
        }

        match (self.mode, fence) {
            (GuardMode::Observe, _) => {
                let preview = self.preview_bypasses(&guard).await;
                report.findings.extend(preview);
                Ok(report)
            }
            (GuardMode::Enforce, Some(fence)) => {
                self.audit_and_prove(guard, fence, &pods, report).await
            }
            (GuardMode::Enforce, None) => {
                let message = "the guard refuses nothing until a pod of the ServiceAccount is activated: check \
                               that one holds the lock's Lease";
                Ok(unproven(report, (Reason::NotActivated, message.to_owned())))
            }
        }
    }

    /// The bypasses that mode Enforce would find, as advisories. Neither they nor an error affect the verdict.
    async fn preview_bypasses(&self, guard: &InstalledParts) -> Vec<Finding> {
        let mut preview = Findings::default();
        drop(bypass::audit(self, &guard.account, true, &mut preview).await);

        let bypasses = preview
            .iter()
            .filter(|finding| finding.is_bypass())
            .cloned();
        bypasses.filter_map(Finding::into_advisory).collect()
    }

    /// Brings the stored fence up to date with the spec and the pods. Returns it if it is now in effect.
    async fn maintain(
        &self,
        guard: &mut InstalledParts,
        pods: &[Pod],
        request: &ExamineRequest,
    ) -> Result<Option<AccountFence>, RoleError> {
        let Some(mut fence) = guard.role.fence() else {
            return Ok(None);
        };

        // Only an activation begins to enforce, and an altered Role is reported before it is repaired.
        let may_write = fence.enforces() && (guard.role.is_intact() || request.repair);
        if self.mode == GuardMode::Enforce && !may_write {
            return Ok(None);
        }

        if self.spec.refuse == Refuse::FormerOwners {
            let recent = self.lock_status().await?.recent_owners;
            let now = Timestamp::now();
            fence.former.retain(|former| {
                !pods::is_obsolete(former, &recent, pods, &self.spec.containers, now)
            });
        }

        self.apply(guard, &mut fence).await?;
        let owner = request.owner.as_ref();
        let has_other_pod = fence.drain.is_none()
            && owner.is_some_and(|owner| owner.epoch == fence.epoch && owner.pod_uid != fence.pod);
        Ok((!has_other_pod).then_some(fence))
    }

    /// Fails while requests of unknown pods may be in flight. Every API server must have confirmed the fence.
    async fn settle(
        &self,
        event_id: &str,
        guard: &InstalledParts,
        fence: &AccountFence,
    ) -> Result<(), Ineligibility> {
        if self.shared.reach(event_id, Milestone::Confirmed) >= self.drain_time() {
            return Ok(());
        }

        let answer = self.ask_servers(event_id, &guard.account, fence).await;
        answer.map_err(|cause| {
            let message = format!(
                "the guard enforces, and the proof waits up to {} s for requests that were admitted earlier, because {cause}",
                self.drain_time().as_secs()
            );
            (Reason::Draining, message)
        })
    }

    /// Audits first, so that a report that keeps the last proof has all bypasses and limits.
    async fn audit_and_prove(
        &self,
        guard: InstalledParts,
        fence: AccountFence,
        pods: &[Pod],
        mut report: Examination,
    ) -> Result<Examination, RoleError> {
        bypass::audit(self, &guard.account, true, &mut report.findings).await?;
        self.add_kubeconfig_limit(pods, &mut report.findings);

        match self.prove(guard, fence, report.clone()).await {
            Err(RoleError::Failed(error)) => report
                .interrupted(ExamineError::classify(error), KeepPartial::Always)
                .map_err(|error| error.into_inner().into()),
            result => result,
        }
    }

    /// A kubeconfig can log in as any user of any cluster, and the operator cannot read it.
    fn add_kubeconfig_limit(&self, pods: &[Pod], findings: &mut Findings) {
        let limit = LimitName::OtherIdentitiesNotFenced;
        if let Some(container) = pods::container_with_kubeconfig(pods, &self.spec.containers)
            && findings.limits().all(|(name, _)| name != limit)
        {
            let message = format!(
                "container {container:?} has a kubeconfig, and only writes with its pod's token are fenced: remove \
                 the kubeconfig, or accept the limit"
            );
            findings.push(Finding::limit_with_remedy(limit, message));
        }
    }

    /// Runs the probes, and marks the fence as settled once it is confirmed and drained.
    async fn prove(
        &self,
        mut guard: InstalledParts,
        mut fence: AccountFence,
        mut report: Examination,
    ) -> Result<Examination, RoleError> {
        // The probes need not be repeated while a drain continues.
        if let Some(event_id) = &fence.unsettled
            && self
                .shared
                .elapsed(event_id, Milestone::Confirmed)
                .is_some()
            && let Err(obstacle) = self.settle(event_id, &guard, &fence).await
        {
            return Ok(unproven(report, obstacle));
        }

        let servers = self.kubernetes.servers.connect(&self.client).await?;
        report.findings.add_notes(servers.note.map(str::to_owned));
        let results = self.run_probes(&servers, &guard.account, &fence).await?;
        guard.role.ensure_current().await?;

        match results {
            Ok(results) => report.answers = Some(results),
            Err(failure @ Unconfirmed::NotEnforcing(_)) => {
                let outcome = Outcome::Failed(ProbeFailure::Accepted, failure.to_string());
                report
                    .answers
                    .get_or_insert_default()
                    .add(Probe::MissingClaimRefused, outcome);
                return Ok(report);
            }
            Err(failure) => {
                // An unreachable server is no evidence against the last proof, unless a takeover skipped it.
                report.voids_proof =
                    fence.unsettled.is_some() || matches!(failure, Unconfirmed::Lagging(_));
                report
                    .findings
                    .end_early(finding::Obstacle::failure(None), failure.to_string());
                return Ok(report);
            }
        }

        if let Some(event_id) = &fence.unsettled {
            if let Err(obstacle) = self.settle(event_id, &guard, &fence).await {
                return Ok(unproven(report, obstacle));
            }
            fence.unsettled = None;
            guard.role.store(&fence).await?;
        }
        Ok(report)
    }
}

/// Describes a Role that was edited, or deleted after an activation.
fn role_defect(guard: &InstalledParts, request: &ExamineRequest) -> Option<String> {
    let defect = match guard.role.version() {
        None if request.is_known => "is missing",
        Some(_) if !guard.role.is_intact() => "was changed",
        _ => return None,
    };

    Some(format!(
        "Role {}/{}, which holds the fence, {defect}. The operator restores it for the lock's owner; find \
         the cause in the audit log",
        guard.account.operator_namespace,
        guard.account.role_name()
    ))
}
