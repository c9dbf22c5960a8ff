//! Lists everything that a server lacks for its guard, and changes nothing. A proof stops at the first command
//! that the operator may not run.

use fencedlock_core::api::{Fix, LimitName, Problem, Reason};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Findings};
use fencedlock_store::{ConnectionSource, StoreError, catalogue::Catalogue};
use redis::Value;

use super::{
    audit::{
        acl::{AclUser, ServerCommand},
        fixes,
        patterns::overlap,
    },
    backend::{NodeAudit, Redis},
    connection::{
        error::{DriverFault, RedisFailure},
        server::{RedisServer, args},
    },
    guard::persistence::UserStore,
};

/// The operator works without these rules.
const OPTIONAL_RULES: [&str; 3] = ["+config|get", "+config|rewrite", "+ping"];

impl Redis {
    pub(super) async fn run_diagnosis(&self) -> Result<Vec<Problem>, RedisFailure> {
        match self.read_findings().await {
            Err(error @ RedisFailure::Command(_))
                if error.driver_cause() == Some(DriverFault::PermissionDenied) =>
            {
                let Some(user) = self.login().await else {
                    return Err(error);
                };
                let rules: Vec<_> = fixes::operator_rules().collect();
                Ok(vec![missing_rules(
                    &user,
                    &rules,
                    ". Until then, nothing else can be checked",
                )])
            }
            findings => Ok(findings?.diagnosis()),
        }
    }

    async fn read_findings(&self) -> Result<Findings, RedisFailure> {
        let (primary, mut session) = self.connect().await?;
        let mut findings = Findings::default();
        let NodeAudit {
            commands,
            acl,
            mut users,
            replay_risk,
        } = self.audit_node(&primary, &mut session).await?;

        if commands.iter().all(|command| command.name != "acl|setuser") {
            findings.push(self.cannot_enforce("it has no command ACL SETUSER").await);
            return Ok(findings);
        }

        let login = self.login().await;
        if let Some(operator) = parse_users(&acl)?
            .iter()
            .find(|user| Some(&user.name) == login.as_ref())
        {
            let is_needed = |rule: &&str| {
                !OPTIONAL_RULES.contains(rule)
                    && (primary.names.in_cluster || !rule.starts_with("+cluster"))
            };
            let missing: Vec<_> = fixes::operator_rules()
                .filter(is_needed)
                .filter(|rule| !has_rule(operator, &commands, rule))
                .collect();
            findings.extend(
                (!missing.is_empty()).then(|| missing_rules(&operator.name, &missing, "").into()),
            );
        }

        match UserStore::read(&mut session).await {
            // The missing rule is among the findings.
            Err(error) if error.driver_cause() == Some(DriverFault::PermissionDenied) => {}
            read => {
                let (store, _) = read?;
                findings.add(&FindingReason::NotDurable, store.predicted_risk());
                findings.extend(store.unsaved_users(self.mode));
            }
        }
        findings.add(&FindingReason::NotDurable, replay_risk);

        for (node, session) in primary
            .server
            .connect_to_others(&primary.topology.replicas)
            .await
        {
            match async { self.audit_node(&primary, &mut session?).await }.await {
                Ok(NodeAudit { users: found, replay_risk: risk, .. }) => {
                    users.extend(found);
                    findings.add(&FindingReason::NotDurable, risk.map(|risk| format!("{node}: {risk}")));
                }
                Err(error) => findings.push(Finding::limit(
                    LimitName::FailoverMayForget,
                    format!("{node} could not be checked ({error}): allow the operator to connect and log in to every node"),
                )),
            }
        }

        self.add_user_findings(users, &mut findings);
        Ok(findings)
    }
}

fn missing_rules(user: &str, rules: &[&str], consequence: &str) -> Problem {
    let message = format!(
        "the operator's user {user:?} needs {}: grant that on every node{consequence}",
        rules.join(" ")
    );
    Problem::new(Reason::PrivilegeMissing, message).with_fix(Fix::sql(fixes::grant(user, rules)))
}

/// Whether a user has what one of the operator's rules gives.
fn has_rule(user: &AclUser, commands: &[ServerCommand], rule: &str) -> bool {
    let Some(name) = rule.strip_prefix('+') else {
        let mut patterns = user
            .selectors
            .iter()
            .flat_map(|selector| &selector.writable);
        return patterns.any(|pattern| overlap(pattern, rule.trim_start_matches('~')));
    };

    let is_selected = |command: &&ServerCommand| {
        command
            .name
            .strip_prefix(name)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('|'))
    };
    commands.iter().filter(is_selected).all(|command| {
        user.selectors
            .iter()
            .any(|selector| selector.allows(command))
    })
}

fn parse_users(acl: &[String]) -> Result<Vec<AclUser>, StoreError> {
    acl.iter().map(|line| AclUser::parse(line)).collect()
}

/// Reads the administrators of a server, for `fencedlock init`: the named users with a password that may manage users.
///
/// # Errors
/// When the server cannot be reached, or the user may not list the others.
pub async fn catalogue(access: &ConnectionSource) -> Result<Catalogue, StoreError> {
    let mut session = RedisServer::find(&access.clone().into(), None)
        .await?
        .session()
        .await?;
    let commands =
        ServerCommand::parse_all(&session.query::<Vec<Value>>(&args(["COMMAND"])).await?)?;
    let users = parse_users(&session.query::<Vec<String>>(&args(["ACL", "LIST"])).await?)?;

    let is_administrator = |user: &AclUser| {
        user.name != "default"
            && !user.is_disabled
            && !user.is_passwordless
            && has_rule(user, &commands, "+acl|setuser")
    };
    let administrators = users
        .into_iter()
        .filter(is_administrator)
        .map(|user| user.name)
        .collect();
    Ok(Catalogue {
        administrators,
        ..Catalogue::default()
    })
}
