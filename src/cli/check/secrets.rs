//! Reads a boundary's Secrets from the manifests or with the caller's permissions, and asks whether the operator may.

use std::{
    collections::{BTreeMap, HashMap},
    future,
    str::FromStr,
};

use fencedlock_core::api::{WriteBoundarySpec, subject::Subject};
use fencedlock_operator::preflight;
use fencedlock_rules::access::rbac::{RbacPermission, allows};
use http::{Request, Response, StatusCode};
use k8s_openapi::{
    ByteString,
    api::{
        authorization::v1::LocalSubjectAccessReview,
        core::v1::Secret,
        rbac::v1::{ClusterRole, PolicyRule, Role, RoleBinding},
    },
};
use kube::{Api, Client, api::PostParams, client::Body};
use serde_json::json;

use super::manifests::Manifest;
use crate::cli::read_error::ReadError;

/// The value of `--address`.
#[derive(Clone, Debug)]
pub(super) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text
            .rsplit_once(':')
            .filter(|(host, _)| !host.is_empty() && !host.contains(['/', '@', '?']));
        let address = parts.and_then(|(host, port)| {
            Some(Self {
                host: host.to_owned(),
                port: port.parse().ok()?,
            })
        });
        address.ok_or("use HOST:PORT, such as localhost:5432")
    }
}

impl Address {
    /// The same URL with this address. `None` if the text is no URL.
    fn replace_in(&self, url: &str) -> Option<String> {
        let (scheme, rest) = url.split_once("://")?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let login = authority.rfind('@').map_or("", |at| &authority[..=at]);
        Some(format!(
            "{scheme}://{login}{}:{}{path}",
            self.host, self.port
        ))
    }
}

/// The Secrets of one namespace, as they would be once the manifests are applied.
pub(super) struct Secrets<'a> {
    pub(super) client: &'a Client,
    /// By kind, because they are searched for each boundary.
    manifests: HashMap<&'a str, Vec<&'a Manifest>>,
    pub(super) namespace: &'a str,
}

impl<'a> Secrets<'a> {
    pub(super) fn new(client: &'a Client, all: &'a [Manifest], namespace: &'a str) -> Self {
        let mut manifests = HashMap::<_, Vec<_>>::new();
        for manifest in all {
            manifests.entry(manifest.kind()).or_default().push(manifest);
        }

        Self {
            client,
            manifests,
            namespace,
        }
    }

    /// Whether the manifests have an object of this kind in any namespace.
    pub(super) fn has_kind(&self, kind: &str) -> bool {
        self.manifests.contains_key(kind)
    }

    /// The manifests of a kind that are in this namespace, or are cluster-scoped.
    fn declared(&self, kind: &'static str) -> impl Iterator<Item = &Manifest> {
        let is_visible = move |manifest: &&Manifest| {
            kind.starts_with("Cluster") || manifest.namespace() == self.namespace
        };
        let of_kind = self.manifests.get(kind).into_iter().flatten();
        of_kind.copied().filter(is_visible)
    }

    /// Reads a Secret from the manifests, or else from the cluster.
    async fn read(&self, name: &str) -> Result<Option<Secret>, ReadError> {
        let Some(manifest) = self
            .declared("Secret")
            .find(|manifest| manifest.name() == name)
        else {
            let secret = Api::namespaced(self.client.clone(), self.namespace)
                .get_opt(name)
                .await;
            return secret.map_err(|error| ReadError::Secret {
                name: name.to_owned(),
                error: error.into(),
            });
        };

        let mut secret: Secret = manifest.parse().ok_or_else(|| ReadError::InvalidSecret {
            place: manifest.place.clone(),
        })?;
        let texts = secret.string_data.take().into_iter().flatten();
        secret
            .data
            .get_or_insert_default()
            .extend(texts.map(|(key, text)| (key, ByteString(text.into_bytes()))));
        Ok(Some(secret))
    }

    /// Whether two SQL boundaries are known to connect to the same database.
    pub(super) async fn have_same_database(
        &self,
        first: &WriteBoundarySpec,
        second: &WriteBoundarySpec,
    ) -> bool {
        let store_id = |spec: &WriteBoundarySpec| spec.sql_tables().map(|_| spec.store_id());
        if store_id(first) == store_id(second) {
            return true;
        }
        let database = self.database(first).await;
        database.is_some() && database == self.database(second).await
    }

    /// The host, port and database in a boundary's URL.
    async fn database(&self, spec: &WriteBoundarySpec) -> Option<String> {
        let reference = spec.url_key()?;
        let secret = self.read(&reference.name).await.ok()??;
        let url = secret.data?.remove(&reference.key)?;

        let (_, rest) = str::from_utf8(&url.0).ok()?.split_once("://")?;
        let without_options = rest.split('?').next()?;
        Some(without_options.rsplit('@').next()?.trim().to_owned())
    }

    /// A client that knows only these Secrets, so that no backend can reach the cluster.
    pub(super) async fn client_for(
        &self,
        names: &[&str],
        address: Option<&Address>,
    ) -> Result<Client, ReadError> {
        let mut bodies = BTreeMap::new();
        for name in names {
            let Some(mut secret) = self.read(name).await? else {
                continue;
            };
            for value in secret.data.iter_mut().flat_map(BTreeMap::values_mut) {
                if let Some(url) =
                    address.and_then(|address| address.replace_in(str::from_utf8(&value.0).ok()?))
                {
                    value.0 = url.into_bytes();
                }
            }
            bodies.insert(
                format!("/api/v1/namespaces/{}/secrets/{name}", self.namespace),
                json!(secret).to_string(),
            );
        }

        let answer = move |request: Request<Body>| future::ready(respond(&bodies, &request));
        Ok(Client::new(tower::service_fn(answer), self.namespace))
    }

