//! Evaluates the privileges and indirect write paths of a SQL database as bypasses. Pure, and independent of
//! the SQL dialect: each backend reads its own catalogue.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{api::Fix, util::text::examples};
use fencedlock_rules::findings::finding::{Finding, FindingSubject};

/// A privilege that a role holds directly or through membership.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RolePrivilege {
    /// The role that can use the privilege.
    pub actor: String,
    /// The role that holds the privilege: the actor, or a role that the actor is a member of.
    pub via: String,
    /// The privilege, described as a sentence without a subject.
    pub description: String,
    /// Whether the actor is one of the writers.
    pub is_writer: bool,
    pub kind: PrivilegeKind,
}

/// The privileges that have a message or a fix of their own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PrivilegeKind {
    Superuser,
    /// CREATEROLE, where it lets a role grant itself any other.
    CreateRole,
    /// TRIGGER on a table, whose name is quoted for SQL.
    Trigger(String),
    Other,
}

/// An indirect write path: code that runs as another role, or a write that the guard does not check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndirectWrite {
    /// The description, with the fix.
    pub text: String,
    /// The role that it runs as, if that makes it a bypass.
    pub runs_as: Option<String>,
    /// Whether one of the writers can use it.
    pub by_writer: bool,
}

/// The privileges and indirect write paths found in the catalogue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteAccess {
    pub privileges: Vec<RolePrivilege>,
    pub indirect_writes: Vec<IndirectWrite>,
    /// Roles that are not reported unless they are writers: the bootstrap superuser and the operator's role.
    pub trusted_roles: BTreeSet<String>,
}

/// The bytes that a role's privileges may take in its message. Longer lists stem from one privilege on many tables.
const MAX_LISTED: usize = 280;

/// Returns the bypasses and the roles that can use them. Exempt roles are not reported; a writer is never
/// exempt. `revoke` returns the statement that removes a privilege, if no application or other lock can need it.
/// `exempt_role` returns the store's instructions and fix for a role that is not a writer.
pub fn bypasses(
    access: &WriteAccess,
    exempt: &BTreeSet<&str>,
    revoke: impl Fn(&RolePrivilege) -> Option<String>,
    exempt_role: impl Fn(&str) -> (String, Option<Fix>),
) -> Vec<Finding> {
    let mut by_actor: BTreeMap<(&str, bool), Vec<&RolePrivilege>> = BTreeMap::new();

    for privilege in &access.privileges {
        let actor = privilege.actor.as_str();
        let is_accepted = |role: &str| exempt.contains(role) || access.trusted_roles.contains(role);
        if privilege.is_writer || !(is_accepted(actor) || exempt.contains(privilege.via.as_str())) {
            by_actor
                .entry((actor, privilege.is_writer))
                .or_default()
                .push(privilege);
        }
    }

    let mut all: Vec<_> = by_actor
        .into_iter()
        .map(|((actor, by_writer), privileges)| {
            role_bypass(actor, by_writer, &privileges, &revoke, &exempt_role)
        })
        .collect();
    all.extend(
        access
            .indirect_writes
            .iter()
            .filter(|write| {
                write
                    .runs_as
                    .as_deref()
                    .is_none_or(|role| !exempt.contains(role))
            })
            .map(|write| Finding::bypass(write.by_writer, &write.text)),
    );

    all
}

