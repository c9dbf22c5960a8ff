//! Decides what is wrong with an installation. Pure.

use crate::cli::{read_error::ReadError, support::heartbeats::Heartbeat};

const CLIENT_VERSION: &str = env!("CARGO_PKG_VERSION");

/// What was read from the cluster. Each `Err` says why something could not be read.
pub(super) struct CheckInput {
    pub(super) crds: Vec<Crd>,
    pub(super) heartbeats: Result<Vec<Heartbeat>, ReadError>,
    pub(super) releases: Result<Vec<InstalledOperator>, ReadError>,
}

pub(super) struct Crd {
    pub(super) name: String,
    /// The fields and rules of this version that it lacks. `None` if it is not installed.
    pub(super) lacks: Result<Option<Vec<String>>, ReadError>,
}

/// An operator that the chart installed.
pub(super) struct InstalledOperator {
    /// The name of its Deployment.
    pub(super) name: String,
    /// The operator's own namespace.
    pub(super) home: String,
    /// The namespaces that it serves, sorted. Empty for all.
    pub(super) namespaces: Vec<String>,
    pub(super) has_ready_pod: bool,
    pub(super) is_scaled_to_zero: bool,
    pub(super) account: String,
    pub(super) missing_permissions: Result<Vec<String>, ReadError>,
    pub(super) policy_count: usize,
    pub(super) policy_faults: Result<Vec<String>, ReadError>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckOutcome {
    Ok,
    Warning,
    /// The test could not run.
    Unknown,
    Fault,
}

impl CheckOutcome {
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Fault => "FAULT",
        }
    }

    fn of(self, subject: &'static str, message: impl Into<String>) -> CheckResult {
        CheckResult {
            outcome: self,
            subject,
            message: message.into(),
            details: Vec::new(),
        }
    }
}

#[derive(Debug)]
pub(super) struct CheckResult {
    pub(super) outcome: CheckOutcome,
    pub(super) subject: &'static str,
    pub(super) message: String,
    pub(super) details: Vec<String>,
}

pub(super) fn evaluate(facts: &CheckInput) -> Vec<CheckResult> {
    let mut findings: Vec<_> = facts.crds.iter().map(crd).collect();

    let releases = facts.releases.as_deref().unwrap_or_default();
    match &facts.heartbeats {
        Ok(heartbeats) if releases.is_empty() => {
            findings.extend(without_release(heartbeats, facts));
        }
        Ok(_) => {}
        Err(cause) => findings.push(CheckOutcome::Unknown.of("Operator", cause.to_string())),
    }
    if let Err(cause) = &facts.releases {
        findings.push(CheckOutcome::Unknown.of("Deployment", cause.to_string()));
    }

    for release in releases {
        if let Ok(heartbeats) = &facts.heartbeats {
            findings.extend(operator(release, heartbeats));
        }
        findings.extend([policies(release), permissions(release)]);
    }
    findings
}

fn crd(Crd { name, lacks }: &Crd) -> CheckResult {
    let fix =
        "install or upgrade the chart, or run: fencedlock crds | kubectl apply --server-side -f -";
    match lacks {
        Ok(Some(lacks)) if lacks.is_empty() => {
            CheckOutcome::Ok.of("CRD", format!("{name} is up to date"))
        }
        Ok(Some(lacks)) => CheckResult {
            details: lacks
                .iter()
                .map(|path| format!("it lacks {path}"))
                .collect(),
            ..CheckOutcome::Fault.of("CRD", format!("{name} is older than this client: {fix}"))
        },
        Ok(None) => CheckOutcome::Fault.of("CRD", format!("{name} is not installed: {fix}")),
        Err(cause) => CheckOutcome::Unknown.of("CRD", cause.to_string()),
    }
}

