//! `guard remove`, `guard remove --purge` and `guard open-copy`, as administrators and developers run them.

use std::{
    io::Write,
    process::{Command, Stdio},
};

use fencedlock_client::ledger::{LedgerLocation, Roles};
use fencedlock_core::api::GuardMode;
use fencedlock_postgres::trigger;
use fencedlock_store::Backend;
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, claim, connect, texts, until},
};

use super::{
    opening::{Guarded, KINDS, Kind},
    world::{WRITE, run, take, take_with, ticket, write},
};
use crate::manual::fencedlock;

pub const REMOVE: [&str; 6] = ["guard", "remove", "db", "-n", "team", "--yes"];
pub const PURGE: [&str; 7] = ["guard", "remove", "db", "-n", "team", "--purge", "--yes"];
const OPEN_COPY: [&str; 3] = ["guard", "open-copy", "--yes"];
pub const CONFIRMED: [&str; 4] = ["guard", "open-copy", "--yes", "--confirm-copy"];

/// Runs a command that must succeed, and returns its output.
pub fn succeed(args: &[&str], url: &str) -> String {
    let (code, output) = fencedlock(args, "", Some(url));
    assert_eq!(code, 0, "{args:?}: {output}");
    output
}

/// Runs a client program of the server's own version.
pub async fn tool(guarded: &Guarded, program: &str, args: &[&str], input: &[u8]) -> Vec<u8> {
    let directory = guarded
        .world
        .admin("select setting from pg_config where name = 'BINDIR'")
        .await;
    let mut command = Command::new(format!("{directory}/{program}"));
    let mut child = command
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{program}");
    output.stdout
}

