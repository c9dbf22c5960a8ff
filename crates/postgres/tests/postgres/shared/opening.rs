//! `deletionPolicy: Open`: opening each kind of guard, and closing it when a boundary adopts it.

use std::sync::Arc;

use fencedlock_core::api::GuardMode;
use fencedlock_postgres::{BoundaryRef, Postgres};
use fencedlock_store::{
    Activation, Backend, Change, ConnectionSource, ExamineError, ExamineRequest, MovedBy,
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{POLL_PERIOD, Server, activate, claim, is_proven},
};
use fencedlock_testkit::{TIMEOUT, eventually};
use serde_json::json;

use super::{
    keys::fail_a_cursor,
    world::{Defects, INSERT, WRITE, World, attempt, begin, run, take, write},
};
use crate::manual::fencedlock;

/// The sources of epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Lease,
    Tokens,
    Keys,
}

pub const KINDS: [Kind; 3] = [Kind::Lease, Kind::Tokens, Kind::Keys];

/// A boundary of one kind, in a database of its own.
pub struct Guarded {
    pub world: World,
    pub kind: Kind,
}

impl Guarded {
    /// A lock with a Lease has exclusive tables, the others have shared ones. Nothing is installed yet.
    pub async fn declare(server: &Server, kind: Kind) -> Self {
        let mut world = World {
            has_keys: kind == Kind::Keys,
            ..World::on(server).await
        };
        if kind == Kind::Lease {
            world.spec = world.db.spec();
        }
        Self { world, kind }
    }

    pub async fn install(server: &Server, kind: Kind) -> Self {
        let guarded = Self::declare(server, kind).await;
        guarded.prove("uid").await;
        guarded
    }

    /// Installs the guard with `guard print`, for an operator that owns nothing.
    pub async fn install_manually(&self) {
        self.world
            .admin("revoke OWNER from OPERATOR; revoke create on database DATABASE from OPERATOR")
            .await;
        self.world
            .db
            .admin
            .batch_execute(&self.script())
            .await
            .unwrap();
    }

    /// The output of `guard print`.
    pub fn script(&self) -> String {
        let World { db, spec, mode, .. } = &self.world;
        let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db", "namespace": "team"},
            "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": mode, "postgres": spec}});
        let mut args = vec!["guard", "print", "--operator-role", &db.operator];
        args.extend(match self.kind {
            Kind::Lease => None,
            Kind::Tokens => Some("--external-lock"),
            Kind::Keys => Some("--database-epochs"),
        });
        let (code, script) = fencedlock(&args, &manifest.to_string(), None);
        assert_eq!(code, 0, "{script}");
        script
    }

    pub fn boundary(&self, uid: &str) -> Postgres {
        let World {
            db,
            spec,
            mode,
            defects,
            has_keys,
            ..
        } = &self.world;
        let access = ConnectionSource::Given {
            url: db.url(&db.operator),
            authorities: None,
        };
        let id = BoundaryRef {
            namespace: "team",
            boundary: "db",
            lock: "writer",
            uid,
            generation: 1,
        };
        let spec = serde_json::from_value(spec.clone()).unwrap();
        let boundary = Postgres::new(access, id, spec, *mode, Arc::default())
            .with_database_epochs(*has_keys)
            .with_poll_period(POLL_PERIOD);
        defects
            .iter()
            .fold(boundary, |boundary, (original, defect)| {
                boundary.with_defect(original, defect)
            })
    }

    pub fn request(&self) -> ExamineRequest {
        let owners = MovedBy::Owners {
            floor: 0,
            newest: None,
        };
        let moved_by = if self.kind == Kind::Lease {
            MovedBy::Operator
        } else {
            owners
        };
        ExamineRequest {
            moved_by,
            ..ExamineRequest::default()
        }
    }

    pub async fn prove(&self, uid: &str) {
        let examined = self
            .boundary(uid)
            .examine_now(&self.request())
            .await
            .unwrap();
        assert!(is_proven(&examined), "{:?}: {examined:#?}", self.kind);
    }

    /// Makes a new owner, and returns its claim.
    pub async fn take_over(&self, epoch: u64) -> String {
        let worker = self.world.worker().await;
        match self.kind {
            Kind::Lease => {
                activate(&self.boundary("uid"), epoch, "w").await;
                claim(epoch, "w")
            }
            Kind::Tokens => {
                run(
                    &worker,
                    &format!("select fencedlock.take('team/writer', 0, {epoch}, 'w')"),
                )
                .await
            }
            Kind::Keys => take(&worker, "1").await,
        }
    }

    pub async fn unclaimed_write(&self) -> String {
        write(&self.world.worker().await, "").await
    }

    /// Why a proof attempt voids the proof.
    async fn obstacle(&self, uid: &str, request: &ExamineRequest) -> String {
        match self.boundary(uid).report(request).await {
            Err(ExamineError::VoidsProof(cause)) => cause.to_string(),
            other => panic!("{:?}: {other:#?}", self.kind),
        }
    }
}

