//! Selects the [`ManualGuard`] for a boundary or a connection URL.

use fencedlock_core::api::{BoundaryType, WriteBoundarySpec, kinds::is_built_in};
use fencedlock_store::{ConnectionSource, manual_guard::ManualGuard};

use super::stores::STORES;

/// `None` if the type has no guard, or the chart installs it.
fn for_type(type_: BoundaryType) -> Option<&'static dyn ManualGuard> {
    STORES.get(type_)?.manual_guard()
}

/// The guard of a boundary, if it has a set-up script.
pub fn for_spec(spec: &WriteBoundarySpec) -> Option<&'static dyn ManualGuard> {
    for_type(spec.type_).filter(|_| is_built_in(spec) && !spec.is_conditional())
}

/// The type of store of a directly given URL.
pub fn type_of(connection: &ConnectionSource) -> Option<BoundaryType> {
    let ConnectionSource::Given { url, .. } = connection else {
        return None;
    };
    BoundaryType::ALL
        .into_iter()
        .find(|type_| for_type(*type_).is_some_and(|guard| guard.accepts_url(url)))
}

/// The guard for the store of a directly given URL.
pub fn for_connection(connection: &ConnectionSource) -> Option<&'static dyn ManualGuard> {
    type_of(connection).and_then(for_type)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_selects_at_most_one_type() {
        for (url, expected) in [
            ("postgresql://db/app", Some(BoundaryType::Postgres)),
            (" postgres://db/app", Some(BoundaryType::Postgres)),
            ("host=db password=redis://x", Some(BoundaryType::Postgres)),
            ("rediss://cache?protocol=2", Some(BoundaryType::Redis)),
            ("mysql://db/app", Some(BoundaryType::MySQL)),
            ("mongodb://db/app", None),
        ] {
            let accepts =
                |type_: &BoundaryType| for_type(*type_).is_some_and(|guard| guard.accepts_url(url));
            let types: Vec<_> = BoundaryType::ALL.into_iter().filter(accepts).collect();
            assert_eq!(types, expected.as_slice(), "{url}");
        }
    }
}
