//! A dump loads without an error, although proofs and activations run all the time.

use std::{
    io::{BufRead, BufReader, Read, Write},
    process::Stdio,
};

use fencedlock_rules::SetupFault;
use fencedlock_store::restore::GuardHistory;
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{connect, is_proven},
};
use fencedlock_testkit::eventually;
use serde_json::json;

use crate::locks::{KINDS, Kind, Lock, activate, output, server};

const ROWS: &str = "select (select count(*) from t) + (select count(*) from u)";
const ALL_ROWS: &str = "5";

/// A table that sorts first, and that `pg_restore` loads only once advisory lock 1 is free.
const SLOW_TABLE: &str = "create function wait() returns bool language sql as \
    'select pg_advisory_xact_lock_shared(1) is not null'; \
    create table archive (n int check (public.wait())); insert into archive values (1)";

/// A database with the guarded tables `t` and `u`, and the claim of its owner.
async fn guarded(kind: Kind, table_names: &[&str]) -> (Lock, String) {
    let mut lock = Lock::declared(server(), kind, &[]).await;
    lock.world
        .db
        .create_table("u", "(id int primary key)")
        .await;
    lock.world.admin("insert into u values (1), (2), (3)").await;
    if kind != Kind::Checked {
        let tables = table_names
            .iter()
            .map(|name| json!({"schema": "public", "name": name}));
        lock.world.spec["sharedTables"] = tables.collect();
    }

    lock.prove(&lock.world.boundary(), 0).await.unwrap();
    let claim = lock.take(1).await;
    (lock, claim)
}

/// Does what an operator may do at any time. Returns `proven`, `waits`, or another cause.
async fn operate(lock: &Lock, history: GuardHistory) -> String {
    let boundary = lock.world.boundary().with_history(history);
    if lock.kind == Kind::Lease {
        drop(activate(&boundary, 2).await);
    }

    match lock.prove(&boundary, 0).await {
        Ok(examined) if is_proven(&examined) => "proven".to_owned(),
        Ok(examined) => format!("{:?}", examined.findings),
        Err(error) if error.inner().fault() == Some(SetupFault::AwaitingRestore) => {
            "waits".to_owned()
        }
        Err(error) => error.to_string(),
    }
}

/// Cuts a plain dump before each object that it drops, creates or fills.
fn steps(dump: &str) -> Vec<String> {
    let mut steps = vec![String::new()];
    for line in dump.split_inclusive('\n') {
        let starts = [
            "-- Name: ",
            "-- Data for Name: ",
            "DROP ",
            "ALTER TABLE ONLY ",
        ];
        let is_routine = line.contains("; Type: ACL;") || line.contains("SEQUENCE");
        if !is_routine && starts.iter().any(|start| line.starts_with(start)) {
            steps.push(String::new());
        }
        steps.last_mut().unwrap().push_str(line);
    }
    steps
}

/// Feeds a dump to psql, and lets the operator act after each step. Returns psql's errors, and whether the operator waited.
async fn load_in_steps(lock: &Lock, dump: &str, history: GuardHistory) -> (String, bool) {
    let mut psql = lock.tool("psql", &["-X", "--quiet", "--tuples-only", "--no-align"]);
    let mut psql = psql
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = psql.stdin.take().unwrap();
    let mut replies = BufReader::new(psql.stdout.take().unwrap()).lines();

    let mut has_waited = false;
    for step in steps(dump) {
        writeln!(input, "{step}\nselect 'done';").unwrap();
        replies
            .find(|reply| reply.as_ref().unwrap() == "done")
            .unwrap()
            .unwrap();
        has_waited |= operate(lock, history).await == "waits";
    }

    drop(input);
    let mut errors = String::new();
    psql.stderr
        .take()
        .unwrap()
        .read_to_string(&mut errors)
        .unwrap();
    psql.wait().unwrap();
    (errors, has_waited)
}

/// Asserts that no row is lost, that the operator continues by itself, and that only the next owner writes.
async fn assert_restored(lock: &Lock, former: &str, context: &str) {
    assert_eq!(lock.world.admin(ROWS).await, ALL_ROWS, "{context}");
    assert_eq!(
        operate(lock, GuardHistory::Installed).await,
        "proven",
        "{context}"
    );

    let next = lock.take(3).await;
    assert_eq!(
        [lock.write(former).await, lock.write(&next).await],
        ["FL002", "ok"],
        "{context}"
    );
}

