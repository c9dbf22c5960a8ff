# docs/audit.md shows how to use this hook.
- id: fencedlock-audit
  name: fencedlock audit
  description: Evaluates the declared locks of a repository, and fails on undeclared ones that are not in the baseline.
  entry: fencedlock audit --fail-on warning
  language: rust
  # A lock and its boundaries may lie in different files, so the folders in args are read, not the files that changed.
  pass_filenames: false
  always_run: true
  args: ["."]
