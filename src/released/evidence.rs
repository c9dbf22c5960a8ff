//! The released evidence about a boundary, which has no room for the reason of a proof attempt that did not finish.

use fencedlock_core::{
    api::{
        BoundaryType, FencedLockStatus, LimitName, RiskAcceptance, WriteBoundarySpec,
        WriteBoundaryStatus,
        conditions::{ConditionDraft, reason},
    },
    epoch::{
        Epoch, Holder,
        grant::GrantOutcome,
        recorded::{Grant, RevocationStatus},
    },
};
use fencedlock_rules as rules;
use fencedlock_rules::{
    acceptance,
    boundary::BoundaryEvaluation,
    conditions::Ownership,
    evidence::{BACKEND_REASONS, LockState, ProofSummary},
    finding::{Finding, Findings, Obstacle, Reason},
    schema::FieldError,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

/// The observed behaviour of a boundary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Evidence {
    /// The boundary has not been tested: it comes from a manifest or was just created.
    #[default]
    Unseen,
    /// This version has no backend for the boundary's type.
    NotImplemented,
    /// The backend's findings.
    Seen(Box<BoundaryFindings>),
}

impl Evidence {
    pub(super) fn to_internal(&self) -> rules::evidence::Evidence {
        match self {
            Self::Unseen => rules::evidence::Evidence::Unseen,
            Self::NotImplemented => rules::evidence::Evidence::NotImplemented,
            Self::Seen(findings) => {
                rules::evidence::Evidence::Seen(Box::new(findings.to_internal()))
            }
        }
    }
}

/// A backend's findings about a boundary. Each message gives the problem, its location and the remedy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BoundaryFindings {
    /// Whether the findings come from a proof attempt rather than only from a recorded status.
    pub examined: bool,
    /// The cause, if the proof attempt ended early.
    pub unfinished: Option<String>,
    /// Whether the guard is installed: a complete proof attempt found it unaltered, or the status says so.
    pub stands: bool,
    /// The message, if another lock's guard is installed on the same target.
    pub shared: Option<String>,
    /// The message, if a probe's write was accepted although it must be refused.
    pub stale_accepted: Option<String>,
    /// The message, if a guard that was installed is now missing, disabled or altered.
    pub guard_altered: Option<String>,
    /// A bypass of the guard that is available to a writer or a former owner.
    pub writer_bypass: Option<String>,
    /// The message, if a probe's write was refused although it must be accepted.
    pub owner_refused: Option<String>,
    /// The proof attempt or an applicable probe was inconclusive. In mode Enforce, this affects the verdict
    /// only without a fresh complete proof.
    pub inconclusive: Option<String>,
    /// The last complete proof.
    pub proof: Option<ProofSummary>,
    /// The message, if a crash or restart of the store may lose the fence.
    pub not_durable: Option<String>,
    /// A bypass of the guard that is not available to writers or former owners.
    pub bypass: Option<String>,
    /// The risks that a proof cannot cover. Most prevent a good verdict until `spec.riskAcceptance` lists them.
    pub limits: Vec<LimitName>,
    /// The fence's epoch and holder. An empty holder admits no writer.
    pub fence: Option<(Epoch, String)>,
    /// Whether a target was found without a fence.
    pub is_unfenced: bool,
    /// The number of refused attempts by owners to take the fence since the last successful one.
    pub refused_takes: u64,
}

impl BoundaryFindings {
    /// Whether the boundary keeps refusing owners that try to take its fence.
    pub const fn refuses_takes(&self) -> bool {
        self.refused_takes >= rules::evidence::REFUSED_TAKES_THRESHOLD
    }

    pub(super) fn from_internal(evidence: &rules::evidence::BoundaryEvidence) -> Self {
        let findings = &evidence.findings;
        let first = |reason| {
            findings
                .first(reason)
                .map(|finding| finding.message.clone())
        };
        // This type carries a reason as the prefix of its message.
        let with_prefix = |(reason, message): (&str, &str)| {
            if reason == reason::INCONCLUSIVE {
                message.to_owned()
            } else {
                format!("{reason}: {message}")
            }
        };

        Self {
            examined: evidence.examined,
            unfinished: findings.unfinished().map(|finding| finding.message.clone()),
            stands: evidence.stands,
            shared: first(&Reason::TargetShared),
            stale_accepted: first(&Reason::StaleWriteAccepted),
            guard_altered: first(&Reason::GuardAltered),
            writer_bypass: findings.summary(&Reason::WriterBypass),
            owner_refused: first(&Reason::OwnerRefused),
            inconclusive: findings.unproven_cause().map(with_prefix),
            proof: evidence.proof.clone(),
            not_durable: first(&Reason::NotDurable),
            bypass: findings.summary(&Reason::Bypass),
            limits: findings.limits().map(|(name, _)| name).collect(),
            fence: evidence.fence.clone(),
            is_unfenced: evidence.is_unfenced,
            refused_takes: evidence.refused_takes,
        }
    }

