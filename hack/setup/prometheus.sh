#!/usr/bin/env bash
# Prints the path of one of Prometheus' programs. It comes from the PATH, or from Debian's package, which is unpacked and not
# installed, because it would start a server.
#
# usage: hack/setup/prometheus.sh prometheus|promtool
set -euo pipefail
cd "$(dirname "$0")/../.."

program=$(type -P "$1") || program=$PWD/.cache/promtool/usr/bin/$1
if [ ! -x "$program" ]; then
  echo "prometheus: fetching $1 from Debian's package prometheus" >&2
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  (cd "$scratch" && chmod 755 . && { apt-get download prometheus || { apt-get update && apt-get download prometheus; }; }) > "$scratch/log" 2>&1 ||
    { cat "$scratch/log" >&2; exit 1; }
  dpkg -x "$scratch"/prometheus_*.deb "$scratch/unpacked"
  mkdir -p .cache && rm -rf .cache/promtool && cp -r "$scratch/unpacked" .cache/promtool
fi
echo "$program"
