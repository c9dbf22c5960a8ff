//! Finds the effects of a guard that an application or a replica would notice.

use fencedlock_core::api::GuardMode;
use fencedlock_store::side_effect::SideEffect;

use super::{
    context::Context,
    installed::{GuardRow, Installed},
    template::Template,
};
use crate::connection::{error::Result, server::Server, session::Session};

/// The effects that the guard has on this server, and that the boundary does not accept.
pub(crate) async fn unaccepted(
    context: &Context,
    session: &mut Session,
    server: &Server,
) -> Result<Vec<SideEffect>> {
    let mut effects = Vec::from_iter(unaccepted_on_replicas(context, server));

    let conflicts = SideEffect {
        name: "SnapshotConflicts",
        consequence: "innodb_snapshot_isolation is on, so the guard's read of the fence can fail a transaction with \
                      error 1020, even in mode Observe. Writes with a fresh claim or without one are not affected"
            .to_owned(),
    };
    let observes_tables =
        context.template.mode == GuardMode::Observe && context.template.has_tables;
    if observes_tables && !conflicts.is_accepted(&context.accepted_effects) {
        let rows = session
            .query("show global variables like 'innodb_snapshot_isolation'")
            .await?;
        effects.extend(
            rows.iter()
                .any(|row| row.text(1) == "ON")
                .then_some(conflicts),
        );
    }

    Ok(effects)
}

/// Whether an unaccepted effect keeps a proof from installing: a new guard, or new routines of an old one.
pub(crate) fn withholds(effect: &SideEffect, template: &Template, installed: &Installed) -> bool {
    let adds_transactions =
        template.is_checked() && !installed.row.as_ref().is_some_and(GuardRow::is_checked);
    let is_outdated = || {
        installed
            .tables
            .iter()
            .any(|table| installed.lacks_snapshot_check(template, &table.name))
    };
    installed.is_new() || *effect == filtered_replicas() && (adds_transactions || is_outdated())
}

/// The effect of creating a routine, if this server has a replica and the boundary does not accept it.
pub(crate) fn unaccepted_on_replicas(context: &Context, server: &Server) -> Option<SideEffect> {
    Some(filtered_replicas())
        .filter(|effect| server.has_replicas() && !effect.is_accepted(&context.accepted_effects))
}

/// A filter on tables skips CREATE SCHEMA, but no statement on a routine. The primary cannot see its replicas' filters.
pub(crate) fn filtered_replicas() -> SideEffect {
    SideEffect {
        name: "FilteredReplicas",
        consequence: "a replica is connected. If it has replicate_wild_do_table or replicate_wild_ignore_table, creating \
                      the guard's routines can stop it: first run CREATE SCHEMA fencedlock on each such replica"
            .to_owned(),
    }
}
