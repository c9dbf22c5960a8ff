//! The operator's own privileges, also on managed services, and changes of privileges between proofs.

use std::sync::Arc;

use fencedlock_store::{Activation, Backend, ExamineRequest};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use serde_json::json;
use tokio::sync::mpsc::unbounded_channel;

/// What the master user of every MySQL and MariaDB service of Amazon RDS has.
const RDS: &str = "select, insert, update, delete, create, drop, reload, process, references, index, alter, show \
    databases, create temporary tables, lock tables, execute, replication slave, replication client, create view, \
    show view, create routine, alter routine, create user, event, trigger";
/// What RDS for MySQL adds, from 8.0.36. MySQL 8.4 calls SET_USER_ID SET_ANY_DEFINER.
const RDS_MYSQL: &str = ", create role, drop role, application_password_admin, role_admin, set_any_definer, xa_recover_admin";
/// What Aurora MySQL adds to that, from 3.04.
const AURORA: &str = ", connection_admin, show_routine";

/// The dynamic privileges of Azure's administrator.
const AZURE: &str =
    ", replication_applier, role_admin, session_variables_admin, show_routine, xa_recover_admin";
/// Those of `cloudsqlsuperuser` that concern the guard.
const CLOUD_SQL: &str =
    ", connection_admin, role_admin, set_any_definer, show_routine, xa_recover_admin";

/// Recreates the operator's user with what a master user can give it. Returns the script's output.
fn set_up_as_master(server: &Server, privileges: &str, declared: &serde_json::Value) -> String {
    server.sql(&format!(
        "drop user if exists master, fencedlock; create user master identified by 'master', fencedlock identified \
         by 'fencedlock'; grant {privileges} on *.* to master with grant option"
    ));
    // In MariaDB, only the creator of a role may grant it.
    if is_mariadb() {
        server.sql("drop role fencedlock_guard");
    }
    let mut script = print(declared, &["--database-epochs"]);
    // An ordinary MySQL lets this user grant dynamic privileges that it lacks, so the refusal is simulated.
    if !is_mariadb() {
        let denied = "signal sqlstate '42000' set mysql_errno = 1227;";
        let is_withheld = |line: &str| {
            ["show_routine", "connection_admin"]
                .iter()
                .any(|name| line.contains(name) && !privileges.contains(name))
                || line.contains("set_any_definer") && privileges.ends_with(AZURE)
        };
        script = script
            .lines()
            .map(|line| if is_withheld(line) { denied } else { line })
            .collect::<Vec<_>>()
            .join("\n");
    }
    server.sql_as("master", &script)
}

#[tokio::test]
async fn the_administrator_of_each_managed_service_can_set_up_an_operator() {
    let server = Server::new();
    let exempt = ["admin", "master"].map(|user| json!({"user": user, "reason": "administration"}));
    let declared = boundary("Enforce", json!({"exemptUsers": exempt}));
    let backend = server
        .backend(&declared)
        .with_database_epochs(Some(true))
        .with_poll_period(POLL_PERIOD);
    let rds = format!("{RDS}{}", if is_mariadb() { "" } else { RDS_MYSQL });

    let notes = set_up_as_master(&server, &rds, &declared);
    assert!(
        notes.contains("cannot terminate") && notes.contains("SHOW_ROUTINE") != is_mariadb(),
        "{notes}"
    );
    assert!(
        prove(&backend)
            .await
            .cannot_terminate()
            .unwrap()
            .contains("mysql.rds_kill")
    );

    // Cloud SQL and Azure have no MariaDB.
    for (dynamic, may_terminate) in [(CLOUD_SQL, true), (AZURE, false)]
        .into_iter()
        .filter(|_| !is_mariadb())
    {
        let notes = set_up_as_master(&server, &format!("{RDS}{dynamic}"), &declared);
        assert_eq!(notes.is_empty(), may_terminate, "{notes}");
        assert_eq!(
            prove(&backend).await.cannot_terminate().is_none(),
            may_terminate,
            "{dynamic}"
        );
    }

    server.sql("create procedure mysql.rds_kill(thread bigint) kill thread");
    let aurora = (!is_mariadb()).then(|| format!("{rds}{AURORA}"));
    for privileges in [rds].into_iter().chain(aurora) {
        let notes = set_up_as_master(&server, &privileges, &declared);
        assert_eq!(
            notes.is_empty(),
            is_mariadb() || privileges.ends_with(AURORA),
            "{notes}"
        );
        assert_eq!(prove(&backend).await.cannot_terminate(), None);
        let mut stalled = server.session("worker").await;
        let claim = stalled.take("team/a", "k").await;
        stalled.claim(&claim).await;
        stalled.text(&format!("start transaction; {INSERT}")).await;
        let poll = tokio::spawn(backend.follow_changes(Arc::new(|_| {})).unwrap());
        server.session("worker").await.take("team/a", "k").await;
        assert_ne!(stalled.code("commit").await, OK);
        poll.abort();
    }
}

