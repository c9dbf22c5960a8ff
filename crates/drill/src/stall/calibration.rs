//! Runs the worker without a takeover, to learn its messages and to rule out a drill that could not fail.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use super::{
    copy::{End, Goal, Run},
    pace::Pace,
    pauses,
    plan::Plan,
    stage::{Job, Stage},
};
use crate::{
    data::{DataTest, Observation},
    inconclusive::{Inconclusive, Reason},
    relay::{
        Aim, Landmarks, Message, Patterns, Vocabulary, marks,
        sockets::{self, Connections},
    },
};

/// How often the data test is run at most, to see which servers it connects to. Other clients may connect during most runs.
const CONNECTION_TESTS: usize = 8;
/// The runs without a new connection that rule a server out. One is not enough, because the kernel's table changes while it is read.
const QUIET_TESTS: usize = 2;

/// What one undisturbed run of the worker looks like.
pub(super) struct Calibration {
    pub(super) messages: Vec<Message>,
    pub(super) landmarks: Landmarks,
    pub(super) patterns: Patterns,
    /// The messages that were seen to change the data.
    pub(super) writes: BTreeSet<usize>,
    pub(super) vocabulary: Vocabulary,
    /// The messages of further undisturbed runs.
    pub(super) other_runs: Vec<Vec<Message>>,
    /// The messages of an undisturbed run of `--successor`, if there is one.
    pub(super) successor_run: Option<Vec<Message>>,
    /// The words that the second copy sends whenever it does its work.
    pub(super) work_words: Vocabulary,
    /// The words that it sends to find out that no work is left.
    pub(super) idle_words: Vocabulary,
    /// The words that the worker sends only if it has work. There are none if each run repeats the work.
    pub(super) words_of_work_only: Vocabulary,
    /// How long the slower of the two jobs takes.
    pub(super) duration: Duration,
    /// The data before the work.
    pub(super) initial: Observation,
    /// Whether each run from the same data leaves the same data.
    pub(super) is_repeatable: bool,
    /// The other servers that the worker connects to.
    pub(super) peers: BTreeSet<SocketAddr>,
    /// `None` unless the worker is a daemon.
    pub(super) pace: Option<Pace>,
}

impl Calibration {
    pub(super) fn is_work(&self, message: &Message) -> bool {
        self.words_of_work_only
            .has_a_word_of(message.route, &message.preview)
    }

    pub(super) fn is_idle(&self, message: &Message) -> bool {
        self.pace.as_ref().is_some_and(|pace| pace.is_idle(message))
    }
}

/// An undisturbed run, and the data after it.
struct Rehearsal {
    run: Run,
    data: Observation,
    broken_invariant: Option<Observation>,
}

impl Rehearsal {
    fn duration(&self) -> Duration {
        self.run.ended_at - self.run.began_at
    }

    fn words_shared_with(&self, other: &Self) -> Vocabulary {
        self.run
            .traffic
            .vocabulary
            .shared_with(&other.run.traffic.vocabulary)
    }
}

