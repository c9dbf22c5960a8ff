//! The SQL expressions that bind claims to one incarnation of a guard (crates/postgres/README.md, Incarnations).

use fencedlock_core::{epoch::recover::MARGIN, util::sql::render};
use postgres_protocol::escape::escape_literal;

use super::names::{INCARNATION, OPENED, ObjectNames, SKIPPED_TO};

/// The number of this incarnation. A restart, a promotion or a physical copy changes the start time. The load of a
/// dump, or a copy by `CREATE DATABASE`, changes the path, which has the OIDs of the database and of the sequence's file.
const HERE: &str = "interval_hash_extended(pg_postmaster_start_time() - 'epoch', hashtext(pg_relation_filepath(@incarnation@)))";

/// Whether the fence was last moved in this incarnation. NULL if the guard stores none.
const IS_SAME: &str = "pg_sequence_last_value(@incarnation@) = @here@";

/// The condition on a row of the keys that its claim is from this incarnation, or that the guard is open. The two
/// sequences are read in the opposite order of their change.
const IS_OF_THIS_INCARNATION: &str = "(epoch > case when @is_same@ then coalesce(pg_sequence_last_value(@skipped_to@), 0) end \
    or pg_sequence_last_value(@opened@) = 1)";

/// The highest epoch that a committed take has got, or that a sweep or a floor has put in its place.
const LAST_TAKE: &str =
    "greatest((select max(epoch) from @keys@), pg_sequence_last_value(@floor@), 0)";

/// The 53 bits that make a ticket meaningless in every other incarnation. They are 0 until the first incarnation ends. A
/// standby issues its primary's tickets.
const TICKET_MASK: &str = "(9007199254740991 & case when (pg_is_in_recovery() or @is_same@) is not true then @here@ \
    when pg_sequence_last_value(@skipped_to@) is null then 0 else pg_sequence_last_value(@incarnation@) end)";

/// The value of the epoch sequence, as the operator reads it.
///
/// With keys, the first take of an incarnation skips a margin, so the reading anticipates that and a smaller loss is no
/// rollback. It is rounded down, because the sequence is slightly ahead on a standby. A value that equals `skipped_to`
/// may be that of a skip that is under way.
const EPOCH: &str = "(select case when to_regclass(@keys_name@) is not null and not @is_same@ \
    and earlier is distinct from pg_sequence_last_value(@skipped_to@) then (earlier / @half_margin@ + 2) * @half_margin@ \
    else coalesce(pg_sequence_last_value(@epoch@), 0) end \
    from (select coalesce(pg_sequence_last_value(@epoch@), 0) offset 0) as sequence(earlier))";

/// The placeholders that a template of the guard's functions uses. Each value is itself rendered, so the others are left out.
pub(super) fn placeholders(template: &str, names: &ObjectNames) -> Vec<(&'static str, String)> {
    let all = [
        ("@here@", HERE),
        ("@is_same_incarnation@", IS_SAME),
        ("@is_of_this_incarnation@", IS_OF_THIS_INCARNATION),
        ("@last_take@", LAST_TAKE),
        ("@ticket_mask@", TICKET_MASK),
    ];

    all.into_iter()
        .filter(|(placeholder, _)| template.contains(placeholder))
        .map(|(placeholder, sql)| {
            (
                placeholder,
                fill(sql, names, |name| format!("{name}::regclass")),
            )
        })
        .collect()
}

/// The number of this incarnation. NULL for a guard of an earlier version.
pub(crate) fn here(names: &ObjectNames) -> String {
    for_operator(HERE, names)
}

/// Whether the fence was last moved in another incarnation.
pub(crate) fn has_ended(names: &ObjectNames) -> String {
    for_operator("(@is_same@) is false", names)
}

/// See [`EPOCH`].
pub(crate) fn epoch(names: &ObjectNames) -> String {
    for_operator(EPOCH, names)
}

/// Renders an expression that also runs on a guard that lacks some of its sequences.
fn for_operator(sql: &str, names: &ObjectNames) -> String {
    fill(sql, names, |name| format!("to_regclass({name})"))
}

/// `as_regclass` converts a string literal.
fn fill(sql: &str, names: &ObjectNames, as_regclass: fn(String) -> String) -> String {
    let literal = |object| escape_literal(&names.object(object));
    let mut values = vec![
        ("@incarnation@", as_regclass(literal(INCARNATION))),
        ("@skipped_to@", as_regclass(literal(SKIPPED_TO))),
        ("@opened@", as_regclass(literal(OPENED))),
        ("@floor@", as_regclass(literal("floor"))),
        ("@epoch@", as_regclass(literal("epoch"))),
        ("@keys@", names.object("keys")),
        ("@keys_name@", literal("keys")),
        ("@half_margin@", (MARGIN / 2).to_string()),
    ];

    values.push(("@here@", render(HERE, &values)));
    values.push(("@is_same@", render(IS_SAME, &values)));
    render(sql, &values)
}
