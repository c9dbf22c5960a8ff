#!/usr/bin/env bash
# Runs what depends on the version of Kubernetes on the oldest one that charts/fencedlock/Chart.yaml allows: definitions, policies, reservations, chart.
# Helm is version 3 there, and renders the chart as Helm 4 does. Both come from conda-forge. Without micromamba, the first run
# builds them, which takes up to ten minutes.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

if kubernetes=$(conda_prefix "kubernetes-server=$(oldest_kubernetes)") && helm=$(conda_prefix 'kubernetes-helm>=3.17,<4'); then
  settings=$(hack/setup/build-tools.sh)
  eval "$settings"
  apiserver=$kubernetes/bin/kube-apiserver helm3=$helm/bin/helm
else
  settings=$(hack/setup/build-tools.sh --with-older)
  eval "$settings"
  apiserver=$FENCEDLOCK_TOOLS/kube-apiserver-oldest helm3=$FENCEDLOCK_TOOLS/helm3
fi
for values in '' guard.named=true,replicas=1 'namespaces={a,b}' guard.carry=true,crds.keep=false; do
  render() { "$1" template fencedlock charts/fencedlock --namespace fencedlock --kube-version 1.36 --set "$values"; }
  by_helm4=$(render "$FENCEDLOCK_TOOLS/helm")
  by_helm3=$(render "$helm3")
  diff --ignore-blank-lines <(echo "$by_helm4") <(echo "$by_helm3") || { echo "test-cluster.oldest: Helm 3 renders the chart differently with --set '$values'" >&2; exit 1; }
done

# The tools of the other tests, with these two in their places.
tools=$PWD/.cache/oldest
rm -rf "$tools"
mkdir -p "$tools"
ln -s "$FENCEDLOCK_TOOLS"/* "$tools/"
ln -sfn "$apiserver" "$tools/kube-apiserver"
ln -sfn "$helm3" "$tools/helm"
echo "test-cluster.oldest: $("$tools/kube-apiserver" --version), $("$tools/helm" version --short)"
# With several threads, this API server can crash if a policy has variables (kubernetes#135757).
GOMAXPROCS=4 FENCEDLOCK_TEST_TOOLS=$tools cargo test --locked --workspace --test helm --test cluster -- --test-threads=4 admission_fields:: crd:: discovery:: guard:: objects:: object_bypasses:: chart:: epochs:: service_account::
