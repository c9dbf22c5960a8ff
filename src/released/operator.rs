//! The paths that were released under `fencedlock::operator`.

pub use fencedlock_operator::{
    Election, Error, Metrics, Scope, Settings, Stopped, check, replica_name,
};

pub use self::decide::events as announce;
pub use super::adapters::run;

pub mod decide {
    pub use fencedlock_operator::decide::{Freshness, RequiredRead as Needs, RequiredRead, holder};

    pub use crate::released::lock_snapshot::{
        BoundaryEntry, BoundaryEntry as Counted, BoundaryEntryState,
        BoundaryEntryState as CountedState, LockDecision, LockDecision as Decision, LockSnapshot,
        LockSnapshot as Observed, UnreadFence, decide,
    };

    pub mod enrolment {
        pub use fencedlock_operator::decide::enrolment::{
            is_enrolled, retains_all as keeps, retains_all,
        };
    }

    pub mod events {
        pub use fencedlock_operator::decide::events::{
            EventDraft as Announcement, EventDraft, NewTerm as Began, NewTerm,
        };
    }
}
