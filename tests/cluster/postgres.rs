//! End-to-end tests with PostgreSQL: a lock is `Enforced` only while former owners are proven to be refused.
//! The operator has the chart's permissions and the team's RoleBinding for its Secret.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{
    BoundaryVerdict, GuardMode, Verdict, WriteBoundary, WriteBoundaryStatus,
    conditions::{boundary as on_boundary, lock as on},
};
use fencedlock_lab::{
    Lab, RunningOperator, condition_of, is_active, lease::acquired_at, plane::ControlPlane,
};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_postgres::{BoundaryRef, Postgres};
use fencedlock_store::{ConnectionSource, ExamineRequest};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Db, connect, sqlstate, text},
};
use fencedlock_testkit::eventually;
use k8s_openapi::{api::core::v1::Secret, jiff::Timestamp};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

async fn until_verdict(lab: &Lab, verdict: BoundaryVerdict, reason: &str) -> WriteBoundaryStatus {
    let predicate = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .is_some_and(|s| s.verdict == Some(verdict) && s.reason.as_deref() == Some(reason))
    };
    lab.until_boundary("db", &format!("{verdict:?} {reason}"), predicate)
        .await
        .status
        .unwrap()
}

pub fn boundary(db: &Db, mode: &str) -> Value {
    let mut postgres = db.spec();
    postgres["connection"]["secretKeyRef"]["name"] = "db".into();
    json!({
        "lockRef": {"name": "a"},
        "type": "Postgres",
        "mode": mode,
        "proof": {"interval": "10s", "maxAge": "30s"},
        "postgres": postgres,
    })
}

pub fn critical_lock() -> Value {
    json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"lease": {"name": "a"}},
        "writeBoundaries": ["db"],
    })
}

/// Declares a lock with a database boundary in this mode, and starts the operator.
pub async fn guarded(lab: &Lab, db: &Db, mode: &str) -> RunningOperator {
    lab.share_secret(db).await;
    let operator = lab.operator_with_defaults().await;
    lab.declare_boundary("db", boundary(db, mode)).await;
    lab.declare_spec("a", critical_lock()).await;
    operator
}

/// A lock with an enforcing boundary on a database, held by `x` with epoch 1.
pub async fn enforced(lab: &Lab, db: &Db) -> RunningOperator {
    let operator = guarded(lab, db, "Enforce").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    operator
}

/// The database refuses a former owner that never checks its lock again.
#[tokio::test]
async fn a_lock_is_enforced_because_former_owners_were_seen_to_be_refused() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    // The first proof may be complete before there is an owner.
    let is_activated = |b: Option<&WriteBoundary>| {
        let status = b
            .and_then(|b| b.status.as_ref())
            .filter(|s| s.verdict == Some(BoundaryVerdict::Proven));
        status.is_some_and(|s| {
            s.conditions
                .iter()
                .any(|c| c.type_ == on_boundary::ACTIVATED && c.status == "True")
        })
    };
    let status = lab
        .until_boundary("db", "Proven and Activated", is_activated)
        .await
        .status
        .unwrap();
    let proof = status.proof.clone().unwrap();
    assert_eq!(proof.probes.len(), 15);
    assert!(
        proof.server.starts_with("system ") && proof.guard.starts_with("sha256:"),
        "{proof:?}"
    );
    for kind in [
        on_boundary::READY,
        on_boundary::GUARD_INSTALLED,
        on_boundary::ACTIVATED,
        on_boundary::PROVEN,
        on_boundary::BYPASS_FREE,
        on_boundary::FENCE_DURABLE,
    ] {
        assert!(
            status
                .conditions
                .iter()
                .any(|c| c.type_ == kind && c.status == "True"),
            "{kind}: {:#?}",
            status.conditions
        );
    }
    assert!(
        serde_json::to_vec(&status).unwrap().len() < 8_192,
        "a status stays small"
    );
    let owner = db.session_with_claim(&lab.claim(1, "x")).await;
    assert_eq!(sqlstate(&owner, "update t set v = 'x'").await, "ok");

    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    let lock = lab.until_active("a", 2, "y").await;
    assert_eq!(
        lock.status.unwrap().verdict,
        Some(Verdict::Enforced),
        "a takeover does not change the verdict"
    );
    assert_eq!(sqlstate(&owner, "update t set v = 'late'").await, "FL002");
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "y")).await,
            "update t set v = 'y'"
        )
        .await,
        "ok"
    );
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "y"
    );
    let reported = lab.until_event("WritesRefused", "db").await;
    assert!(reported.starts_with("1 write was refused"), "{reported}");
    let (_, metrics) = crate::serving::get(&operator, "/metrics").await;
    assert!(
        metrics.contains("fencedlock_rejected_writes_total{type=\"Postgres\"} 1\n"),
        "{metrics}"
    );
    assert!(
        metrics.contains(
            "fencedlock_probes_total{type=\"Postgres\",probe=\"RaceRefused\",outcome=\"Passed\"}"
        ),
        "{metrics}"
    );
}

