//! `fencedlock guard` for PostgreSQL: the installation script, the removal of a managed guard, and test copies.

use fencedlock_core::api::GuardMode;
use fencedlock_store::{
    ConnectionSource, Connector, StoreError,
    manual_guard::{
        GuardPurge, GuardRemoval, ManualGuard, ManualGuardError, RemovalRequest, SetupRequest,
        TestGuardRequest, nothing_removed,
    },
};
use futures::future::BoxFuture;

use super::{
    BoundaryRef, Session,
    audit::publications,
    guard::{
        GuardTemplate, checked,
        names::ObjectNames,
        opening,
        removal::{self, Purged, Removed},
        script,
        template::Epochs,
    },
    managed::backend::script_template,
};
use crate::connection::settings::ConnectionConfig;

pub struct PostgresManualGuard;

impl ManualGuard for PostgresManualGuard {
    fn setup_script(&self, request: &SetupRequest<'_>) -> Result<String, ManualGuardError> {
        let SetupRequest {
            operator,
            worker_role,
            ..
        } = *request;
        let (namespace, boundary) = request.names();
        let spec = &request.boundary.spec;

        let postgres = spec
            .postgres
            .as_ref()
            .ok_or(ManualGuardError::MissingField("spec.postgres"))?;
        let mode = spec.mode_or_default();

        let reference = BoundaryRef {
            namespace,
            boundary,
            lock: &spec.lock_ref.name,
            uid: "",
            generation: 0,
        };
        let epochs = match (request.has_database_epochs, request.is_external_lock) {
            (true, _) => Epochs::Database,
            (false, true) => Epochs::Tokens,
            (false, false) => Epochs::Operator,
        };
        let template = script_template(reference, postgres, mode, operator, epochs);

        if let Some(worker) = worker_role {
            require_new_worker_role(&template, &postgres.shared_with, worker, operator)?;
            return Ok(script::worker_role(&template, worker));
        }

        checked::require_keys(&template)?;
        let role = if template.layout.lists_no_tables() {
            "an administrator"
        } else {
            "the owner of the tables"
        };
        Ok(format!(
            "-- The guard of WriteBoundary {namespace}/{boundary}, mode {mode:?}, by fencedlock {}.\n\
             -- Apply it as {role}: psql URL -f FILE. That role needs CREATE on the \
             database, or on schema fencedlock if it exists.\n\
             -- The script is a single statement, so it is applied atomically.\n\n{}",
            env!("CARGO_PKG_VERSION"),
            script::installation(
                &template,
                publications::script_check(&template, &spec.accept_side_effects)
            )
        ))
    }

    fn accepts_url(&self, url: &str) -> bool {
        // libpq's `key=value` format has no scheme.
        url.split_once("://")
            .is_none_or(|(scheme, _)| scheme.contains("postgres") || scheme.contains('='))
    }

    fn describe_removal(&self, request: &RemovalRequest<'_>) -> Result<String, ManualGuardError> {
        Ok(format!(
            "This removes the guard of {}/{}: any role with write privileges can then write to its tables. \
             First delete the WriteBoundary, or the operator reinstalls the guard.",
            request.namespace, request.boundary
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
                boundary,
                ..
            } = *request;

            let mut session = connect(connection).await?;
            let names = ObjectNames::new(namespace, boundary, "");
            let Removed { tables, had_checks } = removal::remove(&mut session, &names).await?;

            let found_nothing = tables.is_empty() && !had_checks;
            let warning = if found_nothing {
                warn_of_other_guards(&session).await?
            } else {
                None
            };
            let summary = if found_nothing {
                format!("no table of this database has a guard of {namespace}/{boundary}")
            } else if tables.is_empty() {
                format!(
                    "removed the guard of {namespace}/{boundary}: a former owner's transactions are no longer refused"
                )
            } else {
                format!(
                    "removed the guard of {namespace}/{boundary}: any role with write privileges can write \
                     to {}",
                    tables.join(", ")
                )
            };
            Ok(GuardRemoval { summary, warning })
        })
    }

    fn purge<'a>(
        &self,
        request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardPurge, ManualGuardError>> {
        Box::pin(async move {
            let names = ObjectNames::new(request.namespace, request.boundary, "");
            let mut session = connect(request.connection).await?;
            let purged = removal::purge(&mut session, &names).await?;

            let warning = if purged.objects == 0 {
                warn_of_other_guards(&session).await?
            } else {
                None
            };

            let removal = GuardRemoval {
                summary: describe_purge(&names.boundary, &purged),
                warning,
            };
            Ok(GuardPurge {
                removal,
                highest_epoch: purged.highest_epoch,
            })
        })
    }

    fn install_for_tests<'a>(
        &self,
        request: &'a TestGuardRequest<'a>,
    ) -> BoxFuture<'a, Result<(), ManualGuardError>> {
        Box::pin(async move { Ok(install_for_tests(request).await?) })
    }

    fn open_copy<'a>(
        &self,
        connection: &'a ConnectionSource,
        is_confirmed: bool,
    ) -> BoxFuture<'a, Result<Vec<String>, ManualGuardError>> {
        Box::pin(async move {
            let mut session = connect(connection).await?;
            Ok(opening::open_copy(&mut session, is_confirmed).await?)
        })
    }
}

