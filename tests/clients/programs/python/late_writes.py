"""Work that began in a hold keeps its claim: after the hold, and when another context sends the statement."""

import asyncio
import contextvars
import unittest
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext

import asyncpg
import django
import fencedlock.asyncpg
import fencedlock.django
import fencedlock.mysql
import fencedlock.psycopg
import fencedlock.sqlalchemy
import sqlalchemy
from django.conf import settings
from django.db import connection, transaction
from fencedlock import LostOwnership
from guarded import ADDRESS, DATABASE, IS_CHECKED, LOCK, MYSQL_ADDRESS, PORT, URL, Guarded, on_another_thread
from sqlalchemy import Column, Integer, Text, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, declarative_base

LOGIN = {"HOST": "127.0.0.1", "PORT": PORT, "USER": "shop", "PASSWORD": "shop"}
settings.configure(INSTALLED_APPS=["fencedlock.django.Config"], DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": DATABASE, **LOGIN}})
django.setup()


class Item(declarative_base()):
    __tablename__ = "items"
    id = Column(Integer, primary_key=True)
    run = Column(Text)
    note = Column(Text)


class Django(Guarded):
    def test_on_commit_keeps_the_claim_of_a_lost_hold(self) -> None:
        self.fences = fencedlock.django.fences()
        with self.hold() as hold, transaction.atomic():
            transaction.on_commit(lambda: connection.cursor().execute(self.insert("in the hold")))
        with self.assertRaisesRegex(LostOwnership, "does not own"), transaction.atomic(), self.lost_hold():
            transaction.on_commit(func=lambda: connection.cursor().execute(self.insert("stale")))
            self.take()
        self.assertEqual(self.rows(), [("in the hold", hold.claim)])


class SqlAlchemy(Guarded):
    def setUp(self) -> None:
        super().setUp()
        url = f"mysql+mysqldb://{MYSQL_ADDRESS}" if self.is_mysql else f"postgresql+psycopg2://{ADDRESS}"
        self.engine = sqlalchemy.create_engine(url, pool_size=1, max_overflow=0, isolation_level="READ COMMITTED")
        self.addCleanup(self.engine.dispose)
        self.fences = fencedlock.sqlalchemy.fences(self.engine)
        self.session = self.enterContext(Session(self.engine, expire_on_commit=False))
        self.item = Item(run=self.key, note="first")
        with self.session.begin():
            self.session.add(self.item)

    @contextmanager
    def overtaken_hold(self) -> Iterator[None]:
        """With checked transactions, a take after a clean end would wait for the changes."""
        with self.lost_hold() if IS_CHECKED else self.hold():
            yield
            if IS_CHECKED:
                self.take()
        self.take()

    def test_a_flush_after_the_hold_is_checked(self) -> None:
        for change in [lambda: self.session.add(Item(run=self.key)), lambda: setattr(self.item, "note", "stale"), lambda: self.session.delete(self.item)]:
            self.session.refresh(self.item)
            with self.overtaken_hold():
                change()
            self.assertRaises(LostOwnership, self.session.commit)
            self.session.rollback()
        with self.hold() as hold:
            self.session.add(Item(run=self.key, note="owner"))
        self.session.commit()
        self.take()
        self.session.add(Item(run=self.key, note="web"))
        self.session.commit()
        self.assertEqual(self.rows(), [("first", ""), ("owner", hold.claim), ("web", "")])

    def test_a_flush_in_a_later_hold_is_checked(self) -> None:
        for key in ["", "other"]:
            with self.overtaken_hold():
                self.item.note = "stale"
            with self.assertRaises(LostOwnership), self.hold(key):
                self.session.flush()
            self.session.rollback()
            self.session.refresh(self.item)

    def test_the_session_of_another_request_gets_no_claim(self) -> None:
        def begin_request() -> None:
            self.session.add(Item(run=self.key, note="web"))

        contextvars.copy_context().run(begin_request)
        with self.lost_hold():
            self.take()
        self.session.commit()
        self.assertEqual(self.rows()[-1], ("web", ""))

    def test_a_transaction_that_began_in_the_hold_is_checked_on_any_thread(self) -> None:
        with self.lost_hold():
            self.take()
            with self.assertRaises(LostOwnership), self.session.begin():
                on_another_thread(lambda: self.session.execute(text(self.insert("stale"))))
            with self.assertRaises(LostOwnership), self.engine.begin() as database:
                on_another_thread(lambda: database.exec_driver_sql(self.insert("stale")))
            on_another_thread(lambda: (self.session.execute(text(self.insert("web"))), self.session.commit()))
        self.assertEqual(self.rows(), [("first", ""), ("web", "")])


class SqlAlchemyOnMySql(SqlAlchemy):
    is_mysql = True


class Driver(Guarded):
    def test_a_statement_from_another_hold_keeps_the_claim_of_its_transaction(self) -> None:
        def write() -> str:
            with self.hold("other") as other:
                database.cursor().execute(self.insert("both"))
            return other.claim

        database = fencedlock.mysql.install(self.connect()) if self.is_mysql else self.connect(cursor_factory=fencedlock.psycopg.Cursor)
        with closing(database), self.hold() as hold:
            database.cursor().execute("set session transaction isolation level read committed" if self.is_mysql else "select 1")
            database.commit()
            database.cursor().execute("select 1")
            other = on_another_thread(write)
            database.commit()
        self.assertEqual([set(claims.split()) for _, claims in self.rows()], [{hold.claim, other}])


class DriverOnMySql(Driver):
    is_mysql = True

    def test_begin_keeps_the_claim(self) -> None:
        with closing(fencedlock.mysql.install(self.connect(autocommit=True))) as database, self.lost_hold():
            self.take()
            database.begin()
            self.assertRaises(LostOwnership, on_another_thread, lambda: database.cursor().execute(self.insert("stale")))


class Asynchronous(Guarded, unittest.IsolatedAsyncioTestCase):
    async def test_a_transaction_of_asyncpg_keeps_the_claim_with_which_it_began(self) -> None:
        database = await asyncpg.connect(URL, connection_class=fencedlock.asyncpg.Connection)
        self.addAsyncCleanup(database.close)
        with self.lost_hold(), self.assertRaises(LostOwnership):
            self.take()
            async with database.transaction():
                await asyncio.create_task(database.execute(self.insert("stale")), context=contextvars.Context())

    async def test_a_flush_after_the_hold_is_checked(self) -> None:
        for driver in ["asyncpg", "psycopg"]:
            engine = create_async_engine(f"postgresql+{driver}://{ADDRESS}")
            self.addAsyncCleanup(engine.dispose)
            fences = fencedlock.sqlalchemy.fences(engine)
            async with AsyncSession(engine) as session:
                session.add(item := Item(run=self.key, note="first"))
                await session.commit()
                await session.refresh(item)
                with self.assertRaises(LostOwnership):
                    async with fences.hold(LOCK, self.key, nullcontext()):
                        item.note = "stale"
                        self.take()
                with self.assertRaises(LostOwnership):
                    await session.commit()


unittest.main()