/// Runs the worker several times without a takeover. Fails if the trials could not detect a late write.
pub(super) async fn calibrate(stage: &mut Stage<'_>) -> Result<Calibration, Inconclusive> {
    let plan = stage.plan;

    // The first run may create tables or fill caches, so it is not the one that is measured.
    stage.reset().await?;
    let first = first_rehearsal(stage, Job::Worker).await?;
    check_run(plan, Job::Worker, &first)?;

    stage.free_lock().await?;
    let repeated = rehearse(stage, Job::Worker, Goal::default()).await?;
    check_data(
        &repeated,
        "after a second run without --reset. A successor repeats the work, so make the worker skip what is done, \
         or make the check accept two runs",
    )?;

    stage.reset().await?;
    let initial = stage.observe().await?;
    let measured = rehearse(stage, Job::Worker, stage.until_done()).await?;
    check_run(plan, Job::Worker, &measured)?;
    check_data_test(stage, &initial, [&first, &repeated, &measured]).await?;
    if let Some(pace) = stage.pace(Job::Worker) {
        pace.measure(measured.run.messages());
    }
    check_change(stage, &measured).await?;

    let (writes, watched) = match plan.data_test {
        DataTest::Invariant(_) => Default::default(),
        _ => pauses::find_writes(stage, measured.run.messages()).await?,
    };
    let runs = || {
        [&first.run, &repeated.run, &measured.run]
            .into_iter()
            .chain(&watched)
    };
    let confirming: Vec<_> = [&first.run]
        .into_iter()
        .chain(&watched)
        .flat_map(|run| marks(run.messages()))
        .collect();

    let work_words = measured.words_shared_with(&first);
    let mut calibration = Calibration {
        messages: measured.run.messages().to_vec(),
        landmarks: Landmarks::new(&marks(measured.run.messages()), &confirming),
        patterns: Patterns::new(measured.run.messages(), first.run.messages()),
        writes,
        vocabulary: measured.run.traffic.vocabulary.clone(),
        other_runs: watched.iter().map(|run| run.messages().to_vec()).collect(),
        successor_run: None,
        idle_words: work_words.shared_with(&repeated.run.traffic.vocabulary),
        words_of_work_only: work_words.without(&repeated.run.traffic.vocabulary),
        work_words,
        duration: measured.duration(),
        initial,
        is_repeatable: measured.data.equals(&first.data),
        peers: runs().flat_map(|run| run.peers.clone()).collect(),
        pace: stage.pace(Job::Worker).clone(),
    };

    if plan.setup.successor.is_some() {
        calibrate_successor(stage, &mut calibration).await?;
    }
    check_peers(plan, &calibration.peers)?;
    check_tested_servers(stage, &calibration.peers).await?;
    Ok(calibration)
}

/// Learns what `--successor` sends, both before and after the worker has run.
async fn calibrate_successor(
    stage: &mut Stage<'_>,
    calibration: &mut Calibration,
) -> Result<(), Inconclusive> {
    stage.reset().await?;
    let alone = first_rehearsal(stage, Job::Successor).await?;
    check_run(stage.plan, Job::Successor, &alone)?;

    stage.reset().await?;
    let again = rehearse(stage, Job::Successor, stage.until_done()).await?;

    stage.reset().await?;
    rehearse(stage, Job::Worker, stage.until_done()).await?;
    stage.free_lock().await?;
    let afterwards = rehearse(stage, Job::Successor, Goal::default()).await?;
    check_run(stage.plan, Job::Successor, &afterwards)?;

    calibration.successor_run = Some(again.run.messages().to_vec());
    calibration.work_words = alone.words_shared_with(&again);
    calibration.idle_words = calibration
        .work_words
        .shared_with(&afterwards.run.traffic.vocabulary);
    calibration.duration = calibration.duration.max(again.duration());
    calibration
        .peers
        .extend(alone.run.peers.into_iter().chain(afterwards.run.peers));
    Ok(())
}

/// Runs a job for the first time. Only waiting shows whether it exits, so a daemon is watched once for all of its time.
async fn first_rehearsal(stage: &mut Stage<'_>, job: Job) -> Result<Rehearsal, Inconclusive> {
    let plan = stage.plan;
    let mut copy = stage.start_copy(job, Aim::NOTHING, Goal::default()).await?;
    copy.watch_peers();
    copy.advance(plan.work.unwrap_or(plan.setup.timeout), |_| false)
        .await?;

    let run = stage.stop(copy).await?;
    let mut rehearsal = look_at_data(stage, run).await?;

    let run = &mut rehearsal.run;
    let may_be_done = !run.messages().is_empty()
        && rehearsal.data.failed_check().is_none()
        && !matches!(plan.data_test, DataTest::Invariant(_));
    if run.end == End::TimedOut && (plan.work.is_some() || may_be_done) {
        run.end = End::Terminated;
        *stage.pace(job) = Some(Pace::learn(run.messages(), run.began_at, run.ended_at));
    }
    Ok(rehearsal)
}

/// Runs one copy to its end, and then looks at the data.
async fn rehearse(stage: &mut Stage<'_>, job: Job, goal: Goal) -> Result<Rehearsal, Inconclusive> {
    let mut copy = stage.start_copy(job, Aim::NOTHING, goal).await?;
    copy.watch_peers();

    let run = stage.finish(copy).await?;
    look_at_data(stage, run).await
}

async fn look_at_data(stage: &mut Stage<'_>, run: Run) -> Result<Rehearsal, Inconclusive> {
    Ok(Rehearsal {
        run,
        data: stage.observe().await?,
        broken_invariant: stage.broken_invariant().await?,
    })
}

