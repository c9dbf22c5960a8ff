//! Runs the built-in forms of `--expire`.
//!
//! A key or a lease is the worker's if it has appeared during a run, and the worker has named it. Deleting another new one needs consent.
//! What was there before the run is never deleted: it may be the job itself.

use std::{collections::BTreeSet, fmt, time::Duration};

use super::{etcd::Etcd, forms::Expiry, lease, redis::Redis};
use crate::{
    inconclusive::{Inconclusive, Reason},
    relay::{Relay, Route, Sent},
};

/// The statements with which a SQL session asks for a lock of its own, in lower case.
const SESSION_LOCKS: [&str; 3] = ["advisory_", "get_lock", "sp_getapplock"];

/// How long a server may take to end a session.
const SESSION_END_LIMIT: Duration = Duration::from_secs(2);

/// A store whose locks are entries with a time to live.
enum Store {
    Redis(Redis),
    Etcd(Etcd),
}

impl Store {
    const fn form(&self) -> &'static str {
        match self {
            Self::Redis(_) => "--expire @redis",
            Self::Etcd(_) => "--expire @etcd",
        }
    }

    /// The entries that can expire, or all.
    async fn entries(&self, only_expiring: bool) -> Result<BTreeSet<Vec<u8>>, Inconclusive> {
        let form = self.form();
        match self {
            Self::Redis(redis) => redis
                .keys(only_expiring)
                .await
                .map_err(|error| failure(form, error)),
            Self::Etcd(etcd) => etcd.leases().await.map_err(|error| failure(form, error)),
        }
    }

    async fn delete(&self, entry: &[u8]) -> Result<(), Inconclusive> {
        let form = self.form();
        match self {
            Self::Redis(redis) => redis
                .delete(entry)
                .await
                .map_err(|error| failure(form, error)),
            Self::Etcd(etcd) => etcd
                .revoke(entry)
                .await
                .map_err(|error| failure(form, error)),
        }
    }

    fn is_named(&self, entry: &[u8], sent: &[Sent]) -> bool {
        let forms = match self {
            Self::Redis(_) => vec![[b"\r\n", entry, b"\r\n"].concat()],
            Self::Etcd(_) => Etcd::encodings(entry),
        };
        sent.iter()
            .any(|sent| forms.iter().any(|form| sent.contains(form)))
    }
}

/// The built-in forms of one drill.
pub(crate) struct Expiries<'a> {
    forms: &'a [Expiry],
    confirm: &'a dyn Fn(&str) -> bool,
    /// Each store, with the entries that no copy has created.
    stores: Vec<(Store, BTreeSet<Vec<u8>>)>,
    /// What the copies that have ended since the last expiry have sent.
    sent: Vec<Sent>,
    /// Whether entries may be deleted that are not known to be the worker's. `None` until that is asked.
    has_consent: Option<bool>,
}

impl<'a> Expiries<'a> {
    pub(crate) const fn new(forms: &'a [Expiry], confirm: &'a dyn Fn(&str) -> bool) -> Self {
        Self {
            forms,
            confirm,
            stores: Vec::new(),
            sent: Vec::new(),
            has_consent: None,
        }
    }

    /// Whether a form needs the bytes that the worker sends.
    pub(crate) fn reads_traffic(&self) -> bool {
        self.forms
            .iter()
            .any(|form| matches!(form, Expiry::Redis(_) | Expiry::Etcd(_) | Expiry::Sessions))
    }

    /// Whether something was left that may have been the lock.
    pub(crate) fn lacks_consent(&self) -> bool {
        self.has_consent == Some(false)
    }

    /// Connects to the stores, and notes what they hold before the worker has run.
    pub(crate) async fn connect(&mut self, routes: &[Route]) -> Result<(), Inconclusive> {
        for form in self.forms {
            let store = match (
                form,
                form.store(routes)
                    .map_err(|error| failure("--expire", error))?,
            ) {
                (Expiry::Redis(_), Some(route)) => Store::Redis(
                    Redis::new(route).map_err(|error| failure("--expire @redis", error))?,
                ),
                (Expiry::Etcd(_), Some(route)) => Store::Etcd(
                    Etcd::connect(route).map_err(|error| failure("--expire @etcd", error))?,
                ),
                _ => continue,
            };

            self.stores.push((store, BTreeSet::new()));
        }
        self.keep_present_entries().await
    }

    /// Protects what the stores hold now, such as the input that a command has just written.
    pub(crate) async fn keep_present_entries(&mut self) -> Result<(), Inconclusive> {
        for (store, kept) in &mut self.stores {
            *kept = store.entries(false).await?;
        }
        Ok(())
    }

    pub(crate) fn remember(&mut self, sent: impl IntoIterator<Item = Sent>) {
        self.sent.extend(sent);
    }

    /// Frees the locks of the copies that have ended, and of the one that is suspended behind `relay`.
    pub(crate) async fn run(&mut self, relay: Option<&Relay>) -> Result<(), Inconclusive> {
        let mut sent = std::mem::take(&mut self.sent);
        sent.extend(relay.into_iter().flat_map(|relay| relay.traffic().sent()));

        for form in self.forms {
            match (form, relay) {
                (Expiry::Lease { namespace, name }, _) => lease::release(namespace, name)
                    .await
                    .map_err(|error| failure("--expire @lease", error))?,
                (Expiry::Sessions, Some(relay)) => {
                    relay
                        .end_connections(has_session_lock, SESSION_END_LIMIT)
                        .await;
                }
                _ => {}
            }
        }

        for (store, kept) in &self.stores {
            for entry in store.entries(true).await?.difference(kept) {
                let ask = || {
                    (self.confirm)(&format!(
                        "{} would delete {:?} and others like it, which the worker may not have created",
                        store.form(),
                        String::from_utf8_lossy(entry)
                    ))
                };
                if store.is_named(entry, &sent) || *self.has_consent.get_or_insert_with(ask) {
                    store.delete(entry).await?;
                }
            }
        }
        Ok(())
    }
}

fn has_session_lock(sent: &Sent) -> bool {
    SESSION_LOCKS
        .iter()
        .any(|words| sent.contains_ignoring_case(words))
}

pub(super) fn failure(form: &str, error: impl fmt::Display) -> Inconclusive {
    Inconclusive::new(Reason::CommandFailed, format!("{form} failed"))
        .with_output(error.to_string())
}
