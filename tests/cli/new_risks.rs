//! The audit's gate fails for a new risk, and for nothing else. The repositories are in `gate.in`.

use std::fs;

use fencedlock_testkit::project::{Project, deployment, lock};

use crate::gate::{field, ids, possible, repository, table};

const NONE: [&str; 0] = [];
const GATE: &str = "failOn: warning\nbaseline: known.json\n";

#[test]
fn a_name_in_another_file_is_resolved() {
    let project = repository("duration-as-name");
    assert_eq!(
        ids(&project),
        ["ShedLock:pay-growers", "ShedLock:trim-logs"]
    );
    assert_eq!(project.audit(&[]).code, 1);

    project.write_baseline();
    assert_eq!(project.audit(&[]).code, 0);
}

#[test]
fn a_keyword_argument_is_never_the_value_of_the_name_before_it() {
    let job = |class: &str, name: &str| {
        format!(
            "import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;\nclass {class} {{\n  \
             @SchedulerLock(name = {name}, lockAtMostFor = \"PT10M\")\n  void run() {{}}\n}}"
        )
    };
    let (first, second) = (job("Logs", "TRIM"), job("Growers", "PAY"));
    let project = Project::new(&[("Logs.java", &first), ("Growers.java", &second)]);
    assert_eq!(ids(&project), ["ShedLock@Growers.run", "ShedLock@Logs.run"]);

    let python = "import redis\nfrom names import SWEEP\nredis.Redis().lock(SWEEP, timeout=30)";
    let project = Project::new(&[("jobs.py", python), ("names.py", "SWEEP = 'sweep'")]);
    assert_eq!(ids(&project), ["Redis:sweep"]);
}

#[test]
fn a_constant_is_that_of_the_used_package() {
    let names =
        |value: &str| format!("class Names {{\n  static final String JOB = \"{value}\";\n}}");
    let job = |class: &str, import: &str| {
        format!(
            "{import}\nimport net.javacrumbs.shedlock.spring.annotation.SchedulerLock;\nclass {class} {{\n  \
             @SchedulerLock(name = Names.JOB)\n  void run() {{}}\n}}"
        )
    };
    let project = Project::new(&[
        ("billing/Names.java", &names("bill")),
        ("billing/Bills.java", &job("Bills", "")),
        ("mail/Names.java", &names("send")),
        ("jobs/Letters.java", &job("Letters", "import mail.Names;")),
        ("other/Unclear.java", &job("Unclear", "")),
    ]);

    assert_eq!(
        ids(&project),
        ["ShedLock:bill", "ShedLock:send", "ShedLock@Unclear.run"]
    );
}

#[test]
fn a_function_may_lose_an_unnamed_lock_but_not_gain_one() {
    let code = |keys: &[&str]| {
        let calls: Vec<_> = keys
            .iter()
            .map(|key| format!("    cache.lock(job.{key})\n"))
            .collect();
        format!(
            "import redis\ncache = redis.Redis()\n\ndef run():\n{}",
            calls.concat()
        )
    };
    let project = Project::new(&[
        (".fencedlock.yaml", GATE),
        ("jobs.py", &code(&["a", "b", "c"])),
    ]);
    project.write_baseline();

    let cases: [(&[&str], _); 3] = [(&["a", "c"], 0), (&["b"], 0), (&["a", "b", "c", "d"], 1)];
    for (keys, expected) in cases {
        project.write("jobs.py", &code(keys));
        assert_eq!(project.audit(&[]).code, expected, "{keys:?}");
    }
}

#[test]
fn a_function_may_gain_a_lock_that_needs_no_fence() {
    let take = |function: &str, key: &str| {
        format!("    db.execute('SELECT {function}(%s)', (job.{key},))\n")
    };
    let first = format!("def run():\n{}", take("pg_advisory_lock", "a"));
    let project = Project::new(&[(".fencedlock.yaml", GATE), ("jobs.py", &first)]);
    project.write_baseline();

    for (function, expected) in [("pg_advisory_xact_lock", 0), ("pg_advisory_lock", 1)] {
        project.write("jobs.py", &format!("{first}{}", take(function, "b")));
        assert_eq!(project.audit(&[]).code, expected, "{function}");
    }
}

