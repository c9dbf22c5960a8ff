//! Filters the locks on a page according to the URL's query string.

use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{LockClass, Verdict};
use serde::{
    Deserialize,
    de::value::{Error, StrDeserializer},
};

use super::{protection::Protection, view::LockView};

/// Criteria for the locks to show. The default matches all locks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    pub(super) namespace: String,
    pub(super) protection: Option<Protection>,
    pub(super) class: Option<LockClass>,
    pub(super) verdict: Option<Verdict>,
    /// Case-insensitive search text.
    pub(super) text: String,
    /// The zero-based page number.
    pub(super) page: usize,
}

fn parse_variant<'a, T: Deserialize<'a>>(name: &'a str) -> Option<T> {
    T::deserialize(StrDeserializer::<Error>::new(name)).ok()
}

impl Filter {
    /// Parses a URL query string, ignoring unknown parameters and invalid values.
    pub fn from_query(query: &str) -> Self {
        let mut filter = Self::default();
        for (name, value) in form_urlencoded::parse(query.trim_start_matches('?').as_bytes()) {
            let value = value.trim();
            match &*name {
                "namespace" => value.clone_into(&mut filter.namespace),
                "protection" => {
                    filter.protection = Protection::ALL.into_iter().find(|one| one.key() == value);
                }
                "class" => filter.class = parse_variant(value),
                "verdict" => filter.verdict = parse_variant(value),
                "q" => value.clone_into(&mut filter.text),
                "part" => filter.page = value.parse().unwrap_or_default(),
                _ => {}
            }
        }

        filter
    }

    /// Encodes the filter as a URL query string, which is empty for the default filter.
    pub fn to_query(&self) -> String {
        let class = self.class.map(|class| format!("{class:?}"));
        let verdict = self.verdict.map(|verdict| format!("{verdict:?}"));
        let page = (self.page > 0).then(|| self.page.to_string());

        let parameters = [
            ("namespace", Some(self.namespace.as_str())),
            ("protection", self.protection.map(Protection::key)),
            ("class", class.as_deref()),
            ("verdict", verdict.as_deref()),
            ("q", Some(self.text.as_str())),
            ("part", page.as_deref()),
        ];

        let non_empty = parameters
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.filter(|value| !value.is_empty())?)));
        form_urlencoded::Serializer::new(String::new())
            .extend_pairs(non_empty)
            .finish()
    }

    /// Whether any criterion other than the page number is set.
    pub(super) fn is_set(&self) -> bool {
        *self
            != Self {
                page: self.page,
                ..Self::default()
            }
    }

    /// Whether a lock matches the filter.
    pub(super) fn matches_lock(&self, view: &LockView<'_>) -> bool {
        let lock = view.lock;
        (self.namespace.is_empty() || *lock.id.namespace == *self.namespace)
            && self
                .protection
                .is_none_or(|protection| view.protection == protection)
            && self.class.is_none_or(|class| lock.class == Some(class))
            && self
                .verdict
                .is_none_or(|verdict| lock.judged.verdict == verdict)
            && self.matches_text(|| searchable_text(view))
    }

    /// Whether a separately listed finding matches the filter.
    pub(super) fn matches_finding(&self, id: &ObjectId, message: &str) -> bool {
        (self.namespace.is_empty() || *id.namespace == *self.namespace)
            && (self.protection, self.class, self.verdict) == (None, None, None)
            && self.matches_text(|| format!("{id}\n{message}"))
    }

    fn matches_text(&self, text: impl FnOnce() -> String) -> bool {
        self.text.is_empty() || text().to_lowercase().contains(&self.text.to_lowercase())
    }
}

/// All text of a lock that the search covers, one field on each line.
fn searchable_text(view: &LockView<'_>) -> String {
    let lock = view.lock;
    let owner = lock
        .ownership
        .iter()
        .filter_map(|ownership| ownership.owner.as_ref()?.holder.as_deref());
    let boundaries = lock.boundaries.iter().map(|boundary| &*boundary.name);
    // Use the displayed format, which the script searches in a self-contained file.
    let name = format!("{}/{}", lock.id.namespace, lock.id.name);
    let fields = [&*name, lock.judged.reason.as_str(), &*lock.judged.message];

    fields
        .into_iter()
        .chain(lock.purpose.as_deref())
        .chain(lock.team.as_deref())
        .chain(
            view.problems
                .iter()
                .flat_map(|problem| [&*problem.reason, &*problem.message]),
        )
        .chain(owner)
        .chain(boundaries)
        .collect::<Vec<_>>()
        .join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_round_trips_through_the_query_string() {
        let filter = Filter {
            namespace: "prod".into(),
            protection: Some(Protection::Partly),
            class: Some(LockClass::CorrectnessCritical),
            verdict: Some(Verdict::Violated),
            text: "a&b=c \"ü\" +%".into(),
            page: 3,
        };
        assert_eq!(Filter::from_query(&filter.to_query()), filter);
        assert_eq!(Filter::default().to_query(), "");
        let parsed = Filter::from_query(
            "?namespace=prod&class=CorrectnessCritical&verdict=Violated&q=ledger",
        );
        assert_eq!(
            parsed.to_query(),
            "namespace=prod&class=CorrectnessCritical&verdict=Violated&q=ledger"
        );
    }

    #[test]
    fn unknown_and_invalid_parameters_are_ignored() {
        for query in [
            "",
            "?",
            "&&=",
            "class=critical&verdict=&part=-1&q=+",
            "other=1",
            "%zz=%ff",
            "part=99999999999999999999999",
        ] {
            assert_eq!(Filter::from_query(query), Filter::default(), "{query}");
        }
    }
}
