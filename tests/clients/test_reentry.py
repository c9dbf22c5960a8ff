"""A nested hold always calls the lock. It keeps the outer claim only if the lock grants it, and the owner is the same."""

import fixtures
import pytest
from remote_lock import EXPIRED, ScriptedLock
from session import MAIN, ORDERED, REPORT, Run, Session, knows_owner, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("do not call the lock for a nested hold")]
guard = fixtures.checked_guard
access = fixtures.every_server


@pytest.mark.core
def test_a_reentry_calls_the_lock_and_keeps_the_claim(worker: Session, run: Run) -> None:
    worker.lock = lock = ScriptedLock()
    claim = worker.ok("hold", "remote-reentrant", REPORT, run.key)
    assert worker.reenter(REPORT, run.key) == claim
    worker.ok("exec", run.insert("inner"))
    worker.ok("end")
    assert lock.calls == ["acquire", "acquire", "release"]

    worker.ok("exec", run.insert("outer"))
    worker.ok("end")
    assert (run.rows(), lock.calls[3:]) == ([("inner", claim), ("outer", claim)], ["release"])


@pytest.mark.core
@pytest.mark.parametrize("kind", ["remote", "remote-reentrant"])
def test_a_nested_hold_is_busy_if_the_lock_is(worker: Session, run: Run, kind: str) -> None:
    worker.lock = lock = ScriptedLock(is_granted_once=True)
    claim = worker.ok("hold", kind, REPORT, run.key)
    worker.expect("busy", "hold", kind, REPORT, run.key)
    worker.ok("exec", run.insert("outer"))
    worker.ok("end")
    assert (run.rows(), lock.calls) == ([("outer", claim)], ["acquire", "acquire", "release"])


@pytest.mark.everywhere
def test_the_end_of_a_reentry_does_not_free_the_key(connect: Connect, run: Run) -> None:
    owner, late = connect(), connect()
    claim = hold(owner, run)
    owner.reenter(REPORT, run.key)
    owner.ok("end")

    late.lock = ScriptedLock(is_granted_once=True)
    late.expect("busy", "hold", "remote-waiting", REPORT, run.key)
    assert run.is_current(claim)


@pytest.mark.everywhere
def test_a_reentry_passes_on_the_locks_error(worker: Session, run: Run) -> None:
    hold(worker, run)
    worker.lock = ScriptedLock(has_expired=True)
    worker.reenter(REPORT, run.key)
    assert EXPIRED in worker.expect("error", "end")


@pytest.mark.everywhere
def test_a_lock_that_is_not_declared_reentrant_keeps_the_claim_only_for_a_known_owner(worker: Session, run: Run, access: str) -> None:
    outer = worker.ok("hold", "remote", REPORT, run.key)
    inner = worker.ok("hold", "remote", REPORT, run.key)
    worker.ok("exec", run.insert("inner"))
    assert (run.rows(), inner == outer) == ([("inner", inner)], knows_owner(access))


@pytest.mark.everywhere
def test_a_task_cannot_reenter_a_hold_that_has_ended(worker: Session, run: Run) -> None:
    former = hold(worker, run)
    worker.ok("spawn-hold", "remote-reentrant", REPORT, run.key, run.insert("follow-up"))
    worker.ok("end")
    worker.ok("join")
    ((_, claim),) = run.rows()
    assert claim != former and run.is_current(claim)


@pytest.mark.parametrize(("access", "guard"), [(access, "triggers") for access in MAIN])
def test_a_nested_hold_of_an_ordered_lock_is_busy_if_the_lock_is(worker: Session, run: Run) -> None:
    claim = worker.ok("hold", "ordered", ORDERED, run.key)
    worker.expect("busy", "hold", "ordered", ORDERED, run.key)
    worker.ok("exec", run.insert("outer"))
    assert run.rows() == [("outer", claim)]
