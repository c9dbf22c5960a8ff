//! The installed guard, and its comparison with the expected one. Pure: `reading` reads it, and `install`
//! makes the changes.

use fencedlock_core::{
    api::GuardMode,
    epoch::{Epoch, Holder},
};
use fencedlock_rules::findings::evidence::BoundaryEvidence;
use fencedlock_store::{Fence, StoreError};
use k8s_openapi::jiff::Timestamp;
use tokio_postgres::types::Oid;

use super::{
    bodies::ADMIT_OTHER_WRITERS,
    check_protocol::SharedChecks,
    failure,
    layout::Checks,
    names::{FUNCTIONS, OPENED, ObjectNames},
    tables::{GuardedTable, KeyCheck, MissingTable},
    template::{Epochs, GuardTemplate, IGNORE_ERRORS},
};

/// The entry in the fence's list of guarded tables for a declared table that did not exist at installation.
pub(crate) const NOT_YET_CREATED: Oid = 0;

/// The row of the fence table, which records the installation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct FenceRecord {
    pub lock: String,
    pub epoch: i64,
    /// The claim that the guard admits.
    pub claim: Option<String>,
    /// The epoch in its sequence, 0 when it was never set. With keys, it anticipates the skip of a new incarnation.
    pub(crate) sequence_epoch: i64,
    /// The number of the present incarnation; `None` for a guard of an earlier version.
    pub(crate) incarnation: Option<i64>,
    /// Whether the fence was last moved in another incarnation, so that it admits no claim.
    pub(crate) is_from_other_incarnation: bool,
    pub refused: i64,
    /// The last refused writer; `None` if there was none, or an earlier version counted it.
    pub last_refused: Option<RefusedWriter>,
    pub(crate) nonce: String,
    pub(super) boundary_uid: String,
    pub generation: i64,
    pub guard: String,
    pub guarded: Vec<Oid>,
    pub(crate) oid: Oid,
    pub(crate) is_unlogged: bool,
    pub takes: TakeState,
    /// Whether the guard records which roles are in use. Those of earlier versions do not.
    pub(crate) records_roles: bool,
    /// The hash of the writer roles at the time when one of them used a valid claim.
    pub(crate) claim_seen: Option<i64>,
    /// Whether the guard records [`Self::last_claim_at`]. Those that do not also lack the snapshot check.
    pub(crate) records_claim_time: bool,
    /// When a writer role last used a valid claim, by the operator's clock.
    pub last_claim_at: Option<Timestamp>,
    /// The state of the fences per key; `None` for a guard with one fence.
    pub keys: Option<KeyState>,
    pub(crate) open_state: OpenState,
    /// The qualified names of the sequences and the log that do not exist. Not every guard has all of them.
    pub(super) absent_relations: Vec<String>,
}

/// The value of the sequence [`OPENED`] in [`OpenState::Open`]. A closed guard's sequence has none.
pub(super) const OPEN: i64 = 1;
/// Its value in [`OpenState::Closing`].
pub(super) const CLOSING: i64 = 2;

/// Whether a guard was opened for writes without a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenState {
    /// An earlier version installed it, so it cannot be opened.
    Unsupported,
    Closed,
    Open,
    /// It refuses such writes again, and those that it admitted may still commit.
    Closing,
}

/// The properties of the objects behind the fences per key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyState {
    pub(crate) is_unlogged: bool,
    /// Whether each value of the epoch sequence exceeds all earlier ones, also those of other sessions.
    pub(crate) do_epochs_rise: bool,
    /// Whether the shared functions exist, which find a lock's functions by its name.
    pub(super) has_shared_functions: bool,
    pub(super) shared_checks: SharedChecks,
}

/// The state for owners that take the fence themselves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TakeState {
    /// Whether the `take` function exists.
    pub(crate) are_enabled: bool,
    /// Whether the shared `take` and `floor` functions exist, which find a lock's boundaries by its name.
    pub(super) has_shared_functions: bool,
    /// The floor that is added to fencing tokens.
    pub floor: i64,
    /// The number of refused takes since the last successful one.
    pub refused: i64,
}

