//! The canary of a managed guard: a dedicated table behind the same guard, which is written as a writer role.

use std::time::{Duration, Instant};

use fencedlock_store::{
    StoreError, impl_canary,
    proof::{
        Outcome, Probe, ProbeResults, Profile, run,
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race, Step, Via, WriteKind, script},
    },
};
use postgres_protocol::escape::escape_literal;

use super::takes;
use crate::{
    Session,
    connection::{catch, catch::CaughtError},
    guard::{Epochs, GuardTemplate, check_protocol, layout::Checks, names::SCHEMA},
    sql_error,
};

/// The timeout for observing that an activation waits for an open transaction.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The polling interval for lock waits.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The key of the canary's row.
pub(crate) const ROW_KEY: &str = "1";
/// The SQLSTATE of a serialization failure.
const SERIALIZATION_FAILURE: &str = "40001";

/// A canary with the connections that a proof needs.
pub(crate) struct PostgresCanary<'a> {
    pub(crate) template: GuardTemplate,
    /// The role for probe writes; `None` uses the operator's role.
    pub(crate) writer: Option<&'a str>,
    /// The session for activations, resets and reads.
    pub(crate) control: &'a Session,
    /// The session for probe writes.
    pub(crate) writing: Session,
    /// The session that stays open across an activation and runs the racing transaction.
    pub(crate) held_open: Session,
    /// With keys, the claim that the database issued for each epoch and holder of the script.
    issued: Vec<(u64, &'static str, String)>,
}

impl<'a> PostgresCanary<'a> {
    pub(crate) fn new(
        template: &GuardTemplate,
        writer: Option<&'a str>,
        control: &'a Session,
        writing: Session,
        held_open: Session,
    ) -> Self {
        Self {
            template: template.for_canary(),
            writer,
            control,
            writing,
            held_open,
            issued: Vec::new(),
        }
    }

    /// Runs the script of a proof, and the additional probes for this kind of guard. `may_omit_claim`: whether
    /// the writer role needs no claim. Results are added as they come, so an error loses none.
    pub(crate) async fn prove(
        &mut self,
        profile: &Profile,
        may_omit_claim: bool,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        let mut steps = script(profile);
        if may_omit_claim {
            steps = steps.into_iter().filter_map(with_claim).collect();
            let cause = if self.template.layout.lists_no_tables() {
                "the boundary lists no table"
            } else {
                "the writer role is in sharedWith"
            };
            for probe in [Probe::MissingClaimRefused, Probe::CleanConnection] {
                answers.add(
                    probe,
                    Outcome::NotApplicable(format!("limit UnclaimedWritesPass: {cause}")),
                );
            }
        }

        answers.extend(run::run_steps(self, &steps, &run::id()).await);
        self.probe_other_writers(answers).await?;

        match self.template.epochs {
            Epochs::Operator => {}
            Epochs::Tokens => {
                self.clear().await?;
                answers.extend(takes::on_canary(self.control, &self.template, self.writer).await?);
            }
            Epochs::Database => self.probe_keys(answers).await?,
        }
        if self.template.layout.checks != Checks::Triggers {
            self.probe_transactions(answers).await?;
        }
        Ok(())
    }

    /// Checks that each role in `sharedWith` may write without a claim, but not with a stale one.
    async fn probe_other_writers(&self, answers: &mut ProbeResults) -> Result<(), StoreError> {
        let stale = format!("{}1@probe-a", self.template.names.claim_prefix());
        let write = self.statement(WriteKind::Upsert, "other");
        for role in &self.template.layout.shared_with {
            for (probe, claim, expected, with) in [
                (Probe::CurrentAccepted, None, None, "without a claim"),
                (
                    Probe::StaleRefused,
                    Some(stale.as_str()),
                    Some("FL002"),
                    "with a stale claim",
                ),
            ] {
                let begin = format!("begin; {}", Self::set_claim(claim));
                let caught = catch::run(
                    &self.writing,
                    &begin,
                    &catch::block(Some(role), &write),
                    "rollback",
                )
                .await?;

                answers.add(
                    probe,
                    catch::outcome(
                        &format!("a write by role {role:?} {with}"),
                        expected,
                        caught,
                    ),
                );
            }
        }
        Ok(())
    }

