//! Calls a backend without the operator's queues and retries.

use std::sync::Arc;

use fencedlock_store::{
    Activation, Backend, ChangeCallback, Examination, ExamineError, ExamineRequest, Handover,
    Owner, StoreError, Urgency,
};
use futures::future::BoxFuture;

/// Short forms of the calls that the operator makes on a [`Backend`].
pub trait BackendExt: Backend {
    /// Waits for the turn of a routine proof, and runs it.
    fn report<'a>(
        &'a self,
        request: &'a ExamineRequest,
    ) -> BoxFuture<'a, Result<Examination, ExamineError>> {
        Box::pin(async move { self.examine(request, Urgency::Routine).await.await })
    }

    /// Like [`BackendExt::report`], but fails with the store's own error.
    fn examine_now<'a>(
        &'a self,
        request: &'a ExamineRequest,
    ) -> BoxFuture<'a, Result<Examination, StoreError>> {
        Box::pin(async move { self.report(request).await.map_err(ExamineError::into_inner) })
    }

    /// Activates an owner while no status shows a contract. Panics if the store needs a further call, which no
    /// database does.
    fn activate_now<'a>(
        &'a self,
        owner: &'a Owner,
    ) -> BoxFuture<'a, Result<Activation, StoreError>> {
        Box::pin(async move {
            match self.activate(owner, true).await? {
                Handover::Finished(activation) => Ok(activation),
                unfinished => panic!("the activation needs a further call: {unfinished:?}"),
            }
        })
    }

    /// Like [`Backend::follow`], but ignores the results of the polls.
    fn follow_changes(&self, on_change: ChangeCallback) -> Option<BoxFuture<'static, ()>> {
        self.follow(on_change, Arc::new(drop))
    }
}

impl<B: Backend + ?Sized> BackendExt for B {}
