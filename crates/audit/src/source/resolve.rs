//! Turns the matches of all files into lock sites. A call inside a helper is replaced by the helper's callers,
//! which can be helpers again.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::LazyLock,
};

use fencedlock_catalog::{
    findings::object::{LocatedFinding, ObjectId, SourceLocation},
    systems::{Argument, Risk},
};

use super::{
    api::LockApi,
    call::{Call, CallId, Certainty, MAX_DEPTH, Role, chain, reached},
    callers::{CallEvidence, Caller, MAX_NAMESAKES},
    clients::ProjectClients,
    codebase::{Codebase, FileId},
    dependencies::DependencyFile,
    helpers::{CallKind, Helper, Usage},
    identity,
    label::MAX_OCCURRENCES,
    lexer::{SourceText, is_word},
    name::Evaluator,
    names,
    patterns::{Patterns, Wrapper},
    possible::{self, Explained, PATTERN_WEIGHT, PossibleKind, PossibleLock, PossibleSite},
    scan::{FileScan, Match},
    scripts,
    settings::Settings,
    site::{LockSite, SourceLocks},
    sites::Sites,
    syntax::{LazyRegex, compile, is_match, lossy},
    template::NameTemplate,
};

/// The number of possible locks whose helper's callers are searched. Each search reads all files.
const MAX_FOLLOWED_POSSIBLE_LOCKS: usize = 50;

/// The number of locks in one helper that are followed to its callers. Nested helpers multiply them.
const MAX_LOCKS_OF_HELPER: usize = 8;

struct Resolver<'a> {
    codebase: &'a Codebase<'a>,
    /// The functions that the configuration names as helpers.
    configured: &'a [Wrapper],
    settings: Settings<'a>,
    calls: Vec<Call>,
    /// The calls by the end of the called name.
    by_end: HashMap<(FileId, usize), CallId>,
    /// The last call on each line.
    by_line: HashMap<(FileId, u32), CallId>,
    /// The first call for each lock of a helper, by the helper's place.
    helpers: HashMap<(FileId, usize), Vec<CallId>>,
    /// The places of the first helpers with each name.
    namesakes: HashMap<String, HashSet<(FileId, usize)>>,
    /// The variables that hold a lock, by their file, the start of their function, and their name.
    handles: HashSet<(FileId, usize, String)>,
}

/// Finds the lock sites of all files, in file order, and the possible locks.
pub fn resolve(
    files: &[FileScan],
    dependencies: &[DependencyFile],
    patterns: &Patterns,
) -> SourceLocks {
    let codebase = Codebase::new(files);
    let mut resolver = Resolver {
        codebase: &codebase,
        configured: &patterns.wrappers,
        settings: Settings::new(patterns),
        calls: Vec::new(),
        by_end: HashMap::new(),
        by_line: HashMap::new(),
        helpers: HashMap::new(),
        namesakes: HashMap::new(),
        handles: HashSet::new(),
    };

    let (certain, unconfirmed): (Vec<_>, Vec<_>) = all_matches(&codebase)
        .into_iter()
        .filter(|(file, found)| !resolver.is_dismissed(*file, found))
        .partition(|(file, found)| !found.is_possible || resolver.is_confirmed(*file, found));

    for (file, found) in &certain {
        resolver.add_match(*file, found);
    }

    resolver
        .calls
        .sort_by_key(|call| std::cmp::Reverse(call.certainty));
    for (id, call) in resolver.calls.iter().enumerate() {
        resolver.by_end.insert((call.file, call.end), id);
        resolver
            .by_line
            .insert((call.file, codebase.text(call.file).line(call.end)), id);
    }

    let mut next = 0;
    while next < resolver.calls.len() {
        resolver.follow(next);
        next += 1;
    }
    resolver.keep_untaken_locks();

    let explained = resolver.explained();
    let from_patterns = unconfirmed
        .into_iter()
        .enumerate()
        .filter_map(|(count, (file, found))| {
            resolver.possible_lock(
                file,
                &found,
                &explained,
                count < MAX_FOLLOWED_POSSIBLE_LOCKS,
            )
        });

    let possible = possible::rank(
        &codebase,
        &explained,
        from_patterns.collect(),
        dependencies,
        &resolver.settings,
    );

    let clients = ProjectClients::new(dependencies);
    let (sites, internals) = resolver.select_sites(&clients);

    SourceLocks {
        sites,
        internals,
        possible,
        clients,
        unmatched_settings: resolver.unmatched_settings(patterns),
    }
}

