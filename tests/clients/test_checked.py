"""The rules for a guard without triggers, where only the library's call of `enter` refuses a former owner. The other shared scenarios run on it too.

A library may enter again directly after a statement that ends the check, or before the next one. So a stale write may be refused, or the take may wait for it.
"""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import fixtures
import pytest
from libraries import RELEASE, Libraries
from servers import eventually
from session import MYSQL_LANGUAGES, PROTOCOL, REPORT, MySqlRun, Run, Session, message, newer
from test_protocol import encode
from test_scenarios import Connect, hold

ON_MYSQL = [pytest.param(access, marks=pytest.mark.on_mysql) for access in MYSQL_LANGUAGES]

guard = fixtures.each_of(["checked"])
access = fixtures.every_server


@pytest.fixture
def worker(connect: Connect, run: Run) -> Iterator[Session]:
    """At READ COMMITTED, where a hold may begin inside a transaction."""
    with run.read_committed():
        yield connect()


@contextmanager
def successor(run: Run) -> Iterator[bool]:
    """Starts a take, and yields True if it waits. The block must then end the transaction that it waits for."""
    waits, threads = run.lock_waits(), ThreadPoolExecutor(1)
    take = threads.submit(run.take_concurrently)
    threads.shutdown(wait=False)
    eventually("the take to wait or end", lambda: take.done() or run.lock_waits() > waits)
    yield not take.done()
    assert run.is_current(take.result())


def notes(run: Run) -> list[str]:
    return [note for note, _ in run.rows()]


def assert_a_take_waits_for_the_commit(worker: Session, run: Run) -> None:
    with successor(run) as is_waiting:
        assert is_waiting, "the transaction does not hold its key"
        worker.ok("exec", run.insert("last"))
        worker.ok("commit")
    assert notes(run)[-1] == "last"


def assert_no_write_follows_a_take(worker: Session, run: Run) -> None:
    with successor(run) as is_waiting:
        worker.expect("ok" if is_waiting else "lost", "exec", run.insert("last"))
        worker.ok("commit" if is_waiting else "rollback")
    assert ("last" in notes(run)) == is_waiting


@pytest.mark.core
def test_a_take_waits_for_a_transaction_that_has_written(worker: Session, run: Run) -> None:
    assert re.fullmatch(PROTOCOL["checked_claim"], hold(worker, run))
    worker.ok("begin")
    worker.ok("exec", run.insert("first"))
    assert_a_take_waits_for_the_commit(worker, run)
    worker.lost("query", "select 'read'")
    worker.lost_in_transaction("exec", run.insert("stale"))


@pytest.mark.core
@pytest.mark.core_with_variations
def test_a_statement_in_autocommit_mode_holds_its_key(worker: Session, run: Run) -> None:
    hold(worker, run)
    statement = f"insert into counters values ('{run.key}', 1)"
    with run.connect() as blocker, blocker.cursor() as cursor:
        cursor.execute("begin")
        cursor.execute(statement)
        waits = run.lock_waits()
        worker.send("exec", statement)
        eventually("the statement to wait", lambda: run.lock_waits() > waits)
        with successor(run) as is_waiting:
            cursor.execute("rollback")
            assert (is_waiting, worker.answer()[0]) == (True, "ok")
        cursor.execute(f"select n from counters where run = '{run.key}'")
        assert cursor.fetchone() == (1,)


@pytest.mark.parametrize(("access", "route"), [("psycopg", "direct"), pytest.param("pymysql", "direct", marks=pytest.mark.on_mysql)])
def test_a_check_outside_the_transaction_protects_nothing(run: Run, access: str, route: str) -> None:
    """The defect twin."""
    with run.connect() as connection, connection.cursor() as cursor:
        cursor.execute(run.ENTER, [run.take()])
        run.take()
        cursor.execute(run.insert("stale"))
    assert notes(run) == ["stale"]


@pytest.mark.parametrize("is_in_hold", [True, False], ids=["in the hold", "after the hold"])
def test_a_rollback_to_a_savepoint_does_not_end_the_check(worker: Session, run: Run, is_in_hold: bool) -> None:
    worker.ok("begin")
    worker.ok("exec", "savepoint early")
    hold(worker, run)
    worker.ok("exec", run.insert("undone"))
    if not is_in_hold:
        worker.ok("end")
    worker.ok("exec", "rollback to savepoint early")
    with successor(run) as is_waiting:
        worker.expect("ok" if is_waiting else "lost", "exec", run.insert("last"))
        if is_in_hold and is_waiting:
            worker.ok("end")
        elif is_in_hold:
            worker.end_lost_hold()
        worker.ok("commit" if is_waiting else "rollback")
    assert notes(run) == (["last"] if is_waiting else [])


