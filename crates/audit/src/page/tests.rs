use std::{env, fs};

use fencedlock_catalog::findings::object::{LocatedFinding, SourceLocation};
use fencedlock_rules::installation::Installation;
use fencedlock_testkit::html::{HOSTILE_TEXT, assert_escaped, tags};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use serde_json::{Value, json};

use super::*;
use crate::{
    assess::{
        assessment::Assessment, discovered::DiscoveredLock, input::AuditInput,
        lookup::AuditOptions, read,
    },
    report::html::render,
};

mod dashboard;

fn now() -> Timestamp {
    "2026-12-04T12:00:00Z".parse().unwrap()
}

fn assess(objects: &[Value], is_cluster: bool) -> Assessment {
    let mut input = AuditInput::default();
    for object in objects {
        let place = if is_cluster {
            SourceLocation::default()
        } else {
            SourceLocation {
                file: HOSTILE_TEXT.into(),
                line: 7,
                context: None,
            }
        };
        input.add(read::extract(object, &place, &"shop".into()).unwrap());
    }
    input.evaluate(&AuditOptions {
        now: now(),
        soon: SignedDuration::from_hours(720),
        is_cluster,
        baseline: None,
        severities: [].into(),
        team_label: None,
    })
}

fn page(assessment: &Assessment, filter: &str, mode: PageMode) -> String {
    render(assessment, now(), &Filter::from_query(filter), mode)
}

fn lock(name: &str, class: &str, purpose: &str, boundaries: &[&str], status: &Value) -> Value {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": name,
        "namespace": "shop"},
        "spec": {"class": class, "purpose": purpose, "replay": "Transactional",
        "coordinator": {"lease": {"name": name}}, "writeBoundaries": boundaries},
        "status": status})
}

/// Builds a boundary for a guarded PostgreSQL table, last proven at `proven`.
fn database(
    name: &str,
    lock: &str,
    (epoch, holder): (u32, &str),
    proven: &str,
    extra_status: &Value,
) -> Value {
    let mut status = json!({"verdict": "Proven", "reason": "AllProbesPassed",
        "fence": {"epoch": epoch, "holder": holder,
        "activatedAt": if epoch == 42 { "2026-12-04T11:57:02Z" } else { "2026-12-03T09:00:00Z" }},
        "proof": {"provenAt": proven, "server": "s", "guard": "g", "contract": "AfterActivation"},
        "conditions": [{"type": "GuardInstalled", "status": "True", "reason": "Installed", "message": "",
        "lastTransitionTime": proven}]});
    status
        .as_object_mut()
        .unwrap()
        .extend(extra_status.as_object().unwrap().clone());
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": name,
        "namespace": "shop"},
        "spec": {"lockRef": {"name": lock}, "type": "Postgres", "mode": "Enforce", "postgres": {
            "connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "tables": [{"schema": "public",
            "name": name}], "writerRoles": ["app"]}},
        "status": status})
}

fn owned_status(epoch: u32, holder: &str, verdict: &str, reason: &str, terms: &Value) -> Value {
    json!({"verdict": verdict, "reason": reason, "epoch": epoch, "terms": terms,
        "owner": {"holder": holder, "grant": "Active", "since": "2026-12-04T11:57:02Z"},
        "grant": {"epoch": epoch, "holder": holder, "state": "Active", "since": "2026-12-04T11:57:02Z",
        "term": {"leaseUid": "u"}},
        "conditions": [{"type": "OwnerUnique", "status": "True", "reason": "OneProcess", "message": "",
        "lastTransitionTime": "2026-12-04T11:57:02Z"}]})
}

fn term(epoch: u32, owner: &str, began: &str, ended: Option<&str>, refused: Option<u32>) -> Value {
    json!({"epoch": epoch, "owner": owner, "began": began, "active": began, "ended": ended,
        "refused": refused})
}