/// The finding for all privileges of one role. `revoke` and `exempt_role` are those of [`bypasses`].
fn role_bypass(
    actor: &str,
    by_writer: bool,
    privileges: &[&RolePrivilege],
    revoke: impl Fn(&RolePrivilege) -> Option<String>,
    exempt_role: impl Fn(&str) -> (String, Option<Fix>),
) -> Finding {
    let statements: BTreeSet<_> = privileges
        .iter()
        .map(|privilege| revoke(privilege))
        .collect();
    let is_revocable = !statements.contains(&None);
    let revocation = Fix::sql(statements.into_iter().flatten());

    let first_statement = revocation
        .as_ref()
        .and_then(|fix| fix.sql.as_ref()?.lines().next());
    let revoke = match first_statement.filter(|_| is_revocable) {
        Some(statement) => format!("revoke this access ({statement})"),
        None => "revoke this access".to_owned(),
    };

    let bypass = |text: String| {
        Finding::bypass(by_writer, text).about(FindingSubject::Account(actor.to_owned()))
    };
    let (subject, remedy, fix) = if by_writer {
        (
            "writer role",
            format!("{revoke}, or let the application write as another role"),
            revocation,
        )
    } else {
        let (instructions, exemption) = exempt_role(actor);
        if let Some(power) = privileges
            .iter()
            .find_map(|privilege| administration(privilege))
        {
            let text = format!(
                "role {actor:?} is an administrator ({power}), and can remove the guard: {instructions}"
            );
            return bypass(text).with_fix(exemption);
        }

        (
            "role",
            format!("{revoke}, or {instructions}"),
            if is_revocable { revocation } else { exemption },
        )
    };

    bypass(format!(
        "{subject} {actor:?} {}: {remedy}",
        list(privileges)
    ))
    .with_fix(fix)
}

/// Describes a privilege that leads to all others.
fn administration(privilege: &RolePrivilege) -> Option<String> {
    let power = match privilege.kind {
        PrivilegeKind::Superuser => "is a superuser",
        PrivilegeKind::CreateRole => "has CREATEROLE",
        PrivilegeKind::Trigger(_) | PrivilegeKind::Other => return None,
    };
    Some(format!("it {power}{}", through(privilege)))
}

/// Lists the distinct privileges, within [`MAX_LISTED`].
fn list(privileges: &[&RolePrivilege]) -> String {
    let describe =
        |privilege: &&RolePrivilege| format!("{}{}", privilege.description, through(privilege));
    let all = Vec::from_iter(privileges.iter().map(describe).collect::<BTreeSet<_>>());
    examples(&all, all.len(), MAX_LISTED)
}

/// The clause that names the role from which the actor has a privilege. Empty if it has the privilege directly.
fn through(RolePrivilege { actor, via, .. }: &RolePrivilege) -> String {
    if actor == via {
        String::new()
    } else {
        format!(", through role {via:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn privilege(actor: &str, via: &str, is_writer: bool) -> RolePrivilege {
        RolePrivilege {
            actor: actor.into(),
            via: via.into(),
            description: "owns table t".into(),
            is_writer,
            kind: PrivilegeKind::Other,
        }
    }

    #[test]
    fn the_kind_of_a_privilege_makes_an_administrator() {
        let other = privilege("eve", "dba", false);
        assert_eq!(administration(&other), None);
        let superuser = RolePrivilege {
            kind: PrivilegeKind::Superuser,
            ..other
        };
        assert_eq!(
            administration(&superuser).unwrap(),
            "it is a superuser, through role \"dba\""
        );
    }

    #[test]
    fn exemptions_apply_to_all_roles_except_writers() {
        let access = WriteAccess {
            privileges: vec![
                privilege("app", "owner", true),
                privilege("dba", "dba", false),
                privilege("eve", "dba", false),
                privilege("postgres", "postgres", false),
            ],
            indirect_writes: vec![IndirectWrite {
                text: "function f".into(),
                runs_as: Some("dba".into()),
                by_writer: true,
            }],
            trusted_roles: ["postgres".to_owned()].into(),
        };
        let summaries = |exempt: &[&str]| {
            let exempt = exempt.iter().copied().collect();
            bypasses(&access, &exempt, |_| None, |role| (role.to_owned(), None))
                .into_iter()
                .map(|b| {
                    (
                        b.is_writer_bypass(),
                        b.message.split(':').next().unwrap().to_owned(),
                    )
                })
                .collect::<Vec<_>>()
        };
        let app = (
            true,
            "writer role \"app\" owns table t, through role \"owner\"".to_owned(),
        );
        assert_eq!(
            summaries(&["app", "owner", "dba"]),
            std::slice::from_ref(&app)
        );
        let all = summaries(&[]);
        assert_eq!(all.len(), 4, "{all:?}");
        assert!(
            all.contains(&(
                false,
                "role \"eve\" owns table t, through role \"dba\"".into()
            )) && all.contains(&app)
        );
        assert!(all.contains(&(true, "function f".into())));
    }
}
