"""Former owners write while other holds and plain requests use the same pool. Sequential tests cannot show a claim that goes to the wrong statement."""

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from libraries import ALL, languages
from session import LANGUAGES, MAIN, MYSQL_LANGUAGES, MYSQL_MAIN, REPORT, WORKER_OF, Run, Session
from test_scenarios import Connect

FORMER_OWNERS = 4
STALE_WRITES = 1000 if ALL else 64


def case(access: str, route: str, guard: str) -> object:
    """By default, triggers get only the first integrations. The rows record their claims on both kinds of guard."""
    is_slow = route == "pgbouncer" or (guard == "triggers" and access not in MAIN + MYSQL_MAIN)
    return pytest.param(access, route, guard, marks=[pytest.mark.slow] * is_slow + [pytest.mark.on_mysql] * (access in MYSQL_LANGUAGES))


ROUTES = [*itertools.product([*LANGUAGES, *MYSQL_LANGUAGES], ["direct"]), *itertools.product(LANGUAGES, ["pgbouncer"])]
# Concurrent statements in autocommit mode fail there without the library too.
BROKEN_ROUTE = ("sqlalchemy-asyncpg-oldest", "pgbouncer")
CASES = [case(access, route, guard) for access, route in ROUTES if (access, route) != BROKEN_ROUTE for guard in ["triggers", "checked"]]


@pytest.fixture
def attach(connect: Connect, access: str, worker_port: Callable[[str], int]) -> Iterator[Callable[[], Session]]:
    """Opens sessions that share one pool, if the worker can do that."""
    if not languages()[WORKER_OF[access]].can_attach:
        yield connect
        return
    connect()
    with ExitStack() as stack:

        def attach_session() -> Session:
            session = stack.enter_context(closing(Session(worker_port(WORKER_OF[access]))))
            session.ok("attach")
            return session

        yield attach_session


def write_stale(session: Session, commands: list[tuple[str, ...]], count: int) -> None:
    """Uses each way to write in turn, alternately with and without a transaction."""
    ways = itertools.cycle(itertools.product(commands, [session.lost, session.lost_in_transaction]))
    for command, refuse in itertools.islice(ways, count):
        refuse(*command)


def write_twice(session: Session, statement: str) -> None:
    session.ok("exec", statement)
    session.ok("begin")
    session.ok("exec", statement)
    session.ok("commit")


@pytest.mark.parametrize(("access", "route", "guard"), CASES)
def test_no_stale_write_lands_and_no_bystander_fails(attach: Callable[[], Session], run: Run, access: str) -> None:
    """A bystander's note is the claim that its row must arrive with."""
    former_owners = [attach() for _ in range(FORMER_OWNERS)]
    for session in former_owners:
        session.ok("hold", "redis", REPORT, run.key)
        run.expire()
    run.take()

    def own(session: Session, number: int) -> None:
        write_twice(session, run.insert(session.ok("hold", "redis", REPORT, f"{run.key}-{number}")))
        session.ok("end")

    def request(session: Session, _number: int) -> None:
        write_twice(session, run.insert(""))

    done = threading.Event()

    def repeat(work: Callable[[Session, int], None], session: Session, number: int) -> int:
        rounds = 0
        while not (rounds and done.is_set()):
            work(session, number)
            rounds += 1
        return rounds

    bystanders = [(work, attach(), number) for number, work in enumerate([own, own, request])]
    with ThreadPoolExecutor(FORMER_OWNERS + len(bystanders)) as threads:
        traffic = [threads.submit(repeat, *bystander) for bystander in bystanders]
        try:
            for stale in [threads.submit(write_stale, session, run.writes(access), STALE_WRITES // FORMER_OWNERS) for session in former_owners]:
                stale.result()
        finally:
            done.set()
    rounds, rows = sum(bystander.result() for bystander in traffic), run.rows()
    assert [(note, claim) for note, claim in rows if note != claim] == []
    assert len(rows) == 2 * rounds
