//! The additional probes of a canary with a fence per key: tickets, deleted fences, `keyColumn`, and the
//! independence of keys.

use fencedlock_store::{
    StoreError,
    proof::{Outcome, Probe, ProbeFailure, ProbeResults, script::WriteKind},
};

use super::canary::{PostgresCanary, ROW_KEY};
use crate::{connection::catch, guard::names::SWEEP};

/// A key that no row of the canary has.
const OTHER_KEY: &str = "2";

impl PostgresCanary<'_> {
    pub(crate) async fn probe_keys(
        &mut self,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        self.clear().await?;
        let write = self.statement(WriteKind::Upsert, "keys");

        let stale_ticket = self.take_key(Some(0), ROW_KEY);
        answers.add(
            Probe::NextAccepted,
            self.attempt("a take of a new key", None, &stale_ticket, None)
                .await?,
        );

        let outcome = self
            .attempt(
                "a take with a stale ticket",
                None,
                &stale_ticket,
                Some("FL004"),
            )
            .await?;
        answers.add(Probe::AncientRefused, outcome);

        let invented = self.take_key(Some(1 << 40), OTHER_KEY);
        let outcome = self
            .attempt(
                "a take with an invented ticket",
                None,
                &invented,
                Some("FL003"),
            )
            .await?;
        answers.add(Probe::EnormousRefused, outcome);

        let claim = self.claim_of(ROW_KEY).await?;
        self.probe_several_keys(&claim, &write, answers).await?;
        self.probe_deleted_fence(&claim, &write, &stale_ticket, answers)
            .await
    }

    /// Probes that keys are independent, and that a write needs a current claim for each of its keys.
    async fn probe_several_keys(
        &self,
        claim: &str,
        write: &str,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        answers.add(
            Probe::NextAccepted,
            self.take_beside_open_write(claim, write).await?,
        );

        let other = self.claim_of(OTHER_KEY).await?;
        let both = format!("{claim}\n{other}");
        answers.add(
            Probe::CurrentAccepted,
            self.attempt("a write under two keys", Some(&both), write, None)
                .await?,
        );

        let one_stale = format!("{claim}\n{}", other.replace('@', "@stale-"));
        let description = "a write under a current and a stale claim";
        answers.add(
            Probe::StaleRefused,
            self.attempt(description, Some(&one_stale), write, Some("FL002"))
                .await?,
        );

        if self.template.layout.has_key_column() {
            let description = "a write to a row of another key";
            let outcome = self
                .attempt(description, Some(&other), write, Some("FL005"))
                .await?;
            answers.add(Probe::ForeignClaimRefused, outcome);
        }
        Ok(())
    }

    /// Deletes all fences, and probes that their claims and tickets stay refused.
    async fn probe_deleted_fence(
        &self,
        claim: &str,
        write: &str,
        stale_ticket: &str,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        self.control
            .run(&format!(
                "select {}('0', 100)",
                self.template.names.object(SWEEP)
            ))
            .await?;

        let description = "a write under a key whose fence was deleted";
        answers.add(
            Probe::RecreatedRefused,
            self.attempt(description, Some(claim), write, Some("FL002"))
                .await?,
        );

        let description = "a take of a deleted key with a stale ticket";
        answers.add(
            Probe::RecreatedRefused,
            self.attempt(description, None, stale_ticket, Some("FL004"))
                .await?,
        );
        Ok(())
    }

    /// Runs a statement as the writer role. It must fail with the SQLSTATE `expected`, or else succeed.
    pub(super) async fn attempt(
        &self,
        description: &str,
        claim: Option<&str>,
        statement: &str,
        expected: Option<&str>,
    ) -> Result<Outcome, StoreError> {
        let begin = format!("begin; {}", Self::set_claim(claim));
        let block = catch::block(self.writer, &self.checked(claim, statement));
        let caught = catch::run(self.control, &begin, &block, "commit").await?;
        Ok(catch::outcome(description, expected, caught))
    }

    /// Takes one key while the owner of another has an open write. The take must not wait for it.
    async fn take_beside_open_write(
        &self,
        claim: &str,
        write: &str,
    ) -> Result<Outcome, StoreError> {
        let blocked = self.until_blocked().await?;
        let write = self.checked(Some(claim), write);

        self.held_open
            .run(&format!(
                "begin; {} {} {write}",
                self.set_role(),
                Self::set_claim(Some(claim))
            ))
            .await?;

        let take = self.take_key(None, OTHER_KEY);
        let mut taking = std::pin::pin!(self.attempt("a take of a second key", None, &take, None));
        let returned = tokio::select! {
            outcome = &mut taking => Some(outcome),
            waiting = blocked => { waiting?; None }
        };
        self.held_open.run("rollback").await?;

        if let Some(outcome) = returned {
            return outcome;
        }
        taking.await?;
        Ok(Outcome::Failed(
            ProbeFailure::Refused,
            "a take waited for a write under another key".to_owned(),
        ))
    }
}
