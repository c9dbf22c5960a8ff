//! The fixture: locks with one guarded table each. Every database has its own namespace and Secret, and one
//! writer role for all its tables.

use std::{collections::HashMap, time::Duration};

use fencedlock_core::api::{FencedLock, Verdict, WriteBoundary};
use fencedlock_lab::bench::world::{is_granted, lease_spec};
use fencedlock_test_servers::postgres::{Db, Server, sqlstate};
use futures::{StreamExt, future::join_all, stream};
use k8s_openapi::api::{
    coordination::v1::Lease,
    core::v1::{Namespace, Secret},
};
use kube::{
    Api, Client, ResourceExt,
    api::PostParams,
    runtime::{WatchStreamExt, watcher},
};
use serde_json::{Value, json};
use tokio::sync::watch;

pub struct Fleet {
    databases: Vec<Db>,
    pub locks: Vec<Lock>,
}

pub struct Lock {
    client: Client,
    namespace: String,
    /// The name of the lock, its Lease, its boundary and its table.
    pub name: String,
    database: usize,
}

fn read<T: serde::de::DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

/// Creates a namespace, and in it a Secret with the key `url`.
pub async fn create_namespace(client: &Client, namespace: &str, secret: &str, url: &str) {
    let (new, object) = (
        PostParams::default(),
        read(json!({"metadata": {"name": namespace}})),
    );
    Api::<Namespace>::all(client.clone())
        .create(&new, &object)
        .await
        .unwrap();
    let secret = read(json!({"metadata": {"name": secret}, "stringData": {"url": url}}));
    Api::<Secret>::namespaced(client.clone(), namespace)
        .create(&new, &secret)
        .await
        .unwrap();
}

impl Fleet {
    pub async fn declare(
        client: &Client,
        server: &Server,
        prefix: &str,
        count: usize,
        databases: usize,
    ) -> Self {
        let mut fleet = Self {
            databases: Vec::new(),
            locks: Vec::new(),
        };
        for database in 0..databases {
            let db = Db::on(server).await;
            db.admin.batch_execute("drop table t").await.unwrap();
            let namespace = format!("{prefix}-{database}");
            create_namespace(client, &namespace, "s", &db.url(&db.operator)).await;
            fleet.databases.push(db);
            fleet.locks.extend((0..count / databases).map(|n| Lock {
                database,
                ..Lock::new(client, &namespace, format!("{prefix}{database}job{n}"))
            }));
        }
        let declare = async |lock: &Lock| {
            let db = &fleet.databases[lock.database];
            db.create_table(&lock.name, "(id int primary key, v text)")
                .await;
            lock.declare(json!({"type": "Postgres", "postgres": db.spec_of(&[&lock.name])}))
                .await;
        };
        stream::iter(&fleet.locks)
            .for_each_concurrent(16, declare)
            .await;
        fleet
    }

