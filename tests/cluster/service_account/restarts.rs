//! Containers that crash or restart, and successors that cannot be admitted, with a running operator.

use std::time::Duration;

use fencedlock_core::api::{FencedLockStatus, OwnerGrant};
use fencedlock_lab::{
    RunningOperator,
    service_account::{ENDLESS, Fixture, LOCK, Replica, is_refused},
};
use fencedlock_testkit::eventually;
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::{SignedDuration, Timestamp},
};
use kube::api::Patch;
use serde_json::{Value, json};

/// Two pods whose nodes' clocks started ten minutes ago. Times are seconds on those clocks.
struct Election {
    fixture: Fixture,
    origin: Timestamp,
    a: Replica,
    b: Replica,
}

/// The identity of a pod's `n`th process, as client-go writes it.
fn process(pod: &str, n: u8) -> String {
    format!("{pod}_{n:08}-7d0a-4a53-9a3c-0a5d5f6b7c8d")
}

impl Election {
    /// Starts an operator without a drain, and waits until `leader`, in pod `a`, is admitted at second 10.
    async fn start(leader: &str, account: Value) -> (Self, RunningOperator) {
        let fixture = Fixture::new().await;
        let origin = Timestamp::from_second(Timestamp::now().as_second() - 600).unwrap();
        let election = Self {
            a: fixture.pod("a").await,
            b: fixture.pod("b").await,
            fixture,
            origin,
        };
        for pod in [&election.a, &election.b] {
            election
                .fixture
                .report_status(pod, "Running", json!({"running": {"startedAt": origin}}))
                .await;
        }
        election.acquire(leader, 0, 10).await;
        election.fixture.declare("Enforce", account).await;
        let operator = election.fixture.operator(Duration::ZERO).await;
        election.until_leading(leader, &election.a).await;
        election.until_refused(&election.b).await;
        (election, operator)
    }

    fn at(&self, second: i64) -> Timestamp {
        self.origin + SignedDuration::from_secs(second)
    }

    async fn acquire(&self, holder: &str, transitions: i32, second: i64) {
        let spec = json!({"holderIdentity": holder, "leaseTransitions": transitions, "leaseDurationSeconds": 600,
            "acquireTime": MicroTime(self.at(second)), "renewTime": MicroTime(self.at(second))});
        self.fixture
            .lab
            .lease(LOCK)
            .put_spec(serde_json::from_value(spec).unwrap())
            .await;
    }

    async fn renew(&self, second: i64) {
        let patch = Patch::Merge(json!({"spec": {"renewTime": MicroTime(self.at(second))}}));
        self.fixture
            .lab
            .lease(LOCK)
            .api
            .patch(LOCK, &Default::default(), &patch)
            .await
            .unwrap();
    }

    /// Reports that the pod's container exited at `second`, and was started again.
    async fn restart(&self, pod: &Replica, second: i64) {
        let container = json!({"name": "app", "image": "app", "imageID": "", "ready": true, "restartCount": 1,
            "state": {"running": {"startedAt": self.at(second)}},
            "lastState": {"terminated": {"exitCode": 1, "reason": "Error", "finishedAt": self.at(second)}}});
        let patch = Patch::Merge(json!({"status": {"containerStatuses": [container]}}));
        self.fixture
            .pods()
            .patch_status(&pod.name, &Default::default(), &patch)
            .await
            .unwrap();
    }

    async fn until_leading(&self, holder: &str, pod: &Replica) {
        let is_active = |status: &FencedLockStatus| {
            status
                .recorded()
                .is_some_and(|owner| owner.is_active() && owner.holder() == holder)
        };
        self.fixture
            .lab
            .until(LOCK, &format!("an active grant for {holder}"), is_active)
            .await;
        assert!(self.fixture.write(pod).await);
    }

    async fn until_refused(&self, pod: &Replica) {
        eventually("the pod to be refused", async || {
            is_refused(&self.fixture.try_write(pod).await)
        })
        .await;
    }

    async fn until_held_back(&self, reason: &str) -> String {
        self.fixture
            .lab
            .until_condition(LOCK, "EpochActive", "False", reason)
            .await
            .message
    }
}

#[tokio::test]
async fn a_leader_that_restarted_after_its_last_renewal_leads_again() {
    let (election, _operator) = Election::start("a", json!({})).await;
    election.renew(20).await;
    election.restart(&election.a, 22).await;
    election.acquire("b", 1, 40).await;
    election.until_leading("b", &election.b).await;
    election.acquire("a", 2, 60).await;
    election.until_leading("a", &election.a).await;
    assert!(!election.fixture.write(&election.b).await);
}

