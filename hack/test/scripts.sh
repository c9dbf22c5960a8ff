#!/usr/bin/env bash
# Tests the set-up scripts in a copy of hack/, on a PATH where installers and compilers are stand-ins. Nothing is downloaded or installed.
# shellcheck disable=SC2016 # the stand-ins expand their own variables
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
newest=$(pinned_kubernetes)
passed=0

# usage: stand_in PATH SCRIPT
stand_in() { mkdir -p "${1%/*}" && printf '#!/bin/sh\n%s\n' "$2" > "$1" && chmod +x "$1"; }

# Enters a new checkout on a machine that has only basic commands and Rust, as a user other than root.
new_machine() {
  cd "$(mktemp -d -p "$work")"
  cp -r "$repository"/{hack,charts} .
  stand_in bin/id 'echo 1000'
  stand_in bin/cargo true
  stand_in bin/cc true
  type -P bash basename cat chmod cp dirname env find flock grep ln make mkdir mktemp mv realpath rm sed sha256sum sort tail timeout \
    touch tr uname xargs echo awk cut git nice tee | xargs ln -s -t bin
}

# usage: control_plane DIRECTORY KUBERNETES_VERSION ORIGIN
control_plane() {
  stand_in "$1/kube-apiserver" "echo Kubernetes v$2.0 from $3"
  stand_in "$1/kubectl" "echo Client Version: v$2.0 from $3"
  stand_in "$1/etcd" "echo etcd Version: 3.6.0 from $3"
}

