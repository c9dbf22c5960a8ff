name: CI
on:
  pull_request:
  # This also fills the caches that pull requests start from.
  push:
    branches: [main]
  # A release runs the tests before it publishes.
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        group: [main, code, stores, cluster, libraries]
    runs-on: ubuntu-24.04
    # The suites install Debian's packages, as root. Fault injection creates network namespaces.
    container:
      image: rust:1.100.1-bookworm
      options: --init --shm-size=1g --privileged
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The tests take the released libraries and charts from Git.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.group == 'code' && 'code' || 'tests' }}
      - run: .ci/run "$GROUP"
        env:
          GROUP: ${{ matrix.group }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: failure()
        with:
          name: logs-${{ matrix.group }}
          path: target/suites/*.log

  # The tests' own node needs cgroup v1, which hosted runners lack. This group uses kind instead, and so runs outside a container.
  pods:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: pods
      # The suites prefer a Helm on the PATH, and the runner's is version 3. Without it they install version 4.
      - run: type -aP helm | xargs --no-run-if-empty sudo rm --force
      - run: sudo env "PATH=$PATH" hack/setup/deps.sh e2e
      - run: kind create cluster --name e2e
      - run: .ci/run pods
        env:
          E2E_CONTEXT: kind-e2e
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: failure()
        with:
          name: logs-pods
          path: target/suites/*.log

  dockerfile:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: docker build --build-arg PROFILE=fast --tag fencedlock .
      - run: docker run --rm fencedlock --version

  macos:
    # A release builds its own binaries for macOS, and does not depend on them.
    if: github.ref_type != 'tag'
    runs-on: macos-15
    timeout-minutes: 45
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: cargo run --locked -- audit examples/card-charges.yaml --fail-on never
