//! Installs a guard with checked transactions on a test server, without an operator (`fencedlock guard install-for-tests`).

use fencedlock_core::api::{GuardMode, MySqlBoundary};
use fencedlock_store::{
    Connector, manual_guard::TestGuardRequest, restore::GuardHistory, scheduler::Schedulers,
};
use serde_json::json;

use super::{
    context::{BoundaryState, Context},
    ddl::Definer,
    definer::DefinerPlan,
    install::{self, InstallScope},
    installed::unless_missing,
    template::{SCHEMA, Template},
};
use crate::connection::{
    error::{Error, Result},
    quote::{account, literal, split_account},
    session::Session,
    shared_server::SharedServer,
};

/// Does what an operator would, as the user of the session.
pub(crate) async fn install(session: &mut Session, request: &TestGuardRequest<'_>) -> Result<()> {
    let worker = request.worker.map(split_account);
    let writer = worker.map_or(session.login.as_str(), |(user, _)| user);
    let context = context(request, writer)?;
    require_no_other_guard(session, &context.template).await?;
    if let Some(worker) = worker {
        require_account(session, worker).await?;
    }

    session.run(&context.template.create_tables()).await?;
    if let Some(worker) = worker {
        let worker = account(worker);
        session
            .run(&format!("grant execute on {SCHEMA}.* to {worker}"))
            .await?;
    }

    let plan = DefinerPlan::keeping(Definer::Login);
    install::install(&context, session, InstallScope::Everything(&plan), None).await?;
    Ok(())
}

fn context(request: &TestGuardRequest<'_>, writer: &str) -> Result<Context> {
    let spec: MySqlBoundary =
        serde_json::from_value(json!({"transactions": {}, "writerUsers": [writer]}))
            .map_err(|error| Error::refused(error.to_string()))?;
    let mut template = Template::named(request.namespace, &request.boundary(), request.lock)
        .declared(&spec, GuardMode::Enforce);
    template.has_keys = true;

    let access = Connector::from(request.connection.clone());
    Ok(Context {
        server: SharedServer::new(&access, request.namespace, &Schedulers::default()),
        access,
        spec,
        accepted_effects: Vec::new(),
        template,
        uid: String::new(),
        generation: 0,
        history: GuardHistory::New,
        shared: BoundaryState::default(),
    })
}

async fn require_account(session: &mut Session, (user, host): (&str, &str)) -> Result<()> {
    let found = format!(
        "select 1 from mysql.user where user = {} and host = {}",
        literal(user),
        literal(host)
    );
    if session.query(&found).await?.is_empty() {
        return Err(Error::refused(format!(
            "--worker-role: this server has no account {}: create it, or pass USER@HOST",
            account((user, host))
        )));
    }
    Ok(())
}

/// The installation is not atomic, so this comes before its first change.
async fn require_no_other_guard(session: &mut Session, template: &Template) -> Result<()> {
    // An operator records the UID of its boundary.
    let is_managed = r#"locate('"uid":"', record) > 0 and locate('"uid":""', record) = 0"#;
    let others = format!(
        "select boundary from {SCHEMA}.guards where id <> {} and (lock_name = {} or {is_managed})",
        template.key(),
        literal(&template.lock)
    );
    let others = unless_missing(session.query(&others).await)?;

    match others.first() {
        Some(other) => Err(Error::refused(format!(
            "the write boundary {:?} already guards this server: connect to a test server",
            other.text(0)
        ))),
        None => Ok(()),
    }
}
