//! The fence record for named targets: the ConfigMap `fencedlock-fences` in each namespace that opts in. The
//! policy `fencedlock-named` (charts/fencedlock/files/named.yaml) uses it to evaluate objects without a fence
//! of their own. It is guarded like a target, so only the operator can write it.
//!
//! Start with [`NamedTargetRecord::put`]. Every API server caches the record, so a change counts only after
//! [`NamedTargetRecord::wait_until_enforced`]. An object belongs to one lock, and so is listed under one
//! boundary. An entry that outlives its boundary keeps refusing writes until another boundary names the
//! object and takes it over atomically.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::{GuardMode, KubernetesBoundary, RequestExemption, WriteBoundary},
    epoch::Epoch,
};
use fencedlock_rules::coverage::qualified_resource;
use fencedlock_store::{
    StoreError,
    proof::{OtherGuard, Outcome, ProbeFailure},
};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace};
use kube::{
    Api, Client,
    api::{PostParams, Resource},
};
use serde_json::json;

use super::{
    api_servers::{api_error, is_gone},
    canary::is_rejection,
    stamp::{
        self, ExemptUsers, ObjectFence, RECORD_LABEL, RECORD_NAME, Stamp, StampError, is_ahead,
    },
};

/// The name of the record's own fence, and the suffix of the probe objects that reveal which record an API
/// server enforces.
const RECORD_BOUNDARY: &str = "fencedlock-fences";
/// The maximum number of attempts when writes conflict with another boundary's.
const MAX_ATTEMPTS: u32 = 16;
/// The timeout for a record to take effect on the API servers.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The record of one boundary.
pub(super) struct NamedTargetRecord<'a> {
    pub(super) namespace: &'a str,
    pub(super) boundary: &'a str,
    pub(super) mode: GuardMode,
    pub(super) spec: &'a KubernetesBoundary,
    /// The default exemptions, which apply in addition to the declared ones.
    pub(super) defaults: &'a ExemptUsers,
    /// The targets that carry this boundary's fence themselves, as `resource/name`.
    pub(super) fenced_targets: BTreeSet<String>,
}

/// The record's entries for all boundaries of a namespace.
pub(super) type RecordData = BTreeMap<String, String>;

/// Whether a namespace has opted in to the fence record.
pub(super) async fn is_enabled(client: &Client, namespace: &str) -> Result<bool, StoreError> {
    let existing = Api::<Namespace>::all(client.clone())
        .get_metadata_opt(namespace)
        .await;

    let labels = match existing {
        Ok(existing) => existing
            .and_then(|namespace| namespace.metadata.labels)
            .unwrap_or_default(),
        Err(kube::Error::Api(status)) if status.code == 403 => {
            return Err(StoreError::refused(format!(
                "the operator may not get namespace {namespace}: install the chart with guard.enabled, \
                 which grants this permission"
            )));
        }
        Err(error) => return Err(api_error(format_args!("get namespace {namespace}"), &error)),
    };

    Ok(labels
        .get(RECORD_LABEL)
        .is_some_and(|value| value == "true"))
}

/// The name of a boundary's probe object, which is never created.
fn probe_object_name(boundary: &str) -> String {
    format!("{boundary}.{RECORD_BOUNDARY}")
}

/// The record key that lists a boundary's targets.
fn targets_key(boundary: &str) -> String {
    format!("{boundary}_targets")
}

/// The other boundaries in the record, each with its targets except the probe object.
fn other_boundaries<'a>(
    data: &'a RecordData,
    boundary: &str,
) -> impl Iterator<Item = (&'a str, Vec<&'a str>)> {
    let lists = data
        .iter()
        .filter_map(|(key, list)| Some((key.strip_suffix("_targets")?, list)));
    lists
        .filter(move |(other, _)| *other != boundary)
        .map(|(other, list)| {
            let probe_object = format!("configmaps/{}", probe_object_name(other));
            (
                other,
                list.split('\n')
                    .filter(|target_name| *target_name != probe_object)
                    .collect(),
            )
        })
}

/// Removes a boundary from the record.
fn remove_boundary(data: &mut RecordData, boundary: &str) {
    data.retain(|key, _| {
        key != boundary
            && !["_targets", "_exempt", "_status"]
                .iter()
                .any(|part| key.strip_suffix(part) == Some(boundary))
    });
}

