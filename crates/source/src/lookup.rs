//! Finds the declaration that a name refers to, in its function, its class, its file or another file.

use std::{collections::HashSet, ops::Range, path::Path, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use fencedlock_core::util::text::normalized;
use memchr::memmem;

use super::{
    codebase::{ClassId, ClassIndex, Codebase, FileId, remembered},
    function::Function,
    imports::Module,
    label::MAX_OCCURRENCES,
    lexer::{SourceText, is_word},
    names,
    syntax::{LazyRegex, compile, is_match, lossy},
    template::has_identifier,
};

/// The maximum number of other files that are searched for a declaration.
pub(super) const MAX_FILES: usize = 200;

/// The maximum number of levels of subclasses that are searched.
const MAX_INHERITANCE: usize = 8;

/// A variable, field or constant as it is written, such as `self.key` or `Keys.ORDER`.
pub(super) struct Reference<'a> {
    pub(super) name: &'a str,
    /// The name before it, unless that is `self` or a similar word.
    pub(super) qualifier: Option<&'a str>,
    /// Whether it is a member of the enclosing class.
    pub(super) is_member: bool,
}

impl<'a> Reference<'a> {
    pub(super) fn parse(path: &'a str) -> Option<Self> {
        let mut segments = path
            .rsplit(|c: char| !u8::try_from(c).is_ok_and(is_word))
            .filter(|word| !word.is_empty());
        let (name, before) = (segments.next()?, segments.next());
        let is_member = before.map_or_else(|| path.starts_with('@'), names::is_self);
        Some(Self {
            name,
            qualifier: before.filter(|_| !is_member),
            is_member,
        })
    }

    pub(super) const fn is_plain(&self) -> bool {
        self.qualifier.is_none() && !self.is_member
    }

    pub(super) fn is_constant(&self) -> bool {
        is_capitalized(self.name) || self.qualifier.is_some_and(is_capitalized)
    }
}

/// What tells an unresolved constant from others with its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Origin {
    /// The file and offset of its only definition.
    Definition(FileId, usize),
    /// The module from which it is imported, followed by its name.
    Import(String),
    /// Its path, such as `settings.QUEUE`, and the module from which the first part of that is imported.
    Member(String, Module),
    /// The file that uses it, if nothing else is known.
    User(FileId),
}

fn is_capitalized(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_uppercase())
}

