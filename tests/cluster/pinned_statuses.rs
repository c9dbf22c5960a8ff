//! Pins what users see for each kind of result of a proof: verdicts, conditions, limits, problems and
//! warnings. The expected text is in `pinned_statuses.txt`.
//!
//! The scripted stores implement the released traits, so this is also the test of their adapters.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    sync::Arc,
};

use fencedlock::{
    api::{LimitName, WriteBoundary},
    boundary::{
        Activation, Backend, BackendError, Backends, Change, ChangeCallback, ExamineError,
        ExamineRequest, Observation, Owner, RefusedLogins, Report,
        memory::{Memory, canary::Flaw},
        proof::{Bypass, Examination, NamedLimit, OtherGuard},
    },
    operator::{self, Scope, Settings},
};
use futures::future::BoxFuture;
use k8s_openapi::api::events::v1::Event;
use kube::{Api, ResourceExt, api::ListParams};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use fencedlock_lab::Lab;

type ExamineResult = Result<Report, ExamineError>;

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
    fn observe(&self) -> BoxFuture<'_, Result<Observation, BackendError>> {
        Box::pin(async {
            Ok(Observation {
                fence: None,
                trusted: true,
            })
        })
    }

    fn activate<'a>(&'a self, _: &'a Owner) -> BoxFuture<'a, Result<Activation, BackendError>> {
        panic!("no lock has an owner")
    }

    fn examine<'a>(
        &'a self,
        _: &'a ExamineRequest,
    ) -> BoxFuture<'a, Result<Examination, BackendError>> {
        panic!("the operator asks for reports")
    }

    fn report<'a>(&'a self, _: &'a ExamineRequest) -> BoxFuture<'a, ExamineResult> {
        Box::pin(async { self.result.lock().clone() })
    }

    fn follow(&self, on_change: ChangeCallback) -> Option<BoxFuture<'static, ()>> {
        *self.on_change.lock() = Some(on_change);
        Some(Box::pin(std::future::pending()))
    }
}

#[derive(Debug)]
struct Stores(BTreeMap<&'static str, Arc<Scripted>>);

impl Backends for Stores {
    fn backend(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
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

async fn probed(flaws: &[Flaw]) -> Report {
    let store = Memory::default();
    store.flaw(flaws.iter().copied());
    store.report(&ExamineRequest::default()).await.unwrap()
}

fn changed(report: &Report, changes: &[fn(&mut Report)]) -> ExamineResult {
    let mut report = report.clone();
    changes.iter().for_each(|change| change(&mut report));
    Ok(report)
}

fn problem(reason: &str, message: &str) -> fencedlock::api::Problem {
    serde_json::from_value(
        json!({"reason": reason, "message": message, "fix": {"sql": "SELECT 1;"}}),
    )
    .unwrap()
}

fn altered(report: &mut Report) {
    report.examination.guard_altered = Some("a trigger is missing".into());
}

fn shared(report: &mut Report) {
    report.examination.shared = Some("another lock guards table t".into());
}

fn bypass(report: &mut Report) {
    for text in ["role a owns the table", "role b is a superuser"] {
        report.examination.bypasses.push(Bypass {
            by_writer: false,
            text: text.into(),
        });
    }
    report
        .problems
        .push(problem("BypassFound", "role a owns the table"));
}

fn writer_bypass(report: &mut Report) {
    report.examination.bypasses.push(Bypass {
        by_writer: true,
        text: "writer w may truncate".into(),
    });
    report
        .problems
        .insert(0, problem("BypassFound", "writer w may truncate"));
}

fn not_durable(report: &mut Report) {
    report.examination.not_durable = Some("fsync is off".into());
}

fn limit(report: &mut Report) {
    let detail = "standby s is asynchronous".into();
    report.examination.limits.push(NamedLimit {
        name: LimitName::FailoverMayForget,
        detail,
    });
}

fn no_claim(report: &mut Report) {
    let detail = "no writer has sent a claim".into();
    report.examination.limits.push(NamedLimit {
        name: LimitName::NoClaimSeen,
        detail,
    });
}

fn unprobed(report: &mut Report) {
    report.examination.answers = None;
}

fn unfinished(report: &mut Report) {
    report.examination.answers = None;
    report.examination.unfinished = Some("the statement timed out".into());
}

fn withheld(report: &mut Report) {
    let message = "the guard would be published";
    (report.examination.answers, report.examination.unfinished) = (None, Some(message.into()));
    (report.voids_proof, report.unproven_reason) = (true, Some("SideEffectNotAccepted"));
    report
        .problems
        .push(problem("SideEffectNotAccepted", message));
}

fn unsupported(report: &mut Report) {
    (report.examination.answers, report.examination.unfinished) =
        (None, Some("t is a hypertable".into()));
    (report.voids_proof, report.unproven_reason) = (true, Some("NotSupported"));
}

fn remarks(report: &mut Report) {
    report.examination.notes = vec!["a first note".into(), "a second note".into()];
    report.examination.others = vec![OtherGuard {
        boundary: "NAMESPACE/gone".into(),
        tables: vec!["u".into()],
    }];
    report.cannot_terminate = Some("the operator may not signal backends".into());
}

fn unlisted(report: &mut Report) {
    let (workers, unlisted) = (vec!["w".into()], vec!["web".into()]);
    report.refused_logins = Some(RefusedLogins {
        workers,
        unlisted,
        administrators: Vec::new(),
    });
    report
        .problems
        .push(problem("WriterNotListed", "web may write"));
}

async fn cases() -> Vec<Case> {
    let clean = probed(&[]).await;
    let with = |changes: &[fn(&mut Report)]| changed(&clean, changes);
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
    let timeout = || Err(BackendError::Unreachable("connection refused".into()).into());
    let rejected = || {
        Err(ExamineError::VoidsProof(BackendError::Refused(
            "table t is gone".into(),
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
        for other in first
            .iter_mut()
            .flat_map(|report| &mut report.examination.others)
        {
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
