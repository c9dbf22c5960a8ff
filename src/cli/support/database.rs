//! The database connection of a command. The URL contains a password, so it is read from the environment.

use fencedlock_store::ConnectionSource;

use crate::cli::failure::Failure;

/// The URL of a database.
#[derive(clap::Args)]
pub(crate) struct DatabaseArgs {
    #[arg(
        long,
        env = "FENCEDLOCK_DATABASE_URL",
        hide_env_values = true,
        hide = true
    )]
    url: Option<String>,
}

impl std::fmt::Debug for DatabaseArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Database")
    }
}

impl DatabaseArgs {
    /// Returns the connection settings. `role` describes the expected login in the error if none is set.
    pub(crate) fn access(&self, role: &str) -> Result<ConnectionSource, Failure> {
        self.optional().ok_or_else(|| {
            Failure::Other(format!(
                "set FENCEDLOCK_DATABASE_URL to the connection URL of {role}; a command-line argument \
                 would expose the password"
            ))
        })
    }

    /// Returns the connection settings, if a URL is set.
    pub(crate) fn optional(&self) -> Option<ConnectionSource> {
        self.url.clone().map(|url| ConnectionSource::Given {
            url,
            authorities: None,
        })
    }
}
