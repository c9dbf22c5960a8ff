//! Recognises and upgrades what earlier versions stored in a cluster: their admission policies and their stamps.

use fencedlock_store::StoreError;
use kube::Client;
use serde_json::Value;

use super::{
    activate::stamp_object,
    default_exemptions::default_exemptions,
    stamp::{self, ExemptUsers, ObjectFence, Stamp, StampError},
    targets::ResolvedTarget,
};

/// Accepted policies of earlier versions, by name and spec hash. Separately installed policies may be
/// upgraded later than the operators.
pub(super) const RELEASED_SPEC_HASHES: [(&str, &str); 7] = [
    // The last policies with variables, up to 0.1.2
    (
        "fencedlock-guard",
        "753f970bdc202e8f5335ce10104663c87cfac49a15605de5910004cd6ba18296",
    ),
    (
        "fencedlock-named",
        "ccf7a0101f1b3a194744d7500bd807e3f23066f8bc08a64d1b1180e60c7947a3",
    ),
    // Stored format 2
    (
        "fencedlock-guard",
        "0e066f0e627df81422c951c07f83e08fa3edc4e2423e704225d5c8ccb7d652b8",
    ),
    (
        "fencedlock-named",
        "9874d3f5331fc29cdf29b369c10487d78868bb7fd44854b9d8a04ee6cb0efef7",
    ),
    // Stored format 1
    (
        "fencedlock-carry",
        "14cd37d7e6e58600ba8948f8baed8bf3b616c41c4a147101f5322b4c56a370bd",
    ),
    (
        "fencedlock-guard",
        "43e5817f05e8111192a8dfeef5559a0cc6ff23a3aaa45000d98d717b2cfd7c08",
    ),
    (
        "fencedlock-named",
        "6b4bf075145e13fd0be2c72ab5a8d0b12b44580bc11189c868b687e0a4a8c8fe",
    ),
];

/// The variable in which the guard policy of 0.1.2 and earlier lists the operators.
pub(super) fn operator_variable(spec: &Value) -> Option<&Value> {
    let variables = spec["variables"].as_array()?;
    variables
        .iter()
        .find(|variable| variable["name"] == "operator")
}

/// Restamps, for the same owner, objects that an earlier version stamped without some default exemptions.
/// `stamp_for` builds the boundary's stamp. Returns whether any object changed.
pub(super) async fn add_missing_exemptions(
    client: &Client,
    (namespace, boundary): (&str, &str),
    resolved: &[ResolvedTarget],
    stamp_for: impl Fn(&ObjectFence, &ExemptUsers) -> Stamp,
) -> Result<bool, StoreError> {
    let mut changed = false;
    for resolved in resolved {
        let defaults = default_exemptions(resolved);
        for object in &resolved.objects {
            let Ok(Some(stored)) = stamp::read(object, boundary) else {
                continue;
            };
            let stamp = |exempt| stamp_for(&stored, exempt);
            let before = stamp::exemptions_on(object, &defaults);
            if before == defaults || !stamp(&before).is_applied(object) {
                continue;
            }

            let api = resolved.api(client, namespace);
            match stamp_object(
                api,
                object.clone(),
                boundary.to_owned(),
                stamp(&defaults),
                stored.clone(),
            )
            .await
            {
                Ok(is_new) => changed |= is_new,
                // The object already has the next owner's fence.
                Err(StampError::Ahead(_)) => {}
                Err(StampError::Failed(error)) => return Err(error),
            }
        }
    }
    Ok(changed)
}
