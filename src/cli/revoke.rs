//! `fencedlock revoke LOCK`: options and output. The procedure is [`fencedlock_admin::revoke`].

use std::{
    io::{self, Write},
    time::Instant,
};

use fencedlock_admin::{
    LockHandle, fencing,
    fencing::FencingReport,
    revoke,
    revoke::{HighestEpoch, NewestFence, RevocationOutcome},
};
use fencedlock_core::{
    api::{FencedLock, ShortDuration},
    util::text::{printable, quote_holder},
};

use super::{
    failure::{EXIT_PROBLEM_FOUND, Failure, parse_reason},
    support::{cluster::ClusterArgs, fencing_table, object_name::parse_lock},
};

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(super) struct Args {
    /// The name of the FencedLock
    #[arg(value_parser = parse_lock)]
    lock: String,
    /// The reason for the revocation, shown in the status and in Events
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: String,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Timeout for every boundary to refuse the owner, not counting a ServiceAccount boundary's drain. The
    /// operator continues after a timeout
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    timeout: ShortDuration,
}

const LONG_HELP: &str = "\
The operator raises every write boundary to a new epoch without an owner, and tests each one. The
Lease is unchanged: the owner can keep renewing it, but gets no further epoch for this term. To
begin a new term, stop the process, or let it release the Lease and acquire it again.

For a lock with epochs: Database, it voids the claims and tickets of all keys.

Exit codes:
  0  done: every boundary was tested, and refuses the owner
  1  done, but a boundary does not refuse the owner, or there is none: see the output
  2  usage or tool error, nothing to revoke, or a timeout";

pub(super) async fn run(args: &Args) -> Result<u8, Failure> {
    let handle = args.cluster.lock_handle(&args.lock, args.timeout).await?;
    let lock = handle.get().await?;
    let report = match &lock.spec.coordinator.lease {
        Some(lease) => revoke_term(&handle, &lease.name, &args.reason).await?,
        None => revoke_external(&handle, &lock, &args.reason).await?,
    };

    Ok(if report.is_fenced() {
        0
    } else {
        EXIT_PROBLEM_FOUND
    })
}

/// Revokes the current term of a lock that has a Lease, and tests that the boundaries refuse its owner.
async fn revoke_term(
    handle: &LockHandle,
    lease: &str,
    reason: &str,
) -> Result<FencingReport, Failure> {
    let started_at = Instant::now();
    let mut out = io::stdout();

    let request = revoke::request(handle, reason).await?;
    let holder = quote_holder(&request.revocation.holder);
    if request.previous_epoch.is_some() {
        let reason = printable(&request.revocation.reason);
        writeln!(
            out,
            "{handle}: the term of {holder} is already revoked, and is fenced again: {reason}"
        )?;
    } else {
        writeln!(out, "{handle}: revoking the term of {holder}")?;
    }

    write!(
        out,
        "{}",
        fencing_table::drain_notice(&handle.draining_boundaries().await)
    )?;

    let RevocationOutcome {
        lock,
        epoch,
        successor,
    } = revoke::wait(handle, &request).await?;
    if let Some(successor) = &successor {
        let successor = quote_holder(successor.as_str());
        writeln!(
            out,
            "the term has ended: {successor} took over, and epoch {epoch} fences the former owner"
        )?;
    } else {
        let seconds = started_at.elapsed().as_secs_f64();
        writeln!(
            out,
            "fenced after {seconds:.2} s: epoch {epoch} admits no writer, and no other epoch is valid"
        )?;
    }

    let report = fencing::verify(handle, &lock, epoch).await?;
    print_report(&report)?;

    if successor.is_none() {
        writeln!(
            out,
            "\nOnly a new term gets an epoch. To resume work, stop the owner, or let it release Lease \
             {lease:?} and acquire it again."
        )?;
    }
    Ok(report)
}

/// Revokes the owners of a lock outside Kubernetes by raising its epoch floor, and tests the boundaries.
async fn revoke_external(
    handle: &LockHandle,
    lock: &FencedLock,
    reason: &str,
) -> Result<FencingReport, Failure> {
    let started_at = Instant::now();
    let mut out = io::stdout();

    let (above, unread) = if lock.spec.has_database_epochs() {
        writeln!(out, "{handle}: revoking the owners of all keys")?;
        let HighestEpoch { epoch, unread } = revoke::highest_epoch(handle, lock).await?;
        (epoch, unread)
    } else {
        let NewestFence { fence, unread } = revoke::newest_fence(handle, lock).await?;
        writeln!(
            out,
            "{handle}: revoking {}, which took epoch {}",
            quote_holder(&fence.holder),
            fence.epoch
        )?;
        (Some(fence.epoch), unread)
    };

    let outcome = revoke::raise_floor(handle, above, reason).await?;
    let mut report = fencing::verify(handle, &outcome.lock, outcome.epoch).await?;
    report.doubt_unread(&unread);

    let result = if report.is_fenced() {
        "fenced"
    } else if report.is_complete() {
        "revoked, but not fenced everywhere,"
    } else {
        "not finished"
    };
    writeln!(
        out,
        "{result} after {:.2} s",
        started_at.elapsed().as_secs_f64()
    )?;
    print_report(&report)?;

    let external = lock.spec.coordinator.external.as_ref();
    let readmission = if lock.spec.has_database_epochs() {
        "A worker is admitted again if it takes its key with a new ticket"
    } else {
        "The worker is admitted again if it releases and reacquires the lock"
    };
    writeln!(
        out,
        "\n{readmission}. Stop it, or remove its lock in {}, so that another worker takes over.",
        printable(external.map_or("the lock service", |external| &external.system))
    )?;
    Ok(report)
}

fn print_report(report: &FencingReport) -> io::Result<()> {
    write!(
        io::stdout(),
        "{}",
        fencing_table::render(report, "REFUSES THE OWNER", "the owner")
    )
}
