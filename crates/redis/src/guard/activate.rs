//! Activation: enables one owner's ACL user and locks out all others. Any operator replica may repeat any
//! step.
//!
//! 1. Read the fence and the users.
//! 2. Move the fence and lock out former owners in one transaction.
//! 3. Persist the users, so that a restart does not undo the lockout.
//! 4. Enable the new owner's user.
//! 5. Lock out former owners on the nodes that could be promoted ([`lock_out_on_node`]).
//!
//! A crash after step 2 leaves either no writer or only the new owner.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{
    api::{FencedLock, WriteBoundary},
    epoch::Epoch,
};
use kube::Api;
use redis::Value;

use super::{
    names::{CLOSED, PERSISTED, RedisNames},
    persistence::{self, Durability, UserStore},
};
use crate::{
    connection::{
        error::{DriverFault, RedisFailure},
        server::{CommandArgs, RedisSession, Reply, args, parse_reply},
    },
    template::{Template, USER},
};

/// The configuration of one lock's guard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GuardConfig<'a> {
    pub names: &'a RedisNames,
    /// The patterns of the keys that only the owner may write.
    pub keys: &'a [String],
    pub template: &'a Template,
    /// Whether former owners are locked out. False in mode Observe.
    pub enforces: bool,
    /// Whether the server has replicas. If so, the new owner's user is not saved, because a former primary
    /// could restart with it.
    pub(crate) has_replicas: bool,
    /// Whether to reapply the users even if they appear up to date.
    pub(crate) reapply: bool,
    /// The server's current run ID.
    pub(crate) run_id: &'a str,
}

/// The owner that a server should admit. An empty holder admits no writer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmittedOwner<'a> {
    pub(crate) epoch: u64,
    pub(crate) holder: &'a str,
    /// The SHA-256 of the password that the owner logs in with.
    pub(crate) hash: Option<&'a str>,
}

impl AdmittedOwner<'_> {
    fn fence(&self, guard: &GuardConfig<'_>) -> CommandArgs {
        args([
            "SET",
            guard.names.fence(),
            &format!("{} {}", self.epoch, self.holder),
        ])
    }
}

/// The outcome of an attempt to move the fence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FenceMove {
    Activated,
    Unchanged,
    /// The fence is at this epoch, of this holder if that is known.
    Superseded(u64, Option<String>),
}

/// A snapshot of the fence and the lock's users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FenceState {
    /// The fence's epoch, or 0 if there is no fence.
    pub(crate) epoch: u64,
    /// The fence's holder, or `None` if the data was rolled back but the users were not.
    pub(crate) holder: Option<String>,
    pub(crate) users: BTreeMap<u64, String>,
    /// The ACL rules of the requested epoch's user.
    pub(crate) rules: Option<UserRules>,
    /// Whether this server has persisted the last lockout since it started. A record replicated from another
    /// server does not count.
    pub(crate) is_persisted: bool,
    /// Whether persisting the lockout updated a file.
    pub(crate) is_saved: bool,
    /// Whether the last activation left a file that may contain a former owner.
    pub(crate) is_at_risk: bool,
    /// The ID of the last lockout of former owners.
    pub(crate) lockout_id: Option<String>,
}

impl FenceState {
    /// Builds the snapshot from the names of all users, and takes the values of [`RedisNames::fence_keys`]
    /// from `values`.
    pub(crate) fn parse(
        names: &RedisNames,
        run_id: &str,
        values: &mut impl Iterator<Item = Reply>,
        users: &[String],
    ) -> Result<Self, RedisFailure> {
        let [fence, closed, persisted] =
            std::array::from_fn(|_| parse_reply::<Option<String>>(values.next()));
        let state = state(fence?.as_deref(), names.owner_users(users));

        let closed = closed?;
        let persisted = persisted?.unwrap_or_default();
        let persisted: Vec<_> = persisted.split(' ').collect();
        let is_persisted = closed.is_some()
            && persisted.get(1).copied() == closed.as_deref()
            && persisted.get(2).is_none_or(|run| *run == run_id);

        Ok(Self {
            is_persisted,
            is_saved: is_persisted && persisted[0] == SAVED,
            is_at_risk: persisted[0] == AT_RISK,
            lockout_id: closed,
            ..state
        })
    }

