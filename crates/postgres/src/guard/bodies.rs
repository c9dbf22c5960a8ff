//! Renders the bodies of a guard's functions: selects each one's template, and fills in its optional fragments.
//!
//! Start with [`GuardTemplate::body`]. A guard is recognised by the hash of its bodies, so any change of
//! the text makes every installed guard outdated.

use fencedlock_core::api::GuardMode;

use super::{
    check_protocol::AWAIT_ENFORCE,
    layout::Checks,
    names::{BEGIN_HOLD, CHECK_KEY, CONDITION, END_HOLD, ENTER, SWEEP, TAKE, TAKE_KEY},
    template::{GuardTemplate, IGNORE_ERRORS},
};

/// The part of the trigger function that depends on the shared tables and on `sharedWith`.
pub(super) const ADMIT_OTHER_WRITERS: &str =
    include_str!("../sql/fragments/admit_other_writers.plpgsql");

/// Without triggers, a take is the evidence that the workers use the guard.
const RECORD_TAKE: &str = concat!(
    include_str!("../sql/fragments/record_login.plpgsql"),
    include_str!("../sql/fragments/record_claim.plpgsql"),
    include_str!("../sql/fragments/record_claim_time.plpgsql")
);

/// A checked transaction is such evidence too, because a hold may last for days without another take.
const RECORD_ENTRY: &str = concat!(
    include_str!("../sql/fragments/skip_recorded_claim.plpgsql"),
    include_str!("../sql/fragments/record_login.plpgsql"),
    include_str!("../sql/fragments/record_claim.plpgsql"),
    include_str!("../sql/fragments/record_claim_time.plpgsql")
);

/// The condition that [`RECORD_ENTRY`] has nothing left to record in this second.
const AND_IS_ENTRY_RECORDED: &str = "      and pg_sequence_last_value(@last_claim_oid@) = floor(date_part('epoch', clock_timestamp()))\n";

/// The condition that a write has one claim for the lock, and that it is the owner's.
const CLAIM_IS_CURRENT: &str = "(select count(*) = 1 and bool_and(hashtextextended(c, 0) = \
    pg_sequence_last_value(@claim_oid@)) from unnest(string_to_array(claims, chr(10))) c where starts_with(c, \
    @prefix@))";

