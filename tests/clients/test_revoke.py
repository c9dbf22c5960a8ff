"""`revoke` voids the claims of one key, and needs no lock."""

from collections.abc import Callable

import fixtures
import pytest
from remote_lock import ScriptedLock
from session import EVERY_GUARD, IMPATIENT, REPORT, Run, Session, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("have no revoke")]
guard = fixtures.checked_guard
access = fixtures.every_server


@pytest.mark.core
@pytest.mark.parametrize("guard", EVERY_GUARD)
def test_only_the_owner_of_the_revoked_key_is_refused(connect: Connect, run: Run) -> None:
    owner, other = connect(), connect()
    hold(owner, run)
    other.ok("revoke", REPORT, run.key + "2")
    owner.ok("exec", run.insert("before"))

    other.ok("revoke", REPORT, run.key)
    owner.lost("exec", run.insert("revoked"))
    assert run.is_locked()
    owner.lost("end")

    other.lock = lock = ScriptedLock()
    other.ok("hold", "remote-waiting", REPORT, run.key)
    other.ok("exec", run.insert("after"))
    assert (run.notes(), lock.calls) == (["before", "after"], ["acquire"])


@pytest.mark.everywhere
def test_the_transaction_of_a_cleanly_ended_hold_makes_it_busy(connect: Connect, run: Run) -> None:
    with run.read_committed():
        owner, other = connect(), connect()
        owner.ok("begin")
        claim = hold(owner, run, IMPATIENT)
        owner.ok("exec", run.insert("held"))
        owner.ok("end")
        other.expect("busy", "revoke", IMPATIENT, run.key)
        owner.ok("commit")
    assert (run.notes(), run.is_current(claim)) == (["held"], True)

    other.ok("revoke", IMPATIENT, run.key)
    assert not run.is_current(claim)


def test_it_needs_a_guard_unless_fencing_is_off(connect: Connect, worker: Session, run: Run, start_worker: Callable[..., int]) -> None:
    worker.expect("error", "revoke", "test/unguarded", run.key)
    connect(port=start_worker(FENCEDLOCK_FENCING="off")).ok("revoke", "test/unguarded", run.key)
