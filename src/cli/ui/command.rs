//! The options and entry point of `fencedlock ui`.

use std::{
    io::{self, ErrorKind, Write},
    net::Ipv4Addr,
    sync::Arc,
};

use fencedlock_audit::{
    labels::DEFAULT_TEAM_LABEL,
    ui::{Authenticator, ClusterCache, READ_TIMEOUT, UiServer},
};
use tokio::net::TcpListener;

use super::browser;
use crate::cli::{audit, failure::Failure};

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct Args {
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Show all namespaces of the cluster
    #[arg(long, short = 'A', conflicts_with = "namespace")]
    all_namespaces: bool,
    /// The namespace to show (default: the context's)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// The label that names a lock's team
    #[arg(long, value_name = "LABEL", default_value = DEFAULT_TEAM_LABEL)]
    team_label: String,
    /// The port to listen on at 127.0.0.1 (default: any free port)
    #[arg(
        long,
        value_name = "PORT",
        default_value_t = 0,
        hide_default_value = true
    )]
    port: u16,
    /// Print the URL without opening a browser
    #[arg(long)]
    no_browser: bool,
}

const LONG_HELP: &str = "\
The page is read-only, updates automatically, and uses your kubeconfig's permissions. Each URL logs
in one browser; the command then prints a new one.

From another machine:
  ssh -t -L 8080:127.0.0.1:8080 HOST fencedlock ui -A --no-browser --port 8080";

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let listener = bind(args.port).await?;
    let mut reader = audit::connect(
        args.context.as_ref(),
        args.namespace.as_ref(),
        args.all_namespaces,
        Some(READ_TIMEOUT),
    )
    .await?;
    reader.team_label.clone_from(&args.team_label);

    let cache = Arc::new(ClusterCache::load(reader, &audit::spinner()).await?);
    audit::print_notes(&cache.notes())?;

    let authenticator = Authenticator::new(listener.local_addr()?.port())?;
    let url = authenticator.login_url();
    writeln!(
        io::stdout(),
        "Serving the UI at {url}\nPress Ctrl-C to stop."
    )?;

    if !args.no_browser {
        // On failure, the user can still open the printed URL.
        drop(browser::open(&authenticator));
    }

    let server = UiServer::new(authenticator, Arc::clone(&cache), report_login);
    // Compute the first page while the browser opens, before the watches' initial lists compete for the CPU.
    server.prepare().await;

    tokio::select! {
        result = server.serve(listener) => result?,
        () = cache.keep_updated() => {}
        stopped = tokio::signal::ctrl_c() => stopped?,
    }
    Ok(0)
}

async fn bind(port: u16) -> Result<TcpListener, Failure> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .await
        .map_err(|error| {
            Failure::Other(match error.kind() {
                ErrorKind::AddrInUse => {
                    format!("port {port} is in use: choose another port, or omit --port")
                }
                _ => format!(
                    "port {port} cannot be used: {error}. Choose another port, or omit --port"
                ),
            })
        })
}

fn report_login(next_url: &str) {
    let message = "A browser logged in. If that was not you, press Ctrl-C.";
    // Standard output may be closed.
    drop(writeln!(
        io::stdout(),
        "{message} Next login URL: {next_url}"
    ));
}
