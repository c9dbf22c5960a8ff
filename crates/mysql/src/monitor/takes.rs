//! Terminates the stalled owners of keys. It runs beside the polls, so that a slow catalogue delays no take.

use std::sync::Arc;

use fencedlock_store::{poller::in_time, scheduler::Work};

use super::member::Member;
use crate::{
    connection::{error::Result, session::Session},
    guard::{blockers, installed::unless_missing, template::SCHEMA},
};

/// Terminates the transactions for which a take of one of the members' keys has waited too long.
pub(super) async fn unblock(members: &[Arc<Member>]) {
    let members: Vec<_> = members
        .iter()
        .filter(|member| member.may_enforce_keys())
        .collect();
    let Some(first) = members.first() else { return };

    // It queues as a takeover: a busy namespace may run only one poll at a time, and this would wait for a whole round.
    let _turn = first.context.server.tenant.enter(Work::Takeover).await;

    let search = async {
        let session = &mut first.context.connect().await?;
        let waiting = guards_with_waiting_takes(session).await?;
        for member in members
            .iter()
            .filter(|member| waiting.contains(&member.context.template.id))
        {
            blockers::unblock_takes(&member.context.with_keys(true), session).await?;
        }
        Result::<()>::Ok(())
    };

    // An outage is not logged here, because the polls report it.
    if let Ok(Err(error)) = in_time(search).await
        && first.context.server.tenant.outage().is_none()
    {
        tracing::warn!(boundary = first.context.template.boundary, %error, "cannot terminate the blockers of a take");
    }
}

async fn guards_with_waiting_takes(session: &mut Session) -> Result<Vec<String>> {
    let sql = format!(
        "select distinct k.guard from ({}) w join {SCHEMA}.key_fences k on k.id = cast(w.lock_data as unsigned) \
         where w.is_take",
        session.flavor.lock_waits()
    );
    Ok(unless_missing(session.query(&sql).await)?
        .iter()
        .map(|row| row.text(0))
        .collect())
}
