//! User-visible status: the examples' verdicts, conditions, Events, columns and kstatus. Nothing is written
//! without a change.

use std::{
    io::Write,
    process::{Command, Stdio},
    sync::Arc,
};

use fencedlock_core::api::{
    FencedLock, FencedLockStatus, OwnerGrant, Verdict,
    conditions::{boundary as on_boundary, find, lock as on},
};
use fencedlock_lab::{Lab, condition, has_condition, is_active, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_testkit::{TIMEOUT, eventually, tools::tool};
use k8s_openapi::{
    api::events::v1::Event,
    jiff::{SignedDuration, Timestamp},
};
use kube::{
    Api,
    api::{ListParams, Patch, PatchParams},
    runtime::wait::await_condition,
};
use serde_json::json;

/// One of three databases is unreachable at a takeover. The first columns show that the lock is blocked,
/// where, and since when.
#[tokio::test]
async fn blocked_lock_is_not_shown_as_healthy() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    let failing = backends.of(&lab.namespace, "db-2");
    let operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends))
        .await;
    for number in 0..3 {
        let spec = json!({
            "lockRef": {"name": "a"},
            "type": "Postgres",
            "mode": "Enforce",
            "postgres": {
                "connection": {"secretKeyRef": {"name": "s", "key": "url"}},
                "tables": [{"schema": "public", "name": format!("t{number}")}],
            },
        });
        lab.declare_boundary(&format!("db-{number}"), spec).await;
    }
    let spec = json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"lease": {"name": "a"}},
        "writeBoundaries": ["db-0", "db-1", "db-2"],
    });
    lab.declare_spec("a", spec).await;
    lab.lease("a")
        .put(Some("old"), Some(0), acquired_at(0))
        .await;
    let is_green = |s: &FencedLockStatus| {
        s.verdict == Some(Verdict::Enforced) && s.boundary_summary.as_deref() == Some("3/3")
    };
    lab.until("a", "a proof", |s| is_green(s) && is_active(s, 1, "old"))
        .await;
    // Waits for these cells, because the lock's problems follow those of its boundaries.
    let until_row = async |expected: &[&str]| {
        lab.until_shown("the row", async || {
            let table = lab
                .plane
                .kubectl(&["get", "fl", "a", "-n", &lab.namespace, "-o", "wide"], "");
            let cells = table.split_whitespace().collect::<Vec<_>>().join(" ");
            if expected.iter().all(|part| cells.contains(part)) {
                Ok(())
            } else {
                Err(table)
            }
        })
        .await
    };
    until_row(&["Enforced Yes 1 old Active ", " 3/3 "]).await;

    // The first successor gets no grant, and epoch 2 closes the other two fences on the former owner.
    failing.behave(Behaviour::Gone);
    for (turn, (behaviour, holder, epoch)) in (1..).zip([
        (Behaviour::Gone, "new", "2"),
        (Behaviour::Refuses, "newer", "3"),
    ]) {
        // Change the owner while minting is blocked. Otherwise the previous owner could get the epoch.
        lab.lease("a")
            .put(Some(holder), Some(turn), acquired_at(turn.into()))
            .await;
        lab.until("a", "the new holder", |s| {
            s.owner
                .as_ref()
                .is_some_and(|owner| owner.holder.as_deref() == Some(holder))
        })
        .await;
        failing.behave(behaviour);
        let is_blocked = |s: &FencedLockStatus| {
            let owner = s
                .owner
                .as_ref()
                .filter(|owner| owner.holder.as_deref() == Some(holder));
            s.epoch.is_some_and(|minted| minted.to_string() == epoch)
                && s.boundary_summary.as_deref() == Some("2/3")
                && owner.is_some_and(|owner| owner.grant == OwnerGrant::Blocked)
        };
        let stuck = lab.until("a", "a blocked grant", is_blocked).await;
        let verdict = format!("Unproven No {epoch} ");
        until_row(&[&verdict, &format!(" {holder} Blocked "), " 2/3 ", " db-2 "]).await;
        let compliant = condition(&stuck, on::COMPLIANT);
        assert_eq!(
            (compliant.status.as_str(), compliant.reason.as_str()),
            ("False", "NotActivated")
        );
        let since = stuck.status.unwrap().owner.unwrap().since.0.to_string();
        assert!(
            compliant.message.contains("\"db-2\"") && compliant.message.contains(&since),
            "{}",
            compliant.message
        );
        let (_, metrics) = crate::serving::get(&operator, "/metrics").await;
        assert!(
            metrics
                .contains("fencedlock_owners{class=\"CorrectnessCritical\",grant=\"Blocked\"} 1"),
            "{metrics}"
        );
    }
    failing.behave(Behaviour::Honest);
    lab.until("a", "recovery", |s| is_green(s) && is_active(s, 3, "newer"))
        .await;
}

