//! Each way around the guard is opened, and must be named.

use fencedlock_mysql::MySql;
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use serde_json::json;

/// The bypasses, each prefixed with `!` if a writer can use it.
async fn bypasses(backend: &MySql) -> String {
    let found = examine(backend).await.bypasses();
    found
        .iter()
        .map(|bypass| {
            format!(
                "{}{}\n",
                if bypass.is_writer_bypass() { "!" } else { "" },
                bypass.message
            )
        })
        .collect()
}

#[tokio::test]
async fn privileges_and_routines_are_named() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    assert_eq!(bypasses(&backend).await, "");
    let replay = if is_mariadb() {
        "binlog replay"
    } else {
        "replication_applier"
    };
    for (open, expected) in [
        (
            "grant drop on app.t to eve",
            "role \"eve\" has DROP on table app.t",
        ),
        (
            "grant alter on `a%`.* to eve",
            "role \"eve\" has ALTER on table app.t",
        ),
        ("grant trigger on *.* to eve", "has TRIGGER on table app.t"),
        (
            "grant update (claim) on fencedlock.fences to eve",
            "has UPDATE on the guard's schema",
        ),
        (
            "grant create temporary tables on fencedlock.* to eve",
            "has CREATE TEMPORARY TABLES",
        ),
        (
            "grant insert on mysql.db to eve",
            "has INSERT on the grant tables",
        ),
        (
            "grant create user on *.* to eve",
            "has CREATE USER on the server",
        ),
        (&format!("grant {replay} on *.* to eve"), " on the server"),
        (
            "grant drop on app.* to inner_role; grant inner_role to outer_role; grant outer_role to eve",
            "through role \"inner_role\"",
        ),
        (
            "grant update on fencedlock.* to inner_role; grant inner_role to worker",
            "!writer role \"worker\" has UPDATE",
        ),
        (
            "create procedure app.p() truncate app.t; grant execute on procedure app.p to worker",
            "!user \"worker\" may call routine app.p",
        ),
    ] {
        server.sql(&format!(
            "create user eve; create role inner_role; create role outer_role; {open}"
        ));
        let found = bypasses(&backend).await;
        assert!(found.contains(expected), "{open}: {found}");
        server
            .sql("drop user eve; drop role inner_role; drop role outer_role; drop procedure if exists app.p");
    }
    assert_eq!(bypasses(&backend).await, "");

    // An operator that cannot see the whole catalogue proves nothing.
    server.sql("revoke references on *.* from fencedlock");
    let error = backend
        .report(&ExamineRequest::default())
        .await
        .unwrap_err();
    assert!(error.to_string().contains("REFERENCES"), "{error}");
}

#[tokio::test]
async fn every_ancestor_of_a_cascade_must_be_declared() {
    let server = Server::new();
    server.sql(
        "create schema other; create table other.top (id int primary key); grant select, delete on other.* to worker; \
         create table app.middle (id int primary key, foreign key (id) references other.top (id) on delete cascade); \
         insert into other.top values (1), (2); insert into app.middle values (1), (2); \
         create table app.leaf (id int, foreign key (id) references app.middle (id) on delete set null); \
         insert into app.leaf values (1), (2)",
    );
    let tables = [("app", "leaf"), ("app", "middle"), ("other", "top")]
        .map(|(schema, name)| json!({"schema": schema, "name": name}));
    let declared = |count| boundary("Enforce", json!({"tables": tables[..count]}));
    let mut former = server.worker(1).await;
    let found = bypasses(&server.backend(&declared(1))).await;
    assert!(
        found.contains("undeclared table app.middle")
            && found.contains("undeclared table other.top"),
        "{found}"
    );

    let partial = server.backend(&declared(2));
    activate(&partial, 2).await;
    assert!(
        bypasses(&partial)
            .await
            .contains("!writer role \"worker\" has DELETE on undeclared table other.top")
    );
    assert_eq!(
        former
            .text("delete from other.top where id = 1; select count(id) from app.leaf")
            .await,
        "1"
    );

    server.sql("revoke select, delete on other.* from worker");
    assert!(
        bypasses(&partial)
            .await
            .contains("undeclared table other.top cascades to app.")
    );
    server.sql("grant select, delete on other.* to worker");

    server.grant(&declared(3), &[]);
    prove(&server.backend(&declared(3))).await;
    assert_eq!(former.code("delete from other.top").await, NOT_OWNER);
}

#[tokio::test]
async fn grant_all_is_a_limit_that_a_worker_user_removes() {
    let server = Server::new();
    server.sql("grant all on app.* to worker");
    let backend = server.enforcing();
    activate(&backend, 2).await;
    assert_eq!(limits(&prove(&backend).await), ["UnclaimedWritesPass"]);
    assert_eq!(server.worker(1).await.code("truncate app.t").await, OK);

    let exempt = json!([{"user": "admin", "reason": "break-glass"}, {"user": "worker", "reason": "migrations"}]);
    let separate = boundary(
        "Enforce",
        json!({"writerUsers": ["job"], "exemptUsers": exempt}),
    );
    server.sql(
        &(print(&separate, &["--worker-role", "job"])
            + "alter user job identified by 'job' account unlock"),
    );
    assert_eq!(limits(&prove(&server.backend(&separate)).await), [""; 0]);
    let mut job = server.claiming("job", &claim(2)).await;
    assert_eq!(
        [job.code(INSERT).await, job.code("truncate app.t").await],
        [OK, 1142]
    );

    server.sql("grant all on *.* to job");
    assert!(
        bypasses(&server.backend(&separate))
            .await
            .starts_with("!writer role \"job\"")
    );
}
