//! Reads what a guard recorded about the writes that it refused, or in mode Observe would have refused.

use fencedlock_core::{
    api::{GuardMode, ObservedWriter},
    util::text::shorten,
};
use fencedlock_store::{StoreError, proof::examination::RefusalDetail};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use tokio_postgres::Row;

use super::{tables::GuardedTable, template::GuardTemplate};
use crate::{Session, guard};

/// The schema's limit for the name of a target.
const MAX_TARGET: usize = 128;

/// The counts of mode Observe by role and table. A partition counts for its partitioned table.
pub(crate) async fn writers(
    session: &Session,
    template: &GuardTemplate,
    tables: &[GuardedTable],
) -> Result<Vec<ObservedWriter>, StoreError> {
    let oids: Vec<_> = tables.iter().map(|table| table.oid).collect();
    let sql = template.fill(include_str!("../queries/observed_writers.sql"), &[]);
    let rows = session.query(&sql, &[&oids]).await?;
    Ok(rows.iter().map(observed_writer).collect())
}

/// Converts a row of `observed_writers.sql`.
fn observed_writer(row: &Row) -> ObservedWriter {
    ObservedWriter {
        role: row.get("role"),
        target: row
            .get::<_, Option<&str>>("target")
            .map(|target| shorten(target, MAX_TARGET)),
        count: u64::try_from(row.get::<_, i64>("count")).ok(),
        last_at: row
            .get::<_, Option<i64>>("second")
            .and_then(|second| Timestamp::from_second(second).ok())
            .map(Time),
    }
}

/// Describes the last writer that was refused, or would have been. Mode Observe also records the application
/// and the claim.
pub(crate) async fn last_refused(
    session: &Session,
    template: &GuardTemplate,
    last: Option<guard::RefusedWriter>,
) -> Result<(Option<String>, RefusalDetail), StoreError> {
    let observes = template.mode == GuardMode::Observe;
    let (role, pid, claimed) = match last {
        Some(last) => (last.role, last.pid, Some(last.claimed)),
        None if observes => (0, 0, None),
        None => return Ok((None, RefusalDetail::Unknown)),
    };

    let sql = template.fill(include_str!("../queries/last_refused.sql"), &[]);
    let row = session
        .query_one(&sql, &[&role, &pid, &claimed, &observes])
        .await?;

    let role: Option<String> = row.get("role");
    let application: String = row.get("application");
    let claim: Option<String> = row.get("claim");
    let detail = claimed.map_or(RefusalDetail::Unknown, |has_claim| RefusalDetail::Last {
        has_claim,
        login: role.clone(),
    });
    let Some(role) = role else {
        return Ok((None, detail));
    };

    let application = if application.is_empty() {
        String::new()
    } else {
        format!(" ({application})")
    };
    let claim = match (claim, claimed) {
        (Some(claim), _) => format!("claim {claim}"),
        (None, Some(true)) => "a claim that is not the owner's".to_owned(),
        (None, _) => "no claim".to_owned(),
    };
    let log = if observes {
        String::new()
    } else {
        format!(" (process {pid} in the database's log)")
    };

    Ok((
        Some(format!("role {role}{application}, {claim}{log}")),
        detail,
    ))
}
