//! `fencedlock init --source`, without a database. crates/postgres/tests/postgres/init.rs and tests/cluster/init.rs
//! have one.

use std::fs;

use fencedlock_testkit::project::{Project, deployment};
use serde_json::{Value, json};

const PYTHON: &str = "import redis\nwith redis.Redis().lock(f\"bill:{customer}\"):\n    pass\n";
const SHEDLOCK: &str = "class Jobs {\n  @SchedulerLock(name = \"bill\")\n  void run() {}\n}\n";
const CRITICAL: &str = "--class CorrectnessCritical --purpose p --writer-role shop --accepted-by shop-team";

#[derive(Debug)]
struct Generated {
    documents: Vec<Value>,
    instructions: String,
}

fn project(files: &[(&str, &str)]) -> Project {
    Project::new(&[files, &[("shop.yaml", &deployment("shop", 3, "image: shop"))]].concat())
}

fn init(project: &Project, source: &str, flags: &str) -> Result<Generated, String> {
    let mut command = project.command(env!("CARGO_BIN_EXE_fencedlock"));
    command.args(["init", "deployment/shop", "-f", "shop.yaml", "--source", source]).args(flags.split(' '));
    let output = command.env_remove("FENCEDLOCK_DATABASE_URL").output().unwrap();
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    let manifest = fs::read_to_string(project.path("fencedlock-shop/manifests/lock.yaml")).unwrap();
    Ok(Generated {
        documents: manifest.split("\n---\n").map(|text| serde_saphyr::from_str(text).unwrap()).collect(),
        instructions: String::from_utf8(output.stdout).unwrap(),
    })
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
        ("job.py", PYTHON, ("requirements.txt", "psycopg"), "fencedlock.psycopg.Cursor", ""),
        ("a/Jobs.java", SHEDLOCK, ("pom.xml", boot), "fencedlock.lock=default/shop", "shedlock"),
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
        ("job.go", go, ("go.mod", ""), "fences.Hold(ctx, \"default/shop\"", "goose_db_version"),
        (
            "job.ts",
            node,
            ("package.json", "{}"),
            "await fences.hold(\"default/shop\"",
            "knex_migrations_lock",
        ),
        ("job.rb", ruby, ("Gemfile", ""), "Fencedlock.hold(\"default/shop\"", "schema_migrations"),
        ("job.rs", rust, ("Cargo.toml", ""), "Fence::hold(&mut db, \"default/shop\"", ""),
    ] {
        let project = project(&[(file, code), build_file]);
        let Generated { documents, instructions } = init(&project, &format!("{file}:2"), CRITICAL).unwrap();
        let changes = instructions.split_once("Change the code:").unwrap().1.split_once("Then,").unwrap().0;
        let lines = changes.lines().filter(|line| line.starts_with("    ")).count();
        assert!(changes.contains(expected) && !changes.contains('@') && lines <= 5, "{changes}");
        assert_eq!(documents[0]["spec"]["coordinator"]["external"]["epochs"], "Database");
        let boundary = &documents[1]["spec"];
        assert_eq!(boundary["mode"], "Observe", "the other logins are unknown");
        for list in [&boundary["postgres"]["sharedTables"][0]["except"], &boundary["harmlessWrites"]] {
            assert!(list.to_string().contains(table), "{boundary}");
        }
        let report = project.audit(&[]);
        assert!(!report.problems().concat().contains("unclassified-source-lock"), "{report:#?}");
    }
}

#[test]
fn the_risk_of_one_role_is_accepted_only_in_the_name_of_a_given_team() {
    let files = [("job.py", PYTHON)];
    let anonymous = CRITICAL.replace(" --accepted-by shop-team", "");
    assert!(
        init(&project(&files), "job.py:2", &anonymous).unwrap_err().contains("--accepted-by is required")
    );

    let accepted = project(&files);
    let boundary = &init(&accepted, "./job.py:2", CRITICAL).unwrap().documents[1]["spec"];
    assert_eq!(boundary["postgres"]["sharedWith"], json!(["shop"]));
    let acceptance = &boundary["riskAcceptance"];
    assert_eq!(
        [&acceptance["covers"], &acceptance["acceptedBy"]],
        [&json!(["UnclaimedWritesPass"]), &json!("shop-team")]
    );
    assert!(!accepted.audit(&[]).problems().concat().contains("risk-acceptance"));

    let separate = init(&project(&files), "job.py:2", &format!("{CRITICAL} --shared-with web")).unwrap();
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
    assert_eq!(sources(&generated), "a.py#bill:{customer}, b.py#bill:{customer}");
    assert!(generated.instructions.contains("need the same change: b.py:2."), "{generated:?}");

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
        "a/A.java#bill, a/B.java#mail"
    );
}

#[test]
fn key_is_shown_only_if_it_has_no_variable_parts() {
    let project =
        project(&[("a.py", PYTHON), ("b.py", "redis.lock('sweep')"), ("manage.py", "import django")]);
    let variable = init(&project, "a.py:2", CRITICAL).unwrap().instructions;
    assert!(variable.contains("built from the same values") && !variable.contains("here bill"), "{variable}");
    fs::remove_dir_all(project.path("fencedlock-shop")).unwrap();
    let fixed = init(&project, "b.py:1", CRITICAL).unwrap().instructions;
    assert!(fixed.contains("name, here sweep"), "{fixed}");
}

#[test]
fn a_mysql_script_lets_the_writer_take_keys() {
    let project = project(&[("job.py", PYTHON), ("manage.py", "import django")]);
    let flags = format!("{CRITICAL} --database-type MySQL --table shop.*");
    let generated = init(&project, "job.py:2", &flags).unwrap();
    let tables = json!([{"schema": "shop", "name": "*", "except": ["django_migrations"]}]);
    assert_eq!(generated.documents[1]["spec"]["mysql"]["sharedTables"], tables);
    assert!(
        fs::read_to_string(project.path("fencedlock-shop/roles.sql"))
            .unwrap()
            .contains("grant execute on fencedlock.* to `shop`")
    );
}

#[test]
fn a_place_without_a_suitable_lock_is_refused_with_the_next_step() {
    let project = project(&[
        ("job.py", PYTHON),
        ("plain.py", "pass\n"),
        ("locks.py", "def take_lock(name):\n    return redis.lock(name, 5)\n"),
        ("uses.py", "take_lock('a')\ntake_lock('b')\n"),
        ("sql.py", "db.execute('select pg_advisory_xact_lock(7)')\n"),
        ("unique.py", "@app.task(base=QueueOnce)\ndef report(): pass\n"),
    ]);
    for (source, expected) in [
        ("job.py", "use FILE:LINE"),
        ("missing.py:2", "Run init in the directory"),
        ("job.py:1", "Use one of these lines: 2"),
        ("plain.py:1", "under wrappers"),
        ("locks.py:2", "for its callers. Use one of them: uses.py:1, uses.py:2"),
        ("sql.py:1", "needs no fence"),
        ("unique.py:1", "take a lock inside the job"),
    ] {
        let error = init(&project, source, CRITICAL).unwrap_err();
        assert!(error.contains(expected), "{source}: {error}");
    }
    assert!(!project.path("fencedlock-shop").exists());
}
