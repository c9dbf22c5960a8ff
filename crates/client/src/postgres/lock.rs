//! The traits that an application implements for its lock.

use super::error::LockError;

/// An exclusive lock without a fencing token, such as Redis `SET NX`. Its FencedLock has `epochs: Database`.
pub trait Lock {
    /// Acquires the lock. Returns `false` if another worker holds it.
    fn acquire(&mut self) -> impl Future<Output = Result<bool, LockError>> + Send;

    /// Whether every worker waits for the lock, and takes its turn. Such a lock is acquired once for each hold,
    /// provided that each hold calls [`Fence::end`](super::Fence::end).
    ///
    /// # Warning
    /// A worker that stalls right after it has acquired the lock may then run after its successor has finished. So
    /// never return `true` for a lock that lets only one worker run a job.
    fn waits(&self) -> bool {
        false
    }

    /// Asks the lock service whether this acquisition still holds the lock. If the guard refuses a take, that saves
    /// releasing the lock and acquiring it again.
    fn is_held(&mut self) -> impl Future<Output = Result<bool, LockError>> + Send {
        async { Ok(false) }
    }

    /// Releases the lock, unless it has expired.
    fn release(&mut self) -> impl Future<Output = ()> + Send;
}

/// A lock whose service issues increasing fencing tokens, such as etcd.
pub trait OrderedLock {
    /// Acquires the lock and returns its token, or `None` if another worker holds it.
    fn acquire(&mut self) -> impl Future<Output = Result<Option<i64>, LockError>> + Send;

    /// Releases the lock, unless it has expired.
    fn release(&mut self) -> impl Future<Output = ()> + Send;
}
