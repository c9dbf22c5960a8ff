"""An ordinary owner of a PostgreSQL database installs the guard with one call of a library."""

import uuid
from collections.abc import Iterator

import fixtures
import psycopg
import pytest
from conftest import scenarios_database
from servers import Postgres
from session import LOCK_BEGIN, MAIN, MYSQL_MAIN, OBSERVED, REPORT, Run, Session, message, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("cannot install a guard")]
guard = fixtures.checked_guard

# It changes whenever a function of the guard is replaced.
FUNCTION_VERSIONS = "select oid, xmin::text from pg_proc where pronamespace = 'fencedlock'::regnamespace order by oid"


@pytest.fixture
def fresh(postgres: Postgres, redis_ports: list[int]) -> Iterator[Run]:
    """A run in a database without a guard."""
    with scenarios_database(postgres, f"fresh_{uuid.uuid4().hex}") as connection:
        yield Run(connection, redis_ports)


def assert_a_former_owner_is_refused(former: Session, successor: Session, run: Run) -> None:
    run.expire()
    hold(successor, run)
    former.lost("exec", run.insert("stale"))
    former.lost("end")
    successor.ok("exec", run.insert("successor"))
    successor.ok("end")


@pytest.mark.core
def test_the_installed_guard_fences_and_a_repetition_changes_nothing(connect: Connect, fresh: Run) -> None:
    first, second = (connect(database=fresh.database_name) for _ in range(2))
    assert message("no_guard", lock=REPORT) in first.expect("error", "hold", "redis", REPORT, fresh.key)
    first.ok("install", REPORT)
    hold(first, fresh)

    versions = fresh.database.execute(FUNCTION_VERSIONS).fetchall()
    second.ok("install", REPORT)
    first.ok("exec", fresh.insert("owner"))
    assert fresh.database.execute(FUNCTION_VERSIONS).fetchall() == versions

    assert_a_former_owner_is_refused(first, second, fresh)
    first.ok("install", REPORT)
    assert fresh.notes() == ["owner", "successor"]


@pytest.mark.everywhere
def test_concurrent_calls_all_succeed(connect: Connect, fresh: Run) -> None:
    workers = [connect(database=fresh.database_name) for _ in range(4)]
    for worker, name in zip(workers, [REPORT, REPORT, REPORT, "test/another"], strict=True):
        worker.send("install", name)
    answers = [worker.answer() for worker in workers]
    assert [outcome for outcome, _ in answers] == ["ok"] * 4, answers

    workers[3].ok("hold", "redis", "test/another", fresh.key + "2")
    hold(workers[0], fresh)
    assert_a_former_owner_is_refused(workers[0], workers[1], fresh)
    assert fresh.notes() == ["successor"]


@pytest.mark.parametrize("access", MAIN)
def test_only_the_named_role_may_take_keys_too(connect: Connect, fresh: Run) -> None:
    named, other = f"named_{fresh.key}", f"other_{fresh.key}"
    with fresh.connect("postgres") as admin:
        admin.execute(";".join(f"create role {role} login password '{role}'" for role in [named, other]))
    connect(database=fresh.database_name).ok("install", REPORT, named)

    take = f"""select fencedlock."{LOCK_BEGIN}"('key', null, true, true, null)"""
    with fresh.connect(other) as connection, pytest.raises(psycopg.errors.InsufficientPrivilege):
        connection.execute(take)
    with fresh.connect(named) as connection:
        assert connection.execute(take).fetchone()[0].startswith("taken enforced ")


@pytest.mark.parametrize("access", MAIN)
def test_an_invalid_name_installs_nothing(connect: Connect, fresh: Run) -> None:
    worker = connect(database=fresh.database_name)
    for name in ["report", "test/it's", "test/a=b", "test/a/b"]:
        worker.expect("error", "install", name)
    assert fresh.database.execute("select to_regnamespace('fencedlock')").fetchone() == (None,)


@pytest.mark.parametrize("access", MAIN)
def test_an_operators_guard_is_left_alone(worker: Session, run: Run) -> None:
    versions = run.database.execute(FUNCTION_VERSIONS).fetchall()
    for name in [REPORT, OBSERVED]:
        worker.ok("install", name)
    assert run.database.execute(FUNCTION_VERSIONS).fetchall() == versions


@pytest.mark.on_mysql
@pytest.mark.parametrize("access", MYSQL_MAIN)
def test_on_mysql_the_error_says_who_installs_the_guard(worker: Session) -> None:
    assert "install-for-tests" in worker.expect("error", "install", "test/another")
