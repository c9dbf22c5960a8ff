"""The helper with which an application's tests make a hold lose ownership. test_off.py runs it with fencing off."""

import fixtures
import pytest
from session import IMPATIENT, REPORT, Run, Session, message
from test_scenarios import hold

pytestmark = pytest.mark.parametrize("route", ["direct"])
access = fixtures.every_server
LOSS = message("simulated_loss", lock=REPORT)


@pytest.mark.everywhere
def test_one_hold_loses_ownership(worker: Session, run: Run, access: str) -> None:
    worker.ok("lose", REPORT, run.key)
    worker.ok("exec", run.insert("outside"))
    hold(worker, run)
    assert worker.ok("query", "select 'read'") == "read"
    for command in [*run.writes(access), ("extend",)]:
        assert LOSS in worker.lost(*command)
    worker.lost("fail", run.insert("stale"))
    assert not run.is_locked()
    claim = hold(worker, run)
    worker.ok("exec", run.insert("second attempt"))
    worker.ok("lose-end")
    assert run.rows() == [("outside", ""), ("second attempt", claim)]


def test_a_running_hold_stays_lost(worker: Session, run: Run) -> None:
    claim = hold(worker, run)
    worker.ok("exec", run.insert("before"))
    worker.ok("lose", REPORT, "*")
    worker.lost("extend")
    worker.ok("lose-end")
    for key in [run.key, run.key + "2"]:
        worker.reenter(REPORT, key)
        worker.lost("fail", run.insert("nested"))
    worker.ok("spawn", run.insert("task"))
    worker.lost("join")
    assert run.rows() == [("before", claim)]


def test_other_locks_and_keys_keep_their_owners(worker: Session, run: Run) -> None:
    hold(worker, run)
    for name, key in [(IMPATIENT, "*"), (REPORT, "another key")]:
        worker.ok("lose", name, key)
        worker.ok("exec", run.insert(name))
        assert message("unused_loss", lock=name) in worker.expect("error", "lose-end")
    assert [note for note, _ in run.rows()] == [IMPATIENT, REPORT]
