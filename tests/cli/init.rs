//! `fencedlock init --source`, without a database. crates/postgres/tests/postgres/init.rs and tests/cluster/init.rs
//! have one.

use std::fs;

use fencedlock_testkit::project::{Project, deployment};
use serde_json::{Value, json};

const PYTHON: &str = "import redis\nwith redis.Redis().lock(f\"bill:{customer}\"):\n    pass\n";
const SHEDLOCK: &str = "class Jobs {\n  @SchedulerLock(name = \"bill\")\n  void run() {}\n}\n";
const CRITICAL: &str =
    "--class CorrectnessCritical --purpose p --writer-role shop --accepted-by shop-team";

#[derive(Debug)]
struct Generated {
    documents: Vec<Value>,
    instructions: String,
    printed: String,
}

fn project(files: &[(&str, &str)]) -> Project {
    Project::new(
        &[
            files,
            &[("shop.yaml", &deployment("shop", 3, "image: shop"))],
        ]
        .concat(),
    )
}

fn init(project: &Project, source: &str, flags: &str) -> Result<Generated, String> {
    let mut command = project.command(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args([
            "init",
            "deployment/shop",
            "-f",
            "shop.yaml",
            "--source",
            source,
        ])
        .args(flags.split(' '));
    let output = command
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .output()
        .unwrap();
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    let manifest = fs::read_to_string(project.path("fencedlock-shop/manifests/lock.yaml")).unwrap();
    Ok(Generated {
        documents: manifest
            .split("\n---\n")
            .map(|text| serde_saphyr::from_str(text).unwrap())
            .collect(),
        instructions: fs::read_to_string(project.path("fencedlock-shop/README.md")).unwrap(),
        printed: String::from_utf8(output.stdout).unwrap(),
    })
}

#[test]
fn the_next_three_commands_are_printed_and_the_readme_has_the_rest() {
    let commands = |text: &str| -> Vec<String> {
        let steps = text.split_once("\n1. ").unwrap().1.lines();
        steps
            .filter_map(|line| line.strip_prefix("       "))
            .map(str::to_owned)
            .collect()
    };
    let project = project(&[("job.py", PYTHON)]);
    let Generated {
        instructions,
        printed,
        ..
    } = init(&project, "job.py:2", CRITICAL).unwrap();

    assert_eq!(commands(&printed), commands(&instructions)[..3]);
    assert!(
        printed.contains("README.md first") && printed.contains("changes to your code"),
        "{printed}"
    );
    assert!(instructions.contains("Change the code:") && !printed.contains("Change the code:"));
}

#[test]
fn a_kotlin_file_gets_kotlin() {
    let redisson = "import org.redisson.api.RLock\nval lock = redisson.getLock(\"bill\")\n";
    let registry = "import org.springframework.integration.support.locks.LockRegistry\nval lock = registry.obtain(\"bill\")\n";
    let own = "class Totals {\n  fun add() = KeyLock().use { work() }\n}\n";
    let boot = "org.springframework.boot";

    for (code, build, expected) in [
        (
            redisson,
            boot,
            "private val locks: dev.fencedlock.spring.FencedRedisson\n",
        ),
        (
            registry,
            boot,
            "locks.hold(KEY).use { fence -> WORK; fence.complete() }\n",
        ),
        (own, boot, "private val fences: dev.fencedlock.Fences\n"),
        (
            redisson,
            "",
            "RedissonLocks.of(redisson.getLock(KEY))).use { fence ->",
        ),
        (
            registry,
            "",
            "JdkLocks.of(registry.obtain(KEY))).use { fence ->",
        ),
        (own, "", "AutoCloseable { lock.unlock() } else null"),
        (SHEDLOCK, "", "    dev.fencedlock.FencedLockProvider("),
    ] {
        let project = project(&[("Jobs.kt", code), ("build.gradle.kts", build)]);
        let text = init(&project, "Jobs.kt:2", CRITICAL).unwrap().instructions;

        assert!(text.contains(expected), "{expected} is missing in\n{text}");
        for java in ["try (", "new Fences", "new dev.", ";\n", "() ->"] {
            assert!(!text.contains(java), "{java} is in\n{text}");
        }
    }
}

#[test]
fn each_framework_gets_its_own_few_lines() {
    let redisson = "import org.redisson.api.RLock;\nRLock lock = redisson.getLock(\"bill\");\n";
    let go = "import \"github.com/go-redsync/redsync/v4\"\nvar mutex = rs.NewMutex(\"bill\")\n";
    let node = "import Redlock from 'redlock';\nawait redlock.acquire(['bill'], 5000);\n";
    let ruby = "class Job\n  Order.with_advisory_lock('bill') { work }\nend\n";
    let rust = "fn f() {\n    db.query(\"select pg_advisory_lock(7)\");\n}\n";
    let boot = "<groupId>org.springframework.boot</groupId>";
    for (file, code, build_file, expected, table) in [
        (
            "a/job.py",
            PYTHON,
            ("manage.py", "import django"),
            "fences().hold(\"default/shop\"",
            "django_migrations",
        ),
        (
            "a/job.py",
            PYTHON,
            ("pyproject.toml", "SQLAlchemy"),
            "sqlalchemy.fences(engine)",
            "alembic_version",
        ),
        (
            "job.py",
            PYTHON,
            ("requirements.txt", "psycopg"),
            "fencedlock.psycopg.Cursor",
            "",
        ),
        (
            "a/Jobs.java",
            SHEDLOCK,
            ("pom.xml", boot),
            "fencedlock.lock=default/shop",
            "shedlock",
        ),
        (
            "a/Jobs.java",
            SHEDLOCK,
            ("pom.xml", ""),
            "FencedLockProvider(\"default/shop\"",
            "databasechangeloglock",
        ),
        (
            "A.java",
            redisson,
            ("build.gradle", boot),
            "implementation(\"dev.fencedlock:fencedlock-spring",
            "shedlock",
        ),
        (
            "job.go",
            go,
            ("go.mod", ""),
            "fences.Acquire(ctx, \"default/shop\"",
            "goose_db_version",
        ),
        (
            "job.ts",
            node,
            ("package.json", "{}"),
            "await fences.hold(\"default/shop\"",
            "knex_migrations_lock",
        ),
        (
            "job.rb",
            ruby,
            ("Gemfile", ""),
            "Fencedlock.hold(\"default/shop\"",
            "schema_migrations",
        ),
        (
            "job.rs",
            rust,
            ("Cargo.toml", ""),
            "Fence::hold(&mut db, \"default/shop\"",
            "",
        ),
    ] {
        let project = project(&[(file, code), build_file]);
        let flags = format!("{CRITICAL} --triggers");
        let Generated {
            documents,
            instructions,
            ..
        } = init(&project, &format!("{file}:2"), &flags).unwrap();
        let changes = instructions
            .split_once("Change the code:")
            .unwrap()
            .1
            .split_once("Then,")
            .unwrap()
            .0;
        let lines = changes
            .lines()
            .filter(|line| line.starts_with("    "))
            .count();
        assert!(
            changes.contains(expected) && !changes.contains('@') && lines <= 5,
            "{changes}"
        );
        assert_eq!(
            documents[0]["spec"]["coordinator"]["external"]["epochs"],
            "Database"
        );
        let boundary = &documents[1]["spec"];
        assert_eq!(boundary["mode"], "Observe", "the other logins are unknown");
        for list in [
            &boundary["postgres"]["sharedTables"][0]["except"],
            &boundary["harmlessWrites"],
        ] {
            assert!(list.to_string().contains(table), "{boundary}");
        }
        let report = project.audit(&[]);
        assert!(
            !report
                .problems()
                .concat()
                .contains("unclassified-source-lock"),
            "{report:#?}"
        );
    }
}

#[test]
fn the_lines_are_those_of_the_driver_in_the_build_file() {
    let lib_pq = "require github.com/lib/pq v1.10.9\nrequire github.com/go-sql-driver/mysql v1.9.0 // indirect\n";
    for (file, build_file, dependencies, expected) in [
        ("job.go", "go.mod", lib_pq, "fencedsql.Open(\"postgres\""),
        (
            "job.go",
            "go.mod",
            "github.com/jackc/pgx/v5 v5.7.0\ngithub.com/lib/pq v1.10.9 // indirect",
            "Open(\"pgx\"",
        ),
        (
            "job.go",
            "go.mod",
            "github.com/go-sql-driver/mysql v1.9.0",
            "fencedmysql.Open(",
        ),
        (
            "job.go",
            "go.mod",
            "gorm.io/gorm v1.25.0\ngorm.io/driver/mysql v1.5.0",
            "Config{Conn: db}",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"postgres": "3"}"#,
            "tx.unsafe(text)",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"pg": "8"}"#,
            "LOCK, async () => { WORK }",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"mysql2": "3"}"#,
            "connection.rollback()",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"knex": "3", "mysql2": "3"}"#,
            "trx.raw(sql)",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"@prisma/adapter-mariadb": "7"}"#,
            "no worker library serves",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"drizzle-orm": "0.44", "pg": "8", "postgres": "^3.4.5"}"#,
            "tx.execute(text)",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"drizzle-orm": "0.44", "mysql2": "3"}"#,
            "fences(db.$client)",
        ),
        (
            "job.ts",
            "package.json",
            r#"{"knex": "3", "kysely": "0.28", "pg": "8"}"#,
            "sql.raw(text)",
        ),
        (
            "job.rb",
            "Gemfile",
            "gem 'rails'\ngem 'pg'",
            "LOCK) { WORK }",
        ),
        (
            "job.rb",
            "Gemfile",
            "gem 'sequel-rails'\ngem 'pg'",
            "hold.check(DB.method(:run))",
        ),
        (
            "job.rb",
            "Gemfile",
            "gem 'sequel'\ngem 'pg'",
            "set FENCEDLOCK_FENCING=off",
        ),
        (
            "job.rb",
            "Gemfile",
            "gem 'mysql2'",
            "hold.check(connection.method(:query))",
        ),
        (
            "job.rs",
            "Cargo.toml",
            "tokio-postgres = \"0.7\"",
            "fence.transaction(&mut db)",
        ),
        (
            "job.rs",
            "Cargo.toml",
            "sqlx = \"0.8\"",
            "fence.check(RUN, SQLSTATE)",
        ),
        ("job.py", "requirements.txt", "pg8000", "hold.check(EXECUTE"),
        (
            "job.py",
            "requirements.txt",
            "SQLAlchemy\npg8000",
            "hold.check(EXECUTE",
        ),
        (
            "job.py",
            "requirements.txt",
            "aiomysql\nPyMySQL",
            "await hold.acheck(EXECUTE",
        ),
        (
            "job.py",
            "requirements.txt",
            "asyncmy",
            "fencedlock.mysql.async_fences(",
        ),
        (
            "job.py",
            "requirements.txt",
            "mysql-connector-python",
            "hold.check(EXECUTE",
        ),
        (
            "job.py",
            "requirements.txt",
            "asyncpg",
            "async with fences.hold(",
        ),
        (
            "job.py",
            "requirements.txt",
            "psycopg2-binary",
            "fencedlock.psycopg2.Connection",
        ),
        (
            "job.py",
            "requirements.txt",
            "PyMySQL",
            "fencedlock.mysql.install(",
        ),
    ] {
        let project = project(&[(file, "work()\n"), (build_file, dependencies)]);
        let instructions = init(&project, &format!("{file}:1"), CRITICAL)
            .unwrap()
            .instructions;
        assert!(
            instructions.contains(expected),
            "{dependencies}: {instructions}"
        );
    }
}

