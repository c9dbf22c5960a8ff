#!/usr/bin/env bash
# Makes a release in a copy of this checkout, as a maintainer would, and installs it as a user would. The registry, cosign, the package managers
# and the control plane are real, and everything is published on the loopback address. Stand-ins replace gh and the package registries.
# It compiles no Rust: a script that runs the debug binary takes the place of each platform's binary. dist-test.sh runs the real image.
# shellcheck disable=SC2016 # the stand-ins expand their own variables
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh
unset MAKEFLAGS MAKELEVEL SIGN TAG ARCHITECTURES LIBRARY_TOKEN LIBRARY_URL

binary=$(realpath "${CARGO_TARGET_DIR:-target}/debug/fencedlock")
tools=$(hack/setup/build-tools.sh) && eval "$tools"
crane=$(hack/setup/tool.sh crane) cosign=$(hack/setup/tool.sh cosign) registry_server=$(hack/setup/tool.sh docker-registry)
work=$(mktemp -d)
servers=() passed=0
# shellcheck disable=SC2329  # called by the trap
finish() {
  [ ${#servers[@]} = 0 ] || kill "${servers[@]}" 2> /dev/null || true
  wait
  rm -rf "$work"
}
trap finish EXIT
mkdir "$work/bin"
ln -s "$crane" "$cosign" "$FENCEDLOCK_TOOLS/kubectl" "$work/bin"
export HELM=$FENCEDLOCK_TOOLS/helm KUBEBUILDER_ASSETS PATH=$work/bin:$PATH
# The user's own logins and cluster stay out of reach.
export DOCKER_CONFIG=$work/docker HELM_CONFIG_HOME=$work/helm HELM_CACHE_HOME=$work/helm KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/kube
helm() { "$HELM" "$@"; }

step() { printf '%s\n' "$*"; }
fail() { echo "publish-test: $1" >&2; exit 1; }
# usage: is WHAT EXPECTED ACTUAL
is() {
  [ "$2" = "$3" ] || fail "$1: expected $2, got $3"
  passed=$((passed + 1))
}
# Runs a command, and matches its output as one line. usage: expect STATUS PATTERN COMMAND…
expect() {
  local output status=0
  output=$("${@:3}" 2>&1) || status=$?
  [[ $status = "$1" && ${output//$'\n'/ } =~ $2 ]] || fail "${*:3}: expected status $1 and /$2/, got status $status and:"$'\n'"$output"
  passed=$((passed + 1))
}
eventually() {
  local deadline=$((SECONDS + 180))
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < deadline)) || fail "timed out waiting for: $*"
    sleep 0.2
  done
}
commit() { git add --all && git -c user.name=test -c user.email=test@localhost commit --quiet --message "$1"; }

host=127.0.0.1:$(free_port)
perl -e 'print "maintainer:", crypt("secret", q($2b$04$......................)), "\n"' > "$work/htpasswd"
cat > "$work/registry.yaml" << R
version: 0.1
storage: {filesystem: {rootdirectory: $work/registry}}
http: {addr: "$host"}
auth: {htpasswd: {realm: test, path: $work/htpasswd}}
R
"$registry_server" serve "$work/registry.yaml" > "$work/registry.log" 2>&1 &
servers+=($!)
eventually curl --silent "http://$host/v2/"
writes() { grep -Ec '"(PUT|POST|PATCH) /v2/' "$work/registry.log" || true; }

mkdir "$work/checkout"
git ls-files -z --cached --others --exclude-standard | tar --create --null --files-from - | tar --extract --directory "$work/checkout"
cd "$work/checkout"
ln -s "$repository/.cache" .cache
printf '# Changelog\n\n## Unreleased\n\n- A [new page](docs/new.md).\n\n## 0.0.1\n\n- Older.\n' > CHANGELOG.md
git init --quiet
commit copy
old_version=$("$binary" --version | cut -d ' ' -f 2) version=97.8.6
export REGISTRY=$host/team URL=file-server HOMEPAGE=https://git.example/team/fencedlock PROGRAMS=$work/programs
image=$REGISTRY/fencedlock:$version chart=$REGISTRY/charts/fencedlock dist=$PWD/target/dist

step "make publish checks its settings before it builds"
expect 2 'URL must be' make publish
URL=https://files.example/v$version
expect 2 'set REGISTRY' make publish REGISTRY=
expect 2 'set URL' make publish URL=
for wrong in team "https://$host" "$host/Team" "$host/a|b"; do expect 2 'REGISTRY must be' make publish "REGISTRY=$wrong"; done
expect 2 "no section for $old_version" make publish

step "make version sets the version everywhere"
for wrong in '' v1.2.3 1.2 01.2.3; do expect 2 'not of the form' make version "VERSION=$wrong"; done
expect 0 '' make version VERSION=$version
expect 2 'uncommitted changes' make publish
commit release
expect 0 '' make version VERSION=$version
is "what a repetition changes" "" "$(git status --porcelain)"
expect 2 'nothing under' make version VERSION=98.0.0
# The pages for contributors name the version in which a behaviour began, and must keep it.
is "the old version in packages, examples and the manual" "" \
  "$(git grep -nwF "$old_version" -- Cargo.toml README.md charts clients docs examples hack/demo \
    ':!*go.mod' ':!*go.sum' ':!*package-lock.json' ':!docs/reference' ':!docs/development')"
is "the versions of our crates" "version = \"$version\"" "$(grep -A1 '^name = "fencedlock' Cargo.lock | grep ^version | sort -u)"
is "the demo's manifests" "$(hack/demo/render.sh rights)" "$(cat hack/demo/rights.yaml)"
expect 2 'tag v1.0.0 does not match' make publish TAG=v1.0.0
sed -i "s/^version = \"$version\"/version = \"1.0.0\"/" clients/python/pyproject.toml
expect 1 "pyproject.toml has 1.0.0 instead of $version" hack/release/dist.sh
git checkout --quiet .

for platform in {linux,darwin}-{amd64,arm64}; do
  mkdir -p "$PROGRAMS/$platform"
  printf '#!/bin/sh\n# %s\n[ "$1" != --version ] || exec echo fencedlock %s\nexec "%s" "$@"\n' "$platform" $version "$binary" > "$PROGRAMS/$platform/fencedlock"
  echo '{}' > "$PROGRAMS/$platform/sbom.cdx.json"
  echo "$(git rev-parse HEAD) $image" > "$PROGRAMS/$platform/built-for"
done
expect 1 'built for another commit or REGISTRY' env "REGISTRY=$host/other" hack/release/dist.sh

step "Nothing is pushed without a login, with an unusable key, or from the wrong files"
expect 2 'cannot tell whether .* log in' make publish
cp "$dist/SHA256SUMS" "$work/first-build"
crane auth login "$host" --username maintainer --password-stdin <<< secret > /dev/null 2>&1
export COSIGN_PASSWORD=secret
(cd "$work" && cosign generate-key-pair 2> /dev/null && cosign generate-key-pair --output-key-prefix other 2> /dev/null)
expect 1 'cannot sign .* nothing was pushed' env "SIGN=$work/cosign.key" COSIGN_PASSWORD=wrong hack/release/publish.sh
expect 1 'not built for' env "REGISTRY=$host/other" hack/release/publish.sh
expect 1 'no image for riscv64' env 'ARCHITECTURES=amd64 riscv64' hack/release/publish.sh
echo >> "$dist/install.yaml"
expect 1 'was changed' hack/release/publish.sh
is "writes to the registry" 0 "$(writes)"

step "make publish pushes and signs a multi-architecture image and a chart that pins it"
expect 0 "image +$image@sha256:[0-9a-f]+ chart" make publish "SIGN=$work/cosign.key"
is "the second build" "$(cat "$work/first-build")" "$(cat "$dist/SHA256SUMS")"
digest=$(crane digest "$image") chart_digest=$(crane digest "$chart:$version")
for architecture in amd64 arm64; do
  is "the binary for $architecture" "$(cat "$PROGRAMS/linux-$architecture/fencedlock")" \
    "$(crane export --platform "linux/$architecture" "$image" - | tar --extract --to-stdout fencedlock)"
done
expect 0 "image.source\":\"$HOMEPAGE\"" crane config --platform linux/arm64 "$image"
# With an empty trusted root and no transparency log, cosign contacts no public service.
echo '{"mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1"}' > "$work/root.json"
verify() { cosign "$1" --key "$work/$2.pub" --insecure-ignore-tlog --trusted-root "$work/root.json" "${@:3}"; }
for signed in "$image" "$chart:$version"; do
  expect 0 'verified against the specified public key' verify verify cosign "$signed"
  expect 1 'signature|attestation' verify verify other "$signed"
done
expect 0 'Verified OK' verify verify-blob cosign --bundle "$dist/SHA256SUMS.sigstore.json" "$dist/SHA256SUMS"
expect 1 'signature' verify verify-blob cosign --bundle "$dist/SHA256SUMS.sigstore.json" "$dist/krew.yaml"
for platform in {linux,darwin}-{amd64,arm64}; do
  archive=fencedlock-$version-$platform.tar.gz
  expect 0 "os: ${platform%-*}, arch: ${platform#*-}}} +uri: $URL/$archive +sha256: $(sha256sum < "$dist/$archive" | cut -c1-64)" cat "$dist/krew.yaml"
done

step "Repeating it is harmless, and other content is never replaced"
before=$(writes)
((before > 0)) || fail "the registry's log shows no write"
expect 0 'published already.*published already.*Nothing is signed' hack/release/publish.sh
is "writes to the registry" "$before" "$(writes)"
expect 0 'published already.*published already' env "SIGN=$work/cosign.key" hack/release/publish.sh
is "the digests" "$digest $chart_digest" "$(crane digest "$image") $(crane digest "$chart:$version")"
other_chart() { helm package charts/fencedlock --destination "$work" && helm push --plain-http "$work/fencedlock-$version.tgz" "oci://${chart%/*}"; }
other_image() { crane tag "$REGISTRY/fencedlock@$(crane digest --platform linux/arm64 "$image")" $version; }
for other in other_chart other_image; do
  expect 0 '' $other
  before=$(writes)
  expect 1 'is published with other content' hack/release/publish.sh
  is "writes to the registry" "$before" "$(writes)"
  crane tag "$REGISTRY/fencedlock@$digest" $version 2> /dev/null
  crane tag "$chart@$chart_digest" $version 2> /dev/null
done
# As if the first run had ended between the image and the chart.
rm -r "$work/registry/docker/registry/v2/repositories/team/charts"
expect 0 "published already\) chart +oci://$chart --version $version files" hack/release/publish.sh

step "The published chart uses its image unless the user names another"
published=("oci://$chart" --version "$version" --plain-http)
image_with() { helm template fencedlock "${published[@]}" "$@" 2> /dev/null | sed -n 's/^ *image: //p' | sort -u; }
is "the default image" "$image@$digest" "$(image_with)"
is "with a tag" "$REGISTRY/fencedlock:mine" "$(image_with --set image.tag=mine)"
is "with a repository" "mirror.example/fencedlock:$version" "$(image_with --set image.repository=mirror.example/fencedlock)"
is "with a digest" "$REGISTRY/fencedlock@$chart_digest" "$(image_with --set "image.digest=$chart_digest")"
expect 0 "helm install fencedlock oci://$chart --version $version" helm show readme "${published[@]}"
expect 0 "artifacthub.io/images.*$digest.*home: $HOMEPAGE" helm show chart "${published[@]}"
expect 0 '0 chart\(s\) failed' helm lint --strict --kube-version "$(oldest_kubernetes)" "$dist/fencedlock-$version.tgz"

# Starts an empty control plane, in place of the previous one. It has no node, so no pod runs.
new_cluster() {
  local directory
  [ -z "${plane:-}" ] || { kill "$plane" && wait "$plane" && unset 'servers[-1]'; }
  directory=$(mktemp -d -p "$work")
  mkfifo "$directory/input"
  "$FENCEDLOCK_TOOLS/controlplane" --dir "$directory" <> "$directory/input" > "$directory/ready" &
  plane=$!
  servers+=("$plane")
  eventually test -s "$directory/ready"
  cp "$(jq --raw-output .kubeconfig "$directory/ready")" "$KUBECONFIG"
}
# usage: is_installed IMAGE
is_installed() {
  is "the operator's image" "$1" "$(kubectl get deployment fencedlock --namespace fencedlock -o 'jsonpath={.spec.template.spec.containers[0].image}')"
  kubectl wait crd --all --for=condition=Established > /dev/null
  expect 1 'ok +CRD.*ok +CRD.*FAULT +Operator.*ok +Policies.*ok +Permissions.*Found 1 fault' "$binary" check
}

step "helm install and upgrade from the registry; the notes of an unpublished chart"
new_cluster
expect 0 "is not published.*docker build.*fencedlock check\$" helm install fencedlock charts/fencedlock --namespace fencedlock --create-namespace
notes=$(helm upgrade fencedlock "${published[@]}" --namespace fencedlock --reset-then-reuse-values 2> /dev/null)
[[ $notes = *'fencedlock check' && $notes != *'not published'* ]] || fail "unexpected notes: $notes"
is_installed "$image@$digest"
# Stands for the next release, whose digest differs.
tar --extract --file "$dist/fencedlock-$version.tgz" --directory "$work"
sed -i "s/$digest/$chart_digest/" "$work/fencedlock/Chart.yaml"
helm upgrade fencedlock "$work/fencedlock" --namespace fencedlock --reuse-values > /dev/null
is_installed "$image@$chart_digest"

step "kubectl apply of install.yaml, and Kustomize"
new_cluster
for _ in first again; do expect 0 'namespace/fencedlock serverside-applied' kubectl apply --server-side -f "$dist/install.yaml"; done
is_installed "$image@$digest"
mkdir "$work/overlay"
cp "$dist/install-named.yaml" "$work/overlay"
printf 'resources: [install-named.yaml]\nimages: [{name: %s, newName: mirror.example/fencedlock}]\n' "$REGISTRY/fencedlock" > "$work/overlay/kustomization.yaml"
expect 0 'fencedlock-named serverside-applied' kubectl apply --server-side --kustomize "$work/overlay"
is_installed "mirror.example/fencedlock:$version@$digest"

step "helm template | kubectl apply, as the manual prints it"
new_cluster
awk '/^#+ / { is_section = /Apply the rendered chart/ } /^```/ { is_shell = /^```sh$/; next } is_section && is_shell' docs/install.md > "$work/manual.sh"
expect 0 'deployment.apps/fencedlock serverside-applied' env "PATH=$FENCEDLOCK_TOOLS:$PATH" IMAGE=mirror.example/fencedlock bash -euo pipefail "$work/manual.sh"
is_installed "mirror.example/fencedlock:$version"
kill "$plane" && wait "$plane" && unset 'servers[-1]'

step "The GitHub release gets every file before users see it, and is never changed"
cat > "$work/bin/gh" << 'G'
#!/usr/bin/env bash
release=${0%/*}/../github
case $2 in
  list) cat "$release/is-draft" 2> /dev/null || true ;;
  create) mkdir "$release" && cat > "$release/notes" && echo true > "$release/is-draft" ;;
  upload) [ -z "${FAIL_UPLOAD:-}" ] && grep -q true "$release/is-draft" && cp "${@:5}" "$release" ;;
  edit) echo false > "$release/is-draft" ;;
  download) cat "$release/SHA256SUMS" ;;
  *) exit 1 ;;
esac
G
chmod +x "$work/bin/gh"
expect 2 '' env FAIL_UPLOAD=1 make publish-github
is "a draft after a failed upload" true "$(cat "$work/github/is-draft")"
expect 0 '' make publish-github
expect 0 "oci://$chart .*$URL/install.yaml .*\($HOMEPAGE/blob/v$version/docs/new.md\)\.\$" cat "$work/github/notes"
expect 0 '' diff --recursive --exclude=notes --exclude=is-draft "$dist" "$work/github"
expect 0 'published already' make publish-github
echo other > "$work/github/SHA256SUMS"
expect 2 'published with other files' make publish-github

step "The audit action downloads the release, and writes SARIF"
# usage: action RELEASE_DIRECTORY PATHS [FAIL_ON]
action() {
  : > "$work/output"
  # This PATH has no fencedlock.
  PATH=/usr/bin:/bin RELEASE_URL=file://$1 AUDIT_PATHS=$2 FAIL_ON=${3:-} SARIF_FILE=$work/audit.sarif RUNNER_TEMP=$work GITHUB_OUTPUT=$work/output \
    .github/actions/audit/audit.sh
}
cp examples/report-writer.yaml "$work/a lock.yaml"
expect 1 '2 locks' action "$dist" "$work/a lock.yaml"$'\nexamples/card-charges.yaml\n'
expect 0 critical-lock-without-boundary jq '.runs[0].results[].ruleId' "$work/audit.sarif"
is "the upload after findings" complete=true "$(cat "$work/output")"
expect 0 '1 lock' action "$dist" "$work/a lock.yaml" never
expect 2 'missing' action "$dist" missing
is "the upload after a failure" "" "$(cat "$work/output")"
expect 2 'does not match' action "$work/github" examples
expect 2 'cannot download' action "$work/missing" examples

step "Each worker library installs from its package, outside the checkout, and uploads with its token"
port=$(free_port)
python3 hack/release/upload_recorder.py "$port" > "$work/uploads" 2> /dev/null &
servers+=($!)
eventually curl --silent "http://127.0.0.1:$port"
upload() { LIBRARY_TOKEN=$2 LIBRARY_URL=http://127.0.0.1:$port/$1 make publish-library "LIBRARY=$1"; }
basic() { echo "Basic $(printf %s "$1" | base64)"; }
use_python() {
  python3 -m venv venv && venv/bin/pip install --quiet --disable-pip-version-check --no-index "$dist"/*.whl &&
    venv/bin/python -c 'import fencedlock, importlib.metadata; print(importlib.metadata.version("fencedlock"))'
}
use_java() {
  echo 'class Main { public static void main(String[] arguments) { System.exit(dev.fencedlock.Fence.current().isPresent() ? 1 : 0); } }' > Main.java
  java -cp "$dist/fencedlock-$version.jar" Main.java &&
    jar --list --file "$dist/fencedlock-spring-boot-starter-$version.jar" | grep 'AutoConfiguration.imports$' &&
    grep '<version>' "$dist/fencedlock-$version.pom"
}
use_node() {
  npm install --prefix . --loglevel=error --no-audit --no-fund "$dist/fencedlock-$version-node.tgz" &&
    node --print 'require("fencedlock"), require("fencedlock/package.json").version'
}
use_ruby() {
  gem install --silent --local --ignore-dependencies --no-document --install-dir gems "$dist"/*.gem &&
    GEM_PATH=$PWD/gems: ruby -e 'require "fencedlock"; puts Fencedlock::VERSION'
}
# Go has no package, so this takes the module's folder alone.
use_go() {
  git -C "$work/checkout" archive --prefix=library/ HEAD:clients/go | tar --extract
  echo 'package main; import ("context"; f "fencedlock.dev/clients/go"); func main() { println(f.Claims(f.WithClaim(context.Background(), "a/b=1@claim"))) }' > main.go
  quiet_go mod init example && quiet_go mod edit -replace fencedlock.dev/clients/go=./library && quiet_go mod tidy && quiet_go run .
}
elsewhere() { cd "$(mktemp -d -p "$work")" && "$@"; }
expect 0 'a/b=1@claim$' elsewhere use_go
node_readme() { tar --extract --to-stdout --file "$dist/fencedlock-$version-node.tgz" package/README.md; }
expect 0 "\($HOMEPAGE/blob/v$version/docs/application.md\)" node_readme
is "the relative links in a packaged README" "" "$(node_readme | grep -F '](../')"
expect 2 'LIBRARY must be' make publish-library LIBRARY=cobol
expect 2 'USER:PASSWORD' upload java token
for library in clients/*/; do
  library=$(basename "$library")
  case $library in
    python) token=pypi-token expected="$(basic __token__:pypi-token) /python" ;;
    java) token=user:pass:word expected="$(basic $token) /java/dev/fencedlock/fencedlock/$version/fencedlock-$version.jar" ;;
    node) token=npm-token expected="Bearer $token /node/fencedlock" ;;
    ruby) token=gem-token expected="$token /ruby/api/v1/gems" ;;
    *) continue ;;
  esac
  expect 0 $version elsewhere "use_$library"
  expect 0 'not uploaded' upload "$library" ''
  expect 1 '' grep " /$library" "$work/uploads"
  expect 0 '' upload "$library" "$token"
  expect 0 "$expected [0-9]{4,}" cat "$work/uploads"
done

echo "publish-test: $passed passed, 0 failed"
