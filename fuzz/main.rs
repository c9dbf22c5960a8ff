//! Runs libFuzzer on the target that `FUZZ_TARGET` names. `hack/test/fuzz.sh` builds and starts it.

#![no_main]

mod properties;

use std::{env, sync::LazyLock};

use properties::{TARGETS, Target};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = env::var("FUZZ_TARGET").unwrap_or_default();
    let target = TARGETS.iter().find(|(known, _)| *known == name);
    target
        .expect("FUZZ_TARGET must name a directory in fuzz/inputs")
        .1
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| TARGET(input));
