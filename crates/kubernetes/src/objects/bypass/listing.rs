//! Lists a cluster's RBAC, and keeps the part that a boundary has asked for. Start with [`RbacCache::read`].
//!
//! ClusterRoles and their bindings are all kept, because they show who is an administrator. RoleBindings are kept if a
//! [scope](RbacScope) selects them, and Roles if one of those refers to them.

use std::{
    collections::HashSet,
    fmt::Debug,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_store::StoreError;
use k8s_openapi::api::rbac::v1::{ClusterRole, Role, RoleBinding};
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ListParams, ObjectMeta},
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use super::{rbac::Rbac, scope::RbacScope};
use crate::objects::api_servers::api_error;

/// The lifetime of a listing, which consecutive proofs share.
const CACHE_TTL: Duration = Duration::from_secs(10);
/// The number of objects per page. Only one unfiltered page is in memory at a time.
pub(crate) const PAGE_SIZE: u32 = 100;

/// The namespace and name of an object.
type Key = (Option<String>, String);

/// The RBAC that all boundaries share.
#[derive(Default)]
pub(crate) struct RbacCache {
    /// The last listing, while it is current. Locked during a listing.
    current: tokio::sync::Mutex<Option<Listing>>,
    interest: Mutex<Interest>,
    /// The result of each listing that differs from the one before. `None` before the first.
    pub(crate) changes: watch::Sender<Option<Arc<Rbac>>>,
}

struct Listing {
    began: Instant,
    scope: RbacScope,
    rbac: Arc<Rbac>,
}

/// What the boundaries have asked for, and the namespaced objects that the latest listing has kept so far.
#[derive(Default)]
struct Interest {
    scope: RbacScope,
    bindings: HashSet<Key>,
    roles: HashSet<Key>,
}

impl RbacCache {
    /// Returns a recent listing that has at least the bindings of `scope`.
    ///
    /// # Errors
    /// The operator lacks a permission, or the API server is unreachable.
    pub(crate) async fn read(
        &self,
        client: &Client,
        scope: &RbacScope,
    ) -> Result<Arc<Rbac>, StoreError> {
        // Register the scope before waiting for the mutex, so that one listing serves all waiting callers.
        self.interest.lock().scope.extend(scope);
        let mut current = self.current.lock().await;
        if let Some(listing) = current.as_ref()
            && listing.began.elapsed() < CACHE_TTL
            && listing.scope.covers(scope)
        {
            return Ok(Arc::clone(&listing.rbac));
        }

        *current = None;
        let began = Instant::now();
        let scope = self.begin_listing();
        let rbac = Arc::new(self.list(client, &scope).await?);

        self.changes
            .send_if_modified(|last| last.replace(Arc::clone(&rbac)).as_ref() != Some(&rbac));
        *current = Some(Listing {
            began,
            scope,
            rbac: Arc::clone(&rbac),
        });
        Ok(rbac)
    }

    /// Lists again, because the last listing or one in progress may be outdated. Does nothing before the first.
    pub(crate) async fn refresh(&self, client: &Client) -> Result<(), StoreError> {
        *self.current.lock().await = None;
        if self.changes.borrow().is_none() {
            return Ok(());
        }
        self.read(client, &RbacScope::default()).await.map(drop)
    }

    /// Whether a change of this binding can change the listing.
    pub(crate) fn depends_on_binding(&self, binding: &RoleBinding) -> bool {
        let interest = self.interest.lock();
        interest.scope.selects(binding) || interest.bindings.contains(&key(binding))
    }

    /// Whether a change of this Role can change the listing.
    pub(crate) fn depends_on_role(&self, role: &impl ResourceExt) -> bool {
        let interest = self.interest.lock();
        interest.scope.is_everything() || interest.roles.contains(&key(role))
    }

    fn begin_listing(&self) -> RbacScope {
        let mut interest = self.interest.lock();
        interest.bindings.clear();
        interest.roles.clear();
        interest.scope.clone()
    }

    async fn list(&self, client: &Client, scope: &RbacScope) -> Result<Rbac, StoreError> {
        let cluster_roles: Vec<ClusterRole> = list(client, |_| true).await?;
        let cluster_bindings = list(client, |_| true).await?;
        let bindings = list(client, |binding| self.select(scope, binding)).await?;
        let roles = list(client, |role: &Role| self.depends_on_role(role)).await?;

        Ok(Rbac::from_objects(
            cluster_roles,
            cluster_bindings,
            roles,
            bindings,
        ))
    }

    /// Returns whether the scope selects a binding. If so, records that the listing depends on it and on its Role.
    fn select(&self, scope: &RbacScope, binding: &RoleBinding) -> bool {
        if !scope.selects(binding) {
            return false;
        }

        let mut interest = self.interest.lock();
        interest.bindings.insert(key(binding));
        if binding.role_ref.kind == "Role" {
            interest
                .roles
                .insert((binding.namespace(), binding.role_ref.name.clone()));
        }
        true
    }
}

fn key(object: &impl ResourceExt) -> Key {
    (object.namespace(), object.name_any())
}

/// Lists the objects of all namespaces for which `is_kept` holds, without their other metadata.
async fn list<K>(client: &Client, is_kept: impl Fn(&K) -> bool) -> Result<Vec<K>, StoreError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    let api = Api::<K>::all(client.clone());
    let mut params = ListParams::default().limit(PAGE_SIZE);
    let mut kept = Vec::new();

    loop {
        let page = api
            .list(&params)
            .await
            .map_err(|error| list_error(&K::plural(&()), &error))?;
        for mut object in page.items.into_iter().filter(&is_kept) {
            let (namespace, name) = key(&object);
            *object.meta_mut() = ObjectMeta {
                namespace,
                name: Some(name),
                ..ObjectMeta::default()
            };
            kept.push(object);
        }

        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(kept),
        }
    }
}

fn list_error(plural: &str, error: &kube::Error) -> StoreError {
    match error {
        kube::Error::Api(status) if status.code == 403 => StoreError::refused(format!(
            "the operator may not list {plural}.rbac.authorization.k8s.io, so it cannot check for bypasses of \
             the guard: install the chart with guard.enabled, which grants this permission"
        )),
        error => api_error(format_args!("list {plural}"), error),
    }
}
