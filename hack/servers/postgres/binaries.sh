#!/usr/bin/env bash
# usage: binaries.sh MAJOR|newest
# Prints the prefix of a PostgreSQL server of that major version: an installed Debian package, or else conda-forge's, fetched once.
# Without either, `newest` is the newest installed server.
set -euo pipefail
cd "$(dirname "$0")/../../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

major=${1:?major version}
[ "$major" != newest ] || major=18
if [ -x "/usr/lib/postgresql/$major/bin/initdb" ]; then echo "/usr/lib/postgresql/$major" && exit; fi
# A conda prefix cannot be moved. Under root the server runs as `postgres`, who may be unable to read the checkout.
parent=''
[ "$(id -u)" != 0 ] || { parent=/var/cache/fencedlock && umask 022; }
if conda_prefix "postgresql=$major" "$parent"; then exit; fi

echo "postgres: version $major is not available: install micromamba, or the package postgresql-$major" >&2
[ "$1" = newest ] || exit 1
installed=$(system_postgres)
echo "postgres: using $installed instead" >&2
echo "${installed%/bin}"
