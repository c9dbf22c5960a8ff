//! Proves a boundary: audits the server, installs the guard and probes it.

use fencedlock_core::{
    api::{GuardMode, LimitName, Reason},
    util::text::examples,
};
use fencedlock_rules::{
    SetupFault,
    findings::finding::{Finding, FindingReason, Obstacle},
};
use fencedlock_store::{
    Activation, Examination, ExamineError, ExamineRequest, MovedBy, StoreError,
    proof::{ProbeResults, examination::RefusalDetail},
    side_effect::SideEffect,
    sql_rules::{self, PROFILE},
};
use tokio::time::Instant;

use super::{
    audit::{bypass::CatalogueFacts, server::server_bypasses},
    connection::{
        error::{Error, Result},
        own_grants::OwnGrants,
        privileges::{PrivilegeTarget, Privileges},
        quote::QualifiedName,
        server::Server,
        session::Session,
    },
    guard::{
        activate, blockers, checked,
        context::Context,
        ddl::Definer,
        definer::{DefinerPlan, Definers},
        install::{self, InstallScope},
        installed::{self, GuardRow, Installed, Table},
        keys, observed, opening, restore, routines, side_effects,
        template::{CHECKED_PROCEDURES, ROLE, SCHEMA, Template, Version},
    },
    monitor::poll,
    proof::{probes, shared_canary},
};

/// Runs one proof of the boundary.
///
/// `has_database_epochs` is `None` if the lock is unknown. The installed guard then keeps its kind of fence. The
/// proof may reuse the results of other boundaries' proofs that began at or after `since`.
pub(super) async fn examine(
    context: &Context,
    has_database_epochs: Option<bool>,
    request: &ExamineRequest,
    since: Instant,
) -> Result<Examination, ExamineError> {
    let mut report = Examination::begun(PROFILE, String::new(), String::new());
    let mut has_guard = false;
    let result = async {
        let mut session = context.connect().await?;

        // First, so that no other fault keeps a revocation from taking effect, or from being reported.
        let row = settle_fence(context, &mut session, request).await?;
        if let Some(row) = row.filter(|row| !row.is_removed) {
            report.fence = row.fence(&context.template);
            if row.has_keys() {
                report.keys = Some(keys::summary(&mut session, &context.template, &row).await?);
            }
        }

        let server = Server::read(&mut session).await?;
        let installed = context.read(&mut session).await?;
        has_guard = installed.has_guard();

        let has_keys = request.moved_by != MovedBy::Operator
            && has_database_epochs
                .unwrap_or_else(|| installed.has_keys() || !context.template.has_tables);
        let latest = &context.with_keys(has_keys);
        let context = &latest.as_installed(&installed);

        let examiner = Examiner {
            context,
            latest,
            request,
            since,
            session,
            server,
            installed,
            report: &mut report,
        };
        Box::pin(examiner.run()).await
    };

    match Box::pin(result).await {
        Ok(()) => Ok(report),
        Err(Error::Unsupported(cause)) => {
            report
                .findings
                .end_early(Obstacle::named(Reason::NotSupported), cause);
            Ok(Examination {
                voids_proof: true,
                ..report
            })
        }
        // The status keeps its fence, from which a recovery takes its floor.
        Err(Error::Other(error)) if error.fault() == Some(SetupFault::AwaitingRestore) => {
            Err(ExamineError::VoidsProof(error))
        }
        Err(error) => {
            let keep = sql_rules::keep_partial(request, &report, has_guard);
            report.interrupted(error.into(), keep)
        }
    }
}

/// Voids all claims of keys if `spec.epochFloor` is higher than the value that the guard has applied, and readmits the
/// owner of a Lease in a new incarnation. It needs nothing but the fences, and returns the guard's rows as they are afterwards.
async fn settle_fence(
    context: &Context,
    session: &mut Session,
    request: &ExamineRequest,
) -> Result<Option<GuardRow>> {
    let Some(row) = GuardRow::read(session, &context.template).await? else {
        return Ok(None);
    };

    match (request.moved_by.floor(), &request.owner) {
        (None, Some(owner)) if row.awaits_activation() && row.epoch == owner.epoch.get() => {
            if let Some(Activation::Blocked(by)) =
                activate::move_existing_fence(context, session, owner).await?
            {
                return Err(StoreError::busy(format!("the fence is blocked by {by}")).into());
            }
        }
        (Some(floor), _) if row.has_keys() && floor > row.applied_floor => {
            keys::apply_floor(&context.with_keys(true), session, floor).await?;
        }
        _ => return Ok(Some(row)),
    }
    GuardRow::read(session, &context.template).await
}

