//! What the gate does when the input or a lock is no longer as its baseline has it.

use std::fs;

use fencedlock_testkit::project::{Project, Report, deployment};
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
fn an_optional_expiry_is_new_in_each_language() {
    // Each has the text for `HERE` without an expiry, after a harmless change, and with an expiry.
    let cases = [
        (
            "a.py",
            "redis.lock('a', timeout=HERE)",
            ["None", "None, sleep=1", "settings.ttl()"],
        ),
        (
            "a.py",
            "redis.set('lock:a', 1, nx=TrueHERE)",
            ["", ", ex=None", ", ex=30"],
        ),
        (
            "a.py",
            "def f():\n    redis.setnx('lock:a', 1)\n    HERE",
            ["run()", "work()", "redis.expire('lock:a', 5)"],
        ),
        (
            "a.py",
            "def hold(name):\n    return redis.lock(name, timeout=HERE)\ndef f():\n    with hold('a'):\n        run()",
            ["None", "None, sleep=1", "5"],
        ),
        (
            "A.java",
            "class A {\n  void f() {\n    RLock l = redisson.getLock(\"a\");\n    l.HERE;\n  }\n}",
            ["lock()", "tryLock(1, SECONDS)", "lock(wait(), SECONDS)"],
        ),
        (
            "a.go",
            "ok := client.SetNX(ctx, \"lock:a\", HERE)",
            ["1, 0", "id, 0", "1, config.TTL"],
        ),
        (
            "a.rb",
            "redis.set('lock:a', HERE)",
            ["1, nx: true", "id, nx: true", "1, nx: true, px: 500"],
        ),
        (
            "a.js",
            "redis.set('lock:a', HERE);",
            ["1, 'NX'", "1, { NX: true }", "1, 'PX', ttl, 'NX'"],
        ),
        (
            "a.php",
            "<?php\nCache::lock('a'HERE);",
            ["", ", 0", ", $seconds"],
        ),
        (
            "A.cs",
            "db.StringSet(\"lock:a\", id, HERE When.NotExists);",
            ["null,", "when:", "ttl,"],
        ),
    ];

    for (file, code, [without, harmless, with]) in cases {
        let project = Project::new(&[(file, &code.replace("HERE", without))]);
        project.write_baseline();

        let codes = [harmless, with].map(|text| {
            project.write(file, &code.replace("HERE", text));
            gate(&project).code
        });
        assert_eq!(codes, [0, 1], "{code}");
    }
}

#[test]
fn the_init_in_a_finding_reads_the_audited_manifests() {
    let code = "import psycopg\nimport redis\nredis.lock('a', 5)\n";
    let project = Project::new(&[
        ("a.py", code),
        ("web.yaml", &deployment("web", 1, "image: web")),
    ]);

    let findings = project.audit(&[]).json["findings"].to_string();
    assert!(
        findings.contains("init deployment/NAME --source a.py:3 -f ."),
        "{findings}"
    );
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

    fs::remove_file(project.path("a.py")).unwrap();
    assert_eq!(
        gate(&project).code,
        1,
        "although a lock of its store is gone"
    );
}

#[test]
fn a_transaction_lock_that_outlasts_its_transaction_is_new() {
    let code = "def bill():\n    db.execute('SELECT pg_advisory_xact_lock(7)')\n";

    for settings in ["{}", "severities: {unclassified-source-lock: error}"] {
        let project = Project::new(&[("a.py", code), (".fencedlock.yaml", settings)]);
        project.write_baseline();
        assert_eq!(gate(&project).code, 0, "{settings}");

        project.replace("a.py", "_xact", "");
        assert_eq!(gate(&project).code, 1, "{settings}");

        project.write_baseline();
        project.write("a.py", code);
        assert_eq!(gate(&project).code, 0, "{settings}");
    }
}

