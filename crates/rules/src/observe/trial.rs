//! Decides from the start of a controller's pod in mode Observe whether mode Enforce would stop that controller.
//!
//! The API server does not count what it would refuse. It warns the client, which logs the warning. A write
//! before the election needs an exception, or the pod may never lead. A write between the election and the grant
//! is only refused until the grant. Some clients log no warnings, so the election itself gets one. Start with [`assess`].

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::api::{Refuse, ServiceAccountBoundary};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::observe::readiness_outcome::Readiness;

const RESTART: &str =
    "restart the controller with kubectl rollout restart, and wait until a new pod leads";
const BY_HAND: &str = "Add an exception for each write that a pod logs with the warning \"has no active grant\" \
                       before it acquires the Lease";
/// The warning that each election gets in mode Observe (charts/fencedlock/templates/election-warning.yaml).
const ELECTION_WARNING: &str = "fencedlock: mode Observe tests whether this client logs warnings";
/// How much later than its event the container runtime may date a log line.
const LOG_DELAY: SignedDuration = SignedDuration::from_millis(5);
/// A log whose first line comes this long after the container's start may have been rotated.
const MAX_SILENCE: SignedDuration = SignedDuration::from_mins(1);

/// What a controller's pods show.
#[derive(Debug)]
pub struct Trial {
    /// The entries of `exceptions` that the catalogue requires and the spec lacks, in YAML.
    pub missing_exceptions: Vec<String>,
    pub owner: PodLog,
    pub owner_created: Timestamp,
    /// When the owner acquired the Lease, by its node's clock.
    pub elected: Option<Timestamp>,
    /// Pods that have never led.
    pub standbys: Vec<PodLog>,
}

/// The logs of one pod's containers.
#[derive(Debug)]
pub struct PodLog {
    pub name: String,
    /// The log of each container, or why one could not be read.
    pub containers: Result<Vec<ContainerLog>, String>,
}

/// The guard's warnings in one log.
#[derive(Debug)]
pub struct ContainerLog {
    /// The time of the first line, by the node's clock.
    begins: Option<Timestamp>,
    started: Option<Timestamp>,
    warnings: Vec<Warning>,
    has_election_warning: bool,
}

#[derive(Debug)]
struct Warning {
    at: Timestamp,
    /// Whether the write's token was bound to a pod. Otherwise no grant admits it.
    is_bound: bool,
    target: Target,
}

/// An object that was written. The name is empty if the API server generates it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Target {
    group: String,
    resource: String,
    namespace: String,
    name: String,
}

impl ContainerLog {
    /// Parses a log whose lines begin with a timestamp. `started` is the start of its container.
    pub fn parse(text: &str, started: Option<Timestamp>) -> Self {
        let mut lines = text.lines().filter_map(|line| {
            let (time, text) = line.split_once(' ')?;
            Some((time.parse::<Timestamp>().ok()?, text))
        });

        let first = lines.next();
        let warnings = first
            .into_iter()
            .chain(lines)
            .filter_map(|(at, text)| Warning::parse(at, text));

        Self {
            begins: first.map(|(at, _)| at),
            started,
            warnings: warnings.collect(),
            has_election_warning: text.contains(ELECTION_WARNING),
        }
    }

    /// Whether the log's first lines may be missing, because it is not known to begin soon after its container.
    fn may_be_rotated(&self) -> bool {
        self.begins.is_some_and(|begins| {
            self.started
                .is_none_or(|started| begins.duration_since(started) > MAX_SILENCE)
        })
    }
}

impl Warning {
    /// Finds `fencedlock: pod POD of ACCOUNT has no active grant for GROUP/RESOURCE:NAMESPACE:NAME` in a line.
    fn parse(at: Timestamp, line: &str) -> Option<Self> {
        let (pod, rest) = line
            .split_once("fencedlock: pod ")?
            .1
            .split_once(" has no active grant for ")?;
        let target = rest
            .split(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '\\' | '\u{1b}'))
            .next()?;

