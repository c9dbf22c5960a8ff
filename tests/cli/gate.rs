//! The audit as a gate in CI: identities of locks, possible locks, what can be fenced, and the order of the report.
//! `gate.in` has a small repository for each case, and the tests add the same cases in other languages.

use std::fs;

use fencedlock_testkit::project::{Project, Report, deployment};

const CRITICAL: &str =
    "--class CorrectnessCritical --purpose p --writer-role app --accepted-by team";
const NONE: [&str; 0] = [];

/// A copy of a repository in `gate.in`.
pub fn repository(name: &str) -> Project {
    Project::copy_of(&format!(
        "{}/tests/cli/gate.in/{name}",
        env!("CARGO_MANIFEST_DIR")
    ))
}

pub fn table(project: &Project) -> String {
    String::from_utf8(project.run(&[]).stdout).unwrap()
}

/// A field of each undeclared lock, in the report's order.
pub fn field(report: &Report, pointer: &str) -> Vec<String> {
    let values = report.json["undeclaredLocks"]
        .as_array()
        .unwrap()
        .iter()
        .map(|lock| lock.pointer(pointer));
    values
        .map(|value| {
            value.map_or_else(
                || "-".to_owned(),
                |value| value.to_string().replace('"', ""),
            )
        })
        .collect()
}

pub fn ids(project: &Project) -> Vec<String> {
    project.audit(&[]).lines("undeclaredLocks", &["/id"])
}

pub fn possible(project: &Project) -> Vec<String> {
    project
        .audit(&[])
        .lines("possibleLocks", &["/name", "/sites/0/lock"])
}

