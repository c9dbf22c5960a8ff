//! The entry point of `fencedlock drill`: asks for confirmation, shows the progress, and prints the report.

use std::io::{self, IsTerminal, Write};

use fencedlock_core::util::text::{plural, printable};
use fencedlock_drill::{
    Input, Route, lock,
    stall::{self, Console, Outcome, Plan, Progress},
};
use serde::Serialize;

use super::{
    args::{Args, Format},
    plan,
};
use crate::cli::target;
use crate::cli::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    support::prompt,
};

/// The exit code of a drill that says nothing about the worker.
const EXIT_INCONCLUSIVE: u8 = 3;

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let plan = plan::from_args(args)?;
    if let Some(plan) = &plan {
        if !args.yes {
            confirm_remote_servers(&plan.routes)?;
        }
        if plan.setup.input == Input::Unstated {
            say(
                "note: without --change or --fixed-input, the drill can find damage, but cannot pass",
            );
        }
    }

    let console = Console {
        progress: &show_progress,
        confirm: &|effect| args.yes || ask(effect).unwrap_or(false),
    };
    let mut report = Vec::new();
    let outcome = match (&args.lock, &plan) {
        (Some(name), plan) => drill_lock(args, name, plan.as_ref(), console, &mut report).await?,
        (None, Some(plan)) => drill_worker(args, plan, console, &mut report).await?,
        (None, None) => {
            return Err(Failure::Other(
                "pass a lock's name, or a command after --".into(),
            ));
        }
    };

    let mut out = args.output.open()?;
    args.output
        .finish(out.write_all(&report).and_then(|()| out.flush()))?;
    Ok(match outcome {
        Outcome::Passed => 0,
        Outcome::Failed => EXIT_PROBLEM_FOUND,
        Outcome::Inconclusive => EXIT_INCONCLUSIVE,
    })
}

async fn drill_worker(
    args: &Args,
    plan: &Plan,
    console: Console<'_>,
    report: &mut Vec<u8>,
) -> Result<Outcome, Failure> {
    let result = Box::pin(stall::run(plan, None, console)).await?;
    match args.output.format {
        Format::Text => report.extend(stall::text::render(&result).bytes()),
        Format::Json => write_json(report, &result)?,
        Format::Html => stall::html::write(report, &result)?,
    }

    if args.output.file.is_some() {
        result.causes().for_each(|cause| say(&cause.message));
        say(&stall::conclusion(&result)[0]);
    }
    Ok(result.outcome)
}

async fn drill_lock(
    args: &Args,
    name: &str,
    plan: Option<&Plan>,
    console: Console<'_>,
    report: &mut Vec<u8>,
) -> Result<Outcome, Failure> {
    let handle = args.cluster.lock_handle(name, args.timeout).await?;
    let mut result = Box::pin(lock::run(&handle, plan, &warn_of_real_effects, console)).await?;

    let (drill, target) = (&mut result.drill, target::current());
    drill.lock.open = drill.lock.open.take().map(|problem| target.apply(&problem));
    for boundary in &mut drill.boundaries {
        boundary.direct_to(&target);
    }

    match args.output.format {
        Format::Text => report.extend(lock::text::render(&result).bytes()),
        Format::Json => write_json(report, &result)?,
        Format::Html => lock::html::write(report, &result)?,
    }
    Ok(result.outcome())
}

fn write_json(out: &mut Vec<u8>, report: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, report)?;
    writeln!(out)
}

/// The drill damages data on purpose, so it asks before it reaches another machine.
fn confirm_remote_servers(routes: &[Route]) -> Result<(), Failure> {
    let servers: Vec<_> = routes.iter().flat_map(Route::remote_servers).collect();
    if servers.is_empty() {
        return Ok(());
    }

    let warning = format!(
        "the drill changes real data at {}, which is not a loopback address, and may damage it",
        servers.join(" and ")
    );
    match ask(&warning) {
        Some(true) => Ok(()),
        Some(false) => Err(Failure::Other("cancelled: nothing was run".into())),
        None => Err(Failure::Other(format!(
            "{warning}: pass --yes if that is a test server"
        ))),
    }
}

/// Asks whether to go on despite an effect. `None` without a terminal.
fn ask(effect: &str) -> Option<bool> {
    let question = format!("warning: {}. Continue?", printable(effect));
    io::stdin()
        .is_terminal()
        .then(|| prompt::confirm(io::stderr(), &question).unwrap_or(false))
}

fn warn_of_real_effects(boundary: &str) {
    say(&format!(
        "warning: write boundary {boundary:?} has no guard, so the requests of both copies take effect there"
    ));
}

fn show_progress(progress: Progress<'_>) {
    say(&match progress {
        Progress::Calibrating => "calibrating: running the worker without a takeover. A daemon is watched once, for --work or --timeout".to_owned(),
        Progress::Calibrated { messages } => {
            format!("the worker sends {}", plural(messages, "message"))
        }
        Progress::Tried {
            result,
            via,
            done,
            planned,
        } => {
            format!(
                "[{done}/{planned}] stalled at message {} to {via}: {}",
                result.point,
                result.describe()
            )
        }
        Progress::Comparing { point } => {
            format!("testing whether the first copy holds the lock at message {point}")
        }
    });
}

/// A closed standard error must not end the drill while a copy is suspended.
fn say(line: &str) {
    drop(writeln!(io::stderr(), "{}", printable(line)));
}
