//! Finds the calls that run a Lua script with `SET NX`. The script itself names no key, so those calls take the lock.

use std::{ops::Range, sync::LazyLock};

use super::{
    codebase::{Codebase, FileId},
    label::MAX_OCCURRENCES,
    lexer::{IN_STRING, SourceText},
    lookup::MAX_FILES,
    syntax::{LazyRegex, MAX_DISTANCE, compile, is_match},
};

/// The number of variables through which a script is followed: its text, and the object that is built from it.
const MAX_ASSIGNMENTS: usize = 2;

/// A call that runs a script.
pub(super) struct ScriptRun {
    pub(super) file: FileId,
    /// The end of the called name.
    pub(super) end: usize,
    /// The call's arguments, starting at the first key.
    pub(super) arguments: Range<usize>,
}

/// The calls that run the script whose text is at `at`.
pub(super) fn runs(codebase: &Codebase<'_>, file: FileId, at: usize) -> Vec<ScriptRun> {
    let start = codebase.text(file).bare[..at]
        .iter()
        .rposition(|byte| *byte != IN_STRING)
        .unwrap_or_default();

    let mut runs = Vec::new();
    let mut uses = vec![(file, start)];
    for _ in 0..=MAX_ASSIGNMENTS {
        for (file, at) in std::mem::take(&mut uses) {
            let text = codebase.text(file);
            if let Some((end, arguments)) = text.run_of_script(at) {
                runs.push(ScriptRun {
                    file,
                    end,
                    arguments,
                });
            } else if let Some(name) = text.variable_for(at) {
                uses.extend(uses_of(codebase, file, at, &name));
            }
        }
        uses.truncate(MAX_OCCURRENCES);
    }

    runs
}

/// The places that use the variable `name`, whose value is at `at`. Another file must name the variable's module.
fn uses_of(codebase: &Codebase<'_>, file: FileId, at: usize, name: &str) -> Vec<(FileId, usize)> {
    let text = codebase.text(file);
    let function = text.scope(at).start;
    let definition = text
        .occurrences(name.as_bytes())
        .take_while(|found| *found < at)
        .last();
    let is_shared = definition.is_some_and(|definition| text.is_shared(definition));

    let mut uses: Vec<_> = text
        .occurrences(name.as_bytes())
        .filter(|found| is_shared || text.scope(*found).start == function)
        .map(|found| (file, found))
        .collect();

    if is_shared {
        for &other in codebase.files_with(file, name).iter().take(MAX_FILES) {
            let can_see_it = codebase.mentions(other, codebase.module(file))
                || codebase.are_neighbours(file, other);
            if other != file && can_see_it {
                let found = codebase.text(other).occurrences(name.as_bytes());
                uses.extend(found.map(|found| (other, found)));
            }
        }
    }

    // Another script can have the same name in its own file or function.
    uses.retain(|(other, found)| {
        let text = codebase.text(*other);
        let defines_it = |at: usize| text.assigned_value(at + name.len()).is_some();
        !defines_it(*found)
            && (*other == file || !text.occurrences(name.as_bytes()).any(defines_it))
    });

    uses
}

impl SourceText<'_> {
    /// The variable that is assigned the expression at `at`, which can continue over several lines.
    fn variable_for(&self, at: usize) -> Option<String> {
        self.assigned_name(at).or_else(|| {
            let open = self.enclosing_call(at)?;
            self.assigned_name(open)
        })
    }

    /// The opening bracket of the innermost call around `at`, unless `at` is in a block of code inside it.
    fn enclosing_call(&self, at: usize) -> Option<usize> {
        let block = memchr::memrchr(b'{', &self.bare[..at]).unwrap_or_default();
        let from = block.max(at.saturating_sub(MAX_DISTANCE));

        memchr::memrchr_iter(b'(', &self.bare[from..at])
            .map(|open| from + open)
            .take(MAX_OCCURRENCES)
            .find(|open| {
                self.closing_bracket(*open, MAX_DISTANCE)
                    .is_some_and(|close| close >= at)
            })
    }

    /// The call that runs the script at `at`, as in `script(keys)`, `script.Run(keys)` or `eval(script, keys)`.
    /// Returns the end of the called name, and the arguments from the first key on.
    fn run_of_script(&self, at: usize) -> Option<(usize, Range<usize>)> {
        static RUN: LazyRegex =
            LazyLock::new(|| compile(r"\A(?i:eval|run|exec|call|invoke|script_?eval)"));

        let end = self.word_end(at);
        let called = match self.bare.get(end) {
            Some(b'(') => Some(end),
            Some(b'.') => Some(self.word_end(end + 1))
                .filter(|method| is_match(&RUN, &self.bare[end + 1..*method])),
            _ => None,
        };

        if let Some(called) = called {
            return Some((called, self.keys(self.argument_list(called)?)));
        }

        let open = self.enclosing_call(at)?;
        if !is_match(&RUN, &self.bare[self.word_before(open)]) {
            return None;
        }

        let list = self.argument_list(open)?;
        let mut arguments = self.split(list.clone(), b',').into_iter();
        let after_script = arguments.find(|argument| argument.start > at);

        let from = after_script.map_or(list.end, |argument| argument.start);
        Some((open, self.keys(from..list.end)))
    }

    /// The part of a script's arguments that starts with the first key: the inside of the first list, or else what
    /// follows the number of keys.
    fn keys(&self, list: Range<usize>) -> Range<usize> {
        static KEY_LIST: LazyRegex = LazyLock::new(|| {
            compile(
                r"\A(?:\[\]string\{|new [\w.]*\[\]\s*\{|(?:\{\s*)?(?:keys\s*[:=]\s*)?\[|[\w.]*(?:List|\.of|listOf|ListOf)\()",
            )
        });

        let arguments = self.split(list.clone(), b',');
        let in_list = arguments.iter().find_map(|argument| {
            let start = KEY_LIST.as_ref()?.find(&self.bare[argument.clone()])?;
            let open = argument.start + start.end() - 1;
            Some(open + 1..self.closing_bracket(open, MAX_DISTANCE)?)
        });

        in_list.unwrap_or_else(|| {
            let mut rest = arguments.iter();
            let key = rest.find(|own| !self.bare[(*own).clone()].iter().all(u8::is_ascii_digit));
            key.map_or(list.end, |key| key.start)..list.end
        })
    }
}
