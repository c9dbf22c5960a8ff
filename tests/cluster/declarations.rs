//! Every truthful declaration has a way to compliance, and the status prints it.

use std::{collections::BTreeMap, sync::Arc};

use fencedlock_lab::{Lab, lease::acquired_at, service_account::Fixture};
use fencedlock_memory::MemoryBackends;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::init::Shell;

const CRITICAL: &str = "CorrectnessCritical";
const CLASSES: [&str; 2] = [CRITICAL, "EfficiencyOnly"];
/// A Lease, or the token of a lock service.
const COORDINATORS: [&str; 5] = [
    "Lease",
    "Ordered",
    "RandomOwnerId",
    "ClientTimestamp",
    "None",
];
/// The last three are receivers that refuse former owners themselves.
const STORES: [&str; 10] = [
    "Postgres",
    "Conditional",
    "MySQL",
    "Redis",
    "Kubernetes",
    "ServiceAccount",
    "Mail",
    "Epoch",
    "OwnerId",
    "Version",
];
/// The most fixes that one lock may need.
const MAX_ROUNDS: usize = 4;

/// One lock of the matrix. Its boundary has the same name.
struct Cell {
    name: String,
    class: &'static str,
    coordinator: &'static str,
    store: &'static str,
}

impl Cell {
    fn all() -> Vec<Self> {
        let mut cells = Vec::new();
        for class in CLASSES {
            for coordinator in COORDINATORS {
                cells.extend(STORES.map(|store| Self {
                    name: format!("{}-{coordinator}-{store}", &class[..1]).to_lowercase(),
                    class,
                    coordinator,
                    store,
                }));
            }
        }
        cells
    }

    fn lock(&self) -> Value {
        let coordinator = match self.coordinator {
            "Lease" => json!({"lease": {"name": self.name}}),
            "None" => json!({"external": {"system": "a service"}}),
            token => json!({"external": {"system": "a service", "token": token}}),
        };
        json!({"class": self.class, "purpose": "p", "coordinator": coordinator, "writeBoundaries": [self.name]})
    }

    fn boundary(&self) -> Value {
        let name = &self.name;
        let connection = json!({"secretKeyRef": {"name": name, "key": "url"}});
        let sql = json!({"connection": connection, "tables": [{"schema": "s", "name": "t"}]});
        let mut spec = match self.store {
            "Postgres" => json!({"type": "Postgres", "mode": "Enforce", "postgres": sql}),
            "MySQL" => json!({"type": "MySQL", "mode": "Enforce",
                "mysql": {"connection": connection, "tables": sql["tables"], "writerUsers": ["app"]}}),
            "Conditional" => {
                let mut postgres = sql;
                postgres["conditionalUpdate"] = json!({
                    "statement": "UPDATE s.t SET v = $2, f = $3 WHERE id = $1 AND f <= $3 AND $3 > 0 RETURNING id",
                    "parameters": {"key": 1, "payload": 2, "epoch": 3}, "fenceColumn": "f"});
                json!({"type": "Postgres", "writesPerEpoch": "Many", "postgres": postgres})
            }
            "Redis" => {
                json!({"type": "Redis", "mode": "Enforce", "redis": {"connection": connection, "keys": ["k:*"]}})
            }
            "Kubernetes" => json!({"type": "Kubernetes", "mode": "Enforce",
                "kubernetes": {"claim": "Annotation", "targets": [{"resource": "configmaps", "names": [name]}]}}),
            "ServiceAccount" => {
                json!({"type": "ServiceAccount", "mode": "Enforce", "serviceAccount": {"name": name}})
            }
            "Mail" => json!({"type": "External", "external": {"receiver": "mail"}}),
            check => {
                json!({"type": "External", "external": {"receiver": "ledger", "refusesBy": check}})
            }
        };
        spec["lockRef"] = json!({"name": name});
        spec
    }

    /// The change of the lock that a problem's message asks for. `epochs: Database` would be false without a guard
    /// that issues them.
    fn remedy(&self, problem: &Value) -> Value {
        let message = problem["message"].as_str().unwrap();
        if message.contains("epochs: Database") && ["Postgres", "MySQL"].contains(&self.store) {
            json!({"coordinator": {"external": {"epochs": "Database"}}})
        } else if message.contains("spec.coordinator.lease") {
            json!({"coordinator": {"external": null, "lease": {"name": self.name}}})
        } else {
            panic!("{}: no remedy in {problem}", self.name)
        }
    }

