"""A hold never stalls the other clients of a PgBouncer whose server connections are all in use."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import fixtures
import psycopg
import pytest
import servers
from harm import assert_no_harm
from libraries import RELEASE
from servers import Postgres, eventually
from session import REPORT, WORKER_OF, Run, Session, message, newer
from test_scenarios import hold

pytestmark = pytest.mark.parametrize("route", ["direct"])
guard = fixtures.checked_guard

# PgBouncer fails a client that has waited so long for a server connection.
WAIT_SECONDS = 25
# More than the libraries' time limit.
LONG_SECONDS = 3
Open = Callable[..., Session]


@pytest.fixture
def pooler(directory: Path, postgres: Postgres, run: Run) -> Iterator[int]:
    """The port of a PgBouncer with one server connection."""
    (directory / run.key).mkdir()
    with servers.pgbouncer(directory / run.key, postgres, pool_size=1, query_wait_timeout=WAIT_SECONDS) as port:
        yield port


@pytest.fixture
def open_pooled(access: str, route: str, pooler: int, worker_port: Callable[[str], int]) -> Iterator[Open]:
    """Opens sessions behind the pooler, optionally with the port of the separate address."""
    with ExitStack() as stack:

        def open_session(*take_port: int) -> Session:
            session = stack.enter_context(closing(Session(worker_port(WORKER_OF[access]))))
            session.ok("open", access, pooler, "checked", 3, "pgbouncer", *take_port)
            return session

        yield open_session


def client_of(pooler: int, database: str = "checked") -> psycopg.Connection:
    return psycopg.connect(f"postgresql://shop:shop@127.0.0.1:{pooler}/{database}?sslmode=disable", autocommit=True, cursor_factory=psycopg.ClientCursor)


def longest_wait(pooler: int) -> int:
    """In seconds, among the clients that wait now."""
    with client_of(pooler, "pgbouncer") as console:
        return max(pool["maxwait"] for pool in psycopg.ClientCursor(console, row_factory=psycopg.rows.dict_row).execute("show pools"))


def begin_request(worker: Session, run: Run) -> None:
    """Its transaction keeps a server connection."""
    worker.ok("begin")
    worker.ok("exec", run.insert("request"))


@pytest.mark.core
@pytest.mark.harmed_by_release(reason="a hold waits for a second server connection while its transaction has the last one")
def test_a_hold_that_gets_no_connection_fails_before_a_bystander_does(open_pooled: Open, pooler: int, run: Run, access: str) -> None:
    if RELEASE and access == "sql-pq":
        pytest.skip("with lib/pq, the last release's hold does not answer within the tests' time limit")
    worker = open_pooled()
    begin_request(worker, run)
    with closing(client_of(pooler)) as bystander:
        bystander.pgconn.send_query(b"select 1")
        outcome, value = worker.attempt("hold", "redis", REPORT, run.key)
        if outcome != "ok":
            worker.attempt("rollback")
        assert_no_harm(bystander.pgconn.get_result().error_message, b"")
    assert (outcome, run.is_locked()) == ("error", False)
    assert message("no_connection", lock=REPORT) in value

    for _ in range(3):
        hold(worker, run)
        worker.ok("exec", run.insert("outside a transaction"))
        worker.ok("end")
    assert run.notes() == ["outside a transaction"] * 3


@newer("have no separate address in their workers")
@pytest.mark.core
def test_a_separate_address_serves_each_call(open_pooled: Open, postgres: Postgres, run: Run) -> None:
    worker = open_pooled(postgres.port)
    begin_request(worker, run)
    claim = hold(worker, run)
    worker.ok("exec", run.insert("held"))
    worker.ok("end")
    worker.ok("commit")
    assert run.rows() == [("request", ""), ("held", claim)]

    begin_request(worker, run)
    hold(worker, run)
    run.take()
    worker.lost("end")


@newer("have no separate address in their workers")
@pytest.mark.everywhere
def test_an_end_that_gets_no_connection_lets_the_transaction_commit(access: str, route: str, pooler: int, run: Run, worker_port: Callable[[str], int]) -> None:
    """Only the hold's own calls go through the pooler, so that it can fill during the hold."""
    with closing(Session(worker_port(WORKER_OF[access]))) as worker, client_of(pooler) as bystander, closing(client_of(pooler)) as queued:
        worker.ok("open", access, run.port, "checked", 3, "pgbouncer", pooler)
        begin_request(worker, run)
        claim = hold(worker, run)
        worker.ok("exec", run.insert("held"))
        with bystander.transaction():
            queued.pgconn.send_query(b"select 1")
            worker.ok("end")
        assert queued.pgconn.get_result().error_message == b"", "the end has waited longer than the pooler lets a client wait"
        worker.ok("commit")
    assert (run.rows(), run.is_locked()) == ([("request", ""), ("held", claim)], False)


