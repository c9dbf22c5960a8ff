"""On MySQL, `enter` leaves the claim on the server connection, so a multiplexing proxy must first be made to pin that (docs/libraries.md)."""

from collections.abc import Callable, Iterator
from contextlib import closing

import fixtures
import pymysql
import pytest
from libraries import RELEASE, Libraries
from multiplexer import Multiplexer, multiplexer
from servers import MySql
from session import MYSQL_LANGUAGES, REPORT, MySqlRun, Session, message
from test_node import run_check_tests
from test_scenarios import hold

pytestmark = [pytest.mark.on_mysql, pytest.mark.skipif(RELEASE is not None, reason="the last release's libraries pin no connection")]
access = fixtures.only_mysql


@pytest.fixture
def run(checked_mysql: MySql, redis_ports: list[int]) -> MySqlRun:
    return MySqlRun(checked_mysql, redis_ports)


@pytest.fixture
def proxy(run: MySqlRun) -> Iterator[Multiplexer]:
    with multiplexer(run.server.port) as report:
        yield report


def open_session(port: int, access: str, proxy: Multiplexer) -> Session:
    session = Session(port)
    session.ok("open", access, proxy.port, "shop", 1, "direct")
    return session


def call_directly(proxy: Multiplexer, *statements: str) -> None:
    with pymysql.connect(host="127.0.0.1", port=proxy.port, user="shop", autocommit=True, ssl_disabled=True) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        # The proxy examines a call before it relays the next statement.
        cursor.execute("do 0")


@pytest.mark.core
@pytest.mark.parametrize("steps", ["hold write", "hold begin write commit", "hold begin read write commit", "begin write hold write end commit"])
def test_no_other_client_can_get_the_claim(worker_port: Callable[[str], int], access: str, proxy: Multiplexer, run: MySqlRun, steps: str) -> None:
    commands = {"hold": ("hold", "redis", REPORT, run.key), "read": ("query", "select concat('', count(*)) from items"), "write": ("exec", run.insert("row"))}
    with run.read_committed(), closing(open_session(worker_port(MYSQL_LANGUAGES[access]), access, proxy)) as worker:
        for step in steps.split():
            worker.ok(*commands.get(step, (step,)))

    assert (len(run.rows()), proxy.leaks) == (steps.count("write"), [])
    assert run.is_current(run.rows()[-1][1])


def test_no_other_client_can_get_a_refused_claim(worker_port: Callable[[str], int], access: str, proxy: Multiplexer, run: MySqlRun) -> None:
    with closing(open_session(worker_port(MYSQL_LANGUAGES[access]), access, proxy)) as worker:
        hold(worker, run)
        run.take()
        worker.lost("exec", run.insert("stale"))
    assert (run.rows(), proxy.leaks) == ([], [])


@pytest.mark.everywhere
def test_the_probe_of_fencing_off_leaves_no_claim(libraries: Libraries, access: str, proxy: Multiplexer, run: MySqlRun, redis_ports: list[int]) -> None:
    environment = {"FENCEDLOCK_FENCING": "off", "REDIS_PORTS": str(redis_ports[0])}
    with libraries.worker(MYSQL_LANGUAGES[access], environment) as port, closing(open_session(port, access, proxy)) as worker:
        assert message("off_refused", lock=REPORT) in worker.expect("error", "hold", "redis", REPORT, run.key)
    assert proxy.leaks == []


def test_node_leaves_no_claim(libraries: Libraries, proxy: Multiplexer) -> None:
    run_check_tests(libraries.directory, f"mysql://shop@127.0.0.1:{proxy.port}/shop", "mysql2", "checked")
    assert proxy.leaks == []


@pytest.mark.everywhere
def test_a_connection_that_carries_no_claim_stays_shared(worker_port: Callable[[str], int], access: str, proxy: Multiplexer, run: MySqlRun) -> None:
    with closing(open_session(worker_port(MYSQL_LANGUAGES[access]), access, proxy)) as worker:
        hold(worker, run)
        worker.ok("end")
        worker.ok("exec", run.insert("web"))
    assert (proxy.pinned_connections, proxy.leaks) == (0, [])


@pytest.mark.core
def test_enter_leaks_the_claim_unless_a_set_precedes_it(proxy: Multiplexer, run: MySqlRun) -> None:
    """A client without a library, and then its defect twin."""
    enter = f"call fencedlock.enter('{run.take()}')"
    call_directly(proxy, "set @fencedlock_claim = null", "begin", enter, "commit")
    assert proxy.leaks == []

    call_directly(proxy, "begin", enter, "commit")
    assert proxy.leaks == [enter.encode()]


def test_what_a_take_leaves_on_its_connection_is_no_claim(mysql: MySql, redis_ports: list[int]) -> None:
    """Another client inherits only the mark that the claim is fresh, which is true of every later transaction there."""
    run = MySqlRun(mysql, redis_ports)
    with run.connect() as connection, connection.cursor() as cursor:
        cursor.execute("call fencedlock.ticket(%s)", [REPORT])
        cursor.execute("call fencedlock.take_checked(%s, %s, %s)", [REPORT, cursor.fetchone()[0], run.key])
        cursor.execute(run.insert("while current"))
        run.take()
        cursor.execute(run.insert("after a takeover"))
    assert run.rows() == [("while current", ""), ("after a takeover", "")]