/// The status keeps history after Events expire. A write refused while no operator runs is counted exactly
/// once by the next one.
#[tokio::test]
async fn status_records_owners_and_refused_writes() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    let late = db.session_with_claim(&lab.claim(1, "x")).await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    let status = |b: Option<&WriteBoundary>| b.and_then(|b| b.status.clone()).unwrap_or_default();
    let is_followed = move |b: Option<&WriteBoundary>| {
        let status = status(b);
        status.guard_counter == Some(0) && status.fence.is_some_and(|fence| fence.epoch.get() == 2)
    };
    let followed = lab
        .until_boundary("db", "the second owner's fence", is_followed)
        .await
        .status
        .unwrap();
    assert_eq!(followed.refused, None);
    operator.stop().await;
    assert_eq!(sqlstate(&late, "update t set v = 'late'").await, "FL002");

    let _next = lab.operator_with_defaults().await;
    let found = lab
        .until_boundary(
            "db",
            "the refused write",
            move |b: Option<&WriteBoundary>| status(b).refused.is_some(),
        )
        .await;
    let refused = found.status.unwrap().refused.unwrap();
    assert_eq!((refused.epoch.get(), refused.count), (2, 1));
    assert!(
        refused
            .last
            .as_ref()
            .is_some_and(|last| last.contains(&db.writer)),
        "{refused:?}"
    );

    lab.lease("a").release().await;
    let terms = lab
        .until("a", "released", |s| s.grant.is_none())
        .await
        .status
        .unwrap()
        .terms;
    let reported: Vec<_> = terms
        .iter()
        .map(|term| (term.epoch.get(), term.owner.as_deref(), term.refused))
        .collect();
    assert_eq!(reported, [(2, Some("y"), None), (1, Some("x"), Some(1))]);
    for term in &terms {
        let active = term.active.as_ref().unwrap();
        let ended = term.ended.as_ref().unwrap();
        assert!(term.began <= *active && active <= ended, "{term:?}");
    }
    assert!(
        terms[1].ended.as_ref().unwrap() <= &terms[0].began,
        "{terms:?}"
    );
}

/// Mode Observe, the default, refuses nothing and delays no grant. The status lists the writers that Enforce
/// would refuse.
#[tokio::test]
async fn observing_comes_first_and_enforcing_is_one_edit() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = guarded(&lab, &db, "Observe").await;
    lab.patch_boundary("db", json!({"mode": null})).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    until_verdict(&lab, BoundaryVerdict::Unproven, "Observing").await;
    lab.until("a", "the default mode", |status| {
        let entry = status
            .boundaries
            .first()
            .filter(|entry| entry.observed_generation == Some(2));
        entry.is_some_and(|entry| entry.mode == Some(fencedlock_core::api::GuardMode::Observe))
    })
    .await;
    lab.until_shown("the table to show the default mode", async || {
        let row = lab.plane.kubectl(
            &["get", "wb", "db", "--no-headers", "-n", &lab.namespace],
            "",
        );
        row.split_whitespace().nth(3) == Some("Observe")
    })
    .await;
    let fence = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .and_then(|s| s.fence.as_ref())
            .is_some_and(|f| f.epoch.get() == 1)
    };
    lab.until_boundary("db", "its fence", fence).await;
    let etl = connect(&db.url(&db.writer)).await;
    assert_eq!(sqlstate(&etl, "update t set v = v").await, "ok");
    let observations = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .and_then(|s| s.observed.as_ref())
            .is_some_and(|o| o.would_refuse == Some(1))
    };
    let observed = lab
        .until_boundary("db", "the observed write", observations)
        .await
        .status
        .unwrap()
        .observed
        .unwrap();
    assert_eq!(
        observed.last.unwrap(),
        format!("role {}, no claim", db.writer)
    );
    lab.boundaries()
        .patch(
            "db",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": {"mode": "Enforce"}})),
        )
        .await
        .unwrap();
    let status = until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
    assert_eq!(status.observed, None);
    assert_eq!(sqlstate(&etl, "update t set v = v").await, "FL001");
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
}

/// A bypass makes the boundary and its lock `Violated` within one interval, and both name it. They recover
/// once it is removed.
#[tokio::test]
async fn bypass_and_its_removal_are_detected() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    db.admin
        .batch_execute(&format!("grant trigger on t to {}", db.writer))
        .await
        .unwrap();
    let status = until_verdict(&lab, BoundaryVerdict::Violated, "BypassFound").await;
    let free = status
        .conditions
        .iter()
        .find(|c| c.type_ == on_boundary::BYPASS_FREE)
        .unwrap();
    assert!(
        free.status == "False"
            && free
                .message
                .contains(&format!("{:?} has TRIGGER on public.t", db.writer)),
        "{}",
        free.message
    );
    assert_eq!(status.proof, None, "a bypass voids the proof");
    let lock = lab
        .until("a", "Violated", |s| s.verdict == Some(Verdict::Violated))
        .await
        .status
        .unwrap();
    assert!(
        condition_of(&lock, on::COMPLIANT)
            .message
            .contains("\"db\"")
    );
    let reported = lab.until_event("BypassFound", "db").await;
    assert!(reported.contains("has TRIGGER"), "{reported}");
    db.admin
        .batch_execute(&format!("revoke trigger on t from {}", db.writer))
        .await
        .unwrap();
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;

    let trigger = text(
        &db.admin,
        "select tgname from pg_trigger where tgrelid = 't'::regclass",
    )
    .await;
    db.admin
        .batch_execute(&format!("drop trigger \"{trigger}\" on t"))
        .await
        .unwrap();
    let status = until_verdict(&lab, BoundaryVerdict::Violated, "GuardAltered").await;
    let installed = status
        .conditions
        .iter()
        .find(|c| c.type_ == on_boundary::GUARD_INSTALLED)
        .unwrap();
    assert!(
        installed.status == "False"
            && installed
                .message
                .contains("the trigger on public.t is missing"),
        "{}",
        installed.message
    );
    // The lock may not have been reevaluated yet: only the boundary shows that the guard is back.
    until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    assert_eq!(
        sqlstate(&connect(&db.url(&db.writer)).await, "update t set v = v").await,
        "FL001",
        "the guard was reinstalled"
    );
}

