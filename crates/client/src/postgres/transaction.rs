//! The fenced transactions, and the fences that a worker takes itself.

use std::{env, error::Error, sync::Arc};

use tokio_postgres::{
    Client, Transaction,
    error::SqlState,
    types::{ToSql, Type},
};

use super::{
    checks::{self, Origin, Usage},
    error::{FenceError, LOST_OWNERSHIP, is_missing_function},
    forwarded,
    guard::{End, Guard},
    lock::{Lock, OrderedLock},
    setting::{self, skips_fence},
    take,
    testing::TestHold,
    warning::warn,
};

/// The SQLSTATE with which `fencedlock.function_of` reports a lock that has no guard.
const UNKNOWN_LOCK: &str = "FL003";

/// The claim of one acquisition. It is never renewed.
///
/// If the last clone of a hold's fence is dropped before it has fenced a transaction, it warns on standard error,
/// once for each lock.
#[derive(Clone, Debug)]
pub struct Fence {
    claim: String,
    origin: Origin,
    /// Whether a hold has taken a key for the claim, and so has to end.
    has_key: bool,
    /// `None` for a claim that was issued elsewhere.
    hold: Option<Arc<TestHold>>,
    /// `None` also with fencing off.
    usage: Option<Arc<Usage>>,
}

impl Fence {
    /// Uses a claim, such as [that of a Lease's grant](fencedlock_core::epoch::claim::claim), or several on separate
    /// lines. With any other text, each transaction fails with [`FenceError::InvalidClaim`].
    pub fn from_claim(claim: impl Into<String>) -> Self {
        Self::new(claim.into(), Origin::Given)
    }

    /// Uses a claim of the lock `name` (`namespace/name`) that another process has sent, for a boundary with
    /// `transactions`. Each transaction fails with [`FenceError::Configuration`] unless that lock's guard checks it.
    ///
    /// # Errors
    /// [`FenceError::InvalidClaim`] unless `claim` is one whole checked claim of that lock. Any other text would leave
    /// the transactions unchecked.
    pub fn forwarded(name: &str, claim: &str) -> Result<Self, FenceError> {
        forwarded::validate(name, claim, checks::is_checked)?;
        Ok(Self::new(claim.to_owned(), Origin::Forwarded))
    }

    /// Like [`forwarded`](Self::forwarded), for a lock whose tables have triggers. It also accepts a claim that is not
    /// checked, such as a Lease's, because the trigger refuses it unless it is current.
    ///
    /// # Errors
    /// [`FenceError::InvalidClaim`] unless `claim` has the form of one claim of that lock.
    pub fn forwarded_to_triggers(name: &str, claim: &str) -> Result<Self, FenceError> {
        forwarded::validate(name, claim, forwarded::has_epoch_and_holder)?;
        Ok(Self::new(claim.to_owned(), Origin::ForwardedToTriggers))
    }

    const fn new(claim: String, origin: Origin) -> Self {
        Self {
            claim,
            origin,
            has_key: false,
            hold: None,
            usage: None,
        }
    }

    /// The fence of a hold with fencing off.
    fn skipped(name: &str, key: &str) -> Self {
        Self {
            hold: Some(Arc::new(TestHold::new(name, key))),
            ..Self::new(String::new(), Origin::Hold)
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
    /// lock without keys is `""`. Read the data only afterwards. When the work is done or has failed, call
    /// [`end`](Self::end), and then release the lock.
    ///
    /// With `FENCEDLOCK_FENCING=off`, it only acquires the lock.
    ///
    /// # Errors
    /// If the lock or the key is busy, or the lock's service or the database fails. Also if the database has no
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
                .then(|| Self::skipped(name, key))
                .ok_or(FenceError::NotAcquired);
        }

        let taken = take::acquire_and_take(&Guard::new(db, name), key, lock).await?;
        Ok(Self {
            has_key: true,
            hold: Some(Arc::new(TestHold::new(name, key))),
            usage: Some(Arc::new(Usage::new(name, taken.is_removed))),
            ..Self::new(taken.claim, Origin::Hold)
        })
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
                .map(|_| Self::skipped(name, ""))
                .ok_or(FenceError::NotAcquired);
        }

