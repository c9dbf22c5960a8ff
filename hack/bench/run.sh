#!/usr/bin/env bash
# `make bench`: runs the named benchmarks, which benches/README.md describes. `tiny` is `make test-benches`.
#
# usage: [LOCKS=PART] [FLEET='PART…'] hack/bench/run.sh NAME…
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "${1:?name a benchmark}" = tiny ] || export GO_OPTIMISE=1
# These would change the memory and CPU time of the Go peer and the API server. .ci/run sets the first.
unset GOGC GOMEMLIMIT GOMAXPROCS
# shellcheck source=hack/lib.sh
. hack/lib.sh
cargo=${CARGO:-cargo}
read -ra lock_parts <<< "${LOCKS:-}"
read -ra fleet_parts <<< "${FLEET:-}"

build_tools() {
  hack/setup/deps.sh tools
  hack/setup/build-tools.sh > /dev/null
}

build_peer() { quiet_go -C benches/peer build -ldflags '-s -w' -o ../../.cache/bench/peer .; }

# Runs a benchmark with the static binary that `make install` builds. usage: bench NAME [PART…]
bench() {
  local program
  program=$(hack/build/program.sh)
  FENCEDLOCK_BENCH_PROGRAM=$program "$cargo" bench --locked --bench "$1" -- "${@:2}"
}

for name in "$@"; do
  case $name in
    postgres)
      hack/setup/deps.sh bench.postgres test-clients
      build_tools
      bench postgres
      ;;
    mysql)
      hack/setup/deps.sh bench.mysql test-clients
      bench mysql writes holds counts
      server=$(hack/servers/mysql/server.sh 8.4)
      MYSQL_SERVER=$server bench mysql writes takes holds memory
      ;;
    redis | drill)
      hack/setup/deps.sh bench.redis
      bench "$name"
      ;;
    locks)
      build_tools
      build_peer
      bench locks "${lock_parts[@]}"
      ;;
    fleet)
      hack/setup/deps.sh bench.postgres bench.mysql
      build_tools
      bench fleet "${fleet_parts[@]}"
      ;;
    objects)
      build_tools
      bench objects
      ;;
    controllers)
      build_tools
      bench controllers
      bench controllers rbac
      bench controllers workloads
      ;;
    audit)
      hack/setup/deps.sh bench.audit
      bench audit
      ;;
    tiny)
      hack/setup/deps.sh test-benches test-clients
      build_tools
      build_peer
      FENCEDLOCK_BENCH_TINY=1 "$cargo" test --locked --workspace --no-fail-fast --bench '*'
      for part in rbac workloads; do FENCEDLOCK_BENCH_TINY=1 "$cargo" test --locked --workspace --bench controllers -- "$part"; done
      ;;
    *) echo "bench: there is no benchmark $name: see make help" >&2 && exit 2 ;;
  esac
done
