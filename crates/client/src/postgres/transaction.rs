//! The fenced transactions, and the fences that a worker takes itself.

use std::{env, error::Error, sync::Arc};

use tokio_postgres::{
    Client, IsolationLevel, Row, Transaction,
    error::SqlState,
    types::{ToSql, Type},
};

use super::{
    checks::{self, Usage},
    error::{FenceError, LOST_OWNERSHIP, LockError},
    forwarded, setting,
    testing::TestHold,
};

/// A lock without a fencing token, such as Redis `SET NX`. Its FencedLock has `epochs: Database`.
pub trait Lock {
    /// Acquires the lock. Returns `false` if another worker holds it.
    fn acquire(&mut self) -> impl Future<Output = Result<bool, LockError>> + Send;

    /// Asks the lock service whether this acquisition still holds the lock. Implement it if `acquire` blocks:
    /// otherwise the lock is released and acquired again after every wait for another owner.
    fn is_held(&mut self) -> impl Future<Output = Result<bool, LockError>> + Send {
        async { Ok(false) }
    }

    /// Releases the lock, unless it has expired.
    fn release(&mut self) -> impl Future<Output = ()> + Send;
}

/// A lock whose service issues increasing fencing tokens, such as etcd.
pub trait OrderedLock {
    /// Acquires the lock and returns its token, or `None` if another worker holds it.
    fn acquire(&mut self) -> impl Future<Output = Result<Option<i64>, LockError>> + Send;

    /// Releases the lock, unless it has expired.
    fn release(&mut self) -> impl Future<Output = ()> + Send;
}

/// The claim of one acquisition. It is never renewed.
///
/// If the last clone of a hold's fence is dropped before it has fenced a transaction, it warns on standard error,
/// once for each lock.
#[derive(Clone, Debug)]
pub struct Fence {
    claim: String,
    /// `None` for a claim that was issued elsewhere.
    hold: Option<Arc<TestHold>>,
    /// `None` also with fencing off.
    usage: Option<Arc<Usage>>,
}

impl Fence {
    /// Uses a claim, such as [that of a Lease's grant](fencedlock_core::epoch::claim::claim).
    pub fn from_claim(claim: impl Into<String>) -> Self {
        Self {
            claim: claim.into(),
            hold: None,
            usage: None,
        }
    }

    /// Uses a claim of the lock `name` (`namespace/name`) that another process has sent, for a boundary with
    /// `transactions`.
    ///
    /// # Errors
    /// [`FenceError::InvalidClaim`] unless `claim` is one whole checked claim of that lock. Any other text would leave
    /// the transactions unchecked.
    pub fn forwarded(name: &str, claim: &str) -> Result<Self, FenceError> {
        forwarded::validate(name, claim, checks::is_checked)?;
        Ok(Self::from_claim(claim))
    }

    /// Like [`forwarded`](Self::forwarded), for a lock whose tables have triggers. It also accepts a claim that is not
    /// checked, such as a Lease's, because the trigger refuses it unless it is current.
    ///
    /// # Errors
    /// [`FenceError::InvalidClaim`] unless `claim` has the form of one claim of that lock.
    pub fn forwarded_to_triggers(name: &str, claim: &str) -> Result<Self, FenceError> {
        forwarded::validate(name, claim, forwarded::has_epoch_and_holder)?;
        Ok(Self::from_claim(claim))
    }

    /// With fencing off, `claim` is empty.
    fn held(name: &str, key: &str, claim: String) -> Self {
        let usage = (!claim.is_empty()).then(|| Arc::new(Usage::new(name)));
        Self {
            claim,
            hold: Some(Arc::new(TestHold::new(name, key))),
            usage,
        }
    }

    /// Uses the claim that `fencedlock run` passed to this process, if any.
    pub fn from_env() -> Option<Self> {
        env::var("FENCEDLOCK_CLAIM")
            .ok()
            .filter(|claim| !claim.is_empty())
            .map(Self::from_claim)
    }

    /// Acquires `lock`, and takes the fence of `key` under the FencedLock `name` (`namespace/name`). The key of a
    /// lock without keys is `""`. Read the data only afterwards, and release the lock when the work is done.
    ///
    /// With `FENCEDLOCK_FENCING=off`, it only acquires the lock.
    ///
    /// # Errors
    /// If the lock is held by another worker, or its service or the database fails. Also if the database has no
    /// guard, an outdated one, or an enforcing one while fencing is off. The lock is then not held.
    pub async fn hold(
        db: &mut Client,
        name: &str,
        key: &str,
        lock: &mut impl Lock,
    ) -> Result<Self, FenceError> {
        if skips_fence(db, name).await? {
            let is_acquired = lock.acquire().await.map_err(FenceError::Lock)?;
            return is_acquired
                .then(|| Self::held(name, key, String::new()))
                .ok_or(FenceError::NotAcquired);
        }

        loop {
            // Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace
            // its successor.
            let mut ticket = read_ticket(db, name).await?;
            if !lock.acquire().await.map_err(FenceError::Lock)? {
                return Err(FenceError::NotAcquired);
            }

            let take_while_held = async {
                loop {
                    if let Some(claim) = take_key(db, name, ticket, key).await? {
                        return Ok(Some(claim));
                    }
                    ticket = read_ticket(db, name).await?;
                    if !lock.is_held().await.map_err(FenceError::Lock)? {
                        return Ok::<_, FenceError>(None);
                    }
                }
            };

            let taken = take_while_held.await;
            if let Ok(Some(claim)) = taken {
                return Ok(Self::held(name, key, claim));
            }
            lock.release().await;
            taken?;
        }
    }

