//! Finds split points in a streamed JSON List by counting brackets.
//!
//! Start with [`JsonScanner::scan`].

/// The state of an incremental JSON scanner. All positions are byte offsets from the start of the buffer.
#[derive(Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent flags of the scanner"
)]
pub(super) struct JsonScanner {
    position: usize,
    /// The start of the current document. The buffer can contain several in sequence.
    document_start: usize,
    /// The number of open brackets. A List's items are at depth 2, and their fields at depth 3.
    depth: usize,
    in_string: bool,
    /// The start and end of the most recent string.
    string: (usize, usize),
    /// Whether the most recent top-level key is `items`.
    is_items: bool,
    /// The start of the first item; `None` outside the `items` array.
    items: Option<usize>,
    /// The position of the comma after the last complete item.
    comma: Option<usize>,
    /// Whether the document has a `kind` key so far. `item_has_kind` tracks the same for the current item.
    has_kind: bool,
    item_has_kind: bool,
    /// Whether an item had no `kind`, which must then be derived from the List's.
    needs_kind: bool,
}

impl JsonScanner {
    /// Scans the bytes appended since the previous call.
    pub(super) fn scan(&mut self, text: &[u8]) {
        // Skip text that does not start with a JSON object.
        if self.depth == 0 && !text.trim_ascii_start().starts_with(b"{") {
            self.position = text.len();
            return;
        }

        while let Some(rest) = text.get(self.position..).filter(|rest| !rest.is_empty()) {
            if self.in_string {
                let Some(next) = memchr::memchr2(b'"', b'\\', rest) else {
                    self.position = text.len();
                    return;
                };
                self.in_string = rest[next] == b'\\';
                self.string.1 = self.position + next;
                // Skip the escaped byte: it cannot end the string, and may not have been read yet.
                self.position += next + if self.in_string { 2 } else { 1 };
                continue;
            }

            match rest[0] {
                b'"' => (self.in_string, self.string.0) = (true, self.position + 1),
                bracket @ (b'{' | b'[') => {
                    if bracket == b'[' && self.depth == 1 && self.is_items {
                        (self.items, self.comma, self.item_has_kind) =
                            (Some(self.position + 1), None, false);
                    }
                    self.depth += 1;
                }
                b'}' | b']' => {
                    self.depth = self.depth.saturating_sub(1);
                    self.items = self.items.filter(|_| self.depth > 1);
                    if self.depth == 0 {
                        *self = Self {
                            position: self.position,
                            document_start: self.position + 1,
                            ..Self::default()
                        };
                    }
                }
                b':' if self.depth == 1 => {
                    let name = text.get(self.string.0..self.string.1);
                    self.is_items = name == Some(b"items");
                    self.has_kind |= name == Some(b"kind");
                }
                b':' if self.depth == 3 => {
                    self.item_has_kind |= text.get(self.string.0..self.string.1) == Some(b"kind");
                }
                b',' if self.depth == 2 && self.items.is_some() => {
                    self.comma = Some(self.position);
                    self.needs_kind |= !self.item_has_kind;
                    self.item_has_kind = false;
                }
                _ => {}
            }

            self.position += 1;
        }
    }

    /// Splits the complete items off `text`. Returns them as a separate List, with the line offset of the
    /// remainder. Both parts keep the text that precedes the items.
    ///
    /// Does not split if the items depend on a List `kind` that has not been read yet.
    pub(super) fn split_off(&mut self, text: &mut Vec<u8>) -> Option<(Vec<u8>, u32)> {
        let (items, comma) = self.items.zip(self.comma)?;
        if self.needs_kind && !self.has_kind {
            return None;
        }

        let rest = [&text[self.document_start..items], &text[comma + 1..]].concat();
        let removed = text.len() - rest.len();
        let mut part = std::mem::replace(text, rest);
        part.truncate(comma);

        let lines = |text: &[u8]| memchr::memchr_iter(b'\n', text).count();
        let line_offset = lines(&part[..self.document_start]) + lines(&part[items..]);
        part.extend_from_slice(b"]}");

        let moved = |position: usize| position.saturating_sub(removed);
        self.string = (moved(self.string.0), moved(self.string.1));
        (self.position, self.items, self.document_start, self.comma) = (
            moved(self.position),
            Some(items - self.document_start),
            0,
            None,
        );

        Some((part, u32::try_from(line_offset).unwrap_or(u32::MAX)))
    }
}
