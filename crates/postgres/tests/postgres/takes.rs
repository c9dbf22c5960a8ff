//! Owners of a lock outside Kubernetes take the fence with their lock service's fencing token. Tests which
//! takes succeed, and which defect each rule prevents.

use fencedlock_core::{
    api::GuardMode,
    epoch::{Epoch, Holder},
};
use fencedlock_postgres::{Postgres, remove};
use fencedlock_store::{
    Activation, Backend, ConnectionSource, Examination, ExamineRequest, Fence, MovedBy, Recovery,
    proof::{Outcome, Probe, ProbeFailure},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, is_proven, sqlstate, text, until},
};
use tokio_postgres::Client;

/// Tests the boundary as the operator does for a lock outside Kubernetes.
pub async fn examine_external(boundary: &Postgres, floor: u64) -> Examination {
    boundary
        .examine_now(&ExamineRequest {
            moved_by: MovedBy::Owners {
                floor,
                newest: None,
            },
            ..ExamineRequest::default()
        })
        .await
        .unwrap()
}

/// A claim, or the SQLSTATE of the refusal.
async fn take(client: &Client, floor: u64, token: &str, holder: &str) -> String {
    let sql = format!("select fencedlock.take('team/writer', {floor}, {token}, '{holder}')");
    match client.query_one(&sql, &[]).await {
        Ok(row) => row.get(0),
        Err(error) => error
            .code()
            .map_or_else(|| error.to_string(), |code| code.code().to_owned()),
    }
}

async fn write(client: &Client, claim: &str) -> String {
    let outcome = sqlstate(
        client,
        &format!(
            "begin; set local fencedlock.claim = '{claim}'; update t set v = v where id = 1; commit"
        ),
    )
    .await;
    client.batch_execute("rollback").await.unwrap();
    outcome
}

fn fence(epoch: u64, holder: &str) -> Option<Fence> {
    Some(Fence {
        epoch: Epoch::new(epoch).unwrap(),
        holder: Holder::new(holder).ok(),
    })
}

/// A database whose guard is installed for such a lock, and a connection of its writer.
async fn guarded(patience: &str) -> (Db, Postgres, Client) {
    let db = Db::new().await;
    let boundary = db.with_patience(patience);
    let examined = examine_external(&boundary, 0).await;
    assert!(is_proven(&examined), "{examined:#?}");
    let writer = db.session(&db.writer).await;
    (db, boundary, writer)
}

#[tokio::test]
async fn a_recovery_refuses_earlier_owners_and_spares_later_ones() {
    let (_db, boundary, app) = guarded("2s").await;
    let former = take(&app, 0, "41", "a").await;

    assert_eq!(boundary.recover(2_000_000).await, Ok(Recovery::Done));
    assert_eq!(write(&app, &former).await, "FL002");
    assert_ne!(take(&app, 0, "42", "b").await, claim(42, "b"));
    assert_eq!(
        text(&app, "select fencedlock.floor('team/writer')").await,
        "2000000"
    );

    let owner = take(&app, 2_000_000, "43", "c").await;
    assert_eq!(boundary.recover(2_000_000).await, Ok(Recovery::Done));
    examine_external(&boundary, 0).await;
    assert_eq!(write(&app, &owner).await, "ok");
}

