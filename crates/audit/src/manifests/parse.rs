//! Parses one document. Invalid input becomes a [`ParseProblem`] with a line number, and does not affect
//! other documents.

use std::{collections::HashSet, fmt};

use fencedlock_core::util::{
    text::shorten,
    yaml::{NODES, options, without_tags},
};
use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Value, value::RawValue};
use serde_saphyr::{DuplicateKeyPolicy, Spanned, budget::BudgetBreach};

use super::limits;
use crate::encoding::EncodingError;

/// One result of parsing a document.
#[derive(Debug)]
pub enum Parsed {
    /// An object, and the line on which it starts, counted from 1.
    Object(u32, Value),
    /// A parse problem and its line number.
    Problem(u32, ParseProblem),
}

/// A problem found while parsing a document.
#[derive(Debug, PartialEq, Eq)]
pub enum ParseProblem {
    /// The document cannot be parsed. Contains the reason.
    Unreadable(String),
    /// A mapping has a duplicate key. Contains a message that names it.
    Duplicate(String),
    /// The document exceeds a limit. Contains a message that names it.
    OverLimit(String),
}

impl ParseProblem {
    /// Describes the problem.
    pub fn message(&self) -> &str {
        let (Self::Unreadable(message) | Self::Duplicate(message) | Self::OverLimit(message)) =
            self;
        message
    }
}

#[derive(Deserialize)]
struct Items {
    items: Vec<Spanned<Value>>,
}

#[derive(Deserialize)]
struct RawItems<'a> {
    #[serde(borrow)]
    items: Vec<&'a RawValue>,
}

/// Parses a document, and expands a List into its items. `start` is the document's first line in the file.
pub fn parse(bytes: &[u8], start: u32) -> Vec<Parsed> {
    let undecodable = |at: usize, cause: EncodingError| {
        let line = start.saturating_add(count_lines(&bytes[..at]));
        vec![Parsed::Problem(
            line,
            ParseProblem::Unreadable(cause.to_string()),
        )]
    };
    if let Some(at) = memchr::memchr(0, bytes) {
        return undecodable(at, EncodingError::ZeroBytes);
    }
    let text = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) => return undecodable(error.valid_up_to(), EncodingError::NotUtf8),
    };

    let is_content = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    let Some(first) = text
        .lines()
        .position(|line| line.split('\r').any(is_content))
    else {
        return Vec::new();
    };
    let line = start.saturating_add(u32::try_from(first).unwrap_or(u32::MAX));

    if text.trim_start().starts_with(['{', '[']) {
        if text.len() > NODES && count_json_nodes(bytes) > NODES {
            return vec![Parsed::Problem(
                line,
                ParseProblem::OverLimit(limits::too_many_nodes()),
            )];
        }
        if let Some(parsed) = parse_json(text, start) {
            return parsed;
        }
    }

    let parsed = parse_yaml(text, start, line);
    if matches!(
        parsed.as_slice(),
        [Parsed::Problem(_, ParseProblem::Unreadable(_))]
    ) && let Some(untagged) = without_tags(text)
    {
        return parse_yaml(&untagged, start, line);
    }

    parsed
}

/// Counts the keys, values and collections of JSON text without parsing it.
fn count_json_nodes(json: &[u8]) -> usize {
    let mut bytes = json.iter();
    let (mut nodes, mut in_string) = (0, false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => in_string = !in_string,
            b'{' | b'[' | b',' | b':' if !in_string => nodes += 1,
            _ => {}
        }
    }
    nodes
}

pub(super) fn count_lines(bytes: &[u8]) -> u32 {
    u32::try_from(memchr::memchr_iter(b'\n', bytes).count()).unwrap_or(u32::MAX)
}

/// Parses a sequence of JSON documents; `None` if the text is not JSON.
fn parse_json(text: &str, start: u32) -> Option<Vec<Parsed>> {
    // Parts are visited in order, so each line is counted only once.
    let mut counted = 0;
    let mut line = start;
    let mut line_of = |part: &str| {
        let at = part.as_ptr() as usize - text.as_ptr() as usize;
        line += count_lines(&text.as_bytes()[counted..at]);
        counted = at;
        line
    };

    let mut parsed = Vec::new();
    for raw in serde_json::Deserializer::from_str(text).into_iter::<&RawValue>() {
        let raw = raw.ok()?;
        if let Some((line_offset, message)) = duplicate_key(raw.get()) {
            parsed.push(Parsed::Problem(
                line_of(raw.get()).saturating_add(line_offset),
                ParseProblem::Duplicate(message),
            ));
        }

        if let Ok(list) = serde_json::from_str::<RawItems<'_>>(raw.get())
            && let kind = serde_json::from_str(raw.get()).ok()?
            && is_list(&kind)
        {
            for item in list.items {
                push_item(
                    &kind,
                    line_of(item.get()),
                    serde_json::from_str(item.get()).ok()?,
                    &mut parsed,
                );
            }
            continue;
        }

        parsed.push(Parsed::Object(
            line_of(raw.get()),
            serde_json::from_str(raw.get()).ok()?,
        ));
    }

    Some(parsed)
}

