# Charges that go to a provider, each recorded before it is made. The ledger is a table behind the lock's own guard; the provider cannot
# refuse a former owner, and a team answers for what is left. The SQL of the ledger:
#   fencedlock ledger print payments.yaml -n NAMESPACE --writer-role payments_app --operator-role fencedlock --settler-role payments_oncall
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: payments
spec:
  class: CorrectnessCritical
  purpose: One worker charges cards; two would charge a customer twice.
  coordinator:
    lease:
      name: payments
  writeBoundaries: [payments-db, payments-provider]
  replay: Ledger
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: payments-db
spec:
  lockRef:
    name: payments
  type: Postgres
  mode: Enforce
  deletionPolicy: Open
  postgres:
    connection:
      secretKeyRef: {name: payments-db, key: url}
    tables:
    - {schema: public, name: payment_operations}
    writerRoles: [payments_app]
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: payments-provider
spec:
  lockRef:
    name: payments
  type: External
  riskAcceptance:
    covers: [CannotEnforce]
    acceptedBy: payments-oncall
    reason: the provider has no fencing
    compensation: a charge that was made twice is refunded the same day
    expires: "2028-12-31T00:00:00Z"
  external:
    receiver: payments.example/charges
    idempotencyKey:
      template: "charge-{workItem}"
      ttl: 24h
    ledger:
      connection:
        secretKeyRef: {name: payments-db, key: url}
      schema: public
      table: payment_operations
      unknownAfter: 15m
