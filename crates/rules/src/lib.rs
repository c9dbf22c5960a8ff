//! Verdicts of locks and write boundaries. The functions are pure: they use no client and take `now` as an
//! argument. The operator, `fencedlock audit` and the tests share them, so their verdicts agree.
//!
//! Start with [`verdict`], which decides from the [`spec`] and the [`findings`]. [`conditions`] and [`problems`] convert
//! its results for a status.
//!
//! No client, clock, file or store may come in.

pub mod access;
pub mod conditions;
pub mod coverage;
pub mod findings;
pub mod installation;
pub mod observe;
pub mod problems;
pub mod spec;
pub mod statement;
pub mod verdict;

pub use findings::setup_fault::SetupFault;
