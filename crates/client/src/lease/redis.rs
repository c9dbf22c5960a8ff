//! Redis credentials for a lock's owner: the user of its epoch, and a per-process password that neither the
//! operator nor other workers see.

use std::fmt;

use fencedlock_core::{
    epoch::{Epoch, claim::redis_user},
    util::digest::{hex, sha256},
};

/// The URL schemes of Redis and Valkey.
const SCHEMES: [&str; 4] = ["redis", "rediss", "valkey", "valkeys"];

/// The Redis password of one process. Only its hash is published, as the suffix of the Lease's holder
/// identity.
#[derive(Clone)]
pub struct Password(String);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}

impl Password {
    /// Creates a password from random bytes. Generate new bytes at each process start.
    pub fn new(random: [u8; 32]) -> Self {
        Self(hex(&random))
    }

    /// The password in plain text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The holder identity for the Lease: `name` (the pod or host name), followed by the password's hash.
    pub fn identity(&self, name: &str) -> String {
        format!("{name}_{}", sha256(&self.0))
    }

    /// Replaces the credentials in `url` with those of the epoch's owner; `None` if it is not a Redis URL.
    ///
    /// Open a new client with the result for each acquisition, so that commands from an earlier term are
    /// refused.
    pub fn url(&self, url: &str, namespace: &str, lock: &str, epoch: Epoch) -> Option<String> {
        let (scheme, rest) = url.split_once("://")?;
        SCHEMES.contains(&scheme).then_some(())?;

        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, rest) = rest.split_at(end);
        let host = authority
            .rsplit_once('@')
            .map_or(authority, |(_, host)| host);

        Some(format!(
            "{scheme}://{}:{}@{host}{rest}",
            redis_user(namespace, lock, epoch),
            self.0
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_and_debug_output_omit_the_password() {
        let password = Password::new([7; 32]);
        assert_eq!(password.as_str(), "07".repeat(32));
        let identity = password.identity("pod");
        assert!(
            identity.starts_with("pod_")
                && identity.len() == 68
                && !identity.contains(password.as_str())
        );
        assert_eq!(format!("{password:?}"), "Password");
    }

    #[test]
    fn url_replaces_only_the_credentials() {
        let (password, epoch) = (Password::new([7; 32]), Epoch::new(41).unwrap());
        let login = format!("fl.prod.ledger.41:{}", "07".repeat(32));
        for (url, expected) in [
            (
                "redis://cache:6379/2?timeout=1s",
                Some("redis://{}@cache:6379/2?timeout=1s"),
            ),
            ("rediss://app:p%40ss@cache", Some("rediss://{}@cache")),
            ("redis://:p@w@[::1]:7000", Some("redis://{}@[::1]:7000")),
            ("postgres://db/app", None),
            ("cache:6379", None),
        ] {
            assert_eq!(
                password.url(url, "prod", "ledger", epoch),
                expected.map(|expected| expected.replace("{}", &login)),
                "{url}"
            );
        }
    }
}
