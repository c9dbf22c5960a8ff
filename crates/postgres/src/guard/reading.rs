//! Reads the installed guard from the catalogue.

use std::time::Duration;

use fencedlock_core::util::sql::render;
use fencedlock_store::StoreError;
use k8s_openapi::jiff::Timestamp;
use postgres_protocol::escape::escape_literal;
use tokio_postgres::Row;

use super::{
    check_protocol::SharedChecks,
    incarnation,
    installed::{FenceRecord, InstalledGuard, KeyState, OPEN, OpenState, RefusedWriter, TakeState},
    names::{
        ENDED, FUNCTIONS, HOLD_FUNCTIONS, HOME, INCARNATION, OPENED, ObjectNames, ROLE_SEQUENCES,
        SCHEMA, SKIPPED_TO, TAKE, TERMINATED,
    },
    tables::{self, GuardedTable},
    template::{GuardTemplate, OPTIONAL_FUNCTIONS},
};
use crate::{connection::session::Reader, sql_error};

/// Reads the installed guard and its canary. Read-only.
pub(crate) async fn read(
    reader: Reader<'_>,
    template: &GuardTemplate,
) -> Result<InstalledGuard, StoreError> {
    let installed = read_without_canary(reader, template).await?;

    let canary = template.for_canary();
    let (canary_tables, missing) = tables::read(reader, &canary).await?;
    let is_same = installed.hash == Some(template.expected_hash())
        && installed_hash(reader, &canary).await? == Some(canary.expected_hash());

    // A table that was renamed keeps its guard until the declaration is corrected.
    let undeclared = if installed.missing.is_empty() {
        tables::undeclared(reader, template, &installed.tables).await?
    } else {
        Vec::new()
    };

    Ok(InstalledGuard {
        has_canary: is_same
            && missing.is_empty()
            && !canary_tables.iter().any(GuardedTable::needs_trigger),
        undeclared,
        ..installed
    })
}

/// Reads the guard of the declared tables, and reports the canary as absent. Takes no lock on these tables.
pub(crate) async fn read_without_canary(
    reader: Reader<'_>,
    template: &GuardTemplate,
) -> Result<InstalledGuard, StoreError> {
    let ((tables, missing), (bodies, hold_bodies), record) = futures::try_join!(
        tables::read(reader, template),
        read_bodies(reader, template),
        read_record(reader, &template.names)
    )?;

    let hash = bodies
        .as_ref()
        .map(|bodies| template.hash(bodies.iter().map(String::as_str)));
    Ok(InstalledGuard {
        record,
        bodies,
        hold_bodies,
        hash,
        tables,
        missing,
        undeclared: Vec::new(),
        has_canary: false,
    })
}

/// The hash of the installed functions; `None` when one is missing.
pub(crate) async fn installed_hash(
    reader: Reader<'_>,
    template: &GuardTemplate,
) -> Result<Option<String>, StoreError> {
    let (bodies, _) = read_bodies(reader, template).await?;
    Ok(bodies.map(|bodies| template.hash(bodies.iter().map(String::as_str))))
}

/// The bodies of the functions, as [`InstalledGuard`] has them: those in the hash, and those of [`HOLD_FUNCTIONS`].
async fn read_bodies(
    reader: Reader<'_>,
    template: &GuardTemplate,
) -> Result<(Option<Vec<String>>, Vec<String>), StoreError> {
    let names = &template.names;
    let all: Vec<_> = FUNCTIONS
        .into_iter()
        .chain(OPTIONAL_FUNCTIONS)
        .chain(HOLD_FUNCTIONS)
        .map(|name| names.plain(name))
        .collect();
    let required = &all[..FUNCTIONS.len()];

    let sql = include_str!("../queries/function_bodies.sql");
    let functions = reader
        .prepared(sql, &[&SCHEMA, &all, &required, &names.object("keys")])
        .await?;

    let is_complete = functions
        .iter()
        .filter(|row| row.get("is_required"))
        .count()
        == FUNCTIONS.len();

    let hold_names = HOLD_FUNCTIONS.map(|name| names.plain(name));
    let (of_holds, hashed): (Vec<_>, Vec<_>) = functions
        .iter()
        .partition(|row| hold_names.contains(&row.get("name")));
    let bodies = |rows: Vec<&Row>| rows.iter().map(|row| row.get("body")).collect();
    Ok((is_complete.then(|| bodies(hashed)), bodies(of_holds)))
}

