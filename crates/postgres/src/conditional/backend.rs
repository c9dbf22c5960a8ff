//! The `Backend` implementation for an application's own conditional update.

use std::{fmt, sync::Arc, time::Duration};

use fencedlock_core::api::{
    ConditionalUpdate, Contract, GuardMode, PostgresBoundary, Problem, Reason, WritesPerEpoch,
};
use fencedlock_rules::{
    SetupFault,
    findings::finding::{Finding, FindingReason, Obstacle},
    spec::typos::{self, KnownNames},
    statement::{self, Statement},
};
use fencedlock_store::{
    Backend, ChangeCallback, ConnectionSource, Examination, ExamineError, ExamineRequest, Handover,
    Observation, Owner, PollCallback, QueuedExamination, StoreError, Timers, Urgency,
    operator_login::LastLogin,
    proof::{
        ClaimForm, GuardScope, ProbeResults, Profile, examination::KeepPartial, profile_limits, run,
    },
    scheduler::{Schedulers, Work},
};
use futures::{FutureExt, future::BoxFuture};
use tokio::time::Instant;

use super::{
    audit::{StatementAudit, StatementAuditor},
    canary::{PreparedSession, RowCanary},
    copy, explain,
    row::{CanaryRow, field_error},
    table,
};
use crate::{
    BoundaryRef, Database, Session,
    audit::{bypass, declared_roles, event_triggers, server},
    connection::settings::ConnectionConfig,
    guard,
    guard::{GuardTemplate, GuardedTable, layout::Layout, names::ObjectNames},
    monitor::snapshot::{Digests, PolledBoundary, digest},
};

/// A boundary whose guard is in the application's statement.
#[derive(Clone)]
pub struct Conditional {
    database: Arc<Database>,
    names: ObjectNames,
    spec: PostgresBoundary,
    declared: ConditionalUpdate,
    writes: WritesPerEpoch,
    timers: Timers,
}

impl fmt::Debug for Conditional {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Conditional")
            .field("boundary", &self.names.boundary)
            .finish_non_exhaustive()
    }
}

impl Conditional {
    /// Creates the backend from a boundary's declaration.
    pub fn new(
        access: ConnectionSource,
        id: BoundaryRef<'_>,
        spec: PostgresBoundary,
        declared: ConditionalUpdate,
        writes: WritesPerEpoch,
    ) -> Self {
        Self {
            database: Database::new(access.into(), id.namespace, &Schedulers::default()),
            names: ObjectNames::new(id.namespace, id.boundary, id.lock),
            spec,
            declared,
            writes,
            timers: Timers::default(),
        }
    }

    /// Uses the connections and the poller that all boundaries with the same connection settings share.
    #[must_use]
    pub(crate) fn with_database(mut self, database: Arc<Database>) -> Self {
        self.database = database;
        self
    }

    /// Sets the time between two polls, for tests. The default is 10 s; a longer time delays the detection of changes.
    #[must_use]
    pub const fn with_poll_period(mut self, period: Duration) -> Self {
        self.timers.sql_poll = period;
        self
    }

    #[must_use]
    pub(crate) const fn with_timers(mut self, timers: Timers) -> Self {
        self.timers = timers;
        self
    }

    fn polled(&self) -> PolledBoundary {
        let template = GuardTemplate::for_reading(
            self.names.clone(),
            GuardMode::Enforce,
            Layout::new(&self.spec),
        );
        let auditor = Box::new(StatementAuditor {
            declared: self.declared.clone(),
            writes: self.writes,
            exempt_members_of: self.spec.exempt_members_of.clone(),
        });
        PolledBoundary {
            template,
            spec: self.spec.clone(),
            managed: None,
            auditor,
            timers: self.timers,
        }
    }

    const fn profile(&self) -> Profile {
        Profile {
            contract: Contract::AfterAcceptance,
            writes: self.writes,
            claim: ClaimForm::Number,
            names_holder: self.declared.parameters.holder.is_some(),
            stays_on_connection: false,
            judges: GuardScope::ItsStatement,
        }
    }

