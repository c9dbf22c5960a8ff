//! `fencedlock guard`: manages a boundary's guard manually.
//!
//! `print` emits the SQL installation script, for databases where the operator's role lacks the
//! privileges to run it, or the commands that create the operator's Redis user. `remove` removes a guard
//! permanently, `open-copy` makes a restored test copy of a database writable, and `install-for-tests` gives a test
//! database a guard of its own.

use std::io::{self, Write};

use fencedlock_core::api::WriteBoundarySpec;
use fencedlock_registry::manual_guards;
use fencedlock_rules::verdict::transactions;
use fencedlock_store::{
    ConnectionSource,
    manual_guard::{GuardRemoval, ManualGuard, RemovalRequest, SetupRequest, TestGuardRequest},
};

use super::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    support::{boundary_selector::BoundarySelector, database::DatabaseArgs, prompt},
};

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print the SQL that installs the guard of a WriteBoundary; apply it as the tables' owner, or for MySQL as an
    /// administrator. It also hands a migration's guard over to the operator. For Redis, print the commands that create the operator's user
    Print(Print),
    /// Remove a guard, so that writes are no longer fenced. Requires a PostgreSQL, MySQL or Redis URL in
    /// FENCEDLOCK_DATABASE_URL
    Remove(Remove),
    /// Let every role write to a test copy of a guarded database. Needs no cluster. Requires the copy's PostgreSQL or
    /// MySQL URL in FENCEDLOCK_DATABASE_URL
    OpenCopy(OpenCopy),
    /// Give a test database a real guard with checked transactions. Needs no cluster and no manifest. Requires the
    /// PostgreSQL or MySQL URL of its administrator in FENCEDLOCK_DATABASE_URL. If the tests create their own PostgreSQL
    /// database, name template1
    InstallForTests(InstallForTests),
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
    /// The lock is outside Kubernetes and has `epochs: Database`, so the guard keeps a fence per key. A boundary
    /// with `transactions` implies this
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
    /// Also remove the fences and all other objects of the boundary, and the schema once it is empty. Workers that
    /// still use a fencedlock library then fail. A ledger is never removed. For PostgreSQL and MySQL
    #[arg(long)]
    purge: bool,
    /// Remove the guard, instead of only describing the effect. With --purge, this confirms that no worker uses a
    /// fencedlock library any more
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    database: DatabaseArgs,
}

#[derive(Debug, clap::Args)]
struct OpenCopy {
    /// Open the guards, instead of only describing the effect
    #[arg(long)]
    yes: bool,
    /// Confirm that the database is a test copy, if the command cannot tell it from the original
    #[arg(long)]
    confirm_copy: bool,
    #[command(flatten)]
    database: DatabaseArgs,
}

#[derive(Debug, clap::Args)]
struct InstallForTests {
    /// The FencedLock that the application's holds name
    #[arg(value_name = "NAMESPACE/NAME")]
    lock: String,
    /// The PostgreSQL role or MySQL account (USER or USER@HOST) that the tests log in as, if it is not that of the URL
    #[arg(long, value_name = "ROLE")]
    worker_role: Option<String>,
    #[command(flatten)]
    database: DatabaseArgs,
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    match &args.command {
        Command::Print(print) => self::print(print),
        Command::Remove(remove) => super::failure::runtime()?.block_on(self::remove(remove)),
        Command::OpenCopy(copy) => super::failure::runtime()?.block_on(open_copy(copy)),
        Command::InstallForTests(args) => {
            super::failure::runtime()?.block_on(install_for_tests(args))
        }
    }
}

fn print(args: &Print) -> Result<u8, Failure> {
    let has_setup_script = |spec: &WriteBoundarySpec| manual_guards::for_spec(spec).is_some();
    let boundary = &args.selection.load(
        has_setup_script,
        "of type Postgres, MySQL or Redis whose guard fencedlock installs",
    )?;
    let spec = &boundary.spec;
    let guard = manual_guards::for_spec(spec)
        .ok_or_else(|| Failure::Other(format!("type {} has no set-up script", spec.type_)))?;

    let request = SetupRequest {
        boundary,
        operator: &args.operator_role,
        is_external_lock: args.external_lock,
        has_database_epochs: args.database_epochs || transactions::are_declared(spec),
        worker_role: args.worker_role.as_deref(),
    };
    let script = guard.setup_script(&request)?;

    check_printable(&script)?;
    write!(io::stdout(), "{script}")?;
    Ok(0)
}

/// Rejects a script with characters that could hide a part of it from the administrator who reviews it.
fn check_printable(script: &str) -> Result<(), Failure> {
    match script
        .chars()
        .find(|c| c.is_control() && !matches!(c, '\n' | '\t'))
    {
        None => Ok(()),
        Some(control) => Err(Failure::Other(format!(
            "a name in the WriteBoundary or in a flag contains the control character U+{:04X}, which a \
             terminal would interpret: correct the name, or let the operator install the guard",
            u32::from(control)
        ))),
    }
}