    /// Waits until the first owner of each lock can write.
    pub async fn until_writable(&self) {
        let writers = join_all(self.databases.iter().map(|db| db.session(&db.writer))).await;
        for lock in &self.locks {
            let write = format!(
                "set local fencedlock.claim = '{}/{1}=1@first'; delete from {1}",
                lock.namespace, lock.name
            );
            while sqlstate(&writers[lock.database], &write).await != "ok" {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
    }

    pub async fn vacuum(&self) {
        for db in &self.databases {
            db.admin.batch_execute("vacuum analyze").await.unwrap();
        }
    }
}

impl Lock {
    pub fn new(client: &Client, namespace: &str, name: String) -> Self {
        Self {
            client: client.clone(),
            namespace: namespace.to_owned(),
            name,
            database: 0,
        }
    }

    fn api(&self) -> Api<FencedLock> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    fn leases(&self) -> Api<Lease> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Creates the lock, its Lease, and an enforcing boundary with the type and store of `spec`.
    pub async fn declare(&self, mut spec: Value) {
        let (name, new) = (&self.name, PostParams::default());
        (spec["lockRef"], spec["mode"]) = (json!({"name": name}), json!("Enforce"));
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": name}, "spec": {
            "class": "CorrectnessCritical", "purpose": "It is measured.",
            "coordinator": {"lease": {"name": name}}, "writeBoundaries": [name]}});
        self.api().create(&new, &read(lock)).await.unwrap();
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": name}, "spec": spec});
        let boundaries = Api::<WriteBoundary>::namespaced(self.client.clone(), &self.namespace);
        boundaries.create(&new, &read(boundary)).await.unwrap();
        let lease = Lease {
            metadata: read(json!({"name": name})),
            spec: Some(lease_spec("first", 0)),
        };
        self.leases().create(&new, &lease).await.unwrap();
    }

    pub async fn write_lease(&self, holder: &str) {
        let mut lease = self.leases().get(&self.name).await.unwrap();
        let transitions = lease.spec.and_then(|spec| spec.lease_transitions).unwrap();
        lease.spec = Some(lease_spec(holder, transitions + 1));
        self.leases()
            .replace(&self.name, &PostParams::default(), &lease)
            .await
            .unwrap();
    }

    /// Takes the Lease, and waits for the active grant.
    pub async fn take_over(&self, statuses: &Statuses, holder: &str) {
        self.write_lease(holder).await;
        statuses.until_granted(self, holder).await;
    }
}

/// The newest state of every lock, from a watch.
pub struct Statuses(watch::Receiver<Seen>);

#[derive(Default)]
struct Seen {
    locks: HashMap<String, FencedLock>,
    /// How often a lock has lost the verdict `Enforced`.
    withdrawn: usize,
}

fn is_enforced(lock: &FencedLock) -> bool {
    lock.status
        .as_ref()
        .is_some_and(|status| status.verdict == Some(Verdict::Enforced))
}

impl Statuses {
    pub fn watch(client: &Client) -> Self {
        let (sender, receiver) = watch::channel(Seen::default());
        let events = watcher(
            Api::<FencedLock>::all(client.clone()),
            watcher::Config::default(),
        );
        tokio::spawn(
            events
                .default_backoff()
                .touched_objects()
                .for_each(move |event| {
                    sender.send_modify(|seen| {
                        let Ok(lock) = event else { return };
                        let is_unenforced = !is_enforced(&lock);
                        let before = seen.locks.insert(lock.name_any(), lock);
                        seen.withdrawn +=
                            usize::from(is_unenforced && before.as_ref().is_some_and(is_enforced));
                    });
                    std::future::ready(())
                }),
        );
        Self(receiver)
    }

    pub fn withdrawn(&self) -> usize {
        self.0.borrow().withdrawn
    }

    pub async fn until_enforced(&self, count: usize) {
        for _ in 0..1_200 {
            if self
                .0
                .borrow()
                .locks
                .values()
                .filter(|lock| is_enforced(lock))
                .count()
                == count
            {
                return;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        panic!(
            "not enforced: {:#?}",
            self.0
                .borrow()
                .locks
                .values()
                .find(|lock| !is_enforced(lock))
        );
    }

    pub async fn until_withdrawn(&self, lock: &Lock) {
        self.until(lock, |lock| !is_enforced(lock)).await;
    }

    pub async fn until_granted(&self, lock: &Lock, holder: &str) {
        self.until(lock, |lock| is_granted(lock, holder)).await;
    }

    async fn until(&self, lock: &Lock, condition: impl Fn(&FencedLock) -> bool) {
        let mut receiver = self.0.clone();
        let seen = receiver.wait_for(|seen| seen.locks.get(&lock.name).is_some_and(&condition));
        let is_seen = tokio::time::timeout(Duration::from_mins(3), seen)
            .await
            .is_ok();
        assert!(
            is_seen,
            "timed out: {:#?}",
            self.0.borrow().locks.get(&lock.name)
        );
    }
}
