//! Finds out which declared roles can write without a claim, through `sharedWith`, as a table's owner, or because no
//! table is listed. Such a role is a limit that can be accepted, not a bypass: many applications have only one role.

use fencedlock_core::api::{LimitName, PostgresBoundary};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    StoreError, sql_rules,
    write_access::{IndirectWrite, RolePrivilege, WriteAccess},
};
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::types::Oid;

use super::{
    bypass,
    members::{self, Members},
};
use crate::{
    Session,
    guard::{FenceRecord, GuardTemplate, InstalledGuard},
};

/// The remedy for `UnclaimedWritesPass`.
const OWN_ROLE: &str = "give the workers a role of their own (fencedlock guard print --worker-role NAME), or \
                        accept the limit in spec.riskAcceptance.covers";

/// That limit of a boundary without tables.
const NO_TRIGGERS: &str = "the boundary lists no table, so a write outside a checked transaction is admitted: accept \
                           the limit in spec.riskAcceptance.covers, or add spec.postgres.sharedTables and give the \
                           workers a role of their own";

/// A writer that is, or can become, a role in `sharedWith`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SharingWriter {
    role: String,
    shared: String,
    /// Whether the guard counts it as that role without SET ROLE.
    is_inherited: bool,
}

/// A role in `writerRoles` or `sharedWith` that owns a guarded table, or is a member of its owner.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OwningRole {
    role: String,
    owner: String,
    /// `None` if the boundary lists no table.
    table: Option<String>,
}

/// The ways in which declared roles can write without a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sharing {
    writers: Vec<SharingWriter>,
    owners: Vec<OwningRole>,
    /// The members of the roles in `owners`.
    members: Vec<Members>,
}

impl Sharing {
    pub(crate) async fn read(
        session: &Session,
        spec: &PostgresBoundary,
        installed: &InstalledGuard,
    ) -> Result<Self, StoreError> {
        let declared = declared_roles(spec);
        let rows = session
            .prepared(
                include_str!("../queries/owning_roles.sql"),
                &[&oids(installed), &declared, &!spec.declared().has_tables()],
            )
            .await?;

        let owners: Vec<_> = rows
            .iter()
            .map(|row| OwningRole {
                role: row.get("role"),
                owner: row.get("owner"),
                table: row.get("name"),
            })
            .collect();

        let owning: Vec<_> = owners.iter().map(|owning| owning.role.as_str()).collect();
        let members = members::read(session, &owning, &spec.writer_roles).await?;
        Ok(Self {
            writers: sharing_writers(session, spec).await?,
            owners,
            members,
        })
    }

    /// Whether the guard admits this writer role's writes without a claim.
    pub(crate) fn admits_unclaimed(&self, writer: &str) -> bool {
        self.writers
            .iter()
            .any(|sharing| sharing.role == writer && sharing.is_inherited)
    }

    /// The limit `UnclaimedWritesPass`, if it applies.
    pub(crate) fn limit(&self, spec: &PostgresBoundary) -> Option<Finding> {
        if !spec.declared().has_tables() {
            return Some(Finding::limit_with_remedy(
                LimitName::UnclaimedWritesPass,
                NO_TRIGGERS.to_owned(),
            ));
        }

        let shared = self.writers.iter().find(|writer| writer.is_inherited).map(|writer| {
            let SharingWriter { role, shared, .. } = writer;
            let through = if role == shared { String::new() } else { format!(" through role {shared:?}") };
            format!("writer {role:?} is in sharedWith{through}, so a write that loses its claim is admitted")
        });

        let owning = self
            .owners
            .iter()
            .find(|owning| spec.writer_roles.contains(&owning.role));
        let cause = shared.or_else(|| {
            let (role, table) = owning.and_then(|owning| Some((&owning.role, owning.table.as_ref()?)))?;
            Some(format!(
                "writer {role:?} owns table {table}, so it can disable the guard and write without a claim"
            ))
        })?;

        Some(Finding::limit_with_remedy(
            LimitName::UnclaimedWritesPass,
            format!("{cause}: {OWN_ROLE}"),
        ))
    }