#[test]
fn the_manual_and_the_hook_fail_on_a_new_lock() {
    let command_in = |text: &str, marker: &str| {
        let line = text.lines().find(|line| line.contains(marker)).unwrap();
        let flags = &line[line.find(" --").unwrap()..];
        flags.replace(".fencedlock-baseline.json", "known.json")
    };
    let project = repository("recipe-does-not-fail");
    let manual = command_in(include_str!("../../docs/audit.md"), "audit . --baseline");
    let hook = include_str!("../../.pre-commit-hooks.yaml");
    assert!(!hook.contains("\n  files:"), "it must run for source code");

    assert!(!manual.contains("--fail-on"), "the default must suffice");
    fs::remove_file(project.path(".fencedlock.yaml")).unwrap();
    let hook = format!("{} --baseline known.json", command_in(hook, "entry:"));

    let commands = [manual, hook];
    let codes = || {
        commands.each_ref().map(|flags| {
            let flags: Vec<_> = flags.split_whitespace().collect();
            project.audit(&flags).code
        })
    };
    assert_eq!(codes(), [1, 1]);
    let relaxed = "--baseline known.json --fail-on warning --fail-on error";
    let relaxed: Vec<_> = relaxed.split(' ').collect();
    assert_eq!(project.audit(&relaxed).code, 0, "a hook's args win");
    assert_eq!(project.audit(&[]).code, 0, "there is no baseline");

    project.write_baseline();
    assert_eq!(codes(), [0, 0]);
}

#[test]
fn a_folder_of_plain_manifests_is_an_environment() {
    let operator = |replicas| {
        deployment(
            "kiln",
            replicas,
            "image: kiln, args: [--leader-elect=false]",
        )
    };
    let project = Project::new(&[
        (".fencedlock.yaml", GATE),
        ("staging/app.yaml", &operator(2)),
        ("production/app.yaml", &operator(1)),
    ]);
    project.write_baseline();
    assert_eq!(project.audit(&[]).code, 0);

    project.write("production/app.yaml", &operator(3));
    let codes = [".", "production", "staging"].map(|path| project.audit_of(path, &[]).code);
    assert_eq!(codes, [1, 1, 0]);
}

#[test]
fn a_lock_that_needs_no_fence_passes_until_it_needs_one() {
    let project = repository("safer-lock-fails");
    let report = project.audit(&[]);
    assert_eq!(
        report.new_findings(),
        ["info baseline-outdated", "info unclassified-source-lock"]
    );
    assert_eq!(report.code, 0);

    project.write_baseline();
    project.replace("seats.py", "pg_advisory_xact_lock", "pg_advisory_lock");
    assert_eq!(project.audit(&[]).code, 1);
}

#[test]
fn an_audit_of_one_folder_passes() {
    let project = repository("one-folder");
    project.write("locks/lock.yaml", &lock("ledger", "CorrectnessCritical"));
    project.write(
        ".fencedlock.yaml",
        &format!("{GATE}wrappers: [{{call: once, lock: Redis}}]"),
    );
    project.write_baseline();
    for path in [".", "deploy", "svc", "locks"] {
        assert_eq!(project.audit_of(path, &[]).code, 0, "{path}");
    }

    fs::remove_file(project.path("locks/lock.yaml")).unwrap();
    let findings = project.audit(&[]).new_findings();
    assert!(findings.contains(&"warning critical-lock-gone".into()));
}

#[test]
fn an_expired_baseline_fails_but_an_obsolete_entry_does_not() {
    let project = repository("one-folder");
    assert_eq!(project.audit_of("deploy", &[]).code, 0);

    project.replace(
        "known.json",
        "\"version\": 1,",
        "\"version\": 1, \"until\": \"2020-01-01\",",
    );
    let findings = project.audit(&[]).new_findings();
    assert!(findings.contains(&"warning baseline-outdated".into()));
}

#[test]
fn a_pipe_gets_whole_names_and_paths() {
    let table = table(&repository("names-are-cut"));
    for kind in ["charge", "refund"] {
        let name = format!("orchard:locks:{kind}:{{tenant_id}}:{{subscription_id}}");
        let path = format!("services/orders/src/{kind}s/application/settlement_handlers.py:8");
        let is_row = |line: &str| line.contains(&name) && line.contains(&path);
        assert!(table.lines().any(is_row), "{table}");
    }

    let name = "orchard:".repeat(30);
    let project = Project::new(&[("jobs.py", &format!("import redis\nredis.lock('{name}')"))]);
    assert!(crate::gate::table(&project).contains(&name));
}

