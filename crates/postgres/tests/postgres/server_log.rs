//! A proof leaves nothing in the server's log, where a real refusal has to be found.

use std::path::Path;

use fencedlock_core::api::{GuardMode, WritesPerEpoch};
use fencedlock_postgres::Postgres;
use fencedlock_store::{Backend, ExamineRequest};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Db, Server, claim, examine, is_proven, sqlstate, until},
};

use crate::conditional::{App, HELD};

/// Returns the log lines from byte offset `from`, without checkpoint messages.
fn log_lines(log: &Path, from: usize) -> Vec<String> {
    let text = String::from_utf8_lossy(&std::fs::read(log).unwrap()[from..]).into_owned();
    text.lines()
        .filter(|line| !line.contains("LOG:  checkpoint ") && !line.is_empty())
        .map(str::to_owned)
        .collect()
}

async fn until_operator_disconnects(db: &Db) {
    until(
        &db.admin,
        "select count(*) from pg_stat_activity where application_name = 'fencedlock'",
        "0",
    )
    .await;
}

async fn last_refused(boundary: &Postgres) -> String {
    examine(boundary)
        .await
        .last_refused
        .expect("the refused writer is reported")
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn ten_proofs_leave_nothing_in_the_servers_log() {
        let server = Server::start("quiet", &[]);
        let log = server.dir.join("data.log");
        let app = App::on(&server, "last_fence bigint not null default 0").await;
        let db = Db::on(&server).await;
        app.db
            .admin
            .batch_execute(&format!(
                "grant update (holder) on report to {}",
                app.db.writer
            ))
            .await
            .unwrap();
        let managed = db.fenced(7, "a").await;
        let conditional = app.boundary(HELD, WritesPerEpoch::Many);
        // It has columns that a writer may not write, and a writer who may do nothing to it.
        db.admin
            .batch_execute(&format!(
                "create role idle_{0}; grant idle_{0} to {1}",
                db.name, db.operator
            ))
            .await
            .unwrap();
        let mut spec = db.spec();
        spec["writerRoles"] = serde_json::json!([db.writer, format!("idle_{}", db.name)]);
        let two_writers = db.declared(spec, GuardMode::Enforce, 2);
        until_operator_disconnects(&db).await;
        let from = std::fs::read(&log).unwrap().len();
        for _ in 0..10 {
            for boundary in [&managed as &dyn Backend, &conditional] {
                let examined = boundary
                    .examine_now(&ExamineRequest::default())
                    .await
                    .unwrap();
                assert!(is_proven(&examined), "{examined:?}");
            }
        }
        assert!(is_proven(&examine(&two_writers).await));
        until_operator_disconnects(&db).await;
        assert_eq!(log_lines(&log, from), Vec::<String>::new());

        // A real former owner's refusal is the only logged error, and the boundary reports its process ID.
        let refused = db.session_with_claim(&claim(6, "z")).await;
        assert_eq!(sqlstate(&refused, "update t set v = v").await, "FL002");
        let last = last_refused(&two_writers).await;
        let pid = last
            .split_once("process ")
            .and_then(|(_, rest)| rest.split(' ').next())
            .unwrap()
            .to_owned();
        assert_eq!(
            last,
            format!(
                "role {}, a claim that is not the owner's (process {pid} in the database's log)",
                db.writer
            )
        );
        let lines = log_lines(&log, from);
        let is_refusal = |line: &&String| {
            line.contains(&format!("[{pid}]"))
                && line.contains("ERROR:")
                && line.contains("does not own the lock")
        };
        assert_eq!(
            (
                lines.iter().filter(is_refusal).count(),
                lines.iter().filter(|line| line.contains("ERROR:")).count()
            ),
            (1, 1),
            "{lines:#?}"
        );
    }
}
