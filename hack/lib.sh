# shellcheck shell=bash
# Functions that several scripts share.

repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Succeeds if every named command is on the PATH.
has() {
  local name
  for name in "$@"; do type -P "$name" > /dev/null || return; done
}

# Prints the commit of the last release.
last_release() { tail -n 1 "$repository/tests/compat/releases.txt"; }

# Ends the script unless this clone has a release's commit.
require_commit() {
  git cat-file -e "$1^{commit}" 2> /dev/null && return
  echo "$(basename "$0" .sh): release $1 is not in this checkout's Git history. In a shallow clone, run: git fetch --unshallow" >&2
  exit 1
}

# Makes a new Git repository with what this checkout has now, in the time of its last commit. usage: commit_checkout DIRECTORY
commit_checkout() (
  cd "$repository" || exit
  mkdir "$1"
  git ls-files -z --cached --others --exclude-standard | tar --create --null --files-from - | tar --extract --directory "$1"
  git -C "$1" init --quiet
  git -C "$1" add --all
  GIT_COMMITTER_DATE=$(git log -1 --format=%cI) git -C "$1" -c user.name=test -c user.email=test@localhost commit --quiet --message copy
)

# Runs cargo with no caches but those in DIRECTORY. usage: fresh_cargo DIRECTORY ARGUMENT…
fresh_cargo() {
  mkdir -p "$1"
  # The user's configuration may name a mirror of the registry.
  find "${CARGO_HOME:-$HOME/.cargo}" -maxdepth 1 -name 'config*' -exec cp {} "$1" \;
  CARGO_HOME=$1 CARGO_TARGET_DIR=$1/target cargo "${@:2}"
}

# Makes later release builds optimise the program as a whole. A release is compiled once for all its users. Much of the operator's memory is
# pages of its binary, and this saves a sixth of them. The compiler's flags also replace what Cargo.toml sets for single packages.
optimise_whole_program() {
  export CARGO_PROFILE_RELEASE_OPT_LEVEL=3 CARGO_PROFILE_RELEASE_LTO=fat
  export RUSTFLAGS="$RUSTFLAGS -C opt-level=3 -C strip=debuginfo"
}

# Succeeds if PREBUILT allows this source of binaries: path, conda or envtest.
prebuilt_allows() { [[ ,${PREBUILT-path,conda,envtest}, == *,$1,* ]]; }

# Installs a conda-forge package, once, and prints its prefix. Fails if micromamba or the package is unavailable.
# usage: conda_prefix SPEC [PARENT_DIRECTORY]
conda_prefix() (
  prebuilt_allows conda || exit
  prefix=${2:-$repository/.cache/conda}/${1//[^a-z0-9.]/-}
  if [ ! -e "$prefix/complete" ]; then
    has micromamba && mkdir -p "${prefix%/*}" && exec 8> "$prefix.lock" && flock 8 || exit
  fi
  # Another process may have installed it while this one waited for the lock.
  if [ ! -e "$prefix/complete" ]; then
    rm -rf "$prefix"
    if ! timeout --foreground --kill-after=10 600 micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$1" < /dev/null > "$prefix.log" 2>&1; then
      echo "conda-forge: $1 is not available; see ${prefix#"$repository"/}.log" >&2
      exit 1
    fi
    echo "conda-forge: installed $1" >&2
    touch "$prefix/complete"
  fi
  echo "$prefix"
)

# Unpacks packages of a Debian release, and all that they depend on, through this machine's mirror. This apt shares no state with the machine's.
# usage: unpack_debian RELEASE DIRECTORY PACKAGE…
unpack_debian() {
  local apt=$2.apt mirror package
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] || { echo "apt knows no Debian mirror: run apt-get update" && return 1; }

  mkdir -p "$apt"/{lists,archives}/partial
  touch "$apt/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" > "$apt/sources.list"
  local options=(--yes --quiet -o "Dir::State=$apt" -o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt" -o "Dir::Log=$apt"
    -o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=- -o Acquire::Languages=none -o Debug::NoLocking=true)
  apt-get "${options[@]}" update --error-on=any
  apt-get "${options[@]}" install --download-only --no-install-recommends "${@:3}"

  for package in "$apt"/archives/*.deb; do dpkg --extract "$package" "$2"; done
  rm -r "$apt"
}

# Runs go without its download messages, and with the same settings everywhere, so that all builds share compiled packages.
# Without inlining and debug information, Go compiles in two thirds of the time. The benchmarks set GO_OPTIMISE instead.
# tests/clients/languages/go.py has the same settings.
go_flags='-buildvcs=false -trimpath'
[ -n "${GO_OPTIMISE:-}" ] || go_flags+=" '-gcflags=all=-l -dwarf=false'"
go_settings=(CGO_ENABLED=0 GOWORK=off "GOFLAGS=$go_flags")
hide_go_downloads() { sed '/^go: downloading /d' >&2; }
quiet_go() { { env "${go_settings[@]}" go "$@" 2>&1 >&7 | hide_go_downloads; } 7>&1; }

# Prints a port that nothing listens on. It is below the ephemeral range, so no outgoing connection can take it.
free_port() {
  local port
  while port=$((12000 + RANDOM % 20000)); (exec 3<> "/dev/tcp/127.0.0.1/$port") 2> /dev/null; do :; done
  echo "$port"
}

# Prints the binary directory of the newest PostgreSQL server that is installed on this machine.
system_postgres() {
  local initdb
  for initdb in "$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1)" "$(pg_config --bindir 2> /dev/null)/initdb"; do
    if [ -x "$initdb" ]; then echo "${initdb%/*}" && return; fi
  done
  return 1
}

# Prints the newest supported Kubernetes version, such as 1.37.
pinned_kubernetes() { sed -nE 's/^\tk8s\.io\/kubernetes v(1\.[0-9]+)\..*/\1/p' "$repository/hack/pins/controlplane/go.mod"; }

# Prints the oldest supported Kubernetes version.
oldest_kubernetes() { sed -nE 's/^kubeVersion: ">=([0-9]+\.[0-9]+).*/\1/p' "$repository/charts/fencedlock/Chart.yaml"; }

# Says which checks test-cluster has left out, if build-tools.sh chose a Kubernetes that is too old for them.
report_older_kubernetes() {
  local server_version
  [ -z "${MIN_KUBERNETES:-}" ] && server_version=$("$repository/.cache/tools/bin/kube-apiserver" --version 2> /dev/null) || return 0
  if [[ $server_version =~ v1\.([0-9]+) ]] && ((BASH_REMATCH[1] < 36)); then
    printf '\ntest-cluster ran on %s, without the checks of the policy fencedlock-carry, which needs 1.36.\n' "$server_version"
    echo 'To run them: make test-cluster VARIANT=newest'
  fi
}
