//! The register, as `audit -o markdown` and `-o csv` print it, and its facts in the other formats.

use std::{fs, process::Command};

use serde_json::{Value, json};

const MANIFESTS: &str = r#"
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: charges, namespace: shop, labels: {team: payments, example.com/owner: finance}}
spec:
  class: CorrectnessCritical
  purpose: "Two owners charge\na card | twice"
  coordinator: {lease: {name: charges}}
  writeBoundaries: [bank, books]
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: bank, namespace: shop}
spec:
  lockRef: {name: charges}
  type: External
  external: {receiver: the bank}
  riskAcceptance:
    covers: [CannotEnforce]
    acceptedBy: treasury
    reason: The bank takes no token.
    compensation: '=Refund, with a <b>letter</b>'
    expires: "2027-03-31T00:00:00Z"
---
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: cache, namespace: shop}
spec: {class: EfficiencyOnly, coordinator: {lease: {name: cache}}}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: reaper, namespace: shop}
spec: {holderIdentity: a}
"#;

/// Boundaries that are invalid or of another lock, or whose lock is missing or malformed.
const BROKEN: &str = r#"
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: mail, namespace: shop}
spec: {class: EfficiencyOnly, coordinator: {lease: {name: mail}}, writeBoundaries: [absent, nameless, stray]}
---
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: typo, namespace: shop}
spec: {class: Critical, coordinator: {lease: {name: typo}}}
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: nameless, namespace: shop}
spec: {type: External}
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: unlisted, namespace: shop}
spec: {type: External}
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: stray, namespace: shop}
spec:
  lockRef: {name: gone}
  type: External
  external: {receiver: the post}
  riskAcceptance: {covers: [CannotEnforce], acceptedBy: mailroom, reason: r, compensation: Apologise, expires: "2027-03-31T00:00:00Z"}
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata: {name: bank, namespace: shop}
spec:
  lockRef: {name: typo}
  type: External
  external: {receiver: the bank}
  riskAcceptance: {covers: [CannotEnforce], acceptedBy: treasury, reason: r, compensation: Refund, expires: "2027-03-31T00:00:00Z"}
"#;

/// Undeclared locks whose team is on a workload, on a Lease, or on both.
const UNDECLARED: &str = r"
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop, labels: {team: books}}
spec:
  concurrencyPolicy: Forbid
  jobTemplate: {spec: {template: {spec: {containers: [{name: report, image: report}]}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: sync, namespace: shop, labels: {team: platform, tier: gold}}
spec:
  template: {spec: {containers: [{name: sync, image: sync, args: [--leader-elect, --leader-election-id=leader]}]}}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: leader, namespace: shop, labels: {team: storage}}
spec: {holderIdentity: a}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: shard, namespace: shop, ownerReferences: [{kind: Deployment, name: sync}]}
spec: {holderIdentity: a}
";

const SOURCE: &str = "\
def weigh(db):
    db.execute('SELECT pg_advisory_xact_lock(1)')

def stow(db):
    db.execute('SELECT pg_advisory_lock(2)')
";

fn audit(configuration: &str, arguments: &[&str]) -> String {
    let files = [
        ("locks.yaml", MANIFESTS),
        (".fencedlock.yaml", configuration),
    ];
    audit_files(&files, arguments)
}

fn audit_files(files: &[(&str, &str)], arguments: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(folder.path().join(name), text).unwrap();
    }

    let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["audit", ".", "--as-of", "2027-01-01T00:00:00Z"])
        .args(["--fail-on", "warning"])
        .args(arguments)
        .current_dir(folder.path())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn csv_has_a_row_for_each_boundary_and_for_each_lock_without_one() {
    let lock = "shop,charges,payments,CorrectnessCritical,Two owners charge a card | twice,Unenforced,BoundaryMissing,";

    assert_eq!(
        audit("", &["-o", "csv"]).lines().collect::<Vec<_>>(),
        [
            "Namespace,Lock,Team,Class,Purpose,Verdict,Reason,Verdict since,Boundary,Store,Boundary verdict,Last proof,Accepted by,Acceptance expires,Compensation",
            "shop,cache,,EfficiencyOnly,,NotRequired,NotRequired,,,,,,,,",
            &format!(
                r#"{lock},bank,External: the bank,RiskAccepted,,treasury,2027-03-31T00:00:00Z,"'=Refund, with a <b>letter</b>""#
            ),
            &format!("{lock},books,,Missing,,,,"),
            "shop,Lease reaper,,,,Unclassified,UnclassifiedLease,,,,,,,,",
        ]
    );
}

