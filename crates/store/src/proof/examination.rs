//! The result of testing a boundary.

use fencedlock_core::api::{KeyFences, ObservedWriter};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Findings, Obstacle};
use k8s_openapi::jiff::Timestamp;
use thiserror::Error;

use super::{
    answers::ProbeResults,
    probe::{Outcome, Probe, Profile},
};
use crate::{error::StoreError, fence::Fence, logins::RefusedLogins, side_effect::SideEffect};

/// What a proof attempt found, and what it read in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Examination {
    /// Everything that is wrong or worth saying, except the results of the probes.
    pub findings: Findings,
    /// The guard's properties, which determine the required probe outcomes.
    pub profile: Profile,
    /// The identity of the server: when it changes, a proof is void.
    pub server: String,
    /// The hash of the guard: when it changes, a proof is void.
    pub guard: String,
    /// The probe results. `None` if no probes ran, as in mode Observe.
    pub answers: Option<ProbeResults>,
    pub fence: Option<Fence>,
    /// Writes that were refused, or in mode Observe would have been, since the guard was installed; probes do
    /// not count.
    pub refused: Option<u64>,
    /// A description of the last write counted in `refused`.
    pub last_refused: Option<String>,
    /// What the guard records about the causes of `refused`.
    pub refusal_detail: RefusalDetail,
    /// The number of refused attempts by owners to take the fence since the last successful one.
    pub refused_takes: u64,
    /// The guards of other boundaries in the same store.
    pub others: Vec<OtherGuard>,
    /// In mode Observe, the writes that mode Enforce would refuse, by role and target. The operator sorts and
    /// truncates the list.
    pub observed_writers: Vec<ObservedWriter>,
    /// In mode Observe, the logins of a SQL database that may write and need a claim. `None` if they were not
    /// checked.
    pub refused_logins: Option<RefusedLogins>,
    /// In mode Observe, whether the API server warns the pods of the fenced ServiceAccount that mode Enforce
    /// would refuse.
    pub warns: bool,
    /// Whether the proof attempt is incomplete for a reason that voids the last proof, such as a missing
    /// permission.
    pub voids_proof: bool,
    /// The container images of the fenced ServiceAccount's pods.
    pub images: Vec<String>,
    /// The fences per key, if the database issues the lock's epochs.
    pub keys: Option<KeyFences>,
    /// When the guard last admitted a write with a valid claim, by the operator's clock. It may be up to a
    /// minute too early. `None` if the guard has recorded no such write, or does not record them.
    pub last_claim_at: Option<Timestamp>,
    /// The logins that are exempt as members of a role. `None` if they were not read.
    pub exempt_logins: Option<Vec<String>>,
}

/// How a guard tells a former owner's refused writes from those without a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RefusalDetail {
    #[default]
    Unknown,
    /// It records the last write. The login is `None` if it no longer exists.
    Last {
        has_claim: bool,
        login: Option<String>,
    },
    /// It has refused this many writes without a claim.
    Unclaimed(u64),
}

/// The guard of another boundary.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OtherGuard {
    /// `namespace/name` of the boundary that it was installed for.
    pub boundary: String,
    /// The tables on which the guard is installed.
    pub tables: Vec<String>,
}

/// A failed proof attempt, classified by its effect on the last proof.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ExamineError {
    /// The failure is no evidence about the guard, such as a timeout. The last proof counts until it expires.
    #[error(transparent)]
    Inconclusive(#[from] StoreError),
    /// The store is not in the state that was proven, such as a missing table or a rejected login. The last
    /// proof is void.
    #[error(transparent)]
    VoidsProof(StoreError),
}

impl ExamineError {
    /// Classifies a failed step. A refusal, such as a missing permission, shows that the store is no longer in the
    /// state that was proven. A timeout or an overloaded server shows nothing.
    pub const fn classify(error: StoreError) -> Self {
        match error {
            StoreError::Refused(_) => Self::VoidsProof(error),
            _ => Self::Inconclusive(error),
        }
    }

    /// The underlying error.
    pub const fn inner(&self) -> &StoreError {
        match self {
            Self::Inconclusive(cause) | Self::VoidsProof(cause) => cause,
        }
    }

    /// Drops the effect on the last proof.
    pub fn into_inner(self) -> StoreError {
        match self {
            Self::Inconclusive(cause) | Self::VoidsProof(cause) => cause,
        }
    }
}

/// Selects whether an interrupted proof attempt without findings is still reported. Backends differ, because
/// they are interrupted at different stages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeepPartial {
    /// The server, the guard and the fence were read, and are useful without the failed step.
    Always,
    /// The audit is complete. It is reported if it found a durability risk, or the last proof still counts.
    UnlessVoided,
    /// The guard is not identified yet, so only a durability risk is worth reporting.
    IfNotDurable,
    /// Any field may be unset. A limit or durability risk is then not reported, so it voids the last proof
    /// instead. Bypasses are findings only if a guard is installed.
    OnlyFindings { has_guard: bool },
}

impl Examination {
    /// Creates a proof attempt with no findings.
    pub fn begun(profile: Profile, server: String, guard: String) -> Self {
        Self {
            findings: Findings::default(),
            profile,
            server,
            guard,
            answers: None,
            fence: None,
            refused: None,
            last_refused: None,
            refusal_detail: RefusalDetail::Unknown,
            refused_takes: 0,
            others: Vec::new(),
            observed_writers: Vec::new(),
            refused_logins: None,
            warns: false,
            voids_proof: false,
            images: Vec::new(),
            keys: None,
            last_claim_at: None,
            exempt_logins: None,
        }
    }

