//! Upgrades from the databases of earlier versions: no fence decreases, no guard admits a former owner at any
//! point, and no SQL name is removed.

use std::{
    cell::Cell, collections::BTreeSet, ops::RangeInclusive, process::Command, time::Duration,
};

use fencedlock_client::ledger::{LedgerLocation, Roles};
use fencedlock_core::api::{GuardMode, WriteBoundary};
use fencedlock_postgres::{
    BoundaryRef, Postgres,
    ledger::read::{LedgerReader, OperationFilter as Operations},
    trigger,
};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    Activation, Backend, Change, ConnectionSource, Examination, ExamineRequest, MovedBy, Recovery,
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{self as pg, Db, activate, examine, is_proven, sqlstate, text, texts},
    stored_database::{self, SAME_TABLES, reapply_manual_guard, run_as_owner},
};
use fencedlock_testkit::{
    TIMEOUT, eventually,
    stored::{StoredVersion, assert_none_removed, versions},
};
use tokio_postgres::Client;

/// The stored formats whose guards differ from those that this version installs.
const OUTDATED: RangeInclusive<usize> = 1..=6;

/// The samples of these stored formats. The first release has format 1.
fn formats(range: RangeInclusive<usize>) -> Vec<StoredVersion> {
    versions()[range.start() - 1..*range.end()].to_vec()
}

/// The request of a lock whose owners take the fence.
fn taken_above(floor: u64) -> ExamineRequest {
    ExamineRequest {
        is_known: true,
        moved_by: MovedBy::Owners {
            floor,
            newest: None,
        },
        ..ExamineRequest::default()
    }
}

/// Asserts that the guard has no proof and no defect, and that the finding names the remedy.
async fn assert_outdated(backend: &Postgres, request: &ExamineRequest) -> Examination {
    let examined = backend.report(request).await.unwrap();
    let refutes_proof = |finding: &Finding| finding.reason.refutes_proof();

    assert!(!is_proven(&examined), "{examined:#?}");
    assert!(
        !examined.findings.iter().any(refutes_proof),
        "{examined:#?}"
    );
    // The refused upgrade of a managed guard is repeated soon, so it counts as unfinished.
    let cause = examined.unfinished().or_else(|| examined.inconclusive());
    assert!(
        cause.unwrap().contains("fencedlock guard print"),
        "{examined:#?}"
    );
    examined
}

async fn assert_proven(backend: &Postgres, request: &ExamineRequest) {
    let examined = backend.report(request).await.unwrap();
    assert!(is_proven(&examined), "{examined:#?}");
}

/// A stored WriteBoundary of type Postgres.
struct Guard {
    stored: StoredVersion,
    declared: WriteBoundary,
}

impl Guard {
    fn load(stored: &StoredVersion, name: &str) -> Self {
        Self {
            stored: stored.clone(),
            declared: stored.declared("WriteBoundary", name),
        }
    }

    fn lock(&self) -> &str {
        &self.declared.spec.lock_ref.name
    }

    fn claim(&self, owner: &str) -> String {
        format!("{}/{}={owner}", self.stored.namespace(), self.lock())
    }