#[tokio::test]
async fn a_restarted_container_that_continued_its_term_is_held_back_and_its_predecessor_is_refused()
{
    let (election, _operator) = Election::start("a", json!({})).await;
    election.restart(&election.a, 18).await;
    election.renew(20).await;
    let restarted = election
        .fixture
        .lab
        .until_condition(LOCK, "OwnerUnique", "Unknown", "ContainerRestarted")
        .await;
    assert!(
        restarted.message.contains("kubectl delete pod"),
        "{}",
        restarted.message
    );
    election.acquire("b", 1, 40).await;
    election.until_leading("b", &election.b).await;

    election.acquire("a", 2, 60).await;
    let message = election.until_held_back("ProcessReused").await;
    assert!(
        message.contains("kubectl delete pod") && !message.contains("not restarted"),
        "{message}"
    );
    election.until_refused(&election.b).await;
    assert!(!election.fixture.write(&election.a).await);

    election.restart(&election.a, 70).await;
    election.until_leading("a", &election.a).await;
    assert!(!election.fixture.write(&election.b).await);
}

#[tokio::test]
async fn the_former_owner_is_refused_whatever_keeps_its_successor_out() {
    let (election, _operator) = Election::start("a", json!({})).await;
    let fixture = &election.fixture;
    let mut tokenless = fixture.pods().get("a").await.unwrap();
    tokenless.metadata = serde_json::from_value(json!({"name": "tokenless"})).unwrap();
    tokenless.spec.as_mut().unwrap().volumes = None;
    fixture
        .pods()
        .create(&Default::default(), &tokenless)
        .await
        .unwrap();
    let successors = [
        ("no-such-pod", "HolderPodUnknown"),
        // A pod of another ServiceAccount.
        ("operator", "HolderPodUnknown"),
        ("tokenless", "TokenNotBound"),
        ("line\nbreak", "HolderUnusable"),
    ];
    let mut owner = fixture.pod("first").await;
    election.acquire("first", 1, 11).await;
    for (turn, (successor, reason)) in (1..).zip(successors) {
        election.until_leading(&owner.name, &owner).await;
        election
            .acquire(successor, 2 * turn, i64::from(turn) * 20)
            .await;
        election.until_held_back(reason).await;
        election.until_refused(&owner).await;
        owner = fixture.pod(&format!("next{turn}")).await;
        election
            .acquire(&owner.name, 2 * turn + 1, i64::from(turn) * 20 + 10)
            .await;
    }
    election.until_leading(&owner.name, &owner).await;

    // No grant is issued while the fence of another boundary cannot be read.
    let postgres = json!({"connection": {"secretKeyRef": {"name": "missing", "key": "url"}},
        "tables": [{"schema": "public", "name": "t"}]});
    let spec = json!({"lockRef": {"name": LOCK}, "type": "Postgres", "mode": "Enforce", "postgres": postgres});
    fixture.lab.declare_boundary("db", spec).await;
    fixture
        .lab
        .until(LOCK, "the second boundary", |status| {
            status.boundaries.len() == 2
        })
        .await;
    election.acquire("b", 10, 100).await;
    election.until_held_back("FenceUnreadable").await;
    election.until_refused(&owner).await;
    fixture
        .lab
        .boundaries()
        .delete("db", &Default::default())
        .await
        .unwrap();
    election.until_leading("b", &election.b).await;
}

/// The leader may have exited because it lost its network, so a request of its may not have arrived yet.
#[tokio::test]
async fn the_successor_of_a_crashed_leader_waits_the_full_time_only_in_the_same_pod() {
    let (election, operator) = Election::start(&process("a", 1), json!({})).await;
    let lab = &election.fixture.lab;
    operator.stop().await;
    let _operator = election.fixture.operator(ENDLESS).await;
    election.renew(21).await;
    election.restart(&election.a, 22).await;

    election.acquire(&process("a", 2), 1, 40).await;
    let is_draining = |status: &FencedLockStatus| {
        let owner = status.owner.as_ref();
        owner.is_some_and(|owner| owner.grant == OwnerGrant::Draining)
    };
    lab.until(LOCK, "a drain", is_draining).await;
    assert!(!election.fixture.write(&election.a).await);

    election.acquire(&process("b", 1), 2, 80).await;
    election.until_leading(&process("b", 1), &election.b).await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_takeover_that_no_operator_saw_is_dated_by_the_successors_acquisition() {
        // The second restart is within the clock margin.
        for (restarted, may_lead) in [(50, true), (43, false)] {
            let (election, operator) = Election::start("a", json!({})).await;
            operator.stop().await;
            election.acquire("b", 1, 40).await;
            election.restart(&election.a, restarted).await;
            let _operator = election.fixture.operator(Duration::ZERO).await;
            election.until_leading("b", &election.b).await;
            election.acquire("a", 2, 60).await;
            if may_lead {
                election.until_leading("a", &election.a).await;
            } else {
                election.until_held_back("ProcessReused").await;
            }
            election.until_refused(&election.b).await;
            assert_eq!(election.fixture.write(&election.a).await, may_lead);
        }
    }
}
