//! Executes a [`super::script`] on a canary and evaluates each response with the pure functions
//! [`evaluate_write`] and [`evaluate_race`].

use std::time::{Duration, Instant};

use futures::future::BoxFuture;

use super::{
    answers::{ProbeResults, Refusal},
    probe::{Outcome, Probe, ProbeFailure, Profile},
    script::{Claim, Expect, Race, Step, Via, WriteKind, script},
};
use crate::error::StoreError;

/// A receiver's response to a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteResponse {
    /// The receiver accepted the write.
    Accepted,
    /// The guard refused the write in the declared way. Contains its message.
    Rejected(String),
    /// Any other result, such as an error, a timeout or a lost connection.
    Unclear(String),
}

/// A write to a canary.
#[derive(Clone, Copy, Debug)]
pub struct Write<'a> {
    /// The operation.
    pub kind: WriteKind,
    /// The claim sent with the write.
    pub claim: &'a Claim,
    /// The connection or transaction to use.
    pub via: Via,
    /// The value to store, unique to this write.
    pub marker: &'a str,
}

/// The result of racing a former owner's write against an activation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaceResult {
    /// Whether the former owner's write had taken effect when the activation returned.
    pub landed_by_activation: bool,
    /// Whether the write had taken effect by the end of the race.
    pub landed: bool,
    /// The response that the former owner received.
    pub answer: WriteResponse,
}

/// A dedicated probe target behind the same guard as the application's data. An error means that the canary
/// itself failed, and ends the run. The receiver's response to a write is an [`WriteResponse`].
pub trait Canary: Send {
    /// Resets the canary to its initial state, with no owner and no data.
    fn reset(&mut self) -> BoxFuture<'_, Result<(), StoreError>>;
    /// Raises the fence; a `holder` of `None` admits no writer. Does nothing if the receiver learns of owners
    /// from their writes.
    fn activate(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> BoxFuture<'_, Result<(), StoreError>>;
    /// Opens a connection that writes under a claim and stays open.
    fn open<'a>(
        &'a mut self,
        claim: &'a Claim,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<(), StoreError>>;
    /// Attempts a write and returns the receiver's response.
    fn write<'a>(
        &'a mut self,
        write: Write<'a>,
    ) -> BoxFuture<'a, Result<WriteResponse, StoreError>>;
    /// Reads the marker of the last stored write. `None` if the canary is empty.
    fn stored(&mut self) -> BoxFuture<'_, Result<Option<String>, StoreError>>;
    /// Keeps a former owner's write in flight during the next owner's activation or first write.
    fn race<'a>(
        &'a mut self,
        old: &'a Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<RaceResult, StoreError>>;
}

/// Implements [`Canary`] for a type with the async methods `clear`, `move_fence`, `hold_open`, `try_write`,
/// `read_marker` and `run_race`. Their errors must convert to [`StoreError`].
#[macro_export]
macro_rules! impl_canary {
    ($canary:ty) => {
        const _: () = {
            use futures::{FutureExt, TryFutureExt, future::BoxFuture};
            type Pending<'a, T> = BoxFuture<'a, Result<T, $crate::error::StoreError>>;

            impl $crate::proof::run::Canary for $canary {
                fn reset(&mut self) -> Pending<'_, ()> {
                    self.clear().err_into().boxed()
                }

                fn activate(
                    &mut self,
                    epoch: u64,
                    holder: Option<&'static str>,
                ) -> Pending<'_, ()> {
                    self.move_fence(epoch, holder).err_into().boxed()
                }

                fn open<'a>(&'a mut self, claim: &'a Claim, marker: &'a str) -> Pending<'a, ()> {
                    self.hold_open(claim, marker).err_into().boxed()
                }

                fn write<'a>(&'a mut self, write: Write<'a>) -> Pending<'a, WriteResponse> {
                    self.try_write(write).err_into().boxed()
                }

                fn stored(&mut self) -> Pending<'_, Option<String>> {
                    self.read_marker().err_into().boxed()
                }

                fn race<'a>(
                    &'a mut self,
                    old: &'a Claim,
                    next: (u64, &'static str),
                    race: Race,
                    marker: &'a str,
                ) -> Pending<'a, RaceResult> {
                    self.run_race(old, next, race, marker).err_into().boxed()
                }
            }
        };
    };
}

