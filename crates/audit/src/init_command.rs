//! Formats the `fencedlock init` commands that the audit suggests.

use fencedlock_catalog::findings::{AuditFinding, object::ObjectId};
use fencedlock_core::util::text::shell_quoted;
use fencedlock_source::{DRILL_FIRST_ADVICE, Fenceable, LockSite};

/// The command for a shell that fences a workload.
pub(crate) fn for_workload(id: &ObjectId) -> String {
    let reference = format!("{}/{}", id.kind.to_ascii_lowercase(), id.name);
    format!(
        "fencedlock init {} --namespace {}",
        shell_quoted(&reference),
        shell_quoted(&id.namespace)
    )
}

/// The command for a shell, if `init` can fence the lock. Without a workload, the user has to replace `NAME`.
pub fn init_command(site: &LockSite, workload: Option<&ObjectId>) -> Option<String> {
    let command = workload.map_or_else(
        || "fencedlock init deployment/NAME".to_owned(),
        for_workload,
    );
    let source = shell_quoted(&format!("{}:{}", site.place.file, site.place.line));
    let is_possible = matches!(site.fenceable(), Fenceable::Yes(_)) && site.fault.is_none();
    is_possible.then(|| format!("{command} --source {source}"))
}

/// The finding for an undeclared site, with the command at its end.
pub(crate) fn finding_with_command(site: &LockSite) -> AuditFinding {
    let mut finding = site.finding();
    if let Some(command) = init_command(site, None) {
        finding.message = format!(
            "{}. {DRILL_FIRST_ADVICE}. To generate the files that fence it, run: {command}",
            finding.message
        );
    }
    finding
}
