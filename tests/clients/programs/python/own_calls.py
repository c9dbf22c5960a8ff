"""The library's own calls: at a separate address, and through a pooler that has no connection for them."""

import asyncio
import functools
import re
import select
import socket
import socketserver
import threading
import unittest
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from unittest import mock

import asyncpg
import django
import fencedlock.asyncpg
import fencedlock.django
import fencedlock.psycopg
import fencedlock.psycopg2
import psycopg
import psycopg2
from django.conf import settings
from django.db import connection
from fencedlock import Fences, FencingError
from guarded import DATABASE, LOCK, PORT, URL, Guarded
from psycopg_pool import ConnectionPool


class Pooler(socketserver.BaseRequestHandler):
    """While it is full, the call that ends a hold gets no answer. Like any pooler, it invents the process ID of a login."""

    is_full = False
    KEY_DATA = re.compile(rb"(?<=K\0\0\0\x0c)....", re.DOTALL)

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", PORT)) as server:
            peers = {self.request: server, server: self.request}
            while data := (source := select.select(peers, [], [])[0][0]).recv(65536):
                if not (self.is_full and b"end_hold" in data):
                    peers[source].sendall(self.KEY_DATA.sub(b"fake", data) if source is server else data)


POOLER = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Pooler)
POOLER.daemon_threads = True
threading.Thread(target=POOLER.serve_forever, daemon=True).start()
POOLER_PORT = POOLER.server_address[1]
POOLER_URL = URL.replace(f":{PORT}/", f":{POOLER_PORT}/")

LOGIN = {"HOST": "127.0.0.1", "PORT": POOLER_PORT, "USER": "shop", "PASSWORD": "shop", "OPTIONS": {"sslmode": "disable"}}
settings.configure(INSTALLED_APPS=["fencedlock.django.Config"], DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": DATABASE, **LOGIN}})
django.setup()


class SeparateAddress(Guarded, unittest.IsolatedAsyncioTestCase):
    async def assert_holds_only_if(self, is_fenced: bool, fences: Fences) -> None:
        acquire = mock.Mock(spec=[], return_value=lambda: None)
        with closing(fences):
            for waits in [True, False]:
                with nullcontext() if is_fenced else self.assertRaisesRegex(FencingError, "would write without the claim"):
                    async with fences.hold(LOCK, self.key, acquire, waits=waits) as hold:
                        self.assertIn(LOCK, hold.claim)
        self.assertEqual(acquire.call_count, 2 if is_fenced else 0)

    async def test_a_full_pool_of_psycopg_is_checked(self) -> None:
        for options in [{}, {"kwargs": {"cursor_factory": fencedlock.psycopg.Cursor}}, {"configure": fencedlock.psycopg.install}]:
            with ConnectionPool(URL, min_size=1, max_size=1, **options) as pool, pool.connection():
                await self.assert_holds_only_if(bool(options), fencedlock.psycopg.fences(pool.connection, take_url=URL))

    async def test_a_full_pool_of_asyncpg_is_checked(self) -> None:
        for options in [{}, {"connection_class": fencedlock.asyncpg.Connection}]:
            async with asyncpg.create_pool(URL, min_size=1, max_size=1, **options) as pool, pool.acquire():
                await self.assert_holds_only_if(bool(options), fencedlock.asyncpg.fences(pool.acquire, take_url=URL))

    async def test_a_function_is_checked_until_it_passes(self) -> None:
        for driver, create, fenced in [
            (psycopg, fencedlock.psycopg.fences, {"cursor_factory": fencedlock.psycopg.Cursor}),
            (psycopg2, fencedlock.psycopg2.fences, {"connection_factory": fencedlock.psycopg2.Connection}),
            (asyncpg, fencedlock.asyncpg.fences, {"connection_class": fencedlock.asyncpg.Connection}),
        ]:
            for options in [{}, fenced]:
                connect = mock.Mock(spec=[], side_effect=functools.partial(driver.connect, URL, **options))
                await self.assert_holds_only_if(bool(options), create(connect, take_url=URL))
                self.assertEqual(connect.call_count, 1 if options else 2)


class FullPooler(Guarded, unittest.IsolatedAsyncioTestCase):
    @contextmanager
    def full_pooler(self) -> Iterator[None]:
        with mock.patch.object(Pooler, "is_full", True), mock.patch("fencedlock._connections._LONG_LIMIT_SECONDS", 0.2):
            yield

    async def test_the_lock_is_released(self) -> None:
        connect = functools.partial(psycopg.connect, POOLER_URL, cursor_factory=fencedlock.psycopg.Cursor)
        lent, lock = self.enterContext(closing(connect())), asyncio.Lock()
        for fences in [
            fencedlock.psycopg.fences(connect),
            fencedlock.psycopg.fences(lambda: nullcontext(lent)),
            fencedlock.asyncpg.fences(lambda: asyncpg.connect(POOLER_URL, connection_class=fencedlock.asyncpg.Connection)),
        ]:
            with closing(fences), self.full_pooler():
                async with fences.hold(LOCK, self.key, lock):
                    self.assertTrue(lock.locked())
            self.assertFalse(lock.locked())

    def test_django_replaces_its_connection_only_after_the_limit(self) -> None:
        self.fences = fencedlock.django.fences()
        for is_full in [True, False]:
            with self.full_pooler() if is_full else nullcontext(), self.hold():
                connection.cursor().execute(self.insert("work"))
                used = connection.connection
            self.assertIs(connection.connection, None if is_full else used)
        self.assertEqual(len(self.rows()), 2)


class DirectConnection(Guarded):
    def test_the_end_outside_a_transaction_waits_for_a_slow_server(self) -> None:
        tables = "select string_agg(oid::regclass::text, ', ') from pg_class where relnamespace = 'fencedlock'::regnamespace and relname ~ 'ended$'"
        overdue = "select 1 from pg_stat_activity where wait_event = 'relation' and query ~ 'end_hold' and query_start < clock_timestamp() - interval '2 s'"
        blocker = self.enterContext(closing(self.connect(user="postgres", password="postgres")))

        def unblock() -> None:
            while not (ended.wait(0.05) or self.query(overdue)):
                pass
            blocker.rollback()

        ended, unblocking = threading.Event(), threading.Thread(target=unblock)
        with mock.patch("fencedlock._connections._LONG_LIMIT_SECONDS", 0.2), self.hold():
            blocker.execute(f"lock table {self.query(tables)[0][0]} in share mode")
            unblocking.start()
        has_waited = blocker.info.transaction_status != psycopg.pq.TransactionStatus.INTRANS
        ended.set()
        unblocking.join()
        self.assertTrue(has_waited)


unittest.main()
