# Amazon RDS. ledger-fencedlock has the keys of a database secret in AWS Secrets Manager, as External Secrets' dataFrom.extract
# copies them. Amazon's RDS CAs are not public roots:
#   kubectl create secret generic rds-ca --from-file=global-bundle.pem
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
    hostKey: host
    portKey: port
    databaseKey: dbname
    userKey: username
    passwordKey: password
    tls:
      caSecretKeyRef: {name: rds-ca, key: global-bundle.pem}
  postgres:
    tables: [{schema: public, name: bookings}]
    writerRoles: [ledger_app]
