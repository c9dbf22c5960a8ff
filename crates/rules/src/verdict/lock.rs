//! The verdict of a lock.
//!
//! Start with [`evaluate`]. It checks the verdicts in order and returns the first that applies, with the
//! first reason that applies. Every combination of facts has a verdict, which a property test checks.

use fencedlock_core::{
    api::{
        BoundaryType, BoundaryVerdict, Contract, LockClass, Reason, TokenKind, Verdict,
        conditions::Truth,
        kinds::{DATABASE_EPOCHS_REMEDY, accepts_tokens},
    },
    util::text::and_more,
};
use k8s_openapi::jiff::Timestamp;

use crate::{spec::schema::FieldError, verdict::boundary};

/// The lookup result for a boundary that is listed in `writeBoundaries` or refers to the lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BoundaryLookup {
    /// There is no WriteBoundary of that name.
    Missing,
    /// The WriteBoundary belongs to the named other lock.
    OtherLock(String),
    /// WriteBoundaries could not be read.
    Unreadable(UnreadBoundaries),
    /// The object exists, but this version cannot parse it as a WriteBoundary. Contains the error.
    Malformed(String),
    /// The WriteBoundary exists and refers to this lock.
    Present(PresentBoundary),
}

/// Why WriteBoundaries could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnreadBoundaries {
    /// The API server refused the request, with this message.
    Refused(String),
    /// The request failed otherwise, with this message.
    Failed(String),
}

impl UnreadBoundaries {
    /// The reason of the verdict and the conditions that report it.
    pub const fn reason(&self) -> Reason {
        match self {
            Self::Refused(_) => Reason::Forbidden,
            Self::Failed(_) => Reason::BoundaryUnreadable,
        }
    }
}

impl std::fmt::Display for UnreadBoundaries {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Self::Refused(message) | Self::Failed(message)) = self;
        f.write_str(message)
    }
}

/// A boundary that exists and refers to the lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PresentBoundary {
    /// The boundary's type.
    pub type_: BoundaryType,
    /// The boundary's verdict.
    pub judgement: boundary::BoundaryEvaluation,
    /// Whether a grant must be activated at it.
    pub needs_activation: bool,
    /// Whether the boundary identifies owners by their pods.
    pub by_pod: bool,
}

/// A boundary that the lock's verdict depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredBoundary {
    /// The name of the WriteBoundary.
    pub name: String,
    /// Whether `spec.writeBoundaries` lists the boundary. An unlisted boundary still affects the verdict, and
    /// is reported.
    pub listed: bool,
    /// The lookup result.
    pub found: BoundaryLookup,
}

/// The `OwnerUnique` condition: whether the owner is a single run of a single process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerUnique {
    /// `True` or `Unknown`, never `False`: a Lease records only an identity, so two running processes that
    /// share it are indistinguishable.
    pub status: Truth,
    /// The machine-readable cause.
    pub reason: Reason,
    /// The condition's message.
    pub message: String,
}

/// Everything that a lock's verdict depends on.
#[derive(Clone, Copy, Debug)]
pub struct LockVerdictInput<'a> {
    /// `spec.class`.
    pub class: LockClass,
    /// The token of an external coordinator, or `Ordered` if the database issues its epochs; `None` for a
    /// Lease, whose epochs are ordered, and if no boundary compares a token.
    pub external_token: Option<TokenKind>,
    /// `spec.contract`.
    pub contract: Contract,
    /// Schema violations in the spec.
    pub field_errors: &'a [FieldError],
    /// The older lock on the same Lease.
    pub lease_shared_with: Option<&'a str>,
    /// The boundaries that the verdict depends on.
    pub boundaries: &'a [RequiredBoundary],
    /// The names of the boundaries that have not reached the current owner's epoch.
    pub behind: &'a [&'a str],
    /// The reason and message, if the current owner cannot get its epoch until a fault is fixed.
    pub stuck: Option<(Reason, &'a str)>,
    /// Whether the owner is a single run of a single process.
    pub owner: &'a OwnerUnique,
    /// The reason and message for `EpochMonotonic=False`, if epochs went backwards.
    pub went_back: Option<(Reason, &'a str)>,
}

/// The result of evaluating a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockEvaluation {
    /// The verdict.
    pub verdict: Verdict,
    /// The machine-readable cause.
    pub reason: Reason,
    /// A description of the verdict, with the location and remedy of any problem.
    pub message: String,
    /// Whether the verdict meets the class.
    pub compliant: Truth,
    /// The number of boundaries that are proven or accepted and at the current owner's epoch, and the total
    /// number.
    pub summary: (usize, usize),
    /// The time of the oldest proof behind the verdict.
    pub proven_at: Option<Timestamp>,
    /// The earliest expiry of a proof or risk acceptance behind the verdict.
    pub until: Option<Timestamp>,
}

