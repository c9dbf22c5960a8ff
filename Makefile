# The commands of this project. `make help` lists them.
SHELL := bash
.DEFAULT_GOAL := help
CARGO ?= cargo
TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)
# The server tests wait as much as they compute, so more of them run at once than there are cores.
CLUSTER_TEST_THREADS ?= 6
# The commit of the last release.
RELEASES := $(shell tail -n 1 tests/compat/releases.txt)

EVERYDAY := deps demo check test generate lint
PRINT_HELP = awk -F':.*\#\# ' '{printf "  make %-28s %s\n", $$1, $$2}'
.PHONY: help
help: ## list the commands
	@echo 'Everyday commands:'
	@for target in $(EVERYDAY); do grep -h "^$$target:.*## " $(MAKEFILE_LIST); done | $(PRINT_HELP)
	@printf '\nOther commands:\n'
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | grep -v $(EVERYDAY:%=-e ^%:) | sort -t : -k 1,1 | $(PRINT_HELP)

# Each suite belongs to one group, and docs/development/testing.md says what each group protects. `make test` is the group main.
# In `a+b,c`, b and then c run beside a. Fault injection and the controllers of e2e have deadlines, so they run alone.
TEST_GROUPS := main code stores mysql cluster libraries upgrades faults pods release
GROUP_main := build-tests+tools,test-scripts,test-alerts test-postgres+test-redis,test-helm test-mysql+test-fast test-cluster \
  test-pods,test-differential+test-demo test-drill test-campaign
GROUP_code := test-clients-core,lint-others+lint-rust,lint-rustdoc
GROUP_stores := test-postgres-extended+test-mysql-extended,test-redis-extended,test-redis-all test-postgres-tools test-postgres-all test-drill-all
GROUP_mysql := test-mysql-all
GROUP_cluster := test-cluster-extended test-controllers+test-gitops test-oldest test-newest
GROUP_libraries := test-clients-all+test-clients-mysql
GROUP_upgrades := test-clients-released+test-compat test-campaign-upgrade
GROUP_faults := test-campaign-all test-campaign-detection test-campaign-routine test-differential-all+test-differential-detection
GROUP_pods := e2e
GROUP_release := site test-features test-benches test-install test-publish test-dist e2e-release

# Cargo selects the dependencies' features anew for each command. So that nothing is compiled twice, every debug build here and in hack/
# names the workspace, and a test or an example.
BUILD := $(CARGO) build --locked --workspace --bins --example controller
TEST := $(CARGO) test --locked --workspace
# Runs a server suite, and prints the duration of each test. That option is unstable, so the test binary, and not the compiler, gets
# RUSTC_BOOTSTRAP. usage: $(call SERVER_TESTS,SUITE,THREADS)
SERVER_TESTS = $(TEST) --config "target.'cfg(all())'.runner='env RUSTC_BOOTSTRAP=1'" --test $(1) -- \
  -Zunstable-options --report-time --test-threads=$(2) $(TESTS)
# The tests in modules named `extended` are no part of `make test`.
MAIN_TESTS := --skip extended::
EXTENDED_TESTS := $(if $(TESTS),,extended::)
# Runs a benchmark with the static binary that `make install` builds.
BENCH := program=$$(hack/build/program.sh) && FENCEDLOCK_BENCH_PROGRAM=$$program $(CARGO) bench --locked --bench
BUILD_PEER := set -o pipefail && . hack/lib.sh && cd benches/peer && quiet_go build -ldflags "-s -w" -o ../../.cache/bench/peer .
bench-%: export GO_OPTIMISE := 1
# Incremental data and line tables would add a half to the first build of our crates. A panic still names its line.
demo test test-group test-all: export CARGO_INCREMENTAL ?= 0
demo test test-group test-all: export CARGO_PROFILE_DEV_DEBUG ?= 0

.PHONY: deps
deps: ## install the system packages that the tests need; without root, print the command
	@hack/setup/deps.sh