#[test]
fn each_boundary_has_a_row_whatever_is_wrong_with_it_or_its_lock() {
    let audit = |format| audit_files(&[("locks.yaml", BROKEN)], &["-o", format]);
    let mail = "shop,mail,,EfficiencyOnly,,Invalid,BoundaryInvalid,";

    assert_eq!(
        audit("csv").lines().skip(1).collect::<Vec<_>>(),
        [
            &format!("{mail},absent,,Missing,,,,"),
            &format!("{mail},nameless,,Invalid,,,,"),
            &format!("{mail},stray,,OfAnotherLock,,,,"),
            "shop,typo,,,,Invalid,FieldInvalid,,bank,External: the bank,RiskAccepted,,treasury,2027-03-31T00:00:00Z,Refund",
            "shop,gone,,,,Missing,LockNotFound,,stray,External: the post,RiskAccepted,,mailroom,2027-03-31T00:00:00Z,Apologise",
            "shop,,,,,Missing,LockNotFound,,unlisted,,Invalid,,,,",
        ]
    );

    let report: Value = serde_json::from_str(&audit("json")).unwrap();
    assert_eq!(
        report["locks"][0]["writeBoundaries"],
        json!([
            {"name": "absent", "unevaluated": "Missing"},
            {"name": "nameless", "unevaluated": "Invalid"},
            {"name": "stray", "unevaluated": "OfAnotherLock"},
        ])
    );
    for (pointer, expected) in [
        (
            "/locks/1/writeBoundaries/0/riskAcceptance/compensation",
            "Refund",
        ),
        ("/boundariesWithoutLock/0/lock", "gone"),
        (
            "/boundariesWithoutLock/0/riskAcceptance/compensation",
            "Apologise",
        ),
        ("/boundariesWithoutLock/1/unevaluated", "Invalid"),
    ] {
        assert_eq!(report.pointer(pointer), Some(&json!(expected)), "{pointer}");
    }

    let page = audit("html");
    assert!(
        page.contains("Refund") && page.contains("Apologise"),
        "{page}"
    );
}

#[test]
fn an_undeclared_lock_has_a_team_and_a_reason() {
    let files = [("apps.yaml", UNDECLARED), ("stock.py", SOURCE)];
    let rows = |label| {
        let register = audit_files(&files, &["-o", "csv", "--team-label", label]);
        let rows = register.lines().skip(1);
        Vec::from_iter(rows.map(|row| row.trim_end_matches(',').to_owned()))
    };

    assert_eq!(
        rows("team"),
        [
            "shop,Lease leader (Deployment/sync),storage,,,Unclassified,UnclassifiedLease",
            "shop,Lease shard,platform,,,Unclassified,UnclassifiedLease",
            ",PostgreSQL advisory lock 2 (stock.py:5),,,,Unclassified,UnclassifiedWorkload",
            "shop,CronJob report (singleton),books,,,Unclassified,UnclassifiedWorkload",
            ",PostgreSQL advisory lock 1 (stock.py:2),,,,Unclassified,NoFenceNeeded",
        ]
    );
    assert!(rows("tier")[0].contains(",gold,"), "{:?}", rows("tier"));

    let report: Value = serde_json::from_str(&audit_files(&files, &["-o", "json"])).unwrap();
    let locks = report["undeclaredLocks"].as_array().unwrap().iter();
    assert_eq!(
        Value::from_iter(locks.map(|lock| json!([lock["team"], lock["reason"]]))),
        json!([
            ["storage", "UnclassifiedLease"],
            ["platform", "UnclassifiedLease"],
            [null, "UnclassifiedWorkload"],
            ["books", "UnclassifiedWorkload"],
            [null, "NoFenceNeeded"],
        ])
    );
    assert!(audit_files(&files, &["-o", "html"]).contains("books"));
}

#[test]
fn markdown_keeps_users_text_in_its_cell() {
    let table = audit("", &["-o", "markdown"]);

    assert!(
        table.starts_with("Locks as of 2027-01-01T00:00:00Z"),
        "{table}"
    );
    assert_eq!(table.lines().count(), 8, "{table}");
    for line in table.lines().skip(2) {
        assert_eq!(line.replace(r"\|", "").matches('|').count(), 16, "{line}");
    }
    assert!(
        table.contains(r"| =Refund, with a \<b\>letter\</b\> |"),
        "{table}"
    );
}

#[test]
fn json_and_html_have_the_same_facts() {
    let report: Value = serde_json::from_str(&audit("", &["-o", "json"])).unwrap();
    let lock = &report["locks"][1];
    let bank = &lock["writeBoundaries"][0];
    assert_eq!(
        json!([
            lock["team"],
            lock["purpose"],
            bank["store"],
            bank["riskAcceptance"]["compensation"]
        ]),
        json!([
            "payments",
            "Two owners charge\na card | twice",
            "External: the bank",
            "=Refund, with a <b>letter</b>"
        ])
    );

    let page = audit("", &["-o", "html"]);
    for fact in [
        "payments",
        "External: the bank",
        "treasury",
        "2027-03-31",
        "with a &lt;b&gt;letter",
    ] {
        assert!(page.contains(fact), "{fact} is missing");
    }
}

#[test]
fn the_flag_chooses_the_teams_label_before_the_configuration() {
    let configured = "teamLabel: example.com/owner";

    assert!(audit(configured, &["-o", "csv"]).contains(",charges,finance,"));
    assert!(
        audit(configured, &["-o", "csv", "--team-label", "team"]).contains(",charges,payments,")
    );
}

#[test]
fn unread_input_has_a_row() {
    let folder = tempfile::tempdir().unwrap();
    let broken = folder.path().join("broken.yaml");
    fs::write(
        &broken,
        "apiVersion: fencedlock.dev/v1alpha1\nkind: FencedLock\nspec: {",
    )
    .unwrap();

    let register = audit("", &[broken.to_str().unwrap(), "-o", "csv"]);

    let last = register.lines().last().unwrap();
    assert!(
        last.starts_with(",Not read: ") && last.contains("broken.yaml,,,,Unknown,"),
        "{register}"
    );
}
