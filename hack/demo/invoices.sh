# shellcheck shell=bash disable=SC2154
# The demo's third story: a worker fails the drill, is fenced with checked transactions, and passes. Sourced by stories.sh, and uses the
# Redis server of the second story.

# Drills the worker, and prints the command and its report. usage: drill_invoices EXPECTED-EXIT-CODE [WORKER'S FLAG]
drill_invoices() {
  local status=0
  # shellcheck disable=SC2016  # expanded by the drill's shell
  local flags=(
    --via DATABASE_URL
    --reset 'psql -Xq "$DATABASE_URL" -c "delete from invoices"'
    --expire 'redis-cli -p "$REDIS_PORT" del invoice:9'
    --check 'psql -XAt "$DATABASE_URL" -c "select count(*) from invoices" | { read -r n; echo "invoices: $n"; [ "$n" = 1 ]; }'
  )
  printf '\n$ fencedlock drill'
  printf " %s '%s' \\\\\n   " "${flags[@]}"
  printf ' --fixed-input -- hack/demo/invoice-worker.sh %s\n' "${2:-}"

  DATABASE_URL="postgresql://shop:shop@127.0.0.1:$port/ledger?sslmode=disable" REDIS_PORT=$redis_port \
    "$binary" drill "${flags[@]}" --fixed-input -- hack/demo/invoice-worker.sh "${@:2}" 4>&- 2> "$work/drill.log" || status=$?
  [ "$status" = "$1" ] || { echo "demo: the drill exited with $status:" >&2; cat "$work/drill.log" >&2; exit 1; }
}

# The story.
invoices() {
  step "Third story: the drill. A worker creates an invoice under a Redis lock. Does its data survive a stall?"
  note "The drill stalls the worker at each message that it sends, lets a second copy take over, and counts the invoices."
  sql << 'SQL'
create role shop login password 'shop';
create table invoices (id int not null);
alter table invoices owner to shop;
SQL
  drill_invoices 1

  step "Fence it with checked transactions, which need no trigger and no privilege on the application's tables. Then drill it again"
  note "WriteBoundary:   {transactions: {}, writerRoles: [shop]}"
  kubectl apply -f hack/demo/invoices.yaml > /dev/null
  kubectl wait writeboundary/invoice-db --for='jsonpath={.status.conditions[?(@.type=="GuardInstalled")].status}=True' --timeout=180s > /dev/null
  drill_invoices 0 --fenced

  await invoice '{.status.verdict}' RiskAccepted
  show get fencedlock invoice
  note ""
  note "PostgreSQL now refuses the late transaction. A write that skips the check would be admitted, so the lock is fenced Partly,"
  note "and a team has accepted that."
}