/// With two active replicas, an older proof must not overwrite the other replica's finding.
#[tokio::test]
async fn replica_does_not_overwrite_a_newer_finding() {
    let lab = Lab::new().await;
    let backends = MemoryBackends::default();
    lab.declare_boundary("db", memory_boundary("a")).await;
    lab.declare_spec("a", critical_lock()).await;
    let _operator = lab
        .operator_with(&[&lab.namespace], Arc::new(backends.clone()))
        .await;
    until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
    // Another replica records a finding, minutes before this one's next proof.
    let bypass = fencedlock_memory::Bypass {
        by_writer: true,
        text: "writer role \"app\" owns table t".into(),
    };
    backends.of(&lab.namespace, "db").bypass(vec![bypass]);
    let mut old = lab.boundaries().get("db").await.unwrap();
    old.status.as_mut().unwrap().proof = None;
    old.status.as_mut().unwrap().verdict = Some(BoundaryVerdict::Violated);
    old.status.as_mut().unwrap().reason = Some("BypassFound".into());
    lab.boundaries()
        .replace_status("db", &PostParams::default(), &old)
        .await
        .unwrap();
    let examined = backends.of(&lab.namespace, "db");
    eventually("a second examination", async || {
        examined.examinations() >= 2
    })
    .await;
    // The verdict does not change, so only the condition shows that this replica wrote its result.
    let reports_bypass = |status: &WriteBoundaryStatus| {
        status.conditions.iter().any(|c| {
            c.type_ == on_boundary::BYPASS_FREE
                && c.status == "False"
                && c.message.contains("owns table t")
        })
    };
    let wrote = |boundary: Option<&WriteBoundary>| {
        boundary
            .and_then(|b| b.status.as_ref())
            .is_some_and(reports_bypass)
    };
    let status = lab
        .until_boundary("db", "BypassFree=False by this replica", wrote)
        .await
        .status
        .unwrap();
    assert_eq!(
        (status.verdict, status.reason.as_deref()),
        (Some(BoundaryVerdict::Violated), Some("BypassFound"))
    );
}

/// The fence is above the grant, after a manual change or a Kubernetes restore. The verdict is updated, and
/// the current owner gets an epoch above the fence.
#[tokio::test(flavor = "multi_thread")]
async fn fence_above_the_grant_updates_the_verdict_and_epoch() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let base = guard_prefix(&db).await;
    db.admin
        .batch_execute(&format!(
            "select fencedlock.\"{base}_activate\"(45, 'ghost')"
        ))
        .await
        .unwrap();
    lab.until_active("a", 46, "x").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(46, "x")).await,
            "update t set v = v"
        )
        .await,
        "ok"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(45, "ghost")).await,
            "update t set v = v"
        )
        .await,
        "FL002"
    );
    db.drop_guards().await;
    let status = until_verdict(&lab, BoundaryVerdict::Unproven, "Inconclusive").await;
    assert!(
        status
            .conditions
            .iter()
            .any(|c| c.message.contains("is missing from this database"))
    );

    let (code, output) = crate::recover::recover(&lab, &["--yes"]);
    assert_eq!(code, 0, "{output}");
    until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
}

/// The name prefix of the database's only guard.
async fn guard_prefix(db: &Db) -> String {
    text(
        &db.admin,
        "select replace(tgname, 'fencedlock_', '') from pg_trigger where tgrelid = 't'::regclass",
    )
    .await
}

/// Resets the fence of the database's only guard to an earlier epoch and claim, as a restore would.
pub async fn roll_back_fence(db: &Db, epoch: u64, claim: &str) {
    let base = guard_prefix(db).await;
    let sql = format!(
        "update fencedlock.\"{base}_fence\" set epoch = {epoch}, claim = '{claim}'; \
         select setval('fencedlock.\"{base}_epoch\"', {epoch}), setval('fencedlock.\"{base}_claim\"', \
         hashtextextended('{claim}', 0))"
    );
    db.admin.batch_execute(&sql).await.unwrap();
    assert_eq!(
        sqlstate(&db.session_with_claim(claim).await, "update t set v = v").await,
        "ok",
        "the restore readmits the former owner"
    );
}

