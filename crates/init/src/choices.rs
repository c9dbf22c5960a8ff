//! The user's decisions, from flags or from answers to questions.

use std::{fmt, str::FromStr};

use fencedlock_core::util::command_target::CommandTarget;
use fencedlock_core::{
    api::{BoundaryType, LockClass},
    util::text::{is_dns_label, is_dns_subdomain},
};
use fencedlock_store::operator_login;
use k8s_openapi::jiff::Timestamp;

use super::{
    dialect::{self, Dialect},
    error::Flag,
};

/// Each kind of workload, with its API version and kubectl's short name.
pub(super) const KINDS: [(&str, &str, &str); 5] = [
    ("CronJob", "batch/v1", "cj"),
    ("Job", "batch/v1", "job"),
    ("Deployment", "apps/v1", "deploy"),
    ("StatefulSet", "apps/v1", "sts"),
    ("DaemonSet", "apps/v1", "ds"),
];

/// An invalid value of a flag, or an invalid answer to its question.
#[derive(Debug, thiserror::Error)]
pub enum ChoiceError {
    #[error("an answer is required")]
    Empty,
    #[error("use KIND/NAME, such as cronjob/report")]
    NoKind,
    #[error("the kind must be one of {}", KINDS.map(|kind| kind.0).join(", "))]
    UnknownKind,
    #[error("{0:?} is not a valid name")]
    InvalidName(String),
    #[error("use NAME or NAMESPACE/NAME, with only a-z, 0-9, '-' and '.'")]
    InvalidNamespacedName,
    #[error("use CorrectnessCritical or EfficiencyOnly")]
    UnknownClass,
}

/// A workload as kubectl names it: `cronjob/report`.
#[derive(Clone, Debug)]
pub struct WorkloadRef {
    pub kind: &'static str,
    pub(super) api_version: &'static str,
    pub name: String,
}

impl FromStr for WorkloadRef {
    type Err = ChoiceError;

    fn from_str(text: &str) -> Result<Self, ChoiceError> {
        let (kind, name) = text.split_once('/').ok_or(ChoiceError::NoKind)?;
        let given = kind
            .split('.')
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase();

        let is_given = |(kind, _, short): &(&str, &str, &str)| {
            given == *short || given.trim_end_matches('s').eq_ignore_ascii_case(kind)
        };
        let (kind, api_version, _) = KINDS
            .into_iter()
            .find(is_given)
            .ok_or(ChoiceError::UnknownKind)?;

        if !is_dns_subdomain(name) {
            return Err(ChoiceError::InvalidName(name.to_owned()));
        }
        Ok(Self {
            kind,
            api_version,
            name: name.to_owned(),
        })
    }
}

impl fmt::Display for WorkloadRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.name)
    }
}

/// `NAME` or `NAMESPACE/NAME`.
#[derive(Clone, Debug)]
pub struct NamespacedName {
    pub namespace: Option<String>,
    pub name: String,
}

impl NamespacedName {
    /// The namespace, if this is the operator's ServiceAccount.
    pub(super) fn operator_namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("fencedlock")
    }
}

impl FromStr for NamespacedName {
    type Err = ChoiceError;

    fn from_str(text: &str) -> Result<Self, ChoiceError> {
        let (namespace, name) = text
            .split_once('/')
            .map_or((None, text), |(first, name)| (Some(first), name));
        if !is_dns_subdomain(name) || !namespace.is_none_or(is_dns_label) {
            return Err(ChoiceError::InvalidNamespacedName);
        }
        Ok(Self {
            namespace: namespace.map(str::to_owned),
            name: name.to_owned(),
        })
    }
}

pub fn parse_class(text: &str) -> Result<LockClass, ChoiceError> {
    [LockClass::CorrectnessCritical, LockClass::EfficiencyOnly]
        .into_iter()
        .find(|class| format!("{class:?}").eq_ignore_ascii_case(text))
        .ok_or(ChoiceError::UnknownClass)
}

