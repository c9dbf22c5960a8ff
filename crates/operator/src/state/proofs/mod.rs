//! Tests boundaries in the background, and keeps the evidence for their verdicts.
//!
//! Start with [`Proofs`], which reads the clock and runs the jobs. It passes each event to the boundary's
//! `lifecycle`, whose parts are pure: `schedule`, `evidence`, `publication`, `overlap` and `drills`. The state diagram is in
//! docs/development/design.md, Proofs.

mod counter_reading;
mod drills;
mod evidence;
mod examination;
mod lifecycle;
mod observed_writes;
mod overlap;
mod publication;
mod schedule;
mod store;

pub(crate) use examination::ExaminationJob;
pub(crate) use store::{PlannedExamination, Proofs};

#[cfg(test)]
mod tests;
