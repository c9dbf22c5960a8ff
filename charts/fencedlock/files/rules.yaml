# The alerts, as Prometheus reads them. Each says what it means and what to do first.
# The chart replaces label_team with the labels of metrics.lockLabels.
groups:
- name: fencedlock
  rules:
  - alert: FencedLockViolated
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="Violated"})
    labels:
      severity: critical
    annotations:
      summary: A write boundary accepted a former owner
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} is Violated: a former owner can write. Until that is fixed, stop all of its workers except the owner. See why: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockProtectionLost
    # A restarted operator has not seen the lock protected, so the second part continues the alert while the lock is unprotected.
    expr: >-
      max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="ProtectionLost"})
      or (
        max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="Unprotected",lock!=""})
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
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="StoreUnreachable"})
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: The operator cannot reach a lock's database or Redis server
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has had a store that does not answer the operator for 2 minutes. Its guard is not being tested, and no new owner of its Lease can start. See which store: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockViolationRepaired
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="ViolationRepaired"})
    labels:
      severity: warning
    annotations:
      summary: A former owner could write for a while
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} was Violated within the last hour, and no longer is. Find out who changed the guard, and check what was written meanwhile. Its Events say when: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockOwnerBlocked
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="OwnerBlocked"})
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: The owner of a lock cannot work
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has had an owner whose grant is Blocked or Revoked for 2 minutes. See what it waits for: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockWritesWithoutClaim
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="WritesWithoutClaim"})
    labels:
      severity: critical
    annotations:
      summary: A guard locks an application out
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has a guard that refuses writes without a claim. A worker runs without the lock, a controller elects no leader, or another application writes its tables. See which: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockWritesRefused
    # The range keeps the alert firing while the operator restarts.
    expr: max by (lock_namespace, lock, class, label_team) (last_over_time(fencedlock_lock_problem{problem="WritesRefused"}[5m]))
    labels:
      severity: warning
    annotations:
      summary: A write boundary refuses writes
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has a boundary that refused writes within 20 minutes, or would have in mode Observe: a former owner resumed, or a client sends no claim. See which: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockUnenforced
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="Unenforced"})
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Nothing refuses a former owner of a critical lock
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} is critical or has no readable class, and has been Unenforced or Invalid for 15 minutes. See why: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockStaysInObserve
    # The operator counts the 14 days. The range keeps the alert firing while it restarts.
    expr: max by (lock_namespace, lock, class, label_team) (last_over_time(fencedlock_lock_problem{problem="StaysInObserve"}[5m]))
    labels:
      severity: warning
    annotations:
      summary: A critical lock stays in mode Observe
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has had a boundary in mode Observe for 14 days, which refuses no former owner. See whether mode Enforce is safe: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockRiskAcceptanceEnds
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="AcceptanceEnds"})
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: A risk acceptance expires within 30 days
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has a risk acceptance that expires within 30 days. See who accepted the risk: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockRiskAcceptanceExpired
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="AcceptanceExpired"})
    labels:
      severity: warning
    annotations:
      summary: A risk acceptance has expired
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has a risk acceptance that has expired, so nobody answers for that risk. See who accepted it: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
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
  - alert: FencedLockCriticalLockDeleted
    expr: max by (lock_namespace, lock, class, label_team) (fencedlock_lock_problem{problem="CriticalLockDeleted"})
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: A critical lock was deleted while its workload runs
      description: >-
        {{ if $labels.lock }}Lock {{ $labels.lock_namespace }}/{{ $labels.lock }}{{ else }}A lock that the metric does not name{{ end }} has lost its critical declaration, and its workload still runs. See which: fencedlock status {{ if $labels.lock }}{{ $labels.lock }} -n {{ $labels.lock_namespace }}{{ else }}-A{{ end }}
  - alert: FencedLockDiscoveryFailing
    expr: max(fencedlock_discovery_failures) > 0
    for: 15m
    labels:
      severity: info
    annotations:
      summary: Not every undeclared lock is listed
      description: >-
        For 15 minutes, the operator has failed to list the undeclared locks of {{ printf "%.0f" $value }} namespaces. Its log names them and the cause.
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
