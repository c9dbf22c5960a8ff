//! Fences a Rust worker's writes to PostgreSQL. Requires the Cargo feature `postgres`.
//!
//! Get a [`Fence`] for the lock that the application already has, for a Lease's grant, or from `fencedlock run`.
//! Then begin every transaction with [`Fence::transaction`]. The claim ends with the transaction, so pools and
//! PgBouncer pass it to no other user.
//!
//! [`install`] creates the guard without the operator, and [`revoke`] voids the claims of a key.
//!
//! In tests and on laptops, `FENCEDLOCK_FENCING=off` keeps the lock and skips the fence. [`testing`] simulates a
//! takeover.
//!
//! # Example
//!
//! ```no_run
//! use fencedlock::postgres::{Fence, FenceError, Lock};
//!
//! async fn rebuild(db: &mut tokio_postgres::Client, lock: &mut impl Lock) -> Result<(), FenceError> {
//!     let fence = Fence::hold(db, "prod/report", "42", lock).await?;
//!     let work = async {
//!         let transaction = fence.transaction(db).await?;
//!         // After a takeover, `?` returns `FenceError::LostOwnership`.
//!         transaction.execute("update reports set total = 7 where id = 42", &[]).await?;
//!         Ok(transaction.commit().await?)
//!     };
//!     let result = work.await;
//!     // Reports a hold that was lost, unless the work has failed itself.
//!     let result = fence.end(db, result).await;
//!     lock.release().await;
//!     result
//! }
//! ```

pub use fencedlock_client::postgres::{
    Fence, FenceError, Lock, LockError, OrderedLock, guard_sql, install, revoke,
};

pub mod testing {
    //! Makes a hold lose ownership in a test, without a guard or a second worker.

    pub use fencedlock_client::postgres::testing::SimulatedLoss;

    /// ```no_run
    /// # use fencedlock::postgres::{FenceError, testing::lose_ownership};
    /// # async fn rebuild(_id: u32) -> Result<(), FenceError> { Ok(()) }
    /// # async fn test() {
    /// let _loss = lose_ownership("prod/report", Some("42"));
    /// assert!(matches!(rebuild(42).await, Err(FenceError::LostOwnership(_))));
    /// # }
    /// ```
    ///
    pub use fencedlock_client::postgres::testing::lose_ownership;
}
