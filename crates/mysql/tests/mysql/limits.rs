//! The number of connections that one credential uses.

use std::sync::Arc;

use fencedlock_store::{Activation, Backend, ExamineRequest, Urgency};
use fencedlock_test_servers::mysql::*;
use fencedlock_testkit::TIMEOUT;
use futures::future::join_all;
use tokio::sync::mpsc::unbounded_channel;

#[tokio::test]
async fn an_activation_does_not_wait_for_queued_examinations() {
    let server = Server::new();
    let (backend, request) = (server.enforcing(), ExamineRequest::default());
    // These proofs never start, so those that get a turn keep it.
    let urgencies = [Urgency::Routine, Urgency::Urgent].repeat(30);
    let queued = join_all(
        urgencies
            .into_iter()
            .map(|urgency| backend.examine(&request, urgency)),
    );
    tokio::select! {
        biased;
        _ = queued => panic!("the examinations are not limited"),
        outcome = tokio::time::timeout(TIMEOUT, activate(&backend, 1)) => assert_eq!(outcome, Ok(Activation::Activated)),
    }
}

mod extended {
    use super::*;

    /// As after a restart of the operator, every kind of work is requested many times at once.
    #[tokio::test]
    async fn simultaneous_work_stays_within_24_connections() {
        let server = Server::new();
        let backend = server.enforcing();
        activate(&backend, 1).await;
        server.sql("alter user fencedlock with max_user_connections 24");
        let first_poll = async |_| {
            let (results, mut received) = unbounded_channel();
            let on_poll = Arc::new(move |result| _ = results.send(result));
            tokio::select! {
                () = backend.follow(Arc::new(drop), on_poll).unwrap() => unreachable!(),
                result = received.recv() => result.unwrap().unwrap(),
            }
        };
        tokio::join!(
            join_all((0..100).map(first_poll)),
            join_all((0..100).map(async |_| backend.observe().await.unwrap())),
            join_all((0..30).map(|_| activate(&backend, 1))),
            join_all((0..15).map(|_| prove(&backend))),
        );
    }
}
