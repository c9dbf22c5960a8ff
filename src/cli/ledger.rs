//! `fencedlock ledger`: manages the record of operations sent to a receiver that cannot refuse a former
//! owner.
//!
//! `print` emits the SQL that creates a ledger, `list` shows the operations that need manual review, and
//! `settle` records the result of that review.

use std::{
    io::{self, Write},
    time::Duration,
};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use fencedlock_audit::table;
use fencedlock_client::ledger::{LedgerLocation, Roles, client::Effect};
use fencedlock_core::{
    api::{Ledger, ShortDuration, WriteBoundary, WriteBoundarySpec},
    util::text::{printable, shorten},
};
use fencedlock_postgres::ledger::read::{AttemptState, LedgerReader, Operation, OperationFilter};
use fencedlock_rules::conditions::ledger::unknown_after;
use fencedlock_store::StoreError;
use kube::ResourceExt;

use super::{
    failure::{Failure, parse_reason},
    support::{
        boundary_selector::BoundarySelector, cluster, database::DatabaseArgs,
        object_name::parse_lock,
    },
};

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print the SQL that creates the ledger of a WriteBoundary; apply it as the table's owner
    Print(Print),
    /// List the operations that must be settled manually. Requires FENCEDLOCK_DATABASE_URL
    List(List),
    /// Record the verified outcome of an operation. Requires FENCEDLOCK_DATABASE_URL
    Settle(Settle),
}

#[derive(Debug, clap::Args)]
struct Print {
    /// A database role used by the workers. Can be repeated
    #[arg(long, value_name = "ROLE", required = true)]
    writer_role: Vec<String>,
    /// A database role that may settle operations. Can be repeated
    #[arg(long, value_name = "ROLE")]
    settler_role: Vec<String>,
    /// The operator's database role, which gets read-only access
    #[arg(long, value_name = "ROLE")]
    operator_role: Vec<String>,
    #[command(flatten)]
    wanted: BoundarySelector,
}

/// Options that select a ledger.
#[derive(Debug, clap::Args)]
struct Target {
    /// The name of the FencedLock
    #[arg(value_parser = parse_lock)]
    lock: String,
    /// The WriteBoundary to use, if several of the lock's boundaries have a ledger
    #[arg(long, value_name = "NAME")]
    boundary: Option<String>,
    #[command(flatten)]
    place: cluster::ClusterArgs,
    #[command(flatten)]
    database: DatabaseArgs,
}

#[derive(Debug, clap::Args)]
#[command(after_long_help = LIST_HELP)]
struct List {
    #[command(flatten)]
    target: Target,
    /// List all operations
    #[arg(long)]
    all: bool,
    /// Output format
    #[arg(long, short, value_name = "FORMAT", default_value = "table", value_parser = ["table", "json"])]
    output: String,
}

const LIST_HELP: &str = "\
Lists operations without a known outcome, work items that were sent more than once, and
operations where a user and the worker recorded different outcomes.

Exit codes:
  0  nothing to settle
  1  something to settle
  2  usage or tool error";

#[derive(Debug, clap::Args)]
struct Settle {
    #[command(flatten)]
    target: Target,
    /// The operation's work item, as shown by ledger list
    work_item: String,
    /// The attempt number
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..=10_000))]
    attempt: i32,
    /// The operation's actual effect; absent and compensated allow it to be sent again
    #[arg(long, value_name = "EFFECT", value_parser = effects())]
    effect: Effect,
    /// A note on how you verified the effect, stored in the ledger
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: String,
    /// Your name, stored in the ledger with your database role (default: $USER)
    #[arg(long, value_name = "NAME", env = "USER", hide_env = true)]
    by: String,
    /// Settle the operation even if the current owner may still be sending it
    #[arg(long)]
    under_way: bool,
}

fn effects() -> impl TypedValueParser<Value = Effect> {
    PossibleValuesParser::new(Effect::ALL.map(Effect::as_str))
        .try_map(|text| text.parse::<Effect>())
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    match &args.command {
        Command::Print(print) => self::print(print),
        Command::List(list) => super::failure::runtime()?.block_on(self::list(list)),
        Command::Settle(settle) => super::failure::runtime()?.block_on(self::settle(settle)),
    }
}

