//! Decides when this replica leads: while it has won the election, and the served CRDs are usable.
//!
//! A replica that waits for a CRD stays out of the election. During an upgrade, the former version's pods thus keep working.

use fencedlock_client::lease::{elect, elect::Elector};
use futures::future;
use kube::{Api, Client};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{served_crds::CrdState, settings::Election};

/// Publishes to `is_leader` whether this replica leads, until `stop`. Without an election it needs only the CRDs.
pub(crate) async fn run(
    client: Client,
    election: Option<Election>,
    mut crds: watch::Receiver<CrdState>,
    is_leader: watch::Sender<bool>,
    stop: CancellationToken,
) {
    while wait_for_crds(&mut crds, true, &stop).await {
        let Some(election) = &election else {
            is_leader.send_replace(true);
            if wait_for_crds(&mut crds, false, &stop).await {
                is_leader.send_replace(false);
            }
            continue;
        };

        let leases = Api::namespaced(client.clone(), &election.namespace);
        let elector = Elector::new(leases, &election.name, &election.identity, election.timing)
            .of_the_operator();

        let resign = CancellationToken::new();
        let compete = elect::run(elector, is_leader.clone(), resign.clone());
        let supervise = async {
            wait_for_crds(&mut crds, false, &stop).await;
            resign.cancel();
        };
        future::join(compete, supervise).await;
    }
}

/// Waits until the CRDs are usable, or until they are not. Returns false if the operator stops first.
async fn wait_for_crds(
    crds: &mut watch::Receiver<CrdState>,
    are_usable: bool,
    stop: &CancellationToken,
) -> bool {
    let is_reached = |state: &CrdState| (*state == CrdState::Usable) == are_usable;
    let reached = async { crds.wait_for(is_reached).await.is_ok() };

    stop.run_until_cancelled(reached).await == Some(true)
}
