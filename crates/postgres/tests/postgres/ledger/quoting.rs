//! Property tests: names stay names in the scripts that users pipe into psql, whatever characters they
//! contain.

use std::{
    collections::BTreeSet,
    process::{Command, Output},
    slice::from_ref,
};

use fencedlock_client::ledger::{LedgerLocation, Roles};
use fencedlock_core::api::GuardMode;
use fencedlock_postgres::{BoundaryRef, script};
use fencedlock_test_servers::postgres::{Db, sqlstate, text, texts};
use fencedlock_testkit::scratch_dir;
use postgres_protocol::escape::{escape_identifier, escape_literal};
use proptest::{prelude::*, sample::select, strategy::ValueTree, test_runner::TestRunner};
use serde_json::json;

/// Text that has a meaning to the renderer, SQL, `format()` or psql.
#[rustfmt::skip]
const FRAGMENTS: [&str; 32] = [
    "@begin@", "@table@", "@lock@", "@prefix@", "@key_ttl@", "@grants@", "@operator@", "@attempts@",
    "@judge_body@", "@",
    "'", "\"", "\\", ";", "--", "/*", "*/", ".", " ", "Ü",
    "$$", "$do$", "$body", "$whole$", "$script$", "$1", "%s", "%I", "%",
    "\\echo x", ":USER", ":'USER'",
];

#[derive(Debug)]
struct Names {
    schema: String,
    table: String,
    lock: String,
    writer: String,
    operator: String,
}