/// A risk acceptance expires without any object changing. A warning precedes the new verdict.
#[tokio::test]
async fn an_acceptance_expires_by_itself() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    let within = |time: SignedDuration| {
        Timestamp::from_second((Timestamp::now() + time).as_second())
            .unwrap()
            .to_string()
    };
    lab.declare_boundary(
        "mail",
        json!({
            "lockRef": {"name": "a"},
            "type": "External",
            "external": {"receiver": "smtp.example"},
            "riskAcceptance": {
                "covers": ["CannotEnforce"],
                "acceptedBy": "mail-oncall",
                "reason": "r",
                "compensation": "c",
                "expires": within(SignedDuration::from_hours(24)),
            },
        }),
    )
    .await;
    lab.declare_spec(
        "a",
        json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["mail"],
        }),
    )
    .await;
    let accepted = lab
        .until("a", "RiskAccepted", |s| {
            s.verdict == Some(Verdict::RiskAccepted)
        })
        .await;
    assert_eq!(condition(&accepted, on::COMPLIANT).status, "True");
    assert_eq!(
        condition(&accepted, on::BOUNDARY_ENFORCED).status,
        "False",
        "accepted is not enforced"
    );
    let has_acceptance_reason = |reason: &'static str| {
        move |b: Option<&fencedlock_core::api::WriteBoundary>| {
            let condition = b
                .and_then(|b| b.status.as_ref())
                .and_then(|s| find(&s.conditions, on_boundary::ACCEPTANCE_LASTS));
            condition.is_some_and(|c| {
                c.reason == reason
                    && c.status
                        == if reason == "RiskAccepted" {
                            "True"
                        } else {
                            "False"
                        }
            })
        }
    };
    lab.until_boundary(
        "mail",
        "the warning",
        has_acceptance_reason("RiskAcceptanceExpiresSoon"),
    )
    .await;
    assert!(
        lab.until_event("RiskAcceptanceExpiresSoon", "mail")
            .await
            .contains("mail-oncall")
    );
    let (_, metrics) = crate::serving::get(&operator, "/metrics").await;
    assert!(
        metrics.contains("fencedlock_risk_acceptances{type=\"External\",term=\"EndsSoon\"} 1"),
        "{metrics}"
    );
    // An expiry thousands of years away must not break the timer.
    lab.declare_boundary(
        "fax",
        json!({
            "lockRef": {"name": "b"},
            "type": "External",
            "external": {"receiver": "fax.example"},
            "riskAcceptance": {
                "covers": ["CannotEnforce"],
                "acceptedBy": "fax-oncall",
                "reason": "r",
                "compensation": "c",
                "expires": "9998-12-30T00:00:00Z",
            },
        }),
    )
    .await;
    lab.declare_spec(
        "b",
        json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "b"}},
            "writeBoundaries": ["fax"],
        }),
    )
    .await;
    lab.until("b", "RiskAccepted", |s| {
        s.verdict == Some(Verdict::RiskAccepted)
    })
    .await;
    lab.until_boundary(
        "fax",
        "a valid acceptance",
        has_acceptance_reason("RiskAccepted"),
    )
    .await;
    let soon =
        json!({"spec": {"riskAcceptance": {"expires": within(SignedDuration::from_secs(3))}}});
    lab.boundaries()
        .patch("mail", &PatchParams::default(), &Patch::Merge(soon))
        .await
        .unwrap();
    let expired = lab
        .until("a", "the expiry", |s| {
            s.reason.as_deref() == Some("RiskAcceptanceExpired")
        })
        .await;
    assert_eq!(condition(&expired, on::COMPLIANT).status, "False");
    let is_expired = |b: Option<&fencedlock_core::api::WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .is_some_and(|s| s.reason.as_deref() == Some("RiskAcceptanceExpired"))
    };
    lab.until_boundary("mail", "the expiry", is_expired).await;
    lab.until_boundary(
        "mail",
        "the expiry",
        has_acceptance_reason("RiskAcceptanceExpired"),
    )
    .await;
}

