//! The released parts of a proof that name the released error or evidence.

use fencedlock_memory::canary::MemoryCanary;
use fencedlock_store::{
    StoreError, proof as internal,
    proof::{
        ProbeResults, Profile, Proven,
        run::{RaceResult, Write, WriteResponse},
        script::{Claim, Race},
    },
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use k8s_openapi::jiff::Timestamp;

use super::{error::BackendError, evidence::BoundaryFindings, examination::Examination};

/// Derives the evidence for a verdict from a proof attempt and the last complete proof. Also returns the proof to keep.
pub fn conclude(
    examination: &Examination,
    previous: Option<&Proven>,
    generation: Option<i64>,
    now: Timestamp,
) -> (BoundaryFindings, Option<Proven>) {
    let (findings, proven) =
        internal::conclude(&examination.to_internal(), previous, generation, now);
    (BoundaryFindings::from_internal(&findings), proven)
}

/// A dedicated probe target behind the same guard as the application's data. An error means that the canary
/// itself failed, and ends the run. The receiver's response to a write is an [`WriteResponse`].
pub trait Canary: Send {
    /// Resets the canary to its initial state, with no owner and no data.
    fn reset(&mut self) -> BoxFuture<'_, Result<(), BackendError>>;
    /// Raises the fence; a `holder` of `None` admits no writer. Does nothing if the receiver learns of owners
    /// from their writes.
    fn activate(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> BoxFuture<'_, Result<(), BackendError>>;
    /// Opens a connection that writes under a claim and stays open.
    fn open<'a>(
        &'a mut self,
        claim: &'a Claim,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<(), BackendError>>;
    /// Attempts a write and returns the receiver's response.
    fn write<'a>(
        &'a mut self,
        write: Write<'a>,
    ) -> BoxFuture<'a, Result<WriteResponse, BackendError>>;
    /// Reads the marker of the last stored write. `None` if the canary is empty.
    fn stored(&mut self) -> BoxFuture<'_, Result<Option<String>, BackendError>>;
    /// Keeps a former owner's write in flight during the next owner's activation or first write.
    fn race<'a>(
        &'a mut self,
        old: &'a Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<RaceResult, BackendError>>;
}

/// Runs every probe that applies to the profile.
pub async fn run(canary: &mut (dyn Canary + '_), profile: &Profile, run_id: &str) -> ProbeResults {
    internal::run::run(&mut Foreign(canary), profile, run_id).await
}

/// A program's own canary, as a proof needs it.
struct Foreign<'c, 'd>(&'c mut (dyn Canary + 'd));

impl internal::run::Canary for Foreign<'_, '_> {
    fn reset(&mut self) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0.reset().map_err(BackendError::into_internal).boxed()
    }

    fn activate(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0
            .activate(epoch, holder)
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn open<'a>(
        &'a mut self,
        claim: &'a Claim,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        self.0
            .open(claim, marker)
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn write<'a>(
        &'a mut self,
        write: Write<'a>,
    ) -> BoxFuture<'a, Result<WriteResponse, StoreError>> {
        self.0
            .write(write)
            .map_err(BackendError::into_internal)
            .boxed()
    }

    fn stored(&mut self) -> BoxFuture<'_, Result<Option<String>, StoreError>> {
        self.0.stored().map_err(BackendError::into_internal).boxed()
    }

    fn race<'a>(
        &'a mut self,
        old: &'a Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<RaceResult, StoreError>> {
        self.0
            .race(old, next, race, marker)
            .map_err(BackendError::into_internal)
            .boxed()
    }
}

impl Canary for MemoryCanary {
    fn reset(&mut self) -> BoxFuture<'_, Result<(), BackendError>> {
        internal::run::Canary::reset(self)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn activate(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> BoxFuture<'_, Result<(), BackendError>> {
        internal::run::Canary::activate(self, epoch, holder)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn open<'a>(
        &'a mut self,
        claim: &'a Claim,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<(), BackendError>> {
        internal::run::Canary::open(self, claim, marker)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn write<'a>(
        &'a mut self,
        write: Write<'a>,
    ) -> BoxFuture<'a, Result<WriteResponse, BackendError>> {
        internal::run::Canary::write(self, write)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn stored(&mut self) -> BoxFuture<'_, Result<Option<String>, BackendError>> {
        internal::run::Canary::stored(self)
            .map_err(BackendError::from_internal)
            .boxed()
    }

    fn race<'a>(
        &'a mut self,
        old: &'a Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<RaceResult, BackendError>> {
        internal::run::Canary::race(self, old, next, race, marker)
            .map_err(BackendError::from_internal)
            .boxed()
    }
}
