//! Finds the suppressions in comments, and the calls that each belongs to.
//!
//! A comment belongs to a call if it is above or beside the call, or above or beside the call's statement.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::{
    findings::{
        AuditFinding,
        object::SourceLocation,
        suppress::{self, Suppression},
    },
    systems::Language,
};
use memchr::memmem;
use serde_json::Map;

use super::{
    codebase::{Codebase, FileId},
    lexer::{IN_STRING, SourceText, is_word},
    syntax::{LazyRegex, MAX_DISTANCE, compile, is_match, lossy},
};

/// The maximum number of steps from a call to the first line of its statement.
const MAX_STEPS: usize = 32;
/// The maximum number of bytes that are searched for the bracket around a line.
const MAX_BRACKET_DISTANCE: usize = 4096;

/// A comment that suppresses a rule, or is meant to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SuppressionComment {
    pub(super) place: SourceLocation,
    /// The name of the annotation, which ends with the rule.
    name: String,
    value: String,
}

impl SuppressionComment {
    /// Parses comments, and returns a finding for each invalid one.
    pub(super) fn read(comments: &[Self]) -> (Vec<Suppression>, Vec<AuditFinding>) {
        let annotations: Map<_, _> = comments
            .iter()
            .map(|comment| (comment.name.clone(), comment.value.clone().into()))
            .collect();
        suppress::read(Some(&annotations))
    }

    pub(super) fn rule(&self) -> &str {
        self.name.trim_start_matches(suppress::PREFIX)
    }

    pub(super) fn is_invalid(&self) -> bool {
        Self::read(std::slice::from_ref(self)).0.is_empty()
    }
}

impl Codebase<'_> {
    /// All suppressions in a file.
    pub(super) fn comments(&self, file: FileId) -> Vec<SuppressionComment> {
        self.comments_in(file, 0..self.files[file].text.len())
    }

    /// The suppressions that belong to the call whose name ends at `at`, the nearest last.
    pub(super) fn comments_of(&self, file: FileId, at: usize) -> Vec<SuppressionComment> {
        if !self.mentions(file, "fencedlock") {
            return Vec::new();
        }

        let lines = self.text(file).lines_for_comments(at).into_iter().rev();
        lines
            .flat_map(|lines| self.comments_in(file, lines))
            .collect()
    }

    fn comments_in(&self, file: FileId, range: Range<usize>) -> Vec<SuppressionComment> {
        let scan = &self.files[file];
        let found = memmem::find_iter(&scan.text[range.clone()], suppress::PREFIX);

        let read = |at: usize| {
            let text = self.text(file);
            let comment = lossy(&text.raw[at..text.line_end(at)]);
            let (name, value) = comment.split_once(':').unwrap_or((&comment, ""));
            let value = value
                .trim_end()
                .trim_end_matches("*/")
                .trim_end_matches("-->")
                .trim()
                .trim_matches('"');

            SuppressionComment {
                place: SourceLocation {
                    file: scan.name.clone(),
                    line: text.line(at),
                    context: None,
                },
                name: name.trim().to_owned(),
                value: value.to_owned(),
            }
        };

        found
            .map(|at| range.start + at)
            .filter(|at| self.text(file).code[*at] == b' ')
            .map(read)
            .collect()
    }
}