.PHONY: demo
demo: ## audit the examples, then fence stalled workers on a real control plane; KEEP=1 leaves it running
	@hack/demo/first.sh
	@hack/demo/stories.sh

.PHONY: test
test: ## test the user's main path and every guard, and print a table of results
	@hack/test/run-suites.sh $(GROUP_main)

.PHONY: test-group
test-group: ## run one group of suites: GROUP=stores; without GROUP, list the groups
	@hack/test/run-suites.sh $(or $(GROUP_$(GROUP)),$(error GROUP must be one of: $(TEST_GROUPS)))

.PHONY: test-all
test-all: ## run every group; takes hours
	@hack/test/run-suites.sh $(foreach group,$(TEST_GROUPS),$(GROUP_$(group)))

.PHONY: build-tests
build-tests: ## compile the program and all Rust tests
	$(CARGO) build --locked --workspace --bins --examples --tests
	$(TEST) --no-run $(addprefix --test=,cluster helm mysql postgres redis)

.PHONY: check
check: ## run formatting, clippy, the unit tests and one part's server tests: PART=postgres; without PART, list the parts
	@hack/test/check.sh '$(PART)'

.PHONY: test-fast
test-fast: ## run the tests that need only Rust
	$(TEST) --no-fail-fast

.PHONY: test-scripts
test-scripts: ## test the set-up scripts, and that the version is that of no recorded release
	@hack/test/scripts.sh

.PHONY: test-alerts
test-alerts: ## test the chart's alerts with promtool
	@hack/setup/deps.sh $@
	hack/test/alerts.sh

.PHONY: test-gitops
test-gitops: ## test the health checks for Argo CD and Flux
	@hack/setup/deps.sh $@
	hack/test/gitops.sh

# The stores' suites run the program, which Cargo builds only for the root package's tests. So each starts with $(BUILD).
.PHONY: test-postgres
test-postgres: ## test on real PostgreSQL servers
	@hack/setup/deps.sh $@
	@hack/setup/build-clients.sh python
	$(BUILD)
	$(call SERVER_TESTS,postgres,6) $(MAIN_TESTS)

.PHONY: test-postgres-extended
test-postgres-extended: ## test PostgreSQL under load, with other tools, and in its newest version
	@hack/setup/deps.sh $@
	@hack/setup/build-clients.sh python migrations
	@hack/servers/postgres/binaries.sh newest > /dev/null
	$(BUILD)
	$(call SERVER_TESTS,postgres,6) $(EXTENDED_TESTS)

.PHONY: test-postgres-all
test-postgres-all: ## test on every supported major version of PostgreSQL
	@hack/setup/deps.sh $@
	@hack/setup/build-clients.sh python
	$(BUILD)
	$(TEST) --test postgres servers:: -- --ignored
	for major in 14 15 16 17 18; do POSTGRES_MAJOR=$$major $(TEST) --test postgres -- shared:: --skip shared::keys:: --skip shared::tables:: || exit; done

.PHONY: test-postgres-tools
test-postgres-tools: ## run pg_upgrade, pg_repack, Flyway and Liquibase against a guarded database
	@hack/setup/deps.sh $@
	@hack/setup/build-clients.sh java-migrations
	$(BUILD)
	$(call SERVER_TESTS,postgres,2) --ignored tools::

.PHONY: test-mysql
test-mysql: ## test on real MariaDB servers
	@hack/setup/deps.sh $@
	$(BUILD)
	$(call SERVER_TESTS,mysql,4) $(MAIN_TESTS)

.PHONY: test-mysql-extended
test-mysql-extended: ## test MariaDB under load, and with other tools
	@hack/setup/deps.sh $@
	$(BUILD)
	$(call SERVER_TESTS,mysql,4) $(EXTENDED_TESTS)
	$(call SERVER_TESTS,mysql,2) --ignored --skip mysql_only_

