//! Names and renders the objects of a guard (docs/development/design.md, MySQL).

use fencedlock_core::{
    api::{GuardMode, MySqlBoundary, WriteBoundary},
    epoch::claim::prefix,
    util::digest::hash,
};

pub(crate) use super::text::SCHEMA;
pub(super) use super::text::fill;
use super::{holds, incarnation};
use crate::connection::{
    error::{NO_CLAIM, NOT_OWNER, STALE_TICKET},
    quote::{LOGIN, QualifiedName, identifier, list, literal},
    session::Flavor,
};

/// The template with which the function of [`Version::WithoutIncarnations`] compares a claim in mode Enforce.
const COMPARE_WITHOUT_INCARNATIONS: &str =
    include_str!("../sql/migrations/format_6/enforce_compare.sql");
/// The role that all guards of a server run as. `fencedlock guard print` creates it.
pub(crate) const ROLE: &str = "fencedlock_guard";
/// The events that need a trigger each, as the catalogue spells them.
pub(crate) const EVENTS: [&str; 3] = ["INSERT", "UPDATE", "DELETE"];
/// The server's limit for the message of an error.
pub(super) const MAX_MESSAGE: usize = 128;
/// The refusal of a current claim in an old transaction. The worker libraries look for "snapshot is older".
pub(crate) const OLD_SNAPSHOT: &str = "write refused: the snapshot is older than the lock. Lock first, then begin \
                                       the transaction. See: fencedlock explain FL002";
/// Unless a session logs rows, every read in a trigger locks, and so does not show the snapshot. The operator
/// reports such a server. It cannot see a session that differs from the server, so the guard refuses that.
const HAS_SERVER_FORMAT: &str =
    "@@binlog_format in ('ROW', @@global.binlog_format) or not @@log_bin";
const OTHER_FORMAT: &str = "write refused: the binlog_format of this session is not ROW, so reconnect. See: fencedlock explain FL002";
/// The primary key of a record in a log. It starts with one of the [`SEPARATORS`].
const ROW_ID: &str = "concat(lpad(connection_id() % 256, 3, '0'), '-', uuid())";
/// Permanent rows that give each session its own gap in a log. When MySQL undoes a statement, it keeps the gaps of
/// the inserted rows locked until the transaction ends.
const SEPARATORS: &str = "with recursive n (i) as (select 0 union all select i + 1 from n where i < 15) \
                          select lpad(a.i * 16 + b.i, 3, '0'), 1 from n a join n b";
/// The condition for the rows of a log that are not [`SEPARATORS`].
pub(crate) const IS_RECORD: &str = "length(id) > 3";
/// The start of a trigger that never fails a write, even if the guard's objects are gone, locked or new.
pub(super) const IGNORE_ERRORS: &str = "begin declare exit handler for sqlexception begin end;";
/// The names of the procedures that workers call. All guards of a server share them.
pub(crate) const PROCEDURES: [&str; 10] = [
    "ticket",
    "take_key",
    "extend_key",
    TAKE_CHECKED,
    ENTER,
    CLAIM_STATE,
    BEGIN_HOLD,
    END_HOLD,
    BEGIN_CHECKED,
    COMMIT_CHECKED,
];
/// The [`PROCEDURES`] that the worker libraries call in holds, and which guards before stored format 7 lack.
pub(crate) const HOLD_PROCEDURES: [&str; 4] = [BEGIN_HOLD, END_HOLD, BEGIN_CHECKED, COMMIT_CHECKED];
pub(crate) const BEGIN_HOLD: &str = "begin_hold";
const END_HOLD: &str = "end_hold";
/// The procedures around a statement in autocommit mode. They need no privilege that their caller lacks.
const BEGIN_CHECKED: &str = "begin_checked";
const COMMIT_CHECKED: &str = "commit_checked";
/// The procedure that tells a library how its hold has ended. No guard depends on it: without it, the claim stays in use.
pub(crate) const CLAIM_STATE: &str = "claim_state";
/// The [`PROCEDURES`] for checked transactions, which guards before stored format 5 lack.
pub(crate) const CHECKED_PROCEDURES: [&str; 2] = [TAKE_CHECKED, ENTER];
pub(crate) const TAKE_CHECKED: &str = "take_checked";
pub(crate) const ENTER: &str = "enter";
/// The end of a checked claim.
pub(crate) const CHECKED_SUFFIX: &str = "-checked";
/// The table of the epochs that a take has drawn for those that wait behind it.
pub(crate) const SPARE_EPOCHS: &str = "spare_epochs";
/// How long a change of a guard waits for another one, in seconds.
pub(crate) const LOCK_WAIT: u64 = 5;
/// The tables that all guards of a server share.
pub(crate) const COMMON_TABLES: [&str; 13] = [
    incarnation::TABLE,
    "guards",
    "fences",
    SPARE_EPOCHS,
    "key_fences",
    "key_extensions",
    holds::TABLE,
    "openings",
    "opening_hints",
    "former_claims",
    "check_modes",
    "check_marks",
    "checked_takes",
];
/// The condition that the session has stated that it has no snapshot that is older than the claim `offered`.
const IS_FRESH: &str = "locate(concat(x'0a', offered, x'0a'), concat(x'0a', cast(@fencedlock_fresh_claim as binary), x'0a')) > 0";

