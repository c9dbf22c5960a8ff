//! Finds a call's arguments and its enclosing function, by brackets and indentation.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use regex::bytes::{Regex, RegexBuilder};

use super::{
    lexer::{IN_STRING, SourceText, is_word},
    names,
};

/// The maximum number of bytes that are searched for the end of a call or the start of a function.
pub(super) const MAX_DISTANCE: usize = 32 << 10;

/// Compiles a pattern for ASCII code, in which `^` and `$` match at each line.
pub(super) fn compile(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(pattern)
        .unicode(false)
        .multi_line(true)
        .build()
        .ok()
}

/// A regular expression of this module's own, compiled when it is first used.
pub(super) type LazyRegex = LazyLock<Option<Regex>>;

pub(super) fn is_match(pattern: &LazyRegex, text: impl AsRef<[u8]>) -> bool {
    pattern
        .as_ref()
        .is_some_and(|pattern| pattern.is_match(text.as_ref()))
}

pub(super) fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The range of the first group that matched in a line that starts at `offset`.
fn first_group(pattern: &LazyRegex, line: &[u8], offset: usize) -> Option<Range<usize>> {
    let groups = pattern.as_ref()?.captures(line)?;
    groups
        .iter()
        .skip(1)
        .flatten()
        .next()
        .map(|name| offset + name.start()..offset + name.end())
}

/// The function and type around a position.
#[derive(Clone, Debug, Default)]
pub(super) struct CodeScope {
    pub(super) function: Option<String>,
    pub(super) owner: Option<String>,
    /// The offset at which the function starts.
    pub(super) start: usize,
    /// The names of all enclosing functions, the innermost first.
    pub(super) definitions: Vec<Range<usize>>,
    /// The line that declares `owner`, which names its supertypes.
    pub(super) owner_line: Range<usize>,
}

