//! Finds the problems of the locks and boundaries in manifests.
//!
//! One mistake can hide the next, as a mistyped key of a Secret hides the whole store. So a trial applies the fixes of
//! the spec in memory, and searches again.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use fencedlock_client::apiserver;
use fencedlock_core::api::{FencedLock, Fix, Problem, Reason, WriteBoundary, named_lock};
use fencedlock_init::NamespacedName;
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::{
    problems::predicted::Namespace,
    spec::{schema, spec_changes},
};
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, ListParams},
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    gather,
    manifests::{BOUNDARY, LOCK, Manifest},
    read_only,
    secrets::{Address, Secrets},
    store::{Omissions, Stores},
};
use crate::cli::{
    failure::Failure,
    read_error::ReadError,
    support::fix_script::{Declaration, Declarations},
};

/// The limit for the passes of a trial. Mistakes in a lock's name, a Secret's key, a role and a table can each hide
/// the next, so each may need a pass.
const MAX_PASSES: usize = 6;
/// The namespace and the ServiceAccount of the chart's default installation.
const DEFAULT_OPERATOR: &str = "fencedlock";

/// The kind and name of a lock or a boundary.
type Key = (&'static str, String);

/// What was found for a lock and its boundaries.
#[derive(Default)]
pub(super) struct LockResult {
    /// The objects as they were given.
    pub(super) declarations: Declarations,
    pub(super) problems: Vec<Problem>,
    /// Why a test could not run.
    pub(super) unknown: Vec<String>,
    /// What does not exist yet, and what only the operator can test, each with its boundary's name.
    pub(super) notes: Vec<(String, String)>,
}

/// The results by `namespace/lock`.
pub(super) type Results = BTreeMap<String, LockResult>;

pub(super) struct Trial<'a> {
    pub(super) client: &'a Client,
    pub(super) manifests: &'a [Manifest],
    pub(super) address: Option<&'a Address>,
    pub(super) operator: Option<&'a NamespacedName>,
    pub(super) now: Timestamp,
}

/// The result of one pass over the objects of a namespace.
#[derive(Default)]
struct Pass {
    /// Each problem with the object that its fix changes.
    problems: Vec<(Key, Problem)>,
    unknown: Vec<(Key, String)>,
    notes: Vec<(Key, String)>,
}

