//! Derives the label that identifies a call in baselines, SARIF fingerprints and annotations: the lock's name
//! as far as the call's own file shows it.
//!
//! Users have stored these labels, so the result for a given call must not change. `name` derives the name
//! that reports show.

use std::ops::Range;

use fencedlock_catalog::systems::Argument;
use fencedlock_core::util::text::shorten;
use memchr::memmem;

use super::{
    lexer::{IN_STRING, SourceText, is_word},
    syntax::lossy,
};

/// The maximum length of a name.
const MAX_LEN: usize = 100;
/// The maximum number of assignments that are followed from an argument.
const MAX_ASSIGNMENTS: u8 = 2;

/// The maximum number of occurrences of a name that are searched for its assignment.
pub(super) const MAX_OCCURRENCES: usize = 256;

impl SourceText<'_> {
    /// The keyword and value of an argument such as `name=x` or `name: x`.
    pub(super) fn keyword(&self, argument: &Range<usize>) -> Option<(&[u8], Range<usize>)> {
        let end = self.word_end(argument.start).min(argument.end);
        match self.bare[end..argument.end].trim_ascii_start() {
            [b':', b':', ..] | [b'=', b'=' | b'>', ..] => None,
            [b':' | b'=', value @ ..] if end > argument.start => Some((
                &self.bare[argument.start..end],
                argument.end - value.len()..argument.end,
            )),
            _ => None,
        }
    }

    /// Whether an argument is the context that Go passes first.
    pub(super) fn is_context(&self, argument: &Range<usize>) -> bool {
        let text = &self.bare[argument.clone()];
        text.ends_with(b"ctx")
            || text.ends_with(b"Ctx")
            || text.starts_with(b"context.")
            || text.ends_with(b"Context()")
    }

    /// The label given by the first of `choices` that the call has. The enclosing function starts at `scope`.
    pub(super) fn label(
        &self,
        list: Range<usize>,
        choices: &[Argument],
        scope: usize,
    ) -> Option<String> {
        let arguments = self.split(list, b',');
        let keyword = |argument: &Range<usize>| self.keyword(argument);

        let value = choices.iter().find_map(|choice| match choice {
            Argument::Named(wanted) => arguments
                .iter()
                .filter_map(keyword)
                .find(|(name, _)| *name == wanted.as_bytes())
                .map(|(_, value)| value),
            Argument::Position(position) => {
                let mut positional = arguments
                    .iter()
                    .filter(|argument| !self.is_context(argument));
                positional
                    .nth(position.checked_sub(1)?)
                    .filter(|argument| keyword(argument).is_none())
                    .cloned()
            }
        })?;

        Some(tidy(&self.evaluate(value, scope, MAX_ASSIGNMENTS))).filter(|name| !name.is_empty())
    }

    /// The arguments of the SQL function whose name ends at `at`.
    pub(super) fn sql_arguments(&self, at: usize) -> Option<String> {
        let rest = self.code[at..self.line_end(at)]
            .trim_ascii_start()
            .strip_prefix(b"(")?;
        let mut depth = 1;
        let length = rest.iter().position(|byte| {
            depth += i32::from(*byte == b'(') - i32::from(*byte == b')');
            depth == 0
        })?;
        Some(lossy(&rest[..length]))
    }

    /// The label of the SQL function whose name ends at `at`, unless its arguments are only parameters.
    pub(super) fn sql_label(&self, at: usize) -> Option<String> {
        let text = tidy(&self.sql_arguments(at)?);
        let is_known = text.contains(['\'', '{']) && text != "{}"
            || text.starts_with(|c: char| c.is_ascii_digit());
        is_known.then_some(text)
    }

    fn evaluate(&self, expression: Range<usize>, scope: usize, assignments: u8) -> String {
        self.split(expression, b'+')
            .into_iter()
            .map(|part| self.evaluate_operand(part, scope, assignments))
            .collect()
    }

    /// The text of one operand of a concatenation. Follows at most `assignments` variables to their values.
    fn evaluate_operand(&self, part: Range<usize>, scope: usize, assignments: u8) -> String {
        let bare = &self.bare[part.clone()];
        // Redlock takes a list of keys.
        if let [b'[', _, .., b']'] = bare
            && assignments > 0
        {
            return self.evaluate(part.start + 1..part.end - 1, scope, assignments - 1);
        }

        // Look for a string literal, which may be the argument of a formatting call.
        let is_formatted = |at: &usize| {
            let before = bare[..*at].to_ascii_lowercase();
            *at <= 3
                || [&b"format"[..], b"sprintf"]
                    .iter()
                    .any(|name| memmem::find(&before, name).is_some())
        };
        if let Some(at) = memchr::memchr(IN_STRING, bare).filter(is_formatted) {
            let length = bare[at..]
                .iter()
                .take_while(|byte| **byte == IN_STRING)
                .count();
            return lossy(&self.code[part.start + at..][..length]);
        }

        let text = lossy(&self.code[part.clone()]);
        let text = text.trim_start_matches(['&', '*']);
        if text.starts_with(|c: char| c.is_ascii_digit() || c == ':') {
            return text.trim_start_matches(':').to_owned();
        }

        let is_name = text
            .bytes()
            .all(|byte| is_word(byte) || b".:@".contains(&byte));
        let value =
            (is_name && assignments > 0).then(|| self.assigned(self.word_before(part.end), scope));
        value.flatten().map_or_else(
            || format!("{{{}}}", shorten(text, 40)),
            |value| self.evaluate(value, scope, assignments - 1),
        )
    }

    /// The value last assigned to a name in its function, or else the string or number assigned elsewhere.
    fn assigned(&self, name: Range<usize>, scope: usize) -> Option<Range<usize>> {
        let word = Some(&self.bare[name.clone()]).filter(|word| !word.is_empty())?;

        let value_at = |at: usize| self.value_assigned_at(at, word);

        let scope = scope.min(name.start);
        let local = memmem::rfind_iter(&self.bare[scope..name.start], word)
            .find_map(|at| value_at(scope + at));

        // A short lower-case name elsewhere is another function's variable.
        let is_constant = word.iter().any(u8::is_ascii_uppercase);
        local.or_else(|| {
            let is_literal = |value: &Range<usize>| {
                let text = &self.bare[value.clone()];
                text[0].is_ascii_digit() || text.get(1) == Some(&IN_STRING)
            };
            let occurrences = is_constant.then(|| self.occurrences(word).take(MAX_OCCURRENCES))?;
            occurrences.filter_map(value_at).find(is_literal)
        })
    }

    /// The value that is assigned to `word`, if its occurrence at `at` is a whole word and the target of an assignment.
    fn value_assigned_at(&self, at: usize, word: &[u8]) -> Option<Range<usize>> {
        let after = at + word.len();
        if self.word_before(after).start != at || self.word_end(at) != after {
            return None;
        }

        let end = self.line_end(after);
        let equals = after + memchr::memchr(b'=', &self.bare[after..end])?;
        let is_type = self.bare[after..equals]
            .iter()
            .all(|byte| is_word(*byte) || b" :&'".contains(byte));
        let value = self.split(equals + 1..end, b';').into_iter().next()?;

        (is_type
            && !b"=>".contains(&self.bare[equals + 1])
            && !self.bare[value.clone()].ends_with(b"("))
        .then_some(value)
    }
}

/// Unifies the languages' placeholders, and puts the name on one line.
pub(super) fn on_one_line(name: &str) -> String {
    let name = name.replace("${", "{").replace("#{", "{");
    name.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A name as earlier releases showed and stored it.
pub(super) fn tidy(name: &str) -> String {
    shorten(&on_one_line(name), MAX_LEN)
}
