//! The validated holder identity of a Lease.

use std::{borrow::Cow, fmt};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// An owner's identity from `spec.holderIdentity`, compared byte for byte.
///
/// It is non-empty, at most [`Holder::MAX_BYTES`] long, and free of control characters. It is never truncated
/// or normalised, since either could merge two owners into one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Holder(String);

/// The reason why an identity cannot be used in a claim.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Error)]
pub enum HolderError {
    /// The identity is empty, which means that there is no owner.
    #[error("the holder identity is empty")]
    Empty,
    /// Too long to be carried in a claim.
    #[error("the holder identity has {0} bytes, which exceeds the limit of {max}", max = Holder::MAX_BYTES)]
    TooLong(usize),
    /// The identity contains a control character, which would break a line of a claim or log.
    #[error("the holder identity has a control character (U+{code:04X}) at byte {at}")]
    ControlCharacter {
        /// The character's code point.
        code: u32,
        /// Its offset in bytes.
        at: usize,
    },
}

impl Holder {
    /// The longest identity, in bytes, that the operator grants an epoch to.
    pub const MAX_BYTES: usize = 512;

    /// Validates a holder identity.
    ///
    /// # Errors
    /// When it is empty, longer than [`Holder::MAX_BYTES`], or has control characters.
    pub fn new(text: impl Into<String>) -> Result<Self, HolderError> {
        let text = text.into();
        if text.is_empty() {
            return Err(HolderError::Empty);
        }
        if text.len() > Self::MAX_BYTES {
            return Err(HolderError::TooLong(text.len()));
        }

        match text.char_indices().find(|(_, c)| c.is_control()) {
            Some((at, c)) => Err(HolderError::ControlCharacter { code: c.into(), at }),
            None => Ok(Self(text)),
        }
    }

    /// The identity text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The pod name under `identity: Auto`: the whole identity, or the part before the first `_`, as in
    /// client-go's default `<host name>_<uuid>`. Pod names contain no `_`, so this is unambiguous. `None` if
    /// that part is not a DNS subdomain.
    pub fn pod_name(&self) -> Option<&str> {
        let name = self
            .0
            .split_once('_')
            .map_or(self.0.as_str(), |(pod, _)| pod);

        (name.len() <= 253 && name.split('.').all(is_pod_name_label)).then_some(name)
    }

    /// The UUID after the first `_` of a client-go identity. It is generated at each start, so it identifies
    /// the process. `None` if the suffix is not a canonical lower-case UUID.
    pub fn process(&self) -> Option<&str> {
        let (_, rest) = self.0.split_once('_')?;
        let parts: Vec<_> = rest.split('-').collect();

        let has_uuid_shape = parts.iter().map(|part| part.len()).eq([8, 4, 4, 4, 12]);
        (has_uuid_shape && parts.iter().all(|part| is_lower_hex(part))).then_some(rest)
    }

    /// Finds the owner among the pods of one ServiceAccount: the longest name that equals the identity, or
    /// precedes a `_` or `-` in it, as in cert-manager's `<pod>-external-cert-manager-controller`.
    pub fn resolve_pod<T>(
        &self,
        pods: impl IntoIterator<Item = T>,
        name: impl Fn(&T) -> &str,
    ) -> Option<T> {
        let is_match = |pod: &T| {
            self.0
                .strip_prefix(name(pod))
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(['_', '-']))
        };
        pods.into_iter()
            .filter(is_match)
            .max_by_key(|pod| name(pod).len())
    }

    /// The names that [`Self::resolve_pod`] would prefer to `pod`, the longest first.
    pub fn longer_pod_names(&self, pod: &str) -> impl Iterator<Item = &str> {
        let ends = self.0.rmatch_indices(['_', '-']).map(|(end, _)| end);
        std::iter::once(self.0.len())
            .chain(ends)
            .take_while(move |end| *end > pod.len())
            .map(|end| &self.0[..end])
            .filter(|name| name.len() <= 253 && name.split('.').all(is_pod_name_label))
    }
}

/// Whether `label` may stand between the dots of a pod's name.
fn is_pod_name_label(label: &str) -> bool {
    !label.is_empty()
        && !label.starts_with('-')
        && !label.ends_with('-')
        && label
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
}

/// Whether `text` has only lower-case hexadecimal digits.
fn is_lower_hex(text: &str) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte))
}