async fn remove(args: &Remove) -> Result<u8, Failure> {
    let connection = &args.database.access("the database's administrator")?;
    let request = RemovalRequest {
        connection,
        namespace: &args.namespace,
        boundary: &args.boundary,
        lock: args.lock.as_deref(),
    };

    if args.purge {
        return purge(sql_guard(connection, "--purge")?, &request, args.yes).await;
    }

    let guard = manual_guards::for_connection(connection).ok_or_else(|| {
        Failure::Other(
            "FENCEDLOCK_DATABASE_URL: use a postgresql://, mysql://, redis:// or rediss:// URL"
                .to_owned(),
        )
    })?;

    if !args.yes {
        let effect = guard.describe_removal(&request)?;
        writeln!(io::stdout(), "{effect} Add --yes to proceed.")?;
        return Ok(EXIT_PROBLEM_FOUND);
    }

    print_removal(&guard.remove(&request).await?)?;
    Ok(0)
}

async fn purge(
    guard: &dyn ManualGuard,
    request: &RemovalRequest<'_>,
    is_confirmed: bool,
) -> Result<u8, Failure> {
    if !is_confirmed {
        let effect = guard.describe_removal(request)?;
        writeln!(
            io::stdout(),
            "{effect}\n--purge also removes the fences and all other objects of the boundary, but no ledger. \
             Workers that still use a fencedlock library then fail."
        )?;
        if !prompt::confirm(
            io::stdout(),
            "Has the library been removed from every worker?",
        )? {
            writeln!(
                io::stdout(),
                "Nothing was changed. Add --yes once no worker uses the library any more."
            )?;
            return Ok(EXIT_PROBLEM_FOUND);
        }
    }

    let purge = guard.purge(request).await?;
    print_removal(&purge.removal)?;

    if let Some(epoch) = purge.highest_epoch {
        writeln!(
            io::stdout(),
            "to adopt the lock again later, give its FencedLock spec.epochFloor: {epoch}"
        )?;
    } else {
        writeln!(
            io::stdout(),
            "no fence with an epoch was removed, so there is no epochFloor to keep"
        )?;
    }

    Ok(0)
}

fn print_removal(removal: &GuardRemoval) -> io::Result<()> {
    writeln!(io::stdout(), "{}", removal.summary)?;
    removal.warning.as_ref().map_or(Ok(()), |warning| {
        writeln!(io::stderr(), "warning: {warning}")
    })
}

async fn open_copy(args: &OpenCopy) -> Result<u8, Failure> {
    let connection = &args.database.access("the role that restored the copy")?;
    let guard = sql_guard(connection, "open-copy")?;

    if !args.yes {
        writeln!(
            io::stdout(),
            "This opens every guard in the database: any role can then write without owning a lock, and take \
             any key. Use it only on a test copy. After a restore of production, run `fencedlock recover` \
             instead. Add --yes to proceed."
        )?;
        return Ok(EXIT_PROBLEM_FOUND);
    }

    let boundaries = guard.open_copy(connection, args.confirm_copy).await?;

    if boundaries.is_empty() {
        writeln!(io::stdout(), "this database has no guard")?;
    }
    for boundary in boundaries {
        // The name comes from a dump, and could contain control characters.
        writeln!(
            io::stdout(),
            "opened the guard of {}",
            boundary.escape_debug()
        )?;
    }

    Ok(0)
}

async fn install_for_tests(args: &InstallForTests) -> Result<u8, Failure> {
    let (namespace, lock) = split_lock(&args.lock)?;
    let connection = &args.database.access("the test database's administrator")?;
    let request = TestGuardRequest {
        connection,
        namespace,
        lock,
        worker: args.worker_role.as_deref(),
    };

    sql_guard(connection, "install-for-tests")?
        .install_for_tests(&request)
        .await?;

    writeln!(
        io::stdout(),
        "installed a guard for {namespace}/{lock}: run the tests with fencing on\n\
         to remove it: fencedlock guard remove {} --namespace {namespace} --purge --yes",
        request.boundary()
    )?;
    Ok(0)
}

/// Splits `NAMESPACE/NAME`.
fn split_lock(lock: &str) -> Result<(&str, &str), Failure> {
    lock.split_once('/')
        .filter(|(namespace, name)| is_name(namespace) && is_name(name))
        .ok_or_else(|| {
            Failure::Other(format!(
                "{lock:?} is not the name of a FencedLock: pass NAMESPACE/NAME, as the application's holds do"
            ))
        })
}

/// Whether the text is not empty, and has only the characters of a Kubernetes name.
fn is_name(name: &str) -> bool {
    let is_allowed = |c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '.');
    !name.is_empty() && name.chars().all(is_allowed)
}

/// The guard for the URL of an SQL database, which `feature` requires.
fn sql_guard(
    connection: &ConnectionSource,
    feature: &str,
) -> Result<&'static dyn ManualGuard, Failure> {
    let is_sql = manual_guards::type_of(connection).is_some_and(|type_| type_.kind().guards_tables);
    manual_guards::for_connection(connection)
        .filter(|_| is_sql)
        .ok_or_else(|| {
            Failure::Other(format!(
                "{feature} needs a postgresql:// or mysql:// URL in FENCEDLOCK_DATABASE_URL"
            ))
        })
}
