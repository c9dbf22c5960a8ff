//! `fencedlock operator`: the operator's entry point, used by the Helm chart.

use std::{
    io::{IsTerminal, Write},
    net::{SocketAddr, TcpListener},
    sync::Arc,
    time::Duration,
};

use fencedlock_audit::labels::DEFAULT_TEAM_LABEL;
use fencedlock_client::{
    apiserver::{connect::Cluster, transport::Timeouts},
    lease::acquire::Timing,
    random::unique_identity,
};
use fencedlock_kubernetes::objects::ApiServers;
use fencedlock_operator::{
    Discovery, Election, Metrics, Scope, Settings,
    uninstall::{OwnDeployment, run_until_uninstalled, withdraw},
};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::OperatorIdentity;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    support::heartbeats::namespace_list,
};

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Watch only these namespaces, separated by commas (default: all)
    #[arg(long, short, env = "FENCEDLOCK_NAMESPACES", value_name = "NAME")]
    namespace: Vec<String>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The maximum number of locks reconciled concurrently
    #[arg(long, env = "FENCEDLOCK_CONCURRENCY", default_value_t = 16)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1024))]
    concurrency: u16,
    /// Timeout in seconds for a response from a write boundary
    #[arg(long, env = "FENCEDLOCK_BACKEND_TIMEOUT", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=300), value_name = "SECONDS")]
    backend_timeout: u64,
    /// Serve /livez, /readyz and /metrics on this address, such as [::]:8080 (default: disabled)
    #[arg(long, env = "FENCEDLOCK_LISTEN", value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
    /// The maximum number of series of one metric that name a lock; 0 names none
    #[arg(
        long,
        env = "FENCEDLOCK_MAX_LOCK_SERIES",
        default_value_t = 1000,
        value_name = "N"
    )]
    max_lock_series: usize,
    /// The labels of a FencedLock that its series carry, as label_NAME
    #[arg(long, env = "FENCEDLOCK_LOCK_LABELS", default_value = DEFAULT_TEAM_LABEL)]
    #[arg(value_delimiter = ',', value_name = "LABEL,...")]
    lock_labels: Vec<String>,
    /// List each undeclared lock as a FencedLock without a class
    #[arg(
        long,
        env = "FENCEDLOCK_DISCOVER",
        default_value = "off",
        value_name = "WHAT"
    )]
    discover: Discover,
    /// Enable leader election, with a Lease in this namespace. Without it, run only one replica
    #[arg(long, env = "FENCEDLOCK_ELECTION_NAMESPACE", value_name = "NAMESPACE")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    election_namespace: Option<String>,
    /// The name of the leader election Lease. Replicas that watch the same namespaces share one
    #[arg(
        long,
        env = "FENCEDLOCK_ELECTION_LEASE",
        value_name = "NAME",
        default_value = "fencedlock-operator"
    )]
    election_lease: String,
    /// The Deployment that runs this operator. If it is deleted, the operator withdraws its verdicts and exits
    #[arg(long, env = "FENCEDLOCK_DEPLOYMENT", value_name = "NAMESPACE/NAME")]
    deployment: Option<OwnDeployment>,
    /// Check the CRDs, and that the caller has the operator's RBAC permissions; exit with 1 if any is missing.
    /// To test an installed operator's account, use fencedlock check
    #[arg(long)]
    check: bool,
    /// Withdraw the verdicts that an uninstalled operator has left, and exit
    #[arg(long, conflicts_with = "check")]
    withdraw: bool,
    /// Log format
    #[arg(long, env = "FENCEDLOCK_LOG_FORMAT", default_value = "text")]
    log_format: LogFormat,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Discover {
    Off,
    Leases,
    All,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum LogFormat {
    /// Human-readable text
    Text,
    /// One JSON object per line
    Json,
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    init_logging(args.log_format, "info,kube=warn");

    // clap would not split a value that precedes the subcommand. An empty variable counts as unset.
    let namespaces = namespace_list(&args.namespace.join(","));
    let scope = if namespaces.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespaces(namespaces)
    };

    let settings = Settings {
        scope,
        concurrency: args.concurrency,
        backend_timeout: Duration::from_secs(args.backend_timeout),
        election: args
            .election_namespace
            .clone()
            .map(|namespace| election(namespace, args.election_lease.clone()))
            .transpose()?,
        discovery: match args.discover {
            Discover::Off => Discovery::Off,
            Discover::Leases => Discovery::Leases,
            Discover::All => Discovery::All,
        },
        ..Settings::default()
    };

    if args.check {
        return super::failure::runtime()?.block_on(check(args, settings));
    }

    if args.withdraw {
        return super::failure::runtime()?.block_on(withdraw_verdicts(args, &settings.scope));
    }

    let listener = args.listen.map(bind).transpose()?;
    super::failure::runtime()?.block_on(serve(args, settings, listener))
}

