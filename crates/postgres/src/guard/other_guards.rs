//! Lists the guards in a database. Detecting orphans is left to the operator,
//! which has the declarations.

use std::{collections::HashMap, sync::Arc};

use fencedlock_store::{StoreError, proof::OtherGuard};
use parking_lot::Mutex;
use postgres_protocol::escape::{escape_identifier, escape_literal};
use tokio_postgres::Row;

use super::names::{SCHEMA, TRIGGER_PREFIX, fence_of};
use crate::Session;

/// The maximum number of guards read, which bounds the time spent on a large catalogue.
const MAX_GUARDS: i64 = 256;

/// Remembers the boundary of each fence that was listed last. It never changes, because the fence is named after it.
#[derive(Default)]
pub(crate) struct GuardList(Mutex<HashMap<String, String>>);

impl GuardList {
    /// The guards whose fence this role may read.
    pub(crate) async fn read(&self, session: &Session) -> Result<Arc<[OtherGuard]>, StoreError> {
        let triggers = include_str!("../queries/other_guards.sql");
        let rows = session
            .prepared(triggers, &[&SCHEMA, &TRIGGER_PREFIX, &MAX_GUARDS])
            .await?;
        let fences: Vec<_> = rows.iter().map(|row| fence_of(row.get("name"))).collect();

        let mut boundaries = self.0.lock().clone();
        boundaries.retain(|fence, _| fences.contains(fence));

        let unknown: Vec<_> = fences
            .iter()
            .filter(|fence| !boundaries.contains_key(*fence))
            .map(|fence| select_boundary(fence))
            .collect();
        if !unknown.is_empty() {
            let found = session.query(&unknown.join(" union all "), &[]).await?;
            boundaries.extend(
                found
                    .iter()
                    .map(|row| (row.get("fence"), row.get("boundary"))),
            );
        }

        let guard = |(row, fence): (&Row, &String)| {
            Some(OtherGuard {
                boundary: boundaries.get(fence)?.clone(),
                tables: row.get("tables"),
            })
        };
        let guards = rows.iter().zip(&fences).filter_map(guard).collect();
        *self.0.lock() = boundaries;
        Ok(guards)
    }
}

/// The query for the boundary that a fence table belongs to.
fn select_boundary(fence: &str) -> String {
    format!(
        "select {}::text as fence, boundary from {SCHEMA}.{}",
        escape_literal(fence),
        escape_identifier(fence)
    )
}
