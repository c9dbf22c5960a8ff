//! Reduces the report of a proof in mode Observe to the findings for a boundary's status. Pure.

use fencedlock_core::{api::UnlistedWriters, util::text::shorten};
use fencedlock_rules::conditions::observing::{LoginComparison, ObserveFindings};
use fencedlock_store::{Examination, RefusedLogins, logins::quoted_names};

/// The number of logins in `status.unlistedWriters`.
const MAX_UNLISTED: usize = 64;
const MAX_NAME: usize = 128;
/// The number of logins of each kind in a condition's message.
const MAX_NAMED: usize = 6;

pub(super) fn findings(report: &Examination) -> ObserveFindings {
    ObserveFindings {
        logins: report.refused_logins.as_ref().map(compare_logins),
        warns: report.warns,
    }
}

/// Names the logins that mode Enforce would refuse: those that the spec does not list, or else the listed ones.
fn compare_logins(logins: &RefusedLogins) -> LoginComparison {
    let RefusedLogins {
        workers,
        administrators,
        unlisted,
    } = logins;
    let names = |names: &[String]| quoted_names(names, MAX_NAMED);

    if unlisted.is_empty() {
        LoginComparison::Listed {
            workers: names(workers),
            administrators: names(administrators),
        }
    } else {
        LoginComparison::Unlisted(names(unlisted))
    }
}

/// The value of `status.unlistedWriters`.
pub(crate) fn unlisted_writers(report: &Examination) -> Option<UnlistedWriters> {
    let all = &report
        .refused_logins
        .as_ref()
        .filter(|logins| !logins.unlisted.is_empty())?
        .unlisted;
    Some(UnlistedWriters {
        count: u32::try_from(all.len()).unwrap_or(u32::MAX),
        names: all
            .iter()
            .take(MAX_UNLISTED)
            .map(|name| shorten(name, MAX_NAME))
            .collect(),
    })
}