    /// Calls `then` with the boundary's identity, including the UID and generation recorded in the database.
    fn with_ref<R>(&self, action: impl FnOnce(BoundaryRef<'_>) -> R) -> R {
        let metadata = &self.declared.metadata;
        action(BoundaryRef {
            namespace: &self.stored.namespace(),
            boundary: metadata.name.as_deref().unwrap(),
            lock: self.lock(),
            uid: metadata.uid.as_deref().unwrap(),
            generation: metadata.generation.unwrap(),
        })
    }

    /// Returns the current version's backend for this boundary, which connects as `role`.
    fn backend(&self, db: &Db, role: &str) -> Postgres {
        let access = ConnectionSource::Given {
            url: db.url(&format!("{role}_{}", self.stored.version)),
            authorities: None,
        };
        let spec = self.declared.spec.clone();
        self.with_ref(|id| {
            Postgres::new(
                access,
                id,
                spec.postgres.unwrap(),
                spec.mode.unwrap(),
                std::sync::Arc::default(),
            )
        })
    }
}

/// Installs an event trigger that attempts a former owner's write after each DDL command. The last result in
/// a transaction reflects the state that it commits.
async fn probe_after_each_ddl(db: &Db, guard: &Guard, write: &str) {
    let sql = format!(
        "create table tried (n serial, transaction xid8 not null default pg_current_xact_id(), after \
         text, is_open boolean);
         create function try() returns event_trigger language plpgsql security definer set \
         fencedlock.claim = '{former}' as $$
         declare is_open boolean := false;
         begin
           begin
             {write};
             is_open := true;
             raise exception 'taken back' using errcode = 'XX999';
           exception when sqlstate 'XX999' or sqlstate 'FL002' then null;
           end;
           insert into public.tried (after, is_open) values (tg_tag, is_open);
         end $$;
         revoke all on function try() from public;
         create event trigger try on ddl_command_end execute function try()",
        former = guard.claim("1@web-a"),
    );
    db.admin.batch_execute(&sql).await.unwrap();
}

/// Returns the last command of each transaction that left the table unguarded. Drops the event trigger, which
/// is itself a bypass.
async fn unguarded_after(admin: &Client) -> BTreeSet<String> {
    admin
        .batch_execute("drop event trigger try; drop function try()")
        .await
        .unwrap();
    let last = "select after from (select distinct on (transaction) after, is_open from tried order by \
                transaction, n desc) t where is_open";
    let open = texts(admin, last).await;
    admin.batch_execute("drop table tried").await.unwrap();
    open
}

/// Upgrades each stored version to the current one, and to a simulated next version whose guard text is
/// certain to differ.
#[tokio::test]
async fn a_guard_keeps_refusing_during_an_in_place_upgrade() {
    for (stored, is_next) in versions()
        .into_iter()
        .flat_map(|stored| [(stored.clone(), false), (stored, true)])
    {
        let db = stored_database::load(&stored, &[]).await;
        let guard = Guard::load(&stored, "import-db");
        let write = "update public.bookings set booked_by = booked_by";
        let former = db.session_with_claim(&guard.claim("1@web-a")).await;
        let owner = db.session_with_claim(&guard.claim("2@web-b")).await;
        let assert_fenced = async |when: &str| {
            assert_eq!(sqlstate(&former, write).await, "FL002", "{when}");
            assert_eq!(
                sqlstate(&db.session(&db.writer).await, write).await,
                "FL001",
                "{when}"
            );
            assert_eq!(sqlstate(&owner, write).await, "ok", "{when}");
        };
        assert_fenced("before the upgrade").await;
        probe_after_each_ddl(&db, &guard, write).await;
        let mut backend = guard.backend(&db, "operator");
        if is_next {
            backend = backend.with_defect("begin\n", "begin\n\n");
        }
        assert_eq!(
            backend.observe().await.unwrap().fence.unwrap().epoch.get(),
            2
        );
        assert_eq!(activate(&backend, 2, "web-b").await, Activation::Unchanged);
        assert_fenced("after an activation").await;
        assert_eq!(
            examine(&backend).await.guard_altered(),
            None,
            "an upgrade is not an alteration"
        );
        assert_fenced("after the upgrade").await;
        assert!(
            !is_next || text(&db.admin, "select count(*) > 0 from tried").await == "t",
            "nothing was upgraded"
        );
        assert_eq!(
            unguarded_after(&db.admin).await,
            BTreeSet::new(),
            "{}: these left the guard open",
            stored.version
        );
        let examined = examine(&backend).await;
        assert!(is_proven(&examined), "{examined:#?}");
        assert_eq!(examined.fence.unwrap().epoch.get(), 2);
        assert!(matches!(
            activate(&backend, 1, "web-a").await,
            Activation::Superseded(_)
        ));
        assert_eq!(activate(&backend, 3, "web-c").await, Activation::Activated);
        assert_eq!(sqlstate(&owner, write).await, "FL002");

        // Negative control: the event trigger detects a guard that is dropped before its replacement is
        // installed.
        probe_after_each_ddl(&db, &guard, write).await;
        let name = guard.with_ref(|id| trigger(id.namespace, id.boundary, id.lock));
        db.admin
            .batch_execute(&format!("drop trigger \"{name}\" on bookings"))
            .await
            .unwrap();
        assert_eq!(
            unguarded_after(&db.admin).await,
            BTreeSet::from(["DROP TRIGGER".to_owned()])
        );
    }
}

/// `pg_restore --clean` drops only the objects that its dump has.
#[tokio::test]
async fn a_dump_from_before_the_upgrade_is_restored_in_place() {
    let stored = versions().pop().unwrap();
    let db = stored_database::load(&stored, &[]).await;
    let dump = tempfile::NamedTempFile::new().unwrap();
    let run = |program: &str, arguments: &[&str]| {
        let mut command = std::process::Command::new(program);
        command
            .args(arguments)
            .arg(dump.path())
            .arg("--dbname")
            .arg(db.url("postgres"));
        crate::locks::output(command);
    };
    run("pg_dump", &["--format=custom", "--file"]);

    let backend = Guard::load(&stored, "import-db").backend(&db, "operator");
    assert_proven(&backend, &ExamineRequest::default()).await;
    run("pg_restore", &["--clean", "--single-transaction"]);
}

#[tokio::test]
async fn an_outdated_manual_guard_for_tokens_is_recovered() {
    for stored in formats(4..=5) {
        let db = stored_database::load(&stored, &[]).await;
        run_as_owner(&db, &stored.text("token-guard.sql")).await;
        let guard = Guard::load(&stored, "stock-db");
        let owner = db.session_with_claim(&guard.claim("2@web-b")).await;
        let write = "update stock set pieces = pieces";
        assert_eq!(sqlstate(&owner, write).await, "ok");

        let recovery = guard.backend(&db, "looker").recover(2_000_000).await;

        assert_eq!(recovery, Ok(Recovery::Done));
        assert_eq!(sqlstate(&owner, write).await, "FL002");
    }
}

/// Otherwise its stored proof would count until the next scheduled proof attempt.
#[tokio::test]
async fn the_first_poll_of_an_earlier_guard_requests_an_examination() {
    for stored in formats(OUTDATED) {
        let db = stored_database::load(&stored, &[]).await;
        let backend = Guard::load(&stored, "import-db").backend(&db, "operator");
        let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
        let on_change = std::sync::Arc::new(move |change| _ = sender.send(change));
        tokio::select! {
            () = backend.follow_changes(on_change).unwrap() => unreachable!(),
            change = tokio::time::timeout(TIMEOUT, changes.recv()) => {
                assert_eq!(change, Ok(Some(Change::Guard)), "{}", stored.version);
            }
        }
    }
}

/// Runs `upgrade` while each client repeats `write` with its expected result. `upgrade` ends with writes under the
/// guard that it leaves.
async fn while_writing(
    clients: &[(&Client, &str)],
    write: &str,
    upgrade: impl Future<Output = ()>,
) {
    let (rounds, is_done) = (Cell::new(0), Cell::new(false));
    let load = async {
        while !is_done.get() {
            for (client, expected) in clients {
                assert_eq!(sqlstate(client, write).await, *expected);
            }
            rounds.set(rounds.get() + 1);
        }
    };
    let upgrade = async {
        upgrade.await;
        let upgraded = rounds.get();
        eventually("more writes", async || rounds.get() > upgraded + 1).await;
        is_done.set(true);
    };
    tokio::join!(load, upgrade);
}

/// A stored database whose guard has keys and shared tables. The operator may not upgrade it.
struct Shop {
    server: pg::Server,
    admin: Client,
    declared: WriteBoundary,
    /// The sessions of a former owner, the current owner, and a role in `sharedWith`.
    sessions: [Client; 3],
}

impl Shop {
    const WRITE: &str = "update orders set id = id";