#[tokio::test]
async fn the_highest_token_takes_the_fence_and_lower_ones_are_refused() {
    let (_db, boundary, app) = guarded("2s").await;
    assert_eq!(
        text(&app, "select fencedlock.floor('team/writer')").await,
        "0"
    );
    let examined = examine_external(&boundary, 0).await;
    assert_eq!(
        examined.bypasses(),
        [],
        "a writer's privilege to take the fence is not a bypass"
    );
    assert_eq!(
        write(&app, &claim(1, "a")).await,
        "FL002",
        "the fence has no owner"
    );
    assert_eq!(
        take(&app, 0, "281474976710657", "a").await,
        "FL003",
        "the first token is bounded too"
    );
    assert_eq!(take(&app, 0, "41", "a").await, claim(41, "a"));
    assert_eq!(write(&app, &claim(41, "a")).await, "ok");
    assert_eq!(take(&app, 0, "42", "b").await, claim(42, "b"));
    // A stalled owner wakes up.
    assert_eq!(write(&app, &claim(41, "a")).await, "FL002");
    assert_eq!(take(&app, 0, "41", "a").await, "FL002");
    assert_eq!(
        take(&app, 0, "42", "a").await,
        "FL002",
        "another holder's token"
    );
    for token in [
        "0",
        "-1",
        "null",
        "9007199254740991",
        "9223372036854775807",
        "1099511627819",
    ] {
        assert_eq!(take(&app, 0, token, "c").await, "FL003", "{token}");
    }
    for floor in ["null", "-1", "9007199254740991"] {
        assert_eq!(
            sqlstate(
                &app,
                &format!("select fencedlock.take('team/writer', {floor}, 43, 'c')")
            )
            .await,
            "FL003",
            "{floor}"
        );
    }
    for holder in ["", "a\nb", &"x".repeat(513)] {
        assert_eq!(take(&app, 0, "43", holder).await, "FL003", "{holder:?}");
    }
    assert_eq!(
        sqlstate(&app, "select fencedlock.take('team/other', 0, 43, 'c')").await,
        "FL003"
    );
    assert_eq!(
        sqlstate(
            &app,
            "begin isolation level serializable; select fencedlock.take('team/writer', 0, 43, 'c')"
        )
        .await,
        "25001"
    );
    app.batch_execute("rollback").await.unwrap();
    assert_eq!(
        write(&app, &claim(42, "b")).await,
        "ok",
        "the owner is unaffected"
    );
    let examined = examine_external(&boundary, 0).await;
    assert_eq!(
        (examined.fence, examined.refused_takes),
        (fence(42, "b"), 5),
        "two were stale, three too high"
    );
    assert_eq!(
        take(&app, 0, "4294967338", "c").await,
        claim(4_294_967_338, "c"),
        "a jump after a ZooKeeper leader change"
    );
    assert_eq!(
        examine_external(&boundary, 0).await.refused_takes,
        0,
        "a successful take resets the count"
    );
}

/// One late owner is normal. A higher count would report that the fence refuses every owner.
#[tokio::test]
async fn a_crash_does_not_raise_the_count_of_refused_takes() {
    let server = Server::start("refused-takes", &[]);
    for (has_defect, expected) in [(false, 1), (true, 33)] {
        let db = Db::on(&server).await;
        let mut boundary = db.boundary(GuardMode::Enforce);
        if has_defect {
            boundary = boundary.with_defect(
                "setval(@refused_takes_oid@, coalesce(pg_sequence_last_value(@refused_takes_oid@), 0) + 1)",
                "nextval(@refused_takes_oid@)",
            );
        }
        examine_external(&boundary, 0).await;
        let app = db.session(&db.writer).await;
        assert_eq!(take(&app, 0, "42", "b").await, claim(42, "b"));
        assert_eq!(take(&app, 0, "41", "a").await, "FL002");
        // This commit also flushes the count to disk.
        assert_eq!(write(&app, &claim(42, "b")).await, "ok");
        server.command("crash");
        assert_eq!(examine_external(&boundary, 0).await.refused_takes, expected);
    }
}

