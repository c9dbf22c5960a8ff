//! Compares the installed admission policies with those that this version ships. The operator has no
//! permission to change them.

use std::sync::LazyLock;

use fencedlock_client::apiserver;
use fencedlock_core::util::digest::hash;
use fencedlock_store::StoreError;
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject},
    core::GroupVersionKind,
};
use serde_json::Value;

use super::migrations::{RELEASED_SPEC_HASHES, operator_variable};
use crate::definitions::expand;

const GUARD: &str = include_str!("../../../../charts/fencedlock/files/guard.yaml");
const NAMED: &str = include_str!("../../../../charts/fencedlock/files/named.yaml");
const CARRY: &str = include_str!("../../../../charts/fencedlock/files/carry.yaml");
/// The placeholder that the chart replaces with the operators' user names.
const OPERATORS: &str = "[OPERATORS]";

/// The state of the installed policies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct InstalledPolicies {
    /// Describes a missing or changed object, and the fix.
    pub(super) problem: Option<String>,
    /// Whether all policies and bindings of the guard are missing.
    pub(super) is_absent: bool,
    /// Whether `fencedlock-carry` is installed, which preserves the fence when an owner replaces a whole
    /// object.
    pub(super) has_carry_policy: bool,
    /// Whether `fencedlock-named` is installed, which guards unstamped objects by name.
    pub(super) has_named_policy: bool,
    /// The users that may move fences.
    pub(super) operators: Vec<String>,
    /// A hash of the installed specs.
    pub(super) hash: String,
    /// The policies that are from an earlier version.
    pub(super) earlier: Vec<String>,
    /// The objects' UIDs, which identify the cluster.
    pub(super) uids: String,
}

/// One object that the chart installs.
struct ExpectedPolicy {
    resource: ApiResource,
    name: String,
    spec: Value,
    part: PolicyFeature,
}

/// The feature that a policy or binding belongs to. Only the guard is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PolicyFeature {
    Guard,
    Carry,
    Named,
}

/// An expected object and its installed counterpart, if any.
type PolicyPair<'a> = (&'a ExpectedPolicy, Option<DynamicObject>);

/// The chart's policies and bindings, parsed once.
static EXPECTED: LazyLock<Vec<ExpectedPolicy>> = LazyLock::new(expected);

