# Applications that know nothing of fencedlock. Each has a lock that nobody has declared. No pod runs in the demo.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: search-index, namespace: shop}
spec: {holderIdentity: search-0, leaseDurationSeconds: 15}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: payouts, namespace: shop}
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: payouts, image: example.test/payouts}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stock-import, namespace: shop}
spec:
  selector: {matchLabels: {app: stock-import}}
  template:
    metadata: {labels: {app: stock-import}}
    spec:
      containers: [{name: import, image: example.test/import, command: [consul, lock, locks/stock, /import]}]
