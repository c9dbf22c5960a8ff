"""While nobody loses a lock, a hold behaves like the plain lock (docs/development/design.md, The rule of a hold).

Each program runs with the plain lock, with a hold, and with fencing off. A successor takes the key as soon as the last hold of it has ended.
The program then runs once for each point at which its hold can be lost, and no later work of that hold may land.
"""

import functools
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass

import fixtures
import pytest
from libraries import RELEASE, Libraries
from servers import eventually
from session import PROTOCOL, REPORT, WORKER_OF, MySqlRun, Run, Session
from test_protocol import encode
from test_scenarios import Connect

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.each_of(["checked", "triggers"])
access = fixtures.without_starter


@dataclass(frozen=True)
class Program:
    """Its steps are those of `Player.commands`. The hold of the key is `hold`, `hold-again` re-enters it, and `hold-other` has another key."""

    steps: str
    # True if a transaction that has written in the hold outlasts it. The successor then waits for that transaction.
    delays_successor: bool = False
    # False if it differs on a guard without checked transactions, where a transaction keeps the claim of its reads.
    works_with_triggers: bool = True
    # The notes of the rows that are no work of the hold, and so may follow its loss.
    unrelated: tuple[str, ...] = ()


PROGRAMS = {
    "autocommit": Program("hold read write:first write:second end write:web", unrelated=("web",)),
    "a transaction in the hold": Program("hold begin read write:work commit end begin write:web commit", unrelated=("web",)),
    "a batch": Program("hold begin read batch:work commit end batch:web", unrelated=("web",)),
    "a prepared statement": Program("hold prepare:work run end"),
    "a function that writes": Program("hold begin read function:work commit end"),
    "a view that writes": Program("hold begin view read commit end"),
    "a background task": Program("hold write:work spawn:late end join"),
    "an outer transaction that writes": Program("begin hold read write:work end write:after commit", delays_successor=True),
    "an outer transaction that calls a function": Program("begin hold function:work end commit", delays_successor=True),
    "an outer transaction that reads": Program("begin hold read end write:after commit", works_with_triggers=False),
    "an outer transaction that has written before": Program("begin write:before hold read end read write:after commit", works_with_triggers=False),
    "a nested transaction": Program("begin hold savepoint read undo read end write:after commit", works_with_triggers=False),
    "a nested hold of the key": Program("begin hold hold-again read end read end write:after commit", works_with_triggers=False),
    "one key held twice": Program("begin hold read end hold read write:work end commit", delays_successor=True, works_with_triggers=False),
    "two keys in turn": Program("begin hold read end hold-other write:other end write:after commit", works_with_triggers=False),
}


@dataclass(frozen=True)
class Result:
    failures: list[str]
    notes: list[str]
    has_successor_waited: bool = False


class Player:
    """Plays one program with a new key. `lock` is the FencedLock of its holds, or None for the plain lock."""

    def __init__(self, worker: Session, run: Run, lock: str | None) -> None:
        self.worker, self.run, self.lock = worker, run, lock
        self.take: Future[str] | None = None
        self.failures: list[str] = []
        run.key = uuid.uuid4().hex

    def commands(self, note: str) -> dict[str, tuple[str, ...]]:
        run = self.run
        return {
            "hold": ("hold", "redis", self.lock, run.key),
            "hold-again": ("hold", "redis" if RELEASE else "remote-reentrant", self.lock, run.key),
            "hold-other": ("hold", "redis", self.lock, run.key + "2"),
            "read": ("query", f"select concat('', count(*)) from items where run = '{run.key}'"),
            "write": ("exec", run.insert(note)),
            "batch": ("batch", run.insert(note)),
            "prepare": ("prepare", run.insert(note)),
            "function": ("query", f"select add_note('{run.key}', '{note}')"),
            "view": ("query", f"select note from writing_{run.key}"),
            "spawn": ("spawn", run.insert(note)),
            "savepoint": ("exec", "savepoint inner_work"),
            "undo": ("exec", "rollback to savepoint inner_work"),
        }

    def play(self, steps: list[str], before: Callable[[int], None]) -> None:
        """Goes on after an error, as careless code does. A transaction that could not begin is left out."""
        if "view" in steps:
            with self.run.connect() as connection, connection.cursor() as cursor:
                cursor.execute(f"create view writing_{self.run.key} as select add_note('{self.run.key}', 'view') as note")

        is_skipping = False
        for index, step in enumerate(steps):
            before(index)
            name, _, note = step.partition(":")
            if is_skipping or (self.lock is None and name in ("hold", "hold-again", "hold-other", "end")):
                is_skipping = is_skipping and name != "commit"
                continue
            outcome, value = self.worker.attempt(*self.commands(note).get(name, (name,)))
            if outcome != "ok":
                self.failures.append(f"{step}: {outcome} {value}")
                is_skipping = name == "begin"
                if name == "hold":
                    self.worker.attempt("rollback")
                    break
        before(len(steps))

    def start_successor(self) -> bool:
        """Returns True if its take waits."""
        waits, threads = self.run.lock_waits(), ThreadPoolExecutor(1)
        take = self.take = threads.submit(self.run.take_concurrently)
        threads.shutdown(wait=False)
        eventually("the take to wait or end", lambda: take.done() or self.run.lock_waits() > waits)
        return not take.done()

    def notes(self) -> list[str]:
        return [note for note, _ in self.run.rows()]


def end_of_last_hold(steps: list[str]) -> int:
    """The index of the step after which the key's lock is free for good."""
    open_holds, last = [], 0
    for index, step in enumerate(steps):
        if step.startswith("hold"):
            open_holds.append(step)
        elif step == "end" and open_holds.pop() == "hold":
            last = index
    return last


