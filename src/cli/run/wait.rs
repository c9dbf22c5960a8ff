//! Waits first for the Lease, then for its epoch.

use std::{future::pending, time::Duration};

use fencedlock_client::lease::{
    elect::Attempt,
    hold::{Hold, Lock, Progress},
};
use fencedlock_core::{api::ShortDuration, epoch::Epoch, util::text::shorten};
use kube::Client;
use tokio::{
    sync::watch::Receiver,
    time::{Instant, sleep, sleep_until},
};

use super::{
    exit::{EarlyExit, INTERNAL_ERROR, NO_OPERATOR, NOT_GRANTED, report},
    no_epoch,
};

/// Long enough for a failover of the operator, or for an activation that has to terminate a former owner's
/// transaction.
const DEFAULT_EPOCH_WAIT: Duration = Duration::from_secs(30);
/// The interval at which a new reason for a missing epoch is reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, clap::Args)]
pub(super) struct WaitOptions {
    /// Give up when another process still holds the Lease after this time; 0s is like flock -n (default: wait
    /// indefinitely)
    #[arg(long, value_name = "DURATION")]
    wait: Option<ShortDuration>,
    /// The exit code when --wait ends because another process holds the Lease
    #[arg(long, short = 'E', default_value_t = NOT_GRANTED, requires = "wait", value_name = "CODE")]
    conflict_exit_code: u8,
    /// Give up when there is no epoch this long after the Lease was acquired (default: the rest of --wait, at
    /// least 30s)
    #[arg(long, value_name = "DURATION")]
    epoch_wait: Option<ShortDuration>,
    /// Run without an epoch when there is none after --epoch-wait (default: 30s), if the lock is
    /// efficiency-only or only observes
    #[arg(long)]
    allow_no_epoch: bool,
}

pub(super) struct Waiter<'a> {
    pub(super) options: &'a WaitOptions,
    pub(super) client: &'a Client,
    pub(super) lock: &'a Lock,
    pub(super) progress: Receiver<Progress>,
    pub(super) attempts: Receiver<Attempt>,
}

impl Waiter<'_> {
    /// Returns when the command may start: with its epoch, or with `None` under `--allow-no-epoch`.
    pub(super) async fn wait(&self) -> Result<Option<Epoch>, EarlyExit> {
        let start = Instant::now();
        let mut progress = self.progress.clone();

        loop {
            let hold = progress.borrow_and_update().hold.clone();
            let phase = std::mem::discriminant(&hold);
            let outcome = self.outcome_of_phase(hold, start);

            // A change of the phase cancels the timeout and the reports of the previous one.
            tokio::select! {
                biased;
                Ok(_) = progress.wait_for(|current| std::mem::discriminant(&current.hold) != phase) => {}
                outcome = outcome => return outcome,
            }
        }
    }

    /// The result of the wait if the hold stays in its current phase. It never returns if that phase has no timeout.
    async fn outcome_of_phase(
        &self,
        hold: Hold,
        start: Instant,
    ) -> Result<Option<Epoch>, EarlyExit> {
        match hold {
            Hold::Contending => Err(tokio::select! {
                exit = self.lease_timeout(start) => exit,
                never = self.report_holder() => never,
            }),
            Hold::Waiting(_) => tokio::select! {
                result = self.epoch_timeout(start) => result.map(|()| None),
                never = self.report_missing_epoch() => never,
            },
            Hold::Granted(epoch) => Ok(Some(epoch)),
            Hold::Lost(message) => Err(EarlyExit {
                code: INTERNAL_ERROR,
                message,
            }),
        }
    }

    /// Returns after `--wait`, but only once an attempt has failed or found a live owner. Otherwise a short
    /// wait would never get a free or abandoned Lease.
    async fn lease_timeout(&self, start: Instant) -> EarlyExit {
        let Some(wait) = self.options.wait else {
            return pending().await;
        };
        sleep_until(start + wait.get()).await;

        let mut attempts = self.attempts.clone();
        let attempt = attempts
            .wait_for(|attempt| {
                matches!(
                    attempt,
                    Attempt::Failed | Attempt::Held { is_live: true, .. }
                )
            })
            .await;

        let (code, reason) = match attempt.as_deref() {
            Ok(Attempt::Held { holder, .. }) => {
                (self.options.conflict_exit_code, self.held_by(holder))
            }
            _ => (NOT_GRANTED, "the Lease could not be acquired".to_owned()),
        };
        EarlyExit {
            code,
            message: format!("the lock was not granted within {wait}: {reason}"),
        }
    }

    /// Returns when the wait for an epoch is over: `Ok` if the command may run without one.
    async fn epoch_timeout(&self, start: Instant) -> Result<(), EarlyExit> {
        let epoch_wait = self
            .options
            .epoch_wait
            .map_or(DEFAULT_EPOCH_WAIT, ShortDuration::get);
        sleep(epoch_wait).await;

        if self.options.allow_no_epoch {
            match no_epoch::check(self.client, self.lock).await {
                Ok(()) => {
                    report(&format!("running without an epoch: {}", self.reason()));
                    return Ok(());
                }
                Err(reason) => report(&format!("--allow-no-epoch does not apply: {reason}")),
            }
        }

        if self.options.epoch_wait.is_none() {
            let Some(wait) = self.options.wait else {
                return pending().await;
            };
            sleep_until(start + wait.get()).await;
        }

        let code = if self.progress.borrow().is_unanswered {
            NO_OPERATOR
        } else {
            NOT_GRANTED
        };
        Err(EarlyExit {
            code,
            message: format!(
                "the Lease was acquired, but no epoch was granted in time: {}",
                self.reason()
            ),
        })
    }

    /// Reports the first other owner. Never returns.
    async fn report_holder<T>(&self) -> T {
        let mut attempts = self.attempts.clone();
        if self.options.wait.is_none_or(|wait| !wait.get().is_zero())
            && let Ok(Attempt::Held { holder, .. }) = attempts
                .wait_for(|attempt| matches!(attempt, Attempt::Held { .. }))
                .await
                .as_deref()
        {
            report(&format!("{}: waiting for it", self.held_by(holder)));
        }
        pending().await
    }

    /// Reports each new reason for the missing epoch. Never returns.
    async fn report_missing_epoch<T>(&self) -> T {
        let mut reported = String::new();
        loop {
            sleep(REPORT_INTERVAL).await;
            let reason = self.reason();
            if reason != reported {
                report(&format!(
                    "the Lease is acquired; waiting for an epoch: {reason}"
                ));
                reported = reason;
            }
        }
    }

    /// Why there is no epoch. Empty if that is not known.
    fn reason(&self) -> String {
        match &self.progress.borrow().hold {
            Hold::Waiting(reason) | Hold::Lost(reason) => reason.clone(),
            Hold::Contending | Hold::Granted(_) => String::new(),
        }
    }

    fn held_by(&self, holder: &str) -> String {
        format!(
            "{:?} holds Lease {:?}",
            shorten(holder, 80),
            self.lock.lease
        )
    }
}
