//! The tables of lock, queue and migration libraries. An application writes them before it has a claim, or after
//! it has lost one, so a guard on them could lock it out.

const LOCK: &str = "A lock's own table, which is written before and after the fence is held.";
const QUEUE: &str = "A job queue's table, which is written before and after each job.";
const MIGRATION: &str =
    "A migration tool's history or lock, which is written at start-up without a claim.";

/// The default names in lower case. A final `*` stands for any text.
const KNOWN: &[(&str, &[&str])] = &[
    (LOCK, &["shedlock", "int_lock", "qrtz_*"]),
    (
        QUEUE,
        &[
            "celery_taskmeta",
            "celery_tasksetmeta",
            "delayed_jobs",
            "django_celery_beat_*",
            "django_celery_results_*",
            "django_q_*",
            "good_job_*",
            "good_jobs",
            "jobrunr_*",
            "procrastinate_*",
            "que_jobs",
            "que_lockers",
            "que_values",
            "river_client*",
            "river_job",
            "river_leader",
            "river_queue",
            "solid_queue_*",
        ],
    ),
    (
        MIGRATION,
        &[
            "_prisma_migrations",
            "_sqlx_migrations",
            "alembic_version",
            "ar_internal_metadata",
            "databasechangelog",
            "databasechangeloglock",
            "django_migrations",
            "flyway_schema_history",
            "goose_db_version",
            "knex_migrations",
            "knex_migrations_lock",
            "kysely_migration",
            "kysely_migration_lock",
            "pgmigrations",
            "river_migration",
            "schema_migrations",
            "sequelizemeta",
        ],
    ),
];

/// Why a table with this name stays unguarded, if it does.
pub fn reason(table: &str) -> Option<&'static str> {
    let table = table.to_ascii_lowercase();
    let matches = |known: &&str| {
        known
            .strip_suffix('*')
            .map_or(table == *known, |start| table.starts_with(start))
    };

    KNOWN
        .iter()
        .find(|(_, names)| names.iter().any(matches))
        .map(|(reason, _)| *reason)
}
