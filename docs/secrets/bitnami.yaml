# A release named ledger of Bitnami's postgresql chart. Its Secret has only passwords. This example uses the superuser's;
# a role and a Secret of the operator's own (docs/postgres.md) give it fewer privileges.
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: ledger-db
spec:
  lockRef: {name: ledger-import}
  type: Postgres
  mode: Observe
  deletionPolicy: Open
  connection:
    secretName: ledger-postgresql
    host: ledger-postgresql
    database: ledger
    user: postgres
    passwordKey: postgres-password
    tls:
      # The chart's default. With tls.enabled, set caSecretKeyRef instead.
      mode: Disable
  postgres:
    tables: [{schema: public, name: bookings}]
    writerRoles: [ledger_app]
