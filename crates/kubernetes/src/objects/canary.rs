//! The canary of guarded objects: a ConfigMap in the operator's own namespace, guarded by the same policies.
//! The operator's pod is both owner and former owner: stamped with its own uid its writes must pass, stamped
//! with another they must be refused. No impersonation is needed.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::{ClaimKind, GuardMode, KubernetesBoundary},
    epoch::Epoch,
    util::digest::hash,
};
use fencedlock_store::{
    OperatorIdentity, StoreError, impl_canary,
    proof::{
        Outcome, Probe, ProbeFailure, ProbeResults,
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race, Via, WriteKind},
    },
};
use futures::FutureExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    api::{DeleteParams, Patch, PatchParams, PostParams},
    core::Status,
};
use serde_json::{Value, json};

use super::{
    stamp,
    stamp::{CLAIM, ExemptUsers, ObjectFence, Stamp},
};

/// The timeout for the policies to take effect on an API server.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks that the policies are in effect.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum duration of a race in which the writer is not refused.
const RACE_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether the guard itself refused the request.
pub(super) fn is_rejection(status: &Status) -> bool {
    status.code == 403 && status.message.contains("fencedlock: ")
}

/// A guarded ConfigMap that a proof writes to.
#[derive(Clone)]
pub(super) struct ObjectCanary {
    api: Api<ConfigMap>,
    name: String,
    boundary: String,
    spec: KubernetesBoundary,
    uid: String,
    /// The operator's pod. It owns the canary, so an abandoned canary is garbage collected with it.
    pod: Option<String>,
    /// The epoch on the object, which goes up with each stamp.
    epoch: u64,
    /// The epoch and holder that the proof last activated.
    owner: (u64, Option<String>),
    /// The owner as the object carries it.
    stamped: Option<(String, String)>,
}

impl ObjectCanary {
    pub(super) fn new(
        client: &Client,
        identity: &OperatorIdentity,
        namespace: &str,
        name: &str,
        spec: &KubernetesBoundary,
    ) -> Result<Self, StoreError> {
        let operator_namespace = identity
            .user
            .strip_prefix("system:serviceaccount:")
            .and_then(|rest| rest.split(':').next());
        let operator_namespace = operator_namespace.ok_or_else(|| {
            StoreError::refused(format!(
                "the operator runs as {:?}, which is not a ServiceAccount, so it cannot test the guard: \
                 run it in the cluster",
                identity.user
            ))
        })?;

        let uid = identity.pod_uid.clone().ok_or_else(|| {
            StoreError::refused(
                "the operator's token is not bound to a pod, so it cannot own the canary: run it in the \
                 cluster",
            )
        })?;

        let suffix = hash([namespace, name, uid.as_str()])[..10].to_owned();
        // Drop the exemptions, because an exempt writer would be admitted.
        let spec = KubernetesBoundary {
            exemptions: Vec::new(),
            status_writers: Vec::new(),
            ..spec.clone()
        };
        Ok(Self {
            api: Api::namespaced(client.clone(), operator_namespace),
            name: format!("fencedlock-canary-{suffix}"),
            boundary: format!("canary-{suffix}"),
            spec,
            uid,
            pod: identity.pod_name.clone(),
            epoch: 0,
            owner: (0, None),
            stamped: None,
        })
    }

    /// Checks that each API server refuses writes to the canary while it has no holder. Policies take effect
    /// on each server after a delay, so this waits, and reports servers that time out.
    pub(super) async fn probe_each_server(
        &mut self,
        servers: &[(String, Client)],
        run_id: &str,
    ) -> Result<ProbeResults, StoreError> {
        self.clear().await?;

        let probes = servers
            .iter()
            .map(|(server, client)| self.wait_until_refused(server, client, run_id));

        let mut answers = ProbeResults::default();
        for outcome in futures::future::join_all(probes).await {
            answers.add(Probe::StaleRefused, outcome);
        }
        Ok(answers)
    }

