//! Gathers the input of `fencedlock init`, asks its questions, and writes the result.

use std::io::{self, IsTerminal, Write};

use fencedlock_audit::scan::{config::AuditConfig, files::ReadOptions};
use fencedlock_core::api::BoundaryType;
use fencedlock_init::{Choices, DatabaseType, InitError, WorkloadFacts, gather, source};
use fencedlock_registry::manual_guards;
use fencedlock_store::catalogue::Catalogue;

use super::args::{Args, StoreType};
use crate::cli::{
    failure::{Failure, runtime},
    input_options,
    support::cluster,
    target,
};

pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    let store = store_type(args)?;
    let named = store.and_then(DatabaseType::of);

    let config = AuditConfig::read(args.input.config.as_deref())?;
    let source = args
        .source
        .as_ref()
        .map(|place| source::read(place, named, &config))
        .transpose()?;

    let by_default = source
        .as_ref()
        .map_or(DatabaseType::Postgres, source::SourceLock::database_type);
    let mut choices = args.choices(named.unwrap_or(by_default));
    choices.redis_keys = (store == Some(BoundaryType::Redis)).then(|| args.keys.clone());

    let runtime = runtime()?;
    let mut facts = if args.filename.is_empty() {
        let facts = runtime.block_on(read_cluster(args, &choices))?;
        choices.target = target::current();
        facts
    } else {
        target::select(choices.target.clone());
        read_files(args, &config)?
    };
    if let Some(source) = source {
        gather::add_source(&mut facts, source)?;
    }
    let catalogue = runtime.block_on(read_catalogue(args, &choices))?;

    let output = loop {
        match fencedlock_init::plan(&facts, catalogue.as_ref(), &choices) {
            Err(InitError::Missing { flag, question }) if io::stdin().is_terminal() => {
                if let Err(problem) = choices.answer(flag, &ask(&question)?) {
                    writeln!(io::stderr(), "Invalid: {problem}.")?;
                }
            }
            Err(InitError::Missing { .. }) => {
                let lines = fencedlock_init::missing_flags(&facts, catalogue.as_ref(), &choices);
                return Err(Failure::Other(lines.join("\n  ")));
            }
            result => break result?,
        }
    };

    let default = || format!("fencedlock-{}", args.workload.name).into();
    let directory = args.output_dir.clone().unwrap_or_else(default);
    output.write(&directory)?;

    write!(io::stdout(), "{}", output.summary(&directory))?;
    Ok(0)
}

/// The type that the URL or the flags name. They must agree.
fn store_type(args: &Args) -> Result<Option<BoundaryType>, Failure> {
    let of_keys = (!args.keys.is_empty()).then_some(BoundaryType::Redis);
    let chosen = args.database_type.map(StoreType::boundary_type).or(of_keys);
    if of_keys.is_some() && chosen != of_keys {
        return Err(Failure::Other(
            "--keys applies only to Redis: omit it, or --database-type".to_owned(),
        ));
    }

    let Some(access) = args.database.optional() else {
        return Ok(chosen);
    };
    let Some(of_url) = manual_guards::type_of(&access) else {
        return Err(Failure::Other(
            "FENCEDLOCK_DATABASE_URL: use a postgresql://, mysql:// or redis:// URL, or unset it"
                .to_owned(),
        ));
    };

    if chosen.is_some_and(|chosen| chosen != of_url) {
        let flag = if args.database_type.is_some() {
            "--database-type"
        } else {
            "--keys"
        };
        return Err(Failure::Other(format!(
            "{flag}: FENCEDLOCK_DATABASE_URL is for {of_url}: omit the flag, or change the variable"
        )));
    }
    Ok(Some(of_url))
}

async fn read_cluster(args: &Args, choices: &Choices) -> Result<WorkloadFacts, Failure> {
    let (client, namespace) =
        cluster::connect(args.context.as_ref(), args.namespace.as_ref()).await?;
    let objects =
        gather::from_cluster(&client, &namespace, &args.workload, &choices.operator).await?;

    let mut facts = WorkloadFacts::new(&args.workload, &namespace, true, objects)?;
    let further = gather::beside_leases(&client, &facts, choices.lease.as_ref()).await;
    facts.add_declarations(further);
    Ok(facts)
}

fn read_files(args: &Args, config: &AuditConfig) -> Result<WorkloadFacts, Failure> {
    let given = args.namespace.as_deref();
    let namespace = given.unwrap_or_else(|| config.default_namespace());
    let patterns = config.patterns();
    let options = ReadOptions {
        exclude: &args.input.exclude(config)?,
        namespace,
        patterns: Some(&patterns),
        render: args.input.render(config),
    };

    let environment = args.environment.as_deref();
    let objects = gather::from_files(&args.filename, &options, environment, &args.workload);
    input_options::clear_progress();

    Ok(WorkloadFacts::new(
        &args.workload,
        namespace,
        given.is_some(),
        objects?,
    )?)
}

async fn read_catalogue(args: &Args, choices: &Choices) -> Result<Option<Catalogue>, Failure> {
    let Some(access) = args.database.optional() else {
        return Ok(None);
    };
    let catalogue = match choices.database_type {
        _ if choices.redis_keys.is_some() => fencedlock_redis::catalogue(&access).await,
        DatabaseType::Postgres => fencedlock_postgres::audit::catalogue::read(&access).await,
        DatabaseType::MySql => fencedlock_mysql::audit::catalogue::read(&access).await,
    };
    catalogue.map(Some).map_err(|error| {
        Failure::Other(format!(
            "FENCEDLOCK_DATABASE_URL: {error}. Correct it, or unset it and pass --database-type, --table and \
             --writer-role, or --keys"
        ))
    })
}

fn ask(question: &str) -> Result<String, Failure> {
    write!(io::stderr(), "{}\n> ", target::message(question))?;
    let mut answer = String::new();
    if io::stdin().read_line(&mut answer)? == 0 {
        return Err(Failure::Other(
            "no answer was given, so nothing was written".to_owned(),
        ));
    }
    Ok(answer.trim().to_owned())
}
