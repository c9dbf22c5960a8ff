//! Proves a boundary: audits users and durability on every node, then tests the guard on a canary.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::{Contract, GuardMode, LimitName, ObservedWriter, WritesPerEpoch},
    epoch::password_hash,
    util::text::{and_more, shorten},
};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Findings};
use fencedlock_store::{
    Examination, ExamineRequest, Fence, Owner, proof,
    proof::{ClaimForm, GuardScope, ProbeResults, Profile},
};
use redis::Value;

use super::{
    audit::{
        bypass,
        denials::{Denial, Lockout},
        fixes,
    },
    backend::{NodeAudit, Primary, Redis, admitted, fence},
    connection::{
        connections::Connections,
        error::RedisFailure,
        server::{RedisSession, args},
    },
    guard::{
        activate,
        activate::{FenceState, GuardConfig},
        names::RedisNames,
        persistence::UserStore,
    },
    monitor::users::Users,
    proof::canary::RedisCanary,
};

/// The TTL of the lock that gives one operator replica exclusive use of the canary.
const CANARY_LOCK_TTL: Duration = Duration::from_secs(20);
/// The interval between two attempts to take the canary.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

impl Redis {
    /// The guard's properties that the proof tests.
    const PROFILE: Profile = Profile {
        contract: Contract::AfterActivation,
        writes: WritesPerEpoch::Many,
        claim: ClaimForm::Identity,
        names_holder: true,
        judges: GuardScope::Everything,
        stays_on_connection: false,
    };

    /// Returns the findings, and the error if the audit completed but the repair or the proof did not.
    pub(super) async fn run_examination(
        &self,
        request: &ExamineRequest,
    ) -> Result<(Examination, Option<RedisFailure>), RedisFailure> {
        let (primary, mut session) = self.connect().await?;
        // Before and after the audit, because the server may change while it runs.
        self.compare_with_last_poll(&primary, &mut session).await;

        let mut examination = Examination::begun(
            Self::PROFILE,
            primary.topology.identity.clone(),
            self.guard_digest(),
        );

        if let Some(error) = session.user_management_error().await? {
            examination.findings.push(self.cannot_enforce(&error).await);
            // No grant waits for this boundary in mode Observe, so report the lock's owner as its fence.
            let owner = request
                .owner
                .as_ref()
                .filter(|_| self.mode == GuardMode::Observe);
            examination.fence = owner.map(|owner| Fence {
                epoch: owner.epoch,
                holder: owner.holder.clone(),
            });
            return Ok((examination, None));
        }

        let shared = match self.register(&primary, &mut session).await {
            Err(error) if primary.names.in_cluster => {
                examination.findings.add_notes([format!(
                    "could not check whether another write boundary of the lock guards keys of this \
                     cluster: {error}"
                )]);
                None
            }
            registered => registered?,
        };
        examination
            .findings
            .add(&FindingReason::TargetShared, shared);

        if self.mode == GuardMode::Enforce {
            self.examine_enforcing(&primary, &mut session, request, examination)
                .await
        } else {
            Ok((
                self.examine_observing(&primary, &mut session, request, examination)
                    .await?,
                None,
            ))
        }
    }

    /// A digest of the permissions and the keys that an owner's user gets.
    fn guard_digest(&self) -> String {
        let rights = self.template.rights.iter().copied();
        let keys = self.spec.keys.iter().map(String::as_str);
        fencedlock_core::util::digest::hash(rights.chain(keys))
    }

    /// The limit of a server on which the operator may not manage users.
    pub(super) async fn cannot_enforce(&self, error: &str) -> Finding {
        let detail = format!(
            "the operator may not create users on this server ({}). On your own server, grant the permissions \
             from fencedlock guard print. On a managed service fencedlock cannot install its guard: set mode: \
             Observe, so that no owner waits, and accept the limit",
            shorten(error, 120)
        );

        let rules: Vec<_> = fixes::operator_rules().collect();
        let grant = self
            .login()
            .await
            .map_or_default(|user| fixes::grant(&user, &rules));

        Finding::limit(LimitName::CannotEnforce, detail).with_removal(
            grant,
            "A managed service refuses this. On your own server, run it on every node.",
        )
    }

