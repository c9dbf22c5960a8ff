//! The poll notices a change of everything that the bypass audit and the coverage check read.

use std::time::Duration;

use fencedlock_test_servers::{FindingsExt, follower::Follower, mysql::*};
use serde_json::json;

#[derive(PartialEq)]
enum Examines {
    Nothing,
    /// The boundary of `app.t`, but not another one on the server.
    One,
    All,
}

/// Changes that build on each other.
fn changes() -> Vec<(&'static str, Examines)> {
    use Examines::{All, Nothing, One};
    let common = [
        // Privileges.
        ("create user eve", All),
        ("grant create user on *.* to eve", All),
        ("grant drop on `a%`.* to eve", All),
        ("grant trigger on app.t to eve", All),
        ("grant update (claim) on fencedlock.fences to eve", All),
        ("grant execute on procedure other.clean to eve", All),
        ("grant cleaner to eve", All),
        ("grant event on app.* to cleaner", All),
        ("grant proxy on web to eve", All),
        ("rename user eve to eve@localhost", All),
        ("drop user eve@localhost", All),
        // Foreign keys.
        (
            "alter table other.middle add constraint up foreign key (id) references far.top (id) on update cascade",
            Nothing,
        ),
        (
            "alter table app.t add constraint down foreign key (n) references other.middle (id) on delete set null",
            One,
        ),
        ("alter table other.middle drop foreign key up", One),
        (
            "alter table far.top add foreign key (id) references other.middle (id) on delete cascade",
            Nothing,
        ),
        ("alter table app.t drop foreign key down", One),
        // Routines. One that runs as root bypasses every guard.
        ("create procedure far.unused() truncate app.t", Nothing),
        ("create procedure app.reset() truncate app.t", All),
        ("alter procedure app.reset sql security invoker", All),
        (
            "create function app.answer() returns int deterministic return 42",
            All,
        ),
        ("drop function app.answer", All),
        (
            "create definer = web procedure app.tidy() delete from app.t",
            One,
        ),
        // Tables and views that the writer may write.
        ("create table far.extra (id int)", Nothing),
        ("create table app.extra (id int)", One),
        (
            "create view app.total as select count(*) from far.extra",
            Nothing,
        ),
        (
            "create or replace view app.total as select id from far.extra",
            One,
        ),
        ("drop table app.extra", One),
        // The server.
        ("set global binlog_format = 'MIXED'", All),
        ("set global binlog_format = 'ROW'", All),
        (
            "xa start 'x'; insert into far.extra values (1); xa end 'x'; xa prepare 'x'; xa commit 'x'",
            One,
        ),
    ];
    let of_flavor = if is_mariadb() {
        vec![
            ("grant binlog replay on *.* to cleaner", All),
            (
                "change master to master_host = '127.0.0.1', master_use_gtid = no; start replica sql_thread",
                All,
            ),
        ]
    } else {
        vec![
            ("grant replication_applier on *.* to cleaner", All),
            ("set global mandatory_roles = 'cleaner'", All),
            (
                "change replication source to source_host = '127.0.0.1'; start replica sql_thread",
                All,
            ),
        ]
    };
    common.into_iter().chain(of_flavor).collect()
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn every_input_of_the_audit_is_followed() {
        let server = Server::new();
        server.sql(
            "alter table app.t add n int; grant execute on app.* to worker; create role cleaner; \
             create schema other; create table other.middle (id int primary key); create procedure other.clean() do 0; \
             create schema far; create table far.top (id int primary key); \
             alter table app.t add constraint plain foreign key (n) references other.middle (id); \
             create schema side; create table side.t (id int); create user job; grant insert on side.* to job",
        );
        let mut declared = boundary(
            "Observe",
            json!({"tables": [{"schema": "side", "name": "t"}], "writerUsers": ["job"]}),
        );
        declared["metadata"]["name"] = json!("side");
        server.grant(&declared, &[]);
        let period = Duration::from_millis(20);
        let backend = server
            .enforcing()
            .with_database_epochs(Some(true))
            .with_poll_period(period);
        let bystander = server
            .backend(&declared)
            .with_server_of(&backend)
            .with_poll_period(period);
        prove(&backend).await;
        examine(&bystander).await;
        let (mut first, mut second) = (Follower::new(&backend), Follower::new(&bystander));
        let mut reports = async || tokio::join!(first.has_changed(), second.has_changed());
        assert_eq!(reports().await, (true, true), "the first check");
        for (change, examines) in changes() {
            server.sql(change);
            assert_eq!(
                reports().await,
                (examines != Examines::Nothing, examines == Examines::All),
                "{change}"
            );
        }
        assert!(!examine(&backend).await.bypasses().is_empty());
        assert_eq!(
            reports().await,
            (false, false),
            "a check finds what the examination has found"
        );
    }
}