    async fn load(stored: &StoredVersion, test: &str) -> Self {
        // The dump names its roles, and roles are server-wide.
        let server = pg::Server::start(&format!("{test}-{}", stored.version), &[]);
        let session = async |role| pg::connect(&server.url(role, "postgres")).await;
        let admin = session("postgres").await;
        let roles = "create role shop; create role job login password 'job'; create role web login password 'web'; \
                     create role fencedlock login password 'fencedlock' in role job, web, pg_signal_backend";
        admin.batch_execute(roles).await.unwrap();

        let loaded = Command::new("psql")
            .args([
                "--no-psqlrc",
                "--set=ON_ERROR_STOP=1",
                "--dbname",
                &server.url("postgres", "postgres"),
                "--file",
            ])
            .arg(stored.dir.join("demo/postgres.sql"))
            .output()
            .unwrap();
        assert!(loaded.status.success(), "{loaded:?}");
        admin.batch_execute(SAME_TABLES).await.unwrap();

        let is_orders = |item: &serde_json::Value| {
            item["kind"] == "WriteBoundary" && item["metadata"]["name"] == "orders"
        };
        let declared = stored
            .items("demo/objects.yaml")
            .into_iter()
            .find(is_orders);
        let declared = serde_json::from_value(declared.unwrap()).unwrap();

        let claims = stored.text("demo/claims.env");
        let sessions = [
            session("job").await,
            session("job").await,
            session("web").await,
        ];
        for (client, name) in sessions.iter().zip(["pg_old=", "pg_new="]) {
            let claim = claims
                .lines()
                .find_map(|line| line.strip_prefix(name))
                .unwrap();
            client
                .batch_execute(&format!("set fencedlock.claim = {claim}"))
                .await
                .unwrap();
        }

        Self {
            server,
            admin,
            declared,
            sessions,
        }
    }

