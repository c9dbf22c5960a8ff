//! Races continuous writes against continuous activations. An owner's write commits before its successor's
//! activation returns, or never.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use fencedlock_core::api::GuardMode;
use fencedlock_postgres::Postgres;
use fencedlock_store::Activation;
use fencedlock_test_servers::postgres::{Db, activate, claim, sqlstate, text};

const WRITERS: usize = 6;
const ACTIVATIONS: u64 = 60;

/// Every way to write a table: a statement of its own, one in a transaction that began earlier, after a
/// savepoint, into a partition, by way of its parent.
const WRITES: [&str; WRITERS] = [
    "insert into t select nextval('ids'), 'EPOCH'",
    "begin; select from t; select pg_sleep(0.001); insert into t select nextval('ids'), 'EPOCH'; commit",
    "begin isolation level repeatable read; select from t; insert into t select nextval('ids'), 'EPOCH'; \
     select pg_sleep(0.03); commit",
    "begin isolation level serializable; savepoint s; insert into t select nextval('ids'), 'EPOCH'; \
     release s; select pg_sleep(0.03); commit",
    "begin; insert into parts select nextval('ids'), 'EPOCH'; select pg_sleep(0.001); commit",
    "begin; insert into part select nextval('ids'), 'EPOCH'; select pg_sleep(0.001); commit",
];

/// Counts the rows that were committed after the activation that should have fenced them out.
async fn late_rows(db: &Db, boundary: &Postgres) -> u64 {
    assert_eq!(activate(boundary, 1, "w").await, Activation::Activated);
    let epoch = Arc::new(AtomicU64::new(1));
    let mut writers = Vec::new();
    for write in WRITES {
        let client = db.session(&db.writer).await;
        let epoch = Arc::clone(&epoch);
        writers.push(tokio::spawn(async move {
            let mut written = 0;
            loop {
                let claimed = epoch.load(Ordering::Relaxed);
                if claimed == 0 {
                    return written;
                }
                let set = format!("set fencedlock.claim = '{}'", claim(claimed, "w"));
                assert_eq!(sqlstate(&client, &set).await, "ok");
                match sqlstate(&client, &write.replace("EPOCH", &claimed.to_string()))
                    .await
                    .as_str()
                {
                    "ok" => written += 1,
                    "FL002" | "40001" => drop(sqlstate(&client, "rollback").await),
                    other => panic!("{write}: {other}"),
                }
            }
        }));
    }
    let rows = |epoch: u64| {
        format!(
            "select (select count(*) from t where v = '{epoch}') + (select count(*) from parts where v = \
             '{epoch}')"
        )
    };
    let mut at_activation = Vec::new();
    for next in 2..=ACTIVATIONS {
        assert_eq!(activate(boundary, next, "w").await, Activation::Activated);
        at_activation.push((
            next - 1,
            text(&db.admin, &rows(next - 1))
                .await
                .parse::<u64>()
                .unwrap(),
        ));
        epoch.store(next, Ordering::Relaxed);
    }
    epoch.store(0, Ordering::Relaxed);
    for writer in writers {
        assert!(
            writer.await.unwrap() > 0,
            "each kind of write succeeded at least once"
        );
    }
    let mut late_rows = 0;
    for (epoch, at_activation) in at_activation {
        late_rows += text(&db.admin, &rows(epoch)).await.parse::<u64>().unwrap() - at_activation;
    }
    late_rows
}

async fn set_up() -> (Db, Postgres) {
    let db = Db::new().await;
    let tables = format!(
        "create sequence ids start 100; create table parts (id int, v text) partition by range (id); \
         create table part partition of parts default; alter table parts owner to {owner}; alter table part \
         owner to {owner}; grant usage on sequence ids to {writer}; grant select, insert on parts, part to \
         {writer}",
        owner = db.owner,
        writer = db.writer
    );
    db.admin.batch_execute(&tables).await.unwrap();
    let mut spec = db.spec();
    spec["tables"]
        .as_array_mut()
        .unwrap()
        .push(serde_json::json!({"schema": "public", "name": "parts"}));
    let boundary = db.declared(spec, GuardMode::Enforce, 1);
    (db, boundary)
}

#[tokio::test]
async fn no_row_lands_after_the_activation_that_shuts_it_out() {
    let (db, boundary) = set_up().await;
    assert_eq!(late_rows(&db, &boundary).await, 0);
}

/// Negative control: a guard that takes its lock after comparing the claim.
#[tokio::test]
async fn when_the_guard_takes_its_lock_too_late_rows_land_late() {
    let lock = "lock table only @schema@.@fence@ in row share mode;";
    let (db, boundary) = set_up().await;
    // Recording a claim assigns a transaction ID. The activation would then wait for the writer that waits for it.
    let boundary = boundary.with_defect("perform setval(@last_claim_oid@,", "perform (0,");
    let boundary = boundary.with_defect(lock, "").with_defect(
        "end if;\n    return null;",
        &format!("end if; perform pg_sleep(0.001); {lock} return null;"),
    );
    assert!(late_rows(&db, &boundary).await > 0);
}
