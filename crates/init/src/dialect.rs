//! Describes each type of database, so that the other modules ask for a property instead of its name.
//!
//! Start with [`Dialect`].

/// The names and texts that depend on the type of database.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the properties are independent"
)]
pub(super) struct Dialect {
    /// The boundary's section in its spec.
    pub(super) section: &'static str,
    pub(super) writers_field: &'static str,
    /// The list of exemptions, and the key of an entry's name.
    pub(super) exempt_fields: [&'static str; 2],
    pub(super) max_operator_name: usize,
    pub(super) script: &'static str,
    /// How the script logs in.
    pub(super) login: &'static str,
    /// Additional notes for a boundary that has triggers.
    pub(super) trigger_notes: &'static [&'static str],
    /// How the claim of `fencedlock run` reaches the database.
    pub(super) claim_delivery: &'static str,
    /// The schema of a table whose name has none.
    pub(super) default_schema: Option<&'static str>,
    /// The schema whose writers are administrators.
    pub(super) privileged_schema: Option<&'static str>,
    /// Why the catalogue cannot list every login that writes.
    pub(super) catalogue_gap: Option<&'static str>,
    /// Whether the database stores unquoted names in lower case.
    pub(super) folds_names: bool,
    /// Whether the operator becomes a member of the roles in `sharedWith`, to test the guard.
    pub(super) joins_shared_roles: bool,
    /// Whether the catalogue's owners of a table only have privileges on it, which can be revoked.
    pub(super) has_revocable_ownership: bool,
    /// Whether an operator that is an administrator is advised to give that up after the set-up.
    pub(super) advises_demotion: bool,
}

pub(super) const POSTGRES: Dialect = Dialect {
    section: "postgres",
    writers_field: "writerRoles",
    exempt_fields: ["exemptRoles", "role"],
    max_operator_name: 56,
    script: include_str!("database.sh"),
    login: "your URL in FENCEDLOCK_DATABASE_URL",
    trigger_notes: &[],
    claim_delivery: "libpq reads the claim from PGOPTIONS. JDBC, asyncpg and postgres.js need \
        --claim-in-urls. Behind a pooler, the application must set it: see the manual's page on fencedlock run.",
    default_schema: Some("public"),
    privileged_schema: None,
    catalogue_gap: None,
    folds_names: true,
    joins_shared_roles: true,
    has_revocable_ownership: false,
    advises_demotion: true,
};

pub(super) const MYSQL: Dialect = Dialect {
    section: "mysql",
    writers_field: "writerUsers",
    exempt_fields: ["exemptUsers", "user"],
    max_operator_name: 32,
    script: include_str!("database_mysql.sh"),
    login: "your mysql command and its login options in MYSQL_CLIENT, and a CA file or MYSQL_SSL_MODE",
    trigger_notes: &[
        "roles.sql also creates the triggers of mode Observe. With a binary log, the operator can change them \
         only if log_bin_trust_function_creators is 1; otherwise apply the output of fencedlock guard print \
         before you switch to Enforce.",
    ],
    claim_delivery: "The mysql and mariadb clients send the claim unchanged, if TMPDIR is writable. Any other \
        application must set @fencedlock_claim and @fencedlock_fresh_claim to the value of FENCEDLOCK_CLAIM on \
        each new connection: see the manual's page on MySQL.",
    default_schema: None,
    privileged_schema: Some("mysql"),
    catalogue_gap: Some("MySQL's catalogue does not show who writes through views and routines"),
    folds_names: false,
    joins_shared_roles: false,
    has_revocable_ownership: true,
    advises_demotion: false,
};
