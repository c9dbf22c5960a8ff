# Each alert of the chart, firing and silent. Read by promtool; started by hack/test/alerts.sh.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: a violated lock alerts at once
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="Violated",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _ 1 1
  alert_rule_test:
  - alertname: FencedLockViolated
    eval_time: 0m
    exp_alerts: []
  - alertname: FencedLockViolated
    eval_time: 1m
    exp_alerts:
    - exp_labels: {severity: critical, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A write boundary accepted a former owner
        description: >-
          Lock books/import is Violated: a former owner can write. Until that is fixed, stop all of its workers except the owner. See why: fencedlock status import -n books
- name: a lost protection alerts once for all replicas, outlasts their restart and ends with the problem; a short one or a lock that was never protected does not alert
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="ProtectionLost",lock_namespace="books",lock="import",pod="a"}
    values: 1x9 stale
  - series: fencedlock_lock_problem{problem="Unprotected",lock_namespace="books",lock="import",pod="a"}
    values: 1x9 stale
  - series: fencedlock_lock_problem{problem="ProtectionLost",lock_namespace="books",lock="import",pod="b"}
    values: 1x9 stale
  - series: fencedlock_lock_problem{problem="Unprotected",lock_namespace="books",lock="import",pod="restarted"}
    values: _x10 1x30 stale
  - series: fencedlock_lock_problem{problem="ProtectionLost",lock_namespace="books",lock="takeover",pod="a"}
    values: 1 1 stale
  - series: fencedlock_lock_problem{problem="Unprotected",lock_namespace="books",lock="takeover",pod="a"}
    values: 1 1 stale
  - series: fencedlock_lock_problem{problem="Unprotected",lock_namespace="books",lock="trial",pod="a"}
    values: 1x50
  alert_rule_test:
  - alertname: FencedLockProtectionLost
    eval_time: 4m
    exp_alerts: []
  - alertname: FencedLockProtectionLost
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical, lock_namespace: books, lock: import}
      exp_annotations:
        summary: A critical lock is no longer protected
        description: >-
          Lock books/import was protected, and has not been for 5 minutes: a former owner may be able to write. See why: fencedlock status import -n books
  - alertname: FencedLockProtectionLost
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: critical, lock_namespace: books, lock: import}
      exp_annotations:
        summary: A critical lock is no longer protected
        description: >-
          Lock books/import was protected, and has not been for 5 minutes: a former owner may be able to write. See why: fencedlock status import -n books
  - alertname: FencedLockProtectionLost
    eval_time: 45m
    exp_alerts: []
- name: problems alert without a name if the metric names no locks
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="ProtectionLost",pod="a"}
    values: 3x10 stale
  - series: fencedlock_lock_problem{problem="Unprotected",pod="a"}
    values: 4x20
  alert_rule_test:
  - alertname: FencedLockProtectionLost
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: A critical lock is no longer protected
        description: >-
          A lock that the metric does not name was protected, and has not been for 5 minutes: a former owner may be able to write. See why: fencedlock status -A
  - alertname: FencedLockProtectionLost
    eval_time: 15m
    exp_alerts: []
- name: an unreachable store alerts after two minutes
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="StoreUnreachable",lock_namespace="books",lock="import",pod="a"}
    values: 1x4 stale
  - series: fencedlock_lock_problem{problem="StoreUnreachable",lock_namespace="books",lock="restart",pod="a"}
    values: 1 stale
  alert_rule_test:
  - alertname: FencedLockStoreUnreachable
    eval_time: 1m
    exp_alerts: []
  - alertname: FencedLockStoreUnreachable
    eval_time: 2m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import}
      exp_annotations:
        summary: The operator cannot reach a lock's database or Redis server
        description: >-
          Lock books/import has had a store that does not answer the operator for 2 minutes. Its guard is not being tested, and no new owner of its Lease can start. See which store: fencedlock status import -n books
  - alertname: FencedLockStoreUnreachable
    eval_time: 6m
    exp_alerts: []
