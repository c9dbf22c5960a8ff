//! Splits a file into documents while streaming it.
//!
//! A `---` or `...` line ends a document, and a line with a complete JSON object is a document. A List larger
//! than [`LIST_SPLIT_BYTES`] is split between its items.

use std::{
    io::{self, BufRead, BufReader, Read},
    sync::Arc,
};

use serde::de::IgnoredAny;

use super::{
    chunk::{Chunk, ChunkContent, FileOrigin, HEAD_BYTES},
    error::ManifestError,
    json::JsonScanner,
    limits,
    parse::count_lines,
    pool::ChunkSender,
};
use crate::encoding;

/// The size in bytes at which a List is split. YAML anchors do not resolve across a split.
const LIST_SPLIT_BYTES: usize = if cfg!(fuzzing) { 128 } else { 4 << 20 };

/// The maximum number of bytes read from a line at once. Even very large JSON is often a single line.
const MAX_READ_BYTES: u64 = if cfg!(fuzzing) { 128 } else { 256 << 10 };

/// Buffers the current document and sends it when it is complete.
struct Splitter<'a> {
    file: &'a Arc<str>,
    origin: FileOrigin,
    sender: &'a mut ChunkSender,
    text: Vec<u8>,
    /// The line in the file at which the buffered text starts.
    start: u32,
    /// The number of the next line.
    line: u32,
    /// The indentation of a List's items, known from the first item.
    items: Option<usize>,
    is_list: bool,
    /// The document's `kind` and `apiVersion` lines read so far.
    head: Vec<u8>,
    json: JsonScanner,
    /// Whether the current document was reported as too large. The rest of it is discarded.
    is_oversized: bool,
}

/// Splits a UTF-8 or UTF-16 file into chunks and sends them.
pub(super) fn split(
    input: impl Read,
    file: &Arc<str>,
    origin: FileOrigin,
    sender: &mut ChunkSender,
) -> Result<(), ManifestError> {
    let splitter = Splitter {
        file,
        origin,
        sender,
        text: Vec::new(),
        start: 1,
        line: 1,
        items: None,
        is_list: false,
        head: Vec::new(),
        json: JsonScanner::default(),
        is_oversized: false,
    };

    let text = BufReader::with_capacity(64 << 10, encoding::to_utf8(input));
    split_utf8(text, splitter).map_err(|source| ManifestError::Io {
        path: file.to_string(),
        source,
    })
}

fn split_utf8(mut input: impl BufRead, mut splitter: Splitter<'_>) -> io::Result<()> {
    let mut part = Vec::new();
    let mut begins = true;

    loop {
        part.clear();
        if input
            .by_ref()
            .take(MAX_READ_BYTES)
            .read_until(b'\n', &mut part)?
            == 0
        {
            splitter.end_document(0);
            return Ok(());
        }

        let ends = part.ends_with(b"\n");

        if begins {
            splitter.begin_line(&part);
        } else {
            splitter.text.extend_from_slice(&part);
        }

        splitter.split_or_discard();
        if ends {
            splitter.end_line();
        }
        begins = ends;
    }
}

/// Whether a line before a document is a YAML directive, or the progress that Helm prints for an OCI chart.
fn is_preamble(line: &[u8]) -> bool {
    [&b"%"[..], b"Pulled: ", b"Digest: sha"]
        .iter()
        .any(|start| line.starts_with(start))
}