/// One proof. On failure, `report` keeps the findings so far.
struct Examiner<'a> {
    /// The boundary with the version of the guard that is tested.
    context: &'a Context,
    /// The boundary with the current version of the guard.
    latest: &'a Context,
    request: &'a ExamineRequest,
    since: Instant,
    session: Session,
    server: Server,
    installed: Installed,
    report: &'a mut Examination,
}

impl Examiner<'_> {
    async fn run(mut self) -> Result<()> {
        self.context.require_current(&self.installed).await?;
        restore::require_no_load(self.context, &mut self.session, &self.installed).await?;

        let result = Box::pin(self.prove()).await;
        let answers = self.report.answers.as_ref();
        if result.is_err() || answers.is_some_and(|answers| !answers.are_passed()) {
            self.blame_load().await?;
        }
        result
    }

    /// Fails if a load has begun since the catalogue was read. That explains a failed step, or a write that passed.
    async fn blame_load(&mut self) -> Result<()> {
        if !self.session.is_usable() {
            return Ok(());
        }

        let checked = async {
            let installed = self.context.read(&mut self.session).await?;
            restore::require_no_load(self.context, &mut self.session, &installed).await
        };
        match checked.await {
            Err(Error::Other(error)) if error.fault() == Some(SetupFault::AwaitingRestore) => {
                Err(error.into())
            }
            _ => Ok(()),
        }
    }

    async fn prove(&mut self) -> Result<()> {
        let template = &self.context.template;
        let (privileges, definers) = self.compare_and_audit().await?;

        let effects =
            side_effects::unaccepted(self.context, &mut self.session, &self.server).await?;
        let withheld: Vec<_> = effects
            .iter()
            .filter(|effect| side_effects::withholds(effect, template, &self.installed))
            .collect();
        if !withheld.is_empty() {
            for effect in withheld {
                self.report.withhold(effect, !self.installed.is_new());
            }
            let (session, server) = (&mut self.session, &self.server);
            return poll::record_examined(
                self.context,
                session,
                server,
                &self.installed,
                &privileges,
            )
            .await;
        }
        self.report
            .findings
            .add_notes(effects.iter().map(SideEffect::note));

        self.report_definer_outage(&definers);

        let is_sound = self.report.is_sound();
        if is_sound {
            self.install_and_repair(&definers).await?;
        }

        self.identify();
        poll::record_examined(
            self.context,
            &mut self.session,
            &self.server,
            &self.installed,
            &privileges,
        )
        .await?;

        if !is_sound {
            return Ok(());
        }
        self.require_declared_tables(&definers)?;

        self.read_records().await?;
        if template.mode == GuardMode::Enforce
            && self.installed.binds_claims(&self.context.template)
        {
            self.probe().await?;
        }

        self.report
            .findings
            .extend(template.has_keys.then(sql_rules::ticket_order_not_checked));
        Ok(())
    }

    /// Runs [`Self::compare`] and [`Self::audit`], and returns the audit's result.
    async fn compare_and_audit(&mut self) -> Result<(String, Definers)> {
        let template = &self.context.template;
        let checked = async {
            self.compare()?;
            self.audit().await
        };

        match checked.await {
            Ok(audited) => Ok(audited),
            Err(error) => {
                // No fault may keep a switch to Observe from replacing the triggers that refuse writes.
                if template.mode == GuardMode::Observe && self.installed.has_guard() {
                    install::install(
                        self.context,
                        &mut self.session,
                        InstallScope::Activation,
                        None,
                    )
                    .await?;
                }
                Err(error)
            }
        }
    }

    /// Voids the last proof if writes or takes are failing because of the account that the guard runs as.
    fn report_definer_outage(&mut self, definers: &Definers) {
        let template = &self.context.template;
        if let Some(outage) = definers.outage(template, &self.installed) {
            self.report.voids_proof = true;
            if !self.request.repair {
                let message = format!("{outage}. The operator will repair them");
                self.report
                    .findings
                    .replace(Finding::new(FindingReason::GuardAltered, message));
            }
        }
    }

    /// Fails if a declared table does not exist.
    fn require_declared_tables(&self, definers: &Definers) -> Result<()> {
        let Some(missing) = self.installed.missing.first() else {
            return Ok(());
        };

        // The catalogue hides the triggers of a table on which the operator's user lacks TRIGGER.
        let may_fail = self.installed.record().tables.contains(missing)
            && definers.preferred(&self.installed) == Definer::Login;
        let warning = ". If it was renamed, writes to it may be failing: apply the output of `fencedlock guard print`";
        Err(Error::setup(
            SetupFault::TableMissing,
            format!(
                "table {missing} does not exist: create it, or spell it as information_schema.tables does{}",
                if may_fail { warning } else { "" }
            ),
        ))
    }

    /// Compares the installed guard with the declaration, before anything is repaired.
    fn compare(&mut self) -> Result<()> {
        let (template, installed) = (&self.context.template, &self.installed);
        installed
            .tables
            .iter()
            .try_for_each(Table::require_innodb)?;

        self.report.voids_proof = installed.is_open && template.mode == GuardMode::Enforce
            || installed
                .tables
                .iter()
                .any(|table| installed.lacks_snapshot_check(template, &table.name));
        installed.require_complete()?;

        let missing = sql_rules::missing_guard(
            self.request,
            installed.has_guard(),
            &template.boundary,
            "server",
        );
        let altered: Vec<_> = missing
            .into_iter()
            .chain(installed.alterations(template))
            .collect();

        let is_outdated =
            |table: &Table| !table.is_by_wildcard && !installed.is_current(template, &table.name);
        self.report.voids_proof |= !altered.is_empty()
            || installed.lacks_checks(template)
            || !installed.missing.is_empty()
            || installed.tables.iter().any(is_outdated);

        let examination = &mut *self.report;
        examination.fence = installed.row.as_ref().and_then(|row| row.fence(template));
        let finding = (!altered.is_empty() && !self.request.repair).then(|| {
            format!(
                "{}. The operator will reinstall the guard",
                examples(&altered, altered.len(), 240)
            )
        });
        examination
            .findings
            .add(&FindingReason::GuardAltered, finding);
        Ok(())
    }

    /// Fails if the operator's user lacks TRIGGER on a guarded table, because the catalogue then hides its triggers.
    fn require_visible_triggers(&mut self, privileges: &Privileges) -> Result<()> {
        let template = &self.context.template;
        let login = &self.session.login;

        // The guard's role is not active while the operator reads the catalogue.
        let is_hidden = |table: &&QualifiedName| {
            let holders = privileges.find(login, PrivilegeTarget::Table(table), &["TRIGGER"]);
            holders.iter().all(|(holder, _)| *holder == ROLE)
        };
        let declared = self.installed.tables.iter().map(|table| &table.name);
        let left_over = self
            .installed
            .own_triggers(template)
            .filter(|_| !template.has_tables);

        if let Some(name) = declared
            .chain(left_over.map(|trigger| &trigger.table))
            .find(is_hidden)
        {
            // The catalogue hides the triggers, which may well be there.
            self.report.findings.remove(&FindingReason::GuardAltered);
            return Err(Error::setup(
                SetupFault::PrivilegeMissing,
                format!(
                    "the operator's user needs TRIGGER on table {name}: apply the output of `fencedlock guard print`. If \
                 the table has triggers that run as that user, writes to it are failing"
                ),
            ));
        }

        Ok(())
    }

    /// Reports the bypasses and limits that follow from the server's privileges and settings. Returns the digest of
    /// the privileges that it has evaluated, and the accounts that the guard could run as.
    async fn audit(&mut self) -> Result<(String, Definers)> {
        let Context { spec, template, .. } = self.context;
        let own = OwnGrants::read(&mut self.session).await?;
        own.require_full_view(template.has_tables)?;
        let privileges = Privileges::read(&mut self.session).await?;
        self.require_visible_triggers(&privileges)?;

        let session = &mut self.session;
        let examination = &mut *self.report;

        user_errors(self.context, &privileges, &session.login)
            .into_iter()
            .try_for_each(|(_, error)| Err(error))?;

        let audit = CatalogueFacts::read(session, spec, &self.installed, &privileges).await?;
        let findings = audit.evaluate();
        poll::record_findings(self.context, &findings);
        let unlisted =
            findings
                .logins
                .problem("mysql", spec.declared().is_shared(), &findings.bypasses);

        examination.findings.extend(findings.bypasses);
        examination
            .findings
            .advise(unlisted.filter(|_| template.mode == GuardMode::Observe));
        examination
            .findings
            .extend(server_bypasses(session, &self.server, template).await?);
        if audit.is_partial {
            return Err(Error::catalogue_busy());
        }

        let obstacle =
            blockers::cannot_terminate(self.context, session, &self.server, &own, &privileges)
                .await?;
        examination
            .findings
            .add(&FindingReason::CannotTerminate, obstacle);

        examination.findings.extend(findings.limit);
        examination.findings.add_notes(findings.note);
        examination.findings.add_notes(
            self.server
                .is_aurora()
                .then(|| sql_rules::never_pauses("Aurora Serverless")),
        );
        examination.refused_logins =
            (template.mode == GuardMode::Observe).then_some(findings.logins);

        examination
            .findings
            .add(&FindingReason::NotDurable, self.server.not_durable());

        let (others, shared) = self.installed.other_guards(session, template).await?;
        examination.others = others;
        examination
            .findings
            .add(&FindingReason::TargetShared, shared);

        let digest = privileges.digest(&own);
        let definers = Definers::read(session, privileges, &own).await?;
        Ok((digest, definers))
    }

    /// Installs or upgrades the guard, and gives its objects the right definer.
    async fn install_and_repair(&mut self, definers: &Definers) -> Result<()> {
        let plan = definers.plan(self.context, &self.installed);
        self.choose_version(definers, plan.definer).await?;

        let template = &self.context.template;
        let keeping = plan.without_replacements();
        let mut result = self.install(&plan).await;

        if let Some(outage) = definers.outage(template, &self.installed) {
            let cause = result.err().map_or_else(
                || "apply the output of `fencedlock guard print`, and declare the table under its present name".to_owned(),
                |error| error.to_string(),
            );
            return Err(Error::refused(format!(
                "{outage}. The operator could not repair that: {cause}"
            )));
        }

        // A guard that works can be proven with its present definer. The next proof tries the change again.
        if result.is_err() && plan != keeping {
            result = self.install(&keeping).await;
        }

        self.report
            .findings
            .add_notes(definers.note(template, &self.installed));

        if result.is_ok()
            && template.version == Version::Current
            && !self.installed.binds_claims(template)
        {
            // Without an obstacle, a replica has connected since the audit.
            let remedy = self.obstacle_to_upgrade(definers);
            self.report_postponed_upgrade(
                remedy
                    .as_deref()
                    .unwrap_or("the operator will retry the upgrade"),
            );
        }
        result
    }

    /// Switches to the current version of the guard, unless its routines may not be created. The earlier version
    /// then stays in force, without a proof.
    async fn choose_version(&mut self, definers: &Definers, definer: Definer) -> Result<()> {
        if self.context.template.version == Version::Current {
            return Ok(());
        }

        let remedy = if let Some(remedy) = self.obstacle_to_upgrade(definers) {
            remedy
        } else {
            match routines::provide(
                &mut self.session,
                &self.installed,
                &self.latest.template.check(),
                definer,
            )
            .await
            {
                Err(Error::Unsupported(_)) => {
                    "have an administrator apply the output of `fencedlock guard print`".to_owned()
                }
                result => {
                    self.context = self.latest;
                    return result;
                }
            }
        };

        self.report_postponed_upgrade(&remedy);
        Ok(())
    }

    /// Voids the proof of a guard that does not bind its claims to the incarnation. The attempt continues without probes,
    /// because the guard's floor, keys and counts still need their upkeep.
    fn report_postponed_upgrade(&mut self, remedy: &str) {
        let message = earlier_release(&self.context.template, remedy);
        self.report.voids_proof = true;
        self.report
            .findings
            .push(Finding::failed_check(message, None));
    }

    /// What a user must do before the operator may create the routines of the current version.
    fn obstacle_to_upgrade(&self, definers: &Definers) -> Option<String> {
        if let Some(effect) = side_effects::unaccepted_on_replicas(self.context, &self.server) {
            return Some(format!(
                "the operator upgrades it once spec.acceptSideEffects lists {}",
                effect.name
            ));
        }

        (self.context.template.has_keys && definers.has_grants_on_procedures()).then(|| {
            "the operator upgrades it once every user who takes keys has EXECUTE on fencedlock.*".to_owned()
        })
    }

    /// Installs the guard, closes it if it must enforce, and fails unless the catalogue then shows all of it.
    async fn install(&mut self, plan: &DefinerPlan) -> Result<()> {
        let (context, session) = (self.context, &mut self.session);
        let template = &context.template;
        let owner = self.request.owner.as_ref().filter(|_| !template.has_keys);
        let mut result = install::install(context, session, InstallScope::Everything(plan), owner)
            .await
            .map(drop);

        let must_be_closed = template.mode == GuardMode::Enforce;
        if result.is_ok()
            && self.installed.is_open
            && must_be_closed
            && self.request.moved_by != MovedBy::Unknown
        {
            result = opening::close_for_proof(context, session).await;
        }

        // A guard that has only now got its keys has not applied the floor yet.
        settle_fence(context, session, self.request).await?;
        self.installed = context.read(session).await?;
        result?;

        if self.installed.is_open && must_be_closed {
            return Err(opening::still_open());
        }

        self.installed.require_complete()?;
        // The proof is about this reading of the catalogue, so it must show the complete guard.
        let installed = &self.installed;
        installed
            .tables
            .iter()
            .try_for_each(Table::require_innodb)?;

        let unguarded = installed
            .tables
            .iter()
            .find(|table| !installed.is_current(template, &table.name));
        let problem = unguarded.map(|table| format!("table {} has no guard yet", table.name));
        problem
            .or_else(|| {
                installed
                    .lacks_checks(template)
                    .then(|| "transactions are not checked yet".to_owned())
            })
            .or_else(|| installed.alterations(template).pop())
            .map_or(Ok(()), |text| Err(Error::refused(text)))
    }

    /// Records which fence, guard and server the proof is about.
    fn identify(&mut self) {
        let (template, row) = (&self.context.template, self.installed.row.as_ref());
        let examination = &mut *self.report;
        examination.fence = row.and_then(|row| row.fence(template));
        examination.guard = template.digest();
        examination.server = format!(
            "server {}, fence {}, triggers {}",
            self.server.identity(),
            row.map_or("", |row| &row.nonce),
            &self.installed.trigger_digest(template)[..16]
        );
    }

    /// Adds the guard's records of refusals, claims and keys to the report, and deletes the expired ones.
    async fn read_records(&mut self) -> Result<()> {
        let (context, session) = (self.context, &mut self.session);
        let (template, examination) = (&context.template, &mut *self.report);

        // The count comes second, because collecting adds to it. It is reported even if a log is locked.
        let collected = observed::collect(session, template, &self.installed).await;
        let counts = observed::count(session, template).await?;
        examination.refused = counts.map(|counts| counts.total);
        if let Some(counts) = counts.filter(|_| template.version.has_fresh_claims()) {
            examination.refusal_detail = RefusalDetail::Unclaimed(counts.unclaimed);
        }
        collected?;

        let last_claim = observed::last_claim(session, template).await?;
        examination.last_claim_at = last_claim.as_ref().map(|last| last.at);
        if template.needs_claim_evidence() && !observed::is_claim_seen(session, template).await? {
            examination.findings.push(no_claim_seen(template));
        }

        if template.mode == GuardMode::Observe {
            examination.last_refused = observed::last(session, template).await?;
            examination.observed_writers = observed::writers(session, template).await?;
        }

        let mut cleaned = observed::prune(session, template, last_claim.as_ref()).await;
        if let Some(row) = self.installed.row.as_ref().filter(|row| row.has_keys()) {
            cleaned = keys::sweep(context, session).await.and(cleaned);
            examination.keys = Some(keys::summary(session, template, row).await?);
            examination
                .findings
                .add_notes(keys::unchecked_claims(session, template).await?);
        }

        examination.findings.add_notes(
            cleaned
                .err()
                .map(|error| format!("expired records were not deleted: {error}")),
        );
        Ok(())
    }

    /// Probes the guard on the real tables, and then on a canary.
    async fn probe(&mut self) -> Result<()> {
        let (context, session) = (self.context, &mut self.session);

        // A write that was prepared before the triggers enforced can still commit.
        if let Some(transaction) = blockers::await_prepared(session).await? {
            return Err(Error::refused(format!("the proof waits for {transaction}")));
        }
        if !context.template.has_tables {
            checked::require_no_standby_transaction(session, &context.template).await?;
        }
        activate::await_replica(session, &context.template).await?;

        let answers = self.report.answers.insert(ProbeResults::default());
        if context.template.is_checked() {
            probes::on_enter(session, &context.template, answers).await?;
        }
        let probed = probes::on_tables(session, &context.template, &self.installed, answers).await;

        // A guard that was opened meanwhile has rightly admitted the probes without a claim.
        if installed::is_open(session, &context.template).await? {
            *answers = ProbeResults::default();
            return Err(opening::still_open());
        }

        // A probe also fails if its trigger was dropped after it was read. The cause says more than the probe.
        if !answers.are_passed()
            && let Ok(installed) = context.read(session).await
            && !installed.is_partial
            && let Some(altered) = installed.alterations(&context.template).pop()
        {
            self.report.answers = None;
            let message = format!("{altered}. The operator will reinstall the guard");
            self.report
                .findings
                .replace(Finding::new(FindingReason::GuardAltered, message));
            return Ok(());
        }

        probed?;
        shared_canary::prove(context, session, (&self.server, self.since), answers).await
    }
}

