# A CloudNativePG Cluster named ledger whose pg_hba has `hostssl ledger fencedlock all cert`. The Secret comes from:
#   kubectl cnpg certificate ledger-fencedlock-tls --cnpg-cluster ledger --cnpg-user fencedlock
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
    secretName: ledger-fencedlock-tls
    host: ledger-rw
    database: ledger
    user: fencedlock
    tls:
      caSecretKeyRef: {name: ledger-ca, key: ca.crt}
      # Without a password, only the CA identifies the server.
      trustCaEditors: true
  postgres:
    tables: [{schema: public, name: bookings}]
    writerRoles: [ledger_app]
