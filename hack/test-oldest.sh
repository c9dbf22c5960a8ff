#!/usr/bin/env bash
# Runs what depends on the version of Kubernetes on the oldest one that charts/fencedlock/Chart.yaml allows: definitions, policies, reservations, chart.
# Helm is version 3 there, and renders the chart as Helm 4 does. The first run builds both, which takes up to ten minutes.
set -euo pipefail
cd "$(dirname "$0")/.."

settings=$(hack/build-tools.sh --with-older) && eval "$settings"
for values in '' guard.named=true,replicas=1 'namespaces={a,b}' guard.carry=true,crds.keep=false; do
  render() { "$FENCEDLOCK_TOOLS/$1" template fencedlock charts/fencedlock --namespace fencedlock --kube-version 1.36 --set "$values"; }
  diff --ignore-blank-lines <(render helm) <(render helm3) || { echo "test-oldest: Helm 3 renders the chart differently with --set '$values'" >&2; exit 1; }
done

# The tools of the other tests, with these two in their places.
tools=$PWD/.cache/oldest
rm -rf "$tools"
mkdir -p "$tools"
ln -s "$FENCEDLOCK_TOOLS"/* "$tools/"
ln -sfn "$FENCEDLOCK_TOOLS/kube-apiserver-oldest" "$tools/kube-apiserver"
ln -sfn "$FENCEDLOCK_TOOLS/helm3" "$tools/helm"
echo "test-oldest: $("$tools/kube-apiserver" --version), $("$tools/helm" version --short)"
# This API server can crash when one thread compiles a policy while another evaluates one (kubernetes#135757), so each server gets one thread.
GOMAXPROCS=1 FENCEDLOCK_TEST_TOOLS=$tools cargo test --locked --test helm --test cluster -- admission_fields:: crd:: guard:: objects:: object_bypasses:: chart:: epochs:: service_account::
