"""When the lock or the work fails, a hold keeps every protection of the plain lock, and leaves its pools usable."""

import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import fixtures
import pytest
import servers
from harm import assert_no_harm
from languages.python import drivers
from libraries import Libraries
from servers import Postgres, eventually
from session import LANGUAGES, REPORT, Run, Session, newer
from test_scenarios import Connect, hold

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard
access = fixtures.every_server


@pytest.mark.core
@pytest.mark.harmed_by_release(reason="a hold hides the lock's error unless it sees the transaction")
@pytest.mark.parametrize("has_successor", [False, True], ids=["expired", "taken over"])
def test_an_expired_lock_rolls_back_a_transaction_that_the_library_cannot_see(worker: Session, run: Run, has_successor: bool) -> None:
    """The transaction surrounds the lock, as a request's does, and commits unless the release fails."""
    with run.connect() as unseen, unseen.cursor() as cursor:
        cursor.execute("begin")
        hold(worker, run)
        worker.ok("query", "select 'read'")
        run.expire()
        if has_successor:
            run.take()
        cursor.execute(run.insert("stale"))
        outcome, _ = worker.attempt("end")
        cursor.execute("commit" if outcome == "ok" else "rollback")

    assert_no_harm(run.notes(), [])
    assert outcome == ("lost" if has_successor else "error")


@pytest.mark.core
@pytest.mark.harmed_by_release(reason="a hold that has failed ends cleanly")
def test_a_task_that_a_failed_hold_abandons_cannot_overwrite_the_retry(worker: Session, run: Run) -> None:
    hold(worker, run)
    worker.ok("spawn", run.insert("abandoned"))
    assert run.FAILURE_MESSAGE in worker.expect("error", "fail", run.FAILURE)

    hold(worker, run)
    worker.ok("exec", run.insert("retry"))
    worker.ok("end")

    outcome, _ = worker.attempt("join")
    assert_no_harm((outcome, run.notes()), ("lost", ["retry"]))


@newer("release every task at a clean end")
@pytest.mark.everywhere
@pytest.mark.parametrize("has_retry", [False, True], ids=["alone", "after a retry"])
def test_a_task_that_has_run_in_the_hold_stays_checked(worker: Session, run: Run, access: str, has_retry: bool) -> None:
    """The hold cannot tell whether its work has given up waiting for the task."""
    if access.startswith("node"):
        pytest.skip("Node's tasks have no identity, so its own tests cover a statement that is still running")
    claim = hold(worker, run)
    worker.ok("spawn-running", run.insert("early"), run.insert("late"))
    worker.ok("end")
    if has_retry:
        run.take()

    worker.expect("lost" if has_retry else "ok", "join")
    worker.ok("exec", run.insert("web"))
    assert run.rows() == [("early", claim), *([] if has_retry else [("late", claim)]), ("web", "")]


@pytest.mark.everywhere
def test_a_cancelled_take_releases_the_lock_and_leaves_the_pool_usable(connect: Connect, run: Run, access: str) -> None:
    if access not in LANGUAGES:
        pytest.skip("MySQL does not show at once which session waits")
    worker = connect(single=True)
    cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'advisory' and datname = current_database()"
    with ThreadPoolExecutor(1) as threads, run.connect() as former, former.transaction():
        former.execute(run.ENTER, [run.take()])
        answer = threads.submit(worker.attempt, "hold", "redis", REPORT, run.key)
        # The server drops a cancellation that coincides with the take's lock timeout, so it is repeated.
        eventually("the take to end", lambda: run.database.execute(cancel) and answer.done())
    outcome, value = answer.result()
    assert (outcome, "canceling statement" in value, run.is_locked()) == ("error", True, False), value

    for _ in range(3):
        hold(worker, run)
        worker.ok("exec", run.insert("healthy"))
        worker.ok("end")
    assert run.notes() == ["healthy"] * 3


@pytest.mark.core
@pytest.mark.parametrize(
    "access",
    [
        pytest.param("sqlalchemy-asyncpg", marks=pytest.mark.harmed_by_release(reason="a cancelled take returns its connection with an open transaction")),
        "sqlalchemy-async",
        "asyncpg",
        "psycopg-async",
    ],
)
def test_a_task_that_is_cancelled_at_any_message_harms_no_later_one(access: str, route: str, run: Run, libraries: Libraries, postgres: Postgres) -> None:
    program = Path(__file__).parent / "cancellation/sweep.py"
    environment = os.environ | {"PYTHONPATH": f"{libraries.python_path}:{drivers('current')}", "FENCEDLOCK_FENCING": ""}
    results = json.loads(servers.run(sys.executable, program, access, postgres.port, run.key, env=environment, timeout=2 * servers.TIMEOUT))

    assert results["hold"]["points"] > results["plain"]["points"] > 0
    assert_no_harm(results["hold"]["problems"], results["plain"]["problems"])
