//! Compares the installed admission policy and its binding with those that this version ships.

use std::sync::LazyLock;

use fencedlock_core::{
    api::GuardMode,
    util::digest::{hash, sha256},
};
use fencedlock_store::StoreError;
use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use kube::{
    Api, Client, ResourceExt,
    api::{ApiResource, DynamicObject},
};
use serde_json::Value;

use super::enrolment::Enrolment;
use crate::{
    definitions::expand,
    objects::{api_servers::api_error, policies::first_difference},
};

const TEMPLATE: &str = include_str!("../../../../charts/fencedlock/files/writers.yaml");
static EXPANDED: LazyLock<String> = LazyLock::new(|| expand(TEMPLATE));
const REMEDY: &str = "apply the chart again (helm upgrade)";

/// An ID that changes when the policy or a binding is recreated, or a description of their defect.
pub(crate) type InstallationId = Result<String, String>;

/// Identifies this version of the guard. Enrolling other accounts does not change it.
pub(super) fn guard_hash() -> String {
    format!("sha256:{}", sha256(TEMPLATE))
}

pub(super) fn policy_name(enrolment: &Enrolment, mode: GuardMode) -> String {
    format!(
        "fencedlock-writers-{mode:?}.{}",
        enrolment.operator_namespace
    )
    .to_lowercase()
}

/// Reads and checks the policy and the binding of one mode.
pub(super) async fn inspect(
    client: &Client,
    enrolment: &Enrolment,
    mode: GuardMode,
) -> Result<InstallationId, StoreError> {
    let name = policy_name(enrolment, mode);
    let mut objects = Vec::new();

    for resource in [
        ApiResource::erase::<ValidatingAdmissionPolicy>(&()),
        ApiResource::erase::<ValidatingAdmissionPolicyBinding>(&()),
    ] {
        let description = format!("{} {name:?}", resource.kind);
        let api = Api::<DynamicObject>::all_with(client.clone(), &resource);
        match api
            .get_opt(&name)
            .await
            .map_err(|error| api_error(&description, &error))?
        {
            Some(object) => objects.push((description, object)),
            None => return Ok(Err(format!("{description} is missing: {REMEDY}"))),
        }
    }

    Ok(compare(&objects, enrolment, mode))
}

fn compare(
    objects: &[(String, DynamicObject)],
    enrolment: &Enrolment,
    mode: GuardMode,
) -> InstallationId {
    let user = enrolment.user();
    let condition = objects.first().and_then(|(_, policy)| {
        policy
            .data
            .pointer("/spec/matchConditions/0/expression")?
            .as_str()
    });
    let accounts = condition
        .and_then(accounts)
        .filter(|accounts| accounts.contains(&user.as_str()))
        .ok_or_else(|| {
            format!(
                "ValidatingAdmissionPolicy {:?} does not list {user}: {REMEDY}",
                policy_name(enrolment, mode)
            )
        })?;

    let mut uids = Vec::from_iter(enrolment.binding_uid.clone());
    for (document, (description, object)) in render(enrolment, mode, &accounts)
        .split("\n---\n")
        .zip(objects)
    {
        let expected: Value =
            serde_saphyr::from_str(document).map_err(|error| error.to_string())?;
        if let Some(field) = first_difference(&expected["spec"], &object.data["spec"]) {
            return Err(format!(
                "{description} was changed, or is from another version ({field}): {REMEDY}"
            ));
        }
        uids.extend(object.uid());
    }

    Ok(hash(uids.iter().map(String::as_str))[..16].to_owned())
}

/// The user names in the policy's match condition. `None` if the list contains anything but plain names.
fn accounts(expression: &str) -> Option<Vec<&str>> {
    let (list, _) = expression.split_once(" in ['")?.1.split_once("']")?;
    let is_name = |name: &str| {
        name.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b":.-".contains(&byte))
    };
    list.split("', '")
        .map(|name| is_name(name).then_some(name))
        .collect()
}

/// Fills the template as the chart does. The values are Kubernetes names, which contain no `@` and no quote.
fn render(enrolment: &Enrolment, mode: GuardMode, accounts: &[&str]) -> String {
    let (failure_policy, actions) = match mode {
        GuardMode::Enforce => ("Fail", "Deny"),
        GuardMode::Observe => ("Ignore", "Warn, Audit"),
    };

    EXPANDED
        .replace("@NAME@", &policy_name(enrolment, mode))
        .replace("@MODE@", &format!("{mode:?}"))
        .replace("@FAILURE_POLICY@", failure_policy)
        .replace("@ACTIONS@", actions)
        .replace("@NAMESPACE@", &enrolment.operator_namespace)
        .replace("@OPERATOR@", &enrolment.operator_user)
        .replace("@ACCOUNTS@", &format!("'{}'", accounts.join("', '")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_account_list_may_contain_only_names() {
        assert_eq!(
            accounts("user in ['a:b', 'c.d'] && x"),
            Some(vec!["a:b", "c.d"])
        );
        assert_eq!(
            accounts("user in ['a:b', request.dryRun ? 'c' : 'd'] && x"),
            None
        );
        assert_eq!(accounts("true"), None);
    }
}
