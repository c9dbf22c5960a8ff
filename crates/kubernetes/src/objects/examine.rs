//! Tests a Kubernetes boundary for a proof: its policies, targets, probes and bypasses. [`fencedlock_store::proof`]
//! evaluates the results.

use std::collections::BTreeSet;

use fencedlock_client::apiserver;
use fencedlock_core::api::{
    ClaimKind, Contract, GuardMode, LimitName, Reacquire, WritesPerEpoch,
    subject::parse_service_account,
};
use fencedlock_rules::{
    access::rbac::RbacPermission,
    findings::finding::{Finding, FindingReason, Findings, Obstacle},
};
use fencedlock_store::{
    ClusterDiagnosis, DiagnosisRequest, Examination, ExamineRequest, OperatorIdentity, StoreError,
    proof::{
        ClaimForm, GuardScope, OtherGuard, Outcome, Probe, ProbeFailure, ProbeResults, Profile,
        profile_limits, run,
    },
};
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::{
    api_servers::ApiServerClients,
    backend::Kubernetes,
    bypass,
    bypass::{gather, permissions::GuardContext, rbac},
    canary,
    default_exemptions::{all_default_exemptions, default_exemptions},
    migrations,
    named_targets::{NamedTargetRecord, RecordData},
    policies,
    rbac_watch::RbacCheck,
    stamp,
    stamp::{ExemptUsers, ObjectFence, Stamp, fence, is_ahead},
    targets,
    targets::{ResolvedTarget, ResolvedTargets},
};

/// The message shown instead of a refusal count. API servers count refusals only across all boundaries.
const NOT_COUNTED: &str = "NotCounted: the API servers warn each client that would be refused, record the \
    request in their audit logs, and count it across all boundaries in \
    apiserver_validating_admission_policy_check_total";
/// The maximum number of dry runs per entry of `spec.kubernetes.targets` in one proof. Each kind may be
/// served by another server.
const MAX_DRY_RUNS: usize = 16;

/// Returns the targets' combined fence, and a message if one is forged. `expected` is the owner's fence, if
/// any, and is returned when there are no targets.
fn combined_fence(
    fences: &[Option<ObjectFence>],
    expected: Option<&ObjectFence>,
) -> (Option<ObjectFence>, Option<String>) {
    let Some(lowest) = fences.iter().min() else {
        return (expected.cloned(), None);
    };
    let Some(expected) = expected else {
        return (lowest.clone(), None);
    };

    let ahead: Vec<_> = fences
        .iter()
        .flatten()
        .filter(|stored| is_ahead(stored, expected))
        .collect();
    if ahead.is_empty() {
        return (lowest.clone(), None);
    }

    // A later epoch may belong to a grant not yet seen here, so it counts neither as forged nor as the
    // owner's.
    let same = ahead
        .into_iter()
        .find(|stored| stored.epoch == expected.epoch);
    let forged = same.map(|stored| {
        format!(
            "a fence has epoch {}, holder {:?}, pod uid {:?}, which matches no grant: have the owner \
             reacquire the lock, so that every fence moves above it",
            stored.epoch, stored.holder, stored.uid
        )
    });
    (None, forged)
}

/// Whether the operators have each permission that fencing the targets requires.
fn operator_access(rbac: &rbac::Rbac, context: &GuardContext) -> Vec<bool> {
    let mut access = Vec::new();
    for (namespace, name) in context
        .operators
        .iter()
        .filter_map(|user| parse_service_account(user))
    {
        for (group, resource) in &context.targets {
            access.extend([["get"], ["list"], ["patch"]].iter().map(|verb| {
                let permission =
                    RbacPermission::new(verb, group, resource).within(&context.namespace);
                rbac.subjects_with(&permission)
                    .any(|(subject, _)| subject.covers(namespace, name))
            }));
        }
    }
    access
}