/// The ID of the guard of `namespace/name`. It is short, because a name has at most 64 characters.
fn guard_id(boundary: &str) -> String {
    hash([boundary])[..16].to_owned()
}

/// The start of the names of a boundary's triggers.
pub(crate) fn trigger_prefix(namespace: &str, boundary: &str) -> String {
    Template::named(namespace, boundary, "").trigger_prefix()
}

/// The ID of the guard that a trigger belongs to.
pub(crate) fn guard_of(trigger: &str) -> Option<&str> {
    Some(trigger.strip_prefix("fencedlock_")?.split_once('_')?.0)
}

/// The start of the names of a guard's triggers.
pub(crate) fn prefix_of(guard: &str) -> String {
    format!("fencedlock_{guard}_")
}

/// The names of the log and of the function that a [`Template::procedure`] uses.
pub(crate) fn used_by(procedure: &str) -> Option<(&str, String)> {
    let (log, check) = procedure.rsplit_once('_')?;
    let (guard, _) = log.strip_prefix("log_")?.split_once('_')?;
    Some((log, check_name(guard, check)))
}

/// The end of the name of an [unclaimed counter](Template::unclaimed_counter), which begins with that of its log.
pub(crate) const UNCLAIMED_SUFFIX: &str = "_unclaimed";

fn check_name(guard: &str, text_hash: &str) -> String {
    format!("check_{guard}_{text_hash}")
}

/// The name that stands for checked transactions where a write has that of its table.
pub(crate) fn entry() -> QualifiedName {
    QualifiedName::new(SCHEMA, ENTER)
}

/// A function or procedure in [`SCHEMA`].
pub(crate) struct Routine {
    /// `function` or `procedure`.
    pub kind: &'static str,
    pub name: String,
    /// The parameters and characteristics.
    signature: String,
    pub(crate) body: String,
}

impl Routine {
    /// The statement that creates it if it is missing, without the word CREATE.
    pub(crate) fn definition(&self) -> String {
        let Self {
            kind,
            name,
            signature,
            body,
        } = self;
        format!("{kind} if not exists {SCHEMA}.{name}{signature} {body}")
    }

    /// The same statement for CREATE OR REPLACE, which only MariaDB has.
    pub(crate) fn replacement(&self) -> String {
        let Self {
            kind,
            name,
            signature,
            body,
        } = self;
        format!("{kind} {SCHEMA}.{name}{signature} {body}")
    }

    /// The same routine as a server of this flavor needs it.
    pub(crate) fn for_flavor(&self, flavor: Flavor) -> Self {
        self.with_body(incarnation::for_flavor(&self.body, flavor))
    }

    pub(crate) fn with_body(&self, body: String) -> Self {
        Self {
            body,
            ..self.renamed(self.name.clone())
        }
    }

    pub(crate) fn renamed(&self, name: String) -> Self {
        Self {
            kind: self.kind,
            name,
            signature: self.signature.clone(),
            body: self.body.clone(),
        }
    }

    pub(crate) fn drop_statement(&self) -> String {
        drop_routine(self.kind, &self.name)
    }
}

pub(crate) fn drop_routine(kind: &str, name: &str) -> String {
    format!(
        "drop {kind} if exists {}",
        QualifiedName::new(SCHEMA, name).quoted()
    )
}

/// The versions of the guard's text. `migrations` renders and recognises the earlier ones, which suffice for a
/// takeover, and not for a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Version {
    /// Stored format 3. It refuses former owners, but not old snapshots.
    WithoutSnapshotCheck,
    /// Stored format 4. Each write with a claim starts its transaction's snapshot.
    WithoutFreshClaims,
    /// Stored formats 5 and 6. It admits a claim after a restore or a failover.
    WithoutIncarnations,
    Current,
}

