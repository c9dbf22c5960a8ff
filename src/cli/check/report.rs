//! Prints the results of `check --filename`. Pure.

use std::fmt::Write as _;

use fencedlock_core::util::{
    command_target::CommandTarget,
    text::{plural, printable},
};
use k8s_openapi::jiff::Timestamp;

use super::trial::Results;
use crate::cli::{
    failure::{EXIT_ERROR, EXIT_PROBLEM_FOUND},
    support::fix_script::{self, title},
    target,
};

/// The number of problems, and of tests that could not run.
fn counts(results: &Results) -> (usize, usize) {
    let problems = results.values().map(|result| result.problems.len());
    let unknown = results.values().map(|result| result.unknown.len());
    (problems.sum(), unknown.sum())
}

pub(super) fn exit_code(results: &Results) -> u8 {
    match counts(results) {
        (0, 0) => 0,
        (0, _) => EXIT_ERROR,
        _ => EXIT_PROBLEM_FOUND,
    }
}

/// The target of the commands for a lock, which is given as `NAMESPACE/NAME`.
fn target_of(lock: &str) -> CommandTarget {
    let (namespace, _) = lock.split_once('/').unwrap_or_default();
    target::current().in_namespace(namespace)
}

pub(super) fn problems(results: &Results) -> String {
    let mut text = String::new();
    // Writing to a String cannot fail.
    for (lock, result) in results {
        let target = target_of(lock);
        let state = match result.problems.len() {
            0 if result.unknown.is_empty() => "ok".to_owned(),
            0 => "unknown".to_owned(),
            count => plural(count, "problem"),
        };
        let _ = writeln!(text, "Lock {}: {state}", printable(lock));
        for (number, problem) in (1..).zip(&result.problems) {
            let _ = writeln!(
                text,
                "{number:>3}. {}\n     {}",
                title(problem),
                printable(&target.apply(&problem.message))
            );
        }
        for cause in &result.unknown {
            let _ = writeln!(
                text,
                "  Could not check {}",
                printable(&target.apply(cause))
            );
        }
        for (name, note) in &result.notes {
            let _ = writeln!(
                text,
                "  Write boundary {}: {}.",
                printable(name),
                printable(&target.apply(note))
            );
        }
    }

    let summary = summary(results);
    format!("{text}\n{summary}\n")
}

/// The sentence that ends the list of problems.
fn summary(results: &Results) -> String {
    let has_fix = results
        .values()
        .flat_map(|result| &result.problems)
        .any(|problem| problem.fix.is_some());

    match counts(results) {
        (0, 0) if results.values().any(|result| !result.notes.is_empty()) => {
            "No problem was found, and nothing was changed. Read the notes above before you apply the manifests."
                .to_owned()
        }
        (0, 0) => {
            "No problem was found, and nothing was changed. The proof follows once the manifests are applied."
                .to_owned()
        }
        (0, unknown) => format!("{} could not run.", plural(unknown, "test")),
        (count, _) if has_fix => {
            format!("Found {}. For the statements, commands and YAML, add --fixes.", plural(count, "problem"))
        }
        (count, _) => format!("Found {}.", plural(count, "problem")),
    }
}

pub(super) fn fixes(results: &Results, now: Timestamp) -> String {
    let scripts = results.iter().map(|(lock, result)| {
        let caveat = if result.unknown.is_empty() {
            ""
        } else {
            "# A test could not run. Run the command without --fixes.\n"
        };
        if result.problems.is_empty() && !result.unknown.is_empty() {
            return caveat.to_owned();
        }
        fix_script::render(
            lock,
            &result.declarations,
            &result.problems,
            &target_of(lock),
            now,
        ) + caveat
    });
    scripts.collect::<Vec<_>>().join("\n")
}
