"""The end of a hold: which error it raises, and what becomes of a transaction that outlasts it."""

from collections.abc import Callable, Iterator
from pathlib import Path

import fixtures
import pytest
from harm import assert_no_harm
from libraries import RELEASE
from remote_lock import EXPIRED, ScriptedLock
from servers import eventually
from session import IMPATIENT, LANGUAGES, MAIN, OBSERVED, REPORT, TESTED, WORKER_OF, Run, Session, message, newer
from test_scenarios import Connect, hold

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard
access = fixtures.every_server
hides_errors = newer("only log a lost hold, and most errors of the lock")


@pytest.fixture(autouse=True)
def read_committed(run: Run) -> Iterator[None]:
    """At this level, a hold may begin inside a transaction."""
    with run.read_committed():
        yield


@hides_errors
@pytest.mark.core
@pytest.mark.parametrize("name", [REPORT, TESTED])
def test_the_works_error_precedes_the_loss_and_that_precedes_the_locks(worker: Session, run: Run, name: str) -> None:
    end, fail = ("end",), ("fail", run.FAILURE)
    cases = [
        # The last command, whether the key is taken over, whether the lock has expired, and the answer.
        (end, False, False, "ok", ""),
        (end, False, True, "error", EXPIRED),
        (end, True, False, "lost", message("lost_hold", lock=name)),
        (end, True, True, "lost", message("lost_hold", lock=name)),
        (fail, False, False, "error", run.FAILURE_MESSAGE),
        (fail, False, True, "error", run.FAILURE_MESSAGE),
        (("fail", run.insert("stale")), True, True, "lost", run.REFUSAL),
    ]
    for command, is_taken_over, has_expired, outcome, text in cases:
        worker.lock = lock = ScriptedLock(has_expired=has_expired)
        worker.ok("hold", "remote", name, run.key)
        worker.ok("exec", run.insert("committed"))
        if is_taken_over:
            run.take(name)
        assert text in worker.expect(outcome, *command)
        assert lock.calls == ["acquire", "release"]
    assert run.notes() == ["committed"] * len(cases)


@hides_errors
@pytest.mark.everywhere
def test_mode_observe_only_logs_the_loss(connect: Connect, run: Run, start_worker: Callable[..., int], tmp_path: Path) -> None:
    worker = connect(port=start_worker())
    for is_taken_over, has_expired in [(False, False), (True, False), (True, True)]:
        worker.lock = ScriptedLock(has_expired=has_expired)
        worker.ok("hold", "remote", OBSERVED, run.key)
        worker.ok("exec", run.insert("observed"))
        if is_taken_over:
            run.take(OBSERVED)
        assert (EXPIRED in worker.expect("error" if has_expired else "ok", "end")) == has_expired

    assert eventually("the warning", lambda: (tmp_path / "log").read_text().count(message("lost_hold", lock=OBSERVED))) == 2


@newer("do not call end_hold")
@pytest.mark.everywhere
def test_an_end_call_that_fails_raises_nothing_and_is_no_clean_end(worker: Session, run: Run) -> None:
    hold(worker, run)
    worker.ok("exec", run.insert("work"))
    worker.ok("spawn", run.insert("task"))
    with run.without_routines(run.END_ROUTINE):
        worker.ok("end")
    assert not run.is_locked()

    run.take()
    worker.lost("join")
    assert run.notes() == ["work"]


@hides_errors
@pytest.mark.everywhere
def test_a_hold_whose_release_fails_does_not_end_cleanly(worker: Session, run: Run) -> None:
    for has_expired in [False, True]:
        worker.lock = ScriptedLock(has_expired=has_expired)
        worker.ok("hold", "remote", REPORT, run.key)
        worker.ok("spawn", run.insert(f"expired: {has_expired}"))
        worker.expect("error" if has_expired else "ok", "end")
        run.take()
        worker.expect("lost" if has_expired else "ok", "join")
    assert run.notes() == ["expired: False"]


@pytest.mark.core
@pytest.mark.harmed_by_release(reason="a take terminates the transaction of a hold that has ended cleanly")
def test_the_transaction_of_a_cleanly_ended_hold_is_neither_terminated_nor_passed(connect: Connect, run: Run, access: str) -> None:
    if RELEASE and access not in LANGUAGES:
        pytest.skip("on MySQL only the operator terminates a transaction, and none runs here")
    importer, request = connect(), connect()
    importer.ok("begin")
    hold(importer, run, IMPATIENT)
    importer.ok("exec", run.insert("held"))
    importer.ok("end")

    outcome, value = request.attempt("hold", "redis", IMPATIENT, run.key)
    assert_no_harm(importer.attempt("exec", run.insert("after the hold"))[0], "ok")
    assert (outcome, run.is_locked()) == ("busy", False), value
    assert message("busy_key", lock=IMPATIENT) in value

    importer.ok("commit")
    hold(request, run, IMPATIENT)
    request.ok("exec", run.insert("request"))
    assert run.notes() == ["held", "after the hold", "request"]


@pytest.mark.parametrize("access", [access for access in MAIN if WORKER_OF[access] != "java"])
def test_the_transaction_of_a_failed_hold_is_terminated(connect: Connect, run: Run) -> None:
    """The library rejects the failing statement, so the transaction stays open. Java's `close()` cannot see a failure."""
    importer, request = connect(), connect()
    importer.ok("begin")
    hold(importer, run, IMPATIENT)
    importer.ok("exec", run.insert("held"))
    assert "transaction API" in importer.expect("error", "fail", "commit and chain; select 1")

    hold(request, run, IMPATIENT)
    request.ok("exec", run.insert("request"))
    importer.attempt("commit")
    assert run.notes() == ["request"]