/// A verdict with its reason and message.
type VerdictRow = (Verdict, Reason, String);

/// Evaluates a lock and returns its verdict.
pub fn evaluate(facts: &LockVerdictInput<'_>) -> LockEvaluation {
    let (verdict, reason, message) = invalid(facts)
        .or_else(|| not_required(facts))
        .or_else(|| violated(facts))
        .or_else(|| unenforced(facts))
        .or_else(|| unproven(facts))
        .unwrap_or_else(|| accepted_or_enforced(facts));

    let present = || facts.boundaries.iter().filter_map(present);
    let proof_times = present()
        .filter(|b| is_passing(b))
        .filter_map(|b| b.judgement.proven_at);

    LockEvaluation {
        verdict,
        reason,
        message,
        compliant: match verdict {
            Verdict::NotRequired | Verdict::RiskAccepted | Verdict::Enforced => Truth::True,
            Verdict::Unproven if is_pending(reason) => Truth::Unknown,
            _ => Truth::False,
        },
        summary: (count_passing(facts), facts.boundaries.len()),
        proven_at: proof_times.min(),
        until: present().filter_map(|b| b.judgement.until).min(),
    }
}

/// The number of boundaries that are proven or accepted, and at the current owner's epoch.
fn count_passing(facts: &LockVerdictInput<'_>) -> usize {
    let is_activated = |r: &&RequiredBoundary| !facts.behind.contains(&r.name.as_str());

    facts
        .boundaries
        .iter()
        .filter(is_activated)
        .filter_map(present)
        .filter(|b| is_passing(b))
        .count()
}

fn present(required: &RequiredBoundary) -> Option<&PresentBoundary> {
    match &required.found {
        BoundaryLookup::Present(present) => Some(present),
        _ => None,
    }
}

/// Whether a proof is missing for a reason that ends without intervention.
pub(crate) fn is_pending(reason: Reason) -> bool {
    matches!(reason, Reason::ProofPending | Reason::Draining)
}

fn is_passing(boundary: &PresentBoundary) -> bool {
    matches!(
        boundary.judgement.verdict,
        BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted
    )
}

/// The boundaries that have the given verdict, in input order.
fn with_verdict<'a>(
    facts: &'a LockVerdictInput<'_>,
    verdict: BoundaryVerdict,
) -> Vec<(&'a str, &'a PresentBoundary)> {
    let boundaries = facts.boundaries.iter();
    boundaries
        .filter_map(|r| {
            present(r)
                .filter(|p| p.judgement.verdict == verdict)
                .map(|p| (r.name.as_str(), p))
        })
        .collect()
}

/// Formats the first boundary's message as `write boundary "a": …`, followed by the number of other
/// boundaries.
fn describe_first(boundaries: &[(&str, &PresentBoundary)]) -> String {
    boundaries.first().map_or_else(String::new, |(name, b)| {
        format!(
            "write boundary {name:?}: {}{}",
            b.judgement.message,
            and_more(boundaries.len() - 1)
        )
    })
}

