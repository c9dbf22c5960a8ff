//! The only metrics that name objects: each lock's problems and its verdict. The limit on series applies to each, so
//! that neither healthy locks take the name from an alert, nor a backlog the history from a healthy lock.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Instant};

use fencedlock_core::api::{LockClass, Verdict};
use k8s_openapi::jiff::Timestamp;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};

use super::{
    collector::{kind, verdict_label},
    metrics::Metrics,
    objects::{
        key::ObjectKey,
        protection::{Circumstances, ProblemLabel},
        summary::LockSummary,
    },
    shard::Shard,
    shards::Shards,
    state::cache::Labels,
};

/// Collects `lock_problem` and `lock_verdict` from the caches on each scrape.
#[derive(Debug)]
pub(super) struct LockCollector {
    pub(super) shards: Arc<Shards>,
    pub(super) metrics: Arc<Metrics>,
}

/// A lock that a series may name. The order of the fields puts critical locks first and discovered ones last, and keeps the choice stable.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    is_row: bool,
    is_efficiency_only: bool,
    key: ObjectKey,
    /// The index of the lock's shard.
    shard: usize,
    class: Option<LockClass>,
    verdict: Option<Verdict>,
}

/// What one series is about.
#[derive(Debug, PartialEq, Eq)]
enum Subject {
    Lock(Candidate),
    /// The locks of a class that are beyond the limit.
    Others(Option<LockClass>),
}

/// Everything that a scrape could name, if there were no limit.
struct Candidates {
    problems: [(ProblemLabel, Vec<Candidate>); ProblemLabel::ALL.len()],
    locks: Vec<Candidate>,
}

