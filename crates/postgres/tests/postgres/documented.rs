//! Runs the documentation's examples of writes to guarded tables, unmodified.

use std::process::Command;

use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::postgres::{Db, activate, text};
use fencedlock_testkit::repository;

use crate::clients::python;

/// Returns the page's first code block in `language` that contains `words`.
pub fn block<'a>(page: &'a str, language: &str, words: &str) -> &'a str {
    let blocks = page
        .split("\n```")
        .filter_map(|part| part.strip_prefix(language)?.strip_prefix('\n'));
    blocks
        .into_iter()
        .find(|block| block.contains(words))
        .expect("the page contains the code block")
}

#[tokio::test]
async fn the_write_of_the_python_worker_is_fenced() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "drop table t; create table t (id int); create table receipts (item int); alter table t owner \
             to {0}; alter table receipts owner to {0}; grant insert on receipts to {1}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["name"] = "receipts".into();
    let boundary = db.declared(spec, GuardMode::Enforce, 1);
    activate(&boundary, 7, "worker_1").await;
    let page = std::fs::read_to_string(repository().join("docs/write-a-client.md")).unwrap();
    let snippet = block(&page, "python", "fencedlock.claim");
    let write = |epoch: u32, item: u32| {
        let program = format!(
            "import os, psycopg\nNAMESPACE, LOCK, ID = 'team', 'writer', 'worker_1'\n{snippet}\n\
             write({epoch}, {item})"
        );
        let output = Command::new(python())
            .args(["-c", &program])
            .env("DATABASE_URL", db.url(&db.writer))
            .output()
            .unwrap();
        (
            output.status.success(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    assert_eq!(write(7, 1), (true, String::new()));
    let (ok, stderr) = write(6, 2);
    assert!(!ok && stderr.contains("does not own the lock"), "{stderr}");
    assert_eq!(
        text(
            &db.admin,
            "select string_agg(item::text, ' ') from receipts"
        )
        .await,
        "1"
    );
}
