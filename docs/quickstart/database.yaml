# Step 3 of the quickstart: a disposable PostgreSQL server. Its passwords are public and it has no TLS, so store nothing of value in it.
apiVersion: v1
kind: ConfigMap
metadata: {name: db-setup, namespace: quickstart}
data:
  setup.sql: |
    -- The application's table, its owner, and the role that the workers log in as.
    create role report_owner nologin;
    create role worker login password 'quickstart';
    create table report (author text);
    insert into report values ('nobody');
    alter table report owner to report_owner;
    grant select, update on report to worker;

    -- The operator's role, which is not a superuser.
    create role fencedlock login password 'quickstart';
    grant create on database reports to fencedlock;              -- for its own schema
    grant report_owner to fencedlock;                            -- only a table's owner can install the guard
    grant worker to fencedlock;                                  -- it checks the guard as this role
    grant pg_read_all_stats, pg_signal_backend to fencedlock;    -- to find and end a former owner's transaction
---
apiVersion: v1
kind: Pod
metadata: {name: db, namespace: quickstart}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: db
    image: docker.io/library/postgres:17
    env:
    - {name: POSTGRES_DB, value: reports}
    - {name: POSTGRES_PASSWORD, value: quickstart}
    readinessProbe:
      exec: {command: [pg_isready, --host, 127.0.0.1]}
      periodSeconds: 2
      timeoutSeconds: 10
    volumeMounts:
    - {name: setup, mountPath: /docker-entrypoint-initdb.d}
    - {name: data, mountPath: /var/lib/postgresql/data}
  volumes:
  - {name: setup, configMap: {name: db-setup}}
  - {name: data, emptyDir: {}}
