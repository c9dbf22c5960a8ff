name: Set up the tests
description: Installs the languages and micromamba, and restores the build caches. The make targets install the rest.
inputs:
  cache:
    description: The name of the cache. Jobs that build the same things share one.
    required: true
runs:
  using: composite
  steps:
    # In a container, the checkout belongs to another user.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: ./.github/actions/languages
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
    - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          .cache
          target/debug
          ~/.cargo/registry
          /usr/local/cargo/registry
          ~/.cache/go-build
        key: ${{ inputs.cache }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml', 'hack/**/go.sum', 'hack/clients/*/*') }}
        restore-keys: ${{ inputs.cache }}-