/// `--check`: prints the CRDs and the permissions that the caller lacks to run the operator.
async fn check(args: &Args, settings: Settings) -> Result<u8, Failure> {
    let (client, _) = connect(args.context.as_deref()).await?;
    let missing = fencedlock_operator::check(&client, &settings.scope, settings.election.as_ref())
        .await
        .map_err(|error| Failure::Other(error.to_string()))?;
    let user = OperatorIdentity::read(&client)
        .await
        .map_err(|error| Failure::Other(error.to_string()))?
        .user;

    let mut out = std::io::stdout();
    writeln!(
        out,
        "Testing the permissions of {user:?}, the user that runs this command. To test an installed \
         operator's own account, run: fencedlock check"
    )?;

    if missing.is_empty() {
        writeln!(
            out,
            "the CustomResourceDefinitions are installed, and this user has all required permissions"
        )?;
        return Ok(0);
    }

    for problem in missing {
        writeln!(out, "{problem}")?;
    }
    Ok(EXIT_PROBLEM_FOUND)
}

/// `--withdraw`: the chart's hook after `helm uninstall`.
async fn withdraw_verdicts(args: &Args, scope: &Scope) -> Result<u8, Failure> {
    let (client, _) = connect(args.context.as_deref()).await?;
    withdraw(&client, scope)
        .await
        .map_err(|error| Failure::Other(error.to_string()))?;
    Ok(0)
}

fn election(namespace: String, name: String) -> Result<Election, Failure> {
    let identity = unique_identity(&fencedlock_operator::replica_name())?;
    Ok(Election {
        namespace,
        name,
        identity,
        timing: Timing::default(),
    })
}

/// Binds a listener. The IPv6 wildcard address falls back to the IPv4 wildcard on hosts without IPv6.
fn bind(address: SocketAddr) -> Result<TcpListener, Failure> {
    let any_v4 = SocketAddr::from(([0, 0, 0, 0], address.port()));
    let bound = TcpListener::bind(address).or_else(|error| {
        let no_ipv6 = address.is_ipv6()
            && address.ip().is_unspecified()
            && error.kind() != std::io::ErrorKind::AddrInUse;
        if no_ipv6 {
            TcpListener::bind(any_v4)
        } else {
            Err(error)
        }
    });
    bound.map_err(|error| Failure::Other(format!("--listen {address}: {error}")))
}

/// The read timeout for API server connections, slightly longer than the watches of guarded objects.
const READ_TIMEOUT: Duration = Duration::from_secs(200);

/// Returns a client and the method for reaching individual API servers.
async fn connect(context: Option<&str>) -> Result<(kube::Client, ApiServers), Failure> {
    let mut cluster = Cluster::load(context)
        .await
        .map_err(|error| no_cluster(&error))?;
    cluster.config.read_timeout = Some(READ_TIMEOUT);
    let config = &cluster.config;

    // A kubeconfig takes precedence over the in-cluster configuration, and may point to another cluster.
    let is_in_cluster = kube::Config::incluster()
        .is_ok_and(|in_cluster| in_cluster.cluster_url == config.cluster_url);
    let servers = if is_in_cluster {
        ApiServers::Discovered(Box::new(config.clone()))
    } else {
        ApiServers::Configured
    };

    let client = cluster
        .client(Timeouts::OPERATOR)
        .map_err(|error| no_cluster(&error))?;
    Ok((client, servers))
}

fn no_cluster(error: &dyn std::fmt::Display) -> Failure {
    Failure::Other(format!(
        "no cluster is configured: {error}. In a pod, mount a ServiceAccount token; elsewhere, set \
             KUBECONFIG"
    ))
}

/// Runs the operator until a signal arrives or its Deployment is deleted.
async fn serve(
    args: &Args,
    settings: Settings,
    listener: Option<TcpListener>,
) -> Result<u8, Failure> {
    let (client, servers) = connect(args.context.as_deref()).await?;
    let client = super::starting_apiserver::tolerate(client);

    let stop = stop_on_signal()?;

    tracing::info!(version = env!("CARGO_PKG_VERSION"), scope = ?settings.scope, "starting");
    let scope = settings.scope.clone();
    let backends = Arc::new(BuiltInBackends::new(client.clone()).with_servers(servers));
    let metrics = Arc::new(Metrics::with_lock_series(
        args.max_lock_series,
        &args.lock_labels,
    ));
    let (operator, cleanup) = fencedlock_operator::run::prepare(
        client.clone(),
        settings,
        backends,
        metrics,
        listener,
        stop,
    );

    let operator = async {
        match &args.deployment {
            Some(deployment) => {
                Box::pin(run_until_uninstalled(&client, deployment, &scope, operator)).await
            }
            None => operator.await,
        }
    };

    let (outcome, ()) = futures::join!(operator, cleanup);
    outcome.map_err(|error| Failure::Other(error.to_string()))?;
    Ok(0)
}

/// Returns a token that SIGTERM or SIGINT cancels.
fn stop_on_signal() -> std::io::Result<CancellationToken> {
    let stop = CancellationToken::new();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;

    let on_signal = stop.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        tracing::info!("stopping after the running reconciles finish");
        on_signal.cancel();
    });
    Ok(stop)
}

/// Sets up logging to standard error. `RUST_LOG` overrides `filter`.
pub(super) fn init_logging(format: LogFormat, filter: &str) {
    let filter =
        tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| filter.into());
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal());
    // Fails only if a subscriber is already installed, which then stays in use.
    drop(match format {
        LogFormat::Text => builder.try_init(),
        LogFormat::Json => builder.json().try_init(),
    });
}
