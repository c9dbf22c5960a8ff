//! The state of a boundary that polls compare: a few catalogue queries, and no probe.

use fencedlock_core::{
    api::{GuardMode, PostgresBoundary},
    util::digest::hash,
};
use fencedlock_store::{PolledFence, StoreError, Timers, change_detector::Indicators};
use futures::future::BoxFuture;

use super::markers::MarkerQuery;
use crate::{
    Session,
    audit::{bypass::DatabaseFacts, sharing},
    guard::{
        Declaration, FenceRecord, GuardTemplate, InstalledGuard,
        names::{FUNCTIONS, HOLD_FUNCTIONS, OPTIONAL_RELATIONS, RELATIONS, ROLE_SEQUENCES, SCHEMA},
        roles_in_use,
        roles_in_use::RolesInUse,
        template::OPTIONAL_FUNCTIONS,
        termination,
    },
};

/// The boundary of which snapshots are taken.
pub struct PolledBoundary {
    /// A [template for reading](GuardTemplate::for_reading).
    pub template: GuardTemplate,
    pub spec: PostgresBoundary,
    /// The declaration of a managed guard; `None` for a conditional update.
    pub(crate) managed: Option<Declaration>,
    pub(crate) auditor: Box<dyn Auditor>,
    /// The boundary that runs the rounds decides the time between them.
    pub(crate) timers: Timers,
}

/// Runs the part of a proof that audits privileges. Polls compare its findings instead of the privileges, so a
/// change that concerns other boundaries causes no proof.
pub(crate) trait Auditor: Send + Sync {
    /// Returns the findings, in a fixed order.
    fn findings<'a>(
        &'a self,
        session: &'a Session,
        facts: &'a DatabaseFacts,
        subject: &'a PolledBoundary,
        installed: &'a InstalledGuard,
    ) -> BoxFuture<'a, Result<Vec<String>, StoreError>>;
}

/// Digests of everything whose change calls for a proof at once. `None` stands for a part that was not read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Digests {
    /// The tables, the guard, and the privileges that it needs.
    pub(crate) guard: Option<String>,
    /// The findings of the [`Auditor`].
    pub(crate) audit: Option<String>,
    /// The targets that the writer roles may write.
    pub(crate) writable: Option<String>,
    /// The ways in which the server may lose a commit.
    pub(crate) server: Option<String>,
}

impl Digests {
    /// Takes the parts that were not read from `other`.
    pub(crate) fn or(self, other: &Self) -> Self {
        Self {
            guard: self.guard.or_else(|| other.guard.clone()),
            audit: self.audit.or_else(|| other.audit.clone()),
            writable: self.writable.or_else(|| other.writable.clone()),
            server: self.server.or_else(|| other.server.clone()),
        }
    }

    fn of_guard(state: &impl std::fmt::Debug) -> Self {
        Self {
            guard: Some(digest(state)),
            ..Self::default()
        }
    }
}

/// The result of one poll.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) digests: Digests,
    pub(crate) indicators: Indicators,
    /// The fence of a managed guard that is in force.
    pub(crate) fence: Option<PolledFence>,
    /// Whether the operator moves that fence, and so has to admit its owner again after a restart.
    pub(crate) is_moved_by_operator: bool,
    /// Shows cheaply whether this snapshot still holds. Without it, each poll takes a new one.
    pub(crate) marker_query: Option<MarkerQuery>,
    /// Whether a managed guard has no fence in the database, so that no proof can count.
    pub(crate) is_uninstalled: bool,
}

impl Snapshot {
    /// A poll that the server refused.
    pub(crate) fn failed(error: &StoreError) -> Self {
        Self {
            digests: Digests::of_guard(error),
            ..Self::default()
        }
    }
}