fn expected() -> Vec<ExpectedPolicy> {
    [
        parse_policies(&expand(GUARD), PolicyFeature::Guard),
        parse_policies(&expand(NAMED), PolicyFeature::Named),
        parse_policies(CARRY, PolicyFeature::Carry),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Parses the policies and bindings in one of the chart's files.
fn parse_policies(text: &str, part: PolicyFeature) -> Vec<ExpectedPolicy> {
    text.split("\n---\n")
        .filter_map(|document| serde_saphyr::from_str::<Value>(document).ok())
        .filter_map(|mut value| {
            let kind = value["kind"].as_str()?.to_owned();
            let plural = if kind.ends_with("Binding") {
                format!("{}s", kind.to_lowercase())
            } else {
                kind.to_lowercase().replace("policy", "policies")
            };
            let gvk = GroupVersionKind::gvk("admissionregistration.k8s.io", "v1", &kind);
            let name = value["metadata"]["name"].as_str()?.to_owned();
            Some(ExpectedPolicy {
                resource: ApiResource::from_gvk_with_plural(&gvk, &plural),
                name,
                spec: value["spec"].take(),
                part,
            })
        })
        .collect()
}

/// The kind and name of each policy and binding in the chart.
pub(super) fn resources() -> Vec<(ApiResource, &'static str)> {
    EXPECTED
        .iter()
        .map(|expected| (expected.resource.clone(), expected.name.as_str()))
        .collect()
}

/// Reads the installed policies and bindings, and compares them with the chart's.
///
/// # Errors
/// The operator lacks a permission, or the API server is unreachable.
pub(super) async fn inspect(client: &Client, user: &str) -> Result<InstalledPolicies, StoreError> {
    let pairs =
        futures::future::try_join_all(EXPECTED.iter().map(|expected| get(client, expected)))
            .await?;
    let mut policies = compare(&pairs, user);

    if policies.is_absent
        && let Some(version) = unsupported_version(client).await?
    {
        policies.problem = Some(format!(
            "this cluster ({version}) has no ValidatingAdmissionPolicy v1, so it cannot refuse writes to \
             objects: upgrade it to Kubernetes {} or later, or write to a receiver that can refuse",
            apiserver::oldest_supported_version()
        ));
    }
    Ok(policies)
}

/// The cluster's version if it does not serve admission policies, otherwise `None`.
async fn unsupported_version(client: &Client) -> Result<Option<String>, StoreError> {
    let served = super::targets::served(client, "admissionregistration.k8s.io", "v1")
        .await?
        .unwrap_or_default();

    if served
        .iter()
        .any(|resource| resource.name == "validatingadmissionpolicies")
    {
        return Ok(None);
    }

    let version = client
        .apiserver_version()
        .await
        .map_err(|error| StoreError::unreachable(error.to_string()))?;
    Ok(Some(format!("Kubernetes {}", version.git_version)))
}

async fn get<'a>(
    client: &Client,
    expected: &'a ExpectedPolicy,
) -> Result<PolicyPair<'a>, StoreError> {
    let api: Api<DynamicObject> = Api::all_with(client.clone(), &expected.resource);
    match api.get(&expected.name).await {
        Ok(actual) => Ok((expected, Some(actual))),
        // The object is missing, or its kind is not served, which returns a different 404 response.
        Err(kube::Error::Api(status)) if status.code == 404 => Ok((expected, None)),
        Err(kube::Error::Api(status)) if status.code == 403 => Err(StoreError::refused(format!(
            "the operator may not get {} {:?}: install the chart with guard.enabled, which grants this \
             permission",
            expected.resource.plural, expected.name
        ))),
        Err(error) => Err(StoreError::unreachable(error.to_string())),
    }
}

/// Derives the state of the policies from the installed objects. `user` is this operator's user name.
fn compare(pairs: &[PolicyPair<'_>], user: &str) -> InstalledPolicies {
    let mut policies = InstalledPolicies {
        is_absent: pairs
            .iter()
            .all(|(expected, actual)| expected.part != PolicyFeature::Guard || actual.is_none()),
        ..InstalledPolicies::default()
    };

    let actual: Vec<&DynamicObject> = pairs
        .iter()
        .filter_map(|(_, actual)| actual.as_ref())
        .collect();
    let specs: Vec<String> = actual
        .iter()
        .map(|actual| actual.data["spec"].to_string())
        .collect();
    policies.hash = format!("sha256:{}", hash(specs.iter().map(String::as_str)));
    let uids = actual
        .iter()
        .map(|actual| actual.metadata.uid.as_deref().unwrap_or_default());
    hash(uids)[..16].clone_into(&mut policies.uids);

    let list = pairs
        .iter()
        .find_map(|(_, actual)| operators(actual.as_ref()?));
    policies.operators = list
        .iter()
        .flat_map(|list| list.trim_matches(['[', ']']).split(','))
        .map(|name| name.trim().trim_matches('\'').to_owned())
        .collect();

    let has_all = |part: PolicyFeature| {
        pairs
            .iter()
            .filter(|(expected, _)| expected.part == part)
            .all(|(_, actual)| actual.is_some())
    };
    policies.has_carry_policy = has_all(PolicyFeature::Carry);
    policies.has_named_policy = has_all(PolicyFeature::Named);

    let remedy = "upgrade the chart, or reapply its policies (helm upgrade)";
    let list = list.as_deref().unwrap_or(OPERATORS);
    let mut earlier = Vec::new();
    policies.problem = pairs.iter().find_map(|(expected, actual)| {
        let description = format!("{} {:?}", expected.resource.kind, expected.name);
        match actual {
            None if expected.part != PolicyFeature::Guard => None,
            None => Some(format!("{description} is missing: {remedy}")),
            Some(actual) => {
                let desired = replaced(&expected.spec, OPERATORS, list);
                let part = first_difference(&desired, &actual.data["spec"])?;
                let hash = spec_hash(&replaced(&actual.data["spec"], list, OPERATORS));
                if RELEASED_SPEC_HASHES.contains(&(expected.name.as_str(), hash.as_str())) {
                    earlier.push(expected.name.clone());
                    return None;
                }
                Some(format!(
                    "{description} was changed, or is from another version ({part}): {remedy}"
                ))
            }
        }
    });
    policies.earlier = earlier;

    if policies.problem.is_none() && !policies.operators.iter().any(|operator| operator == user) {
        policies.problem = Some(format!(
            "the policies name {} as operators, but this operator is {user}: {remedy}",
            policies.operators.join(", ")
        ));
    }
    policies
}

/// The list of operators in a guard policy, as it is written. Some validations begin with the test for it.
fn operators(policy: &DynamicObject) -> Option<String> {
    let spec = &policy.data["spec"];
    let validations = spec["validations"].as_array()?.iter();

    validations
        .chain(operator_variable(spec))
        .find_map(|rule| {
            let test = rule["expression"].as_str()?.trim_start_matches('(');
            let rest = test.strip_prefix("request.userInfo.username in ")?;
            rest.split(')').next().filter(|list| is_list(list))
        })
        .map(str::to_owned)
}

/// Whether the text is only a list of user names. Any trailing text would change the expression.
fn is_list(text: &str) -> bool {
    let inner = text
        .strip_prefix("['")
        .and_then(|rest| rest.strip_suffix("']"));

    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || ":._@-".contains(c))
    };
    inner.is_some_and(|inner| inner.split("', '").all(is_name))
}

