//! `fencedlock guard` for MySQL: the set-up script, the removal of a guard, and the opening of a copy.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{GuardMode, MySqlBoundary},
    util::sql::render,
};
use fencedlock_store::{
    ConnectionSource, StoreError,
    manual_guard::{
        GuardPurge, GuardRemoval, ManualGuard, ManualGuardError, RemovalRequest, SetupRequest,
        TestGuardRequest, nothing_removed,
    },
};
use futures::future::BoxFuture;

use super::{
    connection::{
        error::Error,
        quote::{QualifiedName, account, identifier, list, literal, split_account},
        session::{Flavor, SQL_MODE, Session},
        url,
    },
    guard::{
        copy, for_tests, incarnation, install,
        removal::{self, Removed},
        side_effects,
        template::{EVENTS, ROLE, SCHEMA, Template, Version, trigger_definition},
        visibility,
    },
};

/// MariaDB ignores the executable comment.
const XA_PRIVILEGE: &str = "/*!80029 , xa_recover_admin */";
/// The administrator of a managed service may not grant ALL.
pub(crate) const SCHEMA_PRIVILEGES: &str =
    "select, insert, update, delete, create, drop, trigger, create routine, alter routine, execute";

/// What the guard's role does in its schema. In MariaDB, the operator also creates routines while it has that role.
pub(crate) const ROLE_PRIVILEGES: &str =
    "select, insert, update, trigger, create routine, alter routine, execute";

const TO_REMOVE: &str = "connect as an administrator or as the operator's user. The command needs TRIGGER on the \
                         guarded tables, and SELECT, UPDATE, DELETE, DROP and ALTER ROUTINE on fencedlock.*";

pub struct MySqlManualGuard;

impl ManualGuard for MySqlManualGuard {
    fn setup_script(&self, request: &SetupRequest<'_>) -> Result<String, ManualGuardError> {
        let SetupRequest {
            operator,
            has_database_epochs,
            worker_role,
            ..
        } = *request;
        let (namespace, boundary) = request.names();
        let spec = &request.boundary.spec;

        let mysql = spec
            .mysql
            .as_ref()
            .ok_or(ManualGuardError::MissingField("spec.mysql"))?;
        if request.is_external_lock && !has_database_epochs {
            return Err(ManualGuardError::InvalidFlag {
                flag: "--external-lock",
                problem: "MySQL needs a Lease or --database-epochs".to_owned(),
            });
        }

        let names = mysql.declared().names().flat_map(<[&str; 2]>::from);
        let users = mysql
            .writer_users
            .iter()
            .map(String::as_str)
            .chain([operator])
            .chain(worker_role);
        let mut names = names
            .chain(users)
            .chain([namespace, boundary, &spec.lock_ref.name]);
        // The command-line client interprets these itself.
        if let Some(name) = names.find(|name| name.contains(|c: char| c.is_control() || c == '\\'))
        {
            return Err(ManualGuardError::UnsafeName(name.to_owned()));
        }

        let mode = spec.mode_or_default();
        let mut template =
            Template::named(namespace, boundary, &spec.lock_ref.name).declared(mysql, mode);
        template.has_keys = has_database_epochs;

        let header = format!(
            "-- For WriteBoundary {namespace}/{boundary}, mode {mode:?}, by fencedlock {}.\n\
             -- Apply it as an administrator: mysql < FILE. It can be repeated.\n",
            env!("CARGO_PKG_VERSION")
        );

        match worker_role {
            Some(worker)
                if split_account(worker).0 == split_account(operator).0
                    || mysql
                        .shared_with
                        .iter()
                        .any(|user| user == split_account(worker).0) =>
            {
                Err(ManualGuardError::InvalidFlag {
                    flag: "--worker-role",
                    problem: format!(
                        "{worker:?} is the operator's user or in sharedWith: choose a new name"
                    ),
                })
            }
            Some(worker) => Ok(header + &worker_user(&template, mysql, worker)),
            None => Ok(header
                + &replica_check(&request.boundary.spec.accept_side_effects)
                + &operator_grants(&template, mysql, operator)
                + &installation(&template, mysql, operator)),
        }
    }

    fn accepts_url(&self, url: &str) -> bool {
        url::SCHEMES
            .iter()
            .any(|scheme| url.trim().starts_with(scheme))
    }

    fn describe_removal(&self, request: &RemovalRequest<'_>) -> Result<String, ManualGuardError> {
        Ok(format!(
            "This removes the guard of {}/{}: any user with write privileges can then write to its tables. First \
             delete the WriteBoundary; otherwise the operator reinstalls the guard.",
            request.namespace, request.boundary
        ))
    }

