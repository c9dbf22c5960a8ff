//! Acquires the lock, starts the command and supervises it.

use std::{
    ffi::OsString,
    io::{self, IsTerminal},
    pin::pin,
    time::Duration,
};

use fencedlock_admin::child_process::{ChildProcess, Signals, exit_code, start};
use fencedlock_client::lease::{
    acquire::Timing,
    error_message,
    hold::{Hold, LEASE_LOST, Lock, Progress, hold_with},
    view::LockView,
};
use fencedlock_core::{
    api::ShortDuration,
    epoch::{Epoch, Holder},
};
use fencedlock_registry::environment::{WorkerEnvironment, has_lagging_observer, startup_warnings};
use fencedlock_store::worker_command::WorkerCommand;
use kube::{Api, Client};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    exit::{EarlyExit, INTERNAL_ERROR, LOST, NOT_FOUND, NOT_STARTED, report},
    no_epoch,
    wait::{self, Waiter},
};
use crate::cli::{
    failure,
    failure::Failure,
    operator,
    support::{claim_delivery::ClaimDeliveryArgs, cluster},
};

/// The interval at which a lagging guard in mode Observe is polled.
const OBSERVER_POLL: Duration = Duration::from_millis(100);

#[derive(Debug, clap::Args)]
#[command(
    after_help = "The command gets FENCEDLOCK_EPOCH, FENCEDLOCK_HOLDER and FENCEDLOCK_CLAIM. It also gets \
        PGOPTIONS, with which psql and every other libpq client sends the claim; for JDBC, asyncpg and \
        postgres.js, pass --claim-in-urls. If a write boundary of \
        type Redis enforces the lock, REDIS_URL logs in as the owner, and FENCEDLOCK_REDIS_USERNAME and \
        FENCEDLOCK_REDIS_PASSWORD contain its credentials.\n\n\
        Exit codes: the command's own (128 + N if signal N ended it); 122 the operator did not respond; \
        123 the command was stopped, because the lock was lost or began to be enforced; \
        124 the lock was not granted in time; \
        125 fencedlock failed; 126 the command could not be started; 127 the command was not found."
)]
pub(crate) struct Args {
    /// The name of the FencedLock
    #[arg(long, value_name = "NAME")]
    lock: String,
    #[command(flatten)]
    cluster: cluster::ClusterArgs,
    /// The holder identity in the Lease, which must differ at each start (default: generated from the pod or
    /// host name)
    #[arg(long, value_name = "TEXT")]
    identity: Option<String>,
    /// Time that other candidates wait for a renewal before they take over
    #[arg(long, default_value = "15s", value_name = "DURATION")]
    lease_duration: ShortDuration,
    /// Stop the command when no renewal succeeds for this long; less than the lease duration
    #[arg(long, default_value = "10s", value_name = "DURATION")]
    renew_deadline: ShortDuration,
    /// Time between two attempts to acquire or renew
    #[arg(long, default_value = "2s", value_name = "DURATION")]
    retry_period: ShortDuration,
    /// Time between SIGTERM and SIGKILL when the command is stopped
    #[arg(long, default_value = "10s", value_name = "DURATION")]
    grace: ShortDuration,
    #[command(flatten)]
    wait: wait::WaitOptions,
    #[command(flatten)]
    claim: ClaimDeliveryArgs,
    /// The command and its arguments, after --
    #[arg(required = true, last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    operator::init_logging(operator::LogFormat::Text, "warn");
    let runtime = failure::runtime()?;
    match runtime.block_on(hold_and_run(args)) {
        Ok(code) => Ok(code),
        Err(failure) => {
            report(&failure.to_string());
            Ok(INTERNAL_ERROR)
        }
    }
}

/// The prefix of the default identity: the pod name, or else the host name.
fn identity_prefix() -> String {
    std::env::var("POD_NAME")
        .ok()
        .filter(|name| !name.is_empty())
        .unwrap_or_else(host_name)
}

fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