#[test]
fn a_script_counts_where_a_lock_function_runs_it() {
    let project = repository("script-in-a-constant");
    assert_eq!(ids(&project), ["Redis:issue:{}"]);
    assert_eq!(possible(&project), NONE);

    let script = "return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 9)";
    let cases = [
        (
            "gate.py",
            "TAKE = \"\"\"\nSCRIPT\n\"\"\"\ntake = cache.register_script(TAKE)\n\ndef try_lock(key):\n    \
             return take(keys=[key], args=[OWNER])\n\ndef sweep():\n    try_lock('sweep')\n",
        ),
        (
            "gate.go",
            "package gate\n\nvar take = redis.NewScript(`\nSCRIPT`)\n\nfunc TryLock(ctx context.Context, key string) error {\n\t\
             return take.Run(ctx, rdb, []string{key}, owner).Err()\n}\n\nfunc Sweep() {\n\tTryLock(ctx, \"sweep\")\n}\n",
        ),
        (
            "Gate.java",
            "class Gate {\n  static final String TAKE =\n    \"SCRIPT\";\n  boolean tryLock(String key) {\n    \
             return jedis.eval(TAKE, List.of(key), List.of(owner)) != null;\n  }\n  void sweep() {\n    tryLock(\"sweep\");\n  }\n}",
        ),
        (
            "Gate.java",
            "class Gate {\n  static final String TEXT = \"SCRIPT\";\n  \
             static final RedisScript<Long> TAKE = new DefaultRedisScript<>(TEXT, Long.class);\n  boolean tryLock(String key) {\n    \
             return template.execute(TAKE, List.of(key), owner) != null;\n  }\n  void sweep() {\n    tryLock(\"sweep\");\n  }\n}",
        ),
        (
            "gate.js",
            "async function tryLock(key) {\n  return client.eval(`SCRIPT`, { keys: [key] });\n}\n\
             async function sweep() {\n  await tryLock('sweep');\n}\n",
        ),
    ];
    for (file, code) in cases {
        let project = Project::new(&[(file, &code.replace("SCRIPT", script))]);
        assert_eq!(ids(&project), ["Redis:sweep"], "{file}");
    }

    let project = Project::new(&[
        ("scripts.ts", &format!("export const TAKE = `{script}`;")),
        (
            "jobs.ts",
            "import { TAKE } from './scripts';\nfunction sweep() {\n  redis.eval(TAKE, 1, 'lock:sweep', owner);\n}",
        ),
    ]);
    assert_eq!(ids(&project), ["Redis:lock:sweep"]);
}

#[test]
fn a_script_that_another_function_runs_is_only_possible() {
    let code = "const PUT = `return redis.call('SET', KEYS[1], ARGV[1], 'NX')`;\n\
                function rememberVisit(key) {\n  return redis.eval(PUT, 1, key, 1);\n}\n\
                function greet() {\n  rememberVisit('welcome');\n}\n";
    let project = Project::new(&[("visits.js", code)]);
    assert_eq!(ids(&project), NONE);
    assert_eq!(possible(&project), ["rememberVisit {key}"]);

    project.write(
        ".fencedlock.yaml",
        "wrappers: [{call: rememberVisit, lock: Redis}]",
    );
    assert_eq!(ids(&project), ["Redis:welcome"]);
}

#[test]
fn a_match_outside_functions_is_confirmed_by_its_file_or_its_released_name() {
    let script = "export default `return redis.call('SET', KEYS[1], ARGV[1], 'NX')`;";
    let project = Project::new(&[("take-turn.js", script)]);
    let names = project.audit(&[]).lines("possibleLocks", &["/name"]);
    assert_eq!(names, ["take_turn.js"]);

    for call in ["take_turn.js", "in_take_turn"] {
        project.write(
            ".fencedlock.yaml",
            &format!("wrappers: [{{call: {call}, lock: Redis}}]"),
        );
        let findings = project.audit(&[]).new_findings();
        assert_eq!(findings, ["warning unclassified-source-lock"], "{call}");
    }
}

#[test]
fn a_suffix_or_a_provider_is_no_possible_lock() {
    assert_eq!(possible(&repository("mutex-suffix")), NONE);

    let project = repository("parts-of-a-known-lock");
    assert_eq!(ids(&project), ["ShedLock:post-fees"]);
    assert_eq!(possible(&project), NONE);
}

