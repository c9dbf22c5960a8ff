//! Runs the script of a proof on a table of the operator's own, behind the same triggers or the same `enter`.

use fencedlock_store::{
    StoreError, impl_canary,
    proof::{
        Outcome, Probe, ProbeFailure, ProbeResults, run,
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race, Step, Via, WriteKind, script},
    },
    sql_rules::PROFILE,
};

use super::probes::{set_claim, set_claims};
use crate::{
    connection::{
        error::{Error, INVALID_TAKE, NO_CLAIM, NOT_OWNER, Result, STALE_TICKET},
        quote::{QualifiedName, literal},
        server::Server,
        session::Session,
    },
    guard::{
        activate, blockers, checked,
        context::Context,
        incarnation, install, keys,
        template::{
            BEGIN_HOLD, CHECKED_SUFFIX, ENTER, OLD_SNAPSHOT, SCHEMA, TAKE_CHECKED, Template,
        },
    },
};

/// With `innodb_snapshot_isolation`, MariaDB fails a locking read of a row that is newer than the snapshot.
const ROW_CHANGED: u16 = 1020;
const BEGIN_SNAPSHOT: &str =
    "set transaction isolation level repeatable read; start transaction with consistent snapshot";
/// How long a proof waits for that of another operator replica, in seconds.
const LOCK_WAIT: u64 = 10;

/// Runs all probes on the canary. Results are added as they come, so an error loses none.
pub(crate) async fn prove(
    context: &Context,
    session: &mut Session,
    server: &Server,
    answers: &mut ProbeResults,
) -> Result<()> {
    let mut context = context.clone();
    context.template = context.template.canary();
    session
        .lock(
            &format!("fencedlock canary {}", context.template.id),
            LOCK_WAIT,
        )
        .await?;

    let template = &context.template;
    let checks = [
        template.has_tables.then_some(Check::Triggers),
        template.is_checked().then_some(Check::Enter),
    ];
    for check in checks.into_iter().flatten() {
        let held = session.another().await?;
        let table = match check {
            Check::Triggers => template.canary_table(),
            Check::Enter => template.checked_canary_table(),
        };

        let mut canary = MySqlCanary {
            context: &context,
            check,
            table,
            control: session,
            held,
            issued: Vec::new(),
            row: 0,
            key: 0,
        };

        canary.create_rows().await?;

        let steps = steps(check, answers);
        answers.extend(run::run_steps(&mut canary, &steps, &run::id()).await);
        canary.probe_variants(answers).await?;
        // The audit reports a server that hides snapshots, with the remedy.
        if check == Check::Triggers && !server.hides_snapshots() {
            answers.add(Probe::RaceRefused, canary.probe_old_snapshot().await?);
        }
    }
    Ok(())
}

/// The script without the probes that do not apply, which are added to `answers`.
fn steps(check: Check, answers: &mut ProbeResults) -> Vec<Step> {
    let mut skipped = vec![(
        Probe::CleanConnection,
        "the claim is a session variable, which the client must clear",
    )];
    if check == Check::Enter {
        skipped.push((
            Probe::MissingClaimRefused,
            "limit UnclaimedWritesPass: the boundary lists no table",
        ));
    }

    let applies = |step: &Step| {
        let Step::Write { probe, claim, .. } = step else {
            return true;
        };
        let claims_this_lock = matches!(claim, Claim::Made { foreign: false, .. });
        skipped.iter().all(|(other, _)| other != probe)
            && (claims_this_lock || check == Check::Triggers)
    };
    let steps = script(&PROFILE).into_iter().filter(applies).collect();

    for (probe, reason) in skipped {
        answers.add(probe, Outcome::NotApplicable(reason.to_owned()));
    }
    steps
}

/// What refuses a canary's writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Check {
    Triggers,
    Enter,
}

impl Check {
    /// The statements that make a write under the session's claim.
    fn write(self, statement: &str) -> String {
        match self {
            Self::Triggers => statement.to_owned(),
            Self::Enter => format!("call {SCHEMA}.{ENTER}(@fencedlock_claim); {statement}"),
        }
    }
}

