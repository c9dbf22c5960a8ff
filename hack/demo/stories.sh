#!/usr/bin/env bash
# The demo's stories: a real control plane and a real PostgreSQL server, the operator under the chart's ServiceAccount, the locks that it finds, the examples, and two
# workers that take and lose a lock; then a Redis lock per key on a shared table, and a drill before and after fencing; then two
# replicas of a controller whose ServiceAccount is fenced. Ends by itself; KEEP=1 leaves it up until Ctrl-C.
# Started by `make demo`, after build.sh has built everything.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

tools=$(hack/setup/build-tools.sh --for-demo) && eval "$tools"
binary=${CARGO_TARGET_DIR:-target}/debug/fencedlock
work=$(mktemp -d "${TMPDIR:-/tmp}/fencedlock-demo.XXXXXX")
# The database server runs as a user of its own, who has to reach its files.
data=$(mktemp -d "${TMPDIR:-/tmp}/fencedlock-demo.XXXXXX")
chmod 755 "$data"
pids=()
database=''
classification='{"spec": {"class": "CorrectnessCritical", "purpose": "A seller would be paid twice."}}'

# shellcheck disable=SC2329  # called by the trap
finish() {
  local status=$? pid
  trap - EXIT INT TERM
  # Not `pids`: the ID of a worker that has exited may belong to another program by now.
  for pid in $(jobs -p); do
    [ "$pid" = "$database" ] || { kill -KILL "$pid" && wait "$pid"; } || true
  done 2>/dev/null
  exec 4>&- || true
  [ -z "$database" ] || wait "$database" 2>/dev/null || true
  rm -rf "$work" "$data"
  exit "$status"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

step() { printf '\n\033[1m%s\033[0m\n' "$*"; }
note() { printf '  %s\n' "$*"; }
kubectl() { "$FENCEDLOCK_TOOLS/kubectl" "$@"; }
# Prints a kubectl command and runs it.
show() { printf '\n$ kubectl %s\n' "$*"; kubectl "$@"; }
locks() { show get fencedlocks; }

# Starts a program of ours in the background, without our end of the database's input; it dies with this script.
start() {
  local log=$1
  shift
  setpriv --pdeathsig KILL -- "$@" > "$log" 2>&1 4>&- < /dev/null &
  pids+=("$!")
}

# Waits for a lock: `await LOCK JSONPATH VALUE [FLAG…]`.
await() {
  kubectl wait "fencedlock/$1" --for="jsonpath=$2=$3" --timeout=180s "${@:4}" > /dev/null || {
    echo "demo: $1 did not reach $2=$3; the operator's log ends with:" >&2
    tail -n 20 "$work/operator.log" >&2
    exit 1
  }
}

sql() { PGOPTIONS='--client-min-messages=warning' psql --no-psqlrc --quiet --tuples-only --no-align "postgresql://postgres:postgres@127.0.0.1:$port/ledger" "$@"; }
bookings() { printf '\n$ psql -c "select statement, booked_by from bookings"\n'; sql --no-align --field-separator=' | ' -P tuples_only=off -P footer=off -c 'select statement, booked_by from bookings'; }

# A worker: it holds the lock while its command runs. The command says that it works, waits for its file, and books with psql, which
# knows nothing of fencing.
worker() {
  # shellcheck disable=SC2016  # expanded by the worker's shell
  start "$work/$1.log" env WORKER="$1" GO="$work/$1.go" BOOK="postgresql://ledger_app:ledger_app@127.0.0.1:$port/ledger" \
    "$binary" run --lock ledger-import --identity "$1" --retry-period 500ms -- sh -c '
      echo "working under epoch $FENCEDLOCK_EPOCH ($$)"
      while ! [ -e "$GO" ]; do sleep 0.1; done
      psql --no-psqlrc --quiet "$BOOK" -c "insert into bookings values (\$\$statement 7\$\$, \$\$$WORKER\$\$)
        on conflict (statement) do update set booked_by = excluded.booked_by"'
}

# Waits for a line in a worker's log.
until_logged() {
  local began=$SECONDS
  until grep -q "$2" "$work/$1.log" 2> /dev/null; do
    [ $((SECONDS - began)) -lt 180 ] || { echo "demo: $1 did not log $2:" >&2; cat "$work/$1.log" >&2; exit 1; }
    sleep 0.1
  done
}

# shellcheck source=hack/demo/reports.sh
. hack/demo/reports.sh
# shellcheck source=hack/demo/invoices.sh
. hack/demo/invoices.sh
# shellcheck source=hack/demo/objects.sh
. hack/demo/objects.sh
# shellcheck source=hack/demo/controlplane.sh
. hack/demo/controlplane.sh

step "Start a local control plane with three applications, and the operator with the chart's permissions"
export KUBECONFIG=$work/admin KUBECACHEDIR=$work/cache
start_control_plane
apiserver=${pids[-1]}
kubectl apply -f crds -f hack/demo/applications.yaml > /dev/null
kubectl wait --for=condition=Established --timeout=180s -f crds > /dev/null
kubectl create namespace fencedlock > /dev/null
kubectl create namespace demo > /dev/null
kubectl config set-context --current --namespace=demo > /dev/null
# The operator runs beside the control plane, not in a pod, so that no Deployment is needed.
kubectl apply -f hack/demo/rights.yaml > /dev/null
bound fencedlock fencedlock operator
start "$work/operator.log" env KUBECONFIG="$work/operator" "$binary" operator --discover=all

began=$SECONDS
until [ "$(kubectl get fencedlocks -n shop -o jsonpath='{.items[*].status.verdict}' | wc -w)" = 3 ]; do
  [ $((SECONDS - began)) -lt 180 ] || { echo "demo: the operator did not list three locks; its log ends with:" >&2; tail -n 20 "$work/operator.log" >&2; exit 1; }
  sleep 0.2
done
show get fencedlocks -n shop
note ""
note "Nobody has declared these locks: the operator has found them. A worker can stall, lose its lock, and resume after another"
note "worker has taken over. Then both write. What would that do?"

step "One patch answers that for a lock"
row=$(kubectl get fencedlocks -n shop -o jsonpath='{.items[0].metadata.name}')
printf '\n$ kubectl patch fencedlock %s -n shop --type=merge -p %s\n' "$row" "'$classification'"
kubectl patch fencedlock "$row" -n shop --type=merge -p "$classification" > /dev/null
await "$row" '{.status.verdict}' Unenforced --namespace=shop
show get fencedlocks -n shop

step "Locks can also be declared in Git, and audited without a cluster: six jobs in examples/"
printf '\n$ fencedlock audit examples/*.yaml\n'
"$binary" audit examples/*.yaml || true
note ""
note "Three jobs have errors: a former owner can still corrupt their data, or send the same mail twice. Each error ends with"
note "the fix. The guard of ledger-import only counts stale writes so far."

step "Apply the examples: six locks and their write boundaries"
kubectl apply -f examples | sed 's/^/  /'
for lock in cache-rebuild card-charges coupon-redlock dunning-mail ledger-import report-writer; do await "$lock" '{.status.conditions[?(@.type=="Ready")].status}' True; done
await ledger-import '{.status.problems[0].reason}' SecretForbidden
locks
note ""
note "No worker runs yet, but the operator already reports which locks are unprotected:"
note "report-writer is correctness-critical but has no write boundary that refuses a former owner."
note "card-charges cannot be fenced, and a team has accepted that risk until a set date."

step "ledger-import is not proven. The status lists every problem, and --fixes prints the commands"
printf '\n$ fencedlock status ledger-import\n'
"$binary" status ledger-import | sed '/^Lock:/,$d'
printf '$ fencedlock status ledger-import --fixes\n'
"$binary" status ledger-import --fixes

step "First story: PostgreSQL. Start a server, and give the operator its URL in a Secret"
mkfifo "$work/pg-input" "$work/pg-ready"
hack/servers/postgres/server.sh "$data" < "$work/pg-input" > "$work/pg-ready" 2> "$work/pg.log" &
database=$!
exec 4> "$work/pg-input"
read -r _ port < "$work/pg-ready" || { echo "demo: PostgreSQL did not start:" >&2; cat "$work/pg.log" >&2; exit 1; }
PGPASSWORD=postgres psql --no-psqlrc --quiet -h 127.0.0.1 -p "$port" -U postgres -c 'create database ledger'
sql << 'SQL'
create role ledger_owner; create role ledger_app login password 'ledger_app'; create role fencedlock login password 'fencedlock';
create table bookings (statement text primary key, booked_by text);
alter table bookings owner to ledger_owner; grant select, insert, update, delete on bookings to ledger_app;
grant create on database ledger to fencedlock;
grant ledger_owner, ledger_app, pg_read_all_stats, pg_signal_backend to fencedlock;
SQL
kubectl create secret generic ledger-db --from-literal=url="postgresql://fencedlock:fencedlock@127.0.0.1:$port/ledger" > /dev/null
kubectl create role fencedlock-secrets --verb=get --resource=secrets --resource-name=ledger-db > /dev/null
kubectl create rolebinding fencedlock-secrets --role=fencedlock-secrets --serviceaccount=fencedlock:fencedlock > /dev/null
kubectl patch writeboundary ledger-db --type=merge --patch '{"spec":{"proof":{"interval":"10s"}}}' > /dev/null
kubectl wait writeboundary/ledger-db --for='jsonpath={.status.conditions[?(@.type=="GuardInstalled")].status}=True' --timeout=180s > /dev/null
await ledger-import '{.status.problems[0].reason}' Observing
locks
note ""
note "ledger-import: its table now has a guard in Observe mode, which counts stale writes but does not refuse them."

step "Switch from Observe to Enforce. The operator tests the guard before it reports Enforced"
kubectl patch writeboundary ledger-db --type=merge --patch '{"spec":{"mode":"Enforce"}}' > /dev/null
await ledger-import '{.status.verdict}' Enforced
show get writeboundary ledger-db -o wide
note ""
note "It tried stale writes, missing claims, wrong holders and races against a canary behind the same guard, and found no role that"
note "can bypass it. Passed probes: $(kubectl get writeboundary ledger-db -o jsonpath='{.status.proof.probes[?(@.outcome=="Passed")].name}')"

step "worker-a takes the lock: fencedlock run --lock ledger-import -- ..."
worker worker-a
first=${pids[-1]}
until_logged worker-a 'working under epoch 1'
note "worker-a: $(grep working "$work/worker-a.log" | cut -d' ' -f1-4)"
locks

step "worker-a stalls before its write (SIGSTOP). worker-b waits for the Lease to expire, takes over, and writes"
group=$(sed -nE 's/^working under epoch 1 \(([0-9]+)\)$/\1/p' "$work/worker-a.log")
kill -STOP "$first" "-$group"
touch "$work/worker-b.go"
worker worker-b
second=${pids[-1]}
until_logged worker-b 'working under epoch 2'
wait "$second" || { cat "$work/worker-b.log" >&2; exit 1; }
note "worker-b: $(grep working "$work/worker-b.log" | cut -d' ' -f1-4), and exited successfully"
bookings

step "worker-a resumes (SIGCONT), unaware that it has lost the lock"
touch "$work/worker-a.go"
kill -CONT "-$group"
until_logged worker-a ERROR
kill -CONT "$first"
wait "$first" || true
grep -hE 'ERROR|HINT' "$work/worker-a.log" | sed 's/^/  worker-a: /'
bookings
note ""
note "PostgreSQL refused the write. worker-a is plain psql, without any fencing logic."

step "The operator reports the refusal within one proof interval, as an Event and a metric"
began=$SECONDS
until kubectl get events --field-selector reason=WritesRefused --no-headers 2> /dev/null | grep -q refused; do
  [ $((SECONDS - began)) -lt 60 ] || { echo "demo: no Event reports the refused write" >&2; exit 1; }
  sleep 0.2
done
printf '\n$ kubectl get events --field-selector reason=WritesRefused\n'
kubectl get events --field-selector reason=WritesRefused -o custom-columns=TYPE:.type,REASON:.reason,OBJECT:.involvedObject.name,MESSAGE:.message

reports
invoices
objects

step "Summary: which locks are protected, and why the others are not"
locks
printf '\n$ fencedlock status ledger-import\n'
"$binary" status ledger-import

if [ -n "${KEEP:-}" ]; then
  start "$work/ui.log" "$binary" ui --all-namespaces --no-browser
  until_logged ui http:
  step "Running until you press Ctrl-C. View the locks in your browser:"
  note "$(grep -o 'http:.*' "$work/ui.log")"
  note "The link works once. The last line of $work/ui.log always has a new one."
  printf '\nOr in another terminal:\n'
  note "export KUBECONFIG=$work/admin"
  note "kubectl is in $FENCEDLOCK_TOOLS; the operator's log is $work/operator.log"
  wait "$apiserver" || true
  echo "demo: the control plane exited" >&2
  exit 1
fi
step "Done. Stopping all servers."
