//! Recognises an application's framework and driver, and lists the lines that make its lock take a fence.

use fencedlock_catalog::systems::Language;
use fencedlock_source::Fenceable;

use super::{
    choices::DatabaseType,
    jvm_syntax::{JAVA, JvmSyntax, KOTLIN},
    source::SourceLock,
};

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
    /// With Sequel or a plain driver, whose statements the gem does not see.
    Ruby,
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
const WITH_CHECK: &str = "Instead of acquiring and releasing the lock of @place@. Only the writes of this transaction are fenced";
const IN_TRANSACTION: &str = "In the hold, first in each transaction. Commit after it, and roll back if it fails. \
                              Only the writes of such a transaction are fenced";
const PYTHON_PACKAGE: Line = ("In the Python requirements", "CLONE/clients/python");
const PYTHON_HOLD: Line = (AT_CALL, r#"with fences.hold("@lock@", KEY, LOCK):"#);
const GO_MODULE: Line = (
    "In go.mod, before go mod tidy",
    "replace fencedlock.dev/clients/go => CLONE/clients/go",
);
const NODE_FENCES: &str = "const fences = fencedlock.fences(db);";
const PRISMA: &str = "prisma";
const DRIZZLE: &str = "drizzle-orm";

impl Framework {
    /// Returns `None` if no worker library serves the language with this database.
    pub(super) fn detect(source: &SourceLock) -> Option<Self> {
        let language = source
            .language
            .filter(|_| !matches!(source.fenceable, Fenceable::NoLibrary(_)))?;

        match language {
            Language::Python => Some(match first_mentioned(source, &["django", "sqlalchemy"]) {
                Some("django") => Self::Django,
                Some(_) => Self::SqlAlchemy,
                None => Self::Python,
            }),
            Language::Java | Language::Kotlin => Some(
                first_mentioned(
                    source,
                    &["org.springframework.boot", "spring-boot", "spring.boot"],
                )
                .map_or(Self::Java, |_| Self::SpringBoot),
            ),
            Language::Go => Some(Self::Go),
            Language::Ruby => {
                let has = |words: &[&'static str]| first_mentioned(source, words).is_some();
                let is_plain = has(&["\"pg\"", "'pg'", "mysql2"])
                    && !has(&["rails", "activerecord", "active_record"]);
                Some(if has(&["sequel"]) || is_plain {
                    Self::Ruby
                } else {
                    Self::Rails
                })
            }
            Language::JavaScript | Language::TypeScript => Some(Self::Node),
            Language::Rust => Some(Self::Rust),
            Language::CSharp | Language::Php | Language::Sql | Language::Xml => None,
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

    /// How the application installs the guard of `@lock@` on PostgreSQL.
    pub(super) const fn installation(self) -> &'static str {
        match self {
            Self::Django => {
                r#"add fencedlock.django.InstallGuard("@lock@") to the operations of a migration"#
            }
            Self::SqlAlchemy => r#"call fencedlock.alembic.install_guard("@lock@") in a migration"#,
            Self::Python | Self::SpringBoot | Self::Java | Self::Node => {
                r#"call fences.install("@lock@") at start-up"#
            }
            Self::Go => r#"call fences.Install(ctx, "@lock@", "") at start-up"#,
            Self::Rails => r#"call install_fencedlock_guard "@lock@" in a migration"#,
            Self::Ruby => r#"call Fencedlock.install("@lock@") at start-up"#,
            Self::Rust => r#"call fencedlock::postgres::install(&db, "@lock@", None) at start-up"#,
        }
    }

    /// The call that voids the claims of a key of `@lock@`.
    pub(super) const fn revoke_call(self) -> &'static str {
        match self {
            Self::Django => r#"fences().revoke("@lock@", KEY)"#,
            Self::SqlAlchemy | Self::Python | Self::SpringBoot | Self::Java | Self::Node => {
                r#"fences.revoke("@lock@", KEY)"#
            }
            Self::Go => r#"fences.Revoke(ctx, "@lock@", KEY)"#,
            Self::Rails | Self::Ruby => r#"Fencedlock.revoke("@lock@", KEY)"#,
            Self::Rust => r#"fencedlock::postgres::revoke(&mut db, "@lock@", KEY)"#,
        }
    }

    /// How the application declares a waiting lock that the library does not recognise.
    pub(super) const fn waiting_declaration(self) -> &'static str {
        match self {
            Self::Django | Self::SqlAlchemy | Self::Python => "pass waits=True to the hold",
            Self::SpringBoot | Self::Java => "pass Waiting.of(LOCK) to the hold",
            Self::Go => "pass fencedlock.Waiting(LOCK) to the hold",
            Self::Rails | Self::Ruby => "pass waits: true to the hold",
            Self::Node => "pass { waits: true } as the hold's last argument",
            Self::Rust => "return true from its method waits",
        }
    }

    /// How one call that locks several names gets their fences.
    const fn several_keys(self) -> &'static str {
        match self {
            Self::Go => "pass a slice of them to AcquireKeys",
            Self::Rust => "give each name a lock and a hold of its own",
            _ => "pass a list of them",
        }
    }

    /// `lock` is the FencedLock's `NAMESPACE/NAME`.
    pub(super) fn changes(
        self,
        source: &SourceLock,
        database: DatabaseType,
        lock: &str,
    ) -> CodeChanges {
        let (lines, lock_object) = self.lines_and_lock(source, database);

        let meanings = [
            ("CLONE", "a clone of fencedlock's repository".to_owned()),
            (
                "KEY",
                format!(
                    "the lock's name, built from the same values as the key of the existing lock. Calls that exclude each other need the same key. If one call locks several names, {}",
                    self.several_keys()
                ),
            ),
            ("LOCK", lock_object.to_owned()),
            (
                "EXECUTE",
                "a function that runs SQL in that transaction, such as cursor.execute, or exec_driver_sql of \
                 SQLAlchemy's connection"
                    .to_owned(),
            ),
            (
                "RUN",
                "a function that runs a statement with one parameter in that transaction, such as \
                 |sql, claims| sqlx::query(sql).bind(claims).execute(&mut *transaction)"
                    .to_owned(),
            ),
            ("SQLSTATE", "a function that returns the code of the driver's error, if it has one".to_owned()),
            ("RESULT", "the Result of the code under the lock, whose error type implements From<FenceError>".to_owned()),
            ("WORK", "the code under the lock, including its reads".to_owned()),
        ];

        let used = meanings
            .iter()
            .filter(|(word, _)| lines.iter().any(|(_, line)| line.contains(word)));

        let (file, call) = places(source);
        let complete = |(place, line): &Line| {
            let place = place.replace("@file@", &file).replace("@place@", &call);
            (
                place,
                line.replace("@lock@", lock)
                    .replace("@version@", env!("CARGO_PKG_VERSION")),
            )
        };

        CodeChanges {
            placeholders: used
                .map(|(word, meaning)| format!("{word} is {meaning}."))
                .collect(),
            lines: lines.iter().map(complete).collect(),
        }
    }

    /// The lines to add, and the meaning of the placeholder `LOCK` in them.
    fn lines_and_lock(
        self,
        source: &SourceLock,
        database: DatabaseType,
    ) -> (Vec<Line>, &'static str) {
        match self {
            Self::Django | Self::SqlAlchemy | Self::Python => (
                python_lines(self, source, database),
                "your lock, not yet acquired: an object with acquire() and release(), or a context manager",
            ),
            Self::SpringBoot | Self::Java => {
                let syntax = if source.language == Some(Language::Kotlin) {
                    &KOTLIN
                } else {
                    &JAVA
                };
                (jvm_lines(self, source, syntax), syntax.lock)
            }
            Self::Go if source.library == "Redsync" => (
                go_lines(source, database),
                "fencedredsync.Lock(mutex), from fencedlock.dev/clients/go/fencedredsync",
            ),
            Self::Go => (
                go_lines(source, database),
                "your lock, not yet acquired: fencedlock.LockFuncs(lock, unlock), from fencedlock.dev/clients/go",
            ),
            Self::Rails | Self::Ruby => (
                ruby_lines(self, source),
                "a lambda that runs a block under your lock, such as ->(&work) { redlock.lock!(name, 30_000, &work) }",
            ),
            Self::Node => (
                node_lines(source, database),
                "a function that acquires your lock, such as () => redlock.acquire([name], 30_000), or for a lock \
                 that takes a callback { around: (run) => redlock.using([name], 30_000, run) }",
            ),
            Self::Rust => (
                rust_lines(source),
                "your lock, not yet acquired, with the trait fencedlock::postgres::Lock",
            ),
        }
    }
}

