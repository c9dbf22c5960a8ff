//! `fencedlock recover LOCK`: options, confirmation and output. The procedure is [`fencedlock_admin::recover`].

use std::{
    io::{self, Write},
    time::Instant,
};

use fencedlock_admin::{
    LockHandle, fencing, recover,
    recover::{FenceReading, RecoveryMethod, RecoveryOptions, RecoveryProposal},
};
use fencedlock_audit::table;
use fencedlock_core::{
    api::{FencedLock, ShortDuration},
    epoch::recover::{MARGIN, MAX_FLOOR},
    util::text::quote_holder,
};

use super::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    support::{cluster::ClusterArgs, fencing_table, object_name::parse_lock, prompt},
    target,
};

const QUESTION: &str = "The writers must be stopped. Continue?";

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(super) struct Args {
    /// The name of the FencedLock
    #[arg(value_parser = parse_lock, required_unless_present = "all")]
    lock: Option<String>,
    /// Recover every lock of the namespace that has epochs, after one confirmation
    #[arg(long, conflicts_with = "lock")]
    all: bool,
    /// Skip the confirmation prompt
    #[arg(long)]
    yes: bool,
    /// A higher epoch that you know was used, for example from a log or a database row
    #[arg(long, value_name = "EPOCH", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=MAX_FLOOR))]
    above: u64,
    /// The number of epochs to skip, to cover those issued after the backup
    #[arg(long, value_name = "N", default_value_t = MARGIN)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=MAX_FLOOR))]
    margin: u64,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Timeout for each step (reading the fences, then raising them), not counting a ServiceAccount
    /// boundary's drain. The operator continues after a timeout
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    timeout: ShortDuration,
}

const LONG_HELP: &str = "\
Run it after restoring the cluster, or a database behind a write boundary: stop the writers,
restore, restart the operator if etcd was restored, run this command, start the writers.

It raises spec.epochFloor above every recorded epoch. If the lock has an owner, it revokes that
term; otherwise it acquires and releases the Lease. Every enforcing boundary then refuses all
earlier owners. It never lowers an epoch, and is safe to repeat. It also lets the operator install a
guard that a dump has not brought, so do not run it before the load has ended.

Also run it after an external lock service was restored or lost its state, and once after moving a
lock from a Lease to such a service. The operator recovers from a failover by itself, unless the
lock has the reason RecoveryRequired.

Exit codes:
  0  done: every enforcing boundary was tested, and refuses earlier owners
  1  you did not confirm, or a boundary does not refuse them: see the output
  2  usage or tool error, or a timeout";

pub(super) async fn run(args: &Args) -> Result<u8, Failure> {
    let Some(name) = &args.lock else {
        return Box::pin(recover_all(args)).await;
    };
    let handle = args.cluster.lock_handle(name, args.timeout).await?;
    Box::pin(recover_one(args, &handle, args.yes)).await
}

/// Recovers the locks of a namespace in turn. One that fails does not stop the others.
async fn recover_all(args: &Args) -> Result<u8, Failure> {
    let (client, namespace) = args.cluster.connect().await?;
    let names = recover::recoverable_locks(&client, &namespace).await?;
    let mut out = io::stdout();
    if names.is_empty() {
        // After a mistyped namespace, a script must not go on to start the writers.
        return Err(Failure::Other(format!(
            "no lock in namespace {namespace:?} has epochs, so nothing was recovered: check --namespace"
        )));
    }

    writeln!(
        out,
        "These locks in namespace {namespace:?} have epochs. Their enforcing boundaries will refuse all earlier owners: {}\n",
        names.join(", ")
    )?;
    if !args.yes && !prompt::confirm(io::stdout(), QUESTION)? {
        writeln!(out, "Nothing was changed. Add --yes to do it.")?;
        return Ok(EXIT_PROBLEM_FOUND);
    }

    let mut unfinished = Vec::new();
    for name in &names {
        let handle = LockHandle {
            client: client.clone(),
            namespace: namespace.clone(),
            name: name.clone(),
            timeout: args.timeout,
        };
        match Box::pin(recover_one(args, &handle, true)).await {
            Ok(0) => {}
            Ok(_) => unfinished.push(name.as_str()),
            Err(failure) => {
                writeln!(
                    io::stderr(),
                    "error: {}",
                    target::current().apply(&failure.to_string())
                )?;
                unfinished.push(name);
            }
        }
        writeln!(out)?;
    }

    if unfinished.is_empty() {
        writeln!(out, "All locks are recovered. Start the writers again.")?;
        return Ok(0);
    }
    writeln!(
        out,
        "Not finished: {}. Keep their writers stopped, and run this again for each.",
        unfinished.join(", ")
    )?;
    Ok(EXIT_PROBLEM_FOUND)
}