    async fn wait_until_refused(&self, server: &str, client: &Client, run_id: &str) -> Outcome {
        let api: Api<ConfigMap> =
            Api::namespaced(client.clone(), self.api.namespace().unwrap_or_default());
        let params = PatchParams {
            dry_run: true,
            ..PatchParams::default()
        };
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;

        for n in 0.. {
            // Vary each write, because a no-op is admitted.
            let change = json!({"data": {"marker": format!("{run_id}-{n}")}});
            match api.patch(&self.name, &params, &Patch::Merge(change)).await {
                Err(kube::Error::Api(status)) if is_rejection(&status) => break,
                Err(error) => {
                    return Outcome::Inconclusive(format!("API server {server}: {error}"));
                }
                Ok(_) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
                Ok(_) => {
                    let message = format!(
                        "API server {server} accepts a write to an object whose fence has no holder: the \
                         policies are not in effect on that server"
                    );
                    return Outcome::Failed(ProbeFailure::Accepted, message);
                }
            }
        }
        Outcome::Passed
    }

    /// Deletes the canary.
    pub(super) async fn remove(&self) -> Result<(), StoreError> {
        let Some(object) = self
            .api
            .get_opt(&self.name)
            .await
            .map_err(|error| canary_error(&error))?
        else {
            return Ok(());
        };

        self.api
            .patch(
                &self.name,
                &PatchParams::default(),
                &Patch::Merge(stamp::removal_patch(&object.metadata)),
            )
            .await
            .map_err(|error| canary_error(&error))?;
        match self.api.delete(&self.name, &DeleteParams::default()).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(error) => Err(canary_error(&error)),
        }
    }

    /// Stamps the canary for an owner. Annotation claims need the proof's epoch; with pod identity, any
    /// higher epoch works. Returns the canary as this write stored it.
    async fn stamp(&mut self, holder: &str, uid: &str) -> Result<ConfigMap, StoreError> {
        self.epoch = match self.spec.claim {
            ClaimKind::Annotation => self.owner.0.max(1),
            ClaimKind::PodIdentity => self.epoch + 1,
        };

        let epoch =
            Epoch::new(self.epoch).map_err(|error| StoreError::refused(error.to_string()))?;
        let fence = ObjectFence {
            epoch,
            holder: holder.to_owned(),
            uid: uid.to_owned(),
        };
        let stamp = Stamp::new(
            &self.boundary,
            GuardMode::Enforce,
            &self.spec,
            &fence,
            &ExemptUsers::default(),
        );

        let stored = if let Some(object) = self
            .api
            .get_opt(&self.name)
            .await
            .map_err(|error| canary_error(&error))?
        {
            // No other client moves this fence, so no precondition is needed.
            let mut patch = stamp.patch(&object.metadata);

            patch["metadata"]
                .as_object_mut()
                .map(|metadata| metadata.remove("resourceVersion"));
            self.api
                .patch(&self.name, &PatchParams::default(), &Patch::Merge(patch))
                .await
        } else {
            let mut object = stamp.patch(&kube::api::ObjectMeta::default());
            object["metadata"]["name"] = Value::from(self.name.as_str());
            if let Some(pod) = &self.pod {
                object["metadata"]["ownerReferences"] =
                    json!([{"apiVersion": "v1", "kind": "Pod", "name": pod, "uid": self.uid}]);
            }
            let object: ConfigMap = serde_json::from_value(object)
                .map_err(|error| StoreError::refused(error.to_string()))?;
            self.api.create(&PostParams::default(), &object).await
        };
        let stored = stored.map_err(|error| canary_error(&error))?;

        self.stamped = Some((holder.to_owned(), uid.to_owned()));
        Ok(stored)
    }

    /// Stamps the canary so that the next write counts as one by the author of `claim`. With pod identity the writer
    /// is always this pod, so the stamp determines whether it is the owner.
    async fn prepare(&mut self, claim: &Claim) -> Result<(), StoreError> {
        if self.spec.claim == ClaimKind::Annotation {
            return Ok(());
        }
        let holder = self.owner.1.clone();
        let is_owner = match (claim, &holder) {
            (
                Claim::Made {
                    foreign: false,
                    holder: claimant,
                    ..
                },
                Some(owner),
            ) => claimant == owner,
            _ => false,
        };

        let uid = match &holder {
            Some(_) if is_owner => self.uid.clone(),
            Some(other) => format!("pod-of-{other}"),
            None => String::new(),
        };

        let desired = (holder.unwrap_or_default(), uid);
        if self.stamped.as_ref() == Some(&desired) {
            return Ok(());
        }
        self.stamp(&desired.0, &desired.1).await.map(drop)
    }

    fn body(&self, claim: &Claim, marker: &str) -> Value {
        let mut body = json!({"data": {"marker": marker}});
        if let (
            ClaimKind::Annotation,
            Claim::Made {
                foreign,
                epoch,
                holder,
                sequence,
            },
        ) = (self.spec.claim, claim)
        {
            let prefix = if *foreign { "of-another-lock-" } else { "" };
            body["metadata"] =
                json!({"annotations": {CLAIM: format!("{epoch}.{sequence}.{prefix}{holder}")}});
        }
        body
    }

    async fn patch(&self, claim: &Claim, marker: &str) -> WriteResponse {
        let body = self.body(claim, marker);
        classify_response(
            self.api
                .patch(&self.name, &PatchParams::default(), &Patch::Merge(body))
                .await
                .map(drop),
        )
    }

    async fn try_write(&mut self, write: Write<'_>) -> Result<WriteResponse, StoreError> {
        self.prepare(write.claim).await?;
        match write.kind {
            WriteKind::Upsert => Ok(self.patch(write.claim, write.marker).await),
            WriteKind::Delete => Ok(classify_response(
                self.api
                    .delete(&self.name, &DeleteParams::default())
                    .await
                    .map(drop),
            )),
        }
    }

    /// Races a writer against a change of owner. The content must not change after the fence has moved.
    ///
    /// The API server repeats a patch whenever another write commits first, so several writers can keep the fence
    /// from moving.
    async fn run_race(
        &mut self,
        old: &Claim,
        next: (u64, &'static str),
        _: Race,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        self.prepare(old).await?;

        let deadline = Instant::now() + RACE_TIMEOUT;
        let has_moved = AtomicBool::new(false);
        let writer = self.clone();
        let response = writer.write_until_refused(old, marker, &has_moved, deadline);

        let takeover = async {
            // Wait for the first write: without it, there is no race.
            let mut has_started = false;
            while !has_started && Instant::now() < deadline {
                has_started = self
                    .read_marker()
                    .await?
                    .is_some_and(|now| now.starts_with(marker));
            }

            let uid = match self.spec.claim {
                ClaimKind::Annotation => String::new(),
                ClaimKind::PodIdentity => format!("pod-of-{}", next.1),
            };
            self.owner = (next.0, Some(next.1.to_owned()));
            // A separate read could already include a late write.
            let before = marker_of(self.stamp(next.1, &uid).await?);
            has_moved.store(true, Ordering::SeqCst);
            Ok::<_, StoreError>((has_started, before))
        };
        let (mut answer, (has_started, before)) = tokio::try_join!(response.map(Ok), takeover)?;

        let after = self.read_marker().await?;
        let landed = before != after;
        if !has_started && !landed && !matches!(answer, WriteResponse::Unclear(_)) {
            answer =
                WriteResponse::Unclear("no write was in flight when the fence moved".to_owned());
        }
        Ok(RaceResult {
            landed_by_activation: false,
            landed,
            answer,
        })
    }

    /// The writer of a race. Writes under the `old` claim until it is refused, a write is accepted although the fence
    /// `has_moved`, or the deadline passes.
    async fn write_until_refused(
        &self,
        old: &Claim,
        marker: &str,
        has_moved: &AtomicBool,
        deadline: Instant,
    ) -> WriteResponse {
        for n in 0.. {
            let claim = match old.clone() {
                Claim::Made {
                    foreign,
                    epoch,
                    holder,
                    sequence,
                } => Claim::Made {
                    foreign,
                    epoch,
                    holder,
                    sequence: sequence + n,
                },
                absent @ Claim::Absent => absent,
            };

            let is_late = has_moved.load(Ordering::SeqCst);
            match self.patch(&claim, &format!("{marker}-{n}")).await {
                // This write began after the fence moved, which is conclusive.
                WriteResponse::Accepted if is_late => return WriteResponse::Accepted,
                WriteResponse::Accepted if Instant::now() < deadline => {}
                WriteResponse::Accepted => break,
                refused => return refused,
            }
        }

        WriteResponse::Unclear("writes were accepted until the end of the test".to_owned())
    }

    async fn read_marker(&self) -> Result<Option<String>, StoreError> {
        let object = self
            .api
            .get_opt(&self.name)
            .await
            .map_err(|error| canary_error(&error))?;
        Ok(object.and_then(marker_of))
    }

    async fn move_fence(&mut self, epoch: u64, holder: Option<&str>) -> Result<(), StoreError> {
        self.owner = (epoch, holder.map(str::to_owned));
        if self.spec.claim == ClaimKind::Annotation {
            return self.stamp(holder.unwrap_or_default(), "").await.map(drop);
        }
        // With pod identity, stamping waits until the next writer is known. A fence without a holder applies
        // immediately.
        match holder {
            Some(_) => Ok(()),
            None => self.stamp("", "").await.map(drop),
        }
    }

    async fn clear(&mut self) -> Result<(), StoreError> {
        self.remove().await?;
        self.epoch = 0;
        self.owner = (0, None);
        self.stamped = None;
        // An unstamped object is unguarded, so start with a fence that has no holder.
        self.stamp("", "").await.map(drop)
    }

    async fn hold_open(&mut self, claim: &Claim, marker: &str) -> Result<(), StoreError> {
        let write = Write {
            kind: WriteKind::Upsert,
            claim,
            via: Via::Own,
            marker,
        };
        self.try_write(write).await.map(drop)
    }
}

