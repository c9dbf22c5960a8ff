# The commands of this project. `make help` lists them.
SHELL := bash
.DEFAULT_GOAL := help
CARGO ?= cargo
TARGET_DIR := $(or $(CARGO_TARGET_DIR),target)

# Cargo selects the dependencies' features anew for each command. So that nothing is compiled twice, every debug build here and in hack/
# names the workspace, and a test or an example.
BUILD := $(CARGO) build --locked --workspace --bins --example controller
TEST := $(CARGO) test --locked --workspace
# Incremental data and line tables would add a half to the first build of our crates. A panic still names its line.
demo test test-group test-all: export CARGO_INCREMENTAL ?= 0
demo test test-group test-all: export CARGO_PROFILE_DEV_DEBUG ?= 0

# --- Variants: `make test-postgres VARIANT=extended` runs the suite test-postgres.extended.

VARIANTS_test-postgres := extended tools all
VARIANTS_test-mysql := extended all
VARIANTS_test-redis := extended all
VARIANTS_test-cluster := extended controllers oldest newest
VARIANTS_test-clients := core all mysql released
VARIANTS_test-drill := all
VARIANTS_test-differential := all detection
VARIANTS_test-campaign := all upgrade detection routine
VARIANTS_campaign := routine
VARIANTS_e2e := release
VARIANTS_lint := rust rustdoc others
VARIANTS_bench := postgres mysql redis locks fleet objects controllers audit drill

# Only the command line selects a variant. Some containers have an environment variable of this name.
VARIANT :=
SUITE = $@$(VARIANT:%=.%)
ifneq ($(VARIANT),)
  $(foreach goal,$(MAKECMDGOALS),$(if $(filter-out $(VARIANTS_$(goal)),$(VARIANT))$(word 2,$(VARIANT)),\
    $(error $(goal) has no variant "$(VARIANT)". Its variants: $(or $(VARIANTS_$(goal)),none))))
endif

# --- Groups: each suite belongs to one, and docs/development/testing.md says what each protects.

# In `a+b,c`, b and then c run beside a. Fault injection and the controllers of e2e have deadlines, so they run alone.
TEST_GROUPS := main code stores mysql cluster libraries upgrades faults pods release
GROUP_main := build-tests+tools,test-scripts,test-alerts test-postgres+test-redis,test-helm test-mysql+test-fast test-cluster \
  test-pods,test-differential+test-demo test-drill
GROUP_code := test-clients.core+lint.rust,lint.others
GROUP_stores := test-postgres.extended+test-mysql.extended,test-redis.extended,test-redis.all test-postgres.tools test-postgres.all test-drill.all
GROUP_mysql := test-mysql.all
GROUP_cluster := test-cluster.extended test-cluster.controllers+test-gitops test-cluster.oldest test-cluster.newest test-campaign
GROUP_libraries := test-clients.all+test-clients.mysql
GROUP_upgrades := test-clients.released+test-compat test-campaign.upgrade
GROUP_faults := test-campaign.all test-campaign.detection test-campaign.routine test-differential.all+test-differential.detection
GROUP_pods := e2e
GROUP_release := site lint.rustdoc test-features test-benches test-install test-static test-publish test-dist e2e.release

##@ Everyday commands

.PHONY: help deps demo check test generate lint

help: ## list the commands
	@awk -F ':.*## | := ' '/^VARIANTS_/ { variants[substr($$1, 10)] = $$2 } /^##@ / { printf "\n%s:\n", substr($$0, 5) } \
	  /^[a-z0-9-]+:.*## / { printf "  make %-18s %s\n", $$1, $$2; if ($$1 in variants) printf "%28sVARIANT: %s\n", "", variants[$$1] }' Makefile

deps: ## install the system packages that the tests need; without root, print the command
	@hack/setup/deps.sh

demo: ## list the locks of a cluster, audit the examples, then fence stalled workers on a real control plane; KEEP=1 leaves it running
	@hack/demo/build.sh
	@hack/demo/stories.sh

check: ## run formatting, clippy, the unit tests and one part's server tests: PART=postgres; without PART, list the parts
	@hack/test/check.sh '$(PART)'

test: ## test the user's main path and every guard, and print a table of results
	@hack/test/run-suites.sh $(GROUP_main)

