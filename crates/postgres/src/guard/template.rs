//! Renders the objects of a guard from the SQL templates. The driver's library quotes identifiers and
//! literals.

use std::time::Duration;

use fencedlock_core::{
    api::GuardMode,
    epoch::recover::MARGIN,
    util::{digest::hash, sql::render},
};
use fencedlock_store::sql_rules;
use memchr::memmem::Finder;
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::{
    check_protocol::{NO_OWNER, SHARED_ENTER, SHARED_TAKE_CHECKED, SharedChecks},
    incarnation,
    layout::{Layout, nullable_text},
    names::{
        BEGIN_HOLD, CHECK_KEY, CONDITION, END_HOLD, ENTER, FUNCTIONS, HOLD_FUNCTIONS,
        KEY_FUNCTIONS, OPTIONAL_RELATIONS, ObjectNames, RELATIONS, ROLE_SEQUENCES, SCHEMA, SLOTS,
        SWEEP, TAKE, TAKE_KEY,
    },
};

/// The number of checked claims that one call of `sweep` deletes at most.
pub(super) const CHECKED_SWEEP_BATCH: i32 = 128;

/// How long a script retries to get its locks. Nothing runs it again automatically.
pub(super) const RETRY_FOR: Duration = Duration::from_secs(75);

/// The source of a guard's epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Epochs {
    /// The operator activates each owner of a Lease.
    Operator,
    /// Owners call `take` with their lock service's fencing token.
    Tokens,
    /// Owners call `take_key`, and the database issues the epoch. There is a fence per key.
    Database,
}

impl Epochs {
    /// The flag of `fencedlock guard print` that selects it, with a leading space.
    pub(crate) const fn print_flag(self) -> &'static str {
        match self {
            Self::Operator => "",
            Self::Tokens => " --external-lock",
            Self::Database => " --database-epochs",
        }
    }
}

/// The end of a function that lets no error reach the writer.
pub(super) const IGNORE_ERRORS: &str = "exception when others then return null;\n";

/// The functions that only some guards have, in the order in which they are hashed.
pub(crate) const OPTIONAL_FUNCTIONS: [&str; 8] = [
    TAKE,
    CHECK_KEY,
    SWEEP,
    KEY_FUNCTIONS[0],
    KEY_FUNCTIONS[1],
    KEY_FUNCTIONS[2],
    CONDITION,
    ENTER,
];

/// Everything that the templates are filled with.
#[derive(Clone, Debug)]
pub struct GuardTemplate {
    pub names: ObjectNames,
    pub mode: GuardMode,
    /// The operator's role, whose probes are not counted.
    pub operator: String,
    pub(crate) layout: Layout,
    pub epochs: Epochs,
    /// How long an owner that takes the fence itself waits for a former owner's open transaction.
    pub(crate) patience: Duration,
    /// Whether a library installs the guard. It then deletes its expired keys itself, and records nothing for an operator.
    pub(crate) is_migration: bool,
    /// Text replacements with which tests inject defects into the functions.
    pub(crate) defects: Defects,
}

/// Pairs of template text and its replacement.
pub(crate) type Defects = Vec<(String, String)>;

/// The statement that lets a role use the guards' schema, unless it was granted that before. Even a GRANT that
/// changes nothing makes every session of the database plan its prepared statements again.
pub(super) fn grant_schema_usage(role: &str) -> String {
    let body = format!(
        "begin if not exists (select from pg_namespace n, aclexplode(n.nspacl) a, pg_roles r where n.nspname = \
         '{SCHEMA}' and a.privilege_type = 'USAGE' and a.grantee = r.oid and r.rolname::text = {}) then grant usage on \
         schema {SCHEMA} to {}; end if; end",
        escape_literal(role),
        escape_identifier(role)
    );
    format!("do {};", escape_literal(&body))
}

