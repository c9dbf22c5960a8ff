//! Details shown with a lock's verdict: its boundaries and, in a cluster, its ownership history and refused
//! writes.
//!
//! Only the displayed status fields are retained, so that tens of thousands of locks fit in memory.

use fencedlock_catalog::findings::object::{ObjectId, SourceLocation};
use fencedlock_core::{
    api::{
        BoundaryType, BoundaryVerdict, Coverage, Fence, FencedLockStatus, KeyFences, OwnerStatus,
        OwnerTerm, Reason, RefusalGroup, RefusedWrites, RiskAcceptance, WriteBoundaryStatus,
    },
    epoch::Epoch,
};
use fencedlock_rules::verdict::{
    boundary::BoundaryEvaluation,
    lock::{BoundaryLookup, RequiredBoundary},
};
use k8s_openapi::jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

use super::lookup::{AuditOptions, DeclarationIndex, LookupKey};

/// The evaluation result for one required boundary of a lock.
#[derive(Clone, Debug)]
pub struct EvaluatedBoundary {
    /// The boundary's name.
    pub name: Box<str>,
    /// The result of evaluating the boundary: its type, its verdict and the verdict's reason.
    pub judged: Result<(BoundaryType, BoundaryVerdict, Reason), Unevaluated>,
    /// The time of the last complete proof, even if it is no longer valid. Cluster audits only.
    pub proven_at: Option<Timestamp>,
    /// The fence and the refused writes that the operator observed. Cluster audits only.
    pub seen: Option<Box<FenceActivity>>,
    /// What the guard covers, where that is known.
    pub coverage: Option<Box<Coverage>>,
    /// The fences per key, if the boundary's database issues epochs. Cluster audits only.
    pub keys: Option<KeyFences>,
    /// The time of the operator's last check. Cluster audits only.
    pub checked_at: Option<Timestamp>,
    /// The history of the writes that the boundary refused. Cluster audits only.
    pub refusals: Vec<RefusalGroup>,
    /// The description of an external receiver.
    pub receiver: Option<Box<str>>,
    /// The risk acceptance, even if it has expired.
    pub acceptance: Option<Box<RiskAcceptance>>,
}

/// Why a boundary was not evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Unevaluated {
    /// No WriteBoundary has its name.
    Missing,
    /// Its fields are invalid.
    Invalid,
    /// It refers to another lock than the one that lists it.
    OfAnotherLock,
}

/// A boundary whose lock is not among the audited objects.
#[derive(Clone, Debug)]
pub struct BoundaryWithoutLock {
    /// The boundary's kind, namespace and name.
    pub id: ObjectId,
    /// The file and line of the declaration, or the cluster that it was read from.
    pub place: SourceLocation,
    /// The name of the missing lock, unless the boundary names none.
    pub lock: Option<String>,
    /// The result of evaluating the boundary.
    pub boundary: EvaluatedBoundary,
}

impl EvaluatedBoundary {
    pub(crate) const fn unevaluated(name: Box<str>, cause: Unevaluated) -> Self {
        Self {
            name,
            judged: Err(cause),
            proven_at: None,
            seen: None,
            coverage: None,
            keys: None,
            checked_at: None,
            refusals: Vec::new(),
            receiver: None,
            acceptance: None,
        }
    }

    /// The boundary's type, with the description of an external receiver.
    pub(crate) fn store(&self) -> Option<String> {
        let (type_, ..) = self.judged.ok()?;
        Some(match &self.receiver {
            Some(receiver) => format!("{type_}: {receiver}"),
            None => type_.to_string(),
        })
    }
}

/// A boundary's fence and refused writes, as recorded by the operator.
#[derive(Clone, Debug)]
pub struct FenceActivity {
    /// The epoch and owner that the boundary accepts.
    pub fence: Option<Fence>,
    /// The writes refused since the fence was set.
    pub refused: Option<RefusedWrites>,
}