    fn backend(&self) -> Postgres {
        let id = BoundaryRef {
            namespace: "default",
            boundary: "orders",
            lock: "orders",
            uid: self.declared.metadata.uid.as_deref().unwrap(),
            generation: 1,
        };
        let access = ConnectionSource::Given {
            url: self.server.url("fencedlock", "postgres"),
            authorities: None,
        };
        let spec = self.declared.spec.postgres.clone().unwrap();
        Postgres::new(access, id, spec, GuardMode::Enforce, Default::default())
            .with_database_epochs(true)
    }
}

async fn upgrade_shared_tables_and_keys(stored: &StoredVersion) {
    let shop = Shop::load(stored, "upgrade").await;
    let (backend, request) = (shop.backend(), taken_above(0));
    let [former, owner, web] = &shop.sessions;

    while_writing(
        &[(owner, "ok"), (former, "FL002"), (web, "ok")],
        Shop::WRITE,
        async {
            assert_outdated(&backend, &request).await;
            shop.admin
                .batch_execute("grant shop to fencedlock")
                .await
                .unwrap();
            assert_proven(&backend, &request).await;
        },
    )
    .await;
    assert!(
        backend
            .report(&request)
            .await
            .unwrap()
            .last_claim_at
            .is_some()
    );

    let take =
        "select fencedlock.take_key('default/orders', fencedlock.ticket('default/orders'), 'ü 1')";
    let next = text(former, take).await;
    assert!(next.starts_with("default/orders=3@"), "{next}");
    assert_eq!(sqlstate(owner, Shop::WRITE).await, "FL002");
    let next = text(former, &take.replace("take_key", "take_checked")).await;
    assert!(
        next.starts_with("default/orders=4@") && !next.ends_with("-checked"),
        "{next}"
    );
}

/// Recorded operations read the same before and after the ledger's functions are upgraded.
#[tokio::test]
async fn a_ledger_keeps_its_operations_across_an_upgrade() {
    for stored in versions() {
        let db = stored_database::load(&stored, &[]).await;
        let version = &stored.version;
        let location =
            LedgerLocation::new("public", "charges", &stored.namespace(), "import").unwrap();
        let access = ConnectionSource::Given {
            url: db.url(&db.operator),
            authorities: None,
        };
        let [writers, settlers, readers] =
            ["app", "people", "operator"].map(|role| [format!("{role}_{version}")]);
        let renewed = location.script(
            &Roles {
                writers: &writers,
                settlers: &settlers,
                readers: &readers,
            },
            Some(Duration::from_hours(24)),
        );
        let owner = db
            .session_with_claim(&Guard::load(&stored, "import-db").claim("2@web-b"))
            .await;
        for is_renewed in [false, true] {
            if is_renewed {
                run_as_owner(&db, &renewed).await;
            }
            let reader = LedgerReader::connect(&access, location.clone())
                .await
                .unwrap();
            let (mut all, _) = reader.operations(Operations::All).await.unwrap();
            all.sort_by(|a, b| a.work_item.cmp(&b.work_item));
            let actual: Vec<_> = all
                .iter()
                .map(|o| {
                    (
                        o.work_item.as_str(),
                        o.state.as_str(),
                        o.effect.as_deref(),
                        o.unsettled,
                    )
                })
                .collect();
            let expected = [
                ("answered", "confirmed", None, false),
                ("begun", "intent", None, false),
                ("refused", "failed", None, false),
                ("settled", "reconciled", Some("happened"), false),
                ("silent", "sent", None, true),
            ];
            assert_eq!(actual, expected, "{is_renewed}");
            assert!(all.iter().all(|o| o.epoch == 2 && o.holder == "web-b"));
            assert_eq!(reader.counts(Duration::ZERO).await.unwrap().overdue, 1);
            let begin = |item: &str| {
                format!("select charges_begin('{item}', 'charge-{item}', '1 day', '{{}}')")
            };
            for (item, answer) in [
                ("answered", "done"),
                ("silent", "unsettled"),
                ("begun", "send"),
            ] {
                let response = text(&owner, &begin(item)).await;
                assert!(response.contains(answer), "{item}: {response}");
            }
        }
    }
}

/// Query for the names that users' SQL may reference: columns, function signatures and triggers.
const NAMES: &str = "
select format('%s.%s.%s', n.nspname, c.relname, a.attname) from pg_class c join pg_namespace n on n.oid = \
c.relnamespace
  join pg_attribute a on a.attrelid = c.oid where c.relkind in ('r', 'v', 'S') and a.attnum > 0 and not \
  a.attisdropped
  and n.nspname in ('public', 'fencedlock')
union select p.oid::regprocedure::text from pg_proc p join pg_namespace n on n.oid = p.pronamespace where \
n.nspname in ('public', 'fencedlock')
union select format('trigger %s on %s', tgname, tgrelid::regclass) from pg_trigger where not tgisinternal";

mod extended {
    use super::*;

