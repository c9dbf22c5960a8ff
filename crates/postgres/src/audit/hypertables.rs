//! Recognises TimescaleDB's hypertables. Their rows are in child tables, the chunks, which writers may write directly.
//! TimescaleDB copies no statement trigger to a chunk, and refuses to enable one there.

use crate::guard::{GuardTemplate, GuardedTable};

/// The cause and the remedy, if one of the tables is a chunk without the guard.
pub(crate) fn obstacle(template: &GuardTemplate, tables: &[GuardedTable]) -> Option<String> {
    let is_chunk = |table: &&GuardedTable| {
        !table.is_root && table.name.contains("._hyper_") && table.name.ends_with("_chunk")
    };
    let chunk = tables
        .iter()
        .filter(is_chunk)
        .find(|table| table.is_unguarded())?;

    Some(format!(
        "{} includes a TimescaleDB hypertable, whose chunk {} cannot have the guard's trigger: leave the hypertable \
         out of the boundary, and guard an ordinary table that the same transactions write",
        template.layout.field(chunk.spec_index),
        chunk.name
    ))
}