    fn remove<'a>(
        &self,
        request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardRemoval, ManualGuardError>> {
        Box::pin(async move {
            let template = Template::named(request.namespace, request.boundary, "");

            let removed = async {
                let session = &mut connect(request.connection).await?.0;
                let removed = removal::remove(session, &template).await?;

                let warning = if removed.is_nothing() {
                    warn_of_other_guards(session).await
                } else {
                    None
                };
                Ok(GuardRemoval {
                    summary: describe_removed(&template, &removed),
                    warning,
                })
            };

            removed.await.map_err(|error| explain(error, TO_REMOVE))
        })
    }

    fn purge<'a>(
        &self,
        request: &'a RemovalRequest<'a>,
    ) -> BoxFuture<'a, Result<GuardPurge, ManualGuardError>> {
        Box::pin(async move {
            let template = Template::named(request.namespace, request.boundary, "");

            let purged = async {
                let session = &mut connect(request.connection).await?.0;
                let removed = removal::remove(session, &template).await?;
                let highest_epoch = removal::delete_fence(session, &template).await?;

                let is_unknown = removed.is_nothing() && highest_epoch.is_none();
                let warning = if is_unknown {
                    warn_of_other_guards(session).await
                } else {
                    None
                };
                let removal = GuardRemoval {
                    summary: describe_removed(&template, &removed),
                    warning,
                };
                Ok::<_, Error>((removal, highest_epoch, removal::drop_schema(session).await))
            };

            let (mut removal, highest_epoch, schema) =
                purged.await.map_err(|error| explain(error, TO_REMOVE))?;

            describe_purge(&mut removal, highest_epoch, schema);

            Ok(GuardPurge {
                removal,
                highest_epoch,
            })
        })
    }

    fn install_for_tests<'a>(
        &self,
        request: &'a TestGuardRequest<'a>,
    ) -> BoxFuture<'a, Result<(), ManualGuardError>> {
        Box::pin(async move {
            let installed = async {
                let session = &mut connect(request.connection).await?.0;
                Box::pin(for_tests::install(session, request)).await
            };
            installed.await.map_err(|error| {
                explain(error,
                    "connect as the test server's administrator, and pass the tests' user as --worker-role",
                )
            })
        })
    }

    fn open_copy<'a>(
        &self,
        connection: &'a ConnectionSource,
        is_confirmed: bool,
    ) -> BoxFuture<'a, Result<Vec<String>, ManualGuardError>> {
        Box::pin(async move {
            let opened = async {
                let (mut session, schema) = connect(connection).await?;
                copy::open(&mut session, schema.as_deref(), is_confirmed).await
            };
            opened.await.map_err(|error| {
                explain(error, "connect as the administrator of the copy's server")
            })
        })
    }
}

/// Adds to the report of a removal what became of the fence and of the schema. `schema` is the result of
/// [`removal::drop_schema`].
fn describe_purge(
    removal: &mut GuardRemoval,
    highest_epoch: Option<u64>,
    schema: Result<Option<String>, Error>,
) {
    if let Some(epoch) = highest_epoch {
        removal.summary = format!(
            "{}\nremoved its fence, which was at epoch {epoch}",
            removal.summary
        );
    }

    // The epoch is gone from the server, so it must be reported despite a later error.
    match schema {
        Ok(None) => {
            removal.summary = format!(
                "{}\nschema {SCHEMA} is gone: the operator's user can be dropped with DROP USER, and the \
                         guard's role with DROP ROLE {ROLE}",
                removal.summary
            );
        }
        Ok(Some(content)) => {
            removal.summary = format!(
                "{}\nschema {SCHEMA} stays, because it has {content}",
                removal.summary
            );
        }
        Err(error) => {
            let cause = explain(error, TO_REMOVE);
            removal.warning = Some(format!(
                "schema {SCHEMA} was not dropped, so repeat the command: {cause}"
            ));
        }
    }
}

/// Also returns the schema that the URL names.
async fn connect(connection: &ConnectionSource) -> Result<(Session, Option<String>), Error> {
    let options = url::options(&connection.clone().into()).await?;
    let schema = options.get_database().map(str::to_owned);
    Ok((Session::connect(options).await?, schema))
}

/// Only a hint, so a failed read gives none.
async fn warn_of_other_guards(session: &mut Session) -> Option<String> {
    let triggers = visibility::all_triggers(session).await.ok()?;
    nothing_removed(
        &triggers
            .into_iter()
            .take(3)
            .map(|trigger| trigger.name)
            .collect::<Vec<_>>(),
    )
}

