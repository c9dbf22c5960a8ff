apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: billing, namespace: subscriptions}
spec:
  class: CorrectnessCritical
  purpose: Two workers would bill a customer twice.
  coordinator:
    external: {system: ShedLock, token: ClientTimestamp, epochs: Database, key: "{task}"}
  writeBoundaries: [billing-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: billing-db, namespace: subscriptions}
spec:
  lockRef: {name: billing}
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  postgres:
    connection: {secretKeyRef: {name: billing-db, key: url}}
    sharedTables: [{schema: public, name: "*", except: [shedlock]}]
    writerRoles: [shop]
    sharedWith: [shop]
  harmlessWrites:
  - {target: public.shedlock, reason: The lock's own table.}
  riskAcceptance:
    covers: [UnclaimedWritesPass]
    reason: The job and the web tier share one role.
    acceptedBy: shop-team
    expires: "2027-06-30T00:00:00Z"
