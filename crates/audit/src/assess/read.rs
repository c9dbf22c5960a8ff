//! Extracts the data that the audit needs from one parsed object.
//!
//! For kinds other than FencedLock and WriteBoundary, only evidence of locking is retained, so that many
//! thousands of objects fit in memory.
//!
//! Start with [`extract`].

use std::sync::Arc;

use fencedlock_catalog::findings::{
    AuditFinding, Severity, catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation, annotations},
    suppress,
    suppress::Suppression,
};
use fencedlock_core::{
    api::{
        FencedLock, FencedLockSpec, FencedLockStatus, GROUP, LockClass, Problem, Reason, VERSION,
        Verdict, WriteBoundary, WriteBoundarySpec, WriteBoundaryStatus, named_lock,
    },
    util::text::{is_dns_label, is_dns_subdomain, shorten},
};
use fencedlock_rules::{
    installation::heartbeat::status_written_at,
    spec::schema::{self, FieldError},
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, Time},
    jiff::Timestamp,
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{
    inventory,
    inventory::{Declarations, InventoryFact},
    labels::Labels,
    rules,
};

/// The data that the audit retains from one object.
#[derive(Clone, Debug)]
pub enum AuditItem {
    /// A lock.
    Lock(Box<Declared<LockObject>>),
    /// A write boundary.
    Boundary(Box<Declared<BoundaryObject>>),
    /// Evidence of a lock that may be undeclared.
    Fact(Box<InventoryFact>),
    /// A finding that needs no evaluation, such as that of an invalid document.
    Wrong(Box<LocatedFinding>),
}

impl AuditItem {
    /// Frees the object's labels, except the one with this key.
    pub fn keep_only_label(&mut self, key: &str) {
        let labels = match self {
            Self::Lock(lock) => Some(&mut lock.labels),
            Self::Fact(fact) => fact.labels_mut(),
            Self::Boundary(_) | Self::Wrong(_) => None,
        };
        if let Some(labels) = labels {
            labels.keep_only(key);
        }
    }

    /// The object that findings can name, and its location.
    pub(crate) fn identity(&self) -> Option<(&ObjectId, &SourceLocation)> {
        match self {
            Self::Lock(lock) => Some((&lock.id, &lock.place)),
            Self::Boundary(boundary) => Some((&boundary.id, &boundary.place)),
            Self::Fact(fact) => fact.identity(),
            Self::Wrong(found) => {
                (!found.object.kind.is_empty()).then_some((&found.object, &found.place))
            }
        }
    }
}

/// The evaluated fields of a FencedLock or WriteBoundary. Most metadata is dropped, so that tens of thousands
/// fit in memory.
#[derive(Clone, Debug)]
pub struct SpecAndStatus<Spec, Status> {
    /// The object's spec.
    pub spec: Spec,
    /// The status that the operator wrote.
    pub status: Option<Box<Status>>,
    /// `metadata.generation`.
    pub generation: Option<i64>,
}

/// A FencedLock.
pub type LockObject = SpecAndStatus<FencedLockSpec, FencedLockStatus>;
/// A WriteBoundary.
pub type BoundaryObject = SpecAndStatus<WriteBoundarySpec, WriteBoundaryStatus>;

/// A FencedLock or WriteBoundary declaration, which may be invalid.
#[derive(Clone, Debug)]
pub struct Declared<K> {
    /// The object's kind, namespace and name.
    pub id: ObjectId,
    /// The source location.
    pub place: SourceLocation,
    /// The object, or `None` if it fails validation or deserialization.
    pub object: Option<K>,
    /// Schema validation errors.
    pub errors: Vec<FieldError>,
    /// Findings from parsing and validating the document.
    pub findings: Vec<AuditFinding>,
    /// The suppressions in the object's annotations.
    pub suppressions: Vec<Suppression>,
    /// `spec.lockRef.name`, even if the object is invalid.
    pub lock_ref: Option<String>,
    /// `spec.class`, even if the object is invalid.
    pub class: Option<LockClass>,
    /// `spec.coordinator.lease.name`, even if the object is invalid.
    pub lease: Option<String>,
    /// The value of the annotation that lists the workloads using the lock.
    pub workloads: Option<String>,
    /// The labels of a FencedLock.
    pub labels: Labels,
    /// What the operator has recorded, if there is no `object`.
    pub invalidity: Option<Box<RecordedInvalidity>>,
    /// The creation time, for an object from a cluster.
    pub created: Option<Timestamp>,
    /// The time at which the status was last written, for an object from a cluster.
    pub status_written_at: Option<Timestamp>,
}

