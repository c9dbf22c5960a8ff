//! Finds the scheduler of the server that a namespace's connection settings lead to.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{
    net::lookup_host,
    sync::watch,
    time::{Instant, timeout, timeout_at},
};

use super::{
    policy::{Request, Work},
    queues::{CountedConnection, Idle, Scheduler, Turn},
};
use crate::{
    access::Connector, error::StoreError, operator_login::LastLogin, recent::RecentReads,
    weak_map::WeakMap,
};

/// The timeout of a DNS lookup. After it, the server is known by its host name instead of its IP address.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a read waits for the proofs in the queue.
const BATCH_TIME: Duration = Duration::from_secs(2);

/// A scheduler under one of its server's names. The name is forgotten when no tenant holds it any more.
type Named = Mutex<Arc<Scheduler>>;

/// The schedulers of one operator, by the addresses and identities of their servers.
#[derive(Clone, Default)]
pub struct Schedulers(Arc<WeakMap<String, Named>>);

/// What the scheduler must know about a kind of server.
#[derive(Clone, Copy)]
pub struct Driver {
    /// The most connections that an operation has open at once. It reserves them together, so that no operations
    /// wait for each other's.
    pub connections: fn(Work) -> usize,
    /// Reads the server's `host:port`. `None` if the settings cannot be read, which the operation then reports.
    pub address: fn(&Connector) -> BoxFuture<'_, Option<String>>,
}

/// One namespace's use of a server, with one set of connection settings.
pub struct Tenant {
    pub access: Connector,
    pub last_login: Arc<LastLogin>,
    namespace: Arc<str>,
    driver: Driver,
    schedulers: Schedulers,
    location: Mutex<Location>,
    first_address: RecentReads<(), ()>,
    /// Why the last poll could not connect.
    outage: watch::Sender<Option<StoreError>>,
}

/// Without an address, the tenant has a scheduler of its own, and none of its operations can connect.
#[derive(Default)]
struct Location {
    address: Option<String>,
    by_address: Arc<Named>,
    by_identity: Option<Arc<Named>>,
}

impl Location {
    fn scheduler(&self) -> Arc<Scheduler> {
        Arc::clone(&*self.by_identity.as_ref().unwrap_or(&self.by_address).lock())
    }
}

impl Tenant {
    pub fn new(
        access: Connector,
        namespace: &str,
        driver: Driver,
        schedulers: &Schedulers,
    ) -> Self {
        Self {
            access,
            last_login: Arc::default(),
            namespace: namespace.into(),
            driver,
            schedulers: schedulers.clone(),
            location: Mutex::default(),
            first_address: RecentReads::default(),
            outage: watch::Sender::new(None),
        }
    }

    fn scheduler(&self) -> Arc<Scheduler> {
        self.location.lock().scheduler()
    }

    fn request(&self, work: Work) -> Request {
        Request {
            namespace: Arc::clone(&self.namespace),
            work,
            connections: (self.driver.connections)(work),
        }
    }

    /// Waits until an operation may connect. The wait can be long, so it must read its settings only afterwards.
    pub async fn enter(&self, work: Work) -> Turn {
        if self.location.lock().address.is_none() {
            let locate = async {
                if let Some(address) = (self.driver.address)(&self.access).await {
                    self.locate(&address).await;
                }
            };
            // Boxed, so that the operations in the queue stay small.
            Box::pin(self.first_address.get((), Instant::now(), locate)).await;
        }

        loop {
            let scheduler = self.scheduler();
            let turn = scheduler.enter(self.request(work)).await;
            if Arc::ptr_eq(&scheduler, &self.scheduler()) {
                return turn;
            }
        }
    }

    /// Like [`Self::enter`], but fails once a poll finds the server down. Otherwise a long queue would wait for one
    /// hanging login after another.
    pub async fn enter_unless_down(&self, work: Work) -> Result<Turn, StoreError> {
        let mut checks = self.outage.subscribe();
        let next_outage = async {
            while checks.changed().await.is_ok() {
                if let Some(error) = self.outage() {
                    return Some(error);
                }
            }
            None
        };

        tokio::select! {
            biased;
            turn = self.enter(work) => Ok(turn),
            Some(error) = next_outage => Err(error),
        }
    }