/// The verdict for a lock that cannot work as it is declared, or that has an invalid boundary.
fn invalid(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let row = |reason, message| Some((Verdict::Invalid, reason, message));
    if let Some(error) = facts.field_errors.first() {
        return row(
            Reason::FieldInvalid,
            format!("{error}{}", and_more(facts.field_errors.len() - 1)),
        );
    }

    if let Some(message) = never_activated_message(facts) {
        return row(Reason::CoordinatorGetsNoGrants, message);
    }

    if let Some(older) = facts.lease_shared_with {
        let message = format!(
            "FencedLock {older:?} uses the same Lease and is older (by creation, then by name), so this \
             one gets no epochs: give each lock a Lease of its own, or delete one"
        );
        return row(Reason::LeaseShared, message);
    }

    let malformed = facts.boundaries.iter().find_map(|r| match &r.found {
        BoundaryLookup::Malformed(cause) => Some(format!("write boundary {:?}: {cause}", r.name)),
        _ => None,
    });
    if let Some(message) = malformed {
        return row(Reason::BoundaryInvalid, message);
    }

    let invalid = with_verdict(facts, BoundaryVerdict::Invalid);
    (!invalid.is_empty()).then(|| {
        (
            Verdict::Invalid,
            Reason::BoundaryInvalid,
            describe_first(&invalid),
        )
    })
}

/// The message for a lock with an external coordinator and a boundary that waits for a grant. Such a lock gets no
/// grants, so the boundary's fence would never move.
fn never_activated_message(facts: &LockVerdictInput<'_>) -> Option<String> {
    let token = facts.external_token?;
    let boundary = facts
        .boundaries
        .iter()
        .find(|r| present(r).is_some_and(|p| p.needs_activation))?;

    let cause = match token {
        TokenKind::Ordered => {
            "only the operator can move its fence, and it gives no epochs to an external coordinator"
                .to_owned()
        }
        _ => format!(
            "the coordinator's token ({token:?}) has no order, so no owner can move the fence by it"
        ),
    };
    let first_remedy = present(boundary)
        .map(|p| p.type_)
        // A store that accepts this token needs no other source of epochs.
        .filter(|type_| !(accepts_tokens(*type_) && token == TokenKind::Ordered))
        .map_or("", |type_| type_.kind().epochs_remedy);

    Some(format!(
        "write boundary {:?} can never be activated: {cause}: {first_remedy}{NESTED_LEASE_REMEDY}",
        boundary.name
    ))
}

fn not_required(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let message =
        "EfficiencyOnly: two owners at once only duplicate work, so no write boundary is needed";
    (facts.class == LockClass::EfficiencyOnly).then(|| {
        (
            Verdict::NotRequired,
            Reason::NotRequired,
            message.to_owned(),
        )
    })
}

fn violated(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let violated = with_verdict(facts, BoundaryVerdict::Violated);
    (!violated.is_empty()).then(|| {
        (
            Verdict::Violated,
            Reason::BoundaryViolated,
            describe_first(&violated),
        )
    })
}

/// The verdict for a lock whose boundaries are missing, cannot refuse a former owner, or give too weak a contract.
fn unenforced(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let row = |reason, message| Some((Verdict::Unenforced, reason, message));
    if !facts.boundaries.iter().any(|r| r.listed) {
        let remedy = match facts.boundaries.first() {
            Some(unlisted) => format!(
                "WriteBoundary {:?} refers to this lock: list it in spec.writeBoundaries",
                unlisted.name
            ),
            None => "create a WriteBoundary for each place where this lock's writes land, and list it in \
                     spec.writeBoundaries. fencedlock init generates both"
                .to_owned(),
        };
        return row(
            Reason::NoBoundaryRegistered,
            format!(
                "no write boundary is registered, so a former owner can still corrupt data: {remedy}"
            ),
        );
    }

    if let Some(message) = missing_boundary_message(facts.boundaries) {
        return row(Reason::BoundaryMissing, message);
    }

    let cannot = with_verdict(facts, BoundaryVerdict::CannotEnforce);
    let (expired, never): (Vec<_>, Vec<_>) = cannot
        .into_iter()
        .partition(|(_, b)| b.judgement.reason == Reason::RiskAcceptanceExpired);
    if !never.is_empty() {
        return row(Reason::CannotEnforce, describe_first(&never));
    }

    if let Some(message) = token_problem(facts) {
        return row(Reason::TokenNotOrdered, message);
    }

    let weak = facts.boundaries.iter().find_map(|r| {
        let contract = present(r).filter(|p| is_passing(p))?.judgement.contract?;
        (!contract.satisfies(facts.contract)).then_some((r.name.as_str(), contract))
    });
    if let Some((name, contract)) = weak {
        let message = format!(
            "write boundary {name:?} gives {contract:?}, and the lock needs {:?}: use a guard that can be \
             activated, or lower spec.contract if a former owner may safely write until the new owner's \
             first write",
            facts.contract
        );
        return row(Reason::ContractTooWeak, message);
    }

    (!expired.is_empty()).then(|| {
        (
            Verdict::Unenforced,
            Reason::RiskAcceptanceExpired,
            describe_first(&expired),
        )
    })
}

