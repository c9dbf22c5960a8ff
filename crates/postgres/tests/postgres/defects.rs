//! Negative controls for the proof: each injected guard defect is detected by the corresponding probe.

use fencedlock_core::api::GuardMode;
use fencedlock_store::proof::{Outcome, Probe, ProbeFailure, conclude};
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Db, activate, examine},
};
use k8s_openapi::jiff::Timestamp;

pub const TAKE_LOCK: &str = "lock table only @schema@.@fence@ in row share mode;";
const CLAIM: &str = "hashtextextended(claims, 0) = pg_sequence_last_value(@claim_oid@)";
const SAME_EPOCH: &str =
    "starts_with(claims, @prefix@ || pg_sequence_last_value(@epoch_oid@) || '@')";
const NOT_OWNER: &str = "raise exception using errcode = 'FL002'";
const ONCE: &str = "if lines = 1 and mine = fence.claim";
const NO_CLAIM: &str = "if mine is null then";

#[tokio::test]
async fn each_defect_is_found_by_its_probe() {
    let accepted = ProbeFailure::Accepted;
    for (name, original, replacement, probe, failure) in [
        (
            "no lock on the fence",
            TAKE_LOCK,
            "",
            Probe::RaceRefused,
            accepted,
        ),
        (
            "no claim comparison",
            CLAIM,
            "true",
            Probe::ForeignClaimRefused,
            accepted,
        ),
        (
            "stale writes are only counted",
            NOT_OWNER,
            "return; raise exception using errcode = 'FL002'",
            Probe::StaleRefused,
            accepted,
        ),
        (
            "a missing claim is accepted",
            NO_CLAIM,
            "if mine is null then return; end if; if mine is null then",
            Probe::MissingClaimRefused,
            accepted,
        ),
        (
            "no holder comparison",
            CLAIM,
            SAME_EPOCH,
            Probe::ForeignClaimRefused,
            accepted,
        ),
        (
            "an ambiguous claim is accepted",
            ONCE,
            "if mine like '%' || fence.claim || '%'",
            Probe::StaleRefused,
            accepted,
        ),
        (
            "every writer is refused",
            CLAIM,
            "false",
            Probe::CurrentAccepted,
            ProbeFailure::Refused,
        ),
        (
            "the activation takes a weaker lock",
            "lock table only @schema@.@fence@ in exclusive mode",
            "lock table only @schema@.@fence@ in row exclusive mode",
            Probe::RaceRefused,
            accepted,
        ),
        (
            "the fence is read from the snapshot",
            CLAIM,
            "(select claim from @schema@.@fence@) = claims",
            Probe::RaceRefused,
            accepted,
        ),
    ] {
        let db = Db::new().await;
        let mut boundary = db
            .boundary(GuardMode::Enforce)
            .with_defect(original, replacement);
        match name {
            "an ambiguous claim is accepted" => {
                boundary = boundary.with_defect(
                    "fence.epoch = now_epoch and hashtextextended(mine, 0) = \
                                  pg_sequence_last_value(@claim_oid@)",
                    "true",
                );
                activate(&boundary, 7, "a").await;
            }
            // The activation also waits for writers through a second lock, so disable that too.
            "no lock on the fence" | "the activation takes a weaker lock" => {
                boundary = boundary.with_defect("x.granted) loop", "x.granted and false) loop");
            }
            // The second comparison is a fallback for the first, so break both.
            "every writer is refused" => {
                boundary = boundary.with_defect(
                    "if lines = 1 and mine = fence.claim",
                    "if false and mine = fence.claim",
                );
            }
            _ => {}
        }
        let examined = examine(&boundary).await;
        let outcome = examined
            .answers
            .as_ref()
            .and_then(|answers| answers.of(probe))
            .cloned();
        assert!(
            matches!(&outcome, Some(Outcome::Failed(kind, _)) if *kind == failure),
            "{name}: {probe} returned {outcome:?}"
        );
        let (evidence, proven) = conclude(&examined, None, Some(1), Timestamp::now());
        assert_eq!(proven, None, "{name}");
        assert_eq!(
            evidence.stale_accepted().is_some(),
            failure == accepted,
            "{name}: {evidence:?}"
        );
    }
}

/// The canary cannot show this defect, because it lacks the application's trigger.
#[tokio::test]
async fn a_write_accepted_on_a_real_table_is_reported_although_a_later_probe_fails() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "a").await;
    let trigger = "create function lend() returns trigger language plpgsql as $$ begin
           assert tg_op = 'DELETE';
           perform set_config('fencedlock.claim', 'team/writer=7@a', true);
           return null;
         end $$;
         create trigger a before delete or update on t for each statement execute function lend()";
    db.admin.batch_execute(trigger).await.unwrap();
    let answers = examine(&boundary).await.answers.unwrap();
    let outcome = answers.of(Probe::MissingClaimRefused);
    assert!(
        matches!(outcome, Some(Outcome::Failed(ProbeFailure::Accepted, _))),
        "{outcome:?}"
    );
}