/// The operator's verdict `Invalid`, in the status of a lock that the audit cannot evaluate.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordedInvalidity {
    pub(super) reason: String,
    pub(super) verdict_since: Option<Time>,
    #[serde(default)]
    pub(super) problems: Vec<Problem>,
}

impl RecordedInvalidity {
    /// `None` if the status has another verdict, or is about an earlier generation.
    fn of(object: &Value) -> Option<Self> {
        let status = &object["status"];
        let is_current = status["observedGeneration"] == object["metadata"]["generation"];
        let is_invalid = Verdict::deserialize(&status["verdict"]).ok()? == Verdict::Invalid;
        Self::deserialize(status)
            .ok()
            .filter(|_| is_current && is_invalid)
    }
}

/// Returns an object's kind, namespace and name.
pub fn object_id(value: &Value, default_namespace: &Arc<str>) -> ObjectId {
    let metadata = &value["metadata"];
    let namespace = text(&metadata["namespace"]);

    ObjectId {
        kind: text(&value["kind"]).unwrap_or_default().into(),
        namespace: namespace.map_or_else(|| default_namespace.clone(), Arc::from),
        name: text(&metadata["name"]).unwrap_or_default().into(),
    }
}

/// The value as a string, unless it is empty or of another type.
fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// Extracts the relevant data from one object. Returns `None` if the object is unrelated to locks.
pub fn extract(
    value: &Value,
    place: &SourceLocation,
    default_namespace: &Arc<str>,
) -> Option<AuditItem> {
    let kind = text(&value["kind"]);
    let api_version = text(&value["apiVersion"]).unwrap_or_default();
    let (group, version) = api_version.split_once('/').unwrap_or((api_version, ""));
    // Match misspellings too: the API server rejects them, while the author believes that the lock is
    // declared.
    let is_fencedlock = group.eq_ignore_ascii_case(GROUP) || kind.is_some_and(is_fencedlock_kind);

    let kind = kind.or_else(|| is_fencedlock.then_some(""))?;
    let id = object_id(value, default_namespace);
    if !is_fencedlock {
        return inventory::extract_fact(value, api_version, &id, place)
            .map(|fact| AuditItem::Fact(Box::new(fact)));
    }

    let invalid = |message: String| {
        let finding = rule::UNREADABLE_DOCUMENT.finds("", message);
        Some(AuditItem::Wrong(Box::new(LocatedFinding {
            object: id.clone(),
            place: place.clone(),
            finding,
            excused: None,
        })))
    };

    let is_string = |field: &&str| {
        value["metadata"]
            .get(field)
            .is_none_or(|value| value.is_string() || value.is_null())
    };
    let non_string_field = ["name", "namespace"]
        .into_iter()
        .find(|field| !is_string(field));

    match kind {
        _ if api_version.is_empty() => invalid(format!(
            "apiVersion: is required, must be {GROUP}/{VERSION}"
        )),
        _ if (group, version) != (GROUP, VERSION) => invalid(format!(
            "apiVersion: is {api_version:?}, must be {GROUP}/{VERSION}"
        )),
        _ if let Some(field) = non_string_field => invalid(format!(
            "metadata.{field}: must be a string; YAML parses an unquoted y, yes, no or number as another \
             type: quote it"
        )),
        "FencedLock" | "WriteBoundary" if id.name.is_empty() => {
            invalid("metadata.name: is required".into())
        }
        "FencedLock" if is_unclassified(value) => deleted_critical_lock(value, id, place),
        "FencedLock" => Some(AuditItem::Lock(Box::new(
            parse_declaration::<FencedLock, _>(value, id, place, rules::lock::field_finding),
        ))),
        "WriteBoundary" => Some(AuditItem::Boundary(Box::new(parse_declaration::<
            WriteBoundary,
            _,
        >(
            value,
            id,
            place,
            rules::boundary::field_finding,
        )))),
        other => invalid(format!(
            "kind: {other:?} is not a kind of {GROUP}; use FencedLock or WriteBoundary"
        )),
    }
}

