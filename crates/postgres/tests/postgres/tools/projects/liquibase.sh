#!/usr/bin/env bash
# usage: liquibase.sh 1|2      adds that changeset in the working directory, and applies it. See ../migrations.rs.
set -euo pipefail

case $1 in
  1) printf '%s\n' '--liquibase formatted sql' '--changeset test:1' 'alter table t add note text;' 'create table added (id int primary key);' ;;
  2) printf '%s\n' '--changeset test:2' "update t set note = 'filled';" 'insert into added values (1);' ;;
esac >> changelog.sql
LIQUIBASE_ANALYTICS_ENABLED=false java -XX:TieredStopAtLevel=1 -cp "$ROOT/.cache/clients/java-migrations/lib/*" \
  liquibase.integration.commandline.LiquibaseCommandLine update --changelog-file=changelog.sql --url="$JDBC_URL" --username="$ROLE" --password="$ROLE"
