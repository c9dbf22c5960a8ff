//! The script that each worker library ships as `guard.sql`.

use crate::{audit::publications, guard::migration};

/// Returns the script, with the two placeholders that a library fills in.
pub fn migration_script() -> String {
    let template = migration::template();

    migration::script(&template, publications::migration_check(&template))
}

#[cfg(test)]
mod tests {
    use std::{env, fs, path::Path};

    use super::*;

    const COPIES: [&str; 6] = [
        "clients/go/guard.sql",
        "clients/java/src/main/resources/dev/fencedlock/guard.sql",
        "clients/node/guard.sql",
        "clients/python/src/fencedlock/guard.sql",
        "clients/ruby/lib/fencedlock/guard.sql",
        "crates/client/src/postgres/guard.sql",
    ];

    /// Run with `GENERATE=1` to regenerate the copies.
    #[test]
    fn the_guard_in_each_library_is_current() {
        let script = migration_script();

        for copy in COPIES {
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("../..")
                .join(copy);
            let is_current = || fs::read_to_string(&path).is_ok_and(|text| text == script);
            if env::var_os("GENERATE").is_some() && !is_current() {
                fs::write(&path, &script).unwrap();
            }
            assert!(
                is_current(),
                "{copy} is outdated: run `make generate`, and raise VERSION unless that was done since the last release"
            );
        }
    }

    #[test]
    fn only_the_two_placeholders_of_the_libraries_are_left() {
        let script = migration_script();
        let placeholder = regex::Regex::new("@[a-z_]+@").unwrap();

        let left: Vec<_> = placeholder
            .find_iter(&script)
            .map(|found| found.as_str())
            .collect();
        assert_eq!(left, ["@lock@", "@worker_role@"]);
        assert!(script.contains(migration::MARK));
    }
}
