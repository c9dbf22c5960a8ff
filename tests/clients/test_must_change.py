"""The code that a guard must reject shows with fencing off and in mode Observe, where nothing is rejected (docs/libraries.md, Code that must change)."""

import functools
import re
import uuid
from collections.abc import Callable
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path

import fixtures
import pytest
from libraries import RELEASE
from servers import Postgres, eventually
from session import OBSERVED, REPORT, TESTED, MySqlRun, Run, Session, knows_owner, message
from test_scenarios import Connect

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard
access = fixtures.without_starter

UNGUARDED = "test/unguarded"


@dataclass(frozen=True)
class Case:
    steps: str
    # A part of its message, in lower case.
    problem: str
    # The nearest programs that are right.
    neighbours: tuple[str, ...]
    needs_mysql: bool = False
    needs_own_transaction: bool = False
    # True if the last release's libraries accept it.
    is_newer: bool = False


A_THEN_B = "begin hold:a write end hold:b write end commit"
CASES = [
    Case(
        "begin read hold:a write end commit",
        "began before its hold",
        ("hold:a begin read write commit end", "begin hold:a read write end commit", "begin read hold:a read end commit"),
        needs_mysql=True,
    ),
    Case("hold:a truncate write end", "outside the hold", ("truncate hold:a write end",), needs_mysql=True),
    Case("hold:a begin lock write write unlock commit end", "outside the hold", ("begin lock write unlock commit hold:a write end",), needs_mysql=True),
    Case("hold:a call write end", "procedure", ("call hold:a write end", "hold-procedures:a call write end"), needs_mysql=True, is_newer=True),
    Case(
        "begin hold:a write end hold:a write end commit",
        "earlier hold of the same key",
        ("begin hold:a write end commit begin hold:a write end commit", "begin hold:a read end hold:a write end commit", "hold:a write end hold:a write end"),
    ),
    Case(
        f"{A_THEN_B} begin hold:b write end hold:a write end commit",
        "in opposite orders: sort the keys",
        (f"{A_THEN_B} {A_THEN_B}",),
        needs_own_transaction=True,
    ),
]


@pytest.fixture
def start(connect: Connect, start_worker: Callable[..., int]) -> Callable[..., Callable[[], Session]]:
    """Like `start_worker`, but returns the function that opens the worker's sessions."""
    return lambda **variables: functools.partial(connect, port=start_worker(**variables))


def cases_for(run: Run, access: str) -> list[Case]:
    # Django sets READ COMMITTED itself.
    cases = [case for case in CASES if not (is_for_snapshot(case) and access.startswith("django")) and not (case.is_newer and RELEASE)]
    return [case for case in cases if (isinstance(run, MySqlRun) or not case.needs_mysql) and (knows_owner(access) or not case.needs_own_transaction)]


def play(open_session: Callable[[], Session], run: Run, lock: str, steps: str, is_read_committed: bool) -> str:
    """Returns the first error. Without one, all rows must have arrived."""
    run.key = uuid.uuid4().hex
    commands = {
        "hold:a": ("hold", "redis", lock, f"{run.key}a"),
        "hold:b": ("hold", "redis", lock, f"{run.key}b"),
        "hold-procedures:a": ("hold-procedures", "redis", lock, f"{run.key}a"),
        "call": ("query", "call add_item('another run', 'procedure')"),
        "read": ("query", "select concat('', count(*)) from items"),
        "write": ("exec", run.insert("row")),
        "truncate": ("exec", "truncate table counters"),
        "lock": ("exec", "lock tables items write"),
        "unlock": ("exec", "unlock tables"),
    }
    with ExitStack() as stack:
        if is_read_committed:
            stack.enter_context(run.read_committed())
        worker = stack.enter_context(closing(open_session()))
        for step in steps.split():
            outcome, value = worker.attempt(*commands.get(step, (step,)))
            if outcome != "ok":
                return value

    assert len(run.rows()) == steps.split().count("write"), steps
    return ""


def is_for_snapshot(case: Case) -> bool:
    return case is CASES[0]