/// Describes the file that changes, and the place at which the lock is taken. An annotation only marks a method for its aspect.
fn places(source: &SourceLock) -> (String, String) {
    if source.is_java_annotation() {
        let aspect = format!("the aspect that handles the annotation at {}", source.place);
        (aspect.clone(), aspect)
    } else {
        (
            source.place.file.display().to_string(),
            source.place.to_string(),
        )
    }
}

/// The first of `words` in the nearest file that has any.
fn first_mentioned(source: &SourceLock, words: &[&'static str]) -> Option<&'static str> {
    source
        .files
        .iter()
        .find_map(|(_, text)| words.iter().copied().find(|word| text.contains(word)))
}

fn python_lines(framework: Framework, source: &SourceLock, database: DatabaseType) -> Vec<Line> {
    if let Some(lines) =
        python_check_lines(source, database).filter(|_| framework != Framework::Django)
    {
        return lines;
    }

    let driver = first_mentioned(source, &["asyncpg", "psycopg2", "psycopg"]);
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
            (
                "Directly after create_engine",
                "fences = fencedlock.sqlalchemy.fences(engine)",
            ),
        ],
        (_, DatabaseType::Postgres) if driver == Some("asyncpg") => {
            return vec![
                PYTHON_PACKAGE,
                ("With the imports", "import fencedlock.asyncpg"),
                (
                    "In the arguments of create_pool",
                    "connection_class=fencedlock.asyncpg.Connection,",
                ),
                (AT_START, "fences = fencedlock.asyncpg.fences(pool.acquire)"),
                (AT_CALL, r#"async with fences.hold("@lock@", KEY, LOCK):"#),
            ];
        }
        (_, DatabaseType::Postgres) if driver == Some("psycopg2") => &[
            ("With the imports", "import contextlib, fencedlock.psycopg2"),
            (
                "In your function connect, in the arguments of psycopg2.connect",
                "connection_factory=fencedlock.psycopg2.Connection,",
            ),
            (
                AT_START,
                "fences = fencedlock.psycopg2.fences(lambda: contextlib.closing(connect()))",
            ),
        ],
        (_, DatabaseType::Postgres) => &[
            ("With the imports", "import fencedlock.psycopg"),
            (
                "In the arguments of psycopg's pool (without a pool, give cursor_factory to psycopg.connect, and \
                 your function connect to fences)",
                r#"kwargs={"cursor_factory": fencedlock.psycopg.Cursor},"#,
            ),
            (
                AT_START,
                "fences = fencedlock.psycopg.fences(pool.connection)",
            ),
        ],
        (_, DatabaseType::MySql) => &[
            ("With the imports", "import fencedlock.mysql"),
            (
                "In your function connect, for each new connection",
                "fencedlock.mysql.install(connection)",
            ),
            (AT_START, "fences = fencedlock.mysql.fences(connect)"),
        ],
    };

    [&[PYTHON_PACKAGE], set_up, &[PYTHON_HOLD]].concat()
}

/// The lines for a driver whose statements the library does not see. A supported one then takes the fence.
fn python_check_lines(source: &SourceLock, database: DatabaseType) -> Option<Vec<Line>> {
    const REQUIREMENT: &str = "Also there, for the library's own connections";
    const HOLD: Line = (AT_CALL, r#"with fences.hold("@lock@", KEY, LOCK) as hold:"#);
    const CHECK: Line = (IN_TRANSACTION, "hold.check(EXECUTE, lambda: WORK)");
    const PYMYSQL: [Line; 3] = [
        PYTHON_PACKAGE,
        (REQUIREMENT, "PyMySQL"),
        ("With the imports", "import pymysql, fencedlock.mysql"),
    ];
    const WITH_LOGIN: &str =
        "Once, with the host, user, password and database of the application in login";

    // The supported drivers come last, because a file that names both kinds may write through either.
    let drivers: &[&'static str] = match database {
        DatabaseType::Postgres => &["pg8000", "asyncpg", "psycopg"],
        DatabaseType::MySql => &[
            "aiomysql",
            "asyncmy",
            "mysql.connector",
            "mysql-connector",
            "pymysql",
            "mysqldb",
        ],
    };

    let own: [Line; 3] = match first_mentioned(source, drivers)? {
        "pg8000" => {
            return Some(vec![
                PYTHON_PACKAGE,
                (REQUIREMENT, "psycopg[binary]"),
                ("With the imports", "import psycopg, fencedlock.psycopg"),
                (
                    AT_START,
                    "fences = fencedlock.psycopg.fences(lambda: psycopg.connect(url, cursor_factory=fencedlock.psycopg.Cursor))",
                ),
                HOLD,
                CHECK,
            ]);
        }
        "aiomysql" | "asyncmy" => [
            (
                WITH_LOGIN,
                "fences = fencedlock.mysql.async_fences(lambda: fencedlock.mysql.install(pymysql.connect(**login)))",
            ),
            (
                AT_CALL,
                r#"async with fences.hold("@lock@", KEY, LOCK) as hold:"#,
            ),
            (IN_TRANSACTION, "await hold.acheck(EXECUTE, lambda: WORK)"),
        ],
        "mysql.connector" | "mysql-connector" => [
            (
                WITH_LOGIN,
                "fences = fencedlock.mysql.fences(lambda: fencedlock.mysql.install(pymysql.connect(**login)))",
            ),
            HOLD,
            CHECK,
        ],
        _ => return None,
    };

    Some([PYMYSQL, own].concat())
}

fn ruby_lines(framework: Framework, source: &SourceLock) -> Vec<Line> {
    const GEM: Line = (
        "In the Gemfile",
        r#"gem "fencedlock", path: "CLONE/clients/ruby""#,
    );
    const CONNECT: Line = (
        "Once, with the same database and user, unless Active Record is connected already. The hold takes the fence through it",
        r#"require "fencedlock"; ActiveRecord::Base.establish_connection(url)"#,
    );

    if framework == Framework::Rails {
        return vec![
            GEM,
            (AT_CALL, r#"Fencedlock.hold("@lock@", KEY, LOCK) { WORK }"#),
        ];
    }

    if first_mentioned(source, &["sequel"]).is_some() {
        let hold = r#"Fencedlock.hold("@lock@", KEY, LOCK) { |hold| DB.transaction { hold.check(DB.method(:run)) { WORK } } }"#;
        return vec![GEM, CONNECT, (WITH_CHECK, hold)];
    }

    vec![
        GEM,
        CONNECT,
        (AT_CALL, r#"Fencedlock.hold("@lock@", KEY, LOCK) do |hold|"#),
        (
            IN_TRANSACTION,
            "hold.check(connection.method(:query)) { WORK }",
        ),
    ]
}

fn rust_lines(source: &SourceLock) -> Vec<Line> {
    const CRATE: Line = (
        "In Cargo.toml",
        r#"fencedlock = { path = "CLONE", default-features = false, features = ["postgres"] }"#,
    );
    const HOLD: &str = r#"let fence = fencedlock::postgres::Fence::hold(&mut db, "@lock@", KEY, &mut LOCK).await?;"#;
    const END: Line = (
        "Before releasing the lock, also if the work has failed",
        "let result = fence.end(&mut db, RESULT).await;",
    );

    match first_mentioned(
        source,
        &["sqlx", "diesel", "sea-orm", "sea_orm", "tokio_postgres"],
    ) {
        None | Some("tokio_postgres") => vec![
            CRATE,
            ("Instead of acquiring the lock of @place@", HOLD),
            (
                "To begin each transaction under the lock",
                "let transaction = fence.transaction(&mut db).await?;",
            ),
            END,
        ],
        Some(_) => vec![
            CRATE,
            (
                "Instead of acquiring the lock of @place@. db is a Client of tokio-postgres, with the same database and user",
                HOLD,
            ),
            (
                "First in each transaction under the lock. Only the writes of such a transaction are fenced",
                "fence.check(RUN, SQLSTATE).await?;",
            ),
            END,
        ],
    }
}

fn jvm_lines(framework: Framework, source: &SourceLock, syntax: &JvmSyntax) -> Vec<Line> {
    const INJECT: &str = "In the constructor's parameters, in @file@";
    const PROPERTY: Line = ("In application.properties", "fencedlock.lock=@lock@");
    const AROUND_POOL: &str = "Around the connection pool, for everything that uses it";

    let (starter, library) = java_dependencies(source);
    let wrap_pool = (AROUND_POOL, syntax.wrap_pool);
    let recipe = match source.library.as_str() {
        "ShedLock" => None,
        "Redisson" => Some(&syntax.redisson),
        "Spring Integration LockRegistry" => Some(&syntax.registry),
        _ => Some(&syntax.other),
    };

    match (framework == Framework::SpringBoot, recipe) {
        (true, None) => vec![starter, PROPERTY],
        (true, Some(recipe)) => vec![
            starter,
            PROPERTY,
            (INJECT, recipe.parameter),
            (AT_CALL, recipe.injected_hold),
        ],
        (false, None) => vec![
            library,
            wrap_pool,
            ("Around ShedLock's LockProvider", syntax.wrap_provider),
        ],
        (false, Some(recipe)) => vec![
            library,
            wrap_pool,
            (IMPORTS, syntax.import),
            (AT_CALL, recipe.plain_hold),
        ],
    }
}

/// The lines that add the Spring Boot starter and the plain library, for the project's build tool.
fn java_dependencies(source: &SourceLock) -> (Line, Line) {
    const MAVEN: &str = "In pom.xml, after mvn --file clients install in a clone of fencedlock";
    const GRADLE: &str = "In the Gradle build, with mavenLocal(), after mvn --file clients install in a clone of fencedlock";

    let is_gradle = source
        .files
        .iter()
        .any(|(name, _)| name.starts_with("build.gradle"));
    if is_gradle {
        (
            (
                GRADLE,
                r#"implementation("dev.fencedlock:fencedlock-spring-boot-starter:@version@")"#,
            ),
            (
                GRADLE,
                r#"implementation("dev.fencedlock:fencedlock:@version@")"#,
            ),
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
    }
}

fn go_lines(source: &SourceLock, database: DatabaseType) -> Vec<Line> {
    const SQL: &str = r#""fencedlock.dev/clients/go/fencedsql""#;
    const OPEN: &str = "Instead of sql.Open";
    let (import, mut open) = match (
        database,
        first_mentioned(source, &["pgxpool", "lib/pq", "jackc/pgx"]),
    ) {
        (DatabaseType::MySql, _) => (
            r#""fencedlock.dev/clients/go/fencedmysql""#,
            (OPEN, r#"db, fences, err := fencedmysql.Open("mysql", dsn)"#),
        ),
        (DatabaseType::Postgres, Some("pgxpool")) => (
            r#""fencedlock.dev/clients/go/fencedpgx""#,
            (
                AT_START,
                "db := fencedpgx.Wrap(pool); fences := db.Fences()",
            ),
        ),
        (DatabaseType::Postgres, Some("lib/pq")) => (
            SQL,
            (
                OPEN,
                r#"db, fences, err := fencedsql.Open("postgres", url)"#,
            ),
        ),
        (DatabaseType::Postgres, _) => (
            SQL,
            (
                "Instead of sql.Open (for a pgxpool.Pool, use fencedpgx.Wrap instead)",
                r#"db, fences, err := fencedsql.Open("pgx", url)"#,
            ),
        ),
    };

    if first_mentioned(source, &["gorm.io/gorm"]).is_some() && open.0 != AT_START {
        open.0 = "Before gorm.Open. Give GORM's driver Config{Conn: db} instead of the DSN, and use WithContext(ctx)";
    }

    vec![
        GO_MODULE,
        ("With the imports", import),
        open,
        (
            "Instead of acquiring the lock of @place@. Pass this ctx to every statement",
            r#"ctx, release, err := fences.Acquire(ctx, "@lock@", KEY, LOCK)"#,
        ),
        (
            "After the check of err, instead of releasing the lock. The function's result must be named err",
            "defer release(&err)",
        ),
    ]
}

/// The library through which a Node application reaches its database. An ORM hides the driver below it.
fn node_driver(source: &SourceLock) -> Option<&'static str> {
    first_mentioned(
        source,
        &[
            PRISMA,
            DRIZZLE,
            "kysely",
            "knex",
            "sequelize",
            "typeorm",
            "\"pg\"",
            "'pg'",
            "\"postgres\"",
            "'postgres'",
        ],
    )
}

/// Whether the library sees every statement of the driver: node-postgres, or postgres.js from version 4.
fn has_instrumented_driver(source: &SourceLock) -> bool {
    let postgres_js = source.files.iter().find_map(|(name, text)| {
        let (_, version) = text
            .split_once("\"postgres\":")
            .filter(|_| name == "package.json")?;
        let version = version.trim_start_matches([' ', '"', '^', '~']);
        Some(version.split(['.', '"']).next()?.parse::<u32>())
    });

    postgres_js.map_or_else(
        || {
            first_mentioned(source, &["\"postgres\"", "'postgres'", "\"pg\"", "'pg'"])
                .is_some_and(|name| name.contains("pg"))
        },
        |major| major.is_ok_and(|major| major >= 4),
    )
}

/// A driver whose statements the library does not see needs `check`.
fn node_lines(source: &SourceLock, database: DatabaseType) -> Vec<Line> {
    let (set_up, hold) = node_set_up_and_hold(source, database);
    vec![
        (
            "After npm ci && npm pack in CLONE/clients/node, run",
            "npm install CLONE/clients/node/fencedlock-@version@.tgz",
        ),
        (IMPORTS, r#"import * as fencedlock from "fencedlock";"#),
        set_up,
        hold,
    ]
}

/// The line that creates `fences`, and the one that holds the lock, for the application's driver.
fn node_set_up_and_hold(source: &SourceLock, database: DatabaseType) -> (Line, Line) {
    const FRAMEWORK: Line = (
        "Once, with your Knex or Sequelize instance, or TypeORM's DataSource",
        NODE_FENCES,
    );
    const HOLD: Line = (
        AT_CALL,
        r#"await fences.hold("@lock@", KEY, LOCK, async () => { WORK });"#,
    );
    const DRIZZLE_POOL: Line = (
        "Once, with a Drizzle database that has a pool",
        "const fences = fencedlock.fences(db.$client);",
    );
    const POSTGRES_JS: Line = (
        "Once, with your instance of postgres.js",
        "const fences = fencedlock.fences(sql);",
    );

    let is_instrumented = database == DatabaseType::Postgres && has_instrumented_driver(source);
    match (database, node_driver(source)) {
        (_, Some(PRISMA)) => (
            (
                "Once, at the top of the module that has the hold. It fences that client, so no write has to change",
                "const fences = fencedlock.fences(prisma);",
            ),
            HOLD,
        ),
        (_, Some(DRIZZLE)) if is_instrumented => (DRIZZLE_POOL, HOLD),
        (_, Some(DRIZZLE)) => (
            DRIZZLE_POOL,
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => db.transaction((tx) => check((text) => tx.execute(text), async () => { WORK })));"#,
            ),
        ),
        (_, Some("kysely")) => (
            (
                "Once, with the pool of Kysely's dialect",
                "const fences = fencedlock.fences(pool);",
            ),
            (
                "Instead of acquiring and releasing the lock of @place@, with sql from kysely. Only the writes of this transaction are fenced",
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => db.transaction().execute((trx) => check((text) => sql.raw(text).execute(trx), async () => { WORK })));"#,
            ),
        ),
        (_, Some("\"postgres\"" | "'postgres'")) if is_instrumented => (POSTGRES_JS, HOLD),
        (DatabaseType::Postgres, Some("\"postgres\"" | "'postgres'")) => (
            POSTGRES_JS,
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => sql.begin((tx) => check((text) => tx.unsafe(text), async () => { WORK })));"#,
            ),
        ),
        (DatabaseType::Postgres, _) => (
            (
                "Once, with your pg.Pool, Knex or Sequelize instance, or TypeORM's DataSource. Any other library also needs check in each transaction",
                NODE_FENCES,
            ),
            HOLD,
        ),
        (DatabaseType::MySql, Some("knex")) => (
            FRAMEWORK,
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => db.transaction((trx) => check((sql) => trx.raw(sql), async () => { WORK })));"#,
            ),
        ),
        (DatabaseType::MySql, Some("sequelize")) => (
            FRAMEWORK,
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => db.transaction((transaction) => check((sql) => db.query(sql, { transaction }), async () => { WORK })));"#,
            ),
        ),
        (DatabaseType::MySql, Some("typeorm")) => (
            FRAMEWORK,
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, ({ check }) => db.transaction((manager) => check((sql) => manager.query(sql), async () => { WORK })));"#,
            ),
        ),
        (DatabaseType::MySql, _) => (
            ("Once, with your pool of mysql2", NODE_FENCES),
            (
                WITH_CHECK,
                r#"await fences.hold("@lock@", KEY, LOCK, async ({ check }) => { await connection.beginTransaction(); try { await check((sql) => connection.query(sql), async () => { WORK }); await connection.commit(); } catch (error) { await connection.rollback(); throw error; } });"#,
            ),
        ),
    }
}
