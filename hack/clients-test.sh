#!/usr/bin/env bash
# Tests the worker libraries and their examples on real servers: see tests/clients/README.md.
#
# usage: [FENCEDLOCK=binary] [CLIENTS_ALL=1] [CLIENTS_PROCESSES=3] [CLIENTS_RELEASE=COMMIT] hack/clients-test.sh [pytest's options]
set -euo pipefail
cd "$(dirname "$0")/.."

# The tests build the libraries that they need.
hack/setup/build-clients.sh libraries
FENCEDLOCK=$(realpath "${FENCEDLOCK:-${CARGO_TARGET_DIR:-target}/debug/fencedlock}")
export FENCEDLOCK
# The examples belong to the current version.
[ -z "${CLIENTS_RELEASE:-}" ] || set -- --ignore tests/clients/test_examples.py "$@"
# Each process has its own servers and workers, and gets its tests in the order of the files, which the fixtures of a module rely on.
exec .cache/clients/libraries/python/bin/python -m pytest --quiet --tb=short -p no:cacheprovider \
  --numprocesses "${CLIENTS_PROCESSES:-3}" --dist load --maxschedchunk 50 tests/clients "$@"
