//! Renders the possible locks in source code.

use fencedlock_source::PossibleLock;
use maud::{Markup, html};

use super::html::isolated;

pub(super) fn render(locks: &[PossibleLock]) -> Markup {
    html! {
        @if !locks.is_empty() {
            section {
                h2 { "Possible locks " span.count { (locks.len()) } }
                p.why { "They never fail the audit. Confirm or dismiss each in .fencedlock.yaml." }
                @for lock in locks {
                    p.found data-n="" {
                        @if let Some(site) = lock.sites.first() {
                            (isolated(format!("{}:{}", site.place.file, site.place.line))) ": "
                        }
                        code { (isolated(format!("wrappers: [{}]", lock.confirmation()))) } " or "
                        code { (isolated(format!("notLocks: [{}]", lock.dismissal()))) }
                    }
                }
            }
        }
    }
}
