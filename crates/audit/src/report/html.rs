//! The HTML report and the live page. Their counts come from the functions of the text report.

use k8s_openapi::jiff::Timestamp;

use super::{table, undeclared, unread};
use crate::{
    assess::assessment::Assessment,
    page::{self, Filter, PageMode, Summary, UnclassifiedLock},
};

/// Renders the page for an audit result. Ages are relative to `now`.
pub(crate) fn render(
    result: &Assessment,
    now: Timestamp,
    filter: &Filter,
    mode: PageMode,
) -> String {
    let listed = undeclared::list(result).into_iter();
    let unclassified =
        UnclassifiedLock::all(result, listed.map(|listed| (listed.lock, listed.excuse)));
    let unread = result.unread_input();

    let summary = Summary {
        counts: table::summary(result, unclassified.len(), result.source.possible.len()),
        read_counts: unread::summary(&result.files, &[], false),
        unread_counts: unread::counts(&unread),
        unread,
        unclassified,
    };
    page::render(result, &summary, now, filter, mode)
}
