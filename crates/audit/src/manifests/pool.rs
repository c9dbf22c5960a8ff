//! Parses documents in parallel and yields them in input order. One thread splits the input, and bounded
//! channels connect it to one worker per core.

use std::{
    collections::BTreeMap,
    num::NonZero,
    sync::{
        Arc, Mutex,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
};

use super::{
    chunk::{Chunk, ChunkContent},
    error::ManifestError,
};

/// The batch limits in chunks and bytes, large enough to make the channel overhead negligible.
const MAX_BATCH_CHUNKS: usize = 64;
const MAX_BATCH_BYTES: usize = 256 * 1024;

/// Collects chunks into batches.
pub(super) struct ChunkSender {
    batches: SyncSender<(u64, Vec<Chunk>)>,
    next: u64,
    batch: Vec<Chunk>,
    bytes: usize,
    sent: u64,
}

impl ChunkSender {
    /// The number of chunks sent so far.
    pub(super) const fn sent(&self) -> u64 {
        self.sent
    }

    /// Fails if the count of sent chunks is still `since`. Empty input suggests that the command that
    /// produced it failed, which a shell pipeline hides.
    pub(super) fn require_chunks_since(
        &self,
        since: u64,
        error: ManifestError,
    ) -> Result<(), ManifestError> {
        if self.sent > since {
            Ok(())
        } else {
            Err(error)
        }
    }

    /// Queues a chunk. Blocks while the workers' channel is full.
    pub(super) fn send(&mut self, chunk: Chunk) {
        self.bytes += match &chunk.content {
            ChunkContent::Document(text) => text.len(),
            _ => 0,
        };
        self.batch.push(chunk);
        self.sent += 1;
        if self.batch.len() >= MAX_BATCH_CHUNKS || self.bytes >= MAX_BATCH_BYTES {
            self.flush();
        }
    }

    fn flush(&mut self) {
        if !self.batch.is_empty() {
            // Fails only after a panic has stopped all workers, which `run` reports.
            drop(
                self.batches
                    .send((self.next, std::mem::take(&mut self.batch))),
            );
            self.next += 1;
            self.bytes = 0;
        }
    }
}

/// Returns the chunks of a small input, without the cost of starting threads.
pub(super) fn collect(
    produce: impl FnOnce(&mut ChunkSender) -> Result<(), ManifestError>,
) -> Result<Vec<Chunk>, ManifestError> {
    let (batches, receiver) = sync_channel(64);
    let mut sender = ChunkSender {
        batches,
        next: 0,
        batch: Vec::new(),
        bytes: 0,
        sent: 0,
    };
    produce(&mut sender)?;
    sender.flush();
    Ok(receiver.try_iter().flat_map(|(_, chunks)| chunks).collect())
}

/// Runs `produce` on one thread and `map` on one per core. Passes the results to `consume` in input order.
pub(super) fn run<T: Send>(
    produce: impl FnOnce(&mut ChunkSender) -> Result<(), ManifestError> + Send,
    map: impl Fn(Chunk) -> T + Sync,
    consume: impl FnMut(T),
) -> Result<(), ManifestError> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let (batches, receiver) = sync_channel::<(u64, Vec<Chunk>)>(cores);
    let (result_sender, results) = sync_channel::<(u64, Vec<T>)>(cores);
    // Only the workers keep the receiver. If they all panic, the channel closes and unblocks the producer.
    let receiver = Arc::new(Mutex::new(receiver));

    thread::scope(|scope| {
        let producer = scope.spawn(move || {
            let mut sender = ChunkSender {
                batches,
                next: 0,
                batch: Vec::new(),
                bytes: 0,
                sent: 0,
            };
            let outcome = produce(&mut sender);
            sender.flush();
            outcome
        });

        let mut workers = Vec::new();
        for _ in 0..cores {
            let result_sender = result_sender.clone();
            let receiver = Arc::clone(&receiver);
            let map = &map;
            workers.push(scope.spawn(move || map_batches(&receiver, map, &result_sender)));
        }

        drop((result_sender, receiver));
        consume_in_order(results, consume);

        let panics = workers
            .into_iter()
            .filter_map(|worker| worker.join().err())
            .count();
        match producer.join() {
            Ok(outcome) if panics == 0 => outcome,
            _ => Err(ManifestError::Panicked),
        }
    })
}

/// Maps numbered batches of chunks until the input ends or the results are no longer received.
fn map_batches<T>(
    receiver: &Mutex<Receiver<(u64, Vec<Chunk>)>>,
    map: &impl Fn(Chunk) -> T,
    result_sender: &SyncSender<(u64, Vec<T>)>,
) {
    loop {
        let batch = receiver
            .lock()
            .ok()
            .and_then(|receiver| receiver.recv().ok());
        let Some((number, chunks)) = batch else {
            return;
        };

        if result_sender
            .send((number, chunks.into_iter().map(map).collect()))
            .is_err()
        {
            return;
        }
    }
}

/// Passes the results of numbered batches to `consume`, in the order of their numbers.
fn consume_in_order<T>(results: Receiver<(u64, Vec<T>)>, mut consume: impl FnMut(T)) {
    let mut next = 0;
    let mut out_of_order = BTreeMap::new();
    for (number, batch) in results {
        out_of_order.insert(number, batch);
        while let Some(batch) = out_of_order.remove(&next) {
            batch.into_iter().for_each(&mut consume);
            next += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::chunk::FileOrigin;

    /// The input exceeds the channel's capacity, so the producer would block without workers.
    #[test]
    fn worker_panics_are_an_error_instead_of_a_hang() {
        let produce = |sender: &mut ChunkSender| {
            for line in 0..100_000 {
                let origin = FileOrigin::default();
                sender.send(Chunk {
                    file: "f".into(),
                    line,
                    content: ChunkContent::Document(Vec::new()),
                    origin,
                });
            }
            Ok(())
        };
        let all_workers = run(produce, |chunk| assert_eq!(chunk.line, u32::MAX), drop);
        assert!(matches!(all_workers, Err(ManifestError::Panicked)));
        let one_worker = run(produce, |chunk| assert_ne!(chunk.line, 70), drop);
        assert!(matches!(one_worker, Err(ManifestError::Panicked)));
    }
}