        let (group, rest) = target.split_once('/')?;
        let (resource, rest) = rest.split_once(':')?;
        let (namespace, name) = rest.split_once(':')?;
        let [group, resource, namespace, name] =
            [group, resource, namespace, name].map(str::to_owned);

        Some(Self {
            at,
            is_bound: !pod.starts_with("unbound "),
            target: Target {
                group,
                resource,
                namespace,
                name,
            },
        })
    }
}

impl Target {
    fn is_excepted(&self, account: &ServiceAccountBoundary) -> bool {
        account.exceptions.iter().any(|exception| {
            exception.group == self.group
                && exception.resource == self.resource
                && exception.namespace.as_deref().unwrap_or_default() == self.namespace
                && (exception.names.is_empty() || exception.names.contains(&self.name))
        })
    }
}

/// Decides from the pods' logs whether mode Enforce is safe.
///
/// `warns_since` is the time from which the API server has warned under the present spec.
pub fn assess(
    account: &ServiceAccountBoundary,
    warns_since: Timestamp,
    trial: &Trial,
) -> Readiness {
    let Trial {
        missing_exceptions,
        owner,
        owner_created,
        elected,
        standbys,
    } = trial;

    let admits_only_owner = account.refuse == Refuse::AllButOwner;
    if admits_only_owner && !missing_exceptions.is_empty() {
        return needs_exceptions("this controller is known to make", missing_exceptions);
    }

    let relevant = |warning: &&Warning| {
        !warning.target.is_excepted(account) && (admits_only_owner || !warning.is_bound)
    };
    let own: Vec<_> = owner.warnings().filter(relevant).collect();
    let others: Vec<_> = standbys
        .iter()
        .flat_map(PodLog::warnings)
        .filter(relevant)
        .collect();

    if own.iter().chain(&others).any(|warning| !warning.is_bound) {
        return Readiness::WouldRefuse(
            "writes with a token that is not bound to a pod, even from the leader: let the controller use its \
             pod's token"
                .to_owned(),
        );
    }

    let is_early = |warning: &&&Warning| elected.is_some_and(|elected| warning.at < elected);
    let early: Vec<_> = own
        .iter()
        .filter(is_early)
        .chain(&others)
        .map(|warning| &warning.target)
        .collect();
    if !early.is_empty() {
        return needs_exceptions("the pods' logs show", &exceptions_for(&early));
    }

    if *owner_created <= warns_since {
        return Readiness::Unknown(format!(
            "no pod has started and won the election in mode Observe with this spec: {RESTART}"
        ));
    }
    if let Err(gap) = check_logs(trial, &own) {
        return Readiness::Unknown(gap);
    }

    let refused = if admits_only_owner {
        "A new leader's writes are refused until its grant, so it must retry them"
    } else {
        "Only former owners are refused"
    };
    Readiness::Safe(format!(
        "pod {} started and won the election in mode Observe, and no pod logged a write that needs an \
         exception. {refused}",
        owner.name
    ))
}

impl PodLog {
    fn warnings(&self) -> impl Iterator<Item = &Warning> {
        self.containers
            .iter()
            .flatten()
            .flat_map(|log| &log.warnings)
    }
}