#[tokio::test]
async fn psql_loads_a_whole_dump_into_a_new_database() {
    for kind in KINDS {
        let (mut lock, former) = guarded(kind, &["t", "u"]).await;
        let dump = output(lock.tool("pg_dump", &[]));
        lock.recreate(server(), "template0").await;

        let outcome = load_in_steps(&lock, &dump, GuardHistory::Installed).await;
        assert_eq!(outcome, (String::new(), true), "{kind:?}");
        assert_restored(&lock, &former, &format!("{kind:?}")).await;

        // This copy is known to be whole now, so a lost trigger is repaired.
        lock.world.admin("alter table t disable trigger user").await;
        assert_eq!(
            operate(&lock, GuardHistory::Installed).await,
            "proven",
            "{kind:?}"
        );
    }
}

#[tokio::test]
async fn a_guard_that_is_installed_during_the_load_loses_the_rows() {
    let (lock, _) = guarded(Kind::Lease, &["t", "u"]).await;
    let dump = output(lock.tool("pg_dump", &["--clean", "--exclude-schema=fencedlock"]));

    let (errors, _) = load_in_steps(&lock, &dump, GuardHistory::Recovering).await;
    assert!(errors.contains("carries no claim"), "{errors}");
    assert_eq!(lock.world.admin(ROWS).await, "0");
}

#[tokio::test]
async fn a_dump_without_the_guard_needs_a_recovery() {
    for is_in_place in [false, true] {
        let (mut lock, former) = guarded(Kind::Keys, &["t", "u"]).await;
        let options = ["--exclude-schema=fencedlock", "--clean"];
        let dump = output(lock.tool("pg_dump", &options[..=usize::from(is_in_place)]));
        let older: String = dump
            .split_inclusive('\n')
            .filter(|line| !line.contains("TRIGGER fencedlock_"))
            .collect();
        if !is_in_place {
            lock.recreate(server(), "template0").await;
        }

        let outcome = load_in_steps(&lock, &older, GuardHistory::Installed).await;
        assert_eq!(outcome, (String::new(), true));
        assert_eq!(operate(&lock, GuardHistory::Installed).await, "waits");

        let recovering = lock.world.boundary().with_history(GuardHistory::Recovering);
        assert!(is_proven(&lock.prove(&recovering, 1_000).await.unwrap()));
        assert_restored(&lock, &former, "after the recovery").await;
    }
}

#[tokio::test]
async fn a_proof_that_waits_for_a_restore_holds_none_of_the_sequences_that_it_drops_next() {
    let (lock, _) = guarded(Kind::Keys, &["t", "u"]).await;
    let sequence = "select oid::regclass::text from pg_class where relname ~ '_writer_seen$' and relname !~ 'canary'";
    let sequence = lock.world.admin(sequence).await;

    // Of the guard's sequences, `pg_restore --clean --single-transaction` drops this one first.
    let restore = connect(&server().url("postgres", &lock.world.db.name)).await;
    let first_drop = format!("begin; drop sequence {sequence}");
    restore.batch_execute(&first_drop).await.unwrap();

    let held = format!(
        "select count(own.pid) from pg_locks waiting left join pg_locks own on own.pid = waiting.pid and own.granted \
         and own.relation in (select seqrelid from pg_sequence) \
         where not waiting.granted and waiting.relation = '{sequence}'::regclass \
         and waiting.database = (select oid from pg_database where datname = current_database()) having count(*) > 0"
    );
    let proofs = async {
        loop {
            operate(&lock, GuardHistory::Installed).await;
        }
    };
    let waiting = eventually("a proof that waits", async || {
        let rows = lock.world.db.admin.query(&held, &[]).await.unwrap();
        rows.first().is_some_and(|row| {
            assert_eq!(row.get::<_, i64>(0), 0);
            true
        })
    });
    tokio::select! { () = proofs => {}, () = waiting => {} }
}