- name: a repaired violation alerts although no scrape saw the verdict
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="ViolationRepaired",lock_namespace="books",lock="import",pod="a"}
    values: _ 1x59 stale
  alert_rule_test:
  - alertname: FencedLockViolationRepaired
    eval_time: 0m
    exp_alerts: []
  - alertname: FencedLockViolationRepaired
    eval_time: 1m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import}
      exp_annotations:
        summary: A former owner could write for a while
        description: >-
          Lock books/import was Violated within the last hour, and no longer is. Find out who changed the guard, and check what was written meanwhile. Its Events say when: fencedlock status import -n books
  - alertname: FencedLockViolationRepaired
    eval_time: 62m
    exp_alerts: []
- name: a blocked owner alerts after two minutes, until it can work
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="OwnerBlocked",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _ 1 1 1 stale
  alert_rule_test:
  - alertname: FencedLockOwnerBlocked
    eval_time: 2m
    exp_alerts: []
  - alertname: FencedLockOwnerBlocked
    eval_time: 3m
    exp_alerts:
    - exp_labels: {severity: critical, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: The owner of a lock cannot work
        description: >-
          Lock books/import has had an owner whose grant is Blocked or Revoked for 2 minutes. See what it waits for: fencedlock status import -n books
  - alertname: FencedLockOwnerBlocked
    eval_time: 4m
    exp_alerts: []
- name: a locked-out application alerts once for all replicas, until the problem clears
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="WritesWithoutClaim",lock_namespace="books",lock="import",pod="a"}
    values: _x5 1x9 stale
  - series: fencedlock_lock_problem{problem="WritesWithoutClaim",lock_namespace="books",lock="import",pod="b"}
    values: _x5 1x9 stale
  - series: fencedlock_lock_problem{problem="Unprotected",lock_namespace="books",lock="other",pod="a"}
    values: 1x20
  alert_rule_test:
  - alertname: FencedLockWritesWithoutClaim
    eval_time: 4m
    exp_alerts: []
  - alertname: FencedLockWritesWithoutClaim
    eval_time: 6m
    exp_alerts:
    - exp_labels: {severity: critical, lock_namespace: books, lock: import}
      exp_annotations:
        summary: A guard locks an application out
        description: >-
          Lock books/import has a guard that refuses writes without a claim. A worker runs without the lock, a controller elects no leader, or another application writes its tables. See which: fencedlock status import -n books
  - alertname: FencedLockWritesWithoutClaim
    eval_time: 16m
    exp_alerts: []
- name: refused writes alert, also while the operator restarts, and cease to when there are no more
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="WritesRefused",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _x5 1x8 stale
  - series: fencedlock_lock_problem{problem="WritesRefused",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="b"}
    values: _x17 1x2 stale
  alert_rule_test:
  - alertname: FencedLockWritesRefused
    eval_time: 4m
    exp_alerts: []
  - alertname: FencedLockWritesRefused
    eval_time: 16m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A write boundary refuses writes
        description: >-
          Lock books/import has a boundary that refused writes within 20 minutes, or would have in mode Observe: a former owner resumed, or a client sends no claim. See which: fencedlock status import -n books
  - alertname: FencedLockWritesRefused
    eval_time: 25m
    exp_alerts: []
- name: a long trial alerts as soon as the operator reports it, also while that restarts, and until the trial ends
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="StaysInObserve",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _x5 1 stale
  - series: fencedlock_lock_problem{problem="StaysInObserve",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="b"}
    values: _x9 1 stale
  alert_rule_test:
  - alertname: FencedLockStaysInObserve
    eval_time: 4m
    exp_alerts: []
  - alertname: FencedLockStaysInObserve
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A critical lock stays in mode Observe
        description: >-
          Lock books/import has had a boundary in mode Observe for 14 days, which refuses no former owner. See whether mode Enforce is safe: fencedlock status import -n books
  - alertname: FencedLockStaysInObserve
    eval_time: 15m
    exp_alerts: []
