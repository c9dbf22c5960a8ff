//! Reads a lock and its related objects from the cluster.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_admin::get_lock;
use fencedlock_audit::scan;
use fencedlock_client::{
    apiserver::{self, RequestError},
    lease::dated_lease::DatedLease,
};
use fencedlock_core::{
    api::{FencedLock, WriteBoundary},
    epoch::term::LeaseView,
};
use fencedlock_rules::{
    installation::{Installation, Note, guard::AdmissionGuard, heartbeat::status_written_at},
    observe::trial::Trial,
};
use k8s_openapi::{
    api::{coordination::v1::Lease, events::v1::Event},
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::Timestamp,
};
use kube::{Api, Client, ResourceExt, api::ListParams, core::ObjectList};

use crate::cli::{failure::Failure, support::object_name::ObjectName};

/// A lock and the related objects to display.
pub(super) struct LockDetails {
    pub(super) lock: FencedLock,
    /// The lock's boundaries. The verdict is withdrawn from any whose guard is not in force.
    pub(super) boundaries: Vec<WriteBoundary>,
    /// Reasons to distrust the statuses, such as a stopped operator or a missing guard.
    pub(super) notes: Vec<Note>,
    pub(super) lease: Result<Option<LeaseView>, RequestError>,
    /// The time at which the held Lease expired, by the API server's clock.
    pub(super) lease_expired: Option<Timestamp>,
    pub(super) events: Vec<Event>,
    /// For each ServiceAccount boundary in mode Observe, the evidence from its pods on whether mode Enforce is safe.
    pub(super) trials: BTreeMap<String, Result<Trial, String>>,
    /// Error messages for the kinds that could not be listed.
    pub(super) list_errors: Vec<String>,
}

impl LockDetails {
    /// A lock with its boundaries and its Lease, without the checks for an outdated status.
    pub(super) fn new(
        lock: FencedLock,
        boundaries: Vec<WriteBoundary>,
        lease: Result<Option<DatedLease>, RequestError>,
    ) -> Self {
        let expired_at = lease.iter().flatten().find_map(DatedLease::expired_at);
        let lease = lease.map(|dated| dated.map(|dated| LeaseView::from(dated.lease)));
        let is_held = lease
            .iter()
            .flatten()
            .any(|lease| !matches!(lease.holder, Ok(None)));

        Self {
            lock,
            boundaries,
            notes: Vec::new(),
            lease,
            lease_expired: expired_at.filter(|_| is_held),
            events: Vec::new(),
            trials: BTreeMap::new(),
            list_errors: Vec::new(),
        }
    }

    pub(super) fn boundary(&self, name: &str) -> Option<&WriteBoundary> {
        self.boundaries
            .iter()
            .find(|boundary| boundary.name_any() == name)
    }

    pub(super) fn checked_at(&self, boundary: &str) -> Option<Timestamp> {
        let status = self.boundary(boundary)?.status.as_ref()?;
        Some(status.checked_at.as_ref()?.0)
    }
}

/// The name of the given lock, or of the lock that the given boundary refers to.
pub(super) async fn lock_name(
    client: &Client,
    namespace: &str,
    object: &ObjectName,
) -> Result<String, Failure> {
    let ObjectName::Boundary(name) = object else {
        return Ok(object.name().to_owned());
    };

    let failure = |text: String| {
        Err(Failure::Other(format!(
            "WriteBoundary {namespace}/{name}{text}"
        )))
    };
    let lock = match Api::<WriteBoundary>::namespaced(client.clone(), namespace)
        .get_opt(name)
        .await
    {
        Ok(Some(boundary)) => boundary.spec.lock_ref.name,
        Ok(None) => {
            return failure(format!(
                " was not found. List them with kubectl get wb -n {namespace}"
            ));
        }
        Err(error) => return failure(format!(": {}", apiserver::error_message(&error))),
    };

    match Api::<FencedLock>::namespaced(client.clone(), namespace)
        .get_metadata_opt(&lock)
        .await
    {
        Ok(None) => failure(format!(
            " refers to the FencedLock {lock:?}, which does not exist. See: fencedlock explain LockNotFound"
        )),
        _ => Ok(lock),
    }
}