    /// Counts the owner's user as absent if its rules have no key patterns, as after a slot migration.
    pub(crate) fn forget_keyless_owner(&mut self, rules: &Value) {
        if UserRules::parse(rules).is_some_and(|rules| rules.has_no_keys()) {
            self.users.remove(&self.epoch);
            self.rules = None;
        }
    }

    /// The user of an epoch below the fence.
    pub(crate) fn former_owner(&self) -> Option<&str> {
        self.users
            .range(..self.epoch)
            .next()
            .map(|(_, user)| user.as_str())
    }
}

/// A user's ACL rules, as `ACL GETUSER` returns them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UserRules(BTreeMap<String, BTreeSet<String>>);

impl UserRules {
    fn parse(reply: &Value) -> Option<Self> {
        fn collect_words(value: &Value, into: &mut BTreeSet<String>) {
            match value {
                Value::Array(values) => values.iter().for_each(|value| collect_words(value, into)),
                Value::BulkString(text) => {
                    into.extend(String::from_utf8_lossy(text).split(' ').map(str::to_owned));
                }
                Value::SimpleString(text) => into.extend(text.split(' ').map(str::to_owned)),
                _ => {}
            }
        }

        let Value::Array(parts) = reply else {
            return None;
        };

        let parts = parts.as_chunks::<2>().0.iter().map(|[name, value]| {
            let [mut names, mut values] = [BTreeSet::new(), BTreeSet::new()];
            collect_words(name, &mut names);
            collect_words(value, &mut values);
            values.remove("");
            (names.into_iter().collect(), values)
        });
        Some(Self(parts.collect()))
    }

    /// Whether the user is enabled and accepts only the password with this hash.
    fn has_password(&self, hash: &str) -> bool {
        let is_on = self
            .0
            .get("flags")
            .is_some_and(|flags| flags.contains("on") && !flags.contains("nopass"));
        is_on
            && self
                .0
                .get("passwords")
                .is_some_and(|passwords| passwords.iter().eq([hash]))
    }

    /// Whether the user is enabled with exactly this password hash and these key patterns.
    pub(crate) fn admits(&self, hash: &str, keys: &[String]) -> bool {
        self.has_password(hash)
            && self.0.get("keys") == Some(&keys.iter().map(|keys| format!("~{keys}")).collect())
    }

    /// Whether the user has no key patterns, as when it was created on a cluster node that did not serve the
    /// guarded keys.
    fn has_no_keys(&self) -> bool {
        self.0.get("keys").is_none_or(BTreeSet::is_empty)
    }

    /// Whether two users differ in more than their passwords and keys.
    pub(crate) fn differs(&self, other: &Self) -> bool {
        let mut permissions = self
            .0
            .iter()
            .filter(|(name, _)| !["passwords", "keys"].contains(&name.as_str()));
        permissions.any(|(name, part)| other.0.get(name) != Some(part))
    }
}

/// Checks grants against the Kubernetes API. A Redis server may have lost the fence, so a stalled operator
/// cannot rely on it to detect a stale grant.
#[derive(Clone, Debug)]
pub(crate) struct GrantChecker {
    pub(crate) boundaries: Api<WriteBoundary>,
    pub(crate) locks: Api<FencedLock>,
    pub(crate) lock: String,
}

impl GrantChecker {
    /// Whether the named WriteBoundary exists and belongs to the lock.
    pub(crate) async fn has_boundary(&self, name: &str) -> Result<bool, RedisFailure> {
        let read_error = |error| {
            RedisFailure::unreachable(format!("WriteBoundary {name:?} could not be read: {error}"))
        };
        let existing = self.boundaries.get_opt(name).await.map_err(read_error)?;
        Ok(existing.is_some_and(|boundary| boundary.spec.lock_ref.name == self.lock))
    }

    /// Returns the lock's epoch if it is later than `epoch`.
    async fn newer_epoch(&self, epoch: u64) -> Result<Option<u64>, RedisFailure> {
        let read_error = |error| {
            RedisFailure::unreachable(format!(
                "FencedLock {:?} could not be read: {error}",
                self.lock
            ))
        };
        let lock = self.locks.get_opt(&self.lock).await.map_err(read_error)?;
        let issued = lock.and_then(|lock| lock.status?.epoch).map(Epoch::get);
        Ok(issued.filter(|issued| *issued > epoch))
    }
}

