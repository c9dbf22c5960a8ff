//! The additional probes of a guard that checks transactions. They write no table, so no trigger can answer for `enter`.

use fencedlock_store::{
    StoreError,
    proof::{Probe, ProbeResults},
};
use postgres_protocol::escape::escape_literal;

use super::canary::{PostgresCanary, ROW_KEY, enter};
use crate::{
    Session,
    connection::catch,
    guard::{
        GuardTemplate, check_protocol,
        layout::Checks,
        names::{BEGIN_HOLD, SCHEMA, SWEEP},
    },
};

/// Checks that the boundary's own guard refuses a claim that it never issued. That changes nothing, and is not counted.
pub(crate) async fn on_guard(
    session: &Session,
    template: &GuardTemplate,
) -> Result<ProbeResults, StoreError> {
    let mut answers = ProbeResults::default();
    if template.layout.checks != Checks::Triggers {
        let claim = format!(
            "{}1@fencedlock-probe{}",
            template.names.claim_prefix(),
            check_protocol::SUFFIX
        );

        let begin = "begin isolation level read committed";
        let caught = catch::run(
            session,
            begin,
            &catch::block(None, &enter(&claim)),
            "rollback",
        )
        .await?;

        let outcome = catch::outcome(
            "a transaction with a fabricated claim",
            Some("FL002"),
            caught,
        );
        answers.add(Probe::ForeignClaimRefused, outcome);
    }
    Ok(answers)
}

impl PostgresCanary<'_> {
    pub(super) async fn probe_transactions(
        &mut self,
        answers: &mut ProbeResults,
    ) -> Result<(), StoreError> {
        self.clear().await?;

        let lock = escape_literal(&self.template.names.lock);
        let unchecked = format!("select {SCHEMA}.take_key({lock}, 0)");
        let outcome = self
            .attempt(
                "a take by a worker that checks nothing",
                None,
                &unchecked,
                Some("FL003"),
            )
            .await?;
        answers.add(Probe::ForeignClaimRefused, outcome);

        let former = self.take().await?;
        let current = self.begin_hold().await?;
        let outcome = self
            .attempt(
                "a former owner's transaction",
                None,
                &enter(&former),
                Some("FL002"),
            )
            .await?;
        answers.add(Probe::StaleRefused, outcome);

        // If the sweep deleted the fence, the next take would not wait for this transaction.
        let begin = format!(
            "begin isolation level read committed; {} {}",
            self.set_role(),
            enter(&current)
        );
        self.held_open.run(&begin).await?;
        self.control
            .run(&format!(
                "select {}('0', 100)",
                self.template.names.object(SWEEP)
            ))
            .await?;
        self.held_open.run("rollback").await?;

        let description = "a transaction under a key that was in use during a sweep";
        answers.add(
            Probe::RaceRefused,
            self.attempt(description, None, &enter(&current), None)
                .await?,
        );
        Ok(())
    }

    /// Takes the key of the canary's row, and returns the claim.
    async fn take(&self) -> Result<String, StoreError> {
        self.claim_after(&self.take_key(None, ROW_KEY)).await
    }

    /// Like [`Self::take`], with the call of the worker libraries.
    async fn begin_hold(&self) -> Result<String, StoreError> {
        let names = &self.template.names;
        let take = format!(
            "select {}({}, {}(), false, true, null)",
            names.object(BEGIN_HOLD),
            escape_literal(ROW_KEY),
            names.object("ticket")
        );
        self.claim_after(&take).await
    }

    async fn claim_after(&self, take: &str) -> Result<String, StoreError> {
        self.control
            .run(&format!(
                "begin isolation level read committed; {} {take}; commit",
                self.set_role()
            ))
            .await?;
        self.claim_of(ROW_KEY).await
    }
}