    /// Adds the bypasses and limits that follow from the writers on all nodes.
    pub(super) fn add_user_findings(
        &self,
        mut users: Vec<bypass::UserPermissions>,
        findings: &mut Findings,
    ) {
        users.sort_by(|a, b| a.name.cmp(&b.name));
        users.dedup();

        let exempt = self.exempt_users();
        let (bypasses, shared) = bypass::findings(&users, &exempt);
        findings.extend(bypasses);
        if !findings.has(&FindingReason::TargetShared) {
            findings.add(&FindingReason::TargetShared, shared);
        }

        findings.extend(bypass::default_user_limit(&users, &exempt));
    }

    fn exempt_users(&self) -> BTreeSet<&str> {
        self.spec
            .exempt_users
            .iter()
            .map(|exempt| exempt.user.as_str())
            .collect()
    }

    /// Lists the users that can write without the lock, and what mode Enforce would lack. Writes no file.
    async fn examine_observing(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
        request: &ExamineRequest,
        mut examination: Examination,
    ) -> Result<Examination, RedisFailure> {
        let owner = request.owner.as_ref();
        let exempt = self.exempt_users();
        let store = UserStore::inspect(session).await?;
        examination.fence = fence(&read_fence(session, &self.guard(primary), owner).await?);

        let NodeAudit {
            mut users,
            replay_risk,
            ..
        } = self.audit_node(primary, session).await?;
        self.compare_with_last_poll(primary, session).await;

        if owner
            .is_some_and(|owner| owner.holder.is_some() && password_hash(owner.holder()).is_none())
        {
            examination.findings.add_notes([
                "the current owner has no password hash in its Lease, so mode Enforce would not admit it: \
                 start it with fencedlock run"
                    .to_owned(),
            ]);
        }

        examination.findings.add_notes(
            store
                .predicted_risk()
                .or(replay_risk)
                .map(|risk| format!("mode Enforce would report FenceNotDurable: {risk}")),
        );
        examination
            .findings
            .add_notes(bypass::default_user_limit(&users, &exempt).map(|limit| limit.message));
        examination.findings.add_notes(store.notes());
        examination.findings.extend(store.unsaved_users(self.mode));

        // Workers log in as one of these users until the switch, so mode Observe only lists them.
        let (bypasses, _) = bypass::findings(&users, &exempt);
        examination
            .findings
            .extend(bypasses.into_iter().filter_map(Finding::into_advisory));

        users.retain(|user| !user.keys.is_empty() && !exempt.contains(user.name.as_str()));
        let connections = Connections::list(session).await?;
        examination.last_refused = users.split_first().map(|(user, others)| {
            format!(
                "writes are not counted; user {:?} ({} open connections){} may write the keys without the \
                 lock",
                shorten(&user.name, 40),
                connections.count(&user.name),
                and_more(others.len())
            )
        });

        self.with_canary_lock(primary, session).await?;
        Ok(Examination {
            observed_writers: users.iter().map(observed_writer).collect(),
            ..examination
        })
    }

    /// Repairs the guard if needed, audits every node, and probes the canary.
    async fn examine_enforcing(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
        request: &ExamineRequest,
        mut examination: Examination,
    ) -> Result<(Examination, Option<RedisFailure>), RedisFailure> {
        let guard = self.guard(primary);
        let owner = request.owner.as_ref();

        // A newly promoted server has not yet persisted the lockout.
        let is_unpersisted = guard.template.keeps
            && owner.is_some()
            && !read_fence(session, &guard, None).await?.is_persisted;
        let is_due = !examination.findings.has(&FindingReason::TargetShared)
            && (request.repair || !request.is_activated || is_unpersisted);
        // The audit runs even if the repair fails.
        let repaired = if is_due {
            self.repair(session, &guard, request).await
        } else {
            Ok(())
        };

        let state = read_fence(session, &guard, owner).await?;
        examination.fence = fence(&state);
        // Until the first activation in mode Enforce, the users that mode Observe left open are no
        // alteration.
        let altered = self
            .describe_alteration(&state, owner)
            .filter(|_| repaired.is_ok() || request.is_activated);
        examination
            .findings
            .add(&FindingReason::GuardAltered, altered);

        self.audit(primary, session, &state, owner, &mut examination)
            .await?;
        self.compare_with_last_poll(primary, session).await;

        let proved = match repaired {
            Ok(()) => {
                self.prove(primary, session, &state, owner, &mut examination)
                    .await
            }
            failed => failed,
        };
        Ok((examination, proved.err()))
    }

