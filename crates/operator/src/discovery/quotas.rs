//! Reads the quotas of FencedLocks, which rows share with the declarations.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceQuota;
use kube::{Api, ResourceExt, api::ListParams};

use crate::{
    error::{ApiRequest, Error},
    shard::Shard,
};

const COUNT: &str = "count/fencedlocks.fencedlock.dev";
const PAGE_SIZE: u32 = 200;

/// The lowest quota of each namespace that has one.
pub(super) async fn read(shard: &Shard) -> Result<BTreeMap<String, usize>, Error> {
    let api: Api<ResourceQuota> = match &shard.namespace {
        Some(namespace) => Api::namespaced(shard.client.clone(), namespace),
        None => Api::all(shard.client.clone()),
    };
    let request = ApiRequest {
        verb: "list",
        resource: "resourcequotas",
        namespace: shard.namespace.as_deref().unwrap_or_default(),
        name: "",
    };

    let mut limits = BTreeMap::<_, usize>::new();
    let mut params = ListParams::default().limit(PAGE_SIZE);
    loop {
        let page = api
            .list(&params)
            .await
            .map_err(|error| request.classify(&error))?;
        for (namespace, limit) in page.iter().filter_map(limit) {
            let lowest = limits.entry(namespace).or_insert(limit);
            *lowest = limit.min(*lowest);
        }

        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(limits),
        }
    }
}

/// The API server writes 2000 as `2k`. A quota with a larger unit leaves room for every row.
fn limit(quota: &ResourceQuota) -> Option<(String, usize)> {
    let text = &quota.spec.as_ref()?.hard.as_ref()?.get(COUNT)?.0;
    let limit = text.replace('k', "000").parse().ok()?;
    Some((quota.namespace()?, limit))
}

/// What the declarations leave of each quota.
pub(super) fn free(shard: &Shard, limits: &BTreeMap<String, usize>) -> BTreeMap<String, usize> {
    let mut free = limits.clone();
    shard.caches.locks.for_each(|key, _| {
        if let Some(free) = free.get_mut(key.namespace()) {
            *free = free.saturating_sub(1);
        }
    });
    free
}
