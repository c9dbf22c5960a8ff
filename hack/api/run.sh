#!/usr/bin/env bash
# usage: run.sh print   writes the library's public API to standard output
#        run.sh check   compares it with every tests/compat/*/api.json, and rejects new items that the documentation hides
set -euo pipefail
cd "$(dirname "$0")/../.."

# With the workspace and an example, cargo selects the same dependency features as `make lint`, and reuses that build.
RUSTDOC=$PWD/hack/api/rustdoc.sh RUSTDOCFLAGS="--deny warnings -Z unstable-options --output-format json --document-hidden-items" \
  "${CARGO:-cargo}" doc --locked --quiet --workspace --no-deps --lib --example controller >&2
exec python3 hack/api/compare.py "${1:?print or check}" "${CARGO_TARGET_DIR:-target}/doc"
