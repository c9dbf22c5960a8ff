//! Offers a class as a possible lock if its constructor receives the name of a lock.
//!
//! All objects of such a class share one call, so a new one is seen only once `wrappers` names the class.

use std::collections::HashSet;

use fencedlock_catalog::systems::Language;

use super::resolver::Resolver;
use crate::{
    call::{Call, Role},
    callers::Caller,
    function::{Function, Parameter},
    helpers::{Helper, Usage},
    label::MAX_OCCURRENCES,
    lexer::SourceText,
    lookup::Reference,
    name::Evaluator,
    names,
    possible::{PossibleKind, PossibleLock},
    template::{NameTemplate, has_identifier},
};

/// The evidence for such a class. It certainly takes a lock, so it comes before every guess.
const WEIGHT: i32 = 20;
/// The number of classes whose constructions are searched. Each search reads all files.
const MAX_CLASSES: usize = 50;

impl Resolver<'_> {
    /// The classes that get the name of a lock through their constructor, and whose constructions are no sites.
    pub(super) fn named_by_constructors(&self) -> Vec<PossibleLock> {
        let mut seen = HashSet::new();
        let calls = self.calls.iter().filter(|call| call.role == Role::Takes);

        calls
            .filter_map(|call| Some((call, self.naming_constructor(call)?)))
            .filter(|(_, (constructor, _))| seen.insert(constructor.place()))
            .take(MAX_CLASSES)
            .filter_map(|(call, (constructor, key))| self.offer(call, &constructor, &key))
            .collect()
    }

    /// The constructor of the class around a call, and its parameter that reaches the lock's name.
    fn naming_constructor(&self, call: &Call) -> Option<(Helper, Parameter)> {
        call.name.sources().next()?;
        let text = self.codebase.text(call.file);
        let scope = text.scope(call.end);
        let owner = scope.owner?;
        let function = text
            .constructor(&owner, scope.owner_line.start)
            .or_else(|| text.generated_constructor(call.end))?;

        let values = text.values_of_fields(call, &function);
        let parameters = function.parameters.iter().filter(|parameter| {
            let mut values = values.iter();
            values.any(|value| has_identifier(value, &parameter.name))
        });
        let key = parameters
            .min_by_key(|own| !names::is_key(&own.name))?
            .clone();

        let (name, usage) = if text.language == Language::Go {
            (function.name.clone(), Usage::Call)
        } else {
            (owner, Usage::Construction)
        };
        let constructor = Helper {
            file: call.file,
            name,
            usage,
            function,
            owner: None,
            supertypes: Vec::new(),
        };

        Some((constructor, key))
    }

    /// Describes a class, unless its constructions are sites already, or only pass it the data that it works on.
    fn offer(&self, call: &Call, constructor: &Helper, key: &Parameter) -> Option<PossibleLock> {
        let name = match self.codebase.text(call.file).language {
            Language::Ruby | Language::Rust => format!("{}.new", constructor.name),
            _ => constructor.name.clone(),
        };
        if self.configured.iter().any(|wrapper| wrapper.call == name) {
            return None;
        }

        let mut callers = constructor.callers(self.codebase, false);
        callers.retain(|caller| !self.by_end.contains_key(&(caller.file, caller.end)));

        let lock_at = |caller: &Caller| {
            let text = self.codebase.text(caller.file);
            let argument = text.argument_for(&caller.arguments, key)?;
            Evaluator::new(self.codebase).name(caller.file, argument)
        };
        let locks: Vec<_> = callers
            .iter()
            .filter_map(|caller| Some((caller, lock_at(caller)?)))
            .collect();

        let (first, _) = locks.first()?;
        let is_name = |(_, lock): &(_, NameTemplate)| lock.is_specific();
        if !names::is_key(&key.name) && !locks.iter().any(is_name) {
            return None;
        }

        let sites = locks
            .iter()
            .map(|(caller, lock)| self.possible_site(caller.file, caller.end, lock));
        Some(PossibleLock {
            name,
            kind: PossibleKind::Call,
            store: call.api.store.to_string(),
            name_argument: Some(self.codebase.text(first.file).name_argument(first, key)),
            weight: WEIGHT,
            sites: sites.collect(),
        })
    }
}

impl SourceText<'_> {
    /// The constructor of the type `owner`, whose declaration or method starts at `from`.
    fn constructor(&self, owner: &str, from: usize) -> Option<Function> {
        let (name, from) = match self.language {
            Language::Python => ("__init__".to_owned(), from),
            Language::Ruby => ("initialize".to_owned(), from),
            Language::JavaScript | Language::TypeScript => ("constructor".to_owned(), from),
            Language::Php => ("__construct".to_owned(), from),
            Language::Rust => ("new".to_owned(), 0),
            Language::Go => (format!("New{owner}"), 0),
            _ => (owner.to_owned(), from),
        };

        let is_constructor = |name: &std::ops::Range<usize>| {
            let is_own = self.language == Language::Go
                || self.scope(name.start).owner.as_deref() == Some(owner);
            let has_parameters =
                self.language == Language::Ruby || self.bare[name.end..].starts_with(b"(");
            is_own && has_parameters && self.is_declaration(name)
        };

        let found = self.occurrences_from(name.as_bytes(), from);
        found
            .take(MAX_OCCURRENCES)
            .map(|at| at..at + name.len())
            .filter(is_constructor)
            .map(|name| self.function(&name))
            .max_by_key(|function| function.parameters.len())
    }

    /// The fields in the name of a call's lock, and the code that the constructor assigns to them.
    fn values_of_fields(&self, call: &Call, constructor: &Function) -> Vec<String> {
        let methods = self.functions_around(call.end);
        let is_argument = |name: &str| {
            let others = methods.iter().filter(|own| own.at != constructor.at);
            let mut parameters = others.flat_map(|own| &own.parameters);
            parameters.any(|own| own.name == name)
        };

        let mut values = Vec::new();
        for path in call.name.sources().flat_map(str::split_whitespace) {
            let Some(field) = Reference::parse(path) else {
                continue;
            };

            // Go names the receiver as it likes.
            let is_own = field.is_member
                || field.is_plain() && !is_argument(field.name)
                || self.language == Language::Go
                    && field.qualifier.is_some_and(|own| !is_argument(own));
            if is_own {
                let uses = self.occurrences_from(field.name.as_bytes(), constructor.body.start);
                let assigned = uses
                    .take_while(|at| *at < constructor.body.end)
                    .filter_map(|at| {
                        let in_structure = || Some(self.keyword(&self.expression(at))?.1);
                        self.assigned_value(at + field.name.len())
                            .or_else(in_structure)
                    });

                values.extend(assigned.map(|value| self.text(value)));
                values.push(field.name.to_owned());
            }
        }

        values
    }

    /// The value of `name` in `wrappers` that selects the argument for a parameter: its position, or else its keyword.
    fn name_argument(&self, caller: &Caller, parameter: &Parameter) -> String {
        let wanted = self.argument_for(&caller.arguments, parameter);
        let arguments = self.split(caller.arguments.clone(), b',').into_iter();

        arguments
            .filter(|argument| !self.is_context(argument))
            .position(|argument| Some(argument) == wanted)
            .map_or_else(|| parameter.name.clone(), |index| (index + 1).to_string())
    }
}