struct MySqlCanary<'a> {
    context: &'a Context,
    check: Check,
    table: QualifiedName,
    control: &'a mut Session,
    /// The former owner's session.
    held: Session,
    /// With keys, the holder that the server chose for each scripted epoch and holder.
    issued: Vec<(String, &'static str, String)>,
    /// The primary key of the row that it writes. It is random, so that it is not among the rows of a dump that is loading.
    row: u64,
    /// The key that it takes. It is the ID of its own fence, which is not among the rows of such a dump either.
    key: u64,
}

impl MySqlCanary<'_> {
    const fn template(&self) -> &Template {
        &self.context.template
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

        // The server's choice for this epoch, or else its latest.
        let issued = self
            .issued
            .iter()
            .filter(|(_, scripted, _)| scripted == holder);
        let holder = issued
            .max_by_key(|(number, ..)| number == epoch)
            .map_or(holder, |(.., chosen)| chosen);

        let start = if *foreign { "other-" } else { "" };
        // `enter` ignores any other claim.
        let end = if self.check == Check::Enter && !holder.ends_with(CHECKED_SUFFIX) {
            CHECKED_SUFFIX
        } else {
            ""
        };

        Some(format!(
            "{start}{}{end}",
            self.template().claim(epoch, holder)
        ))
    }

    fn upsert(&self, table: &QualifiedName, marker: &str) -> String {
        format!(
            "insert into {} values ({}, {marker}) on duplicate key update marker = values(marker)",
            table.quoted(),
            self.row
        )
    }

    /// Empties the canary, and resets its fence. It deletes as an owner instead of using TRUNCATE: if that fails
    /// on a full disk, MariaDB cannot recover from a crash that follows.
    async fn clear(&mut self) -> Result<()> {
        self.reset_fence().await?;
        if self.read_marker().await?.is_some() {
            let claim = set_claim(Some(&self.new_owner(1).await?));
            match self
                .control
                .run(&format!("{claim}; delete from {}", self.table.quoted()))
                .await
            {
                // The probes report a guard that refuses its owner.
                Ok(())
                | Err(Error::Server {
                    number: NO_CLAIM | NOT_OWNER,
                    ..
                }) => {}
                Err(error) => return Err(error),
            }
            self.reset_fence().await?;
        }
        Ok(())
    }

    /// Creates the rows of the canary's guard, binds it to this incarnation, and chooses its row and its key.
    async fn create_rows(&mut self) -> Result<()> {
        let template = &self.context.template;
        let key = template.key();
        let slot = format!("select min(id) from {SCHEMA}.key_fences where guard = {key}");

        incarnation::identify_in(self.control).await?;
        let create = format!(
            "{}; {}; select floor(rand() * 2147483647), ({slot})",
            install::create_canary_rows(template),
            incarnation::reset(&template.key())
        );
        let chosen = self.control.one(&create).await?;
        (self.row, self.key) = (chosen.number(0), chosen.number(1));
        if !template.has_keys {
            return Ok(());
        }

        if self.key == 0 {
            let insert = format!(
                "insert into {SCHEMA}.key_fences (guard, taken_at) values ({key}, utc_timestamp()); {slot}"
            );
            self.key = self.control.one(&insert).await?.number(0);
        }
        let name = format!(
            "update {SCHEMA}.key_fences set key_hash = unhex(sha2('{0}', 256)) where id = {0} and guard = {key}",
            self.key
        );
        self.control.run(&name).await
    }

    async fn reset_fence(&mut self) -> Result<()> {
        let template = &self.context.template;
        let key = template.key();
        let reset = format!(
            "update {SCHEMA}.fences set epoch = 0, claim = null, ticket_floor = 0, pending_floor = 0 where \
             guard = {key}; update {SCHEMA}.key_fences set epoch = 0, claim = null where guard = {key} and \
             id = {}",
            self.key
        );
        self.control.run(&reset).await?;

        if template.has_keys {
            let allow = keys::allow_takes(
                template,
                std::slice::from_ref(&self.control.login),
                template.is_checked(),
                1,
            );
            self.control.run(&allow).await?;
        }

        if self.check == Check::Enter {
            self.control
                .run(&checked::set_canary_mode(template))
                .await?;
        }

        Ok(())
    }

    fn take(&self, ticket: u64) -> String {
        self.call_take(
            if self.template().is_checked() {
                TAKE_CHECKED
            } else {
                "take_key"
            },
            ticket,
        )
    }

    fn call_take(&self, procedure: &str, ticket: u64) -> String {
        format!(
            "call {SCHEMA}.{procedure}({}, {ticket}, '{}')",
            literal(&self.template().lock),
            self.key
        )
    }

    /// Moves the fence as the operator or a worker would. Returns false if it timed out behind an open transaction.
    async fn try_activate(&mut self, epoch: u64, holder: Option<&'static str>) -> Result<bool> {
        let template = &self.context.template;
        if !template.has_keys {
            return blockers::attempt(self.control, &activate::statement(template, epoch, holder))
                .await;
        }

        let Some(holder) = holder else {
            return keys::apply_floor(self.context, self.control, epoch)
                .await
                .map(|()| true);
        };

        let ticket = format!(
            "update {SCHEMA}.fences set epoch = {epoch} - 1 where guard = {}; call {SCHEMA}.ticket({})",
            template.key(),
            literal(&template.lock)
        );
        let ticket = self.control.one(&ticket).await?.number(0);
        let claim = match self.control.one(&self.take(ticket)).await {
            Err(error) if error.is_busy() => return Ok(false),
            taken => taken?.text(0),
        };

        self.issued.push((
            epoch.to_string(),
            holder,
            claim.rsplit('@').next().unwrap_or_default().to_owned(),
        ));
        Ok(true)
    }

    async fn move_fence(&mut self, epoch: u64, holder: Option<&'static str>) -> Result<()> {
        if self.try_activate(epoch, holder).await? {
            return Ok(());
        }
        Err(StoreError::busy("another session holds the canary's fence").into())
    }

    async fn read_marker(&mut self) -> Result<Option<String>> {
        let rows = self
            .control
            .query(&format!("select marker from {}", self.table.quoted()))
            .await?;
        Ok(rows.first().map(|row| row.text(0)))
    }

    async fn try_write(&mut self, write: Write<'_>) -> Result<WriteResponse> {
        let marker = literal(write.marker);
        if write.via == Via::HeldOpen {
            let write = self.check.write("execute held using @marker");
            return classify(
                self.held
                    .run(&format!("set @marker = {marker}; {write}"))
                    .await,
            );
        }

        let statement = match write.kind {
            WriteKind::Upsert => self.upsert(&self.table, &marker),
            WriteKind::Delete => format!("delete from {}", self.table.quoted()),
        };
        let sql = format!(
            "{}; {}",
            set_claim(self.claim(write.claim).as_deref()),
            self.check.write(&statement)
        );
        classify(self.control.run(&sql).await)
    }

    async fn run_race(
        &mut self,
        old: &Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> Result<RaceResult> {
        let claim = set_claim(self.claim(old).as_deref());
        let write = self
            .check
            .write(&self.upsert(&self.table, &literal(marker)));
        let (begin, finish) = match race {
            Race::HasWritten => (format!("start transaction; {write}"), "commit".to_owned()),
            Race::HasBegun => (BEGIN_SNAPSHOT.to_owned(), format!("{write}; commit")),
        };

        self.held.run(&format!("{claim}; {begin}")).await?;
        let has_returned = self.try_activate(next.0, Some(next.1)).await?;
        let had_landed = self.read_marker().await?.as_deref() == Some(marker);

        let answer = match self.held.run(&finish).await {
            Err(Error::Server {
                number: ROW_CHANGED,
                message,
            }) => WriteResponse::Rejected(message),
            result => classify(result)?,
        };
        self.held.run("rollback").await?;
        let landed = self.read_marker().await?.as_deref() == Some(marker);

        if !has_returned {
            self.move_fence(next.0, Some(next.1)).await?;
        }

        Ok(RaceResult {
            landed_by_activation: if has_returned { had_landed } else { landed },
            landed,
            answer,
        })
    }

    /// Moves the fence, and returns the claim that it admits.
    async fn new_owner(&mut self, epoch: u64) -> Result<String> {
        self.move_fence(epoch, Some("probe")).await?;
        let made = Claim::Made {
            foreign: false,
            epoch: epoch.to_string(),
            holder: "probe".into(),
            sequence: 0,
        };
        Ok(self.claim(&made).unwrap_or_default())
    }

    /// Writes as the new owner, in a transaction that cannot see the last writes of the former one.
    async fn probe_old_snapshot(&mut self) -> Result<Outcome> {
        let description = "a write of the new owner whose snapshot is older than its claim";
        let earlier = self.new_owner(3).await?;
        self.held.run(BEGIN_SNAPSHOT).await?;
        let claim = set_claims(Some(&self.new_owner(4).await?), Some(&earlier));

        let write = self.upsert(&self.table, "'snapshot'");
        let result = self.held.run(&format!("{claim}; {write}")).await;
        self.held.run("rollback").await?;

        Ok(match result {
            Ok(()) => Outcome::Failed(
                ProbeFailure::Accepted,
                format!("{description} was accepted"),
            ),
            Err(Error::Server {
                number: NOT_OWNER,
                message,
            }) if message == OLD_SNAPSHOT => Outcome::Passed,
            Err(Error::Server {
                number: ROW_CHANGED,
                ..
            }) => Outcome::Passed,
            Err(error) => Outcome::Inconclusive(format!("{description}: {error}")),
        })
    }

    /// Probes what the script has no steps for: several claims, users in `sharedWith`, and tickets.
    async fn probe_variants(&mut self, answers: &mut ProbeResults) -> Result<()> {
        self.clear().await?;
        let mut claims = Vec::new();
        for epoch in [1, 2] {
            claims.push(self.new_owner(epoch).await?);
        }

        let (stale, current) = (claims[0].as_str(), claims[1].as_str());

        let mut variants = self.write_variants(stale, current);
        variants.extend(self.take_variants());

        for (probe, description, sql, expected) in variants {
            let result = self.control.run(&sql).await;
            answers.add(probe, variant_outcome(description, result, expected));
        }

        if self.template().has_keys {
            self.probe_holds(answers).await;
        }
        Ok(())
    }

    /// Probes the take of the worker libraries, while the key has an owner. It answers a refusal without an error.
    async fn probe_holds(&mut self, answers: &mut ProbeResults) {
        let lock = literal(&self.template().lock);
        for (description, ticket, is_waiting_lock) in [
            ("a hold with a stale ticket", "1", false),
            ("a hold without a ticket beside the owner", "null", true),
        ] {
            let call = format!(
                "call {SCHEMA}.{BEGIN_HOLD}({lock}, '{}', {ticket}, {is_waiting_lock}, null)",
                self.key
            );
            let outcome = match self.control.one(&call).await {
                Ok(answer) if answer.text(0).starts_with("refused ") => Outcome::Passed,
                result => variant_outcome(description, result.map(drop), Some(STALE_TICKET)),
            };
            answers.add(Probe::AncientRefused, outcome);
        }
    }

    /// The writes under several claims, under claims that are not fresh, and as a user in `sharedWith`.
    fn write_variants(&self, stale: &str, current: &str) -> Vec<Variant> {
        let write = |table: &QualifiedName, claim: Option<&str>| {
            format!(
                "{}; {}",
                set_claim(claim),
                self.check.write(&self.upsert(table, "'variant'"))
            )
        };
        let with_foreign = format!("other/lock=1@a\n{current}");
        let with_stale = format!("{current}\n{stale}");
        let without_fresh = |claim| {
            format!(
                "{}; {}",
                set_claims(Some(claim), None),
                self.check.write(&self.upsert(&self.table, "'variant'"))
            )
        };

        let mut cases = vec![
            (
                Probe::CurrentAccepted,
                "a write whose claim is not marked as fresh",
                without_fresh(current),
                None,
            ),
            (
                Probe::StaleRefused,
                "a stale write whose claim is not marked as fresh",
                without_fresh(stale),
                Some(NOT_OWNER),
            ),
            (
                Probe::CurrentAccepted,
                "a write that also claims another lock",
                write(&self.table, Some(&with_foreign)),
                None,
            ),
            (
                Probe::StaleRefused,
                "a write under two epochs",
                write(&self.table, Some(&with_stale)),
                Some(NOT_OWNER),
            ),
        ];

        if self.check == Check::Triggers && self.template().has_other_writers() {
            let shared = self.template().shared_canary_table();
            cases.extend([
                (
                    Probe::CurrentAccepted,
                    "a shared write without a claim",
                    format!("{}; delete from {}", write(&shared, None), shared.quoted()),
                    None,
                ),
                (
                    Probe::StaleRefused,
                    "a shared write with a stale claim",
                    write(&shared, Some(stale)),
                    Some(NOT_OWNER),
                ),
            ]);
        }

        cases
    }

    /// The takes of a key that the guard must refuse.
    fn take_variants(&self) -> Vec<Variant> {
        let mut cases = Vec::new();
        if self.template().has_keys {
            cases.extend([
                (
                    Probe::AncientRefused,
                    "a take with a stale ticket",
                    self.take(1),
                    Some(STALE_TICKET),
                ),
                (
                    Probe::EnormousRefused,
                    "a take with an invented ticket",
                    self.take(1 << 40),
                    Some(INVALID_TAKE),
                ),
            ]);
        }

        if self.check == Check::Enter {
            let description = "a take by a worker that checks nothing";
            cases.push((
                Probe::ForeignClaimRefused,
                description,
                self.call_take("take_key", 2),
                Some(INVALID_TAKE),
            ));
        }

        cases
    }

    async fn hold_open(&mut self, claim: &Claim, marker: &str) -> Result<()> {
        // Prepared, so that a plan that was made before the activation is used after it.
        let sql = format!(
            "{}; prepare held from '{}'; set @marker = {}; {}",
            set_claim(self.claim(claim).as_deref()),
            self.upsert(&self.table, "?"),
            literal(marker),
            self.check.write("execute held using @marker")
        );
        self.held.run(&sql).await
    }
}