/// Describes an error, with the remedy if the user lacks a privilege.
fn explain(error: Error, remedy: &str) -> ManualGuardError {
    let message = match error {
        Error::Other(error) => return error.into(),
        _ if error.is_denied() => format!("{error}: {remedy}"),
        _ if error.is_busy() => format!(
            "{error}: an open transaction uses a guarded table or key. Repeat the command once it has ended"
        ),
        _ => error.to_string(),
    };
    StoreError::refused(message).into()
}

fn describe_removed(template: &Template, removed: &Removed) -> String {
    let (boundary, tables) = (&template.boundary, &removed.tables);
    if removed.is_nothing() {
        return format!("no table of this server has a guard of {boundary}");
    }
    if tables.is_empty() && removed.had_transactions {
        return format!("removed the guard of {boundary}: its transactions are no longer checked");
    }
    if tables.is_empty() {
        return format!("removed the guard of {boundary}, which had no triggers left");
    }
    format!(
        "removed the guard of {boundary}: any user with write privileges can write to {}",
        list(tables)
    )
}

/// All tables of a schema. In a grant, its name is a pattern.
pub(crate) fn whole_schema(schema: &str) -> String {
    format!(
        "{}.*",
        identifier(&schema.replace('_', "\\_").replace('%', "\\%"))
    )
}

/// Grants privileges on the declared tables.
fn on_tables(spec: &MySqlBoundary, privileges: &str, account: &str) -> String {
    let grant = |(schema, name)| {
        let target = if name == "*" {
            whole_schema(schema)
        } else {
            QualifiedName::new(schema, name).quoted()
        };
        format!("grant {privileges} on {target} to {account};\n")
    };
    spec.declared().names().map(grant).collect()
}

fn may_take_keys(template: &Template, account: &str) -> String {
    if template.has_keys {
        format!("grant execute on {SCHEMA}.* to {account};\n")
    } else {
        String::new()
    }
}

/// Stops the script before it creates a routine, if that could stop a replica.
fn replica_check(accepted_effects: &[String]) -> String {
    let is_accepted = side_effects::filtered_replicas()
        .is_accepted(accepted_effects)
        .to_string();
    render(
        include_str!("sql/replica_check.sql"),
        &[("@is_accepted@", &is_accepted)],
    )
}

/// Grants TRIGGER on the schemas of the declared tables. A renamed table keeps its triggers, but not its grants.
fn on_triggers(spec: &MySqlBoundary, account: &str) -> String {
    let schemas: BTreeSet<_> = spec.declared().names().map(|(schema, _)| schema).collect();
    // The name is not escaped as a pattern, because a server with `partial_revokes` would take that literally.
    let grant = |schema| format!("grant trigger on {}.* to {account};\n", identifier(schema));
    schemas.into_iter().map(grant).collect()
}

fn operator_grants(template: &Template, spec: &MySqlBoundary, operator: &str) -> String {
    let operator = account(split_account(operator));
    let writers = spec
        .writer_users
        .iter()
        .map(|writer| may_take_keys(template, &account((writer, "%"))));
    let role_grants = format!(
        "grant {ROLE_PRIVILEGES} on {SCHEMA}.* to {ROLE};\n{}",
        on_triggers(spec, ROLE)
    );

    // It shows the operator every table and foreign key.
    let references = if template.has_tables {
        ", references"
    } else {
        ""
    };

    format!(
        "\n-- The users must exist. Change the host of an account that is not '%'.\n\
         grant process{references} {XA_PRIVILEGE} on *.* to {operator};\n\
         grant select on mysql.* to {operator};\n\
         grant select on performance_schema.* to {operator};\n\
         grant {SCHEMA_PRIVILEGES} on {SCHEMA}.* to {operator};\n{}{}{}\n{}",
        on_tables(spec, "select, insert, update, delete, trigger", &operator),
        on_triggers(spec, &operator),
        writers.collect::<String>(),
        render(
            include_str!("sql/optional_grants.sql"),
            &[
                ("@operator@", operator.as_str()),
                ("@role_grants@", role_grants.trim_end())
            ]
        )
    )
}

fn worker_user(template: &Template, spec: &MySqlBoundary, worker: &str) -> String {
    let worker = account(split_account(worker));
    format!(
        "\n-- The user is locked until you run ALTER USER … IDENTIFIED BY '…' ACCOUNT UNLOCK.\n\
         create user if not exists {worker} account lock;\n{}{}",
        on_tables(spec, "select, insert, update, delete", &worker),
        may_take_keys(template, &worker)
    )
}

