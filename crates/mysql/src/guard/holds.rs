//! The parts of the take, and the marks that `end_hold` leaves in `ended_holds` (README.md, Holds).

use std::time::Duration;

use super::text::fill;

/// It has a key's last claim whose hold has ended, under the ID of the key's fence.
pub(crate) const TABLE: &str = "ended_holds";
/// A take waits this much longer than `patience`, so that the operator can terminate its blockers.
pub(super) const TAKE_MARGIN: Duration = Duration::from_secs(30);

/// The mode of the guard `g`, as the libraries name it.
const MODE: &str = r#"case when g.is_removed then 'removed' when locate('"isObserving":true', g.record) > 0 then 'observed' when right(g.boundary, 10) = '_for_tests' then 'testing' else 'enforced' end"#;
/// Whether the triggers of the guard `g` demand a claim.
const NEED: &str = r#"if(locate('"admitsUnclaimed":true', g.record) > 0, 'optional', 'required')"#;
/// The condition that a waiting lock, which has passed without a ticket of its own, would replace a running hold.
const HAS_OWNER: &str = "needs_free_key and not (replaced <=> ended_claim)";
/// The keys `k` whose present hold has ended cleanly, as a table with a WHERE clause.
pub(super) const CLEAN_END: &str = "fencedlock.key_fences k join fencedlock.ended_holds e on e.id = k.id and e.claim = k.claim \
                         where e.is_clean";

/// Adds the take and its parts to the other values of the procedures' templates.
pub(super) fn add_values(values: &mut Vec<(&'static str, String)>) {
    values.extend([
        ("@mode@", MODE.to_owned()),
        ("@need@", NEED.to_owned()),
        ("@has_owner@", HAS_OWNER.to_owned()),
        ("@clean_end@", CLEAN_END.to_owned()),
        ("@take_margin@", TAKE_MARGIN.as_secs().to_string()),
    ]);

    let parts = [
        ("@read_ticket@", include_str!("../sql/read_ticket.sql")),
        ("@release_pairs@", include_str!("../sql/release_pairs.sql")),
        (
            "@take_variables@",
            include_str!("../sql/take_variables.sql"),
        ),
        ("@take@", include_str!("../sql/take.sql")),
    ]
    .map(|(placeholder, sql)| (placeholder, fill(sql, values)));
    values.extend(parts);
}
