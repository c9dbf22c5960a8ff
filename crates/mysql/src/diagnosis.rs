//! Lists everything that a server lacks for its guard, and changes nothing. A proof stops at the first such error.

use fencedlock_core::{
    api::{Fix, GuardMode, Problem, Reason},
    util::text::examples,
};
use fencedlock_rules::{
    SetupFault,
    findings::finding::{Finding, FindingReason, Findings},
    spec::{
        spec_changes,
        typos::{self, KnownNames},
    },
};
use fencedlock_store::side_effect::SideEffect;

use super::{
    audit::{
        bypass::CatalogueFacts,
        coverage::base_tables,
        grants::{self, Grantee},
        server::server_bypasses,
    },
    connection::{
        error::{Error, Result},
        own_grants::{GLOBAL, OwnGrants},
        privileges::Privileges,
        quote::QualifiedName,
        server::Server,
        session::Session,
    },
    examine::user_errors,
    guard::{blockers, context::Context, installed::Installed, side_effects},
};

const TRUSTS_CREATORS: &str = "Every user with TRIGGER or CREATE ROUTINE can then create code that replicas run too. \
                               Also add the setting to the server's configuration.";

/// `context` has the kind of fence that the lock needs.
pub(super) async fn diagnose(context: &Context) -> Result<Vec<Problem>> {
    match read(context).await {
        Err(Error::Unsupported(cause)) => Ok(vec![Problem::new(Reason::NotSupported, cause)]),
        result => result,
    }
}

async fn read(context: &Context) -> Result<Vec<Problem>> {
    let mut session = context.connect().await?;
    let operator = Grantee::read(&mut session).await?;
    let own = OwnGrants::read(&mut session).await?;
    let privileges = match Privileges::read(&mut session).await {
        Err(error) if error.is_denied() => None,
        privileges => Some(privileges?),
    };

    let mut needed = operator.for_catalogue(&own, privileges.as_ref(), context.template.has_tables);
    let privileges = privileges.unwrap_or_default();
    if !needed.is_empty() {
        let tables = context
            .spec
            .declared()
            .names()
            .map(|(schema, name)| QualifiedName::new(schema, name));
        needed.extend(tables.flat_map(|table| operator.for_table(&privileges, &table)));
        needed.extend(operator.optional(&own, context));

        let message = format!(
            "the operator's user {:?} may not read the catalogue or use schema fencedlock, so nothing else could be \
             checked: grant it the privileges that --fixes prints",
            operator.login
        );
        return Ok(vec![missing_privilege(message, needed)]);
    }

    let known = known_names(&mut session, &privileges, &operator).await?;
    let mut problems = typos::of_tables(context.spec.declared(), &known);
    problems.extend(typos::of_roles(
        "spec.mysql.writerUsers",
        &context.spec.writer_users,
        &known,
    ));
    let context = with_corrections(context, &problems);

    let server = Server::read(&mut session).await?;
    let installed = context.read(&mut session).await?;
    installed.require_complete()?;
    let mut diagnosis = Diagnosis {
        context: context.as_installed(&installed),
        session,
        server,
        installed,
        privileges,
        own,
    };
    problems.extend(diagnosis.of_declaration(&operator));
    problems.extend(diagnosis.of_binary_log().await?);
    problems.extend(diagnosis.audit(&operator).await?.diagnosis());
    Ok(problems)
}

/// The tables and users that a mistyped name in the spec may have meant.
async fn known_names(
    session: &mut Session,
    privileges: &Privileges,
    operator: &Grantee,
) -> Result<KnownNames> {
    let tables = session.list(&base_tables()).await?.complete()?;
    Ok(KnownNames {
        tables: tables
            .iter()
            .map(|row| (row.text(0), row.text(1)))
            .collect(),
        roles: privileges
            .users
            .iter()
            .filter(|user| **user != operator.login)
            .cloned()
            .collect(),
    })
}

/// The boundary as it would be after the fixes of these problems.
fn with_corrections(context: &Context, problems: &[Problem]) -> Context {
    let corrections: Vec<_> = problems
        .iter()
        .filter_map(|problem| problem.fix.as_ref())
        .collect();

    let mut context = context.clone();
    context.spec = spec_changes::applied_to(&context.spec, "spec.mysql", &corrections);
    context.template = context
        .template
        .clone()
        .declared(&context.spec, context.template.mode);
    context
}

fn missing_privilege(message: String, statements: Vec<String>) -> Problem {
    Problem::new(Reason::PrivilegeMissing, message)
        .with_fix(Fix::sql(grants::for_client(statements)))
}

/// A server whose catalogue the operator may read.
struct Diagnosis {
    context: Context,
    session: Session,
    server: Server,
    installed: Installed,
    privileges: Privileges,
    own: OwnGrants,
}

