//! Links each type of boundary to its description. The compiler reports a type that is missing here.

use super::{
    external, kubernetes, mysql, postgres, redis, section::Section, service_account,
    traits::BoundaryTraits,
};
use crate::api::write_boundary::{BoundaryType, WriteBoundarySpec};

impl BoundaryType {
    /// All boundary types.
    pub const ALL: [Self; 6] = [
        Self::Postgres,
        Self::Kubernetes,
        Self::Redis,
        Self::External,
        Self::ServiceAccount,
        Self::MySQL,
    ];

    /// Returns the capabilities and message fragments of this type.
    pub fn kind(self) -> BoundaryTraits {
        match self {
            Self::Postgres => postgres::TRAITS,
            Self::Kubernetes => kubernetes::TRAITS,
            Self::Redis => redis::TRAITS,
            Self::External => external::TRAITS,
            Self::ServiceAccount => service_account::TRAITS,
            Self::MySQL => mysql::TRAITS,
        }
    }

    /// The types that have a capability.
    pub fn all_with(capability: fn(&BoundaryTraits) -> bool) -> impl Iterator<Item = Self> {
        Self::ALL
            .into_iter()
            .filter(move |type_| capability(&type_.kind()))
    }
}

/// The section of a spec that belongs to `type_`, whatever `spec.type` is.
pub(super) fn section(spec: &WriteBoundarySpec, type_: BoundaryType) -> Option<&dyn Section> {
    match type_ {
        BoundaryType::Postgres => Some(spec.postgres.as_ref()?),
        BoundaryType::Kubernetes => Some(spec.kubernetes.as_ref()?),
        BoundaryType::Redis => Some(spec.redis.as_ref()?),
        BoundaryType::External => Some(spec.external.as_ref()?),
        BoundaryType::ServiceAccount => Some(spec.service_account.as_ref()?),
        BoundaryType::MySQL => Some(spec.mysql.as_ref()?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_lists_every_boundary_type() {
        let schema = serde_json::to_value(schemars::schema_for!(BoundaryType)).unwrap();
        let declared: Vec<_> = schema["oneOf"]
            .as_array()
            .unwrap()
            .iter()
            .map(|kind| kind["const"].as_str().unwrap().to_owned())
            .collect();
        assert_eq!(declared, BoundaryType::ALL.map(|kind| kind.to_string()));
    }
}
