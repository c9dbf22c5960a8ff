//! Finds the lock calls of one source file.

use std::{
    collections::BTreeMap,
    ops::Range,
    path::Path,
    sync::{Arc, LazyLock},
};

use regex::bytes::Regex;
use serde_json::Map;

use super::{
    lexer::{IN_STRING, SourceText},
    names,
    patterns::{Pattern, Patterns},
    site::LockApi,
    syntax::{Scope, compile, is_word, lossy},
};
use crate::{
    findings::{
        Finding,
        object::SourceLocation,
        suppress::{self, Suppression},
    },
    systems::{Argument, Language},
};

/// Longer lines are generated or minified code, and are skipped.
const MAX_LINE_BYTES: usize = 2000;

/// A call with its context.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) place: SourceLocation,
    pub(super) language: Language,
    pub(super) name: Option<String>,
    pub(super) scope: Scope,
    pub(super) suppressions: (Vec<Suppression>, Vec<Finding>),
}

/// A call that takes a lock if another file shows that its function does.
#[derive(Debug)]
pub(super) struct PossibleCall {
    pub(super) receiver: String,
    pub(super) method: String,
    pub(super) call: Call,
}

/// The calls found in one file.
#[derive(Debug, Default)]
pub(crate) struct FileScan {
    pub(super) matches: Vec<(LockApi, Call)>,
    pub(super) possible: Vec<PossibleCall>,
}

/// Scans a file. A line has at most one call, from the most specific pattern.
pub(crate) fn scan(patterns: &Patterns, language: Language, file: &Arc<str>, raw: &[u8]) -> FileScan {
    static LOCK_WORD: LazyLock<Option<Regex>> =
        LazyLock::new(|| compile(r"Lock|Mutex|(?:\b|_)(?:lock|mutex|[rR]edlock)"));
    let occurring = patterns.occurring(language, raw);
    let Some(lock_word) = LOCK_WORD.as_ref().filter(|word| !occurring.is_empty() || word.is_match(raw))
    else {
        return FileScan::default();
    };
    let text = SourceText::new(language, raw);
    let scanner = Scanner { text: &text, file, newlines: memchr::memchr_iter(b'\n', raw).collect() };
    let mut matches = BTreeMap::new();
    for pattern in occurring {
        let [Some(call), in_file, _] = pattern.expressions() else { continue };
        if in_file.as_ref().is_some_and(|in_file| !in_file.is_match(&text.code)) {
            continue;
        }
        for call in call.find_iter(&text.code).filter_map(|found| scanner.matched(pattern, found.range())) {
            matches.entry(call.place.line).or_insert_with(|| (pattern.api.clone(), call));
        }
    }
    let mut possible = BTreeMap::new();
    for call in lock_word.find_iter(&text.bare).filter_map(|word| scanner.possible_call(word.end())) {
        if !matches.contains_key(&call.call.place.line) {
            possible.entry(call.call.place.line).or_insert(call);
        }
    }
    FileScan { matches: matches.into_values().collect(), possible: possible.into_values().collect() }
}

struct Scanner<'a> {
    text: &'a SourceText<'a>,
    file: &'a Arc<str>,
    newlines: Vec<usize>,
}