MYSQL_VERSIONS := 8.4 9.6
.PHONY: test-mysql-all
test-mysql-all: ## run all tests of the MySQL guard on MySQL 8.4 and 9.6
	@hack/setup/deps.sh $@
	$(BUILD)
	for version in $(MYSQL_VERSIONS); do \
	  MYSQL_SERVER=$$(hack/servers/mysql/server.sh $$version) && MYSQL_DUMP=$$(hack/servers/mysql/server.sh $$version mysqldump) && export MYSQL_SERVER MYSQL_DUMP && \
	  $(call SERVER_TESTS,mysql,4) --include-ignored || exit; \
	done

.PHONY: test-redis
test-redis: ## test on real Redis servers
	@hack/setup/deps.sh $@
	$(BUILD)
	$(call SERVER_TESTS,redis,2) $(MAIN_TESTS)

.PHONY: test-redis-extended
test-redis-extended: ## test the Redis guard with the clients of four languages
	@hack/setup/deps.sh $@
	@hack/setup/build-clients.sh redis
	$(BUILD)
	$(call SERVER_TESTS,redis,2) $(EXTENDED_TESTS)

.PHONY: test-redis-all
test-redis-all: ## run the Redis suite on Valkey
	valkey=$$(hack/servers/redis/valkey.sh) && REDIS_SERVER=$$valkey $(MAKE) test-redis test-redis-extended

.PHONY: test-clients
test-clients: ## test the worker libraries, their examples and the recipes on real servers
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/clients-test.sh

.PHONY: test-clients-core
test-clients-core: ## run the core scenarios with every worker library
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/clients-test.sh -m core

.PHONY: test-clients-mysql
test-clients-mysql: ## run the worker libraries' scenarios on MySQL 8.4 and 9.6
	@hack/setup/deps.sh $@
	$(BUILD)
	for version in $(MYSQL_VERSIONS); do \
	  server=$$(hack/servers/mysql/server.sh $$version) && MYSQL_SERVER=$$server CLIENTS_ALL=1 hack/clients-test.sh -k 'test_mysql or on_mysql' || exit; \
	done

.PHONY: test-clients-all
test-clients-all: ## run every scenario with every integration of the worker libraries, and with other framework versions
	@hack/setup/deps.sh test-clients
	$(BUILD)
	CLIENTS_ALL=1 hack/clients-test.sh

.PHONY: test-clients-released
test-clients-released: ## run every scenario with the released worker libraries against the current guards
	@hack/setup/deps.sh test-clients
	$(BUILD)
	for commit in $(RELEASES); do \
	  files=$$(hack/setup/released-files.sh $$commit) || exit; \
	  [ ! -d "$$files/clients" ] || CLIENTS_RELEASE=$$commit hack/clients-test.sh || exit; \
	done

.PHONY: test-differential
test-differential: ## play a minute of random histories against guarded and unguarded databases, and compare the results
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/differential.sh --seeds 9-11,27

.PHONY: test-differential-all
test-differential-all: ## the same with more histories, and also on MySQL 8.4
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/differential.sh --seeds 1-48
	MYSQL_SERVER=$$(hack/servers/mysql/server.sh 8.4) && export MYSQL_SERVER && hack/test/differential.sh --stores mysql --seeds 1-36

.PHONY: test-differential-detection
test-differential-detection: ## check that those histories find the known faults of release 812825b
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/differential-detection.sh

.PHONY: test-drill
test-drill: ## drill correct workers and their defective twins on PostgreSQL, MariaDB, Redis and an HTTP service
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/drill.sh -m 'not slow'

.PHONY: test-drill-all
test-drill-all: ## the same with every twin on every store and on MongoDB, and with each correct worker 20 times
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/drill.sh

.PHONY: test-helm
test-helm: ## test the rendered chart, and the audit of charts and kustomizations
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh > /dev/null
	$(call SERVER_TESTS,helm,2)

# Many control planes run at once. With one thread each, they spend less CPU time on waking up.
.PHONY: test-cluster
test-cluster: ## test on a real control plane
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh > /dev/null
	@hack/setup/build-clients.sh python python-library
	GOMAXPROCS=1 $(call SERVER_TESTS,cluster,$(CLUSTER_TEST_THREADS)) $(MAIN_TESTS)