impl Version {
    pub(crate) fn has_fresh_claims(self) -> bool {
        self > Self::WithoutFreshClaims
    }
}

/// Everything that the text of a guard depends on.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent parts of a declaration"
)]
pub(crate) struct Template {
    pub id: String,
    /// The ID in the names of the guard's own tables, which its canary shares.
    pub(super) tables_id: String,
    /// `namespace/name`; empty for a canary.
    pub boundary: String,
    /// `namespace/name`.
    pub lock: String,
    pub mode: GuardMode,
    pub(crate) has_keys: bool,
    /// Whether the boundary declares `transactions`. Use [`Self::is_checked`].
    pub(crate) has_transactions: bool,
    pub(crate) has_tables: bool,
    pub(crate) is_shared: bool,
    pub shared_with: Vec<String>,
    pub writers: Vec<String>,
    pub version: Version,
    /// Replacements in the rendered text, with which tests inject defects.
    pub(crate) defects: Vec<(String, String)>,
}

impl Template {
    /// A template that only names the guard's objects.
    pub(crate) fn named(namespace: &str, boundary: &str, lock: &str) -> Self {
        let boundary = format!("{namespace}/{boundary}");
        let id = guard_id(&boundary);
        Self {
            tables_id: id.clone(),
            id,
            boundary,
            lock: format!("{namespace}/{lock}"),
            mode: GuardMode::Observe,
            has_keys: false,
            has_transactions: false,
            has_tables: true,
            is_shared: false,
            shared_with: Vec::new(),
            writers: Vec::new(),
            version: Version::Current,
            defects: Vec::new(),
        }
    }

    /// The guard that a boundary declares, with one fence. `None` without a namespace, a name or `spec.mysql`.
    pub(crate) fn of_boundary(
        WriteBoundary { metadata, spec, .. }: &WriteBoundary,
    ) -> Option<Self> {
        let template = Self::named(
            metadata.namespace.as_ref()?,
            metadata.name.as_ref()?,
            &spec.lock_ref.name,
        );
        Some(template.declared(spec.mysql.as_ref()?, spec.mode_or_default()))
    }

    pub(crate) fn declared(self, spec: &MySqlBoundary, mode: GuardMode) -> Self {
        let sorted = |users: &[String]| {
            let mut users = users.to_vec();
            users.sort();
            users
        };
        Self {
            mode,
            has_transactions: spec.transactions.is_some(),
            has_tables: spec.declared().has_tables(),
            is_shared: spec.declared().is_shared(),
            shared_with: sorted(&spec.shared_with),
            writers: sorted(&spec.writer_users),
            ..self
        }
    }

    /// Whether takes issue checked claims.
    pub(crate) const fn is_checked(&self) -> bool {
        self.has_transactions && self.has_keys
    }

    /// Whether no trigger refuses a worker's write that has no claim.
    pub(crate) fn admits_unclaimed(&self) -> bool {
        let is_shared_with = |writer| self.shared_with.contains(writer);
        !self.has_tables || !self.writers.is_empty() && self.writers.iter().all(is_shared_with)
    }

    /// Whether a guard of an earlier version works without one of the [`PROCEDURES`].
    pub(crate) fn can_do_without(&self, procedure: &str) -> bool {
        procedure == CLAIM_STATE
            || HOLD_PROCEDURES.contains(&procedure)
            || !self.is_checked() && CHECKED_PROCEDURES.contains(&procedure)
    }

    /// The guard of the canary: the same text with a fence of its own.
    pub(crate) fn canary(&self) -> Self {
        let id = guard_id(&self.id);
        Self {
            id,
            boundary: String::new(),
            lock: format!("canary:{}", self.id),
            ..self.clone()
        }
    }

    /// The canaries that have triggers, each with its guard.
    pub(crate) fn canaries(&self, operator: &str) -> Vec<(Self, QualifiedName)> {
        let shared = Self {
            shared_with: vec![operator.to_owned()],
            ..self.canary()
        };
        let shared = self
            .has_other_writers()
            .then(|| (shared, self.shared_canary_table()));
        self.has_tables
            .then(|| (self.canary(), self.canary_table()))
            .into_iter()
            .chain(shared)
            .collect()
    }

    /// Whether writes or takes depend on one of the [`COMMON_TABLES`] or of the guard's own, whichever text the
    /// procedures have.
    pub(crate) fn needs_table(&self, name: &str) -> bool {
        match name {
            "opening_hints" | "former_claims" => self.version.has_fresh_claims(),
            incarnation::TABLE => self.triggers_read_incarnation(),
            "check_modes" | "check_marks" | "checked_takes" => self.is_checked(),
            SPARE_EPOCHS | holds::TABLE => false,
            _ => true,
        }
    }

