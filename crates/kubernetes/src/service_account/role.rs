//! Stores a fence in a Role: the state in an annotation, and the entries derived from it in the only rule.

use fencedlock_core::api::GROUP;
use fencedlock_store::StoreError;
use k8s_openapi::{
    api::rbac::v1::{PolicyRule, Role},
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{
    Api, Client, ResourceExt,
    api::{ObjectMeta, PostParams},
};

use super::{enrolment::Enrolment, state::AccountFence};
use crate::objects::api_servers::api_error;

const ANNOTATION: &str = "fencedlock.dev/fence";
/// How often an operation starts over because another client changed the Role.
const MAX_ATTEMPTS: usize = 6;

/// The failure of an operation that depends on one version of a Role.
#[derive(Debug)]
pub enum RoleError {
    /// The Role changed after it was read.
    Conflict,
    Failed(StoreError),
}

impl From<StoreError> for RoleError {
    fn from(error: StoreError) -> Self {
        Self::Failed(error)
    }
}

/// Repeats an operation, including its reads, until it ends without a conflict.
pub(super) async fn retry_on_conflict<T, F>(operation: impl Fn() -> F) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, RoleError>>,
{
    for _ in 0..MAX_ATTEMPTS {
        match Box::pin(operation()).await {
            Ok(result) => return Ok(result),
            Err(RoleError::Failed(error)) => return Err(error),
            Err(RoleError::Conflict) => {}
        }
    }
    Err(StoreError::unreachable(
        "another client keeps changing the fence's Role",
    ))
}

/// An account's Role as last read or written. Every write is conditional on that version.
pub struct FenceRole {
    api: Api<Role>,
    object: Role,
}

impl FenceRole {
    /// Reads the Role. If it does not exist, the first write creates it.
    pub async fn read(client: &Client, enrolment: &Enrolment) -> Result<Self, StoreError> {
        let api = Api::<Role>::namespaced(client.clone(), &enrolment.operator_namespace);
        let name = enrolment.role_name();
        let stored = api
            .get_opt(&name)
            .await
            .map_err(|error| api_error("reading the fence", &error))?;

        let object = stored.unwrap_or_else(|| empty_role(name, enrolment));
        Ok(Self { api, object })
    }

    /// The resourceVersion, if the Role exists.
    pub fn version(&self) -> Option<String> {
        self.object.resource_version()
    }

    /// Fails with a conflict if the Role has changed, which invalidates the results of probes.
    pub(super) async fn ensure_current(&self) -> Result<(), RoleError> {
        let stored = self.api.get_opt(&self.object.name_any()).await;
        let stored = stored.map_err(|error| api_error("reading the fence", &error))?;
        let version = stored.and_then(|role| role.metadata.resource_version);
        if version == self.version() {
            Ok(())
        } else {
            Err(RoleError::Conflict)
        }
    }

    /// The stored fence. `None` if the Role or its annotation is missing or unreadable.
    pub fn fence(&self) -> Option<AccountFence> {
        serde_json::from_str(self.object.annotations().get(ANNOTATION)?).ok()
    }

    /// Whether the Role exists and its rules match its annotation.
    pub(super) fn is_intact(&self) -> bool {
        self.fence()
            .is_some_and(|fence| self.object.rules == Some(rules(fence.resource_names())))
    }

    pub(super) fn resource_names(&self) -> impl Iterator<Item = &String> {
        self.object
            .rules
            .iter()
            .flatten()
            .flat_map(|rule| rule.resource_names.iter().flatten())
    }

    /// Stores a fence, unless the Role already holds it.
    pub async fn store(&mut self, fence: &AccountFence) -> Result<(), RoleError> {
        let mut desired = Role {
            rules: Some(rules(fence.resource_names())),
            ..self.object.clone()
        };
        desired
            .annotations_mut()
            .insert(ANNOTATION.to_owned(), fence.to_json());
        self.write(desired).await
    }

    /// Stores the entries of a canary, which has no other state.
    pub(super) async fn store_names(&mut self, names: Vec<String>) -> Result<(), RoleError> {
        self.write(Role {
            rules: Some(rules(names)),
            ..self.object.clone()
        })
        .await
    }

    async fn write(&mut self, desired: Role) -> Result<(), RoleError> {
        if desired == self.object {
            return Ok(());
        }

        let params = PostParams::default();
        let response = match self.version() {
            Some(_) => {
                self.api
                    .replace(&desired.name_any(), &params, &desired)
                    .await
            }
            None => self.api.create(&params, &desired).await,
        };

        self.object = response.map_err(|error| match error {
            kube::Error::Api(status) if status.code == 409 => RoleError::Conflict,
            error => api_error("writing the fence", &error).into(),
        })?;
        Ok(())
    }
}

/// Creates an account's Role without rules. Even if it exists, the request passes through etcd's log, which finds that out.
pub(super) async fn create_unless_present(
    client: &Client,
    enrolment: &Enrolment,
) -> Result<(), StoreError> {
    let api = Api::<Role>::namespaced(client.clone(), &enrolment.operator_namespace);
    let role = empty_role(enrolment.role_name(), enrolment);

    match api.create(&PostParams::default(), &role).await {
        Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
        result => result
            .map(drop)
            .map_err(|error| api_error("creating a Role", &error)),
    }
}

/// A Role that is not stored yet. The enrolment's RoleBinding owns it, so that garbage collection keeps a later
/// enrolment from reviving an obsolete fence.
fn empty_role(name: String, enrolment: &Enrolment) -> Role {
    let binding = |uid| OwnerReference {
        api_version: "rbac.authorization.k8s.io/v1".to_owned(),
        kind: "RoleBinding".to_owned(),
        name: name.clone(),
        uid,
        ..OwnerReference::default()
    };
    let owner_references = enrolment.binding_uid.clone().map(|uid| vec![binding(uid)]);

    Role {
        metadata: ObjectMeta {
            name: Some(name),
            owner_references,
            ..ObjectMeta::default()
        },
        rules: None,
    }
}

fn rules(names: Vec<String>) -> Vec<PolicyRule> {
    vec![PolicyRule {
        api_groups: Some(vec![GROUP.to_owned()]),
        resources: Some(vec!["fences".to_owned()]),
        resource_names: Some(names),
        verbs: vec!["fence".to_owned()],
        non_resource_urls: None,
    }]
}
