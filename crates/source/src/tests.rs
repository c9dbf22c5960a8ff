//! Tests the parts of the search that all patterns share. The catalogue's examples test each pattern.

use std::{collections::HashSet, path::Path};

use proptest::prelude::*;

use super::{
    DependencyFile, LockSite, Patterns, ProjectClients, SourceKind, callers::MAX_NAMESAKES,
    classify, resolve, scan, with_newlines,
};

fn sites(files: &[(&str, &str)]) -> Vec<LockSite> {
    static PATTERNS: std::sync::LazyLock<Patterns> =
        std::sync::LazyLock::new(|| Patterns::new(&[]));
    let scan = |(file, code): &(&str, &str)| match classify(Path::new(file)) {
        Some(SourceKind::Supported(language)) => scan(
            &PATTERNS,
            language,
            &(*file).into(),
            with_newlines((*code).into()),
        ),
        other => panic!("{file}: {other:?}"),
    };
    resolve(&files.iter().map(scan).collect::<Vec<_>>(), &[], &PATTERNS).sites
}

fn found(files: &[(&str, &str)]) -> Vec<String> {
    let describe = |site: &LockSite| {
        format!(
            "{}:{} {}",
            site.place.file,
            site.place.line,
            site.name.as_deref().unwrap_or("?")
        )
    };
    sites(files).iter().map(describe).collect()
}

fn identities(files: &[(&str, &str)]) -> Vec<String> {
    sites(files).into_iter().map(|site| site.id).collect()
}

#[test]
fn folders_of_tests_and_vendored_code_are_skipped() {
    for path in [
        "src/test/java/Jobs.java",
        "spec/job.rb",
        "vendor/x/jobs.go",
        "web/node_modules/x/index.js",
        "src/integrationTest/Jobs.kt",
        "src/test-utils/locks.ts",
        "README.md",
    ] {
        assert_eq!(classify(Path::new(path)), None, "{path}");
    }
    for path in [
        "src/latest/contest.py",
        "lib/tasks/import.rake",
        "src/Attest.java",
        "ab-test/a.ts",
    ] {
        assert!(
            matches!(classify(Path::new(path)), Some(SourceKind::Supported(_))),
            "{path}"
        );
    }
    assert_eq!(
        classify(Path::new("Jobs.scala")),
        Some(SourceKind::Unsupported("Scala"))
    );
}

#[test]
fn comments_strings_and_mutexes_are_not_locks() {
    for file in [
        (
            "a.go",
            "// select pg_advisory_lock(1)\n/* redsync.NewMutex(\"a\") */\nfunc f() { mu.Lock(); mu.TryLock() }",
        ),
        (
            "a.py",
            "def f():\n    \"\"\"Runs select pg_advisory_lock(1).\"\"\"\n    # redis.lock('a')\n    log('redis.lock(a)')",
        ),
        (
            "a.rb",
            "=begin\nwith_advisory_lock('a')\n=end\ndef with_advisory_lock(name)\nend\nmutex.synchronize { run }\nrescue WithAdvisoryLock::Failed",
        ),
        (
            "a.ts",
            "const quote = /[`']/; // redlock.acquire(['a'], 1)\nconst sql = `-- pg_advisory_lock(1)`;",
        ),
        (
            "a.java",
            "import net.SchedulerLock;\n/** @SchedulerLock(name = \"a\") */\nclass A { char c = '\"'; }",
        ),
        (
            "a.rs",
            "fn f<'a>(m: &'a Mutex) { m.lock(); }\n#[cfg(test)]\nmod t { const Q: &str = \"pg_advisory_lock(1)\"; }",
        ),
    ] {
        assert_eq!(found(&[file]), [""; 0], "{}", file.0);
    }
}

#[test]
fn sql_is_found_in_every_kind_of_literal() {
    for file in [
        (
            "a.rb",
            "run <<~SQL\n  SELECT pg_advisory_lock(7) # it's\nSQL",
        ),
        (
            "a.rs",
            "fn f<'a>() {\nquery(r#\"select \"a\", pg_advisory_lock(7)\"#); }",
        ),
        ("a.py", "run(\n\"\"\"select pg_advisory_lock(7)\"\"\")"),
        (
            "a.kt",
            "val url = \"http://a\"; val sql = \"\"\"\nselect pg_advisory_lock(7)\"\"\"",
        ),
        (
            "a.js",
            "const url = 'http://a'; run(`\nselect pg_advisory_lock(7)`)",
        ),
    ] {
        assert_eq!(found(&[file]), [format!("{}:2 7", file.0)]);
    }
}

