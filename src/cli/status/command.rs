//! The arguments and the entry point.

use std::io::{self, Write as _};

use k8s_openapi::jiff::Timestamp;

use super::{gather::gather, render::render};
use crate::{api::ShortDuration, cli::failure::Failure};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The name of the FencedLock
    lock: String,
    /// The namespace of the lock (default: the context's)
    #[arg(long, short)]
    namespace: Option<String>,
    /// The kubeconfig context to use
    #[arg(long)]
    context: Option<String>,
    /// In mode Observe, ignore writes older than this when deciding whether mode Enforce is safe
    #[arg(long, value_name = "DURATION")]
    since: Option<ShortDuration>,
}

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let details = gather(args.context.as_ref(), args.namespace.as_ref(), &args.lock).await?;
    write!(io::stdout(), "{}", render(&details, args.since.map(ShortDuration::get), Timestamp::now()))?;
    Ok(0)
}