/// The findings if no Deployment was found, as with an operator that runs outside the cluster.
fn without_release(heartbeats: &[Heartbeat], facts: &CheckInput) -> Vec<CheckResult> {
    let live = heartbeats
        .iter()
        .filter(|heartbeat| heartbeat.expired_at.is_none());
    let mut findings: Vec<_> = live.flat_map(running).collect();
    if findings.is_empty() {
        return vec![CheckOutcome::Fault.of(
            "Operator",
            "none sends a heartbeat: install or upgrade the chart",
        )];
    }

    if facts.releases.is_ok() {
        findings.push(CheckOutcome::Warning.of(
            "Deployment",
            "the chart did not install this operator, so no policies or permissions were tested. Run \
             fencedlock operator --check with the operator's kubeconfig",
        ));
    }
    findings
}

/// Tests by its heartbeat whether an installed operator runs.
fn operator(release: &InstalledOperator, heartbeats: &[Heartbeat]) -> Vec<CheckResult> {
    let InstalledOperator { name, home, .. } = release;
    if release.is_scaled_to_zero {
        let message = format!(
            "{home}/{name} is scaled to zero. Run: kubectl scale -n {home} deployment/{name} --replicas=1"
        );
        return vec![CheckOutcome::Fault.of("Operator", message)];
    }

    let own = heartbeats
        .iter()
        .find(|own| own.home == *home && own.namespaces == release.namespaces);
    let (outcome, state) = match own.map(|own| (own, own.expired_at)) {
        Some((own, None)) => return running(own).into(),
        Some((_, Some(at))) => (
            CheckOutcome::Fault,
            format!("is not running: its heartbeat expired at {at}"),
        ),
        None if release.has_ready_pod => (
            CheckOutcome::Unknown,
            "sends no heartbeat: it may lack a permission".into(),
        ),
        None => (
            CheckOutcome::Fault,
            "is not running: it has no ready pod and no heartbeat".into(),
        ),
    };

    let message = format!(
        "{home}/{name} {state}. Look at: kubectl get pods -n {home}; kubectl logs -n {home} deployment/{name}"
    );
    vec![outcome.of("Operator", message)]
}

/// The results for an operator with a live heartbeat: that it runs, and whether its version matches this client.
fn running(heartbeat: &Heartbeat) -> [CheckResult; 2] {
    let served = match heartbeat.namespaces.as_slice() {
        [] => "all namespaces".to_owned(),
        names => names.join(", "),
    };

    let version = match heartbeat.version.as_deref().unwrap_or("an unknown version") {
        CLIENT_VERSION => {
            CheckOutcome::Ok.of("Version", format!("{CLIENT_VERSION}, like this client"))
        }
        other => CheckOutcome::Warning.of(
            "Version",
            format!(
                "the operator has {other}, and this client {CLIENT_VERSION}: upgrade the older one"
            ),
        ),
    };

    [
        CheckOutcome::Ok.of(
            "Operator",
            format!("runs in namespace {}, and serves {served}", heartbeat.home),
        ),
        version,
    ]
}

fn policies(release: &InstalledOperator) -> CheckResult {
    let passed = format!(
        "all {} admission policies and bindings of the chart exist",
        release.policy_count
    );
    let failed = "the chart's admission policies are incomplete: run helm upgrade".to_owned();
    from_faults("Policies", release.policy_faults.as_ref(), passed, failed)
}

fn permissions(release: &InstalledOperator) -> CheckResult {
    let account = format!("ServiceAccount {}/{}", release.home, release.account);
    let passed = format!(
        "{account} has the required ones. Each boundary reports on its own Secrets and targets"
    );
    let failed =
        format!("{account} lacks some: run helm upgrade to restore the chart's roles and bindings");
    from_faults(
        "Permissions",
        release.missing_permissions.as_ref(),
        passed,
        failed,
    )
}