/// Shows the plan for one lock, carries it out once it is confirmed, and reports which boundaries refuse former
/// owners.
async fn recover_one(args: &Args, handle: &LockHandle, is_confirmed: bool) -> Result<u8, Failure> {
    let mut out = io::stdout();
    let mut is_retry = false;

    let confirm = |proposal: &RecoveryProposal| -> Result<bool, Failure> {
        // A further call means that the lock changed before the previous plan was applied.
        if std::mem::replace(&mut is_retry, true) {
            writeln!(out, "The lock has changed, so the plan was updated.\n")?;
        }
        writeln!(
            out,
            "{handle}: recorded epochs\n\n{}\n",
            epoch_table(proposal)
        )?;
        writeln!(out, "{}\n\n{}\n", diagnosis(proposal), steps(proposal))?;
        Ok(is_confirmed || prompt::confirm(io::stdout(), QUESTION)?)
    };

    let options = RecoveryOptions {
        above: args.above,
        margin: args.margin,
    };
    let Some(request) = recover::request(handle, options, confirm).await? else {
        writeln!(out, "Nothing was changed. Add --yes to do it.")?;
        return Ok(EXIT_PROBLEM_FOUND);
    };

    let started_at = Instant::now();
    writeln!(out, "spec.epochFloor is {}", request.floor)?;
    write!(
        out,
        "{}",
        fencing_table::drain_notice(&handle.draining_boundaries().await)
    )?;

    let (lock, epoch) = recover::wait(handle, &request).await?;
    if !matches!(request.method, RecoveryMethod::CloseFences) {
        let seconds = started_at.elapsed().as_secs_f64();
        writeln!(
            out,
            "done after {seconds:.2} s: epoch {epoch} is the newest, and no other epoch is valid"
        )?;
    }

    let report = fencing::verify(handle, &lock, epoch).await?;
    writeln!(
        out,
        "{}",
        fencing_table::render(&report, "REFUSES FORMER OWNERS", "a former owner")
    )?;

    if !report.is_complete() {
        writeln!(
            out,
            "Not finished: keep the writers stopped, fix the problems above, and run this again."
        )?;
        return Ok(EXIT_PROBLEM_FOUND);
    }

    if !args.all {
        print_restart(&lock)?;
    }
    print_lease_hint(&lock, &request.method)?;
    Ok(0)
}

/// A table of every place that records an epoch of the lock.
fn epoch_table(proposal: &RecoveryProposal) -> String {
    let lock = &proposal.lock;
    let issued = lock
        .status
        .as_ref()
        .and_then(|status| Some(status.epoch?.get()));
    let mut rows = vec![epoch_row(
        "status.epoch",
        issued,
        "the highest epoch issued",
    )];
    if lock.spec.coordinator.lease.is_some() {
        let reserved = proposal
            .reservation
            .as_ref()
            .map(|reservation| reservation.last);
        rows.push(epoch_row(
            "reservation",
            reserved,
            "the end of the reserved block",
        ));
    }

    rows.push(epoch_row(
        "spec.epochFloor",
        Some(lock.spec.epoch_floor),
        "the minimum set by a user",
    ));

    for reading in &proposal.fences {
        let epoch = reading
            .boundary
            .fence
            .as_ref()
            .map(|(epoch, _)| epoch.get());
        rows.push(epoch_row(
            &format!("fence of {:?}", reading.boundary.name),
            epoch,
            &describe_fence(reading),
        ));
    }

    table::render(&["SOURCE", "EPOCH", "MEANING"], &rows)
}