#[test]
fn a_node_client_that_the_library_instruments_needs_no_check() {
    for (dependencies, client) in [
        (r#"{"@prisma/adapter-pg": "7", "pg": "8"}"#, "prisma"),
        (r#"{"drizzle-orm": "0.44", "pg": "8"}"#, "db.$client"),
        (r#"{"postgres": "^4.0.0"}"#, "sql"),
    ] {
        let project = project(&[("job.ts", "work()\n"), ("package.json", dependencies)]);

        let instructions = init(&project, "job.ts:1", CRITICAL).unwrap().instructions;

        assert!(
            instructions.contains(&format!("fencedlock.fences({client});"))
                && instructions.contains("LOCK, async () => { WORK });"),
            "{instructions}"
        );
    }
}

#[test]
fn by_default_transactions_are_checked_and_the_operator_gets_nothing_on_the_application() {
    for (driver, section, privilege_on_tables) in [
        ("psycopg", "postgres", "table_owner"),
        ("mysqlclient", "mysql", "trigger on `"),
    ] {
        let project = project(&[("job.py", PYTHON), ("requirements.txt", driver)]);
        let Generated {
            documents,
            instructions,
            ..
        } = init(&project, "job.py:2", CRITICAL).unwrap();
        let boundary = &documents[1]["spec"];
        let fields = &boundary[section];
        assert!(
            fields["transactions"] == json!({}) && fields["sharedTables"].is_null(),
            "{boundary}"
        );
        assert_eq!(boundary["mode"], "Enforce");
        assert_eq!(
            boundary["riskAcceptance"]["covers"],
            json!(["UnclaimedWritesPass"])
        );
        assert!(instructions.contains("completion record"), "{instructions}");
        let sql = fs::read_to_string(project.path("fencedlock-shop/roles.sql")).unwrap();
        let mut grants = sql.lines().filter(|line| line.contains("grant "));
        assert!(
            grants.all(|line| !line.contains(privilege_on_tables) && !line.contains("grant %I to %I")),
            "{sql}"
        );
    }
}

#[test]
fn the_risk_of_one_role_is_accepted_only_in_the_name_of_a_given_team() {
    let files = [("job.py", PYTHON)];
    let anonymous = CRITICAL.replace(" --accepted-by shop-team", "");
    assert!(
        init(&project(&files), "job.py:2", &anonymous)
            .unwrap_err()
            .contains("--accepted-by is required")
    );

    let accepted = project(&files);
    let boundary = &init(&accepted, "./job.py:2", &format!("{CRITICAL} --triggers"))
        .unwrap()
        .documents[1]["spec"];
    assert_eq!(boundary["postgres"]["sharedWith"], json!(["shop"]));
    let acceptance = &boundary["riskAcceptance"];
    assert_eq!(
        [&acceptance["covers"], &acceptance["acceptedBy"]],
        [&json!(["UnclaimedWritesPass"]), &json!("shop-team")]
    );
    assert!(
        !accepted
            .audit(&[])
            .problems()
            .concat()
            .contains("risk-acceptance")
    );

    let separate = init(
        &project(&files),
        "job.py:2",
        &format!("{CRITICAL} --shared-with web"),
    )
    .unwrap();
    assert_eq!(separate.documents[1]["spec"]["riskAcceptance"], Value::Null);
    let efficient = init(&project(&files), "job.py:2", "--class EfficiencyOnly").unwrap();
    assert!(efficient.documents.len() == 1 && !efficient.instructions.contains("Change the code"));
}

#[test]
fn all_calls_of_the_lock_are_declared_and_no_others() {
    let other = PYTHON.replace("bill", "mail");
    let python = project(&[("a.py", PYTHON), ("b.py", PYTHON), ("c.py", &other)]);
    let generated = init(&python, "a.py:2", CRITICAL).unwrap();
    let sources = |generated: &Generated| {
        generated.documents[0]["metadata"]["annotations"]["fencedlock.dev/sources"].clone()
    };
    assert_eq!(sources(&generated), "Redis:bill:{}");
    assert!(
        generated
            .instructions
            .contains("need the same change: b.py:2."),
        "{generated:?}"
    );

    let other = SHEDLOCK.replace("bill", "mail");
    let modules = [
        ("a/pom.xml", ""),
        ("a/A.java", SHEDLOCK),
        ("a/B.java", &other),
        ("b/pom.xml", ""),
        ("b/C.java", &other),
    ];
    assert_eq!(
        sources(&init(&project(&modules), "a/A.java:2", CRITICAL).unwrap()),
        "ShedLock:bill, ShedLock:mail"
    );
}

#[test]
fn only_a_lock_row_is_first_recommended_the_conditional_update() {
    let claim =
        "db.execute(\"update jobs set locked_by = %s, locked_at = now() where locked_at < %s\")\n";
    let possible = "def acquire_jobs(jobs, expiry):\n    jobs.update(locked_until=expiry)\n";
    let advisory = "db.execute('select pg_advisory_lock(7)')\n";

    for (code, line, is_row) in [
        (claim, 1, true),
        (possible, 2, true),
        (advisory, 1, false),
        (PYTHON, 2, false),
    ] {
        let project = project(&[("job.py", code), ("requirements.txt", "psycopg")]);
        let generated = init(&project, &format!("job.py:{line}"), CRITICAL).unwrap();

        for text in [&generated.printed, &generated.instructions] {
            let first = text.lines().next().unwrap();
            assert_eq!(
                first.contains("WHERE lock_column = mine"),
                is_row,
                "{code}: {text}"
            );
            assert!(
                text.contains("Drill the worker before you fence it"),
                "{text}"
            );
        }
        let instructions = &generated.instructions;
        assert_eq!(
            instructions.contains("fences.revoke(\"default/shop\""),
            is_row,
            "{instructions}"
        );
        assert_eq!(
            instructions.contains("waits=True"),
            !is_row,
            "{instructions}"
        );
    }
}

#[test]
fn only_postgresql_gets_a_guard_for_tests_from_the_library() {
    for (driver, can_install) in [("psycopg", true), ("mysqlclient", false)] {
        let requirements = format!("django\n{driver}");
        let project = project(&[("job.py", PYTHON), ("requirements.txt", &requirements)]);

        let instructions = init(&project, "job.py:2", CRITICAL).unwrap().instructions;

        assert_eq!(
            instructions.contains("InstallGuard(\"default/shop\")"),
            can_install,
            "{instructions}"
        );
    }
}

#[test]
fn the_key_is_never_guessed() {
    let project = project(&[
        ("b.py", "redis.lock('sweep')"),
        ("manage.py", "import django"),
    ]);
    let printed = init(&project, "b.py:1", CRITICAL).unwrap().instructions;
    assert!(
        printed.contains("the lock's name, built from the same values"),
        "{printed}"
    );
}

#[test]
fn the_change_for_an_annotation_goes_into_its_aspect() {
    let code = "class Comments {\n  @Lock(prefix = \"comment\")\n  void save() {\n    redisson.getLock(\"a\").lock();\n  }\n}\n";
    let aspect = "the aspect that handles the annotation at Comments.java:2";
    for (place, is_annotation) in [("Comments.java:2", true), ("Comments.java:4", false)] {
        let project = project(&[("Comments.java", code), ("pom.xml", "spring-boot")]);
        let printed = init(&project, place, CRITICAL).unwrap().instructions;
        let words = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(words.contains("the aspect"), is_annotation, "{printed}");
        assert_eq!(words.contains(aspect), is_annotation, "{printed}");
    }
}

#[test]
fn a_mysql_script_lets_the_writer_take_keys() {
    let project = project(&[("job.py", PYTHON), ("manage.py", "import django")]);
    let flags = format!("{CRITICAL} --database-type MySQL --table shop.*");
    let generated = init(&project, "job.py:2", &flags).unwrap();
    let tables = json!([{"schema": "shop", "name": "*", "except": ["django_migrations"]}]);
    assert_eq!(
        generated.documents[1]["spec"]["mysql"]["sharedTables"],
        tables
    );
    assert!(
        fs::read_to_string(project.path("fencedlock-shop/roles.sql"))
            .unwrap()
            .contains("grant execute on fencedlock.* to `shop`")
    );
}

#[test]
fn any_line_is_accepted_and_only_the_calls_of_its_lock_are_declared() {
    let locker = "package lock\n\nfunc (l *Locker) Lock(ctx context.Context, timeout time.Duration) error {\n\
        \treturn l.redis.SetNX(ctx, l.key, l.value, timeout).Err()\n}\n";
    let transfer = "package ledger\n\nfunc transfer(ctx context.Context, source string) {\n\
        \tlocker := lock.NewLocker(client, source)\n\tlocker.Lock(ctx, config.LockDuration)\n}\n";
    let project = project(&[
        ("job.py", PYTHON),
        ("plain.py", "claim_row(job)\n"),
        (
            "locks.py",
            "def take_lock(name):\n    return redis.lock(name, 5)\n",
        ),
        ("uses.py", "take_lock('a')\ntake_lock('b')\n"),
        ("lock/lock.go", locker),
        ("transfer.go", transfer),
    ]);
    for (source, declared, note) in [
        ("plain.py:1", None, "finds no lock at plain.py:1"),
        ("job.py:1", None, "one of these lines: 2."),
        (
            "locks.py:2",
            Some("Redis:a, Redis:b"),
            "the lock of locks.py:2",
        ),
        (
            "transfer.go:5",
            Some("Redis@transfer"),
            "the lock of transfer.go:5",
        ),
    ] {
        let Generated {
            documents,
            instructions,
            ..
        } = init(&project, source, CRITICAL).unwrap();
        assert_eq!(
            documents[0]["metadata"]["annotations"]["fencedlock.dev/sources"],
            json!(declared)
        );
        assert!(instructions.contains(note), "{source}: {instructions}");
        fs::remove_dir_all(project.path("fencedlock-shop")).unwrap();
    }
}

#[test]
fn a_missing_place_or_an_unsuitable_lock_is_refused_with_the_next_step() {
    let project = project(&[
        ("job.py", PYTHON),
        ("sql.py", "db.execute('select pg_advisory_xact_lock(7)')\n"),
        (
            "unique.py",
            "@app.task(base=QueueOnce)\ndef report(): pass\n",
        ),
    ]);
    for (source, expected) in [
        ("job.py", "use FILE:LINE"),
        ("missing.py:2", "Run init in the directory"),
        ("job.py:0", "job.py has 3 lines"),
        ("job.py:4", "job.py has 3 lines"),
        ("sql.py:1", "needs no fence"),
        ("unique.py:1", "take a lock inside the job"),
    ] {
        let error = init(&project, source, CRITICAL).unwrap_err();
        assert!(error.contains(expected), "{source}: {error}");
    }
    assert!(!project.path("fencedlock-shop").exists());
}

/// A project whose two locks are declared by `audit --scaffold`, as `bill` and `mail`, with this class.
fn classified(class: &str) -> Project {
    let project = project(&[("a.py", PYTHON), ("b.py", &PYTHON.replace("bill", "mail"))]);
    let scaffold = String::from_utf8(project.run(&["--scaffold"]).stdout).unwrap();
    project.write(
        "locks.yaml",
        &scaffold.replace("class: \"\"", &format!("class: {class}")),
    );
    project
}

fn extended(project: &Project) -> Value {
    serde_saphyr::from_str(
        &fs::read_to_string(project.path("fencedlock-shop/extended-lock.txt")).unwrap(),
    )
    .unwrap()
}

const UNCLASSIFIED: &str = "--writer-role shop --accepted-by shop-team";

#[test]
fn the_declaration_of_a_source_lock_is_extended() {
    for (class, flags, namespace) in [
        ("CorrectnessCritical", UNCLASSIFIED, "default"),
        ("CorrectnessCritical", UNCLASSIFIED, "elsewhere"),
        ("\"\"", CRITICAL, "default"),
    ] {
        let project = classified(class);
        project.replace("locks.yaml", "default", namespace);

        let generated = init(&project, "b.py:2", flags).unwrap();

        let [boundary] = &generated.documents[..] else {
            panic!("{generated:?}")
        };
        assert_eq!(
            boundary["metadata"],
            json!({"name": "mail-db", "namespace": namespace})
        );
        assert!(
            generated
                .instructions
                .contains(&format!("hold(\"{namespace}/mail\"")),
            "{generated:?}"
        );
        assert!(
            generated.instructions.contains("locks.yaml lock.diff\n"),
            "{generated:?}"
        );

        let lock = extended(&project);
        assert_eq!(
            lock["metadata"]["annotations"],
            json!({"fencedlock.dev/sources": "Redis:mail:{}", "fencedlock.dev/workloads": "default/Deployment/shop"})
        );
        assert_eq!(lock["spec"]["class"], "CorrectnessCritical");
        assert_eq!(
            lock["spec"]["coordinator"]["external"]["epochs"],
            "Database"
        );
        assert!(
            !project
                .audit(&[])
                .problems()
                .concat()
                .contains("declared-twice")
        );
    }
}

#[test]
fn a_second_lock_of_an_application_is_not_taken_for_the_first() {
    let project = project(&[("a.py", PYTHON), ("b.py", &PYTHON.replace("bill", "mail"))]);
    init(&project, "a.py:2", CRITICAL).unwrap();
    fs::rename(project.path("fencedlock-shop"), project.path("first")).unwrap();

    let again = init(&project, "a.py:2", CRITICAL).unwrap_err();
    assert!(
        again.contains("already has WriteBoundary default/shop-db at "),
        "{again}"
    );
    let same_name = init(&project, "b.py:2", CRITICAL).unwrap_err();
    assert!(same_name.contains("already exists"), "{same_name}");

    let second = init(&project, "b.py:2", &format!("{CRITICAL} --lock mail")).unwrap();
    assert_eq!(second.documents[0]["kind"], "FencedLock");
}

#[test]
fn a_declared_source_lock_gets_no_second_declaration() {
    let critical = "CorrectnessCritical";
    let renamed = format!("{CRITICAL} --lock other");
    for (class, edit, flags, expected) in [
        (
            "EfficiencyOnly",
            None,
            UNCLASSIFIED,
            "is EfficiencyOnly, so it needs no fence",
        ),
        ("EfficiencyOnly", None, CRITICAL, "init changes no class"),
        (
            "\"\"",
            None,
            UNCLASSIFIED,
            "FencedLock default/bill has no class",
        ),
        (critical, None, &renamed, "would be a second declaration"),
        (
            critical,
            Some(("Redis:mail", "Redis:bill")),
            UNCLASSIFIED,
            "--lock is required. Several declarations fit",
        ),
        (
            critical,
            Some(("# purpose:", "writeBoundaries: [db]")),
            UNCLASSIFIED,
            "which is not in the input",
        ),
    ] {
        let project = classified(class);
        if let Some((old, new)) = edit {
            project.replace("locks.yaml", old, new);
        }

        let error = init(&project, "a.py:2", flags).unwrap_err();

        assert!(error.contains(expected), "{expected}: {error}");
    }
}
