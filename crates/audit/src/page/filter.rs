//! Filters the locks on a page according to the URL's query string.

use fencedlock_core::api::{LockClass, Verdict};
use maud::Markup;
use serde::{
    Deserialize,
    de::value::{Error, StrDeserializer},
};

use super::{html::plain_text, protection::Protection};

/// Criteria for the locks to show. The default matches all locks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    pub(super) namespace: String,
    pub(super) protection: Option<Protection>,
    pub(super) class: Option<LockClass>,
    pub(super) verdict: Option<Verdict>,
    /// The words to search for, in any order and case.
    pub(super) text: String,
    /// The zero-based page number.
    pub(super) page: usize,
}

/// The values of a row that the filter's fields select. A finding has only a namespace.
#[derive(Clone, Copy, Default)]
pub(super) struct Facets<'a> {
    pub(super) namespace: &'a str,
    pub(super) protection: Option<Protection>,
    pub(super) class: Option<LockClass>,
    pub(super) verdict: Option<Verdict>,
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
                // A manifest cannot name this class.
                "class" if value == "Unclassified" => filter.class = Some(LockClass::Unclassified),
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

    /// Whether a row matches. The search reads the row's markup, as the script does in a self-contained file.
    pub(super) fn matches(&self, row: Facets<'_>, searched: impl FnOnce() -> Markup) -> bool {
        let has_all_words = || {
            let text = plain_text(&searched()).to_lowercase();
            self.text
                .to_lowercase()
                .split_whitespace()
                .all(|word| text.contains(word))
        };

        (self.namespace.is_empty() || row.namespace == self.namespace)
            && (self.protection.is_none() || row.protection == self.protection)
            && (self.class.is_none() || row.class == self.class)
            && (self.verdict.is_none() || row.verdict == self.verdict)
            && (self.text.is_empty() || has_all_words())
    }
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