        let claim = take::acquire_and_present(&Guard::new(db, name), holder, lock).await?;
        Ok(Self {
            hold: Some(Arc::new(TestHold::new(name, ""))),
            usage: Some(Arc::new(Usage::new(name, false))),
            ..Self::new(claim, Origin::Hold)
        })
    }

    /// Ends a [`hold`](Self::hold), and passes on the `result` of its work. Call it also if the work has failed, and
    /// release the lock afterwards.
    ///
    /// It frees the key for a lock that [waits](Lock::waits). After a success, no take terminates a transaction of this
    /// hold that is still open. The clones of the fence stay checked. If the call itself fails, it only warns. For any
    /// other fence, it sends nothing.
    ///
    /// # Errors
    /// The work's own error, if it has one. Otherwise [`FenceError::LostOwnership`] if the key was taken or revoked
    /// during the hold, unless the guard is in mode Observe. What the hold has committed stands.
    pub async fn end<T, E: From<FenceError>>(
        &self,
        db: &mut Client,
        result: Result<T, E>,
    ) -> Result<T, E> {
        let end = if self.has_key {
            let has_succeeded = result.is_ok();
            let guard = Guard::new(db, self.lock());
            guard.end_hold(&self.claim, has_succeeded).await
        } else {
            End::NotLost
        };

        if result.is_err() {
            self.silence_warning();
        }

        if let End::Lost { is_enforced } = end {
            let message = format!(
                "the hold of {} was lost before it ended. What it has committed stands, and a write that bypassed \
                 the library was not fenced",
                self.lock()
            );
            if is_enforced && result.is_ok() {
                self.silence_warning();
                return Err(FenceError::LostOwnership(message).into());
            }
            warn(&message);
        }

        let value = result?;
        self.check_simulated_loss(TestHold::is_lost)?;
        Ok(value)
    }

    /// The claim: `namespace/name=epoch@holder`. It is empty for a hold with fencing off.
    pub fn claim(&self) -> &str {
        self.silence_warning();
        &self.claim
    }

    /// Begins a transaction whose writes carry the claim.
    ///
    /// # Errors
    /// If the database fails, or the claim is no claim. A former owner is refused here if the lock has keys and its
    /// transactions are checked, and otherwise when it writes.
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
        let Some((statement, claims)) = self.use_claims()? else {
            return Ok(());
        };

        let parameters = [(&claims as &(dyn ToSql + Sync), Type::TEXT)];
        match transaction.query_typed(statement, &parameters).await {
            Ok(_) => Ok(()),
            Err(error) if self.lacks_guard(error.code().map(SqlState::code)) => {
                Err(FenceError::no_guard(self.lock()))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Like [`apply_to`](Self::apply_to), for an open transaction of any driver. `run` must run the statement in that
    /// transaction, with the second argument as `$1`. `sqlstate` returns the code of the driver's error.
    ///
    /// # Errors
    /// [`FenceError::LostOwnership`] if the guard refuses the claim, [`FenceError::InvalidClaim`] if it is no claim,
    /// [`FenceError::Configuration`] if the guard is missing, and [`FenceError::Driver`] for any other error.
    pub async fn check<T, E: Error + Send + Sync + 'static, F: Future<Output = Result<T, E>>>(
        &self,
        run: impl FnOnce(&'static str, String) -> F,
        sqlstate: impl FnOnce(&E) -> Option<String>,
    ) -> Result<(), FenceError> {
        let Some((statement, claims)) = self.use_claims()? else {
            return Ok(());
        };
        let Err(error) = run(statement, claims).await else {
            return Ok(());
        };

        Err(match sqlstate(&error).as_deref() {
            Some(LOST_OWNERSHIP) => FenceError::LostOwnership(error.to_string()),
            code if self.lacks_guard(code) => FenceError::no_guard(self.lock()),
            _ => FenceError::Driver(Box::new(error)),
        })
    }

    /// Call it at the end of a hold that must have fenced a transaction.
    ///
    /// # Errors
    /// [`FenceError::NothingChecked`] if no clone of this fence has, or the guard was removed, unless fencing is off.
    pub fn require_check(&self) -> Result<(), FenceError> {
        self.silence_warning();
        let message = self
            .usage
            .as_ref()
            .and_then(|usage| usage.nothing_checked());
        message.map_or(Ok(()), |message| Err(FenceError::NothingChecked(message)))
    }

    /// The statement that fences a transaction, and its claims, if it gets any.
    fn use_claims(&self) -> Result<Option<(&'static str, String)>, FenceError> {
        if let Some(usage) = &self.usage {
            usage.record();
        }
        self.check_simulated_loss(TestHold::suffers_loss)?;

        // Turning fencing off never suppresses the claim of `fencedlock run`.
        if self.is_skipped()? {
            return Self::from_env().map_or(Ok(None), |fence| fence.use_claims());
        }

        if self.origin == Origin::Given {
            forwarded::validate_lines(&self.claim)?;
        }
        let statement = checks::statement(self.origin, &self.claim);
        Ok(Some((statement, self.claim.clone())))
    }

    /// Whether the SQLSTATE of the statement that fences a transaction says that the lock has no guard there.
    fn lacks_guard(&self, sqlstate: Option<&str>) -> bool {
        sqlstate.is_some_and(|code| {
            is_missing_function(code) || code == UNKNOWN_LOCK && self.origin == Origin::Forwarded
        })
    }

    /// The FencedLock of the claim, as `namespace/name`.
    fn lock(&self) -> &str {
        self.claim.split('=').next().unwrap_or_default()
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
        self.check_simulated_loss(TestHold::suffers_loss)
            .inspect_err(|_| self.silence_warning())?;
        if self.is_skipped()? {
            return Ok(());
        }

        Guard::new(db, self.lock())
            .extend_key(&self.claim)
            .await
            .inspect_err(|_| self.silence_warning())
    }

    /// Whether this is a hold with fencing off, or the empty claim of one.
    fn is_skipped(&self) -> Result<bool, FenceError> {
        Ok(self.claim.is_empty() && (self.hold.is_some() || setting::is_off()?))
    }

    fn check_simulated_loss(&self, is_lost: fn(&TestHold) -> bool) -> Result<(), FenceError> {
        self.hold
            .as_ref()
            .filter(|hold| is_lost(hold))
            .map_or(Ok(()), |hold| {
                Err(FenceError::LostOwnership(format!(
                    "a test made this hold of {} lose ownership",
                    hold.name
                )))
            })
    }
}