@pytest.mark.everywhere
@pytest.mark.parametrize(("fencing", "lock"), [("off", UNGUARDED), ("on", OBSERVED), ("on", TESTED)])
def test_it_is_logged_with_the_callers_line_and_not_rejected(
    start: Callable[..., Callable[[], Session]], run: Run, access: str, tmp_path: Path, fencing: str, lock: str
) -> None:
    open_session, cases = start(FENCEDLOCK_FENCING=fencing), cases_for(run, access)
    if lock == TESTED and not knows_owner(access):
        # Their take would wait for the test's transaction.
        cases = [case for case in cases if case.needs_mysql]

    def warnings() -> list[str]:
        return [line for line in (tmp_path / "log").read_text().splitlines() if message("must_change") in line]

    for case in cases:
        for steps in case.neighbours:
            assert play(open_session, run, lock, steps, not is_for_snapshot(case)) == "", steps
    assert play(open_session, run, lock, CASES[0].steps, is_read_committed=True) == ""
    assert warnings() == []

    for case in cases:
        assert play(open_session, run, lock, case.steps, not is_for_snapshot(case)) == "", case.steps
        assert any(case.problem in line.lower() for line in warnings()), (case.steps, warnings())
    for line in warnings():
        assert re.search(r"\(at \S*[Ww]orker\S*:\d+\)", line), line


@pytest.mark.core
def test_a_guard_for_tests_refuses_a_former_owner(worker: Session, run: Run) -> None:
    worker.ok("hold", "redis", TESTED, run.key)
    worker.ok("exec", run.insert("owner"))
    if isinstance(run, MySqlRun):
        # The check resumes after these.
        worker.ok("begin")
        for statement in ["lock tables items write", "unlock tables"]:
            worker.ok("exec", statement)
        worker.ok("commit")
        worker.ok("exec", "truncate table counters")
    run.take(TESTED)
    worker.lost("exec", run.insert("stale"))
    assert [note for note, _ in run.rows()] == ["owner"]


@pytest.mark.everywhere
def test_a_strict_test_gets_an_error(start: Callable[..., Callable[[], Session]], run: Run, access: str) -> None:
    open_session = start(FENCEDLOCK_FENCING="off", FENCEDLOCK_STRICT="true")
    for case in cases_for(run, access):
        error = play(open_session, run, UNGUARDED, case.steps, not is_for_snapshot(case))
        assert message("must_change") in error, case.steps
        assert case.problem in error.lower()
        assert "lost" not in error


@pytest.mark.on_mysql
@pytest.mark.parametrize("access", ["pymysql", "jdbc-mariadb", "sql-mysql", "rails-mysql"])
def test_it_is_rejected_as_soon_as_the_guard_enforces(worker: Session, run: MySqlRun) -> None:
    """The switch comes in the middle of a hold for which mode Observe has made an exception."""
    worker.ok("hold", "redis", OBSERVED, run.key)
    worker.ok("exec", "truncate table counters")
    with run.server.enforcing(OBSERVED):
        assert message("must_change") in worker.expect("error", "exec", "truncate table counters")
        run.take(OBSERVED)
        worker.lost("exec", run.insert("stale"))
    assert run.rows() == []


@pytest.mark.core
@pytest.mark.parametrize(
    "access",
    ["psycopg", "django", "asyncpg", "jdbc", "rails", *(pytest.param(each, marks=pytest.mark.on_mysql) for each in ["pymysql", "jdbc-mariadb", "rails-mysql"])],
)
def test_crossed_keys_fail_only_one_transaction(connect: Connect, run: Run, postgres: Postgres, worker_port: Callable[[str], int]) -> None:
    """The first transaction is always Python's, so that all libraries must agree on the names of the database's locks."""

    def write_under(worker: Session, key: str) -> None:
        worker.ok("hold", "redis", REPORT, run.key + key)
        worker.ok("exec", run.insert(key))
        worker.ok("end")

    with run.read_committed(), closing(Session(worker_port("python"))) as first:
        first.ok("open", *(("pymysql", run.server.port, "shop") if isinstance(run, MySqlRun) else ("psycopg", postgres.port, "checked")), 3, "direct")
        second = connect()
        for worker, key in [(first, "a"), (second, "b")]:
            worker.ok("begin")
            write_under(worker, key)

        waits = run.lock_waits_of_takes()
        first.send("hold", "redis", REPORT, run.key + "b")
        eventually("the first take to wait", lambda: run.lock_waits_of_takes() > waits)
        # Another key is no deadlock.
        write_under(second, "c")
        assert message("crossed_keys", lock=REPORT) in second.expect("error", "hold", "redis", REPORT, run.key + "a")
        second.ok("rollback")

        assert first.answer()[0] == "ok"
        first.ok("exec", run.insert("b"))
        first.ok("end")
        first.ok("commit")

        second.ok("begin")
        write_under(second, "b")
        write_under(second, "a")
        second.ok("commit")
    assert [note for note, _ in run.rows()] == ["a", "b", "b", "a"]
