apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: billing, namespace: shop}
spec:
  class: CorrectnessCritical
  purpose: Two workers would bill a customer twice.
  coordinator:
    external: {system: Redis, token: RandomOwnerId, epochs: Database, key: "bill:{customer}"}
  writeBoundaries: [billing-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: billing-db, namespace: shop}
spec:
  lockRef: {name: billing}
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  postgres:
    connection: {secretKeyRef: {name: billing-db, key: url}}
    sharedTables: [{schema: public, name: "*"}]
    writerRoles: [shop]
    sharedWith: [shop]
  riskAcceptance:
    covers: [UnclaimedWritesPass]
    reason: The job and the web tier share one role.
    acceptedBy: shop-team
    expires: "2027-06-30T00:00:00Z"
