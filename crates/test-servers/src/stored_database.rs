//! Loads an earlier version's database dump into a test server.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU32, Ordering},
};

use fencedlock_core::api::{GuardMode, WriteBoundary};
use fencedlock_postgres::{BoundaryRef, script};
use fencedlock_testkit::stored::StoredVersion;

use crate::postgres::{Db, Server, connect};

/// Roles are server-wide, so each version's roles are created only once.
static ROLES: tokio::sync::Mutex<BTreeSet<String>> = tokio::sync::Mutex::const_new(BTreeSet::new());

/// Updates the table OIDs that the guards record. Loading a dump changes OIDs, whereas a real upgrade does
/// not.
pub const SAME_TABLES: &str = "
do $$ declare guard record; begin
  for guard in select tgname, array_agg(tgrelid order by tgrelid) as tables from pg_trigger
      where tgname like 'fencedlock\\_%' and to_regclass(format('fencedlock.%I', substr(tgname, 12) || '_fence')) is not null
      group by 1 loop
    execute format('update fencedlock.%I set guarded = $1 where guarded <> ''{}''',
      substr(guard.tgname, 12) || '_fence') using guard.tables;
  end loop;
end $$";

/// Creates a database from a version's dump, with the UID replacements in `uids`.
pub async fn load(stored: &StoredVersion, uids: &[(String, String)]) -> Db {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let server = Server::shared();
    let version = &stored.version;
    let name = format!("compat_{version}_{}", COUNT.fetch_add(1, Ordering::Relaxed));
    let root = connect(&server.url("postgres", "postgres")).await;
    {
        let mut created = ROLES.lock().await;
        if created.insert(version.clone()) {
            root.batch_execute(&stored.text("roles.sql")).await.unwrap();
        }
    }
    root.batch_execute(&format!("create database {name}"))
        .await
        .unwrap();
    let loading = connect(&server.url("postgres", &name)).await;
    let dump = uids
        .iter()
        .fold(stored.text("database.sql"), |text, (old, new)| {
            text.replace(old, new)
        });
    loading.batch_execute(&dump).await.unwrap();
    loading
        .batch_execute(&format!(
            "{SAME_TABLES}; grant create on database {name} to operator_{version}, owner_{version}"
        ))
        .await
        .unwrap();
    let role = |role: &str| format!("{role}_{version}");
    // The dump left its settings on the other connection.
    let admin = connect(&server.url("postgres", &name)).await;
    Db {
        port: server.port,
        name,
        admin,
        operator: role("operator"),
        owner: role("owner"),
        writer: role("app"),
    }
}

/// Prints the guard of `stock-db` again and applies it as the table owner, as docs/postgres.md requires
/// after an upgrade.
pub async fn reapply_manual_guard(stored: &StoredVersion, db: &Db) {
    let declared: WriteBoundary = stored.declared("WriteBoundary", "stock-db");
    let boundary_ref = BoundaryRef {
        namespace: &stored.namespace(),
        boundary: "stock-db",
        lock: "stock",
        uid: "",
        generation: 0,
    };
    let printed = script(
        boundary_ref,
        &declared.spec.postgres.unwrap(),
        GuardMode::Enforce,
        &format!("looker_{}", stored.version),
    );
    run_as_owner(db, &printed).await;
}

/// Runs a script as the owner of the tables.
pub async fn run_as_owner(db: &Db, script: &str) {
    db.admin
        .batch_execute(&format!("set role {}", db.owner))
        .await
        .unwrap();
    db.admin.batch_execute(script).await.unwrap();
    db.admin.batch_execute("reset role").await.unwrap();
}
