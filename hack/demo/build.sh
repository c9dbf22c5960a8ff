#!/usr/bin/env bash
# The first part of `make demo`: builds everything that stories.sh runs.
set -euo pipefail
cd "$(dirname "$0")/../.."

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
