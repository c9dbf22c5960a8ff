#!/usr/bin/env bash
# Tests `fencedlock drill` without a cluster: see tests/drill/README.md.
#
# usage: [FENCEDLOCK=binary] hack/test/drill.sh [pytest's options]
set -euo pipefail
cd "$(dirname "$0")/../.."

hack/setup/build-clients.sh python
FENCEDLOCK=$(realpath "${FENCEDLOCK:-${CARGO_TARGET_DIR:-target}/debug/fencedlock}")
export FENCEDLOCK
# The tests share the servers' launchers with those of the worker libraries.
PYTHONPATH=$PWD/tests/clients exec .cache/clients/python/bin/python -m pytest --quiet --tb=short -p no:cacheprovider tests/drill "$@"
