name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  # The groups that ci.yml leaves out, and two targets whose results change without a commit.
  nightly:
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        group: [mysql, upgrades, faults, release]
        include:
          - {group: campaign, target: campaign}
          - {group: advisories, target: advisories}
    runs-on: ubuntu-24.04
    # Fault injection creates network namespaces.
    container:
      image: rust:1.100.1-bookworm
      options: --init --shm-size=1g --privileged
    timeout-minutes: 180
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: nightly
      - if: ${{ !matrix.target }}
        run: .ci/run "$GROUP"
        env:
          GROUP: ${{ matrix.group }}
      - if: matrix.target
        run: make "$TARGET" SEED="$GITHUB_RUN_ID"
        env:
          TARGET: ${{ matrix.target }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: failure()
        with:
          name: logs-${{ matrix.group }}
          include-hidden-files: true
          path: |
            target/suites/*.log
            .cache/campaign/${{ github.run_id }}