/// The fence's row; `None` when there is no fence.
pub(crate) async fn read_record(
    reader: Reader<'_>,
    names: &ObjectNames,
) -> Result<Option<FenceRecord>, StoreError> {
    let sequences = record_sequences(names);

    let sql = include_str!("../queries/fence_table.sql");
    let others = ["let_in", "seen", HOME, TERMINATED, ENDED].map(|name| names.object(name));
    let relation = reader
        .prepared(
            sql,
            &[
                &SCHEMA,
                &names.plain("fence"),
                &sequences,
                &others.as_slice(),
            ],
        )
        .await?
        .pop();
    let Some(relation) = relation else {
        return Ok(None);
    };

    // PostgreSQL 18 returns NULL for a sequence that the role may not read, as for one that was never used.
    if let Some(sequence) = relation.get::<_, Option<&str>>("unreadable_sequence") {
        return Err(StoreError::refused(format!(
            "the operator's role may not read sequence {sequence}: grant it SELECT, or apply the output of \
             `fencedlock guard print`"
        )));
    }

    let sql = record_query(names);
    let row = reader
        .client
        .query_typed(&sql, &[])
        .await
        .map_err(|error| sql_error(&error))?
        .pop();
    let Some(row) = row else { return Ok(None) };

    complete_record(reader, &relation, &row).await.map(Some)
}

/// Builds the record from the rows of `fence_table.sql` and `fence_record.sql`, and reads the state of its keys.
async fn complete_record(
    reader: Reader<'_>,
    relation: &Row,
    row: &Row,
) -> Result<FenceRecord, StoreError> {
    Ok(FenceRecord {
        lock: row.get("lock"),
        epoch: row.get("epoch"),
        claim: row.get("claim"),
        sequence_epoch: row.get("sequence_epoch"),
        incarnation: row.get("incarnation"),
        is_from_other_incarnation: row.get("is_from_other_incarnation"),
        refused: row.get("refused"),
        nonce: row.get("nonce"),
        boundary_uid: row.get("declared"),
        generation: row.get("generation"),
        guard: row.get("guard"),
        guarded: row.get("guarded"),
        last_refused: row
            .get::<_, Option<i64>>("last_refused")
            .and_then(RefusedWriter::unpack),
        oid: relation.get("oid"),
        absent_relations: relation.get("absent_relations"),
        is_unlogged: relation.get("is_unlogged"),
        takes: TakeState {
            are_enabled: row.get("has_take"),
            has_shared_functions: row.get("has_shared_functions"),
            floor: row.get("floor"),
            refused: row.get("refused_takes"),
        },
        records_roles: row.get("records_roles"),
        claim_seen: row.get("claim_seen"),
        records_claim_time: row.get("records_claim_time"),
        last_claim_at: row
            .get::<_, Option<f64>>("seconds_since_claim")
            .and_then(seconds_ago),
        keys: read_key_state(reader, row).await?,
        open_state: match (row.get("can_open"), row.get::<_, Option<i64>>("opened")) {
            (false, _) => OpenState::Unsupported,
            (true, None) => OpenState::Closed,
            (true, Some(OPEN)) => OpenState::Open,
            (true, Some(_)) => OpenState::Closing,
        },
    })
}

/// The qualified names of the sequences that the operator's role must be able to read.
fn record_sequences(names: &ObjectNames) -> Vec<String> {
    [
        "epoch",
        "claim",
        "refused",
        "last",
        "floor",
        "refused_takes",
        "claim_seen",
        "last_claim",
        OPENED,
        INCARNATION,
        SKIPPED_TO,
    ]
    .into_iter()
    .chain(ROLE_SEQUENCES)
    .map(|name| names.object(name))
    .collect()
}

/// The query for the fence's row and the values of its sequences.
fn record_query(names: &ObjectNames) -> String {
    let mut values = vec![
        ("@fence@".to_owned(), names.object("fence")),
        ("@sequence_epoch@".to_owned(), incarnation::epoch(names)),
        ("@here@".to_owned(), incarnation::here(names)),
        ("@has_ended@".to_owned(), incarnation::has_ended(names)),
    ];
    values.extend(
        [
            "epoch",
            "claim",
            "refused",
            "last",
            TAKE,
            "floor",
            "refused_takes",
            "writer_seen",
            "claim_seen",
            "last_claim",
            "keys",
            OPENED,
        ]
        .map(|object| (format!("@{object}@"), escape_literal(&names.object(object)))),
    );
    render(include_str!("../queries/fence_record.sql"), &values)
}

/// The state of the keys in a row of `fence_record.sql`, if the guard has keys.
async fn read_key_state(reader: Reader<'_>, record: &Row) -> Result<Option<KeyState>, StoreError> {
    let Some(is_unlogged) = record.get("are_keys_unlogged") else {
        return Ok(None);
    };
    // A query of its own, because planning it takes long, and that of the record cannot be prepared.
    let shared_checks = reader.prepared(&SharedChecks::query(), &[]).await?.pop();
    Ok(Some(KeyState {
        is_unlogged,
        do_epochs_rise: record.get("do_epochs_rise"),
        has_shared_functions: record.get("has_shared_key_functions"),
        shared_checks: SharedChecks::new(shared_checks.and_then(|row| row.get(0))),
    }))
}

/// Converts an age, which needs no agreement between the server's clock and the operator's. A negative one shows that
/// the server's clock went back, and says nothing.
fn seconds_ago(seconds: f64) -> Option<Timestamp> {
    Timestamp::now()
        .checked_sub(Duration::try_from_secs_f64(seconds).ok()?)
        .ok()
}