pub async fn run_all(server: &Server) {
    for kind in KINDS {
        for is_manual in [false, true] {
            open_and_adopt(server, kind, is_manual).await;
        }
    }
}

async fn open_and_adopt(server: &Server, kind: Kind, is_manual: bool) {
    let case = format!("{kind:?}, manual: {is_manual}");
    let guarded = Guarded::declare(server, kind).await;
    guarded
        .boundary("uid")
        .open()
        .await
        .expect("there is no guard yet");
    if is_manual {
        guarded.install_manually().await;
    }
    guarded.prove("uid").await;
    let (former, owner) = (guarded.take_over(1).await, guarded.take_over(2).await);
    guarded.boundary("earlier").open().await.unwrap();
    assert_eq!(guarded.unclaimed_write().await, "FL001", "{case}");

    // A migration holds the table meanwhile.
    guarded.world.admin("begin; lock table t").await;
    for _ in 0..2 {
        guarded.boundary("uid").open().await.unwrap();
    }
    guarded.world.admin("commit").await;
    let worker = guarded.world.worker().await;
    let mut results = Vec::new();
    for claims in [
        "",
        "team/other=1@a",
        &owner,
        &former,
        &format!("team/other=1@a\n{former}"),
    ] {
        results.push(write(&worker, claims).await);
    }
    assert_eq!(results, ["ok", "ok", "ok", "FL002", "FL002"], "{case}");
    if kind != Kind::Lease {
        // A take neither waits for a write without a claim, nor terminates it.
        begin(&worker, "", INSERT).await;
        let next = guarded.take_over(3).await;
        assert_eq!(run(&worker, "rollback").await, "ok", "{case}");
        assert_eq!(
            [write(&worker, &next).await, write(&worker, &owner).await],
            ["ok", "FL002"],
            "{case}"
        );
    }

    let without_lock = ExamineRequest {
        moved_by: MovedBy::Unknown,
        ..guarded.request()
    };
    assert!(
        guarded
            .obstacle("uid", &without_lock)
            .await
            .contains("was opened"),
        "{case}"
    );
    assert_eq!(guarded.unclaimed_write().await, "ok", "{case}");

    guarded.prove("next").await;
    guarded.boundary("uid").open().await.unwrap();
    assert_eq!(
        [
            guarded.unclaimed_write().await,
            write(&worker, &former).await
        ],
        ["FL001", "FL002"],
        "{case}"
    );
}

#[tokio::test]
async fn each_guard_opens_and_closes_when_it_is_adopted() {
    run_all(Server::shared()).await;
}

/// Returns the result of a write without a claim, by a transaction that began while the guard was open.
async fn write_from_a_snapshot_of_the_open_guard(
    kind: Kind,
    level: &str,
    defects: Defects,
) -> String {
    let mut guarded = Guarded::declare(Server::shared(), kind).await;
    guarded.world.defects = defects;
    guarded.prove("uid").await;
    guarded.boundary("uid").open().await.unwrap();
    let worker = guarded.world.worker().await;
    run(&worker, &format!("begin isolation level {level}; select 1")).await;
    guarded.prove("next").await;
    run(&worker, WRITE).await
}

#[tokio::test]
async fn a_snapshot_of_the_open_guard_admits_nothing_after_it_closed() {
    for kind in [Kind::Lease, Kind::Keys] {
        for level in ["read committed", "repeatable read", "serializable"] {
            assert_eq!(
                write_from_a_snapshot_of_the_open_guard(kind, level, &[]).await,
                "FL001",
                "{level}"
            );
        }
    }
}

#[tokio::test]
async fn an_old_snapshot_passes_if_the_state_is_read_from_a_row() {
    let from_row: Defects = &[(
        "pg_sequence_last_value(@opened_oid@) = 1",
        "(select declared = '' and guard <> '' from @schema@.@fence@) and @opened_oid@ is not null",
    )];
    assert_eq!(
        write_from_a_snapshot_of_the_open_guard(Kind::Keys, "repeatable read", from_row).await,
        "ok"
    );
}