/// After a database restore to before the last activation, the operator raises the fence and reports it. This
/// also applies to a lock without an owner, which is not `Enforced` until the backup's owner is locked out.
#[tokio::test]
async fn a_fence_that_went_back_is_raised_again() {
    for is_owned in [true, false] {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        for (epoch, holder) in [(2, "y"), (3, "z")] {
            lab.lease("a")
                .put(Some(holder), Some(epoch), acquired_at(i64::from(epoch)))
                .await;
            lab.until_active("a", u64::try_from(epoch).unwrap(), holder)
                .await;
        }
        if !is_owned {
            lab.lease("a").release().await;
            lab.until("a", "released", |s| s.grant.is_none()).await;
        }
        roll_back_fence(&db, 1, &lab.claim(1, "x")).await;
        let reported = lab.until_event("FenceRolledBack", "db").await;
        let then = if is_owned {
            "The operator raises it again"
        } else {
            "raises it again without a holder"
        };
        assert!(
            reported.contains("epoch 3")
                && reported.contains("epoch 1")
                && reported.ends_with(then),
            "{reported}"
        );
        let owner = if is_owned { "z" } else { "" };
        let is_raised = move |b: Option<&WriteBoundary>| {
            let is_at = |f: &fencedlock_core::api::Fence| f.epoch.get() == 3 && f.holder == owner;
            b.and_then(|b| b.status.as_ref()).is_some_and(|s| {
                s.verdict == Some(BoundaryVerdict::Proven) && s.fence.as_ref().is_some_and(is_at)
            })
        };
        lab.until_boundary("db", "the fence at 3", is_raised).await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&lab.claim(1, "x")).await,
                "update t set v = v"
            )
            .await,
            "FL002"
        );
        let last = sqlstate(
            &db.session_with_claim(&lab.claim(3, "z")).await,
            "update t set v = v",
        )
        .await;
        assert_eq!(last, if is_owned { "ok" } else { "FL002" });
        lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
            .await;
        // The next owner starts above the fence.
        lab.lease("a").put(Some("w"), Some(9), acquired_at(9)).await;
        lab.until_active("a", 4, "w").await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&lab.claim(4, "w")).await,
                "update t set v = v"
            )
            .await,
            "ok"
        );
    }
}

/// After a cluster restore, the installed guard reflects a later declaration that the API server no longer
/// has, so the current one is installed. A lagging replica makes the same check and reverts nothing.
#[tokio::test]
async fn a_declaration_that_a_restore_took_back_counts_again() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let base = guard_prefix(&db).await;
    db.admin
        .batch_execute(&format!(
            "update fencedlock.\"{base}_fence\" set generation = 99"
        ))
        .await
        .unwrap();
    // Changing the declaration triggers a proof.
    lab.patience("3s").await;
    let is_proven = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()).is_some_and(|s| {
            s.observed_generation == Some(2) && s.verdict == Some(BoundaryVerdict::Proven)
        })
    };
    lab.until_boundary("db", "the new declaration to be proven", is_proven)
        .await;
    assert_eq!(
        text(
            &db.admin,
            &format!("select generation::text from fencedlock.\"{base}_fence\"")
        )
        .await,
        "2"
    );

    let found = lab.boundaries().get("db").await.unwrap();
    let access = ConnectionSource::of_boundary(&lab.admin, &found).unwrap();
    let uid = found.uid().unwrap();
    let boundary_ref = BoundaryRef {
        namespace: &lab.namespace,
        boundary: "db",
        lock: "a",
        uid: &uid,
        generation: 1,
    };
    let late = Postgres::new(
        access,
        boundary_ref,
        found.spec.postgres.unwrap(),
        GuardMode::Enforce,
        Arc::default(),
    );
    let refused = late
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains("generation 2") && refused.contains("generation 1"),
        "{refused}"
    );
}

/// A former owner's open transaction is reported, and keeps the next grant `Pending` until the `patience`
/// timeout terminates it.
#[tokio::test]
async fn an_old_owners_transaction_is_named_and_ended() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    lab.patience("1h").await;
    let old = db.session_with_claim(&lab.claim(1, "x")).await;
    old.batch_execute("begin; update t set v = 'stale'")
        .await
        .unwrap();
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    let blocked = lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "ActivationFailed")
        .await;
    assert!(
        blocked
            .message
            .contains("blocked by the open transaction of role"),
        "{}",
        blocked.message
    );
    lab.patience("1s").await;
    lab.until_active("a", 2, "y").await;
    assert!(old.batch_execute("commit").await.is_err());
    assert_eq!(
        text(&db.admin, "select count(*) from t where v = 'stale'").await,
        "0"
    );
}

