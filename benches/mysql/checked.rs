//! Benchmarks checked transactions beside triggers and an unguarded table, for an application with one user.

use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::mysql::{
    NOT_OWNER, Server, Session, boundary, enter, is_mariadb, prove,
};
use futures::future::join_all;
use serde_json::json;

use crate::{CLIENTS, ROWS, rate};

/// A multiple of three, so that each guard runs equally often in each position.
const ROUNDS: usize = 18;

/// How a table is guarded. The name is also that of the schema and the lock.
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

    /// The statement that a library sends after BEGIN.
    fn fence(self, claim: &str) -> Option<String> {
        match self {
            Self::Unguarded => None,
            Self::Triggers => Some(format!(
                "set @fencedlock_claim = '{claim}', @fencedlock_fresh_claim = '{claim}'"
            )),
            Self::Checked => Some(enter(claim)),
        }
    }

    /// The requests of a transaction in a hold.
    fn in_hold(self, claim: &str, statements: Vec<String>) -> Vec<String> {
        [
            vec!["begin".to_owned()],
            Vec::from_iter(self.fence(claim)),
            statements,
            vec!["commit".to_owned()],
        ]
        .concat()
    }

    /// An update of a row that no other client writes.
    fn update(self, client: usize, row: usize) -> String {
        format!(
            "update {}.items set n = n + 1 where id = {}",
            self.name(),
            client * 5 + row + 1
        )
    }

    fn bulk_insert(self) -> String {
        format!(
            "insert into {}.events (n) values {}",
            self.name(),
            vec!["(1)"; ROWS].join(", ")
        )
    }

    async fn take(self, session: &mut Session, key: usize) -> String {
        if self == Self::Unguarded {
            return String::new();
        }
        let ticket = session
            .text(&format!("call fencedlock.ticket('team/{}')", self.name()))
            .await;
        session
            .text(&format!(
                "call fencedlock.take_checked('team/{}', {ticket}, '{key}')",
                self.name()
            ))
            .await
    }
}

/// The requests of one client, given its number and its claim.
type Workload = fn(Guard, usize, &str) -> Vec<String>;

/// Measures all workloads.
pub async fn run() {
    let server = Server::with_options(&[
        "--innodb-buffer-pool-size=512M",
        "--loose-innodb-log-file-size=1G",
        "--loose-innodb-redo-log-capacity=1G",
    ]);
    for guard in GUARDS {
        install(&server, guard).await;
    }
    let cases: [(&str, f64, Workload); 3] = [
        ("five_statements", 0.8, |guard, client, claim| {
            guard.in_hold(claim, (0..5).map(|row| guard.update(client, row)).collect())
        }),
        ("bulk_insert", 0.95, |guard, _, claim| {
            guard.in_hold(claim, vec![guard.bulk_insert()])
        }),
        ("other_writer", 0.98, |guard, client, _| {
            vec![guard.update(client, 0)]
        }),
    ];
    let mut results = Results::default();
    for (case, goal, workload) in cases {
        let [unguarded, triggers, checked] = rates(&server, sized(ROUNDS, 1), workload).await;
        for (guard, rates, goal) in [
            (Guard::Triggers, triggers, Goal::None),
            (Guard::Checked, checked, Goal::AtLeast(goal)),
        ] {
            let mut ratios: Vec<f64> = rates
                .iter()
                .zip(&unguarded)
                .map(|(rate, base)| rate / base)
                .collect();
            let flavor = if is_mariadb() { "mariadb" } else { "mysql" };
            let name = format!("{flavor}_{}_{case}_over_unguarded", guard.name());
            results.add(&name, quantile(&mut ratios, 0.5), "ratio", goal);
            println!("  rounds: {ratios:.2?}");
        }
    }
    results.write();
}

/// The transactions per second of each guard in each round.
async fn rates(server: &Server, rounds: usize, workload: Workload) -> [Vec<f64>; 3] {
    let mut clients = Vec::new();
    for guard in GUARDS {
        let mut sessions = join_all((0..CLIENTS).map(|_| server.session("worker"))).await;
        let mut requests = Vec::new();
        for (client, session) in sessions.iter_mut().enumerate() {
            requests.push(workload(guard, client, &guard.take(session, client).await));
        }
        clients.push((sessions, requests));
    }
    let mut rates = GUARDS.map(|_| Vec::new());
    for round in 0..rounds {
        for index in (0..GUARDS.len()).map(|position| (position + round) % GUARDS.len()) {
            let (sessions, requests) = &mut clients[index];
            rates[index].push(rate(sessions, |client| requests[client].clone()).await);
            // The tables stay equally small.
            server.sql(&format!("truncate {}.events", GUARDS[index].name()));
        }
    }
    rates
}

async fn install(server: &Server, guard: Guard) {
    let name = guard.name();
    let rows: Vec<_> = (1..=ROWS).map(|id| format!("({id})")).collect();
    server.sql(&format!(
        "create schema {name}; use {name}; create table items (id int primary key, n bigint not null default 0); insert \
         into items (id) values {}; create table events (id bigint auto_increment primary key, n int); grant select, \
         insert, update, delete on {name}.* to worker",
        rows.join(", ")
    ));
    let mut declared = match guard {
        Guard::Unguarded => return,
        Guard::Triggers => boundary(
            "Enforce",
            json!({"tables": null, "sharedTables": [{"schema": name, "name": "*"}], "sharedWith": ["worker"]}),
        ),
        Guard::Checked => boundary("Enforce", json!({"tables": null, "transactions": {}})),
    };
    (
        declared["metadata"]["name"],
        declared["spec"]["lockRef"]["name"],
    ) = (name.into(), name.into());
    server.grant(&declared, &["--database-epochs"]);
    prove(&server.backend(&declared).with_database_epochs(Some(true))).await;

    // A missing guard would look like a fast one.
    let mut session = server.session("worker").await;
    let former = guard.take(&mut session, 0).await;
    guard.take(&mut session, 0).await;
    let write = guard.in_hold(&former, vec![guard.update(0, 0)]).join("; ");
    assert_eq!(session.code(&write).await, NOT_OWNER, "{name}");
    session.text("rollback").await;
}