/// The matches of all files. A match in a Lua script is replaced by the calls that run the script, if there are any.
fn all_matches(codebase: &Codebase<'_>) -> Vec<(FileId, Match)> {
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
    /// Whether `notLocks` names a call. A guess can also be named by the function around it.
    fn is_dismissed(&self, file: FileId, found: &Match) -> bool {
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

        let (owner, name) = self.taker(file, found);
        self.settings.dismisses_name(&name)
            || self.settings.dismisses_name(&qualified(owner, name))
            || self
                .released_name(file, found)
                .is_some_and(|name| self.settings.dismisses_name(&name))
    }

    /// The findings for the settings that match nothing. An audit without source code has none.
    fn unmatched_settings(&self, patterns: &Patterns) -> Vec<LocatedFinding> {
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

    fn add_match(&mut self, file: FileId, found: &Match) {
        static KEY_COLUMN: LazyRegex =
            LazyLock::new(|| compile(r"(?i)\b(?:\w*(?:name|key)|resource)\b"));

        let (
            text,
            Match {
                pattern,
                end,
                arguments,
                ..
            },
        ) = (self.codebase.text(file), found);
        let definition = &pattern.definition;

        let has_receiver = pattern
            .expressions()
            .receiver
            .as_ref()
            .is_none_or(|wanted| {
                let receiver = text
                    .receiver(text.word_before(*end).start)
                    .map(|name| text.text(name));
                receiver.is_some_and(|name| {
                    wanted.is_match(
                        format!("{name} {}", self.codebase.declared_as(file, &name)).as_bytes(),
                    )
                })
            });

        // The SQL that a call runs says more than the call does.
        let has_sql = self.codebase.files[file]
            .matches
            .iter()
            .take(MAX_OCCURRENCES)
            .any(|other| {
                !definition.sql
                    && other.pattern.definition.sql
                    && !other.is_possible
                    && other.pattern.api.library == pattern.api.library
                    && arguments.contains(&other.end)
            });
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

        let call = self.call(file, *end, arguments, pattern.api.clone(), certainty, name);
        // A table with a column of names has a lock for each of them.
        let has_open_name =
            kind == CallKind::Row && is_match(&KEY_COLUMN, &text.code[arguments.clone()]);
        self.add(Call {
            kind,
            overrides,
            has_open_name,
            expiry,
            label,
            ..call
        });
    }

    /// The call that already stands for the one at `end`. A line has a second call only if it calls one function for
    /// two locks.
    fn known_call(&self, file: FileId, end: usize, name: &NameTemplate) -> Option<CallId> {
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

    fn name_of(
        &self,
        evaluator: &Evaluator<'_>,
        file: FileId,
        found: &Match,
    ) -> (NameTemplate, CallKind) {
        let text = self.codebase.text(file);
        let (
            Match {
                pattern,
                arguments,
                end,
                ..
            },
            definition,
        ) = (found, &found.pattern.definition);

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
        (
            name,
            if is_command {
                CallKind::Command
            } else {
                CallKind::Other
            },
        )
    }

    /// The name with which `wrappers` confirms a possible match: that of its function, class, query or file. A function
    /// with a common name also has its class, or else its module.
    fn taker(&self, file: FileId, found: &Match) -> (Option<String>, String) {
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

    /// The name that earlier releases offered for a match outside any function or class. Settings can still have it.
    fn released_name(&self, file: FileId, found: &Match) -> Option<String> {
        let scope = self.codebase.text(file).scope(found.end);
        if scope.function.is_some() || scope.owner.is_some() {
            return None;
        }

        let file = identity::file_name(&self.codebase.files[file].name);
        let stem = file.split('.').next()?;
        Some(format!("in_{}", names::words(stem).join("_")))
    }

    fn is_confirmed(&self, file: FileId, found: &Match) -> bool {
        let (owner, name) = self.taker(file, found);

        self.settings.confirms_function(owner.as_deref(), &name)
            || self.settings.confirms_name(&name)
            || self
                .released_name(file, found)
                .is_some_and(|name| self.settings.confirms_name(&name))
    }

    /// Describes a match that may be a lock. With `follow`, that includes the callers of the helper around it.
    fn possible_lock(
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

        let site = |file: FileId, end: usize, name: &NameTemplate| {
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
        };

        let (name, kind) = self.name_of(&Evaluator::new(self.codebase), file, found);
        let mut sites = vec![site(file, found.end, &name)];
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
                sites.push(site(caller.file, caller.end, &bound));
            }
        }

        let (owner, taker) = self.taker(file, found);
        Some(PossibleLock {
            name: qualified(owner, taker),
            kind: PossibleKind::Call,
            store: found.pattern.definition.lock.clone(),
            has_arguments: true,
            weight: PATTERN_WEIGHT + i32::from(sites.len() > 1),
            sites,
        })
    }

    fn explained(&self) -> Explained {
        let (lines, wrappers) = (
            self.by_line.keys().copied().collect(),
            self.configured.to_vec(),
        );
        let mut explained = Explained {
            lines,
            wrappers,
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

    fn call(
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
            label: None,
            reaches: Vec::new(),
            helper: None,
            is_used: false,
            role,
        }
    }

    fn add(&mut self, call: Call) {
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

    /// Whether a call acquires a lock that its function has created, as `mutex.Lock()` does after `NewMutex(name)`.
    fn uses_handle(&self, call: &Call) -> bool {
        let text = self.codebase.text(call.file);
        let has_key = call.name.has_words()
            && text.argument_list(call.end).is_some_and(|list| {
                Evaluator::new(self.codebase)
                    .likely_name(call.file, &list)
                    .is_some()
            });

        let receiver = text
            .receiver(text.word_before(call.end).start)
            .map(|name| text.text(name));

        !has_key
            && receiver.is_some_and(|name| {
                text.assigned_name(call.end).as_ref() != Some(&name)
                    && self
                        .handles
                        .contains(&(call.file, text.scope(call.end).start, name))
            })
    }

    /// Adds the callers of the helper around a call, if there is one.
    fn follow(&mut self, id: CallId) {
        if self.uses_handle(&self.calls[id]) {
            self.calls[id].role = Role::Secondary;
        }

        let call = &self.calls[id];
        // An election runs for the whole process, whoever starts it.
        let is_election = &*call.api.store == "Lease" && call.name.is_specific();
        if call.role != Role::Takes || is_election || chain(&self.calls, id).count() == MAX_DEPTH {
            return;
        }

        let Some(helper) = Helper::around(
            self.codebase,
            call.file,
            call.end,
            &call.name,
            call.kind,
            self.configured,
        ) else {
            return;
        };

        let earlier = self.helpers.entry(helper.place()).or_default();
        let is_fixed = call.name.is_specific() && !helper.is_generic(&call.name);
        let has_other_shape = |first: &CallId| call.name.shape() != self.calls[*first].name.shape();
        if earlier.len() == MAX_LOCKS_OF_HELPER
            || is_fixed && earlier.first().is_some_and(has_other_shape)
        {
            // The helper takes another lock, which its callers do not show.
            return;
        }

        let is_same_lock = |other: &CallId| {
            let other = &self.calls[*other];
            [call.kind, other.kind].contains(&CallKind::Row)
                || !helper.has_other_key(&call.name, &other.name)
        };
        let same = earlier.iter().copied().find(is_same_lock);

        if let Some(same) = same {
            self.calls[id].is_used = self.calls[same].is_used;
        } else {
            earlier.push(id);
            let namesakes = self.namesakes.entry(helper.name.clone()).or_default();
            if namesakes.len() < MAX_NAMESAKES {
                namesakes.insert(helper.place());
            }
            let only_nearby = !namesakes.contains(&helper.place());
            for caller in helper.callers(self.codebase, only_nearby) {
                let text = self.codebase.text(caller.file);
                self.calls[id].is_used |= self.settings.dismisses_call(text, caller.end)
                    || self.add_caller(id, &helper, &caller);
            }
        }

        self.calls[id].helper = Some(helper);
    }

    /// Overrules the name of a function, such as `refresh_prices` in `lock_jobs.py`, if no other call takes its lock.
    fn keep_untaken_locks(&mut self) {
        let taking = || self.calls.iter().filter(|call| call.role == Role::Takes);
        let shapes: HashSet<_> = taking().map(|call| call.name.shape()).collect();
        let stores: HashSet<_> = taking().map(|call| call.api.store.clone()).collect();

        for call in self
            .calls
            .iter_mut()
            .filter(|call| call.role == Role::NamedSecondary)
        {
            let has_name = call.name.is_resolved() && call.kind != CallKind::Row;
            let is_taken = if has_name {
                shapes.contains(&call.name.shape())
            } else {
                stores.contains(&call.api.store)
            };
            if !is_taken {
                call.role = Role::Takes;
            }
        }
    }

    /// Records a call of the helper around `inner`. Returns false if a library explains the call better, or if the
    /// call shows the lock of another helper with this name.
    fn add_caller(&mut self, inner: CallId, helper: &Helper, caller: &Caller) -> bool {
        let text = self.codebase.text(caller.file);
        let Call {
            api,
            certainty,
            kind,
            name: inner_name,
            has_open_name,
            expiry,
            ..
        } = &self.calls[inner];

        let evaluator = Evaluator::new(self.codebase);
        let name = self.bind(&evaluator, helper, inner_name, *kind, caller);
        let overrides = evaluator.overrides(caller.file, caller.end, &name, |other| {
            self.bind(other, helper, inner_name, *kind, caller)
        });

        let selects_row =
            *kind == CallKind::Row && helper.row_parameter().is_some_and(|own| own.name != "id");
        let is_unchanged = name.shape() == inner_name.shape();
        let expiry = (api.risk == Risk::Expires).then(|| {
            self.codebase.expiry_at_caller(
                expiry.as_ref(),
                &helper.function,
                caller.file,
                &caller.arguments,
            )
        });

        let mut call = Call {
            kind: if *kind == CallKind::Row && is_unchanged {
                CallKind::Row
            } else {
                CallKind::Other
            },
            has_open_name: is_unchanged
                && (*has_open_name || selects_row || helper.wraps_any_key(inner_name)),
            overrides,
            expiry: expiry.flatten(),
            ..self.call(
                caller.file,
                caller.end,
                &caller.arguments,
                api.clone(),
                (*certainty).min(Certainty::Library),
                name,
            )
        };

        // A call has a site for each lock of its helper.
        let locks = self
            .helpers
            .get(&helper.place())
            .map(Vec::as_slice)
            .unwrap_or_default();
        let is_other_lock = |known: &Call| {
            known
                .reaches
                .first()
                .is_some_and(|first| *first != inner && locks.contains(first))
                && known.name.expression() != call.name.expression()
        };

        let known = self.known_call(caller.file, caller.end, &call.name);
        let Some(known) = known.filter(|known| !is_other_lock(&self.calls[*known])) else {
            call.label = text.label(
                caller.arguments.clone(),
                &usual_arguments(),
                text.scope(caller.end).start,
            );
            call.reaches.push(inner);
            self.add(call);
            return true;
        };

        if chain(&self.calls, inner).any(|id| id == known) {
            return false;
        }

        let known = &mut self.calls[known];
        let is_library = known.certainty == Certainty::Library && known.reaches.is_empty();
        if is_library && caller.evidence == CallEvidence::Name {
            return false;
        }

        let is_shown = known.reaches.is_empty()
            || !call.name.is_resolved()
            || known.name.shape() == call.name.shape();
        if known.reaches.is_empty() {
            if known.certainty != Certainty::Configured {
                known.api = call.api;
            }
            if known.certainty != Certainty::Configured
                || !known.name.is_specific() && call.name.is_specific()
            {
                (known.name, known.has_open_name, known.kind) =
                    (call.name, call.has_open_name, call.kind);
                known.overrides = call.overrides;
            }
            known.expiry = call.expiry;
        }

        known.reaches.push(inner);
        is_shown
    }

    /// The name of a helper's lock at one of its calls.
    fn bind(
        &self,
        evaluator: &Evaluator<'_>,
        helper: &Helper,
        name: &NameTemplate,
        kind: CallKind,
        caller: &Caller,
    ) -> NameTemplate {
        let text = self.codebase.text(caller.file);
        let parameters = &helper.function.parameters;

        // A local function uses the variables of the function around it.
        if parameters.is_empty()
            && caller.file == helper.file
            && text.scope(helper.function.at).definitions.len() > 1
        {
            return name.clone();
        }

        if kind == CallKind::Row {
            let argument = helper
                .row_parameter()
                .and_then(|own| text.argument_for(&caller.arguments, own));
            let key = argument.and_then(|argument| evaluator.name(caller.file, argument));
            return key
                .filter(NameTemplate::is_specific)
                .unwrap_or_else(|| name.clone());
        }

        if helper.usage == Usage::Call
            && parameters
                .iter()
                .any(|parameter| name.depends_on(&parameter.name))
        {
            return name.substitute(|source| {
                evaluator.argument(caller.file, &caller.arguments, &helper.function, source)
            });
        }

        // The key takes a way that is not visible, such as a field or the parameter of a query.
        let takes_key = helper.is_generic(name) || !name.is_specific() && parameters.is_empty();
        let by_parameter = || {
            let own = parameters
                .iter()
                .find(|own| helper.usage == Usage::Call && names::is_key(&own.name))?;
            evaluator.name(caller.file, text.argument_for(&caller.arguments, own)?)
        };
        let likely =
            || by_parameter().or_else(|| evaluator.likely_name(caller.file, &caller.arguments));

        let mut key = takes_key.then(likely).flatten();
        match key {
            Some(key) if !name.is_specific() => key,
            _ => name.substitute(|_| key.take()),
        }
    }

    /// Selects the sites: the calls outside helpers, and one call for each helper that no site goes through.
    /// Returns them and the other calls.
    fn select_sites(&self, clients: &ProjectClients) -> (Vec<LockSite>, Vec<LockSite>) {
        let takes_lock = |id: &CallId| self.calls[*id].role == Role::Takes;
        let is_outermost =
            |call: &Call| call.helper.is_none() || !call.is_used && !call.is_generic();
        let all = || (0..self.calls.len()).filter(takes_lock);

        let mut sites: HashMap<_, _> = all()
            .filter(|id| is_outermost(&self.calls[*id]))
            .map(|id| (id, None))
            .collect();
        let served: HashSet<_> = sites
            .keys()
            .flat_map(|id| reached(&self.calls, *id))
            .collect();

        // The generic helpers of one file are variants of one lock, unless each model has its own keys.
        let family = |call: &Call| {
            let owner = call.helper.as_ref().and_then(|helper| helper.owner.clone());
            (
                call.file,
                owner.filter(|owner| call.name.is_specific() && !names::mentions_lock(owner)),
            )
        };
        let mut served_families: HashSet<_> =
            served.iter().map(|id| family(&self.calls[*id])).collect();

        let mut outermost: HashMap<_, _> = HashMap::new();
        for id in all() {
            outermost.extend(
                chain(&self.calls, id)
                    .last()
                    .zip(self.calls[id].helper.as_ref()),
            );
        }

        for id in all().filter(|id| !served.contains(id) && self.calls[*id].reaches.is_empty()) {
            let call = &self.calls[id];
            let is_followed = |helper: &Helper| {
                self.helpers
                    .get(&helper.place())
                    .is_some_and(|locks| locks.contains(&id))
            };
            if call.helper.as_ref().is_some_and(is_followed)
                && (!call.is_generic() || served_families.insert(family(call)))
            {
                sites.entry(id).or_insert_with(|| {
                    outermost
                        .get(&id)
                        .filter(|_| call.is_generic())
                        .map(|helper| helper.name.clone())
                });
            }
        }

        let describer = Sites::new(self.codebase, &self.calls, clients);
        let (mut selected, mut internals) = (Vec::new(), Vec::new());
        for id in 0..self.calls.len() {
            match sites.remove(&id) {
                Some(helper) => {
                    selected.push(LockSite {
                        helper_without_callers: helper,
                        ..describer.describe(id)
                    });
                }
                None => internals.push(describer.describe(id)),
            }
        }

        selected.extend(all().flat_map(|id| describer.describe_overrides(id)));
        Sites::identify(&mut selected);
        (selected, internals)
    }
}

/// A function's name with that of its class or module, if it has one.
fn qualified(owner: Option<String>, function: String) -> String {
    match owner {
        Some(owner) => format!("{owner}.{function}"),
        None => function,
    }
}

/// The arguments that usually hold the name of a helper's lock.
fn usual_arguments() -> [Argument; 3] {
    [
        Argument::Named("key".into()),
        Argument::Named("name".into()),
        Argument::Position(1),
    ]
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
