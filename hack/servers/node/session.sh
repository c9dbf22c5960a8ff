# shellcheck shell=bash
# What hack/e2e/run.sh and hack/release/dist-test.sh have in common: they source this with their name, and start a real node in the folder `node` with up.sh.
# It ends with the script, and so does the folder `work`.
# With E2E_CONTEXT set, external.sh provides the cluster instead.
# KEEP=1 leaves the node up when something fails, to look at it.
session=$1

hack/setup/deps.sh "$session"
if [ -n "${E2E_CONTEXT:-}" ]; then
  tools=$(hack/setup/build-tools.sh)
else
  hack/servers/node/able.sh || { echo "$session: NOT RUN. hack/servers/node/README.md lists the requirements and the alternative" >&2; exit 1; }
  tools=$(hack/setup/build-tools.sh --with-node)
fi
eval "$tools"
export FENCEDLOCK_TOOLS
work=$(mktemp -d "${TMPDIR:-/tmp}/fencedlock-$session.XXXXXX")
node=$work passed=0

# shellcheck disable=SC2329  # called by the trap
finish() {
  local status=$?
  trap - EXIT INT TERM
  if [ "$status" != 0 ] && [ -n "${KEEP:-}" ] && [ -e "$node/pid" ]; then
    echo "$session: the node is still running: hack/servers/node/in.sh $node kubectl get pods -A; stop it with hack/servers/node/down.sh $node" >&2
    exit "$status"
  fi
  hack/servers/node/down.sh "$node"
  rm -rf "$work"
  exit "$status"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

inside() { hack/servers/node/in.sh "$node" "$@"; }
as_admin() { inside "$@"; }
start_cluster() { hack/servers/node/up.sh "$node" "$work/images"; }
reset_cluster() {
  hack/servers/node/down.sh "$node"
  node=$work/second
  start_cluster
}
kubectl() { as_admin kubectl "$@"; }
helm() { as_admin helm "$@"; }
step() { printf '\n%s\n' "$*"; }
fail() {
  kubectl get pods,fencedlocks -A -o wide >&2 || true
  kubectl logs -n fencedlock -l app.kubernetes.io/name=fencedlock --tail=20 >&2 || true
  kubectl get writeboundaries -A -o 'jsonpath={range .items[*]}{.metadata.name}: {.status.conditions[?(@.status!="True")].message}{"\n"}{end}' >&2 || true
  # A controller that ended says why.
  for pod in $(kubectl get pods -n shop -o name); do kubectl logs -n shop "$pod" --previous --tail=5 --prefix >&2 || true; done
  # This comes last, because the summary of run-suites.sh shows only the end of the log.
  echo "$session: $1" >&2
  exit 1
}
# usage: is WHAT EXPECTED ACTUAL
is() {
  [ "$2" = "$3" ] || fail "$1: expected $2, got $3"
  passed=$((passed + 1))
}
# Waits until a jsonpath of an object has a value: reaches NAMESPACE OBJECT JSONPATH VALUE
reaches() {
  kubectl wait -n "$1" "$2" --for="jsonpath=$3=$4" --timeout=180s > /dev/null || fail "$2 in $1 did not reach $3=$4"
  passed=$((passed + 1))
}

# shellcheck source=hack/servers/node/external.sh
[ -z "${E2E_CONTEXT:-}" ] || . hack/servers/node/external.sh
