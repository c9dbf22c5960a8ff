//! What a drill could not test, which every kind of report lists.

use fencedlock_audit::page::isolated;
use maud::{Markup, html};
use schemars::JsonSchema;
use serde::Serialize;

/// An item that a drill could not test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Untested {
    /// The untested item.
    pub what: String,
    /// The reason why it was not tested.
    pub why: String,
}

/// Lists what a drill did not test.
pub(crate) fn section(items: &[Untested]) -> Markup {
    html! {
        @if !items.is_empty() {
            section {
                h2 { "Not tested" }
                ul {
                    @for item in items { li { (isolated(&item.what)) ": " (isolated(&item.why)) } }
                }
            }
        }
    }
}
