//! The released results of a proof attempt, which have a field for each kind of finding.

use fencedlock_core::api::{
    DrillProbe, KeyFences, LimitName, ObservedWriter, Problem, conditions::reason,
};
use fencedlock_memory::Bypass;
use fencedlock_rules::{
    SetupFault,
    finding::{Finding, Findings, Obstacle, Reason},
    recorded_findings,
};
use fencedlock_store::{
    self as internal, Fence, RefusedLogins,
    proof::{OtherGuard, Outcome, Probe, ProbeResults, Profile},
};
use k8s_openapi::jiff::Timestamp;

/// A risk that a proof cannot cover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedLimit {
    /// The name of the limit.
    pub name: LimitName,
    /// An explanation specific to this boundary.
    pub detail: String,
}

/// The results of testing a boundary: its guard, server, probes and bypasses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Examination {
    /// The guard's properties, which determine the required probe outcomes.
    pub profile: Profile,
    /// The identity of the server: when it changes, a proof is void.
    pub server: String,
    /// The hash of the guard: when it changes, a proof is void.
    pub guard: String,
    /// A description of the defect, if the installed guard was altered.
    pub guard_altered: Option<String>,
    /// A message with the owner and the remedy, if another lock's guard is installed on the same target.
    pub shared: Option<String>,
    /// The probe results. `None` if no probes ran, as in mode Observe.
    pub answers: Option<ProbeResults>,
    /// The bypasses that were found.
    pub bypasses: Vec<Bypass>,
    /// The cause, if the fence may be lost.
    pub not_durable: Option<String>,
    /// Limits found by checks other than the probes.
    pub limits: Vec<NamedLimit>,
    /// The fence.
    pub fence: Option<Fence>,
    /// Writes that were refused, or in mode Observe would have been, since the guard was installed; probes do
    /// not count.
    pub refused: Option<u64>,
    /// A description of the last write counted in `refused`.
    pub last_refused: Option<String>,
    /// The number of refused attempts by owners to take the fence since the last successful one.
    pub refused_takes: u64,
    /// Informational notes that do not affect the verdict.
    pub notes: Vec<String>,
    /// The guards of other boundaries in the same store.
    pub others: Vec<OtherGuard>,
    /// The cause, if the proof attempt ended early. The findings up to that point remain valid.
    pub unfinished: Option<String>,
}

impl Examination {
    /// Creates a proof attempt with no findings.
    pub const fn begun(profile: Profile, server: String, guard: String) -> Self {
        Self {
            profile,
            server,
            guard,
            guard_altered: None,
            shared: None,
            answers: None,
            bypasses: Vec::new(),
            not_durable: None,
            limits: Vec::new(),
            fence: None,
            refused: None,
            last_refused: None,
            refused_takes: 0,
            notes: Vec::new(),
            others: Vec::new(),
            unfinished: None,
        }
    }
}

/// A proof attempt, together with findings that no probe depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The state of the guard, the probe results and the bypasses.
    pub examination: Examination,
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
    /// The reason to report for an unfinished proof attempt, instead of `Inconclusive`.
    pub unproven_reason: Option<&'static str>,
    /// The container images of the fenced ServiceAccount's pods.
    pub images: Vec<String>,
    /// The fences per key, if the database issues the lock's epochs.
    pub keys: Option<KeyFences>,
    /// When the guard last admitted a write with a valid claim, by the operator's clock. It may be up to a
    /// minute too early. `None` if the guard has recorded no such write, or does not record them.
    pub last_claim_at: Option<Timestamp>,
    /// Why the operator cannot terminate an owner that stalls in a transaction, and the remedy. Such an owner
    /// delays its successor, but no stale write lands.
    pub cannot_terminate: Option<String>,
    /// The logins that are exempt as members of a role. `None` if they were not read.
    pub exempt_logins: Option<Vec<String>>,
    /// Findings with their fixes, for `status.problems`. They do not affect the verdict. A bypass that is not
    /// repeated here is listed without a fix.
    pub problems: Vec<Problem>,
    /// The mistake in the set-up that ended the proof attempt early.
    fault: Option<SetupFault>,
}

impl From<Examination> for Report {
    fn from(examination: Examination) -> Self {
        Self {
            examination,
            observed_writers: Vec::new(),
            refused_logins: None,
            warns: false,
            voids_proof: false,
            unproven_reason: None,
            images: Vec::new(),
            keys: None,
            last_claim_at: None,
            cannot_terminate: None,
            exempt_logins: None,
            problems: Vec::new(),
            fault: None,
        }
    }
}

