#!/usr/bin/env bash
# Makes .cache/clients: the clients of other languages that the tests run, at the versions of hack/clients/*. What is already made costs
# milliseconds. hack/setup/deps.sh provides the system packages.
#
# usage: hack/setup/build-clients.sh [python|java|go|lock-services|redis|drivers|[java-]migrations|java-older|spring-boot{3,4}|lint|site|libraries|{python,java,go,node}-library|node-{frameworks,extra,prisma}]…      default: python java lock-services redis
# With CLIENTS_RELEASE=COMMIT, each library is built from that release's sources, and is named NAME-COMMIT.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

[ $# != 0 ] || set -- python java lock-services redis drivers
# made DIRECTORY: whether it was completed for what it is named after.
made() { [ -e "$1/complete" ] || { rm -rf "$1" && false; }; }

# usage: environment DIRECTORY REQUIREMENTS: a Python of its own, with the packages of that file.
environment() {
  python3 -m venv "$1"
  "$1/bin/python" -m pip install --quiet --disable-pip-version-check --requirement "$2" >&2
}

python=.cache/python-$(sha256sum hack/clients/python/requirements.txt | cut -c1-16)
build_python() {
  echo "clients: Python with $(xargs < hack/clients/python/requirements.txt)" >&2
  environment "$python" hack/clients/python/requirements.txt
}

java=.cache/java-$(cat hack/clients/java/* | sha256sum | cut -c1-16)
build_java() {
  echo "clients: Java with fabric8 $(sed -n '/kubernetes-client</,/version/s/.*<version>\(.*\)<.*/\1/p' hack/clients/java/pom.xml)" >&2
  mkdir -p "$java"
  mvn --quiet --batch-mode --file hack/clients/java/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$java/lib" >&2
  javac -cp "$java/lib/*" -d "$java/classes" hack/clients/java/Elector.java
}

services=.cache/lock-services-$(cat hack/clients/lock-services/* examples/lock-services/etcd/* | sha256sum | cut -c1-16)
build_services() {
  echo "clients: Hazelcast, ZooKeeper, and a worker for etcd" >&2
  mkdir -p "$services"
  mvn --quiet --batch-mode --file hack/clients/lock-services/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$services/lib" >&2
  (cd examples/lock-services/etcd && quiet_go build -ldflags "-s -w" -o "$OLDPWD/$services/etcd-worker" .)
}

redis=.cache/redis-clients-$(cat hack/clients/redis/* examples/redis/go-redis/* examples/redis/node-redis.mjs | sha256sum | cut -c1-16)
build_redis() {
  echo "clients: redis-py, go-redis, Jedis, Lettuce and node-redis" >&2
  mkdir -p "$redis"
  environment "$redis/python" hack/clients/redis/requirements.txt
  mvn --quiet --batch-mode --file hack/clients/redis/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$redis/lib" >&2
  (cd examples/redis/go-redis && quiet_go build -ldflags "-s -w" -o "$OLDPWD/$redis/go-redis-worker" .)
  # Node looks for packages beside the program.
  cp hack/clients/redis/package*.json examples/redis/node-redis.mjs "$redis"
  (cd "$redis" && npm ci --loglevel=error --no-audit --no-fund) > /dev/null
}

drivers=.cache/drivers-$(cat hack/clients/drivers/*.* | sha256sum | cut -c1-16)
build_drivers() {
  echo "clients: asyncpg, pg8000, Django, SQLAlchemy, JDBC, HikariCP and postgres.js" >&2
  mkdir -p "$drivers"
  cp hack/clients/drivers/{package*.json,write.*} "$drivers"
  environment "$drivers/python" hack/clients/drivers/requirements.txt
  mvn --quiet --batch-mode --file hack/clients/drivers/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$drivers/lib" >&2
  javac -cp "$drivers/lib/*" -d "$drivers/classes" hack/clients/drivers/Write.java
  (cd "$drivers" && npm ci --loglevel=error --no-audit --no-fund) > /dev/null
}

migrations=.cache/migrations-$(sha256sum hack/clients/migrations/requirements.txt | cut -c1-16)
build_migrations() {
  echo "clients: Alembic and Django" >&2
  environment "$migrations" hack/clients/migrations/requirements.txt
}

java_migrations=.cache/java-migrations-$(cat hack/clients/java-migrations/* | sha256sum | cut -c1-16)
build_java_migrations() {
  echo "clients: Flyway and Liquibase" >&2
  mkdir -p "$java_migrations"
  mvn --quiet --batch-mode --file hack/clients/java-migrations/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$java_migrations/lib" >&2
  javac -cp "$java_migrations/lib/*" -d "$java_migrations/classes" hack/clients/java-migrations/Migrate.java
}

lint=.cache/lint-$(cat hack/clients/*/requirements.txt | sha256sum | cut -c1-16)
build_lint() {
  echo "clients: mypy, ruff and typos" >&2
  environment "$lint" hack/clients/lint/requirements.txt
}

site=.cache/site-$(cat hack/clients/site/* | sha256sum | cut -c1-16)
build_site() {
  echo "clients: Zensical and Mermaid" >&2
  environment "$site/python" hack/clients/site/zensical.txt
  cp hack/clients/site/package*.json "$site"
  (cd "$site" && npm ci --ignore-scripts --loglevel=error --no-audit --no-fund) > /dev/null
}

libraries=.cache/libraries-$(cat hack/clients/libraries/* | sha256sum | cut -c1-16)
build_libraries() {
  echo "clients: Django, SQLAlchemy, MySQL drivers, ShedLock, Redisson, HikariCP and ESLint" >&2
  environment "$libraries/python" hack/clients/libraries/requirements.txt
  mvn --quiet --batch-mode --file hack/clients/libraries/pom.xml dependency:copy-dependencies "-DoutputDirectory=$PWD/$libraries/lib" >&2
  cp hack/clients/libraries/{package*.json,eslint.config.mjs} "$libraries"
  (cd "$libraries" && npm ci --loglevel=error --no-audit --no-fund) > /dev/null
}

# usage: provide_python_drivers VERSIONS: the packages of that file, for PYTHONPATH.
provide_python_drivers() {
  requirements=hack/clients/python-drivers/$1.txt
  python_drivers=.cache/python-drivers-$(sha256sum "$requirements" | cut -c1-16)
  provide libraries "$libraries" build_libraries
  provide "python-drivers-$1" "$python_drivers" build_python_drivers
}
build_python_drivers() {
  "$libraries/python/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --target "$python_drivers" --requirement "$requirements" >&2
}

# The packages of the worker libraries. Each is named after a hash of its sources.
library_sources=clients release=${CLIENTS_RELEASE:+-$CLIENTS_RELEASE}
if [ -n "$release" ]; then
  released=$(hack/setup/released-files.sh "$CLIENTS_RELEASE")
  library_sources=${released#"$PWD"/}/clients
fi
sources_hash() { find "$@" \( -name target -o -name __pycache__ -o -name node_modules \) -prune -o -type f -print | sort | xargs sha256sum | sha256sum | cut -c1-16; }

python_library=.cache/python-library-$(sources_hash "$library_sources/python")
build_python_library() {
  python3 -m venv "$python_library/build"
  "$python_library/build/bin/python" -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$python_library" "./$library_sources/python" >&2
  rm -r "$python_library/build"
}

# Maven runs for seconds, so the JVM's optimising compiler would only cost time.
quick_mvn() { MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" mvn --quiet --batch-mode "$@" >&2; }

java_modules=(java spring-boot-starter)
java_library=.cache/java-library-$(sources_hash "${java_modules[@]/#/$library_sources/}")
build_java_library() {
  local module
  for module in "${java_modules[@]}"; do
    mkdir -p "$java_library/$module"
    cp -r "$library_sources/$module"/{pom.xml,src} "$java_library/$module"
  done
  cp "$library_sources/pom.xml" "$java_library"
  quick_mvn --file "$java_library/pom.xml" --projects java,spring-boot-starter resources:resources compiler:compile jar:jar \
    dependency:copy-dependencies -DoutputDirectory=lib
  ln -s java/lib "$java_library/lib"
  cp "$java_library"/java/target/fencedlock-*.jar "$java_library/fencedlock.jar"
  cp "$java_library"/spring-boot-starter/target/fencedlock-*.jar "$java_library/starter.jar"
}

# usage: provide_jars NAME SOURCE MAVEN_ARGUMENT…: what Maven copies for the pom.xml in that directory.
provide_jars() {
  local pom=$2/pom.xml arguments=("${@:3}") jars
  jars=.cache/$1-$(sha256sum "$pom" | cut -c1-16)
  provide "$1" "$jars" copy_jars
}
copy_jars() {
  mkdir -p "$jars"
  cp "$pom" "$jars"
  quick_mvn --file "$jars/pom.xml" "${arguments[@]}"
}

go_library=.cache/go-library-$(sources_hash "$library_sources/go")
build_go_library() {
  # A module proxy on disk. Go caches each version permanently, so the version contains the hash.
  local module=fencedlock.dev/clients/go version=v0.1.0-h${go_library##*-}
  local versions=proxy/$module/@v
  mkdir -p "$go_library/$versions" "$go_library/${module%/*}"
  cp -r "$library_sources/go" "$go_library/$module@$version"
  cp "$library_sources/go/go.mod" "$go_library/$versions/$version.mod"
  echo "{\"Version\": \"$version\"}" > "$go_library/$versions/$version.info"
  (cd "$go_library" && find "$module@$version" -type f -exec jar --create --no-manifest --file "$versions/$version.zip" {} +)
}

go_leader=.cache/go-leader-$(sources_hash clients/go examples/clients/go)
build_go_leader() {
  mkdir -p "$go_leader"
  (cd examples/clients/go && quiet_go build -ldflags "-s -w" -o "$OLDPWD/$go_leader/worker" .)
}

node_library=.cache/node-library-$(sources_hash "$library_sources/node")
build_node_library() {
  mkdir -p "$node_library"
  tar --create --directory "$library_sources/node" --exclude node_modules --exclude dist --exclude '*.tgz' . | tar --extract --directory "$node_library"
  # Packing runs tsc.
  (cd "$node_library" && npm ci --ignore-scripts --loglevel=error --no-audit --no-fund && npm pack --loglevel=error) >&2
}

# usage: provide_npm NAME SOURCE: the packages of the lock file in that directory.
provide_npm() {
  local source=$2 directory
  directory=.cache/$1-$(cat "$2"/package*.json | sha256sum | cut -c1-16)
  provide "$1" "$directory" install_npm
}
install_npm() {
  mkdir -p "$directory"
  cp "$source"/package*.json "$directory"
  (cd "$directory" && npm ci --ignore-scripts --loglevel=error --no-audit --no-fund) > /dev/null
}

# usage: provide NAME DIRECTORY BUILD_FUNCTION
provide() {
  {
    # A concurrent call would delete the unfinished directory, and Maven's local repository is not safe for concurrent downloads.
    [ -e "$2/complete" ] || flock 9
    if ! made "$2"; then
      "$3" 9>&-
      touch "$2/complete"
    fi
    ln -sfn "../${2##*/}" ".cache/clients/$1"
  } 9> .cache/clients/lock
}