impl SourceText<'_> {
    /// The lines whose comments belong to the call at `at`, the nearest first. A comment at another item of a list
    /// in the same statement is not among them.
    fn lines_for_comments(&self, at: usize) -> Vec<Range<usize>> {
        let own = self.line_start(at);
        let nearest = self.comments_above(own).start..self.line_end(at);
        let mut lines = vec![nearest];
        if let Some(list) = self.argument_list(at) {
            lines.extend(self.argument_lines(&list));
            lines.push(self.line_at(list.end));
        }

        let mut first = self.statement_start(own);
        if first != own {
            lines.push(self.comments_above(first));
            lines.extend(self.frame(first));
        }

        for _ in 0..MAX_STEPS {
            let Some(annotation) = self.annotation_before(first) else {
                break;
            };
            lines.push(self.comments_above(annotation));
            first = annotation;
        }

        lines
    }

    fn line_at(&self, at: usize) -> Range<usize> {
        self.line_start(at)..self.line_end(at)
    }

    /// The lines that hold only a call's own arguments. A comment beside an inner call belongs to that.
    fn argument_lines(&self, list: &Range<usize>) -> Vec<Range<usize>> {
        let next = |line: &Range<usize>| (line.end < list.end).then(|| self.line_at(line.end + 1));
        let lines = std::iter::successors(Some(self.line_at(list.start)), next).skip(1);

        lines
            .take(MAX_STEPS)
            .filter(|line| {
                let code = self.bare[line.clone()].trim_ascii();
                !code.is_empty()
                    && !code.contains(&b'(')
                    && self
                        .bracket_around(line.start)
                        .is_some_and(|open| open < list.start)
            })
            .collect()
    }

    /// The lines with nothing but a comment directly above the line that starts at `line`.
    fn comments_above(&self, line: usize) -> Range<usize> {
        let mut start = line;
        while let Some(above) = start.checked_sub(1).map(|end| self.line_start(end)..end)
            && self.code[above.clone()].trim_ascii().is_empty()
            && !self.raw[above.clone()].trim_ascii().is_empty()
        {
            start = above.start;
        }

        start..line
    }

    /// The first line of a statement if it only opens the statement, as `with (` does, and the line that closes it.
    fn frame(&self, first: usize) -> Vec<Range<usize>> {
        let line = self.line_at(first);
        let code = self.bare[line.clone()].trim_ascii_end();
        if !code.last().is_some_and(|last| b"([{=\\".contains(last)) {
            return Vec::new();
        }

        let close = self
            .closing_bracket(first + code.len() - 1, MAX_DISTANCE)
            .filter(|close| {
                self.bare[self.line_start(*close)..*close]
                    .trim_ascii()
                    .is_empty()
            });
        [line]
            .into_iter()
            .chain(close.map(|close| self.line_at(close)))
            .collect()
    }

    /// The start of the first line of the statement that the line at `line` is a part of.
    fn statement_start(&self, line: usize) -> usize {
        let earlier = std::iter::successors(Some(line), |line| self.continued_line(*line));
        earlier.take(MAX_STEPS).last().unwrap_or(line)
    }

    /// The start of an earlier line that the line at `line` continues. A block begins new statements.
    fn continued_line(&self, line: usize) -> Option<usize> {
        static ENDS_OPEN: LazyRegex =
            LazyLock::new(|| compile(r"(?:[=.\\]|=>|->|&&|\|\||\s(?:\+|\?\??|\?:|and|or))\z"));
        static CONTINUES: LazyRegex =
            LazyLock::new(|| compile(r"\A(?:[.?]|[:+=] |=>|->|&&|&\.|\|\|)"));

        if self.bare.get(line) == Some(&IN_STRING) {
            return self.continued_text(line);
        }

        let above = self.code_above(line)?;
        let own = self.bare[self.line_at(line)].trim_ascii_start();
        if let Some(open) = self.bracket_around(line) {
            if !self.opens_block(open) || own.starts_with(b"})") {
                return Some(self.line_start(open));
            }
            if open >= above.start {
                return None;
            }
        }

        let earlier = &self.bare[above.clone()];
        let is_continued = is_match(&ENDS_OPEN, earlier)
            || is_match(&CONTINUES, own)
            || self.language == Language::Ruby && earlier.ends_with(b",");
        is_continued.then_some(above.start)
    }

    /// Like `continued_line`, for a line in a string or in a file of queries.
    fn continued_text(&self, line: usize) -> Option<usize> {
        // Some dialects need no semicolon, so its absence does not show that a statement continues.
        static ENDS_OPEN: LazyRegex =
            LazyLock::new(|| compile(r"(?i)(?:[(,]|\b(?:select|perform))\s*\z"));

        if self.language.is_queries() {
            let above = self.line_at(line.checked_sub(1)?);
            return is_match(&ENDS_OPEN, &self.code[above.clone()]).then_some(above.start);
        }

        let opening = self.bare[..line]
            .iter()
            .rposition(|byte| *byte != IN_STRING)?;
        Some(self.line_start(opening))
    }

    /// The nearest line with code above the line at `line`, up to its last character.
    fn code_above(&self, line: usize) -> Option<Range<usize>> {
        let end = self.bare[..line].trim_ascii_end().len();
        Some(self.line_start(end.checked_sub(1)?)..end)
    }

    /// The innermost bracket that is open at `at`.
    fn bracket_around(&self, at: usize) -> Option<usize> {
        let mut depth = 0;
        (at.saturating_sub(MAX_BRACKET_DISTANCE)..at)
            .rev()
            .find(|at| {
                let byte = &self.bare[*at];
                depth += i32::from(b")]}".contains(byte)) - i32::from(b"([{".contains(byte));
                depth < 0
            })
    }

    /// Whether a bracket opens a block of statements, as opposed to a list or an object.
    fn opens_block(&self, open: usize) -> bool {
        static BEFORE_OBJECT: LazyRegex =
            LazyLock::new(|| compile(r"(?:[(\[,=]|\A\s*\w+:|\breturn)\s*\z"));

        let before = &self.bare[self.line_start(open)..open];
        let is_structure =
            self.language == Language::Go && before.last().copied().is_some_and(is_word);

        self.bare[open] == b'{'
            && self.language != Language::Python
            && !is_structure
            && !is_match(&BEFORE_OBJECT, before)
    }

    /// The start of the annotation before the one at `line`, if both belong to one definition.
    fn annotation_before(&self, line: usize) -> Option<usize> {
        static ANNOTATION: LazyRegex =
            LazyLock::new(|| compile(r"\A\s*(?:(?:@[\w.:]+\s*)+(?:\(|\z)|#?\[)"));

        let above = self.code_above(line)?;
        let start = self.statement_start(above.start);
        let is_annotation = |line: usize| {
            let line = self.line_at(line);
            self.is_in_annotation(line.end) && is_match(&ANNOTATION, &self.bare[line])
        };

        let ends_definition = b";{}".contains(&self.bare[above.end - 1]);
        (is_annotation(line) && is_annotation(start) && !ends_definition).then_some(start)
    }
}
