//! The counts, the badges and the cards. Set `PAGES=DIRECTORY` to save the pages for inspection.

use std::path::Path;

use fencedlock_core::api::{BoundaryVerdict, Fenced, Reason, Verdict};

use super::*;
use crate::page::protection::Protection;

fn save(name: &str, page: &str) {
    if let Some(directory) = env::var_os("PAGES") {
        fs::write(Path::new(&directory).join(name), page).unwrap();
    }
}

/// The sample cluster as a current operator records it, by lock, with a trial and a partly protected lock.
fn samples() -> Vec<Vec<Value>> {
    let mut samples: Vec<Vec<Value>> = Vec::new();
    for object in cluster() {
        match object["kind"].as_str().unwrap() {
            "FencedLock" => samples.push(vec![object]),
            "WriteBoundary" => samples.last_mut().unwrap().push(object),
            _ => {}
        }
    }
    samples[1][0]["status"]["problems"] = json!([{"reason": "BypassFound", "boundary": "invoices",
        "message": "role reporting can write to public.invoices without a claim: revoke INSERT from it",
        "checkedAt": "2026-12-04T11:59:48Z", "fix": {"sql": "REVOKE INSERT ON public.invoices FROM reporting;"}}]);
    samples[3][0]["status"]["problems"] =
        json!([{"reason": "NoBoundaryRegistered", "message": "recorded"}]);
    let terms = json!([
        term(7, "worker-0", "2026-12-03T09:00:00Z", None, None),
        term(
            6,
            "worker-1",
            "2026-12-03T08:10:00Z",
            Some("2026-12-03T08:59:58Z"),
            None
        ),
    ]);
    let guarded = |name: &str, verdict: &str, reason: &str, boundaries: &[&str]| {
        let status = owned_status(7, "worker-0", verdict, reason, &terms);
        vec![
            lock(
                name,
                "CorrectnessCritical",
                "Two workers would pay twice.",
                boundaries,
                &status,
            ),
            database(
                boundaries[0],
                name,
                (7, "worker-0"),
                "2026-12-04T11:59:30Z",
                &json!({}),
            ),
        ]
    };
    let mut trial = guarded("payroll", "Unproven", "Observing", &["payroll-db"]);
    trial[1]["spec"]["mode"] = json!("Observe");
    let mut partly = guarded(
        "refunds",
        "RiskAccepted",
        "RiskAccepted",
        &["refunds-db", "refund-api"],
    );
    let mut receiver = samples[4][1].clone();
    receiver["metadata"]["name"] = json!("refund-api");
    receiver["spec"]["lockRef"]["name"] = json!("refunds");
    partly.push(receiver);
    samples.extend([
        trial,
        partly,
        guarded(
            "payouts",
            "Enforced",
            "AllBoundariesProven",
            &["payouts-db"],
        ),
    ]);
    samples
}

#[test]
fn counts_come_first_and_select_their_locks() {
    let samples = samples();
    let mut objects = Vec::new();
    for index in 0..300 {
        // Most locks of a large cluster are healthy.
        let sample = if index < 2 * samples.len() {
            index % samples.len()
        } else {
            [0, 8, 8, 5, 8, 7][index % 6]
        };
        objects.extend(samples[sample].iter().cloned().map(|mut object| {
            object["metadata"]["namespace"] = json!(format!("team-{index:03}"));
            object
        }));
    }
    let page = cluster_page(&objects, "", PageMode::File);
    save("300.html", &page);
    let header = page.split_once("<form").unwrap().0;
    let declared = Protection::ALL
        .into_iter()
        .filter(|protection| *protection != Protection::Unclassified);
    for (protection, count) in declared.zip([4, 2, 2, 2, 49, 192, 49]) {
        let label = protection.label();
        assert!(
            header.contains(&format!("<b>{count}</b> <span class=\"icon\">{label}<")),
            "{label}: {header}"
        );
        assert!(
            STYLE.contains(&format!(".{} {{", protection.key())),
            "{label} has no style"
        );
    }
    assert!(
        header.contains(">2 Violated</small> <small>2 Unenforced<")
            && header.contains("href=\"#protection=trial\"")
    );
    assert!(
        !page.contains(" open data-n"),
        "the rows of a long page start collapsed"
    );
    let trials = cluster_page(&objects, "protection=trial", PageMode::Served);
    assert_eq!(trials.matches("class=\"badge icon\">On trial<").count(), 2);
    assert_eq!(trials.matches("class=\"badge icon\"").count(), 2);
    assert!(
        trials.contains("<b>192</b>"),
        "the counts ignore the filter"
    );
}

#[test]
fn a_short_page_states_each_problem_once_and_shows_its_timelines() {
    let samples = samples();
    let page = cluster_page(
        &[&samples[0][..], &samples[1], &samples[6]].concat(),
        "",
        PageMode::File,
    );
    save("3.html", &page);
    save(
        "9.html",
        &cluster_page(&samples.concat(), "", PageMode::File),
    );
    for once in [
        "role reporting can write",
        "BypassFound",
        ">REVOKE INSERT",
        "<b>Observing</b>",
        "15 refused",
    ] {
        assert_eq!(page.matches(once).count(), 1, "{once} in {page}");
    }
    for absent in [
        ">BoundaryViolated",
        ">AllBoundariesProven",
        "PROVEN",
        "status.observed",
        " --fixes",
        "=False",
        "Fenced:",
    ] {
        assert!(!page.contains(absent), "{absent} in {page}");
    }
    assert!(page.contains("id=\"shop/ledger-import\" open "), "{page}");
    let page = cluster_page(&samples[3], "", PageMode::File);
    assert_eq!(page.matches(">NoBoundaryRegistered").count(), 1, "{page}");
}

