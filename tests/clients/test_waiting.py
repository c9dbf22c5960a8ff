"""Only a lock that waits does without a ticket, and even its late worker displaces no running hold."""

from collections.abc import Callable
from contextlib import closing

import fixtures
import pytest
from relay import counting_relay
from remote_lock import ScriptedLock
from session import REPORT, WORKER_OF, Run, Session, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("know no waiting locks")]
guard = fixtures.checked_guard
access = fixtures.every_server

ACQUIRED_AGAIN = ["acquire", "release", "acquire"]


def run_job(worker: Session, run: Run) -> None:
    hold(worker, run)
    worker.ok("exec", run.insert("successor"))
    worker.ok("end")


@pytest.mark.core
@pytest.mark.parametrize(("kind", "outcome", "calls"), [("remote", "busy", ACQUIRED_AGAIN), ("remote-waiting", "ok", ["acquire"])], ids=["tried", "waiting"])
def test_a_late_worker_runs_after_its_successor_only_if_its_lock_waits(connect: Connect, run: Run, kind: str, outcome: str, calls: list[str]) -> None:
    """The worker stalls directly after its acquisition. With a lock that does not wait, only one worker is to run the job."""
    late, successor = connect(), connect()
    late.lock = lock = ScriptedLock(meanwhile=lambda: run_job(successor, run), is_granted_once=True)
    late.expect(outcome, "hold", kind, REPORT, run.key)
    assert (lock.calls, run.notes()) == (calls, ["successor"])


@pytest.mark.core
@pytest.mark.parametrize("kind", ["remote", "remote-waiting"])
def test_a_late_worker_leaves_a_running_successor_alone(connect: Connect, run: Run, kind: str) -> None:
    late, successor = connect(), connect()
    late.lock = lock = ScriptedLock(meanwhile=lambda: hold(successor, run), is_granted_once=True)
    late.expect("busy", "hold", kind, REPORT, run.key)
    successor.ok("exec", run.insert("successor"))
    successor.ok("end")
    assert lock.calls == ACQUIRED_AGAIN


@pytest.mark.everywhere
def test_a_waiting_lock_is_acquired_twice_after_a_hold_that_never_ended(worker: Session, run: Run) -> None:
    former = run.take()
    worker.lock = lock = ScriptedLock()
    claim = worker.ok("hold", "remote-waiting", REPORT, run.key)
    assert (lock.calls, run.is_current(former), run.is_current(claim)) == (ACQUIRED_AGAIN, False, True)


@pytest.mark.everywhere
def test_a_hold_that_fails_frees_its_key(worker: Session, run: Run) -> None:
    hold(worker, run)
    worker.expect("error", "fail", run.FAILURE)
    worker.lock = lock = ScriptedLock()
    worker.ok("hold", "remote-waiting", REPORT, run.key)
    assert lock.calls == ["acquire"]


@pytest.mark.everywhere
@pytest.mark.parametrize(("kind", "reads_ticket"), [("remote", True), ("remote-waiting", False)], ids=["tried", "waiting"])
def test_a_waiting_lock_needs_no_connection_until_it_is_acquired(
    worker_port: Callable[[str], int], access: str, route: str, run: Run, kind: str, reads_ticket: bool
) -> None:
    with counting_relay(run.port) as relay, closing(Session(worker_port(WORKER_OF[access]))) as worker:
        worker.ok("open", access, relay.port, run.database_name, 1, route)
        # Some pools connect in the background.
        worker.ok("query", "select 'connected'")
        counts = [(relay.connections, relay.round_trips)]
        worker.lock = ScriptedLock(meanwhile=lambda: counts.append((relay.connections, relay.round_trips)))
        worker.ok("hold", kind, REPORT, run.key)
        worker.ok("end")
    assert (counts[1] != counts[0]) == reads_ticket, counts
