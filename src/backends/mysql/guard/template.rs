//! Names and renders the objects of a guard (docs/design.md, MySQL).

use crate::{
    api::{GuardMode, MySqlBoundary},
    backends::mysql::connection::{
        error::{NO_CLAIM, NOT_OWNER, STALE_TICKET},
        quote::{LOGIN, QualifiedName, identifier, list, literal},
    },
    epoch::claim::prefix,
    util::{digest::hash, sql::render},
};

/// The schema of the guards' tables and procedures.
pub(crate) const SCHEMA: &str = "fencedlock";
/// The events that need a trigger each, as the catalogue spells them.
pub(crate) const EVENTS: [&str; 3] = ["INSERT", "UPDATE", "DELETE"];
/// The server's limit for the message of an error.
const MAX_MESSAGE: usize = 128;
/// The refusal of a current claim in an old transaction. The worker libraries look for "snapshot is older".
pub(crate) const OLD_SNAPSHOT: &str = "fencedlock: the snapshot is older than the claim: begin the transaction \
                                       after taking the lock, or use READ COMMITTED";
/// Unless a session logs rows, every read in a trigger locks, and so does not show the snapshot. The operator
/// reports such a server. It cannot see a session that differs from the server, so the guard refuses that.
const HAS_SERVER_FORMAT: &str = "@@binlog_format in ('ROW', @@global.binlog_format) or not @@log_bin";
const OTHER_FORMAT: &str =
    "fencedlock: the binlog_format of this session is not ROW, so its snapshot cannot be checked: reconnect";
/// The primary key of a row that a trigger records. It starts with one of the [`SEPARATORS`].
const ROW_ID: &str = "concat(lpad(connection_id() % 1000, 3, '0'), '-', uuid())";
/// Permanent rows that give each session its own gap in a table of records. When MySQL undoes a statement, it
/// keeps the gaps of the inserted rows locked until the transaction ends.
const SEPARATORS: &str = "with recursive n (i) as (select 0 union all select i + 1 from n where i < 99) \
                          select lpad(a.i * 10 + b.i, 3, '0') from n a join n b on b.i < 10";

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

/// A procedure that workers call. All guards of a server share it.
pub(crate) struct Procedure {
    pub(crate) name: &'static str,
    parameters: &'static str,
    pub(crate) body: String,
}

impl Procedure {
    pub(crate) fn create(&self) -> String {
        let Self { name, parameters, body } = self;
        format!("create procedure if not exists {SCHEMA}.{name}({parameters}) sql security definer {body}")
    }
}

