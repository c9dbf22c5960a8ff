#!/usr/bin/env bash
# Provides the Go binaries that the tests and the demo run. Each comes from the first of: KUBEBUILDER_ASSETS, an earlier build, a prebuilt
# binary (prebuilt.sh), a build of the module that is pinned in hack/pins.
#
# usage: settings=$(hack/setup/build-tools.sh [OPTION…]) && eval "$settings"
#        (two steps, because `eval "$(…)"` would swallow a failure)
#
# By default: etcd, kube-apiserver, kubectl, helm and the programs in hack/tools, linked into .cache/tools/bin, where the Rust tests expect them.
#   --with-controller-manager   adds kube-controller-manager
#   --with-node                 adds that, kubelet, kube-scheduler, containerd, CNI plugins and runc
#   --with-older                adds kube-apiserver-oldest, of the oldest supported version, and helm3
#   --only=NAME,…               only these, in a separate directory
#   --for-demo                  only etcd, kube-apiserver and kubectl, by default of any supported version
#
# The tests get the newest Kubernetes if its API server is built or prebuilt, and otherwise a prebuilt one from `fallback_kubernetes` on.
# MIN_KUBERNETES replaces that rule with a fixed minimum: a version, or `newest`.
# Prints FENCEDLOCK_TOOLS=DIR and KUBEBUILDER_ASSETS=DIR. Progress goes to stderr.
set -euo pipefail

hack=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck source=hack/lib.sh
. "$hack/lib.sh"
cache=$repository/.cache/tools
build_pid='' scratch=''

say() { printf 'build-tools: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

cleanup() {
  # A background job ignores Ctrl-C, so the compiler has to be told.
  if [[ -n $build_pid ]]; then kill "$build_pid" 2>/dev/null || true; fi
  if [[ -n $scratch ]]; then rm -rf "$scratch"; fi
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

oldest_kubernetes=$(oldest_kubernetes) fallback_kubernetes=1.34 newest_kubernetes=$(pinned_kubernetes)
min_kubernetes=${MIN_KUBERNETES:-} min_etcd=3.5
only='' with_controller_manager='' with_node='' with_older=''
for arg in "$@"; do
  case $arg in
    --for-demo) only=etcd,kube-apiserver,kubectl min_kubernetes=${min_kubernetes:-$oldest_kubernetes} min_etcd=3.4 ;;
    --only=*) only=${arg#*=} ;;
    --with-controller-manager) with_controller_manager=yes ;;
    --with-node) with_controller_manager=yes with_node=yes ;;
    --with-older) with_older=yes ;;
    *) die "unknown argument $arg; usage: hack/setup/build-tools.sh [--for-demo] [--only=NAME,…] [--with-controller-manager] [--with-node] [--with-older]" ;;
  esac
done

# A caller's Go settings must not leak into the cache: same sources, same binaries.
export "${go_settings[@]}"
# One call: $toolchain is part of every key, since another compiler makes other binaries.
toolchain=$(cd "$hack/pins/controlplane" && go env GOVERSION GOOS GOARCH 2>/dev/null | tr '\n' ' ') || toolchain=''
require_go() {
  if [[ $toolchain =~ ^go1\.([0-9]+) ]] && ((BASH_REMATCH[1] >= 27)); then return; fi
  die "there is no prebuilt $1, and building it needs Go 1.27 or later. Install Go and run this again"
}

