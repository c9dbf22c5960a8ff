//! Recognises the database that a pod connects to.

use fencedlock_source::GuardedDatabase;
use serde_json::Value;

/// The database to which the containers of a pod connect. A database server itself is no such client.
pub(super) fn database_of(pod: &Value, is_long_running: bool) -> Option<GuardedDatabase> {
    const POSTGRES: &[&str] = &["postgres", "pghost", "psql"];
    const MYSQL: &[&str] = &["mysql", "mariadb"];

    let has = |text: &str, words: &[&str]| words.iter().any(|word| text.contains(word));
    let mut settings = String::new();
    for container in pod["containers"].as_array()? {
        let image = container["image"].as_str().unwrap_or_default();
        if is_long_running && (has(image, POSTGRES) || has(image, MYSQL)) {
            return None;
        }
        settings.extend(
            ["env", "envFrom", "command", "args"].map(|field| container[field].to_string()),
        );
    }

    settings.make_ascii_lowercase();
    match (has(&settings, POSTGRES), has(&settings, MYSQL)) {
        (true, true) => Some(GuardedDatabase::Either),
        (true, false) => Some(GuardedDatabase::Postgres),
        (false, true) => Some(GuardedDatabase::MySql),
        (false, false) => None,
    }
}