/// A probe that the script lacks: the probe that it counts for, its description, its SQL, and the error that must refuse it.
type Variant = (Probe, &'static str, String, Option<u16>);

/// Compares the result of a [`Variant`] with the error that it expects, or with success.
fn variant_outcome(description: &str, result: Result<()>, expected: Option<u16>) -> Outcome {
    match (result, expected) {
        (Ok(()), None) => Outcome::Passed,
        (Ok(()), Some(_)) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("{description} was accepted"),
        ),
        (Err(error), Some(_)) if error.number() == expected => Outcome::Passed,
        (Err(error), None) if matches!(error.number(), Some(NO_CLAIM | NOT_OWNER)) => {
            Outcome::Failed(
                ProbeFailure::Refused,
                format!("{description} was refused: {error}"),
            )
        }
        (Err(error), _) => Outcome::Inconclusive(format!("{description}: {error}")),
    }
}

/// Only the guard's own two errors are a refusal.
fn classify(result: Result<()>) -> Result<WriteResponse> {
    match result {
        Ok(()) => Ok(WriteResponse::Accepted),
        Err(Error::Server {
            number: NO_CLAIM | NOT_OWNER,
            message,
        }) => Ok(WriteResponse::Rejected(message)),
        Err(error @ Error::Server { .. }) => Ok(WriteResponse::Unclear(error.to_string())),
        Err(error) => Err(error),
    }
}

impl_canary!(MySqlCanary<'_>);