    /// Whether a ServiceAccount may read the Secret now, or would through a binding in the manifests.
    pub(super) async fn are_readable_by(
        &self,
        (home, account): (&str, &str),
        name: &str,
    ) -> Result<bool, ReadError> {
        let permission = RbacPermission::new(&["get"], "", "secrets")
            .within(self.namespace)
            .named(name);

        if self.manifests_grant((home, account), &permission).await {
            return Ok(true);
        }

        let spec = preflight::access_review(
            (home, account),
            self.namespace,
            &("get", "", "secrets", "", name),
        );
        let review = LocalSubjectAccessReview {
            spec,
            ..LocalSubjectAccessReview::default()
        };

        let answer = Api::namespaced(self.client.clone(), self.namespace)
            .create(&PostParams::default(), &review)
            .await;
        let answer = answer.map_err(|error| ReadError::SecretAccess {
            name: name.to_owned(),
            error: error.into(),
        })?;
        Ok(answer.status.is_some_and(|status| status.allowed))
    }

    /// Whether a binding in the manifests gives the permission to a ServiceAccount.
    async fn manifests_grant(
        &self,
        (home, account): (&str, &str),
        permission: &RbacPermission<'_>,
    ) -> bool {
        // A ClusterRoleBinding has the same fields as a RoleBinding, so both are parsed as one.
        for manifest in self
            .declared("RoleBinding")
            .chain(self.declared("ClusterRoleBinding"))
        {
            let mut object = manifest.object.clone();
            object["kind"] = "RoleBinding".into();
            let Ok(binding) = serde_json::from_value::<RoleBinding>(object) else {
                continue;
            };

            let mut subjects = binding.subjects.iter().flatten();
            let is_bound = subjects
                .any(|subject| Subject::from_rbac(subject, self.namespace).covers(home, account));
            if is_bound
                && self
                    .rules_of(&binding)
                    .await
                    .iter()
                    .any(|rule| allows(rule, permission))
            {
                return true;
            }
        }
        false
    }

    /// The rules of the role that a binding refers to. Empty if the role cannot be read.
    async fn rules_of(&self, binding: &RoleBinding) -> Vec<PolicyRule> {
        let name = &binding.role_ref.name;
        let is_local = binding.role_ref.kind == "Role";
        let declared = self
            .declared(if is_local { "Role" } else { "ClusterRole" })
            .find(|role| role.name() == name);

        let rules = match declared {
            Some(role) => serde_json::from_value(role.object["rules"].clone()).ok(),
            None if is_local => Api::<Role>::namespaced(self.client.clone(), self.namespace)
                .get(name)
                .await
                .ok()
                .and_then(|role| role.rules),
            None => Api::<ClusterRole>::all(self.client.clone())
                .get(name)
                .await
                .ok()
                .and_then(|role| role.rules),
        };
        rules.unwrap_or_default()
    }
}

/// Answers a request as the API server would, if it had only these objects. The keys of `bodies` are their paths.
fn respond(
    bodies: &BTreeMap<String, String>,
    request: &Request<Body>,
) -> http::Result<Response<Body>> {
    let not_found =
        json!({"status": "Failure", "reason": "NotFound", "message": "not found", "code": 404});
    let (status, body) = match bodies.get(request.uri().path()) {
        Some(body) => (StatusCode::OK, body.clone()),
        None => (StatusCode::NOT_FOUND, not_found.to_string()),
    };

    Response::builder()
        .status(status)
        .body(Body::from(body.into_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_replaces_only_the_host_and_the_port() {
        let address: Address = "localhost:1".parse().unwrap();
        for (url, expected) in [
            (
                "postgresql://a:b@db:5432/x?y=@",
                Some("postgresql://a:b@localhost:1/x?y=@"),
            ),
            ("redis://cache", Some("redis://localhost:1")),
            ("a password", None),
        ] {
            assert_eq!(address.replace_in(url).as_deref(), expected);
        }
        assert!(
            ["db", ":1", "a@b:1", "db:x"]
                .iter()
                .all(|text| text.parse::<Address>().is_err())
        );
    }

    #[tokio::test]
    async fn a_binding_in_the_manifests_counts_for_the_groups_of_an_account_too() {
        let deny = |_: Request<Body>| {
            let review = json!({"metadata": {}, "spec": {}, "status": {"allowed": false}});
            future::ready(Response::builder().body(Body::from(review.to_string().into_bytes())))
        };
        let client = Client::new(tower::service_fn(deny), "n");
        let metadata = json!({"name": "reader", "namespace": "n"});
        let role = json!({"kind": "Role", "metadata": metadata,
            "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]});
        for (kind, name, expected) in [
            ("User", "system:serviceaccount:home:operator", true),
            ("Group", "system:serviceaccounts:home", true),
            ("Group", "system:authenticated", true),
            ("Group", "system:serviceaccounts:other", false),
            ("ServiceAccount", "operator", false),
        ] {
            let binding = json!({"kind": "RoleBinding", "metadata": metadata, "subjects": [{"kind": kind, "name": name}],
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "reader"}});
            let manifests = [role.clone(), binding].map(|object| Manifest {
                object,
                place: String::new(),
            });
            let secrets = Secrets::new(&client, &manifests, "n");
            assert_eq!(
                secrets
                    .are_readable_by(("home", "operator"), "db")
                    .await
                    .unwrap(),
                expected,
                "{kind} {name}"
            );
        }
    }
}