impl GuardTemplate {
    /// The template of a function's body, for this guard's mode and kind of fence.
    pub(super) fn body_template(&self, function: &str) -> &'static str {
        match (function, self.mode, self.has_keys()) {
            ("guard", GuardMode::Enforce, false) => include_str!("../sql/guard_enforce.plpgsql"),
            ("guard", GuardMode::Observe, false) => include_str!("../sql/guard_observe.plpgsql"),
            ("guard", GuardMode::Enforce, true) => {
                include_str!("../sql/keys/guard_enforce.plpgsql")
            }
            ("guard", GuardMode::Observe, true) => {
                include_str!("../sql/keys/guard_observe.plpgsql")
            }
            ("judge", GuardMode::Enforce, false) => include_str!("../sql/judge_enforce.plpgsql"),
            ("judge", GuardMode::Enforce, true) => {
                include_str!("../sql/keys/judge_enforce.plpgsql")
            }
            ("judge", GuardMode::Observe, _) => include_str!("../sql/judge_observe.plpgsql"),
            ("reset", _, false) => include_str!("../sql/reset.plpgsql"),
            ("reset", _, true) => include_str!("../sql/keys/reset.plpgsql"),
            (TAKE, ..) => include_str!("../sql/take.plpgsql"),
            (CHECK_KEY, _, true) => include_str!("../sql/keys/check_key.plpgsql"),
            (CHECK_KEY, _, false) => "begin return null; end",
            (CONDITION, ..) => include_str!("../sql/condition.plpgsql"),
            (ENTER, GuardMode::Enforce, _) => {
                include_str!("../sql/transactions/enter_enforce.plpgsql")
            }
            (ENTER, GuardMode::Observe, _) => {
                include_str!("../sql/transactions/enter_observe.plpgsql")
            }
            (SWEEP, ..) => include_str!("../sql/keys/sweep.plpgsql"),
            ("ticket", ..) => include_str!("../sql/keys/ticket.plpgsql"),
            (TAKE_KEY, ..) => include_str!("../sql/keys/take_key.plpgsql"),
            ("extend_key", ..) => include_str!("../sql/keys/extend_key.plpgsql"),
            (BEGIN_HOLD, ..) => include_str!("../sql/keys/begin_hold.plpgsql"),
            (END_HOLD, ..) => include_str!("../sql/keys/end_hold.plpgsql"),
            (_, _, true) => include_str!("../sql/keys/activate.plpgsql"),
            (_, _, false) => include_str!("../sql/activate.plpgsql"),
        }
    }

    /// The body of a function.
    pub(crate) fn body(&self, function: &str) -> String {
        let mut text: String = self
            .body_template(function)
            .split_inclusive('\n')
            .map(|line| self.fragment(line.trim()).unwrap_or(line))
            .collect();
        if function != "reset" {
            text = self.defects.iter().fold(text, |text, (original, defect)| {
                text.replace(original, defect)
            });
        }

        // The guard with keys records a claim after it has checked it.
        let is_current = if self.has_keys() {
            "true"
        } else {
            CLAIM_IS_CURRENT
        };
        let blocker = if function == TAKE {
            "blocker"
        } else {
            "blocker.pid"
        };

        let body = self.fill(
            &text,
            &[
                ("@claim_is_current@", self.fill(is_current, &[])),
                ("@blocker@", blocker.to_owned()),
            ],
        );
        self.repeating_after_hand_over(function, body)
    }

    /// Wraps the body of a function that holds call, if a migration installs it.
    fn repeating_after_hand_over(&self, function: &str, body: String) -> String {
        let call = match function {
            _ if !self.is_migration => return body,
            "ticket" => "return @schema@.@ticket@()",
            TAKE_KEY => "return @schema@.@take_key@(given_ticket, of_key)",
            "extend_key" => "perform @schema@.@extend_key@(of_claim)",
            BEGIN_HOLD => {
                "return @schema@.@begin_hold@(of_key, given_ticket, is_waiting_lock, may_block, pairs)"
            }
            END_HOLD => "return @schema@.@end_hold@(claims, has_succeeded)",
            ENTER => "perform @schema@.@enter@(line, false)",
            _ => return body,
        };

        // Both takes change their parameter.
        let declarations = if [TAKE_KEY, BEGIN_HOLD].contains(&function) {
            "declare given_ticket bigint := ticket;"
        } else {
            ""
        };
        self.fill(
            include_str!("../sql/fragments/repeat_after_hand_over.plpgsql"),
            &[
                ("@declarations@", declarations.to_owned()),
                ("@body@", body.trim().to_owned()),
                ("@call_again@", self.fill(call, &[])),
            ],
        )
    }

    /// The template text that replaces a line of a function's template, if the line names a fragment.
    fn fragment(&self, line: &str) -> Option<&'static str> {
        let has_checked_claims = self.layout.checks != Checks::Triggers;
        let records_use = self.layout.lists_no_tables() && !self.is_migration;

        let (is_needed, text) = match line {
            "@admit_other_writers@" => (self.layout.is_shared, ADMIT_OTHER_WRITERS),
            "@record_claim@" => (
                self.has_other_writers(),
                include_str!("../sql/fragments/record_claim.plpgsql"),
            ),
            "@record_claim_time@" => (
                true,
                include_str!("../sql/fragments/record_claim_time.plpgsql"),
            ),
            "@check_snapshot@" => (
                true,
                include_str!("../sql/fragments/check_snapshot.plpgsql"),
            ),
            "@record_login@" => (true, include_str!("../sql/fragments/record_login.plpgsql")),
            "@admit_while_open@" => (
                true,
                include_str!("../sql/fragments/admit_while_open.plpgsql"),
            ),
            "@refuse_truncate@" => (
                self.layout.has_key_column(),
                include_str!("../sql/fragments/refuse_truncate.plpgsql"),
            ),
            "@refuse_unclaimed@" => (
                true,
                include_str!("../sql/fragments/refuse_unclaimed.plpgsql"),
            ),
            "@ignore_errors@" => (self.mode == GuardMode::Observe, IGNORE_ERRORS),
            "@require_checks@" => (
                has_checked_claims,
                include_str!("../sql/fragments/require_checks.plpgsql"),
            ),
            "@count_refused_take@" => (
                true,
                include_str!("../sql/fragments/count_refused_take.plpgsql"),
            ),
            "@readmit@" => (true, include_str!("../sql/fragments/readmit.plpgsql")),
            "@refuse_earlier_incarnation@" => (
                true,
                include_str!("../sql/fragments/refuse_earlier_incarnation.plpgsql"),
            ),
            "@terminate@" => (true, include_str!("../sql/fragments/terminate.plpgsql")),
            "@sweep_expired@" => (
                self.is_migration,
                include_str!("../sql/fragments/sweep_expired.plpgsql"),
            ),
            "@await_enforce@" => (true, AWAIT_ENFORCE),
            "@mark_checked@" => (has_checked_claims, "        mine := mine || '-checked';\n"),
            "@record_take@" => (records_use, RECORD_TAKE),
            "@record_entry@" => (records_use, RECORD_ENTRY),
            "@and_is_entry_recorded@" => (records_use, AND_IS_ENTRY_RECORDED),
            // A SELECT from the sequence takes a weaker lock than the guard does.
            "@and_is_lock_of_guard@" => (true, "       and l.mode = 'RowExclusiveLock'\n"),
            _ => return None,
        };
        Some(if is_needed { text } else { "" })
    }
}
