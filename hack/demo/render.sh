#!/usr/bin/env bash
# Renders parts of the chart, so that the demo needs no Helm: the operator's RBAC, or the guard of the demo's controller.
# usage: render.sh [rights|writers] > hack/demo/NAME.yaml
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=$(hack/setup/build-tools.sh --only=helm) && eval "$tools"
case ${1:-rights} in
  rights) options=(--show-only templates/serviceaccount.yaml --show-only templates/rbac.yaml --show-only templates/discovery.yaml --set guard.named=true) ;;
  writers) options=(--show-only templates/writers.yaml --set 'guard.writers[0].serviceAccount=demo/web-controller,guard.writers[0].lock=demo/web-controller') ;;
  *) echo "usage: render.sh [rights|writers]" >&2; exit 1 ;;
esac
echo "# Rendered from the chart by hack/demo/render.sh; do not edit."
# Helm versions differ in their blank lines.
"$FENCEDLOCK_TOOLS/helm" template fencedlock charts/fencedlock --namespace fencedlock "${options[@]}" | sed '/^$/d'