impl GuardTemplate {
    /// A template for reading or removing what is installed.
    pub(crate) fn for_reading(names: ObjectNames, mode: GuardMode, layout: Layout) -> Self {
        Self {
            names,
            mode,
            operator: String::new(),
            layout,
            epochs: Epochs::Operator,
            patience: Duration::ZERO,
            is_migration: false,
            defects: Vec::new(),
        }
    }

    /// The template of the canary's guard.
    pub(crate) fn for_canary(&self) -> Self {
        let names = self.names.canary();
        Self {
            layout: self.layout.canary(&names),
            names,
            ..self.clone()
        }
    }

    /// Whether the guard has a fence per key.
    pub(crate) fn has_keys(&self) -> bool {
        self.epochs == Epochs::Database
    }

    /// The placeholders of a relation, as a `regclass` and as a name.
    fn relation(&self, object: &str) -> [(String, String); 2] {
        let name = self.names.object(object);
        [
            (
                format!("@{object}_oid@"),
                format!("{}::regclass", escape_literal(&name)),
            ),
            (format!("@schema@.@{object}@"), name),
        ]
    }

    /// The placeholders that a guard's hash does not depend on, for the objects that are used. Do not add to them: every
    /// version has to compute the same hash for an installed guard.
    fn name_placeholders(&self, is_used: impl Fn(&&str) -> bool) -> Vec<(String, String)> {
        let names = &self.names;
        let mut pairs: Vec<_> = RELATIONS
            .into_iter()
            .filter(&is_used)
            .flat_map(|object| self.relation(object))
            .collect();
        let others = FUNCTIONS.into_iter().chain([TAKE, "reset", "thing"]);
        for object in others.filter(&is_used) {
            pairs.push((format!("@schema@.@{object}@"), names.object(object)));
        }

        pairs.push(("@prefix@".into(), escape_literal(&names.claim_prefix())));
        pairs.push(("@boundary@".into(), escape_literal(&names.boundary)));
        pairs.push(("@lock@".into(), escape_literal(&names.lock)));
        pairs
    }

    /// The first argument of a shared table's trigger. It makes a change of mode or `sharedWith` replace each
    /// trigger, which waits for the table's open writes.
    pub(crate) fn mode_argument(&self) -> Option<String> {
        self.layout
            .is_shared
            .then(|| format!("{:?} {}", self.mode, self.layout.shared_with_hash()))
    }

    /// The function in the trigger's condition, if it has one.
    pub fn condition(&self) -> Option<String> {
        self.has_other_writers()
            .then(|| self.names.object(CONDITION))
    }

    /// Equal for two templates only if their canaries differ in nothing but their names.
    pub(crate) fn canary_kind(&self) -> String {
        format!(
            "{:?}",
            Self {
                names: ObjectNames::new("", "", ""),
                ..self.clone()
            }
            .for_canary()
        )
    }

    /// Renders a template in one pass. `extra` holds SQL fragments for placeholders of this template alone.
    pub(crate) fn fill(&self, template: &str, extra: &[(&str, String)]) -> String {
        // The values cost more than the rendering, and a template uses few of them.
        let after_signs: Vec<_> = template.split('@').skip(1).collect();
        let is_used = |name: &&str| after_signs.iter().any(|text| text.starts_with(name));

        let names = &self.names;
        let mut values = self.name_placeholders(is_used);
        let relations = ROLE_SEQUENCES.into_iter().chain(OPTIONAL_RELATIONS);
        values.extend(
            relations
                .filter(is_used)
                .flat_map(|object| self.relation(object)),
        );

        let functions = KEY_FUNCTIONS
            .into_iter()
            .chain([CHECK_KEY, CONDITION, SWEEP, ENTER]);
        for object in functions.filter(is_used) {
            values.push((format!("@schema@.@{object}@"), names.object(object)));
        }

        let literals = [
            "guard", "judge", "keys", "fence", "seen", CHECK_KEY, CONDITION, TAKE, TAKE_KEY, ENTER,
            BEGIN_HOLD, END_HOLD,
        ];
        for object in literals.into_iter().filter(is_used) {
            values.push((
                format!("@{object}_name@"),
                escape_literal(&names.object(object)),
            ));
        }

        let settings = after_signs.iter().filter_map(|name| {
            let value = self.setting(name)?;
            Some((format!("@{name}@"), value))
        });
        values.extend(settings);

        let others = self
            .layout
            .placeholders()
            .into_iter()
            .chain(incarnation::placeholders(template, names))
            .chain(extra.iter().cloned());
        values.extend(others.map(|(placeholder, value)| (placeholder.to_owned(), value)));
        render(template, &values)
    }