    /// Finds bypasses, limits and durability risks on every node.
    async fn audit(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
        state: &FenceState,
        owner: Option<&Owner>,
        examination: &mut Examination,
    ) -> Result<(), RedisFailure> {
        let store = UserStore::inspect(session).await?;
        let risk = if state.is_saved || !self.template.keeps {
            store.predicted_risk()
        } else {
            store.save(session).await?.risk()
        };
        examination.findings.add_notes(store.notes());

        let NodeAudit {
            mut users,
            replay_risk,
            ..
        } = self.audit_node(primary, session).await?;

        // Each server has users of its own.
        let current_owner = owner
            .map(admitted)
            .filter(|owner| owner.epoch == state.epoch);
        let lockouts = self
            .lock_out_on_other_nodes(
                primary,
                &self.guard(primary),
                state.epoch,
                current_owner.as_ref(),
                true,
            )
            .await;

        let replication = primary.replication(!lockouts.failed_nodes.is_empty());
        self.replication.record(replication);

        examination.findings.add(
            &FindingReason::NotDurable,
            risk.or(replay_risk).or(lockouts.not_durable),
        );
        if !examination.findings.has(&FindingReason::NotDurable) {
            examination.findings.extend(store.unsaved_users(self.mode));
        }

        users.extend(lockouts.users);
        self.add_user_findings(users, &mut examination.findings);

        if let Some((node, others)) = lockouts.failed_nodes.split_first() {
            let limit = failover_limit(primary, node, others);
            examination.findings.push(limit);
        }

        Ok(())
    }

    /// Counts the refusals of former owners, and reports an application that is locked out.
    async fn add_denials(
        &self,
        session: &mut RedisSession,
        examination: &mut Examination,
    ) -> Result<(), RedisFailure> {
        let denials = Denial::read_all(session).await?;
        let users = Users::parse(&session.query::<Vec<String>>(&args(["ACL", "LIST"])).await?);

        let (refused, last) = refusals(&denials, &self.names);
        examination.refused = Some(refused);
        examination.last_refused = last;

        let lockout = Lockout::find(&denials, &users.restricted, &self.names, &self.spec.keys);
        // The status will show this result, so the next poll must be compared with it.
        self.polled.update_lockout(lockout.as_ref());
        examination
            .findings
            .extend(lockout.map(|lockout| lockout.problem().into()));
        Ok(())
    }

    /// Runs the probes on the canary, and checks that the owner's user matches the canary's.
    async fn prove(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
        state: &FenceState,
        owner: Option<&Owner>,
        examination: &mut Examination,
    ) -> Result<(), RedisFailure> {
        self.add_denials(session, examination).await?;
        if examination.findings.has(&FindingReason::GuardAltered) {
            return Ok(());
        }

        let (expected, answers) = self.with_canary_lock(primary, session).await?;
        let differs = |state: &FenceState| has_other_rules(state, expected.as_ref());

        if let Some(owner) = owner.filter(|_| differs(state)) {
            // Server versions format the same permissions differently. Reapply them, and count only a
            // remaining difference.
            self.move_fence(owner, true).await?;
            if differs(&read_fence(session, &self.guard(primary), Some(owner)).await?) {
                let user = self.names.user(owner.epoch);
                return Err(RedisFailure::refused(format!(
                    "the server gives user {user:?} different permissions than the operator set"
                )));
            }
        }

        examination.answers = Some(answers);
        Ok(())
    }

    /// Repairs the users after an external change or a change of the spec.
    async fn repair(
        &self,
        session: &mut RedisSession,
        guard: &GuardConfig<'_>,
        request: &ExamineRequest,
    ) -> Result<(), RedisFailure> {
        let Some(owner) = &request.owner else {
            let state = read_fence(session, guard, None).await?;
            return activate::lock_out_on_node(session, guard, state.epoch, None)
                .await
                .map(drop);
        };
        self.move_fence(owner, request.repair).await.map(drop)
    }

