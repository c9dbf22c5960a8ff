#!/usr/bin/env bash
# Uses this repository as its users do, from outside the checkout: `cargo install --git`, and workers that depend on it with each Cargo feature.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "install-test: $*" >&2; exit 1; }

commit_checkout "$work/repository"
cp rust-toolchain.toml "$work"
cd "$work"

# Installs the program, and prints its help. usage: install_program CARGO_OPTION…
install_program() {
  fresh_cargo "$work/cargo" install --quiet --git "file://$work/repository" fencedlock --locked --debug --force --root installed "$@" &&
    installed/bin/fencedlock audit "$repository/examples/card-charges.yaml" --fail-on never >&2 &&
    installed/bin/fencedlock --help
}

# Compiles a worker that uses one item of the library. usage: check_worker FEATURE ITEM
check_worker() {
  local crates manifest=(--quiet --manifest-path worker/Cargo.toml)
  echo "install-test: a worker with the features [$1]"
  mkdir -p worker/src
  cat > worker/Cargo.toml << M
[package]
name = "worker"
edition = "2024"

[dependencies]
fencedlock = { git = "file://$work/repository", default-features = false, features = [${1:+\"$1\"}] }
M
  echo "pub use fencedlock::$2;" > worker/src/lib.rs
  # This selects our versions, so that a new release of another crate cannot fail the test.
  cp "$repository/Cargo.lock" worker
  fresh_cargo "$work/cargo" check "${manifest[@]}"
  crates=$(fresh_cargo "$work/cargo" tree "${manifest[@]}" --prefix none | grep -o '^fencedlock[a-z-]*' | LC_ALL=C sort -u | xargs)
  [ "$crates" = 'fencedlock fencedlock-client fencedlock-core' ] || fail "a worker compiles more than the library: $crates"
}

echo "install-test: cargo install"
help=$(install_program)
grep -q '^ *operator ' <<< "$help" || fail "the program has no command 'operator': $help"
echo "install-test: cargo install, with only the feature audit"
help=$(install_program --no-default-features --features audit)
if grep -q '^ *operator ' <<< "$help"; then fail "the feature audit builds the operator too"; fi

check_worker '' api::FencedLock
check_worker client client::hold::hold
check_worker postgres postgres::Fence
check_worker ledger ledger::client::Ledger
echo "install-test: passed"