/// Finds the first duplicate key in a JSON document. Returns its line offset and a message.
fn duplicate_key(json: &str) -> Option<(u32, String)> {
    let error = serde_json::from_str::<UniqueKeys>(json)
        .err()
        .filter(serde_json::Error::is_data)?;
    let message = error.to_string();
    let message = message
        .rsplit_once(" at line ")
        .map_or(message.as_str(), |(what, _)| what);
    Some((
        u32::try_from(error.line()).unwrap_or(1).saturating_sub(1),
        message.to_owned(),
    ))
}

/// A deserialization target that rejects duplicate keys and discards all values.
struct UniqueKeys;

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self)
    }
}

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        while items.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Self, A::Error> {
        let mut keys = HashSet::new();
        while let Some(key) = fields.next_key::<String>()? {
            if keys.contains(&key) {
                return Err(A::Error::custom(format!(
                    "duplicate key {:?}",
                    shorten(&key, 64)
                )));
            }
            keys.insert(key);
            fields.next_value::<Self>()?;
        }
        Ok(self)
    }
}

/// The `kind` and `apiVersion` of a possible List. A part split off a large List may have no `kind`.
#[derive(Deserialize)]
struct ListType {
    kind: Option<String>,
    #[serde(rename = "apiVersion")]
    api_version: Option<String>,
}

impl ListType {
    fn from_value(value: &Value) -> Self {
        let text = |name| value.get(name).and_then(Value::as_str).map(str::to_owned);
        Self {
            kind: text("kind"),
            api_version: text("apiVersion"),
        }
    }
}

/// Appends a List item to `parsed`, flattening nested Lists. Items of a typed List such as `FencedLockList`
/// may omit `kind` and `apiVersion`.
fn push_item(list: &ListType, line: u32, mut item: Value, parsed: &mut Vec<Parsed>) {
    if let (Some(fields), Some(kind), Some(version)) =
        (item.as_object_mut(), &list.kind, &list.api_version)
        && let Some(kind) = strip_list_suffix(kind).filter(|kind| !kind.is_empty())
    {
        fields.entry("kind").or_insert_with(|| kind.into());
        fields
            .entry("apiVersion")
            .or_insert_with(|| version.as_str().into());
    }

    let inner = ListType::from_value(&item);
    if let (true, Some(Value::Array(items))) = (
        inner.kind.is_some() && is_list(&inner),
        item.get_mut("items").map(Value::take),
    ) {
        for item in items {
            push_item(&inner, line, item, parsed);
        }
    } else {
        parsed.push(Parsed::Object(line, item));
    }
}

fn is_list(kind: &ListType) -> bool {
    kind.kind
        .as_ref()
        .is_none_or(|kind| strip_list_suffix(kind).is_some())
}

/// Strips the `List` suffix from a kind. Unlike the API server, this ignores case, because the author still
/// intended a List.
fn strip_list_suffix(kind: &str) -> Option<&str> {
    let (item, list) = kind.split_at_checked(kind.len().checked_sub(4)?)?;
    list.eq_ignore_ascii_case("list").then_some(item)
}

fn parse_yaml(text: &str, start: u32, line: u32) -> Vec<Parsed> {
    let mut parsed = Vec::new();
    let value = match serde_saphyr::from_str_with_options::<Value>(
        text,
        options(DuplicateKeyPolicy::Error),
    ) {
        Ok(value) => value,
        Err(error) => {
            let (at, message, is_duplicate) = describe_error(&error, start, line);
            if let Some(message) = exceeded_limit(&error) {
                return vec![Parsed::Problem(at, ParseProblem::OverLimit(message))];
            }

            let retry = is_duplicate.then(|| {
                serde_saphyr::from_str_with_options::<Value>(
                    text,
                    options(DuplicateKeyPolicy::LastWins),
                )
            });
            let Some(Ok(value)) = retry else {
                return vec![Parsed::Problem(
                    at,
                    ParseProblem::Unreadable(invisible_cause(text).map_or(message, str::to_owned)),
                )];
            };
            parsed.push(Parsed::Problem(at, ParseProblem::Duplicate(message)));
            value
        }
    };

    let kind = ListType::from_value(&value);
    if is_list(&kind) && value.get("items").is_some_and(Value::is_array) {
        // Parse again to get the items' line numbers. Lists are rare, so the cost is acceptable.
        if let Ok(list) = serde_saphyr::from_str_with_options::<Items>(
            text,
            options(DuplicateKeyPolicy::LastWins),
        ) {
            let at = |item: &Spanned<Value>| {
                start
                    + u32::try_from(item.referenced.line())
                        .unwrap_or(1)
                        .saturating_sub(1)
            };
            for item in list.items {
                push_item(&kind, at(&item), item.value, &mut parsed);
            }
            return parsed;
        }
    }

    parsed.push(Parsed::Object(line, value));
    parsed
}

