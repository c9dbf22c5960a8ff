# Step 1 of the quickstart: two locks that nobody has declared.
apiVersion: v1
kind: Namespace
metadata: {name: quickstart}
---
# The Lease that the workers of a cache compete for.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: cache, namespace: quickstart}
---
# A job that relies on running alone. It is suspended, because step 5 starts its workers by hand.
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: quickstart}
spec:
  schedule: "0 3 * * *"
  suspend: true
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: report, image: example.test/report}]