/// Everything that the text of a guard depends on.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    pub(crate) id: String,
    /// The ID in the names of the guard's own tables, which its canary shares.
    tables_id: String,
    /// `namespace/name`; empty for a canary.
    pub(crate) boundary: String,
    /// `namespace/name`.
    pub(crate) lock: String,
    pub(crate) mode: GuardMode,
    pub(crate) has_keys: bool,
    pub(crate) is_shared: bool,
    pub(crate) shared_with: Vec<String>,
    pub(crate) writers: Vec<String>,
    /// Whether this is the guard of the previous release: see [`Self::previous`].
    is_previous: bool,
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
            is_shared: false,
            shared_with: Vec::new(),
            writers: Vec::new(),
            is_previous: false,
            defects: Vec::new(),
        }
    }

    pub(crate) fn declared(self, spec: &MySqlBoundary, mode: GuardMode) -> Self {
        let sorted = |users: &[String]| {
            let mut users = users.to_vec();
            users.sort();
            users
        };
        Self {
            mode,
            is_shared: !spec.shared_tables.is_empty(),
            shared_with: sorted(&spec.shared_with),
            writers: sorted(&spec.writer_users),
            ..self
        }
    }

    /// The guard of the canary: the same text with a fence of its own.
    pub(crate) fn canary(&self) -> Self {
        let id = guard_id(&self.id);
        Self { id, boundary: String::new(), lock: format!("canary:{}", self.id), ..self.clone() }
    }

    /// The guard that the previous release installed for the same declaration. It refuses former owners, but
    /// not old snapshots, so it is good enough for a takeover but not for a proof.
    pub(crate) fn previous(&self) -> Self {
        Self { is_previous: true, ..self.clone() }
    }

    /// The ID as a literal.
    pub(crate) fn key(&self) -> String {
        literal(&self.id)
    }

    pub(crate) fn trigger_prefix(&self) -> String {
        prefix_of(&self.id)
    }

    fn own_table(&self, purpose: &str) -> QualifiedName {
        QualifiedName::new(SCHEMA, format!("{purpose}_{}", self.tables_id))
    }

    /// A table whose AUTO_INCREMENT counts refused writes. Inserting a duplicate of its only row advances it,
    /// survives a rollback and takes only a shared lock.
    pub(crate) fn counter(&self) -> QualifiedName {
        self.own_table("counter")
    }

    /// The log of the writes that mode Observe would have refused.
    pub(crate) fn refusals(&self) -> QualifiedName {
        self.own_table("refusals")
    }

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

    pub(crate) fn own_tables(&self) -> [QualifiedName; 5] {
        [self.counter(), self.refusals(), self.claims_seen(), self.canary_table(), self.shared_canary_table()]
    }

    /// Whether some users may write without a claim.
    pub(crate) const fn has_other_writers(&self) -> bool {
        !self.shared_with.is_empty()
    }

    pub(crate) fn writers_hash(&self) -> String {
        literal(&hash(self.writers.iter().map(String::as_str))[..16])
    }

    /// Changes whenever the triggers do.
    pub(crate) fn digest(&self) -> String {
        hash([self.trigger_body(&self.refusals()).as_str()])
    }

    pub(crate) fn claim(&self, epoch: impl std::fmt::Display, holder: &str) -> String {
        format!("{}{epoch}@{holder}", prefix(&self.lock))
    }

    /// The message that refuses a missing or stale claim.
    pub(crate) fn message(&self, number: u16) -> String {
        let problem = if number == NO_CLAIM { "has no claim for" } else { "is not from the owner of" };
        format!("fencedlock: this write {problem} lock {}", self.lock).chars().take(MAX_MESSAGE).collect()
    }

    /// The statements that create the schema, the tables and this guard's rows.
    pub(crate) fn create_tables(&self) -> String {
        let values = [
            ("@counter@", self.counter().quoted()),
            ("@separators@", SEPARATORS.to_owned()),
            ("@refusals@", self.refusals().quoted()),
            ("@claims_seen@", self.claims_seen().quoted()),
            ("@canary@", self.canary_table().quoted()),
            ("@shared_canary@", self.shared_canary_table().quoted()),
        ];
        format!(
            "create schema if not exists {SCHEMA};\n\n{}",
            fill(include_str!("../sql/tables.sql"), &values)
        )
    }

    /// The body of the triggers on a table.
    ///
    /// A locking read shows the newest fence, and a plain read the one in the transaction's snapshot. Mode
    /// Enforce needs both, and mode Observe has only the plain one. That read always sets `problem`: it is an
    /// aggregate, and its LIMIT overrides the session's `sql_select_limit`.
    ///
    /// MySQL keeps a parsed copy of the body for each open table, in blocks that grow by half. One more statement
    /// can need the next block.
    pub(crate) fn trigger_body(&self, table: &QualifiedName) -> String {
        // Mode Observe must not fail a write because the guard's tables are gone, unreadable, locked or new.
        const IGNORE_ERRORS: &str = "declare exit handler for 1142, 1146, 1205, 1412 begin end;";
        let (ignore_errors, check, refuse, previous) = match self.mode {
            GuardMode::Enforce => (
                "",
                include_str!("../sql/enforce_check.sql"),
                include_str!("../sql/enforce_refuse.sql"),
                include_str!("../sql/previous/enforce.sql"),
            ),
            GuardMode::Observe => (
                IGNORE_ERRORS,
                include_str!("../sql/observe_check.sql"),
                include_str!("../sql/observe_refuse.sql"),
                include_str!("../sql/previous/observe.sql"),
            ),
        };
        let if_shared = |sql| if self.has_other_writers() { sql } else { "" };
        let admit = "if @fencedlock_claim is null and @is_other_writer@ then leave guard; end if;";
        let mut values = self.trigger_values(table);
        let parts = [
            ("@admit_other_writers@", if_shared(admit)),
            ("@ignore_errors@", ignore_errors),
            ("@check@", check),
            ("@refuse@", refuse),
            ("@record_claim@", if_shared(include_str!("../sql/previous/record_claim.sql"))),
        ]
        .map(|(placeholder, sql)| (placeholder, fill(sql, &values)));
        values.extend(parts);
        let body = if self.is_previous { previous } else { include_str!("../sql/trigger.sql") };
        self.with_defects(&fill(body, &values))
    }

    fn trigger_values(&self, table: &QualifiedName) -> Vec<(&'static str, String)> {
        let is_one_of = |users: &[String]| match users {
            [] => "false".to_owned(),
            users => format!("{LOGIN} in ({})", list(users.iter().map(|user| literal(user)))),
        };
        let (key, slot) = (self.key(), slot_of("offered"));
        let fence = if self.has_keys {
            format!("{SCHEMA}.key_fences f force index (primary) where f.id = {slot} and f.guard = {key}")
        } else {
            format!("{SCHEMA}.fences f where f.guard = {key}")
        };
        vec![
            ("@line_start@", format!("concat(x'0a', {})", literal(&prefix(&self.lock)))),
            ("@fence@", fence),
            ("@has_server_format@", HAS_SERVER_FORMAT.to_owned()),
            ("@is_writer@", is_one_of(&self.writers)),
            ("@is_other_writer@", is_one_of(&self.shared_with)),
            ("@no_claim@", literal(&self.message(NO_CLAIM))),
            ("@not_owner@", literal(&self.message(NOT_OWNER))),
            ("@old_snapshot@", literal(OLD_SNAPSHOT)),
            ("@other_format@", literal(OTHER_FORMAT)),
            ("@count@", format!("insert ignore into {} (id) values (1);", self.counter().quoted())),
            ("@refusals@", self.refusals().quoted()),
            ("@row_id@", ROW_ID.to_owned()),
            ("@login@", LOGIN.to_owned()),
            ("@target@", literal(&table.to_string())),
            ("@marker@", format!("@fencedlock_seen_{}", self.id)),
            ("@claims_seen@", self.claims_seen().quoted()),
            ("@writers@", self.writers_hash()),
        ]
    }

    /// The candidates for the name of a trigger. A renamed table keeps its triggers, so the first may be taken.
    pub(crate) fn trigger_names(
        &self,
        table: &QualifiedName,
        event: &str,
    ) -> impl Iterator<Item = String> + use<> {
        let body = self.trigger_body(table);
        let stem = format!("{}{}", self.trigger_prefix(), &hash([&*table.name, event, &body])[..16]);
        (0..u32::MAX).map(move |number| format!("{stem}_{number}"))
    }

    /// The procedures of a lock with `epochs: Database`.
    pub(crate) fn procedures(&self) -> [Procedure; 3] {
        let refuse_ticket = format!(
            "signal sqlstate {} set mysql_errno = {STALE_TICKET}, message_text = 'fencedlock: this ticket is \
             outdated: read a new one, and acquire the lock again';",
            sqlstate(STALE_TICKET)
        );
        let values = [
            ("@login@", LOGIN.to_owned()),
            ("@refuse_ticket@", refuse_ticket),
            ("@slot@", slot_of("of_claim")),
        ];
        [
            ("ticket", "of_lock blob", include_str!("../sql/ticket.sql")),
            (
                "take_key",
                "of_lock blob, ticket bigint, of_key mediumtext character set utf8mb4",
                include_str!("../sql/take_key.sql"),
            ),
            ("extend_key", "of_lock blob, of_claim blob", include_str!("../sql/extend_key.sql")),
        ]
        .map(|(name, parameters, body)| Procedure {
            name,
            parameters,
            body: self.with_defects(&fill(body, &values)),
        })
    }

    pub(crate) fn with_defects(&self, sql: &str) -> String {
        self.defects.iter().fold(sql.to_owned(), |sql, (original, defect)| sql.replace(original, defect))
    }
}

/// The statement that creates a trigger in the current schema. MariaDB dumps names as they were written, so
/// qualified ones would prevent a restore into another schema.
pub(crate) fn create_trigger(
    name: &str,
    event: &str,
    table: &str,
    before: Option<&str>,
    body: &str,
) -> String {
    let order = before.map(|other| format!(" precedes {}", identifier(other))).unwrap_or_default();
    let (name, table) = (identifier(name), identifier(table));
    format!("create trigger {name} before {event} on {table} for each row{order} {body}")
}

/// The primary key of a key's fence, which its claims contain: `lock=epoch@slot-random`. A lookup by it
/// locks no gap, even for a stale claim.
pub(crate) fn slot_of(claim: &str) -> String {
    format!("cast(left(substring_index(substring_index({claim}, '@', -1), '-', 1), 18) as unsigned)")
}

fn sqlstate(number: u16) -> String {
    format!("'FL{:03}'", number % 1000)
}

/// Renders a template without its blank lines.
fn fill(template: &str, values: &[(&str, String)]) -> String {
    render(template, values).lines().filter(|line| !line.trim().is_empty()).collect::<Vec<_>>().join("\n")
}
