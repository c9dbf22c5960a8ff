name: Set up the languages
description: Installs the versions of Go, Python, Java, Maven and Node.js that the project requires. rustup reads rust-toolchain.toml.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
      with:
        python-version: "3.15"
    - uses: actions/setup-java@d1374f8ac74474200d16ef8ecee22c7ae7a51880 # v6.3.0
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
      with:
        node-version: 26
        package-manager-cache: false
    - name: Install Maven
      shell: bash
      env:
        VERSION: 3.10.3
        SHA256: b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1
      run: |
        cd "$RUNNER_TEMP"
        curl --fail --silent --show-error --output maven.tar.gz "https://archive.apache.org/dist/maven/maven-3/$VERSION/binaries/apache-maven-$VERSION-bin.tar.gz"
        sha256sum --check <<< "$SHA256  maven.tar.gz"
        tar --extract --file maven.tar.gz
        echo "$PWD/apache-maven-$VERSION/bin" >> "$GITHUB_PATH"
