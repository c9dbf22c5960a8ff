//! Messages about orphaned guards, whose WriteBoundary was deleted. Such a guard admits only its last owner,
//! and the operator activates no new one (docs/development/design.md, Recovery).

use fencedlock_core::{api::BoundaryType, util::text::and_more};
use fencedlock_rules::findings::finding::{Finding, FindingReason, FindingSubject};
use fencedlock_store::proof::OtherGuard;

use crate::objects::key::ObjectKey;

/// The boundary's namespace and name.
pub(crate) fn key(guard: &OtherGuard) -> Option<ObjectKey> {
    guard
        .boundary
        .split_once('/')
        .map(|(namespace, name)| ObjectKey::new(namespace, name))
}

/// The finding for an orphaned guard. Its message is that of the Event.
pub(crate) fn orphan(guard: &OtherGuard, type_: BoundaryType) -> Option<Finding> {
    let (namespace, name) = guard.boundary.split_once('/')?;
    let (first, others) = guard.tables.split_first()?;
    let more = and_more(others.len());

    let message = type_
        .kind()
        .orphaned
        .event
        .replace("NAMESPACE/NAME", &guard.boundary);
    // Substitute the targets last: a table name may contain a placeholder.
    let message = message
        .replace("NAME -n NAMESPACE", &format!("{name} -n {namespace}"))
        .replace("TARGETS", &format!("{first}{more}"));

    Some(
        Finding::new(FindingReason::OrphanedGuard, message)
            .about(FindingSubject::OtherGuard(guard.boundary.clone())),
    )
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::conditions::MAX_MESSAGE;
    use fencedlock_rules::{conditions::orphans::note, findings::finding::Findings};

    use super::*;

    /// If a name were truncated, its Event would be published repeatedly or never.
    #[test]
    fn note_lists_untruncated_names_and_counts_the_rest() {
        let orphan = |number: usize| {
            let boundary = format!("a-namespace-of-some-length/boundary-{number}");
            super::orphan(
                &OtherGuard {
                    boundary,
                    tables: vec!["public.t".into()],
                },
                BoundaryType::Postgres,
            )
            .unwrap()
        };
        let all: Findings = (0..9).map(orphan).collect();
        for type_ in [BoundaryType::Kubernetes, BoundaryType::Postgres] {
            let note = note(&all, type_).unwrap();
            assert!(
                note.len() + 60 < MAX_MESSAGE,
                "{} bytes plus the rest of the message: {note}",
                note.len()
            );
            assert!(
                (0..9)
                    .all(|number| note.contains(&format!("/boundary-{number}\"")) == (number < 6)),
                "{note}"
            );
            assert!(note.contains("(and 3 more)"));
        }
        assert_eq!(note(&Findings::default(), BoundaryType::Postgres), None);
        assert!(
            orphan(0)
                .message
                .contains("fencedlock guard remove boundary-0 -n a-namespace-of-some-length")
        );
    }
}
