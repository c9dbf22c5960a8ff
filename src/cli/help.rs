//! Arranges the help: the commands in groups by task, and examples for each.

use std::fmt::Write as _;

use clap::{Command, builder::StyledStr};

const GROUPS: &[(&str, &[&str])] = &[
    ("Setup", &["audit", "init", "guard", "reset-counts"]),
    ("Inspection", &["status", "explain", "ui", "drill"]),
    (
        "Incident",
        &["revoke", "recover", "forget-standby", "ledger"],
    ),
    ("Worker", &["run", "copy-binary"]),
    ("Installation", &["check", "version", "operator", "crds"]),
    ("Other", &["completions", "help"]),
];

/// The examples of each command, except those whose own help has some.
const EXAMPLES: &[(&str, &[&str])] = &[
    (
        "guard print",
        &["fencedlock guard print ledger-db.yaml -n books --operator-role fencedlock > guard.sql"],
    ),
    (
        "guard remove",
        &["FENCEDLOCK_DATABASE_URL=URL fencedlock guard remove ledger-db -n books --yes"],
    ),
    (
        "guard open-copy",
        &["FENCEDLOCK_DATABASE_URL=URL_OF_THE_COPY fencedlock guard open-copy --yes"],
    ),
    (
        "guard install-for-tests",
        &["FENCEDLOCK_DATABASE_URL=TEST_URL fencedlock guard install-for-tests books/ledger"],
    ),
    (
        "status",
        &[
            "fencedlock status -A",
            "fencedlock status -l team=books --watch",
            "fencedlock status ledger-import -n books",
            "fencedlock status wb/ledger-db -o yaml",
        ],
    ),
    (
        "explain",
        &[
            "fencedlock explain Inconclusive",
            "fencedlock explain FL001",
        ],
    ),
    ("ui", &["fencedlock ui -A"]),
    (
        "drill",
        &[
            "fencedlock drill --via DATABASE_URL --reset ./seed.sh --expire 'redis-cli del report' --change ./add-order.sh --check ./totals-match.sh -- ./worker",
            "fencedlock drill ledger-import -n books",
            "fencedlock drill ledger-import -o html=drill.html",
        ],
    ),
    (
        "revoke",
        &["fencedlock revoke ledger-import -n books --reason 'the worker runs a bad release'"],
    ),
    ("recover", &["fencedlock recover ledger-import -n books"]),
    (
        "forget-standby",
        &["fencedlock forget-standby ledger-import -n books"],
    ),
    (
        "reset-counts",
        &["fencedlock reset-counts ledger-import -n books"],
    ),
    (
        "ledger print",
        &["fencedlock ledger print mail.yaml --writer-role mailer > ledger.sql"],
    ),
    (
        "ledger list",
        &["fencedlock ledger list dunning-mail -n books"],
    ),
    (
        "ledger settle",
        &[
            "fencedlock ledger settle dunning-mail bill-7 --attempt 1 --effect happened --by ann --reason sent",
        ],
    ),
    (
        "run",
        &["fencedlock run --lock ledger-import -- psql -f import.sql"],
    ),
    ("copy-binary", &["fencedlock copy-binary /shared"]),
    (
        "check",
        &[
            "fencedlock check",
            "fencedlock check -n books",
            "fencedlock check -f manifests",
        ],
    ),
    (
        "version",
        &["fencedlock version", "fencedlock version --client"],
    ),
    (
        "operator",
        &["fencedlock operator --namespace books,shop --listen 127.0.0.1:8080"],
    ),
    (
        "crds",
        &["fencedlock crds | kubectl apply --server-side -f -"],
    ),
    (
        "completions",
        &["fencedlock completions bash > /etc/bash_completion.d/fencedlock"],
    ),
];

pub(super) fn arrange(root: Command) -> Command {
    let template = grouped_template(&root);
    root.help_template(template)
        .mut_subcommands(|command| add_examples(command, ""))
}

/// clap has no groups of subcommands, so the template lists them.
fn grouped_template(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();

    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (group, names) in GROUPS {
        let line = |name: &&str| {
            Some(format!(
                "  {literal}{name:<16}{literal:#}{}\n",
                about(root, name)?
            ))
        };
        // A build without the operator lacks most commands.
        let lines: String = names.iter().filter_map(line).collect();
        if !lines.is_empty() {
            // Writing to a String cannot fail.
            let _ = writeln!(template, "{header}{group} Commands:{header:#}\n{lines}");
        }
    }

    format!("{template}{header}Options:{header:#}\n{{options}}")
}

/// The summary of a subcommand. `None` if this build lacks it.
fn about(root: &Command, name: &str) -> Option<String> {
    match root.find_subcommand(name) {
        Some(command) => command.get_about().map(ToString::to_string),
        None => (name == "help").then(|| "Print the help of a command".to_owned()),
    }
}

fn add_examples(mut command: Command, parent: &str) -> Command {
    let path = format!("{parent}{}", command.get_name());
    if let Some((_, examples)) = EXAMPLES.iter().find(|(name, _)| *name == path) {
        let section = format!("Examples:\n  {}", examples.join("\n  "));
        let append = |text: &StyledStr| format!("{text}\n\n{section}");
        if let Some(long) = command.get_after_long_help().map(append) {
            command = command.after_long_help(long);
        }
        let short = command.get_after_help().map(append);
        command = command.after_help(short.unwrap_or(section));
    }

    command.mut_subcommands(|child| add_examples(child, &format!("{path} ")))
}
