#!/usr/bin/env bash
# Builds the static program for Linux, optimised, and prints its path. The same sources give the same bytes, in whatever folder they are.
# Where the toolchain cannot build for that machine, it says what is missing and ends with status 3.
#
# usage: hack/build/program.sh [--install] [amd64|arm64]      default: this machine's. --install also installs it, with `cargo install`
# With FENCEDLOCK_PROFILE=fast it is not optimised, which is enough to try it. With `dist` it is optimised as a whole, as a release ships it.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

action=(build --quiet)
if [ "${1:-}" = --install ]; then action=(install --path .) && shift; fi
[ "$(uname -s)" = Linux ] || { echo "program: the static binary is built on Linux. Here, use 'docker build .' and 'cargo install --locked --path .'" >&2; exit 1; }

case ${1:-$(uname -m)} in
  amd64 | x86_64) machine=x86_64 ;;
  arm64 | aarch64) machine=aarch64 ;;
  *) echo "program: only amd64 and arm64 are supported, not ${1:-$(uname -m)}" >&2; exit 1 ;;
esac
target=$machine-unknown-linux-gnu
lacks() { echo "program: cannot build for $machine without $1. Run: $2" >&2; exit 3; }
linker=() compiler=cc
if [ "$machine" != "$(uname -m)" ]; then
  [ -d "$(rustc --print target-libdir --target "$target")" ] || lacks "its Rust standard library" "rustup target add $target"
  compiler=$machine-linux-gnu-gcc
  command -v "$compiler" > /dev/null || lacks "$compiler" "apt-get install gcc-${machine//_/-}-linux-gnu"
  linker=(--config "target.$target.linker='$compiler'")
fi
# This refuses a C library that is too old before the long build begins.
"$compiler" -fsyntax-only -Wall -Wextra -Werror hack/build/name_services.c

# No path of this machine gets into the binary.
export RUSTFLAGS="-C target-feature=+crt-static --remap-path-prefix=$PWD=/fencedlock --remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=/cargo"
# The linker is a C compiler, so it also compiles this file. Cargo does not track it: after an edit, touch src/main.rs.
RUSTFLAGS+=" -C link-arg=hack/build/name_services.c"
case ${FENCEDLOCK_PROFILE:-release} in
  release) profile=release directory=release duration='about 12 minutes' ;;
  dist) profile=release directory=release duration='half an hour or more' && optimise_whole_program ;;
  fast) profile=dev directory=debug duration='some minutes' && export CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 ;;
  *) echo "program: the profile must be release, dist or fast, not $FENCEDLOCK_PROFILE" >&2; exit 1 ;;
esac
# Each start reads all relocations, which then stay in memory. Packed, they take 1 MB less of it. An older C library cannot unpack them.
if [ "$profile" = release ] && [ ${#linker[@]} = 0 ] && printf '%s\n' 'glibc 2.36' "$(getconf GNU_LIBC_VERSION)" | sort --check=quiet --version-sort; then
  RUSTFLAGS+=" -C link-arg=-Wl,-z,pack-relative-relocs"
fi
program=target/image/$target/$directory/fencedlock
[ -e "$program" ] || echo "program: building the static binary for $machine, which takes $duration on two cores" >&2
# A target of its own keeps proc macros dynamic and the other builds' artefacts in place.
cargo "${action[@]}" --locked --profile "$profile" --target "$target" --target-dir target/image "${linker[@]}"
if readelf --program-headers "$program" | grep -q INTERP; then echo "program: $program is not static" >&2; exit 1; fi
echo "$PWD/$program"