impl Splitter<'_> {
    /// Processes a line, or the first part of a long line.
    fn begin_line(&mut self, line: &[u8]) {
        let trimmed = line.trim_ascii_end();
        if trimmed == b"---" || trimmed == b"..." {
            self.end_document(1);
        } else if let Some(rest) = line
            .strip_prefix(b"---")
            .filter(|rest| rest.starts_with(b" ") || rest.starts_with(b"\t"))
        {
            // Text after the marker belongs to the new document: "--- {kind: List}".
            self.end_document(0);
            self.text.extend_from_slice(b"   ");
            self.text.extend_from_slice(rest);
        } else if self.text.is_empty() && is_preamble(line) {
            self.start = self.line + 1;
        } else {
            self.split_yaml_list(line, trimmed);
            self.text.extend_from_slice(line);
        }
    }

    /// Advances to the next line, and ends the document if it is a single-line JSON object.
    fn end_line(&mut self) {
        let is_single_line = self.start == self.line && self.text.starts_with(b"{");
        self.line += 1;
        if is_single_line && serde_json::from_slice::<IgnoredAny>(&self.text).is_ok() {
            self.end_document(0);
        }
    }

    /// Sends the current document. The next one starts `skip` lines later.
    fn end_document(&mut self, skip: u32) {
        let text = std::mem::take(&mut self.text);
        self.send(text);
        (self.start, self.items, self.is_list, self.json) =
            (self.line + skip, None, false, JsonScanner::default());
        self.head.clear();
        self.is_oversized = false;
    }

    fn send(&mut self, text: Vec<u8>) {
        if text.iter().any(|byte| !byte.is_ascii_whitespace()) {
            self.send_chunk(ChunkContent::Document(text));
        }
    }

    fn send_chunk(&mut self, content: ChunkContent) {
        self.sender.send(Chunk {
            file: self.file.clone(),
            line: self.start,
            content,
            origin: self.origin,
        });
    }

    /// Bounds the buffer: splits a large JSON List after its last complete item, and discards any other
    /// document that exceeds the limit.
    fn split_or_discard(&mut self) {
        if self.text.len() > limits::DOCUMENT_BYTES {
            let message = limits::too_large("document", limits::DOCUMENT_BYTES as u64);
            let content = ChunkContent::TooLarge(self.text[..HEAD_BYTES].to_vec(), message);
            self.send_chunk(content);
            self.is_oversized = true;
        }

        if self.is_oversized {
            self.text.clear();
            self.head.clear();
            return;
        }

        self.json.scan(&self.text);
        if self.text.len() >= LIST_SPLIT_BYTES
            && let Some((part, line_offset)) = self.json.split_off(&mut self.text)
        {
            self.send(part);
            self.start = self.start.saturating_add(line_offset);
        }
    }

    /// Splits a large YAML List before the item that starts on this line. Each part is a valid List.
    fn split_yaml_list(&mut self, line: &[u8], trimmed: &[u8]) {
        if line.starts_with(b"kind:") || line.starts_with(b"apiVersion:") {
            self.head.extend_from_slice(line);
        }

        if trimmed == b"items:" {
            (self.is_list, self.items) = (true, None);
            return;
        }

        let indent = line.iter().take_while(|byte| **byte == b' ').count();
        let begins = self.is_list && line[indent..].starts_with(b"- ");
        if self.is_list && self.items.is_none() && begins {
            self.items = Some(indent);
        }

        if self.text.len() >= LIST_SPLIT_BYTES && begins && self.items == Some(indent) {
            let items = self.items;
            let head = std::mem::take(&mut self.head);
            self.end_document(0);

            // Adjust the start line for the prepended header, which is not in the file.
            let header_lines = count_lines(&head).saturating_add(1);
            (self.start, self.items, self.is_list) =
                (self.line.saturating_sub(header_lines), items, true);
            self.text.extend_from_slice(&head);
            self.text.extend_from_slice(b"items:\n");
            self.head = head;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::pool;

    /// Every chunk's first line and text.
    fn chunks(text: &[u8]) -> Vec<(u32, String)> {
        let mut chunks = Vec::new();
        let file = "f".into();
        let convert = |chunk: Chunk| match chunk.content {
            ChunkContent::Document(text) => (chunk.line, String::from_utf8(text).unwrap()),
            other => panic!("{other:?}"),
        };
        pool::run(
            |send| split(text, &file, FileOrigin::default(), send),
            convert,
            |chunk| chunks.push(chunk),
        )
        .unwrap();
        chunks
    }

    #[test]
    fn documents_are_split_at_yaml_markers() {
        let text = "\u{feff}a: 1\n---\n# only a comment\n--- \nb: |\n  ---\n  text\n...\n%YAML 1.2\n--- {c: \
                    3}\n---\td: 4\n---\n\n";
        let found = chunks(text.as_bytes());
        let expected = [
            (1, "a: 1\n"),
            (3, "# only a comment\n"),
            (5, "b: |\n  ---\n  text\n"),
            (10, "    {c: 3}\n"),
            (11, "   \td: 4\n"),
        ];
        assert_eq!(found, expected.map(|(line, text)| (line, text.to_owned())));
        assert_eq!(
            chunks(b"a: 1\r\n---\r\nb: 2"),
            [(1, "a: 1\r\n".to_owned()), (3, "b: 2".to_owned())]
        );
    }

    #[test]
    fn helm_progress_is_not_a_document() {
        let preamble = "Pulled: charts.example/web:1\nDigest: sha256:3f\n";
        assert_eq!(
            chunks(format!("{preamble}---\na: 1\n").as_bytes()),
            [(4, "a: 1\n".to_owned())]
        );
        assert_eq!(chunks(preamble.as_bytes()), []);
    }

    #[test]
    fn utf_16_is_read_like_utf_8() {
        let text = "a: ä\r\n---\r\nb: 2";
        let wide = |convert: fn(u16) -> [u8; 2]| {
            std::iter::once(0xfeff)
                .chain(text.encode_utf16())
                .flat_map(convert)
                .collect::<Vec<u8>>()
        };
        for file in [
            text.as_bytes().to_vec(),
            wide(u16::to_le_bytes),
            wide(u16::to_be_bytes),
        ] {
            assert_eq!(
                chunks(&file),
                [(1, "a: ä\r\n".to_owned()), (3, "b: 2".to_owned())]
            );
        }
        assert_eq!(
            [chunks(b""), chunks(b"a")],
            [vec![], vec![(1, "a".to_owned())]]
        );
    }

    #[test]
    fn json_lines_are_split_but_a_multiline_object_is_not() {
        assert_eq!(
            chunks(b"{\"a\": 1}\n{\"b\": 2}\n"),
            [
                (1, "{\"a\": 1}\n".to_owned()),
                (2, "{\"b\": 2}\n".to_owned())
            ]
        );
        assert_eq!(chunks(b"{\n\"a\": 1\n}\n").len(), 1);
    }

    /// Covers kubectl's output (`kind` last), the API server's (a single line), and items without a `kind`,
    /// which can be split only if the List's comes first.
    #[test]
    fn large_json_list_is_split_between_items_and_keeps_line_numbers() {
        let padding = "]}, \\\" \\\\".repeat(LIST_SPLIT_BYTES / 32);
        let item = |n: usize, kind: &str| {
            format!(
                "{{{kind}\n\"metadata\": {{\"kind\": 1, \"name\": \"a{n}\"}},\n\"pad\": [\"{padding}\", {{}}]}}"
            )
        };
        let items = |kind: &str| {
            (0..12)
                .map(|n| item(n, kind))
                .collect::<Vec<_>>()
                .join(",\n")
        };
        let other = "{\"metadata\":\n {\"name\": \"first\"}}\n";
        let with_kind = items("\"kind\": \"A\",");
        let split_and_parse = |text: &str| {
            let found = chunks(text.as_bytes());
            let read: Vec<_> = found
                .iter()
                .flat_map(|(line, text)| crate::manifests::parse(text.as_bytes(), *line))
                .collect();
            let object = |parsed| match parsed {
                crate::manifests::parse::Parsed::Object(line, value) => (
                    line,
                    value["metadata"]["name"].as_str().unwrap().to_owned(),
                    value["kind"].as_str().unwrap_or_default().to_owned(),
                ),
                problem @ crate::manifests::parse::Parsed::Problem(..) => panic!("{problem:?}"),
            };
            (
                found.len(),
                read.into_iter().map(object).collect::<Vec<_>>(),
            )
        };
        let expected = |first: u32, step: u32, kind: &str| {
            (0..12)
                .map(|n| (first + step * n, format!("a{n}"), kind.to_owned()))
                .collect::<Vec<_>>()
        };

        let (count, read) = split_and_parse(&format!(
            "{other}{{\n\"items\": [\n{with_kind}\n],\n\"kind\": \"List\"\n}}\n"
        ));
        assert!(count >= 3, "{count}");
        assert_eq!(
            (&read[0].1, &read[1..]),
            (&"first".to_owned(), &expected(5, 3, "A")[..])
        );
        let line = format!("{{\"kind\":\"List\",\"items\":[{with_kind}]}}").replace('\n', "");
        let (count, read) =
            split_and_parse(&format!("{line}\n{{\"metadata\": {{\"name\": \"last\"}}}}"));
        assert!(count >= 4, "{count}");
        assert_eq!((&read[..12], &read[12].0), (&expected(1, 0, "A")[..], &2));
        let version = "\"apiVersion\": \"x/v1\"";
        assert_eq!(
            split_and_parse(&format!(
                "{{{version}, \"items\": [{}], \"kind\": \"AList\"}}",
                items("")
            )),
            (1, expected(1, 3, "A"))
        );
        let (count, read) = split_and_parse(&format!(
            "{{{version}, \"kind\": \"AList\", \"items\": [{}]}}",
            items("")
        ));
        assert!(count >= 3, "{count}");
        assert_eq!(read, expected(1, 3, "A"));
    }

    #[test]
    fn large_yaml_list_is_split_between_items_and_keeps_line_numbers() {
        let padding = "x".repeat(LIST_SPLIT_BYTES / 4);
        let item = |n: usize| {
            format!("- kind: A\n  metadata: {{name: a{n}}}\n  list:\n  - x\n  pad: {padding}")
        };
        let text = format!(
            "kind: List\nitems:\n{}\n",
            (0..12).map(item).collect::<Vec<_>>().join("\n")
        );
        let found = chunks(text.as_bytes());
        assert!(found.len() >= 3, "{}", found.len());
        let read: Vec<_> = found
            .iter()
            .flat_map(|(line, text)| crate::manifests::parse(text.as_bytes(), *line))
            .collect();
        let lines: Vec<_> = read
            .iter()
            .map(|parsed| match parsed {
                crate::manifests::parse::Parsed::Object(line, _) => *line,
                crate::manifests::parse::Parsed::Problem(..) => 0,
            })
            .collect();
        assert_eq!(lines, (0..12).map(|n| 3 + 5 * n).collect::<Vec<u32>>());
    }
}