/// The application's own statement is proven verbatim, under `AfterAcceptance` and with each limit accepted.
#[tokio::test]
async fn a_conditional_update_is_proven_and_its_limits_are_accepted() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "drop table t; create table report (id text primary key, payload text, \
             last_fence bigint not null default 0);
             insert into report (id) values ('canary'); alter table report owner to {};
             grant select, update (payload, last_fence) on report to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_defaults().await;
    let mut declared = boundary(&db, "Enforce");
    declared.as_object_mut().unwrap().remove("mode");
    declared["writesPerEpoch"] = "Once".into();
    declared["postgres"]
        .as_object_mut()
        .unwrap()
        .remove("connection");
    declared["connection"] =
        json!({"secretName": "db", "urlKey": "url", "tls": {"mode": "Require"}});
    declared["postgres"]["tables"][0]["name"] = "report".into();
    let statement = |compares: &str| {
        json!({
            "statement": format!("UPDATE report SET payload = $2, \
                last_fence = $3 WHERE id = $1 AND {compares} RETURNING id"),
            "parameters": {"key": 1, "payload": 2, "epoch": 3},
            "fenceColumn": "last_fence",
            "canaryKey": "canary",
        })
    };
    declared["postgres"]["conditionalUpdate"] = statement("last_fence < $3");
    lab.declare_boundary("db", declared).await;
    // Under AfterActivation the new owner does not start: there is nothing to activate.
    lab.declare_spec("a", critical_lock()).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let names_contract = |status: &fencedlock_core::api::FencedLockStatus| {
        status.conditions.iter().any(|c| {
            c.type_ == on::EPOCH_ACTIVE
                && c.status == "False"
                && c.message.contains("set spec.contract")
        })
    };
    lab.until("a", "the unsatisfiable contract", names_contract)
        .await;
    let contract = Patch::Merge(json!({"spec": {"contract": "AfterAcceptance"}}));
    lab.locks()
        .patch("a", &PatchParams::default(), &contract)
        .await
        .unwrap();
    lab.until_active("a", 1, "x").await;
    let status = until_verdict(&lab, BoundaryVerdict::Unproven, "LimitNotAccepted").await;
    let proven = condition_of_boundary(&status, on_boundary::PROVEN);
    for limit in [
        "EpochNotBounded",
        "EpochNotBoundToHolder",
        "NobodyNotRefused",
    ] {
        assert!(
            proven.message.contains(limit)
                && status.limits.iter().any(|l| l.name.to_string() == limit),
            "{limit}: {proven:?}"
        );
    }
    let edit = async |spec: Value| {
        lab.boundaries()
            .patch(
                "db",
                &PatchParams::default(),
                &Patch::Merge(json!({"spec": spec})),
            )
            .await
            .unwrap()
    };
    let accepted = json!({
        "covers": ["EpochNotBounded", "EpochNotBoundToHolder", "NobodyNotRefused"],
        "acceptedBy": "data-platform",
        "reason": "one writer",
        "expires": Timestamp::now() + Duration::from_hours(24),
    });
    edit(json!({"riskAcceptance": accepted})).await;
    let status = until_verdict(&lab, BoundaryVerdict::RiskAccepted, "RiskAccepted").await;
    assert!(
        serde_json::to_vec(&status).unwrap().len() < 8_192,
        "a status stays small"
    );
    let activated = condition_of_boundary(&status, on_boundary::ACTIVATED);
    assert_eq!(
        (activated.status.as_str(), activated.reason.as_str()),
        ("True", "NotRequired")
    );
    lab.until("a", "RiskAccepted", |s| {
        s.verdict == Some(Verdict::RiskAccepted)
    })
    .await;

    // Without the epoch comparison, the boundary is violated within one interval, and the defect is named.
    edit(json!({"postgres": {"conditionalUpdate": statement("true")}})).await;
    let status = until_verdict(&lab, BoundaryVerdict::Violated, "ProbeFailed").await;
    let proven = condition_of_boundary(&status, on_boundary::PROVEN);
    assert!(proven.message.contains("UnconditionalUpdate"), "{proven:?}");
    lab.until("a", "Violated", |s| s.verdict == Some(Verdict::Violated))
        .await;
    // A statement that cannot run is inconclusive, never proven, and the error names the field.
    edit(json!({"postgres": {"conditionalUpdate": statement("no such column")}})).await;
    let status = until_verdict(&lab, BoundaryVerdict::Unproven, "Inconclusive").await;
    let proven = condition_of_boundary(&status, on_boundary::PROVEN);
    assert!(
        proven
            .message
            .contains("spec.postgres.conditionalUpdate.statement: does not parse"),
        "{proven:?}"
    );
}

fn condition_of_boundary<'a>(
    status: &'a WriteBoundaryStatus,
    kind: &str,
) -> &'a k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition {
    status
        .conditions
        .iter()
        .find(|c| c.type_ == kind)
        .unwrap_or_else(|| panic!("{kind}: {:?}", status.conditions))
}