    /// Whether the triggers refuse every claim of a key until a take of the current version has stored the incarnation.
    pub(crate) fn triggers_read_incarnation(&self) -> bool {
        self.has_tables && self.mode == GuardMode::Enforce && self.version == Version::Current
    }

    /// The ID of the guard that owns its tables, as a literal. For a canary, that is its boundary's guard.
    pub(crate) fn owner_key(&self) -> String {
        literal(&self.tables_id)
    }

    /// The ID as a literal.
    pub(crate) fn key(&self) -> String {
        literal(&self.id)
    }

    pub(crate) fn trigger_prefix(&self) -> String {
        prefix_of(&self.id)
    }

    /// The named lock that every change of the guard holds.
    pub(crate) fn install_lock(&self) -> String {
        format!("fencedlock install {}", self.id)
    }

    pub(super) fn own_table(&self, purpose: &str) -> QualifiedName {
        QualifiedName::new(SCHEMA, format!("{purpose}_{}", self.tables_id))
    }

    /// The writes that mode Observe would have refused, collected from the logs.
    pub(crate) fn refusals(&self) -> QualifiedName {
        self.own_table("refusals")
    }

    /// The valid claims, collected from the logs.
    pub(crate) fn claims_seen(&self) -> QualifiedName {
        self.own_table("claims")
    }

    pub(crate) fn canary_table(&self) -> QualifiedName {
        self.own_table("canary")
    }

    /// A canary that the operator's user may write without a claim. It cannot log in as another user.
    pub(crate) fn shared_canary_table(&self) -> QualifiedName {
        self.own_table("shared")
    }

    /// A canary without triggers, so that only `enter` can refuse its writes.
    pub(crate) fn checked_canary_table(&self) -> QualifiedName {
        self.own_table("checked")
    }

    /// The guard's tables, apart from its logs.
    pub(crate) fn own_tables(&self) -> Vec<QualifiedName> {
        let always = [
            self.refusals(),
            self.claims_seen(),
            self.canary_table(),
            self.shared_canary_table(),
        ];
        always
            .into_iter()
            .chain(self.is_checked().then(|| self.checked_canary_table()))
            .collect()
    }

    /// The condition that a column has the name of one of the guard's logs or routines.
    pub(crate) fn is_own_name(&self, column: &str) -> String {
        let id = &self.tables_id;
        format!(
            "({column} like 'log|_{id}|_%' escape '|' or {column} like 'check|_{id}|_%' escape '|')"
        )
    }

    /// The table in which the triggers of a guarded table record and count. Each has its own, because MySQL's
    /// LOCK TABLES also locks whatever a table's triggers can write.
    ///
    /// Its AUTO_INCREMENT counts refused writes. Inserting a duplicate advances it, and survives a rollback. That
    /// can lock the row exclusively, so an admitted write duplicates its own record, and a refused one its separator.
    pub(crate) fn log(&self, table: &QualifiedName) -> QualifiedName {
        // The procedure `enter` derives the name of its log from the guard's ID.
        let end = if *table == entry() {
            ENTER
        } else {
            &table_hash(table)[..12]
        };
        QualifiedName::new(SCHEMA, format!("log_{}_{end}", self.tables_id))
    }

    /// The table whose AUTO_INCREMENT counts the refused writes without a claim instead of the log. Nothing else
    /// survives the rollback of a refusal, and a table has only one such counter.
    fn unclaimed_counter(&self, table: &QualifiedName) -> Option<QualifiedName> {
        let has_one =
            self.mode == GuardMode::Enforce && self.version.has_fresh_claims() && *table != entry();
        has_one.then(|| QualifiedName::new(SCHEMA, self.log(table).name + UNCLAIMED_SUFFIX))
    }

    /// The tables that the triggers of a guarded table write: its log, and its unclaimed counter if it has one.
    pub(crate) fn logs(
        &self,
        table: &QualifiedName,
    ) -> impl Iterator<Item = QualifiedName> + use<> {
        std::iter::once(self.log(table)).chain(self.unclaimed_counter(table))
    }

    pub(crate) fn create_log(&self, table: &QualifiedName) -> Vec<String> {
        let create = |log: QualifiedName| {
            let log = log.quoted();
            [
                format!(
                    "create table if not exists {log} (id varbinary(40) not null primary key, value bigint unsigned \
                     not null auto_increment, note blob null, key (value)) engine = InnoDB"
                ),
                format!("insert ignore into {log} (id, value) {SEPARATORS}"),
            ]
        };
        self.logs(table).flat_map(create).collect()
    }

