//! Separates the comments and string literals of a source file from its code.
//!
//! This is not a parser. A quote that is not closed on its line is ordinary code, so a misread character
//! affects only that line.

use std::{cell::OnceCell, ops::Range};

use fencedlock_catalog::systems::Language;
use memchr::{memchr, memmem};

/// Three views of a file, with the same byte offsets.
pub(super) struct SourceText<'a> {
    pub(super) language: Language,
    pub(super) raw: &'a [u8],
    /// The file with comments and inline tests replaced by spaces.
    pub(super) code: Vec<u8>,
    /// Like `code`, with the contents of string literals replaced by [`IN_STRING`].
    pub(super) bare: Vec<u8>,
    /// The offset of each opening bracket in ascending order, and that of its closing bracket.
    brackets: OnceCell<Vec<(usize, Option<usize>)>>,
    /// The hash and offset of each word in `bare`, sorted.
    words: OnceCell<Vec<(u32, u32)>>,
    newlines: OnceCell<Vec<usize>>,
    /// The start of each line of code, and the index of the nearest line above it with less indentation.
    outline: OnceCell<Vec<(usize, Option<usize>)>>,
    /// The offset of the first pointcut, and the annotation that it intercepts.
    pub(super) pointcut: OnceCell<Option<(usize, String)>>,
}

/// The number of bytes around a position that count as its line, so that long lines take linear time.
const LINE_WINDOW: usize = 2000;
/// The maximum number of enclosing lines that are considered.
const MAX_NESTING: usize = 64;
/// The maximum length of a here document.
const MAX_HEREDOC_BYTES: usize = 64 << 10;

