//! The only metric that names objects: one series for each problem of a lock, up to a limit. Healthy locks have
//! none, so the limit does not depend on the size of the fleet.

use std::{fmt, sync::Arc, time::Instant};

use k8s_openapi::jiff::Timestamp;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
};

use super::{
    objects::{key::ObjectKey, protection::ProblemLabel},
    shards::Shards,
};

/// Collects `lock_problem` from the caches on each scrape.
#[derive(Debug)]
pub(super) struct ProblemCollector {
    pub(super) shards: Arc<Shards>,
    /// The maximum number of series that name a lock.
    pub(super) limit: usize,
}

impl Collector for ProblemCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let now = (Timestamp::now(), Instant::now());
        let mut problems = ProblemLabel::ALL.map(|problem| (problem, Vec::new()));
        for shard in self.shards.all() {
            shard.caches.locks.for_each(|key, lock| {
                for (problem, locks) in &mut problems {
                    if lock.protection.has(*problem, lock.valid_until, now) {
                        locks.push(key.clone());
                    }
                }
            });
        }

        let help = "1 for each problem of a FencedLock; the series without a lock counts those beyond the limit";
        let mut metric =
            encoder.encode_descriptor("lock_problem", help, None, MetricType::Gauge)?;
        for (problem, lock, count) in series(problems, self.limit) {
            let (namespace, name) = lock.as_ref().map_or_default(ObjectKey::parts);
            let problem = format!("{problem:?}");
            // Prometheus gives the label `namespace` to the operator's own pod.
            let labels = [
                ("problem", problem.as_str()),
                ("lock_namespace", namespace),
                ("lock", name),
            ];
            ConstGauge::new(i64::try_from(count).unwrap_or(i64::MAX))
                .encode(metric.encode_family(&labels)?)?;
        }

        Ok(())
    }
}

/// Names the first `limit` locks, in a stable order, and counts the others for each problem.
fn series(
    problems: impl IntoIterator<Item = (ProblemLabel, Vec<ObjectKey>)>,
    mut limit: usize,
) -> Vec<(ProblemLabel, Option<ObjectKey>, usize)> {
    let mut series = Vec::new();
    for (problem, mut locks) in problems {
        let unnamed = locks.len().saturating_sub(limit);
        if unnamed > 0 {
            // There may be 100,000, so only those that are named are sorted.
            locks.select_nth_unstable(limit);
            locks.truncate(limit);
        }

        locks.sort_unstable();
        limit -= locks.len();
        series.extend(locks.into_iter().map(|lock| (problem, Some(lock), 1)));
        series.extend((unnamed > 0).then_some((problem, None, unnamed)));
    }

    series
}

#[cfg(test)]
mod tests {
    use super::{ProblemLabel::*, *};

    #[test]
    fn the_limit_keeps_urgent_names_and_loses_no_problem() {
        let key = |name| ObjectKey::new("n", name);
        let problems = || {
            [
                (ProtectionLost, vec![key("c")]),
                (Unprotected, vec![key("c"), key("a"), key("b")]),
            ]
        };
        assert_eq!(
            series(problems(), 2),
            [
                (ProtectionLost, Some(key("c")), 1),
                (Unprotected, Some(key("a")), 1),
                (Unprotected, None, 2)
            ]
        );
        assert_eq!(
            series(problems(), 0),
            [(ProtectionLost, None, 1), (Unprotected, None, 3)]
        );
    }
}
