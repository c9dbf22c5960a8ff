//! Connects a command to the cluster of a given kubeconfig context, or to the one inferred from the
//! environment.

use std::{
    env,
    path::{self, PathBuf},
    time::Duration,
};

use fencedlock_admin::LockHandle;
use fencedlock_client::apiserver::{connect::Cluster, kubeconfig, transport::Timeouts};
use fencedlock_core::{api::ShortDuration, util::command_target::CommandTarget};
use kube::Client;

use crate::cli::{failure::Failure, target};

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
    connect_with_timeout(context, namespace, None).await
}

/// Like `connect`, with a read timeout. Both make the cluster and the namespace the target of all printed commands.
pub(crate) async fn connect_with_timeout(
    context: Option<&String>,
    namespace: Option<&String>,
    read_timeout: Option<Duration>,
) -> Result<(Client, String), Failure> {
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

    let namespace = namespace
        .cloned()
        .unwrap_or(cluster.config.default_namespace);
    target::select(CommandTarget {
        // A pod's ServiceAccount has neither.
        kubeconfig: cluster.context.as_ref().and_then(|_| kubeconfig_in_use()),
        context: cluster.context,
        namespace: Some(namespace.clone()),
    });
    Ok((client, namespace))
}

/// The absolute path of the file that `--kubeconfig` names, because a printed command may run in another directory.
pub(crate) fn selected_kubeconfig() -> Option<String> {
    kubeconfig::selected().map(absolute)
}

/// The file that `--kubeconfig` or `KUBECONFIG` names. Another terminal may have another file, with a context of the
/// same name. `None` for the default file, and for a list of files, which no option can name.
fn kubeconfig_in_use() -> Option<String> {
    selected_kubeconfig().or_else(|| {
        let variable = env::var_os("KUBECONFIG")?;
        let files = env::split_paths(&variable).filter(|file| !file.as_os_str().is_empty());
        let [file] = <[_; 1]>::try_from(files.collect::<Vec<_>>()).ok()?;

        let default = env::home_dir().map(|home| home.join(".kube/config"));
        (Some(&file) != default.as_ref()).then(|| absolute(file))
    })
}

fn absolute(file: PathBuf) -> String {
    path::absolute(&file).unwrap_or(file).display().to_string()
}
