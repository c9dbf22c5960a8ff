//! Takes a fence: together with the application's lock, or without one to revoke a key.

use tokio_postgres::Client;

use super::{
    error::FenceError,
    guard::{Guard, Take, Taken},
    lock::{Lock, OrderedLock},
    setting::skips_fence,
};

/// Acquires `lock` and takes `key`. After an error, the lock is not held.
pub(super) async fn acquire_and_take(
    guard: &Guard<'_>,
    key: &str,
    lock: &mut impl Lock,
) -> Result<Taken, FenceError> {
    // Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its
    // successor. A waiting lock needs one only if the key's last hold has not ended.
    let mut ticket = if lock.waits() {
        None
    } else {
        Some(guard.ticket().await?)
    };

    loop {
        if !lock.acquire().await.map_err(FenceError::Lock)? {
            return Err(FenceError::NotAcquired);
        }

        let outcome = take_while_held(guard, key, &mut ticket, lock).await;
        if let Ok(Some(taken)) = outcome {
            return Ok(taken);
        }
        lock.release().await;
        outcome?;
    }
}

/// Returns `None` if the take was refused, and the lock is not known to be held. `ticket` is then the next one.
async fn take_while_held(
    guard: &Guard<'_>,
    key: &str,
    ticket: &mut Option<i64>,
    lock: &mut impl Lock,
) -> Result<Option<Taken>, FenceError> {
    loop {
        let waits = lock.waits();
        match guard.begin_hold(key, *ticket, waits).await? {
            Take::Taken(taken) => return Ok(Some(taken)),
            Take::Refused { next_ticket } => *ticket = Some(next_ticket),
        }

        if !lock.is_held().await.map_err(FenceError::Lock)? {
            return Ok(None);
        }
    }
}

/// Acquires `lock`, presents its token, and returns the claim. After an error, the lock is not held.
pub(super) async fn acquire_and_present(
    guard: &Guard<'_>,
    holder: &str,
    lock: &mut impl OrderedLock,
) -> Result<String, FenceError> {
    loop {
        let floor = guard.floor().await?;
        let token = lock.acquire().await.map_err(FenceError::Lock)?;
        let token = token.ok_or(FenceError::NotAcquired)?;

        let outcome = guard.take(floor, token, holder).await;
        if let Ok(Some(claim)) = outcome {
            return Ok(claim);
        }
        lock.release().await;
        outcome?;
    }
}

/// Voids the claims of `key` under the FencedLock `name`, without any lock. Call it when you cancel a job or reset its
/// lock: until the next take, its last owner could otherwise still write.
///
/// Like a take, it waits for the owner's open transaction, and terminates it after the guard's `patience`. With
/// fencing off, it does nothing.
///
/// # Errors
/// [`FenceError::NotAcquired`] if a transaction of a hold that has succeeded is still open. Otherwise as for
/// [`Fence::hold`](super::Fence::hold).
pub async fn revoke(db: &mut Client, name: &str, key: &str) -> Result<(), FenceError> {
    if skips_fence(db, name).await? {
        return Ok(());
    }

    let guard = Guard::new(db, name);
    let mut ticket = guard.ticket().await?;
    let taken = loop {
        match guard.begin_hold(key, Some(ticket), false).await? {
            Take::Taken(taken) => break taken,
            Take::Refused { next_ticket } => ticket = next_ticket,
        }
    };

    guard.end_hold(&taken.claim, false).await;
    Ok(())
}