impl TakeState {
    /// Whether enough takes in a row were refused to change the verdict.
    pub(crate) fn are_refused(self) -> bool {
        BoundaryEvidence {
            refused_takes: u64::try_from(self.refused).unwrap_or_default(),
            ..BoundaryEvidence::default()
        }
        .refuses_takes()
    }
}

/// The last writer that was refused, or would have been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RefusedWriter {
    pub role: Oid,
    /// The server's process.
    pub(crate) pid: i32,
    /// Whether it claimed the lock at all.
    pub(crate) claimed: bool,
}

impl RefusedWriter {
    /// Unpacks the value that the guard stores in a sequence, because only sequences survive a rollback.
    pub(super) fn unpack(packed: i64) -> Option<Self> {
        let role = packed >> 31;
        let pid = (packed >> 1) & 0x3fff_ffff;
        Some(Self {
            role: Oid::try_from(role).ok().filter(|role| *role != 0)?,
            pid: i32::try_from(pid).ok()?,
            claimed: packed & 1 == 1,
        })
    }
}

/// The installed parts of a guard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InstalledGuard {
    /// `None` when there is no fence.
    pub record: Option<FenceRecord>,
    /// The bodies of the functions in the order of [`FUNCTIONS`], and of the optional ones that exist; `None` when
    /// one is missing or is not SECURITY DEFINER.
    pub(super) bodies: Option<Vec<String>>,
    /// The hash of these bodies.
    pub hash: Option<String>,
    /// The bodies of the functions that begin and end a hold, as far as they exist with intact attributes.
    pub(crate) hold_bodies: Vec<String>,
    pub tables: Vec<GuardedTable>,
    pub missing: Vec<MissingTable>,
    /// The shared tables that still have the guard, although they are no longer declared.
    pub(crate) undeclared: Vec<Oid>,
    /// Whether the guard and its canary are both what the template renders.
    pub(crate) has_canary: bool,
}

/// The generation of a manually installed guard.
pub(crate) const MANUAL_GENERATION: i64 = 0;

/// The differences between the installed guard and the expected one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Differences {
    /// Descriptions of the parts that were removed or altered after installation.
    pub(crate) altered: Vec<String>,
    /// Whether an installation, upgrade or repair is needed.
    pub(crate) is_incomplete: bool,
    /// Tables, partitions and children that came later and have no trigger yet.
    pub(crate) unguarded: Vec<String>,
}

/// One version of a declaration: the WriteBoundary's uid and its generation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Declaration {
    pub(crate) uid: String,
    pub(crate) generation: i64,
}

impl Declaration {
    /// Returns the error for a later generation that is already installed.
    pub(crate) fn superseded_error(&self, later: i64) -> StoreError {
        StoreError::refused(format!(
            "generation {later} of this boundary is installed already, and this is generation {}",
            self.generation
        ))
    }
}

impl FenceRecord {
    /// Whether the script of `fencedlock guard print` installed the guard.
    pub(crate) const fn is_manual(&self) -> bool {
        self.generation == MANUAL_GENERATION
    }

    /// Whether the guard was installed for this declaration. A manually installed guard serves every
    /// declaration.
    pub(crate) fn serves(&self, declaration: &Declaration) -> bool {
        self.is_manual()
            || self.boundary_uid == declaration.uid && self.generation == declaration.generation
    }

    /// Whether no boundary with another UID has adopted the guard.
    pub(crate) fn belongs_to(&self, uid: &str) -> bool {
        self.boundary_uid.is_empty() || self.boundary_uid == uid
    }

    /// Whether the guard was neither removed nor opened.
    pub(crate) fn is_closed(&self) -> bool {
        !self.guard.is_empty() && !self.is_open()
    }

    /// Whether the guard is closed, or is closing and already refuses writes.
    pub(crate) fn is_closed_or_closing(&self) -> bool {
        !self.guard.is_empty() && self.open_state != OpenState::Open
    }