/// The output of `init` with its README, and whether it succeeded.
fn init(project: &Project, flags: &str) -> (String, bool) {
    let mut command = project.command(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args(["init", "deployment/app", "-f", "app.yaml"])
        .args(flags.split_whitespace());
    let output = command
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .output()
        .unwrap();
    let readme = std::fs::read(project.path("fencedlock-app/README.md")).unwrap_or_default();
    (
        String::from_utf8([output.stdout, output.stderr, readme].concat()).unwrap(),
        output.status.success(),
    )
}

#[test]
fn each_lock_has_one_identity() {
    let cases: &[(&str, &[&str])] = &[
        (
            "attribute-of-another-class",
            &["Redis:payouts", "Redis:warm-cache"],
        ),
        (
            "two-leases-in-one-table",
            &["SQL:fleet-steps", "SQL:prune-logs"],
        ),
        ("set-nx-called-claim", &["Redis:shard_claim::{}"]),
        ("script-without-extension", &["Redis:close-books"]),
        ("php-module-file", &["Redis:rota-lock"]),
        ("callback-named-task", &["Redis:member:{}"]),
        ("helper-with-another-verb", &["PostgreSQL:48211"]),
        ("one-lock-two-spellings", &["PostgreSQL@Service.lockMember"]),
        ("marker-is-no-lock", &[]),
        ("image-override-is-no-lock", &[]),
    ];
    for (name, expected) in cases {
        let project = repository(name);
        assert_eq!(
            (ids(&project), possible(&project)),
            (expected.iter().map(|id| id.to_string()).collect(), vec![]),
            "{name}"
        );
    }
    let sites = |name| {
        repository(name)
            .audit(&[])
            .lines("sourceLocks", &["/at/file", "/at/line"])
    };
    assert_eq!(
        sites("callback-named-task"),
        ["Members.java 5", "Members.java 9"]
    );
    assert_eq!(sites("helper-with-another-verb"), ["Nodes/Captain.cs 11"]);
}

#[test]
fn names_are_resolved_in_their_own_class_and_are_no_settings() {
    let cases: &[(&str, &str, &[&str])] = &[
        (
            "Jobs.java",
            "class A {\n  static final String KEY = \"a\";\n  void run() {\n    redisson.getLock(KEY);\n  }\n}\n\
             class B {\n  void run() {\n    redisson.getLock(KEY);\n  }\n  static final String KEY = \"b\";\n}",
            &["Redis:a", "Redis:b"],
        ),
        (
            "jobs.rb",
            "class A\n  def lock_name\n    'a'\n  end\n  def run\n    Job.with_advisory_lock(lock_name) { work }\n  end\nend\n\
             class B\n  def lock_name\n    'b'\n  end\n  def run\n    Job.with_advisory_lock(lock_name) { work }\n  end\nend",
            &["SQL:a", "SQL:b"],
        ),
        (
            "jobs.ts",
            "const Mail = { KEY: 'mail' };\nconst Bill = { KEY: 'bill' };\nredlock.acquire([Bill.KEY], 5);",
            &["Redis:bill"],
        ),
        (
            "jobs.py",
            "class A:\n    name = 'a'\nclass B:\n    def __init__(self, name):\n        self.name = name\n    \
             def run(self):\n        with redis.lock(self.name, 5):\n            pass",
            &["Redis@B.run"],
        ),
        (
            "Locker.php",
            "<?php\nfunction sweep($db) {\n  $db->fetchOne('SELECT GET_LOCK(:id, :t)', ['t' => 5, 'id' => 'sweep_'.$day]);\n}",
            &["MySQL:sweep_{}"],
        ),
        (
            "jobs.py",
            "with_redis_lock(conn, timedelta(minutes=5), 'sweep')\ndef bill():\n    with_redis_lock(settings.LOCK_TIMEOUT)",
            &["unknown:sweep", "unknown@bill"],
        ),
        (
            "leases.js",
            "async function elect(role, me) {\n  return db.query('UPDATE leases SET owner = $2 WHERE name = $1 AND expires_at < now()', [role, me]);\n}\n\
             elect('mailer', host);\nelect('indexer', host);\n\
             db.query(\"UPDATE leases SET owner = $1 WHERE name = 'billing' AND expires_at < now()\", [host]);",
            &["SQL:billing", "SQL:indexer", "SQL:mailer"],
        ),
        (
            "jobs.py",
            "@contextmanager\ndef exclusive(key):\n    with redis.lock('shop:lock:' + key, 5):\n        yield\n\
             def pay(order):\n    with exclusive(order.number):\n        pass\ndef mail(user):\n    with exclusive(user.email):\n        pass",
            &["Redis@mail", "Redis@pay"],
        ),
        (
            "jobs.go",
            "import \"github.com/go-redsync/redsync/v4\"\nfunc (l *Locker) Lock() error {\n\treturn l.redis.SetNX(ctx, \"own-lock\", 1, ttl).Err()\n}\n\
             func bill(name string) error {\n\tvar mutex *redsync.Mutex\n\tmutex = rs.NewMutex(\"bill:\" + name)\n\tif err := mutex.Lock(); err != nil {\n\t\treturn err\n\t}\n\tdefer mutex.Unlock()\n}",
            &["Redis:bill:{}", "Redis:own-lock"],
        ),
    ];
    for (file, code, expected) in cases {
        let project = Project::new(&[(file, code)]);
        assert_eq!(ids(&project), *expected, "{code}");
        assert_eq!(
            project.audit(&[]).lines("sourceLocks", &["/id"]),
            *expected,
            "{code}"
        );
        assert_eq!(possible(&project), NONE, "{code}");
    }
}

#[test]
fn entry_follows_its_lock_and_covers_no_other() {
    let code = "def pay(order):\n    with redis.lock(f'order:{order}', 5):\n        pass\n\
                def sync(feed):\n    with redis.lock(feed.url, 5):\n        pass\n";
    for flags in [&["--baseline", "known"][..], &[]] {
        let project = Project::new(&[("a.py", code)]);
        if flags.is_empty() {
            let scaffold = String::from_utf8(project.run(&["--scaffold"]).stdout).unwrap();
            project.write(
                "locks.yaml",
                &scaffold.replace("class: \"\"", "class: EfficiencyOnly"),
            );
        } else {
            project.run(&["--write-baseline", "known"]);
        }
        let warnings = || {
            let mut lines = project
                .audit(flags)
                .lines("findings", &["/known", "/severity", "/rule", "/at/file"]);
            lines.retain(|line| {
                line.starts_with("warning") && line.ends_with(".py")
                    || line.contains("ambiguous")
                    || line.contains("outdated")
            });
            lines
        };
        fs::remove_file(project.path("a.py")).unwrap();
        project.write(
            "moved/b.py",
            &code
                .replace("(order)", "(number)")
                .replace("{order}", "{number}")
                .replace("feed", "source"),
        );
        assert_eq!(warnings(), NONE);
        project.write(
            "c.py",
            "def refund(number):\n    with redis.lock(f'refund:{number}', 5):\n        pass",
        );
        assert_eq!(warnings(), ["warning unclassified-source-lock c.py"]);
        project.write(
            "c.py",
            "def sync(source):\n    with redis.lock(source.url, 5):\n        pass",
        );
        assert!(warnings().contains(&"warning unclassified-source-lock c.py".to_owned()));
    }
}

#[test]
fn released_entry_counts_only_if_it_matches_one_lock() {
    for name in ["new-lock-in-the-baseline", "new-lock-counts-as-declared"] {
        let project = repository(name);
        let report = project.audit(&["--fail-on", "warning"]);
        let findings = report.lines("findings", &["/known", "/rule", "/message"]);
        assert!(
            findings[0].starts_with("ambiguous-lock-entry")
                && findings[0].ends_with("Redis:preview:{}, Redis:wallet:{}"),
            "{findings:?}"
        );
        assert_eq!(
            (report.code, ids(&project)),
            (
                1,
                vec!["Redis:preview:{}".to_owned(), "Redis:wallet:{}".to_owned()]
            )
        );

        let code = fs::read_to_string(project.path("wallet.ts")).unwrap();
        project.write(
            "wallet.ts",
            code.split_once("function lockWallet").unwrap().0,
        );
        assert_eq!(project.audit(&["--fail-on", "warning"]).code, 0, "{name}");
    }
}

#[test]
fn unknown_code_is_a_possible_lock_until_its_line_confirms_or_dismisses_it() {
    let file = |name, code| Project::new(&[(name, code)]);
    for (project, expected) in [
        (repository("unknown-library"), "locks.Do dispatch-notices"),
        (repository("own-lock-in-an-orm"), "TryAcquireLock MailQueue"),
        (repository("framework-singleton"), "Singleton payments"),
        (
            file(
                "a.php",
                "<?php\nif (\\Drupal::lock()->acquire('rota', 30)) { work(); }",
            ),
            "lock.acquire rota",
        ),
        (
            file("a.rb", "Leases.hold('digest') do\n  work\nend"),
            "Leases.hold digest",
        ),
        (
            file(
                "A.kt",
                "class A {\n  @ClusterLocked(key = \"sweep\")\n  fun run() {}\n}",
            ),
            "@ClusterLocked sweep",
        ),
        (
            file(
                "a.rs",
                "fn f() {\n    let guard = store.acquire_lease(\"compact\", ttl)?;\n}",
            ),
            "acquire_lease compact",
        ),
        (
            file(
                "a.ts",
                "await this.mutexService.runExclusive('import', async () => work());",
            ),
            "runExclusive import",
        ),
        (
            file(
                "a.py",
                "def nightly():\n    if r.set('nightly', host, nx=True, ex=60):\n        work()",
            ),
            "a.nightly nightly",
        ),
    ] {
        let (call, lock) = expected.split_once(' ').unwrap();
        let report = project.audit(&["--fail-on", "info"]);
        assert!(
            report.code == 0 && possible(&project).contains(&expected.to_owned()),
            "{expected}: {report:?}"
        );
        let entries = report.json["possibleLocks"].as_array().unwrap();
        let confirm = entries.iter().find(|entry| entry["name"] == call).unwrap()["confirm"]
            .as_str()
            .unwrap();
        let text = table(&project);
        assert!(
            text.contains(confirm) && !text.contains("No lock was found"),
            "{text}"
        );

        project.write(".fencedlock.yaml", &format!("wrappers:\n- {confirm}"));
        assert_eq!(
            (field(&project.audit(&[]), "/name"), possible(&project)),
            (vec![lock.to_owned()], vec![])
        );
        let names: Vec<_> = entries
            .iter()
            .map(|entry| entry["name"].to_string())
            .collect();
        project.write(
            ".fencedlock.yaml",
            &format!("notLocks: [{}]", names.join(", ")),
        );
        assert!(
            table(&project).starts_with("No lock was found."),
            "{expected}"
        );
    }
    let project = repository("unknown-library");
    assert!(possible(&project).contains(&"cirello.io/pglock".to_owned()));
    assert!(
        String::from_utf8(project.run(&["-o", "html"]).stdout)
            .unwrap()
            .contains("notLocks: [locks.Do]")
    );
}

#[test]
fn one_line_confirms_or_dismisses_the_method_of_one_class() {
    let job = |class: &str, key: &str| {
        format!(
            "class {class}\n  def perform\n    work if redis.set('{key}', 1, nx: true, ex: 60)\n  end\nend\n"
        )
    };
    let project = Project::new(&[
        ("a.rb", &job("Mail", "digest")),
        ("b.rb", &job("Pay", "payout")),
    ]);
    assert_eq!(
        possible(&project),
        ["Mail.perform digest", "Pay.perform payout"]
    );
    project.write(".fencedlock.yaml", "notLocks: [Mail.perform]");
    assert_eq!(possible(&project), ["Pay.perform payout"]);
    project.write(
        ".fencedlock.yaml",
        "wrappers: [{call: Mail.perform, lock: Redis}]",
    );
    assert_eq!(possible(&project), ["Pay.perform payout"]);
    assert_eq!(ids(&project), ["Redis:digest"]);
}

#[test]
fn one_line_confirms_or_dismisses_the_function_of_one_module() {
    let job = |key: &str| {
        format!("def run():\n    if redis.set('{key}', 1, nx=True, ex=60):\n        work()\n")
    };
    let project = Project::new(&[("send-mail.py", &job("digest")), ("pay.py", &job("payout"))]);
    assert_eq!(
        possible(&project),
        ["pay.run payout", "send_mail.run digest"]
    );
    project.write(".fencedlock.yaml", "notLocks: [send_mail.run]");
    assert_eq!(possible(&project), ["pay.run payout"]);
    project.write(
        ".fencedlock.yaml",
        "wrappers: [{call: send_mail.run, lock: Redis}]",
    );
    assert_eq!(possible(&project), ["pay.run payout"]);
    assert_eq!(ids(&project), ["Redis:digest"]);
}

#[test]
fn known_lock_hides_no_other_call_with_a_key() {
    let code =
        "def a():\n    with redis.lock('a', 5):\n        with store.lock('b'):\n            work()";
    assert_eq!(possible(&Project::new(&[("a.py", code)])), ["store.lock b"]);
}

#[test]
fn locks_in_one_process_are_not_possible_locks() {
    let project = Project::new(&[
        (
            "a.go",
            "var cacheLock sync.Mutex\nfunc f() {\n\tcacheLock.Lock()\n\tblock.Run(\"a\")\n\tclock.Now(1)\n}",
        ),
        (
            "a.py",
            "state_lock = threading.Lock()\nstate_lock.acquire(timeout=5)\nrelease_lock('a')",
        ),
        (
            "A.java",
            "@Singleton\nclass A {\n  Lock jobLock = new ReentrantLock();\n  void f() {\n    jobLock.tryLock(5, SECONDS);\n  }\n}",
        ),
        (
            "A.cs",
            "services.AddSingleton<A>(a);\nlock (gate) { work(); }",
        ),
        (
            "package.json",
            r#"{"dependencies": {"async-mutex": "^1", "body-scroll-lock": "^4"}}"#,
        ),
    ]);
    assert_eq!(possible(&project), NONE);
}

#[test]
fn files_are_read_or_listed_and_tests_are_counted() {
    assert!(
        table(&repository("shell-script"))
            .contains("nightly.sh: the audit has no patterns for shell scripts")
    );
    let project = Project::new(&[
        (
            "bin/sweep",
            "#!/usr/bin/env ruby\nJob.with_advisory_lock('sweep') { work }",
        ),
        ("bin/rotate", "#!/usr/bin/perl\n"),
        (
            "bin/close.daily",
            "#!/usr/bin/env python3\nredis.lock('close')",
        ),
        ("bin/close.bat", ""),
        ("LICENSE", "redis.lock('text')"),
        ("app/ab_test.py", "redis.lock('experiment')"),
        ("speed-test/LoadTest.java", "redisson.getLock(\"load\");"),
        ("app/checks.py", "import pytest\nredis.lock('a')"),
        (
            "app/a.spec.ts",
            "describe('a', () => redlock.acquire(['a'], 5));",
        ),
        ("app/a_test.go", "package a"),
        ("tests/a.py", "redis.lock('a')"),
        ("tests/deep/b.py", ""),
    ]);
    assert_eq!(
        ids(&project),
        ["Redis:close", "Redis:experiment", "Redis:load", "SQL:sweep"]
    );
    let unread = project.audit(&[]).unread();
    assert!(
        unread.contains("bin/rotate") && unread.contains("bin/close.bat"),
        "{unread}"
    );
    assert!(table(&project).contains("Skipped as tests: 5 files"));
}

#[test]
fn audit_and_init_give_one_answer_on_fencing() {
    let python = "redis.lock('a', 5)";
    let node = "redlock.acquire(['a'], 5);";
    let with = |file, code, build_file, dependencies| {
        Project::new(&[
            (file, code),
            (build_file, dependencies),
            ("app.yaml", &deployment("app", 2, "image: app")),
        ])
    };
    for (project, place, answer, message, is_generated) in [
        (
            repository("init-ignores-the-store"),
            "Seats.java:10",
            "no DynamoDB",
            "DynamoDB has no guard",
            false,
        ),
        (
            repository("init-for-prisma"),
            "stock.ts:9",
            "no Prisma",
            "no worker library serves Prisma without",
            true,
        ),
        (
            with("a.py", python, "requirements.txt", "pymongo"),
            "a.py:1",
            "no MongoDB",
            "MongoDB has no guard",
            false,
        ),
        (
            with("a.py", python, "requirements.txt", "aiomysql"),
            "a.py:1",
            "yes MySQL",
            "fence",
            true,
        ),
        (
            with("a.py", python, "requirements.txt", "pg8000"),
            "a.py:1",
            "yes Postgres",
            "fence",
            true,
        ),
        (
            with(
                "A.java",
                "redisson.getLock(\"a\");",
                "pom.xml",
                "<artifactId>r2dbc-postgresql</artifactId>",
            ),
            "A.java:1",
            "no driver",
            "no worker library serves",
            true,
        ),
        (
            with("a.py", python, "requirements.txt", "redis"),
            "a.py:1",
            "unknown",
            "shows no database",
            true,
        ),
        (
            with("a.php", "Cache::lock('a');", "composer.json", "{}"),
            "a.php:1",
            "no PHP",
            "no worker library serves PHP",
            true,
        ),
        (
            with("a.ts", node, "package.json", r#"{"mysql2": "3"}"#),
            "a.ts:1",
            "yes MySQL",
            "fence",
            true,
        ),
        (
            with(
                "a.ts",
                node,
                "package.json",
                r#"{"@prisma/adapter-pg": "7"}"#,
            ),
            "a.ts:1",
            "yes Postgres",
            "fence",
            true,
        ),
    ] {
        assert_eq!(
            project.audit(&[]).lines(
                "undeclaredLocks",
                &["/fenceable/answer", "/fenceable/detail"]
            ),
            [answer]
        );
        let text = table(&project);
        assert!(
            text.contains(message) && text.contains("fencedlock init") == answer.starts_with("yes"),
            "{text}"
        );
        let (output, succeeded) = init(&project, &format!("{CRITICAL} --source {place}"));
        assert!(
            output.contains(message) && succeeded == is_generated,
            "{output}"
        );
        assert_eq!(
            output.contains("Change the code:"),
            is_generated && !answer.starts_with("no"),
            "{output}"
        );
    }
    let project = repository("init-ignores-the-store");
    assert!(
        init(
            &project,
            &format!("{CRITICAL} --source Seats.java:10 --database-type MySQL")
        )
        .1
    );
    assert_eq!(
        field(
            &repository("store-from-a-comment").audit(&[]),
            "/fenceable/detail"
        ),
        ["Postgres"]
    );
}

#[test]
fn client_that_no_library_serves_gets_no_init() {
    for (source, dependencies) in [
        (
            ("a.ts", "redlock.acquire(['a'], 5);"),
            ("package.json", r#"{"@supabase/postgrest-js": "1"}"#),
        ),
        (
            ("A.java", "redisson.getLock(\"a\");"),
            ("pom.xml", "<artifactId>vertx-pg-client</artifactId>"),
        ),
    ] {
        let text = table(&Project::new(&[source, dependencies]));
        assert!(
            text.contains("UNDECLARED LOCK") && !text.contains("fencedlock init"),
            "{text}"
        );
    }
}

#[test]
fn singleton_gets_init_only_if_it_uses_a_database() {
    let project = repository("init-for-a-media-server");
    assert!(!table(&project).contains("fencedlock init"));
    let manifest = fs::read_to_string(project.path("player.yaml")).unwrap();
    project.write(
        "player.yaml",
        &manifest.replace(
            "        volumeMounts",
            "        env: [{name: PGHOST, value: db}]\n        volumeMounts",
        ),
    );
    assert!(table(&project).contains("fencedlock init deployment/player -n media -f ."));
}

#[test]
fn init_names_all_missing_flags_at_once() {
    let project = repository("store-from-a-comment");
    project.write("app.yaml", &deployment("app", 1, "image: app"));
    for (flags, expected) in [
        (
            "--source jobs.py:9",
            &["--class", "--purpose", "--writer-role", "--accepted-by"][..],
        ),
        (
            "--wrap --image i --purpose p",
            &["--class", "--entrypoint", "--table", "--writer-role"],
        ),
    ] {
        let (output, succeeded) = init(&project, flags);
        let named = output
            .lines()
            .filter_map(|line| line.split(' ').find(|word| word.starts_with("--")));
        assert_eq!(
            (named.collect::<Vec<_>>(), succeeded),
            (expected.to_vec(), false),
            "{output}"
        );
    }
}

#[test]
fn certain_faults_come_first() {
    let election = deployment(
        "app",
        2,
        "image: app, env: [{name: ENABLE_LEADER_ELECTION, value: 'false'}]",
    );
    let rails = "Rails.cache.write('lock:feed', 1, unless_exist: true)";
    let production = "config/environments/production.rb";
    for (project, rule) in [
        (repository("lock-excludes-nobody"), "lock-excludes-nobody"),
        (
            Project::new(&[
                ("a.rb", rails),
                (production, "config.cache_store = :memory_store"),
            ]),
            "lock-excludes-nobody",
        ),
        (
            Project::new(&[(
                "A.java",
                "LockRegistry locks = new DefaultLockRegistry();\nlocks.obtain(\"a\");",
            )]),
            "lock-excludes-nobody",
        ),
        (
            Project::new(&[("a.py", "redis.lock(f'job:{uuid4()}')")]),
            "lock-excludes-nobody",
        ),
        (
            Project::new(&[("app.yaml", &election)]),
            "runs-more-than-once",
        ),
    ] {
        let text = table(&project);
        assert!(
            text.starts_with(&format!("warning[{rule}]"))
                && !text.contains("No lock")
                && !text.contains("fencedlock init"),
            "{text}"
        );
    }
    let shared = repository("lock-excludes-nobody");
    shared.write(
        "site/production.py",
        "CACHES = {'default': {'BACKEND': 'django_redis.cache.RedisCache'}}",
    );
    assert!(!table(&shared).contains("excludes"));
    let default = "<?php\nuse Symfony\\Component\\Lock\\Store\\InMemoryStore;\n\
                   function warm($own = new LockFactory(new InMemoryStore())) {}";
    let job = "<?php\nfunction run(LockFactory $locks) { $locks->createLock('job'); }";
    let injected = Project::new(&[("Cache.php", default), ("Job.php", job)]);
    assert!(!table(&injected).contains("excludes"));
    injected.write(
        "Job.php",
        &format!("{default}{}", job.trim_start_matches("<?php")),
    );
    assert!(table(&injected).contains("excludes"));
    injected.write(
        "config/locks.php",
        "<?php\nreturn ['lock_store' => Lock\\Store\\RedisStore::class];",
    );
    assert!(!table(&injected).contains("excludes"));

    // Earlier releases recorded a disabled election as informational.
    let entry = r#"{"rule": "runs-more-than-once", "object": "Deployment default/app", "about": "main", "severity": "info"}"#;
    let project = Project::new(&[
        ("app.yaml", &election),
        (
            "known",
            &format!(r#"{{"version": 1, "findings": [{entry}]}}"#),
        ),
    ]);
    assert_eq!(
        project
            .audit(&["--fail-on", "info", "--baseline", "known"])
            .code,
        0
    );
}

#[test]
fn lock_excludes_nobody_only_if_the_code_leaves_no_doubt() {
    let local =
        "CACHES = {'default': {'BACKEND': 'django.core.cache.backends.locmem.LocMemCache'}}\n";
    let (job, settings) = (
        ("a.py", "cache.add('lock:a', 1, 60)"),
        ("settings.py", local),
    );
    let fake = "r = fakeredis.FakeRedis()\nr.lock('a', 5)";
    let has_fault = |files: &[(&str, &str)]| {
        let text = table(&Project::new(files));
        assert!(text.contains("UNDECLARED LOCK"), "{text}");
        text.contains("excludes nobody")
    };
    assert!(has_fault(&[job, settings]) && has_fault(&[("a.py", fake)]));
    let in_branch = format!("if DEBUG:\n    {local}");
    let cases: &[&[(&str, &str)]] = &[
        &[job, settings, ("production.py", "CACHES.update(shared())")],
        &[job, ("settings.py", &in_branch)],
        &[job, ("dev/settings.py", local)],
        &[job, ("staging.py", local)],
        &[
            job,
            ("other/settings.py", local),
            ("other/requirements.txt", "django"),
        ],
        &[
            (
                "a.py",
                "cache = caches['locks']\ncache.add('lock:a', 1, 60)",
            ),
            settings,
        ],
        &[
            ("a.py", "cache = redis.Redis()\ncache.lock('a', 60)"),
            settings,
        ],
        &[(
            "a.py",
            "r = fakeredis.FakeRedis() if TESTING else redis.Redis()\nr.lock('a', 5)",
        )],
        &[(
            "a.py",
            "r = fakeredis.FakeRedis()\nr = redis.from_url(url)\nr.lock('a', 5)",
        )],
        &[("a.py", "redis.lock(f'job:{number or uuid4()}')")],
    ];
    for files in cases {
        assert!(!has_fault(files), "{files:?}");
    }
}

#[test]
fn locks_that_expire_are_ordered_by_their_expiry() {
    assert_eq!(
        field(&repository("order-counts-calls").audit(&[]), "/name"),
        ["payouts", "warm-cache"]
    );
    let report = Project::new(&[
        ("a.py", "TTL = 60 * 60\ndef take_lock(name, ttl=TTL):\n    return redis.lock(name, timeout=ttl)\ntake_lock('a')\ntake_lock('b', 7)\nredis.lock('c', timeout=later())"),
        ("a.ts", "redlock.acquire(['d'], 1_500);\nredis.set('lock:e', id, 'PX', 2 * 1000, 'NX');"),
        ("a.go", "// redsync\nvar m = redsync.NewMutex(\"f\", redsync.WithExpiry(3*time.Minute))"),
        ("A.java", "class A {\n  @SchedulerLock(name = \"g\", lockAtMostFor = \"PT10M\")\n  void g() {}\n  void h() {\n    RLock lock = redisson.getLock(\"h\");\n    lock.tryLock(1, 20, TimeUnit.SECONDS);\n  }\n}"),
        ("a.rb", "redis.set('lock:i', 1, nx: true, ex: 2.hours)"),
        ("a.php", "Cache::lock('j', 30);"),
        ("A.cs", "db.LockTake(\"k\", id, TimeSpan.FromMinutes(4));"),
    ])
    .audit(&[]);
    let expected = [
        "1.5", "2.0", "7.0", "20.0", "30.0", "180.0", "240.0", "600.0", "3600.0", "7200.0", "-",
    ];
    assert_eq!(
        field(&report, "/expirySeconds"),
        expected,
        "{:?}",
        field(&report, "/name")
    );
}

#[test]
fn other_projects_controllers_take_one_line() {
    let text = table(&repository("default-timings-repeated"));
    assert!(
        text.starts_with(
            "Other projects' controllers: 4 elections of Kyverno; 4 with default timings"
        ),
        "{text}"
    );
    assert!(!text.contains("lease-timing-without-margin]"), "{text}");
}

#[test]
fn report_fits_60_lines() {
    let long = "with_a_very_long_name".repeat(3);
    let lock = |number| {
        format!(
            "def work_{long}_{number}():\n    redis.lock('{long}:{number}', 5)\n    take_lease_{number}_of_a_long_kind('{long}')\n"
        )
    };
    let project = Project::new(&[(
        &format!("{long}/{long}/jobs.py"),
        &(0..100).map(lock).collect::<String>(),
    )]);
    let text = table(&project);
    assert_eq!(text.lines().count(), 60, "{text}");
    assert_eq!(text.matches("- {call: ").count(), 10, "{text}");
    assert_eq!((ids(&project).len(), possible(&project).len()), (100, 100));
}
