//! Lists what `roles.sql` grants, for the checklist.

use std::collections::BTreeSet;

use fencedlock_store::catalogue::Catalogue;

use super::tables::Proposal;

/// Describes the statements of `roles.sql` for PostgreSQL.
pub(super) fn postgres(
    operator: &str,
    proposal: &Proposal,
    catalogue: Option<&Catalogue>,
) -> Vec<String> {
    let mut grants = vec![format!(
        "CONNECT and CREATE on the database to {operator:?}"
    )];
    if proposal.has_triggers() {
        grants.extend(for_triggers(operator, proposal, catalogue));
    }
    grants.push(format!(
        "pg_read_all_stats and pg_signal_backend to {operator:?}"
    ));
    grants.push(
        "if the operator has another login in this database: the schema fencedlock to you, and USAGE and CREATE on it to each login"
            .to_owned(),
    );
    grants
}

/// Describes the grants that triggers need. Without the catalogue, the tables' owners are unknown.
fn for_triggers(operator: &str, proposal: &Proposal, catalogue: Option<&Catalogue>) -> Vec<String> {
    let applications: BTreeSet<_> = proposal
        .shared_with
        .iter()
        .chain([&proposal.writer])
        .collect();

    let membership = |role: &String, purpose: &str| {
        format!("membership in role {role:?} to {operator:?}, {purpose}")
    };
    let mut grants: Vec<_> = applications
        .into_iter()
        .map(|role| membership(role, "to test the guard as that role"))
        .collect();

    let new_owner = format!("{operator}_tables");
    let replacement = |owner: &str| {
        format!(
            "the ownership of the guarded tables of {owner}, and USAGE on their schemas, to the NOLOGIN role \
             {new_owner:?}; membership in that role to the former owner and to {operator:?}"
        )
    };

    if let Some(catalogue) = catalogue {
        let tables = catalogue
            .tables
            .iter()
            .filter(|table| proposal.includes(table));
        for owner in tables
            .flat_map(|table| &table.owners)
            .collect::<BTreeSet<_>>()
        {
            grants.push(if catalogue.is_administrator(owner) {
                replacement(&format!("the administrator {owner:?}"))
            } else {
                membership(owner, "which owns a guarded table, to install the guard")
            });
        }
    } else {
        grants.push(format!(
            "membership in each owner of a guarded table to {operator:?}, unless it is an administrator"
        ));
        grants.push(replacement("each administrator"));
    }

    grants
}

/// The GRANT statements of a MySQL script. A comment after one tells on which servers it applies.
pub(super) fn mysql(script: &str) -> Vec<String> {
    let describe = |line: &str| {
        let statement = line.trim().strip_prefix("grant ")?;
        Some(match statement.rsplit_once("; -- ") {
            Some((statement, condition)) if !condition.ends_with(';') => {
                format!("{statement} ({condition})")
            }
            _ => statement.trim_end_matches(';').to_owned(),
        })
    };
    script.lines().filter_map(describe).collect()
}
