//! The table of the locks that no FencedLock declares.

use crate::{
    audit::{
        assess::{SourceLocation, survey::Survey, verdicts::Assessment},
        inventory::{DetectedLock, LockMechanism, is_release},
        source::LockSite,
    },
    util::text::shorten,
};

pub(super) const HEADER: [&str; 4] = ["UNDECLARED LOCK", "TYPE", "USED BY", "AT"];

/// The maximum length of a lock's name. The finding has all of it.
const MAX_NAME_LEN: usize = 60;

/// One row for each undeclared lock: first those in source code, last the singletons.
pub(super) fn rows(result: &Assessment, survey: &Survey) -> Vec<Vec<String>> {
    let mut detected: Vec<_> = result.unclassified.iter().collect();
    detected.sort_by_key(|lock| matches!(lock.form, LockMechanism::Single(_)));
    let sites = survey.sites.iter().filter(|site| site.declared_by.is_none());
    sites.map(site_row).chain(detected.into_iter().map(detected_row)).collect()
}

fn site_row(site: &LockSite) -> Vec<String> {
    row(
        site.name.as_deref(),
        site.api.library.to_string(),
        site.function.clone().unwrap_or_default(),
        &site.place,
    )
}

fn detected_row(lock: &DetectedLock) -> Vec<String> {
    let qualified = |namespace: &str, name: &str| format!("{namespace}/{name}");
    let (name, kind) = match &lock.form {
        LockMechanism::Election { lease, namespace, .. } => {
            (lease.as_ref().map(|lease| qualified(namespace, lease)), "Lease".to_owned())
        }
        LockMechanism::Elsewhere { system, namespace: Some(namespace), name: Some(name), .. } => {
            (Some(qualified(namespace, name)), system.clone())
        }
        LockMechanism::Elsewhere { system, name, .. } => (name.clone(), system.clone()),
        LockMechanism::Lease { .. } => {
            (Some(qualified(&lock.object.namespace, &lock.object.name)), "Lease".to_owned())
        }
        LockMechanism::Single(_) => (Some("-".to_owned()), lock.form.to_string()),
    };
    let kind = if is_release(&lock.object.kind) { format!("{kind} (inferred)") } else { kind };
    row(name.as_deref(), kind, lock.object.to_string(), &lock.place)
}

fn row(name: Option<&str>, kind: String, user: String, place: &SourceLocation) -> Vec<String> {
    let at = if place.line == 0 { String::new() } else { format!("{}:{}", place.file, place.line) };
    vec![shorten(name.unwrap_or("?"), MAX_NAME_LEN), kind, user, at]
}
