//! Reads which tables the writer roles of a boundary may write.

use fencedlock_rules::{
    coverage::{GuardId, Permissions, Target, Writable},
    spec::typos,
};
use fencedlock_store::{StoreError, scheduler::Work};
use tokio::time::Instant;
use tokio_postgres::Row;

use super::{
    audit::declared_roles, connection::session::Session, database::Database, monitor::writable,
};

/// Reads the privileges of `writerRoles` from the catalogue of the boundary's database, as they are at or after
/// the time of the request.
pub(crate) async fn read(
    database: &Database,
    requested: Instant,
    (namespace, store_id): (&str, &str),
    roles: &[String],
) -> Result<Permissions, StoreError> {
    database.pool.tenant.pass_examinations().await;
    let read = || async {
        let (session, _turn) = database.session(Work::Read, requested).await?;
        let permissions = query(database, &session, namespace, store_id, roles).await?;
        database.pool.release(session);
        Ok(permissions)
    };

    // Boxed once it runs, so that the callers that only wait stay small.
    let read = async { Box::pin(read()).await };
    database
        .permissions
        .get((store_id.to_owned(), roles.to_vec()), requested, read)
        .await
}

async fn query(
    database: &Database,
    session: &Session,
    namespace: &str,
    store_id: &str,
    roles: &[String],
) -> Result<Permissions, StoreError> {
    let context = "select current_database()::text as database, $1 <@ array(select rolname::text from \
                   pg_roles) as roles_exist";
    let context = session.prepared_one(context, &[&roles]).await?;

    let existing = if context.get::<_, bool>("roles_exist") {
        Some(roles.to_vec())
    } else {
        typos::corrected_roles(roles, &declared_roles::existing(session).await?)
    };

    let writable = if let Some(writers) = existing.as_deref().filter(|writers| !writers.is_empty())
    {
        let (rows, digest) = writable::read(session, writers).await?;
        database.poller.record_writable(writers, &digest);
        Ok(rows
            .iter()
            .map(|row| to_writable(row, namespace, store_id))
            .collect())
    } else {
        Err("spec.postgres.writerRoles is empty or names a role that does not exist: list the roles that \
             the workers use"
            .to_owned())
    };

    let scope = format!(
        "PostgreSQL database {:?}",
        context.get::<_, &str>("database")
    );
    Ok(Permissions {
        scope,
        writers: existing.unwrap_or_else(|| roles.to_vec()),
        writable,
        exempt: Vec::new(),
    })
}

fn to_writable(row: &Row, namespace: &str, store_id: &str) -> Writable {
    let list = |column: &str| row.get::<_, Vec<&str>>(column).into_iter();
    let table = (row.get("schema"), row.get("name"));
    let parents = || list("parent_schemas").zip(list("parent_names"));
    let target = |(schema, name): (&str, &str)| Target::Sql {
        schema: schema.to_owned(),
        name: name.to_owned(),
    };

    // A guard includes the partitions and children of its tables.
    let by_name = parents()
        .chain([table])
        .map(|(schema, name)| GuardId::table(namespace, store_id, schema, name));
    Writable {
        target: target(table),
        parents: parents().map(target).collect(),
        guard_ids: by_name
            .chain(list("triggers").map(GuardId::trigger))
            .collect(),
        guard_plan: None,
    }
}