#[tokio::test]
async fn closing_waits_for_admitted_writes_and_ends_none() {
    for (kind, state) in [
        (Kind::Lease, "read committed"),
        (Kind::Tokens, "repeatable read"),
        (Kind::Keys, "serializable"),
        (Kind::Keys, "failed cursor"),
        (Kind::Keys, "prepared"),
    ] {
        let guarded = Guarded::install(Server::shared(), kind).await;
        guarded.boundary("uid").open().await.unwrap();
        let worker = guarded.world.worker().await;
        let gid = &guarded.world.db.name;
        match state {
            "failed cursor" => fail_a_cursor(&guarded.world, &worker, "").await,
            "prepared" => drop(
                run(
                    &worker,
                    &format!("begin; {INSERT}; prepare transaction '{gid}'"),
                )
                .await,
            ),
            level => drop(run(&worker, &format!("begin isolation level {level}; {INSERT}")).await),
        }
        let obstacle = guarded.obstacle("next", &guarded.request()).await;
        assert!(
            obstacle.contains("closing it waits for"),
            "{state}: {obstacle}"
        );
        assert_eq!(guarded.unclaimed_write().await, "FL001", "{state}");
        let commit = if state == "prepared" {
            format!("commit prepared '{gid}'")
        } else {
            "commit".to_owned()
        };
        assert_eq!(run(&worker, &commit).await, "ok");
        assert_eq!(
            guarded.world.admin("select count(*) > 2 from t").await,
            "t",
            "{state}"
        );
        guarded.prove("next").await;
    }
}

/// A guard that reads the sequence like a table does not hold the lock that closing waits for.
const WITHOUT_THE_LOCK: Defects = &[(
    "pg_sequence_last_value(@opened_oid@) = 1",
    "(select last_value = 1 and is_called from @schema@.@opened@)",
)];

#[tokio::test]
async fn closing_misses_a_write_that_was_admitted_without_the_lock() {
    let mut guarded = Guarded::declare(Server::shared(), Kind::Keys).await;
    guarded.world.defects = WITHOUT_THE_LOCK;
    guarded.prove("uid").await;
    guarded.boundary("uid").open().await.unwrap();
    let worker = guarded.world.worker().await;
    assert_eq!(begin(&worker, "", INSERT).await, "ok");
    guarded.prove("next").await;
    assert_eq!(run(&worker, "commit").await, "ok");
}

/// A lock that outlives its boundary grants further epochs, and nothing moves the fence.
#[tokio::test]
async fn an_opened_guard_admits_later_owners_until_it_closes() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded.take_over(9).await;
    let (worker, later) = (guarded.world.worker().await, claim(10, "b"));
    assert_eq!(write(&worker, &later).await, "FL002");
    guarded.boundary("uid").open().await.unwrap();
    for (claims, expected) in [
        (later.clone(), "ok"),
        (claim(9, "w"), "ok"),
        (claim((1 << 53) - 1, "b@c"), "ok"),
        (format!("team/other=1@a\n{later}"), "ok"),
        (claim(8, "a"), "FL002"),
        (claim(9, "b"), "FL002"),
        (format!("team/other=10@a\n{}", claim(8, "10@a")), "FL002"),
        (format!("{later}\n{}", claim(8, "a")), "FL002"),
        (format!("{later}\n{later}"), "FL002"),
        (claim(1 << 53, "b"), "FL002"),
        (claim(u64::MAX, "b"), "FL002"),
    ] {
        assert_eq!(write(&worker, &claims).await, expected, "{claims}");
    }
    for malformed in ["10", "10@", "010@b", "+10@b", " 10@b", "1e3@b", "@b"] {
        assert_eq!(
            write(&worker, &format!("team/writer={malformed}")).await,
            "FL002",
            "{malformed}"
        );
    }

    run(&worker, "begin isolation level repeatable read; select 1").await;
    guarded.prove("next").await;
    assert_eq!(
        run(
            &worker,
            &format!("set local fencedlock.claim = '{later}'; {WRITE}")
        )
        .await,
        "FL002"
    );
}