/// Why a guard whose upgrade is postponed has no proof.
fn earlier_release(template: &Template, remedy: &str) -> String {
    let holds = if template.has_keys {
        ", and this release's worker libraries cannot take keys"
    } else {
        ""
    };
    format!(
        "the guard is from an earlier release, so a restore or a failover can admit a former owner{holds}: {remedy}"
    )
}

/// The limit that applies until a writer has used a valid claim.
fn no_claim_seen(template: &Template) -> Finding {
    if template.has_tables {
        return sql_rules::no_claim_seen("user", "spec.mysql.writerUsers");
    }
    let detail = "no user in spec.mysql.writerUsers has taken a key yet, so the workers may be \
                  running without the library: run a worker once, and allow a minute";
    Finding::limit(LimitName::NoClaimSeen, detail)
}

/// The declared users that do not exist or cannot work with the guard.
pub(super) fn user_errors<'a>(
    context: &'a Context,
    privileges: &Privileges,
    operator: &str,
) -> Vec<(&'a str, StoreError)> {
    let spec = &context.spec;
    let mut errors = Vec::new();
    let writers = spec.writer_users.iter().map(|user| ("writerUsers", user));
    let procedures = if context.template.is_checked() {
        &CHECKED_PROCEDURES[..]
    } else {
        &["take_key"]
    };

    for (field, user) in writers.chain(spec.shared_with.iter().map(|user| ("sharedWith", user))) {
        let may_call = |name: &&str| {
            privileges.has_any(
                user,
                PrivilegeTarget::Routine(&QualifiedName::new(SCHEMA, *name)),
                &["EXECUTE"],
            )
        };

        let (fault, problem) = if user == operator {
            (
                None,
                "is the operator's user: give the operator a user of its own",
            )
        } else if field == "writerUsers" && !privileges.users.contains(user) {
            (
                Some(SetupFault::RoleMissing),
                "does not exist: give the user name without a host",
            )
        } else if context.template.has_keys
            && field == "writerUsers"
            && !procedures.iter().all(may_call)
        {
            (
                Some(SetupFault::PrivilegeMissing),
                "may not take keys: apply the output of `fencedlock guard print --database-epochs`",
            )
        } else {
            continue;
        };

        let error = StoreError::refused(format!("spec.mysql.{field}: user {user:?} {problem}"));
        errors.push((user.as_str(), error.with_fault(fault)));
    }

    errors
}
