//! Reads the ConfigMaps that workloads refer to, within limits that keep one namespace from delaying the others.

use std::collections::{BTreeSet, HashMap};

use fencedlock_audit::inventory::config::{self, Config};
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::util::text::is_dns_subdomain;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Client, Resource, api::GetParams, core::Request};
use serde_json::Value;

use crate::{
    error::{ApiRequest, Error, is_not_found},
    objects::key::ObjectKey,
};

/// The most ConfigMaps that one scan reads in a namespace.
const MAX_READS: usize = 5_000;
/// The most entries in the ConfigMaps of one workload. It bounds the memory.
const MAX_ENTRIES: usize = 20_000;
/// The most ConfigMaps that are kept for the next workloads, which often share some.
const MAX_KEPT: usize = 64;

/// The ConfigMaps of one scan.
#[derive(Default)]
pub(super) struct ConfigMaps {
    kept: HashMap<ObjectKey, Option<Config>>,
    reads: HashMap<String, usize>,
}

impl ConfigMaps {
    /// Those of a workload's ConfigMaps that exist.
    pub(super) async fn of(
        &mut self,
        client: &Client,
        workload: &ObjectId,
        names: BTreeSet<&str>,
    ) -> Result<Vec<Config>, Error> {
        let mut configs = Vec::new();
        let mut entries = 0;

        // A volume may name a ConfigMap with any text, which must not become a part of the path.
        for name in names.into_iter().filter(|name| is_dns_subdomain(name)) {
            let config = self
                .get(client, ObjectKey::new(&workload.namespace, name))
                .await?;

            entries += config.as_ref().map_or(0, Config::entries);
            if entries > MAX_ENTRIES {
                return Err(Error::OverLimit(format!(
                    "the ConfigMaps of {} {} have more than {MAX_ENTRIES} entries",
                    workload.kind, workload.name
                )));
            }
            configs.extend(config);
        }

        Ok(configs)
    }

    async fn get(&mut self, client: &Client, key: ObjectKey) -> Result<Option<Config>, Error> {
        if let Some(known) = self.kept.get(&key) {
            return Ok(known.clone());
        }

        let reads = self.reads.entry(key.namespace().to_owned()).or_default();
        *reads += 1;
        if *reads > MAX_READS {
            return Err(Error::OverLimit(format!(
                "the workloads refer to more than {MAX_READS} ConfigMaps"
            )));
        }

        let entries: usize = self.kept.values().flatten().map(Config::entries).sum();
        if self.kept.len() >= MAX_KEPT || entries > MAX_ENTRIES {
            self.kept.clear();
        }

        let config = read(client, &key).await?;
        self.kept.insert(key, config.clone());
        Ok(config)
    }
}

async fn read(client: &Client, key: &ObjectKey) -> Result<Option<Config>, Error> {
    let (namespace, name) = key.parts();
    let read = async {
        // The API server answers from its cache.
        let request =
            Request::new(ConfigMap::url_path(&(), Some(namespace))).get(name, &GetParams::any());
        client
            .request::<Value>(request.map_err(kube::Error::BuildRequest)?)
            .await
    };
    let id = ObjectId {
        kind: "ConfigMap".into(),
        namespace: namespace.into(),
        name: name.into(),
    };

    match read.await {
        Ok(object) => Ok(Some(config::parse(&object, &id))),
        Err(error) if is_not_found(&error) => Ok(None),
        Err(error) => {
            let request = ApiRequest {
                verb: "get",
                resource: "configmaps",
                namespace,
                name,
            };
            Err(request.classify(&error))
        }
    }
}