/// The remedy for any lock service whose own token cannot be used for fencing.
const NESTED_LEASE_REMEDY: &str = "have the worker also acquire a Lease while it holds its existing \
    lock, and declare that Lease (spec.coordinator.lease)";

/// Returns an explanation if an external coordinator's token has no order and therefore cannot fence.
pub fn unordered_token_message(token: Option<TokenKind>) -> Option<String> {
    let token = token.filter(|token| *token != TokenKind::Ordered)?;
    Some(format!(
        "the coordinator's token ({token:?}) has no order, so no boundary can recognise a former owner by \
         it: {DATABASE_EPOCHS_REMEDY}{NESTED_LEASE_REMEDY}"
    ))
}

/// Like [`unordered_token_message`], with the remedies that suit the lock's boundaries.
pub(crate) fn token_problem(facts: &LockVerdictInput<'_>) -> Option<String> {
    let general = unordered_token_message(facts.external_token)?;
    let mut present = facts.boundaries.iter().filter_map(present).peekable();
    if present.peek().is_none() || present.any(|boundary| boundary.type_.kind().can_refuse) {
        return Some(general);
    }

    Some(format!(
        "a receiver compares epochs (spec.external.refusesBy), but the coordinator's token ({:?}) has no order: set \
         spec.coordinator.external.token to Ordered if the service gives each owner a higher number, as etcd does. \
         Otherwise let the receiver compare the OwnerId or a Version, or {NESTED_LEASE_REMEDY}",
        facts.external_token?
    ))
}

/// The message for the first listed boundary that is missing or refers to another lock.
pub fn missing_boundary_message(boundaries: &[RequiredBoundary]) -> Option<String> {
    let wrong: Vec<_> = boundaries
        .iter()
        .filter(|r| {
            matches!(
                r.found,
                BoundaryLookup::Missing | BoundaryLookup::OtherLock(_)
            )
        })
        .collect();
    let first = wrong.first()?;
    let others = and_more(wrong.len() - 1);

    Some(match &first.found {
        BoundaryLookup::OtherLock(lock) => {
            format!(
                "write boundary {:?} belongs to lock {lock:?}: create another one whose spec.lockRef.name \
                 is this lock{others}",
                first.name
            )
        }
        _ => {
            format!(
                "there is no WriteBoundary {:?} in this namespace: create it, or remove it from \
                 spec.writeBoundaries{others}",
                first.name
            )
        }
    })
}

/// Whether a lock's reason comes from one of its boundaries, whose status has the details.
pub fn is_boundary_reason(reason: Reason) -> bool {
    let boundary_reasons = [
        Reason::BoundaryInvalid,
        Reason::BoundaryViolated,
        Reason::BoundaryMissing,
        Reason::CannotEnforce,
        Reason::RiskAcceptanceExpired,
    ];
    boundary_reasons.contains(&reason) || UNPROVEN_ORDER.contains(&reason)
}

/// The reasons of unproven boundaries, in order of precedence.
const UNPROVEN_ORDER: &[Reason] = &[
    Reason::RecoveryRequired,
    Reason::BackendNotImplemented,
    Reason::SideEffectNotAccepted,
    Reason::NotEnrolled,
    Reason::AccountShared,
    Reason::ProofPending,
    Reason::Draining,
    Reason::Observing,
    Reason::ProofExpired,
    Reason::ProofVoid,
    Reason::ProbeFailed,
    Reason::Inconclusive,
    Reason::NotActivated,
    Reason::BypassFound,
    Reason::PlaceholderFound,
    Reason::FenceNotDurable,
    Reason::NoClaimSeen,
    Reason::LimitNotAccepted,
];