/// Replaces `from` with `to` in every string value of a spec.
fn replaced(spec: &Value, from: &str, to: &str) -> Value {
    match spec {
        Value::String(text) => Value::String(text.replace(from, to)),
        Value::Array(items) => items.iter().map(|item| replaced(item, from, to)).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, value)| (key.clone(), replaced(value, from, to)))
            .collect(),
        other => other.clone(),
    }
}

/// Hashes a spec, independently of key order.
fn spec_hash(spec: &Value) -> String {
    fn leaves(value: &Value, path: &str, all: &mut Vec<String>) {
        match value {
            Value::Array(items) => items
                .iter()
                .enumerate()
                .for_each(|(index, item)| leaves(item, &format!("{path}.{index}"), all)),
            Value::Object(fields) => {
                fields
                    .iter()
                    .for_each(|(key, value)| leaves(value, &format!("{path}.{key}"), all));
            }
            leaf => all.push(format!("{path}={leaf}")),
        }
    }

    let mut all = Vec::new();
    leaves(spec, "", &mut all);
    all.sort_unstable();
    hash(all.iter().map(String::as_str))
}

/// The path of the first difference. The chart's files spell out the API server's defaults.
pub(crate) fn first_difference(desired: &Value, actual: &Value) -> Option<String> {
    match (desired, actual) {
        (Value::Object(desired), Value::Object(actual)) => {
            let missing = desired
                .keys()
                .find(|key| !actual.contains_key(*key))
                .cloned();
            let added = actual
                .keys()
                .find(|key| !desired.contains_key(*key))
                .cloned();
            missing.or(added).or_else(|| {
                desired.iter().find_map(|(key, value)| {
                    first_difference(value, &actual[key]).map(|rest| join_path(key, &rest))
                })
            })
        }
        (Value::Array(desired), Value::Array(actual)) if desired.len() == actual.len() => desired
            .iter()
            .zip(actual)
            .enumerate()
            .find_map(|(index, (desired, actual))| {
                let name = desired["name"]
                    .as_str()
                    .map_or_else(|| index.to_string(), str::to_owned);
                first_difference(desired, actual).map(|rest| join_path(&name, &rest))
            }),
        _ => (desired != actual).then(String::new),
    }
}

