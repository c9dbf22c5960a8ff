//! Derives terms, epochs (fencing tokens) and grants from observations of a Lease. Everything here is pure:
//! no client, clock or I/O. The operator, the tests and the model call the same functions.
//!
//! Start with `grant::decide`. This module must not access the cluster or evaluate Lease expiry, which the
//! operator never decides (docs/development/design.md, Terms).

pub use fencedlock_core::epoch::{Epoch, EpochError, EpochFloor, Holder, HolderError};

pub mod claim {
    //! Formats claims: the strings that identify the epoch and holder of a write (docs/development/design.md, Grants).

    pub use fencedlock_core::epoch::claim::{claim, pgoptions, prefix, redis_user};
}

pub mod recent {
    //! Tracks the pods of former owners, to detect a process that reacquires the lock (docs/development/design.md,
    //! Contracts). A guard that identifies owners by pod cannot distinguish two terms of one process: a delayed
    //! request from the earlier term could overwrite the writes of an owner in between.
    //!
    //! Start with [`detect_reuse`]. This module must make no assumption about how long a request can be in
    //! flight.

    pub use fencedlock_core::epoch::recent::{
        MAX_RECENT, ProcessReuse, RecentOwner, detect_reuse, prune_restarted, record_ended_grant,
    };
}

pub mod recorded {
    //! The owner record in a lock's status: a grant, or the revocation that replaced it, and their shared
    //! behaviour.
    //!
    //! Start with [`OwnerRecord::of`]. Decisions about either belong in `grant::decide`.

    pub use fencedlock_core::epoch::recorded::{Grant, GrantState, OwnerRecord, RevocationStatus};
}

pub mod revoke {
    //! Revocations: a term that is fenced although its owner still renews its Lease (docs/development/design.md, Recovery).
    //!
    //! Start with [`RevocationStatus`]. The decision logic is in `grant::decide`.

    pub use fencedlock_core::epoch::revoke::{Revocation, RevocationStatus};
}

pub mod term {
    //! Detects terms, uninterrupted periods with one owner, from the fields of a Lease
    //! (docs/development/design.md, Terms).
    //!
    //! Start with [`step`]. This module must not compute expiry: Lease times are compared for equality, never
    //! against a clock.

    pub use fencedlock_core::epoch::term::{
        LeaseView, MAX_SAME_HOLDER_STEPS, Term, TermChange, TermRecord, TermRule, is_older,
        precedes, step,
    };
}