/// The SQL databases for which a boundary can be generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseType {
    Postgres,
    MySql,
}

impl DatabaseType {
    /// Returns `None` if no boundary of this type can be generated.
    pub const fn of(type_: BoundaryType) -> Option<Self> {
        match type_ {
            BoundaryType::Postgres => Some(Self::Postgres),
            BoundaryType::MySQL => Some(Self::MySql),
            BoundaryType::Kubernetes
            | BoundaryType::Redis
            | BoundaryType::External
            | BoundaryType::ServiceAccount => None,
        }
    }

    pub(super) const fn dialect(self) -> &'static Dialect {
        match self {
            Self::Postgres => &dialect::POSTGRES,
            Self::MySql => &dialect::MYSQL,
        }
    }

    pub const fn boundary_type(self) -> BoundaryType {
        match self {
            Self::Postgres => BoundaryType::Postgres,
            Self::MySql => BoundaryType::MySQL,
        }
    }
}

/// The fields mirror the flags of `fencedlock init`.
#[derive(Clone, Debug)]
pub struct Choices {
    pub class: Option<LockClass>,
    pub purpose: Option<String>,
    pub lock: Option<String>,
    pub lease: Option<NamespacedName>,
    pub wrap: bool,
    pub container: Option<String>,
    pub entrypoint: Option<String>,
    pub image: Option<String>,
    /// A further flag for `fencedlock run`.
    pub run_flag: Option<&'static str>,
    pub no_boundary: bool,
    pub database_type: DatabaseType,
    /// Whether a lock in the code gets triggers instead of checked transactions.
    pub triggers: bool,
    pub tables: Vec<String>,
    /// The key patterns to guard. `Some` if the data is in Redis, in which case `database_type` has no meaning.
    pub redis_keys: Option<Vec<String>>,
    pub writer_role: Option<String>,
    pub shared_with: Vec<String>,
    pub accepted_by: Option<String>,
    /// The time from which a risk acceptance runs.
    pub now: Timestamp,
    pub secret: Option<String>,
    /// The operator's login in the store. `None` gives the namespace one of its own.
    pub operator_role: Option<String>,
    /// The operator's ServiceAccount.
    pub operator: NamespacedName,
    /// The cluster on which the generated commands act.
    pub target: CommandTarget,
}

impl Choices {
    /// Records the answer to a question, as if it were the flag's value.
    pub fn answer(&mut self, flag: Flag, text: &str) -> Result<(), ChoiceError> {
        if text.is_empty() {
            return Err(ChoiceError::Empty);
        }

        let value = Some(text.to_owned());
        match flag {
            Flag::Class => self.class = Some(parse_class(text)?),
            Flag::Purpose => self.purpose = value,
            Flag::Lock => self.lock = value,
            Flag::Lease => self.lease = Some(text.parse()?),
            Flag::Container => self.container = value,
            Flag::Entrypoint => self.entrypoint = value,
            Flag::Image => self.image = value,
            Flag::WriterRole => self.writer_role = value,
            Flag::AcceptedBy => self.accepted_by = value,
            Flag::Keys => {
                self.redis_keys = Some(text.split(',').map(|key| key.trim().to_owned()).collect());
            }
            Flag::Table => {
                self.tables = text
                    .split(',')
                    .map(|table| table.trim().to_owned())
                    .collect();
            }
        }
        Ok(())
    }

    /// The operator's login for the boundaries of a namespace.
    pub(super) fn operator_login(&self, namespace: &str) -> String {
        let by_default = || operator_login::name_for(namespace);
        self.operator_role.clone().unwrap_or_else(by_default)
    }

    /// Whether a login is the operator's, for this namespace or another one.
    pub(super) fn is_operator(&self, login: &str) -> bool {
        self.operator_role.as_deref() == Some(login)
            || login == operator_login::COMMON_NAME
            || operator_login::is_default_name(login)
    }

    /// `kubectl` for the chosen cluster, for a shell.
    pub(super) fn kubectl(&self) -> String {
        self.target.kubectl()
    }
}