/// The verdict for a lock whose boundaries, epochs or owner are in doubt.
fn unproven(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let unreadable = facts.boundaries.iter().find_map(|r| match &r.found {
        BoundaryLookup::Unreadable(cause) => Some(cause),
        _ => None,
    });
    if let Some(cause) = unreadable {
        return Some((
            Verdict::Unproven,
            cause.reason(),
            format!("the operator could not read the write boundaries: {cause}"),
        ));
    }

    // This is more urgent than a missing proof: the owner cannot work, and boundaries that await activation
    // still admit the former owner.
    if let Some((reason, message)) = facts.stuck {
        return Some((Verdict::Unproven, reason, message.to_owned()));
    }

    if let Some(row) = unproven_boundaries(facts) {
        return Some(row);
    }

    if let Some((reason, message)) = facts.went_back {
        return Some((Verdict::Unproven, reason, message.to_owned()));
    }

    let by_pod = facts
        .boundaries
        .iter()
        .any(|r| present(r).is_some_and(|p| p.by_pod));
    // Without an owner, the boundaries admit at most the last one, so there is no process to identify.
    let is_unclear = facts.owner.status != Truth::True && facts.owner.reason != Reason::Nobody;
    (by_pod && is_unclear).then(|| {
        let message = format!(
            "a boundary identifies owners by pod, and the operator does not know which process owns the \
             lock: {}",
            facts.owner.message
        );
        (Verdict::Unproven, facts.owner.reason, message)
    })
}

/// The verdict for the lock's unproven boundaries, with the first reason in [`UNPROVEN_ORDER`] that is not
/// pending, or else the first pending one.
fn unproven_boundaries(facts: &LockVerdictInput<'_>) -> Option<VerdictRow> {
    let mut unproven = with_verdict(facts, BoundaryVerdict::Unproven);
    unproven.sort_by_key(|(_, b)| unproven_rank(b.judgement.reason));
    let (_, first) = unproven.first()?;

    // Report `ProofPending` only if nothing worse is known. Otherwise a lock that fails at another
    // boundary would appear pending forever.
    let worse = unproven
        .iter()
        .find(|(_, b)| !is_pending(b.judgement.reason));
    let reason = worse.map_or(first.judgement.reason, |(_, b)| b.judgement.reason);

    // The message describes the first boundary, so that one must have the reported reason.
    unproven.sort_by_key(|(_, b)| b.judgement.reason != reason);
    Some((Verdict::Unproven, reason, describe_first(&unproven)))
}

/// The position of a reason in [`UNPROVEN_ORDER`]. Other reasons come last.
fn unproven_rank(reason: Reason) -> usize {
    UNPROVEN_ORDER
        .iter()
        .position(|r| *r == reason)
        .unwrap_or(UNPROVEN_ORDER.len())
}

fn accepted_or_enforced(facts: &LockVerdictInput<'_>) -> VerdictRow {
    let accepted = with_verdict(facts, BoundaryVerdict::RiskAccepted);
    if accepted.is_empty() {
        let message =
            "every write boundary refused a former owner in its last complete proof".to_owned();
        return (Verdict::Enforced, Reason::AllBoundariesProven, message);
    }

    // List accepted and proven boundaries separately: a proof of one boundary does not cover another.
    let others = labelled_names("also accepted", &accepted[1..]);
    let proven = labelled_names("proven", &with_verdict(facts, BoundaryVerdict::Proven));

    (
        Verdict::RiskAccepted,
        Reason::RiskAccepted,
        format!("{}{others}{proven}", describe_first(&accepted[..1])),
    )
}

/// Formats the boundaries as `; label: "a", "b"`, or as nothing if there are none.
fn labelled_names(label: &str, boundaries: &[(&str, &PresentBoundary)]) -> String {
    if boundaries.is_empty() {
        return String::new();
    }

    let names: Vec<_> = boundaries
        .iter()
        .map(|(name, _)| format!("{name:?}"))
        .collect();
    format!("; {label}: {}", names.join(", "))
}

#[cfg(test)]
mod tests;