#[test]
fn names_follow_constants_and_local_variables() {
    let java = "class A {\n  static final String PREFIX = \"order:\";\n  void a() { String key = \"other\"; }\n  void pay(long \
                id) {\n    String key = PREFIX + id;\n    redisson.getLock(key);\n  }\n}";
    let site = &sites(&[("A.java", java)])[0];
    assert_eq!(
        (site.name.as_deref(), site.function.as_deref()),
        (Some("order:{id}"), Some("pay"))
    );
    assert_eq!(
        (&*site.id, &*site.own.to_string()),
        ("Redis:order:{}", "A.java#order:{id}")
    );
    let python = "def a():\n    key = 'other'\ndef b(key):\n    redis.lock(key)";
    assert_eq!(found(&[("a.py", python)]), ["a.py:4 {key}"]);
}

#[test]
fn callers_of_a_wrapper_are_lock_sites() {
    let go = [
        (
            "db/lock.go",
            "func WithJobLock(ctx context.Context, id int64) error {\n\treturn db.Exec(\"select pg_advisory_lock($1)\", id)\n}",
        ),
        (
            "db/store.go",
            "type Store interface {\n\tWithJobLock(ctx context.Context, id int64) error\n}",
        ),
        (
            "jobs.go",
            "func sweep() {\n\tdb.WithJobLock(ctx, 7)\n\tdb.ReleaseJobLock(ctx, 7)\n}",
        ),
        ("other.py", "with_job_lock(7)"),
    ];
    assert_eq!(found(&go), ["jobs.go:2 7"]);
    assert_eq!(
        sites(&go)[0].library(),
        "PostgreSQL advisory lock through WithJobLock"
    );
    let typescript = [
        (
            "locks.ts",
            "class JobLock {\n  async acquire(\n    key: string,\n  ) {\n    return redlock.acquire([key], 5);\n  }\n}",
        ),
        (
            "outer.ts",
            "export const withTenantLock = async (id: string) => {\n  await JobLock.acquire(`tenant:${id}`);\n}",
        ),
        (
            "use.ts",
            "await withTenantLock('a');\nawait semaphoreLock.acquire('b');\nawait lock.acquire('c');",
        ),
    ];
    assert_eq!(found(&typescript), ["use.ts:1 tenant:a"]);
    let ruby = [
        (
            "base.rb",
            "class BaseLockService\n  def call\n    Order.with_advisory_lock(key) { yield }\n  end\nend",
        ),
        (
            "use.rb",
            "Orders::LockService.call(:ship) { run }\nMailService.call(:ship)",
        ),
    ];
    assert_eq!(found(&ruby), ["use.rb:1 ship"]);
    let python = [
        (
            "locks.py",
            "class TaskLock:\n    def __enter__(self):\n        redis.lock(self.key).acquire()",
        ),
        ("use.py", "with TaskLock('import'):\n    pass"),
    ];
    assert_eq!(found(&python), ["use.py:1 import"]);
}

#[test]
fn receivers_are_recognised_by_their_declarations_in_other_files() {
    let python = [
        ("clients.py", "store = redis.Redis()\ndoor = Door()"),
        (
            "use.py",
            "from clients import store, door\nstore.lock('a')\ndoor.lock('b')",
        ),
    ];
    assert_eq!(found(&python), ["use.py:2 a"]);
    let java = [
        (
            "Gate.java",
            "class Gate implements Exclusion {\n  void enter(String key) {\n    redisson.getLock(key).lock();\n  }\n}",
        ),
        (
            "Use.java",
            "class Use {\n  Exclusion one;\n  Room other;\n  void a() {\n    one.enter(\"a\");\n    other.enter(\"b\");\n  }\n}",
        ),
    ];
    assert_eq!(found(&java), ["Use.java:5 a"]);
}

