#!/usr/bin/env bash
# The checks that are not cargo's own: licences and duplicates of crates, spelling, and the other languages. New files are found automatically,
# except for Java, which needs a class path.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

# Lists the source files whose name matches a pattern.
sources() { find . \( -name '.?*' -o -name node_modules -o -path ./target -o -path './tests/cli/*.in' \) -prune -o -type f -name "$1" -printf '%P\n' | sort; }

deny_version=0.20.2
deny=.cache/cargo-deny-$deny_version/bin/cargo-deny
if [ ! -x "$deny" ] && directory=$(hack/setup/prebuilt.sh cargo-deny 0.19); then deny=$directory/cargo-deny; fi
if [ ! -x "$deny" ]; then
  echo "lint: building cargo-deny $deny_version, some minutes the first time" >&2
  # Unoptimised: it is built for longer than it runs.
  cargo install --quiet --locked --debug --version "$deny_version" --root ".cache/cargo-deny-$deny_version" cargo-deny
fi
# Advisories are fetched from outside, so they have a target of their own: make advisories.
if [ "${1:-}" = advisories ]; then exec "$deny" check advisories; fi
"$deny" --log-level error check licenses bans sources

sources '*.sh' | grep --invert-match '^crates/init/src/' | xargs shellcheck .ci/run .github/actions/*/*.sh
# These templates are checked as `fencedlock init` assembles them.
for template in crates/init/src/database*.sh; do
  sed -e '/^@known_password@$/{r crates/init/src/known_password.sh' -e 'd}' "$template" | shellcheck - || { echo "lint: in $template" >&2; exit 1; }
done
actionlint=$(hack/setup/tool.sh actionlint)
"$actionlint" .github/workflows/*.yml
python3 hack/build/chart_readme.py --check
python3 -m unittest discover --quiet --start-directory hack/site
python3 hack/site/links.py

unformatted=$(sources '*.go' | xargs gofmt -l)
[ -z "$unformatted" ] || { echo "lint: gofmt: $unformatted" >&2; exit 1; }
# These share one compiled client-go only while all their versions agree. Each further copy takes minutes.
conflicts=$(awk '/^\t/ { print $1, $2 }' {benches/peer,examples/clients/go,hack/tools}/go.mod | sort -u | cut -d ' ' -f 1 | uniq -d | xargs)
[ -z "$conflicts" ] || { echo "lint: use the same version in all Go modules that import client-go: $conflicts" >&2; exit 1; }
for module in $(sources go.mod | xargs dirname | grep --invert-match --line-regexp clients/go); do
  # A module without sources only pins a version.
  [ -z "$(find "$module" -name '*.go')" ] || quiet_go -C "$module" vet ./...
done
# The library requires the oldest versions that work. So it is checked from the modules that use it, whose versions are compiled already.
quiet_go -C examples/clients/go vet fencedlock.dev/clients/go/lease
mapfile -t packages < <(find clients/go -name lease -prune -o -name '*.go' -printf 'fencedlock.dev/%h\n' | sort -u)
quiet_go -C tests/clients/workers/go vet "${packages[@]}"

hack/setup/build-clients.sh lint
.cache/clients/lint/bin/typos --format brief
python=.cache/clients/lint/bin/python
"$python" -m ruff check --quiet .
mypy() { MYPYPATH=clients/python/src "$python" -m mypy --config-file hack/lint/mypy.ini --cache-dir .cache/mypy "$@"; }
mypy --package fencedlock
for directory in $(sources '*.py' | xargs dirname | sort -u); do
  case $directory in
    clients/python/* | examples/django/* | tests/clients* | tests/drill) ;;
    # The types of model fields need Django's mypy plugin.
    examples/django) mypy --disable-error-code var-annotated "$directory" ;;
    # These import client libraries that have no type annotations.
    examples/* | hack/clients/*) mypy --ignore-missing-imports --allow-untyped-calls --follow-imports silent "$directory"/*.py ;;
    *) mypy "$directory"/*.py ;;
  esac
done
# Its checker has to find what it is there for. That takes no time.
PYTHONPATH=tests "$python" -m unittest --quiet campaign.test_checker 2> /dev/null || { echo "lint: the campaign's checker fails: python -m unittest campaign.test_checker" >&2; exit 1; }

# Maven compiles the Java library with all warnings as errors.
hack/setup/build-clients.sh java-library libraries spring-boot4
classes=$(mktemp --directory)
trap 'rm -r "$classes"' EXIT
java_lint() {
  javac -J-XX:TieredStopAtLevel=1 -Xlint:all,-classfile,-path -Werror -proc:none -d "$classes" \
    -cp ".cache/clients/java-library/*:$1" "${@:2}"
}
java_lint '.cache/clients/spring-boot4/lib/*' tests/clients/workers/java/*.java examples/shedlock/src/main/java/*.java
java_lint '.cache/clients/libraries/lib/*:.cache/clients/java-library/lib/*' examples/clients/java/src/main/java/*.java examples/lock-services/*.java

sources '*.mjs' | xargs .cache/clients/libraries/node_modules/.bin/eslint --config .cache/clients/libraries/eslint.config.mjs --max-warnings 0
# Packing the Node library checks its types.
hack/setup/build-clients.sh node-library
npm --prefix .cache/clients/node-library run --silent lint
sources '*.rb' | xargs rubocop --lint --cache false --format quiet
rubocop --cache false --format quiet clients/ruby tests/clients/workers/ruby
# Debian has no type checker for Ruby, and installs rbs under a name with Ruby's version.
ruby -e 'load Gem.bin_path("rbs", "rbs")' -- -I clients/ruby/sig validate --silent

# What benches/README.md says of the corpus is what its labels say.
benches/audit-corpus.sh | while IFS= read -r line; do
  grep --quiet --line-regexp --fixed-strings "$line" benches/README.md || { echo "lint: benches/README.md lacks this line: $line" >&2; exit 1; }
done