    async fn follow_advice(&self, lab: &Lab, status: &Value) {
        let problem = &status["problems"][0];
        if let Some(fields) = problem["fix"]["spec"].as_str() {
            let fields = with_placeholders_filled(serde_json::from_str(fields).unwrap());
            let needs_compensation = self.store == "Mail";
            assert_eq!(
                fields["riskAcceptance"]["compensation"].is_string(),
                needs_compensation,
                "{problem}"
            );
            lab.patch_boundary(&self.name, fields).await;
        } else {
            let patch = Patch::Merge(json!({"spec": self.remedy(problem)}));
            lab.locks()
                .patch(&self.name, &PatchParams::default(), &patch)
                .await
                .unwrap();
        }
    }

    fn needs_database_epochs(&self) -> bool {
        self.coordinator != "Lease" && (self.coordinator != "Ordered" || self.store == "MySQL")
    }

    /// The verdict and the column FENCED at the end.
    fn expected(&self) -> (&'static str, Option<&'static str>) {
        match self.store {
            _ if self.class != CRITICAL => ("NotRequired", None),
            "Mail" => ("RiskAccepted", Some("No")),
            "Epoch" | "OwnerId" | "Version" => ("RiskAccepted", Some("Declared")),
            // A store in memory issues no epochs, so only its proof is missing. keys.rs continues on real servers.
            "Postgres" | "MySQL" if self.needs_database_epochs() => ("Unproven", Some("No")),
            _ => ("Enforced", Some("Yes")),
        }
    }
}

fn with_placeholders_filled(mut fields: Value) -> Value {
    for (name, value) in fields["riskAcceptance"].as_object_mut().unwrap() {
        if value.as_str().is_some_and(|text| text.starts_with("TODO")) {
            *value = json!(if name == "expires" {
                "2100-01-01T00:00:00Z"
            } else {
                "written by the team"
            });
        }
    }
    fields
}

/// The items of a list, by name.
fn by_name(items: &Value, pointer: &str) -> BTreeMap<String, Value> {
    let name = |item: &Value| item.pointer(pointer).unwrap().as_str().unwrap().to_owned();
    let items = items.as_array().unwrap().iter();
    items.map(|item| (name(item), item.clone())).collect()
}

/// Waits until the operator has evaluated every spec, and the audit agrees with it. Returns the locks.
async fn settled_locks(lab: &Lab, shell: &Shell<'_>) -> BTreeMap<String, Value> {
    let namespace = &lab.namespace;
    let run = |command: String| -> Value {
        serde_json::from_str(&shell.run_for_output(&command)).unwrap()
    };
    let list = |kind: &str| {
        by_name(
            &run(format!("kubectl get {kind} -n {namespace} -o json"))["items"],
            "/metadata/name",
        )
    };

    lab.until_shown("settled locks", async || {
        let (locks, boundaries) = (list("fl"), list("wb"));
        let audit = run(format!(
            "fencedlock audit --cluster -n {namespace} --fail-on never -o json"
        ));
        let audited = by_name(&audit["locks"], "/name");

        for (name, lock) in &locks {
            let status = &lock["status"];
            let is_current = status["observedGeneration"] == lock["metadata"]["generation"]
                && status["boundaries"][0]["observedGeneration"]
                    == boundaries[name]["metadata"]["generation"];
            let has_database_epochs =
                lock["spec"]["coordinator"]["external"]["epochs"] == "Database";
            let is_pending = status["reason"] == "ProofPending"
                || ["ProofPending", "Pending"]
                    .map(Value::from)
                    .contains(&status["problems"][0]["reason"]);
            let lacks_fix =
                status["reason"] == "CannotEnforce" && status["problems"][0]["fix"].is_null();
            let has_outdated_fix =
                !status["problems"][0]["fix"].is_null() && status["reason"] == "RiskAccepted";
            // Only the audit sees that this cluster has not enrolled the accounts.
            let agrees = audited[name]["verdict"] == status["verdict"]
                || audited[name]["reason"] == "GuardNotInForce";
            if !is_current
                || is_pending && !has_database_epochs
                || lacks_fix
                || has_outdated_fix
                || !agrees
            {
                return Err(format!("{name}: {status}\nthe audit: {}", audited[name]));
            }
        }
        Ok(locks)
    })
    .await
}