impl Report {
    pub(super) fn from_internal(found: internal::Examination) -> Self {
        let findings = &found.findings;
        let message = |finding: &Finding| finding.message.clone();
        let bypass = |finding: &Finding| Bypass {
            by_writer: finding.is_writer_bypass(),
            text: message(finding),
        };

        let examination = Examination {
            profile: found.profile,
            server: found.server,
            guard: found.guard,
            guard_altered: findings.first(&Reason::GuardAltered).map(message),
            shared: findings.first(&Reason::TargetShared).map(message),
            answers: found.answers,
            bypasses: findings
                .iter()
                .filter(|finding| finding.is_bypass())
                .map(bypass)
                .collect(),
            not_durable: findings.first(&Reason::NotDurable).map(message),
            limits: findings
                .limits()
                .map(|(name, limit)| NamedLimit {
                    name,
                    detail: message(limit),
                })
                .collect(),
            fence: found.fence,
            refused: found.refused,
            last_refused: found.last_refused,
            refused_takes: found.refused_takes,
            notes: findings.all(&Reason::Note).map(message).collect(),
            others: found.others,
            unfinished: findings.unfinished().map(message),
        };

        Self {
            examination,
            observed_writers: found.observed_writers,
            refused_logins: found.refused_logins,
            warns: found.warns,
            voids_proof: found.voids_proof,
            unproven_reason: findings
                .unproven_cause()
                .map(|(cause, _)| cause)
                .filter(|cause| *cause != reason::INCONCLUSIVE),
            images: found.images,
            keys: found.keys,
            last_claim_at: found.last_claim_at,
            cannot_terminate: findings.first(&Reason::CannotTerminate).map(message),
            exempt_logins: found.exempt_logins,
            problems: findings.problems(),
            fault: findings.unproven().and_then(|(obstacle, _)| obstacle.fault),
        }
    }

    pub(super) fn into_internal(self) -> internal::Examination {
        let found = self.examination;
        let mut findings: Findings = found
            .bypasses
            .into_iter()
            .map(|bypass| Finding::bypass(bypass.by_writer, bypass.text))
            .collect();
        findings.add(&Reason::GuardAltered, found.guard_altered);
        findings.add(&Reason::TargetShared, found.shared);
        findings.add(&Reason::NotDurable, found.not_durable);
        findings.add(&Reason::CannotTerminate, self.cannot_terminate);

        findings.extend(
            found
                .limits
                .iter()
                .map(|limit| recorded_findings::limit(limit.name, &limit.detail)),
        );
        findings.add_notes(found.notes);

        if found.unfinished.is_some() || self.unproven_reason.is_some() {
            let obstacle = self
                .unproven_reason
                .map_or_else(|| Obstacle::failure(self.fault), Obstacle::named);
            findings.end_early(obstacle, found.unfinished.unwrap_or_default());
        }
        findings.advise(self.problems);

        internal::Examination {
            findings,
            answers: found.answers,
            fence: found.fence,
            refused: found.refused,
            last_refused: found.last_refused,
            refusal_detail: internal::proof::examination::RefusalDetail::Unknown,
            refused_takes: found.refused_takes,
            others: found.others,
            observed_writers: self.observed_writers,
            refused_logins: self.refused_logins,
            warns: self.warns,
            // Any reason here rules out a proof, which the internal `Inconclusive` alone does not.
            voids_proof: self.voids_proof || self.unproven_reason == Some(reason::INCONCLUSIVE),
            images: self.images,
            keys: self.keys,
            last_claim_at: self.last_claim_at,
            exempt_logins: self.exempt_logins,
            ..internal::Examination::begun(found.profile, found.server, found.guard)
        }
    }
}

impl Examination {
    pub(super) fn to_internal(&self) -> internal::Examination {
        Report::from(self.clone()).into_internal()
    }
}

/// The outcome of each probe, with the resulting limit if any. Empty if no probes ran.
pub fn outcomes(examination: &Examination) -> Vec<(Probe, Outcome, Option<LimitName>)> {
    internal::proof::outcomes(&examination.to_internal())
}

/// The probe results for a drill's status, including the count, message and duration of refusals.
pub fn drill_probes(examination: &Examination) -> Vec<DrillProbe> {
    internal::proof::drill_probes(&examination.to_internal())
}
