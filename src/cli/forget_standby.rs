//! `fencedlock forget-standby LOCK`: options and output. The procedure is [`fencedlock_admin::forget_standby`].

use std::io::{self, Write};

use fencedlock_admin::forget_standby;
use fencedlock_core::api::ShortDuration;

use super::{
    failure::Failure,
    support::{cluster::ClusterArgs, object_name::parse_lock},
};
use crate::cli::target;

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(super) struct Args {
    /// The name of the FencedLock
    #[arg(value_parser = parse_lock)]
    lock: String,
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Timeout for the operator's confirmation. The operator continues after a timeout
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    timeout: ShortDuration,
}

const LONG_HELP: &str = "\
A Redis replica that disconnects could still be promoted, and might then admit a former
owner. So the lock keeps the limit FailoverMayForget for a day, unless you run this command.

Run it once none of the lock's missing standbys can be promoted any more. It does not affect
connected standbys, owners or writes. It needs the permission acceptrisk on the WriteBoundaries.

Exit codes:
  0  done, or no standby is missing
  2  usage or tool error, or a timeout";

pub(super) async fn run(args: &Args) -> Result<u8, Failure> {
    let handle = args.cluster.lock_handle(&args.lock, args.timeout).await?;
    let mut out = io::stdout();

    let found = forget_standby::find(&handle).await?;
    if found.is_empty() {
        writeln!(
            out,
            "{handle}: no standby is missing, so nothing was changed. If you have just stopped one, wait until \
             {} reports that, and run this command again",
            target::message(&format!(
                "fencedlock status {} -n {}",
                handle.name, handle.namespace
            ))
        )?;
    }

    for missing in found {
        forget_standby::forget(&handle, &missing.boundary).await?;
        let names: Vec<_> = missing
            .names
            .iter()
            .map(|name| format!("standby {name:?}"))
            .collect();
        let names = names.join(", ");
        writeln!(out, "write boundary {:?}: forgot {names}", missing.boundary)?;
    }
    Ok(0)
}