/// After the lock service loses its counter, a user raises the floor. Workers with earlier tokens still
/// present the old floor.
#[tokio::test]
async fn a_raised_floor_refuses_all_earlier_tokens() {
    let (_db, boundary, app) = guarded("2s").await;
    take(&app, 0, "41", "a").await;
    assert_eq!(
        take(&app, 0, "3", "e").await,
        "FL002",
        "the service's counter was reset"
    );
    assert_eq!(
        examine_external(&boundary, 1_000_041).await.fence,
        fence(1_000_041, "")
    );
    assert_eq!(write(&app, &claim(41, "a")).await, "FL002");
    assert_eq!(
        take(&app, 0, "900", "f").await,
        "FL004",
        "a token from before the reset"
    );
    assert_eq!(
        text(&app, "select fencedlock.floor('team/writer')").await,
        "1000041"
    );
    assert_eq!(take(&app, 1_000_041, "3", "e").await, claim(1_000_044, "e"));
    assert_eq!(write(&app, &claim(1_000_044, "e")).await, "ok");
    // Repeating the floor does not lock out the owner, and a lower floor is ignored.
    for floor in [1_000_041, 7] {
        assert_eq!(
            examine_external(&boundary, floor).await.fence,
            fence(1_000_044, "e")
        );
    }
    // A floor below the fence applies to the next owner.
    assert_eq!(
        examine_external(&boundary, 1_000_042).await.fence,
        fence(1_000_044, "e")
    );
    assert_eq!(
        (
            take(&app, 1_000_041, "4", "f").await,
            take(&app, 1_000_042, "4", "f").await
        ),
        ("FL004".into(), claim(1_000_046, "f"))
    );
    // A worker can supply a floor that the operator has not applied yet.
    assert_eq!(take(&app, 2_000_000, "1", "g").await, claim(2_000_001, "g"));
    assert_eq!(
        text(&app, "select fencedlock.floor('team/writer')").await,
        "2000000"
    );
    assert_eq!(take(&app, 1_000_042, "999999999", "h").await, "FL004");
}

/// A worker with the old floor waits for an open transaction while a user raises the floor.
#[tokio::test]
async fn the_floor_is_compared_once_more_under_the_lock() {
    for is_compared in [true, false] {
        let db = Db::new().await;
        let mut boundary = db.with_patience("1h");
        if !is_compared {
            boundary = boundary.with_defect("if old_floor >= now_floor and", "if");
        }
        examine_external(&boundary, 0).await;
        let app = db.session(&db.writer).await;
        let stale = db.session(&db.writer).await;
        take(&app, 0, "42", "b").await;
        let open = db.session_with_claim(&claim(42, "b")).await;
        open.batch_execute("begin; update t set v = 'open'")
            .await
            .unwrap();
        let pid = text(&stale, "select pg_backend_pid()").await;
        let takes = tokio::spawn(async move { take(&stale, 0, "900", "f").await });
        until(
            &db.admin,
            &format!("select count(*) > 0 from pg_locks where not granted and pid = {pid}"),
            "t",
        )
        .await;
        let floor = text(
            &db.admin,
            "select relname from pg_class where relkind = 'S' and relname like '%\\_floor' and relname not \
             like '%canary%'",
        )
        .await;
        db.admin
            .batch_execute(&format!("select setval('fencedlock.{floor}', 500)"))
            .await
            .unwrap();
        open.batch_execute("commit").await.unwrap();
        assert_eq!(
            takes.await.unwrap(),
            if is_compared {
                "FL004".into()
            } else {
                claim(900, "f")
            }
        );
    }
}

/// The next owner terminates a former owner's transaction after the `patience` timeout. A stale owner neither
/// waits nor terminates anything.
#[tokio::test]
async fn an_open_transaction_of_a_former_owner_is_ended() {
    let (db, _boundary, app) = guarded("1s").await;
    take(&app, 0, "42", "b").await;
    let open = db.session_with_claim(&claim(42, "b")).await;
    open.batch_execute("begin; update t set v = 'open'")
        .await
        .unwrap();
    assert_eq!(take(&app, 0, "41", "a").await, "FL002");
    assert_eq!(sqlstate(&open, "update t set v = 'still open'").await, "ok");
    assert_eq!(take(&app, 0, "43", "c").await, claim(43, "c"));
    assert_ne!(sqlstate(&open, "commit").await, "ok");
    assert_eq!(text(&db.admin, "select v from t where id = 1").await, "a");
    // A prepared transaction must be resolved manually.
    let stuck = db.session_with_claim(&claim(43, "c")).await;
    stuck
        .batch_execute(&format!(
            "begin; update t set v = 'prepared'; prepare transaction '{}'",
            db.name
        ))
        .await
        .unwrap();
    assert_eq!(take(&app, 0, "44", "d").await, "55P03");
    db.admin
        .batch_execute(&format!("rollback prepared '{}'", db.name))
        .await
        .unwrap();
    assert_eq!(take(&app, 0, "44", "d").await, claim(44, "d"));
    assert_eq!(
        text(&app, "show lock_timeout").await,
        "0",
        "the session's settings are unchanged"
    );
}

