//! `fencedlock guard` for Redis: the commands that create the operator's user, and the removal of a guard.

use fencedlock_store::{
    StoreError,
    manual_guard::{GuardRemoval, ManualGuard, ManualGuardError, RemovalRequest, SetupRequest},
};
use futures::future::BoxFuture;

use super::{
    guard::remove::remove,
    template::{OPERATOR, SENTINEL_OPERATOR},
};

const SCHEMES: [&str; 4] = ["redis://", "rediss://", "valkey://", "valkeys://"];

pub struct RedisManualGuard;

impl ManualGuard for RedisManualGuard {
    fn setup_script(&self, request: &SetupRequest<'_>) -> Result<String, ManualGuardError> {
        let operator = request.operator;
        let (namespace, boundary) = request.names();
        let spec = &request.boundary.spec;

        if request.worker_role.is_some() {
            return Err(ManualGuardError::UnsupportedFlag {
                flag: "--worker-role",
                stores: "type Postgres",
                remedy: "the operator creates each owner's Redis user",
            });
        }

        let is_special = |c: char| c.is_whitespace() || c.is_control() || "\"'\\".contains(c);
        if operator.is_empty() || operator.contains(is_special) {
            return Err(ManualGuardError::InvalidOperator {
                name: operator.to_owned(),
                store: "Redis",
            });
        }

        let script = format!(
            "# The operator's user for WriteBoundary {namespace}/{boundary}, by fencedlock {}.\n\
             # Choose a PASSWORD, and run this with redis-cli as an administrator, on every node: users are \
             not replicated.\n\
             # Without a writable aclfile ACL SAVE fails: declare the user in the server's configuration \
             too, or a restart removes it.\n\
             ACL SETUSER {operator} reset on >PASSWORD {OPERATOR}\n\
             ACL SAVE\n",
            env!("CARGO_PKG_VERSION")
        );

        if spec
            .redis
            .as_ref()
            .is_none_or(|redis| redis.sentinel.is_none())
        {
            return Ok(script);
        }

        // Commented out, because on a data node these commands would replace the user above.
        Ok(format!(
            "{script}\
             # If the Sentinels require a login, run this on every Sentinel, with the same PASSWORD:\n\
             #   ACL SETUSER {operator} reset on >PASSWORD {SENTINEL_OPERATOR}\n\
             #   SENTINEL FLUSHCONFIG\n"
        ))
    }

    fn accepts_url(&self, url: &str) -> bool {
        SCHEMES
            .iter()
            .any(|scheme| url.trim_start().starts_with(scheme))
    }

    fn describe_removal(&self, request: &RemovalRequest<'_>) -> Result<String, ManualGuardError> {
        Ok(format!(
            "This removes the owners' users of lock {} from the server at the URL. First delete the \
             WriteBoundary, and switch your applications back to their own users.",
            required_lock(request)?
        ))
    }

    fn remove<'a>(
        &self,
        request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardRemoval, ManualGuardError>> {
        Box::pin(async move {
            let RemovalRequest {
                connection,
                namespace,
                ..
            } = *request;
            let lock = required_lock(request)?;

            let (users, warning) = remove(connection, namespace, lock)
                .await
                .map_err(StoreError::from)?;

            let summary = if users.is_empty() {
                format!("the server has no users of lock {namespace}/{lock}")
            } else {
                format!(
                    "removed the users of lock {namespace}/{lock}: {}",
                    users.join(", ")
                )
            };
            Ok(GuardRemoval { summary, warning })
        })
    }
}

fn required_lock<'a>(request: &RemovalRequest<'a>) -> Result<&'a str, ManualGuardError> {
    let RemovalRequest {
        namespace,
        boundary,
        lock,
        ..
    } = *request;
    lock.ok_or_else(|| ManualGuardError::InvalidFlag {
        flag: "--lock",
        problem: format!(
            "specify the lock of {namespace}/{boundary}, because Redis users are named after it"
        ),
    })
}
