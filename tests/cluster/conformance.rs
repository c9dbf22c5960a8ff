//! The behaviour that the operator requires of every [`Backend`], checked on real servers. A type of boundary
//! that is missing from `suites!` does not compile.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{BoundaryType, Contract, GuardMode},
    epoch::Epoch,
};
use fencedlock_lab::{
    Lab,
    service_account::{Fixture, Replica},
};
use fencedlock_memory::{Memory, canary::Flaw};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{
    Activation, Backend, Backends, Examination, ExamineRequest, Fence, Handover, Observation,
    Owner,
    proof::{Proven, conclude},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt, mysql as mysql_server,
    postgres::{self as pg, Db},
    redis::{self as redis_server, Server},
};
use fencedlock_testkit::eventually;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use crate::objects::{self, ObjectFixture};

/// Declares at least one test for each type of boundary.
macro_rules! suites {
    ($($type_:ident { $($name:ident: $suite:expr,)+ })+) => {
        const _: fn(BoundaryType) = |type_| match type_ {
            $(BoundaryType::$type_ => {})+
        };
        $($(
            #[tokio::test]
            async fn $name() {
                $suite.await;
            }
        )+)+
    };
}

suites! {
    Postgres {
        postgres_managed_guard: check_managed_guard(&Db::new().await),
        postgres_conditional_update: check_conditional_update(),
    }
    MySQL {
        mysql_tables: check_managed_guard(&mysql_server::Server::new()),
    }
    Kubernetes {
        kubernetes_objects: check_managed_guard(&ObjectFixture::new().await),
    }
    Redis {
        redis_keys: check_managed_guard(&Server::new()),
    }
    ServiceAccount {
        service_account_writes: check_managed_guard(&Account::new().await),
    }
    External {
        external_receiver: check_no_backend(),
    }
}

/// Other tests use the in-memory backend in place of the real ones, so it must behave like them.
#[tokio::test]
async fn in_memory() {
    check_managed_guard(&Memory::default()).await;
}

const A: &str = "worker-a";
const B: &str = "worker-b";

/// A store with a guard in mode Enforce, and the two workers [`A`] and [`B`].
trait Store {
    /// The backend of a newly started operator.
    async fn start_backend(&self) -> Arc<dyn Backend>;

    fn grant(&self, epoch: u64, worker: &str) -> Owner {
        objects::owner(epoch, worker, None)
    }

    /// Whether a worker's write under this grant is stored. Panics on any failure but the guard's refusal.
    async fn admits(&self, owner: &Owner) -> bool;

    /// Damages the guard, so that `former` can write although `current` was activated.
    async fn break_guard(&self, former: &Owner, current: &Owner);
}

fn fence_of(owner: &Owner) -> Fence {
    Fence {
        epoch: owner.epoch,
        holder: owner.holder.clone(),
    }
}

/// Repeats a handover until it has a result, as the operator does.
async fn hand_over(backend: &dyn Backend, owner: &Owner) -> Activation {
    eventually("the handover to finish", async || {
        match backend.activate(owner, true).await {
            Ok(Handover::Finished(result)) if !matches!(result, Activation::Blocked(_)) => {
                Ok(result)
            }
            other => Err(other),
        }
    })
    .await
}

/// Tests until a stale write is accepted or no check is inconclusive. Also returns the proof that counts afterwards.
async fn examine(
    backend: &dyn Backend,
    owner: Option<&Owner>,
    previous: Option<&Proven>,
) -> (Examination, Option<Proven>) {
    let request = ExamineRequest {
        is_known: true,
        is_activated: true,
        owner: owner.cloned(),
        ..Default::default()
    };
    eventually("a conclusive examination", async || {
        let report = backend
            .report(&request)
            .await
            .map_err(|error| error.to_string())?;
        let (evidence, proof) = conclude(&report, previous, Some(1), Timestamp::now());
        evidence
            .inconclusive()
            .filter(|_| evidence.stale_accepted().is_none())
            .map_or(Ok((report, proof)), Err)
    })
    .await
}

/// Asserts that the fence is at `owner`, and that none of `others` can write.
async fn assert_fenced(
    store: &impl Store,
    backend: &dyn Backend,
    owner: &Owner,
    others: &[&Owner],
) {
    for other in others {
        assert!(
            !store.admits(other).await,
            "{other:?} writes after {owner:?} was activated"
        );
    }
    assert!(
        owner.holder.is_none() || store.admits(owner).await,
        "{owner:?} is refused"
    );
    let observation = eventually("the fence to be read", async || backend.observe().await).await;
    assert_eq!(
        observation,
        Observation {
            fence: Some(fence_of(owner)),
            trusted: true
        }
    );
}

