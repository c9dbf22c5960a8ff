//! Reads the state of one boundary for a poll.

use std::{sync::Arc, time::Instant};

use fencedlock_core::{api::GuardMode, util::digest::hash};
use fencedlock_store::{Change, ChangeCallback, PollCallback, change_detector::Indicators};
use parking_lot::Mutex;

use super::round::Round;
use crate::{
    audit::{bypass::CatalogueFacts, server::server_bypasses},
    connection::{
        error::{Error, Result},
        server::Server,
        session::Session,
        tracker::{Audited, Snapshot, TrackedGuard, Tracker},
    },
    guard::{context::Context, installed::Installed, observed},
};

/// A boundary that is polled.
pub(crate) struct Member {
    pub(super) context: Context,
    pub(super) tracker: Arc<Tracker>,
    pub(super) on_change: ChangeCallback,
    pub(super) on_poll: PollCallback,
    /// The digest of the facts of the last bypass audit, and its result. Evaluating them takes long with many users.
    pub(super) last_audit: Mutex<Option<(u64, Audited)>>,
}

/// Summarizes a boundary's state for comparison with the next poll. `privileges` is the digest of all privileges.
pub(super) async fn snapshot(
    context: &Context,
    session: &mut Session,
    server: &Server,
    installed: &Installed,
    privileges: &str,
) -> Result<Snapshot> {
    let template = &context.template;
    let is_claim_seen =
        template.needs_claim_evidence() && observed::is_claim_seen(session, template).await?;
    let bypasses = server_bypasses(session, server, template).await?;

    let row = installed.row.as_ref();
    let guard = row.map(|row| (&row.nonce, &row.key_lock, row.is_removed));
    let state = (
        (
            server.identity(),
            server.not_durable(),
            server.has_replicas(),
            bypasses,
        ),
        (
            server.has_performance_schema(),
            privileges,
            installed.is_partial,
        ),
        (
            &installed.tables,
            installed.trigger_digest(template),
            &installed.unusable_own_tables,
            guard,
        ),
        installed.has_keys().then_some(&installed.procedures),
        is_claim_seen,
    );

    let needs_repair = installed.lacks_checks(template)
        || installed
            .tables
            .iter()
            .any(|table| !installed.is_current(template, &table.name));
    let is_damaged = !installed.missing.is_empty() || !installed.alterations(template).is_empty();

    Ok(Snapshot {
        digest: hash([format!("{state:?}").as_str()]),
        guard: Some(TrackedGuard {
            is_installed: installed.has_guard(),
            is_damaged: installed.has_guard() && !installed.is_partial && is_damaged,
            applied_floor: row
                .filter(|row| row.has_keys())
                .map(|row| row.applied_floor),
        }),
        indicators: Indicators {
            epoch: row.map_or(0, |row| row.epoch),
            needs_repair,
            ..Indicators::default()
        },
    })
}

impl Member {
    pub(super) fn is_uninstalled(&self) -> bool {
        self.tracker
            .guard()
            .is_some_and(|guard| !guard.is_installed)
    }

    pub(super) fn may_enforce_keys(&self) -> bool {
        let template = &self.context.template;
        let has_keys = template.has_keys
            || self
                .tracker
                .guard()
                .is_some_and(|guard| guard.applied_floor.is_some());
        has_keys && template.mode == GuardMode::Enforce
    }

    pub(super) async fn read(
        &self,
        session: &mut Session,
        server: &Server,
        round: &mut Round,
    ) -> Result<(Snapshot, Installed)> {
        let installed = self.context.read(session).await?;
        let context = &self
            .context
            .with_keys(installed.has_keys())
            .as_installed(&installed);

        let (_, privileges) = round.privileges(session).await?;
        let mut snapshot = snapshot(context, session, server, &installed, &privileges).await?;

        let counts = observed::count(session, &context.template).await;
        if context.template.mode == GuardMode::Observe {
            snapshot.indicators.would_refuse = counts?.unwrap_or_default().total
                + observed::count_stale(session, &context.template, &installed.logs).await?;
        } else if let Ok(Some(counts)) = counts {
            // A count that cannot be read must not hide a change of the guard.
            snapshot.indicators.refused_with_claim = counts.total - counts.unclaimed;
            snapshot.indicators.refused_without_claim = counts.unclaimed;
        }

        Ok((snapshot, installed))
    }

    /// Runs the bypass audit. Its findings are compared instead of what it reads, so a migration causes no
    /// proof of the boundaries that it does not concern.
    pub(super) async fn audit(
        &self,
        session: &mut Session,
        installed: &Installed,
        round: &mut Round,
    ) -> Result<Audited> {
        let (privileges, _) = round.privileges(session).await?;
        let audit =
            CatalogueFacts::read(session, &self.context.spec, installed, &privileges).await?;
        if installed.is_partial || audit.is_partial {
            return Err(Error::catalogue_busy());
        }

        let facts = audit.digest();
        let mut last = self.last_audit.lock();
        last.take_if(|(known, _)| *known != facts);
        let evaluate = || {
            let findings = audit.evaluate();
            let has_bypass = !findings.bypasses.is_empty();
            (
                facts,
                Audited {
                    findings: Some(findings.digest()),
                    has_bypass,
                    targets: None,
                },
            )
        };
        Ok(last.get_or_insert_with(evaluate).1)
    }

    /// Requests a proof if this poll calls for one. `began` is the start of its round.
    pub(super) fn report(&self, snapshot: Snapshot, audited: Audited, began: Instant) {
        let has_other_results = self.tracker.record_audit(audited, began);
        if self.tracker.record_check(snapshot, began) || has_other_results {
            (self.on_change)(Change::Guard);
        }
    }
}
