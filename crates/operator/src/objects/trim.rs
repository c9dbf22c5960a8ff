//! Removes the metadata that no decision reads from locks and boundaries, while a response arrives. A page of a
//! list is thus never in memory with other tools' annotations, which may have 256 KiB in each object.
//!
//! # Warning
//! An object for which [`is_trimmed`] holds must not be sent back as it is. The API server would keep its labels and
//! annotations, but take them from their field managers, and server-side apply could no longer remove them.

use std::{collections::BTreeMap, sync::Arc};

use fencedlock_audit::inventory::Declarations;
use fencedlock_core::api::{
    DRILL_ANNOTATION, FORGET_STANDBY_ANNOTATION, RECOVERED_FLOOR_ANNOTATION, SHUT_OUT_ANNOTATION,
};
use fencedlock_rules::observe::counts_reset::COUNTS_RESET_ANNOTATION;
use futures::TryStreamExt;
use http::Request;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Client, client::Body};
use serde_json::value::{RawValue, to_raw_value};

/// The size up to which metadata stays whole, because that saves each status write a request. It has room for what
/// kubectl, Helm and Argo CD add.
const MAX_WHOLE_BYTES: usize = 2_048;
/// The annotations that decisions read. Any other is missing from a large object.
const READ_ANNOTATIONS: [&str; 6] = [
    Declarations::ANNOTATION,
    COUNTS_RESET_ANNOTATION,
    DRILL_ANNOTATION,
    FORGET_STANDBY_ANNOTATION,
    RECOVERED_FLOOR_ANNOTATION,
    SHUT_OUT_ANNOTATION,
];
/// The characters that are kept of each. Only the reason for a shut-out has a meaning beyond the first hundred.
const MAX_ANNOTATION_CHARS: usize = 1_024;
/// The same for a lock's workloads. It has room for about a hundred.
const MAX_WORKLOADS_CHARS: usize = 4_096;
/// The annotation that marks trimmed metadata. No stored object has it, because the name is invalid.
const TRIMMED: &str = "(trimmed)";
const METADATA: &[u8] = b"metadata";

/// Whether more than the managed fields was removed.
pub(crate) fn is_trimmed(metadata: &ObjectMeta) -> bool {
    metadata
        .annotations
        .as_ref()
        .is_some_and(|annotations| annotations.contains_key(TRIMMED))
}

/// Wraps a client to trim the objects in all of its responses. They keep the labels in `read_labels`.
pub(crate) fn trimming(client: Client, read_labels: Arc<[String]>) -> Client {
    let namespace = client.default_namespace().to_owned();

    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        let mut trimmer = Trimmer {
            read_labels: Arc::clone(&read_labels),
            ..Trimmer::default()
        };

        async move {
            let trim = |body| {
                let chunks = axum::body::Body::new(body).into_data_stream();
                axum::body::Body::from_stream(chunks.map_ok(move |chunk| trimmer.push(&chunk)))
            };
            client
                .send(request)
                .await
                .map(|response| response.map(trim))
        }
    });

    Client::new(service, namespace)
}

/// Finds the metadata in a stream of JSON: an object, a list, or watch events.
#[derive(Default)]
struct Trimmer {
    /// The labels that metrics show. Any other is missing from a large object.
    read_labels: Arc<[String]>,
    /// The number of open braces.
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// The start of the last string, which precedes an opening brace as its key.
    key: Vec<u8>,
    /// While inside metadata, the depth outside it and its text from earlier chunks.
    metadata: Option<(usize, Vec<u8>)>,
}

impl Trimmer {
    /// Returns the output for the next chunk. Metadata is held back until it is complete.
    fn push(&mut self, chunk: &[u8]) -> Vec<u8> {
        let mut output = Vec::new();
        // The bytes of the chunk before `copied` are already in the output or in the held-back metadata.
        let mut copied = 0;
        let mut index = 0;

        while let Some(byte) = chunk.get(index) {
            if self.is_in_string {
                index += self.read_string(&chunk[index..]);
                continue;
            }

            match byte {
                b'"' => {
                    self.is_in_string = true;
                    self.key.clear();
                }
                b'{' => {
                    if self.depth <= 2 && self.metadata.is_none() && self.key == METADATA {
                        output.extend_from_slice(&chunk[copied..index]);
                        copied = index;
                        self.metadata = Some((self.depth, Vec::new()));
                    }
                    self.depth += 1;
                    self.key.clear();
                }
                b'}' => {
                    self.depth = self.depth.saturating_sub(1);
                    self.key.clear();
                    if let Some((_, mut text)) =
                        self.metadata.take_if(|(outside, _)| *outside == self.depth)
                    {
                        text.extend_from_slice(&chunk[copied..=index]);
                        copied = index + 1;
                        output.extend(trimmed(&text, &self.read_labels).unwrap_or(text));
                    }
                }
                _ => {}
            }

            index += 1;
        }

        self.metadata
            .as_mut()
            .map_or(&mut output, |(_, text)| text)
            .extend_from_slice(&chunk[copied..]);
        output
    }

    /// Reads a string up to its end or its next escape. Returns the number of bytes read.
    fn read_string(&mut self, text: &[u8]) -> usize {
        if std::mem::take(&mut self.is_escaped) {
            return 1;
        }
        let end = memchr::memchr2(b'"', b'\\', text);

        if self.depth <= 2 && self.key.len() <= METADATA.len() {
            self.key.extend(
                text[..end.unwrap_or(text.len())]
                    .iter()
                    .take(METADATA.len() + 1),
            );
        }

        let Some(end) = end else { return text.len() };
        self.is_escaped = text[end] == b'\\';
        self.is_in_string = self.is_escaped;
        end + 1
    }
}