#[test]
fn recorded_problems_do_not_hide_a_worse_verdict_of_the_audit() {
    let mut objects = samples().swap_remove(2);
    let status = &mut objects[0]["status"];
    status["verdict"] = json!("Enforced");
    status["reason"] = json!("AllBoundariesProven");
    status["problems"] = json!([{"reason": "NothingMatched", "message": "m", "boundary": "stock"}]);
    let page = cluster_page(&objects, "", PageMode::Served);
    assert!(
        page.contains("<b>ProofExpired</b>") && page.contains("<b>NothingMatched</b>"),
        "{page}"
    );
}

#[test]
fn a_badge_is_never_better_than_the_verdict_or_the_fencing() {
    let mut lock = assess(&samples()[0], true).locks.swap_remove(0);
    for (verdict, fenced, expected) in [
        (Verdict::Enforced, Some(Fenced::Yes), Protection::Protected),
        (Verdict::Enforced, Some(Fenced::Partly), Protection::Partly),
        (Verdict::Enforced, Some(Fenced::No), Protection::Unproven),
        (Verdict::RiskAccepted, Some(Fenced::Yes), Protection::Partly),
        (
            Verdict::RiskAccepted,
            Some(Fenced::No),
            Protection::RiskAccepted,
        ),
        (Verdict::RiskAccepted, None, Protection::RiskAccepted),
        (Verdict::Unproven, Some(Fenced::Yes), Protection::Unproven),
        (
            Verdict::Unenforced,
            Some(Fenced::Partly),
            Protection::Unprotected,
        ),
        (Verdict::Invalid, None, Protection::Unprotected),
    ] {
        lock.judged.verdict = verdict;
        assert_eq!(
            Protection::of(&lock, fenced),
            expected,
            "{verdict:?} {fenced:?}"
        );
    }
}

#[test]
fn a_trial_is_no_alarm_but_hides_no_fault() {
    let trial = &samples()[6];
    let page = cluster_page(trial, "", PageMode::Served);
    assert!(
        page.contains("<h1>1 critical lock is on trial, and not protected yet</h1>"),
        "{page}"
    );
    let mut lock = assess(trial, true).locks.swap_remove(0);
    let mut faulty = lock.boundaries[0].clone();
    faulty.judged = faulty
        .judged
        .map(|(type_, ..)| (type_, BoundaryVerdict::Unproven, Reason::BypassFound));
    lock.boundaries.push(faulty);
    assert_eq!(
        Protection::of(&lock, Some(Fenced::No)),
        Protection::Unproven
    );
}

#[test]
fn a_refusal_names_its_source_and_login() {
    let mut objects = samples().swap_remove(0);
    objects[1]["status"]["refusals"] = json!([
        {"cause": "FormerOwner", "count": 2, "epoch": 42, "logins": ["<app>"], "lastAt": "2026-12-04T11:58:10Z"},
        {"cause": "NoClaim", "count": 1, "logins": ["web"], "lastAt": "2026-12-04T11:57:30Z"}]);
    let page = cluster_page(&objects, "", PageMode::Served);
    for once in [
        "<li><b>2 writes refused</b> from a former owner, login <bdi>&lt;app&gt;</bdi>",
        "<li class=\"bad\"><b>1 write refused</b> without a claim, login <bdi>web</bdi>",
        "Latest: ",
        "15 refused",
    ] {
        assert_eq!(page.matches(once).count(), 1, "{once} in {page}");
    }
    assert!(!page.contains("3 writes refused"), "{page}");
}

#[test]
fn a_protected_lock_that_locks_an_application_out_is_a_card_with_its_fix() {
    let mut objects = samples().swap_remove(8);
    objects[0]["status"]["problems"] = json!([{"reason": "WritesWithoutClaim", "boundary": "payouts-db",
        "message": "an application is locked out",
        "fix": {"spec": r#"{"mode":"Observe"}"#, "acceptsRisk": true, "caution": "Former owners can write."}}]);
    let page = cluster_page(&objects, "", PageMode::Served);
    for once in [
        "An application is locked out at shop/payouts</h1>",
        "<article class=\"lock protected\"",
        "an application is locked out",
        "Check first: <bdi>Former owners can write.</bdi>",
        "Print the patches",
    ] {
        assert_eq!(page.matches(once).count(), 1, "{once} in {page}");
    }
}

#[test]
fn blocked_and_locked_out_work_comes_first_and_is_named_in_the_headline() {
    let mut samples = samples();
    let identity = "payouts-29461-x7k2p_6f1c0d9e8a7b4c3d2e1f0a9b8c7d6e5f";
    let locked_out = &mut samples[8][0]["status"];
    locked_out["problems"] = json!([{"reason": "WritesWithoutClaim", "boundary": "payouts-db",
        "message": "an application is locked out"}]);
    locked_out["owner"]["holder"] = json!(identity);
    locked_out["terms"][0]["owner"] = json!(identity);
    samples[6][0]["status"]["owner"]["grant"] = json!("Blocked");

    let page = cluster_page(&samples.concat(), "", PageMode::Served);
    save("outages.html", &page);

    let headline =
        "Work is blocked at shop/payroll. An application is locked out at shop/payouts. ";
    assert!(page.contains(headline), "{page}");
    let positions = [
        "Blocked or locked-out work",
        "id=\"lock:shop/payroll\"",
        "id=\"lock:shop/payouts\"",
        "Unprotected critical locks",
    ]
    .map(|text| page.find(text).unwrap());
    assert!(positions.is_sorted(), "{page}");

    assert!(
        page.contains(">payouts-29461-x7k2p</bdi>") && !page.contains(&format!(">{identity}<"))
    );
    assert!(
        page.contains("<select name=\"protection\"") && !page.contains("<select name=\"verdict\"")
    );
}
