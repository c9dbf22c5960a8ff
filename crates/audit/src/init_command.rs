//! Formats the `fencedlock init` command that fences a lock in source code.

use fencedlock_catalog::{
    findings::{AuditFinding, object::ObjectId},
    systems::Risk,
};
use fencedlock_core::util::text::shell_quoted;

use super::source::{LockSite, StoreClients};

/// Why `init` cannot give this lock epochs from the database, with the next step.
pub fn obstacle(site: &LockSite) -> Option<&'static str> {
    if &*site.api.store == "Lease" {
        Some("it elects a leader on a Lease: pass --lease instead of --source")
    } else if site.api.risk == Risk::Transaction {
        Some(
            "it ends with its transaction: keep all of its writes in that transaction, and it needs no fence",
        )
    } else if &*site.api.library == "Unique job lock" {
        Some(
            "the job framework acquires it before your code runs: take a lock inside the job, and pass that \
             line to --source",
        )
    } else {
        None
    }
}

/// The command for a shell. Without a workload, the user has to replace `NAME`.
pub fn init_command(site: &LockSite, workload: Option<&ObjectId>) -> Option<String> {
    let workload = workload.map_or_else(
        || "deployment/NAME".to_owned(),
        |id| {
            let reference = format!("{}/{}", id.kind.to_ascii_lowercase(), id.name);
            format!("{} --namespace {}", shell_quoted(&reference), shell_quoted(&id.namespace))
        },
    );
    let source = shell_quoted(&format!("{}:{}", site.place.file, site.place.line));
    obstacle(site).is_none().then(|| format!("fencedlock init {workload} --source {source}"))
}

/// The finding for an undeclared site, with the command at its end.
pub(crate) fn finding_with_command(site: &LockSite, stores: StoreClients) -> AuditFinding {
    let mut finding = site.finding(stores);
    if let Some(command) = init_command(site, None) {
        finding.message = format!("{}. To generate the files that fence it, run: {command}", finding.message);
    }
    finding
}