fn print(args: &Print) -> Result<u8, Failure> {
    let boundary = args.wanted.load(
        |spec| spec.ledger().is_some(),
        "with spec.external.ledger in it",
    )?;
    let Some(ledger) = boundary.spec.ledger() else {
        return Ok(0);
    };

    let (namespace, name) = (
        boundary.namespace().unwrap_or_default(),
        boundary.name_any(),
    );
    let location = ledger_location(ledger, &namespace, &boundary.spec.lock_ref.name)?;
    let key_ttl = key_ttl(&boundary.spec)?;
    let roles = Roles {
        writers: &args.writer_role,
        settlers: &args.settler_role,
        readers: &args.operator_role,
    };

    writeln!(
        io::stdout(),
        "-- The operation ledger of WriteBoundary {namespace}/{name}, by fencedlock {}. Apply it as the \
         owner of the table, and list the table in\n\
         -- spec.postgres.tables of a WriteBoundary of the same lock: without that guard nothing can be \
         recorded.\n",
        env!("CARGO_PKG_VERSION")
    )?;
    let script = location.script(&roles, Some(key_ttl));
    write!(io::stdout(), "{script}")?;
    Ok(0)
}

/// The longest time that the receiver retains an idempotency key. Zero if the boundary declares no idempotency
/// key, even if workers send one. Fails if it declares a key without that time.
fn key_ttl(spec: &WriteBoundarySpec) -> Result<Duration, Failure> {
    let receiver = spec.receiver_settings();
    let Some(key) = receiver.and_then(|receiver| receiver.idempotency_key.as_ref()) else {
        return Ok(Duration::ZERO);
    };

    key.ttl.map(ShortDuration::get).ok_or_else(|| {
        Failure::Other(
            "spec.external.idempotencyKey has no ttl, so a request could be repeated after the receiver has \
             forgotten its key: set how long the receiver retains keys, such as 24h, or 99999h if it never \
             forgets one"
                .to_owned(),
        )
    })
}

fn ledger_location(
    ledger: &Ledger,
    namespace: &str,
    lock: &str,
) -> Result<LedgerLocation, Failure> {
    LedgerLocation::new(&ledger.schema, &ledger.table, namespace, lock)
        .map_err(|error| Failure::Other(error.to_string()))
}

/// A connection to a ledger, with what shows whether an attempt may still be under way.
struct OpenLedger {
    reader: LedgerReader,
    /// The epoch of the lock's current grant.
    granted: Option<u64>,
    /// The ledger's `unknownAfter`, if the lock is external. The cluster does not know the owners of such a lock.
    external_patience: Option<Duration>,
}

/// Connects to the ledger's database.
async fn open(target: &Target) -> Result<OpenLedger, Failure> {
    let access = target.database.access("the ledger's database")?;
    // The ledger commands never wait for the operator, so they need no timeout.
    let handle = target
        .place
        .lock_handle(&target.lock, ShortDuration::from_secs(0))
        .await?;

    let lock = handle.get().await?;
    let all = handle.list_boundaries().await?;

    let ledger = select_ledger(target, &all)?.ok_or_else(|| {
        Failure::Other(format!(
            "{handle} has no matching WriteBoundary with spec.external.ledger"
        ))
    })?;

    let location = ledger_location(ledger, &handle.namespace, &target.lock)?;
    let reader = LedgerReader::connect(&access, location)
        .await
        .map_err(|error| ledger_error(&error))?;

    let grant = lock.status.and_then(|status| status.grant);
    let is_external = lock.spec.coordinator.lease.is_none();
    Ok(OpenLedger {
        reader,
        granted: grant.map(|grant| grant.epoch.get()),
        external_patience: is_external.then(|| unknown_after(ledger)),
    })
}

/// The ledger of the boundary that `--boundary` names, or of the only boundary that has one.
fn select_ledger<'a>(
    target: &Target,
    all: &'a [WriteBoundary],
) -> Result<Option<&'a Ledger>, Failure> {
    let is_selected = |boundary: &&WriteBoundary| {
        let is_named = target
            .boundary
            .as_ref()
            .is_none_or(|wanted| *wanted == boundary.name_any());
        is_named && boundary.spec.ledger().is_some()
    };
    let selected: Vec<_> = all.iter().filter(is_selected).collect();

    match selected.as_slice() {
        [only] => Ok(only.spec.ledger()),
        [] => Ok(None),
        several => {
            let names: Vec<_> = several.iter().map(|boundary| boundary.name_any()).collect();
            Err(Failure::Other(format!(
                "several WriteBoundaries have a ledger ({}): select one with --boundary",
                names.join(", ")
            )))
        }
    }
}

fn ledger_error(error: &StoreError) -> Failure {
    Failure::Other(format!("the ledger: {error}"))
}

