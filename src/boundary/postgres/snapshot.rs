//! The part of a boundary's state that is cheap to read: a few catalogue queries, no probe, and no lock on
//! the application's tables.

use super::{
    guard::{self, Declaration, InstalledGuard},
    markers::MarkerQuery,
    roles_in_use::{self, RolesInUse},
    session::Session,
    sharing,
    template::GuardTemplate,
};
use crate::{
    api::{GuardMode, PostgresBoundary},
    boundary::error::BackendError,
    digest::hash,
};

/// The boundary of which snapshots are taken.
pub(super) struct PolledBoundary {
    /// A [template for reading](GuardTemplate::for_reading).
    pub(super) template: GuardTemplate,
    pub(super) spec: PostgresBoundary,
    /// The declaration of a managed guard; `None` for a conditional update.
    pub(super) managed: Option<Declaration>,
}

/// The result of one check.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshot {
    /// A digest of everything whose change calls for an examination at once.
    pub(super) state: String,
    /// The count of mode Observe.
    pub(super) would_refuse: i64,
    /// The fence's epoch, which only a restore lowers.
    pub(super) epoch: i64,
    /// Whether an installed guard needs repair.
    pub(super) needs_repair: bool,
    /// Whether it shows, without an earlier snapshot to compare with, that nothing changed while the operator
    /// was down.
    pub(super) confirms_status: bool,
    /// Shows cheaply whether this snapshot still holds. Without it, each check takes a new one.
    pub(super) marker_query: Option<MarkerQuery>,
}

impl Snapshot {
    /// A check that the server refused.
    pub(super) fn failed(error: &BackendError) -> Self {
        Self { state: error.to_string(), ..Self::default() }
    }
}

impl PolledBoundary {
    /// Takes a snapshot.
    pub(super) async fn read(&self, session: &Session) -> Result<Snapshot, BackendError> {
        let installed = guard::read_without_canary(session.reader(), &self.template).await?;
        self.snapshot(session, &installed).await
    }

    /// Takes a snapshot of a guard that was already read.
    pub(super) async fn snapshot(
        &self,
        session: &Session,
        installed: &InstalledGuard,
    ) -> Result<Snapshot, BackendError> {
        // It changes with a failover or a physical restore, which keep the catalogue as it is.
        let started = &session.server_start;
        let template = &self.template;
        let Some(declaration) = &self.managed else {
            let state = digest(&(started, &installed.tables));
            return Ok(Snapshot { state, marker_query: Some(MarkerQuery::default()), ..Snapshot::default() });
        };
        let Some(record) = installed.record.as_ref().filter(|record| record.serves(declaration)) else {
            return Ok(Snapshot { state: digest(&installed.tables), ..Snapshot::default() });
        };
        let RolesInUse { limit, is_settled } =
            roles_in_use::check(session, template, &self.spec, record).await?;
        let no_claim_seen = sharing::no_claim_seen(template, record);
        let limits =
            (limit.is_some(), no_claim_seen.is_some(), sharing::sharing_writers(session, &self.spec).await?);
        let mode = installed.mode(template);
        let needs_repair = mode.is_none() || installed.lacks_trigger();
        let guard = (&installed.hash, record.oid, &record.nonce, record.is_unlogged, record.keys);
        let would_refuse = if mode == Some(GuardMode::Observe) { record.refused } else { 0 };
        Ok(Snapshot {
            state: digest(&(started, &installed.tables, guard, record.takes.are_refused(), limits)),
            would_refuse,
            epoch: record.epoch.max(record.sequence_epoch),
            needs_repair,
            confirms_status: !needs_repair
                && installed.missing.is_empty()
                && would_refuse == 0
                && limit.is_none()
                && record.records_roles
                && !record.takes.are_enabled
                && record.keys.is_none()
                && !template.layout.is_shared,
            marker_query: Some(MarkerQuery::of_guard(template, mode, record, !is_settled)),
        })
    }
}

fn digest(state: &impl std::fmt::Debug) -> String {
    hash([format!("{state:?}").as_str()])
}
