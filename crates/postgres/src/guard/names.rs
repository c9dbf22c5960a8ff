//! Names the database objects of a boundary.

use fencedlock_core::{
    epoch::claim,
    util::digest::{hash, sha256},
};
use postgres_protocol::escape::escape_identifier;
use sha2::Digest;

/// The schema of everything that fencedlock installs.
pub(crate) const SCHEMA: &str = "fencedlock";

/// The objects of a boundary, or of its canary, which is made from the same templates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectNames {
    /// `namespace/name` of the boundary.
    pub boundary: String,
    /// `namespace/name` of the lock, the format used in claims.
    pub lock: String,
    /// The prefix of all object names.
    base: String,
}

/// The name prefix of every guard's trigger.
pub(crate) const TRIGGER_PREFIX: &str = "fencedlock_";

/// The plain name of the fence that a trigger belongs to.
pub(crate) fn fence_of(trigger: &str) -> String {
    format!(
        "{}_fence",
        trigger.strip_prefix(TRIGGER_PREFIX).unwrap_or(trigger)
    )
}

/// The functions of a guard, by the end of their names.
pub(crate) const FUNCTIONS: [&str; 3] = ["guard", "judge", "activate"];
/// The additional function for locks whose owners take the fence themselves.
pub(crate) const TAKE: &str = "take";
/// The function that deletes expired fences of keys.
pub(crate) const SWEEP: &str = "sweep";
/// The row trigger's function for `keyColumn`.
pub(crate) const CHECK_KEY: &str = "check_key";
/// The function in the trigger's WHEN condition, which spares the roles in `sharedWith` the call of the guard.
pub(crate) const CONDITION: &str = "condition";
/// The function with which a worker takes a key's fence.
pub(crate) const TAKE_KEY: &str = "take_key";
/// The function with which a worker library takes a key, and which answers a refusal instead of raising it.
pub(crate) const BEGIN_HOLD: &str = "begin_hold";
/// The function with which a worker library ends a hold.
pub(crate) const END_HOLD: &str = "end_hold";
/// These two are compared with their templates, and are no part of a guard's hash, which every version must compute alike.
pub(crate) const HOLD_FUNCTIONS: [&str; 2] = [BEGIN_HOLD, END_HOLD];
/// The functions that the workers of a lock with `epochs: Database` call. They are named after the lock, so
/// that a call finds them without searching the catalogue.
pub(crate) const KEY_FUNCTIONS: [&str; 5] =
    ["ticket", TAKE_KEY, "extend_key", BEGIN_HOLD, END_HOLD];
/// The function that checks a transaction. It is named after the lock too.
pub(crate) const ENTER: &str = "enter";
pub(crate) const RELATIONS: [&str; 9] = [
    "fence",
    "epoch",
    "claim",
    "let_in",
    "refused",
    "last",
    "seen",
    "floor",
    "refused_takes",
];
/// The relations that only some guards have, or only those of later versions.
pub(crate) const OPTIONAL_RELATIONS: [&str; 10] = [
    "claim_seen",
    "last_claim",
    "keys",
    "extended",
    ENDED,
    OPENED,
    HOME,
    TERMINATED,
    INCARNATION,
    SKIPPED_TO,
];
/// The table with the last hold of each key that has ended.
pub(crate) const ENDED: &str = "ended";
/// The sequence with the number of the last incarnation in which the fence was moved.
pub(crate) const INCARNATION: &str = "incarnation";
/// The sequence with the epoch to which the first take of a key in that incarnation has skipped.
pub(crate) const SKIPPED_TO: &str = "skipped_to";
/// The sequence that counts the sessions that takes have terminated, until the operator reports them.
pub(crate) const TERMINATED: &str = "terminated";
/// The sequence that tells whether the guard admits writes without a claim.
pub(crate) const OPENED: &str = "opened";
/// The sequence that identifies the database in which the operator last began a proof of the guard.
pub(crate) const HOME: &str = "home";
/// The sequences that record which roles are in use.
pub(crate) const ROLE_SEQUENCES: [&str; 3] = ["last_login", "writer_seen", "exempt_seen"];
/// The number of pairs of role and table that mode Observe counts separately.
pub(crate) const SLOTS: usize = 16;

/// The longest readable part of a name, in bytes. A name has at most 63.
const MAX_SLUG: usize = 24;

impl ObjectNames {
    /// Derives readable object names, distinguished by a hash of the boundary's namespace and name.
    pub fn new(namespace: &str, boundary: &str, lock: &str) -> Self {
        let slug: String = boundary
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() { c } else { '_' })
            .take(MAX_SLUG)
            .collect();