    /// A manually installed guard is proven once the script is applied again, or the operator may upgrade it.
    #[tokio::test]
    async fn guards_with_one_fence_upgrade_while_their_owner_writes() {
        let kinds = [(false, false), (false, true), (true, false)];
        let cases = formats(4..=5)
            .into_iter()
            .flat_map(|stored| kinds.map(|kind| (stored.clone(), kind)));
        for (stored, (has_tokens, is_manual)) in cases {
            let version = &stored.version;
            let db = stored_database::load(&stored, &[]).await;
            let guard = Guard::load(&stored, "stock-db");
            let mut request = ExamineRequest::default();
            if has_tokens {
                run_as_owner(&db, &stored.text("token-guard.sql")).await;
                request.moved_by = MovedBy::Owners {
                    floor: 0,
                    newest: None,
                };
            }
            let former = db.session_with_claim(&guard.claim("1@web-a")).await;
            let owner = db.session_with_claim(&guard.claim("2@web-b")).await;
            let write = "update stock set pieces = pieces";
            let backend = guard.backend(&db, if is_manual { "looker" } else { "operator" });
            while_writing(&[(&owner, "ok"), (&former, "FL002")], write, async {
                assert_outdated(&guard.backend(&db, "looker"), &request).await;
                if is_manual {
                    reapply_manual_guard(&stored, &db).await;
                } else {
                    // The first role could still move the fence, which is a bypass.
                    db.admin
                        .batch_execute(&format!("drop owned by looker_{version}"))
                        .await
                        .unwrap();
                }
                assert_proven(&backend, &request).await;
            })
            .await;
            if has_tokens {
                text(
                    &former,
                    &format!(
                        "select fencedlock.take('{}/stock', 0, 3, 'web-a')",
                        stored.namespace()
                    ),
                )
                .await;
            } else {
                assert_eq!(activate(&backend, 3, "web-a").await, Activation::Activated);
            }
            assert_eq!(sqlstate(&owner, write).await, "FL002");
        }
    }