    /// Whether the guard was opened, and has not finished closing.
    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.open_state, OpenState::Open | OpenState::Closing)
    }

    /// Whether the guard is open, or was installed manually and lacks this boundary's UID. Without the UID, the
    /// deletion of an earlier boundary could still open it.
    pub(crate) fn needs_adoption(&self, uid: &str) -> bool {
        match self.open_state {
            OpenState::Unsupported => false,
            OpenState::Closed => self.is_manual() && self.boundary_uid != uid,
            OpenState::Open | OpenState::Closing => true,
        }
    }

    /// The generation that was installed, when it is a later one of the same declaration.
    pub(crate) fn later_generation(&self, declaration: &Declaration) -> Option<i64> {
        (self.boundary_uid == declaration.uid && self.generation > declaration.generation)
            .then_some(self.generation)
    }

    /// Whether only the operator moves the fence, for the owners of a Lease.
    pub(crate) const fn is_moved_by_operator(&self) -> bool {
        !self.takes.are_enabled && self.keys.is_none()
    }

    /// Whether all claims and tickets from before this floor are void, in a guard with keys.
    pub(crate) fn has_applied_floor(&self, floor: Epoch) -> bool {
        u64::try_from(self.epoch).is_ok_and(|applied| applied >= floor.get())
    }

    /// The fence, if it is above an epoch.
    pub(crate) fn fence_above(&self, names: &ObjectNames, epoch: Epoch) -> Option<Fence> {
        self.fence(names).filter(|fence| fence.epoch > epoch)
    }

    /// Returns the fence, or `None` before the first owner. It has no holder while the sequence is ahead of
    /// the row.
    pub(crate) fn fence(&self, names: &ObjectNames) -> Option<Fence> {
        let epoch = u64::try_from(self.epoch.max(self.sequence_epoch))
            .ok()
            .and_then(|epoch| Epoch::new(epoch).ok())?;
        let prefix = format!("{}{}@", names.claim_prefix(), self.epoch);
        let holder = self
            .claim
            .as_deref()
            .filter(|_| self.epoch == self.sequence_epoch)
            .and_then(|claim| claim.strip_prefix(&prefix));
        Some(Fence {
            epoch,
            holder: holder.and_then(|holder| Holder::new(holder).ok()),
        })
    }
}

impl InstalledGuard {
    /// The fence, if there is one that ever had an owner.
    pub(crate) fn fence(&self, names: &ObjectNames) -> Option<Fence> {
        self.record.as_ref().and_then(|record| record.fence(names))
    }

    /// The fence's row, if the guard was installed for this declaration, and is not open although it should enforce.
    pub(crate) fn record_in_force(
        &self,
        template: &GuardTemplate,
        declaration: &Declaration,
    ) -> Option<&FenceRecord> {
        let may_be_open = template.mode == GuardMode::Observe;
        self.record
            .as_ref()
            .filter(|record| record.serves(declaration) && (may_be_open || !record.is_open()))
    }

    /// Whether a guard was installed and not removed.
    pub(crate) fn has_guard(&self) -> bool {
        self.record
            .as_ref()
            .is_some_and(|record| !record.guard.is_empty())
    }

