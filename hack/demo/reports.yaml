# A Redis lock per report. Its random owner ids have no order, so the database issues the epochs. The web tier writes the same table.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: report
spec:
  class: CorrectnessCritical
  purpose: One worker rebuilds each report; two would overwrite each other's figures.
  coordinator:
    external:
      system: Redis
      token: RandomOwnerId
      epochs: Database
      key: "report:{id}"
  writeBoundaries: [report-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: report-db
spec:
  lockRef:
    name: report
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  proof:
    interval: 10s
  postgres:
    connection:
      secretKeyRef: {name: ledger-db, key: url}
    sharedTables:
    - {schema: public, name: reports, keyColumn: id}
    writerRoles: [report_worker]
    sharedWith: [web]