/// Competes for the lock, runs the command while it owns the lock, and releases the Lease. Returns the exit code.
async fn hold_and_run(args: &Args) -> Result<u8, Failure> {
    for warning in startup_warnings(&args.command, args.claim.delivery()) {
        report(&warning);
    }

    let timing = election_timing(args)?;

    let (client, namespace) = args.cluster.connect().await?;
    let declared = read_lock(&client, &namespace, &args.lock).await?;
    let mut environment = WorkerEnvironment::new(declared.boundaries(), args.claim.delivery())?;
    let lease = lease_name(&declared, args)?;

    let identity = match &args.identity {
        Some(identity) => environment.explicit_identity(identity),
        None => environment.identity(&identity_prefix()),
    };
    let holder =
        Holder::new(&identity).map_err(|error| Failure::Other(format!("--identity: {error}")))?;
    let lock = Lock {
        namespace,
        name: args.lock.clone(),
        lease,
        identity,
        timing,
    };

    let mut signals = Signals::new()?;
    let (sender, mut progress) = watch::channel(Progress::from(Hold::Contending));
    let elector = lock.elector(&client);
    let stop = CancellationToken::new();
    let waiter = Waiter {
        options: &args.wait,
        client: &client,
        lock: &lock,
        progress: progress.clone(),
        attempts: elector.attempts(),
    };

    let publish = move |next| drop(sender.send_replace(next));
    let holding = tokio::spawn(hold_with(
        client.clone(),
        lock.clone(),
        elector,
        publish,
        stop.clone(),
    ));

    let launch = start_when_granted(&args.command, &waiter, &holder, &mut environment);
    let code = tokio::select! {
        launched = launch => match launched {
            Ok((child, epoch)) => {
                let must_stop = stop_reason(args, &waiter, epoch, &mut progress);
                supervise(args, child, must_stop, &mut signals).await
            }
            Err(EarlyExit { code, message }) => {
                report(&message);
                Ok(code)
            }
        },
        signal = signals.next() => Ok(128 + u8::try_from(signal.as_raw()).unwrap_or_default()),
    };

    stop.cancel();
    drop(holding.await);
    code
}

/// Validates the durations with which the Lease is acquired and renewed.
fn election_timing(args: &Args) -> Result<Timing, Failure> {
    Timing::new(
        args.lease_duration.get(),
        args.renew_deadline.get(),
        args.retry_period.get(),
    )
    .map_err(|error| Failure::Other(error.to_string()))
}

/// The name of the Lease that the lock declares. Fails if the lock has an external coordinator, or no class.
fn lease_name(declared: &LockView, args: &Args) -> Result<String, Failure> {
    if declared.spec.class.is_none() {
        return Err(Failure::Other(format!(
            "FencedLock {name:?} has no class, so it gets no epoch. Give it one first: see fencedlock status {name}",
            name = args.lock
        )));
    }

    declared.lease_name().map(str::to_owned).ok_or_else(|| {
        Failure::Other(format!(
            "FencedLock {:?} has an external coordinator, so there is no Lease to acquire, and nothing \
             would fence the command: use a worker library, or a lock with a Lease and a boundary with tables",
            args.lock
        ))
    })
}

/// Waits for the Lease and its epoch, and then starts the command, unless the lock is lost in between.
/// Returns the command and its epoch.
async fn start_when_granted(
    command: &[OsString],
    waiter: &Waiter<'_>,
    holder: &Holder,
    environment: &mut WorkerEnvironment,
) -> Result<(ChildProcess, Option<Epoch>), EarlyExit> {
    let lock = waiter.lock;
    let epoch = waiter.wait().await?;

    let refresh = refresh_boundaries(waiter.client, lock, epoch, environment);
    let mut progress = waiter.progress.clone();
    tokio::select! {
        biased;
        reason = lost(&mut progress) => {
            return Err(EarlyExit { code: LOST, message: format!("{reason}: the command was not started") });
        }
        _ = tokio::time::timeout(lock.timing.deadline() / 2, refresh) => {}
    }

    Ok((
        start_command(command, lock, holder, epoch, environment)?,
        epoch,
    ))
}