def play_healthy(connect: Connect, run: Run, program: Program, lock: str | None) -> Result:
    steps, waits = program.steps.split(), []
    with closing(connect()) as worker:
        player = Player(worker, run, lock)
        player.play(steps, lambda index: waits.append(player.start_successor()) if index == end_of_last_hold(steps) + 1 else None)
    if player.take:
        player.take.result()
    return Result(player.failures, player.notes(), any(waits))


def stale_writes(connect: Connect, run: Run, program: Program, point: int) -> list[str]:
    """Another worker takes the key before the step at `point`. The lock service does not notice, so the release reports nothing."""
    committed = []

    def lose(index: int) -> None:
        assert index != point or not player.failures
        if index == point and not player.start_successor():
            committed.append(player.notes())

    with closing(connect()) as worker:
        player = Player(worker, run, REPORT)
        player.play(program.steps.split(), lose)
    player.take.result()
    # A take that has waited came after the transaction's commit.
    return [note for before in committed for note in player.notes()[len(before) :] if note not in program.unrelated]


def points_of_loss(program: Program) -> range:
    """Those in the last hold of the key."""
    steps = program.steps.split()
    end = end_of_last_hold(steps)
    start = max(index for index in range(end) if steps[index] == "hold")
    return range(start + 1, end + 1)


@pytest.fixture(autouse=True)
def read_committed(run: Run) -> Iterator[None]:
    """At this level, a hold may begin inside a transaction."""
    with run.read_committed():
        yield


@pytest.fixture(scope="module")
def off_port(libraries: Libraries, redis_ports: list[int]) -> Iterator[Callable[[str], int]]:
    environment = {"FENCEDLOCK_FENCING": "off", "REDIS_PORTS": str(redis_ports[0])}
    with ExitStack() as stack:
        yield functools.cache(lambda language: stack.enter_context(libraries.worker(language, environment)))


def programs_for(run: Run) -> dict[str, Program]:
    return {name: program for name, program in PROGRAMS.items() if run.is_checked or program.works_with_triggers}


def differences(connect: Connect, run: Run, lock: str) -> dict[str, str]:
    """The programs whose results differ from those with the plain lock."""
    found = {}
    for name, program in programs_for(run).items():
        plain, held = (play_healthy(connect, run, program, each) for each in (None, lock))
        assert not plain.failures, (name, plain)
        if (held.failures, held.notes) != ([], plain.notes) or (held.has_successor_waited and not program.delays_successor):
            found[name] = f"{held}, not {plain}"
    return found


@pytest.mark.core
def test_a_hold_gives_the_results_of_the_plain_lock(connect: Connect, run: Run) -> None:
    assert differences(connect, run, REPORT) == {}


@pytest.mark.parametrize("guard", ["checked"])
def test_a_hold_with_defects_differs(connect: Connect, run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    """The defect twin: a task keeps its claim after the hold, and a read keeps the key until its transaction ends."""
    healthy = Player.commands

    def with_defects(player: Player, note: str) -> dict[str, tuple[str, ...]]:
        locking_read = f"select concat('', count(*)) from (select 1 from items where run = '{run.key}' for update) locked"
        defects = {"spawn": ("propagate", run.insert(note)), "read": ("query", locking_read)}
        return healthy(player, note) | (defects if player.lock else {})

    monkeypatch.setattr(Player, "commands", with_defects)
    for name in PROGRAMS.keys() - {"a background task", "an outer transaction that reads"}:
        monkeypatch.delitem(PROGRAMS, name)

    found = differences(connect, run, REPORT)
    assert "join: lost" in found["a background task"]
    assert "has_successor_waited=True" in found["an outer transaction that reads"]


@pytest.mark.everywhere
@pytest.mark.parametrize("guard", ["checked"])
def test_fencing_off_gives_the_results_of_the_plain_lock(connect: Connect, run: Run, access: str, off_port: Callable[[str], int]) -> None:
    assert differences(functools.partial(connect, port=off_port(WORKER_OF[access])), run, "test/unguarded") == {}


@pytest.mark.core
def test_no_work_of_a_lost_hold_lands(connect: Connect, run: Run) -> None:
    landed = {
        f"{name}, lost before step {point}": notes
        for name, program in programs_for(run).items()
        for point in points_of_loss(program)
        if (notes := stale_writes(connect, run, program, point))
    }
    assert landed == {}


@pytest.mark.everywhere
@pytest.mark.parametrize("guard", ["checked"])
def test_only_a_statement_that_may_write_delays_a_successor(worker: Session, run: Run) -> None:
    def is_read(sql: str) -> bool:
        player = Player(worker, run, REPORT)
        for command in [("begin",), ("hold", "redis", REPORT, run.key), ("exec-hex", encode(sql)), ("end",)]:
            worker.ok(*command)
        has_waited = player.start_successor()
        worker.ok("rollback")
        player.take.result()
        return not has_waited

    cases = PROTOCOL["reads"]["both"] + PROTOCOL["reads"]["mysql" if isinstance(run, MySqlRun) else "postgres"]
    assert [case | {"is_read": is_read(case["sql"])} for case in cases] == cases


@pytest.mark.core
@pytest.mark.parametrize("guard", ["checked"])
def test_a_former_owner_cannot_commit_a_transaction_that_has_only_read(worker: Session, run: Run) -> None:
    worker.ok("hold", "redis", REPORT, run.key)
    for is_lost in [False, True]:
        worker.ok("begin")
        worker.ok("query", "select 'read'")
        if is_lost:
            run.take()
        worker.expect("lost" if is_lost else "ok", "commit")
    worker.lost("query", "select 'read'")

    worker.end_lost_hold()
    worker.ok("exec", run.insert("web"))
    assert run.rows() == [("web", "")], "the refusal has ended the transaction"
