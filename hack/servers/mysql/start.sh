#!/usr/bin/env bash
# Becomes a private MariaDB server on 127.0.0.1, or the MySQL server that MYSQL_SERVER names. The user root has no password.
# DIRECTORY gets the files `data`, `socket`, `pid` and `log.err`. Existing data is kept, so a second start is a restart.
#
# usage: start.sh DIRECTORY PORT [SERVER_OPTION…]
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../../lib.sh"
dir=${1:?directory} port=${2:?port}
mkdir -p "$dir"
exec >> "$dir/log.err" 2>&1

# Small files, because each server gets a copy of them.
options=(--no-defaults --loose-innodb-log-file-size=8M --loose-innodb-redo-log-capacity=8M --innodb-buffer-pool-size=32M --innodb-use-native-aio=0)
# The server runs as root only on request.
[ "$(id -u)" != 0 ] || options+=(--user=root)
if [ -n "${MYSQL_SERVER:-}" ]; then
  server=$MYSQL_SERVER flavor=--mysqlx=0
  initialise=("$server" "${options[@]}" --initialize-insecure)
else
  # Debian installs it outside an ordinary user's PATH.
  server=$(PATH=$PATH:/usr/sbin type -P mariadbd) || { echo "mariadbd is not installed: run make deps" && exit 1; }
  flavor=--skip-name-resolve
  initialise=(mariadb-install-db "${options[@]}" --auth-root-authentication-method=normal --skip-test-db)
fi

# Prints an initialised data directory. It is made once for each version, because that is slow.
empty_data() (
  read -r _ _ version _ < <("$server" --version)
  data=$repository/.cache/mysql-data/$version
  mkdir -p "${data%/*}" && exec 8> "$data.lock" && flock 8 || exit
  if [ ! -d "$data" ]; then
    rm -rf "$data.new"
    "${initialise[@]}" --datadir="$data.new" >&2 || exit
    # Each copy then gets a `server_uuid` of its own.
    rm -f "$data.new/auto.cnf"
    mv "$data.new" "$data"
  fi
  echo "$data"
)

if [ ! -d "$dir/data" ]; then
  empty=$(empty_data)
  cp -a "$empty" "$dir/data"
fi
exec "$server" "${options[@]}" "$flavor" --datadir="$dir/data" --socket="$dir/socket" --log-error="$dir/log.err" --pid-file="$dir/pid" \
  --tmpdir="$dir" --bind-address=127.0.0.1 --port="$port" --server-id="$port" "${@:3}"
