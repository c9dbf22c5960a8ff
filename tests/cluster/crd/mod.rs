//! Tests the CRD schemas on a real API server. Every CEL rule accepts one object and refuses another, every
//! limit is enforced, and the offline audit gives the same results.
//!
//! `every_rule_has_an_accepted_and_a_refused_object` checks that [`declarations`] and [`scenarios`] cover all
//! of [`RULES`].

mod bounds;
mod kubectl_output;
mod managed_fields;
mod offline;
mod rules;
mod transitions;

use std::collections::BTreeSet;

use fencedlock_core::api::{
    MAX_BOUNDARIES,
    crd::{RULES, Rule},
};
use fencedlock_lab::Lab;
use fencedlock_rules::spec::schema;
use fencedlock_testkit::tools::minor;
use kube::Client;
use serde_json::{Value, json};

use self::{
    bounds::bounds,
    rules::{assert_refused_by, declarations, field, rule},
    transitions::{Write, granted, scenarios, write},
};

const LOCKS: &str = "fencedlocks";
const BOUNDARIES: &str = "writeboundaries";

/// Marks a field for removal in an edit. Only `a_null_is_an_absent_field` sends real nulls.
const ABSENT: Value = Value::Null;

/// The API server's response: the object as it would be stored, or the refusal.
type ApiResult = Result<Value, Refusal>;

/// A refusal: each cause's field and text, and the whole message.
#[derive(Debug)]
struct Refusal {
    message: String,
    causes: Vec<(String, String)>,
}

/// Sends raw JSON with strict field validation.
async fn send(client: &Client, method: &str, path: &str, content: &str, body: &Value) -> ApiResult {
    let separator = if path.contains('?') { '&' } else { '?' };
    let request = http::Request::builder()
        .method(method)
        .uri(format!("{path}{separator}fieldValidation=Strict"))
        .header("Content-Type", content)
        .body(body.to_string().into_bytes())
        .unwrap();
    match client.request::<Value>(request).await {
        Ok(object) => Ok(object),
        Err(kube::Error::Api(status)) => {
            let causes = status
                .details
                .as_ref()
                .map(|d| d.causes.clone())
                .unwrap_or_default();
            Err(Refusal {
                message: status.message.clone(),
                causes: causes.into_iter().map(|c| (c.field, c.message)).collect(),
            })
        }
        Err(other) => panic!("{method} {path}: {other}"),
    }
}

fn collection(lab: &Lab, plural: &str) -> String {
    format!(
        "/apis/fencedlock.dev/v1alpha1/namespaces/{}/{plural}",
        lab.namespace
    )
}

fn kind(plural: &str) -> &'static str {
    if plural == LOCKS {
        "FencedLock"
    } else {
        "WriteBoundary"
    }
}

fn object(plural: &str, name: &str, spec: &Value) -> Value {
    json!({
        "apiVersion": "fencedlock.dev/v1alpha1",
        "kind": kind(plural),
        "metadata": {"name": name},
        "spec": spec,
    })
}

/// Creates an object with this spec as a dry run.
async fn dry_run(lab: &Lab, plural: &str, spec: &Value) -> ApiResult {
    let path = format!("{}?dryRun=All", collection(lab, plural));
    send(
        &lab.admin,
        "POST",
        &path,
        "application/json",
        &object(plural, "dry", spec),
    )
    .await
}

async fn create(lab: &Lab, plural: &str, name: &str, spec: &Value) -> Value {
    let result = send(
        &lab.admin,
        "POST",
        &collection(lab, plural),
        "application/json",
        &object(plural, name, spec),
    )
    .await;
    result.unwrap_or_else(|e| panic!("{plural} {name}: {e:?}"))
}

async fn read(lab: &Lab, plural: &str, name: &str) -> Value {
    let request = http::Request::get(format!("{}/{name}", collection(lab, plural)))
        .body(Vec::new())
        .unwrap();
    lab.admin.request(request).await.unwrap()
}

fn lease_lock() -> Value {
    json!({
        "class": "CorrectnessCritical",
        "purpose": "Two would overwrite each other's report.",
        "coordinator": {"lease": {"name": "report-writer", "podNamespace": "reporting"}},
        "writeBoundaries": ["report-db"],
        "revoke": {
            "term": {"leaseUid": "1-2-3", "acquireTime": "2026-12-01T00:00:00.123456Z"},
            "holder": "worker-a_1",
            "reason": "it hangs",
        },
    })
}

fn external_lock() -> Value {
    json!({
        "class": "CorrectnessCritical",
        "coordinator": {"external": {"system": "Redlock", "token": "RandomOwnerId"}},
    })
}

fn keyed_lock() -> Value {
    edited(
        external_lock(),
        [
            ("/coordinator/external/epochs", json!("Database")),
            ("/coordinator/external/key", json!("report:{id}")),
        ],
    )
}

fn acceptance(covers: &[&str]) -> Value {
    json!({"covers": covers, "acceptedBy": "payments-oncall", "reason": "the provider has no fencing",
        "compensation": "daily reconciliation", "expires": "2027-03-31T00:00:00Z"})
}

