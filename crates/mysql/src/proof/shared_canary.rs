//! Lets one canary count for all guards of a server that differ only in their names.

use fencedlock_store::proof::ProbeResults;
use tokio::time::Instant;

use super::canary;
use crate::{
    connection::{error::Result, server::Server, session::Session},
    guard::{context::Context, template::Template},
};

/// Adds the results of a canary to `answers`. If an equal guard's canary has passed every probe at or after `since`,
/// its results count. Failures are never shared. The installed guard must be exactly what its template renders.
pub(crate) async fn prove(
    context: &Context,
    session: &mut Session,
    (server, since): (&Server, Instant),
    answers: &mut ProbeResults,
) -> Result<()> {
    let mut nameless = Template::named("", "", "").declared(&context.spec, context.template.mode);
    nameless.has_keys = context.template.has_keys;
    nameless.defects.clone_from(&context.template.defects);
    let kind = format!(
        "{nameless:?} {} {} {}",
        server.identity(),
        server.hides_snapshots(),
        session.login
    );

    let pass = async {
        let mut results = ProbeResults::default();
        match canary::prove(context, session, server, &mut results).await {
            Ok(()) if results.are_passed() => Ok(results),
            outcome => Err((results, outcome)),
        }
    };
    let passed = context
        .server
        .canaries
        .get_ok(kind, since, Box::pin(pass))
        .await;

    let (results, outcome) = passed.map_or_else(|failed| failed, |results| (results, Ok(())));
    answers.extend(results);
    outcome
}
