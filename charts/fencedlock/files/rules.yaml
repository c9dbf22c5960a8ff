# The alerts, as Prometheus reads them. Each says what it means and what to do first.
groups:
- name: fencedlock
  rules:
  - alert: FencedLockViolated
    expr: max by (class) (fencedlock_locks{verdict="Violated"}) > 0
    labels:
      severity: critical
    annotations:
      summary: A write boundary accepted a former owner
      description: >-
        {{ $value }} locks are Violated: a former owner can write there. See which: kubectl get fencedlocks -A, then fencedlock status LOCK. Until it is fixed, stop all workers of that lock except its owner.
  - alert: FencedLockProtectionLost
    # A restarted operator has not seen the lock protected, so the second part continues the alert while the lock is unprotected.
    expr: >-
      max by (lock_namespace, lock) (fencedlock_lock_problem{problem="ProtectionLost"})
      or (
        max by (lock_namespace, lock) (fencedlock_lock_problem{problem="Unprotected",lock!=""})
        and on (lock_namespace, lock) last_over_time(ALERTS{alertname="FencedLockProtectionLost"}[1d])
      )
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: A critical lock is no longer protected
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} was protected, and has not been for 5 minutes: a former owner may be able to write. See why: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockStoreUnreachable
    expr: max by (lock_namespace, lock) (fencedlock_lock_problem{problem="StoreUnreachable"})
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: The operator cannot reach a lock's database or Redis server
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has had a store that does not answer the operator for 2 minutes. Its guard is not being tested, and no new owner of its Lease can start. See which store: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockViolationRepaired
    expr: max by (lock_namespace, lock) (fencedlock_lock_problem{problem="ViolationRepaired"})
    labels:
      severity: warning
    annotations:
      summary: A former owner could write for a while
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} was Violated within the last hour, and no longer is. Find out who changed the guard, and check what was written meanwhile. Its Events say when: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockOwnerBlocked
    expr: max by (class, grant) (fencedlock_owners{grant=~"Blocked|Revoked"}) > 0
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: The owner of a lock cannot work
      description: >-
        {{ $value }} locks of class {{ $labels.class }} have an owner whose grant is {{ $labels.grant }} for 2 minutes. See which, and what it waits for: fencedlock status -A -o wide, then fencedlock status LOCK.
  - alert: FencedLockWritesWithoutClaim
    expr: max by (lock_namespace, lock) (fencedlock_lock_problem{problem="WritesWithoutClaim"})
    labels:
      severity: critical
    annotations:
      summary: A guard locks an application out
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has a guard that refuses writes without a claim. A worker runs without the lock, a controller elects no leader, or another application writes its tables. See which: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockWritesRefused
    expr: sum by (type) (increase(fencedlock_rejected_writes_total[15m])) > 0
    labels:
      severity: warning
    annotations:
      summary: A write boundary refuses writes
      description: >-
        About {{ $value | humanize }} writes to {{ $labels.type }} boundaries were refused in 15 minutes, or would have been in mode Observe: a former owner resumed, or a client sends no claim. kubectl get events -A --field-selector reason=WritesRefused names the boundary.
  - alert: FencedLockUnenforced
    expr: max by (verdict) (fencedlock_locks{class!="EfficiencyOnly",verdict=~"Unenforced|Invalid"}) > 0
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Nothing refuses a former owner of a critical lock
      description: >-
        {{ $value }} critical locks, or locks without a readable class, are {{ $labels.verdict }} for 15 minutes. kubectl get fencedlocks -A -o wide shows why.
  - alert: FencedLockRiskAcceptanceEnds
    expr: max by (type) (fencedlock_risk_acceptances{term="EndsSoon"}) > 0
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: A risk acceptance expires within 30 days
      description: >-
        {{ $value }} acceptances of {{ $labels.type }} boundaries expire within 30 days, and their risks then become findings again. See which:
        fencedlock audit --cluster -A, or the condition AcceptanceLasts of the WriteBoundaries.
  - alert: FencedLockOperationsUnreconciled
    expr: max by (reason) (fencedlock_operations_unreconciled) > 0
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Ledger operations need manual reconciliation
      description: >-
        {{ $value }} ledger entries have needed manual reconciliation for 15 minutes ({{ $labels.reason }}). See which: the condition Reconciled of the WriteBoundaries, then fencedlock ledger list.
  - alert: FencedLockGuardsOrphaned
    expr: max(fencedlock_orphaned_guards) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A guard refuses writes without its WriteBoundary or lock
      description: >-
        {{ $value }} guards have had no WriteBoundary or no FencedLock for 5 minutes. They admit only their last owner, so the application is refused. See which: fencedlock audit --cluster -A
  - alert: FencedLockNobodyWorks
    expr: max by (namespace, job) (fencedlock_leader) < 1
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: All replicas of the operator are standbys
      description: >-
        No replica in namespace {{ $labels.namespace }} leads, so no new owner gets an epoch. Check the owner of their election Lease
        (kubectl get leases -n {{ $labels.namespace }}), and the operator's permissions: fencedlock check.
  - alert: FencedLockLeasesLapse
    expr: increase(fencedlock_lease_renewal_failures_total[30m]) > 3
    labels:
      severity: warning
    annotations:
      summary: Owners do not renew their Leases in time
      description: >-
        {{ printf "%.0f" $value }} Leases expired in 30 minutes: owners stall or crash, or the API server is slow. Each expiry can leave a former owner running. Inspect the workers of these locks.
  - alert: FencedLockLeasesUnclassified
    expr: max(fencedlock_unclassified_leases) > 0
    for: 1d
    labels:
      severity: info
    annotations:
      summary: Leases are used as locks but are not declared
      description: >-
        {{ printf "%.0f" $value }} Leases have no FencedLock. See which: fencedlock audit --cluster -A. Declare each one and decide its class, or suppress it with the annotation fencedlock.dev/suppress.unclassified-lease on the Lease.
  - alert: FencedLockOperatorFailing
    expr: >-
      sum by (kind, category) (max_over_time(fencedlock_objects_failing{category!="conflict"}[5m])) > 0
      and on (kind) fencedlock_objects_failing{category!="conflict"} > 0
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The operator cannot evaluate some objects
      description: >-
        Reconciles of {{ $labels.kind }} objects have failed for 15 minutes ({{ $labels.category }}). The operator's log names the object and the cause.
  - alert: FencedLockOperatorBlind
    expr: time() - min by (kind) (fencedlock_watch_last_answer_timestamp_seconds{kind!="pods"}) > 600
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: The operator's watches are failing
      description: >-
        For more than 10 minutes the API server has not answered the watch of {{ $labels.kind }}: it is unreachable, or a permission is missing. New owners wait for their epochs, and statuses become stale.
  - alert: FencedLockControllersCannotFailOver
    expr: max(max_over_time(fencedlock_boundaries{type="ServiceAccount"}[1h])) > 0 unless on () fencedlock_leader == 1
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: Fenced controllers cannot fail over
      description: >-
        No operator has led for 2 minutes, so a controller whose ServiceAccount is fenced stops at its next failover. Restore the operator, or open the guard: kubectl delete validatingadmissionpolicybinding -l fencedlock.dev/guard=writers
  - alert: FencedLockOperatorAbsent
    expr: absent(fencedlock_build_info)
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: No operator is running
      description: >-
        No fencedlock operator was scraped for 10 minutes. New owners wait for their epochs, and statuses become stale.
