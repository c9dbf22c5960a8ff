//! Decides from a boundary's status in mode Observe whether mode Enforce would refuse legitimate writers.
//!
//! Start with [`assess`].

use std::time::Duration;

use fencedlock_core::{
    api::{
        BoundaryType, FencedLockStatus, LimitName, Observed, ObservedWriter, ProofSchedule, Reason,
        ServiceAccountBoundary, UnlistedWriters, Verdict, WriteBoundary, WriteBoundaryStatus,
        conditions::{boundary as on_boundary, find},
        kinds::ObserveBehaviour,
    },
    util::text::{age, examples},
};
use k8s_openapi::jiff::Timestamp;

pub use crate::observe::readiness_outcome::Readiness;
use crate::{
    conditions::observing::LIST_OR_REVOKE,
    observe::{
        counts_reset::CountsReset,
        trial::{self, Trial},
    },
};

/// The time within which the operator publishes the first write that it would refuse.
const FIRST_COUNT_DELAY: Duration = Duration::from_secs(15);
/// The same for later writes, whose count is refreshed once a minute.
const LATER_COUNT_DELAY: Duration = Duration::from_secs(75);
/// The time after a reset in which writes may be published late: a poll may report those before the reset up to a
/// minute after it, and reports the next ones a minute after that.
const RESET_DELAY: Duration = Duration::from_secs(135);
/// The number of role and table pairs that a status can list.
const MAX_WRITERS: usize = 16;

const OWNER_LOGIN: &str = "Check that each worker logs in with REDIS_URL, or with FENCEDLOCK_REDIS_USERNAME and \
                           FENCEDLOCK_REDIS_PASSWORD if they are set";

pub struct ReadinessInput<'a> {
    pub boundary: &'a WriteBoundary,
    pub lock: &'a FencedLockStatus,
    /// For a ServiceAccount boundary, what its pods show, or why they could not be read.
    pub trial: Option<&'a Result<Trial, String>>,
    /// Writes that are older than this are ignored.
    pub since: Option<Duration>,
    pub now: Timestamp,
}

impl ReadinessInput<'_> {
    fn last_claim_at(&self) -> Option<Timestamp> {
        Some(self.boundary.status.as_ref()?.last_claim_at.as_ref()?.0)
    }
}

/// Returns `None` unless the boundary is in mode Observe.
pub fn assess(input: &ReadinessInput<'_>) -> Option<Readiness> {
    let boundary = input.boundary;
    let readiness = boundary
        .spec
        .observes()
        .then(|| match working_guard(input) {
            Err(cause) => Readiness::Unknown(cause),
            Ok(status) => from_observation(input, status),
        })?;

    let has_bypass = boundary
        .status
        .as_ref()
        .is_some_and(|status| status.reason() == Some(Reason::BypassFound));

    Some(match readiness {
        Readiness::Safe(_) if has_bypass => Readiness::Unknown(
            "the guard can be bypassed (BypassFound): remove the bypass first".to_owned(),
        ),
        readiness => readiness,
    })
}

/// The status, if it describes an installed guard of the current spec.
fn working_guard<'a>(input: &ReadinessInput<'a>) -> Result<&'a WriteBoundaryStatus, String> {
    let WriteBoundary {
        metadata, status, ..
    } = &input.boundary;
    let status = status
        .as_ref()
        .filter(|status| status.observed_generation == metadata.generation);
    let status = status.ok_or("the operator has not evaluated this spec: check that it runs")?;

    if input.lock.verdict == Some(Verdict::Invalid) {
        return Err("the lock is Invalid: fix that first".to_owned());
    }

    let message =
        |type_| find(&status.conditions, type_).map(|condition| condition.message.clone());
    if !matches!(
        status.reason(),
        Some(Reason::Observing | Reason::BypassFound)
    ) {
        return Err(message(on_boundary::PROVEN).unwrap_or_default());
    }

    match find(&status.conditions, on_boundary::GUARD_INSTALLED) {
        Some(installed) if installed.status == "True" => Ok(status),
        _ => Err(
            "the guard is not installed yet: see the boundary's condition GuardInstalled"
                .to_owned(),
        ),
    }
}