    /// The procedure that a table's triggers call. It runs [`Self::check`], and adds the rows that this prepares to the
    /// table's log. Its name consists of theirs: see [`used_by`].
    pub(crate) fn procedure(&self, table: &QualifiedName) -> Routine {
        let (check, log) = (self.check().name, self.log(table).name);
        let argument = match self.mode {
            GuardMode::Enforce => String::new(),
            GuardMode::Observe => u32::from_str_radix(&table_hash(table)[..8], 16)
                .unwrap_or_default()
                .to_string(),
        };
        let body = format!(
            "while {SCHEMA}.{check}({argument}) do {}; end while",
            self.add_to_log(table)
        );
        Routine {
            kind: "procedure",
            name: format!("{log}_{}", check.rsplit('_').next().unwrap_or_default()),
            signature: "() sql security invoker".to_owned(),
            body: self.with_defects(&body),
        }
    }

    fn add_to_log(&self, table: &QualifiedName) -> String {
        let insert = |QualifiedName { name, .. }: QualifiedName| {
            format!(
                "insert ignore into {SCHEMA}.{name} values (@fencedlock_row, @fencedlock_value, @fencedlock_note)"
            )
        };
        let to_log = insert(self.log(table));
        match self.unclaimed_counter(table).map(insert) {
            // Only the refusal of a write without a claim has no note.
            Some(to_counter) => {
                format!("if @fencedlock_note is null then {to_counter}; else {to_log}; end if")
            }
            None => to_log,
        }
    }

    /// Whether some users may write without a claim.
    pub(crate) const fn has_other_writers(&self) -> bool {
        !self.shared_with.is_empty()
    }

    /// Whether a write without a claim can be admitted, so that only a record shows that the workers have claims.
    pub(crate) const fn needs_claim_evidence(&self) -> bool {
        self.has_other_writers() || !self.has_tables
    }

    pub(crate) fn writers_hash(&self) -> String {
        literal(&hash(self.writers.iter().map(String::as_str))[..16])
    }

    /// Changes whenever the triggers do, and when `transactions` is added or removed.
    pub(crate) fn digest(&self) -> String {
        let triggers = self.trigger_body(&self.refusals(), Flavor::MariaDb);
        hash(
            [triggers.as_str()]
                .into_iter()
                .chain(self.is_checked().then_some(ENTER)),
        )
    }

    pub(crate) fn claim(&self, epoch: impl std::fmt::Display, holder: &str) -> String {
        format!("{}{epoch}@{holder}", prefix(&self.lock))
    }

    /// The message that refuses a missing or stale claim. A long lock name loses its start.
    pub(crate) fn message(&self, number: u16) -> String {
        let (before, after) = if number == NO_CLAIM {
            (
                "write refused: only the owner of lock ",
                " may write this table. See: fencedlock explain FL001",
            )
        } else {
            (
                "write refused: it is not from the owner of lock ",
                ", so stop. See: fencedlock explain FL002",
            )
        };
        let (room, length) = (
            MAX_MESSAGE - before.len() - after.len(),
            self.lock.chars().count(),
        );
        let (dots, skipped) = if length > room {
            ("...", length - room + 3)
        } else {
            ("", 0)
        };
        format!(
            "{before}{dots}{}{after}",
            self.lock.chars().skip(skipped).collect::<String>()
        )
    }

    /// The statements that create the schema and the tables, apart from the logs.
    pub(crate) fn create_tables(&self) -> String {
        let values = [
            ("@refusals@", self.refusals().quoted()),
            ("@claims_seen@", self.claims_seen().quoted()),
            ("@canary@", self.canary_table().quoted()),
            ("@shared_canary@", self.shared_canary_table().quoted()),
        ];
        let checked_canary = self.is_checked().then(|| {
            let (checked, plain) = (
                self.checked_canary_table().quoted(),
                self.canary_table().quoted(),
            );
            format!(";\ncreate table if not exists {checked} like {plain}")
        });
        format!(
            "create schema if not exists {SCHEMA};\nuse {SCHEMA};\n\n{}{}",
            fill(include_str!("../sql/tables.sql"), &values),
            checked_canary.unwrap_or_default()
        )
    }