/// Describes the named targets that do not exist.
fn missing_targets(resolved: &[ResolvedTarget]) -> Option<String> {
    let missing: Vec<_> = resolved
        .iter()
        .flat_map(|resolved| {
            resolved
                .missing
                .iter()
                .map(move |name| format!("{} {name:?}", resolved.resource()))
        })
        .collect();

    let subject = if missing.len() == 1 {
        "it is"
    } else {
        "they are"
    };
    (!missing.is_empty()).then(|| {
        format!(
            "missing, and fenced when {subject} created: {}",
            missing.join(", ")
        )
    })
}

/// Names the components that are exempt on a target's kind by default, if there are any.
fn default_exemptions_note(resolved: &ResolvedTarget) -> Option<String> {
    let ExemptUsers {
        object_writers,
        status,
    } = default_exemptions(resolved);
    if object_writers.is_empty() {
        return None;
    }

    let status = if status.is_empty() {
        String::new()
    } else {
        format!("; status only: {}", status.join(", "))
    };
    Some(format!(
        "exempt on {}, because they write it for every owner: {}{status}",
        resolved.resource(),
        object_writers.join(", ")
    ))
}

/// Reports a policy that is missing or was changed. `is_known` says that the guard was installed before.
fn policy_defect(policies: &policies::InstalledPolicies, is_known: bool) -> Option<Finding> {
    let was_installed = !policies.is_absent || is_known;
    let reason = if was_installed {
        FindingReason::GuardAltered
    } else {
        FindingReason::Unfinished(Obstacle::failure(None))
    };
    Some(Finding::new(reason, policies.problem.clone()?))
}

/// The state of the fences on the targets and in the record of named targets.
#[derive(Default)]
struct TargetFences {
    lowest: Option<ObjectFence>,
    /// Describes a target that belongs to another boundary.
    conflict: Option<String>,
    /// Describes each stamp that is forged or differs from the spec.
    differences: Vec<String>,
    /// Whether the boundary uses the record.
    is_recorded: bool,
    is_record_stale: bool,
    /// Whether the record covers every target, and so fences their creation.
    all_named: bool,
    other_guards: Vec<OtherGuard>,
}

impl TargetFences {
    /// Reports the differences as evidence of a bypass.
    fn tampering(&self) -> Option<Finding> {
        let (first, others) = self.differences.split_first()?;
        let text = format!(
            "a write bypassed the guard and changed the fence of a target: {first}{}. The operator will \
             repair it. Find the client that wrote it while the guard was not in effect",
            fencedlock_core::util::text::and_more(others.len())
        );
        Some(Finding::bypass(false, text))
    }

    /// Checks that every API server refuses the creation of a named target.
    async fn probe_creation(
        &self,
        record: &NamedTargetRecord<'_>,
        servers: &ApiServerClients,
    ) -> Outcome {
        let reason = match &self.lowest {
            Some(_) if self.is_record_stale => {
                "the record of named targets is missing or was changed: the operator will rewrite it"
            }
            Some(fence) => return record.wait_until_enforced(&servers.clients, fence).await,
            None => {
                "no epoch is active here yet, so creation could not be tested: the operator tests it with \
                 the first epoch"
            }
        };
        Outcome::Inconclusive(reason.to_owned())
    }
}

/// The owner's identity and the UID of its pod, from the grant or else from the fence.
fn owner_pod<'a>(
    request: &'a ExamineRequest,
    fences: &'a TargetFences,
) -> Option<(&'a str, &'a str)> {
    // The grant names the owner's pod even if no fence does: with `claim: Annotation`, or while a target
    // is not stamped.
    let granted = [&request.owner, &request.revoked]
        .into_iter()
        .flatten()
        .find_map(|owner| Some((owner.holder(), owner.pod_uid.as_deref()?)));

    granted.or_else(|| {
        fences
            .lowest
            .as_ref()
            .filter(|fence| !fence.uid.is_empty())
            .map(|fence| (&*fence.holder, &*fence.uid))
    })
}

