//! Writes YAML, and changes a user's document without touching its other lines. Knows nothing about locks.

use fencedlock_core::util::{text::yaml_quoted, yaml::parse_value};
use serde_json::{Map, Value};

/// The keys that YAML 1.1, and so kubectl, does not read as strings.
const RESERVED: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// Renders a mapping in block style.
pub(super) fn render(value: &Value) -> String {
    let fields = value.as_object().into_iter().flatten();
    fields
        .flat_map(|(key, value)| entry(key, value, 0))
        .map(|line| line + "\n")
        .collect()
}

fn entry(key: &str, value: &Value, indent: usize) -> Vec<String> {
    let is_plain = key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
        && !RESERVED.contains(&&*key.to_ascii_lowercase());
    let key = if is_plain {
        key.to_owned()
    } else {
        yaml_quoted(key)
    };
    let head = format!("{:indent$}{key}:", "");

    match value.as_object().filter(|fields| !fields.is_empty()) {
        Some(fields) => {
            let nested = fields
                .iter()
                .flat_map(|(key, value)| entry(key, value, indent + 2));
            [head].into_iter().chain(nested).collect()
        }
        None => vec![format!("{head} {}", inline(value))],
    }
}

fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => yaml_quoted(text),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(inline)).join(", ")),
        other => other.to_string(),
    }
}

/// The JSON merge patch that turns `old` into `new`.
pub(super) fn merge_patch(old: &Value, new: &Value) -> Value {
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else {
        return new.clone();
    };

    let changes = changed_keys(old, new).map(|key| {
        let [old, new] = [old, new].map(|fields| fields.get(key).unwrap_or(&Value::Null));
        (key.clone(), merge_patch(old, new))
    });
    Value::Object(changes.collect())
}

fn changed_keys<'a>(
    old: &'a Map<String, Value>,
    new: &'a Map<String, Value>,
) -> impl Iterator<Item = &'a String> {
    let removed = old.keys().filter(|key| !new.contains_key(*key));
    new.keys()
        .filter(|key| old.get(*key) != new.get(*key))
        .chain(removed)
}

/// Changes the document `text` so that it reads as `new`. Returns `None` if its style is beyond this editor.
pub(super) fn edit(text: &str, new: &Value) -> Option<String> {
    let lines = text.lines().map(str::to_owned).collect();
    let lines = edit_mapping(lines, parse_value(text)?.as_object()?, new.as_object()?)?;

    let edited = lines.join("\n") + "\n";
    (parse_value(&edited).as_ref() == Some(new)).then_some(edited)
}

/// `lines` are those of a mapping in block style.
fn edit_mapping(
    mut lines: Vec<String>,
    old: &Map<String, Value>,
    new: &Map<String, Value>,
) -> Option<Vec<String>> {
    let indent = lines.iter().find_map(|line| indent_of(line))?;

    for key in changed_keys(old, new) {
        let rendered = new
            .get(key)
            .map_or_default(|value| entry(key, value, indent));
        if !old.contains_key(key) {
            let last = lines.iter().rposition(|line| indent_of(line).is_some())?;
            let end = last + 1;
            lines.splice(end..end, rendered);
            continue;
        }

        let (start, end, is_block) = find_entry(&lines, key, indent)?;
        match (old.get(key), new.get(key)) {
            (Some(Value::Object(old)), Some(Value::Object(new))) if is_block => {
                let nested = edit_mapping(lines[start + 1..end].to_vec(), old, new)?;
                lines.splice(start + 1..end, nested);
            }
            _ => drop(lines.splice(start..end, rendered)),
        }
    }
    Some(lines)
}

/// `None` for a line without content.
fn indent_of(line: &str) -> Option<usize> {
    let content = line.trim_start();
    let is_empty = content.is_empty() || content.starts_with('#') || line.starts_with("---");
    (!is_empty).then_some(line.len() - content.len())
}

/// The range of an entry's lines, and whether its value starts below its key.
fn find_entry(lines: &[String], key: &str, indent: usize) -> Option<(usize, usize, bool)> {
    let (start, value) = lines.iter().enumerate().find_map(|(index, line)| {
        let (name, value) = line.split_once(':')?;
        (indent_of(line) == Some(indent) && name.trim().trim_matches(['"', '\'']) == key)
            .then_some((index, value))
    })?;

    // The items of a list may have the indentation of its key.
    let is_nested =
        |line: &str| indent_of(line) > Some(indent) || line.trim_start().starts_with("- ");
    let last = (start + 1..lines.len())
        .filter(|index| indent_of(&lines[*index]).is_some())
        .take_while(|index| is_nested(&lines[*index]))
        .last();
    Some((start, last.unwrap_or(start) + 1, indent_of(value).is_none()))
}

/// The input of `patch` that replaces `old`, which starts at `line`. It has all of `old`, so it fits no other document.
pub(super) fn diff(line: u32, old: &str, new: &str) -> String {
    let [removed, added] = [old, new].map(|text| text.lines().count());
    let mut diff = format!("--- declared\n+++ extended\n@@ -{line},{removed} +{line},{added} @@\n");

    diff.extend(old.split_inclusive('\n').flat_map(|line| ["-", line]));
    if !old.ends_with('\n') {
        diff.push_str("\n\\ No newline at end of file\n");
    }
    diff.extend(new.split_inclusive('\n').flat_map(|line| ["+", line]));
    diff
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_edit_keeps_every_other_line() {
        let text = "---\n# head\nmeta: {name: a}\nspec:\n    # why\n    list:\n    - x\n    old:\n      a: 1\n    \
                    kept:   'v' # note\n# tail\n";
        let new = json!({"meta": {"name": "a", "on": "yes"}, "spec": {"list": ["x", "y"], "kept": "v", "new": 2}});

        assert_eq!(
            edit(text, &new).unwrap(),
            "---\n# head\nmeta:\n  name: \"a\"\n  \"on\": \"yes\"\nspec:\n    # why\n    list: [\"x\", \"y\"]\n    \
             kept:   'v' # note\n    new: 2\n# tail\n"
        );
    }

    #[test]
    fn an_edit_that_would_mean_something_else_is_refused() {
        for text in [
            r#"{"a": {"b": 1}, "c": {"b": 1}}"#,
            "a: &x\n  b: 1\nc: *x\n",
        ] {
            assert_eq!(
                edit(text, &json!({"a": {"b": 2}, "c": {"b": 1}})),
                None,
                "{text}"
            );
        }
    }
}