#[test]
fn names_come_from_format_strings_key_functions_and_other_files() {
    let java = [
        (
            "Keys.java",
            "class Keys {\n  static final String ORDER = \"order:%s\";\n}",
        ),
        (
            "A.java",
            "class A {\n  String key(long id) {\n    return String.format(Keys.ORDER, id);\n  }\n  void pay() {\n    \
             redisson.getLock(key(number));\n  }\n}",
        ),
    ];
    assert_eq!(found(&java), ["A.java:6 order:{id}"]);
    let script = [
        ("keys.ts", "export const Keys = { sweep: 'nightly' };"),
        ("a.ts", "redlock.acquire([`${Keys.sweep}:${day}`], 5);"),
    ];
    assert_eq!(found(&script), ["a.ts:1 nightly:{day}"]);
}

#[test]
fn function_that_locks_for_its_own_work_is_a_site_and_its_callers_are_not() {
    let code = "def publish(week):\n    with redis.lock(f'rota:{week}'):\n        save(week)\n\npublish(1)";
    assert_eq!(found(&[("a.py", code)]), ["a.py:2 rota:{week}"]);
}

#[test]
fn aspects_and_named_queries_are_followed_to_their_users() {
    let aspect = "class Guard {\n  @Around(\"@annotation(once)\")\n  Object around(ProceedingJoinPoint call, RunOnce once) {\n    \
                  redisson.getLock(once.key());\n  }\n}";
    let user = "class Job {\n  @RunOnce(key = \"sweep\")\n  void run() {}\n}";
    assert_eq!(
        found(&[("Guard.java", aspect), ("Job.java", user)]),
        ["Job.java:2 sweep"]
    );
    let mapper = "<!-- pg_advisory_lock(1) -->\n<select id=\"claimSweep\">SELECT pg_advisory_lock(7)</select>";
    assert_eq!(found(&[("JobMapper.xml", mapper)]), ["JobMapper.xml:2 7"]);
    assert_eq!(
        found(&[
            ("JobMapper.xml", mapper),
            ("Job.java", "mapper.claimSweep();")
        ]),
        ["Job.java:1 7"]
    );
}

#[test]
fn handlers_of_an_aspect_and_interceptors_are_followed_to_the_annotation() {
    let aspect = (
        "Guard.java",
        "class Guard {\n  @Around(\"@annotation(a.Once)\")\n  void around(ProceedingJoinPoint call) {}\n}",
    );
    let handler = "class OnceHandler {\n  void handle(ProceedingJoinPoint call) {\n    redisson.getLock(key(call));\n  }\n}";
    let user = (
        "Job.java",
        "class Job {\n  @Once(key = \"sweep\")\n  void run() {}\n}",
    );
    let alias = ("Daily.java", "@Once(key = \"day\")\n@interface Daily {}");
    assert_eq!(
        found(&[aspect, ("OnceHandler.java", handler), user, alias]),
        ["Job.java:2 sweep"]
    );
    let unrelated = handler.replace("Once", "Other");
    assert_eq!(
        sites(&[aspect, ("OtherHandler.java", &unrelated), user])[0]
            .function
            .as_deref(),
        Some("handle")
    );
    let interceptor = "class Gate implements MethodInterceptor {\n  Object invoke(MethodInvocation call) {\n    \
                       Once once = call.getMethod().getAnnotation(Once.class);\n    redisson.getLock(once.key());\n  }\n}";
    assert_eq!(
        found(&[("Gate.java", interceptor), user]),
        ["Job.java:2 sweep"]
    );
}

#[test]
fn function_that_runs_a_loader_under_its_callers_key_is_a_helper() {
    let code = "class Cache {\n  Object load(String key, CacheLoader<T> loader) {\n    redisson.getLock(\"load:\" + key);\n  }\n  \
                void prices() {\n    load(\"prices\", () -> read());\n  }\n}";
    assert_eq!(found(&[("Cache.java", code)]), ["Cache.java:6 load:prices"]);
}

