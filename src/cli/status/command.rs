//! The arguments and the entry point.

use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};

use fencedlock_audit::labels::DEFAULT_TEAM_LABEL;
use fencedlock_core::api::ShortDuration;
use k8s_openapi::jiff::Timestamp;
use kube::Client;

use super::{
    fixes,
    gather::{self, gather},
    listing::Listing,
    printer::{Format, Printer},
    problems,
    render::{self, render},
};
use crate::cli::{
    failure::Failure,
    support::{cluster::ClusterArgs, object_name::ObjectName},
    target,
};

/// `--watch` polls, because a proof, a Lease or a heartbeat expires without an event.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);
/// After a slow read, `--watch` pauses this many times as long, to spare the API server.
const PAUSE_FACTOR: u32 = 5;

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Unlike kubectl, every format accounts for expired proofs, expired Leases and missing \
                        admission policies. With a list or --output, warnings go to standard error."
)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub(crate) struct Args {
    /// The lock to show in detail, as NAME or fl/NAME; or wb/NAME for the lock of a WriteBoundary (default: list
    /// the locks)
    #[arg(value_parser = ObjectName::parse, conflicts_with_all = ["all_namespaces", "selector"])]
    lock: Option<ObjectName>,
    /// List the locks of all namespaces
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    /// List only the locks with these labels, such as team=books
    #[arg(long, short = 'l', value_name = "SELECTOR")]
    selector: Option<String>,
    /// Print a table with more columns, or the FencedLock objects
    #[arg(long, short, value_name = "FORMAT")]
    output: Option<Format>,
    /// Keep checking, every two seconds, and print each lock that has changed
    #[arg(long, short)]
    watch: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// In mode Observe, ignore writes older than this when deciding whether mode Enforce is safe
    #[arg(long, value_name = "DURATION", requires = "lock", conflicts_with_all = ["output", "watch"])]
    since: Option<ShortDuration>,
    /// Print the SQL, commands, YAML and Helm values that fix the lock's problems. Applies nothing
    #[arg(long, requires = "lock", conflicts_with_all = ["output", "watch"])]
    fixes: bool,
    /// Also print the lock's conditions
    #[arg(long, requires = "lock", conflicts_with_all = ["output", "watch", "fixes"])]
    conditions: bool,
    /// The label that names the lock's team
    #[arg(long, value_name = "LABEL", default_value = DEFAULT_TEAM_LABEL)]
    team_label: String,
}

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let (client, namespace) = args.cluster.connect().await?;
    if let (Some(object), None, false) = (&args.lock, args.output, args.watch) {
        return show(&client, &namespace, object, args).await;
    }

    if args.all_namespaces {
        target::select_all_namespaces();
    }
    let mut printer = Printer::new(
        args.output,
        args.all_namespaces,
        args.lock.is_none() && !args.watch,
    );

    let mut started = Instant::now();
    let mut listing = read_listing(&client, &namespace, args).await?;
    loop {
        for note in printer.new_notes(&listing.notes) {
            writeln!(io::stderr(), "{}", target::message(&note))?;
        }
        write!(
            io::stdout(),
            "{}",
            printer.changes(&listing.locks, Timestamp::now())?
        )?;

        if !args.watch {
            return Ok(0);
        }

        tokio::time::sleep(WATCH_INTERVAL.max(started.elapsed() * PAUSE_FACTOR)).await;
        started = Instant::now();
        match read_listing(&client, &namespace, args).await {
            Ok(next) => listing = next,
            Err(error) => {
                listing.notes = vec![format!("Warning: the output is out of date: {error}")];
            }
        }
    }
}

/// Reads the named lock, or else all selected locks.
async fn read_listing(client: &Client, namespace: &str, args: &Args) -> Result<Listing, Failure> {
    let Some(object) = &args.lock else {
        let namespace = (!args.all_namespaces).then_some(namespace);
        return Listing::read(client, namespace, args.selector.as_deref()).await;
    };

    let lock = gather::lock_name(client, namespace, object).await?;
    let details = gather(client.clone(), namespace, &lock).await?;
    Ok(Listing::of_one(&details))
}

/// Prints the details of one lock, or its fixes.
async fn show(
    client: &Client,
    namespace: &str,
    object: &ObjectName,
    args: &Args,
) -> Result<u8, Failure> {
    let lock = gather::lock_name(client, namespace, object).await?;
    let details = gather(client.clone(), namespace, &lock).await?;

    let now = Timestamp::now();
    let since = args.since.map(ShortDuration::get);

    if args.fixes {
        let problems = problems::with_own_checks(
            &details,
            &render::current_status(&details, now).0,
            since,
            now,
        );
        write!(io::stdout(), "{}", fixes::render(&details, &problems, now))?;
        return Ok(0);
    }

    let mut text = render(&details, &args.team_label, since, now);
    if args.conditions {
        text += &render::lock_conditions(&details, now);
    }
    if let ObjectName::Boundary(name) = object {
        text += &render::boundary_conditions(&details, name, now);
    }

    write!(io::stdout(), "{text}")?;
    Ok(0)
}
