"""What only the Node library needs: its asynchronous context, the query forms of node-postgres, Prisma, postgres.js, `check`, and its type declarations."""

import functools
import os
import shutil
from pathlib import Path

import pytest
from conftest import scenarios_database
from languages.node import application
from libraries import RELEASE, packaged
from servers import CLIENTS, TIMEOUT, MySql, Postgres, run
from session import EVERY_GUARD, newer

slow, on_mysql = pytest.mark.slow, pytest.mark.on_mysql


@pytest.fixture
def installed(directory: Path) -> Path:
    return application(directory, "node-frameworks")


@functools.cache
def with_prisma(directory: Path) -> Path:
    installed = application(directory, "node-frameworks", "node-prisma")
    # Generating a client needs no schema engine, but Prisma downloads one unless this names a file.
    environment = os.environ | {"PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false", "CHECKPOINT_DISABLE": "1"}
    run(CLIENTS / "node-prisma/node_modules/.bin/prisma", "generate", cwd=installed, env=environment)
    return installed


def run_tests(file: str, installed: Path, *options: str, **variables: str) -> str:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("FENCEDLOCK_")}
    return run("node", "--no-deprecation", "--test-reporter=spec", *options, file, cwd=installed, env=inherited | variables, timeout=TIMEOUT)


def run_check_tests(directory: Path, url: str, stack: str, guard: str, file: str = "check.test.mjs") -> None:
    extra = ["node-extra"] if "typeorm" in stack else []
    installed = with_prisma(directory) if "prisma" in stack else application(directory, "node-frameworks", *extra)
    run_tests(file, installed, DATABASE_URL=url, STACK=stack, GUARD=guard)


@pytest.mark.usefixtures("database")
def test_no_callback_queue_or_stream_loses_a_claim(installed: Path, postgres: Postgres, redis_ports: list[int]) -> None:
    run_tests("traps.test.mjs", installed, DATABASE_URL=postgres.url("scenarios"), REDIS_PORT=str(redis_ports[0]))


@pytest.mark.usefixtures("checked_database")
def test_node_postgres_enters_each_transaction(installed: Path, postgres: Postgres) -> None:
    run_tests("enter.test.mjs", installed, DATABASE_URL=postgres.url("checked"))


@pytest.mark.parametrize(
    "stack",
    [
        "postgres.js",
        # The last release fences Prisma only with `check`, and has another name for the second stack.
        pytest.param("prisma", marks=() if RELEASE else slow),
        pytest.param("prisma-instrumented-pool" if RELEASE else "prisma-own-pool", marks=slow),
        pytest.param("mysql2", marks=on_mysql),
        *(pytest.param(f"mysql2-{framework}", marks=[on_mysql, slow]) for framework in ["knex", "sequelize", "typeorm"]),
    ],
)
@pytest.mark.parametrize("guard", EVERY_GUARD)
def test_check_fences_a_transaction(request: pytest.FixtureRequest, directory: Path, stack: str, guard: str) -> None:
    prefix = "checked_" if guard == "checked" else ""
    if stack.startswith("mysql2"):
        url = f"mysql://shop@127.0.0.1:{request.getfixturevalue(prefix + 'mysql').port}/shop"
    else:
        url = request.getfixturevalue("postgres").url(request.getfixturevalue(f"{prefix}database").info.dbname)
    run_check_tests(directory, url, stack, guard)


@newer("fence Prisma and postgres.js only with `check`")
@pytest.mark.parametrize(
    ("stack", "guard"),
    [("prisma", "checked"), ("postgres.js", "checked"), *(pytest.param(stack, "triggers", marks=slow) for stack in ["prisma-own-pool", "postgres.js"])],
)
def test_unchanged_writes_are_fenced(request: pytest.FixtureRequest, directory: Path, postgres: Postgres, stack: str, guard: str) -> None:
    database = request.getfixturevalue("checked_database" if guard == "checked" else "database")
    run_check_tests(directory, postgres.url(database.info.dbname), stack, guard, "unchanged.test.mjs")


@pytest.mark.usefixtures("checked_database")
def test_prisma_keeps_its_limits_and_its_migration_installs_the_guard(directory: Path, postgres: Postgres) -> None:
    with scenarios_database(postgres, "prisma_migration"):
        run_tests("prisma.test.mjs", with_prisma(directory), DATABASE_URL=postgres.url("checked"), UNGUARDED_URL=postgres.url("prisma_migration"))


@newer("lack these cases")
@pytest.mark.usefixtures("checked_database")
def test_a_hold_keeps_the_protection_of_its_lock(installed: Path, postgres: Postgres, redis_ports: list[int]) -> None:
    run_tests("holds.test.mjs", installed, DATABASE_URL=postgres.url("checked"), ADMIN_URL=postgres.url("checked", "postgres"), REDIS_PORT=str(redis_ports[0]))


@newer("lack these cases")
@on_mysql
def test_waiting_takes_leave_connections_for_other_keys(installed: Path, checked_mysql: MySql) -> None:
    run_tests("spares.test.mjs", installed, DATABASE_URL=f"mysql://shop@127.0.0.1:{checked_mysql.port}/shop")


@slow
def test_the_declarations_fit_the_frameworks(installed: Path) -> None:
    shutil.copy(installed / "types.mts", installed / "types.cts")
    tsc = packaged("node") / "node_modules/.bin/tsc"
    run(tsc, "--noEmit", "--strict", "--skipLibCheck", "--target", "es2025", "--lib", "es2025", "--module", "nodenext", "types.mts", "types.cts", cwd=installed)
