#!/usr/bin/env bash
# Builds a release's binary for one platform into DIRECTORY/OS-ARCHITECTURE, with its SBOM and a record of the commit and image that it was built for.
# It ends with status 3 if the toolchain cannot build for that architecture. This also runs in macOS's Bash 3.
#
# usage: hack/release/dist-program.sh DIRECTORY [amd64|arm64]      default: this machine's architecture
# On Linux, FENCEDLOCK_PROFILE=fast skips the optimisation. Only `make test-dist` allows that.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh

directory=${1:?usage: hack/release/dist-program.sh DIRECTORY [amd64|arm64]}
case ${2:-$(uname -m)} in
  amd64 | x86_64) architecture=amd64 machine=x86_64 ;;
  arm64 | aarch64) architecture=arm64 machine=aarch64 ;;
  *) die "only amd64 and arm64 are supported, not ${2:-$(uname -m)}" ;;
esac

# `fencedlock init` uses this image if it finds no operator.
if [ -n "$image" ]; then export FENCEDLOCK_DEFAULT_IMAGE=$image; else unset FENCEDLOCK_DEFAULT_IMAGE; fi
case $(uname -s) in
  Linux)
    system=linux target=$machine-unknown-linux-gnu
    program=$(hack/build/program.sh "$architecture")
    ;;
  Darwin)
    system=darwin target=$machine-apple-darwin
    (
      RUSTFLAGS="--remap-path-prefix=$PWD=/fencedlock --remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=/cargo"
      optimise_whole_program
      cargo build --locked --release --target "$target" --target-dir target/image
    )
    program=target/image/$target/release/fencedlock
    ;;
  *) die "only Linux and macOS are supported, not $(uname -s)" ;;
esac

cyclonedx_version=0.5.10
cyclonedx=.cache/cargo-cyclonedx-$cyclonedx_version/bin/cargo-cyclonedx
if [ ! -x "$cyclonedx" ]; then
  echo "dist: building cargo-cyclonedx $cyclonedx_version, some minutes the first time" >&2
  cargo install --quiet --locked --debug --version "$cyclonedx_version" --root ".cache/cargo-cyclonedx-$cyclonedx_version" cargo-cyclonedx
fi

out=$directory/$system-$architecture
rm -rf "$out"
mkdir -p "$out"
cp "$program" "$out/fencedlock"
# It writes a file beside each Cargo.toml of the workspace, with the folder's path in it. The root's file lists the internal crates too.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) "$cyclonedx" cyclonedx --quiet --format json --spec-version 1.5 --all --no-build-deps --target "$target" \
  --override-filename dist.cdx
sed "s|path+file://$PWD|path+file:///fencedlock|g" dist.cdx.json > "$out/sbom.cdx.json"
rm -f dist.cdx.json {crates/*,examples/clients/rust}/dist.cdx.json
echo "$(git rev-parse HEAD) $image" > "$out/built-for"