impl Trial<'_> {
    pub(super) async fn run(&self) -> Result<Results, Failure> {
        let declarations = self
            .manifests
            .iter()
            .filter(|manifest| manifest.is_declaration());

        let mut results = Results::new();
        for namespace in declarations
            .map(Manifest::namespace)
            .collect::<BTreeSet<_>>()
        {
            let given = self.declarations(namespace).await?;
            let (pass, corrected) = self.follow_fixes(namespace, &given).await;
            results.extend(
                by_lock(given, &corrected, pass)
                    .into_iter()
                    .map(|(lock, result)| (format!("{namespace}/{lock}"), result)),
            );
        }
        Ok(results)
    }

    /// The locks and boundaries that the namespace would have.
    async fn declarations(&self, namespace: &str) -> Result<BTreeMap<Key, Declaration>, Failure> {
        let mut all = BTreeMap::new();
        for (kind, resource) in [
            (LOCK, ApiResource::erase::<FencedLock>(&())),
            (BOUNDARY, ApiResource::erase::<WriteBoundary>(&())),
        ] {
            let api =
                Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, &resource);
            let applied = match apiserver::list_all(&api, ListParams::default()).await {
                // The CRDs may be installed later.
                Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
                applied => applied.map_err(|error| {
                    Failure::Other(format!(
                        "kind {kind} cannot be listed in namespace {namespace}: {}",
                        apiserver::error_message(&error)
                    ))
                })?,
            };

            for applied in applied {
                let mut object = json!(applied);
                object["apiVersion"] = json!(resource.api_version);
                object["kind"] = json!(kind);
                all.insert(
                    (kind, applied.metadata.name.unwrap_or_default()),
                    Declaration {
                        object,
                        place: None,
                    },
                );
            }

            let is_own = |manifest: &&Manifest| {
                manifest.is_declaration()
                    && manifest.kind() == kind
                    && manifest.namespace() == namespace
            };
            for manifest in self.manifests.iter().filter(is_own) {
                let key = (kind, manifest.name().to_owned());
                let mut object = manifest.object.clone();
                if let Some(applied) = all.get(&key) {
                    object["metadata"]["creationTimestamp"] =
                        applied.object["metadata"]["creationTimestamp"].clone();
                }
                all.insert(
                    key,
                    Declaration {
                        object,
                        place: Some(manifest.place.clone()),
                    },
                );
            }
        }

        Ok(all)
    }

    /// Finds problems and applies their fixes in memory, until the objects stop changing. Returns the fixed problems
    /// together with the remaining ones, and the corrected objects.
    async fn follow_fixes(
        &self,
        namespace: &str,
        given: &BTreeMap<Key, Declaration>,
    ) -> (Pass, BTreeMap<Key, Value>) {
        let operator = self.operator_account(namespace).await;

        let mut stores = Stores {
            secrets: Secrets::new(self.client, self.manifests, namespace),
            address: self.address,
            operator: match &operator {
                Ok(Some((home, account))) => (home.as_str(), account.as_str()),
                _ => (DEFAULT_OPERATOR, DEFAULT_OPERATOR),
            },
            operator_error: operator.as_ref().err(),
            cluster: BuiltInBackends::new(read_only::client(self.client)),
            previews: HashMap::new(),
            guards: HashMap::new(),
        };

        let mut objects: BTreeMap<_, _> = given
            .iter()
            .map(|(key, given)| (key.clone(), given.object.clone()))
            .collect();
        let mut followed = Vec::new();
        let mut passes = 0;
        loop {
            passes += 1;
            let mut pass = self.find_problems(&mut stores, given, &objects).await;

            let next: Vec<_> = pass
                .problems
                .iter()
                .filter(|(_, problem)| problem.fix.as_ref().is_some_and(is_followed))
                .cloned()
                .collect();

            let changed = with_fixes(&objects, &next);

            if changed == objects || passes == MAX_PASSES {
                followed.append(&mut pass.problems);
                return (
                    Pass {
                        problems: followed,
                        ..pass
                    },
                    objects,
                );
            }

            followed.extend(next);
            objects = changed;
        }
    }

    /// The namespace and name of the operator's ServiceAccount: that of `--operator`, or else the installed one.
    async fn operator_account(
        &self,
        namespace: &str,
    ) -> Result<Option<(String, String)>, ReadError> {
        match self.operator {
            Some(NamespacedName { namespace, name }) => Ok(Some((
                namespace
                    .clone()
                    .unwrap_or_else(|| DEFAULT_OPERATOR.to_owned()),
                name.clone(),
            ))),
            None => gather::operator_of(self.client, namespace).await,
        }
    }

    /// Makes one pass over `objects`, which are the `given` ones with the fixes of earlier passes.
    async fn find_problems(
        &self,
        stores: &mut Stores<'_>,
        given: &BTreeMap<Key, Declaration>,
        objects: &BTreeMap<Key, Value>,
    ) -> Pass {
        let mut pass = Pass::default();
        let mut namespace = Namespace::new(self.now);

        for (key, object) in objects {
            let errors = parse_into(&mut namespace, stores, key.0, object);
            if is_from_manifest(given, key) {
                for error in errors {
                    pass.problems
                        .push((key.clone(), Problem::new(Reason::FieldInvalid, error)));
                }
            }
        }

        let named_by_given: BTreeSet<_> = objects
            .iter()
            .filter(|(key, _)| key.0 == BOUNDARY && is_from_manifest(given, key))
            .filter_map(|(_, object)| named_lock(object))
            .collect();
        let is_given_boundary = |name: &String| is_from_manifest(given, &(BOUNDARY, name.clone()));

        for lock in namespace.locks() {
            let key = (LOCK, lock.metadata.name.clone().unwrap_or_default());
            if is_from_manifest(given, &key)
                || named_by_given.contains(key.1.as_str())
                || lock.spec.write_boundaries.iter().any(is_given_boundary)
            {
                pass.add_lock(&key, &namespace, lock);
            }
        }

        stores.index_guards(&namespace);
        for boundary in namespace.boundaries() {
            let name = boundary.metadata.name.clone().unwrap_or_default();
            let key = (BOUNDARY, name);
            if is_from_manifest(given, &key) {
                let (reading, omitted) = stores.read(&namespace, boundary).await;
                for problem in namespace.of_boundary(boundary, &reading) {
                    pass.problems.push((key.clone(), problem));
                }
                pass.add_omissions(&key, omitted);
            }
        }

        pass
    }
}

