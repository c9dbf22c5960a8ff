#!/usr/bin/env bash
# A PostgreSQL server of one's own, on a free port of 127.0.0.1, for tests and the demo. It ends with our standard input, so nothing is
# left behind however a test ends.
#
# usage: server.sh DIRECTORY [major=NUMBER|newest] [setting=value ...]
# major=16, or POSTGRES_MAJOR=16 in the environment, takes a server of that major version (binaries.sh); without it, the machine's own.
# Prints `ready PORT`, then carries out commands, a line each, and prints `ok` or `failed`:
#   crash   end it as a power failure does, and start it again
#   stop, start
#   reload  read its settings again
#   copy    shut it down, copy its files, and start it again
#   revert  end it, and start it from that copy
#   restore POINT       end it, and replay its log onto that copy up to this restore point; needs wal_keep_size
#   standby DIRECTORY   start a streaming standby of it there; prints `ready PORT`
#   promote             make that standby a primary, after this server was ended for good
#   upgrade MAJOR       upgrade it with pg_upgrade to that later version
# The superuser is postgres with password postgres.
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../../lib.sh"
dir=${1:?directory}; shift
die() { echo "postgres: $*" >&2; exit 1; }

major=${POSTGRES_MAJOR:-} settings=()
for setting in "$@"; do
  case $setting in major=*) major=${setting#*=} ;; *) settings+=(-c "$setting") ;; esac
done
if [ -n "$major" ]; then
  binaries=$("$(dirname "$0")/binaries.sh" "$major")
  bin=$binaries/bin
else
  bin=$(system_postgres) || die "no server is installed: run hack/setup/deps.sh test-postgres"
fi
# A server refuses to run as root.
if [ "$(id -u)" = 0 ]; then as() { runuser --user postgres -- "$@"; }; else as() { "$@"; }; fi

mkdir -p "$dir"
dir=$(realpath "$dir")
rm -rf "$dir"
mkdir -p "$dir"
[ "$(id -u)" != 0 ] || chown postgres "$dir"

start() { # start DATA PORT: waits until it serves
  as "$bin/pg_ctl" --pgdata="$1" --log="$1.log" --timeout=60 --wait --silent \
    --options="-p $2 -c listen_addresses=127.0.0.1 -c unix_socket_directories='' ${settings[*]@Q}" start > /dev/null 2>&1
}
stop() { as "$bin/pg_ctl" --pgdata="$1" --mode="$2" --timeout=60 --silent stop > /dev/null 2>&1; }

data=$dir/data standby='' own=''
# shellcheck disable=SC2329  # called by the trap
finish() {
  local one
  for one in "$data" "$standby"; do [ -z "$one" ] || stop "$one" immediate || true; done
  # Deleting a suite's hundreds of databases takes minutes on some disks. Whoever reads our output must not wait for that.
  exec > /dev/null 2>&1
  rm -rf "$dir"
}
trap finish EXIT
echo postgres > "$dir/password"
[ "$(id -u)" != 0 ] || chown postgres "$dir/password"
initialize() { # initialize [OPTION…]
  as "$bin/initdb" --no-sync --pgdata="$data" --username=postgres --auth=scram-sha-256 --pwfile="$dir/password" --encoding=UTF8 --locale=C.UTF-8 "$@" > "$dir/initdb.log" 2>&1 ||
    die "initdb failed: $(tail -3 "$dir/initdb.log")"
}
initialize
as openssl req -new -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 3650 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout "$data/server.key" -out "$data/server.crt" > /dev/null 2>&1 || true
chmod 600 "$data/server.key" 2> /dev/null || true
if [ -e "$data/server.crt" ]; then
  as sh -c "echo ssl=on >> '$data/postgresql.conf'"
  as cp "$data/server.crt" "$dir/ca.crt"
  chmod 755 "$dir"; chmod 644 "$dir/ca.crt"
fi
for attempt in 1 2 3 4 5; do
  own=$(free_port)
  start "$data" "$own" && break
  [ "$attempt" != 5 ] || die "the server does not start: $(tail -3 "$data.log")"
done
echo "ready $own"

answer() { if "$@"; then echo ok; else echo failed; fi; }
crash() { stop "$data" immediate && start "$data" "$own"; }
cold_copy() { stop "$data" fast && as cp -a "$data" "$data.copy" && start "$data" "$own"; }
revert() { stop "$data" immediate && rm -rf "$data" && as cp -a "$data.copy" "$data" && start "$data" "$own"; }
restore() { # restore POINT: it serves reads before it is promoted
  stop "$data" immediate && mv "$data/pg_wal" "$dir/archive" && rm -rf "$data" && as cp -a "$data.copy" "$data" || return
  printf '%s\n' "restore_command = 'cp $dir/archive/%f %p'" "recovery_target_name = '$1'" "recovery_target_action = promote" >> "$data/postgresql.auto.conf"
  as touch "$data/recovery.signal" && start "$data" "$own"
}
reload() { as "$bin/pg_ctl" --pgdata="$data" --silent reload > /dev/null 2>&1; }
copy() { # copy DIRECTORY: prints the port that it serves on.
  local attempt other begin="pg_backup_start('standby', true)" end='pg_backup_stop()'
  standby=$1
  rm -rf "$standby"
  [ "$(cat "$data/PG_VERSION")" != 14 ] || { begin="pg_start_backup('standby', true, false)"; end='pg_stop_backup(false)'; }
  as env PGPASSWORD=postgres psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 \
    "host=127.0.0.1 port=$own user=postgres dbname=postgres" > /dev/null 2>&1 << SQL || return
select $begin;
\! cp -a '$data' '$standby'
\! cd '$standby' && rm -rf postmaster.* pg_wal/0* pg_replslot/* && touch standby.signal
\o '$standby/backup_label'
select labelfile from $end;
SQL
  echo "primary_conninfo = 'host=127.0.0.1 port=$own user=postgres password=postgres'" | as tee -a "$standby/postgresql.auto.conf" > /dev/null
  for attempt in 1 2 3 4 5; do
    other=$(free_port)
    if start "$standby" "$other"; then echo "ready $other"; return; fi
  done
  return 1
}
promote() { stop "$data" immediate && as "$bin/pg_ctl" --pgdata="$standby" --wait --silent promote > /dev/null 2>&1; }
upgrade() { # upgrade MAJOR
  local old=$bin options=()
  # Both clusters must agree on checksums, which are the default since version 18.
  [ "$1" -lt 18 ] || options=(--no-data-checksums)
  stop "$data" fast && bin=$("$(dirname "$0")/binaries.sh" "$1")/bin && mv "$data" "$data.old" || return
  initialize "${options[@]}"
  (cd "$dir" && as env PGPASSWORD=postgres "$bin/pg_upgrade" --no-sync --link --username=postgres --old-port="$own" --new-port="$own" \
    --old-bindir="$old" --old-datadir="$data.old" --new-datadir="$data" > "$dir/upgrade.log" 2>&1) || { cat "$dir/upgrade.log" >&2 && return 1; }
  rm -rf "$data.old"
  start "$data" "$own"
}
while read -r command argument; do
  case $command in
    crash | reload | promote | revert) answer "$command" ;;
    copy) answer cold_copy ;;
    restore | upgrade) answer "$command" "$argument" ;;
    stop) answer stop "$data" immediate ;;
    start) answer start "$data" "$own" ;;
    standby)
      # Not in a subshell: what ends everything has to know of it.
      copy "$argument" || echo failed
      ;;
    *) echo failed ;;
  esac
done
