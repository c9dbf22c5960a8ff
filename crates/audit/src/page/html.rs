//! Helpers for `maud` templates. Pass every dynamic value through [`text`] or [`isolated`].

use std::fmt::Display;

use fencedlock_core::util::text::printable;
use fencedlock_rules::problems::lock::without_random_suffix;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

/// Formats a value for element content or an attribute. `maud` escapes markup, but not the characters that
/// reorder or hide text; this shows them as escape sequences.
pub fn text(value: impl Display) -> String {
    printable(&value.to_string())
}

/// Like [`text`], in an element that keeps right-to-left text from reordering its surroundings.
pub fn isolated(value: impl Display) -> Markup {
    html! { bdi { (text(value)) } }
}

/// Shows an owner by its pod's name, and its whole identity as a tooltip.
pub(super) fn owner_name(identity: &str) -> Markup {
    let name = without_random_suffix(identity);
    html! { bdi title=[(name != identity).then(|| text(identity))] { (text(name)) } }
}

/// Formats a timestamp in UTC, for comparison with logs.
pub fn utc(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S").to_string()
}

/// The text that a browser shows for the markup of a template, in which every `<` begins a tag.
pub(super) fn plain_text(markup: &Markup) -> String {
    let between_tags = markup
        .0
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    between_tags
        .collect::<String>()
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interpolated_values_are_escaped() {
        let link = html! { a href=(text("\"><script>&")) { (isolated("a\u{202e}b\n")) } };
        assert_eq!(
            link.into_string(),
            "<a href=\"&quot;&gt;&lt;script&gt;&amp;\"><bdi>a\\u{202e}b\\u{a}</bdi></a>"
        );
    }

    #[test]
    fn plain_text_has_the_content_and_no_markup() {
        let markup = html! { "a/" b title="x>y" { "<b> & \"&lt;\"" } };
        assert_eq!(plain_text(&markup), "a/<b> & \"&lt;\"");
    }
}