    /// Compares the installed guard with the expected one. Pure.
    pub(crate) fn differences(
        &self,
        template: &GuardTemplate,
        declaration: &Declaration,
    ) -> Differences {
        let mut differences = Differences::default();
        let Some(record) = &self.record else {
            return Differences {
                is_incomplete: true,
                ..differences
            };
        };

        let is_current = record.serves(declaration);
        if self.hash.as_ref() != Some(&record.guard) && !record.guard.is_empty() {
            differences
                .altered
                .push("a function of the guard is missing or was altered".to_owned());
        }

        let is_up_to_date = is_current && self.hash == Some(template.expected_hash());
        let is_for_declaration = is_up_to_date || is_current && self.is_made_for(template);
        differences.altered.extend(self.failure());
        if is_for_declaration && template.has_keys() && record.keys.is_none() {
            differences
                .altered
                .push("the table of the keys' fences is missing".to_owned());
        }

        // Triggers rely on neither function, and another role may own them.
        let lacks_checks = template.has_keys()
            && record.keys.is_some_and(|keys| match keys.shared_checks {
                SharedChecks::Missing => true,
                SharedChecks::Altered => template.layout.checks != Checks::Triggers,
                SharedChecks::Intact => false,
            });
        if is_up_to_date && lacks_checks && template.layout.checks != Checks::Triggers {
            differences.altered.push(
                "function fencedlock.enter or fencedlock.take_checked is missing or was altered"
                    .to_owned(),
            );
        }

        let lacks_hold_functions = is_up_to_date && !self.has_hold_functions(template);
        if lacks_hold_functions {
            differences
                .altered
                .push("a function that begins or ends a hold is missing or was altered".to_owned());
        }

        let has_shared_functions = match template.epochs {
            Epochs::Operator => true,
            Epochs::Tokens => record.takes.has_shared_functions,
            Epochs::Database => record.keys.is_some_and(|keys| keys.has_shared_functions),
        };
        differences.is_incomplete = !is_up_to_date
            || self.failure().is_some()
            || !has_shared_functions
            || lacks_checks
            || lacks_hold_functions
            || record.lock != template.names.lock
            || template.mode == GuardMode::Enforce && !self.has_canary
            || self.lacks_trigger()
            || !self.undeclared.is_empty();

        self.compare_triggers(
            template,
            record,
            is_current,
            is_for_declaration,
            &mut differences,
        );
        differences
    }

    fn has_hold_functions(&self, template: &GuardTemplate) -> bool {
        let expected: Vec<_> = template
            .hold_functions()
            .map(|function| template.body(function))
            .collect();
        !template.has_keys() || self.hold_bodies == expected
    }

    /// Adds the tables whose triggers are missing or altered to `differences`.
    ///
    /// `is_current`: the guard was installed for this declaration. `is_for_declaration`: in addition, its functions
    /// were [made for](Self::is_made_for) it.
    fn compare_triggers(
        &self,
        template: &GuardTemplate,
        record: &FenceRecord,
        is_current: bool,
        is_for_declaration: bool,
        differences: &mut Differences,
    ) {
        let was_installed = !record.guard.is_empty() && is_current;
        let is_replaced = self.is_a_table_replaced(record);

        for table in self.tables.iter().filter(|table| table.kind != 'f') {
            let name = &table.name;
            let was_guarded = record.guarded.contains(&table.oid);
            let Some(trigger) = &table.trigger else {
                if was_guarded {
                    differences
                        .altered
                        .push(format!("the trigger on {name} is missing"));
                } else if was_installed && table.is_root && !table.is_by_wildcard && is_replaced {
                    differences.altered.push(format!(
                        "{name} was replaced by another table, which has no trigger"
                    ));
                } else if was_installed {
                    differences.unguarded.push(name.clone());
                }
                continue;
            };

            // A shared table's triggers follow the declaration, so they may also differ until an upgrade.
            let must_match = was_guarded && is_for_declaration
                || !trigger.is_shared && !template.layout.is_shared;
            let defect = match trigger.defect() {
                None if must_match && !trigger.is_as_declared => Some("was altered"),
                None if must_match && table.key_check == KeyCheck::Broken => {
                    Some("for its keyColumn was altered")
                }
                defect => defect,
            };
            differences
                .altered
                .extend(defect.map(|defect| format!("the trigger on {name} {defect}")));
        }
    }

    /// Whether a table that is declared by name took the place of a guarded one. A table without a trigger is
    /// new instead, if it did not exist at installation or every guarded table is still there.
    fn is_a_table_replaced(&self, record: &FenceRecord) -> bool {
        let awaited = record
            .guarded
            .iter()
            .filter(|oid| **oid == NOT_YET_CREATED)
            .count();

        let is_new = |table: &&GuardedTable| {
            table.is_root && !table.is_by_wildcard && table.trigger.is_none()
        };
        let is_gone = |oid: &Oid| {
            *oid != NOT_YET_CREATED && self.tables.iter().all(|table| table.oid != *oid)
        };

        self.tables.iter().filter(is_new).count() + self.missing.len() > awaited
            && record.guarded.iter().any(is_gone)
    }