async fn list(args: &List) -> Result<u8, Failure> {
    let reader = open(&args.target).await?.reader;
    let filter = if args.all {
        OperationFilter::All
    } else {
        OperationFilter::Open
    };
    let (operations, has_more) = reader
        .operations(filter)
        .await
        .map_err(|error| ledger_error(&error))?;

    let is_open = operations
        .iter()
        .any(|operation| !review_reasons(operation).is_empty());

    if args.output == "json" {
        let document = serde_json::json!({"operations": operations, "truncated": has_more});
        writeln!(io::stdout(), "{document:#}")?;
    } else {
        write!(io::stdout(), "{}", render(&operations, has_more))?;
    }

    Ok(if is_open {
        super::failure::EXIT_PROBLEM_FOUND
    } else {
        0
    })
}

/// The reasons why an operation needs manual review.
fn review_reasons(operation: &Operation) -> Vec<&'static str> {
    let reasons = [
        (operation.unsettled, "outcome unknown"),
        (operation.repeated, "sent more than once"),
        (operation.contradicted, "contradicted"),
    ];
    reasons
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, reason)| reason)
        .collect()
}

fn render(operations: &[Operation], has_more: bool) -> String {
    if operations.is_empty() {
        return "no operations to review\n".into();
    }

    let rows: Vec<_> = operations.iter().map(row).collect();
    let more = if has_more {
        "\nShowing only 1,000 operations: those that need review first, then the newest.\n"
    } else {
        ""
    };
    format!(
        "{}\n{more}",
        table::render(
            &[
                "WORK ITEM",
                "ATTEMPT",
                "STATE",
                "REVIEW",
                "OWNER",
                "SENT",
                "ANSWER",
                "SETTLED BY"
            ],
            &rows
        )
    )
}

/// The cells of one operation in the table.
fn row(operation: &Operation) -> Vec<String> {
    let state = operation.effect.as_ref().map_or_else(
        || operation.state.clone(),
        |effect| format!("{} ({effect})", operation.state),
    );
    let open = review_reasons(operation).join(", ");

    vec![
        // Not truncated, because `settle` takes it as an argument.
        printable(&operation.work_item),
        operation.attempt.to_string(),
        state,
        if open.is_empty() {
            "-".to_owned()
        } else {
            open
        },
        format!("{} {}", operation.epoch, cell(Some(&operation.holder))),
        cell(operation.sent_at.as_deref()),
        cell(operation.answer.as_deref()),
        operation.settled_by.as_ref().map_or_else(
            || "-".to_owned(),
            |by| format!("{}: {}", cell(Some(by)), cell(operation.why.as_deref())),
        ),
    ]
}

/// A value from the database, made printable and shortened, or `-`.
fn cell(text: Option<&str>) -> String {
    text.map_or_else(|| "-".to_owned(), |text| printable(&shorten(text, 60)))
}

async fn settle(args: &Settle) -> Result<u8, Failure> {
    let OpenLedger {
        reader,
        granted,
        external_patience,
    } = open(&args.target).await?;
    let subject = format!("attempt {} of {}", args.attempt, printable(&args.work_item));

    let state = reader
        .state_of(&args.work_item, args.attempt)
        .await
        .map_err(|error| ledger_error(&error))?;
    let Some(AttemptState {
        state,
        epoch,
        since_sent,
    }) = state
    else {
        return Err(Failure::Other(format!(
            "there is no {subject}: see fencedlock ledger list {} --all",
            args.target.lock
        )));
    };

    let needs_check = state == "sent" && !args.under_way;
    if needs_check && u64::try_from(epoch).ok() == granted {
        return Err(Failure::Other(format!(
            "{subject} belongs to the current owner, which may still be sending it: wait until it records \
             the outcome, revoke the owner (fencedlock revoke), or add --under-way"
        )));
    }

    if needs_check
        && let Some(patience) = external_patience
        && since_sent.is_none_or(|age| age < patience)
    {
        return Err(Failure::Other(format!(
            "{subject} is younger than the ledger's unknownAfter, so its owner may still be sending it: wait \
             until it records the outcome or that time has passed, or add --under-way"
        )));
    }

    let result = reader
        .settle(
            &args.work_item,
            args.attempt,
            args.effect,
            &args.by,
            &args.reason,
        )
        .await;
    result.map_err(|error| ledger_error(&error))?;

    writeln!(
        io::stdout(),
        "{subject}: {}, settled by {}: {}",
        args.effect.as_str(),
        printable(&args.by),
        printable(&args.reason)
    )?;
    Ok(0)
}