fn from_observation(input: &ReadinessInput<'_>, status: &WriteBoundaryStatus) -> Readiness {
    let mut problems = status.problems.iter();
    if problems.any(|problem| problem.reason == Reason::TargetShared) {
        return Readiness::Unknown(
            "another lock's workers write its tables with the same role (TargetShared): fix that first".to_owned(),
        );
    }

    let spec = &input.boundary.spec;
    let lists_users =
        |type_: &BoundaryType| type_.kind().observation == ObserveBehaviour::ListsUsers;
    if let Some(account) = spec.account_settings() {
        for_account(input, status, account)
    } else if let Some(store) = spec.declared_types().find(lists_users) {
        from_listed_users(store, status)
    } else if spec.observes_by(ObserveBehaviour::WarnsWriters) {
        Readiness::Unknown(
            "the API server does not count writes: check that no writer gets a warning from fencedlock"
                .to_owned(),
        )
    } else {
        from_counts(input, status)
    }
}

fn for_account(
    input: &ReadinessInput<'_>,
    status: &WriteBoundaryStatus,
    account: &ServiceAccountBoundary,
) -> Readiness {
    match (input.trial, find(&status.conditions, on_boundary::WARNINGS_ACTIVE)) {
        (Some(Ok(trial)), Some(warnings)) => trial::assess(account, warnings.last_transition_time.0, trial),
        (Some(Err(cause)), _) => Readiness::Unknown(cause.clone()),
        (None, _) => Readiness::Unknown("the controller's pods were not read".to_owned()),
        (_, None) => Readiness::Unknown(
            "the operator has not confirmed that the API server warns the pods: try again in a minute, and \
             check that the operator is up to date"
                .to_owned(),
        ),
    }
}

/// Mode Enforce takes no permission from an existing user, so it would refuse none of them.
fn from_listed_users(store: BoundaryType, status: &WriteBoundaryStatus) -> Readiness {
    let writers = status
        .observed
        .iter()
        .flat_map(|observed| &observed.writers);
    let users: Vec<_> = writers.map(|writer| format!("{:?}", writer.role)).collect();

    Readiness::Unknown(if users.is_empty() {
        format!("{store} does not count writes. {OWNER_LOGIN}")
    } else {
        format!(
            "{store} does not count writes. Mode Enforce reports these users as bypasses, because they can \
             write the keys without the lock: {}. Find out which applications use them. {OWNER_LOGIN}",
            users.join(", ")
        )
    })
}

/// Describes the logins that may write and would be refused, whether or not they have written.
fn unlisted_logins(input: &ReadinessInput<'_>, status: &WriteBoundaryStatus) -> Option<String> {
    let condition = find(&status.conditions, on_boundary::WRITERS_LISTED)
        .filter(|condition| condition.status != "True")?;

    // Without a list, the condition says why the logins are not known.
    let Some(UnlistedWriters { count, names, .. }) =
        &input.boundary.status.as_ref()?.unlisted_writers
    else {
        return Some(format!("unlisted logins: {}", condition.message));
    };

    let quoted: Vec<_> = names.iter().map(|name| format!("{name:?}")).collect();
    Some(format!(
        "these logins, which may write: {}. {LIST_OR_REVOKE}",
        examples(&quoted, *count as usize, usize::MAX)
    ))
}

fn from_counts(input: &ReadinessInput<'_>, status: &WriteBoundaryStatus) -> Readiness {
    let unknown = |cause: &str| Readiness::Unknown(cause.to_owned());
    let counted = status
        .observed
        .as_ref()
        .and_then(|observed| refused_writers(input, observed));
    let refused: Vec<_> = counted
        .into_iter()
        .chain(unlisted_logins(input, status))
        .collect();
    if !refused.is_empty() {
        return Readiness::WouldRefuse(refused.join(". It would also refuse "));
    }

    let Some(Observed {
        counted_at: Some(counted_at),
        ..
    }) = &status.observed
    else {
        return unknown(
            "this guard has not counted the writes that it would refuse: see status.observed",
        );
    };

    let Some(other_writers) = other_writers_note(input, status) else {
        return unknown(
            "the operator has not checked which logins may write: check that it is up to date",
        );
    };

    let reset = CountsReset::of(input.boundary);
    if let Some(cause) = reason_to_doubt_count(input, status, counted_at.0, reset) {
        return Readiness::Unknown(cause);
    }

    let now = input.now;
    let counted = age(counted_at.0, now);
    let period = match reset {
        Some(reset) => format!("since the reset {} ago", age(reset.at, now)),
        None => "so far".to_owned(),
    };
    let period = if input.since.is_some() {
        "within --since"
    } else {
        &period
    };

    Readiness::Safe(format!(
        "no write {period} would have been refused (counted {counted} ago). {other_writers}"
    ))
}