#[test]
fn not_locks_dismisses_any_guess() {
    let project = repository("cannot-dismiss");
    assert_eq!(project.audit(&[]).new_findings(), NONE);
    assert_eq!(possible(&project), NONE);

    project.write(".fencedlock.yaml", "failOn: warning");
    assert_eq!(project.audit(&[]).code, 1);

    let code = "import redis\ncache = redis.Redis()\n\ndef greet():\n    cache.set('greeting-lock', 1, nx=True)\n\n\
                def sweep():\n    with_redis_lock('local', run)\n\ndef pay():\n    with cache.lock('pay'):\n        pass\n";
    let project = Project::new(&[("jobs.py", code)]);
    assert_eq!(ids(&project).len(), 3);

    // A common name without its receiver must not hide the locks of a library.
    project.write(
        ".fencedlock.yaml",
        "notLocks: [greet, with_redis_lock, lock, pay]",
    );
    assert_eq!(ids(&project), ["Redis:pay"]);
}

#[test]
fn a_setting_that_matches_nothing_is_reported_without_failing() {
    let project = Project::new(&[(
        "jobs.py",
        "def pay():\n    once('pay')\n    hold_lock('row')\n",
    )]);
    let settings = "wrappers: [{call: once, lock: Redis}]\nnotLocks: [hold_lock]\n";
    project.write(".fencedlock.yaml", settings);
    let findings = project.audit(&[]).new_findings();
    assert_eq!(findings, ["warning unclassified-source-lock"]);

    project.replace(".fencedlock.yaml", "once", "only_once");
    project.replace(".fencedlock.yaml", "hold_lock", "held_lock");
    let report = project.audit(&["--fail-on", "warning"]);
    assert_eq!(report.new_findings(), ["info setting-matches-nothing"; 2]);
    assert_eq!(report.code, 0);

    let table = table(&project);
    assert!(
        table.contains("\"only_once\"") && table.contains("\"held_lock\""),
        "{table}"
    );
}

#[test]
fn a_confirmed_lock_in_a_database_has_an_unknown_risk() {
    let report = repository("confirmed-lease-is-session").audit(&[]);
    assert_eq!(field(&report, "/risk"), ["unknown"]);
}

#[test]
fn a_driver_in_a_sibling_package_shows_the_database() {
    let table = table(&repository("driver-in-a-sibling-package"));
    assert!(table.contains("yes: Postgres"), "{table}");
}

#[test]
fn a_subclass_of_a_lock_is_a_new_lock_and_a_constructor_is_none() {
    let base = "class JobLock {\n  public JobLock(String key) {\n    this.key = key;\n  }\n  \
                public boolean lock() {\n    return new Lease(key).take();\n  }\n}";
    let subclass = |name: &str| {
        format!(
            "class {name}Lock extends JobLock {{\n  public {name}Lock() {{\n    super(\"{name}\");\n  }}\n}}"
        )
    };
    let project = Project::new(&[
        (".fencedlock.yaml", "wrappers: [{call: Lease, lock: Redis}]"),
        (
            "Lease.java",
            "class Lease {\n  public Lease(String key) {}\n}",
        ),
        ("JobLock.java", base),
        ("ExportLock.java", &subclass("Export")),
        ("ImportLock.java", &subclass("Import")),
    ]);
    assert_eq!(ids(&project), ["Redis:Export", "Redis:Import"]);
}

#[test]
fn a_mutex_in_another_type_does_not_hide_a_lock() {
    let locker = "package lock\n\ntype ILocker interface {\n\tLock(key string) bool\n}\n\n\
                  func (r *redisLocker) Lock(key string) bool {\n\treturn r.c.SetNX(ctx, key, 1, ttl).Val()\n}\n";
    let project = Project::new(&[
        ("lock/lock.go", locker),
        (
            "jobs/type.go",
            "package jobs\n\ntype Jobs struct {\n\tmutex lock.ILocker\n}\n",
        ),
        (
            "jobs/run.go",
            "package jobs\n\nfunc (j *Jobs) Run() {\n\tj.mutex.Lock(\"run\")\n}\n",
        ),
        (
            "cache/type.go",
            "package cache\n\ntype Cache struct {\n\tmutex sync.Mutex\n}\n",
        ),
        (
            "cache/put.go",
            "package cache\n\nfunc (c *Cache) Put() {\n\tc.mutex.Lock()\n}\n",
        ),
    ]);
    let sites = project.audit(&[]).lines("sourceLocks", &["/at/file"]);
    assert_eq!(sites, ["jobs/run.go"]);
}
