//! A fast path for the YAML subset that nearly all manifests use. It takes less than half the time of the
//! full parser.
//!
//! Anchors, tags, duplicate keys, errors and exceeded limits fall back to the full parser in
//! [`parse`](super::parse). Both must produce the same value for any input that the fast path accepts.

use granit_parser::{Event, Options, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Value};

use super::limits;

/// Words that YAML may resolve to a non-string value, compared case-insensitively.
const NON_STRING_WORDS: [&str; 12] =
    ["y", "yes", "on", "true", "n", "no", "off", "false", "null", "nan", "inf", "infinity"];
/// The full parser builds a [`Value`] through serde, which gives this key a special meaning.
const RAW_VALUE_KEY: &str = "$serde_json::private::RawValue";

/// A parser that skips comments, because it can buffer only 32 consecutive ones.
pub(super) fn events(text: &str) -> Parser<'_, StrInput<'_>> {
    let mut options = Options::default();
    options.emit_comments = false;
    Parser::new_from_str_with_options(text, options)
}

/// Parses a document whose root is a mapping; `None` if it needs the full parser.
pub(super) fn read(text: &str) -> Option<Value> {
    let mut parser = events(text).take(limits::NODES);
    let mut next = || parser.next()?.ok().map(|(event, _)| event);
    let (Event::StreamStart, Event::DocumentStart(_, None), Event::MappingStart(_, 0, None)) =
        (next()?, next()?, next()?)
    else {
        return None;
    };
    let document = mapping(&mut next, limits::DEPTH)?;
    (next()? == Event::DocumentEnd && next()? == Event::StreamEnd).then_some(document)
}

fn mapping<'a>(next: &mut impl FnMut() -> Option<Event<'a>>, depth: usize) -> Option<Value> {
    let mut fields = Map::new();
    loop {
        let key = match next()? {
            Event::MappingEnd => return Some(Value::Object(fields)),
            Event::Scalar(key, style, 0, None)
                if style != ScalarStyle::Plain || key != "<<" && is_string(&key) =>
            {
                key.into_owned()
            }
            _ => return None,
        };
        let value = next()?;
        if key == RAW_VALUE_KEY || fields.insert(key, node(value, next, depth)?).is_some() {
            return None;
        }
    }
}

fn node<'a>(first: Event<'a>, next: &mut impl FnMut() -> Option<Event<'a>>, depth: usize) -> Option<Value> {
    let depth = depth.checked_sub(1)?;
    match first {
        Event::Scalar(text, style, 0, None) if style != ScalarStyle::Plain || is_string(&text) => {
            Some(Value::String(text.into_owned()))
        }
        Event::Scalar(text, _, 0, None) => scalar(&text),
        Event::MappingStart(_, 0, None) => mapping(next, depth),
        Event::SequenceStart(_, 0, None) => {
            let mut items = Vec::new();
            loop {
                match next()? {
                    Event::SequenceEnd => return Some(Value::Array(items)),
                    item => items.push(node(item, next, depth)?),
                }
            }
        }
        _ => None,
    }
}

/// Whether a plain scalar is certainly a string, and not a number, boolean or null.
fn is_string(text: &str) -> bool {
    let may_be_numeric = |byte: u8| byte.is_ascii_alphanumeric() || b"+-._:~".contains(&byte);
    let is_word = || NON_STRING_WORDS.iter().any(|word| text.eq_ignore_ascii_case(word));
    !text.bytes().all(may_be_numeric)
        || text.starts_with(|first: char| first.is_ascii_alphabetic()) && !is_word()
}

/// Resolves a plain scalar that may not be a string.
fn scalar(text: &str) -> Option<Value> {
    match text {
        "true" => Some(Value::Bool(true)),
        "false" => Some(Value::Bool(false)),
        _ if (1..18).contains(&text.len())
            && !text.starts_with('0')
            && text.bytes().all(|byte| byte.is_ascii_digit()) =>
        {
            text.parse::<u64>().ok().map(Value::from)
        }
        // The condition excludes the document markers `---` and `...`.
        _ if text.bytes().any(|byte| byte.is_ascii_alphanumeric()) => serde_saphyr::from_str(text).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Parses with the full parser, as the reference for the fast path.
    fn full_parser(text: &str) -> Option<Value> {
        serde_saphyr::from_str(text).ok()
    }

    #[test]
    fn fast_path_handles_most_repository_manifests_and_matches_the_full_parser() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut fast = 0;
        let mut all = 0;
        for folder in ["src/systems/catalog", "examples", "benches/audit", "tests/cli/manifests"] {
            for file in manifests_in(&root.join(folder)) {
                let Ok(text) = std::fs::read_to_string(&file) else { continue };
                for document in text.split("\n---\n") {
                    all += 1;
                    if let Some(read) = read(document) {
                        fast += 1;
                        assert_eq!(Some(read), full_parser(document), "{}", file.display());
                    }
                }
            }
        }
        assert!(fast * 10 > all * 9, "{fast} of {all}");
    }

    fn manifests_in(folder: &std::path::Path) -> Vec<std::path::PathBuf> {
        let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        entries
            .flat_map(|path| if path.is_dir() { manifests_in(&path) } else { vec![path] })
            .filter(|path| path.extension().is_some_and(|kind| kind == "yaml" || kind == "yml"))
            .collect()
    }

    #[test]
    fn unsupported_yaml_falls_back_to_the_full_parser() {
        for text in [
            "a: &x b",
            "a: !!str 1",
            "a: 1\na: 2",
            "<<: {a: b}",
            "- a",
            "a",
            "",
            "a: [",
            "%YAML 1.1\n---\na: b",
            "a: b\n---\nc: d",
            "a: *x",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
        assert_eq!(read(&format!("a: {}{}", "[".repeat(100), "]".repeat(100))), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(1_000))]

        #[test]
        fn scalars_match_the_full_parser(
            text in prop_oneof![
                "[-+.~0-9eExXobB_:nNaAfFiIyY]{0,7}",
                "(?i)(y|yes|on|true|n|no|off|false|null|nan|inf|infinity|[.]inf|[.]nan|~|---|[.]{3}|0o17|1_000|1:30|[0-9]{17,40}|[0-9]{1,3}[.][0-9]{1,3}e[0-9]{1,3})",
                "[ -~é\n]{0,12}",
            ],
        ) {
            for document in [format!("a: {text}"), format!("{text}: a"), format!("a:\n- {text}\n- b"), format!("a: [{text}]"), format!("a: |\n  {text}")] {
                if let Some(read) = read(&document) {
                    prop_assert_eq!(Some(read), full_parser(&document), "{:?}", document);
                }
            }
        }
    }
}
