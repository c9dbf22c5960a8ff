//! Describes the matches that may be locks, and that neither their code nor the configuration confirms.

use fencedlock_catalog::findings::object::SourceLocation;

use super::{configuration::qualified, resolver::Resolver};
use crate::{
    codebase::FileId,
    helpers::Helper,
    name::Evaluator,
    names,
    possible::{Explained, PATTERN_WEIGHT, PossibleKind, PossibleLock, PossibleSite},
    scan::Match,
    template::NameTemplate,
};

impl Resolver<'_> {
    /// Describes a match that may be a lock. With `follow`, that includes the callers of the helper around it.
    pub(super) fn possible_lock(
        &self,
        file: FileId,
        found: &Match,
        explained: &Explained,
        follow: bool,
    ) -> Option<PossibleLock> {
        let text = self.codebase.text(file);
        let scope = text.scope(found.end);
        let topic = scope.owner.unwrap_or_else(|| self.codebase.topic(file));
        if explained.lines.contains(&(file, text.line(found.end)))
            || explained.scopes.get(&(file, scope.start)) == Some(&true)
            || scope
                .function
                .is_some_and(|function| names::is_other_operation(&function, &topic))
        {
            return None;
        }

        let (name, kind) = self.name_of(&Evaluator::new(self.codebase), file, found);
        let mut sites = vec![self.possible_site(file, found.end, &name)];
        if let Some(helper) = follow
            .then(|| Helper::around(self.codebase, file, found.end, &name, kind, &[]))
            .flatten()
        {
            for caller in helper.callers(self.codebase, false) {
                let bound = self.bind(
                    &Evaluator::new(self.codebase),
                    &helper,
                    &name,
                    kind,
                    &caller,
                );
                sites.push(self.possible_site(caller.file, caller.end, &bound));
            }
        }

        let (owner, function) = self.configurable_name(file, found);
        Some(PossibleLock {
            name: qualified(owner, function),
            kind: PossibleKind::Call,
            store: found.pattern.definition.lock.clone(),
            name_argument: None,
            weight: PATTERN_WEIGHT + i32::from(sites.len() > 1),
            sites,
        })
    }

    /// Describes the place of a possible lock's call. `end` is the end of the called name.
    pub(super) fn possible_site(
        &self,
        file: FileId,
        end: usize,
        name: &NameTemplate,
    ) -> PossibleSite {
        let text = self.codebase.text(file);
        let place = SourceLocation {
            file: self.codebase.files[file].name.clone(),
            line: text.line(end),
            context: None,
        };

        PossibleSite {
            place,
            function: text.function_name(end),
            lock: name.show(),
        }
    }

    /// Collects the lines, functions and variables that belong to known locks, and so are not possible locks.
    pub(super) fn explained(&self) -> Explained {
        let mut explained = Explained {
            lines: self.by_line.keys().copied().collect(),
            wrappers: self.configured.to_vec(),
            ..Explained::default()
        };

        for call in &self.calls {
            let scope = self.codebase.text(call.file).scope(call.end);
            if let Some(function) = scope.function {
                *explained
                    .scopes
                    .entry((call.file, scope.start))
                    .or_default() |= call.helper.is_some();
                explained
                    .functions
                    .extend(call.helper.is_none().then_some(function));
            }
        }

        explained.handles.extend(
            self.handles
                .iter()
                .map(|(file, _, name)| (*file, name.clone())),
        );
        explained
    }
}
