//! The history of refused writes in `status.refusals`, and the problem of an application that is locked out.
//!
//! A former owner that was refused shows that the guard works, so it is only history. Writes without a claim are
//! a problem until they stop. Neither affects a verdict. Start with [`history`] and [`lockout`].

use std::cmp::Reverse;

use fencedlock_core::{
    api::{
        FencedLock, Fix, Problem, Reason, RefusalCause, RefusalGroup, SqlTables, WriteBoundary,
        WriteBoundaryStatus,
    },
    epoch::Epoch,
    util::text::plural,
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// The pause that ends a group of refusals, and with it a lock-out.
pub const QUIET_PERIOD: SignedDuration = SignedDuration::from_mins(10);
/// The schema's limits.
const MAX_GROUPS: usize = 8;
const MAX_LOGINS: usize = 4;
/// The caution of the fix that switches to mode Observe. That fix is offered if the refused login is unknown, or is a
/// worker's, whose lasting remedy is a change to its own deployment.
const STOPS_ENFORCING: &str = "Mode Observe ends the outage and records who writes, but former owners can then write \
                               too. Switch back once every worker sends its claim.";
/// The same for a controller.
const STOPS_FENCING_PODS: &str = "Mode Observe ends the outage, but former leaders can then write too. Switch back \
                                  once a pod holds the Lease.";

/// A group of refusals at one of a lock's boundaries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryEntry<'a> {
    pub boundary: &'a str,
    pub group: &'a RefusalGroup,
    /// The result of [`describe`].
    pub text: String,
}

/// A lock's history of refusals, latest first, from the name and `status.refusals` of each boundary.
pub fn history<'a>(
    boundaries: impl IntoIterator<Item = (&'a str, &'a [RefusalGroup])>,
) -> Vec<HistoryEntry<'a>> {
    let entries = boundaries.into_iter().flat_map(|(boundary, groups)| {
        groups.iter().map(move |group| HistoryEntry {
            boundary,
            group,
            text: describe(group),
        })
    });

    let mut entries: Vec<_> = entries.collect();
    entries.sort_by_key(|entry| Reverse(entry.group.last_at.as_ref().map(|time| time.0)));
    entries
}

/// Describes a group, as in `2 writes of a former owner during epoch 7, by "app"`.
pub fn describe(group: &RefusalGroup) -> String {
    let writes = plural(usize::try_from(group.count).unwrap_or(usize::MAX), "write");
    let cause = match group.cause {
        RefusalCause::FormerOwner => "of a former owner",
        RefusalCause::NoClaim => "without a claim",
        RefusalCause::Unknown => "of a former owner or without a claim",
    };
    let epoch = group
        .epoch
        .map_or_default(|epoch| format!(" during epoch {epoch}"));

    format!("{writes} {cause}{epoch}{}", by_logins(group))
}

fn by_logins(group: &RefusalGroup) -> String {
    let names: Vec<_> = group
        .logins
        .iter()
        .map(|login| format!("{login:?}"))
        .collect();

    if names.is_empty() {
        String::new()
    } else {
        format!(", by {}", names.join(", "))
    }
}

/// The time from which a further refusal begins a new group.
fn end_of(group: &RefusalGroup) -> Option<Timestamp> {
    group.last_at.as_ref()?.0.checked_add(QUIET_PERIOD).ok()
}

/// Adds new refusals to a boundary's groups. Returns whether they are news: they begin a group, or add a login.
pub fn record(groups: &mut Vec<RefusalGroup>, mut new: RefusalGroup) -> bool {
    let now = new.last_at.as_ref().map(|time| time.0);
    let is_continued = |group: &RefusalGroup| {
        (group.cause, group.epoch) == (new.cause, new.epoch) && end_of(group) > now
    };

    let mut is_news = true;
    if let Some(earlier) = groups
        .iter()
        .position(is_continued)
        .map(|index| groups.remove(index))
    {
        new.count = new
            .count
            .saturating_add(earlier.count)
            .min(Epoch::MAX_VALUE);

        let added: Vec<_> = new
            .logins
            .drain(..)
            .filter(|login| !earlier.logins.contains(login))
            .collect();
        new.logins = earlier
            .logins
            .iter()
            .cloned()
            .chain(added)
            .take(MAX_LOGINS)
            .collect();
        is_news = new.logins != earlier.logins;
    }

    groups.insert(0, new);
    groups.truncate(MAX_GROUPS);
    is_news
}

