//! The tables that `init` leaves unguarded.

pub(super) use fencedlock_rules::coverage::library_tables::reason;

use super::{dialect::Dialect, framework::Framework};

/// The tables that a framework usually has, for a database whose catalogue was not read.
pub(super) fn usual(framework: Option<Framework>, dialect: &Dialect) -> &'static [&'static str] {
    match framework {
        Some(Framework::Django) => &["django_migrations"],
        Some(Framework::SqlAlchemy) => &["alembic_version"],
        Some(Framework::SpringBoot | Framework::Java) if dialect.folds_names => &[
            "shedlock",
            "int_lock",
            "flyway_schema_history",
            "databasechangelog",
            "databasechangeloglock",
        ],
        Some(Framework::SpringBoot | Framework::Java) => &[
            "shedlock",
            "INT_LOCK",
            "flyway_schema_history",
            "DATABASECHANGELOG",
            "DATABASECHANGELOGLOCK",
        ],
        Some(Framework::Go) => &["schema_migrations", "goose_db_version"],
        Some(Framework::Rails | Framework::Ruby) => &["schema_migrations", "ar_internal_metadata"],
        Some(Framework::Node) => &[
            "knex_migrations",
            "knex_migrations_lock",
            "SequelizeMeta",
            "pgmigrations",
        ],
        Some(Framework::Python | Framework::Rust) | None => &[],
    }
}
