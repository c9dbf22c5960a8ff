//! Scheduled events, which all write as the login `event_scheduler`.

use fencedlock_test_servers::{FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;

/// Runs an event of `web` once, and returns whether its write landed.
async fn run_event(server: &Server, name: &str) -> bool {
    server.sql_as(
        "web",
        &format!("create event app.{name} on schedule at now() do insert into app.t (v) values ('{name}')"),
    );
    // The server drops the event after its run.
    eventually("the event to run", async || {
        server.sql("show events from app").is_empty()
    })
    .await;
    server.sql(&format!("select count(*) from app.t where v = '{name}'")) == "1"
}

#[tokio::test]
async fn events_are_listed_in_mode_observe_and_admitted_by_shared_with() {
    let server = Server::with_options(&["--event-scheduler=ON"]);
    server.sql("grant event on app.* to web");
    let observing = server.backend(&shared("Observe", "t"));
    activate(&observing, 2).await;
    assert!(run_event(&server, "observed").await);
    assert_eq!(
        examine(&observing).await.observed_writers[0].role,
        "event_scheduler"
    );
    server.assert_guarded(&observing, "Observe").await;

    prove(&server.backend(&shared("Enforce", "t"))).await;
    assert!(!run_event(&server, "refused").await);

    let mut declared = shared("Enforce", "t");
    declared["spec"]["mysql"]["sharedWith"] = json!(["web", "event_scheduler"]);
    let backend = server.backend(&declared);
    prove(&backend).await;
    assert!(run_event(&server, "admitted").await);
    server.assert_guarded(&backend, "Enforce").await;
    assert_eq!(limits(&prove(&backend).await), [""; 0]);

    // Whoever may define an event can now write without a claim.
    server.sql("create schema jobs; grant event on jobs.* to worker");
    assert_eq!(limits(&prove(&backend).await), ["UnclaimedWritesPass"]);
    server.sql("create user eve; grant event on jobs.* to eve");
    prove(&backend).await;
    server.sql("grant insert on app.t to eve");
    assert!(
        examine(&backend).await.bypasses()[0]
            .message
            .contains("has EVENT")
    );
}
