#!/usr/bin/env bash
# A worker of the demo: rebuilds one report under a Redis lock, with the steps of docs/keys.md. With FILE, the worker stalls before its
# transaction until that file exists.
#
# usage: DATABASE_URL=… REDIS_PORT=… key-worker.sh NAME ID [FILE]
set -euo pipefail
name=$1 id=$2 resume=${3:-}

sql() {
  psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set lock=demo/report --set name="$name" --set id="$id" "$@" "$DATABASE_URL"
}

# The ticket is read before each attempt. The lock is never renewed or released: it expires after 3 s.
while :; do
  ticket=$(sql <<< "select fencedlock.ticket(:'lock')")
  [ "$(redis-cli -p "$REDIS_PORT" set "report:$id" "$name" nx px 3000)" != OK ] || break
  sleep 0.2
done
claim=$(sql --set ticket="$ticket" <<< "select fencedlock.take_checked(:'lock', :ticket, :'id')")
epoch=${claim#*=}
echo "holds report:$id under epoch ${epoch%%@*}"

until [ -z "$resume" ] || [ -e "$resume" ]; do sleep 0.1; done
sql --set claim="$claim" > /dev/null << 'SQL'
begin;
select fencedlock.enter(:'claim');
update reports set built_by = :'name' where id = :id;
commit;
SQL
