#!/usr/bin/env bash
# The product as its users install it: the image in pods of a real node, by the chart.
# E2E_CONTEXT names a disposable cluster to use (hack/servers/node/README.md).
# The image has the debug binary. With E2E_IMAGE=release, it is that of image.sh, which builds the static binary or takes FENCEDLOCK_PROGRAM.
#
# usage: hack/e2e/run.sh [quickstart]      with `quickstart`, runs only the commands of that page
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck source=hack/servers/node/session.sh
. hack/servers/node/session.sh e2e
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)

lock() { kubectl get fencedlock -n demo report-writer -o "jsonpath=$1"; }
# The process of a container, as the node sees it: pid_of PATTERN
pid_of() { inside pgrep -f "$1"; }
# Starts a worker and waits until the lock's grant is active for it: granted WORKER EPOCH
granted() {
  worker "$1"
  reaches demo fencedlock/report-writer '{.status.grant.holder}' "$1"
  reaches demo fencedlock/report-writer '{.status.grant.state}' Active
  is "the epoch" "$2" "$(lock '{.status.epoch}')"
}
kill_pod() { kubectl delete pod -n demo "$1" --grace-period=0 --force > /dev/null 2>&1; }
# What the operator's ServiceAccount may do, yes or no: may NAMESPACE VERB RESOURCE
may() { kubectl auth can-i --namespace "$1" "$2" "$3" --as system:serviceaccount:fencedlock:fencedlock 2> /dev/null || true; }
# Who leads among the operators.
elected() { kubectl get lease -n fencedlock fencedlock-operator -o 'jsonpath={.spec.holderIdentity}'; }
operators() { kubectl get pods -n fencedlock -l app.kubernetes.io/name=fencedlock -o name; }
build_debug_binaries() { "${CARGO:-cargo}" build --locked --quiet --workspace --bins --example controller; }
# Packs a binary of target/debug and its shared libraries into an image: pack_debug_binary PATH IMAGE TAG
pack_debug_binary() {
  local binary=${CARGO_TARGET_DIR:-target}/debug/$1 files
  mapfile -t files < <(shared_libraries "$binary")
  "$FENCEDLOCK_TOOLS/ociimage" --name "localhost/$2:$3" --entrypoint "/${1##*/}" --out "$work/images/$2.tar" "${1##*/}=$binary" "${files[@]}"
}

# shellcheck source=hack/e2e/init.sh
. hack/e2e/init.sh
# shellcheck source=hack/e2e/quickstart.sh
. hack/e2e/quickstart.sh

step "Build the images and prepare the node"
mkdir "$work/images"
if [ "${E2E_IMAGE:-}" != release ]; then
  build_debug_binaries
  pack_debug_binary fencedlock fencedlock "$version"
else
  built=$(hack/build/image.sh "$work/images/fencedlock.tar" "localhost/fencedlock:$version")
  echo "$built"
  is "the image, when the same program is packed again" "$built" "$(hack/build/image.sh "$work/again.tar" "localhost/fencedlock:$version" 2> /dev/null)"
fi
"$FENCEDLOCK_TOOLS/ociimage" --name localhost/pause:1 --entrypoint /pause --out "$work/images/pause.tar" "pause=$FENCEDLOCK_TOOLS/pause"
pack_postgres_image
if [ "${1:-}" = quickstart ]; then
  start_cluster
  test_quickstart
  echo "quickstart: the stalled pod was refused"
  exit
fi

build_debug_binaries
"$FENCEDLOCK_TOOLS/ociimage" --name localhost/elector:1 --entrypoint /elector --out "$work/images/elector.tar" \
  "elector=$FENCEDLOCK_TOOLS/elector"
"$FENCEDLOCK_TOOLS/ociimage" --name localhost/controller:1 --entrypoint /controller --out "$work/images/controller.tar" \
  "controller=$FENCEDLOCK_TOOLS/controller"
pack_debug_binary examples/controller kube-rs 1
start_cluster

