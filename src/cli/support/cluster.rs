//! Connects a command to the cluster of a given kubeconfig context, or to the one inferred from the
//! environment.

use std::time::Duration;

use fencedlock_admin::LockHandle;
use fencedlock_client::apiserver::{connect::Cluster, kubeconfig, transport::Timeouts};
use fencedlock_core::api::ShortDuration;
use kube::Client;

use crate::cli::failure::Failure;

/// Options that select the cluster and namespace of a lock.
#[derive(Debug, clap::Args)]
pub(crate) struct ClusterArgs {
    /// The namespace of the lock (default: the context's)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

impl ClusterArgs {
    /// See [`connect`].
    pub(crate) async fn connect(&self) -> Result<(Client, String), Failure> {
        connect(self.context.as_ref(), self.namespace.as_ref()).await
    }

    /// Connects to the cluster for an administrative procedure on the named lock.
    pub(crate) async fn lock_handle(
        &self,
        name: &str,
        timeout: ShortDuration,
    ) -> Result<LockHandle, Failure> {
        let (client, namespace) = self.connect().await?;
        Ok(LockHandle {
            client,
            namespace,
            name: name.to_owned(),
            timeout,
        })
    }
}

/// Returns a client and the namespace to use: the given one, or else the context's.
pub(crate) async fn connect(
    context: Option<&String>,
    namespace: Option<&String>,
) -> Result<(Client, String), Failure> {
    connect_with_timeout(context, namespace, None)
        .await
        .map(|(client, namespace, _)| (client, namespace))
}

/// Like `connect`, with a read timeout. Also returns the context's name, which is `None` with
/// the in-cluster configuration.
pub(crate) async fn connect_with_timeout(
    context: Option<&String>,
    namespace: Option<&String>,
    read_timeout: Option<Duration>,
) -> Result<(Client, String, Option<String>), Failure> {
    let mut cluster = Cluster::load(context.map(String::as_str)).await.map_err(|error| {
        Failure::Other(if context.is_some() || kubeconfig::selected().is_some() {
            format!("the kubeconfig cannot be used: {error}")
        } else {
            format!(
                "no cluster is configured: {error}. Set KUBECONFIG to a kubeconfig that has a current context"
            )
        })
    })?;

    cluster.config.read_timeout = read_timeout;
    let client = cluster.client(Timeouts::COMMAND).map_err(|error| {
        Failure::Other(format!("cannot create a client for the cluster: {error}"))
    })?;

    Ok((
        client,
        namespace
            .cloned()
            .unwrap_or(cluster.config.default_namespace),
        cluster.context,
    ))
}
