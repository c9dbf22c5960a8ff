# The place where the writes land is registered, and nobody has seen it refuse a former owner yet. Its guard only
# observes, so the lock's grants do not wait for it.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: ledger-import
spec:
  class: CorrectnessCritical
  purpose: One worker imports bank statements; two would book a payment twice.
  coordinator:
    lease:
      name: ledger-import
  writeBoundaries: [ledger-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: ledger-db
spec:
  lockRef:
    name: ledger-import
  type: Postgres
  mode: Observe
  deletionPolicy: Open
  postgres:
    connection:
      secretKeyRef: {name: ledger-db, key: url}
    tables:
    - {schema: public, name: bookings}
    writerRoles: [ledger_app]