/// The members of a JSON object, with their values unparsed.
type Fields<'a> = BTreeMap<&'a str, &'a RawValue>;

/// Trims the text of one object's metadata. `None` if it cannot be parsed, which its reader then reports.
fn trimmed(metadata: &[u8], read_labels: &[String]) -> Option<Vec<u8>> {
    let (annotations, labels);
    let mut fields: Fields<'_> = serde_json::from_slice(metadata).ok()?;
    fields.remove("managedFields");

    let size: usize = fields.values().map(|value| value.get().len()).sum();
    if size > MAX_WHOLE_BYTES {
        fields.retain(|name, _| !["ownerReferences", "finalizers"].contains(name));

        if let Some(all) = fields.remove("labels") {
            let mut kept: Fields<'_> = serde_json::from_str(all.get()).ok()?;
            kept.retain(|name, _| read_labels.iter().any(|read| read == name));
            labels = to_raw_value(&kept).ok()?;
            fields.extend((!kept.is_empty()).then_some(("labels", &*labels)));
        }

        let all = fields
            .get("annotations")
            .map_or("{}", |annotations| annotations.get());
        annotations = trimmed_annotations(all)?;
        fields.insert("annotations", &annotations);
    }

    serde_json::to_vec(&fields).ok()
}

/// Keeps only the annotations that decisions read, shortened, and adds the mark [`TRIMMED`].
fn trimmed_annotations(json: &str) -> Option<Box<RawValue>> {
    let all: Fields<'_> = serde_json::from_str(json).ok()?;

    let mut own = BTreeMap::from([(TRIMMED, String::new())]);
    for (name, value) in all
        .into_iter()
        .filter(|(name, _)| READ_ANNOTATIONS.contains(name))
    {
        let text: String = serde_json::from_str(value.get()).ok()?;
        let limit = if name == Declarations::ANNOTATION {
            MAX_WORKLOADS_CHARS
        } else {
            MAX_ANNOTATION_CHARS
        };
        own.insert(name, text.chars().take(limit).collect());
    }

    to_raw_value(&own).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    fn trim(text: &str, chunk_size: usize) -> String {
        let mut trimmer = Trimmer {
            read_labels: ["team".to_owned()].into(),
            ..Trimmer::default()
        };
        String::from_utf8(
            text.as_bytes()
                .chunks(chunk_size)
                .flat_map(|chunk| trimmer.push(chunk))
                .collect(),
        )
        .unwrap()
    }

    /// An object as the API server sends it, and as it is cached.
    fn object(text: &str, is_large: bool) -> [Value; 2] {
        let own = json!({DRILL_ANNOTATION: text, FORGET_STANDBY_ANNOTATION: "1", SHUT_OUT_ANNOTATION: "2"});
        let mut sent = json!({"kind": "metadata", "spec": {"purpose": text, "a": {"metadata": {"managedFields": 1}}},
            "metadata": {"name": "a", "resourceVersion": "7", "annotations": own}, "status": {}});
        let mut cached = sent.clone();
        sent["metadata"]["labels"] = json!({"app": "metadata", "team": "books"});
        sent["metadata"]["annotations"]["example.com/notes"] =
            "x".repeat(if is_large { 3_000 } else { 3 }).into();
        if is_large {
            cached["metadata"]["annotations"][TRIMMED] = "".into();
            cached["metadata"]["labels"] = json!({"team": "books"});
        } else {
            cached = sent.clone();
        }
        sent["metadata"]["managedFields"] =
            json!([{"manager": text.repeat(100), "fieldsV1": {"f:metadata": {}}}]);
        [sent, cached]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]
        #[test]
        fn only_unread_metadata_is_removed(text in r#"(["\\{}é]|"metadata":\{){0,8}"#, chunk_size in 1..200_usize) {
            let ([large, trimmed], [small, whole]) = (object(&text, true), object(&text, false));
            let list = |items: [&Value; 2]| json!({"items": items, "metadata": {"continue": text}});
            let event = |object: &Value| json!({"type": "ADDED", "object": object});
            let sent = format!("{large}\n{}\n{}\n", list([&large, &small]), event(&large));
            let lines: Vec<Value> = trim(&sent, chunk_size).lines().map(|line| line.parse().unwrap()).collect();
            prop_assert_eq!(lines, [trimmed.clone(), list([&trimmed, &whole]), event(&trimmed)]);
            let metadata = |object: &Value| serde_json::from_value(object["metadata"].clone()).unwrap();
            prop_assert!(is_trimmed(&metadata(&trimmed)) && !is_trimmed(&metadata(&whole)));
        }
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in ["404 page not found", "}}{", r#"{"metadata": {"name": }}"#] {
            assert_eq!(trim(text, 3), text);
        }
    }

    #[test]
    fn own_annotations_are_kept_only_if_they_are_read_and_at_a_bounded_size() {
        let long = "é".repeat(5_000);
        let sent = json!({"metadata": {"annotations":
            {"fencedlock.dev/notes": long, SHUT_OUT_ANNOTATION: long, COUNTS_RESET_ANNOTATION: "5@now"}}});
        let cached: Value = trim(&sent.to_string(), 100).parse().unwrap();
        let kept = "é".repeat(MAX_ANNOTATION_CHARS);
        assert_eq!(
            cached["metadata"]["annotations"],
            json!({TRIMMED: "", SHUT_OUT_ANNOTATION: kept, COUNTS_RESET_ANNOTATION: "5@now"})
        );
    }
}