#[test]
fn go_function_is_a_helper_if_it_returns_with_the_lock_held() {
    let first = |signature: &str, cleanup: &str| {
        let code = format!(
            "func {signature} {{\n\tl := redsync.NewMutex(\"a\")\n\t{cleanup}\n}}\nfunc sweep() {{\n\t{}()\n}}",
            signature.split('(').next().unwrap()
        );
        sites(&[("jobs.go", &code)])[0].function.clone().unwrap()
    };
    let on_failure = "defer func() {\n\t\tif !success {\n\t\t\tl.Release()\n\t\t}\n\t}()";
    assert_eq!(first("tryLock() error", on_failure), "sweep");
    assert_eq!(first("tryLock() error", "defer l.Release()"), "tryLock");
    assert_eq!(
        first("exclusive() (func(), error)", "return l.Release, nil"),
        "sweep"
    );
    assert_eq!(first("exclusive() error", "return work()"), "exclusive");
}

#[test]
fn go_method_is_called_through_an_interface_beside_it() {
    let store = "type Gate interface {\n\tLock(key string) error\n}\nfunc (s *store) Lock(key string) error {\n\t\
                 return s.db.Exec(\"select pg_advisory_lock($1)\", key)\n}";
    let user = "func sweep(one db.Gate, other Door) {\n\tone.Lock(\"a\")\n\tother.Lock(\"b\")\n}";
    assert_eq!(
        found(&[("db/store.go", store), ("jobs.go", user)]),
        ["jobs.go:2 a"]
    );
}

#[test]
fn each_model_has_its_own_lock_method_with_a_format_constant() {
    let code = "CASE = 'case:%d'\nFIELD = 'field:{}'\nclass Case:\n    def lock(cls, org):\n        return redis.lock(CASE % (org.pk,))\n    \
                def save(self):\n        with self.lock(self.org):\n            pass\nclass Field:\n    def lock(cls, key):\n        \
                return redis.lock(FIELD.format(key))";
    assert_eq!(
        found(&[("a.py", code)]),
        ["a.py:7 case:{org.pk}", "a.py:11 field:{key}"]
    );
}

#[test]
fn name_that_is_only_partly_known_is_no_identity() {
    for (file, code) in [
        ("a.py", "def a(x):\n    redis.lock('pay' if x else 'mail')"),
        (
            "a.py",
            "def a(x):\n    redis.lock('shop:' + ':'.join(['pay', x]))",
        ),
        (
            "a.py",
            "def a(x):\n    key = 'shop:'\n    key += 'pay'\n    redis.lock(key)",
        ),
        (
            "a.py",
            "def a(x):\n    key = 'pay'\n    if x:\n        key = 'mail'\n    redis.lock(key)",
        ),
        (
            "a.py",
            "def key(x):\n    if x:\n        return 'pay'\n    return 'mail'\ndef a(x):\n    redis.lock(key(x))",
        ),
        (
            "a.py",
            "from library import KEY\ndef a():\n    redis.lock(KEY)",
        ),
        ("a.py", "def a(self):\n    redis.lock(self.KEY)"),
        (
            "a.php",
            "<?php\nfunction a() {\n  $key = 'pay';\n  $key .= ':all';\n  Cache::lock($key, 5);\n}",
        ),
        (
            "a.rb",
            "def a\n  Job.with_advisory_lock(\"job:#{self.class.name}\") { work }\nend",
        ),
        (
            "A.java",
            "void a() {\n  redisson.getLock(\"shop:\".concat(\"pay\"));\n}",
        ),
    ] {
        let found = identities(&[(file, code)]);
        assert!(
            found.len() == 1 && found[0].ends_with("@a"),
            "{code}: {found:?}"
        );
    }
}

#[test]
fn identity_has_all_of_a_known_name() {
    for (code, expected) in [
        ("redis.lock('pay'.encode('utf-8'))", "Redis:pay"),
        (
            "redis.lock('job:{name}'.format(name='pay'))",
            "Redis:job:pay",
        ),
        ("redis.lock(Keys.PAY)", "Redis:{Keys.PAY}"),
        (
            "def a():\n    key = None\n    if x:\n        key = 'pay'\n    redis.lock(key)",
            "Redis:pay",
        ),
        (
            "def a():\n    key = 'mail'\n    key = 'pay'\n    redis.lock(key)",
            "Redis:pay",
        ),
        (
            "db.execute('select pg_advisory_lock(%s, %s)', (7, 2))",
            "PostgreSQL:7%2C 2",
        ),
        (
            "db.execute('select pg_advisory_lock(7, %s)', (number,))",
            "PostgreSQL:7%2C {}",
        ),
        (
            "db.execute(\"select pg_advisory_lock(hashtext('a'), hashtext('b'))\")",
            "PostgreSQL:a%2C b",
        ),
        (
            "db.execute(select(func.pg_advisory_lock(7, 2)))",
            "PostgreSQL:7%2C 2",
        ),
        ("db.execute(\"select get_lock('pay', 10)\")", "MySQL:pay"),
    ] {
        assert_eq!(identities(&[("a.py", code)]), [expected], "{code}");
    }
}

