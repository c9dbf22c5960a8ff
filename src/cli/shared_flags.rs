//! `--namespace`, `--context` and `--kubeconfig`, which work before and after a subcommand, as in kubectl.
//!
//! A subcommand that uses one of the first two declares it under the same name, with its own help text, and
//! clap passes it the value from either place.

use std::path::PathBuf;

use clap::{Arg, Command, value_parser};

pub(super) const NAMESPACE: &str = "namespace";
pub(super) const CONTEXT: &str = "context";
pub(super) const KUBECONFIG: &str = "kubeconfig";

fn flags() -> [Arg; 3] {
    let flag = |name| Arg::new(name).long(name);
    [
        flag(NAMESPACE)
            .short('n')
            .value_name("NAME")
            .help("The namespace (default: the context's)"),
        flag(CONTEXT)
            .value_name("NAME")
            .help("The kubeconfig context to use"),
        flag(KUBECONFIG)
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .help("The kubeconfig to use (default: $KUBECONFIG, or ~/.kube/config)"),
    ]
}

/// Adds the flags to the root command and to all commands below it.
pub(super) fn add(root: Command) -> Command {
    root.args(flags().map(|flag| flag.global(true)))
        .mut_subcommands(add_missing)
}

/// Adds the flags that a command does not declare itself. The help shows them only for commands that connect to a
/// cluster, which are those that declare `--context`.
fn add_missing(command: Command) -> Command {
    let declares = |name: &str| command.get_arguments().any(|arg| arg.get_id() == name);
    let missing = flags()
        .into_iter()
        .filter(|flag| !declares(flag.get_id().as_str()));
    let missing: Vec<_> = missing.map(|flag| flag.hide(!declares(CONTEXT))).collect();

    command
        .next_help_heading(None)
        .args(missing)
        .mut_subcommands(add_missing)
}
