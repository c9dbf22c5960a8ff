//! The options and entry point of `fencedlock audit`.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    path::{Path, PathBuf},
};

use fencedlock_audit::{
    arguments::path,
    assess::{lookup::AuditOptions, project::Project},
    baseline::Baseline,
    init_command::MAX_PATHS,
    labels::DEFAULT_TEAM_LABEL,
    report::{AuditReport, TerminalStyle},
    scan::{
        baseline_file,
        config::{AuditConfig, FailOn},
        files,
        files::ReadOptions,
    },
};
use fencedlock_catalog::findings::{Severity, catalogue::CRITICAL_LOCK_GONE};
use fencedlock_core::util::{
    command_target::Program,
    text::{plural, shell_quoted},
};
use k8s_openapi::jiff::Timestamp;

#[cfg(feature = "operator")]
use super::cluster::gather as cluster;
use super::{
    explain,
    output::{self, Output},
};
use crate::cli::{
    failure::{EXIT_PROBLEM_FOUND, Failure},
    input_options::{self, InputOptions},
    target,
};

#[derive(Debug, clap::Args)]
#[command(after_long_help = AFTER_HELP)]
#[expect(clippy::struct_excessive_bools, reason = "command-line switches")]
pub(crate) struct Args {
    /// Directories, manifests (.yaml, .yml, .json) and source files, or - for standard input
    #[arg(required_unless_present_any = ["cluster", "explain"], value_name = "PATH")]
    paths: Vec<String>,
    /// Audit the kubeconfig's cluster instead of manifests (read-only)
    #[arg(long, conflicts_with_all = ["paths", "values", "no_render"])]
    cluster: bool,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Audit all namespaces of the cluster
    #[arg(long, short = 'A', conflicts_with = "namespace")]
    all_namespaces: bool,
    /// With --cluster: the namespace to audit (default: the context's). With manifests: the namespace for
    /// objects that specify none (default: default)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// Output format (table, json, sarif, junit, policyreport, html, markdown or csv) and optional file (default: standard output). Can be
    /// repeated
    #[arg(long, short, value_name = "FORMAT[=FILE]")]
    output: Vec<Output>,
    // A default value would take precedence over the configuration.
    #[arg(long, value_name = "LABEL")]
    #[arg(help = format!("The label that names a lock's team (default: {DEFAULT_TEAM_LABEL})"))]
    team_label: Option<String>,
    /// The lowest severity that causes exit code 1 (default: warning with a baseline, and otherwise error)
    #[arg(long, value_name = "SEVERITY", overrides_with = "fail_on")]
    fail_on: Option<FailOn>,
    /// Evaluate at this time instead of now, such as 2029-01-01T00:00:00Z, to preview expirations
    #[arg(long, value_name = "TIME")]
    as_of: Option<Timestamp>,
    #[command(flatten)]
    input: InputOptions,
    /// Do not search source code for locks
    #[arg(long, conflicts_with = "cluster")]
    no_source: bool,
    /// List all input that was not read, instead of one example of each kind
    #[arg(long, conflicts_with = "cluster")]
    list_unread: bool,
    /// List every undeclared lock with each of its sites, and every finding
    #[arg(long)]
    verbose: bool,
    /// Ignore the findings in this baseline file, created with --write-baseline
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Write the current findings to a baseline file, and exit with 0
    #[arg(long, value_name = "FILE", conflicts_with = "scaffold")]
    write_baseline: Option<PathBuf>,
    /// Print a FencedLock manifest for each undeclared lock, leaving its class for you to choose, and suggest
    /// a boundary for each controller
    #[arg(long, conflicts_with_all = ["output", "fail_on"])]
    scaffold: bool,
    /// Explain a rule, with a failing and a passing manifest. Without a rule, list all rules
    #[arg(long, value_name = "RULE", num_args = 0..=1, default_missing_value = "")]
    #[arg( conflicts_with_all = ["paths", "cluster"])]
    explain: Option<String>,
}

const AFTER_HELP: &str = "\
Exit codes:
  0  no findings at or above --fail-on
  1  findings at or above --fail-on
  2  usage or tool error

Examples:
  fencedlock audit .                                          manifests, charts, overlays and source code
  fencedlock audit chart/ --values prod.yaml                  a chart with your values
  helmfile template | fencedlock audit -                      the output of another tool
  fencedlock audit --cluster -A                               the kubeconfig's cluster
  fencedlock audit --cluster -A -o csv=locks.csv              its register, for a spreadsheet
  fencedlock audit deploy/ -o table -o sarif=audit.sarif      a table, and SARIF for code scanning
  fencedlock audit . --write-baseline known.json              accept the current findings
  fencedlock audit . --baseline known.json                    then fail only on new ones
  fencedlock audit --cluster --scaffold > locks.yaml          a FencedLock for each undeclared lock
  fencedlock audit --explain shared-lease                     explain a rule

To suppress a finding until a date, annotate the object:
  metadata:
    annotations:
      fencedlock.dev/suppress.RULE: \"until 2027-03-31: REASON\"";

impl Args {
    /// The command that reads the same input again.
    fn command(&self) -> String {
        let mut words = vec!["fencedlock audit".to_owned()];
        if self.paths.len() > MAX_PATHS {
            words.push("PATH...".to_owned());
        } else {
            words.extend(self.paths.iter().map(|own| path(own)));
        }

        let switches = [
            (self.cluster, "--cluster"),
            (self.all_namespaces, "-A"),
            (self.no_source, "--no-source"),
        ];
        words.extend(
            switches
                .into_iter()
                .filter(|(is_set, _)| *is_set)
                .map(|(_, flag)| flag.to_owned()),
        );

        let target = target::current();
        let namespace = target.namespace.as_ref().or(self.namespace.as_ref());
        words.extend(namespace.map(|name| format!("-n {}", shell_quoted(name))));

        words.join(" ") + &target.options(Program::Fencedlock) + &self.input.repeated()
    }
}

pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    if let Some(rule) = &args.explain {
        return explain::run(rule);
    }
    check_arguments(args)?;

    let config = AuditConfig::read(args.input.config.as_deref())?;
    let baseline = read_baseline(args, &config)?;
    let options = AuditOptions {
        now: args.as_of.unwrap_or_else(Timestamp::now),
        soon: config.expiry_warning(),
        is_cluster: args.cluster,
        severities: severities(&config, baseline.as_ref()),
        baseline,
        team_label: args
            .team_label
            .clone()
            .or_else(|| config.team_label.clone()),
    };

    let mut result = if args.cluster {
        let input = cluster(
            args.context.as_ref(),
            args.namespace.as_ref(),
            args.all_namespaces,
            options.team_label(),
        )?;
        if args.scaffold {
            return print_scaffold(&input.scaffold(&options));
        }
        input.evaluate(&options)
    } else {
        let namespace = args
            .namespace
            .as_deref()
            .unwrap_or_else(|| config.default_namespace());
        let project = read_files(args, &config, namespace)?;
        if args.scaffold {
            return print_scaffold(&project.scaffold(namespace, &options));
        }
        project.evaluate(&options)
    };

    if let Some(baseline) = &options.baseline {
        baseline.limit_to_environments(
            &mut result.findings,
            &result.environments,
            &args.paths,
            options.now,
        );
    }

    if let Some(path) = &args.write_baseline {
        let baseline = baseline_file::write(path, &result, &args.paths)?;
        writeln!(
            io::stdout(),
            "Wrote {} and {} to {}: commit it, and pass it with --baseline",
            plural(baseline.locks.len(), "lock"),
            plural(baseline.without_environments().findings.len(), "finding"),
            path.display()
        )?;
        return Ok(0);
    }

    if args.cluster {
        result.direct_commands_to(&target::current());
    }
    let report = AuditReport {
        result: &result,
        options: &options,
    };
    write_report(args, &report)?;

    // A new lock, and a critical one that has been removed since the baseline, are warnings.
    let by_default = match options.baseline {
        Some(_) => FailOn::Warning,
        None => FailOn::Error,
    };
    let fail_on = args.fail_on.or(config.fail_on).unwrap_or(by_default);
    Ok(if fail_on.fails(&result) {
        EXIT_PROBLEM_FOUND
    } else {
        0
    })
}

/// Rejects the combinations of options that clap does not check.
fn check_arguments(args: &Args) -> Result<(), Failure> {
    if !args.cluster && (args.all_namespaces || args.context.is_some()) {
        return Err(Failure::Other(
            "--all-namespaces and --context require --cluster: add it, or remove them".into(),
        ));
    }

    output::check(&args.output)
}

/// Reads the baseline, unless there is none or the audit writes a new one.
fn read_baseline(args: &Args, config: &AuditConfig) -> Result<Option<Baseline>, Failure> {
    let configured = config.baseline.as_deref().map(Path::new);

    match args.baseline.as_deref().or(configured) {
        Some(path) if args.write_baseline.is_none() => {
            Ok(Some(baseline_file::read(path)?.for_audit_of(&args.paths)))
        }
        _ => Ok(None),
    }
}

/// The configured severities. An audit of one folder cannot tell that a lock of the baseline is gone.
fn severities(
    config: &AuditConfig,
    baseline: Option<&Baseline>,
) -> BTreeMap<String, Option<Severity>> {
    let mut severities = config.severities();
    if baseline.is_some_and(|baseline| baseline.is_partial) {
        severities.insert(CRITICAL_LOCK_GONE.id.to_owned(), Some(Severity::Info));
    }
    severities
}

/// Writes the report in each requested format.
fn write_report(args: &Args, report: &AuditReport<'_>) -> Result<(), Failure> {
    let command = &args.command();
    let table = TerminalStyle {
        list_unread: args.list_unread,
        verbose: args.verbose,
        command,
        ..TerminalStyle::default()
    };
    output::write_all(&args.output, report, table)
}

fn print_scaffold(manifests: &str) -> Result<u8, Failure> {
    write!(io::stdout(), "{manifests}")?;
    Ok(0)
}

fn read_files(args: &Args, config: &AuditConfig, namespace: &str) -> Result<Project, Failure> {
    let patterns = config.patterns();
    let options = ReadOptions {
        exclude: &args.input.exclude(config)?,
        namespace,
        patterns: (!args.no_source).then_some(&patterns),
        render: args.input.render(config),
    };

    let read = files::read(&args.paths, &options);
    input_options::clear_progress();
    let mut project = read?;

    let input = &mut project.init_input;
    input.paths.clone_from(&args.paths);
    input.options = args.input.repeated();
    config
        .default_namespace()
        .clone_into(&mut input.default_namespace);
    Ok(project)
}

/// Fails, because a build without the `operator` feature can only audit manifests.
#[cfg(not(feature = "operator"))]
fn cluster(
    _: Option<&String>,
    _: Option<&String>,
    _: bool,
    _: &str,
) -> Result<fencedlock_audit::assess::input::AuditInput, Failure> {
    Err(Failure::Other(
        "this binary can only audit manifests: build it without --no-default-features to audit a cluster"
            .into(),
    ))
}