.PHONY: test-cluster-extended
test-cluster-extended: ## test the operator with other clients and lock services, and the commands that inspect a cluster
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh > /dev/null
	@hack/setup/build-clients.sh python python-library go java java-library lock-services drivers
	GOMAXPROCS=1 $(call SERVER_TESTS,cluster,$(CLUSTER_TEST_THREADS)) $(EXTENDED_TESTS)

.PHONY: test-controllers
test-controllers: ## test the guards with kube-controller-manager
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh --with-controller-manager > /dev/null
	$(call SERVER_TESTS,cluster,2) --ignored --skip compat::

.PHONY: test-compat
test-compat: ## upgrade and roll back the last release with its binary
	@hack/setup/deps.sh test-cluster
	@hack/setup/build-tools.sh > /dev/null
	OLDER_RELEASE=$$(hack/setup/older-release.sh) && export OLDER_RELEASE && $(call SERVER_TESTS,cluster,2) --ignored compat::

.PHONY: test-demo
test-demo: ## check the demo's output and clean-up
	@hack/setup/deps.sh $@
	hack/demo/test.sh

.PHONY: lint-rustdoc
lint-rustdoc: ## check rustdoc's warnings
	RUSTDOCFLAGS='--deny warnings' $(CARGO) doc --locked --workspace --no-deps --lib --example controller

.PHONY: test-install
test-install: ## from outside the checkout, run `cargo install --git` and build a worker with each Cargo feature
	@hack/setup/deps.sh $@
	hack/test/install.sh

.PHONY: test-oldest
test-oldest: ## test on the oldest supported Kubernetes, and with Helm 3
	@hack/setup/deps.sh $@
	@hack/test/oldest.sh

.PHONY: test-newest
test-newest: ## run test-cluster on the newest supported Kubernetes, even if that has to be compiled
	$(MAKE) test-cluster MIN_KUBERNETES=newest

.PHONY: test-pods
test-pods: ## run the quickstart with real pods: install the chart, and see a stalled pod refused; needs what e2e needs
	hack/e2e/run.sh quickstart

.PHONY: e2e
e2e: ## test the image and the chart with real pods; needs root, or a disposable cluster in E2E_CONTEXT
	hack/e2e/run.sh

.PHONY: e2e-release
e2e-release: ## the same, with the optimised static binary that a release ships
	E2E_IMAGE=release FENCEDLOCK_PROFILE=dist hack/e2e/run.sh

.PHONY: site
site: ## check all links, and build the manual into target/site; with HOMEPAGE=https://…, links to other files lead there
	@hack/setup/deps.sh $@
	hack/site/build.sh

.PHONY: install
install: ## on Linux, compile one static binary: install it as the CLI, and leave it for hack/Containerfile and `make image`
	program=$$(FENCEDLOCK_PROFILE=$(PROFILE) hack/build/program.sh --install) && cp "$$program" target/image/fencedlock

.PHONY: image
image: ## build the container image without Docker, as an OCI tar; PROFILE=fast does not optimise
	FENCEDLOCK_PROFILE=$(PROFILE) hack/build/image.sh

# The release scripts read REGISTRY, URL and their other settings from the environment, where make puts its arguments.
.PHONY: version
version: ## set the version everywhere, and give it the changelog's unreleased changes: VERSION=1.2.3
	python3 hack/release/version.py set '$(VERSION)'

.PHONY: next-version
next-version: ## set the version everywhere, and leave the changelog open: VERSION=1.2.4
	python3 hack/release/version.py next '$(VERSION)'

.PHONY: program
program: ## build this machine's binary of a release into target/programs, for `make dist PROGRAMS=…` on another machine
	FENCEDLOCK_PROFILE=dist hack/release/dist-program.sh target/programs

.PHONY: dist
dist: ## build the release files into target/dist; REGISTRY=… and URL=https://… say where they will be published
	@hack/setup/deps.sh $@
	FENCEDLOCK_PROFILE=dist hack/release/dist.sh