- name: a lock that nothing enforces alerts after a quarter of an hour, also beside a backlog
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="Unenforced",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: 1x40
  - series: fencedlock_lock_problem{problem="Unenforced",lock_namespace="books",lock="payroll",class="CorrectnessCritical",label_team="payroll-team",pod="a"}
    values: _x20 1x20
  alert_rule_test:
  - alertname: FencedLockUnenforced
    eval_time: 14m
    exp_alerts: []
  - alertname: FencedLockUnenforced
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: Nothing refuses a former owner of a critical lock
        description: >-
          Lock books/import is critical or has no readable class, and has been Unenforced or Invalid for 15 minutes. See why: fencedlock status import -n books
  - alertname: FencedLockUnenforced
    eval_time: 36m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: Nothing refuses a former owner of a critical lock
        description: >-
          Lock books/import is critical or has no readable class, and has been Unenforced or Invalid for 15 minutes. See why: fencedlock status import -n books
    - exp_labels: {severity: warning, lock_namespace: books, lock: payroll, class: CorrectnessCritical, label_team: payroll-team}
      exp_annotations:
        summary: Nothing refuses a former owner of a critical lock
        description: >-
          Lock books/payroll is critical or has no readable class, and has been Unenforced or Invalid for 15 minutes. See why: fencedlock status payroll -n books
- name: an acceptance alerts before its expiry, and again after it
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="AcceptanceEnds",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _ 1x68 stale
  - series: fencedlock_lock_problem{problem="AcceptanceExpired",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: _x70 1x10
  alert_rule_test:
  - alertname: FencedLockRiskAcceptanceEnds
    eval_time: 60m
    exp_alerts: []
  - alertname: FencedLockRiskAcceptanceEnds
    eval_time: 62m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A risk acceptance expires within 30 days
        description: >-
          Lock books/import has a risk acceptance that expires within 30 days. See who accepted the risk: fencedlock status import -n books
  - alertname: FencedLockRiskAcceptanceExpired
    eval_time: 62m
    exp_alerts: []
  - alertname: FencedLockRiskAcceptanceEnds
    eval_time: 71m
    exp_alerts: []
  - alertname: FencedLockRiskAcceptanceExpired
    eval_time: 71m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A risk acceptance has expired
        description: >-
          Lock books/import has a risk acceptance that has expired, so nobody answers for that risk. See who accepted it: fencedlock status import -n books
- name: an operation of unknown outcome alerts after a while, and none does not
  interval: 1m
  input_series:
  - series: fencedlock_operations_unreconciled{reason="OutcomesUnknown"}
    values: 0 3+0x30
  - series: fencedlock_operations_unreconciled{reason="SentMoreThanOnce"}
    values: 0+0x30
  alert_rule_test:
  - alertname: FencedLockOperationsUnreconciled
    eval_time: 15m
    exp_alerts: []
  - alertname: FencedLockOperationsUnreconciled
    eval_time: 17m
    exp_alerts:
    - exp_labels: {severity: warning, reason: OutcomesUnknown}
      exp_annotations:
        summary: Ledger operations need manual reconciliation
        description: >-
          3 ledger entries have needed manual reconciliation for 15 minutes (OutcomesUnknown). See which: the condition Reconciled of the WriteBoundaries, then fencedlock ledger list.
- name: a guard without a boundary alerts after five minutes, and none does not
  interval: 1m
  input_series:
  - series: fencedlock_orphaned_guards{pod="1"}
    values: 0x30 1+0x70
  - series: fencedlock_orphaned_guards{pod="2"}
    values: 0+0x100
  alert_rule_test:
  - alertname: FencedLockGuardsOrphaned
    eval_time: 35m
    exp_alerts: []
  - alertname: FencedLockGuardsOrphaned
    eval_time: 36m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: A guard refuses writes without its WriteBoundary or lock
        description: >-
          1 guards have had no WriteBoundary or no FencedLock for 5 minutes. They admit only their last owner, so the application is refused. See which: fencedlock audit --cluster -A
- name: replicas that all stand by alert, one that works does not
  interval: 1m
  input_series:
  - series: fencedlock_leader{namespace="a",job="op",pod="1"}
    values: 1+0x10
  - series: fencedlock_leader{namespace="a",job="op",pod="2"}
    values: 0+0x10
  - series: fencedlock_leader{namespace="b",job="op",pod="1"}
    values: 0+0x10
  - series: fencedlock_leader{namespace="b",job="op",pod="2"}
    values: 0+0x10
  alert_rule_test:
  - alertname: FencedLockNobodyWorks
    eval_time: 4m
    exp_alerts: []
  - alertname: FencedLockNobodyWorks
    eval_time: 6m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: b, job: op}
      exp_annotations:
        summary: All replicas of the operator are standbys
        description: >-
          No replica in namespace b leads, so no new owner gets an epoch. Check the owner of their election Lease (kubectl get leases -n b), and the operator's permissions: fencedlock check.
