//! Prepares the data and starts copies, for both the calibration and the trials.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use super::{copy::WorkerCopy, plan::Plan};
use crate::{
    data::Observation,
    inconclusive::Inconclusive,
    relay::Aim,
    setup::{Grants, with_claim},
};

pub(super) struct Stage<'a> {
    pub(super) plan: &'a Plan,
    /// `None` if the worker acquires its lock itself.
    grants: Option<&'a mut dyn Grants>,
    /// The second copy's messages that have waited for all of `--patience`. The store evidently does not end a session
    /// that blocks them, so later trials need not wait again.
    pub(super) endless_waits: BTreeSet<usize>,
    /// The longest that `--expire` and the data test have taken while no copy ran.
    slowest_expire: Duration,
    slowest_observation: Duration,
}

impl<'a> Stage<'a> {
    pub(super) const fn new(plan: &'a Plan, grants: Option<&'a mut dyn Grants>) -> Self {
        Self {
            plan,
            grants,
            endless_waits: BTreeSet::new(),
            slowest_expire: Duration::ZERO,
            slowest_observation: Duration::ZERO,
        }
    }

    /// Whether the drill itself hands the lock from one copy to the next.
    pub(super) const fn grants_the_lock(&self) -> bool {
        self.grants.is_some()
    }

    /// Restores the data, and frees the lock in case the last copy has not released it.
    pub(super) async fn reset(&mut self) -> Result<(), Inconclusive> {
        self.plan.setup.reset(self.grants.as_deref_mut()).await?;
        self.free_lock().await
    }

    pub(super) async fn free_lock(&mut self) -> Result<(), Inconclusive> {
        let began = Instant::now();
        self.plan.setup.expire().await?;
        self.slowest_expire = self.slowest_expire.max(began.elapsed());
        Ok(())
    }

    /// The time after which `--expire` is taken to wait for the suspended copy.
    pub(super) fn expire_limit(&self) -> Duration {
        self.slowest_expire * 2 + self.plan.patience
    }

    pub(super) async fn start_copy(&mut self, aim: Aim) -> Result<WorkerCopy, Inconclusive> {
        let arguments = &self.plan.setup.command;
        let command = with_claim(arguments, self.grants.as_deref_mut()).await?;
        WorkerCopy::start(self.plan, command, aim).await
    }

    /// Looks at the data while no copy runs.
    pub(super) async fn observe(&mut self) -> Result<Observation, Inconclusive> {
        let began = Instant::now();
        let observation = self.plan.data_test.observe(self.plan.setup.timeout).await?;
        self.slowest_observation = self.slowest_observation.max(began.elapsed());
        Ok(observation)
    }

    /// Looks at the data while a copy is suspended. Returns `None` if that copy's locks prevent it.
    pub(super) async fn try_observe(&self) -> Result<Option<Observation>, Inconclusive> {
        let limit = self.slowest_observation * 4 + Duration::from_secs(2);
        self.plan.data_test.try_observe(limit).await
    }
}
