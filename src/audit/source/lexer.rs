//! Separates the comments and string literals of a source file from its code.
//!
//! This is not a parser. A quote that is not closed on its line is ordinary code, so a misread character
//! affects only that line.

use memchr::{memchr, memmem};

use crate::systems::Language;

/// Three views of a file, with the same byte offsets.
pub(super) struct SourceText<'a> {
    pub(super) language: Language,
    pub(super) raw: &'a [u8],
    /// The file with comments and inline tests replaced by spaces.
    pub(super) code: Vec<u8>,
    /// Like `code`, with the contents of string literals replaced by [`IN_STRING`].
    pub(super) bare: Vec<u8>,
}

/// Stands for each byte of a string literal's contents.
pub(super) const IN_STRING: u8 = 0;

enum Token {
    /// A comment that ends before this offset.
    Comment(usize),
    /// A literal: the range of its contents, and its end.
    Text(usize, usize, usize),
}

impl<'a> SourceText<'a> {
    pub(super) fn new(language: Language, raw: &'a [u8]) -> Self {
        let mut text = Self { language, raw, code: raw.to_vec(), bare: raw.to_vec() };
        let mut at = 0;
        while let Some(skipped) = raw[at..].iter().position(|byte| b"/#\"'`<=".contains(byte)) {
            at += skipped;
            match text.token(at) {
                Some(Token::Comment(end)) => {
                    text.blank(at, end);
                    at = end;
                }
                Some(Token::Text(from, to, end)) => {
                    text.bare[from..to].fill(IN_STRING);
                    at = end;
                }
                None => at += 1,
            }
        }
        if language == Language::Rust {
            text.blank_test_items();
        }
        text
    }

    /// The offset at which the line around `at` starts.
    pub(super) fn line_start(&self, at: usize) -> usize {
        memchr::memrchr(b'\n', &self.raw[..at]).map_or(0, |newline| newline + 1)
    }

    /// The offset at which the line around `at` ends.
    pub(super) fn line_end(&self, at: usize) -> usize {
        memchr(b'\n', &self.raw[at..]).map_or(self.raw.len(), |length| at + length)
    }

    /// The offset of the bracket that closes the one at `open`, at most `limit` bytes later.
    pub(super) fn closing_bracket(&self, open: usize, limit: usize) -> Option<usize> {
        let mut depth = 0;
        let length = self.bare[open..].iter().take(limit).position(|byte| {
            depth += i32::from(b"([{".contains(byte)) - i32::from(b")]}".contains(byte));
            depth == 0
        });
        length.map(|length| open + length)
    }

    fn blank(&mut self, from: usize, to: usize) {
        for at in (from..to).filter(|at| self.raw[*at] != b'\n') {
            (self.code[at], self.bare[at]) = (b' ', b' ');
        }
    }

    fn blank_test_items(&mut self) {
        let mut from = 0;
        while let Some(start) = memmem::find(&self.bare[from..], b"#[cfg(test)]").map(|at| from + at) {
            let Some(body) = memchr::memchr2(b'{', b';', &self.bare[start..]) else { return };
            from = self.closing_bracket(start + body, usize::MAX).unwrap_or(self.raw.len());
            self.blank(start, from);
        }
    }

