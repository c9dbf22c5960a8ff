#!/usr/bin/env bash
# Builds what a release consists of, into target/dist, and publishes nothing. The same commit and settings give the same bytes.
# docs/development/releasing.md describes the settings, and what else the bytes depend on.
#
# usage: [REGISTRY=…] [URL=…] [HOMEPAGE=…] [PROGRAMS=DIRECTORY] [HELM=PATH] hack/release/dist.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh
[ $# = 0 ] || die "there are no arguments: set URL and REGISTRY in the environment"

python3 hack/release/version.py check "$version"
[ -z "$(git status --porcelain)" ] || echo "dist: warning: the release includes uncommitted changes" >&2
# The pinned Helm by default, because the chart's archive depends on its version.
if [ -z "${HELM:-}" ]; then
  tools=$(PREBUILT='' hack/setup/build-tools.sh --only=helm) && eval "$tools"
  HELM=$FENCEDLOCK_TOOLS/helm
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if [ -z "${PROGRAMS:-}" ]; then
  PROGRAMS=$work/programs
  for architecture in amd64 arm64; do
    # Status 3: this toolchain cannot, and has said why.
    hack/release/dist-program.sh "$PROGRAMS" "$architecture" || [ $? = 3 ]
  done
fi
host=linux-$(go env GOHOSTARCH)
[ -e "$PROGRAMS/$host/fencedlock" ] || die "$PROGRAMS has no binary for this machine, $host: run make program"
platforms=()
for platform in {linux,darwin}-{amd64,arm64}; do
  [ -d "$PROGRAMS/$platform" ] || continue
  [ "$(cat "$PROGRAMS/$platform/built-for")" = "$(git rev-parse HEAD) $image" ] ||
    die "$PROGRAMS/$platform was built for another commit or REGISTRY: run make program again"
  # Files that travel between CI jobs lose their mode.
  install -D --mode=755 "$PROGRAMS/$platform/fencedlock" "$work/$platform/fencedlock"
  platforms+=("$platform")
done

# The time of everything that has one. Exported only now: cargo would build every crate with C code again after each commit.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH
rm -rf "$dist"
mkdir -p "$dist"

pack_programs() {
  local program=$work/$host/fencedlock platform
  [ "$("$program" --version)" = "fencedlock $version" ] || die "the binary for $host does not have version $version"
  "$program" completions bash > "$dist/fencedlock.bash"
  "$program" completions zsh > "$dist/_fencedlock"
  "$program" completions fish > "$dist/fencedlock.fish"
  "$program" crds > "$dist/crds.yaml"
  for platform in "${platforms[@]}"; do
    tar --create --format=ustar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=a+rX,u+w,go-w \
      --directory "$work/$platform" fencedlock --directory "$PWD" LICENSE --directory "$dist" fencedlock.bash _fencedlock fencedlock.fish |
      gzip --no-name --best > "$dist/fencedlock-$version-$platform.tar.gz"
    cp "$PROGRAMS/$platform/sbom.cdx.json" "$dist/fencedlock-$version-$platform.cdx.json"
  done
}

# The index is written here, so that the image's digest is known before anything is pushed.
pack_images() {
  local platform archive
  for platform in "${platforms[@]}"; do
    [[ $platform = linux-* ]] || continue
    archive=$dist/fencedlock-$version-image-${platform#*-}.tar
    HOMEPAGE=$HOMEPAGE FENCEDLOCK_PROGRAM=$work/$platform/fencedlock hack/build/image.sh "$archive" "" "${platform#*-}" >&2
    tar --extract --to-stdout --file "$archive" index.json
  done | jq --slurp --compact-output --join-output '.[0] + {manifests: map(.manifests[] | del(.annotations))}' > "$dist/image-index.json"
}

pack_chart() {
  local chart=$work/fencedlock pinned
  cp -r charts/fencedlock LICENSE "$work"
  mv "$work/LICENSE" "$chart"
  if [ -n "$REGISTRY" ]; then
    pinned=$image@$(digest_of "$dist/image-index.json")
    sed -i "s|^  repository: fencedlock\$|  repository: $image_repository|" "$chart/values.yaml"
    sed -i "s|^annotations:\$|&\n  fencedlock.dev/image: $pinned\n  artifacthub.io/images: '[{name: fencedlock, image: \"$pinned\"}]'|" "$chart/Chart.yaml"
    sed -i -e "s|^helm install .*|helm install fencedlock oci://$chart_repository --version $version --namespace fencedlock --create-namespace --wait|" \
      -e "/^| \`image.repository\`/s|\`fencedlock\`|\`$image_repository\`|" "$chart/README.md"
  fi
  [ -z "$HOMEPAGE" ] || printf 'home: %s\nsources:\n- %s\n' "$HOMEPAGE" "$HOMEPAGE" >> "$chart/Chart.yaml"
  find "$chart" -exec touch --date="@$SOURCE_DATE_EPOCH" {} +
  "$HELM" package "$chart" --destination "$dist" > /dev/null
}

# usage: render_manifest [HELM_OPTION…]
render_manifest() { HELM=$HELM hack/release/manifest.sh "$dist/fencedlock-$version.tgz" "$@"; }

render_krew_manifest() {
  local platform archive
  cat << K
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata: {name: fencedlock}
spec:
  version: v$version${HOMEPAGE:+
  homepage: $HOMEPAGE}
  shortDescription: Audit locks, and prove that they are fenced
  platforms:
K
  for platform in "${platforms[@]}"; do
    archive=fencedlock-$version-$platform.tar.gz
    # Without URL, an address that nobody can have, so that krew says what is missing.
    cat << K
  - selector: {matchLabels: {os: ${platform%-*}, arch: ${platform#*-}}}
    uri: ${URL:-https://not-published.invalid}/$archive
    sha256: $(sha256sum "$dist/$archive" | cut -d ' ' -f 1)
    bin: fencedlock
K
  done
}

pack_programs
pack_images
pack_chart
if [ -n "$REGISTRY" ]; then
  render_manifest > "$dist/install.yaml"
  render_manifest --set guard.named=true > "$dist/install-named.yaml"
fi
render_krew_manifest > "$dist/krew.yaml"
hack/release/dist-libraries.sh "$dist"
# Last: a folder without it is not complete.
(cd "$dist" && sha256sum -- * > "$work/SHA256SUMS")
mv "$work/SHA256SUMS" "$dist"
echo "dist: $(wc -l < "$dist/SHA256SUMS") files in $dist" >&2
