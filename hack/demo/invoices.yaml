# A Redis lock per invoice, in an application that has one database role. It checks its own transactions, so no table is listed.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: invoice
spec:
  class: CorrectnessCritical
  purpose: One worker builds each invoice; two would bill the customer twice.
  coordinator:
    external:
      system: Redis
      token: RandomOwnerId
      epochs: Database
      key: "invoice:{id}"
  writeBoundaries: [invoice-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: invoice-db
spec:
  lockRef:
    name: invoice
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  proof:
    interval: 10s
  postgres:
    connection:
      secretKeyRef: {name: ledger-db, key: url}
    transactions: {}
    writerRoles: [shop]
    patience: 1s
  riskAcceptance:
    covers: [UnclaimedWritesPass]
    reason: Every write under the lock is in a checked transaction.
    acceptedBy: shop-team
    expires: "2028-12-31T00:00:00Z"
