//! Reads cheap markers of many boundaries at once. A boundary's marker changes whenever its snapshot may have
//! changed, so that only then does the snapshot have to be taken again.

use fencedlock_core::{
    api::GuardMode,
    util::{digest::hash, sql::render},
};
use fencedlock_store::{PolledFence, StoreError, poller::in_time};
use postgres_protocol::escape::escape_literal;
use tokio_postgres::types::Oid;

use crate::{
    Session,
    guard::{
        FenceRecord, GuardTemplate, incarnation,
        names::{ROLE_SEQUENCES, SCHEMA},
    },
    sql_error,
};

/// The number of fences in one query. It locks each one's table and sequences, and the server's lock table is
/// shared with the applications.
const BATCH: usize = 25;

/// What a boundary's snapshot depends on, in addition to the catalogue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MarkerQuery {
    /// The select list and source of a row with the state and epoch of its fence or its tables.
    fence: String,
    /// Whether it depends on the roles that are connected.
    uses_sessions: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Marker {
    pub(crate) digest: String,
    /// It is not part of the digest, because every takeover changes it.
    pub(crate) fence: PolledFence,
}

impl MarkerQuery {
    /// The query for a managed guard.
    pub(crate) fn of_guard(
        template: &GuardTemplate,
        mode: Option<GuardMode>,
        record: &FenceRecord,
        uses_sessions: bool,
    ) -> Self {
        let names = &template.names;
        // A missing sequence fails the query, after which a new snapshot yields another one.
        let value = |sequence: &str| {
            format!(
                "pg_sequence_last_value({})",
                escape_literal(&names.object(sequence))
            )
        };

        let counters = [
            ("refused", mode.is_some()),
            (
                "refused_takes",
                record.takes.are_enabled || record.takes.refused > 0,
            ),
            ("claim_seen", template.awaits_claim()),
        ];
        let counters = counters
            .into_iter()
            .chain(ROLE_SEQUENCES.map(|sequence| (sequence, record.records_roles)));
        let counters: Vec<_> = counters
            .filter(|(_, is_used)| *is_used)
            .map(|(sequence, _)| value(sequence))
            .collect();

        let epoch = if record.keys.is_some() {
            incarnation::epoch(names)
        } else {
            value("epoch")
        };
        let awaits_activation = if record.is_moved_by_operator() {
            incarnation::has_ended(names)
        } else {
            "false".to_owned()
        };

        let fence = format!(
            "row(lock, nonce, declared, generation, guard, guarded, array[{}]::bigint[])::text as state, \
             greatest(epoch, {epoch}) as epoch, {awaits_activation} as awaits_activation from {}",
            counters.join(", "),
            names.object("fence")
        );
        Self {
            fence,
            uses_sessions,
        }
    }

    /// The query for a conditional update, whose proof depends on the definitions of its tables.
    pub(crate) fn of_tables(tables: &[Oid]) -> Self {
        let tables = format!("array{tables:?}::oid[]");
        let fence = render(
            include_str!("../queries/definition_marker.sql"),
            &[("@tables@", tables)],
        );
        Self {
            fence,
            uses_sessions: false,
        }
    }
}

/// Returns one marker for each query, or `None` if there is no query or the server refused it. Fails if the server
/// does not respond to a statement in time.
pub(crate) async fn read(
    session: &Session,
    queries: &[Option<MarkerQuery>],
) -> Result<Vec<Option<Marker>>, StoreError> {
    let mut markers = vec![None; queries.len()];
    if queries.iter().all(Option::is_none) {
        return Ok(markers);
    }

    let parameters = if session.server_version < 150_000 {
        ""
    } else {
        "union all select oid, xmin from pg_parameter_acl"
    };
    let sql = render(
        include_str!("../queries/catalogue_marker.sql"),
        &[("@parameter_privileges@", parameters)],
    );
    let Ok(row) = in_time(session.prepared_one(&sql, &[&SCHEMA])).await? else {
        return Ok(markers);
    };
    let catalogue: &str = row.get("catalogue");
    let sessions: &str = row.get("sessions");

    for (queries, markers) in queries.chunks(BATCH).zip(markers.chunks_mut(BATCH)) {
        let Ok(fences) = in_time(read_fences(session, queries)).await? else {
            continue;
        };
        for ((query, fence), marker) in queries.iter().zip(fences).zip(markers) {
            *marker = query.as_ref().zip(fence).map(|(query, (state, fence))| {
                // The query is part of the digest, because a snapshot may replace it by one that reads more.
                let query_text = format!("{query:?}");
                let sessions = if query.uses_sessions { sessions } else { "" };
                Marker {
                    digest: hash([&*session.identity, catalogue, sessions, &query_text, &state]),
                    fence,
                }
            });
        }
    }
    Ok(markers)
}

/// The state and epoch for each query; `None` if its fence has lost its row.
async fn read_fences(
    session: &Session,
    queries: &[Option<MarkerQuery>],
) -> Result<Vec<Option<(String, PolledFence)>>, StoreError> {
    let mut fences = vec![None; queries.len()];
    let mut selects = Vec::new();
    for (index, query) in queries.iter().enumerate() {
        if let Some(MarkerQuery { fence, .. }) = query {
            selects.push(format!("select {index} as position, {fence}"));
        }
    }

    if !selects.is_empty() {
        // Not prepared: the plans would take more of the server's memory than the fences' metadata.
        let rows = session
            .client
            .query_typed(&selects.join(" union all "), &[])
            .await;
        for row in rows.map_err(|error| sql_error(&error))? {
            let index = usize::try_from(row.get::<_, i32>("position")).unwrap_or_default();
            fences[index] = Some((
                row.get("state"),
                PolledFence {
                    epoch: u64::try_from(row.get::<_, i64>("epoch")).unwrap_or_default(),
                    awaits_activation: row.get("awaits_activation"),
                },
            ));
        }
    }
    Ok(fences)
}