- name: Leases that lapse again and again alert, a single one does not
  interval: 1m
  input_series:
  - series: fencedlock_lease_renewal_failures_total
    values: 0 1 1+0x29 2+1x20
  alert_rule_test:
  - alertname: FencedLockLeasesLapse
    eval_time: 20m
    exp_alerts: []
  - alertname: FencedLockLeasesLapse
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: Owners do not renew their Leases in time
        description: >-
          9 Leases expired in 30 minutes: owners stall or crash, or the API server is slow. Each expiry can leave a former owner running. Inspect the workers of these locks.
- name: objects that keep failing alert, but isolated failures and conflicts between replicas do not
  interval: 1m
  input_series:
  - series: fencedlock_objects_failing{kind="FencedLock",category="forbidden"}
    values: 1 1 1 1 1 1 1 1 1 0 1x20
  - series: fencedlock_objects_failing{kind="FencedLock",category="timeout"}
    values: 0x8 1 0x20
  - series: fencedlock_objects_failing{kind="WriteBoundary",category="unavailable"}
    values: 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 1 1
  - series: fencedlock_objects_failing{kind="FencedLock",category="conflict"}
    values: 9x30
  alert_rule_test:
  - alertname: FencedLockOperatorFailing
    eval_time: 10m
    exp_alerts: []
  - alertname: FencedLockOperatorFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, kind: FencedLock, category: forbidden}
      exp_annotations:
        summary: The operator cannot evaluate some objects
        description: >-
          Reconciles of FencedLock objects have failed for 15 minutes (forbidden). The operator's log names the object and the cause.
- name: an operator that is not there alerts, one without any lock does not
  interval: 1m
  input_series:
  - series: fencedlock_build_info{version="0.1.0"}
    values: 1+0x10 stale
  alert_rule_test:
  - alertname: FencedLockOperatorAbsent
    eval_time: 10m
    exp_alerts: []
  - alertname: FencedLockOperatorAbsent
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No operator is running
        description: >-
          No fencedlock operator was scraped for 10 minutes. New owners wait for their epochs, and statuses become stale.
- name: an operator that the API server does not answer alerts
  interval: 1m
  input_series:
  - series: fencedlock_watch_last_answer_timestamp_seconds{kind="leases"}
    values: 0 60 120 120+0x30
  - series: fencedlock_watch_last_answer_timestamp_seconds{kind="fencedlocks"}
    values: 0+60x40
  alert_rule_test:
  - alertname: FencedLockOperatorBlind
    eval_time: 10m
    exp_alerts: []
  - alertname: FencedLockOperatorBlind
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: critical, kind: leases}
      exp_annotations:
        summary: The operator's watches are failing
        description: >-
          For more than 10 minutes the API server has not answered the watch of leases: it is unreachable, or a permission is missing. New owners wait for their epochs, and statuses become stale.
- name: Leases that nobody declared for a day are told of
  interval: 1m
  input_series:
  - series: fencedlock_unclassified_leases{pod="a"}
    values: 3x1600
  - series: fencedlock_unclassified_leases{pod="b"}
    values: 3x1600
  alert_rule_test:
  - alertname: FencedLockLeasesUnclassified
    eval_time: 23h
    exp_alerts: []
  - alertname: FencedLockLeasesUnclassified
    eval_time: 25h
    exp_alerts:
    - exp_labels: {severity: info}
      exp_annotations:
        summary: Leases are used as locks but are not declared
        description: >-
          3 Leases have no FencedLock. See which: fencedlock audit --cluster -A. Declare each one and decide its class, or suppress it with the annotation fencedlock.dev/suppress.unclassified-lease on the Lease.
- name: without such Leases nothing is told
  interval: 1m
  input_series:
  - series: fencedlock_unclassified_leases{pod="a"}
    values: 0x1600
  alert_rule_test:
  - alertname: FencedLockLeasesUnclassified
    eval_time: 25h
    exp_alerts: []
