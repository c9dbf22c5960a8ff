# shellcheck shell=bash disable=SC2154
# Replaces the functions of session.sh, so that the tests use the disposable single-node cluster that E2E_CONTEXT names. The current context
# of the kubeconfig is never used. E2E_NODE_EXEC is a command that runs its arguments as root on the node, and passes stdin on.

refuse_cluster() { echo "$session: cannot use context $E2E_CONTEXT: $1" >&2; exit 1; }
inside() { "${node_exec[@]}" "$@"; }
as_admin() { env KUBECONFIG="$work/kubeconfig" PATH="$FENCEDLOCK_TOOLS:$PATH" "$@"; }

start_cluster() {
  local image
  for image in "$work"/images/*.tar; do inside ctr --namespace k8s.io images import - < "$image" > /dev/null; done
}

# Removes what `helm uninstall` leaves behind.
reset_cluster() { kubectl delete -f crds > /dev/null && kubectl delete namespace fencedlock > /dev/null; }

if [[ $E2E_CONTEXT == kind-* ]]; then : "${E2E_NODE_EXEC:=docker exec --interactive ${E2E_CONTEXT#kind-}-control-plane}"; fi
[ -n "${E2E_NODE_EXEC:-}" ] || refuse_cluster "set E2E_NODE_EXEC to a command that runs its arguments as root on the node"
read -ra node_exec <<< "$E2E_NODE_EXEC"
# These would override the kubeconfig.
unset "${!HELM_KUBE@}"
(umask 077 && "$FENCEDLOCK_TOOLS/kubectl" config view --context "$E2E_CONTEXT" --minify --flatten > "$work/kubeconfig") ||
  refuse_cluster "it is not in the kubeconfig"
nodes=$(kubectl get nodes -o name | wc -l) || refuse_cluster "the cluster is unreachable"
[ "$nodes" = 1 ] || refuse_cluster "the cluster must have one node, and has $nodes"
existing=$(kubectl get --ignore-not-found -o name crd/fencedlocks.fencedlock.dev namespace/{fencedlock,demo,shop,fleet,books,quickstart} | xargs)
[ -z "$existing" ] || refuse_cluster "the tests would overwrite or delete $existing. Create a new cluster"
