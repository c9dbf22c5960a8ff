//! Runs the worker without a takeover, to learn its messages and to rule out a drill that could not fail.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::{
    copy::{End, Run, WorkerCopy},
    plan::Plan,
    stage::Stage,
};
use crate::{
    data::Observation,
    inconclusive::{Inconclusive, Reason},
    relay::{Aim, Landmarks, Volume, sockets},
};

/// The number of pauses between messages in which the data is watched.
const WATCHED_PAUSES: usize = 32;

/// How long a single delivered message may wait for its answer.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);

/// How often the worker's connections are listed.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What one undisturbed run of the worker looks like.
#[derive(Clone, Debug)]
pub(super) struct Calibration {
    pub(super) messages: usize,
    pub(super) landmarks: Landmarks,
    /// The index of each message's route.
    pub(super) routes: Vec<usize>,
    pub(super) volume: Volume,
    pub(super) duration: Duration,
    /// Whether the data test gives different results before and after a run. A test of an invariant passes both times.
    pub(super) shows_work: bool,
}

/// An undisturbed run, and the data after it.
struct Rehearsal {
    run: Run,
    duration: Duration,
    data: Observation,
    /// The addresses to which the worker had a connection.
    peers: BTreeSet<SocketAddr>,
}

/// Runs the worker several times without a takeover. Fails if the trials could not detect a late write.
pub(super) async fn calibrate(stage: &mut Stage<'_>) -> Result<Calibration, Inconclusive> {
    let plan = stage.plan;

    // The first run may create tables or fill caches, so it is not the one that is measured.
    stage.reset().await?;
    let first = rehearse(stage).await?;
    check_run(plan, &first)?;

    stage.free_lock().await?;
    let repeated = rehearse(stage).await?;
    check_data(
        &repeated,
        "after a second run without --reset. A successor repeats the work, so make the worker skip what is done, \
         or make the check accept two runs",
    )?;

    stage.reset().await?;
    let initial = stage.observe().await?;
    let measured = rehearse(stage).await?;
    check_run(plan, &measured)?;

    let shows_work = !initial.equals(&measured.data);
    if let Observation::State(_) = initial {
        let again = stage.observe().await?;
        check_state(shows_work, again.equals(&measured.data))?;
        check_repetition_is_visible(&first, &repeated, &measured)?;
    } else if !shows_work && plan.work.is_some() {
        return Err(Inconclusive::new(
            Reason::NoTakeover,
            "--check also passes before the worker has run, so with --work nothing shows whether the second copy takes \
             over. Let the check fail until the work is done",
        ));
    } else if !shows_work {
        check_work_was_reset(&first, &repeated, &measured)?;
    }

    let traffic = &measured.run.traffic;
    if shows_work {
        watch_pauses(stage, traffic.messages.len()).await?;
    }

    Ok(Calibration {
        messages: traffic.messages.len(),
        landmarks: Landmarks::new(&traffic.marks(), &first.run.traffic.marks()),
        routes: traffic
            .messages
            .iter()
            .map(|message| message.route)
            .collect(),
        volume: traffic.volume,
        duration: measured.duration,
        shows_work,
    })
}

/// Runs one copy to its end, and then looks at the data.
async fn rehearse(stage: &mut Stage<'_>) -> Result<Rehearsal, Inconclusive> {
    let mut copy = stage.start_copy(Aim::NOTHING).await?;
    let began = Instant::now();
    let peers = watch_peers(&mut copy).await?;
    let run = copy.finish().await?;

    Ok(Rehearsal {
        duration: run.ended_at - began,
        run,
        data: stage.observe().await?,
        peers,
    })
}

/// Collects the copy's connections until its run ends. A very short connection can escape this.
async fn watch_peers(copy: &mut WorkerCopy) -> Result<BTreeSet<SocketAddr>, Inconclusive> {
    let mut peers = BTreeSet::new();
    loop {
        peers.extend(
            copy.process
                .group()
                .into_iter()
                .flat_map(sockets::peers_of_group),
        );
        if copy.process.exit_within(POLL_INTERVAL).await?.is_some() || copy.time_left().is_zero() {
            return Ok(peers);
        }
    }
}

