//! Reads the privileges that are in effect for the operator's session, including those of its active roles.

use fencedlock_rules::SetupFault;

use super::{
    error::{Error, Result},
    session::{Flavor, Session},
};

/// The scope of a global privilege.
pub(crate) const GLOBAL: &str = "*.*";

/// The output of `SHOW GRANTS`, without its quotes.
#[derive(Hash)]
pub(crate) struct OwnGrants {
    lines: Vec<String>,
    flavor: Flavor,
}

impl OwnGrants {
    pub(crate) async fn read(session: &mut Session) -> Result<Self> {
        let rows = session.query("show grants").await?;
        Ok(Self {
            lines: rows
                .iter()
                .map(|row| row.text(0).replace('`', ""))
                .collect(),
            flavor: session.flavor,
        })
    }

    /// Whether the session has a privilege on exactly this scope, such as `mysql.*`.
    pub(crate) fn has(&self, privilege: &str, scope: &str) -> bool {
        let target = format!(" ON {scope} TO ");
        let grants = self
            .lines
            .iter()
            .filter_map(|line| line.strip_prefix("GRANT ")?.split_once(&target));
        let mut held = grants
            .flat_map(|(privileges, _)| privileges.split(','))
            .map(str::trim);
        held.any(|held| held == privilege || held == "ALL PRIVILEGES")
    }

    /// Whether a role of MariaDB is granted to the session's user.
    pub(crate) fn has_role(&self, role: &str) -> bool {
        let grant = format!("GRANT {role} TO ");
        // A role has no host, and SHOW GRANTS also lists the roles of the active role.
        self.lines.iter().any(|line| {
            line.strip_prefix(&grant)
                .is_some_and(|grantee| grantee.contains('@'))
        })
    }

    /// Whether the session has a privilege on every schema of an application. Managed services revoke some on
    /// the server's own schemas.
    fn has_everywhere(&self, privilege: &str) -> bool {
        let is_revoked = |line: &String| {
            line.starts_with("REVOKE")
                && line.contains(privilege)
                && ![" ON mysql.* ", " ON sys.* "]
                    .iter()
                    .any(|schema| line.contains(schema))
        };
        self.has(privilege, GLOBAL) && !self.lines.iter().any(is_revoked)
    }

    /// Fails unless the catalogue shows this session every routine and session, and with `of_tables` every table and
    /// foreign key. It hides the others without an error, and the audit would then find nothing.
    pub(crate) fn require_full_view(&self, of_tables: bool) -> Result<()> {
        let tables = of_tables.then_some(&["REFERENCES"][..]);
        let routines = (self.flavor == Flavor::MySql).then_some(&["SHOW_ROUTINE", "SELECT"][..]);
        let mut needed = [tables, Some(&["PROCESS"][..]), routines]
            .into_iter()
            .flatten();

        needed.find(|any| !any.iter().any(|name| self.has_everywhere(name))).map_or(Ok(()), |missing| {
            Err(Error::setup(SetupFault::PrivilegeMissing, format!(
                "the operator's user needs {} on *.* to read the whole catalogue: apply the output of `fencedlock \
                 guard print`",
                missing.join(" or ")
            )))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_revoke_hides_only_the_schemas_of_applications() {
        for (revoke, is_full) in [
            ("REVOKE INSERT, REFERENCES ON mysql.* FROM a@%", true),
            ("REVOKE INSERT ON app.* FROM a@%", true),
            ("REVOKE REFERENCES ON app.* FROM a@%", false),
            ("REVOKE SELECT ON app.* FROM a@%", false),
        ] {
            let lines = ["GRANT SELECT, PROCESS, REFERENCES ON *.* TO a@%", revoke]
                .map(str::to_owned)
                .into();
            assert_eq!(
                OwnGrants {
                    lines,
                    flavor: Flavor::MySql
                }
                .require_full_view(true)
                .is_ok(),
                is_full,
                "{revoke}"
            );
        }
    }
}