.PHONY: publishable
publishable: ## check the settings of `make publish`, the version and the changelog; TAG=v1.2.3 must match the version
	@hack/release/publish.sh --check

.PHONY: publish
publish: publishable ## build the release files, and push the image and the chart: REGISTRY=… URL=https://… [SIGN=KEY]
	@$(MAKE) --no-print-directory dist
	hack/release/publish.sh

.PHONY: publish-github
publish-github: ## upload target/dist as the GitHub release of this version
	hack/release/publish-github.sh

.PHONY: publish-library
publish-library: ## upload a worker library from target/dist, if its credentials are set: LIBRARY=python, java, node or ruby
	hack/release/publish-library.sh '$(LIBRARY)'

.PHONY: test-publish
test-publish: ## publish to a registry on the loopback address, and install from it on a real control plane
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/release/publish-test.sh

.PHONY: test-dist
test-dist: ## install and upgrade from the release files and from a registry, and check that they are reproducible; needs root. PROFILE=fast does not optimise
	FENCEDLOCK_PROFILE=$(or $(PROFILE),dist) hack/release/dist-test.sh

.PHONY: advisories
advisories: ## check the crates against the RustSec advisory database; needs internet access
	hack/lint/run.sh advisories

.PHONY: bench
bench: ## run all benchmarks; writes benches/results/latest.json
	$(MAKE) bench-postgres bench-mysql bench-redis bench-locks bench-fleet bench-objects bench-controllers bench-audit bench-drill

.PHONY: test-benches
test-benches: export FENCEDLOCK_BENCH_TINY := 1
test-benches: ## run every benchmark once at a tiny size, without optimisation; saves no result
	@hack/setup/deps.sh $@ test-clients
	@hack/setup/build-tools.sh > /dev/null
	$(BUILD_PEER)
	$(TEST) --no-fail-fast --bench '*'
	$(TEST) --bench controllers -- rbac

.PHONY: bench-locks
bench-locks: tools ## measure the operator with 10,000 locks, or only LOCKS=many or annotations; writes benches/results/latest.json
	$(BUILD_PEER)
	$(BENCH) locks -- $(LOCKS)

.PHONY: bench-fleet
bench-fleet: tools ## measure 1,000 PostgreSQL and 100 MySQL boundaries, or the parts in FLEET (benches/README.md); writes benches/results/latest.json
	@hack/setup/deps.sh bench-postgres bench-mysql
	$(BENCH) fleet -- $(FLEET)

.PHONY: bench-audit
bench-audit: ## measure the audit of 10,000 and 100,000 manifests, and of source code; writes benches/results/latest.json
	@hack/setup/deps.sh $@
	$(BENCH) audit

.PHONY: bench-objects
bench-objects: tools ## measure the overhead of the guard for Kubernetes objects; writes benches/results/latest.json
	$(BENCH) objects

.PHONY: bench-controllers
bench-controllers: tools ## measure the overhead and failover time of the ServiceAccount guard, and the memory beside many Roles; writes benches/results/latest.json
	$(BENCH) controllers
	$(BENCH) controllers -- rbac

.PHONY: bench-postgres
bench-postgres: tools ## measure writes, holds and takeovers with the PostgreSQL guard; writes benches/results/latest.json
	@hack/setup/deps.sh $@ test-clients
	$(BENCH) postgres

.PHONY: bench-mysql
bench-mysql: ## measure writes, takes and holds on MariaDB and MySQL 8.4, and the guard's memory; writes benches/results/latest.json
	@hack/setup/deps.sh $@ test-clients
	$(BENCH) mysql -- writes holds counts
	MYSQL_SERVER=$$(hack/servers/mysql/server.sh 8.4) && export MYSQL_SERVER && $(BENCH) mysql -- writes takes holds memory

.PHONY: bench-redis
bench-redis: ## measure the overhead of the Redis guard; writes benches/results/latest.json
	@hack/setup/deps.sh $@
	$(BENCH) redis

.PHONY: bench-drill
bench-drill: ## measure what a drill adds to the user's commands at each point; writes benches/results/latest.json
	@hack/setup/deps.sh bench-redis
	$(BENCH) drill

