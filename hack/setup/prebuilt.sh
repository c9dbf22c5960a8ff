#!/usr/bin/env bash
# Finds or downloads a prebuilt binary, and prints its directory. Fails if there is none of at least the given version.
# The sources are tried in this order; PREBUILT, a comma-separated list, restricts them:
#
#   path      the PATH
#   conda     conda-forge, if micromamba is installed
#   envtest   the Kubernetes project's envtest archives, through setup-envtest
#
# usage: hack/setup/prebuilt.sh NAME MINIMUM_VERSION [DIRECTORY]      with DIRECTORY, checks only that directory
set -euo pipefail
# shellcheck source=hack/lib.sh
. "$(dirname "$0")/../lib.sh"
name=${1:?name} minimum=${2:?minimum version}
setup_envtest=sigs.k8s.io/controller-runtime/tools/setup-envtest@v0.25.3
newest_kubernetes=$(pinned_kubernetes)

# Prints the directory and exits, if its binary is recent enough.
accept_if_suitable() {
  local version arguments=(--version)
  [[ -n $1 && -x $1/$name ]] || return 0
  # build-tools.sh must not link to its own links.
  [[ $(realpath "$1")/ != "$(realpath -m "$repository/.cache/tools")"/* ]] || return 0
  case $name in
    kubectl) arguments=(version --client) ;;
    helm) arguments=(version --short) ;;
    cosign | crane) arguments=(version) ;;
  esac
  version=$("$1/$name" "${arguments[@]}" 2> /dev/null) || return 0
  if [[ $version =~ [0-9]+\.[0-9]+ ]] && printf '%s\n' "$minimum" "${BASH_REMATCH[0]}" | sort --version-sort --check=quiet; then
    realpath "$1"
    exit
  fi
}

conda_spec() {
  local kubernetes=">=$minimum,<1.$((${newest_kubernetes#1.} + 1))"
  case $name in
    kubectl) echo "kubernetes-client$kubernetes" ;;
    kube*) echo "kubernetes-server$kubernetes" ;;
    helm) echo 'kubernetes-helm>=4.2,<5' ;;
    *) echo "$name>=$minimum" ;;
  esac
}

download_envtest() {
  local arguments=(use "$newest_kubernetes.x" --bin-dir "$envtest" --print path)
  if has setup-envtest; then setup-envtest "${arguments[@]}"; else quiet_go run "$setup_envtest" "${arguments[@]}"; fi
}

if [ $# = 3 ]; then
  accept_if_suitable "$3"
  exit 1
fi
if prebuilt_allows path && binary=$(type -P "$name"); then accept_if_suitable "${binary%/*}"; fi

# An earlier download comes before any network request.
envtest=$repository/.cache/envtest
if prebuilt_allows envtest; then accept_if_suitable "$envtest/current"; fi
if prefix=$(conda_prefix "$(conda_spec)"); then accept_if_suitable "$prefix/bin"; fi

# The archive also contains etcd and kubectl, which later calls find above.
if prebuilt_allows envtest && [ "$name" = kube-apiserver ]; then
  mkdir -p "$envtest"
  echo "setup-envtest: downloading Kubernetes $newest_kubernetes" >&2
  if directory=$(download_envtest 2> "$envtest/log"); then
    # setup-envtest makes it read-only, which would break `make clean`.
    chmod -R u+w "$envtest"
    ln -sfn "$directory" "$envtest/current"
    accept_if_suitable "$directory"
  fi
  echo "setup-envtest: the download failed; see .cache/envtest/log" >&2
fi
exit 1
