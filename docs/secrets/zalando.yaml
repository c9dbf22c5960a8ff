# A cluster named ledger of Zalando's Postgres Operator, with fencedlock in its spec.users.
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
    secretName: fencedlock.ledger.credentials.postgresql.acid.zalan.do
    host: ledger
    database: ledger
    userKey: username
    passwordKey: password
    tls:
      # The default certificate is self-signed. With your own in the cluster's spec.tls, set caSecretKeyRef instead.
      mode: Require
  postgres:
    tables: [{schema: public, name: bookings}]
    writerRoles: [ledger_app]