# key MODULE FILE...: the directory name under which the module's binaries are kept.
key() { printf '%s-%.16s' "$1" "$( (cat "${@:2}" && echo "$toolchain$go_flags") | sha256sum)"; }
controlplane=$(key controlplane "$hack"/pins/controlplane/go.{mod,sum})
helm=$(key helm "$hack"/pins/helm/go.{mod,sum})
node='node-debian'
oldest=$(key oldest "$hack"/pins/oldest/go.{mod,sum})
helm3=$(key helm3 "$hack"/pins/helm3/go.{mod,sum})
tools=$(key tools "$hack"/tools/go.{mod,sum} "$hack"/tools/cmd/*/*.go)

# usage: minimum_version NAME KUBERNETES_VERSION
minimum_version() {
  case $1 in
    etcd) echo "$min_etcd" ;;
    helm) echo 3.17 ;;
    *) echo "$2" ;;
  esac
}

is_selected() { [[ -z $only || ,$only, == *,$1,* ]]; }
# want NAME DIR: NAME is to be had from DIR (relative to the cache, or absolute when it is prebuilt).
declare -A from=()
want() { if is_selected "$1"; then from[$1]=$2; fi; }
find_in_assets() {
  [[ -n ${KUBEBUILDER_ASSETS:-} ]] && "$hack/setup/prebuilt.sh" "$1" "$(minimum_version "$1" "$oldest_kubernetes")" "$KUBEBUILDER_ASSETS"
}
# Like `want`, for a binary that may be available prebuilt.
want_or_take() {
  local dir
  is_selected "$1" || return 0
  if dir=$(find_in_assets "$1"); then
    want "$1" "$dir"
  elif [[ ! -x $cache/$2/$1 ]] && dir=$("$hack/setup/prebuilt.sh" "$1" "$(minimum_version "$1" "$min_kubernetes")"); then
    want "$1" "$dir"
  else
    want "$1" "$2"
  fi
}
want_kubernetes() { want_or_take "$1" "$controlplane/bin"; }

# Succeeds if the newest API server would have to be compiled. A failed search counts for a day, because each suite runs this script.
needs_build_of_newest() {
  local failed_search=$cache/not-prebuilt-$newest_kubernetes
  if ! is_selected kube-apiserver || [[ -x $cache/$controlplane/bin/kube-apiserver ]] || find_in_assets kube-apiserver >/dev/null; then return 1; fi
  if [[ -n $(find "$failed_search" -mtime -1 2>/dev/null) ]]; then return 0; fi
  if "$hack/setup/prebuilt.sh" kube-apiserver "$newest_kubernetes" >/dev/null; then return 1; fi
  mkdir -p "$cache" && touch "$failed_search"
}
# The API server decides for all components, because they support only a small version skew.
if [[ -z $min_kubernetes ]] && needs_build_of_newest; then min_kubernetes=$fallback_kubernetes; fi
if [[ ${min_kubernetes:-newest} == newest ]]; then min_kubernetes=$newest_kubernetes; fi

# First, because its download can bring the other two.
want_kubernetes kube-apiserver
want_kubernetes etcd
want_kubernetes kubectl
# Once built it stays in the set, so that a later call without the flag does not take it from a running test.
if [[ -n $with_controller_manager || -x $cache/bin/kube-controller-manager ]]; then
  want_kubernetes kube-controller-manager
fi
node_kubernetes=(kubelet kube-scheduler)
node_runtime=(containerd ctr containerd-shim-runc-v2 bridge loopback host-local runc)
if [[ -n $with_node || -x $cache/$node/bin/runc ]]; then
  for program in "${node_kubernetes[@]}"; do want_kubernetes "$program"; done
  for program in "${node_runtime[@]}"; do want "$program" "$node/bin"; done
fi
want_or_take helm "$helm/bin"
if [[ -n $with_older || -x $cache/$oldest/bin/kube-apiserver-oldest ]]; then want kube-apiserver-oldest "$oldest/bin"; fi
if [[ -n $with_older || -x $cache/$helm3/bin/helm3 ]]; then want helm3 "$helm3/bin"; fi
for program in "$hack"/tools/cmd/*/; do want "$(basename "$program")" "$tools/bin"; done

path_of() { case ${from[$1]} in /*) echo "${from[$1]}/$1" ;; *) echo "$cache/${from[$1]}/$1" ;; esac }
missing() { [[ -n ${from[$1]:-} && ! -x $(path_of "$1") ]]; }

# The set of links is named after what it links to; bin points at the set, so one rename switches all binaries at once.
listing=$(for name in "${!from[@]}"; do echo "$name ${from[$name]}"; done | sort)
set_name=$(printf 'set-%.16s' "$(sha256sum <<<"$listing")")
bin=$cache/bin
[[ -z $only ]] || bin=$cache/$set_name

complete() {
  local name
  [[ $bin -ef $cache/$set_name ]] || return 1
  for name in "${!from[@]}"; do [[ -x $bin/$name ]] || return 1; done
}

# What is still to be built after these programs.
left() {
  local name names=()
  for name in $(printf '%s\n' "${!from[@]}" | sort); do
    if missing "$name" && [[ " $* " != *" $name "* ]]; then names+=("$name"); fi
  done
  if ((${#names[@]})); then echo "; then ${names[*]}"; fi
}

# build LABEL EXPECTATION DIR MODULE_DIR LDFLAGS PACKAGES [NAME]: one `go build`, with a sign of life every minute.
# Without NAME every program keeps the name of its package.
build() {
  local label=$1 expectation=$2 out=$cache/$3 started=$SECONDS packages left
  read -ra packages <<<"$6"
  left=$(left "${7:-${packages[@]##*/}}")
  say "building $label: $expectation$left"
  mkdir -p "$out"
  scratch=$(mktemp -d "$cache/scratch.XXXXXX")
  (cd "$hack/$4" && exec go build -ldflags "$5" -o "$scratch/${7:-}" "${packages[@]}") >"$cache/build.log" 2>&1 9>&- &
  build_pid=$!
  until timeout 60 tail --pid="$build_pid" -s 0.2 -f /dev/null 9>&-; do
    say "still building $label, $((SECONDS - started)) s so far"
  done
  wait "$build_pid" || { build_pid=''; hide_go_downloads <"$cache/build.log"; die "building $label failed after $((SECONDS - started)) s; the compiler's message is above"; }
  build_pid=''
  # Only complete binaries get their name: an interrupted build leaves nothing that looks finished.
  mv -f "$scratch"/* "$out/"
  rm -rf "$scratch"
  scratch=''
  say "built $label in $((SECONDS - started)) s"
}

version_of() { quiet_go -C "$hack/pins/$1" list -m -f '{{.Version}}' "$2"; }

# Without these a server reports v0.0.0, and clients and charts that look at the version take another path.
kubernetes_ldflags() {
  local minor=${1#v1.}
  echo "-s -w -X k8s.io/component-base/version.gitVersion=$1 -X k8s.io/component-base/version.gitMajor=1" \
    "-X k8s.io/component-base/version.gitMinor=${minor%%.*}"
}

build_controlplane() {
  local kubernetes component expectation
  if missing etcd; then
    build "etcd $(version_of controlplane go.etcd.io/etcd/server/v3)" "about half a minute" \
      "$controlplane/bin" pins/controlplane "-s -w" go.etcd.io/etcd/server/v3 etcd
  fi
  for component in kube-apiserver kubectl kube-controller-manager "${node_kubernetes[@]}"; do
    missing "$component" || continue
    kubernetes=$(version_of controlplane k8s.io/kubernetes)
    case $component in
      kube-apiserver) expectation="3 to 8 minutes on two cores" ;;
      kubectl) expectation="under a minute" ;;
      *) expectation="1 to 2 minutes" ;;
    esac
    build "$component $kubernetes from its Go module" "$expectation" \
      "$controlplane/bin" pins/controlplane "$(kubernetes_ldflags "$kubernetes")" "k8s.io/kubernetes/cmd/$component" "$component"
  done
}

build_helm() {
  local version
  if ! missing helm; then return; fi
  version=$(version_of helm helm.sh/helm/v4)
  build "helm $version" "2 to 3 minutes" \
    "$helm/bin" pins/helm "-s -w -X helm.sh/helm/v4/internal/version.version=$version" helm.sh/helm/v4/cmd/helm helm
}

build_older() {
  local version
  if missing kube-apiserver-oldest; then
    version=$(version_of oldest k8s.io/kubernetes)
    build "kube-apiserver $version from its Go module" "5 to 8 minutes on two cores" \
      "$oldest/bin" pins/oldest "$(kubernetes_ldflags "$version")" k8s.io/kubernetes/cmd/kube-apiserver kube-apiserver-oldest
  fi
  if missing helm3; then
    version=$(version_of helm3 helm.sh/helm/v3)
    build "helm $version" "2 to 3 minutes" \
      "$helm3/bin" pins/helm3 "-s -w -X helm.sh/helm/v3/internal/version.version=$version" helm.sh/helm/v3/cmd/helm helm3
  fi
}

# The packages are only unpacked, so that they start no service and replace no container runtime of this machine.
fetch_node_runtime() {
  local name packages=(containerd containernetworking-plugins runc)
  missing runc || return 0
  say "fetching Debian's packages ${packages[*]}"
  scratch=$(mktemp -d "$cache/scratch.XXXXXX")
  (cd "$scratch" && { apt-get download "${packages[@]}" || { apt-get update && apt-get download "${packages[@]}"; }; }) >&2 ||
    die "the packages could not be fetched; the message is above"

  for name in "$scratch"/*.deb; do dpkg -x "$name" "$scratch/unpacked"; done
  mkdir -p "$cache/$node/bin"
  for name in "${node_runtime[@]}"; do mv -f "$(find "$scratch/unpacked" -type f -executable -name "$name")" "$cache/$node/bin/"; done
  rm -rf "$scratch"
  scratch=''
}

build_own_tools() {
  local name packages=()
  for name in "${!from[@]}"; do
    if [[ ${from[$name]} == "$tools/bin" ]] && missing "$name"; then packages+=("./cmd/$name"); fi
  done
  ((${#packages[@]})) || return 0
  build "the test helpers" "up to 2 minutes" "$tools/bin" tools "-s -w" "${packages[*]}"
}

link_set() {
  local name dir=$cache/$set_name
  if [[ ! -d $dir ]]; then
    scratch=$(mktemp -d "$cache/scratch.XXXXXX")
    chmod 755 "$scratch"
    for name in "${!from[@]}"; do
      # Relative, so that a checkout may be moved with its cache.
      case ${from[$name]} in
        /*) ln -s "${from[$name]}/$name" "$scratch/$name" ;;
        *) ln -s "../${from[$name]}/$name" "$scratch/$name" ;;
      esac
    done
    mv -T "$scratch" "$dir"
    scratch=''
  fi
  [[ -z $only ]] || return 0
  ln -sfn "$set_name" "$cache/bin.new"
  mv -fT "$cache/bin.new" "$cache/bin"
}

# Two weeks bound the disk space that edits of our tools and version bumps leave behind; a bisect across them stays cheap.
prune() {
  local dir
  for dir in "$controlplane" "$helm" "$node" "$oldest" "$helm3" "$tools" "$set_name" bin; do
    if [[ -d $cache/$dir ]]; then touch "$cache/$dir"; fi
  done
  find "$cache" -mindepth 1 -maxdepth 1 -type d -mtime +14 -exec rm -rf {} +
}

if ! complete; then
  mkdir -p "$cache"
  # The cache ignores itself, wherever it is.
  echo '*' >"$cache/.gitignore"
  exec 9>"$cache/lock"
  if ! flock -n 9; then
    say "another build-tools.sh is running in this checkout: waiting for it"
    flock 9
    # What the other run has built belongs in the set too, so start again.
    exec "$hack/setup/build-tools.sh" "$@" 9>&-
  fi
  # We hold the lock, so a scratch directory that is still there belongs to a run that was killed.
  rm -rf "$cache"/scratch.*
  for name in "${!from[@]}"; do
    if missing "$name"; then require_go "$name"; fi
  done
  build_controlplane
  build_helm
  fetch_node_runtime
  build_older
  build_own_tools
  link_set
  prune
  say "ready after $SECONDS s: $bin"
fi

printf 'FENCEDLOCK_TOOLS=%q\nKUBEBUILDER_ASSETS=%q\n' "$bin" "$bin"