    fn claim(&self, claim: &Claim) -> Option<String> {
        let Claim::Made {
            foreign,
            epoch,
            holder,
            ..
        } = claim
        else {
            return None;
        };

        // The database chooses the holder of a key, so use its choice for this epoch, or else its latest.
        let issued = self
            .issued
            .iter()
            .filter(|(_, scripted, _)| scripted == holder);
        let issued = issued.max_by_key(|(number, ..)| (number.to_string() == *epoch, *number));
        let holder = issued
            .and_then(|(.., claim)| claim.rsplit('@').next())
            .unwrap_or(holder);

        let foreign = if *foreign { "-other" } else { "" };
        // `enter` ignores any other claim.
        let needs_suffix =
            self.template.layout.lists_no_tables() && !holder.ends_with(check_protocol::SUFFIX);
        let suffix = if needs_suffix {
            check_protocol::SUFFIX
        } else {
            ""
        };

        Some(format!(
            "{}{foreign}={epoch}@{holder}{suffix}",
            self.template.names.lock
        ))
    }

    /// Returns the SQL that moves the fence: the operator's activation, or a take as the writer role.
    fn activation(&self, epoch: u64, holder: Option<&str>) -> String {
        let names = &self.template.names;
        let move_fence = match (holder, self.template.epochs) {
            (Some(holder), Epochs::Tokens) => {
                format!(
                    "{} {}",
                    self.set_role(),
                    takes::take(&self.template, 0, &epoch.to_string(), holder)
                )
            }
            (Some(_), Epochs::Database) => format!(
                "select setval({}, {epoch} - 1); {} {}",
                escape_literal(&names.object("epoch")),
                self.set_role(),
                self.take_key(None, ROW_KEY)
            ),
            _ => format!(
                "select {}({epoch}, {})",
                names.object("activate"),
                escape_literal(holder.unwrap_or_default())
            ),
        };
        format!("begin isolation level read committed; {move_fence}; commit")
    }

    /// The statement that takes a key, by default with a new ticket.
    pub(crate) fn take_key(&self, ticket: Option<i64>, key: &str) -> String {
        let lock = escape_literal(&self.template.names.lock);
        let ticket = ticket.map_or_else(
            || format!("{SCHEMA}.ticket({lock})"),
            |ticket| ticket.to_string(),
        );
        let function = if self.template.layout.checks == Checks::Triggers {
            "take_key"
        } else {
            "take_checked"
        };
        format!(
            "select {SCHEMA}.{function}({lock}, {ticket}, {})",
            escape_literal(key)
        )
    }

    /// The claim of the last worker that took a key.
    pub(crate) async fn claim_of(&self, key: &str) -> Result<String, StoreError> {
        let sql = format!(
            "select claim from {} where key = $1",
            self.template.names.object("keys")
        );
        Ok(self.control.query_one(&sql, &[&key]).await?.get("claim"))
    }