/// Fails unless an undisturbed run still does its work. A `--reset` that forgets something makes later runs look damaged.
pub(super) async fn check_for_drift(stage: &mut Stage<'_>) -> Result<(), Inconclusive> {
    stage.reset().await?;
    let initial = stage.observe().await?;
    let rehearsal = rehearse(stage, Job::Worker, stage.until_done()).await?;

    let is_unchanged = matches!(initial, Observation::State(_)) && initial.equals(&rehearsal.data);
    match check_data(&rehearsal, "") {
        Ok(()) if !is_unchanged => Ok(()),
        result => {
            let message = "an undisturbed run no longer leaves the right data, although the first ones did. Make --reset \
                           restore all that the worker changes, such as counters and rate limits";
            Err(Inconclusive::new(Reason::WorkNotReset, message)
                .with_output(result.err().map_or_default(|failure| failure.output)))
        }
    }
}

/// Checks that an undisturbed run succeeded, used the relays, and left data that passes.
fn check_run(plan: &Plan, job: Job, rehearsal: &Rehearsal) -> Result<(), Inconclusive> {
    let run = &rehearsal.run;
    let (who, when) = match job {
        Job::Worker => (
            "the worker",
            "after one run of the worker. Correct the check, or make --reset restore the data and free the lock",
        ),
        Job::Successor => (
            "--successor",
            "after a run of --successor. It has to pass after either job: for a condition that always holds, use --invariant alone",
        ),
    };
    if !run.end.is_success() {
        return Err(
            Inconclusive::new(Reason::WorkerFailed, explain_failure(plan, who, run))
                .with_output(run.output.clone()),
        );
    }

    let is_unused = |(index, _): &(usize, _)| {
        !run.traffic.uses(*index) && (job == Job::Worker || run.messages().is_empty())
    };
    if let Some((_, route)) = plan.routes.iter().enumerate().find(is_unused) {
        let message = format!(
            "{who} sent nothing through {}. It has to read that variable itself, and not get the address from an argument or a file. \
             It also needs work to do and a free lock after --reset",
            route.variable()
        );
        return Err(
            Inconclusive::new(Reason::RelayBypassed, message).with_output(run.output.clone())
        );
    }

    check_direct_connections(plan, &run.peers)?;
    check_data(rehearsal, when).map_err(|mut inconclusive| {
        if run.end == End::Terminated && plan.work.is_some() {
            inconclusive.message += ". If the worker needs more time, raise or omit --work, which includes its start-up";
        }
        inconclusive.with_further_output(&run.output)
    })
}

/// Says that the worker failed without a stall, and names the likely cause.
fn explain_failure(plan: &Plan, who: &str, run: &Run) -> String {
    let failure = format!("{who} {} without a stall", run.end.describe());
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
            "{failure}. Raise --timeout. If it never exits, make --check pass once it has done its work, or pass --work"
        );
    }

    format!("{failure}. Run it alone after --reset, and make it exit with 0")
}

fn check_direct_connections(plan: &Plan, peers: &BTreeSet<SocketAddr>) -> Result<(), Inconclusive> {
    let is_peer = |server: &SocketAddr| {
        peers
            .iter()
            .any(|peer| sockets::is_same_server(*peer, *server))
    };
    let Some(route) = plan
        .routes
        .iter()
        .find(|route| route.destinations().flatten().any(is_peer))
    else {
        return Ok(());
    };

    let message = format!(
        "the worker also connects directly to the server in {}. Add --via for its other variable, or stop its driver from \
         discovering servers, such as with MongoDB's directConnection=true",
        route.variable()
    );
    Err(Inconclusive::new(Reason::RelayBypassed, message))
}

/// An invariant does not show where the data is written, so every connection must pass the relay.
fn check_peers(plan: &Plan, peers: &BTreeSet<SocketAddr>) -> Result<(), Inconclusive> {
    check_direct_connections(plan, peers)?;
    if peers.is_empty() || !matches!(plan.data_test, DataTest::Invariant(_)) {
        return Ok(());
    }

    let message = format!(
        "the worker also connects to {} without the relay, and --invariant alone does not show whether it writes there. Add --via with \
         the address that it uses, or add a --check that fails until the work is done",
        Vec::from_iter(peers.iter().map(SocketAddr::to_string)).join(" and ")
    );
    Err(Inconclusive::new(Reason::RelayBypassed, message))
}

