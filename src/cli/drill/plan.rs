//! Turns the flags of `fencedlock drill` into the kind of drill that they ask for.

use std::{
    env,
    hash::{BuildHasher, RandomState},
};

use fencedlock_core::api::ShortDuration;
use fencedlock_drill::{
    DataTest, Route, Setup,
    lock::{RealWorkers, SingleStall},
    stall::{Plan, Selection},
};

use super::{args::Args, repeat};
use crate::cli::failure::Failure;

const DEFAULT_WORK: &str = "5s";

pub(super) enum Drill<'a> {
    Lock(&'a str, Option<RealWorkers>),
    Worker(Plan),
}

impl<'a> Drill<'a> {
    pub(super) fn from_args(args: &'a Args) -> Result<Self, Failure> {
        let Some(lock) = &args.lock else {
            return Ok(Self::Worker(plan(args)?));
        };

        let real = if args.command.is_empty() {
            None
        } else if !args.real {
            return Err(usage(
                "a command with a lock's name needs --real. To drill the command without a cluster, omit the name",
            ));
        } else if args.via.is_empty() {
            Some(RealWorkers::Once(single_stall(args)?))
        } else {
            Some(RealWorkers::AtEachMessage(plan(args)?))
        };
        Ok(Self::Lock(lock, real))
    }

    pub(super) fn routes(&self) -> &[Route] {
        match self {
            Self::Worker(plan) | Self::Lock(_, Some(RealWorkers::AtEachMessage(plan))) => {
                &plan.routes
            }
            Self::Lock(..) => &[],
        }
    }
}

fn plan(args: &Args) -> Result<Plan, Failure> {
    if args.via.is_empty() {
        return Err(usage(
            "without a lock's name, pass --via with the variable from which the command reads its store's address, \
             such as --via DATABASE_URL",
        ));
    }
    let data_test = data_test(args).ok_or_else(|| {
        usage("--via needs --check or --state: otherwise the data is not checked, and no point could fail")
    })?;

    let mut routes: Vec<Route> = Vec::new();
    for variable in &args.via {
        let route = Route::from_variable(variable).map_err(|error| usage(&error.to_string()))?;
        if !routes
            .iter()
            .any(|known| known.sets_the_variables_of(&route))
        {
            routes.push(route);
        }
    }

    let values: Vec<_> = args
        .via
        .iter()
        .filter_map(|name| Some((name.as_str(), env::var(name).ok()?)))
        .collect();
    let arguments: Vec<_> = env::args_os()
        .map(|argument| argument.display().to_string())
        .collect();
    Ok(Plan {
        setup: setup(args),
        routes,
        data_test,
        work: args.work.map(ShortDuration::get),
        patience: args.patience.get(),
        selection: selection(args),
        time_limit: args.time_limit.get(),
        shows_messages: args.show_messages,
        command_line: repeat::command_line(&arguments, args.command.len(), &values),
    })
}

fn single_stall(args: &Args) -> Result<SingleStall, Failure> {
    let default_work = || {
        DEFAULT_WORK
            .parse()
            .map_err(|error| usage(&format!("--work: {error}")))
    };
    Ok(SingleStall {
        setup: setup(args),
        data_test: data_test(args),
        work: args.work.map_or_else(default_work, Ok)?,
    })
}

fn setup(args: &Args) -> Setup {
    Setup {
        command: args.command.clone(),
        reset: args.reset.clone(),
        expire: args.expire.clone(),
        lease_duration: args.lease_duration.get(),
        timeout: args.timeout.get(),
    }
}

fn data_test(args: &Args) -> Option<DataTest> {
    let check = args.check.clone().map(DataTest::Check);
    check.or_else(|| args.state.clone().map(DataTest::State))
}

fn selection(args: &Args) -> Selection {
    match args.point {
        Some(point) => Selection::One {
            point: point.get(),
            fingerprint: args.fingerprint,
        },
        None => Selection::Sample {
            seed: args
                .seed
                .unwrap_or_else(|| RandomState::new().hash_one(()) % 1_000_000),
            count: args.sample.map_or(usize::MAX, Into::into),
        },
    }
}

fn usage(message: &str) -> Failure {
    Failure::Other(message.to_owned())
}