    #[tokio::test]
    async fn shared_tables_and_keys_upgrade_while_their_owner_writes() {
        for stored in formats(3..=5) {
            upgrade_shared_tables_and_keys(&stored).await;
        }
    }

    /// The operator cannot recover such a guard by itself, so `fencedlock recover` raises `spec.epochFloor`.
    #[tokio::test]
    async fn an_outdated_guard_with_keys_applies_a_floor() {
        for stored in formats(3..=5) {
            let shop = Shop::load(&stored, "floor").await;
            let (backend, [_, owner, _]) = (shop.backend(), &shop.sessions);

            assert_eq!(backend.recover(2_000_000).await, Ok(Recovery::Unsupported));
            assert_eq!(sqlstate(owner, Shop::WRITE).await, "ok");

            let examined = assert_outdated(&backend, &taken_above(1_000)).await;
            assert_eq!(examined.keys.unwrap().applied_floor, 1_000);
            assert_eq!(sqlstate(owner, Shop::WRITE).await, "FL002");
        }
    }

    #[tokio::test]
    async fn an_altered_trigger_of_an_outdated_manual_guard_differs_from_a_changed_spec() {
        for stored in formats(3..=5) {
            let name = trigger("default", "orders", "orders");
            let base = name.trim_start_matches("fencedlock_");
            let make_manual = format!("update fencedlock.{base}_fence set generation = 0");

            // The triggers predate this spec, so the operator only asks for the script.
            let mut shop = Shop::load(&stored, "changed").await;
            shop.admin.batch_execute(&make_manual).await.unwrap();
            shop.declared
                .spec
                .postgres
                .as_mut()
                .unwrap()
                .shared_with
                .push("job".to_owned());
            let failure = match shop.backend().report(&taken_above(0)).await {
                Ok(examined) => {
                    assert_eq!(examined.guard_altered(), None);
                    examined.unfinished().unwrap()
                }
                Err(error) => error.to_string(),
            };
            assert!(failure.contains("fencedlock guard print"), "{failure}");

            // A second copy, because the operator owns the sample's functions and has upgraded those of the first.
            let shop = Shop::load(&stored, "altered").await;
            shop.admin.batch_execute(&make_manual).await.unwrap();
            let skip_every_write = format!(
                "create or replace trigger {name} before insert or update or delete or truncate on orders when (false) \
                 execute function fencedlock.{base}_guard('Enforce'); alter table orders enable always trigger {name}"
            );
            shop.admin.batch_execute(&skip_every_write).await.unwrap();
            let examined = shop.backend().report(&taken_above(0)).await;
            let altered = examined.expect(&stored.version).guard_altered();
            assert!(altered.unwrap().contains("orders was altered"));
        }
    }