pub(super) async fn gather(
    client: Client,
    namespace: &str,
    name: &str,
) -> Result<LockDetails, Failure> {
    let lock: FencedLock = get_lock(&client, namespace, name).await?;

    // Boundaries and Events are optional: without permission to list them, the rest is still useful.
    let mut list_errors = Vec::new();
    let api = Api::<WriteBoundary>::namespaced(client.clone(), namespace);
    let mut boundaries = items_or_note(
        "WriteBoundaries",
        api.list(&ListParams::default()).await,
        &mut list_errors,
    );
    for error in &mut list_errors {
        error.push_str(". Their guards were not checked");
    }

    boundaries.retain(|boundary| {
        boundary.spec.lock_ref.name == name
            || lock.spec.write_boundaries.contains(&boundary.name_any())
    });

    let lease = match &lock.spec.coordinator.lease {
        None => Ok(None),
        Some(lease) => {
            DatedLease::get(
                &Api::<Lease>::namespaced(client.clone(), namespace),
                &lease.name,
            )
            .await
        }
    };

    let mut details = LockDetails::new(lock, boundaries, lease.map_err(RequestError::from));
    check_installation(&client, std::slice::from_mut(&mut details)).await;
    let trials = scan::trial::gather(&client, &details.lock, &details.boundaries).await;
    details.trials = trials
        .into_iter()
        .map(|(boundary, trial)| (boundary, trial.map_err(|error| error.to_string())))
        .collect();

    let selector =
        ListParams::default().fields(&format!("regarding.name={name},regarding.kind=FencedLock"));
    let mut events = items_or_note(
        "Events",
        Api::<Event>::namespaced(client, namespace)
            .list(&selector)
            .await,
        &mut list_errors,
    );
    events.sort_by_key(|event| event.event_time.as_ref().map(|time| time.0));

    Ok(LockDetails {
        events,
        list_errors,
        ..details
    })
}

/// Checks the operator and the admission guards, and withdraws the verdicts of guards that are not in force.
pub(super) async fn check_installation(client: &Client, locks: &mut [LockDetails]) -> Vec<Note> {
    let mut guards = BTreeSet::new();
    for details in &*locks {
        guards.extend(
            details
                .boundaries
                .iter()
                .filter_map(|boundary| admission_guard(&details.lock, boundary)),
        );
    }
    let installation = scan::installation::read(client, guards).await;

    let namespaces = last_status_writes(locks);
    for details in &mut *locks {
        withdraw_verdicts(&installation, details);
    }

    let namespaces: BTreeMap<_, _> = namespaces
        .iter()
        .map(|(name, time)| (name.as_str(), *time))
        .collect();

    for details in locks {
        let namespace = details.lock.metadata.namespace.as_deref();
        let own = namespaces.get_key_value(namespace.unwrap_or_default());
        details.notes =
            installation.notes(&own.map(|(name, time)| (*name, *time)).into_iter().collect());
    }

    installation.notes(&namespaces)
}

/// The admission policy that guards a boundary. `None` if it has no status, or another kind of guard.
fn admission_guard(lock: &FencedLock, boundary: &WriteBoundary) -> Option<AdmissionGuard> {
    let name = (
        lock.metadata.namespace.as_deref()?,
        boundary.metadata.name.as_deref()?,
    );
    AdmissionGuard::of(
        name,
        &boundary.spec,
        boundary.status.as_ref()?,
        &lock.spec,
        lock.status.as_ref(),
    )
}

/// For each namespace, when the status of one of these locks or their boundaries was last written.
fn last_status_writes(locks: &[LockDetails]) -> BTreeMap<String, Option<Timestamp>> {
    let mut namespaces = BTreeMap::<String, Option<Timestamp>>::new();
    for details in locks {
        let lock: &FencedLock = &details.lock;
        let written_at = namespaces
            .entry(lock.namespace().unwrap_or_default())
            .or_default();

        *written_at = status_written_at(lock.managed_fields()).max(*written_at);
        for boundary in &details.boundaries {
            *written_at = status_written_at(boundary.managed_fields()).max(*written_at);
        }
    }
    namespaces
}

/// Withdraws the verdict of each of the lock's boundaries whose admission policy is not in force.
fn withdraw_verdicts(installation: &Installation, details: &mut LockDetails) {
    for boundary in &mut details.boundaries {
        if let Some(guard) = admission_guard(&details.lock, boundary)
            && let Some(status) = &mut boundary.status
            && installation.correct(&guard, status)
        {
            status.checked_at = Some(Time(Timestamp::now()));
        }
    }
}

/// Returns the items of a list, or records its error in `list_errors` and returns none.
fn items_or_note<K: Clone>(
    kind: &str,
    listing: kube::Result<ObjectList<K>>,
    list_errors: &mut Vec<String>,
) -> Vec<K> {
    match listing {
        Ok(list) => return list.items,
        Err(error) => {
            list_errors.push(format!(
                "{kind} could not be listed: {}",
                apiserver::error_message(&error)
            ));
        }
    }
    Vec::new()
}
