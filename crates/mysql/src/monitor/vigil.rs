//! Notices between two rounds of polls that the server has restarted, or that its address leads to a new primary.

use std::time::Duration;

use fencedlock_rules::SetupFault;
use fencedlock_store::{StoreError, poller::in_time};
use sqlx::mysql::MySqlConnectOptions;
use tokio::time::sleep;

use crate::connection::session::Session;

/// The time between two tests of the connection, and between two attempts to replace it.
const INTERVAL: Duration = Duration::from_secs(1);

/// The connection of the last round, or else the settings with which it was opened.
#[derive(Default)]
pub(super) struct Vigil {
    session: Option<Session>,
    options: Option<MySqlConnectOptions>,
}

impl Vigil {
    /// Closes the connection, because a round is about to open its own.
    pub(super) fn release(&mut self) {
        self.session = None;
    }

    /// Remembers how a round has connected, in case the server stops before its end.
    pub(super) fn remember(&mut self, session: &Session) {
        self.options = Some(session.options().clone());
    }

    pub(super) fn keep(&mut self, session: Session) {
        self.session = Some(session).filter(Session::is_usable);
    }

    /// Returns once the connection was lost, and a new one leads to a primary.
    pub(super) async fn until_reconnected(&mut self) {
        while let Some(session) = &mut self.session {
            sleep(INTERVAL).await;
            if !in_time(session.is_at_primary()).await.unwrap_or_default() {
                self.session = None;
            }
        }

        while let Some(options) = self.options.clone() {
            sleep(INTERVAL).await;
            let fault = match Session::connect(options).await {
                Ok(_) => {
                    // If the next round fails nevertheless, the one after it waits for its time.
                    self.options = None;
                    return;
                }
                Err(error) => StoreError::from(error).fault(),
            };

            // A server may lock an account after some failed logins.
            if fault == Some(SetupFault::LoginFailed) {
                self.options = None;
            }
        }
        std::future::pending::<()>().await;
    }
}
