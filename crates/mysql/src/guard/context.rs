//! The declaration of a boundary, and the state that the backends of one operator process share.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::MySqlBoundary;
use fencedlock_store::{
    Connector, Owner, StoreError, access::PerConnector, blocked::BlockedActivations,
    restore::GuardHistory, sql_rules,
};

use super::{installed::Installed, template::Template};
use crate::connection::{
    error::{Error, Result},
    session::Session,
    shared_server::SharedServer,
    url,
};

/// The state that outlives a backend.
#[derive(Clone, Default)]
pub struct BoundaryState {
    pub blocked: BlockedActivations,
    pub servers: Arc<PerConnector<SharedServer>>,
}

/// One boundary, as each operation needs it.
#[derive(Clone)]
pub(crate) struct Context {
    pub access: Connector,
    pub spec: MySqlBoundary,
    /// `spec.acceptSideEffects`.
    pub accepted_effects: Vec<String>,
    pub template: Template,
    pub uid: String,
    pub generation: i64,
    pub history: GuardHistory,
    pub shared: BoundaryState,
    pub server: Arc<SharedServer>,
}

impl Context {
    /// Opens a session. The caller must hold a turn from the server's tenant.
    pub(crate) async fn connect(&self) -> Result<Session> {
        let options = url::options(&self.access).await?;
        self.server.tenant.locate(&url::address(&options)).await;
        Session::connect(options).await
    }

    pub(crate) fn patience(&self) -> Duration {
        sql_rules::patience(self.spec.patience)
    }

    /// The same boundary with or without a fence per key.
    pub(crate) fn with_keys(&self, has_keys: bool) -> Self {
        let mut context = self.clone();
        context.template.has_keys = has_keys;
        context
    }

    /// The same boundary with the version of the guard that is installed. Only a proof upgrades it.
    pub(crate) fn as_installed(&self, installed: &Installed) -> Self {
        let mut context = self.clone();
        context.template.version = installed.version(&self.template);
        context
    }

    pub(crate) async fn read(&self, session: &mut Session) -> Result<Installed> {
        Installed::read(session, &self.template, &self.spec).await
    }

    /// Whether the API server has this boundary and its lock now.
    pub(crate) async fn is_declared(&self) -> Result<bool> {
        Ok(self
            .access
            .is_declared(
                name(&self.template.boundary),
                &self.uid,
                name(&self.template.lock),
            )
            .await?)
    }

    /// Fails unless the API server shows that no later owner exists.
    pub(crate) async fn confirm_owner(&self, owner: &Owner) -> Result<()> {
        let lock = name(&self.template.lock);
        Ok(self.access.confirm_owner(lock, owner).await?)
    }

    /// Fails if this process has an outdated spec or lock, which must not replace the installed guard.
    pub(crate) async fn require_current(&self, installed: &Installed) -> Result<()> {
        let outdated = |what| {
            Err(Error::from(StoreError::busy(format!(
                "the {what} has changed"
            ))))
        };

        let record = installed.record();
        // A restored API server has lost the later generation.
        if record.uid == self.uid
            && record.generation > self.generation
            && !self
                .access
                .is_current_generation(name(&self.template.boundary), &self.uid, self.generation)
                .await?
        {
            return outdated("WriteBoundary");
        }

        if installed.has_guard()
            && installed.has_keys() != self.template.has_keys
            && self
                .access
                .has_database_epochs(name(&self.template.lock))
                .await?
                == Some(!self.template.has_keys)
        {
            return outdated("lock's coordinator");
        }

        Ok(())
    }
}

/// The name in `namespace/name`.
fn name(qualified: &str) -> &str {
    qualified.rsplit('/').next().unwrap_or_default()
}
