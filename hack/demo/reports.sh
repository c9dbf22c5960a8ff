# shellcheck shell=bash disable=SC2154
# The demo's second story: a Redis lock per report, on a table that the web tier writes too. Sourced by stories.sh, whose functions it uses.

# Polls a command until it succeeds. usage: until_true DESCRIPTION COMMAND…
until_true() {
  local began=$SECONDS
  until "${@:2}"; do
    [ $((SECONDS - began)) -lt 180 ] || { echo "demo: timed out waiting for $1" >&2; exit 1; }
    sleep 0.1
  done
}
is_redis_ready() { [ "$(redis-cli -p "$redis_port" ping 2> /dev/null)" = PONG ]; }
views() { sql -c 'select views from reports where id = 42'; }
has_more_views_than() {
  kill -0 "$web_tier" 2> /dev/null || { echo "demo: a write of the web tier failed:" >&2; cat "$work/web-tier.log" >&2; exit 1; }
  [ "$(views)" -gt "$1" ]
}
# Prints the table after the web tier's next write.
show_reports() {
  local query='select id, built_by, views from reports order by id'
  until_true "a write of the web tier" has_more_views_than "$(views)"
  printf '\n$ psql -c "%s"\n' "$query"
  sql --field-separator=' | ' -P tuples_only=off -P footer=off -c "$query"
}
# usage: key_worker NAME ID [FILE]
key_worker() {
  start "$work/$1.log" env DATABASE_URL="postgresql://report_worker:report_worker@127.0.0.1:$port/ledger" REDIS_PORT="$redis_port" hack/demo/key-worker.sh "$@"
}
# Runs a worker to its end. usage: rebuild NAME ID
rebuild() {
  key_worker "$@"
  wait "${pids[-1]}" || { cat "$work/$1.log" >&2; exit 1; }
  note "$1: $(cat "$work/$1.log"), and committed its write"
}

# The story.
reports() {
  local web_tier stalled
  step "Second story: a Redis lock per report (SET NX PX), and a table that the web tier writes too"
  note "FencedLock:      coordinator.external: {system: Redis, token: RandomOwnerId, epochs: Database, key: 'report:{id}'}"
  note "WriteBoundary:   {sharedTables: [{schema: public, name: reports, keyColumn: id}], writerRoles: [report_worker], sharedWith: [web]}"
  redis_port=$(free_port)
  start "$work/redis.log" redis-server --bind 127.0.0.1 --port "$redis_port" --dir "$work" --save '' --set-proc-title no
  sql << 'SQL'
create role report_worker login password 'report_worker'; create role web login password 'web';
create table reports (id int primary key, built_by text not null default 'nobody', views bigint not null default 0);
insert into reports (id) values (7), (42);
alter table reports owner to ledger_owner; grant select, update on reports to report_worker, web;
grant report_worker, web to fencedlock;
SQL
  # One session, which ends at its first error.
  printf '%s\n' 'update reports set views = views + 1 where id = 42 \watch 0.1' > "$work/web-tier.sql"
  start "$work/web-tier.log" psql --no-psqlrc --quiet --set ON_ERROR_STOP=1 --file "$work/web-tier.sql" "postgresql://web:web@127.0.0.1:$port/ledger"
  web_tier=${pids[-1]}
  kubectl apply -f hack/demo/reports.yaml > /dev/null
  kubectl wait writeboundary/report-db --for='jsonpath={.status.conditions[?(@.type=="GuardInstalled")].status}=True' --timeout=180s > /dev/null
  until_true "Redis to start" is_redis_ready
  note "The web tier counts views of report 42, ten times a second. It has no lock and no claim."

  step "worker-c locks report 42, takes its fence with fencedlock.take_checked, and stalls. Report 7 is not affected"
  key_worker worker-c 42 "$work/worker-c.go"
  stalled=${pids[-1]}
  until_logged worker-c holds
  note "worker-c: $(cat "$work/worker-c.log")"
  rebuild worker-d 7
  show_reports

  step "The Redis lock expires. worker-e acquires it, and rebuilds report 42"
  rebuild worker-e 42
  show_reports

  step "worker-c resumes, unaware that its lock has expired"
  touch "$work/worker-c.go"
  wait "$stalled" || true
  grep -hoE '(ERROR|HINT):.*' "$work/worker-c.log" | sed 's/^/  worker-c: /'
  await report '{.status.verdict}' Enforced
  show_reports
  show get fencedlock report
  note ""
  note "PostgreSQL refused the late write, and accepted every write of the web tier. Neither a Lease nor the operator was in the workers' path."
  kill "$web_tier"
  wait "$web_tier" 2> /dev/null || true
}