#[test]
fn locks_without_a_name_have_one_identity_each() {
    let route =
        "app.post('/a', async (request) => {\n  await redlock.acquire([request.id], 5);\n});\n";
    assert_eq!(
        identities(&[("a.js", &route.repeat(2))]),
        ["Redis@a.js~1/2", "Redis@a.js~2/2"]
    );
    let reassigned = "def a(x):\n    key = x.url\n    redis.lock(key)\n    key = x.wallet\n    redis.lock(key)\n    redis.lock(key)";
    assert_eq!(
        identities(&[("a.py", reassigned)]),
        ["Redis@a~1/2", "Redis@a~2/2", "Redis@a~2/2"]
    );
    let job = "class SyncJob\n  sidekiq_options lock: :until_executed\nend";
    assert_eq!(identities(&[("a.rb", job)]), ["Redis@SyncJob"]);
    assert_eq!(
        identities(&[("a.rb", job), ("b.rb", job)]),
        ["Redis@a.rb:SyncJob", "Redis@b.rb:SyncJob"]
    );
    let row = "def a():\n    db.execute('UPDATE leases SET owner = %s WHERE name = %s AND expires_at < now()', (me, x))";
    assert_eq!(
        identities(&[("a.py", row), ("b.py", &row.replace("def a", "def b"))]),
        ["SQL@a", "SQL@b"]
    );
}

#[test]
fn line_can_take_two_locks() {
    let direct = "with redis.lock('a'), redis.lock('b'):\n    pass";
    let helper = "def take_lock(name):\n    return redis.lock(name)\nwith take_lock('a'), take_lock('b'):\n    pass";
    for code in [direct, helper] {
        assert_eq!(
            identities(&[("a.py", code)]),
            ["Redis:a", "Redis:b"],
            "{code}"
        );
    }
}

#[test]
fn type_calls_its_own_helper() {
    let python = |name: &str| {
        format!(
            "class {name}:\n    def with_lock(self, id, work):\n        with redis.lock(f'{name}:{{id}}'):\n            work()\n    \
             def run(self, x):\n        self.with_lock(x, f)\n"
        )
    };
    let go = |name: &str| {
        format!(
            "func (s *{name}) withLock(id string, work func()) {{\n\tredsync.NewMutex(\"{name}:\" + id)\n}}\n\
             func (s *{name}) Run(x string) {{\n\ts.withLock(x, f)\n}}\n"
        )
    };
    for (file, code) in [
        ("a.py", ["A", "B"].map(python).concat()),
        ("a.go", ["A", "B"].map(go).concat()),
    ] {
        assert_eq!(
            identities(&[(file, &code)]),
            ["Redis:A:{}", "Redis:B:{}"],
            "{code}"
        );
        assert!(
            sites(&[(file, &code)])
                .iter()
                .all(|site| site.helpers.len() == 1),
            "{code}"
        );
    }
}

#[test]
fn driver_for_development_shows_no_database() {
    let maven = "<artifactId>postgresql</artifactId>\n<scope>SECTION</scope>";
    for (file, text, development, production) in [
        (
            "package.json",
            r#"{"SECTION": {"pg": "8"}}"#,
            "devDependencies",
            "dependencies",
        ),
        (
            "composer.json",
            "{\"SECTION\": {\n\"ext-pgsql\": \"*\"\n}}",
            "require-dev",
            "require",
        ),
        (
            "Cargo.toml",
            "[SECTION]\n\ntokio-postgres = \"0.7\"",
            "dev-dependencies",
            "dependencies",
        ),
        (
            "Gemfile",
            "group SECTION do\n  gem 'pg'\nend",
            ":development, :test",
            ":test, :production",
        ),
        (
            "build.gradle",
            "SECTION 'org.postgresql:postgresql'",
            "testRuntimeOnly",
            "runtimeOnly",
        ),
        ("pom.xml", maven, "test", "runtime"),
    ] {
        let has_database = |text: String| {
            let dependencies = DependencyFile::read(&file.into(), text.as_bytes(), 1).unwrap();
            ProjectClients::new(&[dependencies]).all().has_database()
        };
        let [development, production] =
            [development, production].map(|own| text.replace("SECTION", own));
        assert!(
            has_database(format!("{development}\n{production}")),
            "{file}"
        );
        assert!(!has_database(development), "{file}");
    }
}

