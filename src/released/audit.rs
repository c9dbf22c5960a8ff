//! The paths that were released under `fencedlock::audit`.

pub use super::verdict::{boundary, conditions, lock as verdict, owner, schema};

pub mod assess {
    pub use fencedlock_catalog::findings::object::{
        FindingExemption as Excuse, FindingExemption, LocatedFinding as Located, LocatedFinding,
        ObjectId as Id, ObjectId, SourceLocation as Place, SourceLocation,
    };

    pub mod details {
        pub use fencedlock_audit::assess::details::{
            EvaluatedBoundary, EvaluatedBoundary as JudgedBoundary, FenceActivity as Conduct,
            FenceActivity, Ownership,
        };
    }

    pub mod input {
        pub use fencedlock_audit::assess::input::{
            Assessment, AuditOptions, AuditOptions as Ways, EvaluatedLock,
            EvaluatedLock as JudgedLock,
        };

        pub use crate::released::audit_input::{AuditInput, AuditInput as Look};
    }

    pub mod judge {
        pub use fencedlock_audit::assess::input::{
            Assessment, AuditOptions, AuditOptions as Ways, EvaluatedLock,
            EvaluatedLock as JudgedLock,
        };

        pub use crate::released::audit_input::{AuditInput, AuditInput as Look};
    }

    pub mod read {
        pub use fencedlock_audit::assess::read::{
            AuditItem, AuditItem as Kept, BoundaryObject, Declared, LockObject,
            SpecAndStatus as Object, SpecAndStatus, extract, extract as object,
            nested_declaration_path as buried, nested_declaration_path,
        };
    }

    pub mod seen {
        pub use fencedlock_audit::assess::details::{
            EvaluatedBoundary, EvaluatedBoundary as JudgedBoundary, FenceActivity as Conduct,
            FenceActivity, Ownership,
        };
    }
}

pub mod baseline {
    pub use fencedlock_audit::baseline::{
        Baseline, BaselineEntry, BaselineEntry as Known, BaselineLock, BaselineLock as KnownLock,
        VERSION,
    };
}

pub mod drill {
    pub use fencedlock_rules::drill::{
        Conduct, ExaminationResult as Answer, ExaminationResult, ExaminedBoundary as Asked,
        ExaminedBoundary, Lock, RealRefusals, Rehearsed, Untested, VERSION, Worker, Workers,
        skip_reason, skip_reason as why_not,
    };

    pub use crate::released::drill::{Report, report};
}

pub mod inventory {
    pub use self::leases::{LeaseSeen, LeaseSummary};
    pub use fencedlock_audit::inventory::{
        Declarations, DetectedLock, DetectedLock as FoundLock, Inventory, InventoryFact as Fact,
        InventoryFact, InventoryResult as Inventoried, InventoryResult, LockMechanism as Form,
        LockMechanism, is_undeclared,
    };

    pub mod leases {
        pub use fencedlock_audit::inventory::leases::{
            LeaseSummary as LeaseSeen, LeaseSummary, lease,
        };
        pub use fencedlock_catalog::findings::leases::{NODE_LEASES, is_lock};
    }

    pub mod scaffold {
        pub use crate::released::audit_input::manifests;
    }
}

pub mod next_step {
    pub use fencedlock_audit::next_step::command;
}

pub mod object {
    pub use fencedlock_catalog::findings::object::{
        FindingExemption as Excuse, FindingExemption, LocatedFinding as Located, LocatedFinding,
        ObjectId as Id, ObjectId, SourceLocation as Place, SourceLocation,
    };
}

pub mod rules {
    pub use fencedlock_catalog::findings::{AuditFinding as Finding, Rule, Severity};

    pub mod boundary {
        pub use fencedlock_audit::rules::boundary::{
            BoundaryRuleInput, BoundaryRuleInput as Judged, check as about, check,
            field_finding as about_field, field_finding,
        };
    }

    pub mod catalogue {
        pub use fencedlock_catalog::findings::catalogue::{
            ALL, BASELINE_OUTDATED, BOUNDARY_INVALID, BOUNDARY_MISSING, BOUNDARY_NOT_LISTED,
            BOUNDARY_NOT_PROVEN, BOUNDARY_VIOLATED, BOUNDARY_WITHOUT_LOCK, CLASS_DOWNGRADED,
            CLIENT_TIMESTAMP_AS_TOKEN, CONTRACT_TOO_WEAK, CONTROLLER_MAY_BE_BLOCKED,
            CRITICAL_LOCK_GONE, CRITICAL_LOCK_WITHOUT_BOUNDARY, CRITICAL_LOCK_WITHOUT_PURPOSE,
            DECLARED_TWICE, DUPLICATE_KEY, EFFICIENCY_LOCK_TOUCHES_DATA, EPOCH_IN_IDEMPOTENCY_KEY,
            EPOCH_ZERO_ACCEPTED, EQUAL_EPOCH_UNDECLARED, EXTERNAL_COORDINATOR_WITH_GUARD,
            FIELD_INVALID, HELM_CHART_NOT_RENDERED, LEASE_TIMING_WITHOUT_MARGIN, LOCK_AS_BOUNDARY,
            LOCKS_DO_NOT_EXCLUDE, LONG_LEASE, PATCH_NOT_APPLIED, PER_RUN_LEASE_NAME, PROOF_EXPIRED,
            RANDOM_ID_AS_TOKEN, RECEIVER_CANNOT_ENFORCE, REPLAY_UNDECLARED,
            RISK_ACCEPTANCE_EXPIRED, RISK_ACCEPTANCE_EXPIRES_SOON, RUN_LOCK_UNUSABLE,
            RUNS_MORE_THAN_ONCE, SELECT_THEN_UPDATE, SERVICE_ACCOUNT_NOT_ENROLLED,
            SERVICE_ACCOUNT_SHARED, SESSION_LOCK_BEHIND_POOLER, SHARED_IDENTITY, SHARED_LEASE,
            STATEMENT_NOT_PROVABLE, STATEMENT_WITHOUT_COMPARISON, STATUS_DIFFERS,
            SUPPRESSION_EXPIRED, SUPPRESSION_INVALID, UNCLASSIFIED_LEADER_ELECTION,
            UNCLASSIFIED_LEASE, UNCLASSIFIED_LOCK, UNCLASSIFIED_SOURCE_LOCK, UNFENCED_SINGLETON,
            UNORDERED_COORDINATOR, UNREADABLE_DOCUMENT, WORKLOAD_WITHOUT_RUN,
            WORKLOADS_SHARE_LEASE, WRITES_PER_EPOCH_CONTRADICTION, by_id, cannot_be_suppressed,
            cannot_be_suppressed as needs_a_decision,
        };
    }

    pub mod lock {
        pub use fencedlock_audit::rules::lock::{
            LockRuleInput as Judged, LockRuleInput, check as about, check,
            field_finding as about_field, field_finding,
        };
    }
}

pub mod suppress {
    pub use fencedlock_catalog::findings::suppress::{PREFIX, Suppression, read};
}