    /// Remembers the claim that an activation issued, if the guard has keys.
    async fn record_issued(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> Result<(), StoreError> {
        if let Some(holder) = holder.filter(|_| self.template.has_keys()) {
            self.issued
                .push((epoch, holder, self.claim_of(ROW_KEY).await?));
        }
        Ok(())
    }

    pub(crate) fn set_role(&self) -> String {
        catch::set_role(self.writer)
    }

    /// Runs `statement` as the writer role, between the `begin` and `end` statements.
    async fn run_as_writer(
        &self,
        session: &Session,
        begin: &str,
        statement: &str,
        end: &str,
    ) -> Result<WriteResponse, StoreError> {
        Ok(classify(
            catch::run(session, begin, &catch::block(self.writer, statement), end).await?,
        ))
    }

    pub(crate) fn statement(&self, kind: WriteKind, marker: &str) -> String {
        let table = self.template.names.object("thing");
        let marker = escape_literal(marker);
        match kind {
            WriteKind::Upsert => format!(
                "insert into {table} values (1, {marker}) on conflict (id) do update set marker = \
                 excluded.marker"
            ),
            WriteKind::Delete => format!("delete from {table} where id = 1"),
        }
    }

    pub(crate) fn set_claim(claim: Option<&str>) -> String {
        claim.map_or_default(|claim| {
            format!("set local fencedlock.claim = {};", escape_literal(claim))
        })
    }

    /// Precedes a statement with the worker's check, if the boundary has no other. The claim is then cleared, so that
    /// the canary's trigger takes no part.
    pub(crate) fn checked(&self, claim: Option<&str>, statement: &str) -> String {
        claim
            .filter(|_| self.template.layout.lists_no_tables())
            .map_or_else(
                || statement.to_owned(),
                |claim| {
                    format!(
                        "{}; {} {statement}",
                        enter(claim),
                        Self::set_claim(Some(""))
                    )
                },
            )
    }

    async fn read_marker(&self) -> Result<Option<String>, StoreError> {
        let sql = format!(
            "select marker from {} where id = 1",
            self.template.names.object("thing")
        );
        let row = self
            .control
            .client
            .query_typed_opt(&sql, &[])
            .await
            .map_err(|error| sql_error(&error))?;
        Ok(row.map(|row| row.get(0)))
    }

    async fn race_activation(
        &self,
        old: &Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        let old = self.claim(old);
        let set = Self::set_claim(old.as_deref());
        let write = self.checked(old.as_deref(), &self.statement(WriteKind::Upsert, marker));

        let begin = match race {
            Race::HasWritten => {
                format!(
                    "begin isolation level read committed; {} {set} {write}",
                    self.set_role()
                )
            }
            // Takes the transaction's snapshot now. The role does not matter.
            Race::HasBegun => format!(
                "begin isolation level repeatable read; {set} select from {}",
                self.template.names.object("thing")
            ),
        };

        let blocked = self.until_blocked().await?;
        self.held_open.run(&begin).await?;

        let activation = self.activation(next.0, Some(next.1));
        let mut activating = std::pin::pin!(self.control.run(&activation));
        let returned = tokio::select! {
            done = &mut activating => Some(done),
            waiting = blocked => { waiting?; None }
        };

        // The write may take effect before the activation returns, but not after.
        let (landed_by_activation, answer) = if let Some(done) = returned {
            done?;
            let landed = self.read_marker().await?.as_deref() == Some(marker);
            (landed, self.finish(&write, race).await?)
        } else {
            let answer = self.finish(&write, race).await?;
            activating.await?;
            (self.read_marker().await?.as_deref() == Some(marker), answer)
        };

        Ok(RaceResult {
            landed_by_activation,
            landed: self.read_marker().await?.as_deref() == Some(marker),
            answer,
        })
    }

    /// Completes the racing transaction.
    async fn finish(&self, write: &str, race: Race) -> Result<WriteResponse, StoreError> {
        match race {
            Race::HasWritten => Ok(match self.held_open.run("commit").await {
                Ok(()) => WriteResponse::Accepted,
                Err(StoreError::Refused(reason)) => WriteResponse::Unclear(reason.to_string()),
                Err(error) => return Err(error),
            }),
            Race::HasBegun => {
                let caught = catch::run(
                    &self.held_open,
                    "",
                    &catch::block(self.writer, write),
                    "commit",
                )
                .await?;
                Ok(match caught {
                    // Only the key's fence has changed since the snapshot, and the guard locks that row.
                    Some(caught)
                        if caught.code == SERIALIZATION_FAILURE && self.template.has_keys() =>
                    {
                        WriteResponse::Rejected(caught.message)
                    }
                    caught => classify(caught),
                })
            }
        }
    }

    /// Returns a future that completes once the control session waits for a lock of the racing session.
    pub(crate) async fn until_blocked(
        &self,
    ) -> Result<impl Future<Output = Result<(), StoreError>>, StoreError> {
        let pid = async |session: &Session| {
            session
                .query_one("select pg_backend_pid()", &[])
                .await
                .map(|row| row.get::<_, i32>(0))
        };
        let waiting = pid(self.control).await?;
        let holding = pid(&self.held_open).await?;

        Ok(async move {
            let started = Instant::now();
            while started.elapsed() < LOCK_WAIT_TIMEOUT {
                let sql = "select $2 = any(pg_blocking_pids($1))";
                if self
                    .writing
                    .query_one(sql, &[&waiting, &holding])
                    .await?
                    .get(0)
                {
                    return Ok(());
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Err(StoreError::TimedOut(LOCK_WAIT_TIMEOUT))
        })
    }

    pub(crate) async fn clear(&mut self) -> Result<(), StoreError> {
        let reset = format!(
            "begin isolation level read committed; select {}(); commit",
            self.template.names.object("reset")
        );
        self.control.run(&reset).await
    }

    async fn move_fence(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> Result<(), StoreError> {
        self.control.run(&self.activation(epoch, holder)).await?;
        self.record_issued(epoch, holder).await
    }

    async fn hold_open(&mut self, claim: &Claim, marker: &str) -> Result<(), StoreError> {
        let claim = escape_literal(&self.claim(claim).unwrap_or_default());
        // Prepared, so that a plan that was made before the activation is used after it.
        let table = self.template.names.object("thing");
        let prepare = format!(
            "prepare held(text) as insert into {table} values (1, $1) on conflict (id) do \
                         update set marker = excluded.marker"
        );
        let write = format!("execute held({})", escape_literal(marker));

        self.held_open
            .run(&format!("set fencedlock.claim = {claim}; {prepare}"))
            .await?;
        self.held_open
            .run(&format!("begin; {} {write}; commit", self.set_role()))
            .await
    }

    async fn try_write(&mut self, write: Write<'_>) -> Result<WriteResponse, StoreError> {
        if write.via == Via::AfterRemoval {
            return Ok(WriteResponse::Unclear(
                "this probe does not apply to a guard that checks deletions".to_owned(),
            ));
        }

        let claim = self.claim(write.claim);
        if write.via == Via::HeldOpen {
            let held = self.checked(
                claim.as_deref(),
                &format!("execute held({})", escape_literal(write.marker)),
            );
            let answer = self
                .run_as_writer(&self.held_open, "begin", &held, "commit")
                .await?;
            self.held_open
                .run("deallocate all; reset fencedlock.claim")
                .await?;
            return Ok(answer);
        }

        let set = if write.via == Via::Own {
            Self::set_claim(claim.as_deref())
        } else {
            String::new()
        };

        let statement = self.checked(claim.as_deref(), &self.statement(write.kind, write.marker));
        self.run_as_writer(
            &self.writing,
            &format!("begin; {set}"),
            &statement,
            "commit",
        )
        .await
    }

    async fn run_race(
        &mut self,
        old: &Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> Result<RaceResult, StoreError> {
        let raced = self.race_activation(old, next, race, marker).await?;
        self.record_issued(next.0, Some(next.1)).await?;
        Ok(raced)
    }
}

/// Adapts a step for a writer role that needs no claim: drops a write that has none for this lock, and counts
/// a malformed claim as a foreign one.
fn with_claim(mut step: Step) -> Option<Step> {
    if let Step::Write { probe, claim, .. } = &mut step {
        if *probe == Probe::CleanConnection || !matches!(claim, Claim::Made { foreign: false, .. })
        {
            return None;
        }
        if *probe == Probe::MissingClaimRefused {
            *probe = Probe::ForeignClaimRefused;
        }
    }
    Some(step)
}

/// Classifies the server's response. Only the guard's own two errors are a rejection.
fn classify(refused: Option<CaughtError>) -> WriteResponse {
    match refused {
        None => WriteResponse::Accepted,
        Some(refused) if refused.is_by_guard() => WriteResponse::Rejected(refused.message),
        Some(refused) => WriteResponse::Unclear(refused.to_string()),
    }
}

impl_canary!(PostgresCanary<'_>);

/// The statement by which a worker checks its transaction.
pub(super) fn enter(claims: &str) -> String {
    format!("select {SCHEMA}.enter({})", escape_literal(claims))
}
