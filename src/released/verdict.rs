//! The paths that were released under `fencedlock::verdict`.

pub mod acceptance {
    pub use fencedlock_rules::acceptance::{
        ExpiryState, ExpiryState as Term, WARNING_PERIOD as SOON, WARNING_PERIOD, expiry_state,
        expiry_state as term, is_accepted,
    };
}

pub mod boundary {
    pub use crate::released::evidence::{
        BoundaryFindings, BoundaryFindings as Seen, BoundaryVerdictInput,
        BoundaryVerdictInput as Facts, Evidence, evaluate, evaluate as judge, from_status,
        from_status as remembered,
    };
    pub use fencedlock_rules::boundary::{
        BoundaryEvaluation, BoundaryEvaluation as Judgement, ExpiryState, ExpiryState as Term,
        LockState as LockSide, LockState, ProofSummary as ProofSeen, ProofSummary,
        WARNING_PERIOD as SOON, WARNING_PERIOD, expiry_state, expiry_state as term, is_accepted,
    };
}

pub mod conditions {
    pub use crate::released::evidence::{
        ActivationState as Activation, ActivationState, BoundaryFacts, OwnerFacts, boundary,
        ownership as owned, ownership,
    };
    pub use fencedlock_rules::conditions::{
        ExternalOwnerFacts, ExternalOwnerFacts as TakenFacts, ExternalOwnership,
        ExternalOwnership as Taken, LockFacts, Ownership as Owned, Ownership, STALL_AFTER,
        external_ownership, external_ownership as taken, holder_column as column, holder_column,
        keep_failure, malformed_lock,
    };

    pub use crate::released::lock_conditions::lock;
}

pub mod evidence {
    pub use crate::released::evidence::{
        BoundaryFindings, BoundaryFindings as Seen, Evidence, from_status,
        from_status as remembered,
    };
    pub use fencedlock_rules::evidence::{
        LockState as LockSide, LockState, ProofSummary as ProofSeen, ProofSummary,
    };
}

pub mod lock {
    pub use fencedlock_rules::lock::{
        BoundaryLookup, BoundaryLookup as Found, LockEvaluation as Judgement, LockEvaluation,
        LockVerdictInput as Facts, LockVerdictInput, OwnerUnique, PresentBoundary as Present,
        PresentBoundary, RequiredBoundary as Required, RequiredBoundary, evaluate,
        evaluate as judge,
    };
}

pub mod owner {
    pub use fencedlock_rules::owner::{
        PodRead, PodRequirements as ByPod, PodRequirements, evaluate, evaluate as judge,
        process_reuse_message as held_back, process_reuse_message, unknown_pod_message,
        unknown_pod_message as without_pod,
    };
}

pub mod schema {
    pub use fencedlock_rules::schema::{FieldError, check};
}