    /// The body of the triggers on a table.
    ///
    /// MySQL keeps a parsed copy of it for each open table, so every statement and operator in it costs memory: run
    /// the benchmark after a change.
    pub(crate) fn trigger_body(&self, table: &QualifiedName, flavor: Flavor) -> String {
        if self.version == Version::WithoutSnapshotCheck {
            return self.inline_trigger_body(table);
        }
        let mut call = format!("call {SCHEMA}.{}()", self.procedure(table).name);
        // The function would admit these writes too, but calling it costs more than the write of a row.
        if self.has_other_writers() {
            let is_other_writer = is_one_of(&self.shared_with);
            call = format!(
                "if not (@fencedlock_claim is null and {is_other_writer}) then {call}; end if"
            );
        }
        self.with_defects(&match (self.mode, flavor) {
            (GuardMode::Observe, _) => format!("{IGNORE_ERRORS} {call}; end"),
            (GuardMode::Enforce, Flavor::MySql) => call,
            // When a statement gives way to DDL and opens its tables again, MariaDB omits whatever only routines
            // use. So statements that never run name it, with the routines' aliases and their strongest locks.
            (GuardMode::Enforce, Flavor::MariaDb) => format!(
                "guard: begin {call}; leave guard; select {SCHEMA}.{}() into @fencedlock_row from {SCHEMA}.{} f, \
                 {SCHEMA}.openings o{} lock in share mode; {}; end",
                self.check().name,
                if self.has_keys { "key_fences" } else { "fences" },
                match self.version {
                    Version::Current => ", fencedlock.opening_hints h, fencedlock.active_incarnations i",
                    Version::WithoutIncarnations => ", fencedlock.opening_hints h",
                    Version::WithoutFreshClaims | Version::WithoutSnapshotCheck => "",
                },
                self.add_to_log(table)
            ),
        })
    }

    /// The function that decides on a write. It returns false to admit the write, and signals to refuse it. It
    /// returns true to have a row added to the table's log first, and is then called again. Each call checks the
    /// claim anew, so the session's variables can affect only the log.
    ///
    /// A locking read shows the newest fence, and a plain read the one in the transaction's snapshot. A plain read
    /// also starts that snapshot, so it is left out for a fresh claim ([`IS_FRESH`]). Mode Observe must not lock
    /// either, so it only logs such a claim: see `observed`. The reads' LIMIT overrides `sql_select_limit`.
    ///
    /// MySQL cannot replace a function atomically, so each text has a name of its own.
    pub(crate) fn check(&self) -> Routine {
        let parameters = if self.mode == GuardMode::Observe {
            "of_table int unsigned"
        } else {
            ""
        };
        let (compare, refuse) = self.parts_of_check();
        let counted = format!("@fencedlock_counted_{}", &hash([&*self.id, refuse])[..16]);
        // In mode Observe, that variable lists what the session has logged in the present second.
        let logged = format!(
            "if(locate(concat(',', unix_timestamp(), ':'), cast({counted} as binary)) > 0, cast({counted} as \
             binary), x'')"
        );
        let mut values = self.common_values();
        values.extend([
            ("@is_fresh@", IS_FRESH.to_owned()),
            ("@logged@", logged),
            (
                "@note@",
                format!(
                    "concat_ws(' ', unix_timestamp(now(6)), hex({LOGIN}), left(offered, 1024))"
                ),
            ),
            (
                "@opening_hint@",
                format!("{SCHEMA}.opening_hints h where h.guard = {}", self.key()),
            ),
            ("@has_server_format@", HAS_SERVER_FORMAT.to_owned()),
            (
                "@opening@",
                format!("{SCHEMA}.openings o where o.guard = {}", self.key()),
            ),
            ("@no_claim@", literal(&self.message(NO_CLAIM))),
            ("@not_owner@", literal(&self.message(NOT_OWNER))),
            ("@old_snapshot@", literal(OLD_SNAPSHOT)),
            ("@other_format@", literal(OTHER_FORMAT)),
            ("@row_id@", ROW_ID.to_owned()),
            ("@counter_id@", literal("000")),
            ("@counted@", counted.clone()),
            ("@prefix@", literal(&prefix(&self.lock))),
        ]);
        values.extend(self.incarnation_values(&counted));
        // Nothing moves the fence of an opened guard for a Lease. The owner of a key moves its fence itself.
        let later_owner = if self.has_keys {
            ""
        } else {
            include_str!("../sql/later_owner.sql")
        };
        values.push(("@allow_later_owner@", fill(later_owner, &values)));
        let parts = [("@compare@", compare), ("@refuse@", refuse)]
            .map(|(placeholder, sql)| (placeholder, fill(sql, &values)));
        values.extend(parts);
        let body = self.with_defects(&fill(include_str!("../sql/check.sql"), &values));
        Routine {
            kind: "function",
            name: check_name(&self.tables_id, &hash([&*body])[..12]),
            signature: format!(
                "({parameters}) returns boolean reads sql data sql security invoker"
            ),
            body,
        }
    }