/// Fails unless the logs would show each write before the election as such. `own` are the owner's warnings.
fn check_logs(
    Trial {
        owner,
        owner_created,
        elected,
        standbys,
        ..
    }: &Trial,
    own: &[&Warning],
) -> Result<(), String> {
    for PodLog { name, containers } in standbys.iter().chain([owner]) {
        containers.as_ref().map_err(|error| {
            format!("the log of pod {name} cannot be read ({error}). {BY_HAND}")
        })?;
    }

    let name = &owner.name;
    // Some clients keep the previous owner's `acquireTime`.
    let elected = elected.filter(|elected| elected >= owner_created);
    let elected = elected
        .ok_or_else(|| format!("the Lease does not say when pod {name} acquired it. {BY_HAND}"))?;

    // Some clients write whole seconds.
    let precision = if elected.subsec_nanosecond() == 0 {
        SignedDuration::from_secs(1)
    } else {
        SignedDuration::ZERO
    };
    let is_after = |time: Timestamp| time.duration_since(elected) >= precision + LOG_DELAY;

    let mut logs = owner.containers.iter().flatten();
    if logs.clone().any(ContainerLog::may_be_rotated)
        || !logs.any(|log| log.begins.is_some_and(|begins| !is_after(begins)))
    {
        return Err(format!(
            "the log of pod {name} does not reach back to its start: {RESTART}"
        ));
    }

    if own.iter().any(|warning| !is_after(warning.at)) {
        return Err(format!(
            "pod {name} wrote too close to its election to tell which came first. {BY_HAND}"
        ));
    }

    if !owner
        .containers
        .iter()
        .flatten()
        .any(|log| log.has_election_warning)
    {
        return Err(format!(
            "pod {name} did not log the warning that the chart sends at an election, so its client may log no \
             warnings. Search the API server's audit log for \"has no active grant\", and add an exception for \
             each write from before the election"
        ));
    }

    Ok(())
}

fn needs_exceptions(evidence: &str, exceptions: &[String]) -> Readiness {
    Readiness::WouldRefuse(format!(
        "the writes before the election that {evidence}, so a new pod may never lead. Add to \
         spec.serviceAccount.exceptions: {}",
        exceptions.join(", ")
    ))
}

/// The entries of `exceptions` for these objects, in YAML.
fn exceptions_for(targets: &[&Target]) -> Vec<String> {
    let mut by_resource: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for Target {
        group,
        resource,
        namespace,
        name,
    } in targets
    {
        by_resource
            .entry([group, resource, namespace])
            .or_default()
            .insert(name.as_str());
    }

    by_resource
        .into_iter()
        .map(|(values, names)| exception_entry(values, &names))
        .collect()
}

