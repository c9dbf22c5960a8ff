//! Machine-readable JSON output, documented by the generated `docs/reference/audit.schema.json`.
//!
//! Within a version of the format, fields may be added, but are never removed or redefined.

use std::collections::BTreeMap;

use fencedlock_catalog::{
    findings::{
        Severity,
        object::{FindingExemption, LocatedFinding, ObjectId},
    },
    systems::Risk,
};
use fencedlock_core::{
    api::{BoundaryVerdict, Coverage, Fenced, LockClass, RiskAcceptance, Verdict},
    util::schemas::TimeSchema,
};
use fencedlock_source::{Fenceable, LockSite, PossibleKind, PossibleLock};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    counts::FindingCounts,
    undeclared::{self, Listed},
};
use crate::{
    assess::{
        assessment::{Assessment, EvaluatedLock},
        details::{BoundaryWithoutLock, EvaluatedBoundary, Unevaluated},
        file_summary::{ReadCounts, Unread, UnreadKind},
        lookup::AuditOptions,
    },
    inventory::{DetectedLock, LockMechanism, is_release},
};

/// The version of the report format.
const VERSION: &str = "fencedlock.dev/audit/v1";

/// The output of `fencedlock audit --output json`.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Report")]
pub(crate) struct JsonReport<'a> {
    /// The version of the report format: `fencedlock.dev/audit/v1`.
    version: &'static str,
    /// The time used for the evaluation: that of the audit, or `--as-of`.
    #[schemars(with = "TimeSchema")]
    as_of: Time,
    summary: Summary,
    /// The declared locks.
    locks: Vec<Lock<'a>>,
    /// The write boundaries whose lock is not among `locks`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    boundaries_without_lock: Vec<WithoutLock<'a>>,
    /// All findings, most severe first, including suppressed and baseline findings.
    findings: Vec<JsonFinding<'a>>,
    /// Detected locks that no FencedLock declares.
    unclassified: Vec<Unclassified<'a>>,
    /// The calls in source code that take a lock, declared or not.
    source_locks: Vec<SourceLock<'a>>,
    /// The entries of `unclassified` and the undeclared `sourceLocks`, grouped into locks. Those that exclude
    /// nobody come first, and then those that expire, the shortest expiry first.
    undeclared_locks: Vec<Undeclared<'a>>,
    /// The calls and dependencies whose names suggest a lock, and that no pattern explains. The most likely one
    /// comes first.
    possible_locks: Vec<Possible<'a>>,
    read: ReadCounts,
    /// The input that was not read, or only in part.
    unread: Vec<UnreadInput<'a>>,
    /// Reasons to doubt a cluster's statuses: no operator is running, or something could not be checked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<&'a str>,
}

/// A lock that no FencedLock declares, with everything that shows it.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Undeclared<'a> {
    /// The identity of a lock in source code, as in baselines and annotations.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<&'a str>,
    /// The name, with the namespace of a Kubernetes object; absent if it is unknown or the lock has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// The store, the library or the singleton pattern.
    r#type: String,
    /// The value of the label that `--team-label` names, on its Lease or else on its workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    team: Option<&'a str>,
    /// `UnclassifiedLease`, `UnclassifiedWorkload`, or `NoFenceNeeded` for a lock that ends with its transaction.
    reason: &'static str,
    risk: Risk,
    /// The explanation of the risk.
    why: &'static str,
    /// The shortest expiry that the code shows.
    #[serde(skip_serializing_if = "Option::is_none")]
    expiry_seconds: Option<f64>,
    fenceable: FenceableAnswer,
    /// How often the Lease has changed its owner; absent unless the Lease itself was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    transitions: Option<u64>,
    /// The calls in source code.
    sites: Vec<At<'a>>,
    /// The workloads and Leases.
    objects: Vec<Object<'a>>,
}

/// Whether a lock can be fenced in its language, with its database client and store.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FenceableAnswer {
    /// `yes`, `no`, `unknown` or `not needed`.
    answer: &'static str,
    /// The store that would refuse a former owner, or the obstacle.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'static str>,
}

