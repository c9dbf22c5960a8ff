//! What the operator has found about a boundary, which is the input to its verdict. Start with [`finding::Findings`].

pub mod claims;
pub mod evidence;
pub mod finding;
pub mod recorded_findings;
pub mod refusals;
pub(crate) mod setup_fault;
