#!/usr/bin/env bash
# Runs the differential suite (tests/differential/README.md), after its own unit tests. `--help` lists the options.
set -euo pipefail
cd "$(dirname "$0")/../.."

hack/setup/deps.sh test-differential
hack/setup/build-tools.sh > /dev/null
hack/setup/build-clients.sh python
export PYTHONPATH=$PWD/tests
python=.cache/clients/python/bin/python target=${CARGO_TARGET_DIR:-target}
"$python" -m unittest --quiet differential.test_{compare,history,shrink}
exec "$python" -m differential --binary "$target/debug/fencedlock" --logs "$target/differential" "$@"
