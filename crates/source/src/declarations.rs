//! Finds what a name was declared as in its own file: its type, its constructor or its value.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::Language;

use super::{
    lexer::SourceText,
    syntax::{LazyRegex, MAX_DISTANCE, compile, lossy},
};

impl SourceText<'_> {
    /// The expression that starts at `from`, up to the end of its statement or list item.
    pub(super) fn expression(&self, from: usize) -> Range<usize> {
        let start = self.bare.len() - self.bare[from..].trim_ascii_start().len();
        let mut at = start;

        while at - start < MAX_DISTANCE
            && let Some(byte) = self.bare.get(at)
        {
            let continues = || {
                self.bare[start..at].trim_ascii_end().ends_with(b"+")
                    || matches!(
                        self.bare[at..].trim_ascii_start().first(),
                        Some(b'+' | b'.')
                    )
            };
            match byte {
                b'(' | b'[' | b'{' => at = self.closing_bracket(at, MAX_DISTANCE).unwrap_or(at),
                b';' | b',' | b')' | b']' | b'}' => break,
                b'\n' if !continues() => break,
                _ => {}
            }
            at += 1;
        }

        start..start + self.bare[start..at].trim_ascii_end().len()
    }

    /// The value that is assigned to the name that ends at `end`, with or without a type.
    pub(super) fn assigned_value(&self, end: usize) -> Option<Range<usize>> {
        static ASSIGNMENT: LazyRegex = LazyLock::new(|| {
            compile(r"\A(?: *:| *\|\|| *\?\?|[?!]?: *[\w.<>\[\]&' |?]+| +[\w.*]*\w)? *=[^=>~]")
        });
        // Matches Go's `value, err := …`. In other languages, the same text is an argument followed by a
        // keyword argument.
        static WITH_ERROR: LazyRegex = LazyLock::new(|| compile(r"\A, \w+ :? *=[^=]"));

        let rest = &self.bare[end..self.bare.len().min(end + 128)];
        let pattern = if self.language == Language::Go && rest.starts_with(b",") {
            &WITH_ERROR
        } else {
            &ASSIGNMENT
        };

        let found = pattern.as_ref()?.find(rest)?;

        Some(self.expression(end + found.end() - 1)).filter(|value| !value.is_empty())
    }

    /// The type that is written before or after a name.
    fn declared_type(&self, name: Range<usize>) -> Option<String> {
        static BEFORE: LazyRegex =
            LazyLock::new(|| compile(r"\b([A-Z][\w.\\]*(?:<.*>)?)\??\s+\$?\z"));
        static AFTER: LazyRegex = LazyLock::new(|| compile(r"\A[?!]?: *([\w.:<>\[\]&' |]+)"));
        static GO: LazyRegex = LazyLock::new(|| compile(r"\A +\*?([\w.]+)"));

        let after = &self.code[name.end..self.line_end(name.end)];
        let (pattern, text) = match self.language {
            Language::Java | Language::CSharp | Language::Php => {
                let before = &self.code[self.line_start(name.start)..name.start];
                (&BEFORE, before.rsplit(|byte| b",(;".contains(byte)).next()?)
            }
            Language::Go => (&GO, after),
            _ => (&AFTER, after),
        };

        Some(lossy(pattern.as_ref()?.captures(text)?.get(1)?.as_bytes()))
    }

    /// The types and initial values of the name at an offset. For an accessor, that is the start of its code.
    pub(super) fn declarations_at(&self, at: usize, length: usize) -> Vec<String> {
        let end = at + length;
        let head =
            |range: Range<usize>| lossy(&self.bare[range.start..range.end.min(range.start + 120)]);

        let line = self.line_start(at)..self.line_end(end);
        if self.defined_function(line.clone()) == Some(at..end) {
            let body = self.function(&(at..end)).body;
            return vec![head(line.start..body.end)];
        }

        // The arguments of a constructor say nothing about its type.
        let value = self.assigned_value(end).map(head);
        let value = value.map(|value| {
            value
                .split(['(', '{'])
                .next()
                .unwrap_or_default()
                .to_owned()
        });

        let entered = self.bare[line.start..at]
            .ends_with(b" as ")
            .then(|| head(line.start..at));

        [self.declared_type(at..end), value, entered]
            .into_iter()
            .flatten()
            .collect()
    }

    /// Whether other files can use the name at an offset: it is outside any function, or a field.
    pub(super) fn is_shared(&self, at: usize) -> bool {
        let before = &self.bare[..at];
        [&b"self."[..], b"this.", b"this->", b"@"]
            .iter()
            .any(|field| before.ends_with(field))
            || self
                .scope(at)
                .definitions
                .iter()
                .all(|name| name.start == at)
    }
}
