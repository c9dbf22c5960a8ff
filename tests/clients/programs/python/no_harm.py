"""A take does not wait for a pool. Outside a hold, and with fencing off, the drivers behave as without the library."""

# The drivers have no common type.
# ruff: noqa: ANN401

import asyncio
import functools
import gc
import inspect
import io
import threading
import unittest
import weakref
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext
from typing import Any

import asyncpg
import fencedlock.asyncpg
import fencedlock.mysql
import fencedlock.psycopg
import fencedlock.psycopg2
import fencedlock.sqlalchemy
import MySQLdb
import psycopg
import psycopg2.extras
import pymysql
import sqlalchemy
from guarded import ADDRESS, LOCK, MYSQL_LOGIN, URL, Guarded
from psycopg_pool import ConnectionPool
from sqlalchemy.orm import Session

Call = Callable[[Any], object]


class Pools(Guarded):
    def setUp(self) -> None:
        super().setUp()
        self.engine = sqlalchemy.create_engine(f"postgresql+psycopg://{ADDRESS}?application_name={self.key}", pool_size=3, max_overflow=2)
        self.addCleanup(self.engine.dispose)
        self.fences = fencedlock.sqlalchemy.fences(self.engine)

    def sessions(self) -> list[int]:
        return [pid for (pid,) in self.query(f"select pid from pg_stat_activity where application_name = '{self.key}'")]

    def test_requests_that_have_every_connection_can_all_hold(self) -> None:
        barrier = threading.Barrier(5)

        def request(number: int) -> None:
            with Session(self.engine) as session, session.begin():
                session.execute(sqlalchemy.text("select 1"))
                barrier.wait()
                with self.hold(str(number)):
                    session.execute(sqlalchemy.text(self.insert("request")))

        with ThreadPoolExecutor(barrier.parties) as threads:
            list(threads.map(request, range(barrier.parties)))
        self.assertEqual(len({claim for _, claim in self.rows()}), barrier.parties)

    def test_the_connection_for_takes_is_reused_replaced_and_disposed(self) -> None:
        opened: list[psycopg.Connection] = []
        sqlalchemy.event.listen(self.engine, "connect", lambda connection, _entry: opened.append(connection))
        with self.hold() as hold:
            hold.extend()
            (pid,) = self.sessions()
            self.query(f"select pg_terminate_backend({pid}, 60000)")
            hold.extend()
        self.engine.dispose()
        self.assertEqual([connection.closed for connection in opened], [True, True])

    def test_a_connection_beside_a_pool_is_configured_reused_and_closed_with_it(self) -> None:
        opened: list[psycopg.Connection] = []
        with ConnectionPool(URL, min_size=1, configure=lambda new: (opened.append(new), fencedlock.psycopg.install(new))) as pool:
            for _ in range(2):
                self.fences = fencedlock.psycopg.fences(pool.connection)
                with pool.connection() as database, self.hold():
                    database.execute(self.insert("held"))
            self.assertNotIn("requests_errors", pool.get_stats())
        self.assertEqual([connection.closed for connection in opened], [True, True])

    def test_a_connection_beside_a_pool_of_asyncpg_is_closed_with_it(self) -> None:
        async def remember(connection: asyncpg.Connection) -> None:
            opened.append(connection)

        async def work() -> list[bool]:
            async with asyncpg.create_pool(URL, min_size=1, max_size=1, init=remember, connection_class=fencedlock.asyncpg.Connection) as pool:
                for _ in range(2):
                    async with pool.acquire() as database, fencedlock.asyncpg.fences(pool.acquire).hold(LOCK, self.key, asyncio.Lock()):
                        await database.execute(self.insert("held"))
            return [connection.is_closed() for connection in opened]

        opened: list[asyncpg.Connection] = []
        self.assertEqual(asyncio.run(work()), [True, True])

    def test_the_connection_of_a_function_is_kept_and_a_lent_one_is_returned_as_it_was(self) -> None:
        def connect() -> Any:
            opened.append(psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection))
            return opened[-1]

        opened: list[Any] = []
        lent = self.enterContext(closing(connect()))
        for function in [lambda: closing(connect()), lambda: lent]:
            self.fences = fencedlock.psycopg2.fences(function)
            with self.hold() as hold:
                hold.extend()
            self.fences.close()
        self.assertEqual(([bool(connection.closed) for connection in opened], lent.autocommit), ([False, True], False))

    def test_each_event_loop_gets_its_own_connection(self) -> None:
        async def work() -> None:
            async with fences.hold(LOCK, self.key, asyncio.Lock()) as hold:
                await hold.aextend()

        fences = fencedlock.psycopg.async_fences(lambda: psycopg.AsyncConnection.connect(URL, cursor_factory=fencedlock.psycopg.AsyncCursor))
        self.addCleanup(fences.close)
        for _ in range(2):
            asyncio.run(work())
        self.assertRaisesRegex(fencedlock.FencingError, "async with", fences.hold(LOCK, self.key, threading.Lock()).__enter__)


