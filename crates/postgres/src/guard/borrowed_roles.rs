//! Lets a database's administrator act as the owner of a guard's objects, for one transaction.
//!
//! The administrator of a managed database is no superuser, but may grant itself the roles that it created. The
//! grant is revoked before the commit, so no other session ever sees it.

use std::collections::BTreeMap;

use fencedlock_store::StoreError;
use tokio_postgres::Transaction;

use super::objects::Object;
use crate::sql_error;

/// The quoted names of the roles that this transaction granted to its own role.
#[must_use = "the roles must be given back before the commit"]
pub(super) struct BorrowedRoles(Vec<String>);

impl BorrowedRoles {
    /// Gets the privileges of the objects' owners. Its error names the role to connect as instead.
    pub(super) async fn owning<'a>(
        transaction: &Transaction<'_>,
        objects: impl IntoIterator<Item = &'a Object>,
    ) -> Result<Self, StoreError> {
        let sql = |error: tokio_postgres::Error| sql_error(&error);
        let membership =
            "select $1::oid::regrole::text as owner, pg_has_role($1::oid, 'USAGE') as is_member";
        let by_owner: BTreeMap<_, _> = objects
            .into_iter()
            .map(|object| (object.owner, object))
            .collect();

        let mut borrowed = Vec::new();
        for (oid, object) in by_owner {
            let row = transaction
                .query_one(membership, &[&oid])
                .await
                .map_err(sql)?;
            if row.get("is_member") {
                continue;
            }

            let owner: String = row.get("owner");
            let is_granted = match transaction
                .batch_execute(&format!("grant {owner} to current_user"))
                .await
            {
                // A role with NOINHERIT gains no privilege from the grant.
                Ok(()) => transaction
                    .query_one(membership, &[&oid])
                    .await
                    .map_err(sql)?
                    .get("is_member"),
                Err(error) if error.as_db_error().is_some() => false,
                Err(error) => return Err(sql(error)),
            };

            if !is_granted {
                return Err(StoreError::refused(format!(
                    "{object} belongs to role {owner}, and this login cannot become a member of it: set \
                     FENCEDLOCK_DATABASE_URL to the login of {owner}, of one of its members, or of a superuser"
                )));
            }
            borrowed.push(owner);
        }
        Ok(Self(borrowed))
    }

    pub(super) async fn give_back(self, transaction: &Transaction<'_>) -> Result<(), StoreError> {
        for role in self.0.iter().rev() {
            let revoke = format!("revoke {role} from current_user");
            transaction
                .batch_execute(&revoke)
                .await
                .map_err(|error| sql_error(&error))?;
        }
        Ok(())
    }
}