    /// Whether a table gets its triggers in a transaction of its own, which no activation waits for. A
    /// wildcard can match hundreds of tables, which cannot be locked at once without stalling their writers.
    /// A trigger that was removed or disabled is always repaired at once.
    pub(crate) fn is_deferred(&self, table: &GuardedTable) -> bool {
        let was_guarded = self
            .record
            .as_ref()
            .is_some_and(|record| record.guarded.contains(&table.oid));
        let is_damaged = table.is_unguarded() && (was_guarded || table.trigger.is_some());
        table.is_by_wildcard && table.needs_trigger() && !is_damaged
    }

    /// The tables whose triggers an installation creates or replaces in its own transaction.
    pub(crate) fn tables_to_repair(&self) -> impl Iterator<Item = &GuardedTable> {
        self.tables
            .iter()
            .filter(|table| table.needs_trigger() && !self.is_deferred(table))
    }

    /// Whether there is a fence per key.
    pub(crate) fn has_keys(&self) -> bool {
        self.record
            .as_ref()
            .is_some_and(|record| record.keys.is_some())
    }

    /// Whether the functions are those that were installed for this lock, by any version.
    pub(crate) fn is_intact(&self, template: &GuardTemplate) -> bool {
        self.record.as_ref().is_some_and(|record| {
            record.lock == template.names.lock && self.hash.as_ref() == Some(&record.guard)
        })
    }

    /// Whether the functions are intact, and were installed by any version for the template's mode, kind of fence and
    /// shared tables. These decide what the triggers must be. A manually installed guard records no declaration, so
    /// only its functions tell an altered trigger from one that predates a change of the spec.
    fn is_made_for(&self, template: &GuardTemplate) -> bool {
        let has_same_sharing = if template.layout.is_shared {
            self.body_contains("guard", &template.fill(ADMIT_OTHER_WRITERS, &[]))
        } else {
            !self.body_contains("guard", "-- Shared tables")
        };

        self.mode(template) == Some(template.mode)
            && self.body_contains("guard", &template.names.object("keys")) == template.has_keys()
            && has_same_sharing
    }

    /// The fence's row, if the guard is intact and covers the declared tables, but its functions differ from the
    /// template's. Such a guard keeps refusing former owners, and only lacks an upgrade.
    pub(crate) fn outdated_record(
        &self,
        template: &GuardTemplate,
        declaration: &Declaration,
    ) -> Option<&FenceRecord> {
        self.record.as_ref().filter(|record| {
            record.serves(declaration)
                && record.takes.are_enabled == (template.epochs == Epochs::Tokens)
                && self.hash != Some(template.expected_hash())
                && self.is_made_for(template)
                && self.failure().is_none()
                && !self.lacks_trigger()
                && self.undeclared.is_empty()
        })
    }

    /// Whether `activate` of a guard with keys has the branch that recovers from a failover. Up to stored format 5,
    /// only `spec.epochFloor` voids the claims.
    pub(crate) fn can_void_claims(&self) -> bool {
        self.body_contains("activate", "if holder is null then")
    }

    /// Describes a missing relation without which the guard cannot run.
    pub(crate) fn failure(&self) -> Option<String> {
        let absent = &self.record.as_ref()?.absent_relations;
        let is_used_by_writes =
            |name: &&String| self.body_contains("guard", name) || self.body_contains("judge", name);
        if let Some(name) = absent.iter().find(is_used_by_writes) {
            return Some(failure::describe(
                &format!("{name} is missing"),
                self.body_contains("guard", IGNORE_ERRORS),
            ));
        }

        let name = absent.iter().find(|name| {
            self.bodies
                .iter()
                .flatten()
                .any(|body| body.contains(*name))
        })?;
        Some(format!("takeovers are failing, because {name} is missing"))
    }

