#!/usr/bin/env bash
# Fuzzes our own parsers with libFuzzer: fuzz/properties.rs has their properties. An input that fails is saved in fuzz/inputs, where
# `cargo test --workspace` runs it. Needs a C++ compiler.
#
# usage: [FUZZ_SECONDS=600] hack/test/fuzz.sh [TARGET…]      default: every directory in fuzz/inputs
set -euo pipefail
cd "$(dirname "$0")/../.."

[ $# != 0 ] || set -- fuzz/inputs/*
host=$(rustc --print host-tuple)
flags=(--cfg fuzzing -Cpasses=sancov-module)
for option in level=3 inline-8bit-counters pc-table trace-compares; do flags+=("-Cllvm-args=-sanitizer-coverage-$option"); done
# Starting from the product's lock file selects the same versions. With --target, build scripts are not instrumented.
cp Cargo.lock fuzz/
RUSTFLAGS="${flags[*]}" cargo build --quiet --manifest-path fuzz/Cargo.toml --target "$host" --target-dir target/fuzz

for target in "${@##*/}"; do
  mkdir -p "target/fuzz/corpus/$target"
  FUZZ_TARGET=$target "target/fuzz/$host/debug/fuzz" "target/fuzz/corpus/$target" "fuzz/inputs/$target" -artifact_prefix="fuzz/inputs/$target/" \
    -max_total_time="${FUZZ_SECONDS:-600}" -max_len=1024 -timeout=10 -rss_limit_mb=1024 -verbosity=0 -print_funcs=0 -print_final_stats=1
done
