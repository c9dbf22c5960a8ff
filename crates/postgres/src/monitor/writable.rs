//! Queries the tables and functions through which roles can change data.

use fencedlock_store::StoreError;
use tokio_postgres::Row;

use super::snapshot::digest;
use crate::{Session, guard::names::SCHEMA};

/// Returns one row for each target, and a digest of the targets. The digest leaves out their guards, which report
/// their own changes.
pub(crate) async fn read(
    session: &Session,
    roles: &[String],
) -> Result<(Vec<Row>, String), StoreError> {
    let rows = session
        .prepared(include_str!("../queries/writable.sql"), &[&roles, &SCHEMA])
        .await?;

    let mut targets: Vec<(&str, &str, Vec<&str>)> = rows
        .iter()
        .map(|row| (row.get("schema"), row.get("name"), row.get("parent_names")))
        .collect();
    targets.sort_unstable();
    let digest = digest(&targets);
    Ok((rows, digest))
}
