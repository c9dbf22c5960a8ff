//! Turns the flags of `fencedlock drill` into the plan for its command.

use fencedlock_core::api::ShortDuration;
use fencedlock_drill::{
    DataTest, Input, Route, Setup,
    stall::{Plan, Selection},
};

use super::args::Args;
use crate::cli::failure::Failure;

/// Returns `None` if there is no command, so that only a lock's boundaries are tested.
pub(super) fn from_args(args: &Args) -> Result<Option<Plan>, Failure> {
    if args.command.is_empty() {
        return Ok(None);
    }
    if args.lock.is_some() && !args.real {
        return Err(usage(
            "a command with a lock's name needs --real. To drill the command without a cluster, omit the name",
        ));
    }
    if args.via.is_empty() {
        return Err(usage(
            "pass --via with the variable from which the command reads its store's address, such as --via DATABASE_URL",
        ));
    }

    let check = args.check.clone().map(DataTest::Check);
    let mut tests = check
        .into_iter()
        .chain(args.state.clone().map(DataTest::State))
        .chain(args.invariant.clone().map(DataTest::Invariant));
    let data_test = tests.next().ok_or_else(|| usage("--via needs --check or --state, or --invariant: otherwise the data is not checked, and no point could fail"))?;

    Ok(Some(Plan {
        setup: setup(args),
        routes: routes(args)?,
        data_test,
        invariant: tests.next(),
        work: args.work.map(ShortDuration::get),
        patience: args.patience.get(),
        selection: selection(args),
        time_limit: args.time_limit.get(),
        shows_messages: args.show_messages,
    }))
}

/// The routes, which must have a store for each built-in form.
fn routes(args: &Args) -> Result<Vec<Route>, Failure> {
    let mut routes: Vec<Route> = Vec::new();
    for argument in &args.via {
        let route = Route::from_argument(argument).map_err(usage)?;
        if !routes
            .iter()
            .any(|known| known.sets_the_variables_of(&route))
        {
            routes.push(route);
        }
    }

    for expiry in &args.expire {
        expiry.store(&routes).map_err(usage)?;
    }
    for reset in &args.reset {
        reset.check(&routes).map_err(usage)?;
    }
    Ok(routes)
}

fn setup(args: &Args) -> Setup {
    Setup {
        command: args.command.clone(),
        successor: args.successor.clone(),
        reset: args.reset.clone(),
        expire: args.expire.clone(),
        input: match &args.change {
            Some(text) => Input::Changed(text.clone()),
            None if args.fixed_input => Input::Fixed,
            None => Input::Unstated,
        },
        lease_duration: args.lease_duration.get(),
        timeout: args.timeout.get(),
    }
}

const fn selection(args: &Args) -> Selection {
    let seed = args.seed;
    match (args.point, args.sample) {
        (Some(point), _) => Selection::One {
            point: point.get(),
            fingerprint: args.fingerprint,
        },
        (None, Some(count)) => Selection::Sample {
            seed,
            count: count.get(),
        },
        (None, None) => Selection::All { seed },
    }
}

fn usage(message: impl std::fmt::Display) -> Failure {
    Failure::Other(message.to_string())
}
