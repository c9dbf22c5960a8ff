//! Applies a plan. Each write names the version that was decided on, so a row that got a class meanwhile is left alone.

use std::collections::BTreeMap;

use fencedlock_catalog::findings::leases;
use fencedlock_core::{
    api::{FencedLock, LenientLease},
    epoch::pod::workload,
    util::text::is_dns_subdomain,
};
use k8s_openapi::{
    api::{coordination::v1::Lease, core::v1::Pod},
    jiff::{SignedDuration, Timestamp},
};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, PostParams, Preconditions},
};

use super::{
    plan::{MAX_ROWS, Plan},
    row_status::{self, LeaseUse},
    scan::Scan,
    source::{Found, Source},
};
use crate::{
    decide::events::EventDraft,
    error::{ApiRequest, Error},
    settings::Discovery,
    shard::Shard,
};

const RESOURCE: &str = "fencedlocks.fencedlock.dev";
/// By how much a worker's clock may be behind, before its Lease no longer counts as renewed.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(1);

/// The first error in each namespace.
pub(super) type Failures = BTreeMap<String, Error>;

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) created: Vec<FencedLock>,
    pub(super) failures: Failures,
}

/// Applies the plan. With `refreshes`, it also updates existing statuses, and publishes Events.
///
/// An error ends only that kind of write in its namespace, so that one bad row keeps no other from being created.
pub(super) async fn apply(
    shard: &Shard,
    plan: Plan,
    scan: Option<&Scan>,
    refreshes: bool,
) -> Outcome {
    let [mut of_deletions, mut of_creations, mut of_statuses] = <[Failures; 3]>::default();

    for row in plan.delete {
        attempt(&row, delete(shard, &row), &mut of_deletions).await;
    }

    let mut created = Vec::new();
    for (row, found) in plan.create {
        if let Some(row) = attempt(&row, create(shard, &row, refreshes), &mut of_creations)
            .await
            .flatten()
        {
            attempt(
                &row,
                update_status(shard, &row, &found, scan),
                &mut Failures::new(),
            )
            .await;
            created.push(row);
        }
    }

    for (row, found) in plan.keep {
        let has_verdict = row
            .status
            .as_ref()
            .is_some_and(|status| status.verdict.is_some());
        if refreshes || !has_verdict {
            attempt(
                &row,
                update_status(shard, &row, &found, scan),
                &mut of_statuses,
            )
            .await;
        }
    }

    let mut failures: Failures = [of_statuses, of_deletions, of_creations]
        .into_iter()
        .flatten()
        .collect();
    for (namespace, (row, limit)) in plan.omitted {
        let cause = format!(
            "the limit of locks without a class is {limit} in this namespace: at most {MAX_ROWS}, and half of what its declarations leave \
             of a quota"
        );
        if refreshes {
            report_omission(shard, &row, &cause).await;
        }
        failures.insert(namespace, Error::OverLimit(cause));
    }

    Outcome { created, failures }
}

/// Makes a write unless its namespace has failed.
async fn attempt<T>(
    row: &FencedLock,
    write: impl Future<Output = Result<T, Error>>,
    failures: &mut Failures,
) -> Option<T> {
    let namespace = row.namespace().unwrap_or_default();
    if failures.contains_key(&namespace) {
        return None;
    }

    match Box::pin(write).await {
        Ok(result) => return Some(result),
        // The next round sees what changed.
        Err(Error::Conflict(_)) => {}
        Err(error) => drop(failures.insert(namespace, error)),
    }
    None
}

/// Creates a row, unless its namespace is being deleted.
async fn create(
    shard: &Shard,
    row: &FencedLock,
    reports: bool,
) -> Result<Option<FencedLock>, Error> {
    let source = Source::of_row(row);
    let api = Api::<FencedLock>::namespaced(shard.client.clone(), &source.namespace);

    let params = PostParams {
        field_manager: Some("fencedlock".to_owned()),
        ..PostParams::default()
    };

    match api.create(&params, row).await {
        Ok(created) => Ok(Some(created)),
        Err(kube::Error::Api(status)) if is_namespace_gone(&status) => Ok(None),
        // A quota and a policy answer with 403 too, and only their message says what to do.
        Err(kube::Error::Api(status)) if status.code == 403 => {
            if reports {
                report_omission(shard, row, &status.message).await;
            }
            Err(Error::Refused {
                what: format!(
                    "create {RESOURCE} {}/{}",
                    source.namespace,
                    source.short_name()
                ),
                why: status.message,
            })
        }
        Err(error) => {
            Err(request("create", &source.namespace, source.short_name()).classify(&error))
        }
    }
}

