# shellcheck shell=bash disable=SC2154
# The demo's fourth story: a controller behind a boundary of type ServiceAccount. Sourced by stories.sh, whose functions it uses.

# A pod that no kubelet starts, and a kubeconfig with a token that is bound to it, as the kubelet would project it: bound NAMESPACE ACCOUNT POD
bound() {
  local uid token
  kubectl apply -n "$1" -f - > /dev/null << P
apiVersion: v1
kind: Pod
metadata: {name: $3}
spec:
  serviceAccountName: $2
  containers: [{name: controller, image: controller}]
  volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: token}}]}}]
P
  uid=$(kubectl get pod -n "$1" "$3" -o 'jsonpath={.metadata.uid}')
  token=$(kubectl create token "$2" -n "$1" --bound-object-kind Pod --bound-object-name "$3" --bound-object-uid "$uid")
  cp "$work/admin" "$work/$3"
  kubectl config --kubeconfig "$work/$3" set-credentials "$3" --token="$token" > /dev/null
  kubectl config --kubeconfig "$work/$3" set-context --current --user="$3" > /dev/null
}
# The controller of a pod: it leads, reads the ConfigMap, thinks for two seconds, and patches it.
controller() {
  bound demo web-controller "$1"
  start "$work/$1.log" env KUBECONFIG="$work/$1" POD_NAME="$1" "${binary%/*}/examples/controller" demo web-controller web 2000
}
web() { show get configmap web -o 'jsonpath={.data}' && echo; }
# Waits until a controller's last line names an event.
until_last() {
  local began=$SECONDS
  until tail -n 1 "$work/$1.log" 2> /dev/null | grep -q "\"event\":\"$2\""; do
    [ $((SECONDS - began)) -lt 40 ] || { echo "demo: $1 did not log $2:" >&2; cat "$work/$1.log" >&2; exit 1; }
    sleep 0.05
  done
}

# The story.
objects() {
  step "Fourth story: a Kubernetes controller without fencing logic. One boundary fences every API write of its ServiceAccount"
  note "Helm values:     guard.writers: [{serviceAccount: demo/web-controller, lock: demo/web-controller}]"
  note "WriteBoundary:   {type: ServiceAccount, mode: Enforce, serviceAccount: {name: web-controller}}"
  kubectl apply -f hack/demo/writers.yaml -f hack/demo/controller.yaml > /dev/null
  controller web-0
  local first=${pids[-1]}
  await web-controller '{.status.grant.state}' Active
  until_logged web-0 wrote
  web

  step "web-0 stalls between its read and its write (SIGSTOP). web-1 takes over"
  until_last web-0 read
  kill -STOP "$first"
  controller web-1
  until_logged web-1 wrote
  note "The operator first shut out web-0. It admitted web-1 once the API server had finished every earlier write."
  await web-controller '{.status.grant.epoch}' 2
  await web-controller '{.status.grant.state}' Active
  await web-controller '{.status.verdict}' Enforced
  show get fencedlock web-controller
  show get writeboundary api-writes
  web

  step "web-0 resumes (SIGCONT) and sends its stale write. The API server refuses it"
  kill -CONT "$first"
  until_last web-0 refused
  note "web-0: $(tail -n 1 "$work/web-0.log")"
  web

  step "Any other write with the token of web-0 is refused too, although its RBAC allows it"
  KUBECONFIG=$work/web-0 show create service clusterip web --tcp=80 2>&1 || true

  step "Other users are not affected"
  show annotate configmap web note=edited-by-admin
}