/// What mode Enforce means for writers that were not counted. `None` if the logins were not compared with the spec.
fn other_writers_note(input: &ReadinessInput<'_>, status: &WriteBoundaryStatus) -> Option<String> {
    if input.boundary.spec.only_checks_transactions() {
        let note = "Mode Enforce refuses only the checked transactions of former owners, and no other writer";
        return Some(note.to_owned());
    }

    let logins = find(&status.conditions, on_boundary::WRITERS_LISTED)?;
    Some(format!(
        "{}. Make sure that everything that writes indirectly, as through a function, a trigger, a scheduled \
             event or a view, has run",
        logins.message
    ))
}

/// Why a count of zero does not show that mode Enforce is safe: it is old, no worker has written, or it may lag.
fn reason_to_doubt_count(
    input: &ReadinessInput<'_>,
    status: &WriteBoundaryStatus,
    counted_at: Timestamp,
    reset: Option<CountsReset>,
) -> Option<String> {
    let max_age = ProofSchedule::max_age_of(input.boundary.spec.proof.as_ref());
    if is_older(counted_at, max_age, input.now) {
        let counted = age(counted_at, input.now);
        return Some(format!(
            "the count is {counted} old: check that the operator runs"
        ));
    }

    let has_had_owner = status
        .fence
        .as_ref()
        .is_some_and(|fence| !fence.holder.is_empty())
        || status.keys.is_some_and(|keys| keys.estimated_count > 0);
    if !has_had_owner
        || status
            .limits
            .iter()
            .any(|limit| limit.name == LimitName::NoClaimSeen)
    {
        return Some(
            "no worker has been seen since the guard was installed: let one run and write"
                .to_owned(),
        );
    }

    if reset.is_some_and(|reset| !reset.precedes(input.last_claim_at())) {
        return Some(
            "no worker has been seen since the reset: let one write, and allow a minute for that to show"
                .to_owned(),
        );
    }

    let seconds = seconds_until_counted(input, status, reset)?;
    Some(format!(
        "the latest writes may not be counted yet: try again in {seconds}s"
    ))
}

/// The time until the counts include the first writes of the latest owner, and those since a reset. `None` if they do.
fn seconds_until_counted(
    input: &ReadinessInput<'_>,
    status: &WriteBoundaryStatus,
    reset: Option<CountsReset>,
) -> Option<u64> {
    let now = input.now;
    let has_counted = status
        .observed
        .as_ref()
        .is_some_and(|observed| observed.would_refuse > Some(0));
    // This may be the first run since the reset, which is the only evidence.
    let has_recent_claim = input
        .last_claim_at()
        .is_some_and(|claimed| !is_older(claimed, LATER_COUNT_DELAY, now));
    let delay = if has_counted || reset.is_some() && has_recent_claim {
        LATER_COUNT_DELAY
    } else {
        FIRST_COUNT_DELAY
    };

    let activated = status
        .fence
        .as_ref()
        .and_then(|fence| fence.activated_at.as_ref());
    let waits = [
        activated.map(|at| (at.0, delay)),
        reset.map(|reset| (reset.at, RESET_DELAY)),
    ];

    let pending = waits
        .into_iter()
        .flatten()
        .filter(|&(start, delay)| !is_older(start, delay, now));
    pending
        .map(|(start, delay)| {
            delay
                .as_secs()
                .saturating_add_signed(start.duration_since(now).as_secs())
                .max(1)
        })
        .max()
}

/// Describes the counted writers, unless all of them are known to have stopped before `since`.
fn refused_writers(input: &ReadinessInput<'_>, observed: &Observed) -> Option<String> {
    let describe = |writer: &ObservedWriter| match &writer.target {
        Some(target) => format!("{} on {target}", writer.role),
        None => writer.role.clone(),
    };

    let mut writers: Vec<_> = observed
        .writers
        .iter()
        .filter(|writer| !has_stopped(input, observed, writer))
        .map(describe)
        .collect();

    let has_unlisted = observed.writers.len() >= MAX_WRITERS
        || observed.writers.is_empty() && observed.would_refuse.is_some_and(|count| count > 0);
    writers.extend(has_unlisted.then(|| "writers that are not listed".to_owned()));

    let spec = &input.boundary.spec;
    let remedy = if spec.only_checks_transactions() {
        ". These workers went on after another had taken their key. That is what mode Enforce is for, unless \
         the lock lets several workers hold one key. fencedlock reset-counts discards these counts"
    } else if spec.declares(|kind| kind.guards_tables) {
        ". Give workers the claim, and list other roles in sharedWith. Then run fencedlock reset-counts"
    } else {
        ""
    };

    (!writers.is_empty()).then(|| writers.join(", ") + remedy)
}

