#!/usr/bin/env bash
# Finds all system packages that the given suites need and this machine lacks. As root on Debian it installs them. Otherwise it
# prints one install command and fails.
#
# usage: hack/setup/deps.sh [--list] [TARGET[.VARIANT]…]      default: all suites. --list only prints what is missing
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../lib.sh"

list_only=''
if [ "${1:-}" = --list ]; then list_only=yes && shift; fi
targets=("$@")
cluster='cluster|compat' lint='lint(\.others)?( |$)' release='dist|publish'
clients="redis\.(extended|all)|cluster\.(extended|newest)|clients|$lint"

is_root() { [ "$(id -u)" = 0 ]; }
has_postgres() { system_postgres && has psql pgbench; }
postgres_major() { "$(system_postgres)/postgres" --version | grep -Eo '[0-9]+' | head -n 1; }
has_repack() { has pg_repack && [ -e "$("$(system_postgres)/pg_config" --sharedir)/extension/pg_repack.control" ]; }
has_pgbouncer() { has pgbouncer || [ -x /usr/sbin/pgbouncer ]; }
# Debian's package would start a server, so prometheus.sh only unpacks it.
has_promtool() { has promtool || has apt-get dpkg; }
has_go() { has go && go -C "$repository/hack/tools" list -m; }
has_python() { python3 -c 'import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 15))'; }
# usage: has_version MINIMUM COMMAND…: whether the first version that the command prints is at least the minimum.
has_version() {
  local found
  found=$("${@:2}" 2>&1 | grep -Eo '[0-9]+(\.[0-9]+)*' | sed -n 1p) && has "$2" && sort --version-sort --check=quiet <<< "$1"$'\n'"$found"
}

# Prints NAME if one of the targets matches PATTERN and the check fails. usage: require NAME PATTERN CHECK…
require() {
  if [ ${#targets[@]} = 0 ] || grep -Eq "$2" <<< "${targets[*]}"; then "${@:3}" > /dev/null 2>&1 || echo "$1"; fi
}

missing_packages() {
  local postgres="demo|postgres|$cluster|campaign|clients|differential|drill|benches" node='e2e|pods|dist'
  local mariadb="mysql|$cluster|clients|differential|drill|campaign\.(all|detection)|benches" gem
  require build-essential . has cc
  require util-linux "$postgres|$node|mysql|redis|helm|static" has setpriv flock
  require procps "$node|test-(demo|postgres|redis|$cluster|benches)" has pgrep kill
  require openssl "$postgres|$node|mysql|redis" has openssl
  require postgresql "$postgres|e2e|pods" has_postgres
  if has_postgres > /dev/null 2>&1; then require "postgresql-$(postgres_major)-repack" 'postgres\.tools' has_repack; fi
  require pgbouncer 'test-postgres|clients' has_pgbouncer
  require redis-server "demo|redis|$cluster|campaign|clients|drill|benches" has redis-server redis-cli
  require mariadb-server-core "$mariadb" has mariadb-install-db
  require mariadb-client-core "$mariadb" has mariadb
  require mariadb-client 'test-mysql|routine' has mariadb-dump
  require percona-toolkit 'test-mysql\.(extended|all)' has pt-online-schema-change
  # pip compiles mysqlclient with these.
  require libmariadb-dev "clients|$lint" has mariadb_config
  require pkgconf "clients|$lint" has pkg-config
  # It compiles the oldest supported psycopg2 with this.
  require libpq-dev 'clients\.(all|mysql)' test -e /usr/include/postgresql/libpq-fe.h
  require ruby-activerecord 'clients|test-publish' ruby -e 'require "active_record"'
  require ruby-pg clients ruby -e 'require "pg"'
  for gem in railties mysql2 sqlite3 redis parallel; do require "ruby-$gem" clients ruby -e "gem '$gem'"; done
  require rubocop "$lint" has rubocop
  require chromium 'cluster\.(extended|newest)' has "${CHROMIUM:-chromium}"
  require chromium-driver 'cluster\.(extended|newest)' has "${CHROMEDRIVER:-chromedriver}"
  require curl 'test-(demo|drill|publish)' has curl
  require jq "$release" has jq
  require ruby "$release" has gem
  require git "$release|upgrade|detection|clients|$cluster|install" has git
  require patch "$cluster" has patch
  require shellcheck "$lint" has shellcheck
  require prometheus 'alerts|routine' has_promtool
  require patroni routine has patroni
  require python3-etcd routine /usr/bin/python3 -c 'import etcd'
  require libfaketime campaign compgen -G '/usr/lib/*/faketime/libfaketime.so.1'
  require ripgrep 'bench\.audit|benches' has rg
  require iproute2 static has ip ss
  # Only root can create the network namespaces that need these.
  if is_root; then
    require nftables campaign has nft
    require iproute2 "campaign|$node" has ip
  fi
}

# Debian's versions of these are too old.
missing_toolchains() {
  require Rust . has cargo
  require Go "(^| )tools|$lint|campaign|differential|e2e|dist|publish|test-(redis\.|clients|helm|gitops|$cluster|pods|benches)" has_go
  require Python "$clients|$release|test-postgres|$cluster|campaign|differential|drill|site|static" has_python
  require Java "$clients|$release|postgres\.tools" has_version 25 javac --version
  require Maven "$clients|$release|postgres\.tools" has_version 3.10 mvn --batch-mode --version
  require Node.js "$clients|$release|site" has_version 26 node --version
}

install() {
  local log
  # RUNLEVEL=1 keeps the packages from starting their servers.
  local command=(env RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get install --yes --quiet --no-install-recommends "$@")
  echo "deps: installing $*" >&2
  log=$({ "${command[@]}" || { apt-get update && "${command[@]}"; }; } 2>&1 < /dev/null) || tail -n 20 <<< "$log" >&2
}

if [ -n "$list_only" ]; then
  { missing_toolchains && missing_packages; } | xargs
  exit
fi

read -ra packages <<< "$(missing_packages | xargs)"
# Only an installed PostgreSQL server shows which package has its extension, so that can take a second round.
tried=''
while [ ${#packages[@]} != 0 ] && [[ " $tried " != *" ${packages[0]} "* ]] && is_root && has apt-get; do
  install "${packages[@]}"
  tried+=" ${packages[*]}"
  read -ra packages <<< "$(missing_packages | xargs)"
done
if [ ${#packages[@]} != 0 ]; then
  printf 'deps: system packages are missing. Install them, or their equivalents on your distribution:\n\n  %s\n\n' \
    "sudo apt-get install --no-install-recommends ${packages[*]}" >&2
fi
toolchains=$(missing_toolchains)
[[ $toolchains != *Rust* ]] || echo "deps: Rust is missing. Install it with rustup." >&2
for required in 'Go 1.27' 'Python 3.15' 'Java 25' 'Maven 3.10' 'Node.js 26'; do
  [[ $toolchains != *"${required% *}"* ]] || echo "deps: ${required% *} is missing or too old. Install $required or later." >&2
done
[ ${#packages[@]} = 0 ] && [ -z "$toolchains" ]
