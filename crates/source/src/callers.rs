//! Finds the calls of a helper, by its name and by the declaration of each call's receiver.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use fencedlock_core::util::text::normalized;

use super::{
    codebase::{Codebase, FileId},
    helpers::{Helper, Usage},
    lexer::{SourceText, is_word},
    names,
    syntax::{LazyRegex, compile, is_match},
    template::has_identifier,
};

/// The number of helpers with one name that are compared with each call of that name.
pub(super) const MAX_NAMESAKES: usize = 32;

/// The reason to believe that a call reaches a helper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallEvidence {
    /// The receiver has the helper's type, or the file imports the helper.
    Declaration,
    /// Only the names fit.
    Name,
}

pub(super) struct Caller {
    pub(super) file: FileId,
    /// The end of the called name.
    pub(super) end: usize,
    pub(super) arguments: Range<usize>,
    pub(super) evidence: CallEvidence,
}

/// A type's name without the affixes that tell an interface from its implementation.
fn type_name(name: &str) -> String {
    let is_interface = matches!(name.as_bytes(), [b'I', b'A'..=b'Z', b'a'..=b'z', ..]);
    normalized(
        name[usize::from(is_interface)..]
            .trim_end_matches("Impl")
            .trim_end_matches("Interface"),
    )
}

impl Helper {
    /// Finds the calls of this helper.
    ///
    /// `only_nearby` bounds the work in a project where many helpers have the same name: only the helper's own file is
    /// searched. If even that file defines the name more than [`MAX_NAMESAKES`] times, only calls from the helper's
    /// own type count.
    pub(super) fn callers(&self, codebase: &Codebase<'_>, only_nearby: bool) -> Vec<Caller> {
        let files: Vec<FileId> = if only_nearby {
            vec![self.file]
        } else {
            let files = codebase.files_with(self.file, &self.name);
            files
                .iter()
                .copied()
                .filter(|file| self.may_be_used_in(codebase, *file))
                .collect()
        };

        let only_own =
            only_nearby && codebase.definitions_in(self.file, &self.name).len() > MAX_NAMESAKES;

        let mut callers = Vec::new();
        for file in files {
            let text = codebase.text(file);
            for at in self.candidates(codebase, file, only_own) {
                let name = at..at + self.name.len();
                let is_recursive =
                    file == self.file && (self.function.at..self.function.body.end).contains(&at);
                if is_recursive && self.usage != Usage::Annotation {
                    continue;
                }

                callers.extend(match self.usage {
                    Usage::Call | Usage::Query => self.call(codebase, file, name),
                    Usage::Construction => {
                        text.construction(name).map(|found| declared(file, found))
                    }
                    Usage::Annotation => text.is_annotation_use(at).then(|| {
                        declared(
                            file,
                            (
                                name.end,
                                text.argument_list(name.end).unwrap_or(name.end..name.end),
                            ),
                        )
                    }),
                });
            }
        }

        callers
    }

    /// The offsets at which a file may use the helper. Another type that calls its own method does not.
    fn candidates(&self, codebase: &Codebase<'_>, file: FileId, only_own: bool) -> Vec<usize> {
        if self.usage != Usage::Call {
            return codebase
                .text(file)
                .occurrences(self.name.as_bytes())
                .collect();
        }

        let uses = codebase.uses(file, &self.name);
        let own = self
            .owner
            .as_ref()
            .filter(|_| file == self.file)
            .and_then(|owner| uses.by_owner.get(owner));
        let others: &[usize] = if only_own {
            &[]
        } else {
            uses.others.as_slice()
        };

        own.into_iter().flatten().chain(others).copied().collect()
    }

    /// Spares the files that only share a common word, such as `run`, with the helper.
    fn may_be_used_in(&self, codebase: &Codebase<'_>, file: FileId) -> bool {
        static LOCK: LazyRegex = LazyLock::new(|| compile(r"Lock|Mutex|(?:\b|_)(?:lock|mutex)"));
        names::words(&self.name).len() > 1
            || ![
                "run", "call", "get", "new", "execute", "create", "do", "set", "add",
            ]
            .contains(&&*normalized(&self.name))
            || is_match(&LOCK, &codebase.files[file].text)
            || codebase.mentions(
                file,
                self.owner
                    .as_deref()
                    .unwrap_or_else(|| codebase.module(self.file)),
            )
    }