- name: a deleted critical lock alerts unless it is soon declared again, and the alert ends with its problem
  interval: 1m
  input_series:
  - series: fencedlock_lock_problem{problem="CriticalLockDeleted",lock_namespace="shop",lock="payouts.lease",class="Unclassified",label_team="books"}
    values: 1x20 stale
  - series: fencedlock_lock_problem{problem="CriticalLockDeleted",lock_namespace="shop",lock="moved.lease",class="Unclassified"}
    values: 1x7 stale
  alert_rule_test:
  - alertname: FencedLockCriticalLockDeleted
    eval_time: 11m
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: shop, lock: payouts.lease, class: Unclassified, label_team: books}
      exp_annotations:
        summary: A critical lock was deleted while its workload runs
        description: >-
          Lock shop/payouts.lease has lost its critical declaration, and its workload still runs. See which: fencedlock status payouts.lease -n shop
  - alertname: FencedLockCriticalLockDeleted
    eval_time: 22m
    exp_alerts: []
- name: discovery alerts only if it keeps failing
  interval: 1m
  input_series:
  - series: fencedlock_discovery_failures{pod="a"}
    values: 1x10 0 2x20
  - series: fencedlock_discovery_failures{pod="b"}
    values: 0x32
  alert_rule_test:
  - alertname: FencedLockDiscoveryFailing
    eval_time: 20m
    exp_alerts: []
  - alertname: FencedLockDiscoveryFailing
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: info}
      exp_annotations:
        summary: Not every undeclared lock is listed
        description: >-
          For 15 minutes, the operator has failed to list the undeclared locks of 2 namespaces. Its log names them and the cause.
- name: fenced controllers alert once the last leading operator is gone
  interval: 1m
  input_series:
  - {series: 'fencedlock_boundaries{type="ServiceAccount"}', values: 1x10 stale}
  - {series: fencedlock_leader, values: 1x10 stale}
  alert_rule_test:
  - eval_time: 10m
    alertname: FencedLockControllersCannotFailOver
  - eval_time: 14m
    alertname: FencedLockControllersCannotFailOver
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: Fenced controllers cannot fail over
        description: >-
          No operator has led for 2 minutes, so a controller whose ServiceAccount is fenced stops at its next failover. Restore the operator, or
          open the guard: kubectl delete validatingadmissionpolicybinding -l fencedlock.dev/guard=writers
- name: without fenced controllers, a missing leader does not raise their alert
  interval: 1m
  input_series:
  - {series: 'fencedlock_boundaries{type="ServiceAccount"}', values: 0x20}
  - {series: fencedlock_leader, values: 0x20}
  alert_rule_test:
  - eval_time: 14m
    alertname: FencedLockControllersCannotFailOver
- name: the dashboard's share of time counts a gap and another replica's worse verdict as not Enforced, and lists a lock that never was
  interval: 1m
  input_series:
  - series: fencedlock_lock_verdict{lock_namespace="books",lock="import",class="CorrectnessCritical",verdict="Enforced"}
    values: 1x20
  - series: fencedlock_lock_verdict{lock_namespace="books",lock="payroll",class="CorrectnessCritical",verdict="Enforced"}
    values: 1x14 stale _ 1x3
  - series: fencedlock_lock_verdict{lock_namespace="books",lock="trial",class="CorrectnessCritical",verdict="Unproven"}
    values: 1x20
  - series: fencedlock_lock_verdict{lock_namespace="books",lock="split",class="CorrectnessCritical",verdict="Enforced",pod="stale"}
    values: 1x20
  - series: fencedlock_lock_verdict{lock_namespace="books",lock="split",class="CorrectnessCritical",verdict="Violated",pod="leader"}
    values: _x16 1x4
  promql_expr_test:
  - expr: '@SHARE_ENFORCED@'
    eval_time: 20m30s
    exp_samples:
    - {labels: '{lock_namespace="books",lock="import"}', value: 1}
    - {labels: '{lock_namespace="books",lock="payroll"}', value: 0.8}
    - {labels: '{lock_namespace="books",lock="trial"}', value: 0}
    - {labels: '{lock_namespace="books",lock="split"}', value: 0.5}
