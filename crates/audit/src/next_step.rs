//! Suggests a shell command as the next step for a finding. Performs no I/O.
//!
//! The finding's message describes the fix, and the command shows details or applies it. No suggested command
//! changes anything without confirmation.

use std::path::Path;

use fencedlock_catalog::findings::{
    Rule, catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation},
};
use fencedlock_core::{
    api::Reason,
    util::text::{printable, shell_quoted},
};

use super::{
    arguments::{cluster_options, path},
    inventory::is_undeclared,
    manifests::KUSTOMIZATION_FILES,
};

/// Returns the suggested command for a finding. `reason` is the verdict's reason if the finding concerns a
/// lock.
pub fn command(located: &LocatedFinding, reason: Option<Reason>) -> String {
    let is_cluster = located.place.file.is_empty();
    let is_lock = &*located.object.kind == "FencedLock";
    let context = cluster_options(&located.place);
    let lock_command = |command: &str| lock_command(command, &located.object, &located.place);
    let is_one_of = |rules: &[&Rule]| rules.iter().any(|rule| rule.id == located.finding.rule.id);

    if is_undeclared(located.finding.rule) {
        return if is_cluster {
            format!(
                "fencedlock audit --cluster -n {}{context} --scaffold",
                shell_quoted(&located.object.namespace)
            )
        } else if &*located.place.file == "-"
            || printable(&located.place.file) != *located.place.file
        {
            explain_command(located)
        } else {
            format!(
                "fencedlock audit {} --scaffold",
                audited_path(&located.place.file)
            )
        };
    }

    if !is_cluster || !is_lock {
        return explain_command(located);
    }

    if matches!(reason, Some(Reason::StateRolledBack | Reason::TakesRefused)) {
        return lock_command("recover");
    }

    let needs_proof = [
        Reason::ProofExpired,
        Reason::ProofVoid,
        Reason::Inconclusive,
        Reason::ProbeFailed,
        Reason::ProofPending,
    ];
    if reason.is_some_and(|reason| needs_proof.contains(&reason)) {
        return lock_command("drill");
    }

    let shown_by_status = [
        &rule::BOUNDARY_VIOLATED,
        &rule::BOUNDARY_NOT_PROVEN,
        &rule::PROOF_EXPIRED,
        &rule::STATUS_DIFFERS,
    ];
    if is_one_of(&shown_by_status) {
        lock_command("status")
    } else {
        explain_command(located)
    }
}

/// Returns the command that prints the fixes of a lock in a cluster.
pub(crate) fn fixes(lock: &ObjectId, place: &SourceLocation) -> String {
    lock_command("status", lock, place) + " --fixes"
}

fn lock_command(command: &str, lock: &ObjectId, place: &SourceLocation) -> String {
    let (name, namespace) = (shell_quoted(&lock.name), shell_quoted(&lock.namespace));
    format!(
        "fencedlock {command} {name} -n {namespace}{}",
        cluster_options(place)
    )
}

/// The path at which the audit finds the objects of a file again. Only a whole chart or kustomization can be rendered.
fn audited_path(file: &str) -> String {
    let file = Path::new(file);
    let is_part = |part: &&Path| {
        let mut names = ["templates", "Chart.yaml"]
            .into_iter()
            .chain(KUSTOMIZATION_FILES);
        names.any(|name| part.ends_with(name))
    };

    let whole = file.ancestors().find(is_part).and_then(Path::parent);
    match &*whole.unwrap_or(file).to_string_lossy() {
        "" => ".".to_owned(),
        name => path(name),
    }
}

/// Returns the command that explains the finding's rule and shows a correct manifest.
fn explain_command(located: &LocatedFinding) -> String {
    format!("fencedlock audit --explain {}", located.finding.rule.id)
}

#[cfg(test)]
mod tests {
    use fencedlock_core::util::command_target::CommandTarget;

    use super::*;

    fn located_finding(rule: &'static Rule, kind: &str, file: &str) -> LocatedFinding {
        let object = ObjectId {
            kind: kind.into(),
            namespace: "shop".into(),
            name: "ledger".into(),
        };
        LocatedFinding {
            object,
            place: SourceLocation {
                file: file.into(),
                line: 1,
                context: None,
            },
            finding: rule.finds("", ""),
            excused: None,
        }
    }

