//! The audit's released entry points, which know nothing of coverage or source code.

use std::io;

use fencedlock_audit::{
    assess::{
        coverage::Coverages,
        input::{self as internal, Assessment, AuditOptions},
        read::AuditItem,
    },
    inventory::{DetectedLock, scaffold},
    page::{Filter, PageMode, render},
};
use k8s_openapi::jiff::Timestamp;

/// The input of an audit: all collected objects.
#[derive(Debug, Default)]
pub struct AuditInput(internal::AuditInput);

impl AuditInput {
    /// Creates an empty input for a cluster audit. `scope` describes the cluster and the part that is audited.
    pub fn at_cluster(scope: String) -> Self {
        Self(internal::AuditInput::at_cluster(scope))
    }

    /// Adds a parsed object.
    pub fn add(&mut self, object: AuditItem) {
        self.0.add(object);
    }

    /// Computes the verdicts and findings for all collected objects.
    pub fn judge(self, options: &AuditOptions) -> Assessment {
        self.0.evaluate(options).0
    }
}

/// Renders one YAML document per distinct detected lock.
pub fn manifests(detected: &[DetectedLock]) -> String {
    scaffold::lock_manifests(detected)
}

/// Writes the page for an audit result. Ages are relative to `now`.
pub fn write(
    out: &mut impl io::Write,
    assessment: &Assessment,
    now: Timestamp,
    filter: &Filter,
    mode: PageMode,
) -> io::Result<()> {
    out.write_all(render(assessment, &Coverages::default(), &[], now, filter, mode).as_bytes())
}