/// Errors name the field without revealing the secret. The boundary is neither proven nor violated.
#[tokio::test]
async fn invalid_secret_is_reported_and_fixable_without_a_restart() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = lab.operator_with_defaults().await;
    lab.declare_boundary("db", boundary(&db, "Observe")).await;
    lab.declare_spec("a", critical_lock()).await;
    let until_message = async |expected: &str| {
        let has_message = |b: Option<&WriteBoundary>| {
            let status = b.and_then(|b| b.status.as_ref());
            status.is_some_and(|s| {
                s.conditions.iter().any(|c| {
                    c.type_ == on_boundary::GUARD_INSTALLED && c.message.contains(expected)
                })
            })
        };
        let status = lab
            .until_boundary("db", expected, has_message)
            .await
            .status
            .unwrap();
        assert_eq!(
            (status.verdict, status.proof.as_ref()),
            (Some(BoundaryVerdict::Unproven), None)
        );
        assert!(!serde_json::to_string(&status).unwrap().contains("hunter2"));
    };
    until_message("the operator may not get secrets \"db\"").await;
    lab.bind_secrets().await;
    until_message(": Secret \"db\" does not exist").await;
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    let put = async |data: Value| {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": data});
        secrets
            .patch(
                "db",
                &PatchParams::apply("test").force(),
                &Patch::Apply(secret),
            )
            .await
            .unwrap();
    };
    put(json!({"uri": "x"})).await;
    until_message("key \"url\" of Secret \"db\" does not exist").await;
    put(json!({"url": db.url(&db.operator).replace(&format!(":{}@", db.operator), ":hunter2@")}))
        .await;
    until_message("password authentication failed").await;
    put(json!({"url": db.url(&db.operator)})).await;
    until_verdict(&lab, BoundaryVerdict::Unproven, "Observing").await;
}

/// A restarted operator keeps its proofs and writes nothing. A finding remains until the next proof attempt.
#[tokio::test]
async fn a_restart_forgets_no_proof_and_writes_nothing() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    // Prevent proof renewal during the test.
    let rare = json!({"spec": {"proof": {"interval": "30m", "maxAge": "45m"}}});
    let rare = lab
        .boundaries()
        .patch("db", &PatchParams::default(), &Patch::Merge(rare))
        .await
        .unwrap()
        .metadata
        .generation;
    let is_proven = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()).is_some_and(|s| {
            s.observed_generation == rare && s.verdict == Some(BoundaryVerdict::Proven)
        })
    };
    lab.until_boundary("db", "a proof of the current generation", is_proven)
        .await;
    lab.until_idle(&operator, "a").await;
    operator.stop().await;
    let before = (
        lab.boundaries().get("db").await.unwrap(),
        lab.locks().get("a").await.unwrap(),
    );
    let again = lab.operator_with_defaults().await;
    let passed = |metrics: &str| {
        metrics.lines().any(|line| {
            line.starts_with("fencedlock_reconciles_total{kind=\"WriteBoundary\"}")
                && !line.ends_with(" 0")
        })
    };
    crate::serving::until(&again, "/metrics", |_, metrics| passed(metrics)).await;
    lab.until_idle(&again, "a").await;
    let after = (
        lab.boundaries().get("db").await.unwrap(),
        lab.locks().get("a").await.unwrap(),
    );
    assert_eq!(
        (before.0.resource_version(), before.1.resource_version()),
        (after.0.resource_version(), after.1.resource_version())
    );
    again.stop().await;

    // The proof expires while no operator runs, and the next one reports that immediately.
    let mut old = after.0;
    let status = old.status.as_mut().unwrap();
    status.proof.as_mut().unwrap().proven_at.0 = Timestamp::now() - Duration::from_hours(1);
    lab.boundaries()
        .replace_status("db", &PostParams::default(), &old)
        .await
        .unwrap();
    db.admin
        .batch_execute("alter table t rename to hidden")
        .await
        .unwrap();
    let _last = lab.operator_with_defaults().await;
    until_verdict(&lab, BoundaryVerdict::Unproven, "Inconclusive").await;
    db.admin
        .batch_execute("alter table hidden rename to t")
        .await
        .unwrap();
    until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
}

/// No scheduled proof is due during this test: the poll of the catalogue brings each verdict.
#[tokio::test]
async fn a_created_and_a_renamed_table_are_noticed_between_examinations() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    db.admin.batch_execute("drop table t").await.unwrap();
    lab.share_secret(&db).await;
    let _operator = lab.operator_with_defaults().await;
    let mut spec = boundary(&db, "Enforce");
    spec["proof"] = json!({"interval": "30m", "maxAge": "45m"});
    lab.declare_boundary("db", spec).await;
    lab.declare_spec("a", critical_lock()).await;
    lab.lease("a")
        .put(Some("migration"), Some(0), acquired_at(0))
        .await;
    lab.until_active("a", 1, "migration").await;
    until_verdict(&lab, BoundaryVerdict::Unproven, "Inconclusive").await;

    db.create_table("t", "(id int)").await;
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    assert_eq!(
        sqlstate(&db.session(&db.writer).await, "delete from t").await,
        "FL001"
    );
    db.admin
        .batch_execute("alter table t rename to old")
        .await
        .unwrap();
    assert_eq!(
        until_verdict(&lab, BoundaryVerdict::Unproven, "Inconclusive")
            .await
            .proof,
        None
    );
    lab.until("a", "Unproven", |s| s.verdict == Some(Verdict::Unproven))
        .await;
}

