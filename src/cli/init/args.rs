//! The options of `fencedlock init`.

use std::path::PathBuf;

use fencedlock_core::{
    api::{BoundaryType, LockClass},
    util::command_target::CommandTarget,
};
use fencedlock_init::{
    Choices, DatabaseType, NamespacedName, WorkloadRef, parse_class, source::SourceRef,
};
use k8s_openapi::jiff::Timestamp;

use crate::cli::{
    input_options::InputOptions,
    support::{claim_delivery::ClaimDeliveryArgs, cluster, database::DatabaseArgs},
};

const COMMAND: &str = "Workloads without a leader election";
const FILES: &str = "With --filename";
const DATABASE: &str = "The database boundary";

/// The values of `--database-type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "verbatim")]
pub(super) enum StoreType {
    Postgres,
    #[value(name = "MySQL", alias = "MariaDB")]
    MySql,
    #[value(alias = "Valkey")]
    Redis,
}

impl StoreType {
    pub(super) const fn boundary_type(self) -> BoundaryType {
        match self {
            Self::Postgres => BoundaryType::Postgres,
            Self::MySql => BoundaryType::MySQL,
            Self::Redis => BoundaryType::Redis,
        }
    }
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("values", |arg| arg.requires("filename")))]
#[command(after_help = "\
It changes nothing in the cluster or the database, and overwrites no file. On a terminal it asks for missing \
values. With a PostgreSQL or MySQL URL in FENCEDLOCK_DATABASE_URL, it proposes tables and roles from the \
catalogue. With a Redis URL, it exempts the server's administrators, and needs --keys.

Examples:
  fencedlock init cronjob/ledger-import -n books
  fencedlock init deployment/shop --source shop/billing.py:21
  helm template . | fencedlock init deployment/operator -f - --class EfficiencyOnly")]
