//! The table of lock calls that the steps of resolution share.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::LazyLock,
};

use crate::{
    api::LockApi,
    call::{Call, CallId, Certainty, Role},
    codebase::{Codebase, FileId},
    helpers::CallKind,
    lexer::is_word,
    names,
    patterns::{Patterns, Wrapper},
    settings::Settings,
    syntax::{LazyRegex, compile, is_match},
    template::NameTemplate,
};

/// The lock calls found so far, with their indexes.
pub(super) struct Resolver<'a> {
    pub(super) codebase: &'a Codebase<'a>,
    /// The functions that the configuration names as helpers.
    pub(super) configured: &'a [Wrapper],
    pub(super) settings: Settings<'a>,
    pub(super) calls: Vec<Call>,
    /// The calls by the end of the called name.
    pub(super) by_end: HashMap<(FileId, usize), CallId>,
    /// The last call on each line.
    pub(super) by_line: HashMap<(FileId, u32), CallId>,
    /// The first call for each lock of a helper, by the helper's place.
    pub(super) helpers: HashMap<(FileId, usize), Vec<CallId>>,
    /// The places of the first helpers with each name.
    pub(super) namesakes: HashMap<String, HashSet<(FileId, usize)>>,
    /// The variables that hold a lock, by their file, the start of their function, and their name.
    pub(super) handles: HashSet<(FileId, usize, String)>,
}

impl<'a> Resolver<'a> {
    pub(super) fn new(codebase: &'a Codebase<'a>, patterns: &'a Patterns) -> Self {
        Self {
            codebase,
            configured: &patterns.wrappers,
            settings: Settings::new(patterns),
            calls: Vec::new(),
            by_end: HashMap::new(),
            by_line: HashMap::new(),
            helpers: HashMap::new(),
            namesakes: HashMap::new(),
            handles: HashSet::new(),
        }
    }

    /// Puts the most certain calls first, and updates the indexes.
    pub(super) fn sort_by_certainty(&mut self) {
        self.calls
            .sort_by_key(|call| std::cmp::Reverse(call.certainty));

        for (id, call) in self.calls.iter().enumerate() {
            let line = self.codebase.text(call.file).line(call.end);
            self.by_end.insert((call.file, call.end), id);
            self.by_line.insert((call.file, line), id);
        }
    }

    /// The call that already stands for the one at `end`. A line has a second call only if it calls one function for
    /// two locks.
    pub(super) fn known_call(
        &self,
        file: FileId,
        end: usize,
        name: &NameTemplate,
    ) -> Option<CallId> {
        let text = self.codebase.text(file);
        let function = |end: usize| text.code[..end].rsplit(|byte| !is_word(*byte)).next();
        let is_other_lock = |known: &Call| {
            function(known.end) == function(end)
                && !name.0.is_empty()
                && known.name.expression() != name.expression()
        };

        let on_line = || {
            self.by_line
                .get(&(file, text.line(end)))
                .filter(|id| !is_other_lock(&self.calls[**id]))
        };

        self.by_end.get(&(file, end)).or_else(on_line).copied()
    }

    /// Creates a call that is not linked to any helper yet. The code around it determines its role.
    pub(super) fn call(
        &self,
        file: FileId,
        end: usize,
        arguments: &Range<usize>,
        api: LockApi,
        certainty: Certainty,
        name: NameTemplate,
    ) -> Call {
        static RELEASE: LazyRegex = LazyLock::new(|| {
            compile(
                r"\A\)\s*(?:\.|->)(?i:(?:force_?)?(?:unlock|release)|(?:is_?)?locked|isHeld|remainTime)",
            )
        });

        let text = self.codebase.text(file);
        let scope = text.scope(end);
        let topic = scope.owner.unwrap_or_else(|| self.codebase.topic(file));
        let role = if is_match(&RELEASE, &text.bare[arguments.end..]) {
            Role::Secondary
        } else if scope
            .function
            .is_some_and(|function| names::is_other_operation(&function, &topic))
        {
            Role::NamedSecondary
        } else {
            Role::Takes
        };

        Call {
            file,
            end,
            api,
            kind: CallKind::Other,
            certainty,
            name,
            overrides: Vec::new(),
            has_open_name: false,
            expiry: None,
            risk_without_expiry: None,
            label: None,
            reaches: Vec::new(),
            helper: None,
            is_used: false,
            role,
        }
    }

    /// Adds a call to the table and its indexes. A variable that is assigned its result becomes a handle.
    pub(super) fn add(&mut self, call: Call) {
        let text = self.codebase.text(call.file);
        if let Some(handle) = text.assigned_name(call.end) {
            self.handles
                .insert((call.file, text.scope(call.end).start, handle));
        }

        self.by_end.insert((call.file, call.end), self.calls.len());
        self.by_line
            .insert((call.file, text.line(call.end)), self.calls.len());
        self.calls.push(call);
    }
}