fn managed() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "Postgres",
        "mode": "Enforce",
        "proof": {"interval": "5m", "maxAge": "15m"},
        "riskAcceptance": acceptance(&["FailoverMayForget"]),
        "postgres": {
            "connection": {"secretKeyRef": {"name": "report-db", "key": "url"}},
            "tables": [{"schema": "public", "name": "report_result"}],
            "writerRoles": ["report_app"],
            "exemptRoles": [{"role": "dba", "reason": "break-glass"}],
            "exemptFunctions": [{"function": "public.user_search(text)", "reason": "only reads"}],
            "patience": "10s",
        },
    })
}

fn separate_keys() -> Value {
    let connection = json!({"secretName": "db", "host": "db", "userKey": "user", "passwordKey": "password",
        "tls": {"caSecretKeyRef": {"name": "ca", "key": "ca.crt"}, "clientSecretName": "client"}});
    edited(
        managed(),
        [
            ("/postgres/connection", ABSENT),
            ("/connection", connection),
        ],
    )
}

fn shared() -> Value {
    let tables = json!([
        {"schema": "public", "name": "reports", "keyColumn": "id"},
        {"schema": "billing", "name": "*", "except": ["shedlock"]},
    ]);
    edited(
        managed(),
        [
            ("/postgres/tables", ABSENT),
            ("/postgres/sharedTables", tables),
            ("/postgres/sharedWith", json!(["web"])),
        ],
    )
}

fn checked() -> Value {
    edited(
        managed(),
        [
            ("/postgres/tables", ABSENT),
            ("/postgres/transactions", json!({})),
        ],
    )
}

fn conditional() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "Postgres",
        "writesPerEpoch": "Once",
        "postgres": {
            "connection": {"secretKeyRef": {"name": "report-db", "key": "url"}},
            "tables": [{"schema": "public", "name": "report_result"}],
            "conditionalUpdate": {
                "statement": "UPDATE report_result SET payload = $2, \
                    last_fence = $3 WHERE report_id = $1 AND last_fence < $3 RETURNING 1",
                "parameters": {"key": 1, "payload": 2, "epoch": 3},
                "fenceColumn": "last_fence",
                "canaryKey": "__fencedlock__",
            },
        },
    })
}

fn pod_identity() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "Kubernetes",
        "mode": "Observe",
        "kubernetes": {
            "claim": "PodIdentity",
            "targets": [{"group": "apps", "resource": "deployments", "names": ["web"]}],
            "containers": ["manager"],
            "statusWriters": [{"user": "kubelet", "reason": "it reports"}],
            "exemptSubjects": [{"group": "platform-team", "reason": "break-glass"}],
            "exemptions": [{
                "user": "system:serviceaccount:kube-system:deployment-controller",
                "reason": "it writes the revision",
            }],
        },
    })
}

fn redis_boundary() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "Redis",
        "mode": "Enforce",
        "redis": {
            "connection": {"secretKeyRef": {"name": "report-redis", "key": "url"}},
            "sentinel": {"master": "reports"},
            "keys": ["report:*"],
            "exemptUsers": [{"user": "dba", "reason": "break-glass"}],
        },
    })
}

fn service_account() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "ServiceAccount",
        "serviceAccount": {
            "name": "controller",
            "exceptions": [{"resource": "secrets", "namespace": "a", "reason": "every replica renews it"}],
            "exemptSubjects": [{"group": "platform-team", "reason": "break-glass"}],
        },
    })
}

fn annotation() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "Kubernetes",
        "kubernetes": {
            "claim": "Annotation",
            "targets": [{"resource": "configmaps", "selector": "app=web,tier!=test"}],
        },
    })
}

fn external() -> Value {
    json!({
        "lockRef": {"name": "report-writer"},
        "type": "External",
        "riskAcceptance": acceptance(&["CannotEnforce"]),
        "external": {
            "receiver": "payments.example/charges",
            "idempotencyKey": {"template": "{workItem}", "ttl": "24h"},
            "ledger": {
                "connection": {"secretKeyRef": {"name": "ledger", "key": "url"}},
                "schema": "public",
                "table": "operations",
                "unknownAfter": "15m",
            },
        },
    })
}

/// Sets the fields at the given JSON pointers, and removes those marked [`ABSENT`].
fn edited<const N: usize>(base: Value, edits: [(&str, Value); N]) -> Value {
    edits
        .into_iter()
        .fold(base, |mut object, (pointer, value)| {
            let (parent, last) = pointer.rsplit_once('/').unwrap();
            match object.pointer_mut(parent) {
                Some(Value::Object(fields)) if value == ABSENT => {
                    fields
                        .remove(last)
                        .unwrap_or_else(|| panic!("{pointer} does not exist"));
                }
                Some(Value::Object(fields)) => {
                    fields.insert(last.to_owned(), value);
                }
                Some(Value::Array(items)) => items[last.parse::<usize>().unwrap()] = value,
                _ => panic!("{pointer} has no parent"),
            }
            object
        })
}