/// Describes the limit that caused a parser error, if one did.
fn exceeded_limit(error: &serde_saphyr::Error) -> Option<String> {
    use serde_saphyr::Error;
    match error.without_snippet() {
        Error::AliasError { error, .. } => exceeded_limit(error),
        Error::Budget {
            breach: BudgetBreach::Depth { .. },
            ..
        } => Some(limits::too_deep()),
        Error::Budget {
            breach: BudgetBreach::Nodes { .. } | BudgetBreach::Events { .. },
            ..
        } => Some(limits::too_many_nodes()),
        Error::Budget {
            breach: BudgetBreach::SequenceUnbalanced | BudgetBreach::Documents { .. },
            ..
        } => None,
        Error::Budget { .. }
        | Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => Some(limits::too_many_aliases()),
        // The scanner's own limit on flow collections has no error variant.
        other => other
            .to_string()
            .contains("recursion limit")
            .then(limits::too_deep),
    }
}

/// Names a cause of parse errors that an editor does not show.
fn invisible_cause(text: &str) -> Option<&'static str> {
    if text.contains("\r---\r") {
        Some("the lines end with CR alone: convert the file to LF or CRLF")
    } else if text.contains(":\u{a0}") || text.contains("\n\u{a0}") {
        Some(
            "the document has a no-break space (U+00A0) after a key or as indentation: replace it with a space",
        )
    } else {
        None
    }
}