impl Scanner<'_> {
    /// The line number of an offset, unless that line is too long.
    fn line(&self, at: usize) -> Option<u32> {
        let index = self.newlines.partition_point(|newline| *newline < at);
        let start = index.checked_sub(1).map_or(0, |previous| self.newlines[previous]);
        let end = self.newlines.get(index).copied().unwrap_or(self.text.raw.len());
        u32::try_from(index + 1).ok().filter(|_| end - start <= MAX_LINE_BYTES)
    }

    fn call(&self, at: usize, line: u32, name: Option<String>, scope: Scope) -> Call {
        let place = SourceLocation { file: self.file.clone(), line, context: None };
        Call { place, language: self.text.language, name, scope, suppressions: self.suppressions(at) }
    }

    /// Checks the other conditions of a pattern whose `call` matched.
    fn matched(&self, pattern: &Pattern, found: Range<usize>) -> Option<Call> {
        let (text, definition) = (self.text, &pattern.definition);
        // A pattern can end with a bracket, a quote or a space, to test what follows the name.
        let length = text.code[found.clone()].iter().rposition(|byte| is_word(*byte))? + 1;
        let end = found.start + length;
        let line = self.line(end - 1)?;
        let is_in_string = text.bare[end - 1] == IN_STRING;
        if definition.sql {
            let before = &text.code[text.line_start(end)..end];
            let is_comment = memchr::memmem::find(before, b"-- ").is_some();
            let has_arguments = !text.code[end..].starts_with(b"()");
            return (is_in_string && has_arguments && !is_comment)
                .then(|| self.call(end, line, text.sql_key(end), text.scope(end)));
        }
        if is_in_string || text.is_declaration(&text.word_before(end)) {
            return None;
        }
        let is_annotation = text.code[found.start] == b'@' || text.code[..found.start].ends_with(b"@");
        let is_bare_call =
            is_annotation || text.language == Language::Ruby && !text.bare[end..].starts_with(b"::");
        let list = text.argument_list(end).or_else(|| is_bare_call.then_some(end..end))?;
        let [_, _, arguments] = pattern.expressions();
        if arguments.as_ref().is_some_and(|arguments| !arguments.is_match(&text.code[list.clone()])) {
            return None;
        }
        let scope = text.scope(end);
        let name = text.key(list.clone(), &definition.name, scope.start);
        let suggests_exclusion = || {
            let statement = lossy(&text.code[text.line_start(found.start)..list.end]);
            let stem = Path::new(&**self.file).file_stem().map(|stem| stem.to_string_lossy().into_owned());
            [&Some(statement), &name, &scope.function, &scope.owner, &stem]
                .into_iter()
                .flatten()
                .any(|text| names::suggests_exclusion(text))
        };
        (!definition.needs_lock_word || suggests_exclusion()).then(|| self.call(end, line, name, scope))
    }

    /// Reads a call whose function or receiver name contains a word such as `lock`. That word ends at `at`.
    fn possible_call(&self, at: usize) -> Option<PossibleCall> {
        let text = self.text;
        let line = self.line(at - 1)?;
        let word = text.word_before(text.word_end(at));
        let separator =
            |bytes: &[u8]| [&b"."[..], b"::"].into_iter().find(|dot| bytes.starts_with(dot)).map(<[u8]>::len);
        let (receiver, method) = if let Some(length) = separator(&text.bare[word.end..]) {
            (word.clone(), word.end + length..text.word_end(word.end + length))
        } else {
            let dots = text.bare[..word.start].iter().rev().take_while(|byte| b".:".contains(byte)).count();
            (text.word_before(word.start - dots), word)
        };
        let is_decorator = text.language == Language::Python && text.bare[..method.start].ends_with(b"@");
        let list =
            text.argument_list(method.end).or_else(|| is_decorator.then_some(method.end..method.end))?;
        let method_name = lossy(&text.bare[method.clone()]);
        // An in-process mutex is locked without a key.
        let is_candidate =
            names::is_acquisition(&method_name) && (!list.is_empty() || names::is_distinctive(&method_name));
        (is_candidate && !text.is_declaration(&method)).then(|| {
            let scope = text.scope(at);
            let choices =
                [Argument::Named("key".into()), Argument::Named("name".into()), Argument::Position(1)];
            let name = text.key(list, &choices, scope.start);
            PossibleCall {
                receiver: lossy(&text.bare[receiver]),
                method: method_name,
                call: self.call(at, line, name, scope),
            }
        })
    }

    /// Reads the suppressions in the comments on a line and directly above it.
    fn suppressions(&self, at: usize) -> (Vec<Suppression>, Vec<Finding>) {
        let text = self.text;
        let mut start = text.line_start(at);
        while let Some(above) = start.checked_sub(1).map(|end| text.line_start(end)..end)
            && text.code[above.clone()].trim_ascii().is_empty()
            && !text.raw[above.clone()].trim_ascii().is_empty()
        {
            start = above.start;
        }
        let mut comments = Map::new();
        let lines = &text.raw[start..text.line_end(at)];
        for found in memchr::memmem::find_iter(lines, suppress::PREFIX).map(|found| start + found) {
            if text.code[found] == b' ' {
                let comment = lossy(&text.raw[found..text.line_end(found)]);
                let (name, value) = comment.split_once(':').unwrap_or((&comment, ""));
                let value = value.trim_end().trim_end_matches("*/").trim().trim_matches('"');
                comments.insert(name.trim().to_owned(), value.into());
            }
        }
        suppress::read(Some(&comments))
    }
}
