//! Applies `exemptRoles` and `exemptMembersOf` to the privileges that the audit has found.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{Fix, PostgresBoundary, Problem, REASON_TO_WRITE, Reason},
    util::text::{and_more, examples, plural},
};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{StoreError, write_access, write_access::WriteAccess};
use serde_json::json;

use super::{
    bypass::revoke_trigger,
    members::{self, Members},
};
use crate::Session;

/// The bytes that the names of logins may take in a note.
const MAX_NAMES: usize = 120;

/// The exempt roles of a boundary, as the database has them now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exemptions {
    /// The entries of `exemptRoles`.
    named: Vec<String>,
    /// Those that exist, and are in `exemptMembersOf`.
    with_members: Vec<Members>,
    /// The others that exist.
    without_members: Vec<Members>,
}

impl Exemptions {
    /// `members_of` is `exemptMembersOf`.
    pub(crate) async fn read(
        session: &Session,
        spec: &PostgresBoundary,
        members_of: &[String],
    ) -> Result<Self, StoreError> {
        let named: Vec<&str> = spec
            .exempt_roles
            .iter()
            .map(|exempt| exempt.role.as_str())
            .collect();

        let existing = members::read(session, &named, &spec.writer_roles).await?;
        let (with_members, without_members) = existing
            .into_iter()
            .partition(|members| members_of.contains(&members.role));
        Ok(Self {
            named: named.into_iter().map(str::to_owned).collect(),
            with_members,
            without_members,
        })
    }

    /// The roles that are exempt by name or as members.
    pub(crate) fn roles(&self) -> BTreeSet<&str> {
        let members = self
            .with_members
            .iter()
            .flat_map(|members| members.all.difference(&members.writers));
        self.named
            .iter()
            .chain(members)
            .map(String::as_str)
            .collect()
    }

    /// The logins that `exemptMembersOf` exempts, in order.
    pub(crate) fn logins(&self) -> Vec<String> {
        let logins = self
            .with_members
            .iter()
            .flat_map(|members| members.logins.difference(&members.writers));
        logins
            .collect::<BTreeSet<_>>()
            .into_iter()
            .cloned()
            .collect()
    }

    /// Returns the bypasses that are not exempt, each with its fix.
    pub(crate) fn bypasses(&self, mut access: WriteAccess) -> Vec<Finding> {
        // A role may use the privileges of an exempt role that it is a member of. A writer's member must not gain
        // that from `exemptMembersOf`, so its privileges are evaluated without those roles.
        let privileges = access
            .privileges
            .extract_if(.., |held| self.is_excluded(&held.actor))
            .collect();
        let of_excluded = WriteAccess {
            privileges,
            trusted_roles: access.trusted_roles.clone(),
            ..WriteAccess::default()
        };

        let only_by_name = self
            .without_members
            .iter()
            .map(|members| members.role.as_str())
            .collect();
        let mut bypasses =
            write_access::bypasses(&of_excluded, &only_by_name, revoke_trigger, |role| {
                self.remedy(role)
            });

        bypasses.extend(write_access::bypasses(
            &access,
            &self.roles(),
            revoke_trigger,
            |role| self.remedy(role),
        ));
        bypasses
    }

    /// Notes on the entries that match no role, and on the logins that are exempt as members.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut unknown = self.unknown();
        let unknown = unknown
            .next()
            .map(|role| describe_unknown(role, &and_more(unknown.count())));
        let logins = (!self.with_members.is_empty()).then(|| self.describe_logins());
        unknown.into_iter().chain(logins).collect()
    }

    /// The note that counts and names the logins that are exempt as members.
    fn describe_logins(&self) -> String {
        let names: Vec<_> = self
            .logins()
            .iter()
            .map(|login| format!("{login:?}"))
            .collect();

        let count = plural(names.len(), "login");
        let names = examples(&names, names.len(), MAX_NAMES);
        format!(
            "exemptMembersOf exempts {count}{}{names}",
            if names.is_empty() { "" } else { ": " }
        )
    }

    /// A problem for each entry that matches no role.
    pub(crate) fn problems(&self) -> impl Iterator<Item = Problem> {
        self.unknown()
            .map(|role| Problem::new(Reason::NothingMatched, describe_unknown(role, "")))
    }

    fn unknown(&self) -> impl Iterator<Item = &String> {
        let existing = || self.with_members.iter().chain(&self.without_members);
        self.named
            .iter()
            .filter(move |role| existing().all(|members| members.role != **role))
    }

    /// What the status says about the exemptions, for polls to compare.
    pub(crate) fn findings(&self) -> impl Iterator<Item = String> {
        self.notes().into_iter().chain(self.logins())
    }

    /// Whether `exemptMembersOf` would exempt the role if it were not a writer's member.
    fn is_excluded(&self, role: &str) -> bool {
        self.with_members
            .iter()
            .any(|members| members.writers.contains(role))
            && !self.named.iter().any(|named| named == role)
    }

    /// Never suggests disabling the login: it may be the operator of a lock in another database.
    fn remedy(&self, role: &str) -> (String, Option<Fix>) {
        let could_exempt =
            |members: &&Members| members.all.contains(role) && !members.writers.contains(role);
        let members = if self.is_excluded(role) {
            "; exemptMembersOf never covers a member of a writer role".to_owned()
        } else if let Some(parent) = self.without_members.iter().find(could_exempt) {
            format!(", or exemptMembersOf: [{:?}]", parent.role)
        } else {
            String::new()
        };

        let instructions = format!(
            "accept it if you trust the role, as you would another lock's operator: spec.postgres.exemptRoles: \
             [{{role: {role:?}, reason: …}}]{members}. A role without LOGIN counts until you terminate its sessions"
        );
        let fix = Fix::spec(
            &json!({"postgres": {"exemptRoles": [{"role": role, "reason": REASON_TO_WRITE}]}}),
        );
        (instructions, fix.map(Fix::accepting_risk))
    }
}

fn describe_unknown(role: &str, others: &str) -> String {
    format!(
        "spec.postgres.exemptRoles: there is no role {role:?}{others}, and names are not patterns: correct the name, \
         or exempt a common parent role and list it in exemptMembersOf"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_note_names_the_exempt_logins() {
        for (logins, expected) in [
            (&[][..], "0 logins"),
            (&["v1", "v2"][..], "2 logins: \"v1\", \"v2\""),
        ] {
            let members = Members {
                logins: logins.iter().copied().map(str::to_owned).collect(),
                ..Members::default()
            };
            let exemptions = Exemptions {
                with_members: vec![members],
                ..Exemptions::default()
            };
            assert_eq!(
                exemptions.notes(),
                [format!("exemptMembersOf exempts {expected}")]
            );
        }
    }
}