/// A lock's ownership history, as recorded by the operator.
#[derive(Clone, Debug, Default)]
pub struct Ownership {
    /// The highest epoch ever issued.
    pub epoch: Option<Epoch>,
    /// The current owner.
    pub owner: Option<OwnerStatus>,
    /// The most recent terms, newest first.
    pub terms: Vec<OwnerTerm>,
}

impl Ownership {
    pub(super) fn from_status(status: &FencedLockStatus) -> Self {
        Self {
            epoch: status.epoch,
            owner: status.owner.clone(),
            terms: status.terms.clone(),
        }
    }
}

/// Summarises the required boundaries of a lock.
pub(super) fn summarize_boundaries(
    name: &LookupKey,
    required: Vec<RequiredBoundary>,
    index: &DeclarationIndex<'_>,
    is_cluster: bool,
) -> Vec<EvaluatedBoundary> {
    let summarize = |required: RequiredBoundary| {
        let evaluation = match &required.found {
            BoundaryLookup::Present(present) => Ok(&present.judgement),
            BoundaryLookup::Missing | BoundaryLookup::Unreadable(_) => Err(Unevaluated::Missing),
            BoundaryLookup::Malformed(_) => Err(Unevaluated::Invalid),
            BoundaryLookup::OtherLock(_) => Err(Unevaluated::OfAnotherLock),
        };
        let key = (name.0.clone(), required.name.as_str().into());
        summarize(&key, evaluation, index, is_cluster)
    };

    // `collect` would reuse the much larger allocation of `required`, for each of thousands of locks.
    let mut summaries = Vec::with_capacity(required.len());
    summaries.extend(required.into_iter().map(summarize));
    summaries
}

/// Summarises a boundary whose lock is missing or malformed.
pub(super) fn summarize_alone(
    name: &LookupKey,
    index: &DeclarationIndex<'_>,
    options: &AuditOptions,
) -> EvaluatedBoundary {
    let evaluation = index.evaluate(name, options);
    let evaluation = evaluation.as_ref().ok_or(Unevaluated::Invalid);
    summarize(name, evaluation, index, options.is_cluster)
}

fn summarize(
    key: &LookupKey,
    evaluation: Result<&BoundaryEvaluation, Unevaluated>,
    index: &DeclarationIndex<'_>,
    is_cluster: bool,
) -> EvaluatedBoundary {
    let name = Box::from(&*key.1);
    let object = index
        .boundaries
        .get(key)
        .and_then(|declared| declared.object.as_ref());
    let (evaluation, object) = match (evaluation, object) {
        (Ok(evaluation), Some(object)) => (evaluation, object),
        (Ok(_), None) => return EvaluatedBoundary::unevaluated(name, Unevaluated::Invalid),
        (Err(cause), _) => return EvaluatedBoundary::unevaluated(name, cause),
    };

    let spec = &object.spec;
    let status = object.status.as_deref().filter(|_| is_cluster);
    let predicted = index.predicted_coverage.get(key);
    let coverage = status.map_or(predicted, |status| status.coverage.as_ref());

    EvaluatedBoundary {
        name,
        judged: Ok((spec.type_, evaluation.verdict, evaluation.reason)),
        proven_at: status.and_then(|status| Some(status.proof.as_ref()?.proven_at.0)),
        seen: status.and_then(fence_activity),
        coverage: coverage.cloned().map(Box::new),
        keys: status.and_then(|status| status.keys),
        checked_at: status.and_then(|status| Some(status.checked_at.as_ref()?.0)),
        refusals: status.map_or_default(|status| status.refusals.clone()),
        receiver: spec
            .external
            .as_ref()
            .map(|external| external.receiver.as_str().into()),
        acceptance: spec.risk_acceptance.clone().map(Box::new),
    }
}

/// The fence and refusals in a boundary's status. `None` if it has neither.
fn fence_activity(status: &WriteBoundaryStatus) -> Option<Box<FenceActivity>> {
    let activity = FenceActivity {
        fence: status.fence.clone(),
        refused: status.refused.clone(),
    };
    (activity.fence.is_some() || activity.refused.is_some()).then(|| Box::new(activity))
}
