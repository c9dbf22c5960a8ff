//! Formats the result of an audit, with one module per format. No evaluation happens here.

mod columns;
mod counts;
mod formats;
pub(crate) mod html;
mod json;
mod junit;
mod next_commands;
mod policy_report;
mod possible;
mod register;
mod sarif;
pub mod table;
mod undeclared;
mod unread;

pub use formats::{AuditReport, Format, UnknownFormat};
pub use table::TerminalStyle;
