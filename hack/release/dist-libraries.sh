#!/usr/bin/env bash
# Builds the packages of the worker libraries into a directory. Go has none: its module is the folder clients/go.
#
# usage: [HOMEPAGE=…] SOURCE_DATE_EPOCH=SECONDS hack/release/dist-libraries.sh DIRECTORY
set -euo pipefail
out=$(realpath "${1:?usage: hack/release/dist-libraries.sh DIRECTORY}")
cd "$(dirname "$0")/../.."
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh

# A copy without ignored files, so that no earlier build gets into a package.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
git ls-files -z --cached --others --exclude-standard clients | tar --create --null --files-from - --mode=a+rX,u+w,go-w | tar --extract --directory "$work"
cd "$work/clients"
# A package does not contain the files of the repository that its README links to.
[ -z "$HOMEPAGE" ] || sed -i "s|](\.\./\.\./|]($HOMEPAGE/blob/v$version/|g" ./*/README.md

pack_python() {
  python3 -m venv "$work/venv"
  "$work/venv/bin/python" -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$out" ./python
}

pack_java() {
  local project=java jar
  # The project that builds the library together with its Spring Boot starter.
  [ ! -e pom.xml ] || project=.
  mvn --quiet --batch-mode --file "$project/pom.xml" -Dmaven.test.skip "-Dproject.build.outputTimestamp=$SOURCE_DATE_EPOCH" package
  for jar in */target/fencedlock*-"$version".jar; do
    cp "$jar" "$out"
    cp "${jar%%/*}/pom.xml" "$out/$(basename "$jar" .jar).pom"
  done
}

pack_node() {
  (cd node && npm ci --ignore-scripts --loglevel=error --no-audit --no-fund && npm pack --loglevel=error)
  # npm's name for it is also the chart's.
  cp "node/fencedlock-$version.tgz" "$out/fencedlock-$version-node.tgz"
}

pack_ruby() { (cd ruby && gem build --silent fencedlock.gemspec --output "$out/fencedlock-$version.gem"); }

for library in */; do
  case ${library%/} in python | java | node | ruby) "pack_${library%/}" >&2 ;; esac
done
