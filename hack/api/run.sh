#!/usr/bin/env bash
# usage: run.sh print   writes the library's public API to standard output
#        run.sh check   compares it with every tests/compat/*/api.json, and rejects new items that the documentation hides
set -euo pipefail
cd "$(dirname "$0")/../.."

# Naming an example makes cargo select the same dependency features as `cargo clippy --all-targets`, and reuse that build.
RUSTDOC=$PWD/hack/api/rustdoc.sh RUSTDOCFLAGS="-Z unstable-options --output-format json --document-hidden-items" \
  "${CARGO:-cargo}" doc --locked --quiet --no-deps --lib --example controller >&2
exec python3 hack/api/compare.py "${1:?print or check}" "${CARGO_TARGET_DIR:-target}/doc/fencedlock.json"
