//! The list of a repository's locks. `locks.in` has a small repository for each way to take a lock.

use std::process::Command;

use fencedlock_testkit::project::{Project, Report, deployment, lock, operator};
use serde_json::Value;

fn run(repository: &str, arguments: &[&str]) -> std::process::Output {
    Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["audit", "."])
        .args(arguments)
        .current_dir(format!(
            "{}/tests/cli/locks.in/{repository}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .env("PATH", "")
        .output()
        .unwrap()
}

fn text(output: std::process::Output) -> String {
    String::from_utf8(output.stdout).unwrap()
}

/// Each lock in the report's order, as `NAME FILE:LINE…`.
fn locks(report: &Report) -> Vec<String> {
    let describe = |lock: &Value| {
        let sites = lock["sites"].as_array().unwrap().iter();
        let sites = sites.map(|at| format!(" {}:{}", at["file"].as_str().unwrap(), at["line"]));
        format!(
            "{}{}",
            lock["name"].as_str().unwrap_or("?"),
            sites.collect::<String>()
        )
    };
    report.json["undeclaredLocks"]
        .as_array()
        .unwrap()
        .iter()
        .map(describe)
        .collect()
}

#[test]
fn each_repository_has_its_locks_and_one_declaration_for_each() {
    let cases: &[(&str, &[&str])] = &[
        ("advisory-lock-in-sql-file", &["5150 queries/sweep.sql:2"]),
        ("agenda-job-lock", &["send-statements jobs.js:6"]),
        ("dotnet-outbox", &["parcel-outbox ParcelOutbox.cs:9"]),
        ("inferred-lock-namespace", &["reboots/kured"]),
        (
            "kustomize-helm-charts",
            &[
                "kube-system/cert-manager-cainjector-leader-election",
                "kube-system/cert-manager-controller",
            ],
        ),
        (
            "laravel-unique-job",
            &[
                "menu:{this->kitchen} app/Jobs/RebuildMenu.php:16",
                "RebuildMenu app/Jobs/RebuildMenu.php:10",
            ],
        ),
        ("leader-keeps-running", &["default/rule-keeper elect.go:16"]),
        ("lease-in-a-row", &["label_jobs JobClaims.java:14"]),
        ("long-source-line", &["seed-postcodes seed.py:7"]),
        (
            "name-in-a-constant",
            &["nightly-harvest harvest/tasks.py:9"],
        ),
        (
            "name-is-not-the-first-argument",
            &["prices:{region} depot/jobs.py:5"],
        ),
        (
            "one-lock-many-rows",
            &["order:{id} Packing.java:7 Refunds.java:7"],
        ),
        ("queue-job-lock", &["receipts receipts.ts:4"]),
        (
            "receiver-name",
            &["seats:{show} seats.ts:6", "rota:{week} rota.py:7"],
        ),
        ("set-nx-no-lock-word", &["digest:running digest.go:4"]),
        (
            "set-nx-released-by-delete",
            &["reindex:in-progress app/reindex.rb:3"],
        ),
        (
            "symfony-lock",
            &["send-reminders src/Command/SendReminders.php:13"],
        ),
        ("wrapper-calls-itself", &["album:{id} albums.js:3"]),
        ("wrapper-in-a-field", &["basket:{id} store/baskets.go:8"]),
        (
            "wrapper-without-lock-word",
            &["monthly-billing jobs/billing.py:4"],
        ),
    ];
    let found = cases
        .iter()
        .map(|(name, _)| (*name, locks(&run(name, &["-o", "json"]).into())));
    let expected = cases
        .iter()
        .map(|(name, locks)| (*name, locks.iter().map(|lock| lock.to_string()).collect()));
    let wrong: Vec<_> = found
        .zip(expected)
        .filter(|(found, expected)| found != expected)
        .collect();
    assert!(wrong.is_empty(), "found and expected: {wrong:#?}");
    for name in ["one-lock-many-rows", "leader-keeps-running"] {
        assert_eq!(
            text(run(name, &["--scaffold"]))
                .matches("kind: FencedLock")
                .count(),
            1,
            "{name}"
        );
    }
}

#[test]
fn report_has_one_line_for_each_lock_and_ends_with_the_drill_and_three_commands() {
    let report = text(run("twelve-locks", &[]));
    assert_eq!(
        report
            .lines()
            .filter(|line| line.contains("count-"))
            .count(),
        12,
        "{report}"
    );
    assert_eq!(report.matches("To fence").count(), 1, "{report}");
    let (_, commands) = report.split_once("Next:\n").unwrap();
    assert_eq!(
        commands
            .lines()
            .filter(|line| line.starts_with("  fencedlock "))
            .count(),
        4,
        "{report}"
    );
    assert!(commands.starts_with("  fencedlock drill "), "{report}");
    assert!(!text(run("one-lock-many-rows", &[])).contains("Refunds.java:7"));
    assert!(text(run("one-lock-many-rows", &["--verbose"])).contains("Refunds.java:7"));
}

#[test]
fn locks_that_expire_come_first_and_the_others_are_grouped_by_risk() {
    let lease = |name: &str, transitions: u32| {
        format!(
            "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {{name: {name}}}\nspec: {{leaseTransitions: {transitions}}}"
        )
    };
    let report = Project::new(&[
        (
            "a.sql",
            "SELECT pg_advisory_xact_lock(1);\nSELECT pg_advisory_lock(2);",
        ),
        (
            "b.yaml",
            &[lease("calm", 9), lease("restless", 40)].join("\n---\n"),
        ),
        (
            "c.py",
            "redis.lock('forever')\nredis.lock('brief', timeout=5)",
        ),
    ])
    .audit(&[]);
    assert_eq!(
        locks(&report),
        [
            "brief c.py:2",
            "default/calm",
            "default/restless",
            "2 a.sql:2",
            "forever c.py:1",
            "1 a.sql:1"
        ]
    );
}

#[test]
fn advice_names_the_stores_of_the_repository() {
    let advice = |dependencies: &str| {
        text(
            Project::new(&[
                ("a.py", "redis.lock('a', 5)"),
                ("requirements.txt", dependencies),
            ])
            .run(&[]),
        )
    };
    let (mysql, postgres) = (advice("mysqlclient"), advice("psycopg\nsendgrid"));
    assert!(
        mysql.contains("a MySQL WriteBoundary") && !mysql.contains("Postgres"),
        "{mysql}"
    );
    assert!(postgres.contains("a Postgres WriteBoundary"), "{postgres}");
    assert!(postgres.contains("idempotency key") && !mysql.contains("idempotency key"));
}

#[test]
fn a_fence_is_advised_after_the_drill_and_for_a_lock_row_after_the_conditional_update() {
    let row =
        "db.execute(\"update jobs set locked_by = %s, locked_at = now() where locked_at < %s\")";

    for (code, is_row) in [
        (row, true),
        ("db.execute('select pg_advisory_lock(7)')", false),
        ("redis.lock('a', 5)", false),
    ] {
        let project = Project::new(&[("a.py", code), ("requirements.txt", "psycopg")]);

        for report in [text(project.run(&[])), text(project.run(&["-o", "json"]))] {
            let before_fence = report.split_once("keep the lock").unwrap().0;
            assert_eq!(
                before_fence.contains("WHERE lock_column = mine"),
                is_row,
                "{report}"
            );
            assert!(report.contains("between two transactions"), "{report}");
        }
    }
}

#[test]
fn helper_without_a_caller_is_one_site_with_a_hint() {
    let project = Project::new(&[(
        "guards.py",
        "def guard(name):\n    return redis.lock(name, 5)\n",
    )]);
    assert_eq!(locks(&project.audit(&[])), ["{name} guards.py:2"]);
    assert!(text(project.run(&[])).contains("wrappers: [{call: guard, lock: Redis}]"));
}

#[test]
fn wrapper_without_a_name_argument_names_its_lock_and_its_definition_is_no_call() {
    let code = "class Jobs {\n  fetch(count = this.size, time = this.time) {\n    return next(count);\n  }\n}\njobs.fetch(5);";
    let project = Project::new(&[
        ("jobs.js", code),
        (
            ".fencedlock.yaml",
            "wrappers: [{call: fetch, lock: SQL, name: false}]",
        ),
    ]);
    assert_eq!(locks(&project.audit(&[])), ["fetch jobs.js:6"]);
}

/// The baselines in `locks.out` are as an earlier release stored them.
#[test]
fn released_baselines_silence_the_same_code() {
    for name in [
        "one-lock-many-rows",
        "wrapper-calls-itself",
        "name-in-a-constant",
        "name-is-not-the-first-argument",
        "leader-keeps-running",
    ] {
        let baseline = format!("../../locks.out/{name}.json");
        let report = Report::from(run(
            name,
            &["-o", "json", "--fail-on", "info", "--baseline", &baseline],
        ));
        assert_eq!(
            (report.code, &report.json["summary"]["gone"]),
            (0, &0.into()),
            "{name}: {report:?}"
        );
    }
}

#[test]
fn baseline_of_a_helper_with_known_callers_does_not_cover_a_new_one() {
    let project = Project::new(&[
        (
            "locks.py",
            "def take_lock(name):\n    return redis.lock(name, 5)\n",
        ),
        ("jobs.py", "take_lock('old')\ntake_lock('new')"),
    ]);
    let entry = |file: &str, name: &str| {
        format!(
            r#"{{"rule": "unclassified-source-lock", "object": "{file}", "about": "{file}#{name}"}}"#
        )
    };
    let entries = [entry("locks.py", "{name}"), entry("jobs.py", "old")].join(",");
    project.write(
        "known",
        &format!(r#"{{"version": 1, "findings": [{entries}]}}"#),
    );
    let report = project.audit(&["--baseline", "known"]);
    assert_eq!(
        report.lines("findings", &["/about", "/known"]),
        ["jobs.py#new", "jobs.py#old true"]
    );
}

#[test]
fn declaring_a_lease_declares_its_election_in_the_source() {
    let project = Project::new(&[
        (
            "main.go",
            "var options = ctrl.Options{LeaderElectionID: \"web\"}",
        ),
        ("web.yaml", &operator("web", "web")),
    ]);
    assert_eq!(locks(&project.audit(&[])), ["default/web main.go:1"]);
    project.write("lock.yaml", &lock("web", "EfficiencyOnly"));
    assert_eq!(project.audit(&[]).problems(), [""; 0]);
}

#[test]
fn skipped_input_is_listed_and_never_looks_clean() {
    let call = "redis.lock('a')";
    let project = Project::new(&[
        ("app/tests/deep/a.py", call),
        ("app/tests/b.py", call),
        ("build/out/a.py", call),
        (".gitignore", "build"),
        ("dist/web-1.0.0.tgz", ""),
        ("bundle.js", &"f();".repeat(5000)),
    ]);
    assert_eq!(
        project.audit(&[]).lines("unread", &["/at/file", "/kind"]),
        [
            "app/tests directory",
            "build directory",
            "bundle.js sourceFile",
            "dist/web-1.0.0.tgz chart"
        ]
    );
    assert!(text(project.run(&[])).starts_with("Some input was not read"));
    assert!(text(run("folder-named-vendor", &[])).contains("  market/vendor: named like"));
}

#[test]
fn inferred_locks_have_the_namespace_that_their_chart_passes() {
    let project = Project::new(&[
        (
            "base/kustomization.yaml",
            "helmCharts: [{name: kyverno}, {name: cluster-autoscaler}, {name: kured}]",
        ),
        (
            "prod/kustomization.yaml",
            "namespace: ops\nresources: [../base]",
        ),
    ]);
    let found = locks(&project.audit(&[]));
    assert!(
        found.len() == 6 && found.iter().all(|name| name.starts_with("ops/")),
        "{found:?}"
    );

    let config = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: env}\ndata: {NS: reboots}";
    let fields = "image: kubereboot/kured, args: ['--ds-namespace=$(NS)'], envFrom: [{configMapRef: {name: env}}]";
    let project = Project::new(&[
        ("a.yaml", config),
        ("b.yaml", &deployment("kured", 1, fields)),
    ]);
    assert_eq!(locks(&project.audit(&[])), ["reboots/kured"]);
}
