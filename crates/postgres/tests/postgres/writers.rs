//! The guard's records of writers: the roles in use, and the counts of mode Observe.

use fencedlock_core::api::{GuardMode, LimitName};
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, activate, claim, examine, sqlstate, text},
};
use serde_json::{Value, json};

/// A guarded table whose owner can log in, is exempt, and is a member of the writer role.
async fn with_exempt_owner() -> (Db, Value) {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "alter role {0} login password '{0}'; grant {1} to {0}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["exemptRoles"] = json!([{"role": db.owner, "reason": "runs the migrations"}]);
    db.fenced(1, "a").await;
    (db, spec)
}

/// Tests with a new backend, as a restarted operator does.
async fn is_limited(db: &Db, spec: &Value) -> bool {
    let examined = examine(&db.declared(spec.clone(), GuardMode::Enforce, 1)).await;
    examined
        .limits()
        .iter()
        .any(|limit| limit.limit_name().unwrap() == LimitName::WriterNotSeen)
}

/// A job that connects, writes and disconnects between two proofs.
async fn run_job(db: &Db, role: &str) {
    let write = format!(
        "set fencedlock.claim = '{}'; update t set v = v",
        claim(1, "a")
    );
    assert_eq!(sqlstate(&db.session(role).await, &write).await, "ok");
    db.until_disconnected(role).await;
}

#[tokio::test]
async fn an_exempt_session_is_a_limit_until_a_writer_was_seen() {
    let (db, mut spec) = with_exempt_owner().await;
    assert!(
        !is_limited(&db, &spec).await,
        "only the operator uses the exempt role"
    );
    let exempt = db.session(&db.owner).await;
    assert!(
        is_limited(&db, &spec).await,
        "probes do not count as a writer"
    );
    drop(exempt);
    db.until_disconnected(&db.owner).await;
    assert!(
        is_limited(&db, &spec).await,
        "disconnecting does not clear it"
    );
    run_job(&db, &db.writer).await;
    let _exempt = db.session(&db.owner).await;
    assert!(!is_limited(&db, &spec).await);

    let group = format!("{}_group", db.writer);
    let member = format!("{}_member", db.writer);
    let roles = format!(
        "create role {group} role {}; grant select, update on t to {group}; create role {member} login \
         password '{member}' in role {group}",
        db.operator
    );
    db.admin.batch_execute(&roles).await.unwrap();
    spec["writerRoles"] = json!([group]);
    assert!(
        is_limited(&db, &spec).await,
        "the role that was seen is no longer listed"
    );
    let session = db.session(&member).await;
    assert!(!is_limited(&db, &spec).await, "a member's session counts");
    drop(session);
    db.until_disconnected(&member).await;
    assert!(!is_limited(&db, &spec).await, "and is remembered");
}

#[tokio::test]
async fn a_short_job_of_an_exempt_role_is_noticed_by_the_guard() {
    for is_recorded in [true, false] {
        let (db, spec) = with_exempt_owner().await;
        if !is_recorded {
            let defective = db
                .boundary(GuardMode::Enforce)
                .with_defect("pg_sequence_last_value(@writer_seen_oid@) is null", "false");
            examine(&defective).await;
        }
        run_job(&db, &db.owner).await;
        assert_eq!(is_limited(&db, &spec).await, is_recorded);
    }
}

#[tokio::test]
async fn observe_counts_by_role_and_table_across_open_transactions() {
    let db = Db::new().await;
    db.create_table("p", "(id int) partition by list (id)")
        .await;
    db.create_table("p_1", "partition of p default").await;
    let boundary = db.declared(db.spec_of(&["t", "p"]), GuardMode::Observe, 1);
    activate(&boundary, 1, "a").await;
    let began: i64 = text(&db.admin, "select floor(extract(epoch from now()))")
        .await
        .parse()
        .unwrap();
    let mut open = Vec::new();
    for level in [
        "read committed",
        "repeatable read",
        "serializable",
        "serializable",
    ] {
        let session = db.session(&db.writer).await;
        let sql = format!(
            "set lock_timeout = '1s'; begin isolation level {level}; insert into p values (1); insert into \
             p_1 values (1)"
        );
        assert_eq!(sqlstate(&session, &sql).await, "ok");
        open.push(session);
    }
    for (session, end) in open.iter().zip(["rollback", "commit", "commit", "commit"]) {
        assert_eq!(sqlstate(session, end).await, "ok");
    }
    for session in [
        &open[0],
        &db.admin,
        &db.session_with_claim(&claim(1, "a")).await,
    ] {
        session.batch_execute("delete from t").await.unwrap();
    }
    let writers = boundary
        .report(&ExamineRequest::default())
        .await
        .unwrap()
        .observed_writers;
    let counts: Vec<_> = writers
        .iter()
        .map(|w| {
            (
                w.role.as_str(),
                w.target.as_deref().unwrap(),
                w.count.unwrap(),
            )
        })
        .collect();
    assert_eq!(
        counts,
        [
            (&*db.writer, "public.p", 8),
            (&*db.writer, "public.t", 1),
            ("postgres", "public.t", 1)
        ]
    );
    assert!(
        writers
            .iter()
            .all(|w| w.last_at.as_ref().unwrap().0.as_second() >= began),
        "{writers:?}"
    );
}

#[tokio::test]
async fn writes_beyond_sixteen_pairs_count_in_the_total() {
    let db = Db::new().await;
    let children = (0..20).map(|n| format!("child_{n}"));
    for child in children.clone() {
        db.create_table(&child, "() inherits (t)").await;
    }
    let boundary = db.boundary(GuardMode::Observe);
    examine(&boundary).await;
    db.admin
        .batch_execute(
            &children
                .map(|child| format!("delete from {child};"))
                .collect::<String>(),
        )
        .await
        .unwrap();
    let report = boundary.report(&ExamineRequest::default()).await.unwrap();
    assert_eq!(
        (report.refused, report.observed_writers.len()),
        (Some(20), 16)
    );
}
