//! The paths that were released under `fencedlock::boundary`.

pub use fencedlock_core::api::kinds::is_built_in;
pub use fencedlock_registry::{BuiltInBackends as BuiltIn, BuiltInBackends};
pub use fencedlock_store::{
    Activation, Change, ChangeCallback, ChangeCallback as Tell, ExamineRequest as Ask,
    ExamineRequest, Fence, Handover, MovedBy, Observation, Owner, RefusedLogins, Urgency, admits,
    step,
};

pub use super::{
    backend::{Backend, Backends, PermissionReader, PollCallback, QueuedReport},
    error::{BackendError, ExamineError},
    examination::Report,
};

pub mod kubernetes {
    pub use fencedlock_kubernetes::objects::{ApiServers, Kubernetes};
}

pub mod memory {
    pub use fencedlock_memory::{Behaviour, Memory, MemoryBackends as Memories, MemoryBackends};

    pub mod canary {
        pub use fencedlock_memory::canary::{Flaw, MemoryCanary};
    }
}

pub mod mysql {
    pub use fencedlock_mysql::MySql;
}

pub mod postgres {
    pub use fencedlock_postgres::{
        BoundaryRef, BoundaryRef as Which, Conditional, Postgres, script, trigger,
    };
    pub use fencedlock_store::{
        access::{ConnectionSource as Access, ConnectionSource},
        blocked::{BlockedActivations, BlockedActivations as Patience, DEFAULT_PATIENCE},
    };

    pub use crate::released::postgres::remove;
}

pub mod proof {
    pub use fencedlock_memory::Bypass;
    pub use fencedlock_store::proof::{
        ClaimForm, GuardScope, GuardScope as Judges, OtherGuard, Outcome, Probe,
        ProbeFailure as Failure, ProbeFailure, ProbeRequirement, ProbeRequirement as Right,
        ProbeResults as Answers, ProbeResults, Profile, Proven, Refusal, limit_detail, micros,
        requirement, requirement as right, results,
    };

    pub use crate::released::{
        examination::{Examination, NamedLimit, drill_probes, drill_probes as drilled, outcomes},
        proof::conclude,
    };

    pub mod run {
        pub use fencedlock_store::proof::run::{
            RaceResult, RaceResult as Raced, Write, WriteResponse as Answer, WriteResponse,
            evaluate_race, evaluate_race as judge_race, evaluate_write, evaluate_write as judge,
            id,
        };

        pub use crate::released::proof::{Canary, run};
    }

    pub mod script {
        pub use fencedlock_store::proof::script::{
            Claim, Expect, Race, Step, Via, WriteKind as Kind, WriteKind, script,
        };
    }
}

pub mod redis {
    pub use fencedlock_redis::{
        OPERATOR, Redis, RedisBoundaryRef, RedisBoundaryRef as Which, SharedState, Template,
    };
}
