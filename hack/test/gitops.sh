#!/usr/bin/env bash
# Tests the health checks for Argo CD and Flux with the interpreters that those use.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

# Go's test cache does not track files outside the module.
quiet_go -C tests/gitops test -count=1 ./...