impl From<Fenceable> for FenceableAnswer {
    fn from(fenceable: Fenceable) -> Self {
        Self {
            answer: fenceable.answer(),
            detail: fenceable.detail(),
        }
    }
}

/// A function or a dependency that may take a lock.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Possible<'a> {
    /// The function as it is called, or the dependency. This entry of `notLocks` dismisses it.
    name: &'a str,
    kind: PossibleKind,
    /// Whether it is among the first ten, which the table shows.
    shown: bool,
    /// The entry of `wrappers` that confirms it.
    confirm: String,
    sites: Vec<PossibleCall<'a>>,
}

/// A call of a possible lock, or the line that lists a dependency.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct PossibleCall<'a> {
    #[serde(flatten)]
    at: At<'a>,
    /// The enclosing function.
    #[serde(skip_serializing_if = "Option::is_none")]
    function: Option<&'a str>,
    /// The name of the lock, if the call shows one.
    #[serde(skip_serializing_if = "Option::is_none")]
    lock: Option<&'a str>,
}

/// A call in source code that takes a lock.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SourceLock<'a> {
    /// The identity of the lock, as in baselines and annotations.
    id: &'a str,
    library: &'a str,
    /// The project's function through which the library is called.
    #[serde(skip_serializing_if = "Option::is_none")]
    wrapper: Option<&'a str>,
    /// The store and name of the lock. Parts of the name that are only known at run time are in braces.
    lock: Taken<'a>,
    /// The enclosing function.
    #[serde(skip_serializing_if = "Option::is_none")]
    function: Option<&'a str>,
    at: At<'a>,
    /// The FencedLock that declares the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    declared_by: Option<Object<'a>>,
    /// The steps that fence the lock, if it is critical.
    how_to_fence: String,
    fenceable: FenceableAnswer,
    /// The helper around the call, if no caller of it was found. Name it in `wrappers` of the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    helper_without_callers: Option<&'a str>,
}

/// Input that was not read, or only in part.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct UnreadInput<'a> {
    kind: UnreadKind,
    at: At<'a>,
    reason: &'a str,
}

/// Counts of locks, workloads and findings.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Summary {
    /// Declared locks.
    locks: usize,
    /// Detected locks that no FencedLock declares.
    unclassified: usize,
    /// Detected locks that a FencedLock declares.
    classified: usize,
    /// Workloads that were inspected.
    workloads: usize,
    /// Findings of severity error that are neither suppressed nor in the baseline.
    errors: usize,
    /// Findings of severity warning that are neither suppressed nor in the baseline.
    warnings: usize,
    /// Findings of severity info that are neither suppressed nor in the baseline.
    infos: usize,
    /// Findings suppressed by an annotation.
    suppressed: usize,
    /// Findings that were in the baseline.
    known: usize,
    /// Entries of the baseline that are no longer found.
    gone: usize,
    /// Findings omitted because the configuration disables their rules.
    off: usize,
}

/// The kind, namespace and name of a Kubernetes object.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Object<'a> {
    kind: &'a str,
    namespace: &'a str,
    name: &'a str,
}

/// A location in a manifest file; absent for objects read from a cluster.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct At<'a> {
    /// The file's path, or `-` for standard input.
    file: &'a str,
    /// The line number, starting at 1.
    line: u32,
}