generate: ## regenerate the CRDs, the reference pages, the libraries' guard, the chart's README and the demo's manifests
	$(BUILD)
	$(TARGET_DIR)/debug/fencedlock crds --write crds
	$(TARGET_DIR)/debug/fencedlock crds --write charts/fencedlock/files/crds
	GENERATE=1 $(TEST) --lib is_current
	hack/demo/render.sh rights > hack/demo/rights.yaml
	hack/demo/render.sh writers > hack/demo/writers.yaml
	python3 hack/build/chart_readme.py

lint: ## check formatting, clippy, rustdoc, licences, spelling, links, shell, Go, Python, Java, JavaScript and Ruby
	@hack/setup/deps.sh $(SUITE)
	hack/lint/run.sh $(or $(VARIANT),$(VARIANTS_lint))

##@ Build

.PHONY: install image site tools build-tests clean

install: ## on Linux, compile one static binary: install it as the CLI, and leave it for hack/Containerfile and `make image`
	program=$$(FENCEDLOCK_PROFILE=$(PROFILE) hack/build/program.sh --install) && cp "$$program" target/image/fencedlock

image: ## build the container image without Docker, as an OCI tar; PROFILE=fast does not optimise
	FENCEDLOCK_PROFILE=$(PROFILE) hack/build/image.sh

site: ## check all links, and build the manual into target/site; with HOMEPAGE=https://…, links to other files lead there
	@hack/setup/deps.sh $@
	hack/site/build.sh

tools: ## download or build the control plane, Helm and the test helpers
	@hack/setup/deps.sh $@
	@hack/setup/build-tools.sh > /dev/null

build-tests: ## compile the program and all Rust tests
	$(CARGO) build --locked --workspace --bins --examples --tests
	$(TEST) --no-run $(addprefix --test=,cluster helm mysql postgres redis)

clean: ## remove build output and downloaded tools
	$(CARGO) clean
	rm -rf .cache

##@ Groups of suites

.PHONY: test-group test-all

test-group: ## run one group of suites: GROUP=stores; without GROUP, list the groups
	@hack/test/run-suites.sh $(or $(GROUP_$(GROUP)),$(error GROUP must be one of: $(TEST_GROUPS)))

test-all: ## run every group; takes hours
	@hack/test/run-suites.sh $(foreach group,$(TEST_GROUPS),$(GROUP_$(group)))

##@ Suites on real servers; TESTS=NAME selects among the Rust tests

SERVER_SUITES := test-postgres test-mysql test-redis test-cluster test-compat test-clients test-drill test-differential test-campaign
.PHONY: $(SERVER_SUITES) test-demo test-pods e2e

test-postgres: ## test the guard on PostgreSQL
test-mysql: ## test the guard on MariaDB or MySQL
test-redis: ## test the guard on Redis or Valkey
test-cluster: ## test the operator on a real control plane
test-compat: ## upgrade from the last release and roll back, with both binaries
test-clients: ## test the worker libraries and their examples
test-drill: ## drill correct workers and their defective twins
test-differential: ## play random histories against guarded and unguarded databases, and compare the results
test-campaign: ## inject faults with fixed seeds

# These suites run the program, which Cargo builds only for the root package's tests.
$(SERVER_SUITES):
	@hack/setup/deps.sh $(SUITE)
	$(BUILD)
	hack/test/suite.sh $(SUITE)

test-demo: ## check the demo's output and clean-up
	@hack/setup/deps.sh $@
	hack/demo/test.sh

test-pods: ## run the quickstart with real pods: install the chart, and see a stalled pod refused; needs what e2e needs
	hack/e2e/run.sh quickstart

e2e: ## test the image and the chart with real pods; needs root, or a disposable cluster in E2E_CONTEXT
	$(if $(filter release,$(VARIANT)),E2E_IMAGE=release FENCEDLOCK_PROFILE=dist )hack/e2e/run.sh

##@ Other suites

.PHONY: test-fast test-scripts test-helm test-alerts test-gitops test-features test-benches test-install test-static test-publish test-dist

test-fast: ## run the tests that need only Rust
	$(TEST) --no-fail-fast

test-scripts: ## test the set-up scripts, and that the version is that of no recorded release
	@hack/test/scripts.sh