    fn call(&self, codebase: &Codebase<'_>, file: FileId, name: Range<usize>) -> Option<Caller> {
        let text = codebase.text(file);
        let is_decorator = text.bare[text.line_start(name.start)..name.start]
            .trim_ascii_start()
            .starts_with(b"@")
            && text.language == Language::Python;
        let is_bare = is_decorator
            || text.language == Language::Ruby
                && names::is_distinctive(&self.name)
                && text.bare[name.end..text.line_end(name.end)]
                    .trim_ascii()
                    .is_empty()
                && !text.bare[..name.start].ends_with(b":");

        let arguments = text
            .argument_list(name.end)
            .or_else(|| is_bare.then_some(name.end..name.end))?;

        let mut required = self
            .function
            .parameters
            .iter()
            .filter(|own| !own.is_optional && !own.is_function);
        // An in-process mutex is locked without a key.
        if text.split(arguments.clone(), b',').is_empty()
            && !is_decorator
            && required.next().is_some()
            || text.is_declaration(&name)
        {
            return None;
        }

        let receiver = text
            .receiver(name.start)
            .map(|receiver| text.text(receiver));
        let evidence = match receiver.as_deref() {
            _ if self.usage == Usage::Query && names::words(&self.name).len() > 1 => {
                CallEvidence::Declaration
            }
            None => self.unqualified(codebase, file, name.start, false)?,
            Some(
                "self" | "this" | "cls" | "static" | "super" | "parent" | "base" | "Self" | "class",
            ) => self.unqualified(codebase, file, name.start, true)?,
            Some(receiver) => self.qualified(codebase, file, receiver)?,
        };

        Some(Caller {
            file,
            end: name.end,
            arguments,
            evidence,
        })
    }

    /// Checks a call that has no receiver, or one such as `this`.
    fn unqualified(
        &self,
        codebase: &Codebase<'_>,
        file: FileId,
        at: usize,
        has_this: bool,
    ) -> Option<CallEvidence> {
        let text = codebase.text(file);
        if self.owner.is_some() && !has_this && !text.has_implicit_this() {
            // A function nested in a method is attributed to the method's type, but is called without a receiver.
            let is_local = file == self.file && text.scope(self.function.at).definitions.len() > 1;
            return is_local.then_some(CallEvidence::Declaration);
        }

        if file == self.file {
            let is_same_type = self.owner.is_none() || text.scope(at).owner == self.owner;
            return (is_same_type || names::is_distinctive(&self.name))
                .then_some(CallEvidence::Declaration);
        }

        if !codebase.definitions_in(file, &self.name).is_empty() {
            return None;
        }

        let is_imported = match &self.owner {
            Some(owner) => {
                let header = text.text(text.scope(at).owner_line);
                has_identifier(&header, owner)
                    || names::words(&self.name).len() > 1 && codebase.mentions(file, owner)
            }
            None if text.language == Language::Go => {
                return codebase
                    .are_neighbours(file, self.file)
                    .then_some(CallEvidence::Declaration);
            }
            None => !has_this && codebase.mentions(file, codebase.module(self.file)),
        };

        is_imported
            .then_some(CallEvidence::Declaration)
            .or_else(|| self.by_name(codebase, file))
    }

    /// The evidence that a call on `receiver` calls this helper. `None` if it calls something else.
    fn qualified(
        &self,
        codebase: &Codebase<'_>,
        file: FileId,
        receiver: &str,
    ) -> Option<CallEvidence> {
        static IN_PROCESS: LazyRegex = LazyLock::new(|| {
            compile(
                r"\b(?:sync|threading|asyncio|multiprocessing)\.|Reentrant|Semaphore|Striped|AsyncLock|RwLock|(?i:file_?lock|\bflock)",
            )
        });

        let types = self.receiver_types(codebase, file);
        let is_own = |word: &str| names_one_of(&types, word);

        if is_own(receiver) && names::words(receiver).len() > 1 {
            return Some(CallEvidence::Declaration);
        }

        let declared = codebase.declared_as(file, receiver);
        // Another type can have a mutex in a field with the same name.
        let has_own_type = declared
            .split(|c: char| !c.is_ascii_alphanumeric())
            .any(|word| names::is_distinctive(word) && is_own(word));
        if is_match(&IN_PROCESS, &declared) && !has_own_type {
            return None;
        }

        if is_own(receiver)
            || declared
                .split(|c: char| !c.is_ascii_alphanumeric())
                .any(is_own)
        {
            return Some(CallEvidence::Declaration);
        }
        if self.has_other_type(codebase, file, receiver, &declared) {
            return None;
        }

        // An interface hides the helper's type, but is named after locks too.
        let is_service = |name: &str| {
            names::mentions_lock(name)
                && (!names::is_lock_type(name)
                    || names::is_distinctive(name) && name.starts_with(char::is_uppercase))
        };
        let is_service = is_service(receiver)
            || declared
                .split(|c: char| !c.is_ascii_alphanumeric())
                .any(is_service);

        let is_about_locks = names::mentions_lock(&self.name)
            || self.owner.as_deref().is_some_and(names::mentions_lock);
        (is_service && is_about_locks && self.owner.is_some())
            .then_some(CallEvidence::Name)
            .or_else(|| self.by_name(codebase, file))
    }

    /// The normalized names that a receiver of this helper can have in `file`: its type, supertypes and module.
    fn receiver_types(&self, codebase: &Codebase<'_>, file: FileId) -> Vec<String> {
        let is_module = self.owner.is_none()
            || !matches!(codebase.text(file).language, Language::Go | Language::Rust);
        let module = is_module.then(|| codebase.module(self.file));

        let types = self
            .owner
            .iter()
            .chain(&self.supertypes)
            .map(String::as_str)
            .chain(module);
        types
            .map(type_name)
            .filter(|name| !name.is_empty())
            .collect()
    }

