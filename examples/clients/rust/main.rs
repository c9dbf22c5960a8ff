//! A kube-rs controller without fencing logic. It competes for a Lease and, while it leads, writes its
//! hostname and a counter to a ConfigMap with server-side apply. With a `WriteBoundary` of type `Kubernetes`
//! or `ServiceAccount`, the API server refuses its writes once it has lost the lock.
//!
//! It takes its namespace, the Lease, the ConfigMap and the milliseconds between its read and its write as
//! arguments, and prints one JSON object per line: `leading`, `read`, `wrote`, `refused`.

use std::{env, process::ExitCode, time::Duration};

use backon::{ConstantBuilder, Retryable};
use fencedlock::client::{
    acquire::Timing,
    elect::{self, Elector},
};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    api::{Patch, PatchParams},
};
use serde_json::json;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

#[tokio::main]
async fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    rustls::crypto::aws_lc_rs::default_provider()
        .install_default()
        .map_err(|_| "a TLS provider is already installed")?;
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [namespace, lease, object, delay] = arguments.as_slice() else {
        return Err("usage: NAMESPACE LEASE CONFIGMAP MILLISECONDS".into());
    };
    let client = Client::try_default().await?;
    let delay = Duration::from_millis(delay.parse()?);
    let host = match env::var("POD_NAME") {
        Ok(name) => name,
        Err(_) => std::fs::read_to_string("/proc/sys/kernel/hostname")?
            .trim()
            .to_owned(),
    };
    let process_id = std::fs::read_to_string("/proc/sys/kernel/random/uuid")?;
    // The usual client-go identity: the pod name and a UUID that is unique to this process.
    let identity = format!("{host}_{}", process_id.trim());
    let timing = Timing::new(
        Duration::from_secs(6),
        Duration::from_secs(4),
        Duration::from_secs(1),
    )?;
    let (leads, mut leading) = watch::channel(false);
    let elector = Elector::new(
        Api::namespaced(client.clone(), namespace),
        lease,
        identity,
        timing,
    );
    tokio::spawn(elect::run(elector, leads, CancellationToken::new()));
    leading.wait_for(|leads| *leads).await?;
    println!("{}", json!({"event": "leading"}));
    let objects: Api<ConfigMap> = Api::namespaced(client, namespace);
    // Leadership is checked only between writes, so a write in progress is never cancelled.
    while *leading.borrow() {
        write(&objects, object, &host, delay).await?;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(ExitCode::from(1))
}

async fn write(
    objects: &Api<ConfigMap>,
    name: &str,
    host: &str,
    delay: Duration,
) -> Result<(), kube::Error> {
    let object = objects.get(name).await?;
    let n: u64 = object
        .data
        .and_then(|data| data.get("n")?.parse().ok())
        .unwrap_or_default();
    println!("{}", json!({"event": "read", "n": n}));
    tokio::time::sleep(delay).await;
    let desired = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {"owner": host, "n": (n + 1).to_string()}});
    let params = PatchParams::apply("controller").force();
    let patch = Patch::Apply(desired);
    // The server may have closed a pooled connection during a stall. Applying again is idempotent.
    let result = (|| objects.patch(name, &params, &patch))
        .retry(ConstantBuilder::new().with_delay(Duration::from_millis(100)))
        .when(|error| matches!(error, kube::Error::Service(_)))
        .await;
    match result {
        Ok(_) => println!("{}", json!({"event": "wrote", "n": n + 1})),
        Err(kube::Error::Api(status)) if status.code == 403 => {
            println!("{}", json!({"event": "refused", "message": status.message}));
        }
        Err(error) => return Err(error),
    }
    Ok(())
}