pub(crate) struct Args {
    /// A CronJob, Job, Deployment, StatefulSet or DaemonSet, such as cronjob/report
    #[arg(value_name = "KIND/NAME")]
    pub(super) workload: WorkloadRef,
    /// Read manifests from this file or directory, or - for standard input, instead of the cluster. Charts and
    /// kustomizations are rendered as in the audit. Can be repeated
    #[arg(long, short, value_name = "PATH")]
    pub(super) filename: Vec<String>,
    /// The namespace of the workload (default: the context's; with --filename, the manifest's or default)
    #[arg(long, short, value_name = "NAME")]
    pub(super) namespace: Option<String>,
    /// The kubeconfig context to use, also in the generated commands
    #[arg(long, value_name = "NAME")]
    pub(super) context: Option<String>,
    /// The directory to write to (default: fencedlock-NAME)
    #[arg(long, short, value_name = "DIRECTORY")]
    pub(super) output_dir: Option<PathBuf>,
    /// CorrectnessCritical if two instances at once would corrupt data, EfficiencyOnly if they would only
    /// waste work (default: the declared class)
    #[arg(long, value_parser = parse_class)]
    class: Option<LockClass>,
    /// One sentence for the on-call engineer: what two instances would corrupt
    #[arg(long, value_name = "TEXT")]
    purpose: Option<String>,
    /// The FencedLock to extend, to join as a further job, or to create (default: the one that declares this
    /// lock, or else a new one with the name of the Lease or of the workload)
    #[arg(long, value_name = "NAME")]
    lock: Option<String>,
    /// Fence the lock that the workload's code takes at this place, whether or not fencedlock audit finds it
    #[arg(long, value_name = "FILE:LINE")]
    #[arg(conflicts_with_all = ["lease", "no_boundary", "wrap", "container", "entrypoint", "image", "claim_in_urls", "no_pgoptions"])]
    pub(super) source: Option<SourceRef>,
    /// The Lease on which the workload elects a leader (default: detected)
    #[arg(long, value_name = "[NAMESPACE/]NAME", conflicts_with = "wrap")]
    lease: Option<NamespacedName>,
    /// Generate no WriteBoundary, for example because the workload writes to another kind of store
    #[arg(long, conflicts_with_all = ["database_type", "keys", "table", "writer_role", "shared_with", "accepted_by", "secret"])]
    no_boundary: bool,
    /// The operator's ServiceAccount
    #[arg(
        long,
        default_value = "fencedlock/fencedlock",
        value_name = "NAMESPACE/NAME"
    )]
    operator: NamespacedName,

    /// Use fencedlock run even if the workload has several pods or appears to elect a leader
    #[arg(long, help_heading = COMMAND)]
    wrap: bool,
    /// The container to run under the lock (default: the only one)
    #[arg(long, value_name = "NAME", help_heading = COMMAND)]
    container: Option<String>,
    /// For a container without a command: its image's ENTRYPOINT, followed by its CMD unless the container has
    /// args. Words, or a JSON array
    #[arg(long, value_name = "COMMAND", help_heading = COMMAND)]
    entrypoint: Option<String>,
    /// The fencedlock image for the init container (default: the operator's, or the release's)
    #[arg(long, help_heading = COMMAND)]
    image: Option<String>,
    #[command(flatten, next_help_heading = COMMAND)]
    claim: ClaimDeliveryArgs,

    /// The type of the boundary; MySQL includes MariaDB (default: that of FENCEDLOCK_DATABASE_URL, or with --source
    /// of the project's driver, or Postgres)
    #[arg(long, value_name = "TYPE", ignore_case = true, help_heading = DATABASE)]
    pub(super) database_type: Option<StoreType>,
    /// With --source, guard the tables with triggers, instead of letting the library check each transaction.
    /// --table and --shared-with imply this
    #[arg(long, requires = "source", help_heading = DATABASE)]
    triggers: bool,
    /// The tables to guard, separated by commas; SCHEMA.* is a whole schema (default: all that the writer role
    /// may write)
    #[arg(long, value_name = "SCHEMA.NAME", value_delimiter = ',', help_heading = DATABASE)]
    table: Vec<String>,
    /// For data in Redis, the key patterns to guard, separated by commas, such as ledger:*
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', help_heading = DATABASE)]
    #[arg(conflicts_with_all = ["table", "writer_role", "shared_with", "accepted_by"])]
    pub(super) keys: Vec<String>,
    /// The role or user that the workload logs in as (default: the only one that may write)
    #[arg(long, value_name = "ROLE", help_heading = DATABASE)]
    writer_role: Option<String>,
    /// The roles that keep writing without a claim, separated by commas (default: all other logins that may
    /// write the tables; with --source, also the writer role)
    #[arg(long, value_name = "ROLE", value_delimiter = ',', help_heading = DATABASE)]
    shared_with: Vec<String>,
    /// The team that accepts, for a year, that the writer role can also write without a claim
    #[arg(long, value_name = "TEAM", help_heading = DATABASE)]
    accepted_by: Option<String>,
    /// The operator's PostgreSQL role, or MySQL or Redis user (default: one for the namespace, or the one that it
    /// already has for the server)
    #[arg(long, value_name = "ROLE", help_heading = DATABASE)]
    operator_role: Option<String>,
    /// The Secret whose key url holds the operator's connection URL (default: LOCK-fencedlock)
    #[arg(long, value_name = "NAME", help_heading = DATABASE)]
    secret: Option<String>,
    #[command(flatten)]
    pub(super) database: DatabaseArgs,

    /// The chart or overlay to take the workload from if several have it, by its name in the audit's report
    #[arg(long, value_name = "NAME", requires = "filename", help_heading = FILES)]
    pub(super) environment: Option<String>,
    #[command(flatten, next_help_heading = FILES)]
    pub(super) input: InputOptions,
}

impl Args {
    pub(super) fn choices(&self, database_type: DatabaseType) -> Choices {
        Choices {
            class: self.class,
            purpose: self.purpose.clone(),
            lock: self.lock.clone(),
            lease: self.lease.clone(),
            wrap: self.wrap,
            container: self.container.clone(),
            entrypoint: self.entrypoint.clone(),
            image: self.image.clone(),
            run_flag: self.claim.flag(),
            no_boundary: self.no_boundary,
            database_type,
            triggers: self.triggers || !self.table.is_empty() || !self.shared_with.is_empty(),
            tables: self.table.clone(),
            redis_keys: None,
            writer_role: self.writer_role.clone(),
            shared_with: self.shared_with.clone(),
            accepted_by: self.accepted_by.clone(),
            now: Timestamp::now(),
            secret: self.secret.clone(),
            operator_role: self.operator_role.clone(),
            operator: self.operator.clone(),
            target: CommandTarget {
                kubeconfig: cluster::selected_kubeconfig(),
                context: self.context.clone(),
                namespace: None,
            },
        }
    }
}
