#!/usr/bin/env bash
# usage: mariadb.sh VERSION
# Prints a directory for the front of the PATH, with MariaDB's server and clients of that version. They are fetched once.
# They come from the Debian release that has the version, through this machine's Debian mirror, and run with that release's libraries.
# Nothing is installed, and root is not needed.
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../../lib.sh"

version=${1:?version}
case $version in
  11.8) release=trixie ;;
  *) echo "mariadb: no Debian release is known for version $version: add it to ${0#"$repository"/}" >&2 && exit 2 ;;
esac
prefix=$repository/.cache/mariadb-$version
root=$prefix/root

# Replaces a binary by a script that starts it with the unpacked loader and libraries. usage: wrap PATH [LAST_OPTION]
wrap() {
  local loader=("$root"/usr/lib/*-linux-gnu/ld-linux*)
  mv "$root/$1" "$root/$1.real"
  printf '#!/bin/bash\nexec %q --library-path %q %q "$@" %s\n' "${loader[0]}" "${loader[0]%/*}" "$root/$1.real" "${2:+${2@Q}}" > "$root/$1"
  chmod +x "$root/$1"
  ln -s "$root/$1" "$prefix/bin"
}

provide() {
  local program
  unpack_debian "$release" "$root" mariadb-server-core mariadb-client
  mkdir "$prefix/bin"
  wrap usr/sbin/mariadbd "--basedir=$root/usr"
  for program in mariadb mariadb-dump mariadb-binlog my_print_defaults resolveip; do wrap "usr/bin/$program"; done
  printf '#!/bin/bash\nexec %q "$@" --basedir=%q\n' "$root/usr/bin/mariadb-install-db" "$root/usr" > "$prefix/bin/mariadb-install-db"
  chmod +x "$prefix/bin/mariadb-install-db"

  "$prefix/bin/mariadbd" --version | grep -F "Ver $version."
  touch "$prefix/complete"
}

mkdir -p "${prefix%/*}"
exec 8> "$prefix.lock"
flock 8
if [ ! -e "$prefix/complete" ]; then
  has apt-get dpkg || { echo "mariadb: version $version comes from Debian's packages, which needs apt-get and dpkg" >&2 && exit 1; }
  rm -rf "$prefix"
  trap '[ -e "$prefix/complete" ] || echo "mariadb: version $version is not available; see ${prefix#"$repository"/}.log" >&2' EXIT
  (provide) > "$prefix.log" 2>&1 < /dev/null
  echo "mariadb: fetched version $version from Debian $release" >&2
fi
echo "$prefix/bin"
