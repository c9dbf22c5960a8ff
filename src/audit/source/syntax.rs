//! Finds a call's arguments and its enclosing function, by brackets and indentation.

use std::{ops::Range, sync::LazyLock};

use regex::bytes::{Regex, RegexBuilder};

use super::lexer::{IN_STRING, SourceText};
use crate::systems::Language;

/// The maximum number of bytes that are searched for the end of a call or the start of a function.
const MAX_DISTANCE: usize = 32 << 10;

/// Compiles a pattern for ASCII code, in which `^` and `$` match at each line.
pub(super) fn compile(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern).unicode(false).multi_line(true).build().ok()
}

pub(super) fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

pub(super) fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The names that matched a regular expression's groups.
fn first_group(pattern: &LazyLock<Option<Regex>>, line: &[u8]) -> Option<String> {
    let groups = pattern.as_ref()?.captures(line)?;
    groups.iter().skip(1).flatten().next().map(|name| lossy(name.as_bytes()))
}

/// The function and type around a position.
#[derive(Clone, Debug, Default)]
pub(super) struct Scope {
    pub(super) function: Option<String>,
    pub(super) owner: Option<String>,
    /// The offset at which the function starts.
    pub(super) start: usize,
}

impl SourceText<'_> {
    /// The identifier that ends at `end`.
    pub(super) fn word_before(&self, end: usize) -> Range<usize> {
        end - self.bare[..end].iter().rev().take_while(|byte| is_word(**byte)).count()..end
    }

    /// The end of the identifier at `at`.
    pub(super) fn word_end(&self, at: usize) -> usize {
        at + self.bare[at..].iter().take_while(|byte| is_word(**byte)).count()
    }

    /// The argument list of the function whose name ends at `at`, or `None` if it is not called there.
    pub(super) fn argument_list(&self, at: usize) -> Option<Range<usize>> {
        let rest = &self.bare[at..self.bare.len().min(at + 128)];
        let between = |open: usize| {
            let close = self.closing_bracket(open, MAX_DISTANCE).unwrap_or_else(|| self.line_end(open));
            Some(open + 1..close)
        };
        match (self.language, rest) {
            (Language::Ruby, [b'!' | b'?', ..]) => self.argument_list(at + 1).or(Some(at..at)),
            (_, [b'(', ..]) | (Language::Go | Language::Rust, [b'{', ..]) => between(at),
            (Language::Java | Language::Kotlin | Language::TypeScript, [b'<', ..]) => {
                between(at + memchr::memmem::find(rest, b">(")? + 1)
            }
            (Language::Ruby | Language::Kotlin, [b' ', b'{', ..]) => Some(at..at),
            (Language::Ruby, [b' ', first, ..]) if is_word(*first) || b":@\"'".contains(first) => {
                let line = &self.bare[at..self.line_end(at)];
                let is_condition =
                    [&b" if "[..], b" unless ", b" and ", b" or "].iter().any(|word| line.starts_with(word));
                (!is_condition).then(|| at..at + memchr::memmem::find(line, b" do").unwrap_or(line.len()))
            }
            _ => None,
        }
    }

    /// Splits a range at the separators outside brackets and strings, and trims the parts.
    pub(super) fn split(&self, range: Range<usize>, separator: u8) -> Vec<Range<usize>> {
        let mut parts = Vec::new();
        let (mut start, mut depth) = (range.start, 0);
        for at in range.clone() {
            let byte = self.bare[at];
            depth += i32::from(b"([{".contains(&byte)) - i32::from(b")]}".contains(&byte));
            if byte == separator && depth == 0 {
                parts.push(start..at);
                start = at + 1;
            }
        }
        parts.push(start..range.end);
        let trim = |part: Range<usize>| {
            let start = part.end - self.bare[part.clone()].trim_ascii_start().len();
            start..start + self.bare[part].trim_ascii().len()
        };
        parts.into_iter().map(trim).filter(|part| !part.is_empty()).collect()
    }

    /// Whether the name at this range is being declared or imported instead of called.
    pub(super) fn is_declaration(&self, name: &Range<usize>) -> bool {
        static IMPORT: LazyLock<Option<Regex>> =
            LazyLock::new(|| compile(r"^\s*(import|from|use|class|module)\s"));
        let line = self.line_start(name.start)..self.line_end(name.end);
        IMPORT.as_ref().is_some_and(|import| import.is_match(&self.bare[line.clone()]))
            || self
                .defined_function(line)
                .is_some_and(|defined| defined.as_bytes() == &self.bare[name.clone()])
    }

    /// The name of the function that a line defines or declares.
    fn defined_function(&self, line: Range<usize>) -> Option<String> {
        static KEYWORD: LazyLock<Option<Regex>> = LazyLock::new(|| {
            compile(r"\b(?:def|fn|fun|func|function\*?)\s+(?:<.*?>\s*|\(.*?\)\s*)?(?:\w+\.)?(\w+)")
        });
        static JAVA: LazyLock<Option<Regex>> = LazyLock::new(|| {
            compile(r"^\s*(?:[\w<>\[\],.?@]+\s+)*(?:void|boolean|int|long|[A-Z][\w<>\[\],.]*)\s+(\w+)\(")
        });
        // A method, its signature in an interface, or a function that is assigned to a name.
        static SCRIPT: LazyLock<Option<Regex>> = LazyLock::new(|| {
            compile(concat!(
                r"^\s*(?:(?:public|private|protected|static|async|abstract|override)\s+)+(\w+)\s*[<(]",
                r"|^\s*(\w+)(?:<.*>)?\((?:\w+\??:\s|[\w\s,={}]*\)\s*[{:])",
                r"|(\w+)\s*[=:]\s*(?:async\s*)?(?:function\b|(?:<.*>)?\((?:[^()]*$|.*=>))",
            ))
        });
        // A method of an interface, or a constant that holds a query.
        static GO: LazyLock<Option<Regex>> = LazyLock::new(|| {
            compile(r"^\s*(\w+)\((?:(?:\w+, )*\w+ [\w*\[]|context\.Context\b)|^const (\w+) = `")
        });
        let line = &self.bare[line];
        let name = first_group(&KEYWORD, line)
            .filter(|_| self.language != Language::Go || line.starts_with(b"func"));
        let name = name.or_else(|| match self.language {
            Language::Java => first_group(&JAVA, line),
            Language::JavaScript | Language::TypeScript => first_group(&SCRIPT, line),
            Language::Go => first_group(&GO, line),
            _ => None,
        });
        name.filter(|name| !["if", "for", "while", "switch", "catch"].contains(&name.as_str()))
    }

    /// Finds the enclosing definitions by walking up to lines with less indentation.
    pub(super) fn scope(&self, at: usize) -> Scope {
        static OWNER: LazyLock<Option<Regex>> = LazyLock::new(|| {
            compile(
                r"\b(?:class|module|object|impl(?:<.*?>)?(?:\s.*\sfor)?)\s+(?:\w+::)*(\w+)|^func \(\w+ \*?(\w+)",
            )
        });
        let mut scope = Scope::default();
        let mut depth = usize::MAX;
        let mut end = self.line_end(at);
        while scope.owner.is_none() && depth > 0 && at.saturating_sub(end) < MAX_DISTANCE {
            let start = self.line_start(end);
            let line = &self.bare[start..end];
            let content = line.trim_ascii_start();
            let indentation = line.len() - content.len();
            // A closing bracket or an opening brace continues a signature that began on an earlier line.
            if content.first().is_some_and(|first| ![IN_STRING, b')', b'}', b'{'].contains(first))
                && indentation < depth
            {
                depth = indentation;
                if scope.function.is_none() {
                    (scope.function, scope.start) = (self.defined_function(start..end), start);
                }
                scope.owner = first_group(&OWNER, line);
            }
            let Some(previous) = start.checked_sub(1) else { break };
            end = previous;
        }
        scope
    }
}
