//! Pins what users see for each kind of result of a proof: verdicts, conditions, limits, problems and
//! warnings. The expected text is in `pinned_statuses.txt`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    sync::Arc,
};

use fencedlock_core::api::{FencedLock, Fix, LimitName, Problem, Reason, WriteBoundary};
use fencedlock_lab::Lab;
use fencedlock_memory::{Memory, canary::Flaw};
use fencedlock_operator::{self as operator, Scope, Settings};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Obstacle};
use fencedlock_store::{
    Backend, Backends, Change, ChangeCallback, Examination, ExamineError, ExamineRequest, Handover,
    Observation, Owner, PollCallback, QueuedExamination, RefusedLogins, StoreError, Urgency,
    proof::OtherGuard, unqueued,
};
use fencedlock_test_servers::BackendExt;
use futures::future::BoxFuture;
use k8s_openapi::api::events::v1::Event;
use kube::{Api, ResourceExt, api::ListParams};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

type ExamineResult = Result<Examination, ExamineError>;

/// A store whose proofs return what the test has set.
struct Scripted {
    result: Mutex<ExamineResult>,
    on_change: Mutex<Option<ChangeCallback>>,
}

impl std::fmt::Debug for Scripted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Scripted")
    }
}

impl Backend for Scripted {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        Box::pin(async {
            Ok(Observation {
                fence: None,
                trusted: true,
            })
        })
    }

    fn activate<'a>(
        &'a self,
        _: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        panic!("no lock has an owner")
    }

    fn examine<'a>(
        &'a self,
        _: &'a ExamineRequest,
        _: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        unqueued(async { self.result.lock().clone() })
    }

    fn follow(&self, on_change: ChangeCallback, _: PollCallback) -> Option<BoxFuture<'static, ()>> {
        *self.on_change.lock() = Some(on_change);
        Some(Box::pin(std::future::pending()))
    }
}

