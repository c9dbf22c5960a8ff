//! The entry point of `fencedlock drill`: asks for confirmation, shows the progress, and prints the report.

use std::io::{self, IsTerminal, Write};

use fencedlock_core::util::text::{plural, printable};
use fencedlock_drill::{
    Route, lock,
    stall::{self, Progress},
};
use serde::Serialize;

use super::{
    args::{Args, Format},
    plan::Drill,
};
use crate::cli::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    support::prompt,
};

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let drill = Drill::from_args(args)?;
    if !args.yes {
        confirm_remote_servers(drill.routes())?;
    }

    let mut report = Vec::new();
    let passed = match &drill {
        Drill::Worker(plan) => {
            let result = stall::run(plan, None, &show_progress).await?;
            match args.output.format {
                Format::Text => report.extend(stall::text::render(&result).bytes()),
                Format::Json => write_json(&mut report, &result)?,
                Format::Html => stall::html::write(&mut report, &result)?,
            }
            if args.output.file.is_some() {
                result
                    .inconclusive
                    .iter()
                    .for_each(|inconclusive| say(&inconclusive.message));
                say(&stall::conclusion(&result)[0]);
            }
            result.passed
        }
        Drill::Lock(name, real) => {
            let handle = args.cluster.lock_handle(name, args.timeout).await?;
            let result = Box::pin(lock::run(
                &handle,
                real.as_ref(),
                &warn_of_real_effects,
                &show_progress,
            ))
            .await?;
            match args.output.format {
                Format::Text => report.extend(lock::text::render(&result).bytes()),
                Format::Json => write_json(&mut report, &result)?,
                Format::Html => lock::html::write(&mut report, &result)?,
            }
            result.passed()
        }
    };

    let mut out = args.output.open()?;
    args.output
        .finish(out.write_all(&report).and_then(|()| out.flush()))?;
    Ok(if passed { 0 } else { EXIT_PROBLEM_FOUND })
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
    if !io::stdin().is_terminal() {
        return Err(Failure::Other(format!(
            "{warning}: pass --yes if that is a test server"
        )));
    }

    if prompt::confirm(io::stderr(), &format!("warning: {warning}. Continue?"))? {
        Ok(())
    } else {
        Err(Failure::Other("cancelled: nothing was run".into()))
    }
}

fn warn_of_real_effects(boundary: &str) {
    say(&format!(
        "warning: write boundary {boundary:?} has no guard, so the requests of both copies take effect there"
    ));
}

fn show_progress(progress: Progress<'_>) {
    say(&match progress {
        Progress::Calibrating => "calibrating: running the worker without a takeover".to_owned(),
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
