//! What the gate does when the input or a lock is no longer as its baseline has it.

use std::fs;

use fencedlock_testkit::project::{Project, Report};
use serde_json::Value;

const BILLING: &str = "import redis\nclient = redis.Redis()\ndef bill():\n    with client.lock(\"billing\"):\n        run()\n";
const HELPER: &str = "import redis\nfrom contextlib import contextmanager\nclient = redis.Redis()\n@contextmanager\n\
                      def with_lock(name):\n    with client.lock(name, timeout=60):\n        yield\n";
const CALLER: &str =
    "from locks import with_lock\ndef bill():\n    with with_lock(\"billing\"):\n        run()\n";

fn gate(project: &Project) -> Report {
    project.audit(&["--baseline", "known.json", "--fail-on", "warning"])
}

#[test]
fn a_lock_that_begins_to_expire_is_new() {
    let project = Project::new(&[("a.py", BILLING)]);
    project.write_baseline();
    assert_eq!(gate(&project).code, 0);

    project.replace("a.py", "\"billing\"", "\"billing\", timeout=5");
    assert_eq!(
        gate(&project).new_findings(),
        ["warning unclassified-source-lock"]
    );

    project.write_baseline();
    project.replace("a.py", "timeout=5", "timeout=50");
    assert_eq!(gate(&project).code, 0);

    project.write("a.py", BILLING);
    assert_eq!(gate(&project).code, 0);
}

#[test]
fn deleting_the_last_caller_of_a_helper_passes() {
    let project = Project::new(&[("locks.py", HELPER), ("a.py", CALLER)]);
    project.write_baseline();

    fs::remove_file(project.path("a.py")).unwrap();
    assert_eq!(gate(&project).code, 0);

    project.write("a.py", &CALLER.replace("billing", "mail"));
    assert_eq!(gate(&project).code, 1);
}

#[test]
fn a_new_helper_without_callers_fails() {
    let project = Project::new(&[("a.py", BILLING)]);
    project.write_baseline();

    project.write("locks.py", HELPER);
    assert_eq!(gate(&project).code, 1);
}

#[test]
fn unread_input_fails_until_the_baseline_lists_it() {
    let project = Project::new(&[("a.py", BILLING)]);
    project.write_baseline();

    project.write("main.tf", "resource \"helm_release\" \"a\" {}");
    assert_eq!(
        gate(&project).new_findings(),
        ["warning helm-chart-not-rendered"]
    );

    project.write(
        ".fencedlock.yaml",
        "severities: {helm-chart-not-rendered: info}",
    );
    assert_eq!(gate(&project).code, 0);

    fs::remove_file(project.path(".fencedlock.yaml")).unwrap();
    project.write_baseline();
    assert_eq!(gate(&project).code, 0);
}

#[test]
fn sarif_has_only_the_findings_that_are_not_excused() {
    let suppression = "    # fencedlock.dev/suppress.unclassified-source-lock: \"until 2099-12-31: it warms a cache\"\n    with";
    let project = Project::new(&[("known.py", BILLING)]);
    project.write_baseline();
    project.write("new.py", &BILLING.replace("billing", "mail"));
    project.write(
        "suppressed.py",
        &BILLING
            .replace("billing", "cache")
            .replace("    with", suppression),
    );

    let output = project.run(&["--baseline", "known.json", "-o", "sarif"]);
    let log: Value = serde_json::from_slice(&output.stdout).unwrap();
    let results = log["runs"][0]["results"].as_array().unwrap().iter();
    let files: Vec<_> = results
        .map(|result| &result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"])
        .collect();
    assert_eq!(files, ["new.py"]);
}
