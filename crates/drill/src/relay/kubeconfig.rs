//! Points a copy of the kubeconfig's current cluster at the relay.

use std::{fs, io};

use fencedlock_store::worker_command::WorkerCommand;
use kube::config::{Cluster, Kubeconfig, KubeconfigError};

use super::address::{Address, AddressError, Server};

pub(super) const VARIABLE: &str = "KUBECONFIG";

/// No message repeats the file, which holds credentials.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KubeconfigProblem {
    #[error("it names no readable kubeconfig: test it with kubectl config view")]
    Unreadable,
    #[error("its current context has no cluster with a server: run kubectl config use-context")]
    NoServer,
    #[error(
        "its cluster has a proxy-url, which would go around the relay: use a cluster that you reach directly"
    )]
    Proxy,
    #[error("its server cannot be rewritten, because {0}")]
    Address(#[from] AddressError),
    #[error("its copy cannot be written: {0}")]
    Io(#[from] io::Error),
}

impl From<KubeconfigError> for KubeconfigProblem {
    fn from(_: KubeconfigError) -> Self {
        Self::Unreadable
    }
}

pub(super) fn servers() -> Result<Vec<Server>, KubeconfigProblem> {
    let mut config = Kubeconfig::read()?;
    let cluster = current_cluster(&mut config).ok_or(KubeconfigProblem::NoServer)?;
    if cluster.proxy_url.is_some() {
        return Err(KubeconfigProblem::Proxy);
    }

    let url = cluster.server.as_ref().ok_or(KubeconfigProblem::NoServer)?;
    Ok(Address::parse(url)?.servers)
}

/// The certificate is still checked, for the server's own name.
pub(super) fn redirect(
    command: &mut WorkerCommand,
    ports: &[u16],
) -> Result<(), KubeconfigProblem> {
    let mut config = Kubeconfig::read()?;
    let cluster = current_cluster(&mut config).ok_or(KubeconfigProblem::NoServer)?;
    let url = cluster.server.take().ok_or(KubeconfigProblem::NoServer)?;

    let address = Address::parse(&url)?;
    cluster.server = Some(address.through(ports));
    cluster.tls_server_name = cluster
        .tls_server_name
        .take()
        .or_else(|| Some(address.servers.first()?.host.clone()));

    // Only this user may enter the folder.
    let folder = tempfile::Builder::new()
        .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
        .tempdir()?;
    let path = folder.path().join("kubeconfig");
    fs::write(&path, serde_json::to_vec(&config).map_err(io::Error::from)?)?;

    command.set(VARIABLE, path);
    command.folders.push(folder);
    Ok(())
}

fn current_cluster(config: &mut Kubeconfig) -> Option<&mut Cluster> {
    let context = config
        .contexts
        .iter()
        .find(|context| Some(&context.name) == config.current_context.as_ref())?;
    let name = &context.context.as_ref()?.cluster;
    config
        .clusters
        .iter_mut()
        .find(|cluster| cluster.name == *name)?
        .cluster
        .as_mut()
}
