//! Follows a call inside a helper to the helper's callers, and derives the lock's name at each of them.

use std::collections::HashSet;

use fencedlock_catalog::systems::{Argument, Risk};

use super::resolver::Resolver;
use crate::{
    call::{Call, CallId, Certainty, MAX_DEPTH, Role, chain},
    callers::{CallEvidence, Caller, MAX_NAMESAKES},
    helpers::{CallKind, Helper, Usage},
    name::Evaluator,
    names,
    template::NameTemplate,
};

/// The number of locks in one helper that are followed to its callers. Nested helpers multiply them.
const MAX_LOCKS_OF_HELPER: usize = 8;

impl Resolver<'_> {
    /// Adds the callers of the helper around a call, if there is one.
    pub(super) fn follow(&mut self, id: CallId) {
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
            self.add_callers(id, &helper);
        }

        self.calls[id].helper = Some(helper);
    }

    /// Searches for the callers of the helper around a call, and records them.
    fn add_callers(&mut self, id: CallId, helper: &Helper) {
        let namesakes = self.namesakes.entry(helper.name.clone()).or_default();
        if namesakes.len() < MAX_NAMESAKES {
            namesakes.insert(helper.place());
        }
        let only_nearby = !namesakes.contains(&helper.place());

        for caller in helper.callers(self.codebase, only_nearby) {
            let text = self.codebase.text(caller.file);
            self.calls[id].is_used |= self.settings.dismisses_call(text, caller.end)
                || self.add_caller(id, helper, &caller);
        }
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

    /// Overrules the name of a function, such as `refresh_prices` in `lock_jobs.py`, if no other call takes its lock.
    pub(super) fn keep_untaken_locks(&mut self) {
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
        let mut call = self.outer_call(inner, helper, caller);

        // A call has a site for each lock of its helper.
        let locks = self
            .helpers
            .get(&helper.place())
            .map_or_default(Vec::as_slice);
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

        merge_into_known(&mut self.calls[known], call, inner, caller)
    }

    /// Builds the call of a helper from the call `inner` in its body and the caller's arguments.
    fn outer_call(&self, inner: CallId, helper: &Helper, caller: &Caller) -> Call {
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

        Call {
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
        }
    }

    /// The name of a helper's lock at one of its calls.
    pub(super) fn bind(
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

        // The key can reach the lock indirectly, through a field or the parameter of a query.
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
}

/// Links a call that is already in the table to `inner`. If it reaches no helper yet, it takes over what `call` shows
/// about the lock. Returns the result of [`Resolver::add_caller`].
fn merge_into_known(known: &mut Call, call: Call, inner: CallId, caller: &Caller) -> bool {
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

/// The arguments that usually hold the name of a helper's lock.
fn usual_arguments() -> [Argument; 3] {
    [
        Argument::Named("key".into()),
        Argument::Named("name".into()),
        Argument::Position(1),
    ]
}