fn epoch_row(source: &str, epoch: Option<u64>, meaning: &str) -> Vec<String> {
    vec![
        source.into(),
        epoch.map_or_else(|| "-".into(), |epoch| epoch.to_string()),
        meaning.into(),
    ]
}

fn describe_fence(reading: &FenceReading) -> String {
    let description = match &reading.boundary.fence {
        Some(_) if reading.is_keyed => "the highest epoch of all keys".to_owned(),
        Some((_, holder)) if holder.is_empty() => "admits no writer".to_owned(),
        Some((_, holder)) => format!("admits {}", quote_holder(holder)),
        None if reading.boundary.has_fence => "has no fence".to_owned(),
        None => "does not store a fence".to_owned(),
    };
    match &reading.error {
        Some(error) => format!("{description}, as last seen: {}", target::message(error)),
        None => description,
    }
}

/// Lists the signs of a restore, or explains why there are none.
fn diagnosis(proposal: &RecoveryProposal) -> String {
    if !proposal.plan.signs.is_empty() {
        return proposal
            .plan
            .signs
            .iter()
            .map(|sign| format!("- {sign}"))
            .collect::<Vec<_>>()
            .join("\n");
    }

    if proposal.lock.spec.has_database_epochs() {
        return "Each database issues its own epochs, so they need not agree. The plan is correct whether or \
                not one was restored."
            .to_owned();
    }

    let is_partial = proposal
        .fences
        .iter()
        .any(|reading| reading.error.is_some());
    format!(
        "All of them agree{}: either nothing was restored, or everything was restored to the same point in \
         time. The plan is correct in both cases.",
        if is_partial {
            ", as far as they could be read"
        } else {
            ""
        }
    )
}

/// Describes what the recovery will do.
fn steps(
    RecoveryProposal {
        lock, plan, method, ..
    }: &RecoveryProposal,
) -> String {
    let fencing = match method {
        RecoveryMethod::CloseFences if lock.spec.has_database_epochs() => {
            "every database voids the claims and tickets of all keys, and continues above that epoch"
                .to_owned()
        }
        RecoveryMethod::CloseFences => {
            "every boundary is closed at that epoch: the next owner reads the new floor, reacquires the \
             lock, and takes the fence"
                .to_owned()
        }
        RecoveryMethod::Revoke(grant) => format!(
            "the term of {} (epoch {}) is revoked: only a new term gets an epoch",
            quote_holder(grant.holder.as_str()),
            grant.epoch
        ),
        RecoveryMethod::RepeatRevocation(holder) => format!(
            "the term of {} stays revoked, and each boundary is fenced again",
            quote_holder(holder.as_str())
        ),
        RecoveryMethod::AcquireAndRevoke(_) => {
            "the lock has no owner: this command acquires the Lease, revokes its own term and releases the \
             Lease, so that each boundary is closed above the floor"
                .to_owned()
        }
        RecoveryMethod::AcquireLease(_) => {
            "the lock has no owner: this command acquires and releases the Lease, so that each boundary is \
             activated above the floor"
                .to_owned()
        }
    };

    format!(
        "Plan (no epoch is lowered):\n\
         - spec.epochFloor is raised to {}: {} above the highest recorded epoch\n\
         - {fencing}",
        plan.floor,
        plan.floor - plan.known,
    )
}

fn print_restart(lock: &FencedLock) -> io::Result<()> {
    let next = if lock.spec.has_database_epochs() {
        "each reads a new ticket and takes its key"
    } else if lock.spec.coordinator.lease.is_none() {
        "each reads the new floor and takes the fence"
    } else {
        "a new term begins, with the next epoch"
    };
    writeln!(io::stdout(), "Start the writers again: {next}.")
}

fn print_lease_hint(lock: &FencedLock, method: &RecoveryMethod) -> io::Result<()> {
    let is_revoked = matches!(
        method,
        RecoveryMethod::Revoke(_) | RecoveryMethod::RepeatRevocation(_)
    );
    let Some(lease) = lock.spec.coordinator.lease.as_ref().filter(|_| is_revoked) else {
        return Ok(());
    };

    writeln!(
        io::stdout(),
        "If a writer has the same identity at each start, delete Lease {:?} first, or it will continue \
         its revoked term.",
        lease.name
    )
}
