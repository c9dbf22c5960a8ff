//! Runs the statements that create and drop a guard's objects.
//!
//! A replica with `replicate_do_db` or `replicate_ignore_db` filters DDL by the session's current schema. So each
//! statement runs in the schema of its object.

use super::{installed::Trigger, template::ROLE};
use crate::connection::{
    error::{BINARY_LOG_NEEDS_SUPER, Error, Result},
    quote::identifier,
    session::{Flavor, Session},
};

/// The account that a new trigger or routine runs as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Definer {
    /// [`ROLE`].
    Role,
    /// The user that creates it.
    Login,
}

impl Definer {
    /// The DEFINER clause with a space after it, or nothing.
    pub(crate) fn clause(self) -> String {
        match self {
            Self::Role => format!("definer = {ROLE} "),
            Self::Login => String::new(),
        }
    }

    /// Completes the statement that creates a trigger or routine.
    pub(crate) fn create(self, definition: &str) -> String {
        format!("create {}{definition}", self.clause())
    }
}

/// Runs DDL on the objects of a schema. A binary log may reserve it for an administrator.
pub(crate) async fn run(session: &mut Session, schema: &str, statement: &str) -> Result<()> {
    session.run(&format!("use {}; {statement}", identifier(schema))).await.map_err(|error| {
        if error.number() != Some(BINARY_LOG_NEEDS_SUPER) {
            return error;
        }
        let manually =
            if statement.starts_with("drop") { statement } else { "the output of `fencedlock guard print`" };
        Error::Unsupported(format!(
            "the server has a binary log, so only a user with SUPER may change triggers and functions: set \
             log_bin_trust_function_creators to 1, or have an administrator run {manually}"
        ))
    })
}

/// Runs DDL that names a definer.
pub(crate) async fn run_as(
    session: &mut Session,
    definer: Definer,
    schema: &str,
    statement: &str,
) -> Result<()> {
    if definer == Definer::Login || session.flavor == Flavor::MySql {
        return run(session, schema, statement).await;
    }

    // MariaDB lets a session name its current role without any privilege. A session has only one role at a time.
    let previous = session
        .one(&format!("select current_role(); set role {ROLE}"))
        .await?
        .optional(0);
    let result = run(session, schema, statement).await;
    let previous = previous.map_or_else(|| "none".to_owned(), |role| identifier(&role));
    result.and(session.run(&format!("set role {previous}")).await)
}

pub(crate) async fn drop_trigger(session: &mut Session, trigger: &Trigger) -> Result<()> {
    run(session, &trigger.table.schema, &trigger.drop_statement()).await
}