impl Kubernetes {
    const fn profile(&self) -> Profile {
        let (writes, claim) = match self.spec.claim {
            ClaimKind::PodIdentity => (WritesPerEpoch::Many, ClaimForm::Identity),
            ClaimKind::Annotation => (WritesPerEpoch::Sequenced, ClaimForm::Text),
        };
        let contract = match self.spec.reacquire {
            Reacquire::NewProcess => Contract::AfterActivation,
            Reacquire::Allow => Contract::AfterAcceptance,
        };
        Profile {
            contract,
            writes,
            claim,
            names_holder: true,
            stays_on_connection: false,
            judges: GuardScope::WhatIsThere,
        }
    }

    /// Returns the findings, and the errors of the steps that failed to run.
    pub(super) async fn run_examination(
        &self,
        request: &ExamineRequest,
    ) -> Result<(Examination, Vec<StoreError>), StoreError> {
        let identity = self.identity().await?;
        let policies = policies::inspect(&self.client, &identity.user).await?;
        let ResolvedTargets {
            resolved,
            uninstalled,
        } = self.upgraded_targets().await?;

        let defaults = all_default_exemptions(&resolved);
        let record = self.fence_record(&resolved, &defaults);
        let fences = self
            .inspect_fences(&resolved, &record, policies.has_named_policy, request)
            .await?;

        let mut examination = self.describe_guard(&resolved, &policies, &fences, request);
        let mut errors = Vec::from_iter(uninstalled);
        if policies.problem.is_some() || fences.conflict.is_some() {
            return Ok((examination, errors));
        }

        if self.mode == GuardMode::Observe {
            let preview = self
                .preview_bypasses(&resolved, &policies.operators, &fences, request)
                .await;
            examination.findings.extend(preview);
            return Ok((examination, errors));
        }

        if fences.all_named {
            examination.profile.judges = GuardScope::WhatIsNamed;
        }
        // Kept when a later step fails: a failed probe still counts, and so do the profile's limits.
        let answers = examination.answers.insert(ProbeResults::default());
        match self.shared.servers.connect(&self.client).await {
            Ok(servers) => {
                examination
                    .findings
                    .add_notes(servers.note.map(str::to_owned));
                errors.extend(
                    self.probe(&identity, &resolved, &servers, answers)
                        .await
                        .err(),
                );
                if fences.is_recorded {
                    answers.add(
                        Probe::RecreatedRefused,
                        fences.probe_creation(&record, &servers).await,
                    );
                }
            }
            Err(error) => errors.push(error),
        }

        // Differences are expected while a spec change is being applied.
        examination
            .findings
            .extend(fences.tampering().filter(|_| request.is_activated));
        match self
            .find_bypasses(&resolved, &policies.operators, &fences, request, true)
            .await
        {
            Ok((found, notes)) => {
                examination.findings.extend(found);
                examination.findings.add_notes(notes);
            }
            Err(error) => errors.push(error),
        }
        Ok((examination, errors))
    }

    /// The bypasses that mode Enforce would find, as advisories. Neither they nor an error affect the verdict.
    async fn preview_bypasses(
        &self,
        resolved: &[ResolvedTarget],
        operators: &[String],
        fences: &TargetFences,
        request: &ExamineRequest,
    ) -> Vec<Finding> {
        let found = self
            .find_bypasses(resolved, operators, fences, request, true)
            .await;
        let bypasses = found.map_or_default(|(found, _)| found);
        bypasses
            .into_iter()
            .filter_map(Finding::into_advisory)
            .collect()
    }

