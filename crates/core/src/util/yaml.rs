//! Reads YAML that users wrote, within limits that bound time and memory. `docs/audit.md` lists them.

use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, NonFiniteFloatPolicy, Options};

/// The maximum number of keys, values and collections in a document.
pub const NODES: usize = 1_000_000;

/// The maximum nesting depth of a document.
pub const DEPTH: usize = 64;

/// The maximum number of nodes that anchors and aliases may copy in a document.
pub const ALIAS_NODES: usize = 250_000;

/// The YAML parser's options, with the documented limits.
pub fn options(duplicate_keys: DuplicateKeyPolicy) -> Options {
    let mut options = Options::default();
    // The parser can buffer only 32 consecutive comments.
    options.emit_comments = false;
    options.duplicate_keys = duplicate_keys;
    options.non_finite_float_policy = NonFiniteFloatPolicy::AsString;
    options.alias_limits.max_total_replayed_events = ALIAS_NODES;

    if let Some(budget) = &mut options.budget {
        budget.max_events = 2 * NODES;
        budget.max_nodes = NODES;
        budget.max_depth = DEPTH;
        budget.max_recorded_anchor_events = ALIAS_NODES;
        // One anchor with hundreds of aliases is common, and the limit above bounds the cost.
        budget.enforce_alias_anchor_ratio = false;
    }

    options
}

/// Parses a file with a single document. With duplicate keys, the last value applies.
pub fn parse_value(text: &str) -> Option<Value> {
    let read = |text: &str| {
        serde_saphyr::from_str_with_options(text, options(DuplicateKeyPolicy::LastWins)).ok()
    };
    read(text).or_else(|| read(&without_tags(text)?))
}

/// Blanks the tags that have no JSON equivalent, such as `!!timestamp`, so that their values are read as
/// written. Returns `None` if there are none, or if the text is not YAML.
pub fn without_tags(text: &str) -> Option<String> {
    let mut untagged = text.contains('!').then(|| text.as_bytes().to_vec())?;

    // Comments are skipped, because the parser can buffer only 32 consecutive ones.
    let mut options = granit_parser::Options::default();
    options.emit_comments = false;

    for event in granit_parser::Parser::new_from_str_with_options(text, options) {
        let (_, span) = event.ok()?;
        let Some(range) = span.tag_span().and_then(|tag| tag.byte_range()) else {
            continue;
        };
        if let Some(tag) = untagged.get_mut(range).filter(|tag| **tag != *b"!!str") {
            tag.fill(b' ');
        }
    }

    String::from_utf8(untagged)
        .ok()
        .filter(|untagged| untagged != text)
}
