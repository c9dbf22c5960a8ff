//! The arguments, the output and the exit code.

use std::io::{self, Write};

use fencedlock_core::util::text::{plural, printable};

use super::{
    findings::{self, CheckOutcome, CheckResult},
    gather,
};
use crate::cli::{
    failure::{EXIT_ERROR, EXIT_PROBLEM_FOUND, Failure},
    support::cluster,
};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
It changes nothing. It needs to read CRDs, Deployments, Leases and admission policies in the whole \
cluster, and to create SubjectAccessReviews.

Exit codes:
  0  no fault was found
  1  a fault was found
  2  a test could not run, or a usage error")]
pub(crate) struct Args {
    /// Test only the operators that run in this namespace or serve it (default: all)
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let (client, _) = cluster::connect(args.context.as_ref(), None).await?;
    let findings = findings::evaluate(&gather::gather(&client, args.namespace.as_ref()).await?);
    let mut out = io::stdout();
    for CheckResult { outcome, subject, message, details } in &findings {
        writeln!(out, "{:<9}{subject:<13}{}", outcome.label(), printable(message))?;
        for detail in details {
            writeln!(out, "{:<22}- {}", "", printable(detail))?;
        }
    }
    let count = |outcome| findings.iter().filter(|finding| finding.outcome == outcome).count();
    let (code, summary) = match (count(CheckOutcome::Fault), count(CheckOutcome::Unknown)) {
        (0, 0) => (
            0,
            "No fault was found in the installation. To check your locks, run: fencedlock status -A"
                .to_owned(),
        ),
        (0, unknown) => (EXIT_ERROR, format!("{} could not run.", plural(unknown, "test"))),
        (faults, _) => (EXIT_PROBLEM_FOUND, format!("Found {}.", plural(faults, "fault"))),
    };
    writeln!(out, "\n{summary}")?;
    Ok(code)
}