impl Pass {
    /// Adds the problems of a lock. A problem that names a boundary is assigned to that boundary.
    fn add_lock(&mut self, key: &Key, namespace: &Namespace, lock: &FencedLock) {
        for problem in namespace.of_lock(lock) {
            let object = match &problem.boundary {
                Some(name) => (BOUNDARY, name.clone()),
                None => key.clone(),
            };
            self.problems.push((object, problem));
        }
    }

    /// Adds what could not be tested at a boundary.
    fn add_omissions(&mut self, key: &Key, omitted: Omissions) {
        for cause in omitted.unknown {
            self.unknown.push((key.clone(), cause));
        }
        for note in omitted.notes {
            self.notes.push((key.clone(), note));
        }
    }
}

/// Whether an object comes from `--filename`, and not from the cluster.
fn is_from_manifest(given: &BTreeMap<Key, Declaration>, key: &Key) -> bool {
    given
        .get(key)
        .is_some_and(|declaration| declaration.place.is_some())
}

/// Adds a lock or a boundary to `namespace`, if it can be parsed. Returns its schema violations, or else the
/// parser's error.
fn parse_into(
    namespace: &mut Namespace,
    stores: &Stores<'_>,
    kind: &'static str,
    object: &Value,
) -> Vec<String> {
    let mut errors: Vec<_> = schema::check(kind, object)
        .iter()
        .map(ToString::to_string)
        .collect();

    let parsed = if kind == LOCK {
        FencedLock::deserialize(object).map(|lock| namespace.add_lock(lock))
    } else {
        WriteBoundary::deserialize(object).map(|mut boundary| {
            stores.redirect(&mut boundary);
            namespace.add_boundary(boundary);
        })
    };

    if let Err(error) = parsed
        && errors.is_empty()
    {
        errors.push(error.to_string());
    }
    errors
}

/// A copy of the objects, in which each has the fixes of its own problems.
fn with_fixes(objects: &BTreeMap<Key, Value>, problems: &[(Key, Problem)]) -> BTreeMap<Key, Value> {
    let mut changed = objects.clone();
    for (key, object) in &mut changed {
        let fixes: Vec<_> = problems
            .iter()
            .filter(|(target, _)| target == key)
            .filter_map(|(_, problem)| problem.fix.as_ref())
            .collect();
        spec_changes::apply(object, &fixes);
    }
    changed
}

/// Whether a fix corrects a name or safely adds to the spec.
fn is_followed(fix: &Fix) -> bool {
    fix.json_patch.is_some() && (fix.caution.is_some() || !fix.accepts_risk)
        || fix.spec.is_some() && !fix.accepts_risk
}

/// Assigns the given objects, and those that have a problem, to the name of their lock.
fn by_lock(
    given: BTreeMap<Key, Declaration>,
    corrected: &BTreeMap<Key, Value>,
    pass: Pass,
) -> Results {
    let lock_of = |key: &Key| {
        corrected
            .get(key)
            .filter(|_| key.0 == BOUNDARY)
            .and_then(named_lock)
            .unwrap_or(&key.1)
            .to_owned()
    };
    let boundary = |key: &Key| (key.0 == BOUNDARY).then(|| key.1.clone());

    let mut results = Results::new();
    for (key, declaration) in given {
        if declaration.place.is_some() || pass.problems.iter().any(|(target, _)| *target == key) {
            let result = results.entry(lock_of(&key)).or_default();
            result.declarations.insert(boundary(&key), declaration);
        }
    }

    for (key, mut problem) in pass.problems {
        problem.boundary = boundary(&key);
        results
            .entry(lock_of(&key))
            .or_default()
            .problems
            .push(problem);
    }

    for (key, cause) in pass.unknown {
        results
            .entry(lock_of(&key))
            .or_default()
            .unknown
            .push(format!("write boundary {}: {cause}", key.1));
    }

    for (key, note) in pass.notes {
        results
            .entry(lock_of(&key))
            .or_default()
            .notes
            .push((key.1.clone(), note));
    }

    results
}
