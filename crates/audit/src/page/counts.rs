//! Renders the counts at the top of the page: one tile for each badge, which links to its locks.

use std::collections::BTreeMap;

use fencedlock_core::api::Verdict;
use maud::{Markup, html};

use super::{document::PageMode, filter::Filter, protection::Protection};

/// The tiles that appear even without a lock.
const ALWAYS_SHOWN: [Protection; 4] = [
    Protection::Unprotected,
    Protection::OnTrial,
    Protection::Partly,
    Protection::Protected,
];

/// Counts all locks, regardless of the filter. A tile's link keeps the other criteria.
pub(super) fn render(
    locks: impl Iterator<Item = (Protection, Verdict)>,
    filter: &Filter,
    mode: PageMode,
) -> Markup {
    let mut counts = BTreeMap::from(ALWAYS_SHOWN.map(|protection| (protection, BTreeMap::new())));
    for (protection, verdict) in locks {
        *counts
            .entry(protection)
            .or_default()
            .entry(verdict)
            .or_default() += 1;
    }

    html! {
        nav.counts aria-label="Locks by verdict" {
            @for (protection, verdicts) in &counts { (tile(*protection, verdicts, filter, mode)) " " }
        }
    }
}

fn tile(
    protection: Protection,
    verdicts: &BTreeMap<Verdict, usize>,
    filter: &Filter,
    mode: PageMode,
) -> Markup {
    let total: usize = verdicts.values().sum();
    let query = Filter {
        protection: Some(protection),
        // The form cannot show that a verdict contradicts the tile.
        verdict: None,
        page: 0,
        ..filter.clone()
    }
    .to_query();
    // In a self-contained file, the script reads the filter from the fragment, without reloading the page.
    let separator = if mode == PageMode::File { "#" } else { "?" };

    html! {
        a id={ "count:" (protection.key()) } href={ (separator) (query) }
            class={ (protection.key()) @if total == 0 { " zero" } } {
            b { (total) } " " span.icon { (protection.label()) }
            @for (verdict, count) in verdicts {
                " " small { @if *count < total { (count) } @else { "verdict" } " " (format!("{verdict:?}")) }
            }
        }
    }
}
