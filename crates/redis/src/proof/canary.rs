//! The canary: dedicated keys and users, built from the same template as the real guard and with the same
//! login.

use std::time::{Duration, Instant};

use fencedlock_core::util::digest::sha256;
use fencedlock_store::{
    StoreError, impl_canary,
    proof::{
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race, Via, WriteKind},
    },
};
use redis::Value;

use crate::{
    connection::{
        error::{DriverError, DriverFault, RedisFailure},
        server::{CommandArgs, RedisServer, RedisSession, args},
    },
    guard::{
        activate::{
            AdmittedOwner, FenceMove, GuardConfig, UserRules, activate, unwatch, watch_fence,
        },
        names::RedisNames,
    },
    template::Template,
};

/// The timeout for one command on the canary.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between checks of whether a command is blocked.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The canary's names, key pattern and guard template.
struct CanaryGuard {
    names: RedisNames,
    keys: [String; 1],
    template: Template,
}

impl CanaryGuard {
    fn guard(&self) -> GuardConfig<'_> {
        GuardConfig {
            names: &self.names,
            keys: &self.keys,
            template: &self.template,
            enforces: true,
            has_replicas: true,
            reapply: false,
            run_id: "",
        }
    }
}

/// A canary with the connections that a proof needs.
pub(crate) struct RedisCanary<'a> {
    server: &'a RedisServer,
    config: CanaryGuard,
    /// The secret from which this run's passwords are derived.
    secret: String,
    /// The operator's connection, for activations and reads.
    operator_session: RedisSession,
    /// An owner's connection that is kept open.
    open: Option<RedisSession>,
}

impl<'a> RedisCanary<'a> {
    pub(crate) fn new(
        server: &'a RedisServer,
        names: &RedisNames,
        template: &Template,
        secret: String,
        operator_session: RedisSession,
    ) -> Self {
        let names = names.canary();
        // Canary users need not survive a restart, and exist only on this node, so skip saving and sweeping.
        let template = Template {
            keeps: false,
            sweeps: false,
            ..*template
        };

        Self {
            server,
            config: CanaryGuard {
                keys: [names.key("*")],
                names,
                template,
            },
            secret,
            operator_session,
            open: None,
        }
    }

    fn password(&self, holder: &str) -> String {
        sha256(&format!("{}{holder}", self.secret))
    }

    async fn move_fence(&mut self, epoch: u64, holder: Option<&str>) -> Result<(), RedisFailure> {
        self.move_fence_with(epoch, holder, &[]).await
    }

    async fn move_fence_with(
        &mut self,
        epoch: u64,
        holder: Option<&str>,
        extra_commands: &[CommandArgs],
    ) -> Result<(), RedisFailure> {
        let hash = holder.map(|holder| sha256(&self.password(holder)));
        let owner = AdmittedOwner {
            epoch,
            holder: holder.unwrap_or_default(),
            hash: hash.as_deref(),
        };

        match activate(
            &mut self.operator_session,
            &self.config.guard(),
            &owner,
            None,
            extra_commands,
        )
        .await?
        {
            FenceMove::Activated | FenceMove::Unchanged => Ok(()),
            FenceMove::Superseded(..) => Err(RedisFailure::busy(
                "another client is using the canary".to_owned(),
            )),
        }
    }

    /// Activates `epoch` and returns its user's rules. The real owner has the same permissions on other keys.
    pub(crate) async fn rules(&mut self, epoch: u64) -> Result<Option<UserRules>, RedisFailure> {
        self.move_fence(epoch, Some("template")).await?;
        let state = watch_fence(
            &mut self.operator_session,
            &self.config.guard(),
            Some(epoch),
        )
        .await?;
        unwatch(&mut self.operator_session).await?;
        Ok(state.rules)
    }

    /// Deletes the canary's users and keys.
    pub(crate) async fn clear(&mut self) -> Result<(), RedisFailure> {
        let users: Vec<String> = self.operator_session.query(&args(["ACL", "USERS"])).await?;

        let mut commands = vec![args(["UNWATCH"])];
        commands.extend(
            self.config
                .names
                .owner_users(&users)
                .values()
                .map(|user| args(["ACL", "DELUSER", user])),
        );

        let keys = KEYS.map(|name| self.config.names.key(name));
        commands.push([&args(["DEL"])[..], &self.config.names.state_keys(), &keys].concat());

        self.operator_session.pipeline(&commands).await?;
        Ok(())
    }

    /// Logs in as the user that a claim identifies.
    async fn log_in(&self, claim: &Claim) -> Result<RedisSession, DriverError> {
        match claim {
            // A client without credentials is the user `default`.
            Claim::Absent => self.server.log_in(None, COMMAND_TIMEOUT).await,
            Claim::Made { epoch, holder, .. } => {
                self.server
                    .log_in(
                        Some((&self.config.names.user(epoch), &self.password(holder))),
                        COMMAND_TIMEOUT,
                    )
                    .await
            }
        }
    }

