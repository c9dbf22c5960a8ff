//! The catalogue of audit rules, each with an ID, severity, summary and explanation page.
//!
//! IDs are stable across versions, because CI pipelines refer to them. The checks belong in
//! `audit::rules`.

use super::finding::{Rule, Severity};

macro_rules! rules {
    ($($name:ident: $severity:ident $id:literal $summary:literal)*) => {
        $(
            #[doc = concat!("`", $id, "`: ", $summary, ".")]
            pub static $name: Rule = Rule {
                id: $id,
                severity: Severity::$severity,
                summary: $summary,
                page: include_str!(concat!("pages/", $id, ".md")),
            };
        )*
        /// All rules, in display order.
        pub static ALL: &[&Rule] = &[$(&$name),*];
    };
}

rules! {
    CRITICAL_LOCK_WITHOUT_BOUNDARY: Error "critical-lock-without-boundary"
        "a correctness-critical lock has no write boundary, so nothing refuses a former owner"
    BOUNDARY_MISSING: Error "boundary-missing"
        "a lock lists a write boundary that does not exist or belongs to another lock"
    BOUNDARY_NOT_LISTED: Warning "boundary-not-listed"
        "a write boundary refers to a lock that does not list it, so that deleting it would go unnoticed"
    BOUNDARY_WITHOUT_LOCK: Warning "boundary-without-lock"
        "a write boundary refers to a lock that does not exist"
    ORPHANED_GUARD: Error "orphaned-guard"
        "a guard still refuses writes, although its write boundary or its lock was deleted"
    BOUNDARY_INVALID: Error "boundary-invalid"
        "a lock requires a write boundary whose declaration is invalid"
    BOUNDARY_NOT_PROVEN: Error "boundary-not-proven"
        "a write boundary has not been proven to refuse a former owner"
    PROOF_EXPIRED: Error "proof-expired"
        "the proof of a write boundary has expired, or was voided by a change"
    BOUNDARY_VIOLATED: Error "boundary-violated"
        "a write boundary accepted a former owner, or its guard can be bypassed"
    PERMISSION_BYPASSES_GUARD: Warning "permission-bypasses-guard"
        "a user or a program has a Kubernetes permission with which it could get around a guard on purpose"
    CONTRACT_TOO_WEAK: Error "contract-too-weak"
        "a write boundary refuses a former owner later than its lock requires"
    SERVICE_ACCOUNT_NOT_ENROLLED: Error "service-account-not-enrolled"
        "a fenced ServiceAccount is missing from the chart's guard.writers"
    SERVICE_ACCOUNT_SHARED: Error "service-account-shared"
        "a fenced ServiceAccount is used for several elections"
    CONTROLLER_MAY_BE_BLOCKED: Warning "controller-may-be-blocked"
        "a ServiceAccount boundary may refuse writes that its controller needs"
    LOCK_AS_BOUNDARY: Error "lock-as-boundary"
        "a lock is declared as a write boundary"
    RECEIVER_CANNOT_ENFORCE: Error "receiver-cannot-enforce"
        "no guard refuses a former owner at an external receiver, and that risk has not been accepted"
    RISK_ACCEPTANCE_EXPIRED: Error "risk-acceptance-expired"
        "a risk acceptance has expired"
    RISK_ACCEPTANCE_EXPIRES_SOON: Warning "risk-acceptance-expires-soon"
        "a risk acceptance expires soon"
    EPOCH_IN_IDEMPOTENCY_KEY: Error "epoch-in-idempotency-key"
        "an idempotency key contains the epoch, so the receiver does not recognise a new owner's retry"
    STATEMENT_WITHOUT_COMPARISON: Error "statement-without-comparison"
        "a conditional update does not compare the fence column with the epoch, or does not store the epoch"
    SELECT_THEN_UPDATE: Error "select-then-update"
        "a SELECT checks the epoch and a separate statement writes, so the owner can change in between"
    EQUAL_EPOCH_UNDECLARED: Error "equal-epoch-undeclared"
        "a comparison accepts equal epochs, although one write per epoch is declared"
    WRITES_PER_EPOCH_CONTRADICTION: Error "writes-per-epoch-contradiction"
        "a comparison refuses the owner's second write, although many are declared"
    EPOCH_ZERO_ACCEPTED: Error "epoch-zero-accepted"
        "a comparison accepts an epoch that was never set"
    STATEMENT_NOT_PROVABLE: Error "statement-not-provable"
        "fencedlock cannot prove that a conditional update of this form refuses a former owner"
    UNCLASSIFIED_LOCK: Error "unclassified-lock"
        "a FencedLock has no class"
    CLASS_DOWNGRADED: Error "class-downgraded"
        "a lock that was correctness-critical in the baseline is declared efficiency-only"
    CRITICAL_LOCK_GONE: Warning "critical-lock-gone"
        "a lock that was correctness-critical in the baseline is no longer declared"
    BASELINE_OUTDATED: Warning "baseline-outdated"
        "the baseline has expired, or lists findings that are fixed"
    CRITICAL_LOCK_WITHOUT_PURPOSE: Warning "critical-lock-without-purpose"
        "a correctness-critical lock does not describe what two owners would corrupt"
    REPLAY_UNDECLARED: Info "replay-undeclared"
        "a fenced lock does not declare what makes a repeated write under one epoch harmless"
    EFFICIENCY_LOCK_TOUCHES_DATA: Info "efficiency-lock-touches-data"
        "an efficiency-only lock mentions data that two writers could corrupt"
    RANDOM_ID_AS_TOKEN: Error "random-id-as-token"
        "a random owner id is used as a fencing token; it has no order"
    CLIENT_TIMESTAMP_AS_TOKEN: Error "client-timestamp-as-token"
        "a client's clock is used as a fencing token; clocks can go backwards, and timestamps can be equal"
    UNORDERED_COORDINATOR: Error "unordered-coordinator"
        "the coordinator of a correctness-critical lock issues no ordered token"
    EXTERNAL_COORDINATOR_WITH_GUARD: Error "external-coordinator-with-guard"
        "a guard requires epochs, which are not issued for an external coordinator"
    SHARED_LEASE: Error "shared-lease"
        "two FencedLocks are declared on one Lease"
    PER_RUN_LEASE_NAME: Warning "per-run-lease-name"
        "the name of a Lease contains a value that differs in each run, so that no two runs ever contend"
    STATUS_DIFFERS: Warning "status-differs"
        "the verdict in a lock's status differs from the audit's"
    UNCLASSIFIED_LEADER_ELECTION: Warning "unclassified-leader-election"
        "a workload elects a leader or takes a lock, and no FencedLock declares it"
    UNCLASSIFIED_SOURCE_LOCK: Warning "unclassified-source-lock"
        "source code takes a distributed lock, and no FencedLock declares it"
    AMBIGUOUS_LOCK_ENTRY: Warning "ambiguous-lock-entry"
        "an entry of a baseline or of the sources annotation matches several locks, so it counts for none"
    SETTING_MATCHES_NOTHING: Info "setting-matches-nothing"
        "an entry of wrappers or notLocks matches nothing in the source code"
    LOCK_EXCLUDES_NOBODY: Warning "lock-excludes-nobody"
        "a lock is local to each process or has a random name, so every worker acquires it"
    SESSION_LOCK_BEHIND_POOLER: Warning "session-lock-behind-pooler"
        "a workload takes session locks through a pooler in transaction mode, so they exclude nobody"
    WORKLOADS_SHARE_LEASE: Warning "workloads-share-lease"
        "two workloads elect a leader on one Lease, so only one of them is active"
    LOCKS_DO_NOT_EXCLUDE: Warning "locks-do-not-exclude"
        "two workloads do the same work under separate locks, so both are active at once"
    UNCLASSIFIED_LEASE: Warning "unclassified-lease"
        "a Lease is used as a lock, and no FencedLock declares it"
    UNFENCED_SINGLETON: Info "unfenced-singleton"
        "a workload relies on running as a single instance, which Kubernetes does not fence"
    RUN_LOCK_UNUSABLE: Warning "run-lock-unusable"
        "a command runs under a lock that is not declared or has no Lease"
    WORKLOAD_WITHOUT_RUN: Warning "workload-without-run"
        "the workload of an enforced lock does not run under fencedlock run"
    FENCING_TURNED_OFF: Error "fencing-turned-off"
        "a workload turns off the fencing of its worker library"
    RUNS_MORE_THAN_ONCE: Warning "runs-more-than-once"
        "a workload must run as a single instance, but its manifest allows concurrent pods"
    LEASE_TIMING_WITHOUT_MARGIN: Warning "lease-timing-without-margin"
        "another candidate may take over before the leader steps down"
    LONG_LEASE: Info "long-lease"
        "a lease lasts for hours, so a crashed owner blocks all candidates"
    SHARED_IDENTITY: Warning "shared-identity"
        "two processes can have the same holder identity"
    FIELD_INVALID: Error "field-invalid"
        "a field fails schema validation"
    UNREADABLE_DOCUMENT: Error "unreadable-document"
        "a document could not be read"
    UNREAD_SINCE_BASELINE: Warning "unread-since-baseline"
        "a file was not read, and the baseline does not list it as unread"
    DUPLICATE_KEY: Error "duplicate-key"
        "a mapping has a duplicate key, so its value depends on the parser"
    DECLARED_TWICE: Error "declared-twice"
        "an object is declared twice, so the result depends on the order in which they are applied"
    HELM_CHART_NOT_RENDERED: Info "helm-chart-not-rendered"
        "a chart or template was found, and its rendered output was not audited"
    PATCH_NOT_APPLIED: Warning "patch-not-applied"
        "a kustomization was not built, so the result of its patches was not audited"
    SUPPRESSION_INVALID: Warning "suppression-invalid"
        "a suppression annotation lacks a reason, an expiry date or a valid rule"
    SUPPRESSION_EXPIRED: Warning "suppression-expired"
        "a suppression annotation has expired"
    SUPPRESSION_UNUSED: Info "suppression-unused"
        "a suppression matches no finding"
}