async fn check_managed_guard(store: &impl Store) {
    let backend = &*store.start_backend().await;
    assert_eq!(
        eventually("the store to respond", async || backend.observe().await)
            .await
            .fence,
        None
    );

    // A takeover refuses the former owner before the new one has written. As text, 9 sorts after 10.
    let first = store.grant(9, A);
    hand_over(backend, &first).await;
    assert_fenced(store, backend, &first, &[]).await;
    let second = store.grant(10, B);
    hand_over(backend, &second).await;
    assert_fenced(store, backend, &second, &[&first]).await;

    // Another replica can repeat the activation, but cannot lower the fence or change its holder.
    let replica = &*store.start_backend().await;
    assert_eq!(hand_over(replica, &second).await, Activation::Unchanged);
    for stale in [&first, &store.grant(10, A)] {
        assert_eq!(
            hand_over(replica, stale).await,
            Activation::Superseded(fence_of(&second))
        );
        assert_fenced(store, replica, &second, &[stale]).await;
    }

    // Of two concurrent activations, the higher epoch wins.
    let loser = store.grant(11, A);
    let winner = store.grant(12, B);
    tokio::join!(hand_over(backend, &winner), hand_over(replica, &loser));
    assert_fenced(store, backend, &winner, &[&loser]).await;

    // The guard is proven, and the fence stays as it was.
    let (report, proof) = examine(backend, Some(&winner), None).await;
    assert_eq!(
        proof.as_ref().map(|proof| proof.contract),
        Some(Contract::AfterActivation),
        "{report:#?}"
    );
    assert_eq!(report.fence, Some(fence_of(&winner)));
    assert_fenced(store, backend, &winner, &[&loser]).await;

    // A revocation refuses every writer, and its epoch cannot be granted afterwards.
    let revoked = Owner::nobody(Epoch::new(13).unwrap());
    let late = store.grant(13, B);
    hand_over(backend, &revoked).await;
    assert_eq!(
        hand_over(replica, &late).await,
        Activation::Superseded(fence_of(&revoked))
    );
    assert_fenced(store, backend, &revoked, &[&loser, &winner, &late]).await;

    // The defect twin: a damaged guard admits the same write, and loses its proof.
    store.break_guard(&winner, &revoked).await;
    eventually("the damaged guard to admit the former owner", async || {
        store.admits(&winner).await
    })
    .await;
    let (report, proof) = examine(backend, Some(&revoked), proof.as_ref()).await;
    assert_eq!(proof, None, "{report:#?}");
}

/// A backend without a fence of its own must neither influence minting nor claim an activation.
async fn check_conditional_update() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let schema = format!(
        "alter table t add epoch bigint not null default 0; revoke all on t from {0}; grant select, update \
         (v, epoch) on t to {0}",
        db.writer
    );
    db.admin.batch_execute(&schema).await.unwrap();
    lab.share_secret(&db).await;
    let backends = BuiltInBackends::new(lab.operator_client().await);
    for (name, comparison, contract) in [
        (
            "correct",
            "epoch <= $3 AND $3 > 0",
            Some(Contract::AfterAcceptance),
        ),
        ("defective", "true", None),
    ] {
        let mut spec = crate::postgres::boundary(&db, "Enforce");
        spec.as_object_mut().unwrap().remove("mode");
        spec["writesPerEpoch"] = "Many".into();
        spec["postgres"]["conditionalUpdate"] = json!({
            "statement": format!(
                "UPDATE t SET v = $2, epoch = $3 WHERE id = $1 AND {comparison} RETURNING id"),
            "parameters": {"key": 1, "payload": 2, "epoch": 3},
            "fenceColumn": "epoch",
            "canaryKey": "1",
        });
        let backend = backends
            .reader(&lab.declare_boundary(name, spec).await)
            .unwrap();
        assert!(backend.activate(&db.grant(9, A), true).await.is_err());
        assert_eq!(
            backend.observe().await,
            Ok(Observation {
                fence: None,
                trusted: false
            })
        );
        let (report, proof) = examine(&*backend, None, None).await;
        assert_eq!(proof.map(|proof| proof.contract), contract, "{report:#?}");
    }
}

/// A receiver that cannot refuse has no backend that could report a proof.
async fn check_no_backend() {
    let lab = Lab::new().await;
    let spec = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "mail relay"}});
    let boundary = lab.declare_boundary("mail", spec).await;
    assert!(
        BuiltInBackends::new(lab.admin.clone())
            .reader(&boundary)
            .is_none()
    );
}

