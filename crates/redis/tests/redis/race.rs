//! Former owners write as fast as they can while the next one is activated: nothing of theirs lands
//! afterwards.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use fencedlock_core::api::GuardMode::Enforce;
use fencedlock_redis::Template;
use fencedlock_test_servers::redis::{Server, activate, connect_as_owner, password};

/// The number of takeovers.
const ROUNDS: u64 = 6;
/// The number of connections per owner.
const CONNECTIONS: usize = 4;

/// Counts the rounds in which a former owner's write took effect after the activation.
async fn late_rounds(template: Template) -> usize {
    let server = Server::new();
    let boundary = server.boundary(Enforce).with_template(template);
    let mut late = 0;
    let mut admin = server.admin().await;
    for epoch in 1..=ROUNDS {
        activate(&boundary, epoch, "a").await;
        let url = server.url("x", "x");
        let written = Arc::new(AtomicU64::new(0));
        let writers = (0..CONNECTIONS).map(|_| {
            let url = url.clone();
            let written = Arc::clone(&written);
            tokio::spawn(async move {
                let mut connection = connect_as_owner(&url, &password("a"), epoch).await.unwrap();
                // Bound the loop, because a defective guard never stops the writers.
                while written.fetch_add(1, Ordering::Relaxed) < 2_000
                    && redis::cmd("SET")
                        .arg("ledger:x")
                        .arg(epoch)
                        .exec_async(&mut connection)
                        .await
                        .is_ok()
                {}
            })
        });
        let writers: Vec<_> = writers.collect();
        while written.load(Ordering::Relaxed) < 100 {
            tokio::task::yield_now().await;
        }
        // Move the fence to an epoch without a holder.
        activate(&boundary, epoch + 1000, "").await;
        redis::cmd("SET")
            .arg("ledger:x")
            .arg("new")
            .exec_async(&mut admin)
            .await
            .unwrap();
        futures::future::join_all(writers).await;
        let now: String = redis::cmd("GET")
            .arg("ledger:x")
            .query_async(&mut admin)
            .await
            .unwrap();
        late += usize::from(now != "new");
        // Reset the fence for the next round.
        redis::cmd("DEL")
            .arg("fencedlock:{team/ledger}")
            .exec_async(&mut admin)
            .await
            .unwrap();
    }
    late
}

#[tokio::test(flavor = "multi_thread")]
async fn no_write_of_a_former_owner_lands_after_an_activation() {
    assert_eq!(late_rounds(Template::HONEST).await, 0);
    let defect = Template {
        closing: &[&["ACL", "SETUSER", "{user}", "resetpass"]],
        ..Template::HONEST
    };
    assert!(late_rounds(defect).await > 0);
}
