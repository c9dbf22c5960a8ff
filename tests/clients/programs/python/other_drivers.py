"""Drivers without a framework, and one that the library does not support."""

import asyncio
import os
import threading
import unittest
from collections.abc import Generator
from contextlib import closing, nullcontext
from types import SimpleNamespace
from typing import Any
from unittest import mock

import asyncpg
import django
import fencedlock
import fencedlock.asyncpg
import fencedlock.django
import fencedlock.psycopg
import fencedlock.psycopg2
import fencedlock.sqlalchemy
import psycopg
import psycopg2.extras
import sqlalchemy
import sqlalchemy.orm
from django.conf import settings
from django.db import connection
from sqlalchemy.ext.asyncio import create_async_engine

PORT = os.environ["DATABASE_PORT"]
ADDRESS = f"shop:shop@127.0.0.1:{PORT}/postgres"
CLAIM, READ_CLAIM = "test/lease=1@worker", "select coalesce(current_setting('fencedlock.claim', true), '')"

DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "HOST": "127.0.0.1", "PORT": PORT, "USER": "shop", "PASSWORD": "shop"}
settings.configure(INSTALLED_APPS=["fencedlock.django.Config"], DATABASES={"default": DATABASE}, FENCEDLOCK_FENCING="off")
django.setup()


def expired_lock() -> SimpleNamespace:
    return SimpleNamespace(acquire=lambda: True, release=mock.Mock(side_effect=TimeoutError("expired")))


class Item(sqlalchemy.orm.declarative_base()):
    __tablename__ = "items"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)


class FailedRelease(unittest.TestCase):
    def test_an_object_that_is_not_flushed_yet_is_rolled_back(self) -> None:
        engine = sqlalchemy.create_engine("sqlite://")
        self.addCleanup(engine.dispose)
        Item.metadata.create_all(engine)
        fences = fencedlock.sqlalchemy.fences(engine, fencing="off")
        with sqlalchemy.orm.Session(engine) as session:
            with self.assertRaisesRegex(TimeoutError, "expired"), session.begin(), fences.hold("test/report", "", expired_lock()):
                session.add(Item(id=1))
            with self.assertRaisesRegex(TimeoutError, "expired"), fences.hold("test/report", "", expired_lock()), session.begin():
                session.add(Item(id=2))
            self.assertEqual(session.scalars(sqlalchemy.select(Item.id)).all(), [2])


class UnsupportedDriver(unittest.TestCase):
    def test_sqlalchemy_fails_only_under_a_lock(self) -> None:
        engine = sqlalchemy.create_engine(f"postgresql+pg8000://{ADDRESS}")
        self.addCleanup(engine.dispose)
        with engine.connect() as database:
            for fencing in ["on", "off"]:
                fences = fencedlock.sqlalchemy.fences(engine, fencing=fencing)
                self.assertEqual(database.exec_driver_sql("select 1").scalar(), 1)
                with self.assertRaisesRegex(fencedlock.FencingError, "pg8000"), fences.hold("test/report", "", threading.Lock()):
                    pass
            with self.assertRaisesRegex(fencedlock.FencingError, "pg8000"), fencedlock.claim(CLAIM):
                database.exec_driver_sql("select 1")

    def test_django_fails_only_under_a_lock(self) -> None:
        with mock.patch.object(connection, "Database", SimpleNamespace(**vars(connection.Database) | {"__name__": "other"})), connection.cursor() as cursor:
            cursor.execute("select 1")
            with self.assertRaisesRegex(fencedlock.FencingError, "driver other"), fencedlock.django.fences().hold("test/report", "", threading.Lock()):
                pass
            with self.assertRaisesRegex(fencedlock.FencingError, "driver other"), fencedlock.claim(CLAIM):
                cursor.execute("select 1")


class EarlyCursor(psycopg.Cursor):
    """As in psycopg 3.1, `_maybe_prepare_gen` returns the results, and there is no `_set_results`."""

    _set_results = property()

    def _execute_gen(self, query: str, *_: object, **_options: object) -> Generator[Any, Any]:
        yield from self._start_query(query)
        self._results = yield from self._maybe_prepare_gen(self._convert_query(query))
        self._select_current_result(0)

    def _maybe_prepare_gen(self, query: object, **_options: object) -> Generator[Any, Any, Any]:
        self._execute_send(query)
        return (yield from psycopg.generators.execute(self._pgconn))


class Psycopg(unittest.TestCase):
    def test_an_early_cursor_gets_its_results(self) -> None:
        with psycopg.connect(f"postgresql://{ADDRESS}", cursor_factory=EarlyCursor, autocommit=True) as database:
            fencedlock.psycopg.install(database)
            self.assertEqual(database.execute(READ_CLAIM).fetchone(), ("",))
            with fencedlock.claim(CLAIM):
                self.assertEqual(database.execute(READ_CLAIM).fetchone(), (CLAIM,))

    def test_looking_for_a_guard_takes_no_snapshot(self) -> None:
        with psycopg.connect(f"postgresql://{ADDRESS}", cursor_factory=fencedlock.psycopg.Cursor) as database:
            for epoch, mode in enumerate([nullcontext, nullcontext, database.pipeline], 1):
                with fencedlock.claim(f"test/lease={epoch}@worker"), mode(), database.transaction():
                    database.execute("set transaction isolation level serializable")
                    self.assertEqual(database.execute(READ_CLAIM, prepare=True).fetchone(), (f"test/lease={epoch}@worker",))


