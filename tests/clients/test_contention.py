"""Healthy programs that compete for one key have the results of the plain lock: no update is lost, and a fair lock stays fair."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import fixtures
import pytest
from harm import assert_no_harm
from libraries import RELEASE
from remote_lock import FairLock, ScriptedLock
from servers import eventually
from session import LANGUAGES, REPORT, Run, Session, newer
from test_scenarios import Connect, hold

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard
access = fixtures.every_server

SESSIONS, ROUNDS = 4, 5


class Counter:
    """A row that workers read and then write, so that only the lock keeps their updates."""

    def __init__(self, run: Run, worker: Session, name: str = "") -> None:
        # On MySQL, the column is as long as the key.
        key = name + run.key[len(name) :]
        self._row = f"run = '{key}'"
        self.increment = f"update counters set n = n + 1 where {self._row}"
        worker.ok("exec", f"insert into counters values ('{key}', 0)")

    def read(self) -> tuple[str, str]:
        return "query", f"select concat('', n) from counters where {self._row}"

    def write_after(self, value: str) -> tuple[str, str]:
        return "exec", f"update counters set n = {int(value) + 1} where {self._row}"


def together(work: Callable[[Session], int], workers: list[Session]) -> int:
    with ThreadPoolExecutor(len(workers)) as threads:
        return sum(threads.map(work, workers))


def is_held(worker: Session, run: Run, other_outcomes: tuple[str, ...] = ("busy",)) -> bool:
    outcome, value = worker.attempt("hold", "redis", REPORT, run.key)
    assert outcome in ("ok", *other_outcomes), value
    return outcome == "ok"


@pytest.mark.core
def test_workers_that_try_a_lock_lose_no_update(connect: Connect, run: Run) -> None:
    workers = [connect() for _ in range(SESSIONS)]
    plain, held = Counter(run, workers[0], "plain"), Counter(run, workers[0], "held")

    def with_plain_lock(worker: Session) -> int:
        for _ in range(ROUNDS):
            eventually("the lock", lambda: run.redis[0].set(run.key, "plain", nx=True))
            worker.ok(*plain.write_after(worker.ok(*plain.read())))
            run.redis[0].delete(run.key)
        return ROUNDS

    def with_hold(worker: Session) -> int:
        for _ in range(ROUNDS):
            eventually("the lock", lambda: is_held(worker, run))
            worker.ok(*held.write_after(worker.ok(*held.read())))
            worker.ok("end")
        return ROUNDS

    updates = together(with_plain_lock, workers)
    together(with_hold, workers)
    assert_no_harm(workers[0].ok(*held.read()), workers[0].ok(*plain.read()))
    assert workers[0].ok(*held.read()) == str(updates)


@pytest.mark.everywhere
def test_workers_whose_locks_expire_lose_no_update(connect: Connect, run: Run) -> None:
    """The first owner stalls after its read in every other round, until its lock has expired and another worker has written."""
    workers = [connect() for _ in range(SESSIONS)]
    counter = Counter(run, workers[0])
    running, updates = set(workers), []

    def stall() -> None:
        before = len(updates)
        run.expire()
        eventually("another update", lambda: len(updates) > before or len(running) < 2)

    def work(worker: Session) -> int:
        refusals = 0
        for number in range(ROUNDS):
            if number or worker is not workers[0]:
                # The lock may expire before the hold has begun.
                eventually("the lock", lambda: is_held(worker, run, ("busy", "error")))
            outcome, value = worker.attempt(*counter.read())
            if outcome == "ok" and worker is workers[0] and number % 2 == 0:
                stall()
            if outcome == "ok":
                outcome, value = worker.attempt(*counter.write_after(value))
            assert outcome in ("ok", "lost"), value

            updates.extend([worker] * (outcome == "ok"))
            refusals += outcome == "lost"
            worker.attempt("end")
        running.remove(worker)
        return refusals

    hold(workers[0], run)
    refusals = together(work, workers)
    assert refusals > 0
    assert int(workers[0].ok(*counter.read())) == len(updates) == SESSIONS * ROUNDS - refusals


@pytest.mark.core
@pytest.mark.harmed_by_release("go", "node", reason="a task that has inherited a hold skips the lock")
def test_a_follow_up_that_needs_the_same_lock_loses_no_update(worker: Session, run: Run) -> None:
    """The plain lock is busy for the follow-up, which tries again after the job."""
    counter = Counter(run, worker)
    follow_up = ("spawn-hold", "redis", REPORT, run.key, counter.increment)
    hold(worker, run)
    value = worker.ok(*counter.read())
    worker.ok(*follow_up)
    outcome, _ = worker.attempt("join")
    worker.ok(*counter.write_after(value))
    worker.ok("end")

    if outcome == "busy":
        worker.ok(*follow_up)
        worker.ok("join")
    assert_no_harm((outcome, worker.ok(*counter.read())), ("busy", "2"))


def take_turns(workers: list[Session], run: Run, has_hold: bool) -> tuple[list[int], int, str]:
    """Returns the order of the workers' turns, the lock's acquisitions, and the counter. A turn ends when all other workers wait."""
    lock, turns = FairLock(), []
    counter = Counter(run, workers[0], "held" if has_hold else "plain")

    def work(number: int) -> None:
        worker = workers[number]
        worker.lock = lock
        for _ in range(ROUNDS):
            worker.ok("hold", "remote-waiting", REPORT, run.key) if has_hold else lock.acquire()
            turns.append(number)
            worker.ok(*counter.write_after(worker.ok(*counter.read())))
            eventually("the others to wait", lambda: len(lock.queue) == min(SESSIONS, SESSIONS * ROUNDS - len(turns) + 1))
            worker.ok("end") if has_hold else lock.release()

    with ThreadPoolExecutor(SESSIONS) as threads:
        lock.acquire()
        results = []
        for number in range(SESSIONS):
            results.append(threads.submit(work, number))
            eventually("the worker to wait", lambda: len(lock.queue) == len(results) + 1)
        lock.release()
    for result in results:
        result.result()
    return turns, lock.acquisitions - 1, workers[0].ok(*counter.read())


@newer("have workers without a fair lock")
@pytest.mark.core
def test_a_fair_lock_keeps_its_order(connect: Connect, run: Run) -> None:
    workers = [connect() for _ in range(SESSIONS)]
    plain = take_turns(workers, run, has_hold=False)
    assert plain == ([*range(SESSIONS)] * ROUNDS, SESSIONS * ROUNDS, str(SESSIONS * ROUNDS))
    assert_no_harm(take_turns(workers, run, has_hold=True), plain)


def acquisitions_of_waiting_lock(worker: Session, run: Run, meanwhile: Callable[[], object]) -> int:
    worker.lock = lock = ScriptedLock(meanwhile=meanwhile)
    worker.ok("hold", "remote-waiting", REPORT, run.key)
    return lock.calls.count("acquire")


def acquisitions_of_blocked_row(worker: Session, run: Run, meanwhile: Callable[[], object]) -> int:
    """The last release's workers have no lock that waits, so an uncommitted row makes theirs wait. Each acquisition draws a token."""
    (before,) = run.database.execute("select nextval('tokens')").fetchone()
    with run.connect() as owner, owner.transaction(force_rollback=True):
        owner.execute("insert into locks values (%s, 'predecessor')", [run.key])
        worker.send("hold", "row", REPORT, run.key)
        eventually("the worker to wait", run.lock_waits)
        meanwhile()
    assert worker.answer()[0] == "ok"
    return run.database.execute("select nextval('tokens')").fetchone()[0] - before - 1


@pytest.mark.everywhere
@pytest.mark.harmed_by_release(reason="a worker that has waited for its turn joins the queue again")
def test_a_waiting_lock_is_acquired_once(connect: Connect, run: Run, access: str) -> None:
    if RELEASE and access not in LANGUAGES:
        pytest.skip("the last release's workers have no lock that can wait on MySQL")
    worker, predecessor = connect(), connect()

    def earlier_turn() -> None:
        hold(predecessor, run)
        predecessor.ok("exec", run.insert("predecessor"))
        predecessor.ok("end")

    acquisitions = acquisitions_of_blocked_row if RELEASE else acquisitions_of_waiting_lock
    assert_no_harm(acquisitions(worker, run, earlier_turn), 1)
