//! Delivers messages one at a time to a suspended worker. That shows which of them change the data, and that nothing else does.

use std::{collections::BTreeSet, ops::RangeInclusive, time::Duration};

use super::{
    copy::Run,
    stage::{Job, Stage},
};
use crate::{
    data::Observation,
    inconclusive::{Inconclusive, Reason},
    relay::{Aim, Message, Patterns},
};

/// The number of pauses between messages that one run watches.
const WATCHED_PAUSES: usize = 32;
/// Each further run looks more closely at the first change. Four find it among a million messages.
const MAX_RUNS: usize = 4;

/// How long a single delivered message may wait for its answer.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);

/// The data at one moment of a run.
struct Look {
    /// The number of messages that the relay had delivered.
    delivered: usize,
    /// The number of responses, if the last message had its answer.
    responses: Option<usize>,
    data: Observation,
}

/// Returns the messages that were seen to change the data, and the runs. Fails if it changed while the relay delivered nothing.
pub(super) async fn find_writes(
    stage: &mut Stage<'_>,
    messages: &[Message],
) -> Result<(BTreeSet<usize>, Vec<Run>), Inconclusive> {
    let (mut writes, mut runs) = (BTreeSet::new(), Vec::new());
    let mut next = Some(0..=messages.len());

    while let Some(span) = next.take().filter(|_| runs.len() < MAX_RUNS) {
        let (looks, run) = watch(stage, &span).await?;
        // The numbers of this run may differ from those of `messages`.
        let patterns = Patterns::new(&run.traffic.messages, messages);
        let in_measured = |number: usize| patterns.counterpart(number.max(1), messages);
        runs.push(run);

        for [before, after] in looks
            .array_windows()
            .filter(|[before, after]| !before.data.equals(&after.data))
        {
            match after.delivered.saturating_sub(before.delivered) {
                0 if before.responses.is_some() && before.responses == after.responses => {
                    return Err(bypassed());
                }
                0 | 1 => writes.extend(in_measured(after.delivered)),
                _ if span.contains(&before.delivered) && span.contains(&after.delivered) => {
                    next.get_or_insert(before.delivered..=after.delivered);
                }
                _ => {}
            }
        }
    }
    Ok((writes, runs))
}

fn bypassed() -> Inconclusive {
    Inconclusive::new(
        Reason::RelayBypassed,
        "the data changed while the relay delivered nothing. Add --via for each store that the worker writes to, with the \
         address that it writes to and not that of a Sentinel, and stop other writers. If the store shows a write only later, wait for that \
         in --check or --state",
    )
}

async fn watch(
    stage: &mut Stage<'_>,
    span: &RangeInclusive<usize>,
) -> Result<(Vec<Look>, Run), Inconclusive> {
    stage.reset().await?;
    let mut looks = vec![Look {
        delivered: 0,
        responses: Some(0),
        data: stage.observe().await?,
    }];
    let aim = Aim::Numbers(messages_around_watched_pauses(span));
    let mut copy = stage
        .start_copy(Job::Worker, aim, stage.until_done())
        .await?;

    while let Some(message) = copy.next_held().await? {
        let number = message.number;
        copy.note_peers();
        if let Some(data) = stage.try_observe().await? {
            let responses = Some(copy.relay.traffic().responses);
            looks.push(Look {
                delivered: number - 1,
                responses,
                data,
            });
        }

        // The copy stays suspended, so that it sends nothing more.
        message.deliver();
        if copy
            .relay
            .until(ANSWER_LIMIT, |traffic| traffic.is_answered(number))
            .await
        {
            let responses = Some(copy.relay.traffic().responses);
            looks.extend(stage.try_observe().await?.map(|data| Look {
                delivered: number,
                responses,
                data,
            }));
        }
        copy.resume();
    }

    // The worker may fail here, because its lock can expire during the pauses.
    let run = stage.stop(copy).await?;
    looks.push(Look {
        delivered: run.traffic.messages.len(),
        responses: Some(run.traffic.responses),
        data: stage.observe().await?,
    });
    Ok((looks, run))
}

/// The messages before and after evenly spread pauses, including the first and the last.
fn messages_around_watched_pauses(span: &RangeInclusive<usize>) -> BTreeSet<usize> {
    let (first, last) = (*span.start(), *span.end());
    let step = (last - first).div_ceil(WATCHED_PAUSES).max(1);

    (first..last)
        .step_by(step)
        .chain([last.saturating_sub(1), last])
        .flat_map(|pause| [pause, pause + 1])
        .collect()
}