/// The triggers and what they call, for a server on which the operator may not create them.
fn installation(template: &Template, spec: &MySqlBoundary, operator: &str) -> String {
    let (create_tables, create_rows) = (template.create_tables(), install::create_rows(template));
    if !template.has_tables {
        return format!(
            "\n-- The operator does the rest itself, and creates the procedures.\n{create_tables};\n{create_rows};\n"
        );
    }

    let named = spec.declared().names().filter(|(_, name)| *name != "*");
    let mut tables: Vec<_> = named
        .map(|(schema, name)| (template.clone(), QualifiedName::new(schema, name)))
        .collect();
    if template.mode == GuardMode::Enforce {
        tables.extend(template.canaries(split_account(operator).0));
    }

    let mut statements = Vec::new();
    if template.triggers_read_incarnation() {
        statements.extend([
            for_both_flavors(|flavor| incarnation::for_flavor(&incarnation::identify(), flavor)),
            incarnation::bind(&format!(
                r#"g.id = {} and (locate('"hasIncarnation":true', g.record) > 0) is not true"#,
                template.key()
            )),
        ]);
    }

    let mut obsolete = Vec::new();
    for (template, table) in tables {
        // A replica may filter statements by the current schema.
        statements.push(format!("use {SCHEMA}"));
        let function = template.check();
        let body = for_both_flavors(|flavor| function.for_flavor(flavor).body);
        let check = format!("create {}", function.with_body(body).definition());
        statements.extend((!statements.contains(&check)).then_some(check));

        statements.extend(template.create_log(&table));
        statements.push(format!(
            "create {}",
            template.procedure(&table).definition()
        ));

        statements.push(format!("use {}", identifier(&table.schema)));
        let current = replace_triggers(&template, &table, &mut statements);

        // Either an earlier version on this table, or the current one on a table that was renamed.
        obsolete.push(format!(
            "event_object_schema = {} and locate({}, trigger_name) = 1 and (event_object_table = {}) <> \
             (substring_index(trigger_name, '_', 3) in ({}))",
            literal(&table.schema),
            literal(&template.trigger_prefix()),
            literal(&table.name),
            list(current)
        ));
    }

    // DROP TRIGGER cannot be prepared, so the script cannot run it for names that it finds.
    statements.extend((!obsolete.is_empty()).then(|| {
        format!(
            "select concat('drop trigger `', replace(trigger_schema, '`', '``'), '`.', trigger_name, ';') as \
             `-- Drop these outdated triggers, and apply the script again:` from information_schema.triggers \
             where {}",
            obsolete.join("\n  or ")
        )
    }));

    format!(
        "\n-- The operator does the rest itself, unless a binary log keeps it from creating triggers.\n\
         -- Only the operator can guard the tables of \"*\".\n\
         -- A table's other users wait with CREATE TRIGGER, so it fails with error 1205 after a second. Try again.\n\
         set session lock_wait_timeout = 1;\n\
         {SQL_MODE};\n{create_tables};\n{create_rows};\n\ndelimiter $$\n{}\n$$\ndelimiter ;\n",
        statements.join("\n$$\n")
    )
}

/// The SQL that has its own text on each flavor of server.
fn for_both_flavors(text: impl Fn(Flavor) -> String) -> String {
    let [mysql, mariadb] = [Flavor::MySql, Flavor::MariaDb].map(text);
    // Each server runs one of the comments. MySQL would store the other one if that came first.
    if mysql == mariadb {
        mysql
    } else {
        format!("/*!80029 {mysql} */ /*M! {mariadb} */")
    }
}

/// Appends the statements that create a table's triggers, and drop those of other modes and versions. Returns the names
/// of the new triggers as SQL literals, without their numeric suffix.
fn replace_triggers(
    template: &Template,
    table: &QualifiedName,
    statements: &mut Vec<String>,
) -> Vec<String> {
    let mut other = template.clone();
    other.mode = if template.mode == GuardMode::Enforce {
        GuardMode::Observe
    } else {
        GuardMode::Enforce
    };

    let body = for_both_flavors(|flavor| template.trigger_body(table, flavor));

    let mut current = Vec::new();
    for event in EVENTS {
        let name = |of: &Template| of.trigger_names(table, event).next().unwrap_or_default();
        current.push(literal(name(template).trim_end_matches("_0")));
        let definition = trigger_definition(&name(template), event, &table.name, None, &body);
        statements.push(definition.replacen("trigger", "create trigger if not exists", 1));

        let earlier = [
            Version::WithoutSnapshotCheck,
            Version::WithoutFreshClaims,
            Version::WithoutIncarnations,
        ]
        .into_iter()
        .flat_map(|version| [other.in_version(version), template.in_version(version)]);
        let mut replaced: BTreeSet<_> = earlier
            .chain([other.clone()])
            .map(|old| name(&old))
            .collect();
        // The triggers of mode Observe can be the same in two versions.
        replaced.remove(&name(template));
        statements.extend(
            replaced
                .iter()
                .map(|old| format!("drop trigger if exists {old}")),
        );
    }

    current
}
