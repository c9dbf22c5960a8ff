//! Compares workloads in short, alternating rounds. The machine's speed drifts, but little within one round, so the
//! ratios of single rounds vary far less than the rates do.

use std::{
    fs,
    time::{Duration, Instant},
};

use futures::future::join_all;

use super::size::sized;

/// The time for which one side runs in a round.
const TURN: Duration = Duration::from_millis(200);

/// What one side of a comparison has measured in each round.
#[derive(Clone, Default)]
pub struct Side {
    /// Operations per second.
    pub rates: Vec<f64>,
    /// The server's CPU seconds per operation.
    pub server_cpu: Vec<f64>,
}

/// Runs each side once in each round, in rotating order, after one round that warms the caches. `turn` gets the number
/// of the side, and returns how many operations it has completed.
pub async fn alternate<const SIDES: usize>(
    rounds: usize,
    server_pid: u32,
    mut turn: impl AsyncFnMut(usize) -> f64,
) -> [Side; SIDES] {
    for index in 0..SIDES {
        turn(index).await;
    }

    let mut sides: [Side; SIDES] = std::array::from_fn(|_| Side::default());
    for round in 0..sized(rounds, 1) {
        for index in (0..SIDES).map(|position| (round + position) % SIDES) {
            let (cpu_before, started) = (cpu_seconds(server_pid), Instant::now());
            let operations = turn(index).await;
            sides[index]
                .rates
                .push(operations / started.elapsed().as_secs_f64());
            sides[index]
                .server_cpu
                .push((cpu_seconds(server_pid) - cpu_before) / operations);
        }
    }
    sides
}

/// Lets all clients repeat an operation for one turn, and returns how many they have completed.
pub async fn repeat<C>(clients: &mut [C], operation: impl AsyncFn(&mut C)) -> f64 {
    repeat_for(TURN, clients, operation).await
}

/// Like [`repeat`], for operations that need a longer turn.
pub async fn repeat_for<C>(
    turn: Duration,
    clients: &mut [C],
    operation: impl AsyncFn(&mut C),
) -> f64 {
    let end = Instant::now() + sized(turn, Duration::ZERO);
    let run = async |client: &mut C| {
        let mut count = 0.0;
        loop {
            operation(client).await;
            count += 1.0;
            if Instant::now() >= end {
                return count;
            }
        }
    };
    join_all(clients.iter_mut().map(run))
        .await
        .into_iter()
        .sum()
}

/// The CPU time of a process's present threads and children. `/proc/PID/stat` counts in steps of 10 ms, which is too
/// coarse for a turn.
fn cpu_seconds(pid: u32) -> f64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let mut seconds = 0.0;
    for thread in threads {
        // A thread may end meanwhile.
        let read = |file| fs::read_to_string(thread.path().join(file)).unwrap_or_default();
        let nanoseconds = read("schedstat")
            .split(' ')
            .next()
            .and_then(|field| field.parse::<f64>().ok());
        seconds += nanoseconds.unwrap_or_default() / 1e9;
        seconds += read("children")
            .split_whitespace()
            .map(|child| cpu_seconds(child.parse().unwrap()))
            .sum::<f64>();
    }
    seconds
}