impl TryFrom<String> for Holder {
    type Error = HolderError;

    fn try_from(text: String) -> Result<Self, HolderError> {
        Self::new(text)
    }
}

impl From<Holder> for String {
    fn from(holder: Holder) -> Self {
        holder.0
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl JsonSchema for Holder {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Holder".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string", "minLength": 1, "maxLength": Self::MAX_BYTES})
    }
}

/// The password hash at the end of a holder identity.
pub fn password_hash(holder: &str) -> Option<&str> {
    let (_, hash) = holder.rsplit_once('_')?;
    let is_hash = hash.len() == 64 && is_lower_hex(hash);
    is_hash.then_some(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_suffix_after_a_hyphen_can_be_part_of_another_pods_name() {
        for (identity, expected) in [
            ("web", &[][..]),
            ("web_a-b", &[]),
            ("web-1_a-b", &["web-1"]),
            ("web-1-leader", &["web-1-leader", "web-1"]),
            ("web-1-A/b", &["web-1"]),
        ] {
            let holder = Holder::new(identity).unwrap();

            assert_eq!(Vec::from_iter(holder.longer_pod_names("web")), expected);
        }
    }

    /// The API server accepts any holder string. Valid identities must be kept byte for byte.
    #[test]
    fn invalid_identity_is_refused_and_never_truncated() {
        assert_eq!(Holder::new(""), Err(HolderError::Empty));
        assert_eq!(
            Holder::new("x".repeat(200_000)),
            Err(HolderError::TooLong(200_000))
        );
        assert_eq!(
            Holder::new("a\nb"),
            Err(HolderError::ControlCharacter { code: 0x0A, at: 1 })
        );
        assert_eq!(
            Holder::new("a\u{7f}"),
            Err(HolderError::ControlCharacter { code: 0x7F, at: 1 })
        );
        assert!(Holder::new("ü".repeat(256)).is_ok(), "512 bytes fit");
        assert_eq!(Holder::new("ü".repeat(257)), Err(HolderError::TooLong(514)));
        for text in [
            "a/b#c_ü💥",
            " leading",
            "trailing ",
            "with \"quotes\" and 'more'",
            "A",
            "a",
        ] {
            assert_eq!(Holder::new(text).unwrap().as_str(), text);
        }
    }

    #[test]
    fn process_is_identified_by_the_uuid_suffix() {
        let uuid = "5f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d";
        assert_eq!(
            Holder::new(format!("web-0_{uuid}")).unwrap().process(),
            Some(uuid)
        );
        let others = [
            "web-0",
            "web-0_x",
            "web-0_",
            uuid,
            "web-0_5F2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d",
        ]
        .map(str::to_owned);
        for text in others.into_iter().chain([
            format!("web-0_x_{uuid}"),
            format!("web-0_{uuid}0"),
            format!("web-0_{uuid}-0"),
        ]) {
            assert_eq!(Holder::new(text.clone()).unwrap().process(), None, "{text}");
        }
    }

    #[test]
    fn holder_resolves_to_the_longest_matching_pod_name() {
        for (holder, expected) in [
            ("web-1", Some("web-1")),
            ("web-1_x", Some("web-1")),
            ("web-1-external-cert-manager-controller", Some("web-1")),
            ("web-1-a-External", Some("web-1-a")),
            ("web-10-x", Some("web-10")),
            ("web-11", None),
            ("web-1.x", None),
            ("my-web-1", None),
        ] {
            let pod = Holder::new(holder)
                .unwrap()
                .resolve_pod(["web-1-a", "web-1", "web-10"], |name| name);
            assert_eq!(pod, expected, "{holder}");
        }
    }

    #[test]
    fn pod_name_ends_at_the_first_underscore() {
        let pod = |text: &str| Holder::new(text).unwrap().pod_name().map(str::to_owned);
        assert_eq!(pod("db-0").as_deref(), Some("db-0"));
        assert_eq!(pod("web-7f9c_0a1b-22").as_deref(), Some("web-7f9c"));
        assert_eq!(pod("web.example_x_y").as_deref(), Some("web.example"));
        assert_eq!(pod("A-1"), None);
        assert_eq!(pod("a/b#c_ü💥"), None);
        assert_eq!(pod("_x"), None);
    }
}
