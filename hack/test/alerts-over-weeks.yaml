# Like alerts.yaml, for the alerts that wait for weeks. Evaluating those every minute would be slow.
rule_files: [rules.yaml]
evaluation_interval: 10m
tests:
- name: a lock alerts after 14 days in mode Observe, although the operator restarted
  interval: 10m
  input_series:
  - series: fencedlock_lock_problem{problem="Observing",lock_namespace="books",lock="import",class="CorrectnessCritical",label_team="import-team",pod="a"}
    values: 1x1000 stale 1x1100
  - series: fencedlock_lock_problem{problem="Observing",lock_namespace="books",lock="trial",class="CorrectnessCritical",label_team="trial-team",pod="a"}
    values: 1x1000 stale
  alert_rule_test:
  - alertname: FencedLockStaysInObserve
    eval_time: 13d
    exp_alerts: []
  - alertname: FencedLockStaysInObserve
    eval_time: 14d1h
    exp_alerts:
    - exp_labels: {severity: warning, lock_namespace: books, lock: import, class: CorrectnessCritical, label_team: import-team}
      exp_annotations:
        summary: A critical lock stays in mode Observe
        description: >-
          Lock books/import has had a boundary in mode Observe for 14 days, which refuses no former owner. See whether mode Enforce is safe: fencedlock status import -n books
