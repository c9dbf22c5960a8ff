#!/usr/bin/env bash
# Uploads a worker library from target/dist to its package registry. Without LIBRARY_TOKEN it says so and does nothing. The registries
# themselves refuse to replace a version.
#
# usage: LIBRARY_TOKEN=… [LIBRARY_URL=…] hack/release/publish-library.sh python|java|node|ruby
#        LIBRARY_URL replaces the language's public registry. Java needs it, and its token is USER:PASSWORD
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/release/settings.sh
. hack/release/settings.sh

library=${1:-} url=${LIBRARY_URL:-}
[[ $library =~ ^(python|java|node|ruby)$ ]] || die "LIBRARY must be python, java, node or ruby"
if [ -z "${LIBRARY_TOKEN:-}" ]; then
  echo "The $library library is not uploaded, because no token is set. Its package is among the release's files."
  exit
fi
require_complete_dist
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Each client reads the token from its environment, so that it is in no file and on no command line.
case $library in
  python)
    python3 -m venv venv
    env --unset=LIBRARY_TOKEN venv/bin/pip install --quiet --disable-pip-version-check twine==7.0.0
    TWINE_USERNAME=__token__ TWINE_PASSWORD=$LIBRARY_TOKEN \
      venv/bin/twine upload --non-interactive --disable-progress-bar ${url:+--repository-url "$url"} "$dist"/*.whl
    ;;
  java)
    [[ -n $url && $LIBRARY_TOKEN = *:* ]] || die "Java needs the address of a Maven repository in LIBRARY_URL, and a token of the form USER:PASSWORD"
    cat > settings.xml << 'S'
<settings><servers><server>
  <id>release</id><username>${env.MAVEN_USER}</username><password>${env.MAVEN_PASSWORD}</password>
</server></servers></settings>
S
    for jar in "$dist"/*.jar; do
      MAVEN_USER=${LIBRARY_TOKEN%%:*} MAVEN_PASSWORD=${LIBRARY_TOKEN#*:} mvn --quiet --batch-mode --global-settings settings.xml \
        org.apache.maven.plugins:maven-deploy-plugin:3.2.0:deploy-file -DrepositoryId=release "-Durl=$url" "-Dfile=$jar" "-DpomFile=${jar%.jar}.pom"
    done
    ;;
  node)
    url=${url:-$(npm config get registry)}
    url=${url%/}/
    echo "${url#*:}:_authToken=\${LIBRARY_TOKEN}" > npmrc
    npm publish --userconfig npmrc --registry "$url" --no-update-notifier "$dist/fencedlock-$version-node.tgz"
    ;;
  ruby) GEM_HOST_API_KEY=$LIBRARY_TOKEN gem push ${url:+--host "$url"} "$dist/fencedlock-$version.gem" ;;
esac