    /// The operator cannot open such a guard, and says so. A test copy is opened all the same, and a boundary closes it.
    #[tokio::test]
    async fn an_earlier_guard_is_opened_in_a_copy_and_purged() {
        for stored in formats(1..=3) {
            let db = stored_database::load(&stored, &[]).await;
            let guard = Guard::load(&stored, "import-db");
            let backend = guard.backend(&db, "operator");
            let error = backend.open().await.unwrap_err().to_string();
            assert!(
                error.contains("earlier version") && error.contains("guard remove import-db"),
                "{error}"
            );
            Guard::load(&stored, "report-db")
                .backend(&db, "operator")
                .open()
                .await
                .expect("it only observes");

            // An operator's session would show that this is the original.
            drop(backend);
            db.until_disconnected(&format!("operator_{}", stored.version))
                .await;
            let command = |args: &[&str]| {
                let (code, output) = crate::manual::fencedlock(args, "", Some(&db.url("postgres")));
                assert_eq!(code, 0, "{output}");
            };
            let write = "update public.bookings set booked_by = booked_by";
            let (unclaimed, former) = (
                db.session(&db.writer).await,
                db.session_with_claim(&guard.claim("1@web-a")).await,
            );
            command(&["guard", "open-copy", "--yes", "--confirm-copy"]);
            assert_eq!(
                [
                    sqlstate(&unclaimed, write).await,
                    sqlstate(&former, write).await
                ],
                ["ok", "FL002"]
            );
            let examined = examine(&guard.backend(&db, "operator")).await;
            assert!(is_proven(&examined), "{examined:#?}");
            assert_eq!(sqlstate(&unclaimed, write).await, "FL001");

            for name in ["import-db", "report-db", "stock-db"] {
                command(&[
                    "guard",
                    "remove",
                    name,
                    "-n",
                    &stored.namespace(),
                    "--purge",
                    "--yes",
                ]);
            }
            assert_eq!(
                text(&db.admin, "select to_regnamespace('fencedlock') is null").await,
                "t"
            );
            assert_eq!(text(&db.admin, "select count(*) from charges").await, "5");
        }
    }

    /// A new installation creates every object that an earlier version created.
    #[tokio::test]
    async fn no_sql_name_is_removed() {
        for stored in versions() {
            let db = stored_database::load(&stored, &[]).await;
            let before = texts(&db.admin, NAMES).await;
            db.admin
                .batch_execute(
                    "drop schema fencedlock cascade; drop table charges, charges_settlements cascade",
                )
                .await
                .unwrap();
            let functions = "select format('drop function if exists %s', oid::regprocedure) from pg_proc where \
                             pronamespace = 'public'::regnamespace";
            for drop in texts(&db.admin, functions).await {
                db.admin.batch_execute(&drop).await.unwrap();
            }
            let location =
                LedgerLocation::new("public", "charges", &stored.namespace(), "import").unwrap();
            db.admin
                .batch_execute(&location.script(&Roles::default(), None))
                .await
                .unwrap();
            db.admin
                .batch_execute(&format!("alter table charges owner to {}", db.owner))
                .await
                .unwrap();
            for name in ["import-db", "report-db", "stock-db"] {
                Guard::load(&stored, name)
                    .backend(&db, "operator")
                    .examine_now(&ExamineRequest::default())
                    .await
                    .unwrap();
            }
            assert_none_removed(
                &stored,
                "names in SQL",
                before,
                &texts(&db.admin, NAMES).await,
            );
        }
    }

    /// A manually installed guard works unchanged. If it is outdated, it has no proof until the current script is applied.
    #[tokio::test]
    async fn a_manually_installed_guard_keeps_working() {
        for stored in formats(OUTDATED) {
            let db = stored_database::load(&stored, &[]).await;
            let guard = Guard::load(&stored, "stock-db");
            let backend = guard.backend(&db, "looker");
            let former = db.session_with_claim(&guard.claim("1@web-a")).await;
            let write = "update stock set pieces = pieces";
            assert_eq!(sqlstate(&former, write).await, "FL002");
            assert_eq!(activate(&backend, 2, "web-b").await, Activation::Unchanged);

            let request = ExamineRequest::default();
            let examined = assert_outdated(&backend, &request).await;
            assert!(examined.voids_proof, "a stored proof must not count");
            assert_eq!(examined.fence.unwrap().epoch.get(), 2);

            let replaced = db.session_with_claim(&guard.claim("2@web-b")).await;
            assert_eq!(activate(&backend, 3, "web-c").await, Activation::Activated);
            assert_eq!(sqlstate(&replaced, write).await, "FL002");

            probe_after_each_ddl(&db, &guard, write).await;
            reapply_manual_guard(&stored, &db).await;
            assert_eq!(unguarded_after(&db.admin).await, BTreeSet::new());
            let examined = examine(&backend).await;
            assert!(is_proven(&examined), "{examined:#?}");
            assert_eq!(examined.fence.unwrap().epoch.get(), 3);
            assert_eq!(sqlstate(&former, write).await, "FL002");
        }
    }

