"""One hold for a lock that locks several keys at once. The keys are the run's own, and that with a suffix."""

import copy

import fixtures
import pytest
from remote_lock import ScriptedLock
from servers import eventually
from session import MAIN, MYSQL_MAIN, REPORT, Run, Session, knows_owner, newer

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard


def second_of(run: Run) -> Run:
    second = copy.copy(run)
    second.key += "2"
    return second


def hold_all(worker: Session, *runs: Run) -> list[str]:
    return worker.ok("hold", "several", REPORT, ",".join(run.key for run in runs)).split()


@pytest.mark.parametrize("access", [*MAIN, "boot4", *(pytest.param(access, marks=pytest.mark.on_mysql) for access in MYSQL_MAIN)])
def test_a_take_of_any_key_ends_the_hold(worker: Session, run: Run) -> None:
    second = second_of(run)
    for taken in [run, second]:
        claims = hold_all(worker, second, run, second)
        worker.ok("extend")
        worker.ok("exec", run.insert("held"))
        assert run.rows()[-1] == ("held", "\n".join(claims))
        taken.take()
        assert [run.is_current(claim) for claim in claims] == [taken is second, taken is run], "the keys are sorted"
        worker.lost("extend")
        worker.lost("fail", run.insert("stale"))
        assert not run.is_locked() and not second.is_locked()
    assert len(run.rows()) == 2


@pytest.mark.parametrize("access", ["psycopg"])
def test_a_joined_key_fences_nothing(worker: Session, run: Run) -> None:
    """The defect twin."""
    worker.ok("hold", "redis", REPORT, f"{run.key},{run.key}2")
    run.take()
    worker.ok("exec", run.insert("stale"))
    assert [note for note, _ in run.rows()] == ["stale"]


@pytest.mark.parametrize("access", MAIN)
def test_a_reentry_keeps_the_claim_of_each_key(worker: Session, run: Run) -> None:
    second = second_of(run)
    claims = hold_all(worker, run, second)
    for each in [run, second]:
        assert worker.reenter(REPORT, each.key) in claims
        worker.ok("end")
    worker.ok("exec", run.insert("outer"))
    assert run.rows() == [("outer", "\n".join(claims))]


@pytest.mark.parametrize("access", [access for access in MAIN if knows_owner(access)])
def test_a_key_that_is_held_keeps_its_claim(worker: Session, run: Run) -> None:
    second = second_of(run)
    outer = worker.ok("hold", "row", REPORT, run.key)
    both = hold_all(worker, run, second)
    assert both == [outer, worker.reenter(REPORT, second.key)]
    for _ in range(2):
        worker.ok("end")
    second.take()
    worker.ok("exec", run.insert("outer"))
    assert run.rows() == [("outer", outer)]


@pytest.mark.parametrize("access", MAIN)
def test_a_failed_take_releases_the_lock(worker: Session, run: Run) -> None:
    assert "1024 bytes" in worker.expect("error", "hold", "several", REPORT, f"{run.key},{run.key * 40}")
    assert not run.is_locked()
    worker.ok("exec", run.insert("web"))
    assert run.rows() == [("web", "")]


@newer("have no end call")
@pytest.mark.parametrize("access", MAIN)
def test_a_failed_take_frees_the_keys_that_were_taken_before_it(worker: Session, run: Run) -> None:
    worker.expect("error", "hold", "several", REPORT, f"{run.key},{run.key * 40}")
    worker.lock = lock = ScriptedLock()
    worker.ok("hold", "remote-waiting", REPORT, run.key)
    assert lock.calls == ["acquire"]


@pytest.mark.parametrize("access", MAIN)
def test_all_keys_are_taken_again_if_a_rival_is_faster_for_one(worker: Session, run: Run) -> None:
    with run.connect() as former, former.transaction():
        former.execute(run.ENTER, [run.take()])
        worker.send("hold", "several", REPORT, f"{run.key},{run.key}2")
        eventually("the first take to wait", lambda: run.database.execute("select from pg_locks where locktype = 'advisory' and not granted").rowcount)
        rival = second_of(run).take()
    outcome, claims = worker.answer()
    assert outcome == "ok", claims
    assert [run.is_current(claim) for claim in [*claims.split(), rival]] == [True, True, False]
