//! Parses the name of a lock or boundary in the forms that kubectl accepts and prints.

use fencedlock_core::{api::GROUP, util::text::is_dns_subdomain};

/// A lock or a boundary, written as `NAME` for a lock, or as `KIND/NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ObjectName {
    Lock(String),
    Boundary(String),
}

/// An argument that names no lock or boundary.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NameError {
    #[error("write NAME, fl/NAME or wb/NAME, and give the namespace with -n")]
    UnknownKind,
    #[error("a name consists of lower-case letters, digits, - and .")]
    InvalidName,
    #[error("name a lock, as NAME or fl/NAME, and give the namespace with -n")]
    NotALock,
}

impl ObjectName {
    /// Parses the kind, and accepts any name, even an incomplete one.
    pub(crate) fn split(text: &str) -> Result<Self, NameError> {
        let (kind, name) = text.split_once('/').unwrap_or(("fl", text));
        let kind = kind.to_ascii_lowercase();
        match kind.strip_suffix(&format!(".{GROUP}")).unwrap_or(&kind) {
            "fl" | "fencedlock" | "fencedlocks" => Ok(Self::Lock(name.to_owned())),
            "wb" | "writeboundary" | "writeboundaries" => Ok(Self::Boundary(name.to_owned())),
            _ => Err(NameError::UnknownKind),
        }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, NameError> {
        let object = Self::split(text)?;
        if is_dns_subdomain(object.name()) {
            Ok(object)
        } else {
            Err(NameError::InvalidName)
        }
    }

    pub(crate) fn name(&self) -> &str {
        let (Self::Lock(name) | Self::Boundary(name)) = self;
        name
    }
}

/// Parses an argument that must name a lock.
pub(crate) fn parse_lock(text: &str) -> Result<String, NameError> {
    match ObjectName::split(text) {
        Ok(ObjectName::Lock(name)) => Ok(name),
        _ => Err(NameError::NotALock),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_the_forms_of_kubectl() {
        for text in [
            "a.b",
            "fl/a.b",
            "FencedLock/a.b",
            "fencedlock.fencedlock.dev/a.b",
        ] {
            assert_eq!(ObjectName::parse(text), Ok(ObjectName::Lock("a.b".into())));
            assert_eq!(parse_lock(text).as_deref(), Ok("a.b"));
        }
        assert_eq!(
            ObjectName::parse("wb/db"),
            Ok(ObjectName::Boundary("db".into()))
        );
        assert!(parse_lock("wb/db").is_err());
        for text in ["", "fl/", "shop/a", "fl/a/status", "a?watch=1"] {
            assert!(ObjectName::parse(text).is_err(), "{text}");
        }
    }
}