    fn command(&self, kind: WriteKind, marker: &str) -> CommandArgs {
        let key = self.config.names.key(MARKER_KEY);
        match kind {
            WriteKind::Upsert => args(["SET", &key, marker]),
            WriteKind::Delete => args(["DEL", &key]),
        }
    }

    async fn run_race(
        &mut self,
        old: &Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> Result<RaceResult, RedisFailure> {
        let session = self.log_in(old).await?;
        if race == Race::HasWritten {
            self.race_transaction(session, next, marker).await
        } else {
            self.race_blocking_command(session, next, marker).await
        }
    }

    /// Races the former owner's open transaction against the activation of `next`.
    async fn race_transaction(
        &mut self,
        mut session: RedisSession,
        next: (u64, &'static str),
        marker: &str,
    ) -> Result<RaceResult, RedisFailure> {
        for command in [args(["MULTI"]), self.command(WriteKind::Upsert, marker)] {
            session.query::<Value>(&command).await?;
        }

        self.move_fence(next.0, Some(next.1)).await?;
        let landed_by_activation = self.read_marker().await?.as_deref() == Some(marker);

        let answer = classify_reply(session.try_query::<Value>(&args(["EXEC"])).await);
        Ok(RaceResult {
            landed_by_activation,
            landed: self.read_marker().await?.as_deref() == Some(marker),
            answer,
        })
    }

    /// Races the former owner's blocking command, which the first write after the activation of `next` would unblock.
    async fn race_blocking_command(
        &mut self,
        mut session: RedisSession,
        next: (u64, &'static str),
        marker: &str,
    ) -> Result<RaceResult, RedisFailure> {
        let [source, target] = [SOURCE, TARGET].map(|name| self.config.names.key(name));

        let blocking = args(["BLMOVE", &source, &target, "LEFT", "LEFT", "4"]);
        let waiting = tokio::spawn(async move { session.try_query::<Value>(&blocking).await });
        self.wait_until_blocked().await?;

        self.move_fence_with(next.0, Some(next.1), &[args(["RPUSH", &source, marker])])
            .await?;

        let ended = waiting
            .await
            .map_err(|error| RedisFailure::unreachable(error.to_string()))?;
        let moved: u32 = self.operator_session.query(&args(["DEL", &target])).await?;
        self.operator_session
            .query::<u32>(&args(["DEL", &source]))
            .await?;

        Ok(RaceResult {
            landed_by_activation: false,
            landed: moved > 0,
            answer: classify_reply(ended),
        })
    }

    /// Waits until the server lists the former owner's command as blocked.
    async fn wait_until_blocked(&mut self) -> Result<(), RedisFailure> {
        let started = Instant::now();
        while started.elapsed() < COMMAND_TIMEOUT {
            let clients: String = self
                .operator_session
                .query(&args(["CLIENT", "LIST"]))
                .await?;

            let blocked = clients
                .lines()
                .filter(|client| client.contains(" cmd=blmove "));
            let mut users = blocked
                .flat_map(|client| client.split(' '))
                .filter_map(|field| field.strip_prefix("user="));
            if users.any(|user| self.config.names.epoch_of(user).is_some()) {
                return Ok(());
            }

            tokio::time::sleep(POLL_INTERVAL).await;
        }

        Err(StoreError::TimedOut(COMMAND_TIMEOUT).into())
    }

    async fn read_marker(&mut self) -> Result<Option<String>, RedisFailure> {
        self.operator_session
            .query(&args(["GET", &self.config.names.key(MARKER_KEY)]))
            .await
    }

    async fn hold_open(&mut self, claim: &Claim, marker: &str) -> Result<(), RedisFailure> {
        let mut session = self.log_in(claim).await?;
        session
            .query::<Value>(&self.command(WriteKind::Upsert, marker))
            .await?;
        self.open = Some(session);
        Ok(())
    }

    async fn try_write(&mut self, write: Write<'_>) -> Result<WriteResponse, RedisFailure> {
        let command = self.command(write.kind, write.marker);
        if write.via == Via::HeldOpen
            && let Some(mut session) = self.open.take()
        {
            let held = classify_reply(session.try_query(&command).await);
            if !matches!(held, WriteResponse::Rejected(_)) {
                return Ok(held);
            }
        }

        // A client whose connection was closed opens another one.
        Ok(match self.log_in(write.claim).await {
            Ok(mut session) => classify_reply(session.try_query(&command).await),
            Err(error) => classify_reply(Err(error)),
        })
    }
}

/// The names of the canary's guarded keys.
const KEYS: [&str; 3] = [MARKER_KEY, SOURCE, TARGET];
const MARKER_KEY: &str = "thing";
const SOURCE: &str = "source";
const TARGET: &str = "target";

/// Classifies a reply. This guard refuses by dropping the connection, or with an authentication or permission
/// error.
fn classify_reply(reply: Result<Value, DriverError>) -> WriteResponse {
    let Err(error) = reply else {
        return WriteResponse::Accepted;
    };
    if error.cause.is_access_denied() || error.cause == DriverFault::Disconnected {
        WriteResponse::Rejected(error.to_string())
    } else {
        WriteResponse::Unclear(error.to_string())
    }
}

impl_canary!(RedisCanary<'_>);