/// A declared lock.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Lock<'a> {
    namespace: &'a str,
    name: &'a str,
    /// The lock's class; absent if the declaration cannot be parsed.
    #[serde(skip_serializing_if = "Option::is_none")]
    class: Option<LockClass>,
    /// The value of the label that `--team-label` names.
    #[serde(skip_serializing_if = "Option::is_none")]
    team: Option<&'a str>,
    /// The damage that concurrent owners would cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    purpose: Option<&'a str>,
    verdict: Verdict,
    /// The time since which the operator has recorded this verdict. Absent for manifests.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    verdict_since: Option<Time>,
    /// The machine-readable reason for the verdict.
    reason: &'a str,
    message: &'a str,
    /// The reason of the most urgent problem that the operator recorded. A good verdict can have one too.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<&'a str>,
    /// Whether the verdict meets the class: `True`, `False` or `Unknown`.
    compliant: &'a str,
    /// Whether former owners are refused, whatever risks are accepted. Absent for manifests, which contain no
    /// proofs.
    #[serde(skip_serializing_if = "Option::is_none")]
    fenced: Option<Fenced>,
    boundaries: Boundaries,
    /// The boundaries that the lock lists, or that refer to it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    write_boundaries: Vec<Boundary<'a>>,
    /// The targets that the worker may write and what protects them, by boundary name. Boundaries that were
    /// not checked are absent.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    coverage: BTreeMap<&'a str, &'a Coverage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<At<'a>>,
}

/// A write boundary of a lock. One that was not evaluated has only a name and the cause.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Boundary<'a> {
    name: &'a str,
    /// The type, with the description of an external receiver.
    #[serde(skip_serializing_if = "Option::is_none")]
    store: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<BoundaryVerdict>,
    /// Why it has no verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    unevaluated: Option<Unevaluated>,
    /// The time of the last complete proof, even if it is no longer valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    proven_at: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    risk_acceptance: Option<&'a RiskAcceptance>,
}

/// A write boundary whose lock is missing.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct WithoutLock<'a> {
    namespace: &'a str,
    /// The name of the missing lock; absent if the boundary names none.
    #[serde(skip_serializing_if = "Option::is_none")]
    lock: Option<&'a str>,
    #[serde(flatten)]
    boundary: Boundary<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<At<'a>>,
}

/// Counts of the boundaries that determine a lock's verdict.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Boundaries {
    /// Boundaries that are proven or whose risk is accepted.
    good: usize,
    /// The total number of boundaries.
    all: usize,
}

/// A problem reported by an audit rule.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Finding")]
struct JsonFinding<'a> {
    /// The rule's id. Ids are stable.
    rule: &'a str,
    severity: Severity,
    /// The affected object; absent for an unreadable document.
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<Object<'a>>,
    /// The affected field, boundary or container; absent if the finding concerns the whole object.
    #[serde(skip_serializing_if = "String::is_empty")]
    about: String,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<At<'a>>,
    /// When the boundary was checked; absent unless the finding comes from a boundary's status.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    checked_at: Option<Time>,
    /// Present if an annotation suppresses the finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    suppressed: Option<Suppressed<'a>>,
    /// Whether the finding is ignored because it is in the baseline.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    known: bool,
}

/// The reason and expiry of a suppression.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Suppressed<'a> {
    reason: &'a str,
    #[schemars(with = "TimeSchema")]
    until: Time,
}

/// A detected lock that no FencedLock declares.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Unclassified<'a> {
    /// The locking mechanism: `leader election`, `lock`, `Lease`, or a setting that runs a single instance.
    form: String,
    /// The object in which the lock was detected.
    object: Object<'a>,
    /// The container that acquires the lock.
    #[serde(skip_serializing_if = "Option::is_none")]
    container: Option<&'a str>,
    /// The name of the Lease, if it can be determined.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<&'a str>,
    /// The resource used as the lock; absent if the workload relies on running a single instance.
    #[serde(skip_serializing_if = "Option::is_none")]
    lock: Option<Taken<'a>>,
    /// Whether the lock is inferred from the name and values of a chart that was not rendered.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    inferred: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    at: Option<At<'a>>,
}

/// The resource used as a lock.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Taken<'a> {
    /// A Kubernetes kind (`Lease`, `ConfigMap`) or an external system (`Consul`, `Redis`).
    kind: &'a str,
    /// The namespace, if the lock is a Kubernetes object.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<&'a str>,
    /// The name of the lock, if it can be determined.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
}

