#!/usr/bin/env bash
# The release as its users have it: the files of target/dist, outside the checkout, on a real node. First an upgrade from the last release,
# then an install from nothing. Then both from a registry on the node's loopback address.
# Last, the same release again, from another folder.
set -euo pipefail
cd "$(dirname "$0")/../.."
export LC_ALL=C
# The workers of this test run in the namespaces of its own node.
unset E2E_CONTEXT

# shellcheck source=hack/lib.sh
. hack/lib.sh
# shellcheck source=hack/servers/node/session.sh
. hack/servers/node/session.sh dist-test

export REGISTRY=127.0.0.1:5000/test URL=https://files.example/fencedlock
unset SIGN PROGRAMS
hack/release/dist.sh

step "SHA256SUMS lists and matches every file"
cp -r target/dist "$work/release"
(cd "$work/release" && sha256sum --check --quiet --strict SHA256SUMS) || fail "a file of target/dist was changed: run make dist again"
is "the files" "$(cd "$work/release" && printf '%s\n' * | grep -vx SHA256SUMS)" "$(sed 's/^[^ ]*  //' "$work/release/SHA256SUMS")"
architecture=$(go env GOHOSTARCH)
archive=$(echo "$work"/release/fencedlock-*-linux-"$architecture".tar.gz)
version=${archive##*/fencedlock-} version=${version%-linux-*}
chart=$work/release/fencedlock-$version.tgz
mkdir "$work/program"
tar --extract --file "$archive" --directory "$work/program"
is "the program's version" "fencedlock $version" "$("$work/program/fencedlock" --version)"

step "The program resolves host names on another system"
FENCEDLOCK_PROGRAM=$work/program/fencedlock hack/test/static.sh

step "init uses the published image if it finds no operator"
cat > "$work/job.yaml" << 'J'
apiVersion: batch/v1
kind: CronJob
metadata: {name: import, namespace: shop}
spec:
  schedule: "@daily"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: import, image: import, command: [import]}]}}}}
J
"$work/program/fencedlock" init cronjob/import -n shop -f "$work/job.yaml" --output-dir "$work/init" \
  --class EfficiencyOnly --purpose "Imports once." > /dev/null
grep -qF "$REGISTRY/fencedlock:$version" "$work/init/workload-patch.yaml" || fail "init does not use the published image"

step "krew installs it as a plugin of kubectl"
CGO_ENABLED=0 GOFLAGS=-buildvcs=false go build -C hack/pins/krew -o "$work/krew" sigs.k8s.io/krew/cmd/krew
export KREW_ROOT=$work/plugins KREW_NO_UPGRADE_CHECK=1 PATH=$work/plugins/bin:$PATH
"$work/krew" install --manifest="$work/release/krew.yaml" --archive="$archive" < /dev/null 2> "$work/krew.log" || fail "krew: $(cat "$work/krew.log")"

step "A node, and the operator of the last release with a lock that has an owner"
released=$(hack/setup/older-release.sh)
mkdir "$work/images"
cp "$work/release/fencedlock-$version-image-$architecture.tar" "$work/images"
"$FENCEDLOCK_TOOLS/ociimage" --name localhost/fencedlock:released --architecture "$architecture" --entrypoint /fencedlock \
  --out "$work/images/released.tar" "fencedlock=$released/fencedlock" > /dev/null
"$FENCEDLOCK_TOOLS/ociimage" --name localhost/pause:1 --entrypoint /pause --out "$work/images/pause.tar" "pause=$FENCEDLOCK_TOOLS/pause" > /dev/null
start_cluster
values=(--namespace fencedlock --create-namespace --set image.repository=localhost/fencedlock --set image.pullPolicy=Never --set guard.named=true
  --wait --timeout 180s)
install_last_release() { helm install fencedlock "$released/chart" "${values[@]}" --set image.tag=released > /dev/null; }
install_last_release

# A lock whose owner writes a ConfigMap, in a namespace of its own.
cat > "$work/lock.yaml" << 'L'
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: web, namespace: shop}
spec:
  class: CorrectnessCritical
  purpose: One worker writes the ConfigMap; two would undo each other's work.
  coordinator: {lease: {name: web, identity: Opaque}}
  writeBoundaries: [web]
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: web, namespace: shop}
spec:
  lockRef: {name: web}
  type: Kubernetes
  mode: Enforce
  kubernetes:
    claim: Annotation
    targets: [{resource: configmaps, names: [web]}]