/// Checks that an undisturbed run succeeded, used only the relays, and left data that passes `--check`.
fn check_run(plan: &Plan, rehearsal: &Rehearsal) -> Result<(), Inconclusive> {
    let run = &rehearsal.run;
    if !run.end.is_success() {
        let message = explain_failure(plan, run);
        return Err(
            Inconclusive::new(Reason::WorkerFailed, message).with_output(run.output.clone())
        );
    }

    let result = check_routes(plan, rehearsal).and_then(|()| {
        check_data(
            rehearsal,
            "after one run of the worker. Correct the check, or make --reset restore the data and free the lock",
        )
    });
    result.map_err(|mut inconclusive| {
        if run.end == End::Terminated {
            inconclusive.message += ". The drill terminated the worker after --work, which includes its start-up: try a longer one";
        }
        inconclusive
    })
}

/// Says that the worker failed without a stall, and names the likely cause.
fn explain_failure(plan: &Plan, run: &Run) -> String {
    let failure = format!("the worker {} without a stall", run.end.describe());
    if let Some((route, error)) = &run.traffic.unreachable {
        let variable = plan.routes[*route].variable();
        return format!("{failure}. The relay cannot connect to the server in {variable}: {error}");
    }

    let mut routes = plan.routes.iter().enumerate();
    let renamed = routes.find_map(|(index, route)| {
        let host = route
            .renamed_host()
            .filter(|_| run.traffic.uses_tls(index))?;
        Some((route.variable(), host))
    });
    if let Some((variable, host)) = renamed {
        return format!(
            "{failure}. It uses TLS for {variable}, and reaches the relay as 127.0.0.1, which does not match a \
             certificate for {host}. For the drill, use a test server without TLS or with a certificate for \
             localhost, or turn off the check of the host name, such as with sslmode=verify-ca"
        );
    }

    if run.end == End::TimedOut {
        return format!(
            "{failure}. Raise --timeout, or pass --work DURATION for a worker that does not exit by itself"
        );
    }

    format!("{failure}. Run it alone after --reset, and make it exit with 0")
}

/// Checks that the worker used every relay, and no server behind one directly.
fn check_routes(plan: &Plan, rehearsal: &Rehearsal) -> Result<(), Inconclusive> {
    for (index, route) in plan.routes.iter().enumerate() {
        let variable = route.variable();
        let mut servers = route.destinations().flatten();
        let is_peer = |server: &SocketAddr| {
            let mut peers = rehearsal.peers.iter();
            peers.any(|peer| sockets::is_same_server(*peer, *server))
        };

        let message = if !rehearsal.run.traffic.uses(index) {
            format!(
                "the worker sent nothing through {variable}. It has to read that variable itself, and not get the \
                 address from an argument or a file. It also needs work to do and a free lock after --reset"
            )
        } else if servers.any(is_peer) {
            format!(
                "the worker also connects directly to the server in {variable}. Add --via for its other variable, \
                 or stop its driver from discovering servers, such as with MongoDB's directConnection=true"
            )
        } else {
            continue;
        };
        let output = rehearsal.run.output.clone();
        return Err(Inconclusive::new(Reason::RelayBypassed, message).with_output(output));
    }
    Ok(())
}

fn check_data(rehearsal: &Rehearsal, when: &str) -> Result<(), Inconclusive> {
    match rehearsal.data.failed_check() {
        Some(output) => {
            let message = format!("--check fails without a stall, {when}");
            Err(Inconclusive::new(Reason::CheckFailsWithoutStall, message)
                .with_output(output.to_owned()))
        }
        None => Ok(()),
    }
}

fn check_state(shows_work: bool, is_stable: bool) -> Result<(), Inconclusive> {
    let message = if !is_stable {
        "the output of --state changes while no worker runs. Sort it, leave out the time and other writers' data, \
         or use --check"
    } else if !shows_work {
        "a run of the worker does not change the output of --state. Print what the worker writes, and make --reset \
         restore the data and free the lock"
    } else {
        return Ok(());
    };
    Err(Inconclusive::new(Reason::StateNotUsable, message))
}

