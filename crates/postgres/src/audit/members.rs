//! Reads the members of roles, for logins that are created and dropped as credentials rotate.

use std::collections::BTreeSet;

use fencedlock_store::StoreError;
use tokio_postgres::Row;

use super::bypass;
use crate::Session;

/// A role with its direct and indirect members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Members {
    pub role: String,
    pub all: BTreeSet<String>,
    /// The members that can log in, or still have a session.
    pub logins: BTreeSet<String>,
    /// The members that are a writer role, or a member of one.
    pub writers: BTreeSet<String>,
    /// The role itself, and the roles that it is a member of.
    pub parents: BTreeSet<String>,
}

/// Returns the members of each of the roles that exists.
pub(crate) async fn read(
    session: &Session,
    roles: &[&str],
    writers: &[String],
) -> Result<Vec<Members>, StoreError> {
    if roles.is_empty() {
        return Ok(Vec::new());
    }

    let sql = bypass::role_query(include_str!("../queries/bypass/members.sql"));
    let rows = session.prepared(&sql, &[&roles, &writers]).await?;

    let set = |row: &Row, column: &str| row.get::<_, Vec<String>>(column).into_iter().collect();
    let members = |row: &Row| Members {
        role: row.get("role"),
        all: set(row, "members"),
        logins: set(row, "logins"),
        writers: set(row, "writers"),
        parents: set(row, "parents"),
    };
    Ok(rows.iter().map(members).collect())
}