class Psycopg2(unittest.TestCase):
    def setUp(self) -> None:
        self.database = self.enterContext(closing(psycopg2.connect(f"postgresql://{ADDRESS}", connection_factory=fencedlock.psycopg2.Connection)))
        self.database.autocommit = True
        self.enterContext(fencedlock.claim(CLAIM))

    def test_every_kind_of_cursor_carries_the_claim(self) -> None:
        for options in [{}, {"cursor_factory": psycopg2.extras.DictCursor}, {"name": "rows", "withhold": True}]:
            with self.database.cursor(**options) as cursor:
                cursor.execute(READ_CLAIM)
                self.assertEqual(cursor.fetchone()[0], CLAIM)
        with self.database.cursor() as cursor:
            cursor.callproc("current_setting", ["fencedlock.claim"])
            self.assertEqual(cursor.fetchone()[0], CLAIM)

    def test_a_with_block_in_autocommit_mode_stays_one_transaction(self) -> None:
        cursor = self.database.cursor()
        with self.assertRaises(ZeroDivisionError), self.database:
            cursor.execute("create temporary table undone ()")
            raise ZeroDivisionError
        cursor.execute("select to_regclass('undone')")
        self.assertEqual(cursor.fetchone(), (None,))

    def test_a_connection_without_the_library_is_rejected(self) -> None:
        with fencedlock.psycopg2.fences(lambda: nullcontext(self.database), fencing="off").hold("test/report", "", threading.Lock()) as hold:
            self.assertEqual(hold.claim, "")
        unfenced = fencedlock.psycopg2.fences(lambda: closing(psycopg2.connect(f"postgresql://{ADDRESS}")))
        with self.assertRaisesRegex(fencedlock.FencingError, "connection_factory"), unfenced.hold("test/report", "", threading.Lock()):
            pass


class Asyncpg(unittest.IsolatedAsyncioTestCase):
    async def test_every_way_to_read_carries_the_claim(self) -> None:
        async with asyncpg.create_pool(f"postgresql://{ADDRESS}", min_size=1, max_size=1, connection_class=fencedlock.asyncpg.Connection) as pool:
            async with fencedlock.asyncpg.fences(pool.acquire, fencing="off").hold("test/report", "", asyncio.Lock()):
                self.assertEqual(await pool.fetchval(READ_CLAIM), "")
            async with pool.acquire() as database:
                prepared = await database.prepare(READ_CLAIM)
                with fencedlock.claim(CLAIM):
                    rows = [await database.fetchrow(query=READ_CLAIM), *await database.fetch(READ_CLAIM), *await database.fetchmany(READ_CLAIM, [()])]
                    rows += [await prepared.fetchrow(), *await prepared.fetchmany([()])]
                    async with database.transaction():
                        rows += [row async for row in database.cursor(READ_CLAIM)]
                    async with database.transaction():
                        rows += [await (await prepared.cursor()).fetchrow()]
                self.assertEqual([row[0] for row in rows], [CLAIM] * 7)
                self.assertEqual(await prepared.fetchval(), "")

    async def test_a_cancelled_statement_leaves_no_transaction(self) -> None:
        database = await asyncpg.connect(f"postgresql://{ADDRESS}", connection_class=fencedlock.asyncpg.Connection)
        self.addAsyncCleanup(database.close)
        with self.assertRaises(TimeoutError), fencedlock.claim(CLAIM):
            await asyncio.wait_for(database.execute("select pg_sleep(600)"), 0.1)
        self.assertEqual((await database.fetchval(READ_CLAIM), database.is_in_transaction()), ("", False))

    async def test_the_statement_after_a_cancelled_commit_carries_the_claim(self) -> None:
        database = await asyncpg.connect(f"postgresql://{ADDRESS}", connection_class=fencedlock.asyncpg.Connection)
        self.addAsyncCleanup(database.close)
        await database.execute("""
            create temporary table slow ();
            create function pg_temp.stall() returns trigger language plpgsql as $$ begin raise notice 'committing'; perform pg_sleep(600); return null; end $$;
            create constraint trigger stall after insert on slow initially deferred for each row execute function pg_temp.stall()""")
        with fencedlock.claim(CLAIM):
            await database.execute("BEGIN")
            await database.execute("insert into slow default values")
            task = asyncio.current_task()
            database.add_log_listener(lambda _connection, notice: notice.message == "committing" and task.cancel())
            with self.assertRaises(asyncio.CancelledError):
                await database.execute("COMMIT")
            task.uncancel()
            self.assertTrue(database.is_in_transaction(), "the driver has not seen the outcome yet")
            self.assertEqual(await database.fetchval(READ_CLAIM), CLAIM)

    async def test_a_statement_that_sqlalchemy_prepared_earlier_carries_the_claim(self) -> None:
        engine = create_async_engine(f"postgresql+asyncpg://{ADDRESS}")
        self.addAsyncCleanup(engine.dispose)
        async with engine.connect() as database:
            await database.exec_driver_sql(READ_CLAIM)
        fencedlock.sqlalchemy.fences(engine)
        with fencedlock.claim(CLAIM):
            async with engine.connect() as database:
                self.assertEqual((await database.exec_driver_sql(READ_CLAIM)).scalar(), CLAIM)


unittest.main()