/// A former owner that overwrites a value with the same value leaves no trace in the state.
fn check_repetition_is_visible(
    first: &Rehearsal,
    repeated: &Rehearsal,
    measured: &Rehearsal,
) -> Result<(), Inconclusive> {
    let repeats_the_work = repeated
        .run
        .traffic
        .volume
        .reaches(measured.run.traffic.volume);
    let always_writes_the_same =
        repeated.data.equals(&first.data) && measured.data.equals(&first.data);

    if repeats_the_work && always_writes_the_same {
        return Err(Inconclusive::new(
            Reason::StateNotUsable,
            "every run leaves the same output of --state, so a late write would not show. Print something that \
             differs between runs, such as a version or the time of the write, or let --expire also change the \
             worker's input",
        ));
    }
    Ok(())
}

/// A worker with nothing to do would pass at every point.
fn check_work_was_reset(
    first: &Rehearsal,
    repeated: &Rehearsal,
    measured: &Rehearsal,
) -> Result<(), Inconclusive> {
    let [first, repeated, measured] =
        [first, repeated, measured].map(|rehearsal| rehearsal.run.traffic.volume.requests);
    if measured <= repeated && measured * 10 < first * 9 {
        let message = format!(
            "the worker sent {first} requests in its first run, but only {measured} in later ones. Make --reset \
             restore its work and free the lock, and let --check fail until the work is done"
        );
        return Err(Inconclusive::new(Reason::WorkNotReset, message));
    }
    Ok(())
}

/// The data in the pause after a message, before the worker has gone on.
struct Pause {
    after_message: usize,
    responses: usize,
    data: Observation,
}

impl Pause {
    /// Fails if the data changed in this pause, which ended when the worker had sent `messages`.
    fn check(
        &self,
        messages: usize,
        responses: usize,
        data: &Observation,
    ) -> Result<(), Inconclusive> {
        let was_quiet = self.after_message == messages && self.responses == responses;
        if was_quiet && !self.data.equals(data) {
            return Err(Inconclusive::new(
                Reason::RelayBypassed,
                "the data changed while the relay delivered nothing. Add --via for each store that the worker writes \
                 to, and stop other writers. If the store shows a write only later, wait for that in --check or --state",
            ));
        }
        Ok(())
    }
}

/// Delivers messages one at a time to a suspended worker. The data must not change between them.
async fn watch_pauses(stage: &mut Stage<'_>, messages: usize) -> Result<(), Inconclusive> {
    stage.reset().await?;
    let mut pause = Some(Pause {
        after_message: 0,
        responses: 0,
        data: stage.observe().await?,
    });
    let mut copy = stage
        .start_copy(Aim::Numbers(messages_around_watched_pauses(messages)))
        .await?;

    while let Some(message) = copy.suspend_at_next_message().await? {
        let number = message.number;
        if let (Some(pause), Some(data)) = (pause.take(), stage.try_observe().await?) {
            pause.check(number - 1, copy.relay.traffic().responses, &data)?;
        }

        message.deliver();
        if copy
            .relay
            .until(ANSWER_LIMIT, |traffic| traffic.is_answered(number))
            .await
        {
            let responses = copy.relay.traffic().responses;
            pause = stage.try_observe().await?.map(|data| Pause {
                after_message: number,
                responses,
                data,
            });
        }

        copy.resume();
    }

    // The worker may fail here, because its lock can expire during the pauses.
    let traffic = copy.finish().await?.traffic;
    let data = stage.observe().await?;
    pause.map_or(Ok(()), |pause| {
        pause.check(traffic.messages.len(), traffic.responses, &data)
    })
}

/// The messages before and after evenly spread pauses, including the first and the last.
fn messages_around_watched_pauses(messages: usize) -> BTreeSet<usize> {
    let step = messages.div_ceil(WATCHED_PAUSES).max(1);
    (0..messages)
        .step_by(step)
        .chain([messages.saturating_sub(1), messages])
        .flat_map(|pause| [pause, pause + 1])
        .collect()
}
