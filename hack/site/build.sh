#!/usr/bin/env bash
# Builds the manual into target/site, and fails on a broken link or on a page that docs/README.md does not list.
#
# usage: [HOMEPAGE=…] [TAG=…] hack/site/build.sh      links to files outside docs/ lead to HOMEPAGE at TAG, or else to a local server
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh
export PYTHONUTF8=1

python3 hack/site/links.py
hack/setup/build-clients.sh site
tools=$PWD/.cache/clients/site
files_url=${HOMEPAGE:+$HOMEPAGE/blob/${TAG:-HEAD}} preview=http://127.0.0.1:8000
project=$(mktemp --directory)
trap 'rm -rf "$project"' EXIT

python3 hack/site/prepare.py "$project" "$tools/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js" "${files_url:-$preview}"
(cd "$project" && "$tools/python/bin/python" -m zensical build --strict)
mkdir -p target
rm -rf target/site
mv "$project/site" target/site
echo "site: to read it, run python3 -m http.server --bind 127.0.0.1 and open $preview/target/site/"
