//! Benchmarks shared tables and fences per key: the cost for other writers, the cost for the owner of a key,
//! and the effect of the number of keys.

use fencedlock::{
    api::GuardMode,
    boundary::{Backend, ExamineRequest, MovedBy},
};
use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::postgres::{Db, Server, sqlstate, text, texts};
use serde_json::json;

use crate::pgbench;

pub const CLIENTS: u32 = 8;
pub const ROWS: u32 = 10_000;
/// Three rounds for each workload, so that each runs equally often in each position.
const ROUNDS: usize = 21;
/// The duration of one measurement. It is short, so that the machine's speed changes little within a round.
const SECONDS: u32 = 2;
/// The role in `sharedWith`.
const WEB: &str = "web";

/// Measures all workloads on a dedicated server.
pub async fn measure(results: &mut Results) {
    // A checkpoint would slow down only the workloads that happen to follow it.
    let settings = [
        "shared_buffers=512MB",
        "max_wal_size=8GB",
        "checkpoint_timeout=30min",
    ];
    let server = Server::start("bench-keys", &settings);
    let db = Db::on(&server).await;
    let role = format!(
        "create role {WEB} login password '{WEB}'; grant {WEB} to {}",
        db.operator
    );
    db.admin.batch_execute(&role).await.unwrap();
    create_table(&db, "plain", 0, None).await;
    create_table(&db, "one", 1, None).await;
    create_table(&db, "ten", sized(10, 2), None).await;
    create_table(&db, "keyed", 1, None).await;
    create_table(&db, "bound", 1, Some("report")).await;
    for (table, keys) in [("few", 1_000), ("many", sized(1_000_000, 1_000))] {
        create_table(&db, table, 1, None).await;
        create_fences(&db, table, keys).await;
    }
    db.admin.batch_execute("vacuum analyze").await.unwrap();

    let writer = db.writer.as_str();
    let [plain, one, ten, keyed, bound, few, many] = throughput(
        &db,
        ROUNDS,
        [
            (WEB, update("plain")),
            (WEB, update("one")),
            (WEB, update("ten")),
            (writer, update_as_owner("keyed")),
            (writer, update_as_owner("bound")),
            (writer, take_and_update("few", 1_000)),
            (writer, take_and_update("many", sized(1_000_000, 1_000))),
        ],
    );
    for (name, measured, baseline, goal) in [
        (
            "pg_shared_1_lock_over_unguarded",
            &one,
            &plain,
            Goal::AtLeast(0.95),
        ),
        (
            "pg_shared_10_locks_over_unguarded",
            &ten,
            &plain,
            Goal::AtLeast(0.85),
        ),
        (
            "pg_key_owner_over_unguarded",
            &keyed,
            &plain,
            Goal::AtLeast(0.8),
        ),
        ("pg_key_column_over_unguarded", &bound, &plain, Goal::None),
        ("pg_keys_1m_over_1k", &many, &few, Goal::AtLeast(0.9)),
    ] {
        let mut ratios: Vec<f64> = measured
            .iter()
            .zip(baseline)
            .map(|(rate, base)| rate / base)
            .collect();
        results.add(name, quantile(&mut ratios, 0.5), "ratio", goal);
        println!("  rounds: {ratios:.2?}");
    }
}

/// Creates a table that is guarded by the locks `team/TABLE-0`, `team/TABLE-1` and so on.
async fn create_table(db: &Db, table: &str, locks: usize, key_column: Option<&str>) {
    db.create_table(
        table,
        "(id int primary key, report int not null, n bigint not null default 0)",
    )
    .await;
    let fill = format!(
        "insert into {table} select id, id % {CLIENTS} from generate_series(0, {ROWS} - 1) id;
         grant select, update on {table} to {WEB}"
    );
    db.admin.batch_execute(&fill).await.unwrap();
    let spec = json!({
        "connection": db.spec()["connection"],
        "sharedTables": [{"schema": "public", "name": table, "keyColumn": key_column}],
        "writerRoles": [db.writer],
        "sharedWith": [WEB],
    });
    let moved_by = MovedBy::Owners {
        floor: 0,
        newest: None,
    };
    let request = ExamineRequest {
        moved_by,
        ..ExamineRequest::default()
    };
    for lock in (0..locks).map(|number| format!("{table}-{number}")) {
        let boundary = db.named_boundary(&lock, &lock, spec.clone(), GuardMode::Enforce, 1);
        boundary
            .with_database_epochs(true)
            .examine(&request)
            .await
            .unwrap();
    }

    // A missing guard would look like a fast one.
    let writer = db.session(&db.writer).await;
    for number in 0..locks {
        let write = format!(
            "set fencedlock.claim = 'team/{table}-{number}=1@former'; update {table} set n = 0"
        );
        assert_eq!(
            sqlstate(&db.session(WEB).await, &write).await,
            "FL002",
            "lock {number} of {table}"
        );
    }
    let unclaimed = sqlstate(&writer, &format!("update {table} set n = 0 where false")).await;
    assert_eq!(
        unclaimed,
        if locks == 0 { "ok" } else { "FL001" },
        "{table}"
    );
}