@pytest.mark.parametrize("ending", ["commit and chain", "rollback and chain"])
def test_a_chained_transaction_is_checked(worker: Session, run: Run, ending: str) -> None:
    hold(worker, run)
    worker.ok("begin")
    worker.ok("exec", run.insert("first"))
    outcome, value = worker.attempt("exec", ending)
    assert outcome == "ok" or "transaction API" in value, value
    assert_no_write_follows_a_take(worker, run)


@pytest.mark.parametrize("is_nested", [False, True], ids=["alone", "inside another hold"])
def test_a_hold_inside_a_transaction_is_checked_until_the_commit(worker: Session, run: Run, is_nested: bool) -> None:
    if is_nested:
        worker.ok("hold", "redis", REPORT, run.key + "2")
    worker.ok("begin")
    worker.ok("exec", run.insert("before"))
    hold(worker, run)
    worker.ok("exec", run.insert("held"))
    worker.ok("end")
    assert_a_take_waits_for_the_commit(worker, run)


def test_a_later_hold_keeps_the_claims_of_its_transaction(worker: Session, run: Run) -> None:
    worker.ok("begin")
    worker.ok("exec", "savepoint early")
    hold(worker, run)
    worker.ok("exec", run.insert("undone"))
    worker.ok("end")
    worker.ok("hold", "redis", REPORT, run.key + "2")
    worker.ok("exec", "rollback to savepoint early")
    worker.ok("exec", run.insert("second"))
    worker.ok("end")
    assert_a_take_waits_for_the_commit(worker, run)


@pytest.mark.parametrize("route", ["direct"])
def test_the_next_transaction_does_not_enter(connect: Connect, run: Run) -> None:
    """PgBouncer's single connection would leave none for the take."""
    worker = connect(single=True)
    worker.ok("begin")
    hold(worker, run)
    worker.ok("exec", run.insert("held"))
    worker.ok("end")
    worker.ok("commit")
    run.take()
    worker.ok("begin")
    worker.ok("exec", run.insert("web"))
    worker.ok("commit")
    assert run.rows()[-1] == ("web", "")


def test_a_refused_transaction_commits_nothing(worker: Session, run: Run) -> None:
    worker.ok("begin")
    worker.ok("exec", "savepoint early")
    hold(worker, run)
    with successor(run) as is_waiting:
        worker.expect("ok" if is_waiting else "lost", "exec", run.insert("first"))
        for command in [("exec", run.insert("second")), ("exec", "rollback to savepoint early"), ("exec", run.insert("third")), ("end",), ("commit",)]:
            worker.attempt(*command)
    assert notes(run) == (["third"] if is_waiting else [])


def test_a_failed_check_is_not_skipped(worker: Session, run: Run) -> None:
    """On MySQL, an error does not abort the transaction."""
    hold(worker, run)
    with run.failing_enter("out of order"):
        assert "out of order" in worker.expect("error", "exec", run.insert("autocommit"))
        has_begun = worker.attempt("begin")[0] == "ok"
        assert "out of order" in worker.expect("error", "exec", run.insert("first"))
    run.take()
    assert worker.attempt("exec", run.insert("second"))[0] != "ok"
    if has_begun:
        worker.attempt("commit")
    assert notes(run) == []


def test_a_claim_from_elsewhere_is_checked(worker: Session, run: Run) -> None:
    claim = run.take()
    worker.ok("claim", encode(claim))
    worker.ok("exec", run.insert("current"))
    run.take()
    worker.lost("exec", run.insert("stale"))
    assert run.rows() == [("current", claim)]


@pytest.mark.parametrize("route", ["direct"])
def test_statements_that_cannot_be_checked_are_rejected(worker: Session, run: Run) -> None:
    """The server would accept each of them, unless the driver sends only one statement at a time."""
    cases = PROTOCOL["checked_statements"]["mysql" if isinstance(run, MySqlRun) else "postgres"]
    if RELEASE:
        cases = [case | {"outcome": case.get("in_last_release", case["outcome"])} for case in cases]
    outcomes = {"ok": "sent", "error": "rejected"}
    hold(worker, run)
    results = [worker.attempt("exec-hex", encode(case["sql"].replace("NAME", f"t{run.key}"))) for case in cases]
    assert [case | {"outcome": outcomes.get(outcome)} for case, (outcome, _) in zip(cases, results, strict=True)] == cases, results


