#!/usr/bin/env bash
# The commands of the suites that start servers or Helm. Run them with make, which first installs the system packages and builds the program.
#
# usage: [TESTS='FILTER…'] hack/test/suite.sh TARGET[.VARIANT]
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

suite=${1:?name a suite}
cargo=${CARGO:-cargo}
mysql_versions=(8.4 9.6)
# Unlike the installed version, it has innodb_snapshot_isolation on by default.
newer_mariadb=11.8
# The cluster's tests wait as much as they compute, so more of them run at once than there are cores.
cluster_threads=${CLUSTER_TEST_THREADS:-6}

read -ra selected <<< "${TESTS:-}"
# The tests in modules named `extended` are no part of `make test`.
main=(--skip extended::)
extended=(extended::)
[ ${#selected[@]} = 0 ] || extended=()

# Runs the selected tests of a Rust test binary, and prints the duration of each. That option is unstable, so the test binary, and not
# the compiler, gets RUSTC_BOOTSTRAP. usage: rust_tests BINARY THREADS [OPTION…]
rust_tests() {
  "$cargo" test --locked --workspace --config "target.'cfg(all())'.runner='env RUSTC_BOOTSTRAP=1'" --test "$1" -- \
    -Zunstable-options --report-time --test-threads="$2" "${selected[@]}" "${@:3}"
}

# Many control planes run at once. With one thread each, they spend less CPU time on waking up.
cluster_tests() { GOMAXPROCS=1 rust_tests cluster "$cluster_threads" "$@"; }

# Two cores need an optimised binary for many locks. It is not the static one, whose clock libfaketime cannot change.
optimised_campaign() {
  "$cargo" build --locked --release
  hack/test/campaign.sh --binary "${CARGO_TARGET_DIR:-target}/release/fencedlock" "$@"
}

build_tools() { hack/setup/build-tools.sh "$@" > /dev/null; }

# Makes later commands start this version of MySQL instead of MariaDB.
use_mysql() {
  MYSQL_SERVER=$(hack/servers/mysql/server.sh "$1")
  export MYSQL_SERVER
}

# Makes later commands start this version of MariaDB and its clients.
use_mariadb() {
  local programs
  programs=$(hack/servers/mysql/mariadb.sh "$1")
  PATH=$programs:$PATH
  unset MYSQL_SERVER
}

case $suite in
  test-postgres)
    hack/setup/build-clients.sh python
    rust_tests postgres 6 "${main[@]}"
    ;;
  test-postgres.extended)
    hack/setup/build-clients.sh python migrations
    hack/servers/postgres/binaries.sh newest > /dev/null
    rust_tests postgres 6 "${extended[@]}"
    ;;
  test-postgres.tools)
    hack/setup/build-clients.sh java-migrations
    rust_tests postgres 2 --ignored tools::
    ;;
  test-postgres.all)
    hack/setup/build-clients.sh python
    "$cargo" test --locked --workspace --test postgres servers:: -- --ignored
    for major in 14 15 16 17 18; do
      POSTGRES_MAJOR=$major "$cargo" test --locked --workspace --test postgres -- shared:: --skip shared::keys:: --skip shared::tables::
    done
    ;;

  test-mysql) rust_tests mysql 4 "${main[@]}" ;;
  test-mysql.extended)
    rust_tests mysql 4 "${extended[@]}"
    rust_tests mysql 2 --ignored --skip mysql_only_
    ;;
  test-mysql.all)
    for version in "${mysql_versions[@]}"; do
      use_mysql "$version"
      dump=$(hack/servers/mysql/server.sh "$version" mysqldump)
      MYSQL_DUMP=$dump rust_tests mysql 4 --include-ignored
    done
    use_mariadb "$newer_mariadb"
    rust_tests mysql 4 --include-ignored --skip mysql_only_
    ;;

  test-redis) rust_tests redis 2 "${main[@]}" ;;
  test-redis.extended)
    hack/setup/build-clients.sh redis
    rust_tests redis 2 "${extended[@]}"
    ;;
  test-redis.all)
    hack/setup/build-clients.sh redis
    valkey=$(hack/servers/redis/valkey.sh)
    REDIS_SERVER=$valkey rust_tests redis 2
    ;;

  test-helm)
    build_tools
    rust_tests helm 2
    ;;

  test-cluster)
    build_tools
    hack/setup/build-clients.sh python python-library
    cluster_tests "${main[@]}"
    ;;
  test-cluster.extended | test-cluster.newest)
    # The extended tests depend on the version of Kubernetes too.
    [ "$suite" = test-cluster.extended ] || { export MIN_KUBERNETES=newest && extended=(); }
    build_tools
    hack/setup/build-clients.sh python python-library go java java-library lock-services drivers
    cluster_tests "${extended[@]}"
    ;;
  test-cluster.controllers)
    build_tools --with-controller-manager
    rust_tests cluster 2 --ignored --skip compat::
    ;;
  test-cluster.oldest) hack/test/oldest.sh ;;

  test-compat)
    build_tools
    older=$(hack/setup/older-release.sh)
    OLDER_RELEASE=$older rust_tests cluster 2 --ignored compat::
    ;;

  test-clients) hack/clients-test.sh ;;
  test-clients.core) hack/clients-test.sh -m core --durations 20 ;;
  test-clients.all) CLIENTS_ALL=1 hack/clients-test.sh ;;
  test-clients.mysql)
    for version in "${mysql_versions[@]}"; do
      use_mysql "$version"
      CLIENTS_ALL=1 hack/clients-test.sh -k 'test_mysql or on_mysql'
    done
    use_mariadb "$newer_mariadb"
    CLIENTS_ALL=1 hack/clients-test.sh -k 'test_mysql or on_mysql'
    ;;
  test-clients.released)
    commit=$(last_release)
    CLIENTS_RELEASE=$commit hack/clients-test.sh
    ;;

  test-drill) hack/test/drill.sh -m 'not slow' ;;
  test-drill.all) hack/test/drill.sh ;;

  test-differential) hack/test/differential.sh --seeds 9-11,27 ;;
  test-differential.all)
    hack/test/differential.sh --seeds 1-48
    use_mysql 8.4
    hack/test/differential.sh --stores mysql --seeds 1-36
    ;;
  test-differential.detection) hack/test/differential-detection.sh ;;

  test-campaign) hack/test/campaign.sh --seed 28 --steps 100 ;;
  test-campaign.all)
    optimised_campaign --all --seed 453 --steps 120
    optimised_campaign --locks j,k --seed 1 --steps 120
    ;;
  test-campaign.upgrade)
    older=$(hack/setup/older-release.sh)
    hack/test/campaign.sh --seed 21 --steps 100 --upgrade-from "$older"
    ;;
  test-campaign.detection) hack/test/campaign-detection.sh ;;
  test-campaign.routine) hack/test/campaign-routine.sh ;;

  campaign) optimised_campaign --all --seed "$SEED" --steps "$STEPS" ;;
  campaign.routine) optimised_campaign --routine --seed "$SEED" --steps "$STEPS" ;;

  *) echo "suite: there is no suite $suite: see make help" >&2 && exit 2 ;;
esac