#[derive(Debug)]
struct Stores(BTreeMap<&'static str, Arc<Scripted>>);

impl Backends for Stores {
    fn backend(
        &self,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        Some(self.0[boundary.name_any().as_str()].clone())
    }
}

/// A lock and a boundary of one name, with the result of the first proofs and perhaps of later ones.
struct Case {
    name: &'static str,
    spec: Value,
    first: ExamineResult,
    later: Option<ExamineResult>,
}

async fn probed(flaws: &[Flaw]) -> Examination {
    let store = Memory::default();
    store.flaw(flaws.iter().copied());
    store.report(&ExamineRequest::default()).await.unwrap()
}

fn changed(report: &Examination, changes: &[fn(&mut Examination)]) -> ExamineResult {
    let mut report = report.clone();
    changes.iter().for_each(|change| change(&mut report));
    Ok(report)
}

fn fix() -> Option<Fix> {
    Fix::sql(["SELECT 1;".to_owned()])
}

fn altered(report: &mut Examination) {
    report.findings.push(Finding::new(
        FindingReason::GuardAltered,
        "a trigger is missing",
    ));
}

fn shared(report: &mut Examination) {
    report.findings.push(Finding::new(
        FindingReason::TargetShared,
        "another lock guards table t",
    ));
}

fn bypass(report: &mut Examination) {
    report.findings.extend([
        Finding::bypass(false, "role a owns the table").with_fix(fix()),
        Finding::bypass(false, "role b is a superuser"),
    ]);
}

fn writer_bypass(report: &mut Examination) {
    report
        .findings
        .push(Finding::bypass(true, "writer w may truncate").with_fix(fix()));
}

fn not_durable(report: &mut Examination) {
    report
        .findings
        .push(Finding::new(FindingReason::NotDurable, "fsync is off"));
}

fn limit(report: &mut Examination) {
    report.findings.push(Finding::limit(
        LimitName::FailoverMayForget,
        "standby s is asynchronous",
    ));
}

fn no_claim(report: &mut Examination) {
    report.findings.push(Finding::limit(
        LimitName::NoClaimSeen,
        "no writer has sent a claim",
    ));
}

fn unprobed(report: &mut Examination) {
    report.answers = None;
}

fn unfinished(report: &mut Examination) {
    unprobed(report);
    report
        .findings
        .end_early(Obstacle::failure(None), "the statement timed out");
}

fn withheld(report: &mut Examination) {
    unprobed(report);
    report.voids_proof = true;

    let cause = FindingReason::Unfinished(Obstacle::named(Reason::SideEffectNotAccepted));
    report
        .findings
        .push(Finding::new(cause, "the guard would be published").with_fix(fix()));
}

fn unsupported(report: &mut Examination) {
    unprobed(report);
    report.voids_proof = true;
    report
        .findings
        .end_early(Obstacle::named(Reason::NotSupported), "t is a hypertable");
}

fn remarks(report: &mut Examination) {
    report.findings.extend([
        Finding::new(
            FindingReason::CannotTerminate,
            "the operator may not signal backends",
        ),
        Finding::new(FindingReason::Note, "a first note"),
        Finding::new(FindingReason::Note, "a second note"),
    ]);
    report.others = vec![OtherGuard {
        boundary: "NAMESPACE/gone".into(),
        tables: vec!["u".into()],
    }];
}

fn unlisted(report: &mut Examination) {
    report.refused_logins = Some(RefusedLogins {
        workers: vec!["w".into()],
        unlisted: vec!["web".into()],
        administrators: Vec::new(),
    });
    report
        .findings
        .advise([Problem::new(Reason::WriterNotListed, "web may write").with_fix(fix())]);
}

async fn cases() -> Vec<Case> {
    let clean = probed(&[]).await;
    let with = |changes: &[fn(&mut Examination)]| changed(&clean, changes);
    let case = |name, first| Case {
        name,
        spec: json!({}),
        first,
        later: None,
    };
    let observing = |name, first| Case {
        spec: json!({"mode": "Observe"}),
        ..case(name, first)
    };
    let then = |name, first, later| Case {
        later: Some(later),
        ..case(name, first)
    };
    let accepted = json!({"riskAcceptance": {"covers": ["FailoverMayForget"], "acceptedBy": "the team",
        "reason": "it is rare", "expires": "2099-01-01T00:00:00Z"}});
    let timeout = || Err(StoreError::unreachable("connection refused").into());
    let rejected = || {
        Err(ExamineError::VoidsProof(StoreError::refused(
            "table t is gone",
        )))
    };
    vec![
        case("clean", with(&[])),
        case("remarks", with(&[remarks])),
        case("altered", with(&[altered, unprobed])),
        case("shared", with(&[shared, unprobed])),
        case("bypass", with(&[bypass])),
        case("writer-bypass", with(&[bypass, writer_bypass])),
        case("stale-accepted", Ok(probed(&[Flaw::AcceptsStale]).await)),
        case("owner-refused", Ok(probed(&[Flaw::RefusesEverybody]).await)),
        case("not-durable", with(&[not_durable])),
        case("limit", with(&[limit])),
        Case {
            spec: accepted,
            ..case("limit-accepted", with(&[limit]))
        },
        case("no-claim", with(&[no_claim, limit])),
        case(
            "everything",
            with(&[altered, bypass, writer_bypass, not_durable, limit, unprobed]),
        ),
        case("unfinished", with(&[unfinished])),
        case("unfinished-bypass", with(&[unfinished, bypass])),
        case("withheld", with(&[withheld])),
        case("unsupported", with(&[unsupported])),
        case("unreachable", timeout()),
        observing("observing", with(&[unprobed])),
        observing(
            "observing-unlisted",
            with(&[unprobed, bypass, unlisted, limit]),
        ),
        then(
            "then-unfinished",
            with(&[limit, not_durable]),
            with(&[unfinished]),
        ),
        then("then-unreachable", with(&[]), timeout()),
        then("then-rejected", with(&[]), rejected()),
        then(
            "then-unreachable-with-faults",
            with(&[altered, bypass, not_durable, unprobed]),
            timeout(),
        ),
        then(
            "then-repaired",
            with(&[altered, bypass, unprobed]),
            with(&[]),
        ),
    ]
}

/// The parts of the statuses and warnings that depend on no clock.
async fn shown(lab: &Lab, names: &[&str]) -> String {
    let objects = |kind| -> Value {
        serde_json::from_str(
            &lab.plane
                .kubectl(&["get", kind, "-n", &lab.namespace, "-o", "json"], ""),
        )
        .unwrap()
    };
    let (boundaries, locks) = (objects("writeboundaries"), objects("fencedlocks"));
    let events = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
    let events = events.list(&ListParams::default()).await.unwrap();
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let line = |object: &Value, fields: &[&str]| {
        let values = fields.iter().filter_map(|field| object.get(field));
        values
            .map(|value| {
                value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned)
            })
            .collect::<Vec<_>>()
            .join(" | ")
    };
    let mut text = String::new();
    for name in names {
        let status = |list: &Value| {
            items(&list["items"])
                .iter()
                .find(|item| item["metadata"]["name"] == *name)
                .unwrap()["status"]
                .clone()
        };
        let (boundary, lock) = (status(&boundaries), status(&locks));
        writeln!(
            text,
            "## {name}: {}",
            line(&boundary, &["verdict", "reason", "contract"])
        )
        .unwrap();
        for (label, list, fields) in [
            (
                "condition",
                &boundary["conditions"],
                &["type", "status", "reason", "message"][..],
            ),
            (
                "limit",
                &boundary["limits"],
                &["name", "accepted", "detail"],
            ),
            (
                "problem",
                &boundary["problems"],
                &["reason", "message", "fix"],
            ),
            ("lock problem", &lock["problems"], &["reason"]),
        ] {
            for item in items(list).iter().filter(|item| item["type"] != "Ready") {
                writeln!(text, "{label}: {}", line(item, fields)).unwrap();
            }
        }
        writeln!(
            text,
            "lock: {}",
            line(&lock, &["verdict", "reason", "fenced"])
        )
        .unwrap();
        let warnings = events.iter().filter(|event| {
            let object = event.regarding.as_ref().unwrap();
            event.type_.as_deref() == Some("Warning")
                && (object.kind.as_deref(), object.name.as_deref())
                    == (Some("WriteBoundary"), Some(name))
        });
        // The verdict before the arrow depends on whether a status was written during the first proof.
        let describe = |event: &Event| {
            let note = event.note.as_deref().unwrap().rsplit(" → ").next().unwrap();
            format!("warning: {} | {note}\n", event.reason.as_deref().unwrap())
        };
        text.extend(warnings.map(describe).collect::<BTreeSet<_>>());
        text.push('\n');
    }
    text.replace(&lab.namespace, "NAMESPACE")
}

