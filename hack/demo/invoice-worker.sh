#!/usr/bin/env bash
# A worker of the demo: creates invoice 9 under a Redis lock, unless it exists. With --fenced, it adds the three calls that a worker
# library would make. The lock is not released: it expires.
#
# usage: DATABASE_URL=… REDIS_PORT=… invoice-worker.sh [--fenced]
set -euo pipefail
is_fenced=false
[ "${1:-}" != --fenced ] || is_fenced=true

exec psql --no-psqlrc --quiet --output /dev/null --set ON_ERROR_STOP=1 --set is_fenced="$is_fenced" "$DATABASE_URL" << 'SQL'
\if :is_fenced
  select fencedlock.ticket('demo/invoice') \gset
\endif
\set is_busy `[ "$(redis-cli -p "$REDIS_PORT" set invoice:9 $$ nx ex 60)" = OK ] && echo false || echo true`
\if :is_busy
  \quit
\endif
\if :is_fenced
  select fencedlock.take_checked('demo/invoice', :ticket, '9') as claim \gset
\endif

select not exists (select from invoices where id = 9) as is_due \gset
\if :is_due
  begin;
  \if :is_fenced
    select fencedlock.enter(:'claim');
  \endif
  insert into invoices values (9);
  commit;
\endif
SQL
