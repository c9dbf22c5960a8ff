//! `fencedlock version`: the versions of this binary and of the running operators.

use std::io::{self, Write};

use fencedlock_core::util::text::printable;

use super::{
    failure::Failure,
    support::{cluster, heartbeats},
};
use crate::cli::target;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Show only the version of this binary, without a cluster
    #[arg(long)]
    client: bool,
    /// Show only the operators that run in this namespace or serve it (default: all)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

pub(super) async fn run(args: &Args) -> Result<u8, Failure> {
    let mut out = io::stdout();
    writeln!(out, "Client:   {}", env!("CARGO_PKG_VERSION"))?;
    if args.client {
        return Ok(0);
    }

    let (client, _) = cluster::connect(args.context.as_ref(), args.namespace.as_ref()).await?;
    if args.namespace.is_none() {
        target::select_all_namespaces();
    }

    let mut running = heartbeats::read(&client).await?;
    running.retain(|operator| {
        operator.expired_at.is_none()
            && heartbeats::concerns(
                args.namespace.as_ref(),
                &operator.home,
                &operator.namespaces,
            )
    });

    if running.is_empty() {
        writeln!(
            out,
            "Operator: unknown, because none sends a heartbeat: run {}",
            target::message("fencedlock check")
        )?;
    }

    for operator in running {
        let version = printable(operator.version.as_deref().unwrap_or("unknown"));
        writeln!(out, "Operator: {version} (in namespace {})", operator.home)?;
    }
    Ok(0)
}