/// The result of a test that lists faults: the message `passed` if there are none, and otherwise `failed`.
fn from_faults(
    subject: &'static str,
    faults: Result<&Vec<String>, &ReadError>,
    passed: String,
    failed: String,
) -> CheckResult {
    match faults {
        Ok(faults) if faults.is_empty() => CheckOutcome::Ok.of(subject, passed),
        Ok(faults) => CheckResult {
            details: faults.clone(),
            ..CheckOutcome::Fault.of(subject, failed)
        },
        Err(cause) => CheckOutcome::Unknown.of(subject, cause.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use k8s_openapi::jiff::Timestamp;

    use super::*;

    const UNREAD: ReadError = ReadError::TimedOut(Duration::ZERO);

    fn healthy() -> CheckInput {
        let heartbeat = Heartbeat {
            home: "home".into(),
            namespaces: vec![],
            version: Some(CLIENT_VERSION.into()),
            expired_at: None,
        };
        // An earlier configuration of the release left this one behind.
        let former = Heartbeat {
            namespaces: vec!["shop".into()],
            expired_at: Some(Timestamp::MIN),
            ..heartbeat.clone()
        };
        CheckInput {
            crds: vec![Crd {
                name: "locks".into(),
                lacks: Ok(Some(vec![])),
            }],
            heartbeats: Ok(vec![heartbeat, former]),
            releases: Ok(vec![InstalledOperator {
                name: "fencedlock".into(),
                home: "home".into(),
                namespaces: vec![],
                has_ready_pod: true,
                is_scaled_to_zero: false,
                account: "fencedlock".into(),
                missing_permissions: Ok(vec![]),
                policy_count: 2,
                policy_faults: Ok(vec![]),
            }]),
        }
    }

    fn heartbeat(facts: &mut CheckInput) -> &mut Heartbeat {
        &mut facts.heartbeats.as_mut().unwrap()[0]
    }

    fn release(facts: &mut CheckInput) -> &mut InstalledOperator {
        &mut facts.releases.as_mut().unwrap()[0]
    }

    #[test]
    fn each_defect_gives_one_finding_and_an_unread_part_never_passes() {
        type Defect = fn(&mut CheckInput);
        let cases: [(Defect, &str); 16] = [
            (|_| (), ""),
            (|f| f.crds[0].lacks = Ok(None), "FAULT CRD"),
            (
                |f| f.crds[0].lacks = Ok(Some(vec![".spec.new".into()])),
                "FAULT CRD",
            ),
            (|f| f.crds[0].lacks = Err(UNREAD), "unknown CRD"),
            (
                |f| heartbeat(f).expired_at = Some(Timestamp::MIN),
                "FAULT Operator",
            ),
            (|f| heartbeat(f).home = "other".into(), "unknown Operator"),
            (
                |f| (heartbeat(f).home, release(f).has_ready_pod) = ("other".into(), false),
                "FAULT Operator",
            ),
            (|f| release(f).is_scaled_to_zero = true, "FAULT Operator"),
            (
                |f| heartbeat(f).version = Some("0.0.1".into()),
                "warning Version",
            ),
            (|f| f.heartbeats = Err(UNREAD), "unknown Operator"),
            (
                |f| release(f).policy_faults = Ok(vec!["missing".into()]),
                "FAULT Policies",
            ),
            (
                |f| release(f).missing_permissions = Ok(vec!["may not".into()]),
                "FAULT Permissions",
            ),
            (
                |f| release(f).missing_permissions = Err(UNREAD),
                "unknown Permissions",
            ),
            (|f| f.releases = Ok(vec![]), "warning Deployment"),
            (|f| f.releases = Err(UNREAD), "unknown Deployment"),
            (
                |f| (f.releases, f.heartbeats) = (Ok(vec![]), Ok(vec![])),
                "FAULT Operator",
            ),
        ];
        for (index, (defect, expected)) in cases.into_iter().enumerate() {
            let mut facts = healthy();
            defect(&mut facts);
            let findings = evaluate(&facts);
            let problems = findings
                .iter()
                .filter(|finding| finding.outcome != CheckOutcome::Ok);
            let problems: Vec<_> = problems
                .map(|f| format!("{} {}", f.outcome.label(), f.subject))
                .collect();
            assert_eq!(problems.join(", "), expected, "case {index}: {findings:#?}");
        }
    }
}
