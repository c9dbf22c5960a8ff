//! Applies the project's configuration to matches: `wrappers` confirms them, and `notLocks` dismisses them.

use fencedlock_catalog::findings::object::{LocatedFinding, ObjectId, SourceLocation};

use super::resolver::Resolver;
use crate::{
    codebase::FileId, identity, migrations::legacy_name, names, patterns::Patterns, scan::Match,
};

impl Resolver<'_> {
    /// Whether `notLocks` names a call. A guess can also be named by the function around it.
    pub(super) fn is_dismissed(&self, file: FileId, found: &Match) -> bool {
        let definition = &found.pattern.definition;
        if !definition.sql
            && self
                .settings
                .dismisses_call(self.codebase.text(file), found.end)
        {
            return true;
        }

        let is_guess = !found.pattern.is_configured && (definition.likely || definition.possible);
        if !is_guess || !self.settings.has_dismissals() {
            return false;
        }

        let (owner, name) = self.configurable_name(file, found);
        self.settings.dismisses_name(&name)
            || self.settings.dismisses_name(&qualified(owner, name))
            || legacy_name(self.codebase, file, found)
                .is_some_and(|name| self.settings.dismisses_name(&name))
    }

    /// Whether `wrappers` confirms that a possible match takes a lock.
    pub(super) fn is_confirmed(&self, file: FileId, found: &Match) -> bool {
        let (owner, name) = self.configurable_name(file, found);

        self.settings.confirms_function(owner.as_deref(), &name)
            || self.settings.confirms_name(&name)
            || legacy_name(self.codebase, file, found)
                .is_some_and(|name| self.settings.confirms_name(&name))
    }

    /// The findings for the settings that match nothing. An audit without source code has none.
    pub(super) fn unmatched_settings(&self, patterns: &Patterns) -> Vec<LocatedFinding> {
        if self.codebase.files.is_empty() {
            return Vec::new();
        }

        let matches = self.codebase.files.iter().flat_map(|scan| &scan.matches);
        for found in matches.filter(|found| found.pattern.is_configured) {
            self.settings.confirms_name(&found.pattern.api.library);
        }

        for helper in self.calls.iter().filter_map(|call| call.helper.as_ref()) {
            self.settings
                .confirms_function(helper.owner.as_deref(), &helper.name);
        }

        let place = SourceLocation {
            file: patterns.settings_file.clone(),
            line: 1,
            context: None,
        };

        let findings = self.settings.unmatched().into_iter();
        findings
            .map(|finding| LocatedFinding {
                object: ObjectId::default(),
                place: place.clone(),
                finding,
                excused: None,
            })
            .collect()
    }

    /// The name with which `wrappers` confirms a possible match: that of its function, class, query or file. A function
    /// with a common name also has its class, or else its module.
    pub(super) fn configurable_name(
        &self,
        file: FileId,
        found: &Match,
    ) -> (Option<String>, String) {
        let scope = self.codebase.text(file).scope(found.end);
        if let Some(function) = scope.function {
            let owner = scope
                .owner
                .unwrap_or_else(|| names::words(self.codebase.module(file)).join("_"));
            return (
                Some(owner).filter(|owner| !owner.is_empty() && names::needs_type(&function)),
                function,
            );
        }

        let text = self.codebase.text(file);
        let name = scope.owner.or_else(|| text.query_name(found.end));
        let name = name.unwrap_or_else(|| {
            let file = identity::file_name(&self.codebase.files[file].name);
            file.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "_")
        });

        (None, name)
    }
}

/// A function's name with that of its class or module, if it has one.
pub(super) fn qualified(owner: Option<String>, function: String) -> String {
    match owner {
        Some(owner) => format!("{owner}.{function}"),
        None => function,
    }
}