    /// The parsed statement, and the role that the probes write as.
    fn declaration(&self) -> Result<(Statement, &str), StoreError> {
        let statement = statement::parse(&self.declared, &self.spec.tables, self.writes)
            .map_err(|reason| field_error(format_args!(".statement: {reason}")))?;

        if self.writes == WritesPerEpoch::Sequenced {
            return Err(StoreError::refused(
                "spec.writesPerEpoch: this version cannot prove a conditional update with a sequence: \
                 declare Once or Many",
            ));
        }

        let writer = self.spec.writer_roles.first().ok_or_else(|| {
            StoreError::refused(
                "spec.postgres.writerRoles is empty, so no probe can run: list the roles that your \
                 applications write as",
            )
        })?;
        Ok((statement, writer.as_str()))
    }

    /// Reads the fence column of the table that the statement writes.
    async fn fence_column(
        &self,
        session: &Session,
        installed: &guard::InstalledGuard,
        statement: &Statement,
    ) -> Result<table::FenceColumn, ExamineError> {
        let is_target =
            |table: &&GuardedTable| table.is_root && table.spec_index == statement.table;
        let table = installed
            .tables
            .iter()
            .find(is_target)
            .ok_or_else(|| field_error(".statement: its table does not exist"))?;
        table::fence_column(session, table, &self.declared).await
    }

    /// Finds a trigger that may change the fence of rows that are not probed.
    async fn interfering_trigger(
        &self,
        session: &Session,
        installed: &guard::InstalledGuard,
        statement: &Statement,
    ) -> Result<Option<String>, StoreError> {
        let written: Vec<_> = installed
            .tables
            .iter()
            .filter(|table| table.spec_index == statement.table)
            .cloned()
            .collect();
        table::interfering_trigger(session, &written, &self.declared).await
    }

    /// Runs the audits of a proof. It neither runs nor plans the statement, and tells the poller nothing.
    async fn run_diagnosis(&self) -> Result<Vec<Problem>, StoreError> {
        let (statement, _) = self.declaration()?;
        let since = Instant::now();
        let (session, _turn) = self.database.session(Work::Read, since).await?;
        let polled = self.polled();
        let installed = guard::read_without_canary(session.reader(), &polled.template).await?;

        let known = KnownNames {
            roles: declared_roles::existing(&session).await?,
            tables: Vec::new(),
        };
        let mut problems =
            typos::of_roles("spec.postgres.writerRoles", &self.spec.writer_roles, &known);
        if problems.is_empty() {
            problems = declared_roles::problems(&session, &self.spec).await?;
        }
        for missing in &installed.missing {
            problems.push(Problem::new(
                Reason::TableMissing,
                missing.error.to_string(),
            ));
        }

        // The audits need all roles and tables.
        if !problems.is_empty() {
            return Ok(problems);
        }

        let column = self
            .fence_column(&session, &installed, &statement)
            .await
            .map_err(ExamineError::into_inner)?;
        let facts = self.database.facts(&session, since).await?;
        let update = (&statement, &self.declared);
        let audit = StatementAudit::read(
            &session,
            &facts,
            &polled,
            &installed,
            update,
            &self.spec.exempt_members_of,
        )
        .await?;

        let mut findings = audit.results(&self.declared.fence_column);
        findings.add(&FindingReason::OwnerRefused, table::column_defects(&column));
        findings.extend(profile_limits(&self.profile()));
        let trigger = self
            .interfering_trigger(&session, &installed, &statement)
            .await?;
        findings.add(
            &FindingReason::Unfinished(Obstacle::failure(None)),
            trigger.into_iter().chain(unprovable(&statement, &column)),
        );

        // A server that hides its standbys must not hide the other problems.
        match server::inspect(&session, &installed, server::Subject::ConditionalUpdate).await {
            Ok(server) => {
                findings.add(&FindingReason::NotDurable, server.not_durable);
                findings.extend(server.limits);
            }
            Err(error) => findings.push(Finding::failed_check(error.to_string(), error.fault())),
        }

        self.database.pool.release(session);
        Ok(findings.diagnosis())
    }

