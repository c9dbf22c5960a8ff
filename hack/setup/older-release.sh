#!/usr/bin/env bash
# Prints a folder with what users of the last release have: `fencedlock`, a static binary; `chart` and `crds`. The first run builds them, which
# takes some minutes.
#
# usage: hack/setup/older-release.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

[ $# = 0 ] || { echo "older-release: takes no argument, and builds the last release in tests/compat/releases.txt" >&2; exit 2; }
commit=$(last_release)
out=$PWD/.cache/release-$commit
if [ ! -e "$out/fencedlock" ]; then
  require_commit "$commit"
  rm -rf "$out"
  mkdir -p "$out/source"
  # With the commit's old file times, cargo would take the binary of another release for a current one.
  git archive "$commit" | tar --extract --touch --directory "$out/source"
  echo "older-release: building the binary of commit $commit, which takes a few minutes" >&2
  target=$(uname -m)-unknown-linux-gnu
  # Not optimised: nothing is measured with it. The build directory stays for the next release, which has most dependencies in common.
  build=$PWD/target/older-releases
  (cd "$out/source" && CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 CARGO_TARGET_DIR=$build RUSTFLAGS="-C target-feature=+crt-static" \
    cargo build --quiet --locked --target "$target")
  mv "$out/source/charts/fencedlock" "$out/chart"
  mv "$out/source/crds" "$out/crds"
  mv "$build/$target/debug/fencedlock" "$out/fencedlock"
  rm -rf "$out/source"
fi
echo "$out"
