//! Benchmarks the memory that other tools' annotations cost the operator.

use std::hash::{BuildHasher, RandomState};

use fencedlock_lab::{
    bench::{
        process::{Binary, Process},
        results::{Goal, Results},
        size::sized,
        world::{LockCache, World, is_granted, name},
    },
    plane::ControlPlane,
};
use futures::{StreamExt, stream};
use kube::api::{Patch, PatchParams};
use serde_json::json;

const LOCKS: usize = 200;
const ANNOTATION_BYTES: usize = 250_000;

pub async fn measure(results: &mut Results) {
    let (plane, world) = crate::create_world(sized(LOCKS, 4)).await;
    // The first start also creates reservations, so it is not compared.
    memory(&plane, &world, 1).await;
    let [without, without_peak] = memory(&plane, &world, 2).await;
    for n in 0..world.count {
        // Random digits, which the cache's compression cannot shorten.
        let random = RandomState::new();
        let notes: String = (0..ANNOTATION_BYTES / 16)
            .map(|i| format!("{:016x}", random.hash_one(i)))
            .collect();
        let patch =
            Patch::Merge(json!({"metadata": {"annotations": {"example.com/notes": notes}}}));
        world
            .locks(n)
            .patch(&name(n), &PatchParams::default(), &patch)
            .await
            .unwrap();
    }
    let [with, with_peak] = memory(&plane, &world, 3).await;
    results.add("rss_with_annotations_mib", with, "MiB", Goal::None);
    results.add(
        "rss_with_annotations_over_without",
        with / without,
        "ratio",
        Goal::AtMost(1.2),
    );
    results.add(
        "peak_rss_with_annotations_over_without",
        with_peak / without_peak,
        "ratio",
        Goal::None,
    );
}

/// The memory of an operator that has listed the locks and granted each to a new owner, and its peak, in MiB.
async fn memory(plane: &ControlPlane, world: &World, round: i32) -> [f64; 2] {
    let holder = format!("holder-{round}");
    let operator = Process::start(Binary::Operator, &plane.kubeconfig);
    operator
        .until("every lock to be reconciled", |o| {
            o.reconciles() >= 2.0 * world.count as f64
        })
        .await;
    stream::iter(0..world.count)
        .for_each_concurrent(16, |n| world.take_over(n, &holder, round))
        .await;
    let mut cache = LockCache::watch(world);
    for n in 0..world.count {
        cache
            .until(&name(n), |lock| is_granted(lock, &holder))
            .await;
    }
    operator.until_idle().await;
    let memory = ["VmRSS", "VmHWM"].map(|field| operator.memory(field));
    operator.stop();
    memory
}