async def outcome(call: Call, connection: object) -> str:
    try:
        result = call(connection)
        return repr(await result if inspect.isawaitable(result) else result)
    except Exception as error:
        return repr(error)


def fetch(cursor: Any, statement: str) -> object:
    cursor.execute(statement)
    return type(cursor).__name__, cursor.rowcount, cursor.description and list(cursor.fetchall())


def after_close(connection: Any) -> object:
    cursor = connection.cursor()
    connection.close()
    return cursor.execute("select 1")


STATEMENTS = ["create temporary table t (n int)", "insert into t values (1), (2)", "begin", "select * from t", "missing", "rollback", "commit"]
CURSOR_CALLS: list[Call] = [lambda connection, statement=statement: fetch(connection.cursor(), statement) for statement in STATEMENTS]


class Unchanged(Guarded, unittest.IsolatedAsyncioTestCase):
    async def assert_same(self, plain: Callable[[], Any], fenced: Callable[[], Any], calls: list[Call]) -> None:
        """The last call closes the connection."""

        async def outcomes(connect: Callable[[], Any]) -> list[str]:
            connection = await opening if inspect.isawaitable(opening := connect()) else opening
            return [await outcome(call, connection) for call in calls]

        expected = await outcomes(plain)
        self.assertEqual(await outcomes(fenced), expected)
        off = fencedlock.psycopg.fences(lambda: self.connect(cursor_factory=fencedlock.psycopg.Cursor), fencing="off")
        with off.hold("test/none", "", nullcontext()):
            self.assertEqual(await outcomes(fenced), expected)

    async def test_psycopg(self) -> None:
        calls = [*CURSOR_CALLS, lambda c: list(c.cursor().stream(query="select 1")), lambda c: c.execute("select 1; commit; vacuum t"), after_close]
        await self.assert_same(lambda: self.connect(autocommit=True), lambda: self.connect(autocommit=True, cursor_factory=fencedlock.psycopg.Cursor), calls)

    async def test_psycopg2(self) -> None:
        def installed() -> Any:
            connection = psycopg2.connect(URL, cursor_factory=function)
            fencedlock.psycopg2.install(connection)
            return connection

        function = functools.partial(psycopg2.extras.DictCursor)
        calls = [
            *CURSOR_CALLS,
            lambda c: c.cursor().copy_expert(sql="copy (select 1) to stdout", file=io.StringIO()),
            lambda c: fetch(c.cursor(cursor_factory=function), "select 1"),
            lambda c: fetch(c.cursor("named"), "select 1"),
            after_close,
        ]
        await self.assert_same(lambda: psycopg2.connect(URL), lambda: psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection), calls)
        await self.assert_same(lambda: psycopg2.connect(URL, cursor_factory=function), installed, calls)
        with closing(installed()) as connection, self.assertRaisesRegex(fencedlock.FencingError, "needs a class"), self.hold():
            connection.cursor()

    async def test_asyncpg(self) -> None:
        calls: list[Call] = [lambda c, statement=statement: c.execute(statement) for statement in [*STATEMENTS, "BEGIN", "COMMIT"]]
        calls += [lambda c: c.fetch(query="select 1"), lambda c: c.cursor("select 1"), lambda c: c.reset(timeout=60), lambda c: c.close()]
        await self.assert_same(lambda: asyncpg.connect(URL), lambda: asyncpg.connect(URL, connection_class=fencedlock.asyncpg.Connection), calls)

    async def test_mysql(self) -> None:
        for connect, query, autocommit in [(functools.partial(pymysql.connect, ssl_disabled=True), "sql", "value"), (MySQLdb.connect, "query", "on")]:
            plain = functools.partial(connect, **MYSQL_LOGIN)
            calls = [
                *CURSOR_CALLS,
                lambda c, name=query: c.query(**{name: b"do 1"}),
                lambda c, name=autocommit: c.autocommit(**{name: True}),
                lambda c: [fetch(c.cursor(), statement) for statement in ["insert into t values (3)", "select row_count()", "show warnings"]],
                after_close,
            ]
            await self.assert_same(plain, lambda plain=plain: fencedlock.mysql.install(plain()), calls)

    def test_a_dropped_mysql_connection_is_closed_at_once(self) -> None:
        gc.disable()
        self.addCleanup(gc.enable)
        connection = fencedlock.mysql.install(MySQLdb.connect(**MYSQL_LOGIN))
        connection.query("do 1")
        reference = weakref.ref(connection)
        del connection
        self.assertIsNone(reference())


unittest.main()
