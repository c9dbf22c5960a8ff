//! Turns the matches of patterns into calls, and derives the name of each call's lock.

use std::sync::LazyLock;

use fencedlock_catalog::systems::Risk;

use super::resolver::Resolver;
use crate::{
    call::{Call, Certainty},
    codebase::{Codebase, FileId},
    helpers::CallKind,
    label::MAX_OCCURRENCES,
    lexer::SourceText,
    name::Evaluator,
    scan::Match,
    scripts,
    syntax::{LazyRegex, compile, is_match, lossy},
    template::NameTemplate,
};

/// The matches of all files. A match in a Lua script is replaced by the calls that run the script, if there are any.
pub(super) fn all_matches(codebase: &Codebase<'_>) -> Vec<(FileId, Match)> {
    let mut matches = Vec::new();
    for (file, scan) in codebase.files.iter().enumerate() {
        for found in &scan.matches {
            let runs = if found.pattern.is_script() {
                scripts::runs(codebase, file, found.end)
            } else {
                Vec::new()
            };

            if runs.is_empty() {
                matches.push((file, found.clone()));
            }

            for run in runs {
                let call = Match {
                    pattern: found.pattern.for_script_runs(),
                    end: run.end,
                    arguments: run.arguments,
                    captured: None,
                    is_possible: true,
                };
                let file_name = &codebase.files[run.file].name;
                let call = codebase.text(run.file).judge_key(call, file_name);
                matches.extend(call.map(|call| (run.file, call)));
            }
        }
    }

    matches
}