    /// Runs those steps of a proof that only read.
    pub(super) async fn run_diagnosis(&self, request: DiagnosisRequest<'_>) -> ClusterDiagnosis {
        let mut diagnosis = ClusterDiagnosis::default();
        let policies = policies::inspect(&self.client, request.operator).await;
        let policies = diagnosis.take("the admission policies", policies);
        diagnosis.findings.extend(
            policies
                .as_ref()
                .and_then(|policies| policy_defect(policies, false)),
        );

        let targets = self.targets().await;
        let targets = diagnosis.take("its targets", targets);
        if let Some(ResolvedTargets {
            resolved,
            uninstalled,
        }) = &targets
        {
            diagnosis.notes.extend(missing_targets(resolved));
            diagnosis.findings.add(
                &FindingReason::TargetShared,
                self.fences(resolved).err().map(|error| error.to_string()),
            );
            let uninstalled = uninstalled.as_ref().map(ToString::to_string);
            if request.has_new_crds {
                diagnosis.notes.extend(uninstalled);
            } else {
                diagnosis.findings.add(
                    &FindingReason::Unfinished(Obstacle::failure(None)),
                    uninstalled,
                );
            }
        }

        // The policies name the operators and the cluster's exemptions.
        let policies = policies.filter(|policies| {
            policies.problem.is_none()
                || request.includes_neighbours && !policies.operators.is_empty()
        });
        if let Some((policies, targets)) = policies.zip(targets) {
            let found = self
                .predict_gaps(targets.resolved, &policies, request)
                .await;
            let found = diagnosis.take("the permissions that bypass its guard", found);
            diagnosis.findings.extend(found.unwrap_or_default());
        } else {
            diagnosis
                .notes
                .push("without the policies and the targets, no bypasses were searched".to_owned());
        }

        diagnosis.notes.push(
            "not checked: the operator's access to the targets, the owners' permissions, and the RBAC in the manifests"
                .to_owned(),
        );
        diagnosis
    }

    /// The bypasses and limits that the guard has once all targets are stamped.
    async fn predict_gaps(
        &self,
        mut resolved: Vec<ResolvedTarget>,
        policies: &policies::InstalledPolicies,
        diagnosis: DiagnosisRequest<'_>,
    ) -> Result<Vec<Finding>, StoreError> {
        // Label the copies as if they were stamped. Otherwise a target that owns another would count as an owner
        // without a fence.
        for object in resolved.iter_mut().flat_map(|target| &mut target.objects) {
            object
                .labels
                .get_or_insert_default()
                .insert(stamp::BOUNDARY.to_owned(), self.name.clone());
        }

        let is_recorded = policies.has_named_policy && self.uses_fence_record().await?;
        let all_named = is_recorded && self.has_only_names();
        let fences = TargetFences {
            is_recorded,
            all_named,
            ..TargetFences::default()
        };

        let request = ExamineRequest {
            pods_in: Some(diagnosis.pod_namespace.to_owned()),
            ..ExamineRequest::default()
        };
        let (mut gaps, _) = self
            .find_bypasses(
                &resolved,
                &policies.operators,
                &fences,
                &request,
                !diagnosis.includes_neighbours,
            )
            .await?;

        gaps.extend(self.limits(&resolved, policies.has_carry_policy, all_named));
        if self.mode == GuardMode::Enforce {
            let judges = if all_named {
                GuardScope::WhatIsNamed
            } else {
                GuardScope::WhatIsThere
            };
            gaps.extend(profile_limits(&Profile {
                judges,
                ..self.profile()
            }));
        }
        Ok(gaps)
    }

    /// Whether every target is named. A selector cannot match an object that does not exist yet.
    fn has_only_names(&self) -> bool {
        self.spec
            .targets
            .iter()
            .all(|target| target.selector.is_none())
    }

    /// Resolves the targets, after upgrading the stamps of earlier versions.
    async fn upgraded_targets(&self) -> Result<ResolvedTargets, StoreError> {
        let targets = self.targets().await?;
        let has_changed = migrations::add_missing_exemptions(
            &self.client,
            (&self.namespace, &self.name),
            &targets.resolved,
            |fence, exempt| Stamp::new(&self.name, self.mode, &self.spec, fence, exempt),
        );

        if has_changed.await? {
            self.targets().await
        } else {
            Ok(targets)
        }
    }

