//! Renders the filter form. Its values go into the URL's query string, so that a filtered page can be shared.

use std::collections::BTreeSet;

use fencedlock_core::api::LockClass;
use maud::{Markup, html};

use super::{filter::Filter, html::text, lock::class_label, protection::Protection};

const CLASSES: [LockClass; 3] = [
    LockClass::CorrectnessCritical,
    LockClass::EfficiencyOnly,
    LockClass::Unclassified,
];

pub(crate) fn render(filter: &Filter, namespaces: &BTreeSet<&str>) -> Markup {
    // Offer the selected namespace even if it has no locks.
    let selected =
        Some(filter.namespace.as_str()).filter(|selected| !namespaces.contains(selected));
    let namespaces = selected
        .into_iter()
        .chain(namespaces.iter().copied())
        .filter(|name| !name.is_empty());
    let namespaces = namespaces.map(|name| option(name, name, filter.namespace == name));

    let protections =
        Protection::ALL.map(|one| option(one.key(), one.label(), filter.protection == Some(one)));
    let classes = CLASSES.map(|class| {
        option(
            &format!("{class:?}"),
            class_label(Some(class)),
            filter.class == Some(class),
        )
    });

    html! {
        // With autocomplete, a browser that goes back restores values that contradict the URL.
        form id="filter" role="search" aria-label="Filter" autocomplete="off" {
            label.search {
                "Search " input type="search" name="q" placeholder="Lock, team, owner, table or problem" value=(text(&filter.text));
            }
            " "
            (select("Namespace", "namespace", namespaces))
            (select("Protection", "protection", protections))
            (select("Class", "class", classes))
            // A link may filter by verdict. The badges say the same, so the form does not offer it.
            input type="hidden" name="verdict" value=[filter.verdict.map(|verdict| format!("{verdict:?}"))];
            button { "Show" } " "
            a href="?" { "Show all" } " "
            output id="shown" {}
        }
    }
}

fn select(
    label: &'static str,
    name: &'static str,
    options: impl IntoIterator<Item = Markup>,
) -> Markup {
    html! {
        label {
            (label) " "
            select name=(name) {
                option value="" { "All" }
                @for option in options { (option) }
            }
        }
        " "
    }
}

fn option(value: &str, label: &str, is_selected: bool) -> Markup {
    html! { option value=(text(value)) selected[is_selected] { (text(label)) } }
}
