#!/usr/bin/env bash
# Stores what users of this checkout's program have, as tests/compat/COMMIT: see README.md there. Needs what `make demo` builds.
# usage: tests/compat/store.sh [PROGRAM]
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

program=$(realpath "${1:-${CARGO_TARGET_DIR:-target}/debug/fencedlock}")
version=$(git rev-parse --short=7 HEAD)
out=$PWD/tests/compat/$version team=team-$version
tools=$(hack/setup/build-tools.sh) && eval "$tools"
export KUBEBUILDER_ASSETS PATH=$FENCEDLOCK_TOOLS:$PATH PGOPTIONS=--client-min-messages=error
work=$(mktemp -d) data=$(mktemp -d) operator=''
chmod 755 "$data"
# shellcheck disable=SC2329  # called by the trap
finish() {
  [ $? = 0 ] || kubectl get fencedlocks,writeboundaries -o yaml >&2 || true
  [ -z "$operator" ] || kill "$operator" || true
  # Both servers end with their standard input.
  exec 3>&- 4>&- || true
  wait
  rm -rf "$work" "$data"
}
trap finish EXIT
mkdir -p "$out"

# What every command says of itself, and the names that programs and people compare with.
commands() { # commands WORD...: the help of a command, and of those below it
  local name help
  help=$(NO_COLOR=1 "$program" "$@" --help)
  printf '$ %s\n%s\n\n' "fencedlock${*:+ $*}" "$help"
  while read -r name _; do [ "$name" = help ] || commands "$@" "$name"; done < <(sed -n '/Commands:$/,/^$/s/^  \([a-z]\)/\1/p' <<< "$help")
}
commands > "$out/help.txt"
"$program" audit --explain | awk 'NR > 1 && NF { print $1 }' > "$out/rules.txt"
sed -nE 's/^ +([A-Z][A-Za-z]+),$/\1/p' crates/core/src/api/reason.rs > "$out/reasons.txt"
grep -qx ProofPending "$out/reasons.txt" || { echo "store: the reasons were not found in crates/core/src/api/reason.rs" >&2; exit 1; }
cp docs/reference/*.schema.json "$out"

# A cluster with the chart, and a database.
mkfifo "$work/in3" "$work/in4" "$work/ready3" "$work/ready4"
controlplane --dir "$work/plane" < "$work/in3" > "$work/ready3" 2> "$work/plane.log" &
exec 3> "$work/in3"
hack/servers/postgres/server.sh "$data" < "$work/in4" > "$work/ready4" 3>&- &
exec 4> "$work/in4"
read -r _ < "$work/ready3"
read -r _ port < "$work/ready4"
export KUBECONFIG=$work/plane/kubeconfig PGHOST=127.0.0.1 PGPORT=$port PGUSER=postgres PGPASSWORD=postgres
sed -e 's/^  named: false$/  named: true/' -e 's#^  writers: \[\]$#  writers: [{serviceAccount: default/manager, lock: default/manager}]#' \
  charts/fencedlock/values.yaml > "$out/values.yaml"
release=(fencedlock charts/fencedlock --namespace fencedlock --values "$out/values.yaml")
helm install "${release[@]}" --create-namespace > /dev/null
# For the newest Kubernetes, whichever one runs here. The tests leave out what their API server lacks.
helm template "${release[@]}" --no-hooks --kube-version "$(pinned_kubernetes)" > "$out/chart.yaml"

sed "s/VERSION/$version/g" > "$out/roles.sql" << 'SQL'
create role operator_VERSION login password 'operator_VERSION';
create role looker_VERSION login password 'looker_VERSION';
create role people_VERSION login password 'people_VERSION';
create role app_VERSION login password 'app_VERSION';
create role owner_VERSION;
grant owner_VERSION, app_VERSION, pg_read_all_stats, pg_signal_backend to operator_VERSION;
grant app_VERSION, pg_read_all_stats, pg_signal_backend to looker_VERSION;
SQL
sql() { psql --no-psqlrc --quiet --set ON_ERROR_STOP=1 --dbname "${DATABASE:-$version}" "$@"; }
DATABASE=postgres sql --file "$out/roles.sql" --command "create database \"$version\""
sql << SQL
create table bookings (statement text primary key, booked_by text);
create table reports (month text primary key, figures text);
create table stock (item text primary key, pieces int);
alter table bookings owner to owner_$version;
alter table reports owner to owner_$version;
alter table stock owner to owner_$version;
grant select, insert, update, delete on bookings, reports, stock to app_$version;
grant create on schema public to owner_$version;
grant create on database "$version" to operator_$version, owner_$version;
SQL
sed "s/VERSION/$version/g" tests/compat/world.yaml > "$work/world.yaml"
"$program" ledger print "$work/world.yaml" --namespace "$team" --writer-role "app_$version" --settler-role "people_$version" \
  --operator-role "operator_$version" | sql --command "set role owner_$version" --file -
"$program" guard print "$work/world.yaml" --boundary stock-db --namespace "$team" --operator-role "looker_$version" |
  sql --command "set role owner_$version" --file -
"$program" guard print "$work/world.yaml" --boundary stock-db --namespace "$team" --operator-role "looker_$version" --external-lock > "$out/token-guard.sql"

# A team in it.
kubectl create namespace "$team" > /dev/null
kubectl label namespace "$team" fencedlock.dev/named=true > /dev/null
kubectl config set-context --current --namespace="$team" > /dev/null
for secret in db:operator stock:looker; do
  role=${secret#*:}_$version
  kubectl create secret generic "${secret%:*}" --from-literal=url="postgresql://$role:$role@127.0.0.1:$port/$version?sslmode=disable"
done > /dev/null
pod() { # pod NAMESPACE ACCOUNT NAME: one that no kubelet starts
  kubectl create -n "$1" -f - > /dev/null << P
{apiVersion: v1, kind: Pod, metadata: {name: $3}, spec: {serviceAccountName: $2, containers: [{name: c, image: c}],
  volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: token}}]}}]}}
P
}
{
  kubectl create serviceaccount worker
  kubectl create role worker --verb=get,create,update,patch,delete --resource=configmaps
  kubectl create rolebinding worker --role=worker --serviceaccount="$team:worker"
  kubectl create role fence --verb=get,list,watch,patch --resource=configmaps
  kubectl create rolebinding fence --role=fence --serviceaccount=fencedlock:fencedlock
  kubectl create rolebinding secrets --clusterrole=fencedlock-secrets --serviceaccount=fencedlock:fencedlock
  kubectl create configmap web
  kubectl create configmap prices
  kubectl label configmap prices app=batch
} > /dev/null
pod "$team" worker web-a
pod "$team" worker web-b

# The operator, as a pod of its own.
pod fencedlock fencedlock operator
uid=$(kubectl get pod operator -n fencedlock -o 'jsonpath={.metadata.uid}')
token=$(kubectl create token fencedlock -n fencedlock --bound-object-kind Pod --bound-object-name operator --bound-object-uid "$uid")
cp "$KUBECONFIG" "$work/operator"
kubectl config --kubeconfig "$work/operator" set-credentials operator --token="$token" > /dev/null
kubectl config --kubeconfig "$work/operator" set-context --current --user=operator > /dev/null
listen=127.0.0.1:$((port + 1))
KUBECONFIG=$work/operator setpriv --pdeathsig KILL -- "$program" operator --listen "$listen" > "$work/operator.log" 2>&1 3>&- 4>&- &
operator=$!
kubectl create -f "$work/world.yaml" > /dev/null

# Every lock has an owner, and most have had one before.
take() { # take LOCK HOLDER TRANSITIONS
  local now
  now=$(date -u +%Y-%m-%dT%H:%M:%S.%6NZ)
  kubectl apply -f - > /dev/null 2>&1 << L
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: $1},
  spec: {holderIdentity: $2, leaseTransitions: $3, leaseDurationSeconds: 15, acquireTime: "$now", renewTime: "$now"}}
L
  kubectl wait "fencedlock/$1" --for="jsonpath={.status.grant.holder}=$2" --timeout=60s > /dev/null
  kubectl wait "fencedlock/$1" --for='jsonpath={.status.grant.state}=Active' --timeout=60s > /dev/null
}
for lock in import report stock web batch runaway gone restored; do take "$lock" web-a 0; done
for lock in import report stock web batch; do take "$lock" web-b 1; done
"$program" revoke runaway --reason "it loops on a stale plan" > /dev/null || [ $? = 1 ]
kubectl delete fencedlock/gone lease/gone > /dev/null

# What the owner charged: an answer, none, a refusal, nothing sent yet, and one that a person has settled.
step() { PGOPTIONS="-c fencedlock.claim=$team/import=2@web-b" PGUSER=app_$version PGPASSWORD=app_$version sql --command "select charges_$1" > /dev/null; }
for item in answered silent refused begun settled; do step "begin('$item', 'charge-$item', '1 day', '{}')"; done
for item in answered silent refused settled; do step "sent('$item', 1)"; done
step "ended('answered', 1, 'confirmed', 'ch_1')"
step "ended('refused', 1, 'failed', 'no funds')"
PGUSER=people_$version PGPASSWORD=people_$version sql --command "select charges_settle('settled', 1, 'happened', 'on-call', 'it is listed')" > /dev/null

for boundary in import-db stock-db web-objects; do
  kubectl wait "writeboundary/$boundary" --for='jsonpath={.status.verdict}=Proven' --timeout=120s > /dev/null
done
kubectl wait writeboundary/batch-objects --for='jsonpath={.status.verdict}=RiskAccepted' --timeout=60s > /dev/null
kubectl wait fencedlock/restored --for=condition=Stalled --timeout=120s > /dev/null
curl --silent --fail "http://$listen/metrics" > "$out/metrics.txt"
kill "$operator"
wait "$operator" || true
operator=''
kubectl get fencedlocks,writeboundaries -o yaml > "$out/locks.yaml"
kubectl get serviceaccounts,roles,rolebindings,pods,leases,configmaps -o yaml > "$out/objects.yaml"
# Without psql's own commands, so that any client can run it.
pg_dump --inserts "$version" | sed '/^\\/d' > "$out/database.sql"

# Only the last release's names must keep working.
grep -qx "$version" tests/compat/releases.txt || echo "$version" >> tests/compat/releases.txt
grep -vx "$version" tests/compat/releases.txt | while read -r earlier; do
  rm -f "tests/compat/$earlier"/{help.txt,metrics.txt,rules.txt,reasons.txt,*.schema.json}
done
du -sh "$out"
