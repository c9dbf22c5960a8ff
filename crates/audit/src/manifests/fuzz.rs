//! The property that `make fuzz` checks of the splitter.

use serde_json::Value;

use super::{
    chunk::{Chunk, ChunkContent, FileOrigin},
    parse::{Parsed, parse},
    pool,
    split::split,
};

/// Splitting loses nothing: it yields the documents that the full parser finds, or reports a problem.
///
/// # Panics
/// If the input violates that property.
pub fn splitter(input: &[u8]) {
    let file = "input".into();
    let parse_chunk = |chunk: Chunk| match chunk.content {
        ChunkContent::Document(text) => parse(&text, chunk.line),
        _ => Vec::new(),
    };
    let chunks = pool::collect(|sender| split(input, &file, FileOrigin::default(), sender));
    assert!(chunks.is_ok(), "{chunks:?}");
    let parsed: Vec<_> = chunks.into_iter().flatten().flat_map(parse_chunk).collect();

    let object = |parsed| match parsed {
        Parsed::Object(_, object) => Some(object),
        Parsed::Problem(..) => None,
    };
    let Some(objects) = parsed.into_iter().map(object).collect::<Option<Vec<_>>>() else {
        return;
    };
    // Lists are expanded and Helm's progress lines are dropped, so they have no reference.
    let has_reference = |text: &&str| {
        !["items", "Pulled: ", "Digest: "]
            .iter()
            .any(|word| text.contains(word))
    };
    let Some(text) = std::str::from_utf8(input).ok().filter(has_reference) else {
        return;
    };
    let Ok(documents) = serde_saphyr::from_multiple::<Value>(text) else {
        return;
    };
    let kinds = |documents: &[Value]| -> Vec<String> {
        documents
            .iter()
            .filter_map(|document| Some(document.get("kind")?.as_str()?.trim().to_owned()))
            .collect()
    };
    assert_eq!(kinds(&objects), kinds(&documents), "{text:?}");
}
