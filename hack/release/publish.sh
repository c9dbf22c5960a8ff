#!/usr/bin/env bash
# Pushes the image and the chart of target/dist to REGISTRY, and signs them and the checksums if SIGN is set. What is published already is left
# alone. If the registry has this version with other content, nothing is pushed. docs/development/releasing.md describes the settings.
#
# usage: REGISTRY=… hack/release/publish.sh [--check]      --check only checks the settings and the checkout, before the long build
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/../.."
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh

[ -n "$REGISTRY" ] || die "set REGISTRY to the registry and path for the image and the chart, such as registry.example/team"
if [ "${1:-}" = --check ]; then
  [ -n "$URL" ] || die "set URL to the folder from which users will download the files, such as https://files.example/v$version"
  [ "${TAG:-v$version}" = "v$version" ] || die "the tag $TAG does not match version $version: run make version, commit, and tag that commit"
  [ -z "$(git status --porcelain)" ] || die "there are uncommitted changes: commit them, so that the release can be built again"
  python3 hack/release/version.py check "$version"
  python3 hack/release/version.py notes "$version" > /dev/null
  exit
fi

require_complete_dist
chart=$dist/fencedlock-$version.tgz index=$dist/image-index.json
image_digest=$(digest_of "$index")
grep -qsF "image: $image@$image_digest" "$dist/install.yaml" || die "target/dist was not built for $REGISTRY: run make publish"
# An architecture cannot be added later, because it would change the digest.
for architecture in ${ARCHITECTURES:-amd64 arm64}; do
  [ -e "$dist/fencedlock-$version-image-$architecture.tar" ] ||
    die "there is no image for $architecture: install its toolchain, or list only the others in ARCHITECTURES"
done

crane=$(hack/setup/tool.sh crane)
tools=$(hack/setup/build-tools.sh --only=helm) && eval "$tools"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints a manifest, or nothing if the registry says that there is none. Any other error might hide a published version.
published_manifest() {
  "$crane" manifest "$1" 2> "$work/error" || grep -Eq 'MANIFEST_UNKNOWN|NAME_UNKNOWN|NOT_FOUND' "$work/error" ||
    die "cannot tell whether $1 is published. Check the address, and log in with docker login or crane auth login: $(cat "$work/error")"
}
# Each of these prints the digest of what is published, or nothing. A chart's manifest has the time of the push, so its archive is compared.
published_image() {
  published_manifest "$image" > "$work/manifest"
  [ ! -s "$work/manifest" ] || digest_of "$work/manifest"
}
published_chart() { published_manifest "$chart_repository:$version" | jq --raw-output '.layers[0].digest'; }

# usage: refuse_other_content NAME PUBLISHED_DIGEST OUR_DIGEST
refuse_other_content() {
  [[ -z $2 || $2 = "$3" ]] || die "$1 is published with other content ($2, but this build is $3): release a new version with make version"
}

# usage: sign sign|sign-blob ARGUMENT…
sign() {
  # A key needs no public service, so nothing about the release is sent to one.
  local identity=(--key "$SIGN" --use-signing-config=false --tlog-upload=false)
  [ "$SIGN" != keyless ] || identity=()
  "$cosign" "$1" --yes "${identity[@]}" "${@:2}" > /dev/null
}

push_image() {
  local archive
  mkdir "$work/image"
  for archive in "$dist/fencedlock-$version"-image-*.tar; do tar --extract --file "$archive" --directory "$work/image"; done
  cp "$index" "$work/image/index.json"
  "$crane" push --index "$work/image" "$image" > /dev/null
}

push_chart() {
  local transport=()
  # crane and cosign make the same exception themselves.
  case $REGISTRY in localhost:* | 127.0.0.1:*) transport=(--plain-http) ;; esac
  "$FENCEDLOCK_TOOLS/helm" push "${transport[@]}" "$chart" "oci://${chart_repository%/*}" >&2
}

old_image=$(published_image)
old_chart=$(published_chart)
refuse_other_content "$image" "$old_image" "$image_digest"
refuse_other_content "$chart_repository:$version" "$old_chart" "$(digest_of "$chart")"

# First, so that an unusable identity stops the release before anything is pushed.
if [ -n "${SIGN:-}" ]; then
  cosign=$(hack/setup/tool.sh cosign)
  sign sign-blob --bundle "$dist/SHA256SUMS.sigstore.json" "$dist/SHA256SUMS" || die "cannot sign with $SIGN, so nothing was pushed"
fi
# The chart comes second, so that it never names a missing image.
[ -n "$old_image" ] || push_image
[ "$(published_image)" = "$image_digest" ] || die "after the push, $image does not have the digest $image_digest"
[ -n "$old_chart" ] || push_chart
[ "$(published_chart)" = "$(digest_of "$chart")" ] || die "after the push, $chart_repository:$version is not this build's chart"
if [ -n "${SIGN:-}" ]; then
  chart_digest=$("$crane" digest "$chart_repository:$version")
  sign sign "$image_repository@$image_digest" "$chart_repository@$chart_digest"
fi

echo "image  $image@$image_digest${old_image:+ (published already)}"
echo "chart  oci://$chart_repository --version $version${old_chart:+ (published already)}"
echo "files  target/dist: upload them${URL:+ to $URL}"
[ -n "${SIGN:-}" ] || echo "Nothing is signed, because SIGN is not set."