L
declare_lock() {
  kubectl create namespace shop
  kubectl label namespace shop fencedlock.dev/named=true
  kubectl create role -n shop fence --verb=get,list,watch,patch --resource=configmaps
  kubectl create rolebinding -n shop fence --role=fence --serviceaccount=fencedlock:fencedlock
  kubectl create serviceaccount -n shop worker
  kubectl create role -n shop worker --verb=get,update,patch --resource=configmaps,leases.coordination.k8s.io --resource-name=web
  kubectl create rolebinding -n shop worker --role=worker --serviceaccount=shop:worker
  kubectl create configmap -n shop web
  kubectl apply -f "$work/lock.yaml"
}
# What a worker sends: its claim is EPOCH.SEQUENCE.OWNER.
cat > "$work/write" << 'W'
#!/bin/sh
exec kubectl --as system:serviceaccount:shop:worker patch configmap -n shop web --type merge -p "{\"metadata\": {\"annotations\": {\"fencedlock.dev/claim\": \"$1\"}}, \"data\": {\"writer\": \"$1\"}}"
W
# A worker writes once as the owner, and keeps the lock until the file is there.
cat > "$work/worker" << 'W'
#!/bin/sh
"${0%/*}/write" "$FENCEDLOCK_EPOCH.1.$FENCEDLOCK_HOLDER" || exit 1
until [ -e "${0%/*}/enough" ]; do sleep 0.1; done
W
chmod +x "$work/write" "$work/worker"
# Starts a worker, and waits until it has written and the lock is proven: owns PROGRAM WORKER EPOCH
owns() {
  rm -f "$work/enough"
  inside "$1" run --namespace shop --lock web --identity "$2" -- "$work/worker" > "$work/$2.log" 2>&1 &
  worker=$!
  reaches shop configmap/web '{.data.writer}' "$3.1.$2"
  reaches shop writeboundary/web '{.status.verdict}' Proven
  reaches shop fencedlock/web '{.status.verdict}' Enforced
}
# The worker ends by itself: it did not lose the lock before.
ends() {
  touch "$work/enough"
  wait "$worker" || fail "the worker lost the lock: $(cat "$work"/worker-?.log)"
  passed=$((passed + 1))
}
# A write that the first owner sent before it ended arrives now: is_refused OWNER EPOCH
is_refused() {
  if inside "$work/write" 1.2.worker-a > "$work/refused" 2>&1; then fail "the former owner's write was accepted"; fi
  grep -q "epoch $2 of write boundary web belongs to $1" "$work/refused" || fail "unexpected refusal: $(cat "$work/refused")"
  is "who wrote last" "$2.1.$1" "$(kubectl get configmap -n shop web -o 'jsonpath={.data.writer}')"
}
stored() {
  kubectl get fencedlock,writeboundary -n shop -o 'jsonpath={range .items[*]}{.kind} {.metadata.uid} {.spec} {.status.epoch} {.status.grant}{"\n"}{end}'
  kubectl get configmap -n shop fencedlock-epochs -o 'jsonpath={.data}'
}

declare_lock > /dev/null
owns "$released/fencedlock" worker-a 1
before=$(stored)

step "helm upgrade, with a running worker: the lock keeps its epoch and stored state, and the next owner gets a higher one"
helm upgrade fencedlock "$chart" "${values[@]}" > /dev/null
reaches fencedlock lease/fencedlock-heartbeat '{.metadata.annotations.fencedlock\.dev/version}' "$version"
reaches shop fencedlock/web '{.status.owner.grant}' Active
is "what is stored" "$before" "$(stored)"
ends
owns "$work/program/fencedlock" worker-b 2
is_refused worker-b 2
ends

step "A fresh install in another cluster"
reset_cluster
kubectl apply -f "$work/release/crds.yaml" > /dev/null
helm install fencedlock "$chart" "${values[@]}" --set crds.enabled=false > /dev/null
helm test fencedlock --namespace fencedlock > /dev/null || fail "helm test failed"
declare_lock > /dev/null
owns "$work/program/fencedlock" worker-a 1
ends
owns "$work/program/fencedlock" worker-b 2
is_refused worker-b 2
kubectl fencedlock audit --cluster -n shop > "$work/audit" || fail "the audit has findings: $(cat "$work/audit")"
grep -E '^shop +web +CorrectnessCritical +Enforced ' "$work/audit" || fail "the audit does not report Enforced: $(cat "$work/audit")"
ends

