#!/usr/bin/env bash
# Prints a release's install.yaml, for the oldest supported Kubernetes, so that every cluster accepts it.
#
# usage: HELM=PATH hack/release/manifest.sh CHART [HELM_OPTION…]
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

cat << 'N'
apiVersion: v1
kind: Namespace
metadata:
  name: fencedlock
  annotations:
    argocd.argoproj.io/sync-options: Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
N
"$HELM" template fencedlock "$@" --namespace fencedlock --skip-tests --kube-version "$(oldest_kubernetes)"
cat hack/release/keep.yaml
