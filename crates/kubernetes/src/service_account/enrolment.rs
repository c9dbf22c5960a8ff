//! Reads the chart's `guard.writers` from the RoleBindings that it renders, one per account.

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::subject::{Subject, parse_service_account},
    util::digest::sha256,
};
use fencedlock_store::StoreError;
use k8s_openapi::api::rbac::v1::RoleBinding;
use kube::{Api, Client, ResourceExt, api::ListParams};

use crate::objects::api_servers::api_error;

/// The label whose value is a hash of the lock and the account's name.
const LABEL: &str = "fencedlock.dev/enrolment";

/// An account that the administrator allows one lock to fence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Enrolment {
    pub(super) operator_namespace: String,
    pub(super) operator_user: String,
    /// The account's namespace.
    pub namespace: String,
    /// The account's name.
    pub name: String,
    /// The lock as `namespace/name`.
    pub lock: String,
    /// The UID of the RoleBinding. `None` for a canary.
    pub(super) binding_uid: Option<String>,
}

impl Enrolment {
    /// The name of the fence's Role, of its RoleBinding, and of the account as which the policy reads it.
    pub(super) fn role_name(&self) -> String {
        format!("fencedlock-writer.{}.{}", self.namespace, self.name)
    }

    /// The account's user name.
    pub fn user(&self) -> String {
        format!("system:serviceaccount:{}:{}", self.namespace, self.name)
    }

    /// An account that does not exist, and whose fence admits the operator's pods.
    pub(super) fn owned_canary(&self) -> Self {
        self.canary("canary.owned")
    }

    /// An account that does not exist, and whose fence admits no pod.
    pub(super) fn vacant_canary(&self) -> Self {
        self.canary("canary.vacant")
    }

    fn canary(&self, name: &str) -> Self {
        Self {
            namespace: self.operator_namespace.clone(),
            name: name.to_owned(),
            binding_uid: None,
            ..self.clone()
        }
    }

    /// Returns `None` if the binding does not connect the policy to the fence, or enrols the operator itself.
    fn from_binding(binding: &RoleBinding, operator_user: &str) -> Option<Self> {
        let annotations = binding.annotations();
        let (namespace, name) = annotations
            .get("fencedlock.dev/service-account")?
            .split_once('/')?;
        let enrolment = Self {
            operator_namespace: binding.namespace()?,
            operator_user: operator_user.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            lock: annotations.get("fencedlock.dev/lock")?.clone(),
            binding_uid: binding.uid(),
        };

        let role = enrolment.role_name();
        let home = &enrolment.operator_namespace;
        let reader = Subject::User(format!("system:serviceaccount:{home}:{role}"));
        let is_valid = binding.name_any() == role
            && binding.role_ref.kind == "Role"
            && binding.role_ref.name == role
            && binding
                .subjects
                .iter()
                .flatten()
                .map(|subject| Subject::from_rbac(subject, home))
                .eq([reader])
            && enrolment.user() != operator_user;
        is_valid.then_some(enrolment)
    }
}

/// Finds the enrolment of the account `name` for a lock.
pub(super) async fn find(
    client: &Client,
    operator_user: &str,
    lock: &str,
    name: &str,
) -> Result<Option<Enrolment>, StoreError> {
    let selector = format!("{LABEL}={}", &sha256(&format!("{lock}/{name}"))[..32]);
    let enrolments = select(client, operator_user, &selector).await?;
    Ok(enrolments
        .into_iter()
        .find(|enrolment| enrolment.lock == lock && enrolment.name == name))
}

/// Lists all enrolments of this release.
pub(super) async fn list(
    client: &Client,
    operator_user: &str,
) -> Result<Vec<Enrolment>, StoreError> {
    select(client, operator_user, LABEL).await
}

async fn select(
    client: &Client,
    operator_user: &str,
    selector: &str,
) -> Result<Vec<Enrolment>, StoreError> {
    let Some((namespace, _)) = parse_service_account(operator_user) else {
        return Ok(Vec::new());
    };

    let api = Api::<RoleBinding>::namespaced(client.clone(), namespace);
    match apiserver::list_all(&api, ListParams::default().labels(selector)).await {
        Ok(bindings) => Ok(bindings
            .iter()
            .filter_map(|binding| Enrolment::from_binding(binding, operator_user))
            .collect()),
        // A release that enrols any account has this permission.
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(Vec::new()),
        Err(error) => Err(api_error("listing the enrolled ServiceAccounts", &error)),
    }
}