#[tokio::test]
async fn a_worker_that_stalls_before_committing_its_take_is_terminated() {
    let (db, boundary, app) = guarded("100ms").await;
    let stall = async |floor, token| {
        let stalled = db.session(&db.writer).await;
        stalled.batch_execute("begin").await.unwrap();
        assert!(
            take(&stalled, floor, token, "stalled")
                .await
                .ends_with("@stalled")
        );
        stalled
    };
    let stalled = stall(0, "42").await;
    assert_eq!(
        (
            take(&app, 0, "41", "a").await,
            sqlstate(&stalled, "select").await
        ),
        ("FL002".into(), "ok".into()),
        "not by a former owner"
    );
    assert_eq!(
        (
            take(&app, 0, "42", "a").await,
            sqlstate(&stalled, "select").await
        ),
        ("FL002".into(), "ok".into()),
        "nor for an equal token"
    );
    assert_eq!(take(&app, 0, "43", "b").await, claim(43, "b"));
    assert_ne!(sqlstate(&stalled, "commit").await, "ok", "by its successor");

    let stalled = stall(0, "44").await;
    assert_eq!(examine_external(&boundary, 100).await.fence, fence(100, ""));
    assert_ne!(
        sqlstate(&stalled, "commit").await,
        "ok",
        "by a raised floor"
    );

    // Negative control: a successor that terminates only writers stays blocked.
    examine_external(
        &boundary
            .clone()
            .with_defect("'RowShareLock', 'ExclusiveLock'", "'RowShareLock'"),
        100,
    )
    .await;
    let stalled = stall(100, "1").await;
    assert_eq!(take(&app, 100, "2", "c").await, "55P03");

    activate(&boundary, 200, "pod").await;
    assert_ne!(
        sqlstate(&stalled, "commit").await,
        "ok",
        "by the first grant of a Lease"
    );
    assert_eq!(
        (
            write(&app, &claim(200, "pod")).await,
            take(&app, 100, "300", "d").await
        ),
        ("ok".into(), "FL003".into())
    );
}

#[tokio::test]
async fn in_observe_a_stalled_take_stops_neither_worker() {
    let db = Db::new().await;
    examine_external(&db.boundary(GuardMode::Observe), 0).await;
    let stalled = db.session(&db.writer).await;
    stalled.batch_execute("begin").await.unwrap();
    take(&stalled, 0, "1", "a").await;
    assert_eq!(
        take(&db.session(&db.writer).await, 0, "2", "b").await,
        claim(2, "b")
    );
    assert_eq!(sqlstate(&stalled, "commit").await, "ok");
}