/// The problem of a boundary that is refusing writes without a claim, and the time at which it clears.
///
/// The message has no count and no time, so that further refusals do not rewrite the lock's status.
pub fn lockout(
    boundary: &WriteBoundary,
    groups: &[RefusalGroup],
    now: Timestamp,
) -> Option<(Problem, Timestamp)> {
    let tables = boundary
        .spec
        .sql_tables()
        .filter(|_| !boundary.spec.observes())?;
    let group = groups
        .iter()
        .find(|group| group.cause == RefusalCause::NoClaim)?;
    let until = end_of(group).filter(|end| *end > now)?;

    let field = tables.field;
    let is_shared = tables.is_shared();
    let other_writers = if is_shared {
        format!("add its login to {field}.sharedWith")
    } else {
        format!("declare the tables in {field}.sharedTables, and its login in sharedWith")
    };
    let message = format!(
        "an application is locked out: the guard refuses writes without a claim{}. If it is a worker, start it with \
         fencedlock run or a worker library. If it needs no lock, {other_writers}. This clears {} minutes after the \
         last such write",
        by_logins(group),
        QUIET_PERIOD.as_mins()
    );

    let fix = sharing(tables, &group.logins).or_else(|| {
        Fix::spec(&json!({"mode": "Observe"})).map(|fix| fix.with_caution(STOPS_ENFORCING))
    });
    Some((
        Problem::new(Reason::WritesWithoutClaim, message).with_fix(fix),
        until,
    ))
}

/// The problem to report if a ServiceAccount boundary refuses running pods while none is elected. `None` for a boundary
/// that cannot.
///
/// The message names no pod, so that replacing one does not rewrite the lock's status.
pub fn controller_lockout(boundary: &WriteBoundary, lock: &FencedLock) -> Option<Problem> {
    let spec = &boundary.spec;
    let account = spec.service_account.as_ref().filter(|_| !spec.observes())?;
    let lease = lock.spec.coordinator.lease.as_ref()?;
    let namespace = lock.metadata.namespace.as_deref()?;

    let message = format!(
        "the controller is locked out: no pod of ServiceAccount {}/{} holds Lease {namespace}/{}, so the guard \
         refuses their writes. Switch on the controller's leader election, with that Lease. If it is on, read the \
         pods' logs: a write that must precede the election needs an entry in spec.serviceAccount.exceptions. This \
         clears when a pod is elected",
        lease.pod_namespace.as_deref().unwrap_or(namespace),
        account.name,
        lease.name
    );

    let fix =
        Fix::spec(&json!({"mode": "Observe"})).map(|fix| fix.with_caution(STOPS_FENCING_PODS));
    Some(Problem::new(Reason::WritesWithoutClaim, message).with_fix(fix))
}

/// The lock-out that a status reports, if any.
pub fn recorded_lockout(status: &WriteBoundaryStatus) -> Option<&Problem> {
    status
        .problems
        .iter()
        .find(|problem| problem.reason == Reason::WritesWithoutClaim)
}

