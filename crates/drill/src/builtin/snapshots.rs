//! Runs `--reset @snapshot`.

use super::{
    expiries::failure,
    forms::{POSTGRES_SCHEMES, REDIS_SCHEMES},
    postgres::SavedDatabase,
    redis::{Redis, SavedKey},
};
use crate::{
    inconclusive::{Inconclusive, Reason},
    relay::Route,
};

const FORM: &str = "--reset @snapshot";

/// The databases of `--via`, as they were at the drill's start.
#[derive(Default)]
pub(crate) struct Snapshots {
    redis: Vec<(Redis, Vec<SavedKey>)>,
    postgres: Vec<SavedDatabase>,
}

impl Snapshots {
    /// Saves the databases. Call [`Self::put_back`] even if this fails.
    pub(crate) async fn take(
        &mut self,
        routes: &[Route],
        confirm: &dyn Fn(&str) -> bool,
    ) -> Result<(), Inconclusive> {
        let mut databases: Vec<_> = routes
            .iter()
            .filter(|route| route.has_scheme(&REDIS_SCHEMES) || route.has_scheme(&POSTGRES_SCHEMES))
            .collect();
        databases.sort_by_key(|route| route.value());
        databases.dedup_by_key(|route| route.value());

        let variables: Vec<_> = databases.iter().map(|route| route.variable()).collect();
        let effect = format!(
            "{FORM} undoes every change in {} during the drill, also those of other clients",
            variables.join(" and ")
        );
        if !confirm(&effect) {
            return Err(Inconclusive::new(
                Reason::NotStarted,
                format!("{effect}: pass --yes if nobody else uses it"),
            ));
        }

        for route in databases {
            if route.has_scheme(&REDIS_SCHEMES) {
                let redis = Redis::new(route).map_err(|error| failure(FORM, error))?;
                let saved = redis.save().await.map_err(|error| failure(FORM, error))?;
                self.redis.push((redis, saved));
            } else {
                self.postgres.push(
                    SavedDatabase::set_aside(route)
                        .await
                        .map_err(|error| failure(FORM, error))?,
                );
            }
        }
        Ok(())
    }

    pub(crate) async fn restore(&self) -> Result<(), Inconclusive> {
        for database in &self.postgres {
            database
                .copy_anew()
                .await
                .map_err(|error| failure(FORM, error))?;
        }
        for (redis, saved) in &self.redis {
            redis
                .restore(saved)
                .await
                .map_err(|error| failure(FORM, error))?;
        }
        Ok(())
    }

    /// Leaves every database as it was found. Returns those for which that has failed.
    pub(crate) async fn put_back(&self) -> Vec<Inconclusive> {
        let mut failures = Vec::new();
        let mut report = |message, error: String| {
            failures.push(Inconclusive::new(Reason::CommandFailed, message).with_output(error));
        };

        for database in &self.postgres {
            if let Err(error) = database.put_back().await {
                report(
                    format!(
                        "{FORM} could not put the original database back. {}",
                        database.how_to_put_back()
                    ),
                    error.to_string(),
                );
            }
        }
        for (redis, saved) in &self.redis {
            if let Err(error) = redis.restore(saved).await {
                report(
                    format!(
                        "{FORM} could not restore Redis, which may keep what the drill has written"
                    ),
                    error.to_string(),
                );
            }
        }
        failures
    }
}