/// A sample cluster: one lock with an ownership history, and one for each kind of problem.
fn cluster() -> Vec<Value> {
    let failed_status = |verdict: &str, reason: &str, message: &str| {
        json!({"verdict": verdict, "reason": reason, "conditions": [
            {"type": "Proven", "status": "False", "reason": reason, "message": message,
             "lastTransitionTime": "2026-12-04T11:00:00Z"}]})
    };
    let mut current = term(42, "worker-b", "2026-12-04T11:57:00Z", None, None);
    current["active"] = json!("2026-12-04T11:57:02Z");
    let ledger = json!([
        current,
        term(
            41,
            "worker-a",
            "2026-12-04T11:56:57Z",
            Some("2026-12-04T11:57:00Z"),
            None
        ),
        term(
            40,
            "worker-c",
            "2026-12-01T10:00:00Z",
            Some("2026-12-04T11:50:00Z"),
            Some(0)
        ),
        term(
            39,
            "worker-a",
            "2026-12-01T08:00:00Z",
            Some("2026-12-01T10:00:00Z"),
            Some(12)
        ),
    ]);
    let refused = json!({"refused": {"epoch": 42, "count": 3, "at": "2026-12-04T11:58:10Z",
        "last": "role ledger_app, a claim that is not the owner's (process 20353 in the database's log)"}});
    let single_term = json!([term(7, "worker-0", "2026-12-03T09:00:00Z", None, None)]);
    let accepted = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "card-api", "namespace": "shop"},
        "spec": {"lockRef": {"name": "card-charges"}, "type": "External",
        "external": {"receiver": "payments.example"}, "riskAcceptance": {
            "covers": ["CannotEnforce"], "acceptedBy": "payments-oncall", "reason": "it drops repeated keys",
            "compensation": "refund", "expires": "2027-06-01T00:00:00Z"}}});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "mail-queue", "namespace": "mail"},
        "spec": {"holderIdentity": "mailer-1", "leaseDurationSeconds": 15}});
    vec![
        lock(
            "ledger-import",
            "CorrectnessCritical",
            "Two importers would book a payment twice.",
            &["ledger-db"],
            &owned_status(42, "worker-b", "Enforced", "AllBoundariesProven", &ledger),
        ),
        database(
            "ledger-db",
            "ledger-import",
            (42, "worker-b"),
            "2026-12-04T11:59:48Z",
            &refused,
        ),
        lock(
            "invoice-run",
            "CorrectnessCritical",
            "Two runs would number invoices twice.",
            &["invoices"],
            &owned_status(7, "worker-0", "Violated", "BoundaryViolated", &single_term),
        ),
        database(
            "invoices",
            "invoice-run",
            (7, "worker-0"),
            "2026-12-04T11:59:48Z",
            &failed_status(
                "Violated",
                "BypassFound",
                "role reporting can write to public.invoices without a claim: revoke INSERT from it",
            ),
        ),
        lock(
            "stock-sync",
            "CorrectnessCritical",
            "Two writers would sell what is gone.",
            &["stock"],
            &owned_status(7, "worker-0", "Unproven", "ProofExpired", &single_term),
        ),
        database(
            "stock",
            "stock-sync",
            (7, "worker-0"),
            "2026-11-20T11:00:00Z",
            &failed_status("Unproven", "ProofExpired", "the last proof is too old"),
        ),
        lock(
            "report-writer",
            "CorrectnessCritical",
            "Two writers would mix two reports.",
            &[],
            &json!({"verdict": "Unenforced", "reason": "NoBoundaryRegistered"}),
        ),
        lock(
            "card-charges",
            "CorrectnessCritical",
            "Two workers would charge a card twice.",
            &["card-api"],
            &json!({"verdict": "RiskAccepted", "reason": "RiskAccepted"}),
        ),
        accepted,
        lock(
            "cache-rebuild",
            "EfficiencyOnly",
            "Two rebuilds take twice the time.",
            &[],
            &json!({"verdict": "NotRequired", "reason": "NotRequired"}),
        ),
        lease,
    ]
}