impl SourceText<'_> {
    /// The value that the enclosing `functions` last assigned to a variable before `at`.
    pub(super) fn local_value(
        &self,
        functions: &[Function],
        at: usize,
        name: &str,
    ) -> Option<Range<usize>> {
        let start = functions
            .last()
            .map_or(at, |function| function.body.start.min(at));
        let earlier = memmem::rfind_iter(&self.bare[start..at], name).map(|found| start + found);
        let mut whole = earlier
            .filter(|found| self.word_before(*found).is_empty() && self.receiver(*found).is_none());
        whole.find_map(|found| {
            self.assigned_value(found + name.len())
                .filter(|value| value.end <= at)
        })
    }

    /// Another expression that a variable can hold at `at`, if `value` was last assigned to it: one that is
    /// appended, or the one before the branch with that assignment.
    pub(super) fn other_local_value(
        &self,
        functions: &[Function],
        at: usize,
        name: &str,
        value: &Range<usize>,
    ) -> Option<Range<usize>> {
        static APPEND: LazyRegex =
            LazyLock::new(|| compile(r"\A(?: *(?:\+=|\.=|<<)|\.[aA]ppend\()"));

        let later = self
            .occurrences_from(name.as_bytes(), value.end)
            .take_while(|found| *found < at);
        let appended = later.map(|found| found + name.len()).find_map(|end| {
            let operator = APPEND.as_ref()?.find(&self.bare[end..self.line_end(end)])?;
            Some(self.expression(end + operator.end()))
        });

        appended.or_else(|| {
            let block = self.enclosing_lines(value.start).nth(1)?;
            if self.enclosing_lines(at).any(|line| line == block) {
                return None;
            }

            let earlier = self.local_value(functions, value.start, name)?;
            let is_empty = ["null", "nil", "None", "\"\"", "''"]
                .contains(&self.text(earlier.clone()).as_str());
            (!is_empty).then_some(earlier)
        })
    }

    /// Whether a path starts at an object that is only known at run time, as `order.Customer.ID` does.
    pub(super) fn starts_at_variable(&self, functions: &[Function], at: usize, path: &str) -> bool {
        let segments: Vec<_> = path.split('.').collect();
        let [root, _, rest @ ..] = &segments[..] else {
            return false;
        };

        if names::is_self(root) {
            return !rest.is_empty() && *root != "self";
        }

        let start = functions
            .last()
            .map_or(at, |function| self.line_start(function.at).min(at));
        let mut earlier = self
            .occurrences_from(root.as_bytes(), start)
            .take_while(|found| *found < at);
        !is_capitalized(root)
            && earlier.any(|found| self.bare.get(found + root.len()) != Some(&b'.'))
    }

    /// The value at an occurrence of a name, if that defines a constant, a field, or an entry of an object or enum.
    fn shared_value(&self, at: usize, reference: &Reference<'_>) -> Option<Range<usize>> {
        let end = at + reference.name.len();
        let is_entry = match self.bare[end..] {
            [b':', b' ', b'"' | b'\'' | b'`' | b'0'..=b'9', ..] => !reference.is_plain(),
            [b'(', b'"', ..] => !reference.name.contains(char::is_lowercase),
            _ => false,
        };
        let value = self
            .assigned_value(end)
            .or_else(|| is_entry.then(|| self.expression(end + 1)))?;
        self.is_shared(at).then_some(value)
    }

    /// The values that the class around `at` gives to a constant or field.
    pub(super) fn class_values(&self, at: usize, reference: &Reference<'_>) -> Vec<Range<usize>> {
        let scope = self.scope(at);
        if scope.owner.is_none() || self.language == Language::Go {
            return Vec::new();
        }

        let is_in_class = |found: &usize| {
            self.enclosing_lines(*found)
                .any(|line| line == scope.owner_line)
        };
        let value = |found: usize| {
            self.shared_value(found, reference)
                .filter(|_| self.scope(found).owner == scope.owner)
        };

        let later = self.occurrences_from(reference.name.as_bytes(), scope.owner_line.start);
        later
            .take(MAX_OCCURRENCES)
            .take_while(is_in_class)
            .filter_map(value)
            .collect()
    }

    /// The full path of a name that is imported from a module, unless that is relative to the file.
    fn import_of(&self, name: &str) -> Option<String> {
        static MODULE: LazyRegex = LazyLock::new(|| {
            compile(r#"\A\s*(?:from |import static |import .* from ["'])([\w@][\w@./-]*)"#)
        });

        let first = self.occurrences(name.as_bytes()).next()?;
        self.enclosing_lines(first).find_map(|line| {
            let module = MODULE.as_ref()?.captures(&self.code[line])?.get(1)?;
            Some(format!("{} {name}", lossy(module.as_bytes())))
        })
    }

    /// Whether an import introduces `name` for something that has another name.
    fn renames_to(&self, name: &str) -> bool {
        static IMPORT: LazyRegex =
            LazyLock::new(|| compile(r"\A\s*(?:import|from|(?:pub )?use)\b"));

        let is_import = |line: Range<usize>| is_match(&IMPORT, &self.bare[line]);
        let mut aliases = self
            .occurrences(name.as_bytes())
            .take(MAX_OCCURRENCES)
            .filter(|at| self.bare[..*at].ends_with(b" as "));

        aliases.any(|at| {
            let original = self.text(self.word_before(at - " as ".len()));
            // In `import * as keys from './keys'`, the original name follows.
            let rest = self.text(at + name.len()..self.line_end(at));
            let is_same = original == name
                || original.is_empty() && normalized(&rest).contains(&normalized(name));

            !is_same && self.enclosing_lines(at).any(is_import)
        })
    }

    /// Whether the line at `at`, or one that encloses it, has a name.
    fn is_within(&self, at: usize, name: &str) -> bool {
        self.enclosing_lines(at)
            .any(|line| has_identifier(&self.text(line), name))
    }
}

