//! Warns about the privileges in the catalogue that would keep the proposed boundary from being proven.

use std::collections::BTreeSet;

use fencedlock_store::catalogue::{Catalogue, Role, Table};
use postgres_protocol::escape::escape_identifier;

use super::{dialect::Dialect, tables::Proposal};

/// The number of tables that a note names.
const MAX_TABLES: usize = 8;

/// A note for each privilege that lets a role bypass the guard's triggers.
pub(super) fn notes(catalogue: &Catalogue, proposal: &Proposal, dialect: &Dialect) -> Vec<String> {
    let tables: Vec<_> = catalogue
        .tables
        .iter()
        .filter(|table| proposal.includes(table))
        .collect();
    let mut notes = trigger_privileges(catalogue, &tables);

    for role in catalogue
        .roles
        .iter()
        .filter(|role| role.can_login && !role.is_administrator)
    {
        notes.extend(role.bypasses.iter().map(|bypass| {
            format!(
                "Role {:?} {bypass}, which counts as a bypass of the guard: revoke that.",
                role.name
            )
        }));
    }

    let writer = &proposal.writer;
    if dialect.has_revocable_ownership && tables.iter().any(|table| table.owners.contains(writer)) {
        notes.push(format!(
            "User {writer:?} has DROP, ALTER or TRIGGER on a guarded table, as after GRANT ALL, and could bypass the \
             guard. If it runs no migrations, revoke those privileges and run init again."
        ));
    }
    notes
}

/// The note for an operator that has more privileges than it needs.
pub(super) fn demotion(catalogue: &Catalogue, operator: &str, dialect: &Dialect) -> Option<String> {
    (catalogue.is_administrator(operator) && dialect.advises_demotion).then(|| {
        format!(
            "The operator's role {operator:?} exists, and is an administrator or a member of one. It does not need \
             that: once roles.sql is applied, revoke it."
        )
    })
}

/// A note for each role that may create triggers on a PostgreSQL table that it does not own.
fn trigger_privileges(catalogue: &Catalogue, tables: &[&Table]) -> Vec<String> {
    let is_usable = |grantee: &String| {
        let uses = |role: &Role| {
            role.can_login && !role.is_administrator && role.inherits.contains(grantee)
        };
        grantee.is_empty() || catalogue.roles.iter().any(uses)
    };
    let grantees: BTreeSet<_> = tables
        .iter()
        .flat_map(|table| &table.trigger_grantees)
        .filter(|grantee| is_usable(grantee))
        .collect();

    grantees
        .into_iter()
        .map(|grantee| revoke_trigger_note(grantee, tables))
        .collect()
}

/// The note with the statement that revokes TRIGGER from a role. The empty name stands for PUBLIC.
fn revoke_trigger_note(grantee: &String, tables: &[&Table]) -> String {
    let affected: Vec<_> = tables
        .iter()
        .filter(|table| table.trigger_grantees.contains(grantee))
        .collect();
    let mut names: Vec<_> = if affected.len() > MAX_TABLES {
        affected
            .iter()
            .map(|table| escape_identifier(&table.schema))
            .collect()
    } else {
        let qualified = |table: &&&Table| {
            [&table.schema, &table.name]
                .map(|name| escape_identifier(name))
                .join(".")
        };
        affected.iter().map(qualified).collect()
    };
    names.dedup();

    let scope = if affected.len() > MAX_TABLES {
        "ALL TABLES IN SCHEMA "
    } else {
        ""
    };
    let role = if grantee.is_empty() {
        "PUBLIC".to_owned()
    } else {
        escape_identifier(grantee)
    };
    format!(
        "{role} may create triggers, as after GRANT ALL, and could bypass the guard. Run: REVOKE TRIGGER ON \
             {scope}{} FROM {role}",
        names.join(", ")
    )
}
