//! Finds the matches of the patterns in one source file.

use std::{
    ops::Range,
    path::Path,
    sync::{Arc, LazyLock},
};

use fencedlock_catalog::systems::Language;
use regex::bytes::{Captures, Regex};

use super::{
    lexer::{IN_STRING, SourceText, is_word},
    mentions::{self, Mention},
    names,
    patterns::{Pattern, Patterns},
    syntax::{LazyRegex, compile, is_match, lossy},
};

/// A match that meets all conditions of its pattern that the file alone can show.
#[derive(Clone)]
pub struct Match {
    pub pattern: Arc<Pattern>,
    /// The end of the function's name.
    pub end: usize,
    pub arguments: Range<usize>,
    /// The text of the pattern's group `name`.
    pub(super) captured: Option<String>,
    /// Whether it is only a possible lock.
    pub(super) is_possible: bool,
}

/// A source file with its matches, the most specific patterns first.
pub struct FileScan {
    pub name: Arc<str>,
    pub language: Language,
    pub text: Vec<u8>,
    pub matches: Vec<Match>,
    /// The calls and definitions whose names suggest a lock.
    pub(super) mentions: Vec<Mention>,
}

impl std::fmt::Debug for FileScan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} with {} matches", self.name, self.matches.len())
    }
}

/// Converts each carriage return that ends a line by itself to a newline.
pub fn with_newlines(mut text: Vec<u8>) -> Vec<u8> {
    let lone: Vec<_> = memchr::memchr_iter(b'\r', &text)
        .filter(|at| text.get(at + 1) != Some(&b'\n'))
        .collect();
    for at in lone {
        text[at] = b'\n';
    }

    text
}

/// Whether a file is bundled JavaScript, which has no lines or names to report.
pub fn is_minified(language: Language, text: &[u8]) -> bool {
    language.family() == Language::JavaScript
        && text.len() > 16 << 10
        && text.len() > 500 * memchr::memchr_iter(b'\n', text).count()
}

/// Matches a file against the patterns.
pub fn scan(patterns: &Patterns, language: Language, file: &Arc<str>, raw: Vec<u8>) -> FileScan {
    let allows = |condition: &Option<Regex>, text: &[u8]| {
        condition.as_ref().is_none_or(|own| own.is_match(text))
    };

    let mut occurring = patterns.occurring(language, &raw);
    occurring.retain(|pattern| allows(&pattern.expressions().file, &raw));
    let candidates = mentions::candidates(language, &raw);

    let (mut matches, mut mentions) = (Vec::new(), Vec::new());
    if !occurring.is_empty() || !candidates.is_empty() {
        let text = SourceText::new(language, &raw);
        mentions = mentions::find(&text, &candidates);
        for pattern in occurring
            .into_iter()
            .filter(|pattern| allows(&pattern.expressions().file, &text.code))
        {
            let found = pattern
                .expressions()
                .call
                .iter()
                .flat_map(|call| call.captures_iter(&text.code));
            matches.extend(found.filter_map(|found| text.matched(pattern, &found, file)));
        }
    }

    FileScan {
        name: file.clone(),
        language,
        text: raw,
        matches,
        mentions,
    }
}