impl Diagnosis {
    /// The declared tables and users that are missing, unusable, or lack a privilege.
    fn of_declaration(&self, operator: &Grantee) -> Vec<Problem> {
        let Self {
            context,
            installed,
            privileges,
            own,
            ..
        } = self;
        let mut problems = Vec::new();
        for table in &installed.missing {
            let was_guarded = installed.record().tables.contains(table);
            let warning = if was_guarded {
                ". If it was renamed, declare its new name, because writes to it may be failing"
            } else {
                ""
            };
            let message = format!(
                "table {table} does not exist: create it, or spell it as information_schema.tables does{warning}"
            );
            problems.push(Problem::new(Reason::TableMissing, message));
        }

        let unsupported = installed
            .tables
            .iter()
            .filter_map(|table| table.require_innodb().err());
        problems
            .extend(unsupported.map(|error| Problem::new(Reason::NotSupported, error.to_string())));

        let declared = context
            .spec
            .declared()
            .names()
            .map(|(schema, name)| QualifiedName::new(schema, name));
        let (mut names, mut needed) = (Vec::new(), Vec::new());
        for table in declared.filter(|table| !installed.missing.contains(table)) {
            let grants = operator.for_table(privileges, &table);
            names.extend((!grants.is_empty()).then(|| table.to_string()));
            needed.extend(grants);
        }

        if !needed.is_empty() {
            needed.extend(operator.optional(own, context));
            let message = format!(
                "the operator's user {:?} needs SELECT, INSERT, UPDATE, DELETE and TRIGGER on {}: grant them. If such a \
                 table has triggers that run as that user, writes to it are failing",
                operator.login,
                examples(&names, names.len(), 500)
            );
            problems.push(missing_privilege(message, needed));
        }

        problems.extend(user_errors(context, privileges, &operator.login).into_iter().map(|(user, error)| {
            match error.fault() {
                Some(SetupFault::PrivilegeMissing) => {
                    let message = format!("spec.mysql.writerUsers: user {user:?} may not take keys: grant it EXECUTE on fencedlock.*");
                    missing_privilege(message, grants::for_takes(privileges, user))
                }
                fault => Problem::new(fault.map_or(Reason::Inconclusive, SetupFault::reason), error.to_string()),
            }
        }));
        problems
    }

    /// The problem of a server that would not let the operator create the triggers that are missing.
    async fn of_binary_log(&mut self) -> Result<Option<Problem>> {
        let (template, installed) = (&self.context.template, &self.installed);
        let lacks_triggers = installed
            .tables
            .iter()
            .any(|table| !installed.is_current(template, &table.name));

        let query = "select @@global.log_bin and not @@global.log_bin_trust_function_creators";
        if !lacks_triggers
            || self.own.has("SUPER", GLOBAL)
            || !self.session.one(query).await?.flag(0)
        {
            return Ok(None);
        }

        let message = "the server has a binary log, so only a user with SUPER may create the triggers: set \
                       log_bin_trust_function_creators to 1, or have an administrator run the output of `fencedlock guard print`";
        let fix = Fix::sql(["SET GLOBAL log_bin_trust_function_creators = 1;".to_owned()]);
        Ok(Some(Problem::new(Reason::NotSupported, message).with_fix(
            fix.map(|fix| fix.with_caution(TRUSTS_CREATORS)),
        )))
    }

    /// The bypasses, limits and side effects that the guard has or would have.
    async fn audit(&mut self, operator: &Grantee) -> Result<Findings> {
        let Self {
            context,
            session,
            server,
            installed,
            privileges,
            own,
        } = self;
        let (spec, template) = (&context.spec, &context.template);
        let results = CatalogueFacts::read(session, spec, installed, privileges)
            .await?
            .evaluate();

        let unlisted =
            results
                .logins
                .problem("mysql", spec.declared().is_shared(), &results.bypasses);
        let mut findings: Findings = results.bypasses.into_iter().chain(results.limit).collect();
        findings.advise(
            unlisted.filter(|_| template.mode == GuardMode::Observe || !installed.has_guard()),
        );

        findings.extend(server_bypasses(session, server, template).await?);
        let obstacle =
            blockers::cannot_terminate(context, session, server, own, privileges).await?;
        let fix = Fix::sql(operator.for_termination(own));
        findings.extend(
            obstacle.map(|cause| Finding::new(FindingReason::CannotTerminate, cause).with_fix(fix)),
        );

        findings.add(&FindingReason::NotDurable, server.not_durable());

        findings.add(
            &FindingReason::TargetShared,
            installed.other_guards(session, template).await?.1,
        );

        let effects = side_effects::unaccepted(context, session, server).await?;
        let withheld = effects
            .iter()
            .filter(|effect| side_effects::withholds(effect, template, installed));
        findings.extend(withheld.map(SideEffect::finding));

        Ok(findings)
    }
}
