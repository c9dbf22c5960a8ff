//! Writes Leases as election clients do.

use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use kube::{
    Api,
    api::{DeleteParams, ObjectMeta, PostParams},
};

/// A client of one Lease, with no election logic.
pub struct LeaseClient {
    pub api: Api<Lease>,
    pub name: String,
}

/// An acquisition time, in seconds from an arbitrary origin.
pub fn acquired_at(seconds: i64) -> Option<MicroTime> {
    Some(MicroTime(
        Timestamp::new(1_800_000_000 + seconds, 123_456_000).unwrap(),
    ))
}

/// Flags for a worker that must not lose its Lease because the machine is busy. A test that needs a
/// takeover stops the worker and calls [`LeaseClient::expire`].
pub const LONG_LEASE: [&str; 3] = [
    "--lease-duration=90s",
    "--renew-deadline=60s",
    "--retry-period=1s",
];

impl LeaseClient {
    /// Lets the Lease of a stopped owner expire after a second, instead of its full duration.
    pub async fn expire(&self) {
        let patch =
            kube::api::Patch::Merge(serde_json::json!({"spec": {"leaseDurationSeconds": 1}}));
        self.api
            .patch(&self.name, &Default::default(), &patch)
            .await
            .unwrap();
    }

    /// Creates or overwrites the Lease's spec. It outlasts the test, because a lapse changes the lock's status.
    pub async fn put(
        &self,
        holder: Option<&str>,
        transitions: Option<i32>,
        acquired: Option<MicroTime>,
    ) -> Lease {
        let spec = LeaseSpec {
            holder_identity: holder.map(str::to_owned),
            lease_transitions: transitions,
            acquire_time: acquired,
            renew_time: Some(MicroTime(Timestamp::now())),
            lease_duration_seconds: Some(3_600),
            ..LeaseSpec::default()
        };
        self.put_spec(Some(spec)).await
    }

    /// Creates or overwrites the Lease with a spec.
    pub async fn put_spec(&self, spec: Option<LeaseSpec>) -> Lease {
        match self.api.get_opt(&self.name).await.unwrap() {
            Some(mut lease) => {
                lease.spec = spec;
                self.api
                    .replace(&self.name, &PostParams::default(), &lease)
                    .await
                    .unwrap()
            }
            None => {
                let lease = Lease {
                    metadata: ObjectMeta {
                        name: Some(self.name.clone()),
                        ..ObjectMeta::default()
                    },
                    spec,
                };
                self.api
                    .create(&PostParams::default(), &lease)
                    .await
                    .unwrap()
            }
        }
    }

    /// Makes the Lease expire in a second, as if its owner had stopped.
    pub async fn shorten(&self) {
        let spec = self.api.get(&self.name).await.unwrap().spec.unwrap();
        self.put_spec(Some(LeaseSpec {
            lease_duration_seconds: Some(1),
            ..spec
        }))
        .await;
    }

    /// Renews the Lease, changing only `renewTime`.
    pub async fn renew(&self) -> Lease {
        let mut lease = self.api.get(&self.name).await.unwrap();
        lease.spec.as_mut().unwrap().renew_time = Some(MicroTime(Timestamp::now()));
        self.api
            .replace(&self.name, &PostParams::default(), &lease)
            .await
            .unwrap()
    }

    /// Releases as client-go does: no owner, a duration of one second, fresh times, the counter kept.
    pub async fn release(&self) {
        let mut lease = self.api.get(&self.name).await.unwrap();
        let spec = lease.spec.as_mut().unwrap();
        spec.holder_identity = Some(String::new());
        spec.lease_duration_seconds = Some(1);
        (spec.acquire_time, spec.renew_time) = (
            Some(MicroTime(Timestamp::now())),
            Some(MicroTime(Timestamp::now())),
        );
        self.api
            .replace(&self.name, &PostParams::default(), &lease)
            .await
            .unwrap();
    }

    pub async fn delete(&self) {
        self.api
            .delete(&self.name, &DeleteParams::default())
            .await
            .unwrap();
    }
}
