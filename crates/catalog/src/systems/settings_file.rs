//! Flattens YAML, JSON, TOML, INI, HCL and properties files into keys and values.

use fencedlock_core::util::yaml;
use serde_json::Value;

/// Calls `visit` with each key and value. Nested keys are joined with dots, and list indexes are omitted.
pub fn for_each_entry(text: &str, visit: &mut impl FnMut(&str, &str)) {
    // Read every document, because Spring uses one per profile.
    for document in text.split("\n---") {
        if let Some(file @ Value::Object(_)) = yaml::parse_value(document) {
            flatten_value("", &file, visit);
        } else {
            flatten_lines(document, visit);
        }
    }
}

/// Like `for_each_entry`, for an already parsed value.
pub fn flatten_value(path: &str, value: &Value, visit: &mut impl FnMut(&str, &str)) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let path = if path.is_empty() {
                    key.clone()
                } else {
                    format!("{path}.{key}")
                };
                flatten_value(&path, value, visit);
            }
        }
        Value::Array(items) => items
            .iter()
            .for_each(|item| flatten_value(path, item, visit)),
        Value::String(text) => visit(path, text),
        Value::Bool(_) | Value::Number(_) => visit(path, &value.to_string()),
        Value::Null => visit(path, ""),
    }
}

/// Parses line by line: `key = value`, `key: value`, `[section]`, and blocks such as `storage "consul" {`.
fn flatten_lines(text: &str, visit: &mut impl FnMut(&str, &str)) {
    let mut section = String::new();
    let mut blocks = Vec::<String>::new();

    for line in text
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with(['#', ';', '/']))
    {
        let path = |key: &str| {
            blocks
                .iter()
                .map(String::as_str)
                .chain([section.as_str(), key])
                .filter(|part| !part.is_empty())
                .collect::<Vec<_>>()
                .join(".")
        };

        if let Some(name) = line
            .strip_prefix('[')
            .and_then(|rest| rest.trim_end_matches(']').split(']').next())
        {
            name.trim_matches('[').clone_into(&mut section);
        } else if let Some(head) = line.strip_suffix('{') {
            let head = head.trim_end().trim_end_matches(['=', ':']).trim_end();
            let block: Vec<_> = head
                .split_whitespace()
                .map(|word| word.trim_matches('"'))
                .collect();
            let block = block.join(".");
            // The presence of a block is significant even if it is empty.
            visit(&path(&block), "true");
            blocks.push(block);
        } else if line.starts_with('}') {
            blocks.pop();
        } else if let Some((key, value)) = line.split_once('=').or_else(|| line.split_once(": ")) {
            let value = value
                .trim()
                .trim_end_matches([',', ';'])
                .trim_matches(['"', '\'']);
            visit(&path(key.trim().trim_matches('"')), value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_formats_flatten_to_dotted_keys() {
        let read = |text: &str| {
            let mut all = Vec::new();
            for_each_entry(text, &mut |key: &str, value: &str| {
                all.push(format!("{key}={value}"));
            });
            all
        };
        assert_eq!(
            read("a:\n  b: 1\n  c: [{d: x}]\n---\na.b: 2"),
            ["a.b=1", "a.c.d=x", "a.b=2"]
        );
        assert_eq!(read(r#"{"a": {"b": true}}"#), ["a.b=true"]);
        assert_eq!(
            read("[scheduler]\n# no = comment\nuse_locks = False\n"),
            ["scheduler.use_locks=False"]
        );
        assert_eq!(
            read("storage \"consul\" {\n  path = \"vault/\"\n}\nui = true"),
            [
                "storage.consul=true",
                "storage.consul.path=vault/",
                "ui=true"
            ]
        );
        assert_eq!(
            read("org.quartz.x=1\norg.quartz.y=2"),
            ["org.quartz.x=1", "org.quartz.y=2"]
        );
    }
}
