//! Expands the named definitions in the chart's admission policies. `fencedlock.expand` in
//! `charts/fencedlock/templates/_helpers.tpl` does the same for Helm, and says why policies have no `variables`.

use serde::Deserialize;

/// The first document of a policy file.
#[derive(Default, Deserialize)]
struct Header {
    definitions: Vec<Definition>,
}

#[derive(Deserialize)]
struct Definition {
    name: String,
    expression: String,
}

/// Returns the documents after the first, with each `${name}` replaced by the expression that the first defines.
///
/// An undefined name stays as it is, so the result equals no policy that an API server accepts.
#[must_use]
pub fn expand(file: &str) -> String {
    let (header, documents) = file.split_once("\n---\n").unwrap_or(("", file));
    let header: Header = serde_saphyr::from_str(header).unwrap_or_default();

    // A definition may use earlier ones.
    let definitions = header.definitions.iter().rev();
    definitions.fold(documents.to_owned(), |text, definition| {
        let words: Vec<_> = definition.expression.split_whitespace().collect();
        text.replace(
            &format!("${{{}}}", definition.name),
            &format!("({})", words.join(" ")),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_may_use_only_earlier_ones() {
        let file = "definitions:
- name: a
  expression: >-
    x
      || y
- name: ab
  expression: ${a} && ${later}
- name: later
  expression: z
---
!${ab} + ${later}";
        assert_eq!(expand(file), "!((x || y) && ${later}) + (z)");
    }
}
