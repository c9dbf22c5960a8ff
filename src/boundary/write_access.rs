//! Evaluates the privileges and indirect write paths of a SQL database as bypasses. Pure, and independent of
//! the SQL dialect: each backend reads its own catalogue.

use std::collections::{BTreeMap, BTreeSet};

use super::proof::Bypass;

/// A privilege that a role holds directly or through membership.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RolePrivilege {
    /// The role that can use the privilege.
    pub(crate) actor: String,
    /// The role that holds the privilege: the actor, or a role that the actor is a member of.
    pub(crate) via: String,
    /// The privilege, described as a sentence without a subject.
    pub(crate) description: String,
    /// Whether the actor is one of the writers.
    pub(crate) is_writer: bool,
}

/// An indirect write path: code that runs as another role, or a write that the guard does not check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndirectWrite {
    /// The description, with the fix.
    pub(crate) text: String,
    /// The role that it runs as, if that makes it a bypass.
    pub(crate) runs_as: Option<String>,
    /// Whether one of the writers can use it.
    pub(crate) by_writer: bool,
}

/// The privileges and indirect write paths found in the catalogue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WriteAccess {
    pub(crate) privileges: Vec<RolePrivilege>,
    pub(crate) indirect_writes: Vec<IndirectWrite>,
    /// Roles that are not reported unless they are writers: the bootstrap superuser and the operator's role.
    pub(crate) trusted_roles: BTreeSet<String>,
}

/// The maximum number of privileges listed per role. Longer lists stem from one privilege or from owning many
/// partitions.
const MAX_LISTED: usize = 4;

/// Returns the bypasses and the roles that can use them. Exempt roles are not reported; a writer is never
/// exempt. `disable_or_exempt` returns the store's instructions for a role that is not a writer.
pub(crate) fn bypasses(
    access: &WriteAccess,
    exempt: &BTreeSet<&str>,
    disable_or_exempt: impl Fn(&str) -> String,
) -> Vec<Bypass> {
    let mut by_actor: BTreeMap<(&str, bool), BTreeSet<String>> = BTreeMap::new();
    for privilege in &access.privileges {
        let actor = privilege.actor.as_str();
        let via = privilege.via.as_str();
        let is_accepted = |role: &str| exempt.contains(role) || access.trusted_roles.contains(role);
        if !privilege.is_writer && (is_accepted(actor) || exempt.contains(via)) {
            continue;
        }
        let through = if actor == via { String::new() } else { format!(", through role {via:?}") };
        by_actor
            .entry((actor, privilege.is_writer))
            .or_default()
            .insert(format!("{}{through}", privilege.description));
    }
    let fix = |actor: &str, is_writer| {
        if is_writer {
            return "revoke this access, or let the application write as another role".to_owned();
        }
        format!("revoke this access, or {}", disable_or_exempt(actor))
    };
    let mut all: Vec<_> = by_actor
        .into_iter()
        .map(|((actor, by_writer), description)| {
            let subject = if by_writer { "writer role" } else { "role" };
            let more = crate::util::text::and_more(description.len().saturating_sub(MAX_LISTED));
            let named = description.into_iter().take(MAX_LISTED).collect::<Vec<_>>().join(", ");
            Bypass {
                by_writer,
                text: format!("{subject} {actor:?} {named}{more}: {}", fix(actor, by_writer)),
            }
        })
        .collect();
    all.extend(
        access
            .indirect_writes
            .iter()
            .filter(|write| write.runs_as.as_deref().is_none_or(|role| !exempt.contains(role)))
            .map(|write| Bypass { by_writer: write.by_writer, text: write.text.clone() }),
    );
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn privilege(actor: &str, via: &str, is_writer: bool) -> RolePrivilege {
        RolePrivilege { actor: actor.into(), via: via.into(), description: "owns table t".into(), is_writer }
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
            bypasses(&access, &exempt, str::to_owned)
                .into_iter()
                .map(|b| (b.by_writer, b.text.split(':').next().unwrap().to_owned()))
                .collect::<Vec<_>>()
        };
        let app = (true, "writer role \"app\" owns table t, through role \"owner\"".to_owned());
        assert_eq!(summaries(&["app", "owner", "dba"]), std::slice::from_ref(&app));
        let all = summaries(&[]);
        assert_eq!(all.len(), 4, "{all:?}");
        assert!(
            all.contains(&(false, "role \"eve\" owns table t, through role \"dba\"".into()))
                && all.contains(&app)
        );
        assert!(all.contains(&(true, "function f".into())));
    }
}