step "helm install, under the restricted Pod Security level, of a chart whose CustomResourceDefinition is older"
kubectl create namespace fencedlock > /dev/null
kubectl label namespace fencedlock pod-security.kubernetes.io/enforce=restricted > /dev/null
# The chart as it could have been before: without a column.
cp -r charts/fencedlock "$work/older"
sed -i '/jsonPath: .status.epoch$/,+2d' "$work/older/files/crds/fencedlock.dev_fencedlocks.yaml"
values=(--namespace fencedlock --set image.repository=localhost/fencedlock --set image.pullPolicy=Never --set replicas=2 --set guard.named=true --wait --timeout 180s
  --set 'guard.writers[0].serviceAccount=fleet/web-controller,guard.writers[0].lock=fleet/web-controller')
helm install fencedlock "$work/older" "${values[@]}" > "$work/notes"
grep -q 'kubectl get fencedlocks' "$work/notes" || fail "the notes do not show the next command"
is "operators that are ready" 2 "$(kubectl get deployment -n fencedlock fencedlock -o 'jsonpath={.status.readyReplicas}')"
is "restarts" "0 0" "$(kubectl get pods -n fencedlock -o 'jsonpath={.items[*].status.containerStatuses[0].restartCount}')"

step "helm upgrade updates the CRD"
helm upgrade fencedlock charts/fencedlock "${values[@]}" > /dev/null
is "columns named Epoch" 1 "$(kubectl get crd fencedlocks.fencedlock.dev -o 'jsonpath={.spec.versions[0].additionalPrinterColumns[?(@.name=="Epoch")].name}' | wc -w)"

step "helm test: the ServiceAccount has every permission that the operator needs"
helm test fencedlock --namespace fencedlock > /dev/null || fail "helm test failed"
passed=$((passed + 1))

step "The examples, as in the README"
kubectl create namespace demo > /dev/null
kubectl apply -n demo -f examples > "$work/applied" 2>&1
! grep -q 'Validation failed' "$work/applied" || fail "kubectl apply warned: $(cat "$work/applied")"
while read -r name verdict; do reaches demo "fencedlock/$name" '{.status.verdict}' "$verdict"; done << 'V'
cache-rebuild NotRequired
card-charges RiskAccepted
coupon-redlock Unenforced
dunning-mail Unenforced
ledger-import Unproven
report-writer Unenforced
V
kubectl get fencedlocks -n demo

