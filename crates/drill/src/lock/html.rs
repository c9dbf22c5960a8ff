//! Formats the report of a lock's drill as one HTML file.

use std::io;

use fencedlock_audit::page;
use maud::html;

use super::report::LockReport;
use crate::stall;

/// Writes the complete report.
pub fn write(out: &mut impl io::Write, report: &LockReport) -> io::Result<()> {
    let data = html! {
        @if let Some(data) = &report.data {
            section {
                h2 { "The data" }
                p class=[(!data.held).then_some("bad")] { "After the stall, " (data.summary) "." }
                (stall::html::output("Output", &data.output))
            }
        }
        @if let Some(stalls) = &report.stalls { (stall::html::details(stalls)) }
    };
    page::drill::write_with(out, &report.drill, &data)
}
