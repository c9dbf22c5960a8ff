//! Renders the fixes of a lock's problems for `status --fixes`. Pure.

use fencedlock_core::api::Problem;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde_json::json;

use super::gather::LockDetails;
use crate::cli::{
    support::fix_script::{self, Declaration},
    target,
};

pub(super) fn render(details: &LockDetails, problems: &[Problem], now: Timestamp) -> String {
    let lock = format!(
        "{}/{}",
        details.lock.namespace().unwrap_or_default(),
        details.lock.name_any()
    );

    let boundaries = details
        .boundaries
        .iter()
        .map(|boundary| (Some(boundary.name_any()), json!(boundary)));
    let objects = boundaries.chain([(None, json!(details.lock))]);
    let declarations = objects
        .map(|(name, object)| {
            (
                name,
                Declaration {
                    object,
                    place: None,
                },
            )
        })
        .collect();

    fix_script::render(&lock, &declarations, problems, &target::current(), now)
}