    /// The value of the placeholder `@name@`, if it is a setting of the guard, or a name that its SQL needs as a string literal.
    fn setting(&self, name: &str) -> Option<String> {
        let names = &self.names;
        Some(match name {
            "mode_argument" => nullable_text(self.mode_argument().as_deref()),
            "declared_condition" => nullable_text(self.condition().as_deref()),
            "has_keys" => self.has_keys().to_string(),
            "is_shared" => self.layout.is_shared.to_string(),
            "trigger_name" => escape_literal(&names.trigger()),
            "key_trigger_name" => escape_literal(&names.key_trigger()),
            "guard_function" => escape_literal(&names.plain("guard")),
            "condition_function" => escape_literal(&names.plain(CONDITION)),
            "check_key_function" => escape_literal(&names.plain(CHECK_KEY)),
            "lock_function_prefix" => escape_literal(&names.lock_function_prefix()),
            "operator" => escape_literal(&self.operator),
            "is_probe" => include_str!("../sql/fragments/is_probe.plpgsql")
                .trim_end()
                .to_owned(),
            "patience" => interval(self.patience),
            "observes" => (self.mode == GuardMode::Observe).to_string(),
            // Part of the function's body, so that a change of the shared functions causes an upgrade.
            "by_lock" => hash([include_str!("../sql/by_lock.sql")])[..8].to_owned(),
            // Likewise for the functions that are no part of the hash.
            "hold_functions" => {
                hash(HOLD_FUNCTIONS.map(|function| self.body_template(function)))[..8].to_owned()
            }
            "mode" => escape_literal(self.mode_for_libraries()),
            "default_retention" => interval(sql_rules::key_retention(None)),
            "no_owner" => escape_literal(NO_OWNER),
            "recovery_margin" => MARGIN.to_string(),
            "slots" => SLOTS.to_string(),
            "checked_sweep_batch" => CHECKED_SWEEP_BATCH.to_string(),
            "slot_prefix" => escape_literal(&names.slot_prefix()),
            _ => return None,
        })
    }

