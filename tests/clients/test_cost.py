"""What a hold costs on a guard with checked transactions, and that the cheap way is safe. With `-n 0 -s`, the counts are printed."""

from collections.abc import Callable, Iterator

import costs
import fixtures
import pytest
from conftest import scenarios_database
from libraries import RELEASE
from servers import Postgres, boundary
from session import EVERY_SERVER, IMPATIENT, LOCK_ENTER, REPORT, WORKER_OF, MySqlRun, Run, Session
from test_checked import ON_MYSQL, assert_a_take_waits_for_the_commit, notes
from test_protocol import encode
from test_scenarios import Connect, hold

MAX_STATEMENTS = 13
# The integrations that need more, each with its own limit. That limit also applies to the oldest version of its driver.
MORE_STATEMENTS: dict[str, int] = {"sqlalchemy-mysqlclient": 33, "sqlalchemy-pymysql": 33, "sql-mysql": 15}
if RELEASE:
    MAX_STATEMENTS = 16
    MORE_STATEMENTS = {"pymysql": 17, "django-mysqlclient": 17, "sqlalchemy-mysqlclient": 46, "sqlalchemy-pymysql": 46, "sql-mysql": 19}

guard = fixtures.each_of(["checked"])


def write_in_transaction(worker: Session, statement: str) -> None:
    worker.ok("begin")
    worker.ok("exec", statement)
    worker.ok("commit")


@pytest.fixture
def warm(connect: Connect, run: Run) -> Session:
    """A session whose only connection has entered the lock before."""
    worker = connect(single=True)
    hold(worker, run)
    write_in_transaction(worker, run.insert("warm"))
    worker.ok("exec", run.insert("warm"))
    worker.ok("end")
    return worker


@pytest.fixture(scope="module")
def other_database(postgres: Postgres) -> Iterator[str]:
    """It has only the guard of another lock."""
    with scenarios_database(postgres, "other_lock"):
        postgres.guard("other_lock", boundary("Postgres", IMPATIENT, transactions={}, writerRoles=["shop"]))
        yield "other_lock"


@pytest.mark.core
def test_a_warm_connection_calls_the_function_of_the_lock(warm: Session, run: Run) -> None:
    claim = hold(warm, run)
    with run.failing_shared_enter("the shared function was called"):
        warm.ok("exec", run.insert("autocommit"))
        warm.ok("begin")
        warm.ok("exec", run.insert("first"))
        assert_a_take_waits_for_the_commit(warm, run)
        warm.lost_in_transaction("exec", run.insert("stale"))
        # This comes last, because node-postgres then replaces the connection.
        warm.lost("exec", run.insert("stale"))
    assert run.rows()[2:] == [("autocommit", claim), ("first", claim), ("last", claim)]


@pytest.mark.everywhere
def test_the_function_of_the_lock_refuses_at_repeatable_read(warm: Session, run: Run) -> None:
    hold(warm, run)
    with run.failing_shared_enter("the shared function was called"):
        for note, expected in [("current", "ok"), ("stale", "lost")]:
            for command in [("begin",), ("exec", "set transaction isolation level repeatable read"), ("exec", run.insert(note)), ("commit",)]:
                outcome, value = warm.attempt(*command)
                if outcome != "ok":
                    break
            assert outcome == expected, value
            run.take()
    assert notes(run)[2:] == ["current"]


@pytest.mark.everywhere
@pytest.mark.parametrize("route", ["direct"])
def test_a_database_without_the_guard_of_the_lock_accepts_its_claim(warm: Session, connect: Connect, run: Run, other_database: str) -> None:
    claim = hold(warm, run)
    other = connect(single=True, database=other_database)
    other.ok("claim", encode(claim))
    for _ in range(2):
        write_in_transaction(other, run.insert("elsewhere"))
        other.ok("exec", run.insert("elsewhere"))
    assert other.ok("query", f"select concat('', count(*)) from items where run = '{run.key}'") == "4"


@pytest.mark.parametrize("inner", [REPORT, IMPATIENT])
@pytest.mark.parametrize("is_outer_lost", [True, False], ids=["outer lost", "inner lost"])
def test_a_warm_connection_checks_both_of_two_nested_holds(warm: Session, run: Run, inner: str, is_outer_lost: bool) -> None:
    outer_key, inner_key = run.key + "2", run.key
    if is_outer_lost:
        outer_key, inner_key = inner_key, outer_key
    warm.ok("hold", "redis", REPORT, outer_key)
    warm.ok("hold", "redis", inner, inner_key)
    for _ in range(2):
        write_in_transaction(warm, run.insert("nested"))
    run.take(REPORT if is_outer_lost else inner)
    warm.lost("exec", run.insert("stale"))
    warm.lost_in_transaction("exec", run.insert("stale"))
    assert notes(run)[2:] == ["nested", "nested"]


@pytest.mark.everywhere
@pytest.mark.parametrize("is_in_transaction", [True, False], ids=["transaction", "autocommit"])
@pytest.mark.parametrize("route", ["direct"])
def test_a_purge_fails_at_most_one_transaction_of_a_connection(warm: Session, run: Run, is_in_transaction: bool) -> None:
    hold(warm, run)
    with run.without_routines(LOCK_ENTER):
        has_begun = is_in_transaction and warm.attempt("begin")[0] == "ok"
        if has_begun or not is_in_transaction:
            assert warm.attempt("exec", run.insert("first"))[0] in ("ok", "error")
        if has_begun:
            warm.ok("rollback")
        write_in_transaction(warm, run.insert("second"))
        warm.ok("exec", run.insert("third"))
    run.take()
    warm.lost("exec", run.insert("stale"))


class TestOnMySql:
    @pytest.fixture(params=ON_MYSQL)
    def access(self, request: pytest.FixtureRequest) -> str:
        return request.param

    @pytest.mark.core
    def test_the_statements_of_a_short_hold(self, worker_port: Callable[[str], int], run: MySqlRun, access: str) -> None:
        statements = costs.statements_of_short_hold(worker_port(WORKER_OF[access]), access, run)
        print(f"\n{access}: {len(statements)} statements", *statements, sep="\n  ")
        assert sum(" items " in statement for statement in statements) == 4
        # On MySQL 8, Connector/J asks this before a write, also without the library.
        of_driver = "SELECT @@session.transaction_read_only" in statements
        limit = MORE_STATEMENTS.get(access.removesuffix("-oldest"), MAX_STATEMENTS)
        assert len(statements) <= limit + of_driver


class TestOnEveryServer:
    @pytest.fixture(params=EVERY_SERVER)
    def access(self, request: pytest.FixtureRequest) -> str:
        return request.param

    @pytest.mark.everywhere
    def test_the_connections_of_many_holds(self, worker_port: Callable[[str], int], run: Run, access: str) -> None:
        count = costs.connections_for_holds(worker_port(WORKER_OF[access]), access, run)
        print(f"\n{access}: {count} connections")
        assert 0 < count <= 2 * costs.SESSIONS
