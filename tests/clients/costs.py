"""Counts what holds cost on a guard with checked transactions, for test_cost.py and benches/holds.py."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

from libraries import languages
from session import REPORT, WORKER_OF, MySqlRun, Run, Session

SESSIONS, HOLDS = 8, 400


def open_pool(session: Session, access: str, run: Run, size: int) -> None:
    server = (run.server.port, "shop") if isinstance(run, MySqlRun) else (run.database.info.port, run.database.info.dbname)
    session.ok("open", access, *server, size, "direct")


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
