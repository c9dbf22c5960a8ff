"""What the frameworks' manuals teach works with a hold as with the plain lock, although a successor takes the key at once."""

import asyncio
import threading
import unittest
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext

import django
import fencedlock.django
import fencedlock.psycopg
import fencedlock.psycopg2
import fencedlock.sqlalchemy
import psycopg2
import sqlalchemy
from django.conf import settings
from django.db import connection, transaction
from fencedlock import LostOwnership
from guarded import ADDRESS, DATABASE, LOCK, MYSQL_ADDRESS, PORT, URL, Guarded, on_another_thread
from sqlalchemy import Column, Integer, Text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, declarative_base

LOGIN = {"HOST": "127.0.0.1", "PORT": PORT, "USER": "shop", "PASSWORD": "shop"}
settings.configure(INSTALLED_APPS=["fencedlock.django.Config"], DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": DATABASE, **LOGIN}})
django.setup()


class Item(declarative_base()):
    __tablename__ = "items"
    id = Column(Integer, primary_key=True)
    run = Column(Text)
    note = Column(Text)


class Ordinary(Guarded):
    def locks(self) -> Iterator[Callable[[], AbstractContextManager[object]]]:
        """The plain lock, and then the hold. Each starts without rows."""
        for lock in [threading.Lock, self.hold]:
            self.query(f"delete from items where run = '{self.key}'")
            yield lock

    def notes(self) -> list[str]:
        return [note for note, _ in self.rows()]

    def is_key_locked(self) -> bool:
        """Whether a take would wait."""
        if self.is_mysql:
            with self.connect(user="root") as admin, admin.cursor() as cursor:
                return not cursor.execute("select 1 from fencedlock.key_fences where key_hash = unhex(sha2(%s, 256)) for update skip locked", [self.key])
        return self.query("select count(*) from pg_locks where locktype = 'advisory'") != [(0,)]


class SqlAlchemy(Ordinary):
    url = f"postgresql+psycopg://{ADDRESS}"

    def setUp(self) -> None:
        super().setUp()
        engine = sqlalchemy.create_engine(self.url, isolation_level="READ COMMITTED")
        self.addCleanup(engine.dispose)
        self.fences = fencedlock.sqlalchemy.fences(engine)
        self.session = self.enterContext(Session(engine))

    def add(self, note: str) -> Item:
        self.session.add(item := Item(run=self.key, note=note))
        self.session.commit()
        return item

    def test_an_attribute_is_reloaded_after_the_commit(self) -> None:
        for lock in self.locks():
            with lock():
                self.assertEqual(self.add("work").note, "work")
            self.take()
            self.add("unrelated")
            self.assertEqual(self.notes(), ["work", "unrelated"])

    def test_one_session_holds_the_key_again(self) -> None:
        for lock in self.locks():
            for note in ["first", "first", "second"]:
                with lock():
                    if not self.session.query(Item).filter_by(run=self.key, note=note).count():
                        self.add(note)
            self.assertEqual(self.notes(), ["first", "second"])

    def test_a_successor_waits_for_unflushed_changes(self) -> None:
        item = self.add("first")
        with self.hold():
            item.note += " changed"
        self.assertTrue(self.is_key_locked())
        self.session.commit()
        self.assertEqual(self.notes(), ["first changed"])

    def test_a_lost_hold_fails_the_transaction_that_has_read_in_it(self) -> None:
        for writes in [False, True]:
            item = self.add("work")
            with self.lost_hold():
                self.assertEqual(item.note, "work")
                self.take()
            if writes:
                item.note = "stale"
            self.assertRaises(LostOwnership, self.session.commit)
            self.session.rollback()
        self.assertEqual(self.notes(), ["work", "work"])


class SqlAlchemyWithPsycopg2(SqlAlchemy):
    url = f"postgresql+psycopg2://{ADDRESS}"


class SqlAlchemyOnMySql(SqlAlchemy):
    url, is_mysql = f"mysql+mysqldb://{MYSQL_ADDRESS}", True


class Asynchronous(Ordinary, unittest.IsolatedAsyncioTestCase):
    async def test_only_unflushed_changes_keep_the_key(self) -> None:
        for driver in ["asyncpg", "psycopg"]:
            engine = create_async_engine(f"postgresql+{driver}://{ADDRESS}")
            self.addAsyncCleanup(engine.dispose)
            fences = fencedlock.sqlalchemy.fences(engine)
            async with AsyncSession(engine) as session:
                session.add(item := Item(run=self.key, note="first"))
                await session.commit()
                for changes in [False, True]:
                    async with fences.hold(LOCK, self.key, nullcontext()):
                        await session.refresh(item)
                        if changes:
                            item.note = "changed"
                    self.assertEqual(self.is_key_locked(), changes, driver)
                await session.commit()
        self.assertEqual(self.notes(), ["changed", "changed"])

    async def test_a_task_stays_checked_only_if_it_has_flushed_in_the_hold(self) -> None:
        engine = create_async_engine(f"postgresql+asyncpg://{ADDRESS}")
        self.addAsyncCleanup(engine.dispose)
        fences, sessions = fencedlock.sqlalchemy.fences(engine), async_sessionmaker(engine)
        session = await self.enterAsyncContext(sessions())
        barrier = asyncio.Barrier(2)

        async def add(note: str) -> None:
            async with sessions.begin() as own:
                own.add(Item(run=self.key, note=note))

        async def work(first: Callable[[], Awaitable[None]], note: str) -> None:
            await first()
            await barrier.wait()
            await barrier.wait()
            await add(note)

        async def abandon(first: Callable[[], Awaitable[None]], note: str) -> None:
            async with fences.hold(LOCK, self.key, nullcontext()):
                session.add(Item(run=self.key, note="owner"))
                task = asyncio.create_task(work(first, note))
                await barrier.wait()
                await session.commit()
            self.take()
            await barrier.wait()
            await task

        for first in [session.commit, lambda: add("owner")]:
            with self.assertRaises(LostOwnership):
                await abandon(first, "stale")
        await abandon(lambda: asyncio.sleep(0), "follow-up")
        self.assertEqual(self.notes(), ["owner"] * 4 + ["follow-up"])


class Django(Ordinary):
    def test_a_callback_runs_after_the_next_owner_has_begun(self) -> None:
        self.fences = fencedlock.django.fences()
        for lock in self.locks():
            with transaction.atomic():
                with lock(), transaction.atomic():
                    connection.cursor().execute("select 1")
                    transaction.on_commit(lambda: connection.cursor().execute(self.insert("follow-up")))
                self.take()
            self.assertEqual(self.notes(), ["follow-up"])

    def test_a_request_that_waits_for_its_lock_has_no_connection(self) -> None:
        def acquire() -> Callable[[], None]:
            has_connection.append(connection.connection is not None)
            return lambda: None

        has_connection: list[bool] = []
        for waits in [True, False]:
            connection.close()
            with fencedlock.django.fences().hold(LOCK, self.key, acquire, waits=waits):
                connection.cursor().execute(self.insert("work"))
        self.assertEqual(has_connection, [False, True])


class Psycopg2(Ordinary):
    def test_the_commit_checks_the_reads(self) -> None:
        with closing(psycopg2.connect(URL, connection_factory=fencedlock.psycopg2.Connection)) as database, self.lost_hold():
            with self.assertRaises(LostOwnership), database:
                database.cursor().execute("select 1")
                self.take()
            self.assertEqual(database.get_transaction_status(), psycopg2.extensions.TRANSACTION_STATUS_IDLE)


class ThreadPool(Ordinary):
    @contextmanager
    def waiting_task(self, pool: ThreadPoolExecutor, note: str) -> Iterator[Callable[[], object]]:
        """Submits a task, and yields the function that lets it write."""
        may_write = threading.Event()

        def write() -> None:
            may_write.wait()
            with self.connect(cursor_factory=fencedlock.psycopg.Cursor) as database:
                database.execute(self.insert(note))

        task = pool.submit(write)
        yield lambda: (may_write.set(), task.result())

    def test_a_task_is_refused_only_after_a_loss(self) -> None:
        pool = self.enterContext(ThreadPoolExecutor(1))
        with self.hold(), self.waiting_task(pool, "follow-up") as write:
            pass
        self.take()
        write()

        with self.lost_hold(), self.waiting_task(pool, "stale") as write:
            self.take()
        self.assertRaises(LostOwnership, write)
        self.assertEqual(self.notes(), ["follow-up"])

    def test_the_pools_thread_keeps_no_claim(self) -> None:
        pool = self.enterContext(fencedlock.inherit(ThreadPoolExecutor(1)))
        with self.lost_hold():
            pool.submit(self.take).result()

        with self.waiting_task(pool, "web") as write:
            write()
        self.assertEqual(self.rows(), [("web", "")])

    def test_a_thread_of_its_own_is_not_refused_but_the_loss_is_raised(self) -> None:
        """The defect twin."""
        with self.lost_hold(), self.connect(cursor_factory=fencedlock.psycopg.Cursor) as database:
            self.take()
            on_another_thread(lambda: database.execute(self.insert("stale")))
        self.assertEqual(self.notes(), ["stale"])


unittest.main()