fn marker_of(canary: ConfigMap) -> Option<String> {
    canary.data?.remove("marker")
}

fn classify_response(result: Result<(), kube::Error>) -> WriteResponse {
    match result {
        Ok(()) => WriteResponse::Accepted,
        Err(kube::Error::Api(status)) if is_rejection(&status) => {
            WriteResponse::Rejected(status.message.clone())
        }
        Err(error) => WriteResponse::Unclear(error.to_string()),
    }
}

fn canary_error(error: &kube::Error) -> StoreError {
    super::api_servers::api_error("the canary", error)
}

impl_canary!(ObjectCanary);

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use fencedlock_store::proof::run::evaluate_race;
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;

    /// An API server with one object, which it fences as soon as a patch names the next owner.
    #[derive(Default)]
    struct Server {
        data: Value,
        is_fenced: bool,
        /// The defect: a write that was admitted before the fence moved commits directly afterwards.
        commits_late: bool,
    }

    impl Server {
        fn respond(&mut self, body: &str) -> (u16, Value) {
            let patch: Value = serde_json::from_str(body).unwrap_or_default();
            if let Some(data) = patch.get("data") {
                if self.is_fenced {
                    return (403, json!({"code": 403, "message": "fencedlock: stale"}));
                }
                self.data = data.clone();
            }
            let object = json!({"metadata": {}, "data": self.data});

            if body.contains("next-owner") {
                self.is_fenced = true;
                if self.commits_late {
                    self.data = json!({"marker": "late"});
                }
            }
            (200, object)
        }

        fn into_client(self) -> Client {
            let server = Arc::new(Mutex::new(self));
            let service = tower::service_fn(move |request: Request<Body>| {
                let server = Arc::clone(&server);
                async move {
                    let body = request.into_body().collect_bytes().await.unwrap();
                    let body = String::from_utf8_lossy(&body);
                    let (code, object) = server.lock().unwrap().respond(&body);
                    let object = Body::from(object.to_string().into_bytes());
                    Response::builder().status(code).body(object)
                }
            });
            Client::new(service, "n")
        }
    }

    async fn race(claim: &str, server: Server) -> Outcome {
        let identity = OperatorIdentity {
            user: "system:serviceaccount:n:operator".to_owned(),
            pod_name: None,
            pod_uid: Some("uid".to_owned()),
        };
        let spec = serde_json::from_value(json!({"claim": claim, "targets": []})).unwrap();
        let client = server.into_client();
        let mut canary = ObjectCanary::new(&client, &identity, "n", "b", &spec).unwrap();

        let raced = canary.run_race(&Claim::Absent, (2, "next-owner"), Race::HasBegun, "m");
        evaluate_race(&raced.await.unwrap(), Race::HasBegun)
    }

    #[tokio::test]
    async fn a_race_fails_only_if_a_write_commits_after_the_fence_has_moved() {
        for claim in ["PodIdentity", "Annotation"] {
            assert_eq!(race(claim, Server::default()).await, Outcome::Passed);

            let defective = Server {
                commits_late: true,
                ..Server::default()
            };
            let outcome = race(claim, defective).await;
            assert!(
                matches!(outcome, Outcome::Failed(ProbeFailure::Accepted, _)),
                "{claim}: {outcome:?}"
            );
        }
    }
}