is "log lines that are JSON objects with a level and a message" "" \
  "$(kubectl logs -n fencedlock -l app.kubernetes.io/name=fencedlock | grep -vE '^\{"timestamp":"[^"]*","level":"[A-Z]+","fields":\{"message":".*\}$' || true)"

step "A team lets the operator read Secrets in its own namespace only"
is "permission to read a Secret" no "$(may demo get secrets/ledger-db)"
kubectl create rolebinding fencedlock-secrets --clusterrole=fencedlock-secrets --serviceaccount=fencedlock:fencedlock --namespace=demo > /dev/null
is "permission to read a Secret by its name" yes "$(may demo get secrets/ledger-db)"
is "permission to list Secrets" no "$(may demo list secrets)"
is "permission to read a Secret elsewhere" no "$(may fencedlock get secrets/ledger-db)"

step "A user who cannot read a Secret cannot reference it in a boundary"
kubectl create rolebinding dev --clusterrole=fencedlock-edit --user=dev --namespace=demo > /dev/null
kubectl get writeboundary -n demo ledger-db -o json | sed 's/"name": "ledger-db"/"name": "mine"/' > "$work/boundary.json"
if kubectl create -n demo -f "$work/boundary.json" --as dev > "$work/refused" 2>&1; then fail "the boundary was accepted"; fi
grep -q 'you must be allowed to: get secrets' "$work/refused" || fail "unexpected refusal: $(cat "$work/refused")"
kubectl create role secrets --verb=get --resource=secrets -n demo > /dev/null
kubectl create rolebinding dev-secrets --role=secrets --user=dev -n demo > /dev/null
kubectl create -n demo -f "$work/boundary.json" --as dev --dry-run=server > /dev/null || fail "a user who can read the Secret was refused"
passed=$((passed + 2))

step "An operator pod serves metrics"
first=$(operators | sed -n 1p)
kubectl get --raw "/api/v1/namespaces/fencedlock/pods/${first#pod/}:8080/proxy/metrics" > "$work/metrics"
is "critical locks that are unenforced" 3 "$(sed -n 's/^fencedlock_locks{class="CorrectnessCritical",verdict="Unenforced"} //p' "$work/metrics")"

in_pod() { inside grep -qz "^HOSTNAME=$2\$" "/proc/$1/environ"; }
# shellcheck source=hack/e2e/service-account.sh
. hack/e2e/service-account.sh
deploy_fleet
init_cronjob
# shellcheck source=hack/e2e/objects.sh
. hack/e2e/objects.sh
enforce_cronjob
test_fleet_rolling_update
test_fleet_stall
test_fleet_former_pod
test_cronjob_stall

step "A worker in a pod takes the Lease with the token that the kubelet gives it"
kubectl apply -n demo -f examples/clients/rbac.yaml > /dev/null
worker() {
  kubectl apply -n demo -f - > /dev/null << P
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  serviceAccountName: report-writer
  restartPolicy: Never
  containers:
  - name: worker
    image: localhost/elector:1
    imagePullPolicy: Never
    args: [--namespace, demo, --lease, report-writer, --lock, report-writer, --id, $1, --retry-period, 1s]
P
}
granted worker-a 1
is "its pod" "$(kubectl get pod -n demo worker-a -o 'jsonpath={.metadata.uid}')" "$(lock '{.status.grant.term.podUid}')"
reaches demo fencedlock/report-writer '{.status.conditions[?(@.type=="OwnerUnique")].reason}' OneProcess

step "It stalls (SIGSTOP of a process in a real pod); another one takes over; it resumes and exits"
stalled=$(pid_of '^/elector .*--id worker-a')
inside kill -STOP "$stalled"
granted worker-b 2
inside kill -CONT "$stalled"
reaches demo pod/worker-a '{.status.containerStatuses[0].state.terminated.exitCode}' 3

step "One operator is killed, the other one is paused and resumed: no epoch is lost or repeated"
mapfile -t pids < <(pid_of '^/fencedlock operator')
is "operator processes" 2 "${#pids[@]}"
# The one that leads is the one that is paused, past its Lease. The kubelet gives each container its pod's name.
leader=$(elected)
if in_pod "${pids[1]}" "${leader%%_*}"; then pids=("${pids[1]}" "${pids[0]}"); fi
in_pod "${pids[0]}" "${leader%%_*}" || fail "no process of the leader $leader"
inside kill -STOP "${pids[0]}"
kill_pod worker-b
granted worker-c 3
[ "$(elected)" != "$leader" ] || fail "worker-c has its epoch, and the paused operator is still the leader"
inside kill -CONT "${pids[0]}"
inside kill -KILL "${pids[1]}"
kill_pod worker-c
granted worker-d 4
kubectl rollout status -n fencedlock deployment/fencedlock --timeout=180s > /dev/null || fail "the killed operator did not come back"

step "The operators release their Lease on shutdown"
kubectl scale -n fencedlock deployment/fencedlock --replicas=0 > /dev/null
kubectl wait -n fencedlock pod -l app.kubernetes.io/name=fencedlock --for=delete --timeout=180s > /dev/null || fail "an operator does not stop"
is "the holder of the operators' Lease" "" "$(elected)"

step "helm uninstall keeps the locks and the CRDs"
kubectl scale -n fencedlock deployment/fencedlock --replicas=2 > /dev/null
kubectl rollout status -n fencedlock deployment/fencedlock --timeout=180s > /dev/null || fail "the operators do not come back"
helm uninstall fencedlock --namespace fencedlock --wait --timeout 180s > /dev/null
kubectl wait -n fencedlock pod -l app.kubernetes.io/name=fencedlock --for=delete --timeout=180s > /dev/null || fail "an operator does not stop"
is "operators" "" "$(operators)"
is "locks" 6 "$(kubectl get fencedlocks -n demo -o jsonpath='{.items[*].spec.class}' | wc -w)"
is "the epoch" 4 "$(lock '{.status.epoch}')"
is "locks that are still Enforced" 0 "$(kubectl get fencedlocks -A -o jsonpath='{.items[?(@.status.verdict=="Enforced")].metadata.name}' | wc -w)"
test_fleet_after_uninstall

step "A namespace with locks can be deleted while no operator runs"
kubectl delete namespace demo --timeout=180s > /dev/null || fail "the namespace did not go away"
passed=$((passed + 1))

reset_cluster
test_quickstart

echo
echo "e2e: $passed passed, 0 failed"
