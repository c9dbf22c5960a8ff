//! The questions that every type of boundary answers. Start with [`BoundaryTraits`].

/// The capabilities and message fragments of a boundary type. A capability that only one type has is not listed
/// here, but in the module of that type.
#[derive(Clone, Copy, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the properties are independent"
)]
pub struct BoundaryTraits {
    /// Whether it can refuse a former owner. One that cannot has no guard, no fence and no proof.
    pub can_refuse: bool,
    /// Whether a target may be new and have no fence yet, so that a missing fence is no evidence of a
    /// restore.
    pub may_be_new: bool,
    /// Whether its guard counts the writes that it refuses.
    pub counts_refusals: bool,
    /// Whether it is a server other than the API server, which can fail while statuses are still written.
    pub is_outside_cluster: bool,
    /// Whether the operator remembers its standbys, because a promoted one may admit a former owner.
    pub has_standbys: bool,
    /// Whether its targets are tables in a SQL database.
    pub guards_tables: bool,
    /// Whether its guard can issue the epochs of a lock outside Kubernetes, and keep a fence per key.
    pub issues_epochs: bool,
    /// Whether a worker needs a claim or a login that `fencedlock run` can pass to it.
    pub needs_worker_credential: bool,
    /// Whether its guard can begin to enforce without an activation.
    pub enforces_without_activation: bool,
    /// Whether its guard can stop enforcing without an activation.
    pub observes_without_activation: bool,
    /// Whether opening also succeeds for the guard of an earlier boundary of the same name, which stays closed.
    pub may_stay_closed: bool,
    /// What its guard does in mode Observe.
    pub observation: ObserveBehaviour,
    /// What becomes of its guard when the WriteBoundary is deleted.
    pub after_deletion: AfterDeletion,
    /// Message fragment that names the cause of a fence that went backwards.
    pub rollback_cause: &'static str,
    /// Message fragment that advises epochs from the database, and ends in "or ". Empty unless it issues epochs.
    pub epochs_remedy: &'static str,
    /// Builds the message fragment that says how to remove a guard.
    pub removal: fn(GuardNames<'_>) -> String,
    /// Messages about a guard whose WriteBoundary was deleted.
    pub orphaned: OrphanMessages,
}

/// How a guard in mode Observe shows what mode Enforce would refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObserveBehaviour {
    /// There is no guard.
    Nothing,
    /// It counts the writes, in `status.observed`.
    CountsWrites,
    /// It counts nothing, and lists the users that can write without the lock in `status.observed`.
    ListsUsers,
    /// The API server answers each request with a warning, which only its sender sees.
    WarnsWriters,
    /// The API server warns the pods of one account, whose logs can be read.
    WarnsPods,
}

/// What becomes of a guard when its WriteBoundary is deleted, unless `deletionPolicy` opens it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterDeletion {
    /// It stays until an administrator removes it.
    Stays,
    /// It stays until an administrator removes it or the boundary's namespace is deleted.
    EndsWithNamespace,
    /// The operator opens it.
    Opens,
}

/// The names that identify a guard in a command.
#[derive(Clone, Copy, Debug)]
pub struct GuardNames<'a> {
    /// The namespace of the boundary and its lock.
    pub namespace: &'a str,
    /// The WriteBoundary's name.
    pub boundary: &'a str,
    /// The FencedLock's name.
    pub lock: &'a str,
}

/// The removal of a guard that the boundary's name identifies.
pub(super) fn removal_command(
    GuardNames {
        namespace,
        boundary,
        ..
    }: GuardNames<'_>,
) -> String {
    format!("run fencedlock guard remove {boundary} -n {namespace}")
}

/// Messages about guards whose WriteBoundary was deleted.
#[derive(Clone, Copy, Debug)]
pub struct OrphanMessages {
    /// Describes the location of the guards.
    pub location: &'static str,
    /// The alternative to recreating the WriteBoundary.
    pub remedy: &'static str,
    /// Event template for one guard, with the placeholders NAMESPACE, NAME and TARGETS.
    pub event: &'static str,
}

impl OrphanMessages {
    /// For a type whose proofs find no guards of other boundaries.
    pub(super) const NONE: Self = Self {
        location: "",
        remedy: "",
        event: "",
    };
}
