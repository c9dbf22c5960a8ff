#!/usr/bin/env bash
# Prints the path of a program that the linters or a release need: a prebuilt one (prebuilt.sh), or else a build of its Go module.
#
# usage: hack/setup/tool.sh actionlint|crane|cosign|docker-registry
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

name=${1:-}
case $name in
  actionlint) minimum=1.7 package=github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 ;;
  crane) minimum=0.20 package=github.com/google/go-containerregistry/cmd/crane@v0.21.6 ;;
  cosign) minimum=3.0 package=github.com/sigstore/cosign/v3/cmd/cosign@v3.0.4 ;;
  docker-registry)
    # Debian's package would start a server, so it is only unpacked.
    directory=$PWD/.cache/docker-registry
    if [ ! -x "$directory/usr/bin/$name" ]; then
      type -P "$name" && exit
      mkdir -p "$directory"
      (cd "$directory" && { apt-get download "$name" || { apt-get update && apt-get download "$name"; }; } && dpkg -x ./*.deb . && rm ./*.deb) \
        > "$directory.log" 2>&1 || { echo "tool: Debian's package $name could not be fetched; see $directory.log" >&2; exit 1; }
    fi
    echo "$directory/usr/bin/$name"
    exit
    ;;
  *) echo "usage: hack/setup/tool.sh actionlint|crane|cosign|docker-registry" >&2; exit 2 ;;
esac

built=$PWD/.cache/$name-${package##*@}
if [ -x "$built/$name" ] || ! directory=$(hack/setup/prebuilt.sh "$name" "$minimum"); then directory=$built; fi
if [ ! -x "$directory/$name" ]; then
  echo "tool: building $package" >&2
  GOBIN=$built quiet_go install "$package"
fi
echo "$directory/$name"
