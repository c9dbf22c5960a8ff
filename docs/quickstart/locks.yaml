# Step 2 of the quickstart: the lock of the CronJob, and what it would mean if two workers held it at once.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: report
  namespace: quickstart
  annotations: {fencedlock.dev/workloads: CronJob/report}
spec:
  class: CorrectnessCritical
  purpose: A late worker would overwrite a newer report.
  coordinator: {lease: {name: report}}
  # A repeated write is harmless, because it is a single transaction that replaces the report.
  replay: Transactional