    async fn run_examination(&self, since: Instant) -> Result<Examination, ExamineError> {
        let (statement, writer) = self.declaration()?;
        // The session is not reused afterwards, because the application's triggers may have changed its state.
        let (primary, session) = self.database.pool.connect(since).await?;
        session.lock_canary(self.names.advisory_lock_key()).await?;

        let polled = self.polled();
        let template = &polled.template;
        let installed = guard::read_without_canary(session.reader(), template).await?;
        installed
            .require_tables()
            .map_err(ExamineError::VoidsProof)?;
        let column = self.fence_column(&session, &installed, &statement).await?;

        let audit = self
            .audit(&session, since, &polled, &installed, &statement)
            .await
            .map_err(bypass::audit_failed)?;
        let mut examination =
            Examination::begun(self.profile(), String::new(), audit.definitions.clone());
        examination.findings = audit.results(&self.declared.fence_column);

        let inspected = self
            .inspect(&session, since, &installed, &statement, &mut examination)
            .await;
        let trigger = match inspected {
            Ok(trigger) => trigger,
            Err(error) => {
                return examination
                    .interrupted(bypass::audit_failed(error), KeepPartial::IfNotDurable);
            }
        };

        let probe_outcome = self
            .probe(
                &primary.config,
                &session,
                &installed,
                &statement,
                &column,
                writer,
            )
            .await;
        match probe_outcome {
            Ok((answers, probed)) => {
                examination.answers = Some(answers);
                examination.findings.add_notes([format!(
                    "tested on {probed}, as role {writer:?} (with SET ROLE, not a login)"
                )]);
            }
            Err(mut error) => {
                // Only the copy of the table needs DDL.
                if self.declared.canary_key.is_none() {
                    error = event_triggers::explain(&session, error).await;
                }
                return examination.interrupted(error.into(), KeepPartial::Always);
            }
        }

        let obstacle = trigger.or_else(|| unprovable(&statement, &column));
        examination.findings.add(
            &FindingReason::Unfinished(Obstacle::failure(None)),
            obstacle,
        );
        Ok(Examination {
            exempt_logins: Some(audit.exemptions.logins()),
            ..examination
        })
    }

    /// Adds the identity and durability of server and tables to `examination`. Returns a trigger that may
    /// change the fence of rows that are not probed.
    async fn inspect(
        &self,
        session: &Session,
        since: Instant,
        installed: &guard::InstalledGuard,
        statement: &Statement,
        examination: &mut Examination,
    ) -> Result<Option<String>, StoreError> {
        let server =
            server::inspect(session, installed, server::Subject::ConditionalUpdate).await?;
        examination.server = server.identity;

        let risks = Digests {
            server: Some(digest(&server.risks)),
            ..Digests::default()
        };
        self.database
            .poller
            .record_examined(&self.names.boundary, risks);

        if let Some(cause) = server.not_durable {
            examination
                .findings
                .replace(Finding::new(FindingReason::NotDurable, cause));
        }
        for limit in server.limits {
            examination.findings.prepend(limit);
        }

        examination.findings.add_notes(server.service_note);
        examination.findings.add_notes([
            "fencedlock cannot verify that the application treats zero affected rows as a refusal: test \
             this yourself"
                .to_owned(),
        ]);

        examination.others = self
            .database
            .other_guards(session, since, &self.names.boundary)
            .await?;
        self.interfering_trigger(session, installed, statement)
            .await
    }

    /// Audits the privileges, and tells the poller what this proof saw.
    async fn audit(
        &self,
        session: &Session,
        since: Instant,
        polled: &PolledBoundary,
        installed: &guard::InstalledGuard,
        statement: &Statement,
    ) -> Result<StatementAudit, StoreError> {
        let guard = polled.snapshot(session, installed).await?.digests;
        let facts = self.database.facts(session, since).await?;
        let audit = StatementAudit::read(
            session,
            &facts,
            polled,
            installed,
            (statement, &self.declared),
            &self.spec.exempt_members_of,
        )
        .await?;

        let examined = Digests {
            audit: Some(digest(&audit.findings())),
            ..guard
        };
        self.database
            .poller
            .record_examined(&self.names.boundary, examined);
        Ok(audit)
    }