/// Disables each rule, then checks that the proof detects the defect and that the expected failure occurs.
#[tokio::test]
async fn each_defect_is_found_and_does_harm() {
    let floor = ("if old_floor < now_floor then", "if false then");
    let floor_again = ("if old_floor >= now_floor and", "if");
    let bound = ("elsif next > least(", "elsif false and next > least(");
    let order = (
        "next = fence.epoch and fence.claim is distinct from mine",
        "false",
    );
    let empty_holder = ("or coalesce(holder, '') = ''", "");
    for (name, defects, probe) in [
        (
            "the floor is not compared",
            vec![floor, floor_again],
            Probe::AncientRefused,
        ),
        (
            "an enormous token is accepted",
            vec![bound],
            Probe::EnormousRefused,
        ),
        (
            "two holders share a token",
            vec![order],
            Probe::ForeignClaimRefused,
        ),
        (
            "an empty holder is accepted",
            vec![empty_holder],
            Probe::MissingClaimRefused,
        ),
    ] {
        let db = Db::new().await;
        let boundary = defects.iter().fold(
            db.boundary(GuardMode::Enforce),
            |boundary, (original, replacement)| boundary.with_defect(original, replacement),
        );
        let examined = examine_external(&boundary, 0).await;
        let found = examined
            .answers
            .as_ref()
            .and_then(|answers| answers.of(probe))
            .cloned();
        assert!(
            matches!(&found, Some(Outcome::Failed(ProbeFailure::Accepted, _))),
            "{name}: {probe} returned {found:?}"
        );
        let app = db.session(&db.writer).await;
        take(&app, 0, "41", "a").await;
        match name {
            "the floor is not compared" => {
                examine_external(&boundary, 1_041).await;
                take(&app, 1_041, "3", "e").await;
                assert_eq!(
                    take(&app, 0, "2000", "f").await,
                    claim(2_000, "f"),
                    "an old token displaces the owner"
                );
            }
            "two holders share a token" => {
                assert_eq!(take(&app, 0, "41", "z").await, claim(41, "z"));
                assert_eq!(
                    write(&app, &claim(41, "a")).await,
                    "FL002",
                    "the owner is displaced with its own token"
                );
            }
            "an empty holder is accepted" => {
                take(&app, 0, "42", "").await;
                assert_eq!(
                    write(&app, &claim(41, "a")).await,
                    "FL002",
                    "the owner is displaced without a successor"
                );
            }
            "an enormous token is accepted" => {
                assert_eq!(
                    take(&app, 0, "9007199254740991", "bug").await,
                    claim(9_007_199_254_740_991, "bug")
                );
                assert_eq!(
                    take(&app, 0, "42", "b").await,
                    "FL002",
                    "every later owner is refused"
                );
            }
            other => panic!("{other}"),
        }
    }
}

/// Negative control: if the token is validated after the wait, a stale owner blocks the current one.
#[tokio::test]
async fn validating_the_token_after_the_wait_blocks_the_owner() {
    let db = Db::new().await;
    let boundary = db
        .with_patience("1h")
        .with_defect(
            "elsif next < reached or next",
            "elsif is_locked and next < reached or next",
        )
        .with_defect(
            "ended boolean := false;",
            "ended boolean := false; is_locked boolean := false;",
        )
        .with_defect(
            "-- From here on nobody else moves it.",
            "is_locked := true;\n",
        );
    examine_external(&boundary, 0).await;
    let app = db.session(&db.writer).await;
    let stale = db.session(&db.writer).await;
    take(&app, 0, "43", "c").await;
    let open = db.session_with_claim(&claim(43, "c")).await;
    open.batch_execute("begin; update t set v = 'open' where id = 2")
        .await
        .unwrap();
    let pid = text(&stale, "select pg_backend_pid()").await;
    let waits = tokio::spawn(async move { take(&stale, 0, "42", "b").await });
    until(
        &db.admin,
        &format!("select count(*) > 0 from pg_locks where not granted and pid = {pid}"),
        "t",
    )
    .await;
    app.batch_execute("set lock_timeout = '100ms'")
        .await
        .unwrap();
    assert_eq!(
        write(&app, &claim(43, "c")).await,
        "55P03",
        "the rightful owner's next transaction waits"
    );
    db.admin
        .batch_execute(&format!("select pg_terminate_backend({pid})"))
        .await
        .unwrap();
    waits.await.unwrap();
}

/// Mode Observe blocks no worker, regardless of its token.
#[tokio::test]
async fn a_guard_that_observes_refuses_no_take() {
    let db = Db::new().await;
    let boundary = db.boundary(GuardMode::Observe);
    examine_external(&boundary, 0).await;
    let app = db.session(&db.writer).await;
    for token in ["41", "3", "9007199254740000"] {
        assert_eq!(
            take(&app, 0, token, "a").await,
            claim(token.parse().unwrap(), "a")
        );
    }
    assert_eq!(examine_external(&boundary, 0).await.fence, fence(41, "a"));
}