impl Collector for LockCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let shards = self.shards.all();
        let Candidates { problems, locks } = Self::gather(&shards);
        let mut chosen = ChosenLabels::new(&self.metrics.lock_labels);

        let help = "1 for each problem of a FencedLock; a series without a lock counts those beyond the limit";
        let mut metric =
            encoder.encode_descriptor("lock_problem", help, None, MetricType::Gauge)?;
        let mut room = self.metrics.max_lock_series;
        for (problem, locks) in problems {
            for (lock, count) in name_first(locks, &mut room) {
                let mut labels = vec![("problem".to_owned(), format!("{problem:?}"))];
                labels.extend(Self::labels(&lock, &shards, &mut chosen));
                ConstGauge::new(count).encode(metric.encode_family(&labels)?)?;
            }
        }

        let help = "1 for each FencedLock, with its current verdict; a series without a lock counts those beyond the limit";
        let mut metric =
            encoder.encode_descriptor("lock_verdict", help, None, MetricType::Gauge)?;
        let mut room = self.metrics.max_lock_series;
        for (lock, count) in name_first(locks, &mut room) {
            let mut labels = Self::labels(&lock, &shards, &mut chosen);
            if let Subject::Lock(lock) = lock {
                let verdict = verdict_label(lock.class.is_some(), lock.verdict);
                labels.push(("verdict".to_owned(), verdict));
            }
            ConstGauge::new(count).encode(metric.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

impl LockCollector {
    fn gather(shards: &[Arc<Shard>]) -> Candidates {
        let (now, instant) = (Timestamp::now(), Instant::now());
        let mut found = Candidates {
            problems: ProblemLabel::ALL.map(|problem| (problem, Vec::new())),
            locks: Vec::new(),
        };

        for (index, shard) in shards.iter().enumerate() {
            let of_boundaries = boundary_problems(shard, now);
            let mut add = |key: &ObjectKey, lock: &LockSummary, is_row| {
                let circumstances = Circumstances {
                    valid_until: lock.valid_until,
                    of_boundaries: of_boundaries.get(key).map_or(&[], Vec::as_slice),
                    now,
                    instant,
                };
                let candidate = Candidate {
                    is_row,
                    is_efficiency_only: lock.class == Some(LockClass::EfficiencyOnly),
                    key: key.clone(),
                    shard: index,
                    class: lock.class,
                    verdict: lock.protection.current_verdict(&circumstances),
                };

                for (problem, locks) in &mut found.problems {
                    if lock.protection.has(*problem, &circumstances) {
                        locks.push(candidate.clone());
                    }
                }
                found.locks.push(candidate);
            };

            shard
                .caches
                .locks
                .for_each(|key, lock| add(key, lock, false));
            shard.caches.rows.for_each(|key, row| add(key, row, true));
        }

        found
    }

    /// The labels that identify a lock, and those that route its alerts.
    fn labels(
        subject: &Subject,
        shards: &[Arc<Shard>],
        chosen: &mut ChosenLabels<'_>,
    ) -> Vec<(String, String)> {
        let (lock, class) = match subject {
            Subject::Lock(lock) => (Some(lock), lock.class),
            Subject::Others(class) => (None, *class),
        };
        let (namespace, name) = lock.map_or_default(|lock| lock.key.parts());

        // Prometheus gives the label `namespace` to the operator's own pod.
        let mut labels = vec![
            ("lock_namespace".to_owned(), namespace.to_owned()),
            ("lock".to_owned(), name.to_owned()),
            ("class".to_owned(), kind(class)),
        ];

        if let Some(Candidate {
            key, shard, is_row, ..
        }) = lock
        {
            let caches = &shards[*shard].caches;
            let cache = if *is_row { &caches.rows } else { &caches.locks };
            labels.extend(chosen.of(key, || cache.labels(key)));
        }
        labels
    }
}

/// The problems that locks have because of their boundaries' times, by lock.
fn boundary_problems(shard: &Shard, now: Timestamp) -> BTreeMap<ObjectKey, Vec<ProblemLabel>> {
    let mut problems = BTreeMap::<_, Vec<_>>::new();
    shard.caches.boundaries.for_each(|key, boundary| {
        let Some(times) = &boundary.times else {
            return;
        };

        for problem in times.problems(now) {
            let lock = key.sibling(&times.lock);
            problems.entry(lock).or_default().push(problem);
        }
    });
    problems
}

/// The chosen labels of the locks that one scrape names. Reading a lock's labels decompresses it.
struct ChosenLabels<'a> {
    keys: &'a [String],
    by_lock: BTreeMap<ObjectKey, Labels>,
}

impl<'a> ChosenLabels<'a> {
    const fn new(keys: &'a [String]) -> Self {
        Self {
            keys,
            by_lock: BTreeMap::new(),
        }
    }

    /// A lock's chosen labels, under their names in Prometheus. Calls `read` at most once for each lock.
    fn of(&mut self, lock: &ObjectKey, read: impl FnOnce() -> Arc<Labels>) -> Labels {
        if self.keys.is_empty() {
            return Labels::new();
        }

        let chosen = self.by_lock.entry(lock.clone()).or_insert_with(|| {
            let own = read();
            // Two chosen labels can have the same name in Prometheus, which would reject the whole scrape.
            self.keys
                .iter()
                .filter_map(|key| Some((prometheus_name(key), own.get(key)?.clone())))
                .collect()
        });
        chosen.clone()
    }
}

/// The name of a Kubernetes label in Prometheus, as in kube-state-metrics. The chart's alerts derive the same name.
fn prometheus_name(label: &str) -> String {
    let name = label.replace(|character: char| !character.is_ascii_alphanumeric(), "_");
    format!("label_{name}")
}

/// The series for some locks, with their values: one for each lock while there is room, and a count for each class of the others.
fn name_first(mut locks: Vec<Candidate>, room: &mut usize) -> Vec<(Subject, i64)> {
    let mut others = BTreeMap::new();
    if locks.len() > *room {
        // There may be 100,000, so only those that are named are sorted.
        locks.select_nth_unstable(*room);
        for lock in locks.drain(*room..) {
            *others.entry(lock.class).or_default() += 1;
        }
    }

    locks.sort_unstable();
    *room -= locks.len();

    let named = locks.into_iter().map(|lock| (Subject::Lock(lock), 1));
    let counted = others
        .into_iter()
        .map(|(class, count)| (Subject::Others(class), count));
    named.chain(counted).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(name: &str, class: LockClass) -> Candidate {
        Candidate {
            is_row: class == LockClass::Unclassified,
            is_efficiency_only: class == LockClass::EfficiencyOnly,
            key: ObjectKey::new("n", name),
            shard: 0,
            class: Some(class),
            verdict: None,
        }
    }

    #[test]
    fn the_limit_keeps_critical_locks_and_counts_the_others() {
        let critical = |name| candidate(name, LockClass::CorrectnessCritical);
        let locks = vec![
            critical("c"),
            candidate("a", LockClass::EfficiencyOnly),
            critical("b"),
        ];
        let mut room = 2;

        let named = |name| (Subject::Lock(critical(name)), 1);
        let others = |class, count| (Subject::Others(Some(class)), count);

        assert_eq!(
            name_first(locks.clone(), &mut room),
            [named("b"), named("c"), others(LockClass::EfficiencyOnly, 1)]
        );

        let unnamed = name_first(locks, &mut room);
        assert_eq!(unnamed.len(), 2, "the room is used up");
        assert!(unnamed.contains(&others(LockClass::CorrectnessCritical, 2)));
    }

    #[test]
    fn a_lock_is_read_once_and_only_for_chosen_labels() {
        let scrape = |keys: &[String]| {
            let (mut chosen, mut reads) = (ChosenLabels::new(keys), 0);
            let teams = ["a", "b", "a"].map(|name| {
                let labels = chosen.of(&ObjectKey::new("n", name), || {
                    reads += 1;
                    Arc::new([("team".to_owned(), name.to_owned())].into())
                });
                labels.get("label_team").cloned().unwrap_or_default()
            });
            (teams.concat(), reads)
        };

        assert_eq!(scrape(&["team".to_owned()]), ("aba".to_owned(), 2));
        assert_eq!(scrape(&[]), (String::new(), 0));
    }

    #[test]
    fn a_label_gets_a_name_that_prometheus_accepts() {
        assert_eq!(
            prometheus_name("app.kubernetes.io/part-of"),
            "label_app_kubernetes_io_part_of"
        );
    }
}
