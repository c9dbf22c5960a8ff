//! Epochs (fencing tokens), their holders, and the records of both in a FencedLock's status.
//!
//! Start with [`Epoch`]. A worker sends its epoch to a store as a [claim](claim::claim).

pub use fencedlock_core::epoch::{Epoch, EpochError, EpochFloor, Holder, HolderError};

pub mod claim {
    //! The string that identifies the epoch and holder of a write.

    pub use fencedlock_core::epoch::claim::claim;
}

pub mod recent {
    //! The pods of former owners, in a lock's status.

    pub use fencedlock_core::epoch::recent::RecentOwner;
}

pub mod recorded {
    //! The owner in a lock's status: a grant, or the revocation that replaced it.

    pub use fencedlock_core::epoch::recorded::{Grant, GrantState, RevocationStatus};
}

pub mod revoke {
    //! The request to fence a term although its owner still renews its Lease.

    pub use fencedlock_core::epoch::revoke::Revocation;
}

pub mod term {
    //! An uninterrupted period in which a Lease has one owner.

    pub use fencedlock_core::epoch::term::Term;
}
