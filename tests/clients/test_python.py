"""The Python library in an application's own tests, with each form of lock, and with drivers that it does not support.

Each program in programs/python runs in a new process.
"""

import os
import sys

import psycopg
import pytest
import servers
from languages.python import drivers
from libraries import Libraries, build
from servers import CLIENTS, Postgres
from session import newer


def run_program(program: str, libraries: Libraries, python: object = sys.executable, versions: str = "current", **settings: object) -> None:
    inherited = {name: value for name, value in os.environ.items() if name != "FENCEDLOCK_FENCING"}
    environment = {"PYTHONPATH": f"{libraries.python_path}:{drivers(versions)}:{drivers('current')}"} | {name: str(value) for name, value in settings.items()}
    servers.run(python, libraries.python_programs / f"{program}.py", env=inherited | environment, timeout=servers.TIMEOUT)


@pytest.mark.parametrize("program", ["django_tests", "other_drivers"])
def test_program(program: str, libraries: Libraries, postgres: Postgres) -> None:
    run_program(program, libraries, DATABASE_PORT=postgres.port)


@newer("lose the claim of a task under lazy imports")
@pytest.mark.parametrize("options", [{}, {"PYTHON_LAZY_IMPORTS": "all"}, {"PYTHON_THREAD_INHERIT_CONTEXT": "1"}], ids=["default", "lazy", "inheriting"])
def test_thread_pools(options: dict[str, str], libraries: Libraries, postgres: Postgres) -> None:
    run_program("thread_pools", libraries, DATABASE_PORT=postgres.port, **options)


@newer("cannot install a guard")
def test_migrations(libraries: Libraries, postgres: Postgres) -> None:
    build("migrations")
    run_program("guard_migrations", libraries, CLIENTS / "migrations/bin/python", DATABASE_PORT=postgres.port)


@pytest.mark.on_mysql
@pytest.mark.parametrize(
    ("program", "guard"),
    [
        *((program, "triggers") for program in ["lock_forms", "late_writes", "explicit_check", "no_harm"]),
        *((program, "checked") for program in ["late_writes", "explicit_check", "checked_transactions", "ordinary_code"]),
        pytest.param("other_connections", "checked", marks=newer("fence only the connections that were passed to them")),
        pytest.param("own_calls", "checked", marks=newer("have no separate address or time limit for their own calls")),
    ],
)
def test_program_with_a_guard(program: str, guard: str, request: pytest.FixtureRequest, libraries: Libraries, redis_ports: list[int]) -> None:
    prefix = "checked_" if guard == "checked" else ""
    database, mysql = request.getfixturevalue(f"{prefix}database").info, request.getfixturevalue(f"{prefix}mysql")
    run_program(program, libraries, DATABASE_PORT=database.port, DATABASE=database.dbname, MYSQL_PORT=mysql.port, REDIS_PORT=redis_ports[0])


@newer("do not read the SQL of a template string")
def test_template_strings(libraries: Libraries, checked_database: psycopg.Connection) -> None:
    database = checked_database.info
    run_program("template_strings", libraries, DATABASE_PORT=database.port, DATABASE=database.dbname, MYSQL_PORT=0)


@newer("send the check of such a statement separately")
@pytest.mark.parametrize("versions", ["current", "oldest"])
def test_asyncpg_in_autocommit_mode(versions: str, libraries: Libraries, checked_database: psycopg.Connection) -> None:
    """The library depends on the driver's internals here. The program uses no MySQL."""
    database = checked_database.info
    run_program("asyncpg_autocommit", libraries, versions=versions, DATABASE_PORT=database.port, DATABASE=database.dbname, MYSQL_PORT=0)
