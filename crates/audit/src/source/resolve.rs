//! Turns the matches of all files into lock sites. A call inside a helper is replaced by the helper's callers,
//! which can be helpers again.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::LazyLock,
};

use fencedlock_catalog::{findings::object::SourceLocation, systems::Argument};

use super::{
    advice::StoreClients,
    callers::{CallEvidence, Caller},
    codebase::{Codebase, FileId},
    helpers::{Helper, Usage},
    label::MAX_OCCURRENCES,
    lexer::SourceText,
    name::Evaluator,
    names,
    scan::{FileScan, Match},
    site::{CallReference, LockApi, LockSite, SourceLocks},
    syntax::{LazyRegex, compile, is_match, lossy},
    template::NameTemplate,
};

/// The maximum number of helpers between a site and its library.
const MAX_DEPTH: usize = 12;

/// An index into the calls of a [`Resolver`].
type CallId = usize;

/// How much a call is known to take a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Certainty {
    /// It is not a call, but the definition of a function that is named like a lock function.
    Definition,
    Likely,
    Library,
    Configured,
}

/// A call of a library or of a helper.
struct Call {
    file: FileId,
    /// The end of the called name.
    end: usize,
    api: LockApi,
    certainty: Certainty,
    name: NameTemplate,
    label: Option<String>,
    /// The calls inside the helpers that it may reach. The first one determines `api` and `name`.
    reaches: Vec<CallId>,
    /// The helper that contains it.
    helper: Option<Helper>,
    /// Whether that helper has a known caller.
    is_used: bool,
    is_release: bool,
}

struct Resolver<'a> {
    codebase: &'a Codebase<'a>,
    /// The functions that the configuration names as helpers.
    configured: Vec<&'a str>,
    calls: Vec<Call>,
    /// A line has at most one call.
    by_line: HashMap<(FileId, u32), CallId>,
    /// The first call in each helper, by the offset of the helper's name.
    helpers: HashMap<(FileId, usize), CallId>,
}

/// Finds the lock sites of all files, in file order.
pub fn resolve(files: &[FileScan]) -> SourceLocks {
    let codebase = Codebase::new(files);
    let matches = || {
        files.iter().enumerate().flat_map(|(file, scan)| scan.matches.iter().map(move |found| (file, found)))
    };
    let configured = matches().filter(|(_, found)| found.pattern.is_configured);
    let configured =
        configured.filter_map(|(_, found)| found.pattern.api.library.rsplit(['.', ':', '@']).next());
    let mut resolver = Resolver {
        codebase: &codebase,
        configured: configured.collect::<HashSet<_>>().into_iter().collect(),
        calls: Vec::new(),
        by_line: HashMap::new(),
        helpers: HashMap::new(),
    };
    // A definition only counts if no library shows what its function does.
    for definitions in [false, true] {
        let mut next = resolver.calls.len();
        for (file, found) in matches().filter(|(_, found)| found.pattern.definition.defines == definitions) {
            resolver.add_match(file, found);
        }
        resolver.calls[next..].sort_by_key(|call| std::cmp::Reverse(call.certainty));
        for (id, call) in resolver.calls.iter().enumerate().skip(next) {
            resolver.by_line.insert((call.file, codebase.text(call.file).line(call.end)), id);
        }
        while next < resolver.calls.len() {
            resolver.follow(next);
            next += 1;
        }
    }
    let mut locks = resolver.finish();
    if !locks.sites.is_empty() {
        locks.stores = files
            .iter()
            .fold(StoreClients::default(), |stores, file| stores.and(StoreClients::named_in(&file.text)));
    }
    locks
}