/// Gives the table's lock a fence for each key in `0..keys`. Only the first is taken: a million takes would
/// last several minutes.
async fn create_fences(db: &Db, table: &str, keys: u32) {
    let lock = format!("team/{table}-0");
    let take = format!("select fencedlock.take_key('{lock}', fencedlock.ticket('{lock}'), '0')");
    let claim = text(&db.session(&db.writer).await, &take).await;
    let tables = r"select tablename from pg_tables where schemaname = 'fencedlock' and tablename like '%\_keys'";
    for fences in texts(&db.admin, tables).await {
        let is_of_lock =
            format!("select count(*) from fencedlock.{fences} where claim = '{claim}'");
        if text(&db.admin, &is_of_lock).await == "1" {
            let base = fences.strip_suffix("_keys").unwrap();
            let insert = format!(
                "insert into fencedlock.{fences} (key, epoch, claim, taken_at)
                 select key, epoch, '{lock}=' || epoch || '@' || gen_random_uuid(), now()
                 from (select key, nextval('fencedlock.{base}_epoch') epoch
                       from generate_series(1, {keys} - 1) key) numbered"
            );
            return db.admin.batch_execute(&insert).await.unwrap();
        }
    }
    panic!("no table has the fence of {claim}");
}

/// A pgbench expression for a random number below `bound` that no other client draws.
pub fn own_number(bound: u32) -> String {
    format!(
        "random(0, {}) * {CLIENTS} + :client_id",
        bound / CLIENTS - 1
    )
}

/// Updates one row of the client's report.
fn update(table: &str) -> String {
    format!(
        "\\set id {}\nupdate {table} set n = n + 1 where id = :id;\n",
        own_number(ROWS)
    )
}

/// Takes the fence of `:key`, and sets `:claim`.
fn take(table: &str) -> String {
    format!(
        "select fencedlock.ticket('team/{table}-0') as ticket \\gset
         select fencedlock.take_key('team/{table}-0', :ticket, :key) as claim \\gset\n"
    )
}

/// Like [`update`], after the session has taken its report's key and set the claim once.
fn update_as_owner(table: &str) -> String {
    format!(
        "\\if :is_first
         \\set is_first 0
         \\set key :client_id
         {}select set_config('fencedlock.claim', :claim, false);
         \\endif
         {}",
        take(table),
        update(table)
    )
}

/// A whole job: takes one of `keys` keys, and writes once under its claim.
fn take_and_update(table: &str, keys: u32) -> String {
    format!(
        "\\set key {}
         {}begin;
         select set_config('fencedlock.claim', :claim, true);
         {}commit;\n",
        own_number(keys),
        take(table),
        update(table)
    )
}

/// Runs each script as its role, and returns its transactions per second in each round.
pub fn throughput<const N: usize>(
    db: &Db,
    rounds: usize,
    workloads: [(&str, String); N],
) -> [Vec<f64>; N] {
    let mut rates = [const { Vec::new() }; N];
    for round in 0..sized(rounds, 1) {
        for index in (0..N).map(|position| (round + position) % N) {
            let (role, script) = &workloads[index];
            rates[index].push(pgbench::transactions_per_second(
                &db.url(role),
                script,
                CLIENTS,
                SECONDS,
                "",
            ));
        }
    }
    rates
}