#[tokio::test]
async fn tables_from_migrations_are_guarded_without_a_recovery() {
    for tables in [&["t", "u"][..], &["*"]] {
        let (lock, _) = guarded(Kind::Lease, tables).await;
        for definition in ["(like u including all)", "as select 1 as id"] {
            lock.world.db.create_table("next", definition).await;
            lock.world
                .admin("drop table u; alter table next rename to u")
                .await;
            assert_eq!(
                operate(&lock, GuardHistory::Installed).await,
                "proven",
                "{tables:?} {definition}"
            );
        }
    }

    // No guarded table is gone, so this one is new.
    let (lock, _) = guarded(Kind::Lease, &["*"]).await;
    lock.world.db.create_table("log", "(line text)").await;
    assert_eq!(operate(&lock, GuardHistory::Installed).await, "proven");
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn psql_loads_a_dump_in_place_with_or_without_our_schema() {
        for (kind, tables, options) in [
            (Kind::Lease, &["t", "u"][..], &["--clean"][..]),
            (Kind::Keys, &["*"], &["--clean"]),
            (
                Kind::Lease,
                &["*"],
                &["--clean", "--exclude-schema=fencedlock"],
            ),
            (
                Kind::Keys,
                &["t", "u"],
                &["--clean", "--exclude-schema=fencedlock"],
            ),
            (Kind::Tokens, &["*"], &["--clean", "--table=u"]),
        ] {
            let context = format!("{kind:?} {tables:?} {options:?}");
            let (lock, former) = guarded(kind, tables).await;
            let dump = output(lock.tool("pg_dump", options));

            let outcome = load_in_steps(&lock, &dump, GuardHistory::Installed).await;
            assert_eq!(outcome, (String::new(), true), "{context}");
            assert_restored(&lock, &former, &context).await;
        }
    }

    #[tokio::test]
    async fn pg_restore_loads_a_dump_with_each_of_its_options() {
        for (kind, options) in [
            (Kind::Keys, &[][..]),
            (Kind::Lease, &["--jobs=3"]),
            (Kind::Lease, &["--single-transaction"]),
            (Kind::Lease, &["--clean"]),
            (Kind::Keys, &["--clean", "--jobs=3"]),
            (Kind::Keys, &["--clean", "--single-transaction"]),
        ] {
            let (mut lock, former) = guarded(kind, &["t", "u"]).await;
            lock.world.admin(SLOW_TABLE).await;
            let dump = tempfile::NamedTempFile::new().unwrap();
            let path = dump.path().to_str().unwrap();
            output(lock.tool("pg_dump", &["--format=custom", "--file", path]));
            if !options.contains(&"--clean") {
                lock.recreate(server(), "template0").await;
            }

            lock.world.admin("select pg_advisory_lock(1)").await;
            let mut restore = lock.tool("pg_restore", options);
            restore.arg(path);
            let restoring = tokio::task::spawn_blocking(|| output(restore));

            let is_loading = "select count(*) > 0 from pg_stat_activity where datname = current_database() and wait_event = 'advisory'";
            while !restoring.is_finished() {
                let was_loading = lock.world.admin(is_loading).await == "t";
                operate(&lock, GuardHistory::Installed).await;
                if was_loading {
                    lock.world.admin("select pg_advisory_unlock_all()").await;
                }
            }
            restoring.await.unwrap();
            assert_restored(&lock, &former, &format!("{options:?}")).await;
        }
    }

    /// Each of these faults ends a proof early.
    #[tokio::test]
    async fn a_floor_takes_effect_beside_any_other_fault() {
        let faults = [
            "revoke all on t, u from APP; alter role APP rename to APP_renamed",
            "revoke OWNER from OPERATOR; alter table u disable trigger user",
            "drop table u",
            "alter table BASE_canary_thing drop column id",
            "drop table u; create table u (id int)",
        ];
        for (kind, fault) in [Kind::Tokens, Kind::Keys]
            .into_iter()
            .flat_map(|kind| faults.map(|fault| (kind, fault)))
        {
            let (lock, claim) = guarded(kind, &["t", "u"]).await;
            let worker = lock.world.worker().await;
            lock.world.admin(fault).await;
            lock.world.admin("grant all on t to public").await;

            let boundary = lock.world.boundary().with_history(GuardHistory::Installed);
            let drill = async |floor| {
                let request = fencedlock_store::ExamineRequest {
                    is_drill: true,
                    ..lock.request(floor)
                };
                let examined = fencedlock_test_servers::BackendExt::report(&boundary, &request)
                    .await
                    .unwrap();
                assert!(examined.unfinished().is_some(), "{fault}: {examined:#?}");
                examined.fence.unwrap().epoch.get()
            };

            assert_eq!(
                (drill(0).await, lock.write_on(&worker, &claim).await),
                (1, "ok".to_owned()),
                "{kind:?} {fault}"
            );
            assert_eq!(
                (drill(1_000).await, lock.write_on(&worker, &claim).await),
                (1_000, "FL002".to_owned()),
                "{kind:?} {fault}"
            );
        }
    }

    #[tokio::test]
    async fn a_restored_partition_is_awaited_and_a_new_one_is_not() {
        let (lock, _) = guarded(Kind::Lease, &["*"]).await;
        let db = &lock.world.db;
        db.create_table("log", "(day int) partition by list (day)")
            .await;
        for day in [1, 2] {
            lock.world.admin("drop table if exists log_1").await;
            db.create_table(
                &format!("log_{day}"),
                &format!("partition of log for values in ({day})"),
            )
            .await;
            assert_eq!(operate(&lock, GuardHistory::Installed).await, "proven");
        }

        let dump = output(lock.tool("pg_dump", &["--clean", "--table=log_2"]));
        let outcome = load_in_steps(&lock, &dump, GuardHistory::Installed).await;
        assert_eq!(outcome, (String::new(), true));
        assert_eq!(operate(&lock, GuardHistory::Installed).await, "proven");
    }
}
