//! Chooses the account that a guard runs as, and finds the triggers and procedures that need another one.
//!
//! Every write to a table fails if the definer of one of its triggers is missing or lacks a privilege. So the definer is
//! a role that never logs in, and that no change of the operator's credentials affects. Start with [`Definers`].

use std::collections::BTreeSet;

use fencedlock_core::api::GuardMode;

use super::{
    context::Context,
    ddl::Definer,
    installed::{Installed, Trigger},
    template::{PROCEDURES, ROLE, SCHEMA, Template},
};
use crate::connection::{
    error::Result,
    own_grants::{GLOBAL, OwnGrants},
    privileges::{PrivilegeTarget, Privileges, user_of},
    quote::QualifiedName,
    session::{Flavor, Session},
};

/// What triggers and the workers' procedures do in the guards' schema.
const NEEDED_IN_SCHEMA: [&str; 4] = ["EXECUTE", "SELECT", "INSERT", "UPDATE"];

/// The accounts of a server, as possible definers.
pub(crate) struct Definers {
    flavor: Flavor,
    privileges: Privileges,
    /// The account of the operator's session.
    login: String,
    /// The account of [`ROLE`], if the session may create objects for it.
    role: Option<String>,
}

/// The definer of an installation, and the objects that it creates anew only to change theirs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DefinerPlan {
    pub(crate) definer: Definer,
    /// The names of the triggers to replace.
    triggers: BTreeSet<String>,
    replaces_procedures: bool,
    /// See [`Definers::has_grants_on_procedures`].
    pub(crate) has_grants_on_procedures: bool,
}

impl DefinerPlan {
    /// The plan that replaces nothing.
    pub(crate) const fn keeping(definer: Definer) -> Self {
        Self {
            definer,
            triggers: BTreeSet::new(),
            replaces_procedures: false,
            has_grants_on_procedures: false,
        }
    }

    /// The same plan, without any change of a definer.
    pub(crate) const fn without_replacements(&self) -> Self {
        let mut plan = Self::keeping(self.definer);
        plan.has_grants_on_procedures = self.has_grants_on_procedures;
        plan
    }

    /// Forgets the text of the objects to replace, so that an installation treats them as outdated.
    pub(crate) fn mark_outdated(&self, installed: &mut Installed) {
        let triggers = installed.triggers.values_mut().flatten();
        for trigger in triggers.filter(|trigger| self.triggers.contains(&trigger.name)) {
            trigger.body.clear();
        }
        for routine in installed
            .procedures
            .values_mut()
            .filter(|_| self.replaces_procedures)
        {
            routine.body = Some(String::new());
        }
    }
}

impl Definers {
    pub(crate) async fn read(
        session: &mut Session,
        privileges: Privileges,
        own: &OwnGrants,
    ) -> Result<Self> {
        let login = session
            .query("select current_user()")
            .await?
            .first()
            .map(|row| row.text(0));
        let role = match session.flavor {
            Flavor::MariaDb => own.has_role(ROLE).then(|| format!("{ROLE}@")),
            Flavor::MySql => ["SET_ANY_DEFINER", "SET_USER_ID"]
                .iter()
                .any(|privilege| own.has(privilege, GLOBAL))
                .then(|| format!("{ROLE}@%")),
        };

        Ok(Self {
            flavor: session.flavor,
            privileges,
            login: login.unwrap_or_default(),
            role,
        })
    }

    /// Reads the accounts, and returns [`Self::preferred`]. A takeover must not need the privilege to read them.
    pub(crate) async fn choose(session: &mut Session, installed: &Installed) -> Result<Definer> {
        let read = async {
            let privileges = Privileges::read(session).await?;
            let own = OwnGrants::read(session).await?;
            Self::read(session, privileges, &own).await
        };
        match read.await {
            Err(error) if error.is_denied() => Ok(Definer::Login),
            definers => Ok(definers?.preferred(installed)),
        }
    }

    /// The definer for a guard's new objects: the role, if that can run the triggers of all its tables.
    pub(crate) fn preferred(&self, installed: &Installed) -> Definer {
        let tables = || {
            installed
                .tables
                .iter()
                .map(|table| Some(&table.name))
                .chain([None])
        };
        let can_run = |role: &String| tables().all(|table| self.obstacle(role, table).is_none());
        if self.role.as_ref().is_some_and(can_run) {
            Definer::Role
        } else {
            Definer::Login
        }
    }

    /// Why an account cannot run the triggers of a table or, without one, the workers' procedures.
    fn obstacle(&self, account: &str, table: Option<&QualifiedName>) -> Option<String> {
        let (user, host) = account.rsplit_once('@').unwrap_or((account, ""));
        if !self
            .privileges
            .accounts
            .contains(&format!("{user}@{}", host.to_lowercase()))
        {
            return Some(format!("{account:?}, which does not exist"));
        }

        let lacks = |object, privilege| !self.privileges.has_any(user, object, &[privilege]);
        if table.is_some_and(|table| lacks(PrivilegeTarget::Table(table), "TRIGGER")) {
            return Some(format!("{account:?}, which lacks TRIGGER on that table"));
        }

        // A trigger updates nothing.
        let mut needed = NEEDED_IN_SCHEMA
            .into_iter()
            .filter(|name| table.is_none() || *name != "UPDATE");
        let missing =
            needed.find(|privilege| lacks(PrivilegeTarget::AnythingIn(SCHEMA), privilege))?;
        Some(format!(
            "{account:?}, which lacks {missing} on schema {SCHEMA}"
        ))
    }