pub(crate) fn render(result: &Assessment, options: &AuditOptions) -> serde_json::Result<String> {
    let counts = FindingCounts::new(result);
    let unread = result.unread_input();

    let report = JsonReport {
        version: VERSION,
        as_of: Time(options.now),
        summary: Summary {
            locks: result.locks.len(),
            unclassified: result.unclassified.len(),
            classified: result.classified,
            workloads: result.workloads,
            errors: counts.errors,
            warnings: counts.warnings,
            infos: counts.infos,
            suppressed: counts.suppressed,
            known: counts.in_baseline,
            gone: result.gone,
            off: result.off,
        },
        locks: result.locks.iter().map(lock).collect(),
        boundaries_without_lock: result.without_lock.iter().map(without_lock).collect(),
        findings: result
            .findings
            .iter()
            .map(|found| finding(found, result))
            .collect(),
        unclassified: result.unclassified.iter().map(unclassified).collect(),
        source_locks: result.source.sites.iter().map(source_lock).collect(),
        undeclared_locks: undeclared::all(result)
            .iter()
            .map(|listed| undeclared_lock(listed, &result.team_label))
            .collect(),
        possible_locks: result
            .source
            .possible
            .iter()
            .enumerate()
            .map(possible_lock)
            .collect(),
        read: result.files.read,
        notes: result.unread.iter().map(String::as_str).collect(),
        unread: unread.iter().map(unread_input).collect(),
    };

    serde_json::to_string_pretty(&report)
}

fn unread_input(unread: &Unread) -> UnreadInput<'_> {
    let Unread {
        kind,
        place,
        reason,
    } = unread;
    UnreadInput {
        kind: *kind,
        at: At {
            file: &place.file,
            line: place.line,
        },
        reason,
    }
}

/// The JSON Schema of the report.
#[cfg(test)]
pub(super) fn schema() -> schemars::Schema {
    schemars::generate::SchemaSettings::default()
        .for_serialize()
        .into_generator()
        .into_root_schema_for::<JsonReport<'static>>()
}

fn object(id: &ObjectId) -> Object<'_> {
    Object {
        kind: &id.kind,
        namespace: &id.namespace,
        name: &id.name,
    }
}

fn location(place: &fencedlock_catalog::findings::object::SourceLocation) -> Option<At<'_>> {
    (place.line > 0).then(|| At {
        file: &place.file,
        line: place.line,
    })
}

fn lock(lock: &EvaluatedLock) -> Lock<'_> {
    let (good, all) = lock.judged.summary;

    Lock {
        namespace: &lock.id.namespace,
        name: &lock.id.name,
        class: lock.class,
        team: lock.team.as_deref(),
        purpose: lock.purpose.as_deref(),
        verdict: lock.judged.verdict,
        verdict_since: lock.verdict_since.map(Time),
        reason: lock.judged.reason.as_str(),
        message: &lock.judged.message,
        problem: lock.problems.first().map(|problem| problem.reason.as_str()),
        compliant: lock.judged.compliant.as_str(),
        fenced: lock.fencing.as_ref().map(|fencing| fencing.fenced),
        boundaries: Boundaries { good, all },
        write_boundaries: lock.boundaries.iter().map(boundary).collect(),
        coverage: lock
            .boundaries
            .iter()
            .filter_map(|boundary| Some((&*boundary.name, boundary.coverage.as_deref()?)))
            .collect(),
        at: location(&lock.place),
    }
}

fn boundary(boundary: &EvaluatedBoundary) -> Boundary<'_> {
    Boundary {
        name: &boundary.name,
        store: boundary.store(),
        verdict: boundary.judged.ok().map(|(_, verdict, _)| verdict),
        unevaluated: boundary.judged.err(),
        proven_at: boundary.proven_at.map(Time),
        risk_acceptance: boundary.acceptance.as_deref(),
    }
}

fn without_lock(without: &BoundaryWithoutLock) -> WithoutLock<'_> {
    WithoutLock {
        namespace: &without.id.namespace,
        lock: without.lock.as_deref(),
        boundary: boundary(&without.boundary),
        at: location(&without.place),
    }
}