    /// Whether the guard is unaltered, and no other lock guards its targets.
    pub fn is_sound(&self) -> bool {
        !self.findings.has(&FindingReason::GuardAltered)
            && !self.findings.has(&FindingReason::TargetShared)
    }

    /// Ends a proof attempt that did not install the declared guard, because of a side effect. Bypasses affect the
    /// verdict only if a guard is installed.
    pub fn withhold(&mut self, effect: &SideEffect, has_guard: bool) {
        if !has_guard {
            let findings = self.findings.iter().cloned();
            self.findings = findings
                .filter_map(|finding| {
                    if finding.is_bypass() {
                        finding.into_advisory()
                    } else {
                        Some(finding)
                    }
                })
                .collect();
        }

        self.findings.push(effect.finding());
        self.voids_proof = true;
    }

    /// Ends a proof attempt in which a step failed to run. An altered guard, a shared target, a bypass or a failed
    /// probe always counts. The result never renews a proof.
    pub fn interrupted(
        mut self,
        error: ExamineError,
        keep: KeepPartial,
    ) -> Result<Self, ExamineError> {
        self.voids_proof |= matches!(error, ExamineError::VoidsProof(_));

        let is_not_durable = self.findings.has(&FindingReason::NotDurable);
        let is_kept = match keep {
            KeepPartial::Always => true,
            KeepPartial::UnlessVoided => {
                self.has_defect(true) || is_not_durable || !self.voids_proof
            }
            KeepPartial::IfNotDurable => self.has_defect(true) || is_not_durable,
            KeepPartial::OnlyFindings { has_guard } => self.has_defect(has_guard),
        };

        if is_kept {
            if self.findings.unfinished().is_none() {
                self.findings
                    .end_early(Obstacle::failure(error.inner().fault()), error.to_string());
            }
            return Ok(self);
        }

        let drops_limit = matches!(keep, KeepPartial::OnlyFindings { .. })
            && self.findings.limits().next().is_some();
        if self.voids_proof || is_not_durable || drops_limit {
            return Err(ExamineError::VoidsProof(error.into_inner()));
        }
        Err(error)
    }

    /// Whether the guard is altered, a target is shared, a probe has failed, or an installed guard has a bypass.
    fn has_defect(&self, has_guard: bool) -> bool {
        let has_failed = |probe| {
            self.answers
                .as_ref()
                .is_some_and(|results| matches!(results.of(probe), Some(Outcome::Failed(..))))
        };

        !self.is_sound()
            || (has_guard && self.findings.iter().any(Finding::is_bypass))
            || Probe::ALL.into_iter().any(has_failed)
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::LimitName;

    use super::*;
    use crate::{proof::probe::ProbeFailure, sql_rules::PROFILE};

    /// The result under each policy: `kept`, or an error after which the last proof is `valid` or `void`.
    fn results(examination: &Examination, error: &ExamineError) -> String {
        let policies = [
            KeepPartial::Always,
            KeepPartial::UnlessVoided,
            KeepPartial::IfNotDurable,
            KeepPartial::OnlyFindings { has_guard: true },
            KeepPartial::OnlyFindings { has_guard: false },
        ];
        let result = |keep| match examination.clone().interrupted(error.clone(), keep) {
            Ok(report) => {
                assert_eq!(
                    report.findings.unfinished().unwrap().message,
                    error.to_string()
                );
                assert_eq!(
                    report.voids_proof,
                    matches!(error, ExamineError::VoidsProof(_))
                );
                "kept"
            }
            Err(ExamineError::Inconclusive(_)) => "valid",
            Err(ExamineError::VoidsProof(_)) => "void",
        };
        policies.map(result).join(" ")
    }

    #[test]
    fn interrupted_examination_keeps_findings_and_never_hides_a_void_proof() {
        let outage = ExamineError::Inconclusive(StoreError::unreachable("down"));
        let refusal = ExamineError::VoidsProof(StoreError::refused("denied"));
        let clean = || Examination::begun(PROFILE, String::new(), String::new());
        let mut failed = ProbeResults::default();
        failed.add(
            Probe::StaleRefused,
            Outcome::Failed(ProbeFailure::Accepted, String::new()),
        );
        let with = |reason| Examination {
            findings: Findings::from_iter([Finding::new(reason, "")]),
            ..clean()
        };
        let always = ["kept kept kept kept kept"; 2];
        for (examination, expected) in [
            (
                clean(),
                ["kept kept valid valid valid", "kept void void void void"],
            ),
            (
                with(FindingReason::Limit(LimitName::FailoverMayForget)),
                ["kept kept valid void void", "kept void void void void"],
            ),
            (
                with(FindingReason::NotDurable),
                ["kept kept kept void void"; 2],
            ),
            (
                with(FindingReason::WriterBypass),
                ["kept kept kept kept valid", "kept kept kept kept void"],
            ),
            (with(FindingReason::GuardAltered), always),
            (with(FindingReason::TargetShared), always),
            (
                Examination {
                    answers: Some(failed),
                    ..clean()
                },
                always,
            ),
        ] {
            let actual = [&outage, &refusal].map(|error| results(&examination, error));
            assert_eq!(actual, expected, "{examination:?}");
        }
    }
}
