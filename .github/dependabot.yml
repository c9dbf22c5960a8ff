# One pull request a month for each ecosystem.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: {interval: monthly}
    groups:
      crates: {update-types: [minor, patch]}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
  # These modules must agree on every version. clients/go is not listed, because it requires the oldest versions that work.
  - package-ecosystem: gomod
    directories: [/benches/peer, /examples/clients/go, /hack/tools]
    schedule: {interval: monthly}
    groups:
      go: {patterns: ["*"]}
  - package-ecosystem: maven
    directories: [/clients/*]
    schedule: {interval: monthly}
    groups:
      java: {patterns: ["*"]}
  - package-ecosystem: npm
    directories: [/clients/*, /hack/clients/*]
    schedule: {interval: monthly}
    groups:
      node: {patterns: ["*"]}
  - package-ecosystem: pip
    directories: [/clients/python, /hack/clients/*]
    schedule: {interval: monthly}
    groups:
      python: {patterns: ["*"]}