impl Resolver<'_> {
    fn add_match(&mut self, file: FileId, found: &Match) {
        let (text, Match { pattern, end, arguments, .. }) = (self.codebase.text(file), found);
        let (definition, line) = (&pattern.definition, (file, text.line(*end)));
        let has_receiver = pattern.expressions().receiver.as_ref().is_none_or(|wanted| {
            let receiver = text.receiver(text.word_before(*end).start).map(|name| text.text(name));
            receiver.is_some_and(|name| {
                wanted.is_match(format!("{name} {}", self.codebase.declared_as(file, &name)).as_bytes())
            })
        });
        // The SQL that a call runs says more than the call does.
        let has_sql = self.codebase.files[file].matches.iter().take(MAX_OCCURRENCES).any(|other| {
            !definition.sql
                && other.pattern.definition.sql
                && other.pattern.api.library == pattern.api.library
                && arguments.contains(&other.end)
        });
        if !has_receiver || has_sql || self.by_line.contains_key(&line) {
            return;
        }
        let label = if definition.sql {
            text.sql_label(*end)
        } else {
            text.label(arguments.clone(), &definition.name, text.scope(*end).start)
        };
        let certainty = match definition {
            _ if pattern.is_configured => Certainty::Configured,
            _ if definition.defines => Certainty::Definition,
            _ if definition.likely => Certainty::Likely,
            _ => Certainty::Library,
        };
        let name = self.name_of(file, found);
        self.add(Call { label, ..self.call(file, *end, arguments, pattern.api.clone(), certainty, name) });
    }

    fn name_of(&self, file: FileId, found: &Match) -> NameTemplate {
        let (text, evaluator) = (self.codebase.text(file), Evaluator::new(self.codebase));
        let definition = &found.pattern.definition;
        if let Some(name) = &found.captured {
            NameTemplate::text(name)
        } else if definition.sql {
            evaluator.sql(file, found.end)
        } else if let Some(argument) = text.argument(&found.arguments, &definition.name) {
            evaluator.expression(file, argument)
        } else {
            definition
                .job
                .then(|| text.job_name(found.end))
                .flatten()
                .map(NameTemplate::text)
                .unwrap_or_default()
        }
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
            compile(r"\A\)\s*(?:\.|->)(?i:(?:force_?)?(?:unlock|release)|(?:is_?)?locked|isHeld|remainTime)")
        });
        let text = self.codebase.text(file);
        let scope = text.scope(end);
        let topic = scope.owner.unwrap_or_else(|| self.codebase.topic(file));
        let is_release = is_match(&RELEASE, &text.bare[arguments.end..])
            || scope.function.is_some_and(|function| names::is_other_operation(&function, &topic));
        Call {
            file,
            end,
            api,
            certainty,
            name,
            label: None,
            reaches: Vec::new(),
            helper: None,
            is_used: false,
            is_release,
        }
    }

    fn add(&mut self, call: Call) {
        self.by_line.insert((call.file, self.codebase.text(call.file).line(call.end)), self.calls.len());
        self.calls.push(call);
    }

    /// A call, followed by the calls inside the helpers that it goes through.
    fn chain(&self, id: CallId) -> impl Iterator<Item = CallId> {
        std::iter::successors(Some(id), |id| self.calls[*id].reaches.first().copied()).take(MAX_DEPTH)
    }

    /// Adds the callers of the helper around a call, if there is one.
    fn follow(&mut self, id: CallId) {
        let call = &self.calls[id];
        // An election runs for the whole process, whoever starts it.
        let is_election = &*call.api.store == "Lease" && call.name.is_specific();
        if call.is_release || is_election || self.chain(id).count() == MAX_DEPTH {
            return;
        }
        let Some(helper) = Helper::around(self.codebase, call.file, call.end, &call.name, &self.configured)
        else {
            return;
        };
        let first = *self.helpers.entry((helper.file, helper.function.at)).or_insert(id);
        if first == id {
            for caller in helper.callers(self.codebase) {
                self.calls[id].is_used |= self.add_caller(id, &helper, &caller);
            }
        } else if call.name.is_specific()
            && call.name.shape() != self.calls[first].name.shape()
            && !helper.is_generic(&call.name)
        {
            // The helper takes a second lock, which its callers do not show.
            return;
        } else {
            self.calls[id].is_used = self.calls[first].is_used;
        }
        self.calls[id].helper = Some(helper);
    }

    /// Records a call of the helper around `inner`. Returns false if a library explains the call better.
    fn add_caller(&mut self, inner: CallId, helper: &Helper, caller: &Caller) -> bool {
        let text = self.codebase.text(caller.file);
        let Call { api, certainty, name, .. } = &self.calls[inner];
        let name = self.bind(helper, name, caller);
        let is_weak = *certainty == Certainty::Definition;
        let certainty = (*certainty).clamp(Certainty::Likely, Certainty::Library);
        let mut call = self.call(caller.file, caller.end, &caller.arguments, api.clone(), certainty, name);
        let Some(&known) = self.by_line.get(&(caller.file, text.line(caller.end))) else {
            call.label =
                text.label(caller.arguments.clone(), &usual_arguments(), text.scope(caller.end).start);
            call.reaches.push(inner);
            self.add(call);
            return true;
        };
        if self.chain(inner).any(|id| id == known) {
            return false;
        }
        let known = &mut self.calls[known];
        let is_library = known.certainty == Certainty::Library && known.reaches.is_empty();
        if is_library && (caller.evidence == CallEvidence::Name || is_weak) {
            return false;
        }
        if known.reaches.is_empty() && known.certainty != Certainty::Configured && !is_weak {
            (known.api, known.name) = (call.api, call.name);
        }
        known.reaches.push(inner);
        true
    }

    /// The name of a helper's lock at one of its calls.
    fn bind(&self, helper: &Helper, name: &NameTemplate, caller: &Caller) -> NameTemplate {
        let evaluator = Evaluator::new(self.codebase);
        let parameters = &helper.function.parameters;
        if helper.usage == Usage::Call && parameters.iter().any(|parameter| name.depends_on(&parameter.name))
        {
            return name.substitute(|source| {
                evaluator.argument(caller.file, &caller.arguments, &helper.function, source)
            });
        }
        // The key takes a way that is not visible, such as a field or the parameter of a query.
        let takes_key = helper.is_generic(name) || !name.is_specific() && parameters.is_empty();
        let mut key = takes_key.then(|| self.likely_key(caller)).flatten();
        match key {
            Some(key) if !name.is_specific() => key,
            _ => name.substitute(|_| key.take()),
        }
    }

    fn likely_key(&self, caller: &Caller) -> Option<NameTemplate> {
        let (text, evaluator) = (self.codebase.text(caller.file), Evaluator::new(self.codebase));
        if let Some(named) = text.argument(&caller.arguments, &usual_arguments()[..2]) {
            return Some(evaluator.expression(caller.file, named));
        }
        let arguments = text.split(caller.arguments.clone(), b',').into_iter();
        let mut values =
            arguments.map(|argument| text.keyword(&argument).map_or(argument, |(_, value)| value));
        let value = values.find(|value| {
            !value.is_empty() && !text.is_context(value) && !names::is_connection(&text.text(value.clone()))
        })?;
        Some(evaluator.expression(caller.file, value))
    }

    /// All calls inside the helpers that a call may reach.
    fn reached(&self, id: CallId) -> Vec<CallId> {
        let (mut found, mut next) = (vec![id], 0);
        while let Some(call) = found.get(next).map(|id| &self.calls[*id]) {
            let new: Vec<_> = call.reaches.iter().filter(|id| !found.contains(id)).collect();
            found.extend(new);
            next += 1;
        }
        found.split_off(1)
    }

    /// Selects the sites: the calls outside helpers, and one call for each helper that no site goes through.
    fn finish(&self) -> SourceLocks {
        let takes_lock =
            |id: &CallId| !self.calls[*id].is_release && self.calls[*id].certainty != Certainty::Definition;
        let is_generic =
            |call: &Call| call.helper.as_ref().is_some_and(|helper| helper.is_generic(&call.name));
        let is_outermost = |call: &Call| call.helper.is_none() || !call.is_used && !is_generic(call);
        let all = || (0..self.calls.len()).filter(takes_lock);
        let mut sites: HashMap<_, _> =
            all().filter(|id| is_outermost(&self.calls[*id])).map(|id| (id, None)).collect();
        let served: HashSet<_> = sites.keys().flat_map(|id| self.reached(*id)).collect();
        // The generic helpers of one file are variants of one lock, unless each model has its own keys.
        let family = |call: &Call| {
            let owner = call.helper.as_ref().and_then(|helper| helper.owner.clone());
            (call.file, owner.filter(|owner| call.name.is_specific() && !names::mentions_lock(owner)))
        };
        let mut served_families: HashSet<_> = served.iter().map(|id| family(&self.calls[*id])).collect();
        let mut outermost: HashMap<_, _> = HashMap::new();
        for id in all() {
            outermost.extend(self.chain(id).last().zip(self.calls[id].helper.as_ref()));
        }
        for id in all().filter(|id| !served.contains(id) && self.calls[*id].reaches.is_empty()) {
            let call = &self.calls[id];
            let is_first =
                |helper: &Helper| self.helpers.get(&(helper.file, helper.function.at)) == Some(&id);
            if call.helper.as_ref().is_some_and(is_first)
                && (!is_generic(call) || served_families.insert(family(call)))
            {
                sites.entry(id).or_insert_with(|| {
                    outermost.get(&id).filter(|_| is_generic(call)).map(|helper| helper.name.clone())
                });
            }
        }
        let mut locks = SourceLocks::default();
        for id in 0..self.calls.len() {
            match sites.remove(&id) {
                Some(helper) => {
                    locks.sites.push(LockSite { helper_without_callers: helper, ..self.site(id) });
                }
                None => locks.internals.push(self.site(id)),
            }
        }
        locks.sites.sort_by(|one, other| one.place.cmp(&other.place));
        locks
    }

    fn reference(&self, id: CallId) -> CallReference {
        let Call { file, end, label, .. } = &self.calls[id];
        let function = self.codebase.text(*file).scope(*end).function;
        CallReference { file: self.codebase.files[*file].name.clone(), label: label.clone(), function }
    }

    fn site(&self, id: CallId) -> LockSite {
        let call = &self.calls[id];
        let (text, own) = (self.codebase.text(call.file), self.reference(id));
        let reached = self.reached(id);
        let mut suppressions = text.suppressions(call.end);
        for inner in reached.iter().map(|id| &self.calls[*id]) {
            suppressions.0.extend(self.codebase.text(inner.file).suppressions(inner.end).0);
        }
        // The innermost call that does not leave the choice of the lock to its caller.
        let is_generic = |id: &CallId| {
            let Call { helper, name, .. } = &self.calls[*id];
            helper.as_ref().is_none_or(|helper| helper.is_generic(name))
        };
        let origin = self.chain(id).skip(1).filter(|id| !is_generic(id)).last();
        let key = if call.name.is_specific() {
            call.name.shape()
        } else {
            let CallReference { file, function, .. } = self.reference(origin.unwrap_or(id));
            format!(
                "{file}#{}#{}",
                function.unwrap_or_default(),
                self.calls[origin.unwrap_or(id)].name.show().unwrap_or_default()
            )
        };
        LockSite {
            place: SourceLocation { file: own.file.clone(), line: text.line(call.end), context: None },
            api: call.api.clone(),
            wrapper: call.reaches.first().and_then(|id| Some(self.calls[*id].helper.as_ref()?.name.clone())),
            name: call.name.show(),
            function: own.function.clone(),
            key,
            own,
            helpers: reached.into_iter().map(|id| self.reference(id)).collect(),
            origin: origin.map(|id| self.reference(id)),
            helper_without_callers: None,
            declared_by: None,
            suppressions,
        }
    }
}

/// The arguments that usually hold the name of a helper's lock.
fn usual_arguments() -> [Argument; 3] {
    [Argument::Named("key".into()), Argument::Named("name".into()), Argument::Position(1)]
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
            (next, owner) => {
                next.or_else(|| group(&SCHEDULED, &self.code[at.saturating_sub(400)..at])).or(owner)
            }
        }
    }
}