impl Store for Db {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        Arc::new(self.boundary(GuardMode::Enforce))
    }

    async fn admits(&self, owner: &Owner) -> bool {
        let session = self
            .session_with_claim(&pg::claim(owner.epoch.get(), owner.holder()))
            .await;
        let state = pg::sqlstate(&session, "update t set v = 'written'").await;
        assert!(state == "ok" || state.starts_with("FL"), "{state}");
        state == "ok"
    }

    async fn break_guard(&self, _: &Owner, _: &Owner) {
        self.admin
            .batch_execute("alter table t disable trigger user")
            .await
            .unwrap();
    }
}

impl Store for mysql_server::Server {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        Arc::new(self.enforcing())
    }

    async fn admits(&self, owner: &Owner) -> bool {
        let claim = format!("team/a={}@{}", owner.epoch, owner.holder());
        let code = self
            .claiming("worker", &claim)
            .await
            .code(mysql_server::INSERT)
            .await;
        assert!(
            [mysql_server::OK, mysql_server::NOT_OWNER].contains(&code),
            "{code}"
        );
        code == mysql_server::OK
    }

    async fn break_guard(&self, _: &Owner, _: &Owner) {
        self.drop_trigger("t", "INSERT");
    }
}

fn redis_password(owner: &Owner) -> fencedlock_client::lease::redis::Password {
    redis_server::password(owner.holder().split_once('_').unwrap().0)
}

impl Store for Server {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        Arc::new(self.boundary(GuardMode::Enforce))
    }

    fn grant(&self, epoch: u64, worker: &str) -> Owner {
        redis_server::as_owner(epoch, worker)
    }

    async fn admits(&self, owner: &Owner) -> bool {
        let reply = self.write(&redis_password(owner), owner.epoch.get()).await;
        assert!(reply == "OK" || reply == "WRONGPASS", "{reply}");
        reply == "OK"
    }

    async fn break_guard(&self, former: &Owner, _: &Owner) {
        let login = format!(
            "fl.team.ledger.{} on >{}",
            former.epoch,
            redis_password(former).as_str()
        );
        assert_eq!(
            self.query(&format!("ACL SETUSER {login} ~ledger:* +set"))
                .await,
            "OK"
        );
    }
}

impl Store for ObjectFixture {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        Arc::new(self.backend(objects::spec("PodIdentity"), GuardMode::Enforce))
    }

    fn grant(&self, epoch: u64, worker: &str) -> Owner {
        objects::owner(epoch, worker, Some(self.uid(worker)))
    }

    async fn admits(&self, owner: &Owner) -> bool {
        // Vary each write, because a no-op is admitted.
        let change = objects::data(&Timestamp::now().to_string());
        let reply = self
            .worker(owner.holder())
            .await
            .merge(&self.web(), change)
            .await;
        assert!(
            reply.status == 200 || reply.message.contains("fencedlock: "),
            "{reply:?}"
        );
        reply.status == 200
    }

    async fn break_guard(&self, _: &Owner, current: &Owner) {
        hand_over(
            &self.backend(objects::spec("PodIdentity"), GuardMode::Observe),
            current,
        )
        .await;
    }
}

/// An enrolled ServiceAccount with a pod for each worker.
struct Account {
    fixture: Fixture,
    pods: [Replica; 2],
}

impl Account {
    async fn new() -> Self {
        let fixture = Fixture::new().await;
        fixture.declare("Enforce", json!({})).await;
        Self {
            pods: [fixture.pod(A).await, fixture.pod(B).await],
            fixture,
        }
    }

    fn pod(&self, name: &str) -> &Replica {
        self.pods.iter().find(|pod| pod.name == name).unwrap()
    }
}

impl Store for Account {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        self.fixture.backend(Duration::from_millis(100)).await
    }

    fn grant(&self, epoch: u64, worker: &str) -> Owner {
        self.pod(worker).owner(epoch)
    }

    async fn admits(&self, owner: &Owner) -> bool {
        self.fixture.write(self.pod(owner.holder())).await
    }

    async fn break_guard(&self, former: &Owner, _: &Owner) {
        let entry = format!("owner:{}", self.pod(former.holder()).uid);
        self.fixture
            .overwrite_fence(&["mode:Enforce", &entry])
            .await;
    }
}

impl Store for Memory {
    async fn start_backend(&self) -> Arc<dyn Backend> {
        Arc::new(self.clone())
    }

    async fn admits(&self, owner: &Owner) -> bool {
        self.accepts(owner.epoch.get(), owner.holder())
    }

    async fn break_guard(&self, former: &Owner, _: &Owner) {
        self.restore(Some(fence_of(former)));
        self.flaw([Flaw::AcceptsStale]);
    }
}