/// Whether a FencedLock is the operator's entry for an undeclared lock. The audit finds that lock itself.
pub(super) fn is_unclassified(lock: &Value) -> bool {
    // Only a stored object has a uid. A manifest needs a class.
    lock["metadata"]["uid"].is_string()
        && lock["spec"]["class"].is_null()
        && FencedLockSpec::deserialize(&lock["spec"]).is_ok_and(|spec| spec.is_unclassified())
}

/// Repeats the operator's report of a deleted critical lock, which the audit cannot see.
fn deleted_critical_lock(entry: &Value, id: ObjectId, place: &SourceLocation) -> Option<AuditItem> {
    let problems = Vec::<Problem>::deserialize(&entry["status"]["problems"]).ok()?;
    let problem = problems
        .into_iter()
        .find(|problem| problem.reason == Reason::CriticalLockDeleted)?;

    Some(AuditItem::Wrong(Box::new(LocatedFinding {
        object: id,
        place: place.clone(),
        finding: rule::CRITICAL_LOCK_GONE
            .finds("", problem.message)
            .at_most(Severity::Warning),
        excused: None,
    })))
}

/// Whether `kind` is FencedLock or WriteBoundary, ignoring case and accepting plurals.
fn is_fencedlock_kind(kind: &str) -> bool {
    [
        "FencedLock",
        "FencedLocks",
        "WriteBoundary",
        "WriteBoundaries",
    ]
    .iter()
    .any(|ours| kind.eq_ignore_ascii_case(ours))
}

/// Returns the path of a FencedLock or WriteBoundary nested where the API server would not recognise it, such
/// as in a Template or in a List whose `items` is not an array.
pub fn nested_declaration_path(value: &Value) -> Option<String> {
    let parts: Vec<(String, &Value)> = match value {
        Value::Object(fields) => {
            let is_kind = |(key, value): (&String, &Value)| {
                key.eq_ignore_ascii_case("kind") && value.as_str().is_some_and(is_fencedlock_kind)
            };
            // An object reference also has a `kind`, but no `spec`.
            if fields.contains_key("spec") && fields.iter().any(is_kind) {
                return Some(String::new());
            }
            fields
                .iter()
                .map(|(key, value)| (format!(".{key}"), value))
                .collect()
        }
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(index, item)| (format!("[{index}]"), item))
            .collect(),
        _ => return None,
    };

    parts
        .into_iter()
        .find_map(|(name, part)| Some(name + &nested_declaration_path(part)?))
}

impl From<FencedLock> for LockObject {
    fn from(lock: FencedLock) -> Self {
        Self {
            spec: lock.spec,
            status: lock.status.map(Box::new),
            generation: lock.metadata.generation,
        }
    }
}

impl From<WriteBoundary> for BoundaryObject {
    fn from(boundary: WriteBoundary) -> Self {
        Self {
            spec: boundary.spec,
            status: boundary.status.map(Box::new),
            generation: boundary.metadata.generation,
        }
    }
}

