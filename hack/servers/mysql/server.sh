#!/usr/bin/env bash
# usage: server.sh VERSION [PROGRAM]
# Prints the path of conda-forge's MySQL server of that version, or of a client program such as mysqldump. Each is fetched once.
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../../lib.sh"

program=${2:-mysqld} package=mysql-client
[ "$program" != mysqld ] || package=mysql-server
prefix=$(conda_prefix "$package=${1:?version}") || { echo "mysql: version $1 is not available: install micromamba" >&2; exit 1; }
echo "$prefix/bin/$program"
