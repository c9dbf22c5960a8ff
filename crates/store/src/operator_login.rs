//! The operator's login on a server: the name that `fencedlock init` gives it, and which one a backend has used.
//!
//! Start with [`name_for`] or [`LastLogin`]. No password may come in.

use std::time::Instant;

use fencedlock_core::util::digest::sha256;
use parking_lot::Mutex;

use crate::change_detector::fingerprint;

/// The login that earlier releases gave to all namespaces, and that the manual's examples use.
pub const COMMON_NAME: &str = "fencedlock";

/// With these parts, a name has at most the 32 characters of a MySQL user.
const NAMESPACE_LENGTH: usize = 8;
const HASH_LENGTH: usize = 12;

/// The default name of a namespace's login. The hash tells namespaces with the same beginning apart, and keeps the name
/// from being that of another role, such as a login's `…_tables`.
pub fn name_for(namespace: &str) -> String {
    let beginning: String = namespace.chars().take(NAMESPACE_LENGTH).collect();
    let hash = sha256(namespace);
    format!(
        "{COMMON_NAME}_{}_{}",
        beginning.replace('-', "_"),
        &hash[..HASH_LENGTH]
    )
}

/// Whether `fencedlock init` gives this name to a namespace's login by default.
pub fn is_default_name(name: &str) -> bool {
    let is_hash =
        |text: &str| text.len() == HASH_LENGTH && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let parts = name
        .strip_prefix(COMMON_NAME)
        .and_then(|rest| rest.strip_prefix('_')?.rsplit_once('_'));

    parts.is_some_and(|(beginning, hash)| beginning.len() <= NAMESPACE_LENGTH && is_hash(hash))
}

/// A login that a server has accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login {
    /// Equal for the same user on the same server. It may change when the server restarts.
    pub id: u64,
    pub used_at: Instant,
}

/// The login of a backend's latest connection.
#[derive(Debug, Default)]
pub struct LastLogin(Mutex<Option<Login>>);

impl LastLogin {
    /// Records a new connection. `server` is the server's identity.
    pub fn record(&self, server: &str, user: &str) {
        *self.0.lock() = Some(Login {
            id: fingerprint((server, user)),
            used_at: Instant::now(),
        });
    }

    /// Records that the server still answers on an open connection.
    pub fn confirm(&self) {
        if let Some(login) = &mut *self.0.lock() {
            login.used_at = Instant::now();
        }
    }

    pub fn get(&self) -> Option<Login> {
        *self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn similar_namespaces_get_different_names_that_fit_every_store() {
        let long = "a".repeat(62);
        let namespaces = [
            "a-b",
            "a_b",
            "a",
            "a-tables",
            "guard",
            "payments-eu",
            "payments-us",
            &format!("{long}1"),
            &format!("{long}2"),
        ];

        let names: BTreeSet<_> = namespaces.map(name_for).into();

        assert_eq!(names.len(), namespaces.len());
        for name in names {
            assert!(name.len() <= 32 && !name.contains('-'), "{name}");
            assert!(is_default_name(&name), "{name}");
            assert!(!is_default_name(&format!("{name}_tables")), "{name}");
        }
    }

    /// Servers have users of this name, so it must never change.
    #[test]
    fn a_name_depends_only_on_the_namespace() {
        assert_eq!(name_for("shop"), "fencedlock_shop_8d9001d32c6a");
    }

    #[test]
    fn other_users_are_not_taken_for_the_operator() {
        for name in [
            // Several teams may know its password, so it must not outlast their boundaries unnoticed.
            COMMON_NAME,
            "fencedlock_guard",
            "fencedlock_shop",
            "fencedlock_shop_applications",
            "fencedlockshop_0123456789ab",
            "shop_0123456789ab",
        ] {
            assert!(!is_default_name(name), "{name}");
        }
    }
}