#[test]
fn subclass_that_overrides_the_key_has_its_own_lock() {
    let subclasses = "class Pay(Job):\n    KEY = 'pay'\nclass Same(Job):\n    pass\nclass Mail(Same):\n    KEY = 'mail'\n\
                      class Other:\n    KEY = 'other'\n";
    let helper = "def take_lock(name):\n    return redis.lock(name)\n";
    for (start, call) in [("", "redis.lock"), (helper, "take_lock")] {
        let base = format!(
            "{start}class Job:\n    KEY = 'job'\n    def run(self):\n        with {call}(self.KEY):\n            work()\n"
        );
        let expected = ["Redis:job", "Redis:mail", "Redis:pay"];
        assert_eq!(
            identities(&[("a.py", &base), ("b.py", subclasses)]),
            expected,
            "{call}"
        );
        assert_eq!(
            identities(&[("a.py", &format!("{base}{subclasses}"))]),
            expected,
            "{call}"
        );
    }
    let php = "<?php\nclass Job {\n  const KEY = 'job';\n  function run() {\n    Cache::lock(static::KEY, 5);\n  }\n}\n\
               class Pay extends Job {\n  const KEY = 'pay';\n}\n";
    assert_eq!(identities(&[("a.php", php)]), ["cache:job", "cache:pay"]);
    assert_eq!(
        identities(&[("a.php", &php.replace("static", "self"))]),
        ["cache:job"]
    );
}

#[test]
fn caller_takes_each_lock_of_its_helper() {
    let code = |first: &str, second: &str| {
        format!(
            "def with_locks(key, other_key, work):\n    with redis.lock({first}):\n        with redis.lock({second}):\n            \
             work()\nwith_locks('a', 'b', f)\n"
        )
    };
    for (first, second, expected) in [
        ("key", "other_key", vec!["a.py:5 a", "a.py:5 b"]),
        (
            "f'read:{key}'",
            "f'write:{key}'",
            vec!["a.py:5 read:a", "a.py:5 write:a"],
        ),
        ("'all'", "key", vec!["a.py:5 a", "a.py:5 all"]),
        ("key", "key", vec!["a.py:5 a"]),
    ] {
        assert_eq!(
            found(&[("a.py", &code(first, second))]),
            expected,
            "{first}, {second}"
        );
    }
    let outer = "def with_both_locks(name, work):\n    with_locks(f'x:{name}', f'y:{name}', work)\nwith_both_locks('c', f)";
    let nested = format!("{}{outer}", code("key", "other_key"));
    assert_eq!(
        identities(&[("a.py", &nested)]),
        ["Redis:a", "Redis:b", "Redis:x:c", "Redis:y:c"]
    );
}

#[test]
fn helpers_with_one_name_keep_their_locks() {
    let code = |count: usize, is_declared: bool| {
        let class = |number: usize| {
            let value = if is_declared {
                format!("C{number}()")
            } else {
                "x.next".to_owned()
            };
            format!(
                "class C{number}:\n    def with_lock(self, id, work):\n        with redis.lock(f'c{number}:{{id}}'):\n            \
                 work()\ndef f{number}(x):\n    s{number} = {value}\n    s{number}.with_lock(x, g)\n"
            )
        };
        (0..count).map(class).collect::<Vec<_>>().concat()
    };
    assert_eq!(
        found(&[("a.py", &code(2, true))]),
        ["a.py:7 c0:{id}", "a.py:14 c1:{id}"]
    );
    let count = 2 * MAX_NAMESAKES;
    for is_declared in [true, false] {
        let sites = sites(&[("a.py", &code(count, is_declared))]);
        assert_eq!(
            sites
                .iter()
                .map(|site| &site.id)
                .collect::<HashSet<_>>()
                .len(),
            count,
            "{is_declared}"
        );
        assert!(
            sites.iter().all(|site| site.helpers.len() <= MAX_NAMESAKES),
            "{is_declared}"
        );
    }
}