/// Fails if the data test reads a server that the worker reaches without the relay. A check is one bit, so it can hide a write there.
async fn check_tested_servers(
    stage: &mut Stage<'_>,
    peers: &BTreeSet<SocketAddr>,
) -> Result<(), Inconclusive> {
    let mut suspects: Vec<_> = peers.iter().map(|server| (*server, 0)).collect();

    for _ in 0..CONNECTION_TESTS {
        if suspects.is_empty() {
            return Ok(());
        }
        let before = Connections::read();
        stage.observe().await?;
        stage.broken_invariant().await?;

        let after = Connections::read();
        suspects.retain_mut(|(server, quiet_runs)| {
            *quiet_runs += usize::from(!after.has_new(&before, *server));
            *quiet_runs < QUIET_TESTS
        });
    }

    suspects.first().map_or(Ok(()), |(server, _)| {
        let message = format!(
            "the worker connects to {server} without the relay, and {} reads that server. Add --via with the address that the worker uses",
            stage.plan.data_test.flag()
        );
        Err(Inconclusive::new(Reason::RelayBypassed, message))
    })
}

fn check_data(rehearsal: &Rehearsal, when: &str) -> Result<(), Inconclusive> {
    let mut tests = [&rehearsal.data]
        .into_iter()
        .chain(&rehearsal.broken_invariant);
    match tests.find(|test| test.failed_check().is_some()) {
        Some(Observation::Check { flag, output, .. }) => {
            let message = format!("{flag} fails without a stall, {when}");
            Err(Inconclusive::new(Reason::CheckFailsWithoutStall, message)
                .with_output(output.clone()))
        }
        _ => Ok(()),
    }
}

/// Checks that the data test shows the work, unless it is declared as an invariant.
async fn check_data_test(
    stage: &mut Stage<'_>,
    initial: &Observation,
    [first, repeated, measured]: [&Rehearsal; 3],
) -> Result<(), Inconclusive> {
    let shows_work = !initial.equals(&measured.data);

    match stage.plan.data_test {
        DataTest::Check(_) if shows_work => Ok(()),
        DataTest::Check(_) => Err(Inconclusive::new(
            Reason::CheckCannotFail,
            "--check passes before the worker has run, so nothing shows that it can fail. Let it exit with an error until the \
             work is done, and let --reset restore the work. A condition that always holds belongs in --invariant",
        )),
        DataTest::Invariant(_) => check_work_was_reset(first, repeated, measured),
        DataTest::State(_) => {
            check_state(shows_work, stage.observe().await?.equals(&measured.data))?;
            if stage.plan.setup.change_command().is_some() {
                return Ok(());
            }
            check_repetition_is_visible(first, repeated, measured)
        }
    }
}

/// Checks that `--change` gives the worker new work after the run `before`, and that the worker does it.
async fn check_change(stage: &mut Stage<'_>, before: &Rehearsal) -> Result<(), Inconclusive> {
    let Some(text) = stage.plan.setup.change_command() else {
        return Ok(());
    };

    stage.free_lock().await?;
    stage.run_command("--change", text).await?;
    stage.expiries.keep_present_entries().await?;
    let changed = stage.observe().await?;
    let after = rehearse(stage, Job::Worker, stage.until_done()).await?;
    check_data(
        &after,
        "after --change and another run of the worker. Let the check compare the data with the current input",
    )?;

    let is_invariant = matches!(stage.plan.data_test, DataTest::Invariant(_));
    if !is_invariant
        && (changed.equals(&after.data)
            || matches!(changed, Observation::State(_)) && before.data.equals(&after.data))
    {
        let message = format!(
            "{} does not show that --change gives the worker new work, so a stale overwrite would not show either. Change what the worker reads, \
             and test what it derives from that",
            stage.plan.data_test.flag()
        );
        return Err(Inconclusive::new(Reason::InputUnchanged, message));
    }
    Ok(())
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
             differs between runs, such as a version or the time of the write, or change the worker's \
             input with --change",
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
             restore its work and free the lock, and add a --check that fails until the work is done"
        );
        return Err(Inconclusive::new(Reason::WorkNotReset, message));
    }
    Ok(())
}
