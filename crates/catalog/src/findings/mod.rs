//! What the audit, the operator and a drill report about an object. Pure.
//!
//! Start with [`AuditFinding`]. `catalogue` lists the rules, which `pages/` explains, and `suppress` reads the
//! annotations that hide a finding. `leases` decides which Leases are locks, and `drill` is a drill's report.
//! `glossary` explains the names that appear in statuses and errors.

pub mod catalogue;
pub mod finding;
pub mod glossary;
pub mod leases;
pub mod object;
pub mod suppress;

pub use finding::{AuditFinding, Rule, Severity};