/// Opens a guard, and returns a session in which an owner above the fence has written and not committed.
async fn write_as_later_owner(defects: Defects) -> (Guarded, tokio_postgres::Client) {
    let mut guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    guarded.world.defects = defects;
    guarded.prove("uid").await;
    guarded.take_over(1).await;
    guarded.boundary("uid").open().await.unwrap();
    let worker = guarded.world.worker().await;
    assert_eq!(begin(&worker, &claim(2, "b"), INSERT).await, "ok");
    (guarded, worker)
}

#[tokio::test]
async fn closing_waits_for_the_write_of_a_later_owner() {
    let (guarded, worker) = write_as_later_owner(&[]).await;
    let obstacle = guarded.obstacle("next", &guarded.request()).await;
    assert!(obstacle.contains("closing it waits for"), "{obstacle}");
    assert_eq!(
        write(&guarded.world.worker().await, &claim(2, "b")).await,
        "FL002"
    );
    assert_eq!(run(&worker, "commit").await, "ok");
    guarded.prove("next").await;
}

#[tokio::test]
async fn closing_misses_a_later_owner_that_was_admitted_without_the_lock() {
    let (guarded, worker) = write_as_later_owner(WITHOUT_THE_LOCK).await;
    guarded.prove("next").await;
    assert_eq!(run(&worker, "commit").await, "ok");
}

#[tokio::test]
async fn an_activation_ends_the_write_of_an_owner_between_the_fence_and_its_epoch() {
    let (guarded, worker) = write_as_later_owner(&[]).await;
    // A blocked activation has to be repeated.
    let boundary = guarded.boundary("next");
    eventually("the activation", async || {
        activate(&boundary, 3, "c").await == Activation::Activated
    })
    .await;
    assert_eq!(run(&worker, "commit").await, "terminated");
    assert_eq!(guarded.world.admin("select count(*) from t").await, "2");
}

#[tokio::test]
async fn a_guard_that_is_closing_counts_as_closed() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded.boundary("uid").open().await.unwrap();
    assert_eq!(guarded.boundary("uid").is_closed().await, Ok(false));
    let worker = guarded.world.worker().await;
    assert_eq!(begin(&worker, "", INSERT).await, "ok");
    assert!(
        guarded
            .obstacle("next", &guarded.request())
            .await
            .contains("closing it waits for")
    );
    assert_eq!(guarded.unclaimed_write().await, "FL001");
    assert_eq!(guarded.boundary("next").is_closed().await, Ok(true));
}

#[tokio::test]
async fn an_activation_closes_an_opened_guard() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded.boundary("uid").open().await.unwrap();
    activate(&guarded.boundary("next"), 5, "w").await;
    assert_eq!(guarded.unclaimed_write().await, "FL001");
}

#[tokio::test]
async fn an_observing_guard_refuses_nothing_when_it_is_opened_or_adopts_an_opened_one() {
    let mut guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded.boundary("uid").open().await.unwrap();
    guarded.world.mode = GuardMode::Observe;
    let worker = guarded.world.worker().await;
    for uid in ["second", "third"] {
        let examined = guarded
            .boundary(uid)
            .examine_now(&guarded.request())
            .await
            .unwrap();
        assert_eq!(examined.guard_altered(), None);
        guarded.boundary(uid).open().await.unwrap();
        assert_eq!(
            [
                write(&worker, "").await,
                write(&worker, &claim(1, "a")).await
            ],
            ["ok", "ok"]
        );
    }
    guarded.world.mode = GuardMode::Enforce;
    guarded.prove("fourth").await;
    assert_eq!(guarded.unclaimed_write().await, "FL001");
}