test-helm: ## test the rendered chart, and the audit of charts and kustomizations
	@hack/setup/deps.sh $@
	hack/test/suite.sh $@

test-alerts: ## test the chart's alerts with promtool
	@hack/setup/deps.sh $@
	hack/test/alerts.sh

test-gitops: ## test the health checks for Argo CD and Flux
	@hack/setup/deps.sh $@
	hack/test/gitops.sh

test-features: ## run clippy on the Cargo features that users can select alone
	$(CARGO) clippy --locked --lib --no-default-features --features client -- --deny warnings
	$(CARGO) clippy --locked --lib --no-default-features --features postgres -- --deny warnings
	$(CARGO) clippy --locked --lib --no-default-features --features ledger -- --deny warnings
	$(CARGO) clippy --locked --bins --no-default-features --features audit -- --deny warnings

test-benches: ## run every benchmark once at a tiny size, without optimisation; saves no result
	hack/bench/run.sh tiny

test-install: ## from outside the checkout, run `cargo install --git` and build a worker with each Cargo feature
	@hack/setup/deps.sh $@
	hack/test/install.sh

test-static: ## run the binary of `make install` by host name on another Debian release; needs root or user namespaces. PROFILE=fast does not optimise
	@hack/setup/deps.sh $@
	FENCEDLOCK_PROFILE=$(PROFILE) hack/test/static.sh

test-publish: ## publish to a registry on the loopback address, and install from it on a real control plane
	@hack/setup/deps.sh $@
	$(BUILD)
	hack/release/publish-test.sh

test-dist: ## install and upgrade from the release files and from a registry, and check that they are reproducible; needs root. PROFILE=fast does not optimise
	FENCEDLOCK_PROFILE=$(or $(PROFILE),dist) hack/release/dist-test.sh

##@ Long runs and checks that belong to no group

.PHONY: bench campaign test-deep fuzz advisories

bench: ## run all benchmarks, or one; writes benches/results/latest.json
	hack/bench/run.sh $(or $(VARIANT),$(VARIANTS_bench))

SEED ?= 1
STEPS ?= 1000
campaign: ## inject random faults into real servers, or check that routine operations raise no alarm: SEED=1 STEPS=1000
	@hack/setup/deps.sh $(SUITE)
	SEED=$(SEED) STEPS=$(STEPS) hack/test/suite.sh $(SUITE)

test-deep: ## check the models with longer histories; takes minutes
	$(CARGO) test --locked --profile bench --test model -- --ignored --nocapture

fuzz: ## fuzz each of our four parsers for ten minutes; needs a C++ compiler
	hack/test/fuzz.sh

advisories: ## check the crates against the RustSec advisory database; needs internet access
	hack/lint/others.sh advisories

##@ Release

# The release scripts read REGISTRY, URL and their other settings from the environment, where make puts its arguments.
.PHONY: version next-version program dist publishable publish publish-github publish-library

version: ## set the version everywhere, and give it the changelog's unreleased changes: VERSION=1.2.3
	python3 hack/release/version.py set '$(VERSION)'

next-version: ## set the version everywhere, and leave the changelog open: VERSION=1.2.4
	python3 hack/release/version.py next '$(VERSION)'

program: ## build this machine's binary of a release into target/programs, for `make dist PROGRAMS=…` on another machine
	FENCEDLOCK_PROFILE=dist hack/release/dist-program.sh target/programs

dist: ## build the release files into target/dist; REGISTRY=… and URL=https://… say where they will be published
	@hack/setup/deps.sh $@
	FENCEDLOCK_PROFILE=dist hack/release/dist.sh

publishable: ## check the settings of `make publish`, the version and the changelog; TAG=v1.2.3 must match the version
	@hack/release/publish.sh --check

publish: publishable ## build the release files, and push the image and the chart: REGISTRY=… URL=https://… [SIGN=KEY]
	@$(MAKE) --no-print-directory dist
	hack/release/publish.sh

publish-github: ## upload target/dist as the GitHub release of this version
	hack/release/publish-github.sh

publish-library: ## upload a worker library from target/dist, if its credentials are set: LIBRARY=python, java, node or ruby
	hack/release/publish-library.sh '$(LIBRARY)'