    /// Like [`Self::enter`], but gives up at `deadline`: with the outage if there is one, and otherwise with `None`.
    pub async fn enter_by(
        &self,
        deadline: Instant,
        work: Work,
    ) -> Result<Option<Turn>, StoreError> {
        let turn = timeout_at(deadline, self.enter(work)).await.ok();
        match self.outage() {
            Some(error) if turn.is_none() => Err(error),
            _ => Ok(turn),
        }
    }

    /// Records that a poll has connected, or its error.
    pub fn record_check(&self, error: Option<&StoreError>) {
        let outage = error.map(|error| match error {
            StoreError::TimedOut(limit) => StoreError::no_login(*limit),
            other => other.clone(),
        });
        self.outage
            .send_replace(outage.filter(StoreError::is_outage));
    }

    /// The outage that the last poll has found.
    pub fn outage(&self) -> Option<StoreError> {
        self.outage.borrow().clone()
    }

    /// Implements [`Backend::timeout_error`](crate::Backend::timeout_error).
    pub fn timeout_error(&self, timeout: Duration) -> StoreError {
        self.outage().unwrap_or(StoreError::TimedOut(timeout))
    }

    /// Records the `host:port` that an operation is about to connect to. Host names with one IP address have one scheduler.
    pub async fn locate(&self, address: &str) {
        if self.location.lock().address.as_deref() == Some(address) {
            return;
        }

        let found = timeout(LOOKUP_TIMEOUT, lookup_host(address))
            .await
            .ok()
            .and_then(|found| found.ok()?.min());
        let name = found.map_or_else(|| address.to_owned(), |found| found.to_string());

        let by_address = self.schedulers.0.get_or_default(format!("address {name}"));
        *self.location.lock() = Location {
            address: Some(address.to_owned()),
            by_address,
            by_identity: None,
        };
    }

    /// The `host:port` that [`Self::locate`] has recorded.
    pub fn address(&self) -> Option<String> {
        self.location.lock().address.clone()
    }

    /// Records how the server has identified itself. That joins addresses that lead to it through different proxies.
    ///
    /// A new identity takes over the current scheduler, so a restart or a failover gives no new budget. If the former
    /// identity answers again, they are two servers, and it gets a new scheduler.
    pub fn identify(&self, identity: &str) {
        let take = |scheduler: Arc<Scheduler>| {
            identity.clone_into(&mut scheduler.identity.lock());
            scheduler
        };

        let mut location = self.location.lock();
        let current = || Arc::new(Mutex::new(take(location.scheduler())));
        let by_identity = self
            .schedulers
            .0
            .get_or_insert_with(format!("identity {identity}"), current);

        {
            let mut scheduler = by_identity.lock();
            if *scheduler.identity.lock() != identity {
                *scheduler = take(Arc::default());
            }
        }

        location.by_identity = Some(by_identity);
        // For the tenants at this address that have not logged in yet.
        let scheduler = location.scheduler();
        *location.by_address.lock() = scheduler;
    }

    /// Makes room for a connection that the caller's turn is about to open, if necessary by closing the oldest idle
    /// session. A driver that [keeps](Self::keep) sessions must store the result in each of its sessions.
    pub fn count_connection(&self) -> CountedConnection {
        self.scheduler().count_connection()
    }

    /// Keeps a session open without work, until a new connection needs its room. Call it before the turn ends.
    pub fn keep<T: Send + 'static>(&self, session: T) -> Idle<T> {
        self.scheduler().keep(session)
    }

    /// Whether an operation of this namespace waits for its turn.
    pub fn has_backlog(&self, work: Work) -> bool {
        self.scheduler().is_waiting(&self.request(work))
    }

    /// Waits briefly for the namespace's queued proofs. Each is followed by a read of the permissions, and one
    /// read can serve all.
    pub async fn pass_examinations(&self) {
        let requests =
            [Work::UrgentExamination, Work::RoutineExamination].map(|work| self.request(work));
        let scheduler = self.scheduler();
        timeout(BATCH_TIME, scheduler.until_none_waits(&requests))
            .await
            .unwrap_or_default();
    }
}