/// Step 1: reads the fence and the users. The fence stays watched until the next transaction or [`unwatch`].
pub(crate) async fn watch_fence(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    epoch: Option<u64>,
) -> Result<FenceState, RedisFailure> {
    let fence = guard.names.fence();
    let user = epoch.map(|epoch| guard.names.user(epoch));

    let watch = if guard.template.watches {
        args(["WATCH", fence])
    } else {
        args(["PING"])
    };
    let mut commands = vec![watch];
    commands.extend(guard.names.fence_keys().map(|key| args(["GET", &key])));
    commands.push(args(["ACL", "USERS"]));
    commands.extend(user.as_ref().map(|user| args(["ACL", "GETUSER", user])));

    let mut replies = session.pipeline(&commands).await?.into_iter();
    replies.next().transpose()?;
    let rules = user.and_then(|_| replies.next_back());
    let users: Vec<String> = parse_reply(replies.next_back())?;
    let mut state = FenceState::parse(guard.names, guard.run_id, &mut replies, &users)?;
    state.rules = UserRules::parse(&parse_reply(rules)?);

    // Another owner's keyless user is locked out as usual.
    if guard.names.in_cluster
        && epoch.is_none_or(|epoch| epoch == state.epoch)
        && let Some(user) = state.users.get(&state.epoch)
    {
        let rules = session.query(&args(["ACL", "GETUSER", user])).await?;
        state.forget_keyless_owner(&rules);
    }

    Ok(state)
}

/// The [`Durability`] of a lockout, as stored in the key `kept`.
const SAVED: &str = "saved";
const NOT_NEEDED: &str = "nowhere";
const AT_RISK: &str = "at-risk";

/// Builds the snapshot. A higher epoch among the users overrides the fence key.
fn state(fence: Option<&str>, users: BTreeMap<u64, String>) -> FenceState {
    let (epoch, holder) = fence
        .and_then(|fence| fence.split_once(' '))
        .unwrap_or_default();
    let epoch = epoch.parse().unwrap_or_default();
    let highest = users.last_key_value().map_or(0, |(epoch, _)| *epoch);
    let holder = (highest <= epoch).then(|| holder.to_owned());

    FenceState {
        epoch: epoch.max(highest),
        holder,
        users,
        ..FenceState::default()
    }
}

/// Stops watching the fence.
pub(crate) async fn unwatch(session: &mut RedisSession) -> Result<(), RedisFailure> {
    session.query(&args(["UNWATCH"])).await
}

/// Returns the outcome if no change is needed or allowed, or `None` if the activation must run.
fn decide(
    state: &FenceState,
    owner: &AdmittedOwner<'_>,
    guard: &GuardConfig<'_>,
) -> Option<FenceMove> {
    let is_other_holder = state
        .holder
        .as_ref()
        .is_some_and(|holder| holder != owner.holder);
    if state.epoch > owner.epoch || state.epoch == owner.epoch && is_other_holder {
        return Some(FenceMove::Superseded(state.epoch, state.holder.clone()));
    }

    let is_open = match owner.hash {
        Some(hash) => state
            .rules
            .as_ref()
            .is_some_and(|rules| rules.admits(hash, guard.keys)),
        None => true,
    };

    let others = state
        .users
        .keys()
        .filter(|epoch| owner.hash.is_none() || **epoch != owner.epoch)
        .count();
    let is_closed = others == 0 && (state.is_persisted || !guard.template.keeps);

    let is_at_owner = state.epoch == owner.epoch && state.holder.is_some() && !guard.reapply;
    (is_at_owner && is_open && (is_closed || !guard.enforces)).then_some(FenceMove::Unchanged)
}

/// The maximum number of attempts when the fence is changed concurrently.
const ATTEMPTS: usize = 5;

/// Runs steps 1 to 4. Proofs send `extra_commands` together with the lockout.
pub(crate) async fn activate(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    owner: &AdmittedOwner<'_>,
    grants: Option<&GrantChecker>,
    extra_commands: &[CommandArgs],
) -> Result<FenceMove, RedisFailure> {
    for _ in 0..ATTEMPTS {
        let state = watch_fence(session, guard, Some(owner.epoch)).await?;
        if let Some(done) = decide(&state, owner, guard) {
            unwatch(session).await?;
            return Ok(done);
        }

        // The epoch below a grant that cannot be admitted closes the fence, and admits no writer.
        let newest = owner.epoch + u64::from(owner.holder.is_empty());
        if let Some(grants) = grants
            && let Some(issued) = grants.newer_epoch(newest).await?
        {
            unwatch(session).await?;
            return Ok(FenceMove::Superseded(issued, None));
        }

        if guard.template.keeps {
            UserStore::inspect(session).await?;
        }
        if close(session, guard, owner, &state, extra_commands).await?
            && open(session, guard, owner).await?
        {
            return Ok(FenceMove::Activated);
        }
    }

    Err(RedisFailure::busy(
        "the fence was changed concurrently on every attempt".to_owned(),
    ))
}