/// Removes an object from another boundary's list, and removes that boundary if no target remains.
fn remove_target(data: &mut RecordData, other: &str, target_name: &str) {
    let remaining = other_boundaries(data, "")
        .find(|(boundary, _)| *boundary == other)
        .map_or_else(Vec::new, |(_, target_names)| target_names);
    if remaining.iter().all(|remaining| *remaining == target_name) {
        remove_boundary(data, other);
    } else if let Some(list) = data.get_mut(&targets_key(other)) {
        *list = list
            .split('\n')
            .filter(|listed| *listed != target_name)
            .collect::<Vec<_>>()
            .join("\n");
    }
}

/// The declared and the default exempt users, one per line.
fn user_list(listed: &[RequestExemption], defaults: &[String]) -> String {
    let listed = listed
        .iter()
        .map(|exemption| exemption.user.as_str())
        .chain(defaults.iter().map(String::as_str));
    listed.collect::<Vec<_>>().join("\n")
}

impl NamedTargetRecord<'_> {
    /// The targets that have a name, as `resource/name`.
    fn target_names(&self) -> impl Iterator<Item = String> {
        self.spec.targets.iter().flat_map(|target| {
            let resource = qualified_resource(&target.group, &target.resource);
            target
                .names
                .iter()
                .map(move |name| format!("{resource}/{name}"))
        })
    }

    /// Whether the boundary is still recorded although it has no named targets. Its entry would refuse writes
    /// permanently.
    fn is_obsolete(&self, data: &RecordData) -> bool {
        self.target_names().next().is_none() && data.contains_key(self.boundary)
    }

    /// The desired record entries for this boundary.
    fn desired_entries(&self, owner: &ObjectFence, defaults: &ExemptUsers) -> RecordData {
        let (mode, claim) = stamp::label_values(self.mode, self.spec.claim);
        let targets: Vec<_> = self
            .target_names()
            .chain([format!("configmaps/{}", probe_object_name(self.boundary))])
            .collect();

        let name = self.boundary;
        BTreeMap::from([
            (
                name.to_owned(),
                [
                    mode,
                    claim,
                    &owner.epoch.to_string(),
                    &owner.holder,
                    &owner.uid,
                ]
                .join("\n"),
            ),
            (targets_key(name), targets.join("\n")),
            (
                format!("{name}_exempt"),
                user_list(&self.spec.exemptions, &defaults.object_writers),
            ),
            (
                format!("{name}_status"),
                user_list(&self.spec.status_writers, &defaults.status),
            ),
        ])
    }

    /// The targets that another boundary also lists, each with that boundary.
    fn disputed<'d>(&self, data: &'d RecordData) -> Vec<(String, &'d str)> {
        let all: Vec<_> = other_boundaries(data, self.boundary).collect();
        let by = |target_name: String| {
            all.iter()
                .find(|(_, listed)| listed.contains(&target_name.as_str()))
                .map(|(other, _)| (target_name, *other))
        };
        self.target_names().filter_map(by).collect()
    }

    /// Whether this boundary takes precedence for an object: the object has its fence, or an earlier version
    /// recorded both boundaries and this one sorts first by name.
    fn has_precedence(&self, data: &RecordData, target_name: &str, other: &str) -> bool {
        let is_listed = data
            .get(&targets_key(self.boundary))
            .is_some_and(|list| list.split('\n').any(|listed| listed == target_name));
        self.fenced_targets.contains(target_name) || (is_listed && self.boundary < other)
    }

    /// Describes a target that belongs to another boundary's lock, if any.
    pub(super) async fn find_conflict(
        &self,
        client: &Client,
        data: &RecordData,
    ) -> Result<Option<String>, StoreError> {
        for (target_name, other) in self.disputed(data) {
            if !self.has_precedence(data, &target_name, other)
                && boundary_exists(client, self.namespace, other).await?
            {
                return Ok(Some(format!(
                    "{target_name} is already a target of write boundary {other:?}, and an object belongs \
                     to one lock: remove it from spec.kubernetes.targets of one of the two boundaries"
                )));
            }
        }
        Ok(None)
    }

    /// Records the owner's fence by compare-and-swap, never lowering it. Returns whether the record changed.
    pub(super) async fn put(
        &self,
        client: &Client,
        owner: &ObjectFence,
    ) -> Result<bool, StampError> {
        let api: Api<ConfigMap> = Api::namespaced(client.clone(), self.namespace);
        let entries = self.desired_entries(owner, self.defaults);

        for _ in 0..MAX_ATTEMPTS {
            let read = api.get_opt(RECORD_NAME).await.map_err(|error| {
                StampError::Failed(api_error(
                    format_args!("get ConfigMap {RECORD_NAME:?}"),
                    &error,
                ))
            })?;
            let fence = read
                .as_ref()
                .map(|existing| stamp::read(&existing.metadata, RECORD_BOUNDARY))
                .transpose()?
                .flatten();
            let exists = read.is_some();
            let mut next = read.unwrap_or_default();

            if fence.is_none() {
                // Another user created this ConfigMap first. Its data would be trusted, and its owner
                // references could get it deleted.
                next.data = None;
            }
            next.metadata.owner_references = None;
            next.metadata.finalizers = None;

            let data = next.data.get_or_insert_default();
            if let Some(current) = data.get(self.boundary).and_then(|text| parse_fence(text))
                && is_ahead(&current, owner)
            {
                return Err(StampError::Ahead(current));
            }
            if let Some(reason) = self
                .find_conflict(client, data)
                .await
                .map_err(StampError::Failed)?
            {
                return Err(StampError::Failed(StoreError::refused(reason)));
            }

            if !self.update_entries(data, &entries) {
                return Ok(false);
            }

            self.advance_own_fence(&mut next, fence)?;

            let written = if exists {
                api.replace(RECORD_NAME, &PostParams::default(), &next)
                    .await
            } else {
                api.create(&PostParams::default(), &next).await
            };
            match written {
                Ok(_) => return Ok(true),
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                Err(error) => {
                    return Err(StampError::Failed(api_error(
                        format_args!("ConfigMap {RECORD_NAME:?}"),
                        &error,
                    )));
                }
            }
        }

        Err(StampError::Failed(StoreError::refused(format!(
            "ConfigMap {RECORD_NAME:?} could not be written because of repeated conflicts: the operator \
             will retry"
        ))))
    }

    /// Names the record, and stamps it with the epoch after `fence` and no holder. The record's own fence advances with
    /// each write, which only the operator may do.
    fn advance_own_fence(
        &self,
        record: &mut ConfigMap,
        fence: Option<ObjectFence>,
    ) -> Result<(), StampError> {
        let epoch = fence.map_or(Ok(Epoch::FIRST), |fence| Epoch::new(fence.epoch.get() + 1));
        let epoch =
            epoch.map_err(|error| StampError::Failed(StoreError::refused(error.to_string())))?;
        let closed_fence = ObjectFence {
            epoch,
            holder: String::new(),
            uid: String::new(),
        };

        let plain = KubernetesBoundary {
            exemptions: Vec::new(),
            status_writers: Vec::new(),
            ..self.spec.clone()
        };
        Stamp::new(
            RECORD_BOUNDARY,
            GuardMode::Enforce,
            &plain,
            &closed_fence,
            &ExemptUsers::default(),
        )
        .apply(record.meta_mut());
        record.metadata.name = Some(RECORD_NAME.to_owned());
        Ok(())
    }

    /// Writes this boundary's entries into the record, and takes its targets from other boundaries. Returns `false` if
    /// the record was already up to date.
    fn update_entries(&self, data: &mut RecordData, entries: &RecordData) -> bool {
        let disputed: Vec<_> = self
            .disputed(data)
            .into_iter()
            .map(|(target_name, other)| (target_name, other.to_owned()))
            .collect();
        if disputed.is_empty() && contains_entries(data, entries) {
            return false;
        }

        for (target_name, other) in disputed {
            remove_target(data, &other, &target_name);
        }
        if self.is_obsolete(data) {
            remove_boundary(data, self.boundary);
        } else {
            data.extend(entries.clone());
        }
        true
    }

    /// The fence recorded for this boundary.
    pub(super) fn fence(&self, data: &RecordData) -> Option<ObjectFence> {
        data.get(self.boundary).and_then(|text| parse_fence(text))
    }

    /// Whether this boundary's entries are correct. Rewrites entries of an earlier version that lack default
    /// exemptions or overlap another boundary's.
    pub(super) async fn is_up_to_date(
        &self,
        client: &Client,
        data: &RecordData,
        owner: &ObjectFence,
    ) -> Result<bool, StoreError> {
        let entry = |part: &str| {
            data.get(&format!("{}_{part}", self.boundary))
                .map_or_default(String::as_str)
        };
        let before = self.defaults.listed_in(entry("exempt"), entry("status"));

        if !contains_entries(data, &self.desired_entries(owner, &before)) {
            return Ok(false);
        }
        if before == *self.defaults && self.disputed(data).is_empty() {
            return Ok(true);
        }

        match self.put(client, owner).await {
            Ok(_) => Ok(true),
            Err(StampError::Ahead(_)) => Ok(false),
            Err(StampError::Failed(error)) => Err(error),
        }
    }

    /// Reads the record, and removes this boundary if it no longer has named targets.
    pub(super) async fn read_and_prune(&self, client: &Client) -> Result<RecordData, StoreError> {
        let data = self.data(client).await?;
        let obsolete = self.fence(&data).filter(|_| self.is_obsolete(&data));
        match obsolete {
            Some(fence) => match self.put(client, &fence).await {
                Err(StampError::Failed(error)) => Err(error),
                _ => self.data(client).await,
            },
            None => Ok(data),
        }
    }

    /// The guards of other boundaries. Those in mode Observe refuse no writes.
    pub(super) fn other_guards(&self, data: &RecordData) -> Vec<OtherGuard> {
        let refuses = |boundary: &str| {
            data.get(boundary)
                .is_some_and(|text| text.starts_with("Enforce"))
        };
        let guard = |(boundary, target_names): (&str, Vec<&str>)| OtherGuard {
            boundary: format!("{}/{boundary}", self.namespace),
            tables: target_names.into_iter().map(str::to_owned).collect(),
        };
        other_boundaries(data, self.boundary)
            .filter(|(boundary, _)| refuses(boundary))
            .map(guard)
            .collect()
    }

    async fn data(&self, client: &Client) -> Result<RecordData, StoreError> {
        let api: Api<ConfigMap> = Api::namespaced(client.clone(), self.namespace);
        let existing = api
            .get_opt(RECORD_NAME)
            .await
            .map_err(|error| api_error(format_args!("get ConfigMap {RECORD_NAME:?}"), &error))?;

        let guarded = existing.filter(|existing| {
            matches!(
                stamp::read(&existing.metadata, RECORD_BOUNDARY),
                Ok(Some(_))
            )
        });
        Ok(guarded
            .and_then(|existing| existing.data)
            .unwrap_or_default())
    }

    /// Waits until each API server enforces this owner's record or a later one, by probing with a creation
    /// that it must refuse.
    pub(super) async fn wait_until_enforced(
        &self,
        servers: &[(String, Client)],
        owner: &ObjectFence,
    ) -> Outcome {
        let probes = servers
            .iter()
            .map(|(server, client)| self.wait_at_server(server, client, owner));
        let outcomes = futures::future::join_all(probes).await;
        outcomes
            .into_iter()
            .max()
            .unwrap_or_else(|| Outcome::Inconclusive("no API server was tested".to_owned()))
    }

    async fn wait_at_server(&self, server: &str, client: &Client, owner: &ObjectFence) -> Outcome {
        let api: Api<ConfigMap> = Api::namespaced(client.clone(), self.namespace);
        let object = serde_json::from_value::<ConfigMap>(
            json!({"metadata": {"name": probe_object_name(self.boundary)}}),
        );
        let Ok(object) = object else {
            return Outcome::Inconclusive("the probe cannot be built".to_owned());
        };

        let params = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        loop {
            let response = match api.create(&params, &object).await {
                Ok(_) => "the creation would be accepted".to_owned(),
                Err(kube::Error::Api(status)) if is_rejection(&status) => {
                    match self
                        .shows_current_record(client, &status.message, owner)
                        .await
                    {
                        Ok(true) => return Outcome::Passed,
                        Ok(false) => status.message.clone(),
                        Err(error) => {
                            return Outcome::Inconclusive(format!("API server {server}: {error}"));
                        }
                    }
                }
                Err(error) => {
                    return Outcome::Inconclusive(format!("API server {server}: {error}"));
                }
            };

            if Instant::now() >= deadline {
                let message = format!(
                    "API server {server} does not check named targets against the record of epoch {}: \
                     {response}",
                    owner.epoch
                );
                return Outcome::Failed(ProbeFailure::Accepted, message);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether a refusal shows that its API server enforces this owner's record, or the later one that is stored now.
    async fn shows_current_record(
        &self,
        client: &Client,
        refusal: &str,
        owner: &ObjectFence,
    ) -> Result<bool, StoreError> {
        match parse_refusal(refusal, self.boundary) {
            Some(enforced) if matches_owner(enforced, owner) => Ok(true),
            // The epoch is a later owner's, or comes from a deleted record that the API server
            // still caches.
            Some(enforced) if enforced.0 > owner.epoch.get() => {
                let data = self.data(client).await?;
                Ok(self
                    .fence(&data)
                    .is_some_and(|now| matches_owner(enforced, &now)))
            }
            _ => Ok(false),
        }
    }
}

/// Whether a boundary exists. A failed read is an error, so that its targets are not taken over.
async fn boundary_exists(
    client: &Client,
    namespace: &str,
    boundary: &str,
) -> Result<bool, StoreError> {
    match Api::<WriteBoundary>::namespaced(client.clone(), namespace)
        .get_metadata(boundary)
        .await
    {
        Ok(_) => Ok(true),
        Err(error) if is_gone(&error, boundary) => Ok(false),
        Err(error) => Err(api_error(
            format_args!("get writeboundary {boundary:?}"),
            &error,
        )),
    }
}

/// Whether a record contains these entries.
fn contains_entries(data: &RecordData, entries: &RecordData) -> bool {
    entries
        .iter()
        .all(|(key, value)| data.get(key) == Some(value))
}

/// Parses the epoch and holder from a refusal. The policy writes an empty holder as `nobody`.
fn parse_refusal<'a>(message: &'a str, boundary: &str) -> Option<(u64, &'a str)> {
    let (_, rest) = message.split_once("fencedlock: epoch ")?;
    let (epoch, rest) = rest.split_once(' ')?;
    let rest = rest.strip_prefix(&format!("of write boundary {boundary} belongs to "))?;
    let (holder, _) = rest.split_once(", and only it may create configmaps/")?;
    Some((epoch.parse().ok()?, holder))
}

/// Whether a creation was refused by this owner's record.
fn matches_owner((epoch, holder): (u64, &str), owner: &ObjectFence) -> bool {
    let owner_name = if owner.holder.is_empty() {
        "nobody"
    } else {
        &owner.holder
    };
    epoch == owner.epoch.get() && holder == owner_name
}

/// The fence in a record.
fn parse_fence(text: &str) -> Option<ObjectFence> {
    let lines: Vec<_> = text.split('\n').collect();
    let [_, _, epoch, holder, uid] = lines.as_slice() else {
        return None;
    };

    let epoch = epoch
        .parse()
        .ok()
        .and_then(|number| Epoch::new(number).ok())?;
    Some(ObjectFence {
        epoch,
        holder: (*holder).to_owned(),
        uid: (*uid).to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_response_that_names_the_boundary_shows_that_it_was_deleted() {
        let not_found =
            |details| json!({"code": 404, "reason": "NotFound", "details": details}).to_string();
        for (body, expected) in [
            (not_found(json!({"name": "other"})), Some(false)),
            (not_found(json!({})), None),
            ("404 page not found".to_owned(), None),
        ] {
            let service = tower::service_fn(move |_| {
                let body = kube::client::Body::from(body.clone().into_bytes());
                async { http::Response::builder().status(404).body(body) }
            });
            assert_eq!(
                boundary_exists(&Client::new(service, "n"), "n", "other")
                    .await
                    .ok(),
                expected
            );
        }
    }

    #[test]
    fn record_has_the_format_that_the_policy_reads() {
        let spec: KubernetesBoundary =
            serde_json::from_value(json!({"claim": "PodIdentity", "targets": [
            {"resource": "configmaps", "names": ["web", "api"]},
            {"group": "apps", "resource": "deployments", "names": ["web"]},
            {"resource": "secrets", "selector": "app=x"}],
            "exemptions": [{"user": "helm", "reason": "r"}],
            "statusWriters": [{"user": "s", "reason": "r"}]}))
            .unwrap();
        let defaults = ExemptUsers {
            object_writers: vec!["deployer".to_owned()],
            status: vec!["system:apiserver".to_owned()],
        };
        let fenced_targets = BTreeSet::new();
        let record = NamedTargetRecord {
            namespace: "n",
            boundary: "db",
            mode: GuardMode::Enforce,
            spec: &spec,
            defaults: &defaults,
            fenced_targets,
        };
        let owner = ObjectFence {
            epoch: Epoch::new(7).unwrap(),
            holder: "web-0_x".into(),
            uid: "u".into(),
        };
        let lines = record.desired_entries(&owner, &defaults);
        assert_eq!(lines["db"], "Enforce\nPodIdentity\n7\nweb-0_x\nu");
        assert_eq!(
            lines["db_targets"],
            "configmaps/web\nconfigmaps/api\ndeployments.apps/web\nconfigmaps/db.fencedlock-fences"
        );
        assert_eq!(
            (lines["db_exempt"].as_str(), lines["db_status"].as_str()),
            ("helm\ndeployer", "s\nsystem:apiserver")
        );
        assert_eq!(parse_fence(&lines["db"]), Some(owner.clone()));
        assert!(
            matches_owner((7, "web-0_x"), &owner)
                && matches_owner(
                    (7, "nobody"),
                    &ObjectFence {
                        holder: String::new(),
                        ..owner.clone()
                    }
                )
        );
        assert!(!matches_owner((8, "web-0_x"), &owner) && !matches_owner((7, "web-1"), &owner));
        let response = "configmaps \"x\" is forbidden: denied request: fencedlock: epoch 7 of write \
                        boundary db belongs to a, b, and only it may create configmaps/x, not c.";
        assert_eq!(parse_refusal(response, "db"), Some((7, "a, b")));
        assert_eq!(
            (
                parse_refusal(response, "other"),
                parse_refusal("forbidden", "db")
            ),
            (None, None)
        );
        assert_eq!(
            (
                parse_fence("x"),
                parse_fence("Enforce\nPodIdentity\n07x\na\nu")
            ),
            (None, None)
        );
    }
    /// An object is listed under one boundary, and stays fenced while it moves to another.
    #[test]
    fn an_object_belongs_to_one_boundary() {
        let spec: KubernetesBoundary = serde_json::from_value(
            json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["web", "api"]}]}),
        )
        .unwrap();
        let defaults = ExemptUsers::default();
        let record = |boundary, fenced_targets: &[&str]| {
            let fenced_targets = fenced_targets.iter().map(ToString::to_string).collect();
            NamedTargetRecord {
                namespace: "n",
                boundary,
                mode: GuardMode::Enforce,
                spec: &spec,
                defaults: &defaults,
                fenced_targets,
            }
        };
        let entry = |boundary: &str, list: &str| {
            (
                targets_key(boundary),
                format!("{list}\nconfigmaps/{}", probe_object_name(boundary)),
            )
        };
        let mut data = RecordData::from([
            entry("a", "configmaps/web\nsecrets/x"),
            ("a".into(), "fence".into()),
            ("a_exempt".into(), "e".into()),
        ]);
        let b = record("b", &[]);
        assert_eq!(b.disputed(&data), [("configmaps/web".to_owned(), "a")]);
        assert!(
            !b.has_precedence(&data, "configmaps/web", "a")
                && record("b", &["configmaps/web"]).has_precedence(&data, "configmaps/web", "a")
        );
        // An earlier version recorded both boundaries.
        data.extend([entry("b", "configmaps/web\nconfigmaps/api")]);
        assert!(
            !b.has_precedence(&data, "configmaps/web", "a")
                && record("a", &[]).has_precedence(&data, "configmaps/web", "b")
        );
        assert_eq!(
            other_boundaries(&data, "b").collect::<Vec<_>>(),
            [("a", vec!["configmaps/web", "secrets/x"])]
        );
        remove_target(&mut data, "a", "configmaps/web");
        assert_eq!(
            (b.disputed(&data), data[&targets_key("a")].as_str()),
            (vec![], "secrets/x\nconfigmaps/a.fencedlock-fences")
        );
        remove_target(&mut data, "a", "secrets/x");
        assert_eq!(
            data.keys().collect::<Vec<_>>(),
            ["b_targets"],
            "all entries of the boundary are removed"
        );
    }
}