    /// The word by which the guard tells a worker library whether it enforces.
    fn mode_for_libraries(&self) -> &'static str {
        match self.mode {
            GuardMode::Observe => "observed",
            GuardMode::Enforce if self.names.boundary.ends_with("_for_tests") => "testing",
            GuardMode::Enforce => "enforced",
        }
    }

    /// Replaces object names with their placeholders, so that guards from one template are equal. The
    /// operator's role is kept: a guard installed for another role is a different version, not an altered
    /// one.
    fn normalise<'a>(&self, bodies: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        let mut bodies: Vec<_> = bodies.into_iter().map(str::to_owned).collect();
        for (placeholder, name) in self.name_placeholders(|_| true) {
            // Most bodies lack the name, and this search is faster than that of `replace`.
            let finder = Finder::new(&name);
            for body in &mut bodies {
                if finder.find(body.as_bytes()).is_some() {
                    *body = body.replace(&name, &placeholder);
                }
            }
        }
        bodies
    }

    /// Tables and sequences.
    pub fn objects(&self) -> String {
        let slots = self
            .names
            .slot_sequences()
            .filter(|_| self.mode == GuardMode::Observe);
        let slots: Vec<_> = slots
            .map(|name| {
                format!(
                    "create sequence if not exists {name} minvalue {} start 1;\n",
                    i64::MIN
                )
            })
            .collect();

        let mut sql = self.fill(include_str!("../sql/guard.sql"), &[]) + &slots.concat();
        if self.awaits_claim() {
            sql += &self.fill(
                "create sequence if not exists @schema@.@claim_seen@ minvalue 0;\n",
                &[],
            );
        }
        if self.has_keys() {
            sql += &self.fill(include_str!("../sql/keys/objects.sql"), &[]);
        }
        sql
    }

    /// Whether roles may write without a claim. The triggers then have a condition that skips them.
    pub(crate) const fn has_other_writers(&self) -> bool {
        !self.layout.shared_with.is_empty()
    }

    /// Whether the guard records that a writer role has used a valid claim, because nothing else shows that.
    pub(crate) fn awaits_claim(&self) -> bool {
        self.has_other_writers() || self.layout.lists_no_tables()
    }

    /// The functions of this guard.
    fn declared_functions(&self) -> impl Iterator<Item = &'static str> {
        let is_declared = |function: &&str| match *function {
            TAKE => self.epochs == Epochs::Tokens,
            CHECK_KEY => self.layout.has_key_column(),
            CONDITION => self.has_other_writers(),
            _ => self.has_keys(),
        };
        FUNCTIONS
            .into_iter()
            .chain(OPTIONAL_FUNCTIONS.into_iter().filter(is_declared))
    }

    /// Those of [`HOLD_FUNCTIONS`] that this guard has.
    pub(super) fn hold_functions(&self) -> impl Iterator<Item = &'static str> {
        HOLD_FUNCTIONS.into_iter().filter(|_| self.has_keys())
    }

    /// Returns the SQL that defines the functions, and lets the writer roles call those for owners. `take` is
    /// dropped, and recreated if needed, so that only current writers may call it.
    pub(crate) fn functions(&self) -> String {
        let parts = [
            include_str!("../sql/functions.sql"),
            "drop function if exists @schema@.@take@(bigint, bigint, text);\n",
            match self.epochs {
                Epochs::Operator => "",
                Epochs::Tokens => include_str!("../sql/takes.sql"),
                Epochs::Database => include_str!("../sql/keys/functions.sql"),
            },
            if self.layout.has_key_column() {
                include_str!("../sql/keys/check_key.sql")
            } else {
                include_str!("../sql/keys/no_check_key.sql")
            },
            if self.has_other_writers() {
                include_str!("../sql/condition.sql")
            } else {
                include_str!("../sql/no_condition.sql")
            },
        ];

        let bodies: Vec<_> = self
            .declared_functions()
            .chain(self.hold_functions())
            .map(|function| {
                (
                    format!("@{function}_body@"),
                    escape_literal(&self.body(function)),
                )
            })
            .collect();
        let mut values: Vec<_> = bodies
            .iter()
            .map(|(name, body)| (name.as_str(), body.clone()))
            .collect();

        let key_functions = escape_literal(&self.key_functions());
        values.push(("@worker_functions_text@", key_functions));

        let by_lock = |body| format!("do {};\n", escape_literal(body));
        let for_owners = match self.epochs {
            Epochs::Operator => String::new(),
            Epochs::Tokens => by_lock(include_str!("../sql/by_lock.sql")) + &self.writer_grants(),
            Epochs::Database => {
                by_lock(include_str!("../sql/keys/by_lock.plpgsql"))
                    + &self.writer_grants()
                    + &self.check_functions()
            }
        };

        self.fill(&parts.concat(), &values) + &for_owners
    }

    /// The names of [`KEY_FUNCTIONS`], as a list in SQL.
    fn key_functions(&self) -> String {
        KEY_FUNCTIONS
            .map(|function| self.names.object(function))
            .join(", ")
    }

    /// Returns the SQL that defines the lock's `enter` and the shared functions.
    fn check_functions(&self) -> String {
        let values = [
            ("@enter_body@", escape_literal(&self.body(ENTER))),
            ("@shared_enter_body@", escape_literal(SHARED_ENTER)),
            (
                "@shared_take_checked_body@",
                escape_literal(SHARED_TAKE_CHECKED),
            ),
            ("@are_shared_checks_intact@", SharedChecks::query()),
        ];

        let body = self.fill(
            include_str!("../sql/transactions/functions.plpgsql"),
            &values,
        );
        format!("\ndo {};", escape_literal(&body))
    }

    /// Returns the SQL that grants the writer roles the privileges to take the fence.
    fn writer_grants(&self) -> String {
        let privileges = match self.epochs {
            Epochs::Operator => return String::new(),
            Epochs::Tokens => vec![
                format!(
                    "execute on function {}(bigint, bigint, text)",
                    self.names.object(TAKE)
                ),
                format!("select on sequence {}", self.names.object("floor")),
            ],
            Epochs::Database => vec![format!("execute on function {}", self.key_functions())],
        };

        let mut lines = Vec::new();
        for writer in &self.layout.writers {
            lines.push(grant_schema_usage(writer));
            let writer = escape_identifier(writer);
            lines.extend(
                privileges
                    .iter()
                    .map(|privilege| format!("grant {privilege} to {writer};")),
            );
        }
        lines.join("\n")
    }

    /// Returns the SQL that replaces `take` after the guard is removed, so that owners keep working.
    pub(crate) fn unguarded_take(&self) -> String {
        let body = escape_literal(&self.fill(include_str!("../sql/take_open.plpgsql"), &[]));
        let take = self.names.object(TAKE);
        format!(
            "create or replace function {take}(old_floor bigint, token bigint, holder text) returns text \
             language plpgsql security definer set search_path = pg_catalog, pg_temp set lock_timeout = '1s' as {body}"
        )
    }

    /// Returns the SQL that voids the claim and the tickets that a removed guard has left. It must run before an
    /// installation switches the fences and records itself.
    pub(crate) fn after_removal(&self) -> String {
        self.fill(include_str!("../sql/after_removal.sql"), &[])
    }

    /// Returns the SQL for the canary's table, trigger and reset function.
    pub(crate) fn canary_objects(&self) -> String {
        let key_column = self
            .layout
            .tables
            .first()
            .and_then(|table| table.key_column.as_deref());
        let row = format!(
            "select {}::regclass::oid, true, {}, {}",
            escape_literal(&self.names.object("thing")),
            nullable_text(key_column),
            key_column.is_some()
        );

        self.fill(
            include_str!("../sql/canary.sql"),
            &[
                ("@reset_body@", escape_literal(&self.body("reset"))),
                ("@trigger@", self.attach(&row)),
            ],
        )
    }

    /// Locks tables, given as an expression of type `oid[]`, so that their guard can be changed. Its error
    /// names the blocking transactions.
    pub(crate) fn lock_tables(&self, tables: &str, retry_for: Duration) -> String {
        let body = self.fill(
            include_str!("../sql/lock.plpgsql"),
            &[
                ("@tables@", tables.to_owned()),
                ("@retry_for@", interval(retry_for)),
                ("@is_in_the_way@", self.fill(IS_IN_THE_WAY, &[])),
            ],
        );
        format!("do {}", escape_literal(&body))
    }

    /// Lets the owners of the guarded tables read what is in the schema: pg_dump reads all of it. Lets the
    /// guard's functions use their sequences. If no table is listed, those that the writers may write count.
    pub(crate) fn grant_readers(&self, tables: &str) -> String {
        if !self.layout.lists_no_tables() {
            return self.grant_readers_of(tables);
        }

        let written = self.fill(include_str!("../queries/written_tables.sql"), &[]);
        self.grant_readers_of(&format!("array({written})"))
    }

    /// Like [`Self::grant_readers`], for exactly these tables.
    pub(super) fn grant_readers_of(&self, tables: &str) -> String {
        // These names need no quotes in an array.
        let objects = [self.names.all_plain(), self.names.canary().all_plain()]
            .concat()
            .join(",");
        let values = [
            ("@tables@", tables.to_owned()),
            (
                "@canary_take_key_name@",
                escape_literal(&self.names.canary().object(TAKE_KEY)),
            ),
            ("@base@", escape_literal(&self.names.plain(""))),
            ("@objects@", escape_literal(&format!("{{{objects}}}"))),
        ];

        let body = self.fill(include_str!("../sql/readers.plpgsql"), &values);
        format!("do {};", escape_literal(&body))
    }

    /// Creates, replaces or disables triggers. `rows` is a query for each table's oid, whether it is declared,
    /// its key column, and whether it needs the row trigger for that column.
    pub(crate) fn attach(&self, rows: &str) -> String {
        let body = self.fill(
            include_str!("../sql/attach.plpgsql"),
            &[("@rows@", rows.to_owned())],
        );
        format!("do {}", escape_literal(&body))
    }

    /// Completes a move between one fence and a fence per key. It must come last in an installation, because
    /// a rollback does not undo its changes to sequences.
    pub(crate) fn switch_fences(&self) -> String {
        format!(
            "do {}",
            escape_literal(&self.fill(include_str!("../sql/switch_fences.plpgsql"), &[]))
        )
    }

    /// The query for the declared tables and the state of their triggers.
    pub(crate) fn guarded_tables(&self) -> String {
        self.fill(include_str!("../queries/guarded_tables.sql"), &[])
    }

    /// The query for the declared tables that do not exist.
    pub(crate) fn absent_tables(&self) -> String {
        self.fill(include_str!("../queries/absent_tables.sql"), &[])
    }

    /// Gives locked tables, an expression of type `oid[]`, their declared triggers, or releases them if they are not
    /// declared.
    pub(crate) fn attach_or_release(&self, tables: &str) -> String {
        let values = [
            ("@tables@", tables.to_owned()),
            ("@guarded_tables@", self.guarded_tables()),
            ("@absent_tables@", self.absent_tables()),
        ];
        self.attach(&self.fill(include_str!("../queries/trigger_rows.sql"), &values))
    }

    /// The query for shared tables that have the guard and are not among `tables`, an expression of type
    /// `oid[]`.
    pub(crate) fn undeclared_tables(&self, tables: &str) -> String {
        self.fill(
            include_str!("../queries/undeclared_tables.sql"),
            &[("@tables@", tables.to_owned())],
        )
    }

    /// The hash of a guard whose functions have these bodies.
    pub fn hash<'a>(&self, bodies: impl IntoIterator<Item = &'a str>) -> String {
        let bodies = self.normalise(bodies);
        format!("sha256:{}", hash(bodies.iter().map(String::as_str)))
    }

    /// The hash of a guard installed from this template.
    pub(crate) fn expected_hash(&self) -> String {
        let bodies: Vec<_> = self
            .declared_functions()
            .map(|function| self.body(function))
            .collect();
        self.hash(bodies.iter().map(String::as_str))
    }
}

