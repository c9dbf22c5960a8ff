//! The client for workers. Acquires, renews and releases a Lease as client-go does, detects its loss, and
//! waits for the epoch (fencing token) of each acquisition.
//!
//! Start with [`hold::hold`]. [`elect::run`] only elects a leader, for a controller that the API server fences and
//! that needs no epoch.
//!
//! # Example
//!
//! ```no_run
//! use fencedlock::{
//!     client::{
//!         acquire::Timing,
//!         hold::{Hold, Lock, hold},
//!     },
//!     epoch::{Holder, claim::claim},
//! };
//! use tokio::sync::watch;
//! use tokio_util::sync::CancellationToken;
//!
//! # async fn import_with_claim(_claim: &str) {}
//! # async fn example(identity: String) -> Result<(), Box<dyn std::error::Error>> {
//! // The identity must differ at each start: for example, the pod name, `_` and a UUID.
//! let holder = Holder::new(&identity)?;
//! let lock = Lock {
//!     namespace: "shop".into(),
//!     name: "import".into(),
//!     lease: "import".into(),
//!     identity,
//!     timing: Timing::default(),
//! };
//! let (sender, mut state) = watch::channel(Hold::Contending);
//! let stop = CancellationToken::new();
//! let task = tokio::spawn(hold(kube::Client::try_default().await?, lock, sender, stop.clone()));
//!
//! let outcome = state.wait_for(|hold| matches!(hold, Hold::Granted(_) | Hold::Lost(_))).await?.clone();
//! if let Hold::Granted(epoch) = outcome {
//!     // Build the claim once, and send it with every write. After a takeover, the store refuses it.
//!     let claim = claim("shop", "import", epoch, &holder);
//!     tokio::select! {
//!         () = import_with_claim(&claim) => {}
//!         _ = state.wait_for(|hold| matches!(hold, Hold::Lost(_))) => eprintln!("the lock was lost"),
//!     }
//! }
//!
//! // Release the Lease.
//! stop.cancel();
//! task.await?;
//! # Ok(())
//! # }
//! ```

pub mod acquire {
    //! The timing of an election, as in client-go (`k8s.io/client-go/tools/leaderelection`).

    pub use fencedlock_client::lease::acquire::{Timing, TimingError};
}

pub mod elect {
    //! Elects a leader with a Lease, as client-go does.
    //!
    //! The times in a Lease's spec come from another machine and are never compared. A Lease has expired when its
    //! record has not changed for its duration: by the local monotonic clock or, for the time before this process
    //! first read it, by the API server's.

    pub use fencedlock_client::lease::elect::{Elector, run};
}

pub mod hold {
    //! Acquires and renews a lock's Lease, and tracks the epoch (fencing token) granted to that acquisition.

    pub use fencedlock_client::lease::hold::{Hold, Lock, hold};
}