        let full = format!("{namespace}/{boundary}");
        let base = format!("{slug}_{}", &hash([full.as_str()])[..8]);
        Self {
            boundary: full,
            lock: format!("{namespace}/{lock}"),
            base,
        }
    }

    /// The names of its canary.
    pub fn canary(&self) -> Self {
        Self {
            boundary: self.boundary.clone(),
            lock: format!("fencedlock.dev/canary/{}", self.base),
            base: format!("{}_canary", self.base),
        }
    }

    /// The start of the names of the boundary's own objects.
    pub(super) fn base(&self) -> &str {
        &self.base
    }

    /// The plain name of an object.
    pub(crate) fn plain(&self, object: &str) -> String {
        if KEY_FUNCTIONS.contains(&object) || object == ENTER {
            return format!("{}{object}", self.lock_function_prefix());
        }
        format!("{}_{object}", self.base)
    }

    /// The plain names of all objects of the guard and its canary, including the functions that are named after a lock.
    pub(crate) fn all_plain_with_canary(&self) -> Vec<String> {
        let mut objects = Vec::new();
        for names in [self, &self.canary()] {
            objects.extend(names.all_plain());
            let functions = KEY_FUNCTIONS.into_iter().chain([ENTER]);
            objects.extend(functions.map(|function| names.plain(function)));
        }
        objects
    }

    /// The start of the names of [`KEY_FUNCTIONS`]. `fencedlock.function_of` computes the same.
    pub(crate) fn lock_function_prefix(&self) -> String {
        format!("lock:{}:", &sha256(&self.lock)[..16])
    }

    /// The quoted, qualified name of an object.
    pub fn object(&self, object: &str) -> String {
        format!("{SCHEMA}.{}", escape_identifier(&self.plain(object)))
    }

    /// The qualified start of the names of the counting sequences. These names need no quotes.
    pub(crate) fn slot_prefix(&self) -> String {
        format!("{SCHEMA}.observed_{}_", self.base.to_ascii_lowercase())
    }

    /// The sequences in which mode Observe counts writes by role and table.
    pub(crate) fn slot_sequences(&self) -> impl Iterator<Item = String> {
        let prefix = self.slot_prefix();
        (0..SLOTS).flat_map(move |slot| {
            ["pair", "count", "time"].map(|part| format!("{prefix}{slot}_{part}"))
        })
    }

    /// The plain names of all triggers, relations and functions that any version creates, except those that are
    /// named after the lock.
    pub(crate) fn all_plain(&self) -> Vec<String> {
        let relations = RELATIONS
            .into_iter()
            .chain(OPTIONAL_RELATIONS)
            .chain(ROLE_SEQUENCES)
            .chain(["thing"]);
        let functions = FUNCTIONS
            .into_iter()
            .chain([TAKE, SWEEP, CHECK_KEY, CONDITION, "reset"]);

        let slots = self
            .slot_sequences()
            .map(|qualified| qualified[SCHEMA.len() + 1..].to_owned());

        let objects = relations.chain(functions).map(|object| self.plain(object));
        objects
            .chain(slots)
            .chain([self.trigger(), self.key_trigger()])
            .collect()
    }

    /// The name of the trigger on guarded tables.
    pub fn trigger(&self) -> String {
        format!("{TRIGGER_PREFIX}{}", self.base)
    }

    /// The name of the row trigger for `keyColumn`.
    pub(crate) fn key_trigger(&self) -> String {
        format!("{}_key", self.trigger())
    }

    /// The prefix of a claim for this lock.
    pub(crate) fn claim_prefix(&self) -> String {
        claim::prefix(&self.lock)
    }

    /// A number for advisory locks about this boundary.
    pub(crate) fn advisory_lock_key(&self) -> i32 {
        let digest = sha2::Sha256::digest(self.base.as_bytes());
        i32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]])
    }
}

/// Identifies a boundary and its lock.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryRef<'a> {
    /// The namespace of both.
    pub namespace: &'a str,
    /// The WriteBoundary.
    pub boundary: &'a str,
    /// The FencedLock.
    pub lock: &'a str,
    /// The WriteBoundary's uid.
    pub uid: &'a str,
    /// Its generation.
    pub generation: i64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_boundary_names_get_distinct_object_names() {
        let first = ObjectNames::new("team", "report-db", "w");
        assert_ne!(
            first.plain("fence"),
            ObjectNames::new("team", "report_db", "w").plain("fence")
        );
        assert_ne!(
            first.plain("fence"),
            ObjectNames::new("team2", "report-db", "w").plain("fence")
        );
        assert_eq!(first.claim_prefix(), "team/w=");
    }
}