    /// Compares the stamps and the record with the spec and the lock's owner.
    async fn inspect_fences(
        &self,
        resolved: &[ResolvedTarget],
        record: &NamedTargetRecord<'_>,
        has_named_policy: bool,
        request: &ExamineRequest,
    ) -> Result<TargetFences, StoreError> {
        let (fences, mut conflict) = match self.fences(resolved) {
            Ok(fences) => (fences, None),
            Err(error) => (Vec::new(), Some(error.to_string())),
        };

        let expected = request
            .owner
            .as_ref()
            .map(|owner| self.desired_fence(owner));
        let (mut lowest, forged) =
            combined_fence(&fences, expected.as_ref().filter(|_| conflict.is_none()));

        let is_recorded = has_named_policy && self.uses_fence_record().await?;
        let recorded = if has_named_policy {
            record.read_and_prune(&self.client).await?
        } else {
            RecordData::new()
        };
        let recorded = if is_recorded {
            recorded
        } else {
            RecordData::new()
        };

        if conflict.is_none() {
            conflict = record.find_conflict(&self.client, &recorded).await?;
        }

        let all_named = is_recorded && self.has_only_names();
        // Without objects or an owner, the record alone determines which creations are admitted.
        if lowest.is_none() && all_named && fences.is_empty() && conflict.is_none() {
            lowest = record.fence(&recorded);
        }

        let is_record_stale = match &lowest {
            Some(fence) if is_recorded && conflict.is_none() => {
                !record.is_up_to_date(&self.client, &recorded, fence).await?
            }
            _ => false,
        };

        Ok(TargetFences {
            lowest,
            conflict,
            differences: forged
                .into_iter()
                .chain(self.stamp_differences(resolved))
                .collect(),
            is_recorded,
            is_record_stale,
            all_named,
            other_guards: record.other_guards(&recorded),
        })
    }

    /// The findings that need neither probes nor the bypass audit.
    fn describe_guard(
        &self,
        resolved: &[ResolvedTarget],
        policies: &policies::InstalledPolicies,
        fences: &TargetFences,
        request: &ExamineRequest,
    ) -> Examination {
        // A target whose stamp differs from the spec is not activated, whatever its epoch.
        let matches_spec = fences.differences.is_empty() && !fences.is_record_stale;
        let mut findings =
            Findings::from_iter(self.limits(resolved, policies.has_carry_policy, fences.all_named));
        findings.extend(policy_defect(policies, request.is_known));
        findings.add(&FindingReason::TargetShared, fences.conflict.clone());
        findings.add_notes(self.notes(resolved, policies));

        Examination {
            findings,
            fence: fences.lowest.as_ref().filter(|_| matches_spec).map(fence),
            last_refused: Some(NOT_COUNTED.to_owned()),
            others: fences.other_guards.clone(),
            ..Examination::begun(
                self.profile(),
                format!("policies {}", policies.uids),
                policies.hash.clone(),
            )
        }
    }

    /// Finds the guard's bypasses, with related notes.
    async fn find_bypasses(
        &self,
        resolved: &[ResolvedTarget],
        operators: &[String],
        fences: &TargetFences,
        request: &ExamineRequest,
        only_workers: bool,
    ) -> Result<(Vec<Finding>, Vec<String>), StoreError> {
        let pod_namespace = request.pods_in.as_deref().unwrap_or(&self.namespace);
        let owner = owner_pod(request, fences);

        let context = gather::gather(
            &self.client,
            &self.namespace,
            &self.spec,
            resolved,
            operators,
            pod_namespace,
            owner,
        )
        .await?;

        if let Some(owners) = self
            .shared
            .owners
            .get(&(self.namespace.clone(), self.name.clone()))
        {
            owners.record(resolved, &context.owners);
        }

        let context = GuardContext {
            only_workers,
            has_fence_record: fences.is_recorded,
            has_scale_target: fences.is_recorded
                && resolved.iter().any(|resolved| resolved.has_scale),
            ..context
        };

        let rbac = self
            .shared
            .rbac
            .read(&self.client, &context.rbac_scope())
            .await?;

        let claim = self.spec.claim;
        let exempt = self.spec.exempt_subjects.clone();
        let found = bypass::evaluate::find(&rbac, &context, claim, &exempt);
        self.shared.rbac_watch.record(
            (&self.namespace, &self.name),
            RbacCheck::Bypasses,
            &rbac,
            move |rbac| {
                let (bypasses, _) = bypass::evaluate::find(rbac, &context, claim, &exempt);
                let texts: Vec<_> = bypasses.into_iter().map(|bypass| bypass.message).collect();
                (texts, operator_access(rbac, &context))
            },
        );
        Ok(found)
    }

