//! Parses the values of `--expire` and `--reset`, and finds the store that a built-in form acts on. Pure.

use std::str::FromStr;

use fencedlock_core::util::text::{is_dns_label, is_dns_subdomain};

use crate::relay::Route;

pub(super) const REDIS_SCHEMES: [&str; 4] = ["redis", "rediss", "valkey", "valkeys"];
pub(super) const POSTGRES_SCHEMES: [&str; 2] = ["postgres", "postgresql"];

/// One way to free the lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expiry {
    Shell(String),
    /// Deletes the worker's keys that have a time to live. It may name the variable of `--via`.
    Redis(Option<String>),
    /// Ends the suspended copy's SQL sessions that have asked for an advisory lock.
    Sessions,
    /// Revokes the worker's leases. It may name the variable of `--via`.
    Etcd(Option<String>),
    /// Removes the holder of a Kubernetes Lease.
    Lease {
        namespace: String,
        name: String,
    },
}

/// One way to restore the data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reset {
    Shell(String),
    /// Restores each PostgreSQL and Redis database of `--via` to its state at the drill's start.
    Snapshot,
}

/// A built-in form that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FormError {
    #[error(
        "the built-in forms of --expire are @redis, @sessions, @etcd and @lease:NAMESPACE/NAME"
    )]
    UnknownExpiry,
    #[error("the only built-in form of --reset is @snapshot")]
    UnknownReset,
    #[error(
        "--expire {0} needs its store in --via. If that has several, name the variable, as in {0}:LOCK_URL"
    )]
    NoStore(&'static str),
    #[error("--expire @lease needs --via KUBECONFIG")]
    NoKubeconfig,
    #[error("--reset @snapshot needs a variable in --via that holds a URL of PostgreSQL or Redis")]
    NoDatabase,
}

impl FromStr for Expiry {
    type Err = FormError;

    fn from_str(text: &str) -> Result<Self, FormError> {
        let Some(form) = text.strip_prefix('@') else {
            return Ok(Self::Shell(text.to_owned()));
        };
        let (name, argument) = form
            .split_once(':')
            .map_or((form, None), |(name, argument)| (name, Some(argument)));

        match (name, argument.and_then(|argument| argument.split_once('/'))) {
            ("redis", None) => Ok(Self::Redis(argument.map(str::to_owned))),
            ("etcd", None) => Ok(Self::Etcd(argument.map(str::to_owned))),
            ("sessions", _) if argument.is_none() => Ok(Self::Sessions),
            ("lease", Some((namespace, name)))
                if is_dns_label(namespace) && is_dns_subdomain(name) =>
            {
                Ok(Self::Lease {
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                })
            }
            _ => Err(FormError::UnknownExpiry),
        }
    }
}

impl FromStr for Reset {
    type Err = FormError;

    fn from_str(text: &str) -> Result<Self, FormError> {
        match text.strip_prefix('@') {
            None => Ok(Self::Shell(text.to_owned())),
            Some("snapshot") => Ok(Self::Snapshot),
            Some(_) => Err(FormError::UnknownReset),
        }
    }
}

impl Expiry {
    /// The route of the store that it acts on, if it has one.
    pub fn store<'a>(&self, routes: &'a [Route]) -> Result<Option<&'a Route>, FormError> {
        let route = match self {
            Self::Shell(_) | Self::Sessions => return Ok(None),
            Self::Redis(variable) => only_route(routes, variable.as_deref(), &REDIS_SCHEMES)
                .ok_or(FormError::NoStore("@redis")),
            Self::Etcd(variable) => only_route(routes, variable.as_deref(), &["etcd", "http"])
                .ok_or(FormError::NoStore("@etcd")),
            Self::Lease { .. } => routes
                .iter()
                .find(|route| route.is_kubeconfig())
                .ok_or(FormError::NoKubeconfig),
        };
        route.map(Some)
    }
}

impl Reset {
    /// Checks that `--via` has a store for it.
    pub fn check(&self, routes: &[Route]) -> Result<(), FormError> {
        let is_database =
            |route: &Route| route.has_scheme(&REDIS_SCHEMES) || route.has_scheme(&POSTGRES_SCHEMES);
        if *self == Self::Snapshot && !routes.iter().any(is_database) {
            return Err(FormError::NoDatabase);
        }
        Ok(())
    }
}

/// The route with this variable. Without one, it is the only route that has one of the schemes, or else none at all.
fn only_route<'a>(
    routes: &'a [Route],
    variable: Option<&str>,
    schemes: &[&str],
) -> Option<&'a Route> {
    if let Some(variable) = variable {
        return routes.iter().find(|route| route.variable() == variable);
    }

    let mut fitting: Vec<_> = routes
        .iter()
        .filter(|route| route.has_scheme(schemes))
        .collect();
    if fitting.is_empty() {
        fitting.extend(routes.iter().filter(|route| route.is_bare_address()));
    }
    fitting.pop().filter(|_| fitting.is_empty())
}