    fn token(&self, at: usize) -> Option<Token> {
        use Language::{Go, Java, JavaScript, Kotlin, Python, Ruby, Rust, TypeScript};
        let rest = &self.raw[at..];
        let until =
            |end: &[u8]| memmem::find(rest, end).map_or(self.raw.len(), |length| at + length + end.len());
        match (self.language, rest) {
            (Ruby, [b'=', b'b', b'e', b'g', b'i', b'n', ..]) if at == 0 || self.raw[at - 1] == b'\n' => {
                Some(Token::Comment(until(b"\n=end")))
            }
            (Ruby, [b'<', b'<', b'~' | b'-', ..]) => self.heredoc(at),
            (Python | Ruby, [b'#', ..]) => Some(Token::Comment(self.line_end(at))),
            (Ruby, [b'/', ..]) => self.regular_expression(at),
            (language, [b'/', b'/', ..]) if language != Python => Some(Token::Comment(self.line_end(at))),
            (language, [b'/', b'*', ..]) if language != Python => Some(Token::Comment(until(b"*/"))),
            (JavaScript | TypeScript, [b'/', ..]) => self.regular_expression(at),
            (Python, [b'"', b'"', b'"', ..] | [b'\'', b'\'', b'\'', ..]) => {
                let literal @ Token::Text(_, _, end) = self.literal(at, 3, &rest[..3], true, true)? else {
                    return None;
                };
                Some(if self.is_statement(at) { Token::Comment(end) } else { literal })
            }
            (Java | Kotlin, [b'"', b'"', b'"', ..]) => self.literal(at, 3, &rest[..3], false, true),
            (Go, [b'`', ..]) => self.literal(at, 1, b"`", false, true),
            (JavaScript | TypeScript, [b'`', ..]) => self.literal(at, 1, b"`", true, true),
            (Rust, [b'"', ..]) => {
                let hashes = self.raw[..at].iter().rev().take_while(|byte| **byte == b'#').count();
                let is_raw = self.raw[..at - hashes].ends_with(b"r");
                self.literal(at, 1, &[b"\"", &self.raw[at - hashes..at]].concat(), !is_raw, true)
            }
            // Any other apostrophe starts a lifetime.
            (Rust, [b'\'', b'\\', ..] | [b'\'', _, b'\'', ..]) => self.literal(at, 1, b"'", true, false),
            (language, [b'"' | b'\'', ..]) if language != Rust => {
                self.literal(at, 1, &rest[..1], true, false)
            }
            _ => None,
        }
    }

    /// Reads a literal whose opening delimiter has `open` bytes.
    fn literal(
        &self,
        at: usize,
        open: usize,
        close: &[u8],
        escapes: bool,
        is_multiline: bool,
    ) -> Option<Token> {
        let mut to = at + open;
        loop {
            match self.raw.get(to)? {
                b'\\' if escapes => to += 2,
                b'\n' if !is_multiline => return None,
                _ if self.raw[to..].starts_with(close) => {
                    return Some(Token::Text(at + open, to, to + close.len()));
                }
                _ => to += 1,
            }
        }
    }

    /// A slash starts a regular expression where an operand is expected.
    fn regular_expression(&self, at: usize) -> Option<Token> {
        let previous = self.bare[..at].trim_ascii_end().last()?;
        b"(,=:[!&|?{;~".contains(previous).then(|| self.literal(at, 1, b"/", true, false))?
    }

    /// Reads Ruby's `<<~SQL`, whose contents start on the next line.
    fn heredoc(&self, at: usize) -> Option<Token> {
        let rest = &self.raw[at + 3..];
        let rest = rest.strip_prefix(b"'").unwrap_or(rest);
        let tag = &rest[..rest.iter().position(|byte| !byte.is_ascii_uppercase() && *byte != b'_')?];
        let from = self.line_end(at);
        let mut to = from;
        for line in self.raw[from..].split_inclusive(|byte| *byte == b'\n').take_while(|_| !tag.is_empty()) {
            if line.trim_ascii() == tag {
                return Some(Token::Text(from, to, to));
            }
            to += line.len();
        }
        None
    }

    /// Whether a Python literal is a statement of its own, and therefore a docstring.
    fn is_statement(&self, at: usize) -> bool {
        let before = self.bare[..at].strip_suffix(b"r").unwrap_or(&self.bare[..at]);
        let code = before.trim_ascii_end();
        code.last().is_none_or(|last| before[code.len()..].contains(&b'\n') && !b"(,=[{+%\\".contains(last))
    }
}
