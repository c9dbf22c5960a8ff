#!/bin/sh
# The node cannot pull PostgreSQL's official image. This entry point of its substitute does what docs/quickstart/database.yaml relies on: it
# sets POSTGRES_PASSWORD, creates POSTGRES_DB, and runs the SQL files of /docker-entrypoint-initdb.d in it.
set -eu
for directory in /usr/lib/postgresql/*/bin; do PATH=$directory:$PATH; done
volume=/var/lib/postgresql/data
export TZ=UTC0 PGDATA="$volume/cluster" PGHOST="$volume"

echo "$POSTGRES_PASSWORD" > "$volume/password"
initdb --auth-local=trust --auth-host=scram-sha-256 --pwfile="$volume/password" --no-sync --encoding=UTF8
echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
pg_ctl start --options="-c listen_addresses= -c unix_socket_directories=$volume"
psql --command "create database $POSTGRES_DB"
for file in /docker-entrypoint-initdb.d/*.sql; do psql --set ON_ERROR_STOP=1 --file "$file" "$POSTGRES_DB"; done
pg_ctl stop
exec postgres -c 'listen_addresses=*' -c unix_socket_directories=
