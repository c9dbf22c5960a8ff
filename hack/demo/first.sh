#!/usr/bin/env bash
# The first part of `make demo`: builds everything, then audits examples/, which needs no cluster.
set -euo pipefail
cd "$(dirname "$0")/../.."

program=${CARGO_TARGET_DIR:-target}/debug/fencedlock
build=''
trap '[ -z "$build" ] || kill "$build" 2> /dev/null || true' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

say() { printf 'demo: %s\n' "$*" >&2; }

hack/setup/deps.sh demo

say "building fencedlock and an example controller: about 6 minutes on two cores, the first time only"
"${CARGO:-cargo}" build --locked --quiet --workspace --bins --example controller &
build=$!
# The control plane is downloaded while the compiler runs.
hack/setup/build-tools.sh --for-demo > /dev/null
until timeout 30 tail --pid="$build" -s 0.2 -f /dev/null; do say "still building, $SECONDS s so far"; done
wait "$build" || { build=''; say "the build failed; the compiler's message is above"; exit 1; }
build=''

printf '\n\033[1mSix jobs each take a lock, so that only one worker runs them at a time (examples/)\033[0m\n'
cat << 'TEXT'
  A worker can stall, lose its lock, and resume after another worker has taken over. Then both write.
  Does anything refuse the former owner?

$ fencedlock audit examples/*.yaml
TEXT
"$program" audit examples/*.yaml || true
cat << 'TEXT'

  Three jobs have errors: a former owner can still corrupt their data, or send the same mail twice. Each error ends with
  the fix. The guard of ledger-import only counts stale writes so far. Next, the demo turns on enforcement in PostgreSQL,
  and stalls a worker.
TEXT
