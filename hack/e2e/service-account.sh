# shellcheck shell=bash disable=SC2154
# The steps of hack/e2e/run.sh for a boundary of type ServiceAccount: a Deployment of a client-go controller, with the demo's manifests.
# Sourced there; uses its functions and those of objects.sh.

fleet_lock() { kubectl get fencedlock -n fleet web-controller -o "jsonpath=$1"; }
last_writer() { kubectl get configmap -n fleet web -o 'jsonpath={.data.owner}'; }
last_writer_is_not() { [[ $(last_writer) =~ .+ && ${BASH_REMATCH[0]} != "$1" ]]; }
waits_for_former_pod() { [[ $(fleet_lock '{.status.conditions[?(@.reason=="Draining")].message}') == *"former owner's pod"* ]]; }
scale_fleet() { kubectl scale -n fleet deployment/web-controller --replicas="$1" > /dev/null; }
write_without_pod() { kubectl create configmap -n fleet other --as system:serviceaccount:fleet:web-controller --dry-run=server > "$work/refused" 2>&1; }

# Prints `full` if the recorded times show that the current owner waited for the whole drain of 35 seconds, and otherwise `early`.
drain_length() {
  local acquired activated
  acquired=$(date +%s --date="$(kubectl get lease -n fleet web-controller -o 'jsonpath={.spec.acquireTime}')")
  activated=$(date +%s --date="$(fleet_lock '{.status.grant.since}')")
  if [ $((activated - acquired)) -ge 35 ]; then echo full; else echo early; fi
  echo "The grant became active $((activated - acquired)) s after the takeover." >&2
}

# Stops a controller, and succeeds if it is between its read and its write. Otherwise resumes it. usage: stall_before_write POD PID
stall_before_write() {
  local counter
  inside kill -STOP "$2"
  counter=$(kubectl get configmap -n fleet web -o 'jsonpath={.data.n}')
  if [ "$(kubectl logs -n fleet "$1" --tail=1)" = "{\"event\":\"read\",\"n\":$counter}" ]; then return; fi
  inside kill -CONT "$2"
  return 1
}

deploy_fleet() {
  step "Deploy a controller whose ServiceAccount is fenced"
  kubectl create namespace fleet > /dev/null
  kubectl apply -n fleet -f hack/demo/controller.yaml -f - > /dev/null << YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: web-controller}
spec:
  selector: {matchLabels: {app: web-controller}}
  template:
    metadata: {labels: {app: web-controller}}
    spec:
      serviceAccountName: web-controller
      containers:
      - name: controller
        image: localhost/controller:1
        imagePullPolicy: Never
        args: [--library, client-go, --namespace, fleet, --lease, web-controller, --object, web]
YAML
}

test_fleet_rolling_update() {
  local former
  step "A rolling update behind the ServiceAccount boundary: the drain ends early"
  reaches fleet fencedlock/web-controller '{.status.verdict}' Enforced
  until_true "the first pod does not write" last_writer_is_not ''
  former=$(last_writer)
  kubectl rollout restart -n fleet deployment/web-controller > /dev/null
  until_true "the new pod does not write" last_writer_is_not "$former"
  reaches fleet fencedlock/web-controller '{.status.grant.state}' Active
  is "the drain" early "$(drain_length)"
}

test_fleet_stall() {
  local former pid
  step "Its leader stalls (SIGSTOP). The drain ends early, and the standby writes; the former leader resumes and is refused"
  former=$(last_writer)
  pid=$(process_of "$former")
  scale_fleet 2
  until_true "$former was never between a read and a write" stall_before_write "$former" "$pid"
  until_true "the standby does not write" last_writer_is_not "$former"
  reaches fleet fencedlock/web-controller '{.status.grant.state}' Active
  is "the drain" early "$(drain_length)"

  inside kill -CONT "$pid"
  reaches fleet "pod/$former" '{.status.containerStatuses[0].lastState.terminated.exitCode}' 1
  kubectl logs -n fleet "$former" --previous | grep '"event"' | tail -n 1 | grep 'has no active grant' || fail "the last write of $former was not refused"
  reaches fleet fencedlock/web-controller '{.status.verdict}' Enforced
  if write_without_pod; then fail "the account can write without a pod"; fi
  grep -q 'has no active grant' "$work/refused" || fail "unexpected refusal: $(cat "$work/refused")"
}

test_fleet_former_pod() {
  local leader pid
  step "The new leader stalls too. The former leader's pod takes over, and writes only after a full drain"
  leader=$(last_writer)
  pid=$(process_of "$leader")
  inside kill -STOP "$pid"
  until_true "the status does not say why the drain continues" waits_for_former_pod
  is "the last writer during the drain" "$leader" "$(last_writer)"
  reaches fleet fencedlock/web-controller '{.status.grant.state}' Active
  is "the drain" full "$(drain_length)"
  until_true "the former leader's pod does not write" last_writer_is_not "$leader"

  inside kill -CONT "$pid"
  scale_fleet 0
}

test_fleet_after_uninstall() {
  until_true "the account is still fenced after helm uninstall" write_without_pod
  kubectl delete namespace fleet --wait=false > /dev/null
}