/// The number of former owners' users that mode Observe keeps. The limit keeps scans of the user list fast.
const MAX_OBSERVED_USERS: usize = 1000;

/// Steps 2 and 3: moves the fence, locks out former owners and persists the change. Returns false if the fence was
/// changed concurrently.
async fn close(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    owner: &AdmittedOwner<'_>,
    state: &FenceState,
    extra_commands: &[CommandArgs],
) -> Result<bool, RedisFailure> {
    let has_owner_user = owner.hash.is_some_and(|hash| {
        state
            .rules
            .as_ref()
            .is_some_and(|rules| rules.has_password(hash))
    });
    let is_former = |epoch: u64| !has_owner_user || epoch != owner.epoch;
    let is_at_owner = (state.epoch, state.holder.as_deref()) == (owner.epoch, Some(owner.holder));
    if is_at_owner
        && has_owner_user
        && state.is_persisted
        && !state.users.keys().any(|epoch| is_former(*epoch))
    {
        // Only the owner's permissions have changed.
        unwatch(session).await?;
        return Ok(true);
    }

    // The present owner keeps its user and its connections, even if the fence key was evicted or flushed.
    let retained = if guard.enforces {
        0
    } else {
        MAX_OBSERVED_USERS
    };
    let closed = state
        .users
        .iter()
        .filter(|(epoch, _)| is_former(**epoch))
        .rev()
        .skip(retained);
    let closed: Vec<_> = closed
        .flat_map(|(_, user)| lockout_commands(guard.template, user))
        .collect();

    let lockout_id = fencedlock_store::proof::run::id();
    let moves = [
        owner.fence(guard),
        args(["SET", &guard.names.key(CLOSED), &lockout_id]),
    ];

    match session
        .transaction(&[&moves, &closed[..], extra_commands].concat())
        .await
    {
        Ok(true) => {}
        Ok(false) => return Ok(false),
        Err(error) if error.cause == DriverFault::WritesRejected => {
            // The former owner may have filled the memory, so lock it out anyway. Use separate commands,
            // because there is no room for a transaction. None of these users belongs to a later owner.
            session.pipeline(&closed).await?;
            unwatch(session).await?;
            return Err(error.into());
        }
        Err(error) => return Err(error.into()),
    }

    // Mode Observe leaves the server's files alone.
    if guard.enforces && guard.template.keeps {
        persist_lockout(session, guard, &lockout_id).await?;
    }

    Ok(true)
}

/// Step 3: saves the users, and records in the key [`PERSISTED`] how durable the lockout is.
async fn persist_lockout(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    lockout_id: &str,
) -> Result<(), RedisFailure> {
    let durability = match persistence::save(session).await? {
        Durability::Saved => SAVED,
        Durability::NotNeeded => NOT_NEEDED,
        Durability::AtRisk(_) | Durability::Failed(_) => AT_RISK,
    };

    // If this is not reached, the next activation repeats the lockout.
    session
        .query::<Value>(&args([
            "SET",
            &guard.names.key(PERSISTED),
            &format!("{durability} {lockout_id} {}", guard.run_id),
        ]))
        .await?;
    Ok(())
}

/// Step 4: enables the new owner's user. Returns false if the fence was changed concurrently.
async fn open(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    owner: &AdmittedOwner<'_>,
) -> Result<bool, RedisFailure> {
    let Some(hash) = owner.hash else {
        return Ok(true);
    };

    let state = watch_fence(session, guard, None).await?;
    if guard.template.watches
        && (state.epoch, state.holder.as_deref()) != (owner.epoch, Some(owner.holder))
    {
        unwatch(session).await?;
        return Ok(false);
    }

    // Rewrite the fence, so that a concurrent activation that has not seen this user retries and locks it
    // out.
    if !session
        .transaction(&[
            owner.fence(guard),
            create_user_command(guard, owner.epoch, hash, guard.keys),
        ])
        .await?
    {
        return Ok(false);
    }

    if !guard.has_replicas && guard.enforces && guard.template.keeps {
        // Lets the owner continue after a restart. With replicas, a former primary would restart with this
        // user.
        persistence::save(session).await?;
    }

    Ok(true)
}