    fn to_internal(&self) -> rules::evidence::BoundaryEvidence {
        let without_prefix = |text: &str| {
            let split = |reason: &'static str| {
                let message = text.strip_prefix(reason)?.strip_prefix(": ")?;
                Some(Finding::new(
                    Reason::Unproven(Obstacle::named(reason)),
                    message,
                ))
            };
            BACKEND_REASONS
                .into_iter()
                .find_map(split)
                .unwrap_or_else(|| Finding::failed_check(text, None))
        };

        let mut findings: Findings = self
            .limits
            .iter()
            .map(|name| Finding::limit(*name, ""))
            .collect();
        for (reason, message) in [
            (Reason::TargetShared, &self.shared),
            (Reason::StaleWriteAccepted, &self.stale_accepted),
            (Reason::GuardAltered, &self.guard_altered),
            (Reason::WriterBypass, &self.writer_bypass),
            (Reason::OwnerRefused, &self.owner_refused),
            (Reason::Bypass, &self.bypass),
            (Reason::NotDurable, &self.not_durable),
            (
                Reason::Unfinished(Obstacle::failure(None)),
                &self.unfinished,
            ),
        ] {
            findings.add(&reason, message.clone());
        }
        findings.extend(self.inconclusive.as_deref().map(without_prefix));

        rules::evidence::BoundaryEvidence {
            findings,
            examined: self.examined,
            stands: self.stands,
            proof: self.proof.clone(),
            fence: self.fence.clone(),
            is_unfenced: self.is_unfenced,
            refused_takes: self.refused_takes,
        }
    }
}

/// Recovers the findings from a status. Also returns whether the recorded verdict was `Proven` or `RiskAccepted`.
pub fn from_status(status: &WriteBoundaryStatus) -> (BoundaryFindings, bool) {
    let (findings, is_good) = rules::recorded_findings::from_status(status);
    (BoundaryFindings::from_internal(&findings), is_good)
}

/// Everything that a boundary's verdict depends on.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryVerdictInput<'a> {
    /// The boundary's spec.
    pub spec: &'a WriteBoundarySpec,
    /// Schema violations in the spec.
    pub field_errors: &'a [FieldError],
    /// The older boundary of another lock that guards the same table or object.
    pub target_shared: Option<&'a str>,
    /// The lock.
    pub lock: &'a LockState,
    /// The observed behaviour of the boundary.
    pub evidence: &'a Evidence,
    /// The time of the evaluation.
    pub now: Timestamp,
}

/// Evaluates a boundary and returns the first verdict that applies.
pub fn evaluate(facts: &BoundaryVerdictInput<'_>) -> BoundaryEvaluation {
    let mut evidence = facts.evidence.to_internal();
    if let rules::evidence::Evidence::Seen(seen) = &mut evidence {
        // In this type, only `inconclusive` affects the verdict.
        seen.findings
            .remove(&Reason::Unfinished(Obstacle::failure(None)));
    }

    let facts = rules::boundary::BoundaryVerdictInput {
        spec: facts.spec,
        refuses_by: None,
        field_errors: facts.field_errors,
        target_shared: facts.target_shared,
        lock: facts.lock,
        evidence: &evidence,
        now: facts.now,
    };
    rules::boundary::evaluate(&facts)
}