    /// Removes the privileges of declared roles that own a table: they add nothing to the ownership, which
    /// `sharedWith` or the limit already accounts for. The same holds for what their members get through them.
    /// A function that lends the privileges to a writer remains a bypass, unless the limit applies. Adds the
    /// writers that can switch to a shared role.
    pub(crate) fn adjust(&self, spec: &PostgresBoundary, access: &mut WriteAccess) {
        let owns = |role: &str| self.owners.iter().any(|owning| owning.role == role);
        let is_inherited = |RolePrivilege { actor, via, .. }: &RolePrivilege| {
            self.members
                .iter()
                .any(|owning| owning.all.contains(actor) && owning.parents.contains(via))
        };
        access.privileges.retain(|privilege| {
            !(owns(&privilege.actor)
                || !privilege.is_writer && (owns(&privilege.via) || is_inherited(privilege)))
        });

        let is_limited = self.limit(spec).is_some();
        access.indirect_writes.retain(|write| {
            let is_owner =
                |role: &str| owns(role) || self.owners.iter().any(|owning| owning.owner == role);
            write.by_writer && !is_limited || !write.runs_as.as_deref().is_some_and(is_owner)
        });

        // A login that switches to a shared writer role has that role's limit.
        let is_writer = |role: &String| spec.writer_roles.contains(role);
        let switching = self
            .writers
            .iter()
            .filter(|SharingWriter { role, shared, .. }| {
                !self.admits_unclaimed(role)
                    && !owns(role)
                    && (is_writer(role) || !is_writer(shared))
            });
        access.indirect_writes.extend(switching.map(|SharingWriter { role, shared, .. }| IndirectWrite {
            text: format!(
                "writer {role:?} can SET ROLE to {shared:?}, which is in sharedWith and needs no claim: REVOKE {} \
                 FROM {}",
                escape_identifier(shared),
                escape_identifier(role)
            ),
            runs_as: None,
            by_writer: true,
        }));
    }
}

/// The writers that are, or can become, a role in `sharedWith`.
async fn sharing_writers(
    session: &Session,
    spec: &PostgresBoundary,
) -> Result<Vec<SharingWriter>, StoreError> {
    if spec.shared_with.is_empty() {
        return Ok(Vec::new());
    }

    let exempt: Vec<&str> = spec
        .exempt_roles
        .iter()
        .map(|exempt| exempt.role.as_str())
        .collect();
    let sql = bypass::role_query(include_str!("../queries/sharing_writers.sql"));
    let rows = session
        .prepared(&sql, &[&spec.writer_roles, &spec.shared_with, &exempt])
        .await?;

    Ok(rows
        .iter()
        .map(|row| SharingWriter {
            role: row.get("role"),
            shared: row.get("shared"),
            is_inherited: row.get("is_inherited"),
        })
        .collect())
}

/// The limit `NoClaimSeen`, if it applies. Without it, an application that never sets a claim and writes as a
/// role in `sharedWith` would be `Enforced` beside an unused writer role.
pub(crate) fn no_claim_seen(template: &GuardTemplate, record: &FenceRecord) -> Option<Finding> {
    let is_seen = record.claim_seen == Some(template.layout.writers_hash());
    (template.awaits_claim() && !is_seen).then(|| {
        if template.layout.lists_no_tables() {
            let detail = "no role in spec.postgres.writerRoles has called fencedlock.take_checked yet, so the workers may \
                          be running without the library: run a worker once, and allow a minute";
            return Finding::limit(LimitName::NoClaimSeen, detail);
        }
        sql_rules::no_claim_seen("role", "spec.postgres.writerRoles")
    })
}

pub(crate) fn declared_roles(spec: &PostgresBoundary) -> Vec<&str> {
    spec.writer_roles
        .iter()
        .chain(&spec.shared_with)
        .map(String::as_str)
        .collect()
}

pub(crate) fn oids(installed: &InstalledGuard) -> Vec<Oid> {
    installed.tables.iter().map(|table| table.oid).collect()
}