/// Builds the command that creates an owner's user.
fn create_user_command(
    guard: &GuardConfig<'_>,
    epoch: u64,
    hash: &str,
    keys: &[String],
) -> CommandArgs {
    let mut command = args([
        "ACL",
        "SETUSER",
        &guard.names.user(epoch),
        "reset",
        "on",
        &format!("#{hash}"),
    ]);

    command.extend(keys.iter().map(|keys| format!("~{keys}")));
    command.extend(guard.template.rights.iter().map(|&right| right.to_owned()));
    command
}

fn lockout_commands(template: &Template, user: &str) -> impl Iterator<Item = CommandArgs> {
    template.closing.iter().map(move |command| {
        command
            .iter()
            .map(|&word| if word == USER { user } else { word }.to_owned())
            .collect()
    })
}

/// Step 5: locks out former owners on another node. Also revokes the current owner's key access there,
/// because it may be a former owner by the time the keys return. `current_owner` needs to log in
/// to every node of a cluster.
pub(crate) async fn lock_out_on_node(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    epoch: u64,
    current_owner: Option<&AdmittedOwner<'_>>,
) -> Result<Durability, RedisFailure> {
    if !guard.template.sweeps {
        return Ok(Durability::NotNeeded);
    }

    UserStore::inspect(session).await?;
    let users: Vec<String> = session.query(&args(["ACL", "USERS"])).await?;
    let users = guard.names.owner_users(&users);

    let mut commands: Vec<_> = users
        .range(..epoch)
        .flat_map(|(_, user)| lockout_commands(guard.template, user))
        .collect();

    let current_user = users.get(&epoch);
    let is_settled = match current_user {
        _ if !has_moved(session, guard).await? => true,
        Some(user) => UserRules::parse(&session.query(&args(["ACL", "GETUSER", user])).await?)
            .is_some_and(|rules| rules.has_no_keys()),
        None => false,
    };
    if !is_settled {
        // Disconnect the owner, so that its client rediscovers the node that serves the keys.
        commands.extend(
            current_user
                .iter()
                .flat_map(|user| lockout_commands(guard.template, user)),
        );
        let current_owner = current_owner
            .filter(|current_owner| guard.names.in_cluster && current_owner.epoch == epoch);
        commands.extend(current_owner.and_then(|current_owner| {
            Some(create_user_command(guard, epoch, current_owner.hash?, &[]))
        }));
    }

    if !commands.is_empty() {
        session.transaction(&commands).await?;
    }

    // Save even if no user was removed: an earlier lockout may not have been persisted.
    if guard.template.keeps {
        persistence::save(session).await
    } else {
        Ok(Durability::NotNeeded)
    }
}

/// Whether the keys are written on another server now.
async fn has_moved(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
) -> Result<bool, RedisFailure> {
    if !guard.names.in_cluster {
        return Ok(session.topology().await.is_err());
    }

    match session
        .try_query::<Value>(&args(["GET", guard.names.fence()]))
        .await
    {
        Ok(_) => Ok(false),
        Err(error) if error.cause == DriverFault::Moved => Ok(true),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_epochs_override_a_rolled_back_fence() {
        let users = |epochs: &[u64]| {
            epochs
                .iter()
                .map(|epoch| (*epoch, format!("fl.n.a.{epoch}")))
                .collect::<BTreeMap<_, _>>()
        };
        let watch_fence = |fence, epochs: &[u64]| {
            let state = state(fence, users(epochs));
            (state.epoch, state.holder)
        };
        assert_eq!(watch_fence(None, &[]), (0, Some(String::new())));
        assert_eq!(
            watch_fence(Some("41 pod a_1"), &[41]),
            (41, Some("pod a_1".to_owned()))
        );
        assert_eq!(watch_fence(Some("42 "), &[]), (42, Some(String::new())));
        assert_eq!(watch_fence(Some("40 x"), &[41]), (41, None));
        assert_eq!(watch_fence(None, &[41]), (41, None));
    }
}