    /// Acquires `lock`, and presents its token to the fence of the FencedLock `name`. `holder` names this process
    /// in the status.
    ///
    /// # Errors
    /// As for [`hold`](Self::hold), and if a higher token has already taken the fence.
    pub async fn hold_ordered(
        db: &mut Client,
        name: &str,
        holder: &str,
        lock: &mut impl OrderedLock,
    ) -> Result<Self, FenceError> {
        if skips_fence(db, name).await? {
            let token = lock.acquire().await.map_err(FenceError::Lock)?;
            return token
                .map(|_| Self::held(name, "", String::new()))
                .ok_or(FenceError::NotAcquired);
        }
        loop {
            let floor = read_from_guard(db, "select fencedlock.floor($1)", name).await?;
            let token = lock
                .acquire()
                .await
                .map_err(FenceError::Lock)?
                .ok_or(FenceError::NotAcquired)?;

            let parameters: [Parameter<'_>; 4] = [
                (&name, Type::TEXT),
                (&floor, Type::INT8),
                (&token, Type::INT8),
                (&holder, Type::TEXT),
            ];

            let outcome = take(db, "select fencedlock.take($1, $2, $3, $4)", &parameters).await;
            if let Ok(Some(claim)) = outcome {
                return Ok(Self::held(name, "", claim));
            }
            lock.release().await;
            outcome?;
        }
    }

    /// The claim: `namespace/name=epoch@holder`. It is empty for a hold with fencing off.
    pub fn claim(&self) -> &str {
        self.silence_warning();
        &self.claim
    }

    /// Begins a transaction whose writes carry the claim.
    ///
    /// # Errors
    /// If the database fails. A former owner is refused here if the boundary has `transactions`, and otherwise when
    /// it writes.
    pub async fn transaction<'a>(&self, db: &'a mut Client) -> Result<Transaction<'a>, FenceError> {
        let transaction = db.transaction().await?;
        self.apply_to(&transaction).await?;
        Ok(transaction)
    }

    /// Makes the later writes of a transaction carry the claim, for one with its own isolation level. Call it
    /// again after a rollback to a savepoint from before the call.
    ///
    /// # Errors
    /// As for [`transaction`](Self::transaction).
    pub async fn apply_to(&self, transaction: &Transaction<'_>) -> Result<(), FenceError> {
        if let Some(claims) = self.use_claims()? {
            transaction
                .query_typed(checks::statement(&claims), &[(&claims, Type::TEXT)])
                .await?;
        }
        Ok(())
    }

    /// Like [`apply_to`](Self::apply_to), for an open transaction of any driver. `run` must run the statement in that
    /// transaction, with the second argument as `$1`. `sqlstate` returns the code of the driver's error.
    ///
    /// # Errors
    /// [`FenceError::LostOwnership`] if the guard refuses the claim, and [`FenceError::Driver`] for any other error.
    pub async fn check<T, E: Error + Send + Sync + 'static, F: Future<Output = Result<T, E>>>(
        &self,
        run: impl FnOnce(&'static str, String) -> F,
        sqlstate: impl FnOnce(&E) -> Option<String>,
    ) -> Result<(), FenceError> {
        let Some(claims) = self.use_claims()? else {
            return Ok(());
        };

        match run(checks::statement(&claims), claims).await {
            Ok(_) => Ok(()),
            Err(error) if sqlstate(&error).as_deref() == Some(LOST_OWNERSHIP) => {
                Err(FenceError::LostOwnership(error.to_string()))
            }
            Err(error) => Err(FenceError::Driver(Box::new(error))),
        }
    }

    /// Call it at the end of a hold that must have fenced a transaction.
    ///
    /// # Errors
    /// [`FenceError::NothingChecked`] if no clone of this fence has, unless fencing is off.
    pub fn require_check(&self) -> Result<(), FenceError> {
        self.silence_warning();
        let message = self
            .usage
            .as_ref()
            .and_then(|usage| usage.nothing_checked());
        message.map_or(Ok(()), |message| Err(FenceError::NothingChecked(message)))
    }

    /// The claims for a transaction, if it gets any.
    fn use_claims(&self) -> Result<Option<String>, FenceError> {
        if let Some(usage) = &self.usage {
            usage.record();
        }
        self.check_simulated_loss()?;

        // Turning fencing off never suppresses the claim of `fencedlock run`.
        Ok(if self.is_skipped() {
            Self::from_env().map(|fence| fence.claim)
        } else {
            Some(self.claim.clone())
        })
    }

    fn silence_warning(&self) {
        if let Some(usage) = &self.usage {
            usage.silence();
        }
    }

    /// Restarts the `keyRetention` of a fence from [`hold`](Self::hold). It does not extend the application's lock.
    ///
    /// # Errors
    /// If the claim is no longer current, or the database fails.
    pub async fn extend(&self, db: &mut Client) -> Result<(), FenceError> {
        self.check_simulated_loss()
            .inspect_err(|_| self.silence_warning())?;
        if self.is_skipped() {
            return Ok(());
        }

        let name = self.claim.split('=').next().unwrap_or_default();
        let parameters: [Parameter<'_>; 2] = [(&name, Type::TEXT), (&self.claim, Type::TEXT)];
        call(db, "select fencedlock.extend_key($1, $2)", &parameters)
            .await
            .inspect_err(|_| self.silence_warning())?;
        Ok(())
    }

    fn is_skipped(&self) -> bool {
        self.hold.is_some() && self.claim.is_empty()
    }

    fn check_simulated_loss(&self) -> Result<(), FenceError> {
        self.hold
            .as_ref()
            .filter(|hold| hold.suffers_loss())
            .map_or(Ok(()), |hold| {
                Err(FenceError::LostOwnership(format!(
                    "a test made this hold of {} lose ownership",
                    hold.name
                )))
            })
    }
}