#[tokio::test]
async fn an_efficiency_only_lock_needs_only_its_system_and_gets_no_advice() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let spec = json!({"class": "EfficiencyOnly", "purpose": "p", "coordinator": {"external": {"system": "Redis"}}});
    lab.declare_spec("cache", spec).await;

    let lock = lab
        .until("cache", "a verdict", |status| status.verdict.is_some())
        .await;
    for condition in lock.status.unwrap().conditions {
        let advice = ["spec.", "Lease", "is registered"];
        assert!(
            !advice.iter().any(|word| condition.message.contains(word)),
            "{condition:?}"
        );
    }
}

#[tokio::test]
async fn kubectl_explain_marks_the_advanced_fields() {
    let lab = Lab::new().await;
    for (field, is_advanced) in [("contract", true), ("class", false)] {
        let text = lab
            .plane
            .kubectl(&["explain", &format!("fencedlock.spec.{field}")], "");
        assert_eq!(text.contains("Advanced."), is_advanced, "{text}");
    }
}

mod extended {
    use super::*;

    /// The stores are in memory, and pass every proof. The guides' tests set up the real ones.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_printed_fixes_lead_every_kind_of_lock_to_compliance() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let (shell, cells) = (Shell::new(lab), Cell::all());
        for cell in &cells {
            lab.declare_spec(&cell.name, cell.lock()).await;
            lab.declare_boundary(&cell.name, cell.boundary()).await;
            if ["Kubernetes", "ServiceAccount"].contains(&cell.store) {
                // The API server has a fence only once the lock has had an owner.
                fixture.create_account(&cell.name);
                fixture.pod_of(&cell.name, &cell.name).await;
                lab.lease(&cell.name)
                    .put(Some(&cell.name), Some(0), acquired_at(0))
                    .await;
            }
        }
        let backends = Arc::new(MemoryBackends::default());
        let _operator = lab.operator_with(&[&lab.namespace], backends).await;

        let mut locks = settled_locks(lab, &shell).await;
        for _ in 0..MAX_ROUNDS {
            for cell in &cells {
                let status = &locks[&cell.name]["status"];
                if status["verdict"] != cell.expected().0 {
                    cell.follow_advice(lab, status).await;
                }
            }
            locks = settled_locks(lab, &shell).await;
        }

        let table = shell.run(&format!("kubectl get fl -n {}", lab.namespace));
        for cell in &cells {
            let row = table
                .lines()
                .map(|line| line.split_whitespace().collect::<Vec<_>>())
                .find(|row| row[0] == cell.name)
                .unwrap();
            let (verdict, fenced) = cell.expected();
            assert_eq!(
                (row[2], fenced.map(|_| row[3])),
                (verdict, fenced),
                "{}",
                locks[&cell.name]
            );

            if verdict == "Unproven" {
                assert_eq!(locks[&cell.name]["status"]["reason"], "ProofPending");
            }

            // Only a comparison of epochs may ask for another coordinator.
            let is_unchanged = locks[&cell.name]["metadata"]["generation"] == 1;
            match cell.store {
                "Mail" | "OwnerId" | "Version" => assert!(is_unchanged, "{}", cell.name),
                "Epoch" if cell.class == CRITICAL => {
                    assert_eq!(
                        is_unchanged,
                        ["Lease", "Ordered"].contains(&cell.coordinator),
                        "{}",
                        cell.name
                    );
                }
                _ => {}
            }
        }

        // A store in memory gives the stronger contract, so only the audit of the manifests asks for this.
        let audit = format!(
            "kubectl get fl,wb -n {} -o yaml | fencedlock audit -",
            lab.namespace
        );
        shell.assert_fails(&audit, "set spec.contract to AfterAcceptance");
        for cell in cells.iter().filter(|cell| cell.store == "Conditional") {
            let patch = Patch::Merge(json!({"spec": {"contract": "AfterAcceptance"}}));
            lab.locks()
                .patch(&cell.name, &PatchParams::default(), &patch)
                .await
                .unwrap();
        }
        shell.run(&audit);

        let declared = locks["c-ordered-epoch"]["status"].to_string();
        assert!(
            declared.contains("has not tested") && !declared.contains("cannot refuse"),
            "{declared}"
        );
    }
}
