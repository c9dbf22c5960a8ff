//! Connects to the cluster to audit, and shows progress while its objects are listed.

use std::{
    io::{self, Write},
    time::Duration,
};

use fencedlock_audit::{
    assess::{cluster::admission_guards, input::AuditInput},
    scan::ClusterReader,
};
use indicatif::{ProgressBar, ProgressStyle};
use k8s_openapi::jiff::Timestamp;

use super::neighbours;
use crate::cli::{
    failure::{Failure, runtime},
    support::cluster,
    target,
};

pub(super) fn gather(
    context: Option<&String>,
    namespace: Option<&String>,
    all_namespaces: bool,
    team_label: &str,
) -> Result<AuditInput, Failure> {
    runtime()?.block_on(async {
        let mut reader = connect(context, namespace, all_namespaces, None).await?;
        team_label.clone_into(&mut reader.team_label);
        let mut items = reader.list_all(&spinner()).await?;
        let unchecked = neighbours::add_findings(reader.client(), &mut items).await;
        reader.notes.extend(unchecked);

        let installation = reader
            .installation(admission_guards(items.iter()).into_values().collect())
            .await;
        print_notes(&reader.notes)?;

        Ok(
            AuditInput::from_cluster(reader.describe(), items, &installation, Timestamp::now())
                .with_skipped_checks(reader.notes),
        )
    })
}

/// Connects to the kubeconfig's cluster and checks that the namespace exists.
pub(in crate::cli) async fn connect(
    context: Option<&String>,
    namespace: Option<&String>,
    all_namespaces: bool,
    read_timeout: Option<Duration>,
) -> Result<ClusterReader, Failure> {
    let (client, namespace) =
        cluster::connect_with_timeout(context, namespace, read_timeout).await?;
    if all_namespaces {
        target::select_all_namespaces();
    }

    Ok(ClusterReader::open(
        client,
        (!all_namespaces).then_some(namespace),
        target::current(),
    )
    .await?)
}

/// A progress indicator on standard error.
pub(in crate::cli) fn spinner() -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} {msg}: {pos}");
    ProgressBar::new_spinner()
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()))
}

/// Prints the notes about skipped resources to standard error.
pub(in crate::cli) fn print_notes(notes: &[String]) -> io::Result<()> {
    notes
        .iter()
        .try_for_each(|note| writeln!(io::stderr(), "note: {}", target::message(note)))
}
