#!/usr/bin/env bash
# Extracts files of earlier releases from Git, once, and prints a folder for each release. `chart` there has the chart's values and admission
# policies. `clients` has the worker libraries and, in `workers`, their test workers, unless the release had none.
#
# usage: hack/setup/released-files.sh [COMMIT…]      default: every release in tests/compat/releases.txt
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

# Leaves out the paths that the release does not have. usage: extract COMMIT FOLDER DESTINATION PATH…
extract() {
  local paths
  [ -n "$(git ls-tree "$1" "$2")" ] || return 0
  mapfile -t paths < <(git ls-tree --name-only "$1:$2" -- "${@:4}")
  mkdir -p "$3"
  git archive "$1:$2" "${paths[@]}" | tar --extract --directory "$3"
}

commits=("$@")
[ $# != 0 ] || mapfile -t commits < tests/compat/releases.txt
mkdir -p .cache/released-files
# Several suites can ask at once.
exec 9> .cache/released-files/lock
flock 9
for commit in "${commits[@]}"; do
  out=.cache/released-files/$commit
  if [ ! -d "$out" ]; then
    require_commit "$commit"
    rm -rf "$out.part"
    extract "$commit" charts/fencedlock "$out.part/chart" \
      Chart.yaml values.yaml templates/{_helpers.tpl,guard.yaml,admission.yaml,writers.yaml} files/{guard,named,carry,writers}.yaml
    extract "$commit" clients "$out.part/clients" .
    extract "$commit" tests/clients/workers "$out.part/clients/workers" go java node python ruby
    mv "$out.part" "$out"
  fi
  echo "$PWD/$out"
done