fn parse_declaration<K: DeserializeOwned, O: From<K>>(
    value: &Value,
    id: ObjectId,
    place: &SourceLocation,
    field_finding: fn(&FieldError, &Value) -> AuditFinding,
) -> Declared<O> {
    let errors = schema::check(&id.kind, value);
    let (suppressions, mut findings) = suppress::read(annotations(value));

    let object = errors.is_empty().then(|| K::deserialize(value));
    if let Some(Err(error)) = &object {
        findings.push(rule::FIELD_INVALID.finds("", error.to_string()));
    }
    findings.extend(errors.iter().map(|error| field_finding(error, value)));

    let workloads = annotations(value).and_then(|all| all.get(Declarations::ANNOTATION)?.as_str());
    if let Some(entry) = workloads.and_then(Declarations::wrong) {
        let message = format!(
            "annotation {}: {:?} is not a workload reference: use a comma-separated list of KIND/NAME or \
             NAMESPACE/KIND/NAME",
            Declarations::ANNOTATION,
            shorten(entry.trim(), 64)
        );
        findings.push(rule::FIELD_INVALID.finds(Declarations::ANNOTATION, message));
    }

    for (field, is_valid) in [
        ("name", is_dns_subdomain(&id.name)),
        ("namespace", is_dns_label(&id.namespace)),
    ] {
        let message = || {
            format!(
                "metadata.{field}: the API server rejects this value: use only a-z, 0-9 and '-', with a letter or \
                 digit at each end"
            )
        };
        // A warning, because a later step of the deployment may substitute a placeholder.
        findings.extend((!is_valid).then(|| {
            rule::FIELD_INVALID
                .finds(format!("metadata.{field}"), message())
                .at_most(Severity::Warning)
        }));
    }

    let spec = &value["spec"];
    let lease = spec["coordinator"]["lease"]["name"].as_str();
    let created = value["metadata"]["creationTimestamp"].as_str();
    let managed = Vec::<ManagedFieldsEntry>::deserialize(&value["metadata"]["managedFields"]);
    let object = object.and_then(Result::ok).map(O::from);
    let invalidity = object.is_none().then(|| RecordedInvalidity::of(value));
    Declared {
        invalidity: invalidity.flatten().map(Box::new),
        labels: if &*id.kind == "FencedLock" {
            Labels::of(value)
        } else {
            Labels::default()
        },
        id,
        place: place.clone(),
        object,
        errors,
        findings,
        suppressions,
        lock_ref: named_lock(value).map(str::to_owned),
        class: spec
            .get("class")
            .and_then(|class| LockClass::deserialize(class).ok()),
        lease: lease.map(str::to_owned),
        workloads: workloads.map(str::to_owned),
        created: created.and_then(|time| time.parse().ok()),
        status_written_at: status_written_at(&managed.unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_valid_boundary_has_no_errors_or_findings() {
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "expectClaimsEvery": "25h", "postgres": {
                "connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "writerRoles": ["worker"],
                "sharedWith": ["web"],
                "sharedTables": [{"schema": "public", "name": "t"}]}}});
        let Some(AuditItem::Boundary(declared)) =
            extract(&boundary, &SourceLocation::default(), &"n".into())
        else {
            panic!("expected a boundary");
        };
        assert_eq!(declared.findings, []);
        assert!(declared.errors.is_empty(), "{:?}", declared.errors);
    }

    /// Typos that the API server rejects are easy to miss, so such an object must not be skipped as
    /// unrelated.
    #[test]
    fn invalid_api_version_kind_or_name_is_a_finding() {
        let spec = json!({"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "a"}}});
        let parse = |value: &Value| extract(value, &SourceLocation::default(), &"default".into());
        let with = |field: &str, invalid: Value| {
            let mut value = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
                "metadata": {"name": "a"}, "spec": spec});
            *value.pointer_mut(field).unwrap() = invalid;
            value
        };
        assert!(matches!(
            parse(&with("/kind", json!("FencedLock"))),
            Some(AuditItem::Lock(_))
        ));
        let boolean_namespace = json!({"name": "a", "namespace": true});
        for value in [
            with("/apiVersion", json!("fencedlock.dev/v1")),
            with("/apiVersion", json!("fencedlock.dev")),
            with("/apiVersion", json!("FencedLock.dev/v1alpha1")),
            with("/apiVersion", json!("v1")),
            with("/apiVersion", json!("fenced-lock.dev/v1alpha1")),
            with("/kind", json!("FencedLocks")),
            with("/apiVersion", json!(null)),
            with("/kind", json!("fencedlock")),
            with("/kind", json!(null)),
            with("/metadata/name", json!(7)),
            with("/metadata/name", json!("")),
            with("/metadata", boolean_namespace),
        ] {
            assert!(
                matches!(parse(&value), Some(AuditItem::Wrong(_))),
                "{value}"
            );
        }
        assert!(
            parse(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}))
                .is_none()
        );
    }
}