    /// Runs the probes on the canary, and then the dry runs on the real targets.
    async fn probe(
        &self,
        identity: &OperatorIdentity,
        resolved: &[ResolvedTarget],
        servers: &ApiServerClients,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        let mut canary = canary::ObjectCanary::new(
            &self.client,
            identity,
            &self.namespace,
            &self.name,
            &self.spec,
        )?;

        let run_id = run::id();
        answers.extend(canary.probe_each_server(&servers.clients, &run_id).await?);
        if let Some(reason) = &servers.incomplete_reason {
            answers.add(Probe::StaleRefused, Outcome::Inconclusive(reason.clone()));
        }

        answers.extend(run::run(&mut canary, &self.profile(), &run_id).await);
        canary.remove().await?;
        self.probe_targets(resolved, &run_id, answers).await
    }

    /// Dry runs on the real targets: the operator owns none of them, and has to be refused.
    async fn probe_targets(
        &self,
        resolved: &[ResolvedTarget],
        run_id: &str,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        let mut targets = Vec::new();
        for resolved in resolved {
            let stamped = resolved
                .objects
                .iter()
                .filter(|object| stamp::is_stamped(object));
            targets.extend(stamped.take(MAX_DRY_RUNS).map(|object| (resolved, object)));
        }

        for (resolved, object) in targets {
            let name = object.name.clone().unwrap_or_default();
            let change = json!({"metadata": {"annotations": {"fencedlock-probe": run_id}}});
            let params = PatchParams {
                dry_run: true,
                ..PatchParams::default()
            };
            let description = format!(
                "{} {name:?}, dry run: a write by the operator, which is not the owner,",
                resolved.resource()
            );

            let outcome = match resolved
                .api(&self.client, &self.namespace)
                .patch_metadata(&name, &params, &Patch::Merge(change))
                .await
            {
                Ok(_) => Outcome::Failed(
                    ProbeFailure::Accepted,
                    format!("{description} would be accepted"),
                ),
                Err(kube::Error::Api(status)) if canary::is_rejection(&status) => Outcome::Passed,
                Err(kube::Error::Api(status)) if status.code == 404 => continue,
                Err(ref error @ kube::Error::Api(ref status))
                    if apiserver::is_missing_permission(status) =>
                {
                    return Err(targets::access_error(
                        error,
                        "patch",
                        &resolved.resource(),
                        &self.namespace,
                    ));
                }
                Err(error) => Outcome::Inconclusive(format!("{description}: {error}")),
            };
            answers.add(Probe::StaleRefused, outcome);
        }
        Ok(())
    }

    /// The informational notes about the targets, their exemptions and the policies.
    fn notes(
        &self,
        resolved: &[ResolvedTarget],
        policies: &policies::InstalledPolicies,
    ) -> Vec<String> {
        let mut notes = Vec::new();
        let objects: usize = resolved.iter().map(|resolved| resolved.objects.len()).sum();
        notes.push(format!(
            "{objects} object{}",
            if objects == 1 { "" } else { "s" }
        ));
        notes.extend(missing_targets(resolved));

        notes.extend(resolved.iter().filter_map(default_exemptions_note));

        if let Some(reason) = self
            .shared
            .watch_failures
            .reason(&self.namespace, &self.name)
        {
            notes.push(format!(
                "the operator fences new objects at the next proof.interval, not immediately: {reason}"
            ));
        }

        if !policies.earlier.is_empty() {
            let names = policies.earlier.join(" and ");
            notes.push(format!(
                "{names}: installed by an earlier version of the chart, which can crash some API servers \
                 or refuse valid requests: upgrade the chart"
            ));
        }

        if policies.operators.len() > 1 {
            notes.push(format!(
                "fences may be moved by {}",
                policies.operators.join(", ")
            ));
        }

        notes
    }