    /// Tests the guard on the canary, excluding other operator replicas meanwhile. Also returns the rules of
    /// an owner's user.
    async fn with_canary_lock(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
    ) -> Result<(Option<activate::UserRules>, ProbeResults), RedisFailure> {
        let started = Instant::now();
        let lock_key = primary.names.canary().key("turn");
        let acquire = args([
            "SET",
            &lock_key,
            "taken",
            "NX",
            "PX",
            &CANARY_LOCK_TTL.as_millis().to_string(),
        ]);

        while session.query::<Option<String>>(&acquire).await?.is_none() {
            if started.elapsed() > CANARY_LOCK_TTL {
                return Err(RedisFailure::unreachable(
                    "timed out waiting for another operator replica to finish testing this boundary"
                        .to_owned(),
                ));
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }

        let result = self.test_canary(primary).await;
        session.query::<Value>(&args(["DEL", &lock_key])).await?;
        result
    }

    async fn test_canary(
        &self,
        Primary { server, names, .. }: &Primary,
    ) -> Result<(Option<activate::UserRules>, ProbeResults), RedisFailure> {
        let secret = fencedlock_client::random::random_bytes::<32>()
            .map_err(|error| RedisFailure::refused(error.to_string()))?;
        let mut canary = RedisCanary::new(
            server,
            names,
            &self.template,
            fencedlock_core::util::digest::hex(&secret),
            server.session().await?,
        );

        canary.clear().await?;
        // A takeover fails here, in either mode, if the operator lacks a command that locks out former
        // owners.
        canary.rules(1).await?;
        let rules = canary.rules(2).await?;

        let refuses = self.mode == GuardMode::Enforce;
        let answers = if refuses {
            proof::run::run(&mut canary, &Self::PROFILE, &proof::run::id()).await
        } else {
            ProbeResults::default()
        };

        canary.clear().await?;
        Ok((rules, answers))
    }

    /// Describes how the guard differs from the one that the operator installed.
    fn describe_alteration(&self, state: &FenceState, owner: Option<&Owner>) -> Option<String> {
        let next_step = "The operator will repair the guard";
        if let Some(user) = state.former_owner() {
            return Some(format!(
                "user {user:?} of a former owner exists again: it was recreated, or the server's users \
                 were restored. {next_step}"
            ));
        }

        let owner = owner?;
        let rules = state.rules.as_ref()?;
        let is_intact = rules.admits(password_hash(owner.holder())?, &self.spec.keys);
        let user = self.names.user(owner.epoch);
        (!is_intact).then(|| {
            format!("the password or the keys of the current owner's user {user:?} were changed. {next_step}")
        })
    }
}

/// The limit for the nodes on which former owners could not be locked out: `node`, and any `others`.
fn failover_limit(primary: &Primary, node: &str, others: &[String]) -> Finding {
    let detail = format!(
        "{node}{} may still admit a former owner, and could take over the keys: allow the operator \
                 to connect and log in to every node{}",
        and_more(others.len()),
        if primary.names.in_cluster {
            "; remove a permanently lost node with CLUSTER FORGET"
        } else {
            ""
        }
    );
    Finding::limit(LimitName::FailoverMayForget, detail)
}

/// Reads the fence, the lock's users and the owner's rules.
async fn read_fence(
    session: &mut RedisSession,
    guard: &GuardConfig<'_>,
    owner: Option<&Owner>,
) -> Result<FenceState, RedisFailure> {
    let state = activate::watch_fence(session, guard, owner.map(|owner| owner.epoch.get())).await?;
    activate::unwatch(session).await?;
    Ok(state)
}

/// Whether the owner's user has other permissions than `expected`. False if either is unknown.
fn has_other_rules(state: &FenceState, expected: Option<&activate::UserRules>) -> bool {
    state
        .rules
        .as_ref()
        .zip(expected)
        .is_some_and(|(rules, expected)| rules.differs(expected))
}

/// Redis does not count writes by user, so the entry has no count and no time.
fn observed_writer(user: &bypass::UserPermissions) -> ObservedWriter {
    ObservedWriter {
        role: shorten(&user.name, 128),
        target: Some(shorten(&user.keys.join(" "), 128)),
        count: None,
        last_at: None,
    }
}

/// Counts the refused logins of the lock's owners that remain in `ACL LOG`, and describes the latest.
fn refusals(denials: &[Denial], names: &RedisNames) -> (u64, Option<String>) {
    let logins: Vec<_> = denials
        .iter()
        .filter(|denial| denial.reason == "auth" && names.epoch_of(&denial.user).is_some())
        .collect();
    let last = logins
        .first()
        .map(|denial| format!("user {} from {}, at login", denial.user, denial.address));
    (logins.iter().map(|denial| denial.count).sum(), last)
}