/// Set `PAGE=FILE` to save the page for inspection.
#[test]
fn page_lists_problems_first() {
    let assessment = assess(&cluster(), true);
    let page = page(&assessment, "", PageMode::File);
    if let Some(file) = env::var_os("PAGE") {
        fs::write(file, &page).unwrap();
    }
    let mut rest = page.as_str();
    for expected in [
        "2 critical locks are not protected, 1 more is not proven to be",
        "invoice-run</bdi>",
        "role reporting can write to public.invoices",
        "fencedlock status invoice-run -n shop",
        "report-writer</bdi>",
        "no write boundary is registered",
        "stock-sync</bdi>",
        "fencedlock drill stock-sync -n shop",
        "mail-queue",
        "ledger-import</bdi>",
        "<bdi>worker-b</bdi> took over from <bdi>worker-a</bdi> 3m ago.",
        "<b>3 writes refused</b> at <bdi>ledger-db</bdi>",
    ] {
        let at = rest
            .find(expected)
            .unwrap_or_else(|| panic!("{expected:?} is missing, or too early in\n{page}"));
        rest = &rest[at..];
    }
}

#[test]
fn a_finding_joins_its_lock_by_rule_whatever_its_words() {
    let mut assessment = assess(&cluster(), true);
    let is_violation = |found: &&mut LocatedFinding| {
        found.finding.rule.id == "boundary-violated" && &*found.object.name == "invoice-run"
    };
    assessment
        .findings
        .iter_mut()
        .find(is_violation)
        .unwrap()
        .finding
        .message = "reworded".into();
    let page = page(&assessment, "", PageMode::File);
    assert!(
        page.contains("<b>BoundaryViolated</b><p dir=\"auto\">reworded<"),
        "{page}"
    );
    assert_eq!(page.matches("reworded").count(), 1, "{page}");
}

/// The headline reports the most severe state, and never describes an unenforced lock as enforced.
#[test]
fn headline_reflects_the_worst_lock() {
    let mut objects = cluster();
    objects.retain(|object| object["kind"] != "Lease");
    let mut assessment = assess(&objects, true);
    for (removed, headline) in [
        (
            "",
            "2 critical locks are not protected, 1 more is not proven to be",
        ),
        (
            "report-writer",
            "1 critical lock is not protected, 1 more is not proven to be",
        ),
        (
            "invoice-run",
            "1 critical lock is not proven to be protected",
        ),
        (
            "stock-sync",
            "Every declared critical lock is enforced, or its risk is accepted",
        ),
        ("card-charges", "Every declared critical lock is enforced"),
        ("ledger-import", "No critical lock is declared"),
        ("cache-rebuild", "No critical lock is declared"),
    ] {
        assessment.locks.retain(|lock| *lock.id.name != *removed);
        assessment
            .findings
            .retain(|finding| *finding.object.name != *removed);
        let page = page(&assessment, "namespace=none", PageMode::Served);
        assert!(
            page.contains(&format!("<title>{headline}</title>")),
            "{headline}: {page}"
        );
    }
    assessment.doubts.push("no operator".into());
    assert!(page(&assessment, "", PageMode::Served).contains(
        "data-stale><h1 class=\"icon unprotected\">The current state of the critical locks is unknown</h1>"
    ));
    let pending = assess(&[cluster()[0].clone(), cluster()[1].clone()], false);
    assert!(
        page(&pending, "", PageMode::File)
            .contains("<h1>1 critical lock without a first proof</h1>")
    );
}

