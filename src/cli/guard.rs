//! `fencedlock guard`: manages a boundary's guard manually.
//!
//! `print` emits the SQL installation script, for databases where the operator's role lacks the
//! privileges to run it, or the commands that create the operator's Redis user. `remove` removes a guard
//! permanently.

use std::io::{self, Write};

use super::{
    failure::Failure,
    support::{boundary_selector::BoundarySelector, database::DatabaseArgs},
};
use crate::{
    api::WriteBoundarySpec,
    backends::manual_guards,
    boundary::manual_guard::{RemovalRequest, SetupRequest},
};

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print the SQL that installs the guard of a WriteBoundary; apply it as the tables' owner, or for MySQL as an
    /// administrator. For Redis, print the commands that create the operator's user
    Print(Print),
    /// Remove a guard, so that writes are no longer fenced. Requires a PostgreSQL, MySQL or Redis URL in
    /// FENCEDLOCK_DATABASE_URL
    Remove(Remove),
}

#[derive(Debug, clap::Args)]
struct Print {
    /// The operator's PostgreSQL role, MySQL account (USER or USER@HOST) or Redis user
    #[arg(long, value_name = "ROLE")]
    operator_role: String,
    /// The lock is outside Kubernetes (coordinator.external, token: Ordered), and its owners take the fence
    /// themselves
    #[arg(long)]
    external_lock: bool,
    /// The lock is outside Kubernetes and has `epochs: Database`, so the guard keeps a fence per key
    #[arg(long)]
    database_epochs: bool,
    /// Instead of the guard, print the SQL that creates this role or user for the workers, so that they no
    /// longer share a role with other writers or own the tables
    #[arg(long, value_name = "ROLE")]
    worker_role: Option<String>,
    #[command(flatten)]
    selection: BoundarySelector,
}

#[derive(Debug, clap::Args)]
struct Remove {
    /// The name of the WriteBoundary
    boundary: String,
    /// The namespace of the WriteBoundary
    #[arg(long, short, default_value = "default", value_name = "NAME")]
    namespace: String,
    /// The lock whose users are removed from Redis
    #[arg(long, value_name = "NAME")]
    lock: Option<String>,
    /// Remove the guard, instead of only describing the effect
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    database: DatabaseArgs,
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    match &args.command {
        Command::Print(print) => self::print(print),
        Command::Remove(remove) => super::failure::runtime()?.block_on(self::remove(remove)),
    }
}

fn print(args: &Print) -> Result<u8, Failure> {
    let has_setup_script = |spec: &WriteBoundarySpec| manual_guards::for_spec(spec).is_some();
    let (namespace, boundary, spec) = &args
        .selection
        .load(has_setup_script, "of type Postgres, MySQL or Redis whose guard fencedlock installs")?;
    let guard = manual_guards::for_spec(spec)
        .ok_or_else(|| Failure::Other(format!("type {} has no set-up script", spec.type_)))?;
    let request = SetupRequest {
        namespace,
        boundary,
        spec,
        operator: &args.operator_role,
        is_external_lock: args.external_lock,
        has_database_epochs: args.database_epochs,
        worker_role: args.worker_role.as_deref(),
    };
    let script = guard.setup_script(&request).map_err(Failure::Other)?;
    check_printable(&script)?;
    write!(io::stdout(), "{script}")?;
    Ok(0)
}

/// Rejects a script with characters that could hide a part of it from the administrator who reviews it.
fn check_printable(script: &str) -> Result<(), Failure> {
    match script.chars().find(|c| c.is_control() && !matches!(c, '\n' | '\t')) {
        None => Ok(()),
        Some(control) => Err(Failure::Other(format!(
            "a name in the WriteBoundary or in a flag contains the control character U+{:04X}, which a \
             terminal would interpret: correct the name, or let the operator install the guard",
            u32::from(control)
        ))),
    }
}

async fn remove(args: &Remove) -> Result<u8, Failure> {
    let connection = &args.database.access("a role that owns the tables")?;
    let guard = manual_guards::for_connection(connection).ok_or_else(|| {
        Failure::Other(
            "FENCEDLOCK_DATABASE_URL: use a postgresql://, mysql://, redis:// or rediss:// URL".to_owned(),
        )
    })?;
    let request = RemovalRequest {
        connection,
        namespace: &args.namespace,
        boundary: &args.boundary,
        lock: args.lock.as_deref(),
    };
    if !args.yes {
        let effect = guard.describe_removal(&request).map_err(Failure::Other)?;
        writeln!(io::stdout(), "{effect} Add --yes to proceed.")?;
        return Ok(super::failure::EXIT_PROBLEM_FOUND);
    }
    let removal = guard.remove(&request).await.map_err(Failure::Other)?;
    writeln!(io::stdout(), "{}", removal.summary)?;
    if let Some(warning) = removal.warning {
        writeln!(io::stderr(), "warning: {warning}")?;
    }
    Ok(0)
}