    #[test]
    fn suggests_the_matching_command_for_each_finding() {
        for (rule, kind, file, reason, command) in [
            (
                &rule::BOUNDARY_VIOLATED,
                "FencedLock",
                "",
                Some(Reason::BoundaryViolated),
                "fencedlock status ledger -n shop",
            ),
            (
                &rule::BOUNDARY_NOT_PROVEN,
                "FencedLock",
                "",
                Some(Reason::NotActivated),
                "fencedlock status ledger -n shop",
            ),
            (
                &rule::BOUNDARY_NOT_PROVEN,
                "FencedLock",
                "",
                Some(Reason::Inconclusive),
                "fencedlock drill ledger -n shop",
            ),
            (
                &rule::PROOF_EXPIRED,
                "FencedLock",
                "",
                Some(Reason::ProofExpired),
                "fencedlock drill ledger -n shop",
            ),
            (
                &rule::BOUNDARY_NOT_PROVEN,
                "FencedLock",
                "",
                Some(Reason::StateRolledBack),
                "fencedlock recover ledger -n shop",
            ),
            (
                &rule::SERVICE_ACCOUNT_NOT_ENROLLED,
                "FencedLock",
                "",
                Some(Reason::NotEnrolled),
                "fencedlock audit --explain service-account-not-enrolled",
            ),
            (
                &rule::BOUNDARY_NOT_PROVEN,
                "FencedLock",
                "",
                Some(Reason::Draining),
                "fencedlock status ledger -n shop",
            ),
            (
                &rule::SHARED_LEASE,
                "FencedLock",
                "",
                Some(Reason::LeaseShared),
                "fencedlock audit --explain shared-lease",
            ),
            (
                &rule::BOUNDARY_NOT_PROVEN,
                "FencedLock",
                "a.yaml",
                Some(Reason::ProofPending),
                "fencedlock audit --explain boundary-not-proven",
            ),
            (
                &rule::BOUNDARY_WITHOUT_LOCK,
                "WriteBoundary",
                "",
                None,
                "fencedlock audit --explain boundary-without-lock",
            ),
            (
                &rule::UNCLASSIFIED_LEASE,
                "Lease",
                "",
                None,
                "fencedlock audit --cluster -n shop --scaffold",
            ),
            (
                &rule::UNFENCED_SINGLETON,
                "CronJob",
                "a b.yaml",
                None,
                "fencedlock audit 'a b.yaml' --scaffold",
            ),
            (
                &rule::UNFENCED_SINGLETON,
                "CronJob",
                "chart/templates/jobs.yaml",
                None,
                "fencedlock audit chart --scaffold",
            ),
            (
                &rule::UNFENCED_SINGLETON,
                "CronJob",
                "-x",
                None,
                "fencedlock audit ./-x --scaffold",
            ),
            (
                &rule::UNFENCED_SINGLETON,
                "CronJob",
                "-",
                None,
                "fencedlock audit --explain unfenced-singleton",
            ),
        ] {
            assert_eq!(
                super::command(&located_finding(rule, kind, file), reason),
                command
            );
        }
    }

    #[test]
    fn cluster_commands_include_the_context() {
        let command = |rule, kind, reason| {
            let mut found = located_finding(rule, kind, "");
            found.place.context = Some(
                CommandTarget {
                    context: Some("admin@prod".into()),
                    ..CommandTarget::default()
                }
                .into(),
            );
            super::command(&found, reason)
        };
        let lock = |reason| command(&rule::BOUNDARY_NOT_PROVEN, "FencedLock", Some(reason));
        assert_eq!(
            lock(Reason::TakesRefused),
            "fencedlock recover ledger -n shop --context 'admin@prod'"
        );
        assert_eq!(
            lock(Reason::Inconclusive),
            "fencedlock drill ledger -n shop --context 'admin@prod'"
        );
        assert_eq!(
            lock(Reason::NotActivated),
            "fencedlock status ledger -n shop --context 'admin@prod'"
        );
        let undeclared = command(&rule::UNCLASSIFIED_LEASE, "Lease", None);
        assert_eq!(
            undeclared,
            "fencedlock audit --cluster -n shop --context 'admin@prod' --scaffold"
        );
        assert_eq!(
            command(&rule::BOUNDARY_WITHOUT_LOCK, "WriteBoundary", None),
            "fencedlock audit --explain boundary-without-lock"
        );
    }

    /// Object names in manifests can contain any character.
    #[test]
    fn shell_metacharacters_are_quoted() {
        assert_eq!(
            ["a-b.c", "", "a;b", "$(a)", "it's", "a\nb"].map(shell_quoted),
            ["a-b.c", "''", "'a;b'", "'$(a)'", r"'it'\''s'", "'a\nb'"]
        );
    }
}