impl SourceText<'_> {
    /// Checks the other conditions of a pattern whose `call` matched.
    fn matched(&self, pattern: &Arc<Pattern>, groups: &Captures<'_>, file: &str) -> Option<Match> {
        let (definition, expressions) = (&pattern.definition, pattern.expressions());
        let found = groups.get(0)?.range();

        // A pattern can end with a bracket, a quote or a space, to test what follows the name.
        let end = found.start
            + self.code[found.clone()]
                .iter()
                .rposition(|byte| is_word(*byte))?
            + 1;
        if (self.bare[end - 1] == IN_STRING) != definition.sql {
            return None;
        }

        let arguments = if definition.sql {
            self.rest_of_statement(end)?
        } else {
            let is_annotation = self.code[found.start] == b'@'
                || self.code[..found.start].ends_with(b"@")
                || pattern.is_configured && self.is_in_annotation(found.start);
            let is_bare_call = is_annotation
                || definition.job
                || self.language == Language::Ruby && !self.bare[end..].starts_with(b"::");
            self.argument_list(end)
                .or_else(|| is_bare_call.then_some(end..end))?
        };

        if expressions
            .arguments
            .as_ref()
            .is_some_and(|own| !own.is_match(&self.code[arguments.clone()]))
            || !definition.sql && !definition.job && self.is_declaration(&self.word_before(end))
        {
            return None;
        }

        if let Some(condition) = &expressions.function {
            let function = self.functions_around(end).into_iter().next();
            let code = function.map_or_else(
                || self.line_start(end)..arguments.end,
                |own| own.at..own.body.end,
            );
            condition.find(&self.code[code])?;
        }

        let captured = groups.name("name").map(|name| lossy(name.as_bytes()));
        let found = Match {
            pattern: pattern.clone(),
            end,
            arguments,
            captured,
            is_possible: definition.possible,
        };

        if definition.needs_lock_word {
            self.judge_key(found, file)
        } else {
            Some(found)
        }
    }

    /// Decides whether a call that sets a key takes a lock, or only may. `None` if the key marks an event.
    pub(super) fn judge_key(&self, mut found: Match, file: &str) -> Option<Match> {
        let choices = &found.pattern.definition.name;
        let key = self
            .label(
                found.arguments.clone(),
                choices,
                self.scope(found.end).start,
            )
            .unwrap_or_default();

        if names::is_marker(&key) {
            return None;
        }

        found.is_possible = !self.suggests_exclusion(&found, &key, file);
        Some(found)
    }

    /// The SQL after `at` up to the end of its statement, across concatenated strings. `None` in an SQL comment,
    /// and for a function that is only mentioned.
    fn rest_of_statement(&self, at: usize) -> Option<Range<usize>> {
        static END: LazyRegex = LazyLock::new(|| compile(r"</(?:update|insert|select)|[^t];"));

        if memchr::memmem::find(&self.code[self.line_start(at)..at], b"-- ").is_some()
            || self.code[at..].starts_with(b"()")
        {
            return None;
        }

        let length = self.bare[at..]
            .iter()
            .take(2000)
            .take_while(|byte| !b";,)=".contains(byte))
            .count();
        Some(
            at..at
                + END
                    .as_ref()?
                    .find(&self.code[at..at + length])
                    .map_or(length, |end| end.start() + 1),
        )
    }

    /// Whether a key is a lock instead of a cache entry: a name nearby says so, or its writer deletes it.
    fn suggests_exclusion(&self, found: &Match, key: &str, file: &str) -> bool {
        let scope = self.scope(found.end);
        let statement = self.text(self.line_start(found.end)..found.arguments.end);
        let stem = Path::new(file)
            .file_stem()
            .map(|stem| stem.to_string_lossy());

        let nearby = [
            Some(&*statement),
            Some(key),
            scope.function.as_deref(),
            scope.owner.as_deref(),
            stem.as_deref(),
        ];

        nearby.into_iter().flatten().any(names::suggests_exclusion)
            || names::suggests_work(key)
            || self.is_deleted_afterwards(found)
    }

    /// Whether the enclosing function deletes the key of a call, other than to allow a retry after an error.
    fn is_deleted_afterwards(&self, found: &Match) -> bool {
        static DELETE: LazyRegex = LazyLock::new(|| {
            compile(r"(?:\.|->|::)(?i:del|delete|unlink|forget|KeyDelete(?:Async)?)\b")
        });
        static ON_ERROR: LazyRegex =
            LazyLock::new(|| compile(r"\A\s*(?:except|rescue|catch)\b|err != nil"));

        let choices = &found.pattern.definition.name;
        let Some(key) = self.argument(&found.arguments, choices) else {
            return false;
        };

        let own = self.scope(found.end).start;
        let rest = &self.bare[found.end..self.bare.len().min(found.end + 8192)];
        DELETE
            .iter()
            .flat_map(|delete| delete.find_iter(rest))
            .any(|delete| {
                let at = found.end + delete.end();
                let deleted = self
                    .argument_list(at)
                    .and_then(|list| self.argument(&list, choices));
                deleted.is_some_and(|deleted| self.code[deleted] == self.code[key.clone()]) && {
                    let scope = self.scope(at);
                    let block = self.enclosing_lines(at).nth(1);
                    (scope.start == own || scope.function.is_none())
                        && !block.is_some_and(|line| is_match(&ON_ERROR, &self.bare[line]))
                }
            })
    }
}
