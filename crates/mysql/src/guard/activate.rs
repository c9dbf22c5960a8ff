//! Moves the fence of a lock with a Lease.

use std::time::Instant;

use fencedlock_core::api::GuardMode;
use fencedlock_store::{Activation, Owner, blocked, restore::GuardHistory, step};

use super::{
    blockers,
    context::Context,
    incarnation,
    installed::{CLOSED, GuardRow},
    observed,
    template::{LOCK_WAIT, SCHEMA, Template},
};
use crate::connection::{
    error::{Error, Result},
    quote::literal,
    session::Session,
};

/// The statement that raises a fence. It waits for every transaction that the guard has admitted.
pub(crate) fn statement(template: &Template, epoch: u64, holder: Option<&str>) -> String {
    set_fence(
        template,
        epoch,
        holder.map(|holder| template.claim(epoch, holder)),
    )
}

/// The statement that makes a fence admit no writer. The fence still names its owner, whom only a new activation admits again.
pub(crate) fn close_statement(template: &Template) -> String {
    let (closed, key) = (literal(&CLOSED.to_string()), template.key());
    format!(
        "update {SCHEMA}.fences set claim = concat({closed}, claim) where guard = {key} and left(claim, 1) <> {closed}"
    )
}

fn set_fence(template: &Template, epoch: u64, claim: Option<String>) -> String {
    let claim = claim.map_or_else(|| "null".to_owned(), |claim| literal(&claim));
    format!(
        "update {SCHEMA}.fences set epoch = {epoch}, claim = {claim} where {}",
        is_below(template, epoch)
    )
}

fn is_below(template: &Template, epoch: u64) -> String {
    format!("guard = {} and epoch < {epoch}", template.key())
}

/// Raises the fence by the rule of [`step`]. Unless it has to move, no owner's transaction is waited for.
///
/// A prepared XA transaction may have lost its lock on the fence, and can commit after the fence has moved. The
/// new claim is therefore stored only afterwards: a snapshot that shows it also shows the former owner's writes.
///
/// In a new incarnation, the fence may have gone back. So the API server must confirm the owner, and the incarnation is
/// stored last, when the fence no longer names an earlier holder.
pub(crate) async fn move_fence(
    context: &Context,
    session: &mut Session,
    owner: &Owner,
) -> Result<Activation> {
    let row = GuardRow::read(session, &context.template).await?;
    let is_first = row.as_ref().is_some_and(GuardRow::awaits_activation);
    let is_reinstalled =
        context.history != GuardHistory::New && row.is_some_and(|row| row.epoch == 0);
    if is_first || is_reinstalled {
        context.confirm_owner(owner).await?;
    }

    let outcome = blocked::track(
        &context.shared.blocked,
        context.template.id.clone(),
        owner.epoch,
        |since| async move {
            let raised = raise(context, session, owner, since).await?;
            if !matches!(raised, Activation::Activated | Activation::Unchanged) {
                return Ok(raised);
            }
            if let Some(blocker) = open(context, session, owner, since).await? {
                return Ok(Activation::Blocked(blocker));
            }
            if !is_first {
                return Ok(raised);
            }

            let blocker = admit(context, session, owner, since).await?;
            Ok(blocker.map_or(Activation::Activated, Activation::Blocked))
        },
    );
    Ok(outcome.await?)
}

/// Moves the fence if it is already that of this lock and this declaration. It reads nothing else, so that no other fault
/// keeps a former owner admitted.
pub(crate) async fn move_existing_fence(
    context: &Context,
    session: &mut Session,
    owner: &Owner,
) -> Result<Option<Activation>> {
    let is_movable = |row: GuardRow| {
        // A process with an outdated spec may have another mode or `patience`.
        let is_outdated =
            row.record.uid == context.uid && row.record.generation > context.generation;
        row.is_of_lease(&context.template) && !is_outdated
    };

    // The lock keeps a removal, or a change to keys, from coming between the read and the move.
    let lock = context.template.install_lock();
    session.lock(&lock, LOCK_WAIT).await?;
    let result = async {
        let row = GuardRow::read(session, &context.template).await?;
        if !row.is_some_and(is_movable) {
            return Ok(None);
        }
        move_fence(context, session, owner).await.map(Some)
    }
    .await;
    session.unlock(&lock).await.and(result)
}

