//! A suppression belongs to its statement or object, and one that matches nothing is reported.

use fencedlock_testkit::project::{Project, deployment};

const COMMENT: &str =
    "fencedlock.dev/suppress.unclassified-source-lock: \"until 2099-12-31: it warms a cache\"";

/// The identities of the locks that count, and the lines of the unused suppressions. `HUSH` stands for a suppression.
fn audit(file: &str, code: &str) -> (Vec<String>, Vec<String>) {
    let report = Project::new(&[(file, &code.replace("HUSH", COMMENT))]).audit(&[]);
    let findings = report.json["findings"].as_array().unwrap();
    assert!(!findings.is_empty(), "{code}");

    let of_rule = |rule: &'static str| findings.iter().filter(move |own| own["rule"] == rule);
    let open = of_rule("unclassified-source-lock").filter(|own| own["suppressed"].is_null());
    let name = |message: &str| message.split('"').nth(1).unwrap_or_default().to_owned();
    (
        open.map(|own| name(own["message"].as_str().unwrap()))
            .collect(),
        of_rule("suppression-unused")
            .map(|own| own["at"]["line"].to_string())
            .collect(),
    )
}

#[test]
fn a_comment_covers_its_statement_however_that_is_formatted() {
    let cases = [
        (
            "a.py",
            "# HUSH\nwith (\n    open(log),\n    redis.lock('a', 5),\n):\n    pass",
        ),
        (
            "a.py",
            "with (  # HUSH\n    redis.lock('a', 5),\n):\n    pass",
        ),
        (
            "a.py",
            "with (\n    redis.lock('a', 5),\n):  # HUSH\n    pass",
        ),
        ("a.py", "held = redis.lock(\n    'a', 5\n)  # HUSH"),
        (
            "a.py",
            "# HUSH\nwith open(log), \\\n        redis.lock('a', 5):\n    pass",
        ),
        (
            "a.py",
            "# HUSH\n@app.task(\n    bind=True,\n)\n@redis.lock('a', 5)\ndef warm():\n    pass",
        ),
        (
            "A.java",
            "void f() {\n  // HUSH\n  RLock lock =\n      redisson.getLock(\"a\");\n}",
        ),
        (
            "A.java",
            "void f() {\n  // HUSH\n  RLock lock = this\n      .redisson\n      .getLock(\"a\");\n}",
        ),
        (
            "A.java",
            "class A {\n  // HUSH\n  @Timed\n  @Scheduled(\n      cron = \"0 * * * * *\")\n  @SchedulerLock(name = \"a\")\n  void f() {}\n}",
        ),
        (
            "A.kt",
            "fun f() {\n  // HUSH\n  val lock = cached\n    ?: redisson.getLock(\"a\")\n}",
        ),
        (
            "a.ts",
            "// HUSH\nconst held = {\n  first: await redlock.acquire(['a'], 5),\n};",
        ),
        (
            "a.go",
            "import \"github.com/go-redsync/redsync/v4\"\nfunc f() {\n\t// HUSH\n\tm :=\n\t\trs.NewMutex(\"a\")\n}",
        ),
        (
            "a.rb",
            "# HUSH\nreport log,\n  Job.with_advisory_lock('a') { work }",
        ),
        (
            "A.cs",
            "void F()\n{\n  // HUSH\n  var ok = ready\n    && db.LockTake(\"a\", id, ttl);\n}",
        ),
        (
            "a.php",
            "<?php\n// HUSH\n$held = collect([\n  Cache::lock('a', 30),\n]);",
        ),
        ("a.py", "held = redis.lock(\n    'a', timeout=5  # HUSH\n)"),
        (
            "a.rb",
            "# HUSH\nexecute <<~SQL\n  SELECT pg_advisory_lock(7)\nSQL\n",
        ),
        (
            "A.java",
            "// HUSH\nString query = \"\"\"\n  SELECT\n  pg_advisory_lock(7)\n  \"\"\";",
        ),
        ("a.sql", "-- HUSH\nSELECT\n  pg_advisory_lock(7);"),
    ];

    for (file, code) in cases {
        assert_eq!(audit(file, code), (vec![], vec![]), "{code}");
    }
}

#[test]
fn a_comment_covers_no_other_statement_and_is_then_reported() {
    let cases = [
        ("a.py", "# HUSH\ndef warm():\n    redis.lock('a', 5)"),
        (
            "a.py",
            "# HUSH\n@app.task\ndef warm():\n    redis.lock('a', 5)",
        ),
        ("a.py", "# HUSH\nlog(\n    'start'\n)\nredis.lock('a', 5)"),
        ("a.py", "# HUSH\n\nredis.lock('a', 5)"),
        ("a.py", "# HUSH\nlog = '''\nstart\n'''\nredis.lock('a', 5)"),
        ("a.sql", "-- HUSH\nSELECT 1\nSELECT GET_LOCK('a', 5)"),
        (
            "a.ts",
            "// HUSH\nrun(async () => {\n  await redlock.acquire(['a'], 5);\n});",
        ),
        (
            "A.kt",
            "// HUSH\njobs.forEach { job ->\n  redisson.getLock(\"a\")\n}",
        ),
        (
            "A.java",
            "// HUSH\n@Autowired Jobs jobs;\n@SchedulerLock(name = \"a\")\nvoid f() {}",
        ),
        (
            "a.rb",
            "# HUSH\njobs.each do |job|\n  Job.with_advisory_lock('a') { work }\nend",
        ),
    ];

    for (file, code) in cases {
        assert_eq!(
            audit(file, code),
            (vec!["a".into()], vec!["1".into()]),
            "{code}"
        );
    }
}

#[test]
fn a_comment_at_an_item_of_a_list_covers_no_other_item() {
    for code in [
        "all = [\n    # HUSH\n    redis.lock('a', 5),\n    redis.lock('b', 5),\n]",
        "all = [redis.lock('a', 5),  # HUSH\n       redis.lock('b', 5)]",
        "redis.lock(\n    'b',\n    then=redis.lock('a', 5),  # HUSH\n)",
    ] {
        assert_eq!(audit("a.py", code), (vec!["b".into()], vec![]), "{code}");
    }
}

#[test]
fn a_comment_with_another_rule_is_reported() {
    let comment = COMMENT.replace("unclassified-source-lock", "unfenced-singleton");
    assert_eq!(
        audit("a.py", &format!("# {comment}\nredis.lock('a', 5)")),
        (vec!["a".into()], vec!["1".into()])
    );
}

#[test]
fn an_annotation_counts_on_the_pod_template_until_its_finding_is_fixed() {
    let annotation = "annotations: {fencedlock.dev/suppress.runs-more-than-once: \"until 2099-12-31: it is idempotent\"}";
    let beat = deployment("beat", 2, "image: shop, command: [celery, -A, shop, beat]");
    let project = Project::new(&[("beat.yaml", &beat)]);
    let outcome = || {
        let report = project.audit(&["--fail-on", "warning"]);
        let rules = report.lines("findings", &["/rule"]);
        (report.code, rules.contains(&"suppression-unused".into()))
    };
    assert_eq!(outcome(), (1, false));

    project.replace("beat.yaml", "{labels:", &format!("{{{annotation}, labels:"));
    assert_eq!(outcome(), (0, false));

    project.replace("beat.yaml", "beat]", "worker]");
    assert_eq!(outcome(), (0, true));
    assert!(crate::gate::table(&project).contains("matches no finding"));

    // Only an audit of a cluster has this finding.
    project.replace("beat.yaml", "runs-more-than-once", "boundary-not-proven");
    assert_eq!(outcome(), (0, false));
}
