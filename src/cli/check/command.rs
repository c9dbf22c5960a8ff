//! The arguments, the output and the exit code.

use std::io::{self, Write};

use fencedlock_core::util::text::plural;
use fencedlock_init::NamespacedName;
use k8s_openapi::jiff::Timestamp;
use kube::Client;

use super::{
    findings::{self, CheckOutcome, CheckResult},
    gather, manifests, report,
    secrets::Address,
    trial::Trial,
};
use crate::cli::target;
use crate::cli::{
    failure::{EXIT_ERROR, EXIT_PROBLEM_FOUND, Failure},
    support::cluster,
};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
It changes nothing. It needs to read CRDs, Deployments, Leases and admission policies in the whole \
cluster, and to create SubjectAccessReviews.

With --filename, it reads the Secrets of the boundaries with your permissions, and logs in to their stores \
as the operator would. For the types Kubernetes and ServiceAccount, it reads their targets, the admission \
policies and the RBAC of all namespaces. It names each part that you may not read.

Exit codes:
  0  no fault was found
  1  a fault was found
  2  a test could not run, or a usage error")]
pub(crate) struct Args {
    /// Instead of the installation, try the locks and boundaries in this file or directory, or - for standard
    /// input, before they are applied. Can be repeated
    #[arg(long, short, value_name = "PATH")]
    filename: Vec<String>,
    /// Print the statements, commands and YAML that fix their problems. Applies nothing
    #[arg(long, requires = "filename")]
    fixes: bool,
    /// Reach their store at this address instead, such as that of kubectl port-forward
    #[arg(long, value_name = "HOST:PORT", requires = "filename")]
    address: Option<Address>,
    /// The ServiceAccount that must be able to read their Secrets (default: the installed operator's)
    #[arg(long, value_name = "NAMESPACE/NAME", requires = "filename")]
    operator: Option<NamespacedName>,
    /// Test only the operators that run in this namespace or serve it (default: all). With --filename, the namespace
    /// of objects that have none (default: the context's)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let (client, namespace) =
        cluster::connect(args.context.as_ref(), args.namespace.as_ref()).await?;

    if args.filename.is_empty() {
        test_installation(args, &client).await
    } else {
        try_manifests(args, &client, &namespace).await
    }
}

/// Prints the problems that the manifests of `--filename` would have once applied, or their fixes.
async fn try_manifests(args: &Args, client: &Client, namespace: &str) -> Result<u8, Failure> {
    let manifests = manifests::read(&args.filename, namespace)?;
    let now = Timestamp::now();
    let trial = Trial {
        client,
        manifests: &manifests,
        address: args.address.as_ref(),
        operator: args.operator.as_ref(),
        now,
    };
    let results = Box::pin(trial.run()).await?;

    let text = if args.fixes {
        report::fixes(&results, now)
    } else {
        report::problems(&results)
    };
    write!(io::stdout(), "{text}")?;
    Ok(report::exit_code(&results))
}

/// Prints a line for each test of the installation, and a summary.
async fn test_installation(args: &Args, client: &Client) -> Result<u8, Failure> {
    if args.namespace.is_none() {
        target::select_all_namespaces();
    }
    let installation = gather::gather(client, args.namespace.as_ref()).await?;
    let findings = findings::evaluate(&installation);

    let mut out = io::stdout();
    for CheckResult {
        outcome,
        subject,
        message,
        details,
    } in &findings
    {
        writeln!(
            out,
            "{:<9}{subject:<13}{}",
            outcome.label(),
            target::message(message)
        )?;
        for detail in details {
            writeln!(out, "{:<22}- {}", "", target::message(detail))?;
        }
    }

    let (code, summary) = summarize(&findings);
    writeln!(out, "\n{}", target::message(&summary))?;
    Ok(code)
}

/// The exit code, and the sentence that ends the output.
fn summarize(findings: &[CheckResult]) -> (u8, String) {
    let count = |outcome| {
        findings
            .iter()
            .filter(|finding| finding.outcome == outcome)
            .count()
    };

    match (count(CheckOutcome::Fault), count(CheckOutcome::Unknown)) {
        (0, 0) => (
            0,
            "No fault was found in the installation. To check your locks, run: fencedlock status -A"
                .to_owned(),
        ),
        (0, unknown) => (EXIT_ERROR, format!("{} could not run.", plural(unknown, "test"))),
        (faults, _) => (EXIT_PROBLEM_FOUND, format!("Found {}.", plural(faults, "fault"))),
    }
}
