//! The subcommands and their options. Start with [`run`].

use std::{
    ffi::OsString,
    io::{self, Write},
    process::ExitCode,
};

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use super::{
    audit, complete, completions, crds, explain,
    failure::{EXIT_ERROR, EXIT_PROBLEM_FOUND, Failure},
    help, shared_flags, target,
};

/// Finds unprotected locks, fences them, and proves that their former owners are refused.
#[derive(Debug, Parser)]
#[command(
    name = "fencedlock",
    version,
    arg_required_else_help = true,
    max_term_width = 100
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check every lock in manifests or in a cluster, and find undeclared ones
    Audit(Box<audit::Args>),
    #[cfg(feature = "operator")]
    #[command(flatten)]
    Cluster(Box<super::cluster_commands::Command>),
    /// Explain a verdict, reason, limit, condition, audit rule or SQLSTATE
    Explain(explain::Args),
    /// Print the CustomResourceDefinitions
    Crds(crds::Args),
    /// Print a completion script for a shell
    Completions(completions::Args),
}

/// The definition of the whole command line.
pub(super) fn command() -> clap::Command {
    help::arrange(shared_flags::add(Cli::command()))
}

fn parse(args: Vec<OsString>) -> Result<Cli, clap::Error> {
    let matches = command().try_get_matches_from(args)?;
    #[cfg(feature = "operator")]
    fencedlock_client::apiserver::kubeconfig::select(
        matches.get_one(shared_flags::KUBECONFIG).cloned(),
    );
    Cli::from_arg_matches(&matches)
}

fn print_completions(words: &[OsString]) -> ExitCode {
    let Some(names) = complete::candidates(command(), words) else {
        return ExitCode::from(EXIT_PROBLEM_FOUND);
    };

    drop(
        names
            .iter()
            .try_for_each(|name| writeln!(io::stdout(), "{name}")),
    );
    ExitCode::SUCCESS
}

/// Runs the command line. The first argument is the name of the binary.
///
/// Exit codes: 0 on success, 1 if an audit has findings at or above `--fail-on`, 2 for a usage or tool error.
pub fn run(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<_> = args.into_iter().collect();
    if let [_, request, words @ ..] = args.as_slice()
        && request == complete::REQUEST
    {
        return print_completions(words);
    }

    let cli = match parse(args) {
        Ok(cli) => cli,
        Err(error) => {
            // clap's own codes: 0 for --help and --version, 2 for usage.
            let code = u8::try_from(error.exit_code()).unwrap_or(EXIT_ERROR);
            drop(error.print());
            return ExitCode::from(code);
        }
    };

    let outcome = match cli.command {
        Command::Audit(args) => audit::run(&args),
        #[cfg(feature = "operator")]
        Command::Cluster(command) => command.run(),
        Command::Explain(args) => explain::run(&args),
        Command::Crds(args) => crds::run(&args),
        Command::Completions(args) => completions::run(&args, command()),
    };

    match outcome {
        Ok(code) => ExitCode::from(code),
        // A reader that closes the pipe early, such as `head`, is not an error.
        Err(Failure::Io(error)) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(failure) => {
            let message = target::current().apply(&failure.to_string());
            drop(writeln!(io::stderr(), "fencedlock: {message}"));
            ExitCode::from(EXIT_ERROR)
        }
    }
}

#[cfg(test)]
#[cfg(feature = "operator")]
mod tests {
    use super::*;

    /// Splits a line of a shell script into the words of its call to fencedlock.
    fn words(line: &str) -> Vec<OsString> {
        let call = &line[line.find("fencedlock ").unwrap()..];
        let call = [" > ", " | ", "  "]
            .iter()
            .fold(call, |call, end| call.split(end).next().unwrap());
        let mut is_quoted = false;
        let words = call.split(|c| {
            is_quoted ^= c == '\'';
            c == ' ' && !is_quoted
        });
        words.map(|word| word.trim_matches('\'').into()).collect()
    }

    fn assert_has_valid_examples(subcommand: &clap::Command) {
        subcommand
            .get_subcommands()
            .for_each(assert_has_valid_examples);
        if !subcommand.has_subcommands() {
            let name = subcommand.get_name();
            let help = subcommand
                .get_after_long_help()
                .or_else(|| subcommand.get_after_help());
            let help = help.map_or_default(ToString::to_string);
            let (_, examples) = help
                .split_once("Examples:\n")
                .unwrap_or_else(|| panic!("{name} has no example"));
            for example in examples.lines().take_while(|line| !line.is_empty()) {
                assert!(example.contains(&format!(" {name}")), "{name}: {example}");
                if let Err(error) = command().try_get_matches_from(words(example)) {
                    assert!(
                        error.to_string().contains("is not a file"),
                        "{example}: {error}"
                    );
                }
            }
        }
    }

    #[test]
    fn every_command_is_in_a_group_and_has_examples_that_parse() {
        command().debug_assert();
        let help = command().render_help().to_string();
        for subcommand in command().get_subcommands() {
            assert!(
                help.contains(&format!("\n  {} ", subcommand.get_name())),
                "{help}"
            );
        }
        assert_has_valid_examples(&command());
    }

    #[test]
    fn shared_flags_work_before_and_after_a_subcommand() {
        let parsed = |line: String| {
            let matches = command().try_get_matches_from(words(&line)).unwrap();
            assert_eq!(
                matches
                    .get_raw(shared_flags::KUBECONFIG)
                    .unwrap()
                    .collect::<Vec<_>>(),
                ["file"]
            );
            format!("{:?}", Cli::from_arg_matches(&matches).unwrap())
        };
        let flags = "-n books --context prod --kubeconfig file";
        for (subcommand, uses_context) in [
            ("status", true),
            ("audit --cluster", true),
            ("init job/a", true),
            ("ui", true),
            ("check", true),
            ("operator", true),
            ("ledger list fl/a", true),
            ("guard remove db", false),
        ] {
            let before = parsed(format!("fencedlock {flags} {subcommand}"));
            assert_eq!(before, parsed(format!("fencedlock {subcommand} {flags}")));
            assert!(
                before.contains("books") && before.contains("prod") == uses_context,
                "{before}"
            );
        }
        let run = parsed(format!("fencedlock {flags} run --lock a -- echo -n other"));
        assert!(
            run.contains(r#"namespace: Some("books")"#) && run.contains(r#""-n", "other""#),
            "{run}"
        );
    }
}