/// Rereads the boundaries after the wait, until the guards in mode Observe have reached the epoch. Keeps the
/// earlier result on failure.
async fn refresh_boundaries(
    client: &Client,
    lock: &Lock,
    epoch: Option<Epoch>,
    environment: &mut WorkerEnvironment,
) {
    while let Ok(latest) = read_lock(client, &lock.namespace, &lock.name).await {
        environment.refresh(latest.boundaries());
        if !epoch.is_some_and(|epoch| has_lagging_observer(latest.boundaries(), epoch)) {
            return;
        }
        tokio::time::sleep(OBSERVER_POLL).await;
    }
}

/// Starts the command, with the claim and credentials of its epoch if it has one.
fn start_command(
    command: &[OsString],
    lock: &Lock,
    holder: &Holder,
    epoch: Option<Epoch>,
    environment: &WorkerEnvironment,
) -> Result<ChildProcess, EarlyExit> {
    // At a terminal the command shares our process group, so that it can read from it.
    let has_own_group = !io::stdin().is_terminal();

    let started = if let Some(epoch) = epoch {
        let worker = environment.command(command, lock, holder, epoch);
        for warning in &worker.warnings {
            report(warning);
        }
        start(&worker, has_own_group, |_| {})
    } else {
        let worker = WorkerCommand {
            arguments: command.to_vec(),
            ..WorkerCommand::default()
        };
        start(&worker, has_own_group, |child| {
            child.env("FENCEDLOCK_HOLDER", holder.as_str());
            // It must not inherit the epoch of an enclosing `fencedlock run`.
            child
                .env_remove("FENCEDLOCK_EPOCH")
                .env_remove("FENCEDLOCK_CLAIM");
        })
    };

    started.map_err(|error| EarlyExit {
        code: if error.kind() == io::ErrorKind::NotFound {
            NOT_FOUND
        } else {
            NOT_STARTED
        },
        message: format!("{}: {error}", command[0].display()),
    })
}

/// Forwards signals to the command, and stops it when `must_stop` gives a reason. Returns the exit code.
async fn supervise(
    args: &Args,
    mut child: ChildProcess,
    must_stop: impl Future<Output = String>,
    signals: &mut Signals,
) -> Result<u8, Failure> {
    let mut must_stop = pin!(must_stop);
    child.reap_orphans_as_init()?;
    loop {
        tokio::select! {
            status = child.wait() => {
                child.terminate_leftovers();
                return Ok(exit_code(status?).unwrap_or(INTERNAL_ERROR));
            }
            reason = &mut must_stop => {
                report(&format!("{reason}: stopping the command"));
                if child.stop(args.grace.get()).await? {
                    report("the command did not exit within --grace and was killed");
                }
                return Ok(LOST);
            }
            signal = signals.next() => child.send(signal),
        }
    }
}

/// Waits until the lock is lost, or until it is enforced while the command has no epoch. Returns the reason.
async fn stop_reason(
    args: &Args,
    waiter: &Waiter<'_>,
    epoch: Option<Epoch>,
    progress: &mut watch::Receiver<Progress>,
) -> String {
    let enforced = no_epoch::until_enforced(waiter.client, waiter.lock, args.retry_period.get());
    tokio::select! {
        reason = lost(progress) => reason,
        reason = enforced, if epoch.is_none() => reason,
    }
}

/// Waits until the lock is lost, and returns the reason. Without an epoch, a lost Lease shows as
/// `Contending`.
async fn lost(progress: &mut watch::Receiver<Progress>) -> String {
    match progress
        .wait_for(|current| matches!(current.hold, Hold::Lost(_) | Hold::Contending))
        .await
        .map(|current| current.hold.clone())
    {
        Ok(Hold::Lost(reason)) => reason,
        _ => LEASE_LOST.to_owned(),
    }
}

async fn read_lock(client: &Client, namespace: &str, name: &str) -> Result<LockView, Failure> {
    let response = Api::<LockView>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await;

    let lock = response.map_err(|error| {
        Failure::Other(format!(
            "FencedLock {name:?} in namespace {namespace:?} cannot be read: {}",
            error_message(&error)
        ))
    })?;
    lock.ok_or_else(|| {
        Failure::Other(format!(
            "FencedLock {name:?} does not exist in namespace {namespace:?}: create it first"
        ))
    })
}