@pytest.mark.everywhere
def test_a_hold_outside_a_transaction_waits_for_a_connection(open_pooled: Open, pooler: int, run: Run) -> None:
    worker = open_pooled()
    # HikariCP 4 gives its first connection only one second to answer.
    worker.ok("query", "select 'connected'")
    with client_of(pooler) as bystander, bystander.transaction():
        worker.send("hold", "redis", REPORT, run.key)
        eventually("the hold to wait", lambda: longest_wait(pooler) >= LONG_SECONDS)
    outcome, claim = worker.answer()
    assert outcome == "ok" and run.is_current(claim), claim


@pytest.mark.everywhere
def test_the_time_limit_spares_a_take_that_waits_for_a_former_owner(worker: Session, run: Run) -> None:
    begin_request(worker, run)
    waiting = f"select from pg_stat_activity where wait_event = 'advisory' and query_start < clock_timestamp() - interval '{LONG_SECONDS} s'"
    with run.connect() as former, former.transaction():
        former.execute(run.ENTER, [run.take()])
        worker.send("hold", "redis", REPORT, run.key)
        eventually("the take to wait", lambda: run.database.execute(waiting).rowcount)
    outcome, claim = worker.answer()
    assert outcome == "ok" and run.is_current(claim), claim


def answer_slowly(worker: Session, run: Run, table: str, *command: str) -> str:
    """Runs a command while the guards' tables of this kind accept no write for longer than the time limit, as on a slow server."""
    tables = "select string_agg(oid::regclass::text, ', ') from pg_class where relnamespace = 'fencedlock'::regnamespace and relkind = 'r' and relname ~ %s"
    waiting = f"select from pg_stat_activity where %s = any(pg_blocking_pids(pid)) and query_start < clock_timestamp() - interval '{LONG_SECONDS} s'"
    with ThreadPoolExecutor(1) as thread, run.connect("postgres") as blocker, blocker.transaction():
        blocker.execute(f"lock table {blocker.execute(tables, [f'{table}$']).fetchone()[0]} in share mode")
        answer = thread.submit(worker.ok, *command)
        eventually("the call to wait", lambda: answer.done() or run.database.execute(waiting, [blocker.info.backend_pid]).rowcount)
        assert not answer.done(), f"{command[0]} did not wait for the server: {answer.exception()}"
    return answer.result()


@newer("record no end of a hold")
@pytest.mark.parametrize("is_warm", [pytest.param(False, marks=pytest.mark.everywhere), True], ids=["first hold", "later hold"])
def test_the_time_limit_spares_a_direct_connection_to_a_slow_server(worker: Session, run: Run, is_warm: bool) -> None:
    if is_warm:
        hold(worker, run)
        worker.ok("end")

    begin_request(worker, run)
    claim = answer_slowly(worker, run, "keys", "hold", "redis", REPORT, run.key)
    worker.ok("exec", run.insert("held"))
    answer_slowly(worker, run, "ended", "end")
    worker.ok("commit")
    assert (run.rows(), run.is_locked()) == ([("request", ""), ("held", claim)], False)
