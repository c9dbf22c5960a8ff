//! Applies `notLocks`, and finds the entries of `wrappers` and `notLocks` that match nothing.

use std::{cell::RefCell, collections::HashSet};

use fencedlock_catalog::findings::{AuditFinding, catalogue as rule};

use super::{lexer::SourceText, names, patterns::Patterns};

/// The project's settings for source code, with the entries that have matched so far.
pub(super) struct Settings<'a> {
    patterns: &'a Patterns,
    used_wrappers: RefCell<HashSet<&'a str>>,
    used_dismissals: RefCell<HashSet<&'a str>>,
}

impl<'a> Settings<'a> {
    pub(super) fn new(patterns: &'a Patterns) -> Self {
        Self {
            patterns,
            used_wrappers: RefCell::default(),
            used_dismissals: RefCell::default(),
        }
    }

    /// Whether `wrappers` has an entry with exactly this `call`.
    pub(super) fn confirms_name(&self, name: &str) -> bool {
        let wrappers = self.patterns.wrappers.iter();
        let calls = wrappers.map(|wrapper| wrapper.call.as_str());

        mark_as_used(&self.used_wrappers, calls.filter(|call| *call == name))
    }

    /// Whether `wrappers` names this function of the type or module `owner`.
    pub(super) fn confirms_function(&self, owner: Option<&str>, function: &str) -> bool {
        let wrappers = self.patterns.wrappers.iter();
        let matching = wrappers.filter(|wrapper| wrapper.is_function(owner, function));

        mark_as_used(
            &self.used_wrappers,
            matching.map(|wrapper| wrapper.call.as_str()),
        )
    }

    pub(super) const fn has_dismissals(&self) -> bool {
        !self.patterns.not_locks.is_empty()
    }

    /// Whether `notLocks` has exactly this entry.
    pub(super) fn dismisses_name(&self, name: &str) -> bool {
        let entries = self.patterns.not_locks.iter().map(String::as_str);

        mark_as_used(&self.used_dismissals, entries.filter(|own| *own == name))
    }

    /// Whether `notLocks` names the call whose function ends at `end`.
    pub(super) fn dismisses_call(&self, text: &SourceText<'_>, end: usize) -> bool {
        if !self.has_dismissals() {
            return false;
        }

        let name = text.word_before(end);
        let receiver = text.receiver(name.start).map(|own| text.text(own));
        let function = text.text(name);

        let entries = self.patterns.not_locks.iter().map(String::as_str);
        let matching = entries.filter(|entry| names_call(entry, receiver.as_deref(), &function));
        mark_as_used(&self.used_dismissals, matching)
    }

    /// Reports the entries that have matched nothing.
    pub(super) fn unmatched(&self) -> Vec<AuditFinding> {
        let mut findings = Vec::new();

        for wrapper in &self.patterns.wrappers {
            if !self.used_wrappers.borrow().contains(&*wrapper.call) {
                let message = format!(
                    "the entry {:?} of wrappers matches no call in the audited code, so it finds no lock: \
                     write the name as the callers do, or remove the entry",
                    wrapper.call
                );
                let about = format!("wrappers:{}", wrapper.call);
                findings.push(rule::SETTING_MATCHES_NOTHING.finds(about, message));
            }
        }

        for entry in &self.patterns.not_locks {
            if !self.used_dismissals.borrow().contains(&**entry) {
                let message = format!(
                    "the entry {entry:?} of notLocks matches no lock in the audited code: write the name \
                     as the call does, with its receiver, or remove the entry"
                );
                let about = format!("notLocks:{entry}");
                findings.push(rule::SETTING_MATCHES_NOTHING.finds(about, message));
            }
        }

        findings
    }
}

/// Records entries as used, and returns whether there was any.
fn mark_as_used<'a>(
    used: &RefCell<HashSet<&'a str>>,
    entries: impl Iterator<Item = &'a str>,
) -> bool {
    let entries: Vec<_> = entries.collect();
    used.borrow_mut().extend(&entries);

    !entries.is_empty()
}

/// Whether an entry such as `cache.lock` names a call. A common name needs its receiver, so that `lock` does not
/// dismiss the locks of every library.
fn names_call(entry: &str, receiver: Option<&str>, function: &str) -> bool {
    let entry = entry.replace("->", ".");
    let mut parts = entry
        .rsplit(['.', ':', '@', '$'])
        .filter(|part| !part.is_empty());
    if parts.next() != Some(function) {
        return false;
    }

    match parts.next() {
        Some(wanted) => receiver == Some(wanted),
        None => receiver.is_none_or(names::is_self) || names::is_distinctive(function),
    }
}
