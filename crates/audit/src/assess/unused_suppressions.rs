//! Reports the suppressions in manifests that match no finding.

use std::collections::{BTreeSet, HashSet};

use fencedlock_catalog::findings::{
    catalogue,
    object::{LocatedFinding, ObjectId, SourceLocation},
    suppress::{self, Suppression},
};

/// A suppression in the annotations of an object or of its pods.
#[derive(Debug)]
pub(crate) struct Annotation {
    pub(crate) object: ObjectId,
    pub(crate) place: SourceLocation,
    pub(crate) suppression: Suppression,
    /// Whether it is from the output of a tool, which can copy one annotation to all objects.
    pub(crate) is_rendered: bool,
}

/// Reports each annotation whose manifest has no finding of its rule in any environment.
pub(super) fn find(annotations: &[Annotation], findings: &[LocatedFinding]) -> Vec<LocatedFinding> {
    let found: HashSet<_> = findings
        .iter()
        .map(|found| (&found.place, found.finding.rule.id))
        .collect();
    let (used, unused): (Vec<_>, Vec<_>) = annotations
        .iter()
        .partition(|own| found.contains(&(&own.place, own.suppression.rule.id)));

    let text = |own: &Annotation| (own.suppression.rule.id, own.suppression.reason.clone());
    let used: HashSet<_> = used.into_iter().map(text).collect();

    let mut reported = BTreeSet::new();
    unused
        .into_iter()
        .filter(|own| !catalogue::depends_on_cluster(own.suppression.rule))
        .filter(|own| !own.is_rendered || !used.contains(&text(own)))
        .filter(|own| reported.insert((&own.place, own.suppression.rule.id)))
        .map(|own| LocatedFinding {
            object: own.object.clone(),
            place: own.place.clone(),
            finding: suppress::unused(own.suppression.rule.id, "the object that has the finding"),
            excused: None,
        })
        .collect()
}