/// Each verdict change, ownership change and class downgrade emits one Event.
#[tokio::test]
async fn changes_emit_events() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    lab.until("a", "a verdict", |s| s.verdict.is_some()).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.locks()
        .patch(
            "a",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"class": "EfficiencyOnly"}})),
        )
        .await
        .unwrap();
    lab.until("a", "NotRequired", |s| {
        s.verdict == Some(Verdict::NotRequired)
    })
    .await;
    let events = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
    let about = ListParams::default().fields("regarding.name=a,regarding.kind=FencedLock");
    let expected = [
        "ClassDowngraded",
        "EpochActivated",
        "OwnershipChanged",
        "VerdictChanged",
        "VerdictChanged",
    ];
    // Events are written in the background.
    let list = eventually("the Events", async || {
        let list = events.list(&about).await.unwrap().items;
        if list.len() >= expected.len() {
            Ok(list)
        } else {
            Err(list)
        }
    })
    .await;
    let mut reasons: Vec<_> = list.iter().map(|e| e.reason.clone().unwrap()).collect();
    reasons.sort();
    assert_eq!(reasons, expected);
    let downgrade = list
        .iter()
        .find(|e| e.reason.as_deref() == Some("ClassDowngraded"))
        .unwrap();
    assert_eq!(downgrade.type_.as_deref(), Some("Warning"));
}