    /// Whether a receiver is named after, or `declared` as, another type that has a method with the helper's name.
    fn has_other_type(
        &self,
        codebase: &Codebase<'_>,
        file: FileId,
        receiver: &str,
        declared: &str,
    ) -> bool {
        let owners = codebase.cached(&codebase.owners, file, &self.name, || {
            let definitions = codebase.definitions(file, &self.name);
            let owners = definitions
                .iter()
                .filter_map(|definition| definition.owner.clone());
            let mut owners: Vec<(String, String)> =
                owners.map(|owner| (type_name(&owner), owner)).collect();
            owners.sort_unstable();
            owners.into()
        });

        let is_other = |word: &str| {
            self.owner.as_deref() != Some(word)
                && owners
                    .binary_search(&(type_name(word), word.to_owned()))
                    .is_ok()
        };

        let named = type_name(receiver);
        owners
            .binary_search_by(|(plain, _)| plain.cmp(&named))
            .is_ok()
            || declared
                .split(|c: char| !u8::try_from(c).is_ok_and(is_word))
                .any(is_other)
    }

    /// Accepts a name that only a lock function would have, or a compound name that nothing else has.
    fn by_name(&self, codebase: &Codebase<'_>, file: FileId) -> Option<CallEvidence> {
        (names::is_distinctive(&self.name) || self.has_unique_name(codebase, file))
            .then_some(CallEvidence::Name)
    }

    /// Whether the helper's name has several words, does not mention locks, and is defined in no other file.
    fn has_unique_name(&self, codebase: &Codebase<'_>, file: FileId) -> bool {
        names::words(self.name.trim_end_matches("Async")).len() > 1
            && !names::mentions_lock(&self.name)
            && normalized(&self.name) != "tryacquire"
            && {
                // The definitions are sorted by file, so the first and the last one suffice.
                let all = codebase.definitions(file, &self.name);
                all.first()
                    .into_iter()
                    .chain(all.last())
                    .all(|other| other.file == self.file)
            }
    }
}

/// Whether a word names one of `types`: exactly, by a distinctive ending, or as a factory such as `newLocker`.
fn names_one_of(types: &[String], word: &str) -> bool {
    let name = type_name(word);
    types.iter().any(|own| {
        *own == name
            || names::is_distinctive(word) && own.ends_with(&name)
            || ["new", "get", "create"]
                .iter()
                .any(|verb| name.strip_prefix(verb) == Some(own))
    })
}

const fn declared(file: FileId, (end, arguments): (usize, Range<usize>)) -> Caller {
    Caller {
        file,
        end,
        arguments,
        evidence: CallEvidence::Declaration,
    }
}

impl SourceText<'_> {
    /// Whether the name at `at` annotates code, as opposed to the declaration of another annotation.
    fn is_annotation_use(&self, at: usize) -> bool {
        let is_annotation = |at: usize| self.bare[..at].ends_with(b"@");
        is_annotation(at) && !self.occurrences(b"interface").take(1).any(is_annotation)
    }

    /// The end of the name in the call of the superclass's constructor, if `at` names the superclass of a class.
    fn super_constructor(&self, at: usize) -> Option<usize> {
        static HEADER: LazyRegex =
            LazyLock::new(|| compile(r"\bclass \w+(?:<.*>)?(?: extends | : |\()(?:\w+\.)*\z"));
        static CALL: LazyRegex = LazyLock::new(|| {
            compile(r"\b(?:super\(\)\.__init__|super|base|parent::__construct)\(")
        });

        let header = self.line_start(at)..self.line_end(at);
        HEADER.as_ref()?.find(&self.bare[header.start..at])?;

        let call = at + CALL.as_ref()?.find(&self.bare[at..])?.end() - 1;
        (self.scope(call).owner_line.start == header.start).then_some(call)
    }

    /// The end of the name and the arguments, if the type at `name` is constructed or takes its lock statically.
    fn construction(&self, name: Range<usize>) -> Option<(usize, Range<usize>)> {
        let after = &self.bare[name.end..];
        let end = if let Some(end) = self.super_constructor(name.start) {
            end
        } else if let Some(dot) = [&b"."[..], b"::"]
            .into_iter()
            .find(|dot| after.starts_with(dot))
        {
            let method = name.end + dot.len()..self.word_end(name.end + dot.len());
            names::is_acquisition(&self.text(method.clone()), "lock").then_some(method.end)?
        } else {
            let needs_new = !matches!(
                self.language,
                Language::Python | Language::Kotlin | Language::Go
            );
            let before = &self.bare[self.line_start(name.start)..name.start];
            let qualifier = before
                .iter()
                .rposition(|byte| *byte == b' ')
                .map_or(0, |space| space + 1);
            (!needs_new || before[..qualifier].ends_with(b"new ")).then_some(name.end)?
        };

        self.argument_list(end)
            .filter(|_| !self.is_declaration(&self.word_before(end)))
            .map(|arguments| (end, arguments))
    }
}
