//! `fencedlock reset-counts LOCK`: options and output. The procedure is [`fencedlock_admin::reset_counts`].

use std::io::{self, Write};

use fencedlock_admin::reset_counts;
use fencedlock_core::{api::ShortDuration, util::text::plural};
use kube::ResourceExt;

use super::{
    failure::Failure,
    support::{cluster::ClusterArgs, object_name::parse_lock},
};

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(super) struct Args {
    /// The name of the FencedLock
    #[arg(value_parser = parse_lock)]
    lock: String,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Timeout for each of the operator's two readings of the counts
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    timeout: ShortDuration,
}

const LONG_HELP: &str = "\
In mode Observe, a PostgreSQL or MySQL guard counts the writes that mode Enforce would refuse, and
any such write keeps fencedlock status from calling the switch safe. Run this command after you have
fixed the writer, and let the writer run again before you switch.

It changes nothing in the database. It annotates the lock's WriteBoundaries; to see the earlier
counts again, remove their annotation fencedlock.dev/counts-reset.

Exit codes:
  0  done, or no boundary counts writes
  2  usage or tool error, or a timeout";

pub(super) async fn run(args: &Args) -> Result<u8, Failure> {
    let handle = args.cluster.lock_handle(&args.lock, args.timeout).await?;

    let mut out = io::stdout();
    let found = reset_counts::find(&handle).await?;
    if found.is_empty() {
        writeln!(
            out,
            "{handle}: no PostgreSQL or MySQL boundary is in mode Observe, so nothing was changed"
        )?;
    }

    for boundary in found {
        let name = boundary.name_any();
        let discarded = usize::try_from(Box::pin(reset_counts::reset(&handle, boundary)).await?)
            .unwrap_or(usize::MAX);
        writeln!(
            out,
            "write boundary {name:?}: discarded the count of {}",
            plural(discarded, "write")
        )?;
    }
    Ok(0)
}