mkdir -p .cache/clients
for name in "$@"; do
  case $name in
    python) provide "$name" "$python" build_python ;;
    java) provide "$name" "$java" build_java ;;
    lock-services) provide "$name" "$services" build_services ;;
    redis) provide "$name" "$redis" build_redis ;;
    drivers) provide "$name" "$drivers" build_drivers ;;
    migrations) provide "$name" "$migrations" build_migrations ;;
    java-migrations) provide "$name" "$java_migrations" build_java_migrations ;;
    lint) provide "$name" "$lint" build_lint ;;
    site) provide "$name" "$site" build_site ;;
    libraries) provide "$name" "$libraries" build_libraries ;;
    python-drivers-current | python-drivers-oldest) provide_python_drivers "${name##*-}" ;;
    python-library) provide "$name$release" "$python_library" build_python_library ;;
    java-library) provide "$name$release" "$java_library" build_java_library ;;
    spring-boot[34]) provide_jars "$name" hack/clients/spring "-P${name#spring-}" dependency:copy-dependencies@{example,all} ;;
    java-older) provide_jars "$name" hack/clients/java-older dependency:copy-dependencies -DoutputDirectory=lib ;;
    go-library) provide "$name$release" "$go_library" build_go_library ;;
    node-library) provide "$name$release" "$node_library" build_node_library ;;
    node-frameworks) provide_npm "$name" tests/clients/workers/node ;;
    node-extra | node-prisma) provide_npm "$name" "tests/clients/workers/node/${name#node-}" ;;
    go) provide "$name" "$go_leader" build_go_leader ;;
    *) echo "clients: unknown client $name" >&2; exit 1 ;;
  esac
done