    async fn probe(
        &self,
        target: &ConnectionConfig,
        session: &Session,
        installed: &guard::InstalledGuard,
        statement: &Statement,
        column: &table::FenceColumn,
        writer: &str,
    ) -> Result<(ProbeResults, String), StoreError> {
        let Some(key) = self.declared.canary_key.clone() else {
            let copy = copy::create(
                session,
                &self.names,
                &self.spec,
                installed,
                statement,
                column,
                writer,
            )
            .await?;
            let result = self
                .probe_row(target, session, statement, column, (&copy.row, writer))
                .await;
            let answers = copy.drop(session).await.and(result)?;
            return Ok((answers, "a temporary copy of the table".to_owned()));
        };

        let tables: Vec<_> = self
            .spec
            .tables
            .iter()
            .map(|table| (table.schema.clone(), table.name.clone()))
            .collect();
        let row = CanaryRow {
            tables,
            partitions: table::partitions(session, installed).await?,
            table: statement.table,
            key,
        };

        let answers = self
            .probe_row(target, session, statement, column, (&row, writer))
            .await?;
        Ok((answers, format!("the row with key {:?}", row.key)))
    }

    async fn probe_row(
        &self,
        target: &ConnectionConfig,
        session: &Session,
        statement: &Statement,
        column: &table::FenceColumn,
        (row, writer): (&CanaryRow, &str),
    ) -> Result<ProbeResults, StoreError> {
        explain::check_functions(session, statement, &row.schemas()).await?;
        explain::check_unique_key(session, row, statement).await?;
        explain::check_column_names(session, row, statement).await?;

        let (writing, open) = self.database.pool.connect_writers(target, session).await?;
        let path = row.set_search_path();
        let prepare = |session| PreparedSession::new(session, &self.declared.statement, &path);
        let (writing, open) = futures::try_join!(prepare(writing), prepare(open))
            .map_err(|error| field_error(format_args!(".statement: {error}")).caused_by(&error))?;
        explain::check_plan(&writing, &self.declared, row, writer).await?;

        let epoch = &writing.statement.params()[usize::from(self.declared.parameters.epoch) - 1];
        let epoch = session
            .query_one("select format_type($1, null)", &[&epoch.oid()])
            .await?;

        let mut canary = RowCanary::new(
            statement,
            &self.declared,
            row,
            column,
            writer,
            session,
            (writing, open),
        );

        let run_id = run::id();
        let mut answers = run::run(&mut canary, &self.profile(), &run_id).await;
        answers.name_failures(|probe, failure| {
            table::defect_name(statement, self.writes, probe, failure)
        });
        let type_failures = table::type_failures(column, epoch.get(0), &answers);
        answers.extend(type_failures);
        Ok(answers)
    }
}

/// Explains why the statement is not proven even if its probes pass.
fn unprovable(statement: &Statement, column: &table::FenceColumn) -> Option<String> {
    let cause = table::text_fence_problem(column).or_else(|| {
        statement
            .unprovable
            .as_ref()
            .map(|cause| format!(" {cause}"))
    })?;
    Some(field_error(format_args!(".statement{cause}")).to_string())
}

impl Backend for Conditional {
    /// Reports no fence. The fences are in the application's rows, where a writer can set them to any value.
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        futures::future::ready(Ok(Observation::default())).boxed()
    }

    fn activate<'a>(
        &'a self,
        _: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        let reason = "only the new owner's first write raises the fence of a conditional update, so it \
                      cannot be activated in advance: set spec.contract of the FencedLock to \
                      AfterAcceptance, or use the managed guard";
        futures::future::ready(Err(StoreError::refused(reason.to_owned()))).boxed()
    }

    /// Only `fencedlock check --filename` asks for the diagnosis.
    fn can_diagnose(&self, _: Option<SetupFault>) -> bool {
        false
    }

    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        self.run_diagnosis().boxed()
    }

    /// There is no guard, so nothing refuses the application.
    fn open(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        futures::future::ready(Ok(())).boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        self.database
            .queue_examination((request, urgency), |since| self.run_examination(since))
            .boxed()
    }

    fn follow(
        &self,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        Some(self.database.follow(self.polled(), on_change, on_poll))
    }

    fn last_login(&self) -> Option<Arc<LastLogin>> {
        Some(Arc::clone(&self.database.pool.tenant.last_login))
    }

    fn timeout_error(&self, timeout: Duration) -> StoreError {
        self.database.pool.tenant.timeout_error(timeout)
    }
}