    /// The values with which [`Self::check`] compares the incarnation.
    ///
    /// A deferred write repeats a row of the log without counting. MariaDB then gives its transaction an ID, by which the
    /// operator can terminate it.
    fn incarnation_values(&self, counted: &str) -> Vec<(&'static str, String)> {
        let (key, table) = (self.key(), incarnation::TABLE);
        let (guard, await_activation) = if self.has_keys {
            let condition = incarnation::may_be_of_process("offered");
            (format!("if({condition}, {key}, null)"), String::new())
        } else {
            let values = [
                ("@not_activated@", literal(incarnation::NOT_ACTIVATED)),
                ("@counted@", counted.to_owned()),
            ];
            let signal = fill(include_str!("../sql/await_activation.sql"), &values);
            (key, signal)
        };
        let join = format!(" left join {SCHEMA}.{table} i on i.guard = {guard}");

        let mut values = incarnation::values();
        values.extend([
            ("@fence_and_incarnation@", self.fence_of_offer(&join)),
            ("@await_activation@", await_activation),
        ]);
        values
    }

    /// The fence `f` of the claim `offered`, as a table with a join and a WHERE clause.
    fn fence_of_offer(&self, join: &str) -> String {
        let (key, slot) = (self.key(), slot_of("offered"));
        if self.has_keys {
            format!(
                "{SCHEMA}.key_fences f force index (primary){join} where f.id = {slot} and f.guard = {key}"
            )
        } else {
            format!("{SCHEMA}.fences f{join} where f.guard = {key}")
        }
    }

    /// The templates with which [`Self::check`] compares a claim, and refuses a write.
    fn parts_of_check(&self) -> (&'static str, &'static str) {
        match self.mode {
            _ if !self.version.has_fresh_claims() => self.parts_without_fresh_claims(),
            GuardMode::Enforce => (
                match self.version {
                    Version::Current => include_str!("../sql/enforce_compare.sql"),
                    _ => COMPARE_WITHOUT_INCARNATIONS,
                },
                include_str!("../sql/enforce_refuse.sql"),
            ),
            GuardMode::Observe => (
                include_str!("../sql/observe_compare.sql"),
                include_str!("../sql/observe_refuse.sql"),
            ),
        }
    }

    /// The values that the templates of every version have.
    pub(super) fn common_values(&self) -> Vec<(&'static str, String)> {
        vec![
            (
                "@line_start@",
                format!("concat(x'0a', {})", literal(&prefix(&self.lock))),
            ),
            ("@fence@", self.fence_of_offer("")),
            ("@is_writer@", is_one_of(&self.writers)),
            ("@is_other_writer@", is_one_of(&self.shared_with)),
            ("@login@", LOGIN.to_owned()),
            ("@marker@", format!("@fencedlock_seen_{}", self.id)),
            ("@writers@", self.writers_hash()),
        ]
    }

    /// The candidates for the name of a trigger. A renamed table keeps its triggers, so the first may be taken.
    pub(crate) fn trigger_names(
        &self,
        table: &QualifiedName,
        event: &str,
    ) -> impl Iterator<Item = String> + use<> {
        // MariaDB's text contains MySQL's.
        let body = self.trigger_body(table, Flavor::MariaDb);
        let stem = format!(
            "{}{}",
            self.trigger_prefix(),
            &hash([&*table.name, event, &body])[..16]
        );
        (0..u32::MAX).map(move |number| format!("{stem}_{number}"))
    }

