#!/usr/bin/env bash
# Uploads target/dist as the GitHub release of this version's tag, with the changelog's section as its notes. A published release is never changed.
#
# usage: [REGISTRY=…] [URL=…] [HOMEPAGE=…] hack/release/publish-github.sh      needs gh, logged in or with GH_TOKEN
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh

require_complete_dist
tag=v$version
notes=$(python3 hack/release/version.py notes "$version" --homepage "$HOMEPAGE")
if [ -n "$REGISTRY" ]; then
  notes="\`\`\`sh
helm install fencedlock oci://$chart_repository --version $version --namespace fencedlock --create-namespace${URL:+
# or, without Helm:
kubectl apply --server-side -f $URL/install.yaml}
\`\`\`

$notes"
fi

# Users see the release only when it has all of its files.
is_draft=$(gh release list --limit 1000 --json tagName,isDraft --jq ".[] | select(.tagName == \"$tag\") | .isDraft")
case $is_draft in
  false)
    published=$(gh release download "$tag" --pattern SHA256SUMS --output -)
    [ "$published" = "$(cat "$dist/SHA256SUMS")" ] || die "the release $tag is published with other files: release a new version with make version"
    echo "The release $tag is published already."
    exit
    ;;
  '') gh release create "$tag" --draft --verify-tag --title "fencedlock $version" --notes-file - <<< "$notes" ;;
esac
gh release upload "$tag" --clobber "$dist"/*
gh release edit "$tag" --draft=false
