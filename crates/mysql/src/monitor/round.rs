//! Shares the results of one round of polls that are the same for many boundaries. The session shares the queries.

use std::{collections::HashMap, sync::Arc};

use crate::{
    audit::coverage,
    connection::{error::Result, own_grants::OwnGrants, privileges::Privileges, session::Session},
};

#[derive(Default)]
pub(super) struct Round {
    privileges: Option<(Arc<Privileges>, String)>,
    /// By the writer users.
    targets: HashMap<Vec<String>, u64>,
}

impl Round {
    /// All privileges, and their digest.
    pub(super) async fn privileges(
        &mut self,
        session: &mut Session,
    ) -> Result<(Arc<Privileges>, String)> {
        if let Some(known) = &self.privileges {
            return Ok(known.clone());
        }
        let privileges = Privileges::read(session).await?;
        let digest = privileges.digest(&OwnGrants::read(session).await?);
        Ok(self
            .privileges
            .insert((Arc::new(privileges), digest))
            .clone())
    }

    /// The digest of the targets that the writers may write.
    pub(super) async fn targets(
        &mut self,
        session: &mut Session,
        writers: &[String],
    ) -> Result<u64> {
        if let Some(known) = self.targets.get(writers) {
            return Ok(*known);
        }
        let (privileges, _) = self.privileges(session).await?;
        let digest = coverage::digest(session, &privileges, writers).await?;
        self.targets.insert(writers.to_vec(), digest);
        Ok(digest)
    }
}
