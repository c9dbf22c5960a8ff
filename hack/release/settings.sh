# shellcheck shell=bash disable=SC2034 # the scripts that source this use the variables
# The settings and names that the release scripts share. docs/development/releasing.md describes the settings. This also runs in macOS's Bash 3.
export LC_ALL=C

die() { echo "$(basename "$0" .sh): $*" >&2; exit 1; }

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -1)
dist=$PWD/target/dist
REGISTRY=${REGISTRY:-} URL=${URL:-} HOMEPAGE=${HOMEPAGE:-}
REGISTRY=${REGISTRY%/} URL=${URL%/} HOMEPAGE=${HOMEPAGE%/}

# Without a dot or a port, clients would take the first part for a name on Docker Hub.
registry_pattern='^([a-z0-9-]+(\.[a-z0-9-]+)+(:[0-9]+)?|[a-z0-9-]+:[0-9]+)(/[a-z0-9]+(([._]|-+)[a-z0-9]+)*)*$'
url_pattern='^https?://[A-Za-z0-9._~:/%+@-]+$'
[[ -z $REGISTRY || $REGISTRY =~ $registry_pattern ]] ||
  die "REGISTRY must be a host and an optional path in lower case, such as registry.example/team, not $REGISTRY"
[[ -z $URL || $URL =~ $url_pattern ]] || die "URL must be the address of a folder, such as https://files.example/v$version, not $URL"
[[ -z $HOMEPAGE || $HOMEPAGE =~ $url_pattern ]] || die "HOMEPAGE must be an address such as https://git.example/team/fencedlock, not $HOMEPAGE"

# Both are empty without a registry.
image_repository=${REGISTRY:+$REGISTRY/fencedlock}
chart_repository=${REGISTRY:+$REGISTRY/charts/fencedlock}
image=${image_repository:+$image_repository:$version}

# Prints the digest of a file, as a registry names it.
digest_of() { echo "sha256:$(sha256sum < "$1" | cut -d ' ' -f 1)"; }

require_complete_dist() {
  [ -e "$dist/fencedlock-$version.tgz" ] || die "target/dist has no release $version: run make dist"
  (cd "$dist" && sha256sum --check --quiet --strict SHA256SUMS) || die "target/dist is incomplete or was changed: run make dist again"
}
