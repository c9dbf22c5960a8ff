//! Checks the catalogue and the privileges between examinations, and requests an examination after a change.

use std::{pin::pin, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::{
    api::GuardMode,
    backends::mysql::{
        connection::{error::Result, privileges, server::Server, session::Session},
        guard::{blockers, context::Context, installed::Installed, observed},
    },
    boundary::{
        BackendError, Change, ChangeCallback, PollCallback, change_detector::Indicators, limiter::Turn,
        sql_rules::POLL_TIMEOUT,
    },
    util::digest::hash,
};

/// A digest of everything whose change calls for an examination at once.
async fn state(
    context: &Context,
    session: &mut Session,
    server: &Server,
    installed: &Installed,
    privileges: &str,
) -> Result<String> {
    let template = &context.template;
    let is_claim_seen = template.has_other_writers() && observed::is_claim_seen(session, template).await?;
    let guard = installed.row.as_ref().map(|row| (&row.nonce, &row.key_lock, row.is_removed));
    let state = (
        (server.identity(), server.not_durable(), server.failover_risk(), server.is_replica()),
        (server.hides_snapshots(), server.has_performance_schema(), privileges, installed.is_partial),
        (&installed.tables, installed.trigger_digest(template), installed.unusable_own_tables, guard),
        installed.has_keys().then(|| (server.has_used_xa(), &installed.procedures)),
        is_claim_seen,
    );
    Ok(hash([format!("{state:?}").as_str()]))
}

/// Records the state that an examination evaluates, for the next check to compare with.
pub(crate) async fn record_examined(
    context: &Context,
    session: &mut Session,
    server: &Server,
    installed: &Installed,
    privileges: &str,
) -> Result<()> {
    if let Some(detector) = context.shared.detectors.get(&context.template.id) {
        let state = state(context, session, server, installed, privileges).await?;
        detector.lock().known = Some(state);
    }
    Ok(())
}

/// Sets `has_answered` before it reads the catalogue, which can be slow on a healthy server.
async fn check(context: &Context, due_at: Instant, has_answered: &mut bool) -> Result<(String, Indicators)> {
    let session = &mut context.connect().await?;
    let server = Server::read(session).await?;
    *has_answered = true;
    let installed = context.read(session).await?;
    let context = &context.with_keys(installed.has_keys());
    let mut would_refuse = 0;
    if context.template.mode == GuardMode::Observe {
        would_refuse = observed::count(session, &context.template).await?.unwrap_or_default();
    } else if installed.has_keys()
        && let Err(error) = blockers::unblock_takes(context, session).await
    {
        tracing::warn!(boundary = context.template.boundary, %error, "cannot terminate the blockers of a take");
    }
    let key = (server.identity().to_owned(), session.login.clone());
    let privileges = context.server.privileges.get_ok(key, due_at, privileges::digest(session)).await?;
    let indicators = Indicators {
        epoch: installed.row.as_ref().map_or(0, |row| row.epoch),
        would_refuse,
        needs_repair: installed
            .tables
            .iter()
            .any(|table| !installed.is_current(&context.template, &table.name)),
        ..Indicators::default()
    };
    Ok((state(context, session, &server, &installed, &privileges).await?, indicators))
}

/// Waits without a timeout, so that a slow server delays polls but none is skipped. Meanwhile, the polls of other
/// boundaries show whether the server answers.
async fn wait_for_turn(context: &Context, on_poll: &PollCallback) -> Turn {
    let mut turn = pin!(context.server.polls.enter(async {}));
    loop {
        if let Ok(turn) = timeout(POLL_TIMEOUT, &mut turn).await {
            return turn;
        }
        let outage = context.server.outage.lock().clone();
        match outage {
            None => on_poll(Ok(())),
            Some((since, error)) if since.elapsed() >= POLL_TIMEOUT => on_poll(Err(error)),
            // One failed connection of another boundary is no outage yet.
            Some(_) => {}
        }
    }
}

/// Checks one boundary until the future is dropped. Each check connects anew, and so notices a rejected login
/// or another primary.
pub(crate) fn follow(
    context: Context,
    period: Duration,
    on_change: ChangeCallback,
    on_poll: PollCallback,
) -> impl Future<Output = ()> {
    let detector = context.shared.detectors.replace(context.template.id.clone(), Mutex::default());
    async move {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let due_at = Instant::now();
            let _turn = wait_for_turn(&context, &on_poll).await;
            let mut has_answered = false;
            let result = match timeout(POLL_TIMEOUT, check(&context, due_at, &mut has_answered)).await {
                Ok(result) => result.map_err(BackendError::from),
                Err(_) => Err(BackendError::TimedOut(POLL_TIMEOUT)),
            };
            let result = result.or_else(|error| match error {
                BackendError::Refused(state) => Ok((state, Indicators::default())),
                error => Err(error),
            });
            let outage = result.as_ref().err().filter(|_| !has_answered).cloned();
            context.server.record_poll(outage.as_ref());
            on_poll(outage.map_or(Ok(()), Err));
            // An outage is no evidence about the guard.
            let Ok((state, indicators)) = result else { continue };
            let is_due = detector.lock().update(state, indicators, std::time::Instant::now());
            if is_due {
                on_change(Change::Guard);
            }
        }
    }
}
