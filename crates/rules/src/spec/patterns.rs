//! Precompiled regexes for schema rules of the form `self.matches('…')`. The CEL library recompiles them on
//! every evaluation, which was a hot spot during operator start-up.

use std::collections::HashMap;

use kube_cel::{CompilationResult, CompiledSchema, SchemaFormat};
use regex::Regex;
use serde_json::Value;

use super::field_path::FieldPath;

/// Compiled regexes, keyed by the text of their CEL rule.
#[derive(Debug, Default)]
pub(super) struct CompiledPatterns(HashMap<String, Regex>);

impl CompiledPatterns {
    /// Removes the regex-only rules from a schema and compiles their patterns.
    pub(super) fn extract_from(schema: &mut CompiledSchema) -> Self {
        let mut patterns = Self::default();
        patterns.extract(schema);
        patterns
    }

    fn extract(&mut self, schema: &mut CompiledSchema) {
        schema.validations.retain(|rule| {
            let Some((rule, regex)) = rule
                .as_ref()
                .ok()
                .and_then(|compiled| Some((&compiled.rule.rule, pattern(compiled)?)))
            else {
                return true;
            };
            self.0.insert(rule.clone(), regex);
            false
        });

        let children = schema
            .properties
            .values_mut()
            .chain(schema.items.as_deref_mut())
            .chain(schema.additional_properties.as_deref_mut());
        children.for_each(|child| self.extract(child));

        // Prune fields without rules: the library copies every field's value into a new scope, even if it has
        // none.
        schema.properties.retain(|_, child| needs_evaluation(child));
        schema.items.take_if(|items| !needs_evaluation(items));
    }

    /// Calls `refuse` with the path and message of each violated pattern. The value must be structurally
    /// valid.
    pub(super) fn check(
        &self,
        path: FieldPath<'_>,
        schema: &Value,
        value: &Value,
        refuse: &mut impl FnMut(FieldPath<'_>, &str),
    ) {
        match value {
            Value::String(text) => self.check_string(path, schema, text, refuse),
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.check(
                        FieldPath::Item(&path, index),
                        &schema["items"],
                        item,
                        refuse,
                    );
                }
            }
            Value::Object(fields) => {
                for (name, value) in fields {
                    let child = schema
                        .get("properties")
                        .and_then(|fields| fields.get(name))
                        .or_else(|| schema.get("additionalProperties"));
                    if let Some(child) = child {
                        self.check(FieldPath::Field(&path, name), child, value, refuse);
                    }
                }
            }
            _ => {}
        }
    }

    /// Calls `refuse` for each pattern of this schema node that `text` does not match.
    fn check_string(
        &self,
        path: FieldPath<'_>,
        schema: &Value,
        text: &str,
        refuse: &mut impl FnMut(FieldPath<'_>, &str),
    ) {
        let rules = schema
            .get("x-kubernetes-validations")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        let violated = rules.filter(|rule| {
            let regex = rule
                .get("rule")
                .and_then(Value::as_str)
                .and_then(|rule| self.0.get(rule));
            regex.is_some_and(|regex| !regex.is_match(text))
        });

        for rule in violated {
            refuse(
                path,
                rule.get("message")
                    .and_then(Value::as_str)
                    .unwrap_or_default(),
            );
        }
    }
}

/// Whether a schema node has anything left to evaluate or affects the input of its ancestors' rules. Defaults
/// have already been applied.
fn needs_evaluation(schema: &CompiledSchema) -> bool {
    !schema.validations.is_empty()
        || !schema.properties.is_empty()
        || schema.items.is_some()
        || schema.additional_properties.is_some()
        || schema.is_map
        || schema.format != SchemaFormat::None
}

/// Compiles the regex of a rule that consists only of `self.matches('…')`.
fn pattern(compiled: &CompilationResult) -> Option<Regex> {
    let rule = &compiled.rule;
    let literal = rule
        .rule
        .strip_prefix("self.matches('")?
        .strip_suffix("')")?;

    // The only supported escape is `\\` for a backslash.
    let is_plain = !literal.replace(r"\\", "").contains(['\\', '\''])
        && rule.message_expression.is_none()
        && rule.field_path.is_none();
    Regex::new(&literal.replace(r"\\", r"\"))
        .ok()
        .filter(|_| is_plain && rule.message.is_some())
}
