# Step 4 of the quickstart: the place where the writes of the lock `report` are checked.
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: report-db, namespace: quickstart}
spec:
  lockRef: {name: report}
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  postgres:
    connection: {secretKeyRef: {name: report-db, key: url}}
    tables: [{schema: public, name: report}]
    writerRoles: [worker]
