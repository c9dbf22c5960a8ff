//! The subcommands that connect to a cluster or a database.

use super::{
    check, copy_binary, drill,
    failure::{Failure, runtime},
    forget_standby, guard, init, ledger, operator, recover, reset_counts, revoke, run, status, ui,
    version,
};

#[derive(Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Write the manifests, patch and SQL that fence a workload into files, for review
    Init(Box<init::Args>),
    /// List the locks, or show one with its owner, boundaries and recent Events
    Status(status::Args),
    /// Show a live view of the cluster's locks in the browser
    Ui(ui::Args),
    /// Revoke the current owner of a lock, even while it renews its Lease
    Revoke(revoke::Args),
    /// Recover from a restore: fence all earlier owners and continue with higher epochs
    Recover(recover::Args),
    /// Declare that the missing replicas of a lock's Redis servers are gone for good
    ForgetStandby(forget_standby::Args),
    /// Discard the writes that a lock's guards have counted in mode Observe
    ResetCounts(reset_counts::Args),
    /// Stall a worker and check its data, or test that a lock's boundaries refuse a former owner
    Drill(Box<drill::Args>),
    /// Run a command while holding a lock
    Run(run::Args),
    /// Copy this binary into a directory, for example from an init container
    CopyBinary(copy_binary::Args),
    /// List and settle operations sent to receivers that cannot be fenced
    Ledger(ledger::Args),
    /// Print the setup of a PostgreSQL, MySQL or Redis guard, or remove a guard
    Guard(guard::Args),
    /// Test the installation, or with -f try manifests before they are applied
    Check(check::Args),
    /// Show the versions of this binary and of the operator
    Version(version::Args),
    /// Run the operator (used by the Helm chart)
    Operator(operator::Args),
}

impl Command {
    pub(super) fn run(self) -> Result<u8, Failure> {
        match self {
            Self::Init(args) => init::run(&args),
            Self::Status(args) => runtime()?.block_on(status::run(&args)),
            Self::Ui(args) => runtime()?.block_on(ui::run(&args)),
            Self::Revoke(args) => runtime()?.block_on(revoke::run(&args)),
            Self::Recover(args) => runtime()?.block_on(recover::run(&args)),
            Self::ForgetStandby(args) => runtime()?.block_on(forget_standby::run(&args)),
            Self::ResetCounts(args) => runtime()?.block_on(reset_counts::run(&args)),
            Self::Drill(args) => runtime()?.block_on(drill::run(&args)),
            Self::Run(args) => run::run(&args),
            Self::CopyBinary(args) => copy_binary::run(&args),
            Self::Ledger(args) => ledger::run(&args),
            Self::Guard(args) => guard::run(&args),
            Self::Check(args) => runtime()?.block_on(check::run(&args)),
            Self::Version(args) => runtime()?.block_on(version::run(&args)),
            Self::Operator(args) => operator::run(&args),
        }
    }
}