#[tokio::test]
async fn an_opened_guard_is_not_listed_among_the_other_guards() {
    let guarded = Guarded::install(Server::shared(), Kind::Keys).await;
    let others = async || {
        let examined = guarded
            .world
            .boundary_of("other", "rewriter")
            .examine_now(&guarded.request())
            .await;
        examined
            .unwrap()
            .others
            .iter()
            .map(|guard| guard.boundary.clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(others().await, ["team/db"]);
    guarded.boundary("uid").open().await.unwrap();
    assert!(others().await.is_empty());
}

/// The row of a manually installed guard serves every declaration, so only its state shows the opening.
#[tokio::test]
async fn a_poll_does_not_confirm_the_status_of_an_opened_guard() {
    let guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    guarded.install_manually().await;
    guarded.take_over(1).await;
    guarded.prove("uid").await;
    guarded.boundary("uid").open().await.unwrap();
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    tokio::select! {
        () = guarded.boundary("uid").follow_changes(Arc::new(move |change| _ = sender.send(change))).unwrap() => unreachable!(),
        change = tokio::time::timeout(TIMEOUT, changes.recv()) => assert_eq!(change, Ok(Some(Change::Guard))),
    }
}

#[tokio::test]
async fn an_opening_during_the_probes_is_no_violation() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    // Each probe on the table fires this trigger before the guard's.
    let open = "create function f() returns trigger language plpgsql as 'begin perform setval(''BASE_opened'', 1); \
                return null; end'; grant usage on schema fencedlock to APP; grant update on BASE_opened to APP; \
                create trigger a before insert or update or delete on t execute function f()";
    guarded.world.admin(open).await;
    assert!(
        guarded
            .obstacle("uid", &guarded.request())
            .await
            .contains("was opened")
    );
}

#[tokio::test]
async fn the_privilege_to_open_a_guard_is_a_bypass() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded
        .world
        .admin("grant update on BASE_opened to APP")
        .await;
    // The proof that closes the guard reports it too.
    guarded.boundary("uid").open().await.unwrap();
    let bypasses = guarded.world.examine().await.bypasses();
    assert!(
        bypasses
            .iter()
            .any(|bypass| bypass.is_writer_bypass() && bypass.message.contains("_opened")),
        "{bypasses:?}"
    );
}

/// Whatever the isolation level, no write without a claim commits after the proof that closed the guard.
#[tokio::test]
async fn no_unclaimed_write_commits_after_a_proof() {
    let guarded = Guarded::install(Server::shared(), Kind::Keys).await;
    guarded
        .world
        .admin("create sequence ids start 100; grant usage on ids to APP")
        .await;
    let is_done = std::cell::Cell::new(false);
    let keep_writing = async |level: &str| {
        let worker = guarded.world.worker().await;
        while !is_done.get() {
            let insert = format!("insert into t values (nextval('ids'), '{level}')");
            run(
                &worker,
                &format!(
                    "begin isolation level {level}; select pg_sleep(0.02); {insert}; select pg_sleep(0.1)"
                ),
            )
            .await;
            run(&worker, "commit").await;
        }
    };
    let rounds = async {
        let count = async || guarded.world.admin("select count(*) from t").await;
        let mut at_proof = count().await;
        for _ in 0..3 {
            assert_eq!(count().await, at_proof);
            let first = guarded.world.admin("select nextval('ids')").await;
            guarded.boundary("uid").open().await.unwrap();
            let levels = format!("select count(distinct v) from t where id > {first}");
            eventually("a write at each level", async || {
                guarded.world.admin(&levels).await == "3"
            })
            .await;
            guarded.prove("uid").await;
            at_proof = count().await;
        }
        is_done.set(true);
        at_proof
    };
    let (at_proof, ..) = tokio::join!(
        rounds,
        keep_writing("read committed"),
        keep_writing("repeatable read"),
        keep_writing("serializable")
    );
    assert_eq!(
        guarded.world.admin("select count(*) from t").await,
        at_proof
    );
}

#[tokio::test]
async fn a_refusal_explains_itself_and_suggests_sharing_only_where_it_applies() {
    for (kind, is_writer, suggests_sharing) in [
        (Kind::Lease, false, false),
        (Kind::Tokens, false, true),
        (Kind::Keys, false, true),
        (Kind::Keys, true, false),
    ] {
        let guarded = Guarded::install(Server::shared(), kind).await;
        let World { db, web, .. } = &guarded.world;
        guarded
            .world
            .admin("create role WEB_2 login password 'WEB_2'; grant select, update on t to WEB_2")
            .await;
        let role = if is_writer {
            db.writer.clone()
        } else {
            format!("{web}_2")
        };
        let client = db.session(&role).await;
        let error = client.batch_execute(WRITE).await.unwrap_err();
        let error = error.as_db_error().unwrap();
        let expected = format!(
            "fencedlock: only the owner of lock team/writer may write to public.t, and this write by role {role} \
             carries no claim for it"
        );
        assert_eq!(error.message(), expected);
        let hint = error.hint().unwrap();
        assert!(
            hint.ends_with("fencedlock explain FL001") && !hint.contains("remove"),
            "{hint}"
        );
        assert_eq!(
            hint.contains("sharedWith in WriteBoundary team/db"),
            suggests_sharing,
            "{kind:?}: {hint}"
        );
        assert_eq!(attempt(&client, "team/writer=@a", WRITE).await, "FL002");
    }
}
