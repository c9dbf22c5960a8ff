#!/usr/bin/env bash
# Builds the operator's container image without Docker: the static program FROM scratch, as an OCI image layout in a tar file that
# `docker load`, `podman load`, `skopeo` and `ctr images import` read. The same sources give the same bytes.
#
# usage: hack/build/image.sh [OUT.tar] [NAME:TAG] [amd64|arm64]
#        default: target/image/fencedlock.tar localhost/fencedlock:<version>, for this machine
# FENCEDLOCK_PROGRAM names a static binary to pack instead of building one. HOMEPAGE is the address of the source repository, for a label.
set -euo pipefail
cd "$(dirname "$0")/../.."

tools=$(hack/setup/build-tools.sh --only=ociimage) && eval "$tools"
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
out=${1:-target/image/fencedlock.tar}
name=${2:-localhost/fencedlock:$version}
architecture=${3:-$(go env GOHOSTARCH)}

program=${FENCEDLOCK_PROGRAM:-$(hack/build/program.sh "$architecture")}
labels=org.opencontainers.image.title=fencedlock,org.opencontainers.image.version=$version,org.opencontainers.image.licenses=Apache-2.0
labels+=${HOMEPAGE:+,org.opencontainers.image.source=$HOMEPAGE}
mkdir -p "$(dirname "$out")"
# hack/Containerfile finds the binary of `make image` here, whatever its architecture and profile.
[ $# != 0 ] || cp "$program" target/image/fencedlock
"$FENCEDLOCK_TOOLS/ociimage" --name "$name" --architecture "$architecture" --entrypoint /fencedlock --out "$out" --labels "$labels" "fencedlock=$program"