#[test]
fn an_unclassified_lock_is_listed_once_and_keeps_the_headline_from_reassuring() {
    let mut objects = cluster();
    objects.drain(2..objects.len() - 1);
    let mut assessment = assess(&objects, true);
    let headline = "<h1>1 lock is unclassified, and may need protection</h1>";
    assert!(page(&assessment, "", PageMode::File).contains(headline));

    for (name, discovered, reason) in [
        ("mail-queue-b9w4d", "Lease/mail-queue", "UnclassifiedLease"),
        ("report-x7k2p", "CronJob/report", "CriticalLockDeleted"),
    ] {
        let entry = json!({"metadata": {"name": name, "namespace": "mail", "uid": "u", "labels": {"team": HOSTILE_TEXT}},
            "spec": {"discovered": discovered, "coordinator": {"lease": {"name": name}}},
            "status": {"workload": HOSTILE_TEXT, "problems": [{"reason": reason, "message": HOSTILE_TEXT}]}});
        let entry = DiscoveredLock::read(&entry, &SourceLocation::default(), "team");
        assessment.discovered.push(entry.unwrap());
    }

    let page = page(&assessment, "class=Unclassified", PageMode::Served);
    assert_escaped(&page, 6);
    assert_eq!(page.matches("class=\"lock row ").count(), 2, "{page}");
    for expected in [
        "1 critical lock is no longer declared. 2 locks are unclassified",
        "3 locks (2 undeclared)",
        "mail-queue-b9w4d",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }
}

#[test]
fn a_served_page_is_valid_only_for_the_rest_of_its_confirmation() {
    let mut assessment = assess(&cluster(), true);
    for (age, milliseconds) in [(10, 20_000), (3600, 0)] {
        assessment.confirmed_at = Some(now() - SignedDuration::from_secs(age));
        let attribute = format!("data-valid-for=\"{milliseconds}\"");
        assert!(
            page(&assessment, "", PageMode::Served).contains(&attribute),
            "{age}"
        );
    }
}

#[test]
fn draining_grant_is_not_marked_as_a_problem() {
    for (grant, expected) in [
        ("Draining", "<small>Draining for 2m"),
        ("Blocked", "<small class=\"bad\">Blocked for 2m"),
    ] {
        let mut objects = cluster();
        objects[0]["status"]["owner"]["grant"] = json!(grant);
        let page = page(&assess(&objects, true), "", PageMode::Served);
        assert!(page.contains(expected), "{expected}: {page}");
    }
}

/// Appends `HOSTILE_TEXT` to every string field with one of the given names.
fn append_hostile_text(value: &mut Value, fields: &[&str]) {
    match value {
        Value::Object(members) => members.iter_mut().for_each(|(key, member)| match member {
            Value::String(text) if fields.contains(&key.as_str()) => text.push_str(HOSTILE_TEXT),
            member => append_hostile_text(member, fields),
        }),
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| append_hostile_text(item, fields)),
        _ => {}
    }
}

#[test]
fn user_input_is_escaped_everywhere() {
    let free_text_fields = [
        "purpose",
        "holder",
        "owner",
        "holderIdentity",
        "message",
        "last",
        "receiver",
        "acceptedBy",
        "compensation",
    ];
    let mut objects = cluster();
    for object in &mut objects {
        append_hostile_text(object, &free_text_fields);
    }
    let query = Filter {
        text: HOSTILE_TEXT.into(),
        namespace: HOSTILE_TEXT.into(),
        ..Filter::default()
    }
    .to_query();
    for mode in [PageMode::File, PageMode::Served] {
        assert_escaped(&page(&assess(&objects, true), "", mode), 20);
        assert_escaped(&page(&assess(&objects, true), &query, mode), 2);
    }
    assert_escaped(&page(&assess(&objects, false), "", PageMode::File), 10);
    // An API server rejects such names, but a manifest can contain them.
    for object in &mut objects {
        append_hostile_text(object, &["name", "namespace", "class", "type"]);
    }
    assert_escaped(&page(&assess(&objects, false), "", PageMode::File), 10);
}