fn finding<'a>(found: &'a LocatedFinding, result: &Assessment) -> JsonFinding<'a> {
    JsonFinding {
        rule: found.finding.rule.id,
        severity: found.finding.severity,
        object: (!found.object.kind.is_empty()).then(|| object(&found.object)),
        about: result.subject_of(found),
        message: &found.finding.message,
        at: location(&found.place),
        checked_at: found.finding.checked_at.map(Time),
        suppressed: match &found.excused {
            Some(FindingExemption::Suppressed { reason, until }) => Some(Suppressed {
                reason,
                until: Time(*until),
            }),
            _ => None,
        },
        known: found.excused == Some(FindingExemption::Known),
    }
}

fn unclassified(found: &DetectedLock) -> Unclassified<'_> {
    let lease_lock = |namespace, name| Taken {
        kind: "Lease",
        namespace: Some(namespace),
        name,
    };

    let (container, lock) = match &found.form {
        LockMechanism::Election {
            container,
            lease,
            namespace,
            ..
        } => (
            Some(container.as_str()),
            Some(lease_lock(namespace, lease.as_deref())),
        ),
        LockMechanism::Elsewhere {
            container,
            system,
            namespace,
            name,
            ..
        } => (
            Some(container.as_str()),
            Some(Taken {
                kind: system,
                namespace: namespace.as_deref(),
                name: name.as_deref(),
            }),
        ),
        LockMechanism::Lease { .. } => (
            None,
            Some(lease_lock(
                &found.object.namespace,
                Some(&*found.object.name),
            )),
        ),
        LockMechanism::Single(_) => (None, None),
    };

    let lease = lock
        .as_ref()
        .filter(|lock| lock.kind == "Lease")
        .and_then(|lock| lock.name);

    Unclassified {
        form: found.form.to_string(),
        object: object(&found.object),
        container,
        lease,
        lock,
        inferred: is_release(&found.object.kind),
        at: location(&found.place),
    }
}

fn undeclared_lock<'a>(listed: &Listed<'a>, team_label: &str) -> Undeclared<'a> {
    let lock = &listed.lock;
    let mut objects: Vec<_> = lock.detected.iter().map(|found| &found.object).collect();
    objects.dedup();

    Undeclared {
        id: lock.sites.first().map(|site| site.id.as_str()),
        name: lock.name(),
        r#type: lock.kind(),
        team: lock.label(team_label),
        reason: listed.reason(),
        risk: lock.risk(),
        why: undeclared::describe(lock.risk()).1,
        expiry_seconds: lock.expiry().map(|expiry| expiry.as_secs_f64()),
        fenceable: lock.fenceable().into(),
        transitions: lock.transitions,
        sites: lock
            .sites
            .iter()
            .filter_map(|site| location(&site.place))
            .collect(),
        objects: objects.into_iter().map(object).collect(),
    }
}

fn possible_lock((rank, lock): (usize, &PossibleLock)) -> Possible<'_> {
    let sites = lock.sites.iter().map(|site| PossibleCall {
        at: At {
            file: &site.place.file,
            line: site.place.line,
        },
        function: site.function.as_deref(),
        lock: site.lock.as_deref(),
    });

    Possible {
        name: &lock.name,
        kind: lock.kind,
        shown: rank < PossibleLock::MAX_SHOWN,
        confirm: lock.confirmation(),
        sites: sites.collect(),
    }
}

fn source_lock(site: &LockSite) -> SourceLock<'_> {
    SourceLock {
        id: &site.id,
        library: &site.api.library,
        wrapper: site.wrapper.as_deref(),
        lock: Taken {
            kind: &site.api.store,
            namespace: None,
            name: site.name.as_deref(),
        },
        function: site.function.as_deref(),
        at: At {
            file: &site.place.file,
            line: site.place.line,
        },
        declared_by: site.declared_by.as_ref().map(object),
        how_to_fence: site.how_to_fence(),
        fenceable: site.fenceable().into(),
        helper_without_callers: site.helper_without_callers.as_deref(),
    }
}
