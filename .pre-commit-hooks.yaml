# docs/audit.md shows how to use these hooks.
- id: fencedlock-audit
  name: fencedlock audit
  description: Evaluates the declared locks of a repository, and fails on undeclared ones that are not in the baseline.
  entry: fencedlock audit --fail-on warning
  language: rust
  # A lock and its boundaries may lie in different files, so the folders in args are read, not the files that changed.
  pass_filenames: false
  always_run: true
  args: ["."]
- id: fencedlock-audit-system
  name: fencedlock audit
  description: The same, with the fencedlock on the PATH, so that nothing is compiled.
  entry: fencedlock audit --fail-on warning
  language: system
  pass_filenames: false
  always_run: true
  args: ["."]