/// Everything that a boundary's conditions depend on.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryFacts<'a> {
    /// `spec.type`.
    pub type_: BoundaryType,
    /// The verdict.
    pub judged: &'a BoundaryEvaluation,
    /// The evidence behind the verdict.
    pub evidence: &'a Evidence,
    /// Whether the guard is in mode Observe, where it counts writes instead of refusing them.
    pub observes: bool,
    /// Whether the application's own statement is the guard.
    pub is_conditional: bool,
    /// The lock.
    pub lock: &'a LockState,
    /// Informational notes that do not affect the verdict.
    pub notes: &'a [String],
    /// `spec.riskAcceptance` and its expiry state.
    pub accepted: Option<(&'a RiskAcceptance, acceptance::ExpiryState)>,
    /// The `Reconciled` condition of an external receiver's ledger. `None` keeps the one recorded for this
    /// generation.
    pub reconciled: Option<&'a ConditionDraft>,
    /// The object's generation.
    pub generation: Option<i64>,
}

/// The conditions of a boundary.
pub fn boundary(facts: &BoundaryFacts<'_>, before: &[Condition], now: Timestamp) -> Vec<Condition> {
    let mut evidence = facts.evidence.to_internal();
    if let rules::evidence::Evidence::Seen(seen) = &mut evidence {
        seen.findings.add_notes(facts.notes.iter().cloned());
    }

    let facts = rules::conditions::BoundaryFacts {
        type_: facts.type_,
        judged: facts.judged,
        evidence: &evidence,
        observes: facts.observes,
        is_conditional: facts.is_conditional,
        lock: facts.lock,

        accepted: facts.accepted,
        reconciled: facts.reconciled,
        generation: facts.generation,
    };
    rules::conditions::boundary(&facts, false, before, now)
}

/// The state of the current grant's activation at one boundary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActivationState {
    /// The boundary's fence matches the grant.
    Done,
    /// The activation has not started or is in progress.
    Waiting,
    /// The fence is already at this epoch, which is higher than the grant's, or equal with another holder.
    Superseded(Epoch),
    /// The activation failed. Contains the cause and the remedy.
    Failed(String),
    /// Unfinished work, such as an open transaction, temporarily delays the activation. Describes the
    /// blocker.
    Blocked(String),
    /// The owner must not be admitted yet. Contains the reason, and a message with the cause and the remedy.
    /// The reason `Draining` needs no remedy.
    HeldBack(&'static str, String),
}

impl ActivationState {
    pub(super) fn to_internal(&self) -> rules::conditions::ActivationState {
        use rules::conditions::ActivationState as Internal;
        match self.clone() {
            Self::Done => Internal::Done,
            Self::Waiting => Internal::Waiting,
            Self::Superseded(epoch) => Internal::Superseded(epoch),
            Self::Failed(cause) => Internal::Failed(cause),
            Self::Blocked(cause) => Internal::Blocked(cause),
            Self::HeldBack(reason, cause) => Internal::HeldBack(reason, cause),
        }
    }
}

/// Inputs for the status of the current owner and its epoch.
#[derive(Clone, Copy, Debug)]
pub struct OwnerFacts<'a> {
    /// The Lease's name, or the external system's.
    pub coordinator: &'a str,
    /// The highest epoch that was minted.
    pub epoch: Option<Epoch>,
    /// The owner of the Lease, if its identity is valid for a grant.
    pub holder: Option<&'a Holder>,
    /// The reason why the current owner does or does not have a grant.
    pub standing: &'a GrantOutcome,
    /// The grant.
    pub grant: Option<&'a Grant>,
    /// The last revocation, until another term begins.
    pub revoked: Option<&'a RevocationStatus>,
    /// The activation state of each boundary that the grant or revocation waits for.
    pub activations: &'a [(String, ActivationState)],
    /// The error, if the boundaries that refer to the lock could not be listed.
    pub boundaries_unread: Option<&'a str>,
    /// Whether the fence that stops minting is still being read.
    pub is_reading: bool,
}

/// The status of the current owner and its epoch.
pub fn ownership(
    facts: &OwnerFacts<'_>,
    before: &FencedLockStatus,
    generation: Option<i64>,
    now: Timestamp,
) -> Ownership {
    let activations: Vec<_> = facts
        .activations
        .iter()
        .map(|(name, state)| (name.clone(), state.to_internal()))
        .collect();

    let facts = rules::conditions::OwnerFacts {
        coordinator: facts.coordinator,
        epoch: facts.epoch,
        holder: facts.holder,
        standing: facts.standing,
        grant: facts.grant,
        revoked: facts.revoked,
        activations: &activations,
        boundaries_unread: facts.boundaries_unread,
        is_reading: facts.is_reading,
        is_fence_misconfigured: false,
    };
    rules::conditions::ownership(&facts, before, generation, now)
}
