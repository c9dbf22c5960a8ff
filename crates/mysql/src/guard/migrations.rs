//! Renders and recognises the guards of earlier stored formats, so that they stay in force until they are upgraded.
//!
//! The name of a trigger has the hash of its text. So each text here and in `sql/migrations` must stay exactly as it
//! was installed. [`Version`] lists the formats whose triggers differ from the current ones.

use fencedlock_core::api::{GuardMode, WriteBoundary};

use super::{
    incarnation,
    installed::{Installed, Table},
    template::{
        HOLD_PROCEDURES, MAX_MESSAGE, PROCEDURES, Routine, TAKE_CHECKED, Template, Version, fill,
    },
};
use crate::connection::quote::{QualifiedName, literal};

/// An earlier text of `take_key`. It refuses a lock with checked transactions, without naming the remedy.
const TAKE_KEY_WITHOUT_FRESH_CLAIMS: &str = include_str!("../sql/migrations/format_4/take_key.sql");
/// The text of `take_key` and `take_checked` in which each take commits the counter of epochs by itself.
const TAKE_WITHOUT_SPARE_EPOCHS: &str = include_str!("../sql/migrations/format_5/take.sql");
/// The texts of [`Template::procedures`] that ignore the incarnation, in the same order. That format lacks the
/// others.
const PROCEDURES_WITHOUT_INCARNATIONS: [&str; 6] = [
    include_str!("../sql/migrations/format_6/ticket.sql"),
    include_str!("../sql/migrations/format_6/take.sql"),
    include_str!("../sql/migrations/format_6/extend_key.sql"),
    include_str!("../sql/migrations/format_6/take.sql"),
    include_str!("../sql/migrations/format_6/enter.sql"),
    include_str!("../sql/migrations/format_6/claim_state.sql"),
];
/// The earlier versions whose triggers call routines, the latest first.
const WITH_ROUTINES: [Version; 2] = [Version::WithoutIncarnations, Version::WithoutFreshClaims];

/// Whether a boundary's status has a proof of a guard without the snapshot check. It must not count, even while the
/// server cannot be tested.
pub(crate) fn has_outdated_proof(boundary: &WriteBoundary) -> bool {
    let proof = boundary
        .status
        .as_ref()
        .and_then(|status| status.proof.as_ref());
    proof
        .zip(Template::of_boundary(boundary))
        .is_some_and(|(proof, mut template)| {
            [false, true].into_iter().any(|has_keys| {
                template.has_keys = has_keys;
                template.in_version(Version::WithoutSnapshotCheck).digest() == proof.guard
            })
        })
}

impl Template {
    /// The guard for the same declaration in another version.
    pub(crate) fn in_version(&self, version: Version) -> Self {
        Self {
            version,
            ..self.clone()
        }
    }

    /// The table with which [`Version::WithoutSnapshotCheck`] counts refused writes.
    pub(crate) fn previous_counter(&self) -> QualifiedName {
        self.own_table("counter")
    }

    /// The templates with which the function of [`Version::WithoutFreshClaims`] compares a claim, and refuses a write.
    pub(super) const fn parts_without_fresh_claims(&self) -> (&'static str, &'static str) {
        match self.mode {
            GuardMode::Enforce => (
                include_str!("../sql/migrations/format_4/enforce_compare.sql"),
                include_str!("../sql/migrations/format_4/enforce_refuse.sql"),
            ),
            GuardMode::Observe => (
                include_str!("../sql/migrations/format_4/observe_compare.sql"),
                include_str!("../sql/migrations/format_4/observe_refuse.sql"),
            ),
        }
    }

    /// The triggers of [`Version::WithoutSnapshotCheck`], which call no routine.
    pub(super) fn inline_trigger_body(&self, table: &QualifiedName) -> String {
        let message = |problem: &str| {
            let text = format!("fencedlock: this write {problem} lock {}", self.lock);
            literal(&text.chars().take(MAX_MESSAGE).collect::<String>())
        };
        let mut values = self.common_values();
        values.extend([
            ("@no_claim@", message("has no claim for")),
            ("@not_owner@", message("is not from the owner of")),
            (
                "@count@",
                format!(
                    "insert ignore into {} (id) values (1);",
                    self.previous_counter().quoted()
                ),
            ),
            ("@refusals@", self.refusals().quoted()),
            ("@claims_seen@", self.claims_seen().quoted()),
            (
                "@row_id@",
                "concat(lpad(connection_id() % 1000, 3, '0'), '-', uuid())".to_owned(),
            ),
            ("@target@", literal(&table.to_string())),
        ]);
        let parts = [
            (
                "@admit_other_writers@",
                "if @fencedlock_claim is null and @is_other_writer@ then leave guard; end if;",
            ),
            (
                "@record_claim@",
                include_str!("../sql/migrations/format_3/record_claim.sql"),
            ),
        ]
        .map(|(placeholder, sql)| {
            (
                placeholder,
                fill(if self.has_other_writers() { sql } else { "" }, &values),
            )
        });
        values.extend(parts);
        let body = match self.mode {
            GuardMode::Enforce => include_str!("../sql/migrations/format_3/enforce.sql"),
            GuardMode::Observe => include_str!("../sql/migrations/format_3/observe.sql"),
        };
        self.with_defects(&fill(body, &values))
    }

