//! The switch that makes every benchmark tiny. `make test-benches` uses it to show that they still run.

/// Whether `FENCEDLOCK_BENCH_TINY` is set. The results then mean nothing, and are not saved.
pub fn is_tiny() -> bool {
    std::env::var_os("FENCEDLOCK_BENCH_TINY").is_some_and(|value| !value.is_empty())
}

/// A number of objects, rounds or seconds.
pub fn sized<T>(full: T, tiny: T) -> T {
    if is_tiny() { tiny } else { full }
}