SEED ?= 1
STEPS ?= 1000
# Two cores need an optimised binary. It is not the static one, whose clock libfaketime cannot change.
CAMPAIGN_ALL := $(CARGO) build --locked --release && hack/test/campaign.sh --all --binary $(TARGET_DIR)/release/fencedlock
.PHONY: campaign
campaign: ## run randomized fault injection against real servers: SEED=1 STEPS=1000
	@hack/setup/deps.sh $@
	$(CAMPAIGN_ALL) --seed $(SEED) --steps $(STEPS)

.PHONY: campaign-routine
campaign-routine: ## run random routine operations against real servers, and check that they raise no alarm: SEED=1 STEPS=1000
	@hack/setup/deps.sh $@
	$(CARGO) build --locked --release
	hack/test/campaign.sh --routine --binary $(TARGET_DIR)/release/fencedlock --seed $(SEED) --steps $(STEPS)

.PHONY: test-campaign
test-campaign: ## run two minutes of fault injection with a fixed seed
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/campaign.sh --seed 28 --steps 120

.PHONY: test-campaign-all
test-campaign-all: ## the same, with every kind of lock and fault
	@hack/setup/deps.sh $@
	$(CAMPAIGN_ALL) --seed 453 --steps 120
	hack/test/campaign.sh --binary $(TARGET_DIR)/release/fencedlock --locks j,k --seed 1 --steps 120

.PHONY: test-campaign-upgrade
test-campaign-upgrade: ## inject faults during an upgrade from each earlier release
	@hack/setup/deps.sh $@
	$(BUILD)
	for commit in $(RELEASES); do \
	  older=$$(hack/setup/older-release.sh) && hack/test/campaign.sh --seed 21 --steps 100 --upgrade-from "$$older" || exit; \
	done

.PHONY: test-campaign-detection
test-campaign-detection: ## check that fault injection finds the known faults of earlier releases, and none in this code
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/campaign-detection.sh

.PHONY: test-campaign-routine
test-campaign-routine: ## check that routine operations show the false alarms of release 92b3672, and none in this code
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/test/campaign-routine.sh

.PHONY: test-deep
test-deep: ## check the models with longer histories; takes minutes
	$(CARGO) test --locked --profile bench --test model -- --ignored --nocapture

.PHONY: fuzz
fuzz: ## fuzz each of our four parsers for ten minutes; needs a C++ compiler
	hack/test/fuzz.sh

.PHONY: lint
lint: lint-rust lint-others ## check formatting, clippy, licences, spelling, links, shell, Go, Python, Java, JavaScript and Ruby

.PHONY: lint-rust
lint-rust:
	$(CARGO) fmt --all --check
	$(CARGO) clippy --locked --workspace --all-targets -- --deny warnings

.PHONY: lint-others
lint-others:
	@hack/setup/deps.sh $@
	hack/lint/run.sh

.PHONY: test-features
test-features: ## run clippy on the Cargo features that users can select alone
	$(CARGO) clippy --locked --lib --no-default-features --features client -- --deny warnings
	$(CARGO) clippy --locked --lib --no-default-features --features ledger -- --deny warnings
	$(CARGO) clippy --locked --bins --no-default-features --features audit -- --deny warnings

.PHONY: tools
tools: ## download or build the control plane, Helm and the test helpers
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh > /dev/null

.PHONY: generate
generate: ## regenerate the CRDs, the reference pages, the chart's README and the demo's manifests
	$(BUILD)
	$(TARGET_DIR)/debug/fencedlock crds --write crds
	$(TARGET_DIR)/debug/fencedlock crds --write charts/fencedlock/files/crds
	GENERATE=1 $(TEST) --lib is_current
	hack/demo/render.sh rights > hack/demo/rights.yaml
	hack/demo/render.sh writers > hack/demo/writers.yaml
	python3 hack/build/chart_readme.py

.PHONY: clean
clean: ## remove build output and downloaded tools
	$(CARGO) clean
	rm -rf .cache