#[tokio::test]
async fn an_operator_that_cannot_terminate_says_so_and_waits() {
    let mut server = Server::new();
    let backend = server.backend(&boundary("Enforce", json!({"patience": "0s"})));
    activate(&backend, 1).await;
    assert_eq!(prove(&backend).await.cannot_terminate(), None);
    let mut cases = vec![("connection admin on *.*", "CONNECTION ADMIN")];
    if !is_mariadb() {
        cases = vec![
            ("connection_admin on *.*", "CONNECTION_ADMIN"),
            ("select on performance_schema.*", "SELECT"),
        ];
    }
    for (epoch, (privilege, expected)) in (1..).zip(cases) {
        server.sql(&format!("revoke {privilege} from fencedlock"));
        assert!(
            prove(&backend)
                .await
                .cannot_terminate()
                .unwrap()
                .contains(expected)
        );
        let mut stalled = server.worker(epoch).await;
        stalled.text(&format!("start transaction; {INSERT}")).await;
        let outcome = backend.activate_now(&owner(epoch + 1)).await;
        assert!(matches!(outcome, Ok(Activation::Blocked(_))), "{outcome:?}");
        server.sql(&format!("grant {privilege} to fencedlock"));
        activate(&backend, epoch + 1).await;
        assert_ne!(stalled.code("commit").await, OK);
    }

    // MariaDB lists its locks without it.
    server.restart(&["--performance-schema=OFF"]);
    let cause = prove(&backend).await.cannot_terminate();
    assert_eq!(
        cause.map(|cause| cause.starts_with("performance_schema is off")),
        (!is_mariadb()).then_some(true)
    );
}

#[tokio::test]
async fn triggers_that_the_operator_may_not_see_are_not_reported_as_dropped() {
    let server = Server::new();
    let backend = server.enforcing();
    prove(&backend).await;
    server.sql("revoke trigger on app.* from fencedlock");
    let error = backend
        .report(&ExamineRequest::default())
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("needs TRIGGER on table app.t"),
        "{error}"
    );
}

#[tokio::test]
async fn the_poll_reports_changed_privileges_and_an_outage() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    server.sql("create role cleaner");
    examine(&backend).await;
    let terminate = if is_mariadb() {
        "connection admin"
    } else {
        "connection_admin"
    };
    let changes = [
        "do 0".to_owned(),
        "grant drop on app.t to worker".to_owned(),
        "revoke insert on app.* from web".to_owned(),
        "grant cleaner to web".to_owned(),
        "grant create user on *.* to cleaner".to_owned(),
        format!("revoke {terminate} on *.* from fencedlock"),
    ];
    for change in changes {
        let (events, mut received) = unbounded_channel();
        let polls = events.clone();
        // The first poll starts when the future is polled, and compares with the proof before it.
        let follow = backend.follow(
            Arc::new(move |_| _ = events.send("change")),
            Arc::new(move |result| {
                _ = polls.send(if result.is_ok() { "answer" } else { "outage" })
            }),
        );
        examine(&backend).await;
        server.sql(&change);
        let poll = tokio::spawn(follow.unwrap());
        assert_eq!(received.recv().await, Some("answer"));
        // A second round follows the first at once.
        let next = if change == "do 0" { "answer" } else { "change" };
        assert_eq!(received.recv().await, Some(next), "{change}");
        poll.abort();
    }

    let first_poll = async || {
        let (results, mut received) = unbounded_channel();
        let follow = backend.follow(
            Arc::new(|_| {}),
            Arc::new(move |result| _ = results.send(result)),
        );
        tokio::select! {
            () = follow.unwrap() => unreachable!(),
            result = received.recv() => result.unwrap(),
        }
    };
    server.sql("alter user fencedlock account lock");
    assert_eq!(first_poll().await.map(drop), Ok(()));
    drop(server);
    assert!(first_poll().await.is_err());
}