impl SourceText<'_> {
    /// The identifier that ends at `end`.
    pub(super) fn word_before(&self, end: usize) -> Range<usize> {
        end - self.bare[..end]
            .iter()
            .rev()
            .take_while(|byte| is_word(**byte))
            .count()..end
    }

    /// The end of the identifier at `at`.
    pub(super) fn word_end(&self, at: usize) -> usize {
        at + self.bare[at..]
            .iter()
            .take_while(|byte| is_word(**byte))
            .count()
    }

    /// The argument list of the function whose name ends at `at`, or `None` if it is not called there.
    pub(super) fn argument_list(&self, at: usize) -> Option<Range<usize>> {
        let rest = &self.bare[at..self.bare.len().min(at + 128)];
        let between = |open: usize| {
            let close = self
                .closing_bracket(open, MAX_DISTANCE)
                .unwrap_or_else(|| self.line_end(open));
            Some(open + 1..close)
        };

        match (self.language, rest) {
            (Language::Ruby, [b'!' | b'?', b'!' | b'?', ..])
            | (Language::Ruby | Language::Kotlin, [b' ', b'{', ..]) => Some(at..at),
            (Language::Ruby, [b'!' | b'?', ..]) => self.argument_list(at + 1).or(Some(at..at)),
            (_, [b'(', ..]) | (Language::Go | Language::Rust, [b'{', ..]) => between(at),
            (
                Language::Java | Language::Kotlin | Language::TypeScript | Language::CSharp,
                [b'<', ..],
            ) => between(at + memchr::memmem::find(rest, b">(")? + 1),
            (Language::Ruby, [b' ', first, ..]) if is_word(*first) || b":@\"'".contains(first) => {
                let line = &self.bare[at..self.line_end(at)];
                let is_condition = [&b" if "[..], b" unless ", b" and ", b" or "]
                    .iter()
                    .any(|word| line.starts_with(word));
                (!is_condition)
                    .then(|| at..at + memchr::memmem::find(line, b" do").unwrap_or(line.len()))
            }
            _ => None,
        }
    }

    /// The name before the dot or arrow that precedes `at`: a variable, a field, a type or a called function.
    pub(super) fn receiver(&self, at: usize) -> Option<Range<usize>> {
        let from = at.saturating_sub(256);
        let before = self.bare[from..at].trim_ascii_end();
        let arrow = (self.language == Language::Php).then_some(&b"->"[..]);
        let before = [&b"."[..], b"::"]
            .into_iter()
            .chain(arrow)
            .find_map(|dot| before.strip_suffix(dot))?;

        let mut depth = 0;
        let last = before.iter().rposition(|byte| {
            depth += i32::from(b")]".contains(byte)) - i32::from(b"([".contains(byte));
            depth == 0 && is_word(*byte)
        });

        Some(last.map_or(at..at, |last| self.word_before(from + last + 1)))
    }

    /// The enclosing type, if the name at `at` is written as a member of it.
    pub(super) fn own_type(&self, at: usize) -> Option<String> {
        let CodeScope {
            owner, owner_line, ..
        } = self.scope(at);
        let is_member = match self.receiver(at).map(|receiver| self.text(receiver)) {
            None => self.has_implicit_this(),
            Some(receiver) => {
                names::is_self(&receiver)
                    || self.bare[owner_line].starts_with(format!("func ({receiver} ").as_bytes())
            }
        };
        owner.filter(|_| is_member)
    }

    /// Whether a method can call another of its type without a receiver.
    pub(super) fn has_implicit_this(&self) -> bool {
        matches!(
            self.language.family(),
            Language::Java | Language::CSharp | Language::Ruby
        )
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
        parts
            .into_iter()
            .map(trim)
            .filter(|part| !part.is_empty())
            .collect()
    }

    /// Whether the name at this range is being declared or imported instead of called.
    pub(super) fn is_declaration(&self, name: &Range<usize>) -> bool {
        static IMPORT: LazyRegex =
            LazyLock::new(|| compile(r"^\s*(import|from|use|class|module)\s"));
        // `defined_function` misses a method whose parameters have such defaults as `this.size`.
        static METHOD: LazyRegex = LazyLock::new(|| compile(r"\A\s*\w+\([^()]*\)\s*\{"));

        let line = self.line_start(name.start)..self.line_end(name.end);
        let is_method = self.language.family() == Language::JavaScript
            && self.bare[line.start..name.start].trim_ascii().is_empty()
            && is_match(&METHOD, &self.bare[line.clone()]);
        let before = self.bare[line.start..name.start].trim_ascii();
        let is_constructor = match (self.language, before) {
            (Language::Java, b"public" | b"protected" | b"private") => true,
            (Language::Java | Language::CSharp, b"") => {
                self.bare[name.start].is_ascii_uppercase()
                    && self.scope(name.start).owner == Some(self.text(name.clone()))
            }
            (Language::JavaScript | Language::TypeScript, b"") => {
                self.bare[name.clone()] == *b"constructor"
            }
            // Kotlin and C# can declare the parameters with the class.
            _ => before.ends_with(b" class"),
        };

        is_method
            || is_constructor
            || is_match(&IMPORT, &self.bare[line.clone()])
            || self.defined_function(line).as_ref() == Some(name)
    }

    /// The name of the function that a line defines or declares.
    pub(super) fn defined_function(&self, line: Range<usize>) -> Option<Range<usize>> {
        static KEYWORD: LazyRegex = LazyLock::new(|| {
            compile(r"\b(?:def|fn|fun|func|function\*?)\s+(?:<.*?>\s*|\(.*?\)\s*)?(?:\w+\.)?(\w+)")
        });
        static JAVA: LazyRegex = LazyLock::new(|| {
            compile(
                r"^\s*(?:[\w<>\[\],.?@]+\s+)*(?:void|boolean|int|long|[A-Z][\w<>\[\],.]*)\s+(\w+)\(",
            )
        });
        // A method, its signature in an interface, or a function that is assigned to a name.
        static SCRIPT: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"^\s*(?:(?:public|private|protected|static|async|abstract|override)\s+)+(\w+)\s*[<(]",
                r"|^\s*(\w+)(?:<.*>)?\((?:\w+\??:\s|[\w\s,={}]*\)\s*[{:])",
                r"|(\w+)\s*[=:]\s*(?:async\s*)?(?:function\b|(?:<.*>)?\((?:[^()]*$|.*=>))",
            ))
        });
        // A method of an interface, or a constant that holds a query.
        static GO: LazyRegex = LazyLock::new(|| {
            compile(r"^\s*(\w+)\((?:(?:\w+, )*\w+ [\w*\[]|context\.Context\b)|^const (\w+) = `")
        });
        static CSHARP: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"^\s*(?:(?:public|private|protected|internal|static|async|override|virtual)\s+)+",
                r"(?:(?:\([^()]*\)|[\w.]+(?:<.*?>)?[\[\]?]*)\s+)?(\w+)(?:<[^()]*>)?\(",
                r"|^\s*(?:void|bool|int|long|string|[A-Z][\w.]*(?:<.*?>)?\??)\s+(\w+)(?:<[^()]*>)?\(",
            ))
        });
        static CSHARP_TYPE: LazyRegex =
            LazyLock::new(|| compile(r"\b(?:class|record|struct)\s+[A-Z]\w+"));
        static PHP: LazyRegex = LazyLock::new(|| compile(r"\bfunction\s+&?(\w+)\s*\("));

        let text = &self.bare[line.clone()];
        let find = |pattern| first_group(pattern, text, line.start);
        let name = match self.language {
            Language::Java => find(&KEYWORD).or_else(|| find(&JAVA)),
            Language::JavaScript | Language::TypeScript => find(&KEYWORD).or_else(|| find(&SCRIPT)),
            Language::Go => find(&KEYWORD)
                .filter(|_| text.starts_with(b"func"))
                .or_else(|| find(&GO)),
            Language::CSharp => find(&CSHARP).filter(|_| !is_match(&CSHARP_TYPE, text)),
            Language::Php => find(&PHP),
            _ => find(&KEYWORD),
        };

        name.filter(|name| {
            !matches!(
                &self.bare[name.clone()],
                b"if" | b"for" | b"while" | b"switch" | b"catch"
            )
        })
    }

    /// The name that sqlc, a similar tool or MyBatis gives to the query around `at`.
    pub(super) fn query_name(&self, at: usize) -> Option<String> {
        static NAME: LazyRegex = LazyLock::new(|| {
            compile(r#"--\s*:?name:?\s+(\w+)|<(?:select|update|insert)\s[^>]*?\bid\s*=\s*"(\w+)"#)
        });

        let from = at.saturating_sub(4096);
        let outside = self.bare[from..at]
            .iter()
            .rposition(|byte| *byte != IN_STRING);
        let from = outside
            .filter(|_| !self.language.is_queries())
            .map_or(from, |outside| from + outside);

        let last = NAME.as_ref()?.captures_iter(&self.raw[from..at]).last()?;
        last.iter()
            .skip(1)
            .flatten()
            .next()
            .map(|name| lossy(name.as_bytes()))
    }

    /// Finds the enclosing definitions by walking up to lines with less indentation.
    pub(super) fn scope(&self, at: usize) -> CodeScope {
        static OWNER: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"\b(?:class|module|object|trait|interface|impl(?:<.*?>)?(?:\s.*\sfor)?)\s+(?:\w+::)*(\w+)",
                r"|^func \((?:\w+ )?\*?(\w+)",
            ))
        });

        if self.language.is_queries() {
            return CodeScope {
                function: self.query_name(at),
                ..CodeScope::default()
            };
        }

        let mut scope = CodeScope {
            start: self.line_start(at),
            ..CodeScope::default()
        };
        for line in self.enclosing_lines(at) {
            // A search of the function's body takes time for each call in it.
            if at.saturating_sub(line.end) < MAX_DISTANCE {
                let defined = self.defined_function(line.clone());
                if scope.function.is_none() {
                    (scope.function, scope.start) =
                        (defined.clone().map(|name| self.text(name)), line.start);
                }
                scope.definitions.extend(defined);
            }

            scope.owner = first_group(&OWNER, &self.bare[line.clone()], line.start)
                .map(|name| self.text(name));
            scope.owner_line = line;
            if scope.owner.is_some() {
                break;
            }
        }

        scope
    }

    /// Whether the name at `at` is in an annotation, a decorator or an attribute.
    pub(super) fn is_in_annotation(&self, at: usize) -> bool {
        match self.bare[self.line_start(at)..at].trim_ascii_start() {
            [b'@', ..] => self.language != Language::Ruby,
            [b'[', ..] => self.language == Language::CSharp,
            [b'#', b'[', ..] => true,
            _ => false,
        }
    }

    /// The name of the function that an annotation at `at` belongs to.
    pub(super) fn annotated_function(&self, at: usize) -> Option<Range<usize>> {
        const MAX_LINES: usize = 16;

        let next = |line: &Range<usize>| {
            (line.end < self.raw.len()).then(|| line.end + 1..self.line_end(line.end + 1))
        };
        let first = self
            .is_in_annotation(at)
            .then(|| self.line_start(at)..self.line_end(at));

        std::iter::successors(first, next)
            .take(MAX_LINES)
            .find_map(|line| self.defined_function(line))
    }

    /// The function that contains the code at `at`, or that an annotation there belongs to.
    pub(super) fn function_name(&self, at: usize) -> Option<String> {
        self.annotated_function(at)
            .map(|name| self.text(name))
            .or_else(|| self.scope(at).function)
    }

    /// The variable or field that receives the result of the call at `at`.
    pub(super) fn assigned_name(&self, at: usize) -> Option<String> {
        static TARGET: LazyRegex = LazyLock::new(|| {
            compile(r"(\w+)(?:, \w+)*(?:[?!]?: *[\w.<>\[\] |?]+?)? *(?::|\|\||\?\?)?=(?:[^=>]|\z)")
        });

        let start = self.line_start(at);
        // The value can begin on the next line.
        let is_continued = self.bare[start.saturating_sub(8)..start]
            .trim_ascii_end()
            .ends_with(b"=");
        let start = if is_continued {
            self.line_start(start - 1)
        } else {
            start
        };

        first_group(&TARGET, &self.bare[start..at], start).map(|name| self.text(name))
    }

    /// The code in a range, with its strings.
    pub(super) fn text(&self, range: Range<usize>) -> String {
        lossy(&self.code[range])
    }
}
