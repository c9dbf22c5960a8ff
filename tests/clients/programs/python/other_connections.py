"""A former owner's write is refused on connections and cursors that were never passed to the library."""

# The drivers have no common type.
# ruff: noqa: ANN401

import unittest
from contextlib import closing
from typing import Any

import fencedlock.psycopg2
import fencedlock.sqlalchemy
import psycopg2.extras
import sqlalchemy
from fencedlock import LostOwnership
from guarded import ADDRESS, MYSQL_ADDRESS, URL, Guarded
from sqlalchemy.ext.asyncio import create_async_engine


class Engines(Guarded):
    urls = [f"postgresql+psycopg://{ADDRESS}", f"postgresql+psycopg2://{ADDRESS}"]

    def create_engine(self, url: str, **options: Any) -> sqlalchemy.Engine:
        engine = sqlalchemy.create_engine(url, **options)
        self.addCleanup(engine.dispose)
        return engine

    def write(self, engine: sqlalchemy.Engine, note: str) -> None:
        with engine.begin() as database:
            database.exec_driver_sql(self.insert(note))


class SecondEngine(Engines):
    def test_it_carries_the_claim_only_in_the_hold(self) -> None:
        others = [self.create_engine(url) for url in self.urls]
        for engine in others:
            self.write(engine, "web")
        self.fences = fencedlock.sqlalchemy.fences(self.create_engine(self.urls[0]))

        with self.lost_hold() as hold:
            for engine in others:
                self.write(engine, "owner")
            self.take()
            for engine in others:
                self.assertRaises(LostOwnership, self.write, engine, "stale")
        self.assertEqual(self.rows(), [("web", "")] * 2 + [("owner", hold.claim)] * 2)

    def test_another_kind_of_database_works_as_before(self) -> None:
        self.fences = fencedlock.sqlalchemy.fences(self.create_engine(self.urls[0]))
        with self.hold(), self.create_engine("sqlite://").begin() as cache:
            self.assertEqual(cache.exec_driver_sql("select 7").scalar(), 7)


class SecondEngineOnMySql(SecondEngine):
    is_mysql = True
    urls = [f"mysql+mysqldb://{MYSQL_ADDRESS}", f"mysql+pymysql://{MYSQL_ADDRESS}?ssl_disabled=true"]


class AsynchronousEngine(Engines, unittest.IsolatedAsyncioTestCase):
    async def test_it_carries_the_claim(self) -> None:
        self.fences = fencedlock.sqlalchemy.fences(self.create_engine(self.urls[0]))
        for driver in ["asyncpg", "psycopg"]:
            engine = create_async_engine(f"postgresql+{driver}://{ADDRESS}")
            self.addAsyncCleanup(engine.dispose)
            with self.lost_hold(), self.assertRaises(LostOwnership):
                self.take()
                async with engine.begin() as database:
                    await database.exec_driver_sql(self.insert("stale"))


class RawCursor(Engines):
    def assert_only_the_owner_writes(self, connection: Any) -> None:
        cursor = connection.cursor(cursor_factory=psycopg2.extras.RealDictCursor)
        with self.lost_hold() as hold:
            cursor.execute(self.insert("owner") + " returning claim")
            self.assertEqual(cursor.fetchone(), {"claim": hold.claim})
            connection.commit()

            self.take()
            self.assertRaises(LostOwnership, cursor.execute, self.insert("stale"))

    def test_of_an_engine(self) -> None:
        for options in [{}, {"creator": lambda: psycopg2.connect(URL)}, {"connect_args": {"connection_factory": psycopg2.extras.DictConnection}}]:
            engine = self.create_engine(self.urls[1], **options)
            self.fences = fencedlock.sqlalchemy.fences(engine)
            with closing(engine.raw_connection()) as connection:
                self.assert_only_the_owner_writes(connection)

    def test_of_an_installed_connection(self) -> None:
        for factory, kind in [(None, psycopg2.extensions.cursor), (psycopg2.extras.DictConnection, psycopg2.extras.DictCursor)]:
            with closing(psycopg2.connect(URL, connection_factory=factory)) as connection:
                fencedlock.psycopg2.install(connection)
                self.assertIsInstance(connection.cursor(), kind)
                self.assert_only_the_owner_writes(connection)

    def test_a_connection_of_the_drivers_own_class_checks_each_statement(self) -> None:
        """The library sees none of its commits."""
        with closing(psycopg2.connect(URL, connection_factory=psycopg2.extensions.connection)) as connection, self.lost_hold():
            fencedlock.psycopg2.install(connection)
            connection.cursor().execute(self.insert("owner"))
            connection.commit()
            psycopg2.extensions.cursor(connection).execute("select 1")

            self.take()
            self.assertRaises(LostOwnership, connection.cursor().execute, self.insert("stale"))


unittest.main()