impl Codebase<'_> {
    /// The values of a constant or field that is used at `at`, in its own file. A class's own definition hides
    /// the others, and that of an unrelated class never counts.
    pub(super) fn own_values(
        &self,
        file: FileId,
        at: usize,
        reference: &Reference<'_>,
    ) -> Vec<Range<usize>> {
        let (text, name) = (self.text(file), reference.name.as_bytes());
        let defined = |found: usize| Some((found, text.shared_value(found, reference)?));
        let definitions = || {
            text.occurrences(name)
                .take(MAX_OCCURRENCES)
                .filter_map(defined)
        };

        if let Some(qualifier) = reference.qualifier {
            let is_named = |(found, _): &(usize, _)| text.is_within(*found, qualifier);
            let is_known = reference.is_constant() || names::is_key(qualifier);
            return definitions()
                .filter(|own| is_known && is_named(own))
                .map(|(_, value)| value)
                .collect();
        }

        let values = text.class_values(at, reference);
        if !values.is_empty() {
            return values;
        }

        // An enclosing class and a superclass are named in the lines around the use.
        let is_visible = |(found, _): &(usize, _)| {
            text.scope(*found)
                .owner
                .is_none_or(|owner| text.is_within(at, &owner))
        };
        definitions()
            .filter(is_visible)
            .map(|(_, value)| value)
            .collect()
    }

    /// The values of a constant or field in other files. Those in files that `file` imports hide the others.
    pub(super) fn other_values(
        &self,
        file: FileId,
        at: usize,
        reference: &Reference<'_>,
    ) -> Vec<(FileId, Range<usize>)> {
        let user = self.text(file);
        let Reference {
            name,
            qualifier,
            is_member,
        } = reference;

        let is_field = names::words(name).len() > 1 && user.language != Language::Ruby;
        let may_name_a_lock =
            reference.is_constant() || (is_field && qualifier.is_none_or(names::is_key));
        if !may_name_a_lock {
            return Vec::new();
        }

        // These objects are not named after a file.
        let is_setting = matches!(qualifier, Some("settings" | "config"));
        // What other files define under the name of an alias is something else.
        if !is_setting && !is_member && user.renames_to(qualifier.unwrap_or(name)) {
            return Vec::new();
        }

        let is_meant = |other: FileId, found: usize| {
            let text = self.text(other);
            match (*qualifier, text.scope(found).owner) {
                (None, None) => true,
                (Some(qualifier), owner) => {
                    is_setting
                        || text.is_within(found, qualifier)
                        || normalized(self.module(other)) == normalized(qualifier)
                        || owner.is_some_and(|owner| normalized(&owner) == normalized(qualifier))
                }
                (None, Some(owner)) if *is_member => user.is_within(at, &owner),
                (None, Some(owner)) => self.mentions(file, &owner),
            }
        };

        let mut values = Vec::new();
        for &other in self
            .files_with(file, name)
            .iter()
            .filter(|other| **other != file)
            .take(MAX_FILES)
        {
            let text = self.text(other);
            values.extend(
                text.occurrences(name.as_bytes())
                    .take(MAX_OCCURRENCES)
                    .filter_map(|found| {
                        Some((
                            other,
                            text.shared_value(found, reference)
                                .filter(|_| is_meant(other, found))?,
                        ))
                    }),
            );
        }

        let is_imported = |(other, _): &(FileId, _)| {
            if user.language == Language::Go && qualifier.is_none() {
                self.are_neighbours(file, *other)
            } else {
                self.mentions(file, self.module(*other))
            }
        };
        if values.iter().any(is_imported) {
            values.retain(is_imported);
        }

        // Several packages can have a class or module with the same name.
        let is_in_used_package = |(other, _): &(FileId, _)| self.uses_package_of(file, *other);
        if values.iter().any(is_in_used_package) {
            values.retain(is_in_used_package);
        }

        values
    }

    /// The origin of a constant. A qualifier that the file does not import needs none to tell it from others.
    pub(super) fn origin_of(&self, file: FileId, at: usize, path: &str) -> Option<Origin> {
        let (text, reference) = (self.text(file), Reference::parse(path)?);
        if let Some(value) = self.own_values(file, at, &reference).first() {
            return Some(Origin::Definition(file, value.start));
        }
        if let [(other, value)] = &self.other_values(file, at, &reference)[..] {
            return Some(Origin::Definition(*other, value.start));
        }
        if text.renames_to(reference.qualifier.unwrap_or(reference.name)) {
            return Some(Origin::User(file));
        }

        if reference.qualifier.is_some() {
            let module = text.module_of(path.split(['.', ':']).next()?, &self.files[file].name)?;
            return Some(Origin::Member(path.to_owned(), module));
        }

        self.mentions(file, reference.name).then(|| {
            text.import_of(reference.name)
                .map_or(Origin::User(file), Origin::Import)
        })
    }

    /// Whether `file` is in the folder of `other`, or names that folder, as an import does.
    fn uses_package_of(&self, file: FileId, other: FileId) -> bool {
        let folder = Path::new(&*self.files[other].name)
            .parent()
            .and_then(|folder| folder.file_name()?.to_str());

        self.are_neighbours(file, other) || folder.is_some_and(|name| self.mentions(file, name))
    }

    /// Each class that inherits from `owner`, followed by the classes between the two.
    pub(super) fn subclasses(&self, file: FileId, owner: String) -> Vec<Vec<ClassId>> {
        let classes = self.classes.get_or_init(|| self.index_classes());
        let family = self.files[file].language.family();

        let (mut found, mut seen) = (Vec::new(), HashSet::new());
        let mut pending: Vec<(String, Vec<ClassId>)> = vec![(owner, Vec::new())];
        while let Some((name, above)) = pending.pop() {
            for &(other, at) in classes.get(&(family, name)).into_iter().flatten() {
                let text = self.text(other);
                // The index also has the matches in comments and strings.
                if above.len() < MAX_INHERITANCE
                    && is_word(text.bare[at])
                    && seen.insert((other, at))
                {
                    let mut lineage = vec![(other, at)];
                    lineage.extend_from_slice(&above);
                    pending.push((text.text(at..text.word_end(at)), lineage.clone()));
                    found.push(lineage);
                }
            }
        }

        found
    }

    fn index_classes(&self) -> ClassIndex {
        static CLASS: LazyRegex = LazyLock::new(|| compile(r"\bclass +(?:\w+::)*(\w+)([^\n{#/]*)"));

        let mut classes = ClassIndex::new();
        for (file, scan) in self.files.iter().enumerate() {
            for found in CLASS
                .iter()
                .flat_map(|class| class.captures_iter(&scan.text))
            {
                let (Some(name), Some(rest)) = (found.get(1), found.get(2)) else {
                    continue;
                };
                let words = rest.as_bytes().split(|byte| !is_word(*byte)).map(lossy);
                for word in words.filter(|word| !word.is_empty()) {
                    classes
                        .entry((scan.language.family(), word))
                        .or_default()
                        .push((file, name.start()));
                }
            }
        }

        classes
    }

    /// The types and constructors with which a name is declared, separated by spaces. A declaration in its own
    /// file hides the others.
    pub(super) fn declared_as(&self, file: FileId, name: &str) -> String {
        remembered(&self.declared_types, file, name, || {
            self.search_types(file, name)
        })
    }

    fn search_types(&self, file: FileId, name: &str) -> String {
        let direct = self.declarations(file, name);
        // `a = b` and `a = getB()` have the type of `b` and of `getB`.
        let sources = direct.iter().take(8).filter_map(|value| {
            let last = value
                .rsplit(|c: char| !u8::try_from(c).is_ok_and(is_word))
                .next()?;
            let is_factory =
                last.starts_with(|c: char| c.is_ascii_lowercase()) || last.starts_with("New");
            (is_factory && last != name && last.len() > 3).then_some(last)
        });

        let indirect: Vec<_> = sources
            .flat_map(|source| self.declarations(file, source))
            .collect();
        [direct, indirect].concat().join(" ")
    }

    fn declarations(&self, file: FileId, name: &str) -> Vec<String> {
        let own = self.declarations_in(file, name, false);
        if !own.is_empty() {
            return own;
        }

        let shared = self.cached(&self.shared_declarations, file, name, || {
            let files = self.files_with(file, name);
            files
                .iter()
                .take(MAX_FILES)
                .flat_map(|file| self.declarations_in(*file, name, true))
                .collect()
        });
        shared.to_vec()
    }

    /// The declarations of a name in one file. With `only_shared`, only those that other files can use.
    fn declarations_in(&self, file: FileId, name: &str, only_shared: bool) -> Vec<String> {
        let text = self.text(file);
        let found = text
            .occurrences(name.as_bytes())
            .take(MAX_OCCURRENCES)
            .flat_map(|at| {
                let found = text.declarations_at(at, name.len());
                if found.is_empty() || only_shared && !text.is_shared(at) {
                    Vec::new()
                } else {
                    found
                }
            });
        found.collect()
    }
}
