#!/usr/bin/env bash
# `make lint`: runs the named checks, and stops at the first that fails.
#
# usage: hack/lint/run.sh rust|rustdoc|others…
set -euo pipefail
cd "$(dirname "$0")/../.."
cargo=${CARGO:-cargo}

for name in "${@:?name a check}"; do
  case $name in
    rust)
      "$cargo" fmt --all --check
      # If Clippy has compiled the tests, as in .ci/run, Cargo repeats its warnings and builds only the rest.
      if [ "${RUSTC_WORKSPACE_WRAPPER:-}" = clippy-driver ]; then command=build; else command=clippy; fi
      CARGO_BUILD_WARNINGS=deny "$cargo" "$command" --locked --workspace --all-targets
      ;;
    rustdoc)
      # With the workspace and an example, cargo selects the same dependency features as for clippy, and reuses that build.
      RUSTDOCFLAGS='--deny warnings' "$cargo" doc --locked --workspace --no-deps --lib --example controller
      ;;
    others) hack/lint/others.sh ;;
    *) echo "lint: there is no check $name: see make help" >&2 && exit 2 ;;
  esac
done
