//! Each poll reports whether the server answered.

use std::sync::Arc;

use fencedlock_core::api::WritesPerEpoch;
use fencedlock_store::{Backend, StoreError};
use fencedlock_test_servers::postgres::{Db, Server};
use fencedlock_testkit::{TIMEOUT, proxy::Proxy};
use tokio::{sync::mpsc, task::JoinSet};

use crate::conditional::{App, HELD};

/// The results of a boundary's polls.
struct Polls {
    results: mpsc::UnboundedReceiver<Result<(), StoreError>>,
    _task: JoinSet<()>,
}

impl Polls {
    fn of(boundary: &dyn Backend) -> Self {
        let (sender, results) = mpsc::unbounded_channel();
        let on_poll = Arc::new(move |result: Result<_, _>| _ = sender.send(result.map(drop)));
        let mut task = JoinSet::new();
        task.spawn(boundary.follow(Arc::new(drop), on_poll).unwrap());
        Self {
            results,
            _task: task,
        }
    }

    /// Waits for a poll that the server answers, or for one that it does not.
    async fn until(&mut self, is_answered: bool) {
        let wait = async { while self.results.recv().await.unwrap().is_ok() != is_answered {} };
        tokio::time::timeout(TIMEOUT, wait)
            .await
            .expect("a poll with that result");
    }
}

#[tokio::test]
async fn a_server_that_refuses_connections_or_hangs_is_reported_until_it_answers() {
    let case = async |is_managed: bool, fail: fn(&Proxy, bool)| {
        let mut app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
        let proxy = Proxy::to(([127, 0, 0, 1], app.db.port).into()).await;
        app.db.port = proxy.address.port();
        let mut polls = if is_managed {
            Polls::of(&app.db.fenced(1, "a").await)
        } else {
            Polls::of(&app.boundary(HELD, WritesPerEpoch::Many))
        };
        polls.until(true).await;
        fail(&proxy, true);
        polls.until(false).await;
        fail(&proxy, false);
        polls.until(true).await;
    };
    tokio::join!(
        case(true, Proxy::refuse),
        case(true, Proxy::hold),
        case(false, Proxy::refuse),
        case(false, Proxy::hold)
    );
}

#[tokio::test]
async fn a_rejected_login_is_an_answer() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    db.admin
        .batch_execute(&format!("alter role {} password 'other'", db.operator))
        .await
        .unwrap();
    Polls::of(&boundary).until(true).await;
}