/// Moves the fence to the owner's epoch, and leaves it closed.
async fn raise(
    context: &Context,
    session: &mut Session,
    owner: &Owner,
    since: Instant,
) -> Result<Activation> {
    let (template, epoch) = (&context.template, owner.epoch.get());
    let needed = outcome(session, template, owner).await?;
    if needed != Activation::Activated {
        return Ok(needed);
    }

    let closed = owner
        .holder
        .as_ref()
        .map(|holder| format!("{CLOSED}{}", template.claim(epoch, holder.as_str())));
    let is_needed = format!(
        "select 1 from {SCHEMA}.fences where {}",
        is_below(template, epoch)
    );

    observed::end_claims(
        session,
        template,
        &format!("fences where {}", is_below(template, epoch)),
    )
    .await?;
    if let Some(blocker) = blockers::run(
        context,
        session,
        &set_fence(template, epoch, closed),
        &is_needed,
        since,
    )
    .await?
    {
        return Ok(Activation::Blocked(blocker));
    }

    match outcome(session, template, owner).await? {
        Activation::Unchanged => Ok(Activation::Activated),
        Activation::Activated => Err(Error::refused("the fence did not move")),
        other => Ok(other),
    }
}

/// Admits the owner at a fence that [`raise`] left closed. Returns what it has to wait for, if anything.
async fn open(
    context: &Context,
    session: &mut Session,
    owner: &Owner,
    since: Instant,
) -> Result<Option<String>> {
    let template = &context.template;
    if !GuardRow::read(session, template)
        .await?
        .is_some_and(|row| row.is_closed())
    {
        return Ok(None);
    }

    if template.mode == GuardMode::Enforce
        && let Some(prepared) = blockers::await_prepared(session).await?
    {
        return Ok(Some(prepared));
    }

    let claim = template.claim(owner.epoch.get(), owner.holder());
    let is_closed = format!(
        "guard = {} and claim = {}",
        template.key(),
        literal(&format!("{CLOSED}{claim}"))
    );
    let admit = format!(
        "update {SCHEMA}.fences set claim = {} where {is_closed}",
        literal(&claim)
    );
    let is_needed = format!("select 1 from {SCHEMA}.fences where {is_closed}");

    blockers::run(context, session, &admit, &is_needed, since).await
}

/// The result that an activation would have now.
async fn outcome(session: &mut Session, template: &Template, owner: &Owner) -> Result<Activation> {
    let row = GuardRow::read(session, template)
        .await?
        .ok_or_else(|| Error::refused("the fence is missing"))?;
    Ok(step(
        row.stored_fence(template).as_ref(),
        owner.epoch,
        owner.holder.as_ref(),
    )
    .0)
}

/// Commits a write, and so waits until a semi-synchronous replica has everything before it. An earlier
/// attempt may have moved the fence and timed out while it waited.
pub(crate) async fn await_replica(session: &mut Session, template: &Template) -> Result<()> {
    let key = template.key();
    let write =
        format!("update {SCHEMA}.guards set activations = activations + 1 where id = {key}");
    session.run(&template.with_defects(&write)).await
}

/// Makes the fence of a Lease admit its holder in this incarnation, if it is at the owner's epoch. Returns what it has
/// to wait for: a transaction that the guard has deferred, and that has not rolled back.
async fn admit(
    context: &Context,
    session: &mut Session,
    owner: &Owner,
    since: Instant,
) -> Result<Option<String>> {
    let table = incarnation::TABLE;
    let (key, epoch) = (context.template.key(), owner.epoch.get());
    let is_due = format!(
        "i.guard = {key} and not {} and exists (select 1 from {SCHEMA}.fences f where f.guard = {key} and f.epoch = \
         {epoch})",
        incarnation::is_live(&epoch.to_string())
    );
    let is_needed = format!("select 1 from {SCHEMA}.{table} i where {is_due}");
    let store = format!(
        "update {SCHEMA}.{table} i set {}, i.first_epoch = {epoch} where {is_due}",
        incarnation::current_values()
    );

    let store = context.template.with_defects(&store);
    blockers::run(context, session, &store, &is_needed, since).await
}