/// One entry of `exceptions`, in YAML. `values` are its group, resource and namespace. It lists no names if one is
/// generated, or if there are too many.
fn exception_entry(values: [&String; 3], names: &BTreeSet<&str>) -> String {
    const MAX_NAMES: usize = 16;

    let fields = ["group", "resource", "namespace"].into_iter().zip(values);
    let mut fields: Vec<_> = fields
        .filter(|(_, value)| !value.is_empty())
        .map(|(key, value)| format!("{key}: {}", json!(value)))
        .collect();
    fields.extend(
        (!names.contains("") && names.len() <= MAX_NAMES)
            .then(|| format!("names: {}", json!(names))),
    );

    format!(
        "{{{}, reason: every replica writes it before the election}}",
        fields.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn at(second: &str) -> Timestamp {
        format!("2026-12-01T12:00:{second}Z").parse().unwrap()
    }

    /// A log that begins at second 11, with a warning for each second and target, and that of the election.
    fn log(writes: &[(&str, &str)]) -> PodLog {
        let mut lines = vec![format!("{} starting", at("11"))];
        lines.extend(writes.iter().map(|(second, target)| {
            let warning =
                format!("fencedlock: pod 9a79 of shop.app has no active grant for {target}");
            format!("{} {}", at(second), json!({"msg": warning}))
        }));
        lines.push(format!("{} {ELECTION_WARNING}", at("20.5")));
        PodLog {
            name: "new".to_owned(),
            containers: Ok(vec![ContainerLog::parse(&lines.join("\n"), Some(at("10")))]),
        }
    }

    /// The pod is created at second 10, and elected at 20.5.
    fn trial(writes: &[(&str, &str)]) -> Trial {
        Trial {
            missing_exceptions: Vec::new(),
            owner: log(writes),
            owner_created: at("10"),
            elected: Some(at("20.5")),
            standbys: Vec::new(),
        }
    }

    fn assess_for(mut account: Value, trial: &Trial) -> String {
        account["name"] = json!("app");
        format!(
            "{:?}",
            assess(&serde_json::from_value(account).unwrap(), at("05"), trial)
        )
        .replace("\\\"", "'")
    }

    #[test]
    fn only_writes_before_the_election_need_exceptions() {
        let (secret, role) = (
            "/secrets:shop:cert",
            "rbac.authorization.k8s.io/clusterroles::system:app",
        );
        let early = trial(&[
            ("12", secret),
            ("13", role),
            ("14", "/pods/status:shop:"),
            ("21", "/services:shop:a"),
        ]);
        let text = assess_for(json!({}), &early);
        for expected in [
            "WouldRefuse",
            "{resource: 'secrets', namespace: 'shop', names: ['cert'], reason",
            "{group: 'rbac.authorization.k8s.io', resource: 'clusterroles', names: ['system:app'], reason",
            "{resource: 'pods/status', namespace: 'shop', reason",
        ] {
            assert!(
                text.contains(expected) && !text.contains("services"),
                "{text}"
            );
        }
        let excepted =
            json!({"exceptions": [{"resource": "secrets", "namespace": "shop", "reason": "r"}]});
        for (account, trial, expected) in [
            (json!({}), trial(&[("21", secret)]), "Safe"),
            (excepted, trial(&[("12", secret)]), "Safe"),
            (json!({"refuse": "FormerOwners"}), early, "Safe"),
            (
                json!({}),
                Trial {
                    standbys: vec![log(&[("30", secret)])],
                    ..trial(&[])
                },
                "WouldRefuse",
            ),
            (
                json!({}),
                Trial {
                    missing_exceptions: vec!["{}".to_owned()],
                    ..trial(&[])
                },
                "WouldRefuse",
            ),
        ] {
            assert!(
                assess_for(account, &trial).starts_with(expected),
                "{trial:?}"
            );
        }
    }

    #[test]
    fn a_start_that_was_not_seen_completely_is_not_safe() {
        let with = |containers| PodLog {
            name: "new".to_owned(),
            containers,
        };
        let only = |text: &str| with(Ok(vec![ContainerLog::parse(text, Some(at("10")))]));
        let unbound = format!(
            "{} fencedlock: pod unbound of a.b has no active grant for /pods:a:b",
            at("30")
        );
        for (trial, expected) in [
            (
                Trial {
                    owner_created: at("05"),
                    ..trial(&[])
                },
                "no pod has started and won",
            ),
            (
                Trial {
                    owner: with(Err("forbidden".to_owned())),
                    ..trial(&[])
                },
                "cannot be read (forbidden)",
            ),
            (
                Trial {
                    standbys: vec![with(Err("gone".to_owned()))],
                    ..trial(&[])
                },
                "cannot be read (gone)",
            ),
            (
                Trial {
                    owner: only(&format!("{} rotated", at("40"))),
                    ..trial(&[])
                },
                "does not reach back",
            ),
            (
                Trial {
                    owner: only("2026-12-01T13:00:00Z rotated"),
                    elected: "2026-12-01T14:00:00Z".parse().ok(),
                    ..trial(&[])
                },
                "does not reach back",
            ),
            (
                Trial {
                    owner: only(&format!("{} starting", at("11"))),
                    ..trial(&[])
                },
                "may log no warnings",
            ),
            (
                Trial {
                    owner: only(""),
                    ..trial(&[])
                },
                "does not reach back",
            ),
            (
                Trial {
                    owner: only(&unbound),
                    ..trial(&[])
                },
                "not bound to a pod",
            ),
            (
                Trial {
                    elected: None,
                    ..trial(&[])
                },
                "does not say when",
            ),
            (
                Trial {
                    elected: Some(at("01")),
                    ..trial(&[])
                },
                "does not say when",
            ),
            (trial(&[("20.502", "/pods:a:b")]), "too close"),
            (
                Trial {
                    elected: Some(at("20")),
                    ..trial(&[("20.9", "/pods:a:b")])
                },
                "too close",
            ),
        ] {
            let text = assess_for(json!({}), &trial);
            assert!(
                text.contains(expected) && !text.starts_with("Safe"),
                "{expected}: {text}"
            );
        }
    }
}
