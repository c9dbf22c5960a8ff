#!/usr/bin/env bash
# Prints a folder with what users had when the stored formats became a promise (commit 3840fec): the files of older-release.sh, and `image.tar`, the
# operator's image localhost/fencedlock:format-1.
set -euo pipefail
cd "$(dirname "$0")/../.."

out=$(hack/setup/older-release.sh 3840fec)
if [ ! -e "$out/image.tar" ]; then
  tools=$(hack/setup/build-tools.sh --only=ociimage) && eval "$tools"
  "$FENCEDLOCK_TOOLS/ociimage" --name localhost/fencedlock:format-1 --entrypoint /fencedlock --out "$out/image.tar" "fencedlock=$out/fencedlock" > /dev/null
fi
echo "$out"