step "cargo install from a clone and empty caches, which are gone when the program runs"
copy=$work/${work##*/}
commit_checkout "$copy"
fresh_cargo "$work/cargo" install --quiet --git "file://$copy" fencedlock --locked --debug --root "$work/installed"
rm -rf "$work/cargo"
mv "$copy" "$work/again"
said=$(cd / && "$work/installed/bin/fencedlock" audit "$work/lock.yaml")
is "the output of the installed binary" "$("$work/program/fencedlock" audit "$work/lock.yaml")" "$said"

step "The installed binary replaces the chart's operator, with the same permissions"
kubectl scale deployment fencedlock --namespace fencedlock --replicas=0 > /dev/null
kubectl wait pod --namespace fencedlock --selector app.kubernetes.io/name=fencedlock --for=delete --timeout=180s > /dev/null ||
  fail "the chart's operator did not stop"
cp "$node/cp/kubeconfig" "$work/operator"
# The proof of a Kubernetes boundary needs a token that is bound to a pod.
kubectl run placeholder --namespace fencedlock --image=localhost/pause:1 --overrides='{"spec": {"serviceAccountName": "fencedlock"}}' > /dev/null
token=$(kubectl create token fencedlock --namespace fencedlock --bound-object-kind Pod --bound-object-name placeholder)
kubectl config --kubeconfig "$work/operator" set-credentials admin --token="$token" > /dev/null
inside env --chdir=/ KUBECONFIG="$work/operator" "$work/installed/bin/fencedlock" operator >&2 &
# It ends with the node.
disown
owns "$work/installed/bin/fencedlock" worker-c 3
is_refused worker-c 3
ends

# The node has no other network, so the tools are fetched first.
registry_server=$(hack/setup/tool.sh docker-registry)
hack/setup/tool.sh crane > /dev/null
hack/setup/build-tools.sh --only=helm > /dev/null
# This release's image must come from the registry.
rm "$work/images/fencedlock-$version-image-$architecture.tar"
# Starts an empty cluster, and publishes the release to a registry that ends with its node. usage: cluster_with_registry NAME
cluster_with_registry() {
  local deadline
  hack/servers/node/down.sh "$node"
  node=$work/$1
  start_cluster
  printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: "%s"}}\nhttp: {addr: "%s"}\n' "$node/registry" "${REGISTRY%/*}" > "$node/registry.yaml"
  inside "$registry_server" serve "$node/registry.yaml" > "$node/registry.log" 2>&1 &
  disown
  deadline=$((SECONDS + 60))
  until grep -qs 'listening on' "$node/registry.log"; do
    ((SECONDS < deadline)) || fail "the registry did not start: $(cat "$node/registry.log")"
    sleep 0.2
  done
  inside env "ARCHITECTURES=$architecture" hack/release/publish.sh
}
# The operator runs the published image, and refuses worker-a once worker-b has taken over.
published_operator_fences() {
  is "the operator's image" "$REGISTRY/fencedlock:$version@sha256:$(sha256sum < "$work/release/image-index.json" | cut -c1-64)" \
    "$(kubectl get deployment fencedlock --namespace fencedlock -o 'jsonpath={.spec.template.spec.containers[0].image}')"
  ends
  owns "$work/program/fencedlock" worker-b 2
  is_refused worker-b 2
  ends
  inside "$work/program/fencedlock" check || fail "fencedlock check found a fault"
}
published=("oci://$REGISTRY/charts/fencedlock" --version "$version" --plain-http --namespace fencedlock --create-namespace --set guard.named=true
  --wait --timeout 180s)

step "helm upgrade from the last release to the published chart, with a running worker"
cluster_with_registry upgrade
install_last_release
declare_lock > /dev/null
owns "$released/fencedlock" worker-a 1
helm upgrade fencedlock "${published[@]}" > /dev/null
published_operator_fences

step "helm install of the published chart"
cluster_with_registry chart
helm install fencedlock "${published[@]}" > /dev/null
declare_lock > /dev/null
owns "$work/program/fencedlock" worker-a 1
published_operator_fences

step "kubectl apply of the published manifests"
cluster_with_registry manifests
# The lock's target is guarded by name, which the second file adds.
for manifest in install.yaml install-named.yaml; do
  kubectl apply --server-side -f "$work/release/$manifest" > /dev/null
  kubectl rollout status deployment fencedlock --namespace fencedlock --timeout=180s > /dev/null || fail "the operator of $manifest is not ready"
done
declare_lock > /dev/null
owns "$work/program/fencedlock" worker-a 1
published_operator_fences
hack/servers/node/down.sh "$node"

step "The same release again, in another folder"
ln -s "$PWD/.cache" "$work/again/.cache"
"$work/again/hack/release/dist.sh"
diff "$work/release/SHA256SUMS" "$work/again/target/dist/SHA256SUMS" || fail "these files differ from the first time"
passed=$((passed + 1))

echo
echo "dist-test: $passed passed, 0 failed"