fn kstatus(object: &FencedLock) -> serde_json::Value {
    let mut object = serde_json::to_value(object).unwrap();
    object["apiVersion"] = json!("fencedlock.dev/v1alpha1");
    object["kind"] = json!("FencedLock");
    let mut child = Command::new(tool("kstatus"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(object.to_string().as_bytes())
        .unwrap();
    let output = child.wait_with_output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

mod extended {
    use super::*;

    /// The examples get their documented verdicts, and the offline audit agrees.
    #[tokio::test]
    async fn the_examples_have_the_verdicts_that_the_audit_predicts() {
        let lab = Lab::new().await;
        let _operator = lab.operator().await;
        let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/examples");
        lab.plane
            .kubectl(&["apply", "-n", &lab.namespace, "-f", examples], "");
        let audit = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["audit", examples, "--output", "json"])
            .output()
            .unwrap();
        assert_eq!(
            audit.status.code(),
            Some(1),
            "the examples hold findings on purpose"
        );
        let audit: serde_json::Value = serde_json::from_slice(&audit.stdout).unwrap();
        let audited = audit["locks"].as_array().unwrap();
        // Five examples are in subdirectories: they need admission policies, a ledger or an application.
        let applied: Vec<_> = audited
            .iter()
            .filter(|lock| {
                let name = lock["name"].as_str().unwrap();
                !["web-controller", "order-controller", "payments", "billing"].contains(&name)
            })
            .collect();
        assert_eq!((audited.len(), applied.len()), (11, 6));
        for lock in applied {
            let name = lock["name"].as_str().unwrap();
            // An offline audit cannot detect that the database's Secret is missing.
            let reason = if name == "ledger-import" {
                json!("Inconclusive")
            } else {
                lock["reason"].clone()
            };
            let status = lab
                .until(name, "its reason", |s| json!(s.reason) == reason)
                .await
                .status
                .unwrap();
            assert_eq!(json!(status.verdict), lock["verdict"], "{name}");
        }
        let table = lab
            .plane
            .kubectl(&["get", "fencedlocks", "-n", &lab.namespace], "");
        let header: Vec<_> = table.lines().next().unwrap().split_whitespace().collect();
        assert_eq!(
            header,
            [
                "NAME", "CLASS", "VERDICT", "FENCED", "EPOCH", "REASON", "AGE"
            ]
        );
        assert!(table.lines().all(|line| line.len() <= 120), "{table}");
        assert_register_agrees_with_kubectl(&lab);

        let report = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["status", "card-charges", "--namespace", &lab.namespace])
            .env("KUBECONFIG", &lab.plane.kubeconfig)
            .output()
            .unwrap();
        let report = String::from_utf8(report.stdout).unwrap();
        for expected in [
            "card-charges",
            "RiskAccepted",
            "payments-oncall",
            "card-provider",
            "VerdictChanged",
            "Since:",
            "Compensation:",
        ] {
            assert!(
                report.contains(expected),
                "{expected:?} is missing in\n{report}"
            );
        }
    }

    /// Each lock has the verdict, the REASON and the time of its status in the audit's register.
    fn assert_register_agrees_with_kubectl(lab: &Lab) {
        let register = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([
                "audit",
                "--cluster",
                "-o",
                "markdown",
                "--namespace",
                &lab.namespace,
            ])
            .env("KUBECONFIG", &lab.plane.kubeconfig)
            .output()
            .unwrap();
        let register = String::from_utf8(register.stdout).unwrap();

        let cells = "jsonpath={range .items[*]}{.metadata.name}=| {.status.verdict} | \
                     {.status.problems[0].reason} | {.status.verdictSince} |{'\\n'}{end}";
        let statuses = lab
            .plane
            .kubectl(&["get", "fl", "-n", &lab.namespace, "-o", cells], "");
        assert!(statuses.contains("Z |"), "{statuses}");

        for (name, cells) in statuses.lines().map(|line| line.split_once('=').unwrap()) {
            let start = format!("| {} | {name} |", lab.namespace);
            assert!(
                register
                    .lines()
                    .any(|row| row.starts_with(&start) && row.contains(cells)),
                "{name} {cells} is missing in\n{register}"
            );
        }
    }

    /// Evaluates readiness with kstatus, as Helm 4 and Flux do. They wait if no operator runs. A finding blocks
    /// only with `rollout: Block`, which fails after 60 s.
    #[tokio::test]
    async fn a_finding_blocks_a_rollout_only_when_it_is_asked_to() {
        let lab = Lab::new().await;
        lab.declare("report", "CorrectnessCritical").await;
        let unreconciled = lab.locks().get("report").await.unwrap();
        assert_eq!(
            kstatus(&unreconciled)["status"],
            "InProgress",
            "no operator has reconciled it: {:?}",
            unreconciled.status
        );
        let _operator = lab.operator().await;
        let reported = lab
            .until("report", "Unenforced", |s| {
                s.verdict == Some(Verdict::Unenforced)
            })
            .await;
        assert_eq!(
            kstatus(&reported)["status"],
            "Current",
            "a finding never blocks"
        );

        let block = json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "b"}},
            "rollout": "Block",
        });
        lab.declare_spec("block", block).await;
        let waiting = lab
            .until("block", "Stalled=False", |s| {
                has_condition(s, on::STALLED, "False", "Waiting")
            })
            .await;
        assert_eq!(kstatus(&waiting)["status"], "InProgress");
        let stalled = |lock: Option<&FencedLock>| {
            lock.and_then(|l| l.status.as_ref())
                .is_some_and(|s| has_condition(s, on::STALLED, "True", "NoBoundaryRegistered"))
        };
        let failed =
            tokio::time::timeout(TIMEOUT * 2, await_condition(lab.locks(), "block", stalled))
                .await
                .expect("the lock becomes Stalled")
                .unwrap()
                .unwrap();
        assert_eq!(kstatus(&failed)["status"], "Failed");
        let held = condition(&failed, on::STALLED)
            .last_transition_time
            .0
            .duration_since(condition(&waiting, on::STALLED).last_transition_time.0);
        assert!(held.as_secs() >= 60, "{held}");
    }
}