/// Returns a parser error's line, its message, and whether it is a duplicate key.
fn describe_error(error: &serde_saphyr::Error, start: u32, line: u32) -> (u32, String, bool) {
    let error = error.without_snippet();
    let at = error.location().filter(|location| location.line() > 0);
    let at = at.map_or(line, |location| {
        start
            + u32::try_from(location.line())
                .unwrap_or(1)
                .saturating_sub(1)
    });

    let message = error.to_string();
    let message = message.lines().next().unwrap_or_default();
    // Drop the parser's line number, which is relative to the document instead of the file.
    let message = message
        .rsplit_once(" at line ")
        .map_or(message, |(what, _)| what);

    if let serde_saphyr::Error::DuplicateMappingKey { key, .. } = error {
        let key = key
            .as_ref()
            .map_or_else(String::new, |key| format!(" {:?}", shorten(key, 64)));
        return (at, format!("duplicate key{key}"), true);
    }

    (at, message.to_owned(), false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn objects(text: &str) -> Vec<(u32, String)> {
        let read = parse(text.as_bytes(), 1).into_iter();
        read.map(|parsed| match parsed {
            Parsed::Object(line, value) => (
                line,
                value
                    .pointer("/metadata/name")
                    .and_then(Value::as_str)
                    .unwrap_or_default()
                    .to_owned(),
            ),
            Parsed::Problem(line, problem) => (line, format!("{problem:?}")),
        })
        .collect()
    }

    #[test]
    fn lists_expand_into_items_with_line_numbers() {
        let yaml = "# a comment\nkind: List\nitems:\n- kind: A\n  metadata: {name: a}\n- kind: B\n  \
                    metadata:\n    name: b\n";
        assert_eq!(objects(yaml), [(4, "a".into()), (6, "b".into())]);
        let json = "{\n \"items\": [\n  {\"metadata\": {\"name\": \"a\"}},\n\n\t{\"metadata\": {\"name\": \
                    \"b\"}}\n ],\n \"kind\": \"PodList\"}\n";
        assert_eq!(objects(json), [(3, "a".into()), (5, "b".into())]);
        assert_eq!(
            objects("{\"metadata\": {\"name\": \"a\"}}\n{\"metadata\": {\"name\": \"b\"}}"),
            [(1, "a".into()), (2, "b".into())]
        );
        // A nested List, and a typed List whose items omit their kind.
        let inner = "apiVersion: v1\nkind: List\nitems:\n- kind: List\n  items:\n  - {kind: A, metadata: \
                     {name: a}}\n- kind: B\n  metadata: {name: b}\n";
        assert_eq!(objects(inner), [(4, "a".into()), (7, "b".into())]);
        let yaml = "apiVersion: x/v1\nkind: LockList\nitems:\n- metadata: {name: a}\n";
        let json =
            r#"{"apiVersion": "x/v1", "kind": "LockList", "items": [{"metadata": {"name": "a"}}]}"#;
        for text in [yaml, json] {
            let read = parse(text.as_bytes(), 1);
            let [Parsed::Object(_, value)] = read.as_slice() else {
                panic!("{read:?}")
            };
            assert_eq!(
                (value["kind"].as_str(), value["apiVersion"].as_str()),
                (Some("Lock"), Some("x/v1"))
            );
        }
        // A custom kind with an `items` field is not a List.
        assert_eq!(
            objects("kind: Menu\nmetadata: {name: m}\nitems: [{metadata: {name: soup}}]"),
            [(1, "m".into())]
        );
    }

    #[test]
    fn yaml_bombs_deep_nesting_and_invalid_text_are_reported_as_unreadable() {
        let level = |n: usize| {
            format!(
                "a{n}: &a{n} [{}]",
                vec![format!("*a{}", n - 1); 10].join(", ")
            )
        };
        let bomb = format!(
            "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n{}\n",
            (1..12).map(level).collect::<Vec<_>>().join("\n")
        );
        let deep = format!("a: {}{}", "[".repeat(100_000), "]".repeat(100_000));
        let deep_json = format!("{{\"a\": {}{}}}", "[".repeat(100_000), "]".repeat(100_000));
        let block = (0..70).fold(String::new(), |text, depth| {
            text + &" ".repeat(depth) + "a:\n"
        });
        let wide = format!("[{}1]", "1,".repeat(NODES));
        for (text, limit) in [
            (&bomb, limits::too_many_aliases()),
            (&deep, limits::too_deep()),
            (&deep_json, limits::too_deep()),
            (&block, limits::too_deep()),
            (&wide, limits::too_many_nodes()),
        ] {
            let read = parse(text.as_bytes(), 7);
            let limit = ParseProblem::OverLimit(limit);
            assert!(
                matches!(read.as_slice(), [Parsed::Problem(line, problem)] if *line >= 7 && *problem == limit),
                "{read:?}"
            );
        }
        assert!(matches!(
            parse(b"a: b\nc: \xff\xfe\n", 1).as_slice(),
            [Parsed::Problem(2, ParseProblem::Unreadable(_))]
        ));
        assert!(matches!(
            parse(b"metadata:\n\tname: x\n", 1).as_slice(),
            [Parsed::Problem(2, ParseProblem::Unreadable(_))]
        ));
    }

    #[test]
    fn scalars_without_a_json_equivalent_keep_the_document() {
        for scalar in [
            "!!timestamp 2025-03-09T10:00:00Z",
            "!!binary /w==",
            "!secret key",
            ".inf",
            "!!set {a}",
        ] {
            let text = format!("é: {scalar}\nmetadata: {{name: !!str 7}}\n");
            assert_eq!(objects(&text), [(1, "7".into())], "{scalar}");
            assert_eq!(
                fencedlock_core::util::yaml::parse_value(&text).unwrap()["metadata"]["name"],
                "7",
                "{scalar}"
            );
        }
        let aliases = format!(
            "a: &a x\nb: [{}]\nmetadata: {{name: a}}",
            "*a, ".repeat(500)
        );
        assert_eq!(objects(&aliases), [(1, "a".into())]);
    }

    #[test]
    fn invisible_characters_are_named() {
        assert!(objects("a: 1\r---\rb: 2\r")[0].1.contains("CR alone"));
        assert!(
            objects("a: 1\nb:\u{a0}2\nc: 3\n")[0]
                .1
                .contains("no-break space")
        );
    }

    #[test]
    fn merge_keys_duplicate_keys_and_other_edge_cases_are_parsed() {
        let merged = "base: &base {name: a}\nmetadata:\n  <<: *base\n";
        assert_eq!(objects(merged), [(1, "a".into())]);
        assert_eq!(objects("metadata:\r\n  name: a\r\n"), [(1, "a".into())]);
        assert_eq!(
            objects("metadata: {name: a}\ndata: {8080: x, true: y}\n"),
            [(1, "a".into())]
        );
        let twice = objects("metadata:\n  name: a\n  name: b\n");
        assert_eq!(
            twice,
            [
                (3, "Duplicate(\"duplicate key \\\"name\\\"\")".into()),
                (1, "b".into())
            ]
        );
        let json = "{\"metadata\": {\"name\": \"a\",\n \"name\": \"b\"}}";
        assert_eq!(
            objects(json),
            [
                (2, "Duplicate(\"duplicate key \\\"name\\\"\")".into()),
                (1, "b".into())
            ]
        );
        assert_eq!(
            objects("kind: list\nitems: [{metadata: {name: a}}]\n"),
            [(2, "a".into())]
        );
        assert_eq!(objects("just text"), [(1, String::new())]);
        assert_eq!(objects("# nothing\n\n"), []);
    }
}