    /// The [`PROCEDURES`] of a lock with `epochs: Database`.
    pub(crate) fn procedures(&self) -> [Routine; 10] {
        let take = "of_lock blob, ticket bigint, of_key mediumtext character set utf8mb4";
        [
            ("ticket", "of_lock blob", include_str!("../sql/ticket.sql")),
            ("take_key", take, include_str!("../sql/take_claim.sql")),
            (
                "extend_key",
                "of_lock blob, of_claim blob",
                include_str!("../sql/extend_key.sql"),
            ),
            (TAKE_CHECKED, take, include_str!("../sql/take_claim.sql")),
            (ENTER, "claims mediumblob", include_str!("../sql/enter.sql")),
            (
                CLAIM_STATE,
                "of_lock blob, of_claim blob",
                include_str!("../sql/claim_state.sql"),
            ),
            (
                BEGIN_HOLD,
                "of_lock blob, of_key mediumtext character set utf8mb4, ticket bigint, is_waiting_lock boolean, \
                 pairs text character set utf8mb4",
                include_str!("../sql/begin_hold.sql"),
            ),
            (
                END_HOLD,
                "of_lock blob, claims mediumblob, has_succeeded boolean",
                include_str!("../sql/end_hold.sql"),
            ),
            (BEGIN_CHECKED, "claims mediumblob", include_str!("../sql/begin_checked.sql")),
            (COMMIT_CHECKED, "", include_str!("../sql/commit_checked.sql")),
        ]
        .map(|(name, parameters, body)| Routine {
            kind: "procedure",
            name: name.to_owned(),
            signature: match name {
                BEGIN_CHECKED | COMMIT_CHECKED => format!("({parameters}) sql security invoker"),
                _ => format!("({parameters}) sql security definer"),
            },
            body: self.procedure_body(name, body),
        })
    }

    pub(super) fn procedure_body(&self, name: &str, template: &str) -> String {
        let refuse_ticket = format!(
            "signal sqlstate {} set mysql_errno = {STALE_TICKET}, message_text = 'fencedlock: this ticket is \
             outdated: read a new one, and acquire the lock again';",
            sqlstate(STALE_TICKET)
        );
        let mut values = vec![
            ("@login@", LOGIN.to_owned()),
            ("@refuse_ticket@", refuse_ticket),
            ("@slot@", slot_of("of_claim")),
            ("@is_take_key@", (name == "take_key").to_string()),
        ];
        values.extend(incarnation::values());
        holds::add_values(&mut values);
        self.with_defects(&fill(template, &values))
    }

    pub(crate) fn with_defects(&self, sql: &str) -> String {
        self.defects
            .iter()
            .fold(sql.to_owned(), |sql, (original, defect)| {
                sql.replace(original, defect)
            })
    }
}

/// The statement that creates a trigger in the current schema, without the word CREATE. MariaDB dumps names as they
/// were written, so qualified ones would prevent a restore into another schema.
pub(crate) fn trigger_definition(
    name: &str,
    event: &str,
    table: &str,
    before: Option<&str>,
    body: &str,
) -> String {
    let order = before.map_or_default(|other| format!(" precedes {}", identifier(other)));
    let (name, table) = (identifier(name), identifier(table));
    format!("trigger {name} before {event} on {table} for each row{order} {body}")
}

/// The primary key of a key's fence, which its claims contain: `lock=epoch@slot-random`. A lookup by it
/// locks no gap, even for a stale claim.
pub(crate) fn slot_of(claim: &str) -> String {
    format!(
        "cast(left(substring_index(substring_index({claim}, '@', -1), '-', 1), 18) as unsigned)"
    )
}

/// The condition that the session has logged in as one of these users.
fn is_one_of(users: &[String]) -> String {
    match users {
        [] => "false".to_owned(),
        users => format!(
            "{LOGIN} in ({})",
            list(users.iter().map(|user| literal(user)))
        ),
    }
}

fn table_hash(table: &QualifiedName) -> String {
    hash([&*table.schema, &table.name])
}

fn sqlstate(number: u16) -> String {
    format!("'FL{:03}'", number % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_procedure_leads_to_its_log_and_function() {
        let (template, table) = (
            Template::named("team", "db", "a"),
            QualifiedName::new("app", "t"),
        );
        let (procedure, log, check) = (
            template.procedure(&table).name,
            template.log(&table).name,
            template.check().name,
        );
        assert_eq!(used_by(&procedure), Some((log.as_str(), check.clone())));
        assert_eq!([used_by(&log), used_by(&check)], [None, None]);
    }

    #[test]
    fn every_refusal_fits_the_servers_limit_and_leads_to_its_explanation() {
        let long = Template::named(
            &"n".repeat(63),
            "db",
            &format!("{}-report", "l".repeat(240)),
        );
        for (message, end) in [
            (
                long.message(NO_CLAIM),
                "l-report may write this table. See: fencedlock explain FL001",
            ),
            (
                long.message(NOT_OWNER),
                "l-report, so stop. See: fencedlock explain FL002",
            ),
            (OLD_SNAPSHOT.to_owned(), "fencedlock explain FL002"),
            (OTHER_FORMAT.to_owned(), "fencedlock explain FL002"),
            (incarnation::NOT_ACTIVATED.to_owned(), "retry"),
        ] {
            assert!(
                message.len() <= MAX_MESSAGE && message.ends_with(end),
                "{message}"
            );
        }
    }
}