/// Fails if `--worker-role` cannot be used for this boundary, or names a role that has another job.
fn require_new_worker_role(
    template: &GuardTemplate,
    shared_with: &[String],
    worker: &str,
    operator: &str,
) -> Result<(), ManualGuardError> {
    let problem = if template.layout.lists_no_tables() {
        "the boundary lists no table that the role could be given: add spec.postgres.sharedTables first"
            .to_owned()
    } else if shared_with.iter().any(|role| role == worker) || worker == operator {
        format!("{worker:?} is the operator's role or in sharedWith: choose a new name")
    } else {
        return Ok(());
    };

    Err(ManualGuardError::InvalidFlag {
        flag: "--worker-role",
        problem,
    })
}

async fn connect(connection: &ConnectionSource) -> Result<Session, StoreError> {
    ConnectionConfig::read(&Connector::from(connection.clone()))
        .await?
        .connect()
        .await
}

/// The script is atomic, and fails if another boundary issues the lock's epochs.
async fn install_for_tests(request: &TestGuardRequest<'_>) -> Result<(), StoreError> {
    let session = connect(request.connection).await?;
    if opening::is_used_by_operator(&session).await? {
        return Err(StoreError::refused(
            "an operator has guarded this database: connect to a test database. For a copy of production, use \
             `fencedlock guard open-copy`",
        ));
    }

    let login: String = session
        .query_one("select session_user::text", &[])
        .await?
        .get(0);

    let spec = serde_json::json!({"writerRoles": [request.worker.unwrap_or(&login)]});
    let spec =
        serde_json::from_value(spec).map_err(|error| StoreError::refused(error.to_string()))?;
    let reference = BoundaryRef {
        namespace: request.namespace,
        boundary: &request.boundary(),
        lock: request.lock,
        uid: "",
        generation: 0,
    };
    let template = script_template(
        reference,
        &spec,
        GuardMode::Enforce,
        &login,
        Epochs::Database,
    );

    session
        .run(&script::installation_for_tests(&template))
        .await
}

async fn warn_of_other_guards(session: &Session) -> Result<Option<String>, StoreError> {
    Ok(nothing_removed(
        &removal::remaining_triggers(session).await?,
    ))
}

fn describe_purge(boundary: &str, purged: &Purged) -> String {
    if purged.objects == 0 {
        return format!("this database has no objects of {boundary}");
    }

    let next = match (&purged.schema_kept, &purged.drop_role) {
        (Some(reason), _) => format!("schema fencedlock stays, because {reason}"),
        (None, Some(statements)) => format!(
            "removed schema fencedlock\nif no other database uses the operator's role, drop it: {statements}"
        ),
        (None, None) => {
            "removed schema fencedlock\nbefore you drop the operator's role, revoke any privileges \
                         that it has on the database"
                .to_owned()
        }
    };
    format!("removed all objects of {boundary}\n{next}")
}