    /// One of the [`Self::procedures`] as stored format 6 has it, or as it is if that format lacks it.
    pub(crate) fn without_incarnations(&self, wanted: &Routine) -> Routine {
        let mut texts = PROCEDURES.iter().zip(PROCEDURES_WITHOUT_INCARNATIONS);
        let text = texts.find(|(name, _)| **name == wanted.name);
        wanted.with_body(text.map_or_else(
            || wanted.body.clone(),
            |(_, text)| self.procedure_body(&wanted.name, text),
        ))
    }

    /// Whether an installed text of one of the [`Self::procedures`] is the current one, or an earlier one that this guard
    /// works with. All guards of a server share them, so an earlier guard accepts the current text too.
    pub(crate) fn accepts(&self, wanted: &Routine, body: &str) -> bool {
        let is_rendered_from = |text| self.procedure_body(&wanted.name, text) == body;
        let is_take = ["take_key", TAKE_CHECKED].contains(&wanted.name.as_str());
        let needs_no_fresh_claims = !self.version.has_fresh_claims() || self.is_checked();

        body == wanted.body
            || body == self.without_incarnations(wanted).body
            || is_take && is_rendered_from(TAKE_WITHOUT_SPARE_EPOCHS)
            || wanted.name == "take_key"
                && needs_no_fresh_claims
                && is_rendered_from(TAKE_KEY_WITHOUT_FRESH_CLAIMS)
    }
}

impl Installed {
    /// Whether a table has all triggers of the version that can lose updates.
    pub(crate) fn lacks_snapshot_check(&self, template: &Template, table: &QualifiedName) -> bool {
        self.has_triggers(&template.in_version(Version::WithoutSnapshotCheck), table)
    }

    /// Whether a table is guarded as declared, by an earlier version than the template's.
    pub(crate) fn needs_upgrade(&self, template: &Template, table: &QualifiedName) -> bool {
        let has_earlier = |version| {
            version < template.version && self.is_in_force(&template.in_version(version), table)
        };
        // The triggers of mode Observe can be the same in two versions.
        self.lacks_snapshot_check(template, table)
            || WITH_ROUTINES.into_iter().any(has_earlier) && !self.is_in_force(template, table)
    }

    /// Whether the server has the workers' procedures, and none of them knows of incarnations. The
    /// [`HOLD_PROCEDURES`] do not count, because they outlast a rollback and the load of an earlier release's dump.
    pub(crate) fn has_earlier_procedures(&self) -> bool {
        let mut bodies = self
            .procedures
            .iter()
            .filter(|(name, _)| !HOLD_PROCEDURES.contains(&name.as_str()))
            .map(|(_, routine)| routine.body.as_deref().unwrap_or_default())
            .peekable();
        bodies.peek().is_some() && !bodies.any(|body| body.contains(incarnation::TABLE))
    }

    /// The version to compare the guard with: an earlier one with routines, until a table has been upgraded.
    pub(crate) fn version(&self, template: &Template) -> Version {
        let is_upgraded = |table: &Table| self.has_triggers(template, &table.name);
        if !template.has_tables || self.tables.iter().any(is_upgraded) {
            return Version::Current;
        }

        let is_in_use = |version: &Version| {
            let function = template.in_version(*version).check().name;
            self.own_triggers(template)
                .any(|trigger| trigger.used_names().contains(&function))
        };
        WITH_ROUTINES
            .into_iter()
            .find(is_in_use)
            .unwrap_or(Version::Current)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_triggers_without_fresh_claims_have_the_names_of_format_4() {
        let mut template =
            Template::named("team", "db", "a").in_version(Version::WithoutFreshClaims);
        template.writers = vec!["worker".to_owned()];
        // A trigger's name has the hash of its text, which has that of the function's text.
        for (mode, hash) in [
            (GuardMode::Observe, "7ef069541915fc0d"),
            (GuardMode::Enforce, "fab3f5d30f91059f"),
        ] {
            template.mode = mode;
            let name = template
                .trigger_names(&QualifiedName::new("app", "t"), "INSERT")
                .next()
                .unwrap();
            assert_eq!(name, format!("fencedlock_5c7c65704b6bb0ca_{hash}_0"));
        }
    }

    #[test]
    fn a_proof_of_a_guard_without_the_snapshot_check_is_outdated() {
        let with_proof = |guard: &str| -> WriteBoundary {
            let boundary = json!({
                "metadata": {"name": "stock", "namespace": "default"},
                "spec": {"lockRef": {"name": "stock"}, "type": "MySQL", "mode": "Enforce", "mysql": {
                    "sharedTables": [{"schema": "depot", "name": "stock"}],
                    "writerUsers": ["stock"], "sharedWith": ["web"]}},
                "status": {"proof": {"provenAt": "2026-01-01T00:00:00Z", "server": "s", "guard": guard}},
            });
            serde_json::from_value(boundary).unwrap()
        };
        // The digest in stored format 3.
        let stored = with_proof("0209603254d268ed1ec8a3b5c64b99e2d88e25f1b8971949c578ae9775b5f92b");
        assert!(has_outdated_proof(&stored));
        assert!(!has_outdated_proof(&with_proof(
            &Template::of_boundary(&stored).unwrap().digest()
        )));
    }
}