impl PolledBoundary {
    /// Takes a snapshot of a guard that was already read. It has only the digest of the guard.
    pub(crate) async fn snapshot(
        &self,
        session: &Session,
        installed: &InstalledGuard,
    ) -> Result<Snapshot, StoreError> {
        // It changes with a failover or a physical restore, which keep the catalogue as it is.
        let started = &session.server_start;
        let template = &self.template;
        let tables = (
            &installed.tables,
            self.needed_privileges(session, installed).await?,
        );

        let Some(declaration) = &self.managed else {
            let digests = Digests::of_guard(&(started, tables));
            return Ok(Snapshot {
                digests,
                marker_query: Some(MarkerQuery::of_tables(&sharing::oids(installed))),
                ..Snapshot::default()
            });
        };

        let Some(record) = installed.record_in_force(template, declaration) else {
            let is_uninstalled = installed.record.is_none();
            return Ok(Snapshot {
                digests: Digests::of_guard(&tables),
                is_uninstalled,
                ..Snapshot::default()
            });
        };

        let RolesInUse { limit, is_settled } =
            roles_in_use::record_and_evaluate(session, template, &self.spec, record).await?;
        let no_claim_seen = sharing::no_claim_seen(template, record);
        let obstacle = termination::obstacle(session, &template.names, &self.spec, record).await?;
        let limits = (limit.is_some(), no_claim_seen.is_some(), &obstacle);

        let mode = installed.mode(template);
        let guard = (
            &installed.hash,
            &installed.hold_bodies,
            record.oid,
            &record.nonce,
            record.is_unlogged,
            record.keys,
        );

        let expected = GuardTemplate {
            operator: session.user.clone(),
            ..template.clone()
        };
        let is_flawless = limit.is_none()
            && obstacle.is_none()
            && installed.hash == Some(expected.expected_hash());
        let indicators = self.indicators(installed, record, mode, is_flawless);

        Ok(Snapshot {
            digests: Digests::of_guard(&(
                started,
                tables,
                guard,
                record.takes.are_refused(),
                limits,
            )),
            indicators,
            fence: Some(PolledFence {
                epoch: indicators.epoch,
                awaits_activation: record.is_moved_by_operator()
                    && record.is_from_other_incarnation,
            }),
            is_moved_by_operator: record.is_moved_by_operator(),
            marker_query: Some(MarkerQuery::of_guard(template, mode, record, !is_settled)),
            is_uninstalled: false,
        })
    }

    /// The counts and flags of an installed guard. `is_flawless`: it needs no upgrade, the writer roles are in use,
    /// and their sessions can be terminated.
    fn indicators(
        &self,
        installed: &InstalledGuard,
        record: &FenceRecord,
        mode: Option<GuardMode>,
        is_flawless: bool,
    ) -> Indicators {
        let needs_repair = mode.is_none() || installed.lacks_trigger();
        let would_refuse = if mode == Some(GuardMode::Observe) {
            record.refused
        } else {
            0
        };
        let refused = if mode == Some(GuardMode::Enforce) {
            record.refused.unsigned_abs()
        } else {
            0
        };
        let lacked_claim = record.last_refused.is_some_and(|last| !last.claimed);

        Indicators {
            would_refuse: would_refuse.unsigned_abs(),
            refused_with_claim: if lacked_claim { 0 } else { refused },
            refused_without_claim: if lacked_claim { refused } else { 0 },
            epoch: u64::try_from(record.epoch.max(record.sequence_epoch)).unwrap_or_default(),
            needs_repair,
            needs_examination: false,
            confirms_status: !needs_repair
                && installed.missing.is_empty()
                && would_refuse == 0
                && is_flawless
                && record.is_moved_by_operator()
                && !self.template.layout.is_shared,
        }
    }

    /// A digest of the privileges without which an installation, a probe or a take fails.
    async fn needed_privileges(
        &self,
        session: &Session,
        installed: &InstalledGuard,
    ) -> Result<Option<String>, StoreError> {
        let names = &self.template.names;
        let canary = names.canary();
        let of_both = |object| [names.plain(object), canary.plain(object)];

        let relations = RELATIONS
            .into_iter()
            .chain(OPTIONAL_RELATIONS)
            .chain(ROLE_SEQUENCES)
            .chain(["thing"]);
        let relations: Vec<_> = relations.flat_map(of_both).collect();
        let functions: Vec<_> = FUNCTIONS
            .into_iter()
            .chain(OPTIONAL_FUNCTIONS)
            .chain(HOLD_FUNCTIONS)
            .chain(["reset"])
            .flat_map(of_both)
            .collect();

        let tables = sharing::oids(installed);
        let roles = sharing::declared_roles(&self.spec);
        let sql = include_str!("../queries/needed_privileges.sql");
        Ok(session
            .prepared_one(sql, &[&tables, &roles, &SCHEMA, &relations, &functions])
            .await?
            .get("digest"))
    }
}

pub(crate) fn digest(state: &impl std::fmt::Debug) -> String {
    hash([format!("{state:?}").as_str()])
}
