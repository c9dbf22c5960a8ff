# What tests/compat/store.sh declares, in the order in which it can be: one lock for each way in which a user depends on us.
# VERSION is the commit that is stored.
#
# A PostgreSQL guard that enforces, and a receiver that cannot refuse, whose ledger is behind that guard.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: import}
spec:
  class: CorrectnessCritical
  purpose: One worker books statements and charges cards; two would do both twice.
  coordinator: {lease: {name: import}}
  writeBoundaries: [import-db, provider]
  replay: Ledger
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: import-db}
spec:
  lockRef: {name: import}
  type: Postgres
  mode: Enforce
  harmlessWrites: [{target: public.reports, reason: rebuilt at every run}]
  postgres:
    connection: {secretKeyRef: {name: db, key: url}}
    tables: [{schema: public, name: bookings}, {schema: public, name: charges}]
    writerRoles: [app_VERSION]
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: provider}
spec:
  lockRef: {name: import}
  type: External
  riskAcceptance:
    covers: [CannotEnforce]
    acceptedBy: payments-oncall
    reason: the provider has no fencing
    compensation: a charge that was made twice is refunded
    expires: "2099-01-01T00:00:00Z"
  external:
    receiver: payments.example/charges
    idempotencyKey: {template: "charge-{workItem}", ttl: 24h}
    ledger:
      connection: {secretKeyRef: {name: db, key: url}}
      schema: public
      table: charges
---
# A guard that only observes.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: report}
spec:
  class: CorrectnessCritical
  purpose: One worker publishes the report; two would mix their figures.
  coordinator: {lease: {name: report}}
  writeBoundaries: [report-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: report-db}
spec:
  lockRef: {name: report}
  type: Postgres
  mode: Observe
  postgres:
    connection: {secretKeyRef: {name: db, key: url}}
    tables: [{schema: public, name: reports}]
    writerRoles: [app_VERSION]
---
# A guard that was installed by hand, for an operator that may not.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: stock}
spec:
  class: CorrectnessCritical
  purpose: One worker counts the stock; two would count it twice.
  coordinator: {lease: {name: stock}}
  writeBoundaries: [stock-db]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: stock-db}
spec:
  lockRef: {name: stock}
  type: Postgres
  mode: Enforce
  harmlessWrites: [{target: public.reports, reason: rebuilt at every run}]
  postgres:
    connection: {secretKeyRef: {name: stock, key: url}}
    tables: [{schema: public, name: stock}]
    writerRoles: [app_VERSION]
    exemptRoles: [{role: operator_VERSION, reason: installs the guards of the other tables}]
---
# Kubernetes objects whose owner is known by its pod, guarded by their names too. One of them was never created.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: web}
spec:
  class: CorrectnessCritical
  purpose: One controller writes the web ConfigMap; two would mix two releases.
  coordinator: {lease: {name: web}}
  writeBoundaries: [web-objects]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: web-objects}
spec:
  lockRef: {name: web}
  type: Kubernetes
  mode: Enforce
  harmlessWrites: [{target: "configmaps:*", reason: rebuilt at every run}]
  kubernetes:
    claim: PodIdentity
    targets: [{resource: configmaps, names: [web, later]}]
---
# Kubernetes objects whose owner says its claim in an annotation.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: batch}
spec:
  class: CorrectnessCritical
  purpose: One batch writes the prices; two would overwrite each other's.
  coordinator: {lease: {name: batch, identity: Opaque}}
  writeBoundaries: [batch-objects]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: batch-objects}
spec:
  lockRef: {name: batch}
  type: Kubernetes
  mode: Enforce
  riskAcceptance:
    covers: [CreateNotFenced, WritesNotCovered]
    acceptedBy: pricing
    reason: nobody else may create ConfigMaps
    expires: "2099-01-01T00:00:00Z"
  kubernetes:
    claim: Annotation
    targets: [{resource: configmaps, selector: app=batch}]
---
# Its owner was revoked, and goes on renewing its Lease.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: runaway}
spec:
  class: EfficiencyOnly
  coordinator: {lease: {name: runaway}}
---
# Deleted after it had an epoch: only the reservation remembers it.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: gone}
spec:
  class: EfficiencyOnly
  coordinator: {lease: {name: gone}}
---
# Recovered after a restore, and told to block while nothing is registered.
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: restored}
spec:
  class: CorrectnessCritical
  rollout: Block
  epochFloor: 1000002
  coordinator: {lease: {name: restored}}