async fn until_shown(lab: &Lab, names: &[&str], expected: &str) {
    lab.until_shown("the pinned statuses", async || {
        let text = shown(lab, names).await;
        let cases = text.split("\n\n").zip(expected.split("\n\n"));
        let differences: Vec<Vec<Vec<String>>> = cases
            .filter(|(shown, expected)| shown.trim() != expected.trim())
            .map(|(shown, expected)| {
                [shown, expected]
                    .map(|case| case.lines().map(str::to_owned).collect())
                    .into()
            })
            .collect();
        if text.trim() == expected.trim() {
            Ok(())
        } else {
            Err(differences)
        }
    })
    .await;
}

/// Separates the statuses after the first proofs from those after the later ones.
const LATER: &str = "# After the later examinations\n\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_result_of_an_examination_has_its_pinned_status() {
    let (lab, mut cases) = (Lab::new().await, cases().await);
    let mut stores = BTreeMap::new();
    for Case {
        name, spec, first, ..
    } in &mut cases
    {
        for other in first.iter_mut().flat_map(|report| &mut report.others) {
            other.boundary = other.boundary.replace("NAMESPACE", &lab.namespace);
        }
        let lock = json!({"class": "CorrectnessCritical", "purpose": "a test",
            "coordinator": {"lease": {"name": name}}, "writeBoundaries": [name]});
        lab.declare_spec(name, lock).await;
        let mut boundary = json!({"lockRef": {"name": name}, "type": "Postgres", "mode": "Enforce", "postgres": {
            "connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "tables": [{"schema": "public", "name": "t"}]}});
        boundary
            .as_object_mut()
            .unwrap()
            .extend(spec.as_object().unwrap().clone());
        lab.declare_boundary(name, boundary).await;
        stores.insert(
            *name,
            Arc::new(Scripted {
                result: Mutex::new(first.clone()),
                on_change: Mutex::default(),
            }),
        );
    }
    let stores = Arc::new(Stores(stores));
    let settings = Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        ..Settings::default()
    };
    let stop = CancellationToken::new();
    let _stop_on_drop = stop.clone().drop_guard();
    let client = lab.operator_client().await;
    tokio::spawn(operator::run(
        client,
        settings,
        stores.clone(),
        Arc::default(),
        None,
        stop,
    ));

    let (first, later) = include_str!("pinned_statuses.txt")
        .split_once(LATER)
        .unwrap();
    until_shown(
        &lab,
        &cases.iter().map(|case| case.name).collect::<Vec<_>>(),
        first,
    )
    .await;

    cases.retain(|case| case.later.is_some());
    for case in &cases {
        let store = &stores.0[case.name];
        *store.result.lock() = case.later.clone().unwrap();
        store.on_change.lock().as_ref().unwrap()(Change::Guard);
    }
    until_shown(
        &lab,
        &cases.iter().map(|case| case.name).collect::<Vec<_>>(),
        later,
    )
    .await;
}