    /// Chooses the definer of new objects, and finds those that cannot run or depend on a login without need.
    pub(crate) fn plan(&self, context: &Context, installed: &Installed) -> DefinerPlan {
        let (template, login) = (&context.template, user_of(&self.login));
        let mut plan = DefinerPlan::keeping(self.preferred(installed));
        plan.has_grants_on_procedures = self.has_grants_on_procedures();

        // The script of `guard print` creates triggers as an administrator, who outlasts the operator's user.
        let is_administrator = |user: &str| {
            user == "root"
                || context
                    .spec
                    .exempt_users
                    .iter()
                    .any(|exempt| exempt.user == user)
        };
        let may_stay = |user: &str| {
            user == ROLE
                || plan.definer == Definer::Login && (user == login || is_administrator(user))
        };

        let mut tables: Vec<_> = installed
            .tables
            .iter()
            .map(|table| (template.clone(), table.name.clone()))
            .collect();
        if template.mode == GuardMode::Enforce {
            tables.extend(template.canaries(login));
        }

        for (template, table) in &tables {
            for trigger in installed
                .triggers_on(table)
                .iter()
                .filter(|trigger| trigger.belongs_to(template))
            {
                if self.obstacle(&trigger.definer, Some(table)).is_some()
                    || !may_stay(user_of(&trigger.definer))
                {
                    plan.triggers.insert(trigger.name.clone());
                }
            }
        }

        // Operators with different logins share the procedures, so none replaces them only to become their definer.
        plan.replaces_procedures = template.has_keys
            && installed.procedures.values().any(|routine| {
                self.obstacle(&routine.definer, None).is_some()
                    || plan.definer == Definer::Role
                        && user_of(&routine.definer) != ROLE
                        && !plan.has_grants_on_procedures
            });

        plan
    }

    /// Whether a user may take keys only through a grant on the procedure itself, which MySQL deletes with it.
    pub(crate) fn has_grants_on_procedures(&self) -> bool {
        let may_call = |user: &str, name: &str| {
            self.privileges.has_any(
                user,
                PrivilegeTarget::Routine(&QualifiedName::new(SCHEMA, name)),
                &["EXECUTE"],
            )
        };

        // No routine has an empty name, so only a grant on the schema covers it.
        self.flavor == Flavor::MySql
            && self.privileges.users.iter().any(|user| {
                PROCEDURES.iter().any(|name| may_call(user, name)) && !may_call(user, "")
            })
    }

    /// Describes what fails because of a definer, if anything does.
    pub(crate) fn outage(&self, template: &Template, installed: &Installed) -> Option<String> {
        let writes =
            installed
                .own_triggers(template)
                .find_map(|Trigger { table, definer, .. }| {
                    let cause = self.obstacle(definer, Some(table))?;
                    Some(format!(
                        "writes to table {table} are failing, because its triggers run as {cause}"
                    ))
                });

        writes.or_else(|| {
            let mut procedures = installed.procedures.values().filter(|_| template.has_keys);
            let cause = procedures.find_map(|routine| self.obstacle(&routine.definer, None))?;
            Some(format!(
                "takes of keys are failing, because the guard's procedures run as {cause}"
            ))
        })
    }

    /// A warning if the application's writes depend on a login.
    pub(crate) fn note(&self, template: &Template, installed: &Installed) -> Option<String> {
        self.note_on_triggers(template, installed)
            .or_else(|| self.note_on_procedures(template, installed))
    }

    /// Without the role, the procedures stay with the login that has created them, even after a change of the Secret.
    fn note_on_procedures(&self, template: &Template, installed: &Installed) -> Option<String> {
        if !template.has_keys {
            return None;
        }

        let lasting = [ROLE, "root", user_of(&self.login)];
        let user = installed
            .procedures
            .values()
            .map(|routine| user_of(&routine.definer))
            .find(|user| !lasting.contains(user))?;
        Some(format!(
            "the guard's procedures run as user {user:?}. If that is dropped, holds fail until the operator has \
             created them again: to retire that user, lock its account instead"
        ))
    }

    fn note_on_triggers(&self, template: &Template, installed: &Installed) -> Option<String> {
        let mut users = installed
            .own_triggers(template)
            .map(|trigger| user_of(&trigger.definer));
        let user = users.find(|user| ![ROLE, "root"].contains(user))?;

        let remedy = if self.preferred(installed) == Definer::Role {
            format!("the operator moves them to the role {ROLE} once it may create triggers")
        } else {
            format!(
                "apply the output of `fencedlock guard print`, which lets them run as the role {ROLE}"
            )
        };
        Some(format!(
            "the triggers run as user {user:?}, so writes fail if it is dropped or restricted, and can fail if a table \
             is renamed: {remedy}"
        ))
    }
}