pub async fn schema(guarded: &Guarded) -> String {
    let dump = tool(
        guarded,
        "pg_dump",
        &["--schema-only", &guarded.world.db.url("postgres")],
        &[],
    )
    .await;
    // Each dump has a random key in these lines.
    let is_stable =
        |line: &&str| !line.starts_with("\\restrict") && !line.starts_with("\\unrestrict");
    String::from_utf8(dump)
        .unwrap()
        .lines()
        .filter(is_stable)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Creates the administrator of a managed database, who created the operator's role. Returns its URL. Before
/// PostgreSQL 16 it can bypass every guard on its server, so that must not be the shared one.
async fn administrator(guarded: &Guarded) -> String {
    let world = &guarded.world;
    world
        .admin("create role OWNER_admin login createrole password 'OWNER_admin' in role OWNER")
        .await;
    if world
        .admin("select current_setting('server_version_num')::int >= 160000")
        .await
        == "t"
    {
        world
            .admin("grant OPERATOR to OWNER_admin with admin true, inherit false, set false")
            .await;
    }
    world.db.url(&format!("{}_admin", world.db.owner))
}

pub async fn run_all(server: &Server) {
    for (kind, is_removed_first) in [
        (Kind::Lease, true),
        (Kind::Tokens, false),
        (Kind::Keys, true),
        (Kind::Keys, false),
    ] {
        purge(server, kind, is_removed_first).await;
    }
}

async fn purge(server: &Server, kind: Kind, is_removed_first: bool) {
    let mut guarded = Guarded::declare(server, kind).await;
    let original = schema(&guarded).await;
    if kind == Kind::Keys {
        guarded.world.spec["sharedTables"][0]["keyColumn"] = "id".into();
    }
    guarded.world.mode = GuardMode::Observe;
    guarded
        .boundary("uid")
        .examine_now(&guarded.request())
        .await
        .unwrap();
    guarded.world.mode = GuardMode::Enforce;
    guarded.prove("uid").await;
    guarded.take_over(1).await;
    guarded.take_over(2).await;
    let url = administrator(&guarded).await;
    let memberships = format!(
        "select row(roleid, grantor)::text from pg_auth_members where member = '{}_admin'::regrole",
        guarded.world.db.owner
    );
    let before = texts(&guarded.world.db.admin, &memberships).await;

    let (code, output) = fencedlock(&PURGE[..6], "", Some(&url));
    assert!(
        code == 1 && output.contains("no worker uses the library"),
        "{output}"
    );
    assert_eq!(guarded.unclaimed_write().await, "FL001");
    if is_removed_first {
        assert!(succeed(&REMOVE, &url).contains("public.t"));
        assert_eq!(guarded.unclaimed_write().await, "ok");
    }
    let output = succeed(&PURGE, &url);
    assert!(
        output.contains("spec.epochFloor: 2\n"),
        "{kind:?}: {output}"
    );
    assert_eq!(schema(&guarded).await, original, "{kind:?}");
    assert_eq!(texts(&guarded.world.db.admin, &memberships).await, before);
    assert!(succeed(&PURGE, &url).contains("has no objects of team/db"));
    let drop_role = output
        .lines()
        .find_map(|line| line.split_once("drop it: "))
        .unwrap()
        .1;
    guarded
        .world
        .db
        .admin
        .batch_execute(drop_role)
        .await
        .unwrap();
    assert_eq!(
        guarded
            .world
            .admin("select to_regrole('OPERATOR') is null")
            .await,
        "t"
    );
    guarded.world.admin("drop role OWNER_admin").await;
}

#[tokio::test]
async fn a_manually_installed_guard_is_purged_without_a_trace() {
    let guarded = Guarded::declare(Server::shared(), Kind::Keys).await;
    let original = schema(&guarded).await;
    guarded.install_manually().await;
    guarded.prove("uid").await;
    let output = succeed(&PURGE, &guarded.world.db.url("postgres"));
    assert!(
        !output.contains("DROP ROLE") && output.contains("no epochFloor to keep"),
        "{output}"
    );
    assert_eq!(schema(&guarded).await, original);
}

#[tokio::test]
async fn the_script_warns_that_an_opened_guard_stays_open() {
    let guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    let apply = || {
        let mut psql = Command::new("psql");
        psql.args([
            "-X",
            &guarded.world.db.url("postgres"),
            "-c",
            &guarded.script(),
        ]);
        let output = psql.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(!apply().contains("was opened"));
    succeed(&CONFIRMED, &guarded.world.db.url("postgres"));
    assert!(apply().contains("this guard was opened"));
}

#[tokio::test]
async fn a_login_that_may_not_remove_the_guard_is_told_which_role_may() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    let db = &guarded.world.db;
    guarded
        .world
        .admin("alter role OWNER login password 'OWNER'")
        .await;
    for args in [&REMOVE[..], &PURGE[..]] {
        let (code, output) = fencedlock(args, "", Some(&db.url(&db.owner)));
        assert!(
            code == 2 && output.contains(&format!("the login of {},", db.operator)),
            "{output}"
        );
        assert_eq!(guarded.unclaimed_write().await, "FL001");
    }
    assert!(succeed(&PURGE, &db.url(&db.operator)).contains("removed schema"));
}

#[tokio::test]
async fn the_original_is_not_opened_and_an_adopted_copy_closes() {
    let server = Server::shared();
    let mut guarded = Guarded::install(server, Kind::Keys).await;
    let refuse = async |guarded: &Guarded| {
        let db = &guarded.world.db;
        db.until_disconnected(&db.operator).await;
        assert_is_not_opened_as_a_copy(guarded).await;
        assert_eq!(
            take_with(&guarded.world.web().await, "0", "1").await,
            "FL003"
        );
    };
    refuse(&guarded).await;

    // Such a copy has the same OIDs, roles and server. The original must have no session meanwhile.
    let db = &mut guarded.world.db;
    db.admin = connect(&server.url("postgres", "postgres")).await;
    let sessions = format!(
        "select count(*) from pg_stat_activity where datname = '{}'",
        db.name
    );
    until(&db.admin, &sessions, "0").await;
    db.admin
        .batch_execute(&format!("create database {0}_copy template {0}", db.name))
        .await
        .unwrap();
    db.name += "_copy";
    db.admin = db.session("postgres").await;
    succeed(&OPEN_COPY, &db.url("postgres"));
    assert_eq!(guarded.unclaimed_write().await, "ok");
    assert!(
        take(&guarded.world.web().await, "1")
            .await
            .starts_with("team/")
    );

    guarded.prove("staging").await;
    refuse(&guarded).await;
}

async fn assert_is_not_opened_as_a_copy(guarded: &Guarded) {
    let (code, output) = fencedlock(&CONFIRMED, "", Some(&guarded.world.db.url("postgres")));
    assert!(
        code == 2 && output.contains("is not a test copy"),
        "{output}"
    );
    assert_eq!(guarded.unclaimed_write().await, "FL001");
}

#[tokio::test]
async fn a_database_that_may_be_the_original_needs_a_confirmation() {
    let guarded = Guarded::install(Server::shared(), Kind::Lease).await;
    let db = &guarded.world.db;
    db.until_disconnected(&db.operator).await;
    for (change, reason) in [
        // As after a restart or a failover.
        ("select setval('BASE_home', 1)", "not restored from a dump"),
        // As after a move to another server by a dump.
        ("update BASE_fence set guarded = '{1}'", &db.operator),
        (
            "update BASE_fence set guarded = array['t'::regclass::oid]; alter role OPERATOR rename to OPERATOR_new",
            "not restored from a dump",
        ),
    ] {
        guarded.world.admin(change).await;
        let (code, output) = fencedlock(&OPEN_COPY, "", Some(&db.url("postgres")));
        assert!(
            code == 2 && output.contains(reason) && output.contains("--confirm-copy"),
            "{output}"
        );
        assert_eq!(guarded.unclaimed_write().await, "FL001");
    }
    succeed(&CONFIRMED, &db.url("postgres"));
    assert_eq!(guarded.unclaimed_write().await, "ok");
}

#[tokio::test]
async fn a_reinstalled_guard_admits_no_owner_from_before_its_removal() {
    for (kind, is_manual) in KINDS
        .into_iter()
        .flat_map(|kind| [(kind, false), (kind, true)])
    {
        let case = format!("{kind:?}, manual: {is_manual}");
        let guarded = Guarded::install(Server::shared(), kind).await;
        let worker = guarded.world.worker().await;
        let before = guarded.take_over(5).await;
        let old_ticket = if kind == Kind::Keys {
            ticket(&worker).await
        } else {
            String::new()
        };
        succeed(&REMOVE, &guarded.world.db.url("postgres"));
        // Another owner works without any fence.
        assert_eq!(guarded.unclaimed_write().await, "ok");
        if is_manual {
            guarded
                .world
                .db
                .admin
                .batch_execute(&guarded.script())
                .await
                .unwrap();
        } else {
            guarded.prove("next").await;
        }
        assert_eq!(write(&worker, &before).await, "FL002", "{case}");
        if kind == Kind::Keys {
            assert_eq!(
                take_with(&worker, &old_ticket, "1").await,
                "FL004",
                "{case}"
            );
        } else {
            let fence = guarded
                .boundary("next")
                .observe()
                .await
                .unwrap()
                .fence
                .unwrap();
            assert_eq!((fence.epoch.get(), fence.holder), (5, None), "{case}");
        }
        // An owner that still has the lock continues, with one fence even in its epoch.
        assert_eq!(
            write(&worker, &guarded.take_over(5).await).await,
            "ok",
            "{case}"
        );
    }
}

#[tokio::test]
async fn a_removed_guard_remembers_the_highest_plausible_token() {
    let guarded = Guarded::install(Server::shared(), Kind::Tokens).await;
    let worker = guarded.world.worker().await;
    guarded.take_over(5).await;
    succeed(&REMOVE, &guarded.world.db.url("postgres"));
    for token in [9, 7, 1 << 50] {
        assert_eq!(
            guarded.take_over(token).await,
            claim(token, "w"),
            "every take succeeds"
        );
    }
    guarded.prove("next").await;
    for token in [5, 7, 9] {
        assert_eq!(write(&worker, &claim(token, "w")).await, "FL002");
    }
    assert_eq!(
        [guarded.take_over(5).await, guarded.take_over(8).await],
        ["FL002", "FL002"]
    );
    assert_eq!(write(&worker, &guarded.take_over(9).await).await, "ok");
}

#[tokio::test]
async fn the_original_is_not_opened_although_no_examination_succeeds() {
    let mut guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    guarded.world.spec = guarded.world.db.spec_of(&["t", "missing"]);
    let db = &guarded.world.db;
    guarded.take_over(1).await;
    db.until_disconnected(&db.operator).await;
    assert_is_not_opened_as_a_copy(&guarded).await;

    // The number is outdated, as after a restart of the server.
    guarded.world.admin("select setval('BASE_home', 1)").await;
    let report = guarded.boundary("uid").report(&guarded.request()).await;
    assert!(format!("{report:?}").contains("missing"), "{report:?}");
    db.until_disconnected(&db.operator).await;
    assert_is_not_opened_as_a_copy(&guarded).await;
}

#[tokio::test]
async fn a_database_is_not_opened_while_an_operator_is_connected() {
    let guarded = Guarded::declare(Server::shared(), Kind::Lease).await;
    guarded.install_manually().await;
    let db = &guarded.world.db;
    let _operator = connect(&format!(
        "{}&application_name=fencedlock",
        db.url(&db.operator)
    ))
    .await;
    assert_is_not_opened_as_a_copy(&guarded).await;
    guarded.world.admin("select setval('BASE_home', 1)").await;
    assert_is_not_opened_as_a_copy(&guarded).await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_administrator_purges_each_guard_without_a_trace() {
        run_all(&Server::start("purge", &[])).await;
    }

    #[tokio::test]
    async fn a_purge_keeps_other_boundaries_and_a_ledger() {
        let server = Server::start("purge-ledger", &[]);
        let guarded = Guarded::install(&server, Kind::Keys).await;
        let world = &guarded.world;
        // The names of this boundary's objects begin like those of the purged one.
        let other = trigger("team", "db", "")["fencedlock_".len()..].replace('_', "-");
        world
            .boundary_of(&other, "rewriter")
            .examine_now(&guarded.request())
            .await
            .unwrap();
        let ledger = LedgerLocation::new("fencedlock", "charges", "team", "writer").unwrap();
        world
            .db
            .admin
            .batch_execute(&ledger.script(&Roles::default(), None))
            .await
            .unwrap();
        let url = administrator(&guarded).await;

        let output = succeed(&PURGE, &url);
        assert!(
            output.contains("other boundaries use it") && !output.contains("DROP ROLE"),
            "{output}"
        );
        let worker = world.worker().await;
        let claim = run(
            &worker,
            "select fencedlock.take_key('team/rewriter', fencedlock.ticket('team/rewriter'))",
        )
        .await;
        assert_eq!(
            [write(&worker, &claim).await, write(&worker, "").await],
            ["ok", "FL001"]
        );

        let output = succeed(
            &["guard", "remove", &other, "-n", "team", "--purge", "--yes"],
            &url,
        );
        assert!(
            output.contains("stays, because it contains") && output.contains("fencedlock.charges"),
            "{output}"
        );
        assert_eq!(
            world.admin("select count(*) from fencedlock.charges").await,
            "0"
        );
        assert_eq!(
            world
                .admin("select to_regproc('fencedlock.take_key') is null")
                .await,
            "t"
        );
    }

    #[tokio::test]
    async fn a_copy_on_a_server_without_the_original_roles_is_opened_for_every_role() {
        let laptop = Server::start("laptop", &[]);
        let root = connect(&laptop.url("postgres", "postgres")).await;
        root.batch_execute(
            "create role dev login password 'dev'; create role tester login password 'tester'",
        )
        .await
        .unwrap();
        for (index, (kind, part)) in KINDS
            .map(|kind| (kind, None))
            .into_iter()
            .chain([(Kind::Keys, Some("--schema-only"))])
            .enumerate()
        {
            let guarded = Guarded::install(Server::shared(), kind).await;
            let former = guarded.take_over(7).await;
            guarded.take_over(8).await;
            let original = guarded.world.db.url("postgres");
            let dump = tool(&guarded, "pg_dump", &["--format=custom", &original], &[]).await;
            let name = format!("copy{index}");
            root.batch_execute(&format!("create database {name} owner dev"))
                .await
                .unwrap();
            let url = laptop.url("dev", &name);
            let restore: Vec<_> = ["--no-owner", "--no-acl", "--dbname", &url]
                .into_iter()
                .chain(part)
                .collect();
            tool(&guarded, "pg_restore", &restore, &dump).await;
            run(&connect(&url).await, "grant select, update on t to tester").await;
            let tester = connect(&laptop.url("tester", &name)).await;

            let (code, output) = fencedlock(&OPEN_COPY[..2], "", Some(&url));
            assert!(
                code == 1 && output.contains("only on a test copy"),
                "{output}"
            );
            assert_eq!(run(&tester, WRITE).await, "FL001");
            for _ in 0..2 {
                let output = succeed(&OPEN_COPY, &url);
                assert!(
                    part.is_some() || output == "opened the guard of team/db\n",
                    "{output}"
                );
            }
            assert_eq!(
                [write(&tester, "").await, write(&tester, &former).await],
                ["ok", "FL002"],
                "{kind:?}"
            );
            let claim = match kind {
                Kind::Lease => continue,
                Kind::Tokens => run(
                    &tester,
                    "select fencedlock.take('team/writer', fencedlock.floor('team/writer'), 1, 'a')",
                )
                .await,
                Kind::Keys => take(&tester, "1").await,
            };
            assert!(claim.starts_with("team/writer="), "{kind:?}: {claim}");
            assert_eq!(write(&tester, &claim).await, "ok", "{kind:?}");
        }
        assert_eq!(
            succeed(&OPEN_COPY, &laptop.url("dev", "postgres")),
            "this database has no guard\n"
        );
    }
}
