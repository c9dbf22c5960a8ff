#!/usr/bin/env bash
# usage: flyway.sh 1|2      adds that migration in the working directory, and applies it. See ../migrations.rs.
set -euo pipefail
tool=$ROOT/.cache/clients/java-migrations

mkdir -p sql
case $1 in
  1) echo 'alter table t add note text; create table added (id int primary key);' > sql/V1__schema.sql ;;
  2) echo "update t set note = 'filled'; insert into added values (1);" > sql/V2__rows.sql ;;
esac
java -XX:TieredStopAtLevel=1 -cp "$tool/classes:$tool/lib/*" Migrate "$JDBC_URL" "$ROLE" sql
