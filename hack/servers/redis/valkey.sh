#!/usr/bin/env bash
# Prints the path of a Valkey server, from the PATH or from conda-forge.
set -euo pipefail
directory=$("$(dirname "$0")/../../setup/prebuilt.sh" valkey-server 8.0) || { echo "valkey: install valkey-server or micromamba" >&2; exit 1; }
echo "$directory/valkey-server"
