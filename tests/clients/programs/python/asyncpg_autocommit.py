"""A statement of asyncpg in autocommit mode, which travels with its check."""

# The driver has no type annotations.
# ruff: noqa: ANN401

import asyncio
import unittest
from collections.abc import Awaitable, Callable
from typing import Any
from unittest import mock

import asyncpg
import fencedlock.asyncpg
from fencedlock import LostOwnership
from guarded import URL, Guarded

Call = Callable[[Any], Awaitable[object]]
INSERT = "insert into items (run, note) values ($1, $2)"


async def prepared(connection: Any, method: str, query: str, *args: object) -> object:
    statement = await connection.prepare(query)
    return await getattr(statement, method)(*args), statement.get_statusmsg()


async def outcome(call: Awaitable[object]) -> str:
    try:
        return repr(await call)
    except Exception as error:
        return repr(error)


CALLS: list[Call] = [
    lambda c: c.execute("create temporary table t (n int unique deferrable initially deferred)"),
    lambda c: c.execute("insert into t values ($1)", 1),
    lambda c: c.execute("insert into t values ($1)", 1),
    lambda c: c.fetch("with added as (insert into t values ($1) returning n) select * from added", 2),
    lambda c: c.fetchrow("select * from t order by n"),
    lambda c: c.execute("alter table t add m int"),
    lambda c: c.fetchrow("select * from t order by n"),
    lambda c: prepared(c, "fetch", "update t set m = $1", 1),
    lambda c: prepared(c, "fetchrow", "select n from t order by n"),
    lambda c: prepared(c, "fetchval", "select n from t where false"),
    lambda c: c.fetchval("select 1 / $1", 0),
    lambda c: c.fetchval("select $1::int", "no number"),
    lambda c: c.fetchval("select $1::int"),
    lambda c: c.fetchval("select missing"),
    # The driver must look up this type.
    lambda c: c.fetchval("select $1::int4range[]", []),
    lambda c: c.fetchval("select length($1::text)", "x" * 1_000_000),
    lambda c: c.fetchval("select pg_sleep(60)", timeout=0.05),
    lambda c: c.fetchval("select count(*) from t"),
]


class Autocommit(Guarded, unittest.IsolatedAsyncioTestCase):
    statement_cache_size = 100

    async def open(self, kind: type = fencedlock.asyncpg.Connection) -> Any:
        connection = await asyncpg.connect(URL, connection_class=kind, statement_cache_size=self.statement_cache_size)
        self.addCleanup(connection.terminate)
        return connection

    def assert_has_no_key(self, connection: Any) -> None:
        self.assertEqual(self.query(f"select 1 from pg_locks where locktype = 'advisory' and pid = {connection.get_server_pid()}"), [])

    async def assert_refuses_a_former_owner(self, connection: Any) -> None:
        writes: list[Call] = [
            *(lambda c, name=name: getattr(c, name)(INSERT, self.key, "written") for name in ["execute", "fetch", "fetchrow", "fetchval"]),
            lambda c: prepared(c, "fetch", INSERT, self.key, "written"),
        ]
        with self.lost_hold() as hold:
            for write in writes:
                await write(connection)
            self.take()
            for write in writes:
                with self.assertRaises(LostOwnership):
                    await write(connection)
            with self.assertRaises((asyncpg.DataError, LostOwnership)):
                await connection.execute(INSERT, self.key, object())
        await connection.execute(INSERT, self.key, "web")
        self.assertEqual(self.rows(), [("written", hold.claim)] * len(writes) + [("web", "")])

    async def test_results_and_errors_are_those_of_the_driver(self) -> None:
        plain, fenced = await self.open(asyncpg.Connection), await self.open()
        expected = [await outcome(call(plain)) for call in CALLS]
        with self.hold(require_check=True):
            self.assertEqual([await outcome(call(fenced)) for call in CALLS], expected)
            self.assert_has_no_key(fenced)

    async def test_a_rejected_argument_leaves_no_transaction(self) -> None:
        connection = await self.open()
        with self.hold():
            with self.assertRaises(asyncpg.DataError):
                await connection.execute(INSERT, self.key, object())
            self.assert_has_no_key(connection)
        await connection.execute(INSERT, self.key, "web")
        self.assertEqual(self.rows(), [("web", "")])

    async def test_the_key_is_locked_during_the_statement(self) -> None:
        connection = await self.open()
        with self.hold():
            self.assertEqual(await connection.fetchval("select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"), 1)

    async def test_a_former_owner_is_refused(self) -> None:
        await self.assert_refuses_a_former_owner(await self.open())

    async def test_a_former_owner_is_refused_with_an_untested_version(self) -> None:
        with mock.patch("fencedlock._asyncpg_pipeline._IS_TESTED_VERSION", False):
            await self.assert_refuses_a_former_owner(await self.open())

    async def test_a_former_owner_is_refused_with_a_method_of_the_application(self) -> None:
        class Batching(asyncpg.Connection):
            async def fetch(self, query: str, *args: object) -> None:
                await asyncpg.Connection.executemany(self, query, [args])

        connection = await self.open(Batching)
        fencedlock.asyncpg.install(connection)
        await self.assert_refuses_a_former_owner(connection)

    async def test_a_second_task_on_the_connection_does_not_break_the_first(self) -> None:
        connection = await self.open()
        with self.hold():
            await connection.fetchval("select 1")
            first, second = await asyncio.gather(*(outcome(connection.fetchval("select 1")) for _ in range(2)))
        self.assertEqual(first, "1")
        self.assertIn("another operation is in progress", second)


class WithUnnamedStatements(Autocommit):
    """As behind PgBouncer."""

    statement_cache_size = 0


unittest.main()
