//! Counts the connected replicas. Backups and change-capture clients read the binary log in the same way, and only MySQL
//! tells them apart without a privilege over replication.

use super::{
    error::Result,
    session::{Flavor, Session},
};

/// How many of the binary log's `readers` may be replicas.
pub(super) async fn count(
    session: &mut Session,
    readers: u64,
    has_performance_schema: bool,
) -> Result<u64> {
    if readers == 0 || session.flavor == Flavor::MariaDb || !has_performance_schema {
        return Ok(readers);
    }

    match session
        .query(include_str!("../queries/replicas_mysql.sql"))
        .await
    {
        Ok(rows) => Ok(rows.len() as u64),
        Err(error) if error.is_denied() => Ok(readers),
        Err(error) => Err(error),
    }
}