    /// An earlier version's guard in mode Observe refuses no write, keeps counting, and can be switched to
    /// Enforce.
    #[tokio::test]
    async fn an_observing_guard_keeps_counting() {
        for stored in versions() {
            let db = stored_database::load(&stored, &[]).await;
            let mut guard = Guard::load(&stored, "report-db");
            let former = db.session_with_claim(&guard.claim("1@web-a")).await;
            let write = "update reports set figures = figures";
            assert_eq!(sqlstate(&former, write).await, "ok");
            let examined = examine(&guard.backend(&db, "operator")).await;
            assert_eq!(
                (examined.guard_altered(), examined.refused),
                (None, Some(1))
            );
            assert_eq!(examined.fence.unwrap().epoch.get(), 2);
            guard.declared.spec.mode = Some(GuardMode::Enforce);
            guard.declared.metadata.generation = Some(2);
            let examined = examine(&guard.backend(&db, "operator")).await;
            assert!(is_proven(&examined), "{examined:#?}");
            assert_eq!(sqlstate(&former, write).await, "FL002");
        }
    }

    /// Such a guard has gained a table and two functions, so the dump cannot drop its schema (docs/database-tools.md).
    #[tokio::test]
    async fn a_dump_with_keys_from_before_the_upgrade_is_restored_once_the_schema_is_dropped() {
        let shop = Shop::load(&versions().pop().unwrap(), "restore").await;
        let dump = tempfile::NamedTempFile::new().unwrap();
        let succeeds = |program: &str, arguments: &[&str]| {
            let url = shop.server.url("postgres", "postgres");
            let mut command = Command::new(program);
            command.args(arguments).arg(dump.path());
            command
                .args(["--dbname", &url])
                .output()
                .unwrap()
                .status
                .success()
        };
        let restore = ["--clean", "--if-exists", "--single-transaction"];

        assert_eq!(
            sqlstate(&shop.admin, "grant shop to fencedlock").await,
            "ok"
        );
        assert!(succeeds("pg_dump", &["--format=custom", "--file"]));
        assert_proven(&shop.backend(), &taken_above(0)).await;
        assert!(!succeeds("pg_restore", &restore));

        assert_eq!(
            sqlstate(&shop.admin, "drop schema fencedlock cascade").await,
            "ok"
        );
        assert!(succeeds("pg_restore", &restore));

        assert_proven(&shop.backend(), &taken_above(0)).await;
        assert_eq!(sqlstate(&shop.sessions[0], Shop::WRITE).await, "FL002");
    }

    #[tokio::test]
    async fn an_outdated_manual_guard_that_was_altered_is_reported() {
        for stored in formats(OUTDATED) {
            let guard = Guard::load(&stored, "stock-db");
            let name = guard.with_ref(|id| trigger(id.namespace, id.boundary, id.lock));
            let judge = format!("{}_judge", name.trim_start_matches("fencedlock_"));

            for (change, expected) in [
                (
                    format!("alter table stock disable trigger \"{name}\""),
                    "is disabled",
                ),
                (
                    format!("update pg_proc set prosrc = 'begin end' where proname = '{judge}'"),
                    "a function of the guard is missing or was altered",
                ),
            ] {
                let db = stored_database::load(&stored, &[]).await;
                db.admin.batch_execute(&change).await.unwrap();

                let altered = examine(&guard.backend(&db, "looker")).await.guard_altered();
                assert!(
                    altered.as_ref().is_some_and(|text| text.contains(expected)),
                    "{}: {altered:?}",
                    stored.version
                );
            }
        }
    }
}