    fn limits(
        &self,
        resolved: &[ResolvedTarget],
        has_carry_policy: bool,
        all_named: bool,
    ) -> Vec<Finding> {
        let mut limits = Vec::new();
        let scaled: BTreeSet<_> = resolved
            .iter()
            .filter(|resolved| resolved.has_scale)
            .map(|resolved| format!("{}/scale", resolved.resource()))
            .collect();
        if !scaled.is_empty() && !all_named {
            let detail = format!(
                "{} is a separate subresource without a fence, so any client that may write it can change \
                 the target unchecked",
                scaled.into_iter().collect::<Vec<_>>().join(", ")
            );
            limits.push(Finding::limit(LimitName::ScaleNotFenced, detail));
        }

        if !has_carry_policy && self.spec.claim == ClaimKind::PodIdentity {
            let detail = "the policy fencedlock-carry is missing, so the guard refuses owners that PUT \
                          objects built from scratch, and kubectl rollout undo: from Kubernetes 1.36 on, \
                          install the chart with guard.carry=true"
                .to_owned();
            limits.push(Finding::limit(LimitName::WholeObjectWritersRefused, detail));
        }
        limits
    }

    /// Describes stamps that differ from the spec, such as an unlisted exemption or another mode.
    fn stamp_differences(&self, resolved: &[ResolvedTarget]) -> Vec<String> {
        let mut stamp_differences = Vec::new();
        for resolved in resolved {
            for object in &resolved.objects {
                let Ok(Some(stored)) = stamp::read(object, &self.name) else {
                    continue;
                };
                let desired = Stamp::new(
                    &self.name,
                    self.mode,
                    &self.spec,
                    &stored,
                    &default_exemptions(resolved),
                );

                let differences = desired.differences(object);
                if !differences.is_empty() {
                    let name = object.name.as_deref().unwrap_or_default();
                    stamp_differences.push(format!(
                        "{} {name:?}: {}",
                        resolved.resource(),
                        differences.join(", ")
                    ));
                }
            }
        }
        stamp_differences
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::epoch::Epoch;

    use super::*;

    #[test]
    fn combined_fence_is_the_lowest_unless_one_is_ahead() {
        let stored = |epoch: u64, holder: &str, uid: &str| ObjectFence {
            epoch: Epoch::new(epoch).unwrap(),
            holder: holder.into(),
            uid: uid.into(),
        };
        let old = stored(6, "z", "z");
        let now = stored(7, "a", "a");
        let zombie = stored(7, "a", "z");
        let later = stored(9, "z", "z");
        let at = |fences: &[Option<ObjectFence>]| {
            let (lowest, forged) = combined_fence(fences, Some(&now));
            (lowest.map(|stored| stored.epoch.get()), forged.is_some())
        };
        let some = |stored: &ObjectFence| Some(stored.clone());
        assert_eq!(at(&[some(&now), some(&now)]), (Some(7), false));
        assert_eq!(
            at(&[some(&now), some(&old)]),
            (Some(6), false),
            "an activation is in progress"
        );
        assert_eq!(at(&[some(&now), None]), (None, false));
        assert_eq!(
            at(&[some(&now), some(&later)]),
            (None, false),
            "a later epoch is not the owner's"
        );
        assert_eq!(
            at(&[some(&now), some(&zombie)]),
            (None, true),
            "the same epoch for another pod"
        );
        assert_eq!(at(&[]), (Some(7), false), "there is nothing to fence");
        assert_eq!(combined_fence(&[], None), (None, None));
    }
}