/// A self-contained file holds all locks, while a served page is paginated.
#[test]
fn page_size_is_bounded_for_ten_thousand_locks() {
    let mut assessment = assess(&cluster(), true);
    let template = assessment
        .locks
        .iter()
        .find(|lock| &*lock.id.name == "ledger-import")
        .unwrap()
        .clone();
    assessment.unclassified.clear();
    assessment.locks = vec![template; 10_000];
    for (index, lock) in assessment.locks.iter_mut().enumerate() {
        lock.id.name = format!("lock-{index:04}").into();
    }
    let whole = page(&assessment, "", PageMode::File);
    assert!(
        whole.len() / 10_000 < 4_500,
        "{} bytes for each",
        whole.len() / 10_000
    );
    if let Some(file) = env::var_os("PAGE_OF_MANY") {
        fs::write(file, &whole).unwrap();
    }
    let served_page = |filter: &str| page(&assessment, filter, PageMode::Served);
    assert!(
        served_page("").len() < 1_000_000
            && served_page("").contains("Locks 1 to 200 of 10000 <a href=\"?part=1\">Next</a>")
    );
    let last = served_page("q=lock&part=49");
    assert!(
        last.contains("lock-9999<")
            && last.contains("<a href=\"?q=lock&amp;part=48\">Previous</a>")
            && !last.contains(">Next<")
    );
    assert!(
        served_page("q=lock-0042").contains("lock-0042<")
            && !served_page("q=lock-0042").contains("lock-0043<")
    );
    assert!(served_page("q=shop/lock-0042").contains("lock-0042<"));
    tags(&served_page("part=99999999"));
    assert!(served_page("q=lock-0042&part=1").contains("lock-0042<"));
}

/// The policy's hashes match the inline style and script, and the page needs nothing that the policy blocks.
#[test]
fn content_security_policy_matches_the_page() {
    let page = page(&assess(&cluster(), true), "", PageMode::File);
    let inside = |begin: &str, end: &str| {
        page.split_once(begin)
            .unwrap()
            .1
            .split_once(end)
            .unwrap()
            .0
            .to_owned()
    };
    assert_eq!(
        (
            inside("<style>", "</style>"),
            inside("<script type=\"module\">", "</script>")
        ),
        (STYLE.to_owned(), SCRIPT.to_owned())
    );
    assert!(page.contains(&content_security_policy(PageMode::File)));
    for text in [STYLE, SCRIPT] {
        assert!(!text.contains("</") && !text.contains("http") && !text.contains("url("));
    }
    assert!(!content_security_policy(PageMode::Served).contains("unsafe"));
}

#[test]
fn problems_and_check_times_appear_under_a_good_verdict() {
    let page = page_with_problems(&json!([
        {"reason": "StoreUnreachable", "message": HOSTILE_TEXT, "boundary": "db"},
        {"reason": "CannotTerminate", "message": HOSTILE_TEXT},
    ]));

    for expected in [
        ">Protected</span> <span",
        "1 lock with a problem",
        "<b>StoreUnreachable</b>",
        "<b>CannotTerminate</b>",
        "checked 42s ago",
    ] {
        assert!(
            page.contains(expected),
            "{expected:?} is missing in\n{page}"
        );
    }
}

#[test]
fn problems_appear_with_their_fixes() {
    let fix = json!({"sql": HOSTILE_TEXT, "spec": "exemptRoles", "acceptsRisk": true});
    let page = page_with_problems(
        &json!([{"reason": "BypassFound", "message": HOSTILE_TEXT, "boundary": "db", "fix": fix}]),
    );
    for expected in [
        "<li><b>BypassFound</b>",
        "accepts a risk",
        "Add to the spec of WriteBoundary db",
        "<code># exemptRoles</code> <button",
        " --fixes</code>",
    ] {
        assert!(
            page.contains(expected),
            "{expected:?} is missing in\n{page}"
        );
    }
}