#[test]
fn function_that_is_named_like_a_release_hides_only_a_lock_that_another_takes() {
    let refresh = "def refresh_prices():\n    with redis.lock('prices'):\n        work()\n";
    let with = |name: &str| found(&[("lock_jobs.py", &format!("{refresh}redis.lock('{name}')"))]);
    assert_eq!(
        with("orders"),
        ["lock_jobs.py:2 prices", "lock_jobs.py:4 orders"]
    );
    assert_eq!(with("prices"), ["lock_jobs.py:4 prices"]);
}

#[test]
fn rust_code_after_an_item_for_tests_is_read() {
    let code = "#[cfg(test)]\nmod tests;\nfn f() {\n    query(\"select pg_advisory_lock(7)\");\n}";
    assert_eq!(found(&[("a.rs", code)]), ["a.rs:4 7"]);
}

#[test]
fn expiry_is_unknown_unless_it_is_a_product() {
    for (timeout, seconds) in [
        ("2 * 10", Some(20)),
        ("1e3", Some(1000)),
        ("2**10", None),
        ("1 << 4", None),
        (".5", None),
    ] {
        let expiry = sites(&[("a.py", &format!("redis.lock('a', timeout={timeout})"))])[0].expiry;
        assert_eq!(expiry.map(|expiry| expiry.as_secs()), seconds, "{timeout}");
    }
}

#[test]
fn carriage_returns_end_lines() {
    assert_eq!(
        found(&[("a.py", "# jobs\rredis.lock('a')\r\nredis.lock('b')")]),
        ["a.py:2 a", "a.py:3 b"]
    );
}

#[test]
fn many_marks_after_a_ruby_method_need_no_stack() {
    assert_eq!(
        found(&[(
            "a.rb",
            &format!("Job.with_advisory_lock{}", "!".repeat(1 << 20))
        )]),
        ["a.rb:1 ?"]
    );
}

#[test]
fn every_unclosed_call_is_found() {
    assert_eq!(
        found(&[("a.py", &"redis.lock(KEY,\n".repeat(1000))]).len(),
        1000
    );
}

#[test]
fn comment_in_a_helper_suppresses_its_callers() {
    let code = "def take_lock(name):\n    # fencedlock.dev/suppress.unclassified-source-lock: until 2027-03-31: caches\n    \
                return redis.lock(name)\n\ntake_lock('a')";
    let sites = sites(&[("a.py", code)]);
    assert_eq!(
        (
            sites.len(),
            sites[0].place.line,
            sites[0].suppressions.0.len()
        ),
        (1, 5, 1)
    );
}

#[test]
fn comment_suppresses_the_call_below_or_beside_it() {
    let comment =
        "# fencedlock.dev/suppress.unclassified-source-lock: until 2027-03-31: only a cache";
    let code = format!(
        "{comment}\nredis.lock('a')\nredis.lock('b')\nredis.lock('c') {comment}\n# \
         fencedlock.dev/suppress.unclassified-source-lock\nredis.lock('d')"
    );
    let counts = |site: &LockSite| (site.suppressions.0.len(), site.suppressions.1.len());
    assert_eq!(
        sites(&[("a.py", &code)])
            .iter()
            .map(counts)
            .collect::<Vec<_>>(),
        [(1, 0), (0, 0), (1, 0), (0, 1)]
    );
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::with_cases(500) })]

    #[test]
    fn malformed_code_yields_only_lines_of_the_file(
        code in r#"(redis\.lock|with_redis_lock|jobLock|pg_advisory_lock|@SchedulerLock|key|KEY|def |return |Cache::lock|format|#\[cfg\(test\)\]|<<~A|"""|[ \n\n(){}\[\]"'`\\/*#=:,.+<>!;éA]){0,24}"#,
    ) {
        for file in ["a.java", "a.kt", "a.py", "a.go", "a.rb", "a.ts", "a.rs", "a.cs", "a.php", "a.sql"] {
            for site in sites(&[(file, &code)]) {
                prop_assert!((1..=code.lines().count()).contains(&(site.place.line as usize)));
            }
        }
    }
}