impl Resolver<'_> {
    /// Adds the call for a match, unless the match does not apply or another call already stands for it.
    pub(super) fn add_match(&mut self, file: FileId, found: &Match) {
        static KEY_COLUMN: LazyRegex =
            LazyLock::new(|| compile(r"(?i)\b(?:\w*(?:name|key)|resource)\b"));

        let text = self.codebase.text(file);
        let Match {
            pattern,
            end,
            arguments,
            ..
        } = found;
        let definition = &pattern.definition;

        let has_receiver = self.has_required_receiver(file, found);
        // If the SQL in the arguments also matches, that match describes the lock more precisely than this
        // one.
        let has_sql = self.contains_sql_match(file, found);
        if !has_receiver || has_sql || self.by_end.contains_key(&(file, *end)) {
            return;
        }

        let evaluator = Evaluator::new(self.codebase);
        let (name, kind) = self.name_of(&evaluator, file, found);
        if self.known_call(file, *end, &name).is_some() {
            return;
        }

        let overrides = evaluator.overrides(file, *end, &name, |other| {
            self.name_of(other, file, found).0
        });

        let label = if definition.sql {
            text.sql_label(*end)
        } else {
            text.label(arguments.clone(), &definition.name, text.scope(*end).start)
        };
        let certainty = match definition {
            _ if pattern.is_configured => Certainty::Configured,
            _ if definition.likely || definition.possible => Certainty::Likely,
            _ => Certainty::Library,
        };

        let expires = pattern.api.risk == Risk::Expires && !definition.sql;
        let expiry = expires
            .then(|| self.codebase.expiry(file, arguments, definition))
            .flatten();
        let risk_without_expiry = definition
            .risk_without_expiry
            .filter(|_| expires && !text.sets_expiry(arguments, definition));

        let call = self.call(file, *end, arguments, pattern.api.clone(), certainty, name);
        // A table with a column of names has a lock for each of them.
        let has_open_name =
            kind == CallKind::Row && is_match(&KEY_COLUMN, &text.code[arguments.clone()]);
        self.add(Call {
            kind,
            overrides,
            has_open_name,
            expiry,
            risk_without_expiry,
            label,
            ..call
        });
    }

    /// Whether the name or type of a call's receiver is what its pattern requires. True if it requires none.
    fn has_required_receiver(&self, file: FileId, found: &Match) -> bool {
        let Some(wanted) = &found.pattern.expressions().receiver else {
            return true;
        };

        let text = self.codebase.text(file);
        let receiver = text
            .receiver(text.word_before(found.end).start)
            .map(|name| text.text(name));
        receiver.is_some_and(|name| {
            wanted.is_match(format!("{name} {}", self.codebase.declared_as(file, &name)).as_bytes())
        })
    }

    /// Whether a call's arguments contain a certain match of an SQL pattern of the same library.
    fn contains_sql_match(&self, file: FileId, found: &Match) -> bool {
        let Match {
            pattern, arguments, ..
        } = found;
        let definition = &pattern.definition;

        self.codebase.files[file]
            .matches
            .iter()
            .take(MAX_OCCURRENCES)
            .any(|other| {
                !definition.sql
                    && other.pattern.definition.sql
                    && !other.is_possible
                    && other.pattern.api.library == pattern.api.library
                    && arguments.contains(&other.end)
            })
    }

    /// Derives the name of a match's lock, and the kind of its call.
    pub(super) fn name_of(
        &self,
        evaluator: &Evaluator<'_>,
        file: FileId,
        found: &Match,
    ) -> (NameTemplate, CallKind) {
        let text = self.codebase.text(file);
        let Match {
            pattern,
            arguments,
            end,
            ..
        } = found;
        let definition = &pattern.definition;

        let name = if let Some(name) = &found.captured {
            match definition.sql.then(|| evaluator.row_key(file, arguments)) {
                Some(Some(key)) => key,
                Some(None) => return (NameTemplate::text(name), CallKind::Row),
                None => NameTemplate::text(name),
            }
        } else if definition.sql && !definition.possible {
            evaluator.sql(file, *end, definition.lock == "PostgreSQL")
        } else if text.bare[text.word_before(*end)].starts_with(b"pg_")
            && let [first, second] = &text.split(arguments.clone(), b',')[..]
        {
            NameTemplate::pair(
                evaluator.expression(file, first.clone()),
                evaluator.expression(file, second.clone()),
            )
        } else {
            let argument = text.argument(arguments, &definition.name);
            // The position of the name is only a guess for a project's own function.
            let is_guess =
                pattern.is_configured || definition.likely && !definition.needs_lock_word;
            let name = match argument {
                _ if pattern.is_configured && definition.likely => None,
                Some(argument) if is_guess => evaluator.name(file, argument),
                argument => argument.map(|argument| evaluator.expression(file, argument)),
            };
            let name = name.or_else(|| is_guess.then(|| evaluator.likely_name(file, arguments))?);

            if name.is_none()
                && definition.job
                && let Some(job) = text.job_name(*end)
            {
                return (NameTemplate::text(job), CallKind::Job);
            }
            name.unwrap_or_default()
        };

        let is_command =
            definition.needs_lock_word || definition.sql && pattern.api.risk != Risk::Transaction;
        let kind = if is_command {
            CallKind::Command
        } else {
            CallKind::Other
        };
        (name, kind)
    }
}

impl SourceText<'_> {
    /// The job that an option at `at` belongs to: the definition after an annotation, or else the enclosing type.
    fn job_name(&self, at: usize) -> Option<String> {
        static SCHEDULED: LazyRegex =
            LazyLock::new(|| compile(r#"\b(?:command|job)\(\s*(?:new )?["']?([^"'(),]+)[^;]*\z"#));
        static NEXT: LazyRegex = LazyLock::new(|| compile(r"\b(?:class|def|void|Task)\s+(\w+)"));

        let group = |pattern: &LazyRegex, text: &[u8]| {
            Some(lossy(pattern.as_ref()?.captures(text)?.get(1)?.as_bytes()))
        };

        let line = self.bare[self.line_start(at)..at].trim_ascii_start();
        let next = matches!(line.first(), Some(b'@' | b'['))
            .then(|| group(&NEXT, &self.bare[at..self.bare.len().min(at + 400)]));
        let owner = self.scope(at).owner;

        match (next.flatten(), owner) {
            (Some(next), Some(owner)) => Some(format!("{owner}.{next}")),
            (next, owner) => next
                .or_else(|| group(&SCHEDULED, &self.code[at.saturating_sub(400)..at]))
                .or(owner),
        }
    }
}
