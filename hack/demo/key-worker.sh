#!/usr/bin/env bash
# A worker of the demo: rebuilds one row under a Redis lock, with the steps of docs/keys.md. KIND is the FencedLock, and its plural the
# table. With FILE, the worker stalls before its transaction until that file exists.
#
# usage: DATABASE_URL=… REDIS_PORT=… key-worker.sh KIND NAME ID [FILE]
set -euo pipefail
kind=$1 name=$2 id=$3 resume=${4:-}

sql() {
  psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set lock="demo/$kind" --set table="${kind}s" --set name="$name" \
    --set id="$id" "$@" "$DATABASE_URL"
}

# The ticket is read before each attempt. The lock is never renewed or released: it expires after 3 s.
while :; do
  ticket=$(sql <<< "select fencedlock.ticket(:'lock')")
  [ "$(redis-cli -p "$REDIS_PORT" set "$kind:$id" "$name" nx px 3000)" != OK ] || break
  sleep 0.2
done
claim=$(sql --set ticket="$ticket" <<< "select fencedlock.take_checked(:'lock', :ticket, :'id')")
epoch=${claim#*=}
echo "holds $kind:$id under epoch ${epoch%%@*}"

until [ -z "$resume" ] || [ -e "$resume" ]; do sleep 0.1; done
sql --set claim="$claim" > /dev/null << 'SQL'
begin;
select fencedlock.enter(:'claim');
update :"table" set built_by = :'name' where id = :id;
commit;
SQL