/// The patch that shares the tables with the unlisted logins. It leaves out the writers, which would not be fenced.
fn sharing(tables: SqlTables<'_>, logins: &[String]) -> Option<Fix> {
    let is_listed =
        |login: &String| tables.writers.contains(login) || tables.shared_with.contains(login);
    let unlisted: Vec<_> = logins.iter().filter(|login| !is_listed(login)).collect();
    if unlisted.is_empty() {
        return None;
    }

    let fields = match (tables.exclusive, tables.shared) {
        ([], []) => return None,
        ([], _) => json!({"sharedWith": unlisted}),
        (exclusive, _) => {
            json!({"tables": null, "sharedTables": exclusive, "sharedWith": unlisted})
        }
    };

    let store = tables.field.strip_prefix("spec.")?;
    Fix::spec(&json!({store: fields})).map(Fix::accepting_risk)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::spec::spec_changes;

    fn at(minute: i64) -> Timestamp {
        Timestamp::from_second(minute * 60).unwrap()
    }

    fn group(cause: &str, epoch: Option<u64>, login: &str, minute: i64) -> RefusalGroup {
        let group = json!({"cause": cause, "count": 2, "epoch": epoch, "logins": [login], "lastAt": at(minute)});
        serde_json::from_value(group).unwrap()
    }

    fn boundary(mode: &str, field: &str) -> WriteBoundary {
        let postgres = json!({field: [{"schema": "s", "name": "t"}], "writerRoles": ["worker"]});
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": mode, "postgres": postgres});
        serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap()
    }

    #[test]
    fn refusals_are_grouped_until_a_pause_and_only_a_new_group_or_login_is_news() {
        let mut groups = Vec::new();
        for (new, is_news) in [
            (group("NoClaim", None, "web", 0), true),
            (group("FormerOwner", Some(2), "worker", 1), true),
            (group("FormerOwner", Some(3), "worker", 2), true),
            (group("NoClaim", None, "web", 9), false),
            (group("NoClaim", None, "cron", 18), true),
            (group("NoClaim", None, "web", 28), true),
        ] {
            assert_eq!(record(&mut groups, new.clone()), is_news, "{new:?}");
        }
        let other = [group("Unknown", None, "x", 20)];
        let entries = history([("db", &groups[..]), ("other", &other[..])]);
        assert_eq!(
            entries
                .iter()
                .map(|entry| format!("{}: {}", entry.boundary, entry.text))
                .collect::<Vec<_>>(),
            [
                r#"db: 2 writes without a claim, by "web""#,
                r#"other: 2 writes of a former owner or without a claim, by "x""#,
                r#"db: 6 writes without a claim, by "web", "cron""#,
                r#"db: 2 writes of a former owner during epoch 3, by "worker""#,
                r#"db: 2 writes of a former owner during epoch 2, by "worker""#,
            ]
        );
    }

    #[test]
    fn the_history_stays_within_the_schema() {
        let mut groups = Vec::new();
        for step in 1..20 {
            record(&mut groups, group("FormerOwner", Some(step), "worker", 0));
            record(&mut groups, group("NoClaim", None, &step.to_string(), 0));
        }
        assert_eq!(
            (groups.len(), groups[0].logins.len(), groups[0].count),
            (MAX_GROUPS, MAX_LOGINS, 38)
        );
    }

    #[test]
    fn only_recent_writes_without_a_claim_at_an_enforcing_boundary_are_a_problem() {
        for (mode, cause, minute, until) in [
            ("Enforce", "NoClaim", 9, Some(at(10))),
            ("Enforce", "NoClaim", 10, None),
            ("Observe", "NoClaim", 1, None),
            ("Enforce", "FormerOwner", 1, None),
            ("Enforce", "Unknown", 1, None),
        ] {
            let found = lockout(
                &boundary(mode, "tables"),
                &[group(cause, None, "web", 0)],
                at(minute),
            );
            assert_eq!(
                found.map(|(_, until)| until),
                until,
                "{mode} {cause} {minute}"
            );
        }
    }

    #[test]
    fn a_controllers_lockout_names_its_account_and_lease_and_needs_mode_enforce() {
        let lease = json!({"name": "leader", "podNamespace": "pods"});
        let spec = json!({"class": "CorrectnessCritical", "coordinator": {"lease": lease}});
        let lock = json!({"metadata": {"namespace": "shop"}, "spec": spec});
        let lock = serde_json::from_value(lock).unwrap();
        let problem = |mode| {
            let spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount", "mode": mode,
                "serviceAccount": {"name": "orders"}});
            let boundary = serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
            controller_lockout(&boundary, &lock)
        };

        let message = problem("Enforce").unwrap().message;
        assert!(
            message.contains("ServiceAccount pods/orders holds Lease shop/leader"),
            "{message}"
        );
        assert_eq!(problem("Observe"), None);
        assert_eq!(
            controller_lockout(&boundary("Enforce", "tables"), &lock),
            None
        );
    }

    #[test]
    fn the_fix_is_a_patch_that_needs_a_decision_and_never_shares_with_a_worker() {
        let tables = json!([{"schema": "s", "name": "t"}]);
        let shared = json!({"tables": null, "sharedTables": tables, "sharedWith": ["web"]});
        for (field, login, expected) in [
            (
                "sharedTables",
                "web",
                json!({"postgres": {"sharedWith": ["web"]}}),
            ),
            ("tables", "web", json!({"postgres": shared})),
            ("sharedTables", "worker", json!({"mode": "Observe"})),
            ("tables", "worker", json!({"mode": "Observe"})),
        ] {
            let boundary = boundary("Enforce", field);
            let fix = lockout(&boundary, &[group("NoClaim", None, login, 0)], at(0))
                .unwrap()
                .0
                .fix
                .unwrap();
            assert!(fix.accepts_risk && fix.command.is_none(), "{fix:?}");
            assert_eq!(
                serde_json::from_str::<Value>(fix.spec.as_ref().unwrap()).unwrap(),
                expected
            );

            // The merge patch that `--fixes` prints must remove `tables` too.
            let before = json!(boundary);
            let mut after = before.clone();
            spec_changes::apply(&mut after, &[&fix]);
            assert_eq!(
                spec_changes::difference(&before, &after),
                Some(json!({"spec": expected}))
            );
        }
    }
}
