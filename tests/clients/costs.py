"""Counts what holds cost on a guard with checked transactions, for test_cost.py, test_round_trips.py and benches/holds.py."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass

from libraries import languages
from relay import Relay, counting_relay
from session import REPORT, WORKER_OF, MySqlRun, Run, Session

SESSIONS, HOLDS = 8, 400
# Drivers prepare a statement on the server after five executions.
WARMING_ROUNDS, COUNTED_ROUNDS = 6, 4


@dataclass(frozen=True)
class AddedCost:
    """What a hold adds to a program on warm pools. All but the last are round trips."""

    transaction_of_one_write: int
    transaction_of_many_writes: int
    hold_inside_transaction: int
    each_autocommit_write: float
    each_autocommit_read: float
    new_connections: int


def open_pool(session: Session, access: str, run: Run, size: int) -> None:
    session.ok("open", access, run.port, run.database_name, size, "direct")


def round_trips(session: Session, relay: Relay, run: Run, steps: str) -> int:
    commands = {
        "hold": ("hold", "redis", REPORT, run.key),
        "write": ("exec", run.insert("counted")),
        "read": ("query", "select concat('', count(*)) from counters where run = ''"),
    }
    before = relay.round_trips
    for step in steps.split():
        session.ok(*commands.get(step, (step,)))
    return relay.round_trips - before


def added_round_trips(session: Session, relay: Relay, run: Run, steps: str) -> int:
    """Compares the best rounds, because a pool tests a connection that has been idle, as on a busy machine."""
    plain_steps = " ".join(step for step in steps.split() if step not in ("hold", "end"))
    held, plain = (min(round_trips(session, relay, run, each) for _ in range(COUNTED_ROUNDS)) for each in (steps, plain_steps))
    return held - plain


def added_cost(worker_port: int, access: str, run: Run, many_writes: int = 100) -> AddedCost:
    """The lock does not wait, so each hold reads a ticket."""
    short, inside = "hold begin write commit end", "begin write hold write end commit"
    with run.read_committed(), counting_relay(run.port) as relay, closing(Session(worker_port)) as session:
        session.ok("open", access, relay.port, run.database_name, 2, "direct")

        def connections_of(rounds: int) -> int:
            before = relay.connections
            for _ in range(rounds):
                round_trips(session, relay, run, f"{short} {inside} hold write read end")
            return relay.connections - before

        # They are counted first, because a library may close its spare connection during the long transactions.
        connections_of(WARMING_ROUNDS)
        new_connections = connections_of(COUNTED_ROUNDS)

        def added(steps: str) -> int:
            return added_round_trips(session, relay, run, steps)

        return AddedCost(
            transaction_of_one_write=added(short),
            transaction_of_many_writes=added(f"hold begin {'write ' * many_writes} commit end"),
            hold_inside_transaction=added(inside),
            each_autocommit_write=(added(f"hold {'write ' * 5} end") - added("hold write end")) / 4,
            each_autocommit_read=(added(f"hold {'read ' * 5} end") - added("hold read end")) / 4,
            new_connections=new_connections,
        )


def statements_of_short_hold(worker_port: int, access: str, run: MySqlRun) -> list[str]:
    """What MySQL receives for one read, and then a hold with two reads and a write, in autocommit mode and on warm pools."""
    read = f"select concat('', count(*)) from items where run = '{run.key}'"
    program = [("query", read), ("hold", "redis", REPORT, run.key), ("query", read), ("query", read), ("exec", run.insert("short")), ("end",)]
    with closing(Session(worker_port)) as session:
        open_pool(session, access, run, 1)
        for command in program * 2:
            session.ok(*command)

        run.server.script("truncate mysql.general_log; set global log_output = 'TABLE', global general_log = 1")
        try:
            for command in program:
                session.ok(*command)
        finally:
            run.server.query("set global general_log = 0")

    # A procedure's statements are logged with the name of its definer.
    logged = "select convert(argument using utf8mb4) from mysql.general_log where user_host like 'shop[shop]%' and command_type in ('Query', 'Execute')"
    return [statement for (statement,) in run.server.query(logged)]


def connections_for_holds(worker_port: int, access: str, run: Run, holds: int = HOLDS) -> int:
    """The connections that are opened while SESSIONS sessions with one pool of that size run the holds, each around one transaction."""

    def work(session: Session, number: int) -> None:
        for _ in range(holds // SESSIONS):
            for command in [("hold", "redis", REPORT, f"{run.key}-{number}"), ("begin",), ("exec", run.insert("held")), ("commit",), ("end",)]:
                session.ok(*command)

    with ExitStack() as stack:
        cursor = stack.enter_context(run.connect()).cursor()

        def opened() -> int:
            cursor.execute(run.CONNECTIONS)
            return int(cursor.fetchone()[-1])

        before, sessions = opened(), []
        for _ in range(SESSIONS):
            session = stack.enter_context(closing(Session(worker_port)))
            if sessions and languages()[WORKER_OF[access]].can_attach:
                session.ok("attach")
            else:
                open_pool(session, access, run, SESSIONS)
            sessions.append(session)
        with ThreadPoolExecutor(SESSIONS) as threads:
            list(threads.map(work, sessions, range(SESSIONS)))
        return opened() - before
