//! Makes a benchmark smaller: by its parts, or with the switch that `make test-benches` uses to show that it still runs.

/// Whether `FENCEDLOCK_BENCH_TINY` is set. The results then mean nothing, and are not saved.
pub fn is_tiny() -> bool {
    std::env::var_os("FENCEDLOCK_BENCH_TINY").is_some_and(|value| !value.is_empty())
}

/// A number of objects, rounds or seconds.
pub fn sized<T>(full: T, tiny: T) -> T {
    if is_tiny() { tiny } else { full }
}

/// The parts that the command line names, or else all.
pub fn selected_parts(all: &[&'static str]) -> Vec<&'static str> {
    let named: Vec<_> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    assert!(
        named.iter().all(|name| all.contains(&name.as_str())),
        "the parts are {all:?}"
    );
    let is_selected = |part: &&str| named.is_empty() || named.iter().any(|name| name == part);
    all.iter().copied().filter(is_selected).collect()
}