def test_a_read_only_transaction_works(connect: Connect, run: Run) -> None:
    worker = connect(single=True)
    hold(worker, run)
    if isinstance(run, MySqlRun):
        worker.ok("exec", "set session transaction read only")
        worker.ok("begin")
    else:
        worker.ok("begin")
        worker.ok("exec", "set transaction isolation level repeatable read, read only")
    assert worker.ok("query", "select 'read'") == "read"
    worker.ok("commit")


class TestOnMySql:
    @pytest.fixture(params=ON_MYSQL)
    def access(self, request: pytest.FixtureRequest) -> str:
        return request.param

    @pytest.mark.core
    def test_a_snapshot_from_before_the_take_is_refused(self, connect: Connect, run: MySqlRun) -> None:
        worker = connect(single=True)
        worker.ok("begin")
        worker.ok("exec", "set session transaction isolation level repeatable read")
        worker.ok("rollback")
        worker.ok("begin")
        worker.ok("exec", run.insert("before"))
        worker.ok("query", "select concat('', count(*)) from unguarded")
        outcome, value = worker.attempt("hold", "redis", REPORT, run.key)
        if outcome == "ok":
            outcome, value = worker.attempt("fail", run.insert("stale"))
        assert outcome == "stale-snapshot" and "begin the transaction inside the hold, or use READ COMMITTED" in value, value
        worker.ok("rollback")
        hold(worker, run)
        worker.ok("begin")
        worker.ok("exec", run.insert("inside"))
        worker.ok("commit")
        assert notes(run) == ["inside"]

    def test_a_procedure_that_commits_is_reported(
        self, connect: Connect, run: MySqlRun, access: str, libraries: Libraries, redis_ports: list[int], tmp_path: Path
    ) -> None:
        log, call = tmp_path / "log", f"call commit_and_wait('{run.key}')"
        waiting = "select 1 from information_schema.processlist where state = 'User lock'"
        with log.open("w") as file, libraries.worker(MYSQL_LANGUAGES[access], {"REDIS_PORTS": str(redis_ports[0])}, file) as port:
            worker = connect(port=port)
            worker.hold_with_procedures(REPORT, run.key)
            worker.ok("query", f"call add_item('{run.key}', 'harmless')")
            assert "procedure" not in log.read_text()
            worker.ok("exec", call)
            eventually("the warning", lambda: message("procedure_commits") in log.read_text())
            worker.ok("end")
            for is_in_transaction in [False, True]:
                worker.hold_with_procedures(REPORT, run.key)
                if is_in_transaction:
                    worker.ok("begin")
                with run.connect() as blocker:
                    blocker.cursor().execute("select get_lock(%s, 0)", [run.key])
                    worker.send("exec", call)
                    eventually("the procedure to wait", lambda: run.server.query(waiting))
                    run.take()
                outcomes = [worker.answer()[0], *([worker.attempt("commit")[0]] if is_in_transaction else [])]
                assert "lost" in outcomes
                worker.end_lost_hold()
        assert notes(run) == ["harmless", "after the commit"], "what a former owner's procedure has not committed is rolled back"
        assert log.read_text().count(message("procedure_commits")) == 1

    def test_the_check_leaves_the_last_insert_id(self, worker: Session, run: MySqlRun) -> None:
        hold(worker, run)
        worker.ok("begin")
        worker.ok("exec", run.insert("row"))
        assert worker.ok("query", "select note from items where id = last_insert_id()") == "row"


@pytest.mark.everywhere
@pytest.mark.parametrize("guard", ["triggers"])
@newer("do not call begin_hold")
def test_an_outdated_guard_is_reported_and_the_lock_released(worker: Session, run: Run) -> None:
    with run.without_routines(run.BEGIN_ROUTINE):
        error = worker.expect("error", "hold", "redis", REPORT, run.key)

    assert message("no_guard", lock=REPORT) in error
    assert not run.is_locked()


@pytest.mark.everywhere
@pytest.mark.parametrize("guard", ["triggers"])
def test_the_claim_of_a_lease_needs_no_enter(worker: Session, run: Run) -> None:
    """Its holder's name may end like a checked claim."""
    lease = "test/lease=7@pod-checked"
    with run.without_routines("enter"):
        worker.ok("claim", encode(lease))
        worker.ok("exec", run.insert("lease"))

    assert run.rows() == [("lease", lease)]