/// Tells the namespace's team that a lock has no row. Best effort: the log and the metric show the failure too.
async fn report_omission(shard: &Shard, row: &FencedLock, cause: &str) {
    let source = Source::of_row(row);
    let mut regarding = FencedLock::new(source.short_name(), row.spec.clone());
    regarding.metadata.namespace = Some(source.namespace);

    let event = EventDraft {
        reason: "DiscoveryFailed",
        warning: true,
        note: format!("the lock of {} cannot be listed: {cause}", source.object),
        began: None,
    };
    drop(shard.writers.events.publish_once(&regarding, &event).await);
}

fn is_namespace_gone(status: &kube::core::Status) -> bool {
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    let is_namespace = status
        .details
        .as_ref()
        .is_some_and(|details| details.kind == "namespaces");

    causes.any(|cause| cause.reason == "NamespaceTerminating") || status.code == 404 && is_namespace
}

async fn delete(shard: &Shard, row: &FencedLock) -> Result<(), Error> {
    let (namespace, name) = (row.namespace().unwrap_or_default(), row.name_any());
    let params = DeleteParams::default().preconditions(Preconditions {
        uid: row.uid(),
        resource_version: row.resource_version(),
    });

    let api = Api::<FencedLock>::namespaced(shard.client.clone(), &namespace);
    match api.delete(&name, &params).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        result => result
            .map(drop)
            .map_err(|error| request("delete", &namespace, &name).classify(&error)),
    }
}

async fn update_status(
    shard: &Shard,
    row: &FencedLock,
    found: &Found,
    scan: Option<&Scan>,
) -> Result<(), Error> {
    let source = Source::of_row(row);
    let lease = match source.lease() {
        Some(name) => read_lease(shard, &source.namespace, name).await?,
        None => LeaseUse::default(),
    };

    let status = row_status::next_status(row, found, &lease, scan, Timestamp::now());
    if row.status.as_ref() != Some(&status) {
        shard
            .writers
            .statuses
            .record_lock(row.clone(), status)
            .await?;
    }
    Ok(())
}

async fn read_lease(shard: &Shard, namespace: &str, name: &str) -> Result<LeaseUse, Error> {
    let request = ApiRequest {
        resource: "leases.coordination.k8s.io",
        ..request("get", namespace, name)
    };
    let leases = Api::<LenientLease>::namespaced(shard.client.clone(), namespace);
    let lease = leases
        .get_opt(name)
        .await
        .map_err(|error| request.classify(&error))?;
    let Some(lease) = lease.map(Lease::from) else {
        return Ok(LeaseUse::default());
    };

    let spec = lease.spec.clone().unwrap_or_default();
    let holder = spec.holder_identity.unwrap_or_default();
    let lasts = SignedDuration::from_secs(spec.lease_duration_seconds.unwrap_or_default().into());
    let is_recent =
        |renewed: Timestamp| Timestamp::now().duration_since(renewed) < lasts + CLOCK_TOLERANCE;

    let owner = match workload(&lease.metadata) {
        Some(owner) => Some(owner),
        None => workload_of_pod(shard, namespace, leases::pod_name(&holder)).await,
    };
    Ok(LeaseUse {
        workload: owner.map(|owner| owner.replacen(' ', "/", 1)),
        is_renewed: !holder.is_empty() && spec.renew_time.is_some_and(|time| is_recent(time.0)),
    })
}

/// Best effort: a holder need not be a pod.
async fn workload_of_pod(shard: &Shard, namespace: &str, pod: &str) -> Option<String> {
    if shard.settings.discovery != Discovery::All || !is_dns_subdomain(pod) {
        return None;
    }

    let pods = Api::<Pod>::namespaced(shard.client.clone(), namespace);
    workload(&pods.get_metadata_opt(pod).await.ok()??.metadata)
}

const fn request<'a>(verb: &'static str, namespace: &'a str, name: &'a str) -> ApiRequest<'a> {
    ApiRequest {
        verb,
        resource: RESOURCE,
        namespace,
        name,
    }
}