/// The lock changes hands twice while no operator runs, and no successor is admitted. On its return, the
/// operator moves the fence before it activates the grant.
#[tokio::test]
async fn an_operator_that_was_absent_lets_nobody_start_unfenced_and_catches_up() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    operator.stop().await;
    let first = db.session_with_claim(&lab.claim(1, "x")).await;
    for (transitions, holder) in [(1, "y"), (2, "z")] {
        lab.lease("a")
            .put(
                Some(holder),
                Some(transitions),
                acquired_at(i64::from(transitions)),
            )
            .await;
        for epoch in [1, 2, 3] {
            let successor = db.session_with_claim(&lab.claim(epoch, holder)).await;
            assert_eq!(
                sqlstate(&successor, "update t set v = 'early'").await,
                "FL002",
                "{holder} with epoch {epoch}"
            );
        }
    }
    let status = lab.locks().get("a").await.unwrap().status.unwrap();
    assert!(
        is_active(&status, 1, "x"),
        "no successor has a grant: {status:?}"
    );
    assert_eq!(
        sqlstate(&first, "update t set v = v").await,
        "ok",
        "the fence has not moved"
    );

    let _again = lab.operator_with_defaults().await;
    lab.until_active("a", 2, "z").await;
    assert_eq!(sqlstate(&first, "update t set v = 'late'").await, "FL002");
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "y")).await,
            "update t set v = 'y'"
        )
        .await,
        "FL002",
        "an unobserved term gets no epoch"
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&lab.claim(2, "z")).await,
            "update t set v = 'z'"
        )
        .await,
        "ok"
    );
    assert_eq!(
        text(&db.admin, "select string_agg(distinct v, ',') from t").await,
        "z"
    );
    lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
}

fn memory_boundary(lock: &str) -> Value {
    json!({
        "lockRef": {"name": lock},
        "type": "Postgres",
        "mode": "Enforce",
        "postgres": {
            "connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "tables": [{"schema": "public", "name": "t"}],
        },
    })
}

/// A receiver is permanently gone, but its guard remains. The lock leaves `Pending`, another boundary on the
/// database reports the guard, and it is removed explicitly.
#[tokio::test]
async fn orphaned_guard_is_reported_and_removed() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table old (id int); alter table old owner to {}; grant insert on old to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let operator = guarded(&lab, &db, "Enforce").await;
    let mut old = boundary(&db, "Enforce");
    old["postgres"]["tables"] = json!([{"schema": "public", "name": "old"}]);
    lab.declare_boundary("old", old).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until_boundary("old", "proven", |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref())
            .is_some_and(|s| s.verdict == Some(BoundaryVerdict::Proven))
    })
    .await;
    // Activation now fails: the next grant waits and reports why.
    let fence = text(
        &db.admin,
        "select relname from pg_class where relname like 'old\\_%\\_fence' and relname not like '%canary%'",
    )
    .await;
    db.admin
        .batch_execute(&format!("alter table fencedlock.{fence} owner to postgres"))
        .await
        .unwrap();
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until("a", "Pending", |s| {
        s.conditions.iter().any(|c| {
            c.type_ == on::EPOCH_ACTIVE && c.status == "False" && c.message.contains("old")
        })
    })
    .await;
    // Deleting the boundary emits an Event and unblocks the owner.
    Api::<WriteBoundary>::namespaced(lab.admin.clone(), &lab.namespace)
        .delete("old", &DeleteParams::default())
        .await
        .unwrap();
    assert!(
        lab.until_event("BoundaryRemoved", "a")
            .await
            .contains("write boundary \"old\" (fence at epoch 1) was deleted")
    );
    lab.until("a", "active", |s| {
        s.grant.as_ref().is_some_and(|g| {
            g.holder.as_str() == "y"
                && g.state == fencedlock_core::epoch::recorded::GrantState::Active
        })
    })
    .await;
    db.admin
        .batch_execute(&format!(
            "alter table fencedlock.{fence} owner to {}",
            db.operator
        ))
        .await
        .unwrap();
    // The orphaned guard refuses the next owner too, and is reported. An in-flight activation may have
    // admitted the current one.
    lab.lease("a").put(Some("z"), Some(2), acquired_at(2)).await;
    lab.until_active("a", 3, "z").await;
    let owner = db.session_with_claim(&lab.claim(3, "z")).await;
    let refused = sqlstate(&owner, "insert into old values (1)").await;
    assert_ne!(refused, "ok");
    let reported = lab.until_event("OrphanedGuard", "db").await;
    let expected = format!("fencedlock guard remove old -n {}", lab.namespace);
    assert!(
        reported.contains("public.old") && reported.contains(&expected),
        "{reported}"
    );
    let (_, metrics) = crate::serving::get(&operator, "/metrics").await;
    assert!(
        metrics.contains("fencedlock_orphaned_guards 1"),
        "{metrics}"
    );
    let removed = std::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["guard", "remove", "old", "-n", &lab.namespace, "--yes"])
        .env("FENCEDLOCK_DATABASE_URL", db.url("postgres"))
        .output()
        .unwrap();
    assert!(
        removed.status.success(),
        "{}",
        String::from_utf8_lossy(&removed.stderr)
    );
    assert_eq!(sqlstate(&owner, "insert into old values (1)").await, "ok");
    lab.until_boundary("db", "no orphan", |b: Option<&WriteBoundary>| {
        let installed = b.and_then(|b| b.status.as_ref()).and_then(|s| {
            s.conditions
                .iter()
                .find(|c| c.type_ == on_boundary::GUARD_INSTALLED)
        });
        installed
            .is_some_and(|c| c.status == "True" && !c.message.contains("without a WriteBoundary"))
    })
    .await;
    crate::serving::until(&operator, "/metrics", |_, metrics| {
        metrics.contains("orphaned_guards 0")
    })
    .await;
}