type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

/// Whether fencing is off. Fails if a guard enforces the lock, so that the setting cannot unfence production.
async fn skips_fence(db: &mut Client, name: &str) -> Result<bool, FenceError> {
    if !setting::is_off()? {
        return Ok(false);
    }

    let may_skip: bool = call(
        db,
        include_str!("may_skip_fence.sql"),
        &[(&name, Type::TEXT)],
    )
    .await?
    .try_get(0)?;

    may_skip.then_some(true).ok_or_else(|| {
        FenceError::Configuration(format!(
            "fencing is off, but this database has an enforcing guard for {name}, or this database user cannot rule \
             one out: remove FENCEDLOCK_FENCING=off"
        ))
    })
}

async fn read_ticket(db: &mut Client, name: &str) -> Result<i64, FenceError> {
    read_from_guard(db, "select fencedlock.ticket($1)", name).await
}

/// Reads a ticket or a floor. That is a hold's first call, so it finds out whether there is a guard.
async fn read_from_guard(db: &mut Client, statement: &str, name: &str) -> Result<i64, FenceError> {
    let missing = [SqlState::INVALID_SCHEMA_NAME, SqlState::UNDEFINED_FUNCTION];
    match call(db, statement, &[(&name, Type::TEXT)]).await {
        Err(error) if error.code().is_some_and(|code| missing.contains(code)) => {
            Err(FenceError::Configuration(format!(
                "this database has no guard for {name}: apply its WriteBoundary, and wait for GuardInstalled. For \
                 tests and development, set FENCEDLOCK_FENCING=off"
            )))
        }
        result => Ok(result?.try_get(0)?),
    }
}

/// Takes a key's fence. Fails if the guard is too old to issue checked claims.
async fn take_key(
    db: &mut Client,
    name: &str,
    ticket: i64,
    key: &str,
) -> Result<Option<String>, FenceError> {
    let parameters: [Parameter<'_>; 3] = [
        (&name, Type::TEXT),
        (&ticket, Type::INT8),
        (&key, Type::TEXT),
    ];

    match take(
        db,
        "select fencedlock.take_checked($1, $2, $3)",
        &parameters,
    )
    .await
    {
        Err(FenceError::Database(error)) if error.code() == Some(&SqlState::UNDEFINED_FUNCTION) => {
            Err(FenceError::Configuration(format!(
                "the guard for {name} is outdated: upgrade the operator, or apply the output of fencedlock guard \
                 print if the guard was installed manually"
            )))
        }
        outcome => outcome,
    }
}

/// Returns the claim, or `None` if the fence has moved since the ticket or floor was read.
async fn take(
    db: &mut Client,
    statement: &str,
    parameters: &[Parameter<'_>],
) -> Result<Option<String>, FenceError> {
    match call(db, statement, parameters).await {
        Ok(row) => Ok(Some(row.try_get(0)?)),
        Err(error) if error.code().is_some_and(|code| code.code() == "FL004") => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Calls a function of the guard in its own transaction, at the isolation level needed to take a fence.
async fn call(
    db: &mut Client,
    statement: &str,
    parameters: &[Parameter<'_>],
) -> Result<Row, tokio_postgres::Error> {
    let transaction = db
        .build_transaction()
        .isolation_level(IsolationLevel::ReadCommitted)
        .start()
        .await?;

    let row = transaction.query_typed_one(statement, parameters).await?;
    transaction.commit().await?;
    Ok(row)
}