/// Two boundaries of one lock in one database have different writer roles. Each role takes only its own
/// fence.
#[tokio::test]
async fn a_writer_takes_the_fences_that_are_its_own() {
    let db = Db::new().await;
    let other = format!("{}_other", db.writer);
    let sql = "create role OTHER login password 'OTHER'; grant OTHER to OPERATOR; create table u (v text); \
               alter table u owner to OWNER; grant all on u to OTHER";
    db.admin
        .batch_execute(
            &sql.replace("OTHER", &other)
                .replace("OPERATOR", &db.operator)
                .replace("OWNER", &db.owner),
        )
        .await
        .unwrap();
    let mut spec = db.spec();
    (spec["tables"], spec["writerRoles"]) = (
        serde_json::json!([{"schema": "public", "name": "u"}]),
        serde_json::json!([other]),
    );
    let one = db.boundary(GuardMode::Enforce);
    let two = db.named_boundary("also", "writer", spec, GuardMode::Enforce, 1);
    examine_external(&one, 0).await;
    examine_external(&two, 0).await;
    assert_eq!(
        take(&db.session(&other).await, 0, "7", "a").await,
        claim(7, "a")
    );
    assert_eq!(
        (
            examine_external(&one, 0).await.fence,
            examine_external(&two, 0).await.fence
        ),
        (None, fence(7, "a"))
    );
    assert_eq!(
        take(&db.session(&db.writer).await, 0, "7", "a").await,
        claim(7, "a")
    );
    assert_eq!(
        take(&db.session(&db.operator).await, 0, "8", "a").await,
        claim(8, "a"),
        "the functions' owner may call them too"
    );
}

/// The first grant removes `take`, so that no worker can exceed a Lease's epoch. Removing the guard does not
/// break workers that call it.
#[tokio::test]
async fn owners_take_the_fence_only_while_their_lock_is_outside() {
    let (db, boundary, app) = guarded("2s").await;
    take(&app, 0, "41", "a").await;
    // The lock is temporarily missing or unreadable.
    boundary
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert_eq!(take(&app, 0, "42", "b").await, claim(42, "b"));
    // A former owner's open transaction holds up neither this nor the first grant, for longer than it has to.
    let open = db.session_with_claim(&claim(42, "b")).await;
    open.batch_execute("begin; update t set v = 'open'")
        .await
        .unwrap();
    while let Activation::Blocked(_) = activate(&boundary, 50, "pod-a").await {
        assert_eq!(take(&app, 0, "99", "a").await, "FL003");
    }
    assert_eq!(take(&app, 0, "99", "a").await, "FL003");
    assert_eq!(write(&app, &claim(50, "pod-a")).await, "ok");
    assert!(is_proven(&examine_external(&boundary, 50).await));
    assert_eq!(take(&app, 50, "1", "b").await, claim(51, "b"));
    let access = ConnectionSource::Given {
        url: db.url(&db.operator),
        authorities: None,
    };
    remove(&access, "team", "db").await.unwrap();
    assert_eq!(
        (
            take(&app, 50, "1", "a").await,
            sqlstate(&app, "update t set v = v").await
        ),
        (claim(51, "a"), "ok".to_owned())
    );
    assert!(
        is_proven(&examine_external(&boundary, 50).await),
        "installed again"
    );
    assert_eq!(examine_external(&boundary, 50).await.fence, fence(51, ""));
}

/// One call takes both boundaries in a database. An observing boundary still admits workers that take no
/// fence.
#[tokio::test]
async fn every_boundary_of_the_lock_in_a_database_is_taken() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table u (v text); alter table u owner to {}; grant all on u to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"] = serde_json::json!([{"schema": "public", "name": "u"}]);
    let one = db.boundary(GuardMode::Enforce);
    let two = db.named_boundary("also", "writer", spec, GuardMode::Observe, 1);
    examine_external(&one, 5).await;
    examine_external(&two, 5).await;
    let app = db.session(&db.writer).await;
    assert_eq!(
        (
            sqlstate(&app, "update t set v = v").await,
            sqlstate(&app, "update u set v = v").await
        ),
        ("FL001".into(), "ok".into())
    );
    assert_eq!(take(&app, 5, "2", "a").await, claim(7, "a"));
    assert_eq!(
        (
            examine_external(&one, 5).await.fence,
            examine_external(&two, 5).await.fence
        ),
        (fence(7, "a"), fence(7, "a"))
    );
    assert_eq!(
        examine_external(&two, 5).await.refused,
        Some(1),
        "it is counted"
    );
}