    fn body_contains(&self, function: &str, text: &str) -> bool {
        FUNCTIONS
            .iter()
            .zip(self.bodies.iter().flatten())
            .any(|(name, body)| *name == function && body.contains(text))
    }

    /// Whether the guard's function admits writes without a claim while the guard is open.
    pub(crate) fn checks_opening(&self, template: &GuardTemplate) -> bool {
        self.body_contains("guard", &template.names.plain(OPENED))
    }

    /// The mode of the installed functions, of any version; `None` unless they are intact.
    pub(crate) fn mode(&self, template: &GuardTemplate) -> Option<GuardMode> {
        self.is_intact(template).then(|| {
            if self.body_contains("judge", "'FL002'") {
                GuardMode::Enforce
            } else {
                GuardMode::Observe
            }
        })
    }

    /// Whether the guard enforces, and each transaction that it admits holds both locks that an activation
    /// waits for.
    pub(crate) fn locks_writers(&self, template: &GuardTemplate) -> bool {
        self.mode(template) == Some(GuardMode::Enforce)
            && (self.has_keys() || self.body_contains("guard", &template.names.plain("let_in")))
    }

    /// The tables that lack the guard, which an activation must add first. Triggers that only predate a
    /// change of the declaration still refuse former owners, and are left to the next proof.
    pub(crate) fn unguarded_tables(
        &self,
        template: &GuardTemplate,
        declaration: &Declaration,
    ) -> Vec<&GuardedTable> {
        let is_altered = || !self.differences(template, declaration).altered.is_empty();
        let mut tables: Vec<_> = self.tables_to_repair().collect();
        if !tables.is_empty() && !is_altered() {
            tables.retain(|table| table.is_unguarded());
        }
        tables
    }

    /// Whether a table, partition or child has no intact trigger.
    pub(crate) fn lacks_trigger(&self) -> bool {
        self.tables.iter().any(GuardedTable::needs_trigger)
    }

