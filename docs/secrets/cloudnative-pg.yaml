# A CloudNativePG Cluster named ledger. The role fencedlock is in its spec.managed.roles, with the passwordSecret ledger-fencedlock.
# ledger-ca also holds the CA's private key: to withhold that from the operator, reference a copy of ca.crt.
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
    secretName: ledger-fencedlock
    host: ledger-rw
    database: ledger
    userKey: username
    passwordKey: password
    tls:
      caSecretKeyRef: {name: ledger-ca, key: ca.crt}
  postgres:
    tables: [{schema: public, name: bookings}]
    writerRoles: [ledger_app]
    exemptFunctions:
    - {function: public.user_search(text), reason: PgBouncer's login query only reads}
