//! A takeover terminates only transactions that the guard has admitted, and waits for as few others as it can.

use fencedlock_store::{Activation, Backend};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, activate},
};
use tokio_postgres::Client;

use super::{
    opening::{Guarded, KINDS, Kind},
    world::{WRITE, begin, run},
};

const READ_SEQUENCES: &str = "select count(last_value) from pg_sequences";

/// What `pg_dump` does with the guard's tables and sequences.
const DUMP: &str = "select count(query_to_xml(format('table %s', oid::regclass), true, true, '')) from pg_class \
                    where relnamespace = 'fencedlock'::regnamespace and relkind in ('r', 'S')";

const ADVISORY_LOCKS: &str =
    "select pg_advisory_xact_lock(1), pg_advisory_lock_shared(hashtextextended('1', 0))";

const WRITE_ELSEWHERE: &str = "insert into other values (1)";

/// Installs a guard that terminates a blocker at once, and returns the first owner's claim.
async fn impatient(server: &Server, kind: Kind) -> (Guarded, String) {
    let mut guarded = Guarded::declare(server, kind).await;
    guarded.world.spec["patience"] = "50ms".into();
    guarded.world.admin("create table other (id int)").await;
    // A canary's race can outlast this patience, so the proof's result is ignored.
    drop(guarded.boundary("uid").report(&guarded.request()).await);
    let claim = guarded.take_over(1).await;
    (guarded, claim)
}

/// Leaves a transaction open. It runs as the tables' owner, as a migration or a dump does.
async fn bystander(guarded: &Guarded, statements: &[&str]) -> Client {
    let client = guarded.world.db.session("postgres").await;
    let owner = &guarded.world.db.owner;
    let login =
        format!("alter role {owner} login password '{owner}'; grant all on other to {owner}");
    client.batch_execute(&login).await.unwrap();
    let client = guarded.world.db.session(owner).await;
    client
        .batch_execute(&format!("begin; {}", statements.join("; ")))
        .await
        .unwrap();
    client
}

/// Tries one takeover, and returns whether it succeeded.
async fn takes_over(guarded: &Guarded, epoch: u64) -> bool {
    if guarded.kind == Kind::Lease {
        return match activate(&guarded.boundary("uid"), epoch, "w").await {
            Activation::Blocked(blocker) => {
                assert!(
                    blocker.contains("does not terminate it") && blocker.contains("pid"),
                    "{blocker}"
                );
                false
            }
            outcome => outcome == Activation::Activated,
        };
    }
    let result = guarded.take_over(epoch).await;
    assert!(result.starts_with("team/") || result == "55P03", "{result}");
    result != "55P03"
}

pub async fn run_all(server: &Server) {
    futures::future::join_all(KINDS.map(|kind| takeover(server, kind))).await;
}

#[tokio::test]
async fn a_takeover_terminates_the_former_owner_and_no_bystander() {
    run_all(Server::shared()).await;
}

async fn takeover(server: &Server, kind: Kind) {
    let (guarded, claim) = impatient(server, kind).await;
    let bystanders = [
        bystander(&guarded, &[READ_SEQUENCES]).await,
        bystander(&guarded, &[WRITE_ELSEWHERE, DUMP, ADVISORY_LOCKS]).await,
    ];
    let former = guarded.world.worker().await;
    assert_eq!(begin(&former, &claim, WRITE).await, "ok");
    assert!(takes_over(&guarded, 2).await, "{kind:?}");
    assert_eq!(run(&former, "commit").await, "terminated", "{kind:?}");

    // Under one fence, this looks like a former owner whose cursor failed.
    let migration = bystander(&guarded, &[WRITE_ELSEWHERE, READ_SEQUENCES]).await;
    assert_eq!(
        takes_over(&guarded, 3).await,
        kind == Kind::Keys,
        "{kind:?}"
    );
    for client in bystanders.iter().chain([&migration]) {
        assert_eq!(run(client, "commit").await, "ok", "{kind:?}");
    }
    assert_eq!(guarded.world.admin("select count(*) from other").await, "2");

    // The rollback releases the lock on the fence, and an activation still waits for the transaction.
    let former = guarded.world.worker().await;
    let undone = format!("savepoint s; {WRITE}; rollback to s");
    assert_eq!(
        begin(&former, &guarded.take_over(4).await, &undone).await,
        "ok"
    );
    assert!(takes_over(&guarded, 5).await, "{kind:?}");
}

#[tokio::test]
async fn voiding_all_keys_terminates_no_bystander() {
    let (guarded, claim) = impatient(Server::shared(), Kind::Keys).await;
    let migration = bystander(&guarded, &[WRITE_ELSEWHERE, READ_SEQUENCES]).await;
    let former = guarded.world.worker().await;
    assert_eq!(begin(&former, &claim, WRITE).await, "ok");
    drop(
        guarded
            .boundary("uid")
            .report(&guarded.world.request(100))
            .await,
    );
    assert_eq!(
        [
            run(&former, "commit").await,
            run(&migration, "commit").await
        ],
        ["terminated", "ok"]
    );
}

#[tokio::test]
async fn closing_an_opened_guard_waits_for_no_reader() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    guarded.boundary("uid").open().await.unwrap();
    let reader = guarded.world.db.session("postgres").await;
    reader
        .batch_execute(&format!("begin; table t; {READ_SEQUENCES}"))
        .await
        .unwrap();
    guarded.prove("next").await;
    assert_eq!(run(&reader, "commit").await, "ok");
}