pub(super) fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn hash(word: &[u8]) -> u32 {
    word.iter().fold(0, |hash, byte| {
        hash.wrapping_mul(31).wrapping_add(u32::from(*byte))
    })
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
        let mut text = Self {
            language,
            raw,
            code: raw.to_vec(),
            bare: raw.to_vec(),
            brackets: OnceCell::new(),
            words: OnceCell::new(),
            newlines: OnceCell::new(),
            outline: OnceCell::new(),
            pointcut: OnceCell::new(),
        };

        if language.is_queries() {
            text.read_queries();
            return text;
        }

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

    /// The number of the line around `at`, from 1.
    pub(super) fn line(&self, at: usize) -> u32 {
        let newlines = self
            .newlines
            .get_or_init(|| memchr::memchr_iter(b'\n', self.raw).collect());
        u32::try_from(newlines.partition_point(|newline| *newline < at) + 1).unwrap_or(u32::MAX)
    }

    /// The offset at which the line around `at` starts.
    pub(super) fn line_start(&self, at: usize) -> usize {
        let from = at.saturating_sub(LINE_WINDOW);
        memchr::memrchr(b'\n', &self.raw[from..at]).map_or(from, |newline| from + newline + 1)
    }

    /// The offset at which the line around `at` ends.
    pub(super) fn line_end(&self, at: usize) -> usize {
        let to = self.raw.len().min(at + LINE_WINDOW);
        memchr(b'\n', &self.raw[at..to]).map_or(to, |length| at + length)
    }

    /// The last line of code up to `at`, and then each line above it that has less indentation.
    pub(super) fn enclosing_lines(&self, at: usize) -> impl Iterator<Item = Range<usize>> {
        let outline = self.outline.get_or_init(|| {
            let (mut lines, mut open) = (Vec::new(), Vec::<(usize, usize)>::new());
            let mut start = 0;
            for end in memchr::memchr_iter(b'\n', self.raw).chain([self.raw.len()]) {
                let content = self.bare[start..end].trim_ascii_start();
                // A closing bracket or an opening brace continues a signature that began on an earlier line.
                if content
                    .first()
                    .is_some_and(|first| ![IN_STRING, b')', b'}', b'{'].contains(first))
                {
                    let indentation = end - start - content.len();
                    open.truncate(open.partition_point(|(_, outer)| *outer < indentation));
                    lines.push((start, open.last().map(|(index, _)| *index)));
                    open.push((lines.len() - 1, indentation));
                }
                start = end + 1;
            }
            lines
        });

        let own = outline
            .partition_point(|(start, _)| *start <= at)
            .checked_sub(1);
        std::iter::successors(own, |index| outline[*index].1)
            .take(MAX_NESTING)
            .map(|index| outline[index].0..self.line_end(outline[index].0))
    }

    /// The offset of the bracket that closes the one at `open`, less than `limit` bytes later.
    pub(super) fn closing_bracket(&self, open: usize, limit: usize) -> Option<usize> {
        let brackets = self.brackets.get_or_init(|| {
            let (mut pairs, mut unclosed) = (Vec::new(), Vec::new());
            for (at, byte) in self.bare.iter().enumerate() {
                if matches!(byte, b'(' | b'[' | b'{') {
                    unclosed.push(pairs.len());
                    pairs.push((at, None));
                } else if matches!(byte, b')' | b']' | b'}')
                    && let Some(index) = unclosed.pop()
                {
                    pairs[index].1 = Some(at);
                }
            }
            pairs
        });

        let index = brackets.binary_search_by_key(&open, |(at, _)| *at).ok()?;
        brackets[index].1.filter(|close| close - open < limit)
    }

    /// The offsets of a whole word outside comments and strings, in ascending order.
    pub(super) fn occurrences<'s>(&'s self, word: &'s [u8]) -> impl Iterator<Item = usize> + 's {
        self.occurrences_from(word, 0)
    }

    /// The occurrences from an offset on.
    pub(super) fn occurrences_from<'s>(
        &'s self,
        word: &'s [u8],
        from: usize,
    ) -> impl Iterator<Item = usize> + 's {
        let words = self.words.get_or_init(|| {
            let (mut words, mut at) = (Vec::new(), 0);
            for word in self.bare.split(|byte| !is_word(*byte)) {
                if !word.is_empty() {
                    words.extend(u32::try_from(at).map(|at| (hash(word), at)));
                }
                at += word.len() + 1;
            }
            words.sort_unstable();
            words
        });

        let wanted = hash(word);
        let same_hash = words
            [words.partition_point(|(hash, at)| (*hash, *at as usize) < (wanted, from))..]
            .iter();
        same_hash
            .take_while(move |(hash, _)| *hash == wanted)
            .map(|(_, at)| *at as usize)
            .filter(move |at| {
                self.bare[*at..]
                    .strip_prefix(word)
                    .is_some_and(|rest| !rest.first().copied().is_some_and(is_word))
            })
    }

    /// Treats a file of queries as one string with comments.
    fn read_queries(&mut self) {
        self.bare.fill(IN_STRING);

        let mut at = 0;
        while let Some(skipped) = memchr::memchr3(b'-', b'/', b'<', &self.raw[at..]) {
            at += skipped;
            let rest = &self.raw[at..];
            let end: &[u8] = match rest {
                [b'<', b'!', b'-', b'-', ..] => b"-->",
                [b'-', b'-', ..] => b"\n",
                [b'/', b'*', ..] => b"*/",
                _ => b"",
            };

            let length = memmem::find(rest, end).map_or(rest.len(), |length| length + end.len());
            self.blank(at, at + length);
            at += length.max(1);
        }
    }

    fn blank(&mut self, from: usize, to: usize) {
        for at in (from..to).filter(|at| self.raw[*at] != b'\n') {
            (self.code[at], self.bare[at]) = (b' ', b' ');
        }
    }

    fn blank_test_items(&mut self) {
        let mut from = 0;
        while let Some(start) =
            memmem::find(&self.bare[from..], b"#[cfg(test)]").map(|at| from + at)
        {
            let Some(body) = memchr::memchr2(b'{', b';', &self.bare[start..]) else {
                return;
            };

            from = match self.bare[start + body] {
                b';' => start + body,
                _ => self
                    .closing_bracket(start + body, usize::MAX)
                    .unwrap_or(self.raw.len()),
            };
            self.blank(start, from);
        }

        self.brackets.take();
    }

    fn token(&self, at: usize) -> Option<Token> {
        use Language::{CSharp, Go, Java, JavaScript, Kotlin, Php, Python, Ruby, Rust, TypeScript};

        let rest = &self.raw[at..];
        let until = |end: &[u8]| {
            memmem::find(rest, end).map_or(self.raw.len(), |length| at + length + end.len())
        };
        let line_comment = || {
            Some(Token::Comment(
                memchr(b'\n', rest).map_or(self.raw.len(), |length| at + length),
            ))
        };

        match (self.language, rest) {
            (Ruby, [b'=', b'b', b'e', b'g', b'i', b'n', ..])
                if at == 0 || self.raw[at - 1] == b'\n' =>
            {
                Some(Token::Comment(until(b"\n=end")))
            }
            (Ruby, [b'<', b'<', b'~' | b'-', ..]) | (Php, [b'<', b'<', b'<', ..]) => {
                self.heredoc(at)
            }
            (Php, [b'#', b'[', ..]) => None,
            (Python | Ruby | Php | CSharp, [b'#', ..]) => line_comment(),
            (Ruby, [b'/', ..]) => self.regular_expression(at),
            (language, [b'/', b'/', ..]) if language != Python => line_comment(),
            (language, [b'/', b'*', ..]) if language != Python => {
                Some(Token::Comment(until(b"*/")))
            }
            (JavaScript | TypeScript, [b'/', ..]) => self.regular_expression(at),
            (Python, [b'"', b'"', b'"', ..] | [b'\'', b'\'', b'\'', ..]) => {
                self.python_triple_quoted(at)
            }
            (CSharp, [b'"', ..])
                if self.raw[..at].ends_with(b"@") || self.raw[..at].ends_with(b"@$") =>
            {
                self.verbatim(at)
            }
            (Java | Kotlin | CSharp, [b'"', b'"', b'"', ..]) => {
                self.literal(at, 3, &rest[..3], false, true)
            }
            (Php, [b'"' | b'\'', ..]) => self.literal(at, 1, &rest[..1], true, true),
            (Go, [b'`', ..]) => self.literal(at, 1, b"`", false, true),
            (JavaScript | TypeScript, [b'`', ..]) => self.literal(at, 1, b"`", true, true),
            (Rust, [b'"', ..]) => self.rust_string(at),
            // Any other apostrophe starts a lifetime.
            (Rust, [b'\'', b'\\', ..] | [b'\'', _, b'\'', ..]) => {
                self.literal(at, 1, b"'", true, false)
            }
            (language, [b'"' | b'\'', ..]) if language != Rust => {
                self.literal(at, 1, &rest[..1], true, false)
            }
            _ => None,
        }
    }

    /// A Python string in triple quotes. One that is a statement of its own is a docstring, and counts as a comment.
    fn python_triple_quoted(&self, at: usize) -> Option<Token> {
        let rest = &self.raw[at..];
        let literal @ Token::Text(_, _, end) = self.literal(at, 3, &rest[..3], true, true)? else {
            return None;
        };

        Some(if self.is_statement(at) {
            Token::Comment(end)
        } else {
            literal
        })
    }

    /// A Rust string whose opening quote is at `at`. It can be raw, as in `r#"…"#`.
    fn rust_string(&self, at: usize) -> Option<Token> {
        let hashes = self.raw[..at]
            .iter()
            .rev()
            .take_while(|byte| **byte == b'#')
            .count();
        let is_raw = self.raw[..at - hashes].ends_with(b"r");

        self.literal(
            at,
            1,
            &[b"\"", &self.raw[at - hashes..at]].concat(),
            !is_raw,
            true,
        )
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

    /// Reads a verbatim string of C#, in which a quote is doubled.
    fn verbatim(&self, at: usize) -> Option<Token> {
        let mut to = at + 1;
        loop {
            to += memchr(b'"', &self.raw[to..])?;
            if self.raw.get(to + 1) != Some(&b'"') {
                return Some(Token::Text(at + 1, to, to + 1));
            }
            to += 2;
        }
    }

    /// A slash starts a regular expression where an operand is expected.
    fn regular_expression(&self, at: usize) -> Option<Token> {
        let previous = self.bare[..at].trim_ascii_end().last()?;
        b"(,=:[!&|?{;~"
            .contains(previous)
            .then(|| self.literal(at, 1, b"/", true, false))?
    }

    /// Reads Ruby's `<<~SQL` or PHP's `<<<SQL`, whose contents start on the next line.
    fn heredoc(&self, at: usize) -> Option<Token> {
        let rest = &self.raw[at + 3..];
        let rest = rest.strip_prefix(b"'").unwrap_or(rest);
        let tag = &rest[..rest
            .iter()
            .position(|byte| !byte.is_ascii_uppercase() && *byte != b'_')?];

        let from = self.line_end(at);
        let mut to = from;
        let rest = &self.raw[from..self.raw.len().min(from + MAX_HEREDOC_BYTES)];
        for line in rest
            .split_inclusive(|byte| *byte == b'\n')
            .take_while(|_| !tag.is_empty())
        {
            let after = line.trim_ascii().strip_prefix(tag);
            if after.is_some_and(|after| after.first().is_none_or(|next| b";,)".contains(next))) {
                return Some(Token::Text(from, to, to));
            }
            to += line.len();
        }

        None
    }

    /// Whether a Python literal is a statement of its own, and therefore a docstring.
    fn is_statement(&self, at: usize) -> bool {
        let before = self.bare[..at]
            .strip_suffix(b"r")
            .unwrap_or(&self.bare[..at]);
        let code = before.trim_ascii_end();
        code.last().is_none_or(|last| {
            before[code.len()..].contains(&b'\n') && !b"(,=[{+%\\".contains(last)
        })
    }
}