/// Whether the count shows that the writer's last write lies further back than `since`.
fn has_stopped(input: &ReadinessInput<'_>, observed: &Observed, writer: &ObservedWriter) -> bool {
    let last = writer.last_at.as_ref().zip(input.since);

    // Nothing is known of the time after the count, and a count can lag behind the writes.
    let counted_at = observed
        .counted_at
        .as_ref()
        .map_or(input.now, |counted| counted.0);
    last.is_some_and(|(last, since)| is_older(last.0, since.max(LATER_COUNT_DELAY), counted_at))
}

fn is_older(time: Timestamp, age: Duration, now: Timestamp) -> bool {
    Duration::try_from(now.duration_since(time)).is_ok_and(|elapsed| elapsed > age)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Assesses a quiet PostgreSQL boundary at 12:00, after replacing one of its fields.
    fn assess_with(pointer: &str, value: Value, since: Option<Duration>) -> Option<Readiness> {
        assess_with_all([(pointer, value)], since)
    }

    fn assess_with_all<const N: usize>(
        edits: [(&str, Value); N],
        since: Option<Duration>,
    ) -> Option<Readiness> {
        let condition = |type_: &str, status: &str| {
            json!({"type": type_, "status": status, "reason": "R", "message": "the cause",
                "lastTransitionTime": "2026-12-01T11:00:00Z"})
        };
        let mut boundary = json!({"metadata": {"generation": 2},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Observe"},
            "status": {"observedGeneration": 2, "reason": "Observing", "limits": [], "lastClaimAt": null,
                "conditions": [condition("GuardInstalled", "True"), condition("Proven", "False"),
                    condition("WritersListed", "True")],
                "fence": {"epoch": 1, "holder": "w", "activatedAt": "2026-12-01T11:00:00Z"},
                "observed": {"wouldRefuse": 0, "countedAt": "2026-12-01T11:59:00Z", "writers": []}}});
        for (pointer, value) in edits {
            *boundary.pointer_mut(pointer).unwrap() = value;
        }
        let boundary = serde_json::from_value(boundary).unwrap();
        let now = "2026-12-01T12:00:00Z".parse().unwrap();
        let lock = &FencedLockStatus::default();
        assess(&ReadinessInput {
            boundary: &boundary,
            lock,
            trial: None,
            since,
            now,
        })
    }

    #[test]
    fn a_zero_count_is_safe_only_with_current_evidence() {
        assert!(matches!(
            assess_with("/spec/mode", json!("Observe"), None),
            Some(Readiness::Safe(_))
        ));
        assert_eq!(assess_with("/spec/mode", json!("Enforce"), None), None);
        for (pointer, value, cause) in [
            ("/metadata/generation", json!(3), "has not evaluated"),
            ("/status/reason", json!("Inconclusive"), "the cause"),
            (
                "/status/conditions/0/status",
                json!("Unknown"),
                "not installed",
            ),
            ("/status/observed/countedAt", Value::Null, "has not counted"),
            (
                "/status/observed/countedAt",
                json!("2026-12-01T11:30:00Z"),
                "30m old",
            ),
            (
                "/status/conditions/2/type",
                json!("Other"),
                "has not checked which logins",
            ),
            ("/status/fence", Value::Null, "no worker"),
            (
                "/status/limits",
                json!([{"name": "NoClaimSeen", "detail": "", "accepted": false}]),
                "no worker",
            ),
            (
                "/status/fence/activatedAt",
                json!("2026-12-01T11:59:50Z"),
                "try again in 5s",
            ),
        ] {
            let readiness = assess_with(pointer, value, None);
            assert!(
                matches!(&readiness, Some(Readiness::Unknown(text)) if text.contains(cause)),
                "{pointer}: {readiness:?}"
            );
        }
    }

    #[test]
    fn a_reset_is_safe_after_a_claim_once_later_writes_would_have_been_counted() {
        let time = |minutes: &str| format!("2026-12-01T11:{minutes}Z");
        for (reset, activated, claimed, expected) in [
            (
                "50:00",
                "00:00",
                None,
                "unknown: no worker has been seen since the reset",
            ),
            (
                "50:00",
                "00:00",
                Some("50:00"),
                "unknown: no worker has been seen since the reset",
            ),
            (
                "50:00",
                "00:00",
                Some("50:01"),
                "safe: no write since the reset",
            ),
            ("59:00", "00:00", Some("59:10"), "try again in 75s"),
            ("58:00", "00:00", Some("59:10"), "try again in 15s"),
            ("58:00", "59:30", Some("59:40"), "try again in 45s"),
            // A job that runs every minute always has a new owner.
            (
                "50:00",
                "59:30",
                Some("55:00"),
                "safe: no write since the reset",
            ),
        ] {
            let annotations = json!({"fencedlock.dev/counts-reset": format!("5@{}", time(reset))});
            let edits = [
                (
                    "/metadata",
                    json!({"generation": 2, "annotations": annotations}),
                ),
                ("/status/fence/activatedAt", json!(time(activated))),
                ("/status/lastClaimAt", json!(claimed.map(time))),
            ];
            let text = match assess_with_all(edits, None) {
                Some(Readiness::Safe(text)) => format!("safe: {text}"),
                Some(Readiness::Unknown(text)) => format!("unknown: {text}"),
                other => panic!("{other:?}"),
            };
            assert!(
                text.contains(expected),
                "{reset} {activated} {claimed:?}: {text}"
            );
        }
    }

    #[test]
    fn stores_that_count_nothing_are_never_safe_and_say_what_to_check() {
        let connection = json!({"secretKeyRef": {"name": "redis", "key": "url"}});
        for (type_, field, details, advice) in [
            (
                "Redis",
                "redis",
                json!({"connection": connection, "keys": ["a:*"]}),
                "logs in with REDIS_URL",
            ),
            (
                "Kubernetes",
                "kubernetes",
                json!({"claim": "Annotation", "targets": []}),
                "gets a warning",
            ),
        ] {
            let spec =
                json!({"lockRef": {"name": "a"}, "type": type_, "mode": "Observe", field: details});
            let readiness = assess_with("/spec", spec, None);
            assert!(
                matches!(&readiness, Some(Readiness::Unknown(text)) if text.contains(advice)),
                "{type_}: {readiness:?}"
            );
        }
    }

    #[test]
    fn checked_transactions_need_no_list_of_logins() {
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Observe", "postgres": {}});
        let with = |edit| {
            assess_with_all(
                [
                    ("/spec", spec.clone()),
                    ("/status/conditions/2/type", json!("Other")),
                    edit,
                ],
                None,
            )
        };
        let quiet = with(("/status/observed/wouldRefuse", json!(0)));
        assert!(
            matches!(&quiet, Some(Readiness::Safe(text)) if text.contains("no other writer")),
            "{quiet:?}"
        );
        let stale = with(("/status/observed/writers", json!([{"role": "app"}])));
        assert!(
            matches!(&stale, Some(Readiness::WouldRefuse(text)) if text.starts_with("app. These workers went on")),
            "{stale:?}"
        );
    }

    #[test]
    fn an_unlisted_login_is_refused_although_nothing_was_counted() {
        let readiness = assess_with(
            "/status/conditions/2/status",
            json!("False"),
            Some(Duration::ZERO),
        );
        assert_eq!(
            readiness,
            Some(Readiness::WouldRefuse(
                "unlisted logins: the cause".to_owned()
            ))
        );
    }

    #[test]
    fn only_dated_writes_can_be_ignored() {
        let writers =
            json!([{"role": "web", "target": "public.t", "lastAt": "2026-12-01T11:30:00Z"}]);
        let with_since =
            |minutes| assess_with("/status/observed/writers", writers.clone(), minutes);
        let refused = Some(Readiness::WouldRefuse("web on public.t".to_owned()));
        assert_eq!(with_since(None), refused);
        assert_eq!(with_since(Some(Duration::from_mins(40))), refused);
        assert!(matches!(
            with_since(Some(Duration::from_mins(20))),
            Some(Readiness::Safe(_))
        ));
        let active =
            json!([{"role": "web", "target": "public.t", "lastAt": "2026-12-01T11:59:00Z"}]);
        assert_eq!(
            assess_with(
                "/status/observed/writers",
                active,
                Some(Duration::from_secs(30))
            ),
            refused
        );
        assert_eq!(
            assess_with(
                "/status/observed/wouldRefuse",
                json!(3),
                Some(Duration::ZERO)
            ),
            Some(Readiness::WouldRefuse(
                "writers that are not listed".to_owned()
            ))
        );
    }
}
