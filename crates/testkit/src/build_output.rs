//! Finds Cargo's output at run time. Cargo names it only to the compiler, and only for a package's own tests and
//! benchmarks.

use std::{
    env, fs,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::repository::repository;

const BUILD_IT: &str =
    "run the suite with make, or first run `cargo build --workspace --bins --example controller`";

/// The `fencedlock` program of the running test's profile.
///
/// Panics if it is missing or older than its sources: Cargo builds it only for the root package's tests.
pub fn program() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| {
        let program = profile_dir().join(format!("fencedlock{}", env::consts::EXE_SUFFIX));
        assert!(
            program.exists(),
            "{} is missing: {BUILD_IT}",
            program.display()
        );
        if let Some(source) = newer_source(&program) {
            panic!(
                "{} is older than {}: {BUILD_IT}",
                program.display(),
                source.display()
            );
        }
        program
    })
}

/// Whether a program is in the folder of Cargo's optimised profiles. Of a copy elsewhere, that is unknown.
pub fn is_release_build(program: &Path) -> bool {
    fs::canonicalize(program).is_ok_and(|path| {
        path.parent()
            .is_some_and(|folder| folder.ends_with("release"))
    })
}

/// `target/tmp`, the folder that `CARGO_TARGET_TMPDIR` names. Its files outlast the test.
pub fn scratch_dir() -> PathBuf {
    let dir = profile_dir().with_file_name("tmp");
    fs::create_dir_all(&dir).unwrap();
    dir
}

/// A test or benchmark runs as `target/PROFILE/build/PACKAGE/HASH/out/NAME`.
fn profile_dir() -> PathBuf {
    env::current_exe()
        .unwrap()
        .ancestors()
        .nth(5)
        .unwrap()
        .to_owned()
}

/// A source file that changed after the program was linked. `cargo build` lists the sources in a Makefile rule
/// beside the program.
fn newer_source(program: &Path) -> Option<PathBuf> {
    let modified = |path: &Path| {
        fs::metadata(path)
            .and_then(|metadata| metadata.modified())
            .ok()
    };
    let linked = modified(program)?;
    let rule = fs::read_to_string(program.with_extension("d")).ok()?;
    // A backslash escapes the spaces within a path.
    let sources = rule.split_once(": ")?.1.replace("\\ ", "\0");
    sources
        .split_whitespace()
        .map(|source| PathBuf::from(source.replace('\0', " ")))
        .find(|source| source.starts_with(repository()) && modified(source) > Some(linked))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_program_of_the_release_profile_is_a_release_build() {
        let target = tempfile::tempdir().unwrap();
        for (folder, expected) in [
            ("release", true),
            ("debug", false),
            ("release/copies", false),
        ] {
            let program = target.path().join(folder).join("fencedlock");
            fs::create_dir_all(program.parent().unwrap()).unwrap();
            fs::write(&program, "").unwrap();
            assert_eq!(is_release_build(&program), expected, "{folder}");
        }
    }
}