#[test]
fn a_renamed_function_keeps_the_entry_of_its_unnamed_lock() {
    let sync = "class Feeds:\n    def sync(self, feed):\n        with redis.lock(feed.url):\n            fetch(feed)\n";
    let pull = sync.replace("sync", "pull");
    let project = Project::new(&[("a.py", sync)]);
    project.write_baseline();

    for renamed in [&pull, &sync.replace("Feeds", "Sources")] {
        project.write("a.py", renamed);
        assert_eq!(gate(&project).new_findings(), [""; 0], "{renamed}");
    }

    let new_locks = [
        format!("{sync}{pull}"),
        format!("{pull}{}", sync.replace("sync", "poll")),
        pull.replace("fetch", "charge"),
        sync.replace("Feeds:", "Payouts:\n    account = 7"),
        pull.replace("feed.url", "feed.owner"),
        pull.replace("feed.url", "feed.url, timeout=5"),
    ];
    for code in new_locks {
        project.write("a.py", &code);
        assert_eq!(gate(&project).code, 1, "{code}");
    }
}

#[test]
fn a_folder_passes_without_the_constant_that_names_its_lock() {
    for name in ["BILLING", "names.BILLING", "'job:' + BILLING"] {
        let code = format!(
            "from common import names\nfrom common.names import BILLING\n{}",
            BILLING.replace("\"billing\"", name)
        );
        let project = Project::new(&[
            ("common/names.py", "BILLING = 'billing-run'\nMAIL = 'mail'"),
            ("billing/a.py", &code),
        ]);
        project.write_baseline();
        let code_of = |path| {
            let flags = ["--baseline", "known.json", "--fail-on", "warning"];
            project.audit_of(path, &flags).code
        };

        project.replace("billing/a.py", "run()", "work()");
        assert_eq!(code_of("billing"), 0, "{name}");

        project.write("copy/a.py", &code);
        assert_eq!(code_of("copy"), 1, "{name}");

        for changed in [
            code.replace("BILLING", "MAIL"),
            code.replace("BILLING)", "BILLING, timeout=5)"),
        ] {
            project.write("billing/a.py", &changed);
            assert_eq!(code_of("billing"), 1, "{changed}");
        }
    }
}

#[test]
fn a_file_that_is_no_longer_read_fails_until_the_baseline_lists_it() {
    let job = "redlock.acquire(['a'], 5);\n";
    let manifest = deployment("web", 1, "image: web");
    let utf16 = |text: &str| text.chars().flat_map(|c| [c, '\0']).collect::<String>();

    let cases = [
        ("plain.py", "#\n".repeat(3 << 20)),
        ("plain.py", utf16(BILLING)),
        ("a.py", format!("import pytest\n{BILLING}")),
        ("jobs/a.js", job.replace('\n', "").repeat(1000)),
        (".gitignore", "jobs/".to_owned()),
        (".gitignore", "a.py".to_owned()),
        ("web.yaml", utf16(&manifest)),
        ("web.yaml", format!("{manifest}  - [")),
        ("web.yaml", format!("{manifest}{{{{ if }}}}")),
    ];
    for (file, text) in cases {
        let project = Project::new(&[
            ("a.py", BILLING),
            ("plain.py", "run()"),
            ("jobs/a.js", job),
            ("web.yaml", &manifest),
        ]);
        project.write_baseline();

        project.write(file, &text);
        assert_eq!(gate(&project).code, 1, "{file}: {:.40}", text);

        project.write_baseline();
        assert_eq!(gate(&project).code, 0, "{file}: {:.40}", text);
    }
}

#[test]
fn a_folder_that_became_a_link_fails_only_if_its_target_is_not_read() {
    for (target, expected) in [("../outside", 1), ("moved", 0)] {
        let project = Project::new(&[("jobs/a.py", BILLING)]);
        project.write_baseline();

        fs::rename(project.path("jobs"), project.path(target)).unwrap();
        project.link("jobs", target);
        assert_eq!(gate(&project).code, expected, "{target}");
    }
}

#[test]
fn new_files_that_the_audit_skips_on_purpose_pass() {
    let project = Project::new(&[("a.py", BILLING)]);
    project.write_baseline();

    project.write("run.sh", "true");
    project.write(".gitignore", "local.py");
    project.write("local.py", BILLING);
    project.write("checks.py", "import pytest");
    project.write("tests/b.py", BILLING);
    project.write("bundle.js", &"run();".repeat(5000));
    assert_eq!(gate(&project).new_findings(), [""; 0]);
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
