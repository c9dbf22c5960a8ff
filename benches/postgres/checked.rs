//! Benchmarks checked transactions beside triggers and an unguarded table, for an application with one role.

use fencedlock::{
    api::GuardMode,
    boundary::{Backend, ExamineRequest, MovedBy},
};
use fencedlock_lab::bench::results::{Goal, Results, quantile};
use fencedlock_test_servers::postgres::{Db, Server, sqlstate, text};
use serde_json::json;

use crate::keys::{ROWS, own_number, throughput};

/// A multiple of three, so that each guard runs equally often in each position.
const ROUNDS: usize = 9;
const BULK_ROWS: u32 = 1_000;

/// How a table is guarded. The name is also that of its schema and its lock.
#[derive(Clone, Copy, PartialEq)]
enum Guard {
    Unguarded,
    Triggers,
    Checked,
}

const GUARDS: [Guard; 3] = [Guard::Unguarded, Guard::Triggers, Guard::Checked];

impl Guard {
    fn name(self) -> &'static str {
        match self {
            Self::Unguarded => "unguarded",
            Self::Triggers => "triggers",
            Self::Checked => "checked",
        }
    }

    /// The statement that a library sends after BEGIN, in a request of its own.
    fn fence(self, claim: &str) -> String {
        match self {
            Self::Unguarded => String::new(),
            Self::Triggers => format!("select set_config('fencedlock.claim', {claim}, true);\n"),
            Self::Checked => format!("select fencedlock.enter({claim});\n"),
        }
    }

    fn take(self, key: &str) -> String {
        let lock = format!("'team/{}'", self.name());
        format!("select fencedlock.take_checked({lock}, fencedlock.ticket({lock}), {key}) as claim")
    }

    /// A transaction of a hold. Each client takes a key of its own once.
    fn in_hold(self, statements: &str) -> String {
        let take = match self {
            Self::Unguarded => String::new(),
            _ => format!(
                "\\if :is_first\n\\set is_first 0\n{} \\gset\n\\endif\n",
                self.take(":client_id")
            ),
        };
        format!(
            "{take}begin;\n{}{statements}commit;\n",
            self.fence(":claim")
        )
    }

    fn update(self) -> String {
        format!(
            "\\set id {}\nupdate {}.items set n = n + 1 where id = :id;\n",
            own_number(ROWS),
            self.name()
        )
    }

    fn bulk_insert(self) -> String {
        format!(
            "insert into {}.events select generate_series(1, {BULK_ROWS});\n",
            self.name()
        )
    }
}

/// The pgbench script for a guard.
type Workload = fn(Guard) -> String;

/// Measures all workloads on a dedicated server.
pub async fn measure(results: &mut Results) {
    let settings = [
        "shared_buffers=512MB",
        "max_wal_size=8GB",
        "checkpoint_timeout=30min",
    ];
    let server = Server::start("bench-checked", &settings);
    let db = Db::on(&server).await;
    for guard in GUARDS {
        install(&db, guard).await;
    }
    db.admin.batch_execute("vacuum analyze").await.unwrap();

    let cases: [(&str, f64, Workload); 3] = [
        ("five_statements", 0.8, |guard| {
            guard.in_hold(&guard.update().repeat(5))
        }),
        ("bulk_insert", 0.95, |guard| {
            guard.in_hold(&guard.bulk_insert())
        }),
        ("other_writer", 0.98, Guard::update),
    ];
    for (case, goal, script) in cases {
        let workloads = GUARDS.map(|guard| (db.writer.as_str(), script(guard)));
        let [unguarded, triggers, checked] = throughput(&db, ROUNDS, workloads);
        for (guard, rates, goal) in [
            (Guard::Triggers, triggers, Goal::None),
            (Guard::Checked, checked, Goal::AtLeast(goal)),
        ] {
            let mut ratios: Vec<f64> = rates
                .iter()
                .zip(&unguarded)
                .map(|(rate, base)| rate / base)
                .collect();
            let name = format!("pg_{}_{case}_over_unguarded", guard.name());
            results.add(&name, quantile(&mut ratios, 0.5), "ratio", goal);
            println!("  rounds: {ratios:.2?}");
        }
        db.admin
            .batch_execute("truncate unguarded.events, triggers.events, checked.events; checkpoint")
            .await
            .unwrap();
    }
}

async fn install(db: &Db, guard: Guard) {
    let (name, writer) = (guard.name(), &db.writer);
    let create = format!(
        "create schema {name} authorization {writer}; set role {writer};
         create table {name}.items (id int primary key, n bigint not null default 0);
         insert into {name}.items select generate_series(0, {ROWS} - 1);
         create table {name}.events (n int); reset role"
    );
    db.admin.batch_execute(&create).await.unwrap();
    let mut spec = json!({"connection": db.spec()["connection"], "writerRoles": [writer]});
    match guard {
        Guard::Unguarded => return,
        Guard::Triggers => {
            (spec["sharedTables"], spec["sharedWith"]) =
                (json!([{"schema": name, "name": "*"}]), json!([writer]))
        }
        Guard::Checked => spec["transactions"] = json!({}),
    }
    let additions = serde_json::from_value(json!({"postgres": spec})).unwrap();
    let boundary = db
        .named_boundary(name, name, spec, GuardMode::Enforce, 1)
        .with_additions(additions);
    let request = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 0,
            newest: None,
        },
        ..ExamineRequest::default()
    };
    // The guard records logins only until the operator has seen a writer role.
    let session = db.session(writer).await;
    boundary
        .with_database_epochs(true)
        .examine(&request)
        .await
        .unwrap();

    // A missing guard would look like a fast one.
    let former = text(&session, &guard.take("''")).await;
    text(&session, &guard.take("''")).await;
    let write = format!(
        "{}update {name}.items set n = 0",
        guard.fence(&format!("'{former}'"))
    );
    assert_eq!(sqlstate(&session, &write).await, "FL002", "{name}");
}
