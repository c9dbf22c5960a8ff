//! Reads and changes the ConfigMaps that record the enforcing guards. A patch names only its own entries, so
//! replicas, other releases and administrators can change the same ConfigMap.

use std::collections::BTreeMap;

use fencedlock_client::apiserver;
use fencedlock_rules::installation::record::{LABEL, RecordedGuard};
use fencedlock_store::StoreError;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use serde_json::json;

use crate::state::guard_record::{EntryChanges, GuardRecord};

/// The size above which a ConfigMap takes no new entries. The API server's limit is 1 MiB.
const MAX_BYTES: usize = 800 * 1024;

/// Why the record is out of date.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RecordError {
    /// The operator's own user, and so its namespace, could not be read.
    #[error(transparent)]
    Identity(#[from] StoreError),
    #[error("{}", apiserver::error_message(.0))]
    Request(#[from] kube::Error),
    #[error("the API server did not respond")]
    TimedOut,
    #[error("ConfigMap {0} is full: clear the entries of removed guards")]
    Full(String),
}

/// Reads one ConfigMap into `record`, and writes the changes that it lacks.
pub(crate) async fn synchronize(
    api: &Api<ConfigMap>,
    record: &GuardRecord,
    name: &str,
) -> Result<(), RecordError> {
    let changes = record.changes(name);
    let stored = api.get_opt(name).await?;
    let exists = stored.is_some();
    let mut data = stored.and_then(|stored| stored.data).unwrap_or_default();

    let (patch, is_full) = plan(&data, &changes);
    if !patch.is_empty() {
        if !exists {
            // RBAC can limit a server-side apply to a name, but not a create request.
            let empty = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": name, "labels": {LABEL: "true"}}});
            api.patch(
                name,
                &PatchParams::apply("fencedlock"),
                &Patch::Apply(empty),
            )
            .await?;
        }

        let patched = api
            .patch(
                name,
                &PatchParams::default(),
                &Patch::Merge(json!({"data": patch})),
            )
            .await;
        data = patched?.data.unwrap_or_default();
    }

    record.store(name, &data, &changes);
    if is_full {
        Err(RecordError::Full(name.to_owned()))
    } else {
        Ok(())
    }
}

/// Returns the patch of the data, and whether it omits entries for lack of room.
fn plan(
    data: &BTreeMap<String, String>,
    changes: &EntryChanges,
) -> (BTreeMap<String, Option<String>>, bool) {
    let mut size: usize = data
        .iter()
        .map(|(key, value)| key.len() + value.len())
        .sum();
    let mut patch = BTreeMap::new();
    let mut is_full = false;

    for (id, guard) in changes {
        let key = id.key();
        let value = guard.as_ref().map(RecordedGuard::to_json);
        if data.get(&key) == value.as_ref() {
            continue;
        }

        let added = value.as_ref().map_or(0, |value| key.len() + value.len());
        if added > 0 && size + added > MAX_BYTES {
            is_full = true;
        } else {
            size += added;
            patch.insert(key, value);
        }
    }

    (patch, is_full)
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::WriteBoundary;

    use super::*;
    use crate::state::guard_record::EntryId;

    #[test]
    fn a_full_config_map_takes_removals_but_no_new_entries() {
        let [old, new]: [WriteBoundary; 2] = ["old", "new"].map(|name| {
            let spec = json!({"lockRef": {"name": "a"}, "type": "Redis"});
            serde_json::from_value(
                json!({"metadata": {"name": name, "namespace": "n"}, "spec": spec}),
            )
            .unwrap()
        });
        let changes = EntryChanges::from([
            (EntryId::of(&old), None),
            (EntryId::of(&new), Some(RecordedGuard::of(&new))),
        ]);
        let data = |size: usize| BTreeMap::from([(EntryId::of(&old).key(), "x".repeat(size))]);
        let (patch, is_full) = plan(&data(1), &changes);
        assert_eq!((patch.len(), is_full), (2, false));
        assert_eq!(
            plan(&data(MAX_BYTES), &changes),
            ([("Redis.n.old".to_owned(), None)].into(), true)
        );
        let stored = BTreeMap::from([(EntryId::of(&new).key(), RecordedGuard::of(&new).to_json())]);
        assert_eq!(plan(&stored, &changes), (BTreeMap::new(), false));
    }
}
