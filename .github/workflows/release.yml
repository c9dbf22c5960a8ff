name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
concurrency: release-${{ github.ref }}
env:
  HOMEPAGE: ${{ github.server_url }}/${{ github.repository }}
  URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
  TAG: ${{ github.ref_name }}

# Only the tests restore a cache, so a release's files depend on no earlier run.
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      registry: ${{ steps.check.outputs.registry }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: check
        run: |
          registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}
          make publishable REGISTRY="$registry"
          echo "registry=$registry" >> "$GITHUB_OUTPUT"

  test:
    needs: check
    uses: ./.github/workflows/ci.yml

  program:
    needs: check
    # If a build for macOS fails, the release lacks only that binary.
    continue-on-error: ${{ startsWith(matrix.runner, 'macos') }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15-intel, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      REGISTRY: ${{ needs.check.outputs.registry }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make program
      - run: '"$(find target/programs -name fencedlock)" audit examples/card-charges.yaml --fail-on never'
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: program-${{ matrix.runner }}
          path: target/programs
          if-no-files-found: error

  # The same binary always gives the same image, so these are the images that are published.
  image:
    needs: program
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, architecture: amd64}
          - {runner: ubuntu-24.04-arm, architecture: arm64}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    env:
      FENCEDLOCK_PROGRAM: ${{ github.workspace }}/target/programs/linux-${{ matrix.architecture }}/fencedlock
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/languages
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: program-${{ matrix.runner }}
          path: target/programs
      # An artifact loses its permissions.
      - run: chmod +x "$FENCEDLOCK_PROGRAM"
      - run: sudo env "PATH=$PATH" hack/setup/deps.sh e2e
      - run: go run sigs.k8s.io/kind@v0.30.0 create cluster --name e2e
      - run: make test-pods E2E_IMAGE=release E2E_CONTEXT=kind-e2e

  publish:
    needs: [check, test, program, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release
      packages: write # the image and the chart
      id-token: write # the identity that signs them
    env:
      REGISTRY: ${{ needs.check.outputs.registry }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/languages
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: program-*
          merge-multiple: true
          path: target/programs
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: make publish PROGRAMS=target/programs
        env:
          # Sigstore's public log would reveal the name of a private repository.
          SIGN: ${{ github.event.repository.visibility == 'public' && 'keyless' || '' }}
      - run: make publish-github
        env:
          GH_TOKEN: ${{ github.token }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: target/dist
          overwrite: true

  library:
    needs: publish
    strategy:
      fail-fast: false
      matrix:
        include:
          - {library: python, address: PYPI_URL}
          - {library: java, address: MAVEN_URL}
          - {library: node, address: NPM_URL}
          - {library: ruby, address: RUBYGEMS_URL}
    name: library (${{ matrix.library }})
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: target/dist
      - uses: ./.github/actions/languages
      - run: make publish-library
        env:
          LIBRARY: ${{ matrix.library }}
          # Each secret is named, because an index into `secrets` would send all of them to the runner.
          LIBRARY_TOKEN: >-
            ${{ matrix.library == 'python' && secrets.PYPI_TOKEN || matrix.library == 'java' && secrets.MAVEN_TOKEN
            || matrix.library == 'node' && secrets.NPM_TOKEN || matrix.library == 'ruby' && secrets.RUBYGEMS_TOKEN || '' }}
          LIBRARY_URL: ${{ vars[matrix.address] }}

  site:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make site
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          path: target/site
          retention-days: 30

  # This is a job of its own, so that the site's generator never runs with these permissions.
  publish-site:
    needs: [publish, site]
    if: github.event.repository.has_pages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write # the site
      id-token: write # the identity that GitHub Pages verifies
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
