//! The operation ledger: a PostgreSQL table that records requests to a receiver that cannot refuse a former
//! owner, and their outcomes. It is guarded like any other table of the lock.
//!
//! Start with [`client`]. A ledger does not affect verdicts, because it cannot make the receiver refuse a request.

pub use fencedlock_client::ledger::{LedgerLocation, LocationError};

pub mod client {
    //! The ledger client for Rust workers. Each step runs under the worker's claim in its own transaction, which
    //! commits before the next step begins.
    //!
    //! Start with [`Ledger::perform`]. Workers in other languages call the same SQL functions, described in
    //! docs/operation-ledger.md.
    //!
    //! Requires the Cargo feature `ledger`. Create the ledger first, with `fencedlock ledger print`.
    //!
    //! # Example
    //!
    //! Charge an invoice once, even if the lock changes owner during the request:
    //!
    //! ```no_run
    //! use std::time::Duration;
    //!
    //! use fencedlock::ledger::{
    //!     LedgerLocation,
    //!     client::{Attempt, Key, Ledger, Outcome, Performed, WorkItem},
    //! };
    //!
    //! # async fn send_charge(_key: Option<&str>) -> std::io::Result<String> { Ok(String::new()) }
    //! /// `claim` is the one that this worker received when it acquired the lock `team/billing`.
    //! async fn charge(db: &mut tokio_postgres::Client, claim: &str) -> Result<(), Box<dyn std::error::Error>> {
    //!     let ledger = Ledger::new(LedgerLocation::new("public", "charges", "team", "billing")?, claim);
    //!     let key = Key { value: "charge-invoice-17".into(), ttl: Some(Duration::from_hours(24)) };
    //!     let item = WorkItem { name: "invoice-17", key: Some(key), request: None };
    //!     let send = async |attempt: &Attempt| match send_charge(attempt.key.as_deref()).await {
    //!         Ok(receipt) => Outcome::Confirmed(receipt),
    //!         // The request may have arrived, so this is not `Outcome::Failed`.
    //!         Err(error) => Outcome::Unknown(error.to_string()),
    //!     };
    //!     match ledger.perform(db, &item, send).await? {
    //!         Performed::Now(outcome) => println!("sent: {outcome:?}"),
    //!         Performed::Before(receipt) => println!("already charged: {receipt:?}"),
    //!         Performed::Unsettled(attempt) => println!("attempt {} must be settled first", attempt.number),
    //!     }
    //!     Ok(())
    //! }
    //! ```

    pub use fencedlock_client::ledger::client::{
        Attempt, Effect, Key, Ledger, LedgerError, NextAction, Outcome, Performed, UnknownEffect,
        WorkItem,
    };
}
