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

fn audit(configuration: &str, arguments: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("locks.yaml"), MANIFESTS).unwrap();
    fs::write(folder.path().join(".fencedlock.yaml"), configuration).unwrap();

    let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["audit", "locks.yaml", "--as-of", "2027-01-01T00:00:00Z"])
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
            &format!("{lock},books,,Missing or invalid,,,,"),
            "shop,Lease shop/reaper (Lease/reaper),,,,Unclassified,,,,,,,,,",
        ]
    );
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
