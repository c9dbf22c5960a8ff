//! Advances each target's fence by compare-and-swap. This can be interrupted and retried at any point: stamps
//! persist, and the grant becomes active only after all targets are stamped.

use fencedlock_store::StoreError;
use futures::{StreamExt, TryStreamExt, stream};
use kube::{
    Api, Client,
    api::{DynamicObject, ObjectMeta, Patch, PatchParams},
};

use super::{
    api_servers::{api_error, is_gone},
    stamp::{self, ObjectFence, Stamp, StampError, is_ahead},
    targets::ResolvedTarget,
};

/// The maximum number of objects that are stamped concurrently.
const MAX_CONCURRENT: usize = 32;
/// The maximum number of attempts per object on write conflicts.
const MAX_ATTEMPTS: u32 = 8;

/// Stamps every target that lacks the stamp. Returns whether any changed.
pub(super) async fn stamp_all(
    client: &Client,
    namespace: &str,
    boundary: &str,
    targets: &[ResolvedTarget],
    stamps: &[Stamp],
    owner: &ObjectFence,
) -> Result<bool, StampError> {
    let mut work = Vec::new();
    for (target, stamp) in targets.iter().zip(stamps) {
        let api = target.api(client, namespace);
        for object in &target.objects {
            work.push(stamp_object(
                api.clone(),
                object.clone(),
                boundary.to_owned(),
                stamp.clone(),
                owner.clone(),
            ));
        }
    }

    let changed: Vec<bool> = stream::iter(work)
        .buffer_unordered(MAX_CONCURRENT)
        .try_collect()
        .await?;
    Ok(changed.contains(&true))
}

/// Stamps one object. Returns whether it changed.
pub(super) async fn stamp_object(
    api: Api<DynamicObject>,
    mut object: ObjectMeta,
    boundary: String,
    stamp: Stamp,
    owner: ObjectFence,
) -> Result<bool, StampError> {
    let name = object.name.clone().unwrap_or_default();
    for _ in 0..MAX_ATTEMPTS {
        if let Some(current) = stamp::read(&object, &boundary)?
            && is_ahead(&current, &owner)
        {
            return Err(StampError::Ahead(current));
        }

        if stamp.is_applied(&object) {
            return Ok(false);
        }

        let params = PatchParams {
            field_manager: Some("fencedlock".into()),
            ..PatchParams::default()
        };
        match api
            .patch_metadata(&name, &params, &Patch::Merge(stamp.patch(&object)))
            .await
        {
            Ok(_) => return Ok(true),
            Err(error) if is_gone(&error, &name) => return Ok(false),
            // The object or its fence changed concurrently, so reread it.
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            Err(error) => {
                return Err(StampError::Failed(api_error(
                    format_args!("{name:?} could not be fenced"),
                    &error,
                )));
            }
        }

        match api.get_metadata(&name).await {
            Ok(latest) => object = latest.metadata,
            Err(error) if is_gone(&error, &name) => return Ok(false),
            Err(error) => {
                return Err(StampError::Failed(StoreError::unreachable(
                    error.to_string(),
                )));
            }
        }
    }

    Err(StampError::Failed(StoreError::refused(format!(
        "{name:?} could not be fenced because of repeated write conflicts: the operator will retry"
    ))))
}