    /// Fails if a declared table is missing.
    pub(crate) fn require_tables(&self) -> Result<(), StoreError> {
        self.missing
            .first()
            .map_or(Ok(()), |missing| Err(missing.error.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            layout::Layout,
            tables::{BEFORE_EVERY_STATEMENT, Trigger},
        },
        *,
    };

    fn template(mode: GuardMode) -> GuardTemplate {
        GuardTemplate::for_reading(
            ObjectNames::new("team", "db", "writer"),
            mode,
            Layout::default(),
        )
    }

    fn table(oid: Oid, is_root: bool, enabled: Option<char>) -> GuardedTable {
        let trigger = enabled.map(|enabled| Trigger {
            oid: oid + 1000,
            enabled,
            kind: BEFORE_EVERY_STATEMENT,
            calls_guard: true,
            is_shared: false,
            is_as_declared: true,
        });
        GuardedTable {
            oid,
            name: format!("public.t{oid}"),
            spec_index: 0,
            is_root,
            is_by_wildcard: false,
            kind: 'r',
            trigger,
            key_check: KeyCheck::NotNeeded,
            has_unusable_key_column: false,
            other_guards: Vec::new(),
        }
    }

    fn installed(tables: Vec<GuardedTable>) -> InstalledGuard {
        let template = template(GuardMode::Enforce);
        let record = FenceRecord {
            lock: "team/writer".into(),
            epoch: 7,
            claim: None,
            sequence_epoch: 7,
            refused: 0,
            last_refused: None,
            incarnation: Some(1),
            is_from_other_incarnation: false,
            nonce: "n".into(),
            boundary_uid: "uid".into(),
            generation: 1,
            guard: template.expected_hash(),
            guarded: vec![1],
            oid: 99,
            is_unlogged: false,
            takes: TakeState::default(),
            records_roles: true,
            claim_seen: None,
            records_claim_time: true,
            last_claim_at: None,
            keys: None,
            open_state: OpenState::Closed,
            absent_relations: Vec::new(),
        };
        InstalledGuard {
            record: Some(record),
            bodies: Some(FUNCTIONS.map(|f| template.body(f)).to_vec()),
            hash: Some(template.expected_hash()),
            hold_bodies: Vec::new(),
            tables,
            missing: Vec::new(),
            undeclared: Vec::new(),
            has_canary: true,
        }
    }

    fn compare(installed: &InstalledGuard, mode: GuardMode, generation: i64) -> Differences {
        installed.differences(
            &template(mode),
            &Declaration {
                uid: "uid".into(),
                generation,
            },
        )
    }

    /// A role's number may use all of its 32 bits.
    #[test]
    fn last_refused_writer_fits_in_a_sequence_value() {
        let packed = i64::from(u32::MAX) * 2_147_483_648 + 4_194_304 * 2 + 1;
        assert_eq!(
            RefusedWriter::unpack(packed),
            Some(RefusedWriter {
                role: u32::MAX,
                pid: 4_194_304,
                claimed: true
            })
        );
        assert_eq!(
            (
                RefusedWriter::unpack(0),
                RefusedWriter::unpack(10 * 2_147_483_648 + 14).map(|last| (
                    last.role,
                    last.pid,
                    last.claimed
                ))
            ),
            (None, Some((10, 7, false)))
        );
    }

    #[test]
    fn alterations_are_distinguished_from_pending_upgrades() {
        let good = installed(vec![table(1, true, Some('A'))]);
        assert_eq!(
            compare(&good, GuardMode::Enforce, 1),
            Differences::default()
        );
        for (state, expected) in [
            (None, "is missing"),
            (Some('D'), "disabled"),
            (Some('O'), "session_replication_role"),
            (Some('R'), "session_replication_role"),
        ] {
            let differences = compare(
                &installed(vec![table(1, true, state)]),
                GuardMode::Enforce,
                1,
            );
            assert!(
                differences.altered[0].contains(expected) && differences.is_incomplete,
                "{differences:?}"
            );
        }
        let mut changed = good.clone();
        changed.tables[0].trigger.as_mut().unwrap().kind &= !32;
        assert!(compare(&changed, GuardMode::Enforce, 1).altered[0].contains("was altered"));
        let swapped = compare(
            &installed(vec![table(2, true, None)]),
            GuardMode::Enforce,
            1,
        );
        assert!(swapped.altered[0].contains("another table"), "{swapped:?}");
        let leaf = compare(
            &installed(vec![table(1, true, Some('A')), table(5, false, None)]),
            GuardMode::Enforce,
            1,
        );
        assert_eq!(
            (leaf.altered.len(), leaf.unguarded.len(), leaf.is_incomplete),
            (0, 1, true)
        );
        // Another declaration, mode or version is an upgrade and no alteration.
        for next in [
            compare(&good, GuardMode::Observe, 1),
            compare(&good, GuardMode::Enforce, 2),
        ] {
            assert_eq!((next.altered.len(), next.is_incomplete), (0, true));
        }
        let more = compare(
            &installed(vec![table(1, true, Some('A')), table(2, true, None)]),
            GuardMode::Enforce,
            2,
        );
        assert_eq!(
            (more.altered.len(), more.is_incomplete),
            (0, true),
            "a table was declared"
        );
        let mut edited = good.clone();
        let bodies = edited.bodies.as_mut().unwrap();
        bodies[0].push(' ');
        edited.hash = Some(template(GuardMode::Enforce).hash(bodies.iter().map(String::as_str)));
        assert_eq!(compare(&edited, GuardMode::Enforce, 1).altered.len(), 1);
        let nothing = InstalledGuard {
            record: None,
            bodies: None,
            hash: None,
            hold_bodies: Vec::new(),
            tables: vec![table(1, true, None)],
            missing: Vec::new(),
            undeclared: Vec::new(),
            has_canary: false,
        };
        assert_eq!(
            (
                compare(&nothing, GuardMode::Enforce, 1).altered.len(),
                compare(&nothing, GuardMode::Enforce, 1).is_incomplete
            ),
            (0, true)
        );
    }
}
