//! Checks that a generated page is well-formed, and escapes what users wrote.

use std::collections::BTreeSet;

use regex::Regex;

/// Hostile user input with markup, quotes and a bidirectional override.
pub const HOSTILE_TEXT: &str =
    "<script>alert(1)</script>\"'&\u{202e}</style>--><a href=javascript:x onclick=x>";

/// Asserts that the page is well-formed, and returns its tags with their attribute names.
pub fn tags(page: &str) -> Vec<(String, String)> {
    // The page's own style and script are not markup. Only the first of each is skipped, so an injected one shows.
    let style = Regex::new(r"(?s)<style>.*?</style>").unwrap();
    let script = Regex::new(r#"(?s)<script type="module">.*?</script>"#).unwrap();
    let page = style.replace(page, "<style></style>");
    let page = script.replace(&page, r#"<script type="module"></script>"#);

    let whole =
        Regex::new(r#"^(?:[^<>]|<!DOCTYPE html>|</?[a-z0-9]+(?: [a-z-]+(?:="[^"<>]*")?)*/?>)*$"#)
            .unwrap();
    assert!(whole.is_match(&page), "{page}");
    let tag = Regex::new(r"<(/?)([a-z0-9]+)([^>]*)>").unwrap();
    let value = Regex::new(r#"="[^"]*""#).unwrap();
    let mut open = Vec::new();
    let mut elements = Vec::new();
    for parts in tag.captures_iter(&page) {
        let (name, attributes) = (
            parts[2].to_owned(),
            value.replace_all(&parts[3], "").into_owned(),
        );
        match &*name {
            // Void elements have no end tag.
            "meta" | "link" | "input" => {}
            _ if parts[1].is_empty() => open.push(name.clone()),
            _ => assert_eq!(open.pop().as_ref(), Some(&name), "{page}"),
        }
        elements.push((name, attributes));
    }
    assert_eq!(open, Vec::<String>::new());
    let ids: Vec<_> = Regex::new(r#" id="([^"]*)""#)
        .unwrap()
        .captures_iter(&page)
        .map(|id| id[1].to_owned())
        .collect();
    assert_eq!(
        ids.iter().collect::<BTreeSet<_>>().len(),
        ids.len(),
        "duplicate id: {ids:?}"
    );
    elements
}

/// Asserts that the page shows [`HOSTILE_TEXT`] at least this often, and always escaped.
pub fn assert_escaped(page: &str, times: usize) {
    let tags = tags(page);
    let scripts = tags.iter().filter(|(name, _)| name == "script").count();
    assert!(
        scripts == 2
            && !tags
                .iter()
                .any(|(_, attributes)| attributes.contains(" style") || attributes.contains(" on")),
        "{tags:?}"
    );
    assert!(!page.contains('\u{202e}') && !page.contains("<script>alert"));
    let occurrences = page
        .matches("&lt;script&gt;alert(1)&lt;/script&gt;&quot;'&amp;\\u{202e}")
        .count();
    assert!(
        occurrences >= times,
        "only {occurrences} escaped occurrences:\n{page}"
    );
}