/// Seeded cases, in which each name contains each fragment at least once. `prefix` keeps the roles of
/// concurrent tests apart.
fn cases(prefix: &str) -> Vec<Names> {
    let mut runner = TestRunner::deterministic();
    let case = |(index, pair): (usize, &[&'static str])| {
        let fragments = select(&FRAGMENTS[..])
            .prop_map(|extra| vec![pair[0], pair[1], extra])
            .prop_shuffle();
        // `Place::new` refuses this tag.
        let names = fragments
            .prop_map(|fragments| fragments.concat())
            .prop_filter("reserved", |name| !name.contains("$body$"));
        let mut name = || names.new_tree(&mut runner).unwrap().current();
        Names {
            schema: format!("{index}{}", name()),
            table: name(),
            lock: name(),
            writer: format!("{prefix}w{index}\n{}", name()),
            operator: format!("{prefix}o{index}\n{}", name()),
        }
    };
    FRAGMENTS.chunks(2).enumerate().map(case).collect()
}

impl Names {
    fn qualified(&self, suffix: &str) -> String {
        format!(
            "{}.{}",
            escape_identifier(&self.schema),
            escape_identifier(&format!("{}{suffix}", self.table))
        )
    }

    async fn create_schema_and_roles(&self, db: &Db) {
        let [schema, writer, operator] =
            [&self.schema, &self.writer, &self.operator].map(|name| escape_identifier(name));
        db.admin
            .batch_execute(&format!(
                "create schema {schema}; create role {writer}; create role {operator}"
            ))
            .await
            .unwrap();
    }

    fn ledger_script(&self) -> String {
        let roles = Roles {
            writers: from_ref(&self.writer),
            settlers: &[],
            readers: from_ref(&self.operator),
        };
        LedgerLocation::new(&self.schema, &self.table, "team", &self.lock)
            .unwrap()
            .script(&roles, None)
    }

    fn set_claim(&self, owner: &str) -> String {
        format!(
            "set fencedlock.claim = {}",
            escape_literal(&format!("team/{}={owner}", self.lock))
        )
    }
}

fn psql(db: &Db, script: &str) -> Output {
    let file = format!(
        "{}/quoting-{}-{}.sql",
        scratch_dir().display(),
        std::process::id(),
        db.name
    );
    std::fs::write(&file, script).unwrap();
    let output = Command::new("psql")
        .args([
            "-Xq",
            "--set=ON_ERROR_STOP=1",
            "--file",
            &file,
            &db.url("postgres"),
        ])
        .output()
        .unwrap();
    std::fs::remove_file(file).unwrap();
    output
}

/// The script must succeed and print nothing: output would come from an injected query or `\echo`.
#[track_caller]
fn apply(db: &Db, script: &str, names: &Names) {
    let output = psql(db, script);
    assert!(
        output.status.success() && output.stdout.is_empty(),
        "{names:?}: {output:?}"
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_ledger_works_under_any_names() {
        let db = Db::new().await;
        db.admin
            .batch_execute(
                "create function allow() returns trigger language plpgsql as 'begin return null; end'",
            )
            .await
            .unwrap();
        for names in cases(&db.name) {
            names.create_schema_and_roles(&db).await;
            apply(&db, &names.ledger_script(), &names);
            let relations = format!(
                "select relname from pg_class c join pg_namespace n on n.oid = relnamespace where nspname = {} \
                 and relkind in ('r', 'v')",
                escape_literal(&names.schema)
            );
            let expected = ["", "_settlements", "_operations", "_repeated"]
                .map(|suffix| format!("{}{suffix}", names.table));
            assert_eq!(texts(&db.admin, &relations).await, BTreeSet::from(expected));

            // Function bodies resolve names only when they run. The ledger requires a trigger; the real guard has
            // its own test below.
            let table = names.qualified("");
            for statement in [
                format!(
                    "create trigger fencedlock_test before update on {table} execute function allow()"
                ),
                format!("alter table {table} enable always trigger fencedlock_test"),
                format!(
                    "set role {}; {}",
                    escape_identifier(&names.writer),
                    names.set_claim("7@a")
                ),
                format!("select {}('item', 'key')", names.qualified("_begin")),
                format!("select {}('item', 1)", names.qualified("_sent")),
                format!("select {}('item', 1)", names.qualified("_resent")),
                format!(
                    "select {}('item', 1, 'unknown', 'timeout')",
                    names.qualified("_ended")
                ),
                format!(
                    "select {}('item', 1, 'absent', 'not listed')",
                    names.qualified("_reconciled")
                ),
                format!(
                    "reset role; select {}('item', 1, 'happened', 'on-call', 'listed')",
                    names.qualified("_settle")
                ),
            ] {
                assert_eq!(
                    sqlstate(&db.admin, &statement).await,
                    "ok",
                    "{names:?}: {statement}"
                );
            }
            let recorded = format!(
                "select concat_ws(' ', epoch, holder, sends, effect) from {}",
                names.qualified("_operations")
            );
            assert_eq!(
                text(&db.admin, &recorded).await,
                "7 a 2 happened",
                "{names:?}"
            );
        }
    }

    #[tokio::test]
    async fn a_printed_guard_works_under_any_names() {
        let db = Db::new().await;
        for mut names in cases(&db.name) {
            names.table.insert(0, '\n');
            names.create_schema_and_roles(&db).await;
            let table = names.qualified("");
            db.admin
                .batch_execute(&format!(
                    "drop schema if exists fencedlock cascade; create table {table} (id int)"
                ))
                .await
                .unwrap();
            let mut spec = db.spec();
            spec["tables"] = json!([{"schema": names.schema, "name": names.table}]);
            spec["writerRoles"] = json!([names.writer]);
            let id = BoundaryRef {
                namespace: "team",
                boundary: &names.schema,
                lock: &names.lock,
                uid: "",
                generation: 0,
            };
            apply(
                &db,
                &script(
                    id,
                    &serde_json::from_value(spec).unwrap(),
                    GuardMode::Enforce,
                    &names.operator,
                ),
                &names,
            );

            let function = "select oid::regproc from pg_proc where pronamespace = 'fencedlock'::regnamespace \
                            and proname ~ '(?<!canary)_activate$'";
            let activate = text(&db.admin, function).await;
            let activate = format!(
                "set role {}; select {activate}(7, 'a'); reset role",
                escape_identifier(&names.operator)
            );
            assert_eq!(text(&db.admin, &activate).await, "activated", "{names:?}");
            for (owner, expected) in [("7@a", "ok"), ("6@z", "FL002")] {
                let write = format!("{}; insert into {table} values (1)", names.set_claim(owner));
                assert_eq!(sqlstate(&db.admin, &write).await, expected, "{names:?}");
            }
        }
    }

    /// Negative control: a second replacement pass over the rendered script breaks it.
    #[tokio::test]
    async fn a_second_pass_moves_a_name_out_of_its_quotes() {
        let db = Db::new().await;
        let names = Names {
            schema: "a@begin@b".into(),
            table: "t".into(),
            ..cases(&db.name).remove(0)
        };
        names.create_schema_and_roles(&db).await;
        let script = names.ledger_script();
        let output = psql(&db, &script.replace("@begin@", &names.qualified("_begin")));
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("syntax error"),
            "{output:?}"
        );
        apply(&db, &script, &names);
    }
}