/// Whether a rule's findings can depend on the state of a cluster, which files do not show.
pub fn depends_on_cluster(rule: &Rule) -> bool {
    [
        &BOUNDARY_NOT_PROVEN,
        &PROOF_EXPIRED,
        &BOUNDARY_VIOLATED,
        &PERMISSION_BYPASSES_GUARD,
        &CRITICAL_LOCK_GONE,
        &STATUS_DIFFERS,
        &UNCLASSIFIED_LEASE,
    ]
    .contains(&rule)
}

/// Whether a rule cannot be suppressed by an annotation.
///
/// These rules either require an explicit decision, which an annotation on the same object would bypass, or
/// report an object that cannot be evaluated further.
pub fn cannot_be_suppressed(rule: &Rule) -> bool {
    [
        &UNCLASSIFIED_LOCK,
        &CLASS_DOWNGRADED,
        &FIELD_INVALID,
        &SHARED_LEASE,
        &RECEIVER_CANNOT_ENFORCE,
        &RISK_ACCEPTANCE_EXPIRED,
        &SUPPRESSION_INVALID,
        &ORPHANED_GUARD,
        &AMBIGUOUS_LOCK_ENTRY,
    ]
    .contains(&rule)
}

/// Returns the rule with the given ID.
pub fn by_id(id: &str) -> Option<&'static Rule> {
    ALL.iter().copied().find(|rule| rule.id == id)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ids_are_unique_and_in_kebab_case() {
        let ids: BTreeSet<_> = ALL.iter().map(|rule| rule.id).collect();
        assert_eq!(ids.len(), ALL.len());
        // The ID is part of a suppression annotation's name, which is limited to 63 characters.
        assert!(
            ids.iter()
                .all(|id| id.len() <= 53 && id.chars().all(|c| c.is_ascii_lowercase() || c == '-'))
        );
    }
}
