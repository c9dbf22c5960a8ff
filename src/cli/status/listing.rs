//! Reads many locks, with the same checks for a stale status as for a single one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    io,
};

use fencedlock_client::{
    apiserver::{self, RequestError},
    lease::dated_lease::DatedLease,
};
use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_operator::ParsedObject;
use fencedlock_rules::installation::Note;
use k8s_openapi::{api::coordination::v1::Lease, jiff::Timestamp};
use kube::{Api, Client, Resource, ResourceExt, api::ListParams, core::NamespaceResourceScope};
use serde::de::DeserializeOwned;

use super::{
    gather::{LockDetails, check_installation},
    row::Row,
};
use crate::cli::failure::Failure;

/// A namespace and a name.
type Key = (String, String);

/// The selected locks, as they were at one moment.
pub(super) struct Listing {
    /// Sorted by namespace and name.
    pub(super) locks: Vec<Row>,
    /// Warnings and notes about the whole list.
    pub(super) notes: Vec<String>,
}

impl Listing {
    pub(super) fn of_one(details: &LockDetails) -> Self {
        let lease_error = details
            .lease
            .as_ref()
            .err()
            .map(|cause| unread("Leases", cause));
        let errors = details
            .list_errors
            .iter()
            .map(|error| format!("Note: {error}"))
            .chain(lease_error);
        Self {
            locks: vec![Row::new(details, Timestamp::now())],
            notes: details.notes.iter().map(describe).chain(errors).collect(),
        }
    }

    /// Lists the locks of one namespace, or of all.
    pub(super) async fn read(
        client: &Client,
        namespace: Option<&str>,
        selector: Option<&str>,
    ) -> Result<Self, Failure> {
        let params = ListParams {
            label_selector: selector.map(str::to_owned),
            ..ListParams::default()
        };

        let objects = list::<FencedLock>(client, namespace, params).await.map_err(|error| {
            Failure::Other(match error {
                kube::Error::Api(status) if status.code == 404 => {
                    "this cluster has no FencedLocks, because fencedlock is not installed: run fencedlock check"
                        .to_owned()
                }
                error => format!("the locks cannot be listed: {}", apiserver::error_message(&error)),
            })
        })?;

        if objects.is_empty() {
            let scope = namespace.map_or_default(|namespace| format!(" in namespace {namespace}"));
            return Ok(Self {
                locks: Vec::new(),
                notes: vec![format!("No locks found{scope}.")],
            });
        }

        let mut notes = Vec::new();
        let related = Related::read(client, namespace, &mut notes).await;
        let mut details = Vec::new();
        let mut locks = Vec::new();
        for ParsedObject { object, text } in objects {
            match object {
                Ok(lock) => details.push(related.details(lock)),
                Err(malformed) => {
                    let object = serde_json::from_str(&text).map_err(io::Error::from)?;
                    locks.push(Row::malformed(object, &malformed.error));
                }
            }
        }

        notes.extend(
            check_installation(client, &mut details)
                .await
                .iter()
                .map(describe),
        );

        let now = Timestamp::now();
        locks.extend(details.iter().map(|details| Row::new(details, now)));
        locks.sort_by(|a, b| (&a.namespace, &a.name).cmp(&(&b.namespace, &b.name)));
        Ok(Self { locks, notes })
    }
}

/// The boundaries and Leases that the listed locks may refer to.
struct Related {
    boundaries: BTreeMap<Key, WriteBoundary>,
    /// The names of the boundaries that refer to each lock.
    referring: BTreeMap<Key, Vec<String>>,
    leases: Result<BTreeMap<Key, DatedLease>, RequestError>,
}

impl Related {
    async fn read(client: &Client, namespace: Option<&str>, notes: &mut Vec<String>) -> Self {
        let api: Api<Lease> = match namespace {
            Some(namespace) => Api::namespaced(client.clone(), namespace),
            None => Api::all(client.clone()),
        };
        let (boundaries, leases) = futures::join!(
            list::<WriteBoundary>(client, namespace, ListParams::default()),
            DatedLease::list(&api, "")
        );

        let boundaries = boundaries.map_err(RequestError::from);
        let leases = leases.map_err(RequestError::from);
        notes.extend(
            boundaries
                .as_ref()
                .err()
                .map(|cause| unread("WriteBoundaries", cause)),
        );
        notes.extend(leases.as_ref().err().map(|cause| unread("Leases", cause)));

        let boundaries: BTreeMap<_, WriteBoundary> = boundaries
            .into_iter()
            .flatten()
            .filter_map(|object| Some((key(&object), object.object.ok()?)))
            .collect();

        let mut referring = BTreeMap::<_, Vec<_>>::new();
        for ((namespace, name), boundary) in &boundaries {
            let lock = (namespace.clone(), boundary.spec.lock_ref.name.clone());
            referring.entry(lock).or_default().push(name.clone());
        }

        let leases = leases.map(|all| {
            all.into_iter()
                .map(|dated| (key(&dated.lease), dated))
                .collect()
        });

        Self {
            boundaries,
            referring,
            leases,
        }
    }

    /// Joins a lock with its Lease, and with the boundaries that it lists or that refer to it.
    fn details(&self, lock: FencedLock) -> LockDetails {
        let sibling = |name: &String| (lock.namespace().unwrap_or_default(), name.clone());
        let names: BTreeSet<_> = self
            .referring
            .get(&key(&lock))
            .into_iter()
            .flatten()
            .chain(&lock.spec.write_boundaries)
            .collect();

        let boundaries = names
            .into_iter()
            .filter_map(|name| self.boundaries.get(&sibling(name)));
        let boundaries = boundaries.cloned().collect();

        let lease = match (&lock.spec.coordinator.lease, &self.leases) {
            (None, _) => Ok(None),
            (Some(lease), Ok(all)) => Ok(all.get(&sibling(&lease.name)).cloned()),
            (Some(_), Err(cause)) => Err(cause.clone()),
        };
        LockDetails::new(lock, boundaries, lease)
    }
}

/// Lists objects so that a malformed one hides no other.
async fn list<K>(
    client: &Client,
    namespace: Option<&str>,
    params: ListParams,
) -> kube::Result<Vec<ParsedObject<K>>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned,
{
    let api = match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    apiserver::list_all(&api, params).await
}

fn key(object: &impl ResourceExt) -> Key {
    (object.namespace().unwrap_or_default(), object.name_any())
}

fn describe(note: &Note) -> String {
    format!(
        "{}: {}",
        if note.is_outage { "Warning" } else { "Note" },
        note.text
    )
}

/// The note about a kind of object that could not be listed.
fn unread(kind: &str, cause: &RequestError) -> String {
    format!(
        "Note: {kind} could not be read, so the recorded statuses were not compared with them: {cause}"
    )
}