# Runs a shell command, and matches its output as one line. usage: check DESCRIPTION EXIT_STATUS PATTERN COMMAND
check() {
  local output status=0
  output=$(env --ignore-environment PATH="$PWD/bin" bash -c "$4" 2>&1) || status=$?
  if [[ $status != "$2" || ! ${output//$'\n'/ } =~ $3 ]]; then
    printf 'test-scripts: %s: expected status %s and /%s/, got status %s and:\n%s\n' "$1" "$2" "$3" "$status" "$output" >&2
    exit 1
  fi
  passed=$((passed + 1))
}

hosted_groups=$(sed -nE 's/^ +(group: \[(.*)\]|- run: \.ci\/run ([a-z]+))$/\2\3/p' .github/workflows/{ci,nightly}.yml | tr -d , | xargs -n 1 | sort)
[ "$hosted_groups" = "$(sed -n 's/^TEST_GROUPS := //p' Makefile | xargs -n 1 | sort)" ] ||
  { echo "test-scripts: each of the Makefile's TEST_GROUPS needs one job in ci.yml or nightly.yml" >&2 && exit 1; }
main_suites=$(make --dry-run --no-print-directory test | cut -d ' ' -f 2- | tr +, ' ')

variants=$(awk '/^VARIANTS_(test-|e2e|lint)/ { for (i = 3; i <= NF; i++) print substr($1, 10) "." $i }' Makefile | sort)
[ "$variants" = "$(make --dry-run --no-print-directory test-all | cut -d ' ' -f 2- | grep -Eo '[a-z0-9-]+\.[a-z]+' | sort)" ] ||
  { echo "test-scripts: each variant of a suite needs to be in one of the Makefile's groups" >&2 && exit 1; }

# Two releases with one version cannot be told apart, neither by Helm nor by a node's image cache.
python3 hack/release/version.py check "$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)"
python=$(python3 -c 'import sys; print(sys.executable)')
new_machine
git init --quiet
mkdir -p tests/compat/0000000
echo 0000000 > tests/compat/releases.txt
echo 'app.kubernetes.io/version: "1.2.3"' > tests/compat/0000000/chart.yaml
check "the version of a recorded release is refused" 1 'release 0000000 has 1.2.3 already' "$python hack/release/version.py check 1.2.3"
check "another version passes" 0 '^$' "$python hack/release/version.py check 1.2.4"

new_machine
stand_in bin/apt-get 'echo "$*" >> apt.log; cp bin/cc bin/redis-server; cp bin/cc bin/redis-cli; cp bin/cc bin/setpriv; cp bin/cc bin/openssl'
check "the fast tests need only Rust" 0 '^$' 'hack/setup/deps.sh test-fast'
check "make test needs every store" 0 'redis-server .*mariadb' "hack/setup/deps.sh --list $main_suites"
check "but no Java, Node, Ruby or browser" 1 '^$' "hack/setup/deps.sh --list $main_suites | grep -E 'Java|Maven|Node|ruby|rubocop|chromium'"
check "a user gets one command" 1 'sudo apt-get install [-a-z0-9 ]*redis-server [-a-z0-9 ]*chromium .*Go is missing' hack/setup/deps.sh
stand_in bin/node 'echo v24.11.0'
check "an older runtime is named" 1 'Install Node.js 26 or later' 'hack/setup/deps.sh site'
stand_in bin/node 'echo v26.0.1'
check "the required one is not" 1 '^$' 'hack/setup/deps.sh --list site | grep Node'
check "nothing is installed without root" 1 '^$' 'test -e apt.log'
stand_in bin/id 'echo 0'
check "root installs everything at once" 0 'install --yes [-a-z ]* util-linux openssl redis-server$' 'hack/setup/deps.sh bench.redis && cat apt.log'
check "an ineffective installation fails" 1 'missing.*shellcheck' 'hack/setup/deps.sh lint.others'

new_machine
cp "$repository/Makefile" .
check "an unknown variant is refused, with the valid ones" 2 'no variant "nope". Its variants: extended tools all' 'make test-postgres VARIANT=nope'
check "so are two variants" 2 'no variant "tools all"' 'make test-postgres VARIANT="tools all"'
check "so is a variant of a target that has none" 2 'Its variants: none' 'make test VARIANT=all'
check "the environment selects no variant" 0 'suite.sh test-redis$' 'VARIANT=all make --dry-run test-redis'
check "an unknown suite fails" 2 'no suite test-redis.nope' 'hack/test/suite.sh test-redis.nope'

new_machine
printf 'good: ; @:\nbad: ; @exit 1\n' > Makefile
check "a failure does not stop later suites" 1 'bad +FAILED .*good +passed .*1 passed, 1 failed' 'hack/test/run-suites.sh bad good'
check "a suite that cannot run is listed" 0 'lint.others +COULD NOT RUN +missing: Go .*shellcheck' 'hack/test/run-suites.sh good lint.others'
check "CI must have every program" 1 'a missing program is a failure' 'CI=1 hack/test/run-suites.sh good lint.others'
check "but not a node" 0 'test-pods +COULD NOT RUN +this machine cannot run a real node: it needs root' 'CI=1 hack/test/run-suites.sh test-pods'
check "a failure without a test shows its log" 1 'bad failed: the end of its log.*rerun: make bad' 'hack/test/run-suites.sh bad'
printf 'varied: ; @test "$(VARIANT)" = good\n' >> Makefile
check "each variant is a suite of its own" 1 'rerun: make varied VARIANT=bad .*varied.good +passed .*varied.bad +FAILED' \
  'hack/test/run-suites.sh varied.good varied.bad'
ln -s "$python" bin/python3
check "a measured suite keeps its result" 1 'bad +FAILED .*good +passed .*CPU: 0 min' 'hack/test/run-suites.sh bad good'
check "the CPU time includes an orphan's" 0 '^[1-9]$' \
  "python3 hack/test/supervise.py seconds bash -c '( (ulimit -t 1; while :; do :; done) & ) | cat' && cat seconds"
printf 'hangs: ; @tail -f Makefile\nleaks: ; @tail -f Makefile &\n' >> Makefile
check "a suite that hangs fails, and shows where" 1 'tail -f Makefile .*printed nothing for 3 s.*hangs +FAILED .*leaks +FAILED' \
  'SILENCE_SECONDS=3 hack/test/run-suites.sh hangs+leaks'
# Each end of a pipe waits for the other.
mkfifo pipe
printf 'writer: ; @timeout 60 tee pipe < Makefile\nreader: ; @timeout 60 cat pipe\n' >> Makefile
check "lanes run side by side, and each suite counts" 1 'writer +passed .*bad +FAILED .*reader +passed .*2 passed, 1 failed' \
  'hack/test/run-suites.sh writer+bad,reader'

cat > rust.log << 'LOG'
failures:

---- guard::refuses stdout ----
left: 1
   1: core::panicking::panic_fmt
             at library/core/src/panicking.rs:80:14
   2: redis::guard::refuses
             at guard.rs:7:5
   3: tokio::runtime::runtime::Runtime::block_on

failures:
    guard::refuses
error: test failed, to rerun pass `-p fencedlock-redis --test redis`
LOG
cat > pytest.log << 'LOG'
======= FAILURES =======
___ test_take[go] ___
E assert 1 == 2
======= short test summary info =======
FAILED tests/clients/test_keys.py::test_take[go]
LOG
printf 'rust pytest: ; @cat $@.log; exit 1\n' >> Makefile
check "a failed test is repeated with its command" 1 \
  'rust failed: guard::refuses left: 1 +2: redis::guard::refuses +at guard.rs:7:5 +rerun: cargo test --workspace --test redis -- --include-ignored --exact guard::refuses .*SUITE' \
  'hack/test/run-suites.sh rust'
check "so is one of pytest" 1 "pytest failed: test_take.go. E assert 1 == 2 +rerun: hack/clients-test.sh -k 'test_take.go.' .*SUITE" \
  'hack/test/run-suites.sh pytest'

new_machine
type -P tar | xargs ln -s -t bin
mkdir -p tests/compat
git init --quiet
git add charts
git -c user.name=test -c user.email=test@example.com commit --quiet --message release
git rev-parse --short=7 HEAD > tests/compat/releases.txt
echo changed > charts/fencedlock/Chart.yaml
check "a released chart comes from Git" 0 'name: fencedlock' 'cat "$(hack/setup/released-files.sh)/chart/Chart.yaml"'
check "a missing release names the remedy" 1 'release 0000000 .*git fetch --unshallow' 'hack/setup/released-files.sh 0000000'

print_versions='&& eval "$settings" && for binary in "$FENCEDLOCK_TOOLS"/*; do "$binary"; done'
demo="settings=\$(hack/setup/build-tools.sh --for-demo) $print_versions"
tests="settings=\$(hack/setup/build-tools.sh --only=kube-apiserver) $print_versions"

new_machine
control_plane bin 1.29 path
check "an unsupported version is not used" 1 'needs Go 1.27' "$demo"
control_plane bin 1.33 path
check "the tests need a later version than the demo" 1 'needs Go 1.27' "$tests"
control_plane bin 1.34 path
check "the demo uses the PATH, without Go" 0 '(from path.*){3}' "$demo"
check "the tests fall back to an older version, without a second search" 0 '^build-tools: ready .*from path$' "$tests"
check "test-cluster.newest needs the newest version" 1 'needs Go 1.27' "export MIN_KUBERNETES=newest; $tests"
check "MIN_KUBERNETES allows an older one" 0 'from path' "export MIN_KUBERNETES=1.34; $tests"
check "PREBUILT disables a source" 1 'needs Go 1.27' "export PREBUILT=conda; $demo"
control_plane assets 1.31 assets
check "KUBEBUILDER_ASSETS comes first" 0 '(from assets.*){3}' "export KUBEBUILDER_ASSETS=assets; $demo"
control_plane .cache/tools/bin 1.34 path
check "the checks that need a later version are named" 0 'v1.34.*fencedlock-carry.*make test-cluster VARIANT=newest' '. hack/lib.sh; report_older_kubernetes'
control_plane .cache/tools/bin "$newest" path
check "the newest version leaves none out" 0 '^$' '. hack/lib.sh; report_older_kubernetes'

new_machine
control_plane package/bin 1.34 conda
control_plane archive "$newest" envtest
stand_in bin/micromamba 'while [ "$1" != --prefix ]; do shift; done; cp -r package "$2"'
stand_in bin/setup-envtest 'realpath archive'
check "conda-forge comes before setup-envtest" 0 '(from conda.*){3}' "$demo"
check "MIN_KUBERNETES starts no search for a later version" 0 'from conda' "export MIN_KUBERNETES=1.34; $tests"
check "setup-envtest has what conda-forge lacks" 0 'from envtest' "$tests"
rm bin/setup-envtest
check "its download is reused" 0 '(from envtest.*){3}' "$demo"

new_machine
control_plane compiled "$newest" go
stand_in bin/micromamba 'exit 1'
stand_in bin/setup-envtest 'exit 1'
stand_in bin/go 'echo "go: downloading a module" >&2
case $1 in
  env) echo go1.27.0 ;;
  build) while [ "$1" != -o ]; do shift; done; cp "../../../compiled/${2##*/}" "$2" ;;
esac'
check "failed downloads fall back to Go" 0 '(from go.*){3}' "exec 2> log; $demo"
check "the fallback is quiet" 1 '^0$' 'grep -c "go: downloading" log'
check "a compiler error is shown" 1 'cp: .*building helm.* failed' 'hack/setup/build-tools.sh --only=helm'

echo "test-scripts: $passed passed, 0 failed"
