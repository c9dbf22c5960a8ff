//! Binds claims and tickets to one life of one copy of a guard (README.md, Incarnations).
//!
//! A guard's row in `active_incarnations` names the server process in which its fence was last activated or taken. The
//! expressions here call that row `i`, and need [`identify`] to have run in their session.

use super::text::{SCHEMA, fill};
use crate::connection::{
    error::Result,
    session::{Flavor, Session},
};

/// Its name sorts before those of the fences, so the load of a dump ends the incarnation before it lowers one.
pub(crate) const TABLE: &str = "active_incarnations";
/// How many epochs the first take of an incarnation skips.
pub(crate) const SKIPPED_EPOCHS: u64 = 1_000_000;
/// A FLOAT holds this number exactly, but the server prints only six digits. So no dump reproduces it, while a
/// replica and ALTER TABLE do.
const SEAL: &str = "16777215";
/// The refusal of a Lease's claim in a new incarnation.
pub(super) const NOT_ACTIVATED: &str = "write deferred: the server has restarted, and the operator of fencedlock has \
                                        not readmitted the owner yet. Roll back and retry";

/// The server's status variables, in MariaDB and in MySQL. Templates have the former.
const STATUS: [&str; 2] = [
    "information_schema.global_status",
    "performance_schema.global_status",
];

/// Adapts a template's text to a server.
pub(crate) fn for_flavor(sql: &str, flavor: Flavor) -> String {
    match flavor {
        Flavor::MariaDb => sql.to_owned(),
        Flavor::MySql => sql.replace(STATUS[0], STATUS[1]),
    }
}

/// Undoes [`for_flavor`].
pub(crate) fn as_template(sql: &str, flavor: Flavor) -> String {
    match flavor {
        Flavor::MariaDb => sql.to_owned(),
        Flavor::MySql => sql.replace(STATUS[1], STATUS[0]),
    }
}

/// The statement that stores a hash of the server's host, port and start time in `@fencedlock_process`.
///
/// The uptime and the present time are both those of the statement's start, so their difference is exact. The modulus
/// covers a session that has set its `timestamp` to before the start, for which the uptime wraps around.
pub(crate) fn identify() -> String {
    fill(include_str!("../sql/identify.sql"), &[])
}

/// The condition that the row is of this incarnation, and that the epoch of a fence or key is not from before it.
pub(crate) fn is_live(epoch: &str) -> String {
    format!(
        "(i.process = @fencedlock_process and i.server_id = @@global.server_id and i.seal = {SEAL} and {epoch} >= \
         i.first_epoch)"
    )
}

/// The assignments that make the row that of this incarnation.
pub(super) fn current_values() -> String {
    format!("i.process = @fencedlock_process, i.server_id = @@global.server_id, i.seal = {SEAL}")
}

/// The condition that a key's claim does not name another server process. A claim that does is refused without a lock on
/// the row, which would keep the first take of every key waiting. Since stored format 7, a claim's slot starts with a
/// zero, and its random part with four digits of the process.
pub(super) fn may_be_of_process(claim: &str) -> String {
    format!(
        "(locate('@0', {claim}) = 0 or locate(concat('-', right(@fencedlock_process, 4)), {claim}) > 0)"
    )
}

/// The values of the templates of the function and the procedures.
pub(super) fn values() -> Vec<(&'static str, String)> {
    let refuses_nothing = format!(
        r#"locate('"isObserving":true', g.record) > 0 or exists (select 1 from {SCHEMA}.openings o where o.guard = g.id)"#
    );
    let mut values = vec![
        ("@identify@", identify()),
        (
            "@identify_once@",
            format!(
                "if @fencedlock_process is null then {}; end if;",
                identify()
            ),
        ),
        ("@is_live@", is_live("f.epoch")),
        ("@is_key_live@", is_live("k.epoch")),
        ("@may_be_of_process@", may_be_of_process("of_claim")),
        ("@refuses_nothing@", refuses_nothing),
        ("@current_values@", current_values()),
        ("@skipped_epochs@", SKIPPED_EPOCHS.to_string()),
    ];
    let read_mask = fill(include_str!("../sql/read_mask.sql"), &values);
    values.push(("@read_mask@", read_mask));
    values
}

/// The statement that binds the present claims of the guards `g` that match a condition to this incarnation, unless they
/// are bound already. Their tickets stay as they are.
pub(crate) fn bind(condition: &str) -> String {
    format!(
        "insert ignore into {SCHEMA}.{TABLE} (guard, process, server_id, seal) select g.id, @fencedlock_process, \
         @@global.server_id, {SEAL} from {SCHEMA}.guards g where {condition}"
    )
}

/// The statement that replaces a lost row with one of no incarnation, because the guard's claims may be of any.
/// `guard` is its id as an SQL literal.
pub(crate) fn void(guard: &str) -> String {
    format!(
        "insert ignore into {SCHEMA}.{TABLE} (guard, process, server_id, seal) values ({guard}, 0, 0, 0)"
    )
}

/// The statement that puts a guard into the state after its installation in this incarnation.
/// `guard` is its id as an SQL literal.
pub(crate) fn reset(guard: &str) -> String {
    format!(
        "update {SCHEMA}.{TABLE} i set {}, i.ticket_mask = 0, i.first_epoch = 0 where i.guard = {guard}",
        current_values()
    )
}

/// Runs [`identify`] in one of the operator's sessions. A refused probe clears the variable.
pub(crate) async fn identify_in(session: &mut Session) -> Result<()> {
    let identify = for_flavor(&identify(), session.flavor);
    session.run(&identify).await
}
