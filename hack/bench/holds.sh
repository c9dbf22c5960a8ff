#!/usr/bin/env bash
# Measures what a hold costs with the worker libraries, on private servers: see benches/holds.py.
#
# usage: [FENCEDLOCK=binary] [FENCEDLOCK_BENCH_TINY=1] [MYSQL_SERVER=binary] hack/bench/holds.sh postgres | mysql | counts [WORKER…] | round-trips [WORKER…]
set -euo pipefail
cd "$(dirname "$0")/../.."

hack/setup/build-clients.sh libraries >&2
FENCEDLOCK=$(realpath "${FENCEDLOCK:-${CARGO_TARGET_DIR:-target}/debug/fencedlock}")
export FENCEDLOCK
PYTHONPATH=clients/python/src:tests/clients exec .cache/clients/libraries/python/bin/python benches/holds.py "$@"
