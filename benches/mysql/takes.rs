//! Measures whether the takes of different keys share their commits, when those are slow. Only MySQL gives a
//! meaningful result: MariaDB ends its delay as soon as another transaction waits for a lock.

use std::time::Duration;

use fencedlock_lab::bench::{
    results::{Goal, Results},
    rounds::{alternate, repeat_for},
};
use fencedlock_test_servers::mysql::{Server, Session, prove, slow_commits};

use crate::{flavor, pid};

const COMMIT_MICROSECONDS: u32 = 50_000;
const CLIENTS: [usize; 2] = [1, 16];
const ROUNDS: usize = 6;
/// Long enough that the last takes of a turn, which have fewer companions, hardly count.
const TURN: Duration = Duration::from_secs(2);

pub async fn measure(results: &mut Results) {
    let server = Server::new();
    prove(&server.checking("Enforce")).await;
    let mut workers = Vec::new();
    for key in 0..CLIENTS[1] {
        workers.push((server.session("worker").await, key.to_string()));
    }
    server.sql(&slow_commits(COMMIT_MICROSECONDS));

    let take = async |(session, key): &mut (Session, String)| {
        drop(session.take_checked(key).await.unwrap())
    };
    let turn = async |side: usize| repeat_for(TURN, &mut workers[..CLIENTS[side]], &take).await;
    let [one, many] = alternate(ROUNDS, pid(&server), turn).await;
    results.add_comparison(
        &format!("{}_takes_16_clients_over_1", flavor()),
        &many,
        &one,
        Goal::AtLeast(5.0),
    );
}
