//! Static analysis of an application's own conditional update, without a database.
//!
//! [`parse()`] analyses a declared statement; `mistakes` reports the errors that its text reveals.

mod comparison;
mod error;
mod expressions;
pub mod mistakes;
pub mod parse;
mod walk;

pub use error::StatementError;
pub use expressions::Comparison;
pub use parse::{Statement, parse};