/// Puts a key in front of a dotted path, which may be empty.
fn join_path(key: &str, part: &str) -> String {
    if part.is_empty() {
        key.to_owned()
    } else {
        format!("{key}.{part}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn installed(change: impl Fn(&str, &mut Value)) -> Vec<PolicyPair<'static>> {
        let actual = |expected: &ExpectedPolicy| {
            let mut spec = replaced(
                &expected.spec,
                OPERATORS,
                "['system:serviceaccount:fencedlock:fencedlock', 'other']",
            );
            change(&expected.name, &mut spec);
            let object = DynamicObject::new(&expected.name, &expected.resource)
                .data(serde_json::json!({ "spec": spec }));
            (!spec.is_null()).then_some(object)
        };
        EXPECTED
            .iter()
            .map(|expected| (expected, actual(expected)))
            .collect()
    }

    /// Replaces the list of operators in a spec.
    fn substituted_in(spec: &Value, list: &str) -> Value {
        let text = spec.to_string().replace(
            "['system:serviceaccount:fencedlock:fencedlock', 'other']",
            list,
        );
        serde_json::from_str(&text).unwrap()
    }

    const USER: &str = "system:serviceaccount:fencedlock:fencedlock";

    #[test]
    fn shipped_policies_are_accepted() {
        let kinds: Vec<_> = EXPECTED
            .iter()
            .map(|e| (e.resource.plural.clone(), e.name.clone()))
            .collect();
        let desired = [
            ("validatingadmissionpolicies", "fencedlock-guard"),
            ("validatingadmissionpolicybindings", "fencedlock-guard"),
            ("validatingadmissionpolicybindings", "fencedlock-create"),
            ("validatingadmissionpolicybindings", "fencedlock-observe"),
            ("validatingadmissionpolicies", "fencedlock-named"),
            ("validatingadmissionpolicybindings", "fencedlock-named"),
            ("mutatingadmissionpolicies", "fencedlock-carry"),
            ("mutatingadmissionpolicybindings", "fencedlock-carry"),
        ];
        assert_eq!(
            kinds,
            desired.map(|(plural, name)| (plural.to_owned(), name.to_owned()))
        );
        let policies = compare(&installed(|_, _| {}), USER);
        assert_eq!(
            (
                policies.problem,
                policies.is_absent,
                policies.has_carry_policy,
                policies.has_named_policy
            ),
            (None, false, true, true)
        );
        assert_eq!(policies.operators, [USER, "other"]);
    }

    /// An earlier release's policies are accepted only if unmodified.
    #[test]
    fn earlier_policies_are_known() {
        let earlier = |version: &str, change: &str| {
            let read = |file: &str| {
                let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
                std::fs::read_to_string(format!("{root}/tests/compat/{version}/{file}.yaml"))
            };
            let files: Result<Vec<_>, _> = ["guard", "named", "carry"]
                .iter()
                .map(|file| read(&format!("chart/files/{file}")))
                .collect();
            // Later releases are stored only as Helm rendered them.
            let text = files.map_or_else(
                |_| {
                    read("chart")
                        .unwrap()
                        .replace(&format!("['{USER}']"), OPERATORS)
                },
                |files| files.join("---\n"),
            );
            let text = text.replace("request.userInfo.username in variables.oldA", change);
            let documents: Vec<Value> = text
                .split("\n---\n")
                .filter_map(|document| serde_saphyr::from_str(document).ok())
                .collect();
            let actual = installed(|name, spec| {
                let matching = |document: &&Value| {
                    document["metadata"]["name"] == name
                        && document["spec"]["matchConstraints"].is_object()
                            == spec["matchConstraints"].is_object()
                };
                if let Some(document) = documents.iter().find(matching) {
                    *spec = replaced(
                        &document["spec"],
                        OPERATORS,
                        "['system:serviceaccount:fencedlock:fencedlock', 'other']",
                    );
                }
            });
            compare(&actual, USER)
        };
        let all = ["fencedlock-guard", "fencedlock-named", "fencedlock-carry"];
        for (version, outdated) in [
            ("3840fec", &all[..]),
            ("76ee653", &all[..2]),
            ("aee2f75", &all[..2]),
        ] {
            let known = earlier(version, "request.userInfo.username in variables.oldA");
            assert_eq!(known.problem, None, "{version}");
            assert_eq!(known.earlier, outdated, "{version}");
            let altered = earlier(version, "'' in variables.oldA");
            assert!(altered.problem.is_some_and(|problem| {
                problem.contains("\"fencedlock-guard\" was changed, or is from another version")
            }));
        }
    }

    #[test]
    fn every_change_is_named() {
        type Change = fn(&str, &mut Value);
        let changes: [(Change, &str); 8] = [
            (
                |name, spec| {
                    if name == "fencedlock-guard" && !spec["validationActions"].is_null() {
                        spec["validationActions"] = serde_json::json!(["Audit"]);
                    }
                },
                "validationActions.0",
            ),
            (
                |name, spec| {
                    if name == "fencedlock-guard" && !spec["failurePolicy"].is_null() {
                        spec["failurePolicy"] = "Ignore".into();
                    }
                },
                "failurePolicy",
            ),
            (
                |name, spec| {
                    if name == "fencedlock-guard" && !spec["validations"].is_null() {
                        spec["validations"][1]["expression"] = "true".into();
                    }
                },
                "validations.1.expression",
            ),
            (
                |_, spec| {
                    if !spec["validations"].is_null() {
                        spec["variables"] = serde_json::json!([{"name": "x", "expression": "1"}]);
                    }
                },
                "(variables)",
            ),
            (
                |_, spec| {
                    if !spec["validations"].is_null() {
                        spec["matchConditions"] =
                            serde_json::json!([{"name": "x", "expression": "false"}]);
                    }
                },
                "matchConditions",
            ),
            (
                |name, spec| {
                    if name == "fencedlock-observe" {
                        *spec = Value::Null;
                    }
                },
                "\"fencedlock-observe\" is missing",
            ),
            (
                |name, spec| {
                    if name == "fencedlock-named" && !spec["paramRef"].is_null() {
                        spec["paramRef"]["parameterNotFoundAction"] = "Deny".into();
                    }
                },
                "paramRef.parameterNotFoundAction",
            ),
            (
                |_, spec| {
                    if !spec["mutations"].is_null() {
                        spec["failurePolicy"] = "Ignore".into();
                    }
                },
                "MutatingAdmissionPolicy \"fencedlock-carry\"",
            ),
        ];
        for (change, desired) in changes {
            let message = compare(&installed(change), USER)
                .problem
                .unwrap_or_else(|| panic!("{desired}: the change is not reported"));
            assert!(message.contains(desired), "{desired}: {message}");
        }
    }

    #[test]
    fn operator_list_must_be_literal_and_name_this_operator() {
        let injected = compare(
            &installed(|_, spec| {
                *spec = substituted_in(
                    spec,
                    "['system:serviceaccount:fencedlock:fencedlock', 'b'] || true || '' in ['c']",
                );
            }),
            USER,
        );
        assert!(
            injected.problem.is_some() && injected.operators.is_empty(),
            "{injected:?}"
        );
        assert!(
            compare(&installed(|_, _| {}), "unlisted")
                .problem
                .unwrap()
                .contains("this operator is unlisted")
        );
    }

    #[test]
    fn only_the_guard_policy_is_required() {
        let none = compare(&installed(|_, spec| *spec = Value::Null), USER);
        assert!(none.is_absent && !none.has_carry_policy && none.problem.is_some());
        let older = compare(
            &installed(|name, spec| {
                if name == "fencedlock-carry" {
                    *spec = Value::Null;
                }
            }),
            USER,
        );
        assert_eq!(
            (
                older.problem,
                older.has_carry_policy,
                older.has_named_policy
            ),
            (None, false, true)
        );
        let unnamed = compare(
            &installed(|name, spec| {
                if name == "fencedlock-named" && !spec["paramRef"].is_null() {
                    *spec = Value::Null;
                }
            }),
            USER,
        );
        assert_eq!(
            (
                unnamed.problem,
                unnamed.has_carry_policy,
                unnamed.has_named_policy
            ),
            (None, true, false)
        );
    }
}
