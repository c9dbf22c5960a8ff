//! Recognises an application's framework, and lists the lines that make its lock take a fence.

use super::{choices::DatabaseType, source::SourceLock};

/// The framework or language, as far as the worker libraries tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framework {
    Django,
    SqlAlchemy,
    Python,
    SpringBoot,
    Java,
    Go,
    Rails,
    Node,
    Rust,
}

/// The changes to an application's code.
#[derive(Debug, Default)]
pub struct CodeChanges {
    /// Each line, after the place where it goes.
    pub lines: Vec<(String, String)>,
    /// The meaning of each placeholder in the lines.
    pub(super) placeholders: Vec<String>,
}

/// A place and a line. `@place@` is the call, and `@lock@` the FencedLock.
type Line = (&'static str, &'static str);

const IMPORTS: &str = "With the imports of @file@";
const AT_CALL: &str = "Instead of acquiring and releasing the lock of @place@";
const AT_START: &str = "Once, where the application connects to the database";
const PYTHON_PACKAGE: Line = ("In the Python requirements", "CLONE/clients/python");
const PYTHON_HOLD: Line = (AT_CALL, r#"with fences.hold("@lock@", KEY, LOCK):"#);
const GO_MODULE: Line =
    ("In go.mod, before go mod tidy", "replace fencedlock.dev/clients/go => CLONE/clients/go");

impl Framework {
    /// Returns `None` if no worker library serves the language with this database.
    pub(super) fn detect(source: &SourceLock, database: DatabaseType) -> Option<Self> {
        let has_all_libraries = match database {
            DatabaseType::Postgres => true,
            DatabaseType::MySql => false,
        };
        match source.place.file.extension()?.to_str()? {
            "py" => Some(match first_mentioned(source, &["django", "sqlalchemy"]) {
                Some("django") => Self::Django,
                Some(_) => Self::SqlAlchemy,
                None => Self::Python,
            }),
            "java" | "kt" => Some(
                first_mentioned(source, &["org.springframework.boot", "spring-boot", "spring.boot"])
                    .map_or(Self::Java, |_| Self::SpringBoot),
            ),
            "go" => Some(Self::Go),
            "rb" | "rake" => Some(Self::Rails),
            "js" | "mjs" | "cjs" | "jsx" | "ts" | "mts" | "cts" | "tsx" if has_all_libraries => {
                Some(Self::Node)
            }
            "rs" if has_all_libraries => Some(Self::Rust),
            _ => None,
        }
    }

    /// The setting with which tests keep the lock and skip the fence.
    pub(super) const fn off_setting(self) -> &'static str {
        match self {
            Self::SpringBoot => "fencedlock.fencing=off",
            Self::Rails => "config.fencedlock.fencing = :off",
            _ => "FENCEDLOCK_FENCING=off",
        }
    }

    /// `lock` is the FencedLock's `NAMESPACE/NAME`.
    pub(super) fn changes(self, source: &SourceLock, database: DatabaseType, lock: &str) -> CodeChanges {
        let (lines, lock_object) = match self {
            Self::Django | Self::SqlAlchemy | Self::Python => (
                python_lines(self, database),
                "your lock, not yet acquired: any object with acquire() and release()",
            ),
            Self::SpringBoot | Self::Java => {
                (java_lines(self, source), "your lock, not yet acquired, as a dev.fencedlock.DistributedLock")
            }
            Self::Go => (
                go_lines(source, database),
                "your lock, not yet acquired, as a fencedlock.Lock: for Redsync, fencedredsync.Lock(mutex)",
            ),
            Self::Rails => (
                vec![
                    ("In the Gemfile", r#"gem "fencedlock", path: "CLONE/clients/ruby""#),
                    (AT_CALL, r#"Fencedlock.hold("@lock@", KEY, LOCK) { WORK }"#),
                ],
                "a lambda that runs a block under your lock, such as ->(&work) { redlock.lock!(name, 30_000, &work) }",
            ),
            Self::Node => (
                vec![
                    (
                        "After npm ci && npm pack in CLONE/clients/node, run",
                        "npm install CLONE/clients/node/fencedlock-@version@.tgz",
                    ),
                    (IMPORTS, r#"import * as fencedlock from "fencedlock";"#),
                    (
                        "Once, with your pg.Pool, Knex or Sequelize instance",
                        "const fences = fencedlock.fences(db);",
                    ),
                    (AT_CALL, r#"await fences.hold("@lock@", KEY, LOCK, async () => { WORK });"#),
                ],
                "a function that acquires your lock, such as () => redlock.acquire([name], 30_000)",
            ),
            Self::Rust => (
                vec![
                    (
                        "In Cargo.toml",
                        r#"fencedlock = { path = "CLONE", default-features = false, features = ["postgres"] }"#,
                    ),
                    (
                        "Instead of acquiring the lock of @place@",
                        r#"let fence = fencedlock::postgres::Fence::hold(&mut db, "@lock@", KEY, &mut LOCK).await?;"#,
                    ),
                    (
                        "To begin each transaction under the lock",
                        "let transaction = fence.transaction(&mut db).await?;",
                    ),
                ],
                "your lock, not yet acquired, with the trait fencedlock::postgres::Lock",
            ),
        };
        // The braces around the variable parts of a name are not code in any of the languages.
        let named = match &source.name {
            Some(name) if !name.contains('{') => format!(", here {name}"),
            _ => ", built from the same values as the key of the existing lock".to_owned(),
        };
        let meanings = [
            ("CLONE", "a clone of fencedlock's repository".to_owned()),
            ("KEY", format!("the lock's name{named}. Calls that exclude each other need the same key")),
            ("LOCK", lock_object.to_owned()),
            ("WORK", "the code under the lock, including its reads".to_owned()),
        ];
        let used = meanings.iter().filter(|(word, _)| lines.iter().any(|(_, line)| line.contains(word)));
        let fill = |(place, line): &Line| {
            let place = match place.split_once("@file@") {
                Some((before, _)) => format!("{before}{}", source.place.file.display()),
                None => place.replace("@place@", &source.place.to_string()),
            };
            (place, line.replace("@lock@", lock).replace("@version@", env!("CARGO_PKG_VERSION")))
        };
        CodeChanges {
            placeholders: used.map(|(word, meaning)| format!("{word} is {meaning}.")).collect(),
            lines: lines.iter().map(fill).collect(),
        }
    }
}

/// The first of `words` in the nearest file that has any.
fn first_mentioned(source: &SourceLock, words: &[&'static str]) -> Option<&'static str> {
    source.files.iter().find_map(|(_, text)| words.iter().copied().find(|word| text.contains(word)))
}

fn python_lines(framework: Framework, database: DatabaseType) -> Vec<Line> {
    let set_up: &[Line] = match (framework, database) {
        (Framework::Django, _) => {
            return vec![
                PYTHON_PACKAGE,
                ("In INSTALLED_APPS", r#""fencedlock.django.Config","#),
                (IMPORTS, "from fencedlock.django import fences"),
                (AT_CALL, r#"with fences().hold("@lock@", KEY, LOCK):"#),
            ];
        }
        (Framework::SqlAlchemy, _) => &[
            ("With the imports", "import fencedlock.sqlalchemy"),
            ("Directly after create_engine", "fences = fencedlock.sqlalchemy.fences(engine)"),
        ],
        (_, DatabaseType::Postgres) => &[
            ("With the imports", "import fencedlock.psycopg"),
            (
                "In the arguments of psycopg's pool",
                r#"kwargs={"cursor_factory": fencedlock.psycopg.Cursor},"#,
            ),
            (AT_START, "fences = fencedlock.psycopg.fences(pool.connection)"),
        ],
        (_, DatabaseType::MySql) => &[
            ("With the imports", "import fencedlock.mysql"),
            ("In your function connect, for each new connection", "fencedlock.mysql.install(connection)"),
            (AT_START, "fences = fencedlock.mysql.fences(connect)"),
        ],
    };
    [&[PYTHON_PACKAGE], set_up, &[PYTHON_HOLD]].concat()
}

fn java_lines(framework: Framework, source: &SourceLock) -> Vec<Line> {
    const MAVEN: &str = "In pom.xml, after mvn --file clients install in a clone of fencedlock";
    const GRADLE: &str =
        "In the Gradle build, with mavenLocal(), after mvn --file clients install in a clone of fencedlock";
    const INJECT: &str = "In the constructor's parameters, in @file@";
    const PROPERTY: Line = ("In application.properties", "fencedlock.lock=@lock@");
    const HOLD: Line = (AT_CALL, "try (var fence = locks.hold(KEY)) { WORK }");
    const WRAP: Line = (
        "Around the connection pool, for everything that uses it",
        "DataSource dataSource = new dev.fencedlock.FencedDataSource(pool);",
    );
    let is_gradle = source.files.iter().any(|(name, _)| name.starts_with("build.gradle"));
    let (starter, library) = if is_gradle {
        (
            (GRADLE, r#"implementation("dev.fencedlock:fencedlock-spring-boot-starter:@version@")"#),
            (GRADLE, r#"implementation("dev.fencedlock:fencedlock:@version@")"#),
        )
    } else {
        (
            (
                MAVEN,
                "<dependency><groupId>dev.fencedlock</groupId><artifactId>fencedlock-spring-boot-starter</artifactId><version>@version@</version></dependency>",
            ),
            (
                MAVEN,
                "<dependency><groupId>dev.fencedlock</groupId><artifactId>fencedlock</artifactId><version>@version@</version></dependency>",
            ),
        )
    };
    let imports = (IMPORTS, "import dev.fencedlock.*;");
    let hold = |line| vec![library, WRAP, imports, (AT_CALL, line)];
    match (framework == Framework::SpringBoot, source.library.as_str()) {
        (true, "ShedLock") => vec![starter, PROPERTY],
        (true, "Redisson") => {
            vec![starter, PROPERTY, (INJECT, "dev.fencedlock.spring.FencedRedisson locks"), HOLD]
        }
        (true, "Spring Integration LockRegistry") => {
            vec![starter, PROPERTY, (INJECT, "dev.fencedlock.spring.FencedLockRegistry locks"), HOLD]
        }
        (true, _) => vec![
            starter,
            PROPERTY,
            (INJECT, "dev.fencedlock.Fences fences"),
            (AT_CALL, r#"try (var fence = fences.hold("@lock@", KEY, LOCK)) { WORK }"#),
        ],
        (false, "ShedLock") => vec![
            library,
            WRAP,
            (
                "Around ShedLock's LockProvider",
                r#"new dev.fencedlock.FencedLockProvider("@lock@", dataSource, provider)"#,
            ),
        ],
        (false, "Redisson") => hold(
            r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, RedissonLocks.of(redisson.getLock(KEY)))) { WORK }"#,
        ),
        (false, "Spring Integration LockRegistry") => hold(
            r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, JdkLocks.of(registry.obtain(KEY)))) { WORK }"#,
        ),
        (false, _) => {
            hold(r#"try (Fence fence = new Fences(dataSource).hold("@lock@", KEY, LOCK)) { WORK }"#)
        }
    }
}

fn go_lines(source: &SourceLock, database: DatabaseType) -> Vec<Line> {
    let (import, open) = match (database, first_mentioned(source, &["database/sql", "pgxpool"])) {
        (DatabaseType::MySql, _) => {
            (r#""fencedlock.dev/clients/go/fencedmysql""#, "db, fences := fencedmysql.OpenDB(connector)")
        }
        (DatabaseType::Postgres, Some("pgxpool")) => {
            (r#""fencedlock.dev/clients/go/fencedpgx""#, "db := fencedpgx.Wrap(pool); fences := db.Fences()")
        }
        (DatabaseType::Postgres, _) => (
            r#""fencedlock.dev/clients/go/fencedsql""#,
            "db, fences := fencedsql.OpenDB(stdlib.GetConnector(*config))",
        ),
    };
    vec![
        GO_MODULE,
        ("With the imports", import),
        (AT_START, open),
        (
            "Instead of acquiring and releasing the lock of @place@, with the inner ctx for every statement",
            r#"err := fences.Hold(ctx, "@lock@", KEY, LOCK, func(ctx context.Context) error { WORK })"#,
        ),
    ]
}