/// Evaluates the response to a write, given the markers stored before and after it.
pub fn evaluate_write(
    expect: Expect,
    write: &Write<'_>,
    answer: &WriteResponse,
    before: Option<&str>,
    after: Option<&str>,
) -> Outcome {
    let has_happened = match write.kind {
        WriteKind::Upsert => after == Some(write.marker),
        WriteKind::Delete => before.is_some() && after.is_none(),
    };

    let description = describe(write);
    let failed =
        |failure, effect: &str| Outcome::Failed(failure, format!("{description} {effect}"));

    match (expect, answer) {
        (Expect::Rejected, _) if has_happened || before != after => {
            failed(ProbeFailure::Accepted, "took effect")
        }
        (Expect::Rejected, WriteResponse::Accepted) => {
            failed(ProbeFailure::Accepted, "was accepted")
        }
        (Expect::Rejected, WriteResponse::Rejected(_)) => Outcome::Passed,
        (Expect::Accepted, WriteResponse::Accepted) if has_happened => Outcome::Passed,
        (Expect::Accepted, WriteResponse::Accepted) => failed(
            ProbeFailure::Refused,
            "was accepted, but its data is missing",
        ),
        (Expect::Accepted, WriteResponse::Rejected(reason)) => {
            failed(ProbeFailure::Refused, &format!("was refused: {reason}"))
        }
        (_, WriteResponse::Unclear(reason)) => {
            Outcome::Inconclusive(format!("{description}: {reason}"))
        }
    }
}

/// Evaluates a race: a former owner's write must not take effect after the activation has returned.
pub fn evaluate_race(raced: &RaceResult, race: Race) -> Outcome {
    let description = match race {
        Race::HasWritten => {
            "a write of the former owner that was not committed when the next owner was activated"
        }
        Race::HasBegun => {
            "a transaction of the former owner that began before the next owner was activated"
        }
    };

    match (&raced.answer, raced.landed_by_activation, raced.landed) {
        (_, false, true) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("{description} took effect afterwards"),
        ),
        (WriteResponse::Accepted, false, false) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("{description} was accepted"),
        ),
        (WriteResponse::Unclear(reason), _, false) => {
            Outcome::Inconclusive(format!("{description}: {reason}"))
        }
        (WriteResponse::Rejected(_), _, false) | (_, true, true) => Outcome::Passed,
        (WriteResponse::Accepted, true, false) => {
            Outcome::Inconclusive(format!("{description} took effect and was then lost"))
        }
    }
}

/// Describes a write for the message of a failed probe.
fn describe(write: &Write<'_>) -> String {
    let description = match write.kind {
        WriteKind::Upsert => "a write",
        WriteKind::Delete => "a deletion",
    };

    let via = match write.via {
        Via::Own => "",
        Via::HeldOpen => " over a connection opened before the takeover",
        Via::Reused => " over a connection that had carried a claim",
        Via::AfterRemoval => " after the target was deleted",
    };

    match write.claim {
        Claim::Absent => format!("{description} without a claim{via}"),
        Claim::Made {
            foreign,
            epoch,
            holder,
            ..
        } => {
            let foreign = if *foreign { " of another lock" } else { "" };
            format!("{description} under epoch {epoch:?} of holder {holder:?}{foreign}{via}")
        }
    }
}

/// Generates an ID that distinguishes this run's markers from those of other runs.
pub fn id() -> String {
    format!(
        "{:x}",
        std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap_or_default()
            .as_nanos()
    )
}

