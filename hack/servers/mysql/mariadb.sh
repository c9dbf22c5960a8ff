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

# Unpacks the packages and all that they depend on. This apt shares no state with the machine's.
unpack() {
  local apt=$prefix/apt mirror package
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] || { echo "apt knows no Debian mirror: run apt-get update" && return 1; }

  mkdir -p "$apt"/{lists,archives}/partial
  touch "$apt/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" > "$apt/sources.list"
  local options=(--yes --quiet -o "Dir::State=$apt" -o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt" -o "Dir::Log=$apt"
    -o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=- -o Acquire::Languages=none -o Debug::NoLocking=true)
  apt-get "${options[@]}" update --error-on=any
  apt-get "${options[@]}" install --download-only --no-install-recommends mariadb-server-core mariadb-client

  for package in "$apt"/archives/*.deb; do dpkg --extract "$package" "$root"; done
  rm -r "$apt"
}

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
  unpack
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