#[test]
fn a_fix_that_needs_a_decision_is_disabled() {
    let fix = json!({"sql": "A;\nB;", "command": "c", "jsonPatch": "[]", "caution": "a guess", "acceptsRisk": true});
    let page = page_with_problems(
        &json!([{"reason": "BypassFound", "message": HOSTILE_TEXT, "fix": fix}]),
    );
    for expected in [
        "Check first: <bdi>a guess",
        "<code>-- A;\n-- B;<",
        "<code>echo Skipped || c<",
        "<code># []<",
    ] {
        assert!(
            page.contains(expected),
            "{expected:?} is missing in\n{page}"
        );
    }
}

#[test]
fn a_fix_that_assumes_a_guessed_name_is_disabled() {
    for (boundary, is_disabled) in [("db", true), ("other", false)] {
        let correction = json!({"jsonPatch": "[]", "caution": "a guess", "acceptsRisk": true});
        let page = page_with_problems(&json!([
            {"reason": "RoleMissing", "message": HOSTILE_TEXT, "boundary": boundary, "fix": correction},
            {"reason": "PrivilegeMissing", "message": "m", "boundary": "db", "fix": {"sql": "GRANT;"}},
        ]));
        assert_eq!(
            page.contains("Check first: <bdi>This assumes"),
            is_disabled,
            "{page}"
        );
        assert_eq!(page.contains("<code>-- GRANT;<"), is_disabled, "{page}");
    }
}

/// The page of an `Enforced` lock with these problems.
fn page_with_problems(problems: &serde_json::Value) -> String {
    let mut status = owned_status(7, "w", "Enforced", "AllBoundariesProven", &json!([]));
    status["problems"] = problems.clone();
    let extra = json!({"checkedAt": "2026-12-04T11:59:18Z"});
    let objects = [
        lock("a", "CorrectnessCritical", "p", &["db"], &status),
        database("db", "a", (7, "w"), "2026-12-04T11:59:00Z", &extra),
    ];
    let page = cluster_page(&objects, "", PageMode::Served);
    assert_escaped(&page, 1);
    page
}

#[test]
fn an_acceptance_is_shown_once_and_its_team_is_searched() {
    let page = |expires, filter| {
        let mut charges = lock("a", "CorrectnessCritical", "p", &["bank"], &Value::Null);
        charges["metadata"]["labels"] = json!({"team": "payments"});
        let bank = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "bank"},
            "spec": {"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "r"},
                "riskAcceptance": {"covers": ["CannotEnforce"], "acceptedBy": "treasury", "reason": "no token",
                    "compensation": "Refund\nby hand\n", "expires": expires}}});
        page(&assess(&[charges, bank], false), filter, PageMode::Served)
    };

    let lasting = page("2030-01-01T00:00:00Z", "q=payments");
    for fact in [
        "Team <bdi>payments",
        "treasury",
        "<dt>Expires</dt><dd>2030-01-01 00:00:00 UTC",
        "<bdi>Refund by hand</bdi>",
    ] {
        assert_eq!(lasting.matches(fact).count(), 1, "{fact} in {lasting}");
    }

    assert!(page("2020-01-01T00:00:00Z", "").contains(">Expired<"));
    assert!(!page("2030-01-01T00:00:00Z", "q=books").contains("treasury"));
}

/// Renders objects as a cluster audit does.
fn cluster_page(objects: &[Value], filter: &str, mode: PageMode) -> String {
    let items = objects
        .iter()
        .filter_map(|object| read::extract(object, &SourceLocation::default(), &"".into()));
    let installation = Installation {
        leases: Ok(Vec::new()),
        guards: [].into(),
    };
    let scope = "context production, all namespaces".to_owned();
    let input = AuditInput::from_cluster(scope, items.collect(), &installation, now());
    let options = AuditOptions {
        now: now(),
        soon: SignedDuration::ZERO,
        is_cluster: true,
        baseline: None,
        severities: [].into(),
        team_label: None,
    };
    let mut assessment = input.evaluate(&options);
    // The sample has no operator, and so no heartbeat.
    assessment.unread.clear();
    assessment.doubts.clear();
    render(&assessment, now(), &Filter::from_query(filter), mode)
}