mod extended {
    use super::*;

    /// During an API server outage, no takeover happens and the fence is unchanged. Afterwards it moves to the
    /// next owner.
    #[tokio::test]
    async fn api_server_restart_leaves_the_database_guarded() {
        let plane = ControlPlane::start("restart-postgres").for_this_test();
        plane.install_crds();
        let lab = Lab::on(plane).await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        let owner = db.session_with_claim(&lab.claim(1, "x")).await;
        let successor = db.session_with_claim(&lab.claim(2, "y")).await;
        plane.command("stop-apiserver");
        assert_eq!(sqlstate(&owner, "update t set v = 'alone'").await, "ok");
        assert_eq!(
            sqlstate(&successor, "update t set v = 'early'").await,
            "FL002"
        );
        plane.command("start-apiserver");
        lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
        lab.until_active("a", 2, "y").await;
        assert_eq!(sqlstate(&owner, "update t set v = 'late'").await, "FL002");
        assert_eq!(sqlstate(&successor, "update t set v = 'y'").await, "ok");
        until_verdict(&lab, BoundaryVerdict::Proven, "AllProbesPassed").await;
        // There are no finalizers, and the guard outlives its lock and boundary.
        lab.boundaries()
            .delete("db", &DeleteParams::default())
            .await
            .unwrap();
        lab.locks()
            .delete("a", &DeleteParams::default())
            .await
            .unwrap();
        assert!(
            lab.boundaries().get_opt("db").await.unwrap().is_none()
                && lab.locks().get_opt("a").await.unwrap().is_none()
        );
        assert_eq!(sqlstate(&owner, "update t set v = 'late'").await, "FL002");
        assert_eq!(sqlstate(&successor, "update t set v = 'y'").await, "ok");
    }

    /// A hundred unresponsive boundaries delay neither another lock's epochs and proof, nor any deletion.
    #[tokio::test]
    async fn a_hundred_dead_databases_delay_nobody_else() {
        let lab = Lab::new().await;
        let backends = MemoryBackends::default();
        for n in 0..100 {
            backends
                .of(&lab.namespace, &format!("dead-{n}"))
                .behave(Behaviour::Slow);
            lab.declare_boundary(&format!("dead-{n}"), memory_boundary("dead"))
                .await;
        }
        let _operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends.clone()))
            .await;
        lab.declare_spec(
            "dead",
            json!({"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "dead"}}}),
        )
        .await;
        lab.declare_boundary("db", memory_boundary("a")).await;
        lab.declare_spec("a", critical_lock()).await;
        for (epoch, holder) in [(1, "x"), (2, "y"), (3, "z")] {
            lab.lease("a")
                .put(
                    Some(holder),
                    Some(i32::try_from(epoch).unwrap()),
                    acquired_at(i64::from(u32::try_from(epoch).unwrap())),
                )
                .await;
            lab.until_active("a", epoch, holder).await;
        }
        lab.until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
            .await;
        // The lock's status may be updated before the boundary's.
        let is_proven = |b: &WriteBoundary| {
            b.status.as_ref().and_then(|s| s.verdict) == Some(BoundaryVerdict::Proven)
        };
        lab.until_boundary("db", "Proven", |b: Option<&WriteBoundary>| {
            b.is_some_and(is_proven)
        })
        .await;
        let dead = lab
            .boundaries()
            .list(&kube::api::ListParams::default())
            .await
            .unwrap();
        let proven = dead.items.iter().filter(|b| is_proven(b));
        assert_eq!(
            proven.map(ResourceExt::name_any).collect::<Vec<_>>(),
            ["db"]
        );
        lab.boundaries()
            .delete("db", &DeleteParams::default())
            .await
            .unwrap();
        lab.until("a", "the boundary missing", |s| {
            s.reason.as_deref() == Some("BoundaryMissing")
        })
        .await;
        // Deletion does not wait for an unresponsive database.
        lab.locks()
            .delete("dead", &DeleteParams::default())
            .await
            .unwrap();
        lab.boundaries()
            .delete("dead-0", &DeleteParams::default())
            .await
            .unwrap();
        assert!(
            lab.locks().get_opt("dead").await.unwrap().is_none()
                && lab.boundaries().get_opt("dead-0").await.unwrap().is_none()
        );
    }
}
