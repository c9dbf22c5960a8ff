//! Selects the findings of one kind, for assertions.

use fencedlock_core::api::Reason;
use fencedlock_rules::findings::{
    evidence::BoundaryEvidence,
    finding::{Finding, FindingReason, Findings},
};
use fencedlock_store::Examination;

/// Short forms for reading the findings of a proof attempt, or of the evidence that follows from it.
pub trait FindingsExt {
    fn findings(&self) -> &Findings;

    fn stale_accepted(&self) -> Option<String> {
        self.findings().summary(&FindingReason::StaleWriteAccepted)
    }

    fn guard_altered(&self) -> Option<String> {
        self.findings().summary(&FindingReason::GuardAltered)
    }

    fn writer_bypass(&self) -> Option<String> {
        self.findings().summary(&FindingReason::WriterBypass)
    }

    fn owner_refused(&self) -> Option<String> {
        self.findings().summary(&FindingReason::OwnerRefused)
    }

    fn not_durable(&self) -> Option<String> {
        self.findings().summary(&FindingReason::NotDurable)
    }

    fn bypass(&self) -> Option<String> {
        self.findings().summary(&FindingReason::Bypass)
    }

    fn shared(&self) -> Option<String> {
        self.findings().summary(&FindingReason::TargetShared)
    }

    fn cannot_terminate(&self) -> Option<String> {
        self.findings().summary(&FindingReason::CannotTerminate)
    }

    fn unfinished(&self) -> Option<String> {
        Some(self.findings().unfinished()?.message.clone())
    }

    fn inconclusive(&self) -> Option<String> {
        Some(self.findings().unproven_cause()?.1.to_owned())
    }

    /// The reason of an unfinished proof attempt, unless it is `Inconclusive`.
    fn unproven_reason(&self) -> Option<Reason> {
        Some(self.findings().unproven_cause()?.0).filter(|cause| *cause != Reason::Inconclusive)
    }

    fn bypasses(&self) -> Vec<Finding> {
        self.findings()
            .iter()
            .filter(|finding| finding.is_bypass())
            .cloned()
            .collect()
    }

    fn limits(&self) -> Vec<Finding> {
        self.findings()
            .limits()
            .map(|(_, limit)| limit.clone())
            .collect()
    }

    fn notes(&self) -> Vec<String> {
        self.findings()
            .all(&FindingReason::Note)
            .map(|note| note.message.clone())
            .collect()
    }
}

impl FindingsExt for Examination {
    fn findings(&self) -> &Findings {
        &self.findings
    }
}

impl FindingsExt for BoundaryEvidence {
    fn findings(&self) -> &Findings {
        &self.findings
    }
}
