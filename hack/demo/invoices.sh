# shellcheck shell=bash disable=SC2154
# The demo's third story: checked transactions, which need no trigger. Sourced by stories.sh, and uses the Redis server of the second story.

# The story.
invoices() {
  local stalled query="select id, built_by, (select count(*) from pg_trigger where tgrelid = 'invoices'::regclass) as triggers from invoices"
  step "Third story: checked transactions. The application has one role, and the operator has no privilege on its tables"
  note "WriteBoundary:   {transactions: {}, writerRoles: [shop]}"
  sql << 'SQL'
create role shop login password 'shop';
create table invoices (id int primary key, built_by text not null default 'nobody');
insert into invoices (id) values (9);
alter table invoices owner to shop;
SQL
  kubectl apply -f hack/demo/invoices.yaml > /dev/null
  kubectl wait writeboundary/invoice-db --for='jsonpath={.status.conditions[?(@.type=="GuardInstalled")].status}=True' --timeout=180s > /dev/null

  step "worker-f locks invoice 9, and stalls. Its Redis lock expires, and worker-g builds the invoice"
  key_worker shop invoice worker-f 9 "$work/worker-f.go"
  stalled=${pids[-1]}
  until_logged worker-f holds
  note "worker-f: $(cat "$work/worker-f.log")"
  rebuild shop invoice worker-g 9

  step "worker-f resumes. Its transaction begins with fencedlock.enter, which a worker library calls for you"
  touch "$work/worker-f.go"
  wait "$stalled" || true
  grep -hoE '(ERROR|HINT):.*' "$work/worker-f.log" | sed 's/^/  worker-f: /'
  await invoice '{.status.verdict}' RiskAccepted
  printf '\n$ psql -c "%s"\n' "$query"
  sql --field-separator=' | ' -P tuples_only=off -P footer=off -c "$query"
  show get fencedlock invoice
  note ""
  note "PostgreSQL refused the late transaction without a trigger. A write that skips the check would be admitted, so the lock is"
  note "fenced Partly, and a team has accepted that."
}