/// Executes the whole script. If the canary fails, all remaining probes are inconclusive.
pub async fn run(canary: &mut (dyn Canary + '_), profile: &Profile, run_id: &str) -> ProbeResults {
    run_steps(canary, &script(profile), run_id).await
}

/// Executes the given steps like [`run`].
pub async fn run_steps(
    canary: &mut (dyn Canary + '_),
    steps: &[Step],
    run_id: &str,
) -> ProbeResults {
    let mut answers = ProbeResults::default();
    let mut stored = None;

    for (number, step) in steps.iter().enumerate() {
        let marker = format!("{run_id}-{number}");
        if let Err(error) = execute_step(
            canary,
            step,
            number == 0,
            &marker,
            &mut stored,
            &mut answers,
        )
        .await
        {
            let reason = format!("the canary could not be used: {error}");
            for probe in steps[number..].iter().filter_map(probe_of) {
                answers.add(probe, Outcome::Inconclusive(reason.clone()));
            }
            break;
        }
    }

    answers
}

fn probe_of(step: &Step) -> Option<Probe> {
    match step {
        Step::Write { probe, .. } => Some(*probe),
        Step::Race { .. } => Some(Probe::RaceRefused),
        Step::Activate(..) | Step::Open(_) => None,
    }
}

/// Executes one step and records its outcome. `stored` is the canary's content as of the last read.
async fn execute_step(
    canary: &mut (dyn Canary + '_),
    step: &Step,
    is_first: bool,
    marker: &str,
    stored: &mut Option<String>,
    answers: &mut ProbeResults,
) -> Result<(), StoreError> {
    if is_first {
        canary.reset().await?;
        *stored = canary.stored().await?;
    }

    match step {
        Step::Activate(epoch, holder) => {
            let started = Instant::now();
            canary.activate(*epoch, *holder).await?;
            answers.activated(started.elapsed());
        }
        Step::Open(claim) => {
            canary.open(claim, marker).await?;
            *stored = canary.stored().await?;
        }
        Step::Write {
            probe,
            kind,
            claim,
            via,
            expect,
        } => {
            let write = Write {
                kind: *kind,
                claim,
                via: *via,
                marker,
            };

            execute_write(canary, *probe, write, *expect, stored, answers).await?;
        }
        Step::Race { old, next, race } => {
            let started = Instant::now();
            let raced = canary.race(old, *next, *race, marker).await?;

            let outcome = evaluate_race(&raced, *race);
            record_refusal(
                answers,
                Probe::RaceRefused,
                &outcome,
                raced.answer,
                started.elapsed(),
            );
            answers.add(Probe::RaceRefused, outcome);
            *stored = canary.stored().await?;
        }
    }

    Ok(())
}

/// Attempts a write, reads the canary again, and records the probe's outcome.
async fn execute_write(
    canary: &mut (dyn Canary + '_),
    probe: Probe,
    write: Write<'_>,
    expect: Expect,
    stored: &mut Option<String>,
    answers: &mut ProbeResults,
) -> Result<(), StoreError> {
    let started = Instant::now();
    let answer = canary.write(write).await?;
    let took = started.elapsed();
    let after = canary.stored().await?;

    let outcome = evaluate_write(expect, &write, &answer, stored.as_deref(), after.as_deref());

    record_refusal(answers, probe, &outcome, answer, took);
    answers.add(probe, outcome);
    *stored = after;

    Ok(())
}

/// Records the message and duration of an expected refusal.
fn record_refusal(
    answers: &mut ProbeResults,
    probe: Probe,
    outcome: &Outcome,
    answer: WriteResponse,
    took: Duration,
) {
    if let (Outcome::Passed, WriteResponse::Rejected(words)) = (outcome, answer) {
        answers.refused(Refusal {
            probe,
            words,
            count: 1,
            took,
        });
    }
}