/// The condition that `l`, a row of `pg_locks`, keeps an installation from locking `tables` or the fence.
const IS_IN_THE_WAY: &str = "l.granted and l.pid is distinct from pg_backend_pid() and l.relation = any(tables || \
    @fence_oid@::oid) and l.database = (select oid from pg_database where datname = current_database()) and l.mode \
    not in ('AccessShareLock', 'RowShareLock', 'SIReadLock')";

pub(super) fn interval(duration: Duration) -> String {
    format!("interval '{} ms'", duration.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guard::layout::Checks;

    fn template(names: ObjectNames, mode: GuardMode) -> GuardTemplate {
        GuardTemplate {
            operator: "o'perator".into(),
            epochs: Epochs::Tokens,
            patience: Duration::from_secs(2),
            ..GuardTemplate::for_reading(names, mode, Layout::default())
        }
    }

    #[test]
    fn no_placeholder_is_left_and_names_fit() {
        let names = ObjectNames::new("team'a", &"report-db.".repeat(20), "lock\"x");
        let shared = serde_json::json!({
            "connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "sharedTables": [{"schema": "s", "name": "t", "keyColumn": "id"}],
            "writerRoles": ["worker"],
            "sharedWith": ["web"],
        });
        let shared = Layout::new(&serde_json::from_value(shared).unwrap());
        for mode in [GuardMode::Observe, GuardMode::Enforce] {
            for epochs in [Epochs::Operator, Epochs::Tokens, Epochs::Database] {
                let checked = [Checks::Both, Checks::Transactions].map(|checks| Layout {
                    checks,
                    ..shared.clone()
                });
                for layout in [Layout::default(), shared.clone()]
                    .into_iter()
                    .chain(checked)
                {
                    let real = GuardTemplate {
                        layout,
                        epochs,
                        ..template(names.clone(), mode)
                    };
                    assert_is_complete(&real.for_canary());
                    assert_is_complete(&real);
                }
            }
        }
    }

    fn assert_is_complete(template: &GuardTemplate) {
        let placeholder = regex::Regex::new("@[a-z_]+@").unwrap();
        for text in [
            template.objects(),
            template.functions(),
            template.canary_objects(),
            template.switch_fences(),
            template.guarded_tables(),
            template.unguarded_take(),
            template.after_removal(),
            template.grant_readers("null"),
            template.lock_tables("null", Duration::ZERO),
        ] {
            assert_eq!(placeholder.find(&text), None, "{text}");
        }
        let names = &template.names;
        for object in RELATIONS
            .into_iter()
            .chain(FUNCTIONS)
            .chain(OPTIONAL_FUNCTIONS)
            .chain(ROLE_SEQUENCES)
        {
            assert!(names.plain(object).len() <= 63 && names.key_trigger().len() <= 63);
        }
    }

    /// The canary's guard is the boundary's guard: made from one template, and the same once the names are
    /// taken out.
    #[test]
    fn guard_and_canary_differ_in_names_only_and_any_change_alters_the_hash() {
        let names = ObjectNames::new("team", "report-db", "report-writer");
        let real = template(names.clone(), GuardMode::Enforce);
        let canary = template(names.canary(), GuardMode::Enforce);
        for function in real.declared_functions() {
            assert_eq!(
                real.normalise([&*real.body(function)])[0],
                canary.normalise([&*canary.body(function)])[0].replace("_canary", "")
            );
        }
        assert_ne!(
            real.expected_hash(),
            template(names, GuardMode::Observe).expected_hash()
        );
        let other = GuardTemplate {
            operator: "other".into(),
            ..real.clone()
        };
        let bodies: Vec<_> = real.declared_functions().map(|f| real.body(f)).collect();
        assert_eq!(
            other.hash(bodies.iter().map(String::as_str)),
            real.expected_hash(),
            "the installed hash does not depend on the reader"
        );
        assert_ne!(
            other.expected_hash(),
            real.expected_hash(),
            "another role needs an upgrade"
        );
        let changed: Vec<_> = real
            .declared_functions()
            .map(|f| real.body(f).replace("return null", "return  null"))
            .collect();
        assert_ne!(
            real.hash(changed.iter().map(String::as_str)),
            real.expected_hash()
        );
        assert_ne!(
            GuardTemplate {
                epochs: Epochs::Operator,
                ..real.clone()
            }
            .expected_hash(),
            real.expected_hash()
        );
    }
}
