//! A second API server that is starting, lagging or down.

use std::{io, net::SocketAddr, time::Duration};

use fencedlock_kubernetes::objects::ApiServers;
use fencedlock_lab::service_account::{BOUNDARY, Fixture, activate, is_refused};
use fencedlock_store::{Activation, Backends, ExamineRequest, Handover};
use fencedlock_test_servers::BackendExt;
use fencedlock_testkit::eventually;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
};

/// Starts a relay to etcd that holds back responses with a fence while `paused` is true.
async fn start_relay(etcd: SocketAddr, paused: watch::Receiver<bool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(client, etcd, paused.clone()));
        }
    });
    address
}

async fn relay(
    client: TcpStream,
    etcd: SocketAddr,
    mut paused: watch::Receiver<bool>,
) -> io::Result<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_etcd, mut to_etcd) = TcpStream::connect(etcd).await?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_etcd).await });
    let mut buffer = vec![0; 64 * 1024];
    while let count @ 1.. = from_etcd.read(&mut buffer).await? {
        if String::from_utf8_lossy(&buffer[..count]).contains("fencedlock-writer") {
            paused
                .wait_for(|paused| !paused)
                .await
                .map_err(io::Error::other)?;
        }
        to_client.write_all(&buffer[..count]).await?;
    }
    Ok(())
}

mod extended {
    use super::*;

    /// One test covers all three states, because an API server is expensive to start.
    #[tokio::test]
    async fn a_starting_lagging_or_stopped_server_never_admits_a_second_writer_unnoticed() {
        let fixture = Fixture::privileged().await;
        let without_sentinel = Fixture::privileged().await;
        let plane = fixture.lab.plane;
        let (former, owner) = fixture.after_takeover(json!({})).await;
        let (unguarded, _) = without_sentinel.after_takeover(json!({})).await;
        without_sentinel.install_defect(r"authorizer\.serviceAccount\('kube-system'", "true || $0");
        // The pods' own permission must not depend on Roles.
        plane.kubectl(
            &[
                "create",
                "clusterrole",
                "create-maps",
                "--verb=create",
                "--resource=configmaps",
            ],
            "",
        );
        for namespace in [&fixture.lab.namespace, &without_sentinel.lab.namespace] {
            let group = format!("--group=system:serviceaccounts:{namespace}");
            plane.kubectl(
                &[
                    "create",
                    "clusterrolebinding",
                    namespace,
                    "--clusterrole=create-maps",
                    &group,
                ],
                "",
            );
        }

        // Starting: it has the policies, but no Roles yet.
        let paused = watch::Sender::new(true);
        let relay = start_relay(plane.etcd, paused.subscribe()).await;
        let roles =
            format!("--etcd-servers-overrides=rbac.authorization.k8s.io/roles#http://{relay}");
        let second = plane.start_extra_apiserver(&[&roles]);
        let operator = fixture.operator_pod.at(plane, second.port).await.client;
        eventually("the second server to listen", async || {
            operator.apiserver_version().await
        })
        .await;
        without_sentinel
            .until_admitted(&unguarded.at(plane, second.port).await)
            .await;
        assert!(is_refused(
            &fixture
                .try_write(&former.at(plane, second.port).await)
                .await
        ));
        paused.send_replace(false);
        eventually("the second server to be ready", async || {
            operator
                .request_text(http::Request::get("/readyz").body(Vec::new()).unwrap())
                .await
        })
        .await;

        // Lagging: it still admits the previous owner, so the next one waits.
        let servers = vec![
            ("first".to_owned(), fixture.operator_pod.client.clone()),
            ("second".to_owned(), operator),
        ];
        let boundary = fixture.lab.boundaries().get(BOUNDARY).await.unwrap();
        let backend = fixture
            .backends(Duration::ZERO)
            .with_servers(ApiServers::These(servers))
            .reader(&boundary)
            .unwrap();
        let owner_at_second = owner.at(plane, second.port).await;
        fixture.until_admitted(&owner_at_second).await;
        paused.send_replace(true);
        let next = fixture.pod("next").await;
        let result = backend.activate(&next.owner(3), true).await;
        assert!(
            matches!(&result, Ok(Handover::Finished(Activation::Blocked(cause))) if cause.contains("second")),
            "{result:?}"
        );
        assert!(!fixture.write(&next).await);
        // Defect: an operator that does not confirm at the second server admits two writers.
        activate(&*fixture.backend(Duration::ZERO).await, &next.owner(3)).await;
        assert!(fixture.write(&next).await && fixture.write(&owner_at_second).await);
        paused.send_replace(false);
        let request = ExamineRequest::default();
        eventually("the fence to settle", async || {
            backend.examine_now(&request).await.unwrap().answers
        })
        .await;

        // Stopped. Servers on one host share an identity Lease, so this one counts as expired at once.
        drop(second);
        let last = fixture.pod("last").await;
        eventually(
            "the request to withdraw the contract",
            async || match backend.activate(&last.owner(4), false).await {
                Ok(Handover::WithdrawContract(cause)) if cause.contains("second") => Ok(()),
                other => Err(other),
            },
        )
        .await;
        assert!(!fixture.write(&last).await);
        assert!(
            backend.report(&request).await.unwrap().voids_proof,
            "every replica sees the withdrawal"
        );
        activate(&*backend, &last.owner(4)).await;
        fixture.until_admitted(&last).await;
        assert!(backend.report(&request).await.unwrap().voids_proof);
    }
}
