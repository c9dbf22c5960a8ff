#!/usr/bin/env bash
# Runs cargo-semver-checks against each released commit that has an api.json, and fails on any finding that its api-exceptions.txt does not list.
# `make test-api` allows that file only for 76ee653. Needs the git history.
set -euo pipefail
cd "$(dirname "$0")/../.."

version=0.51.0
root=.cache/cargo-semver-checks-$version
if [ ! -x "$root/bin/cargo-semver-checks" ]; then
  echo "semver: building cargo-semver-checks $version, some minutes the first time" >&2
  # Its manifest optimises all dependencies, which takes much longer than the check itself.
  cargo install --quiet --locked --debug --config 'profile.dev.package."*".opt-level=0' --version "$version" --root "$root" cargo-semver-checks
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# To cargo-semver-checks, a hidden item is a removed one. Hidden items must keep compiling, so it checks a copy in which none is hidden.
# `make test-api` compares them with the `hidden` lines of the exceptions.
current=$work/current
mkdir "$current"
git ls-files -z --cached --others --exclude-standard | tar --create --null --files-from - | tar --extract --directory "$current"
find "$current/src" -name '*.rs' -exec sed -i -E 's/#!?\[doc\(hidden\)\]//' {} +
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$PWD/target}

for api in tests/compat/*/api.json; do
  commit=$(basename "${api%/*}") exceptions=${api%/*}/api-exceptions.txt
  # --baseline-rev fails on the symlink cycle that a CLI test needs.
  baseline=$(mktemp -d -p "$work")
  git archive "$commit" -- ':!tests/cli/' | tar --extract --directory "$baseline"
  if report=$("$root/bin/cargo-semver-checks" semver-checks --color never --default-features --release-type minor \
    --manifest-path "$current/Cargo.toml" --baseline-root "$baseline"); then
    continue
  fi
  # A finding is a line such as "field Observed.writers in FILE:LINE" or "variant LimitName:WriterNotSeen in FILE:LINE".
  findings=$(awk '/^--- / { is_list = 0 } is_list && NF; /^Failed in:/ { is_list = 1 }' <<< "$report" |
    sed -E 's/^ *(field|variant) (\w+)[.:]+(\w+) in .*\/src\/api\/.*/added api::\2::\3/')
  if [ -z "$findings" ] || [ ! -e "$exceptions" ] || grep --invert-match --line-regexp --fixed-strings --file "$exceptions" <<< "$findings" >&2; then
    printf '%s\nsemver: the check against %s failed, or has findings that are no listed exceptions\n' "$report" "$commit" >&2
    exit 1
  fi
  echo "semver: all $(wc -l <<< "$findings") findings against $commit are listed in $exceptions"
done
