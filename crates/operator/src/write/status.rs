//! All status writes. Each is a PUT of the status subresource with a resourceVersion, because a forced
//! server-side apply would let a stale writer win.

use fencedlock_core::api::{FencedLock, FencedLockStatus, WriteBoundary, WriteBoundaryStatus};
use fencedlock_store::weak_map::WeakMap;
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{DynamicObject, ObjectMeta, PostParams},
    core::{ApiResource, NamespaceResourceScope},
};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    error::{ApiRequest, Error, is_not_found},
    objects::{key::ObjectKey, trim::is_trimmed},
};

/// Writes the statuses of locks and boundaries.
pub(crate) struct StatusWriter {
    client: Client,
    trimming_client: Client,
    /// Held while an object's whole metadata is in memory, by namespace.
    large_writes: WeakMap<String, tokio::sync::Mutex<()>>,
}

impl StatusWriter {
    pub(crate) fn new(client: Client, trimming_client: Client) -> Self {
        Self {
            client,
            trimming_client,
            large_writes: WeakMap::default(),
        }
    }

    /// Writes an object's status. Metadata that was trimmed is first read again in full, because sending it back
    /// trimmed would change its field managers.
    async fn put<K>(&self, resource: &'static str, mut object: K) -> Result<K, Error>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Serialize
            + DeserializeOwned
            + Clone
            + std::fmt::Debug,
    {
        let namespace = object.namespace().unwrap_or_default();
        let name = object.name_any();
        let request = ApiRequest {
            verb: "update",
            resource,
            namespace: &namespace,
            name: &name,
        };

        let _alone = if is_trimmed(object.meta()) {
            let alone = self
                .large_writes
                .get_or_default(namespace.clone())
                .lock_owned()
                .await;

            let read = ApiRequest {
                verb: "get",
                resource: resource.trim_end_matches("/status"),
                ..request
            };

            let whole = Api::<K>::namespaced(self.client.clone(), &namespace)
                .get_metadata_opt(&name)
                .await;
            let whole = whole
                .map_err(|error| read.classify(&error))?
                .ok_or_else(|| request.conflict())?
                .metadata;
            if whole.resource_version != object.meta().resource_version {
                return Err(request.conflict());
            }

            *object.meta_mut() = ObjectMeta {
                managed_fields: None,
                ..whole
            };
            Some(alone)
        } else {
            None
        };

        let api = Api::<K>::namespaced(self.trimming_client.clone(), &namespace);
        replace_status(&api, &request, &object).await
    }

    /// Replaces the status of this version of a lock. Returns the updated lock.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the lock was changed or deleted since it was read.
    pub(crate) fn record_lock(
        &self,
        mut lock: FencedLock,
        status: FencedLockStatus,
    ) -> impl Future<Output = Result<FencedLock, Error>> {
        lock.status = Some(status);
        self.put("fencedlocks.fencedlock.dev/status", lock)
    }

    /// Replaces the status of this version of a boundary. Returns the updated boundary.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the boundary was changed or deleted since it was read.
    pub(crate) fn record_boundary(
        &self,
        mut boundary: WriteBoundary,
        status: WriteBoundaryStatus,
    ) -> impl Future<Output = Result<WriteBoundary, Error>> {
        boundary.status = Some(status);
        self.put("writeboundaries.fencedlock.dev/status", boundary)
    }
}

/// Sends a status write. The deletion of the object is a conflict, like any other change of it.
async fn replace_status<K>(api: &Api<K>, request: &ApiRequest<'_>, object: &K) -> Result<K, Error>
where
    K: Resource + Serialize + DeserializeOwned + Clone + std::fmt::Debug,
{
    let name = request.name;
    match api
        .replace_status(name, &PostParams::default(), object)
        .await
    {
        // A CRD without the status subresource causes a 404 too, and that must be reported.
        Err(error)
            if is_not_found(&error) && matches!(api.get_metadata_opt(name).await, Ok(None)) =>
        {
            Err(request.conflict())
        }
        result => result.map_err(|error| request.classify(&error)),
    }
}

/// Reads a malformed object from the API server as a `DynamicObject`.
pub(crate) async fn get_raw<K: Resource<DynamicType = ()>>(
    client: &Client,
    key: &ObjectKey,
) -> Result<Option<DynamicObject>, Error> {
    let (namespace, name) = key.parts();
    let resource = ApiResource::erase::<K>(&());
    let request = ApiRequest {
        verb: "get",
        resource: "fencedlock.dev objects",
        namespace,
        name,
    };

    let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource);
    api.get_opt(name)
        .await
        .map_err(|error| request.classify(&error))
}

/// Sets the given status fields of a malformed object, removes those that are null, and leaves the others
/// unchanged.
pub(crate) async fn record_raw<K: Resource<DynamicType = ()>>(
    client: &Client,
    mut object: DynamicObject,
    fields: serde_json::Value,
) -> Result<(), Error> {
    let namespace = object.namespace().unwrap_or_default();
    let name = object.name_any();
    let resource = ApiResource::erase::<K>(&());
    let request = ApiRequest {
        verb: "update",
        resource: "fencedlock.dev objects/status",
        namespace: &namespace,
        name: &name,
    };

    let before = object.data.get("status").cloned();
    let mut status = before
        .clone()
        .filter(serde_json::Value::is_object)
        .unwrap_or_else(|| serde_json::json!({}));
    if let (Some(status), serde_json::Value::Object(fields)) = (status.as_object_mut(), fields) {
        status.extend(fields);
        status.retain(|_, value| !value.is_null());
    }

    if before.as_ref() == Some(&status) {
        return Ok(());
    }

    if let Some(data) = object.data.as_object_mut() {
        data.insert("status".into(), status);
    }

    let api = Api::<DynamicObject>::namespaced_with(client.clone(), &namespace, &resource);
    replace_status(&api, &request, &object).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::http::{Method, Request, Response};
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_missing_status_is_a_conflict_only_if_the_object_is_gone() {
        for (exists, category) in [(false, "conflict"), (true, "refused")] {
            let lock = || {
                json!({"metadata": {"namespace": "n", "name": "a"},
                "spec": {"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "a"}}}})
            };
            let server = tower::service_fn(move |request: Request<Body>| async move {
                let (code, body) = if exists && request.method() == Method::GET {
                    (200, lock())
                } else {
                    (
                        404,
                        json!({"status": "Failure", "reason": "NotFound", "code": 404}),
                    )
                };
                let body = Body::from(body.to_string().into_bytes());
                Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
            });
            let client = Client::new(server, "n");
            let malformed = serde_json::from_value(lock()).unwrap();
            let result =
                record_raw::<FencedLock>(&client, malformed, json!({"verdict": "Invalid"})).await;
            assert_eq!(result.unwrap_err().category(), category);
            let lock: FencedLock = serde_json::from_value(lock()).unwrap();
            let result = StatusWriter::new(client.clone(), client)
                .put("fencedlocks/status", lock)
                .await;
            assert_eq!(result.unwrap_err().category(), category);
        }
    }
}
