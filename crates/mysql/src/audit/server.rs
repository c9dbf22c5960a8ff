//! Finds the bypasses that follow from the server's settings and use. Proofs and polls both call it.

use fencedlock_rules::findings::finding::Finding;

use crate::{
    connection::{error::Result, server::Server, session::Session},
    guard::template::Template,
};

/// The ways in which the server's settings and use let a write pass the guard's checks.
pub(crate) async fn server_bypasses(
    session: &mut Session,
    server: &Server,
    template: &Template,
) -> Result<Vec<Finding>> {
    let uses_xa = template.has_keys
        && (server.has_used_xa() || !session.query("xa recover").await?.is_empty());
    let all = [
        (
            server.is_replica(),
            "this server applies another server's changes, which fire no triggers: point the connection at the \
             primary, or stop replication into it",
        ),
        (
            uses_xa,
            "this server has prepared XA transactions since it started, and a take of a key does not wait for \
             them: stop using XA and restart the server, or give the lock a Lease",
        ),
        (
            template.has_tables && server.hides_snapshots(),
            "with binlog_format MIXED, the guard cannot refuse a snapshot that is older than its claim, so an \
             update can be lost: set it to ROW, and restart the workers, whose open connections are then refused",
        ),
    ];

    let found = all.into_iter().filter(|(applies, _)| *applies);
    Ok(found
        .map(|(_, text)| Finding::bypass(false, text))
        .collect())
}
