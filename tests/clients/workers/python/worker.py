"""Runs the commands of tests/clients/README.md with the Python library.

The interpreter is one coroutine. For the synchronous integrations it never suspends, and runs without an event loop.
"""

# ruff: noqa: ANN401

import asyncio
import contextvars
import copy
import inspect
import io
import os
import socketserver
import sys
import tempfile
import uuid
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from concurrent.futures import CancelledError, Future, ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager, nullcontext, suppress
from datetime import timedelta
from typing import Any

import asyncpg
import django
import fencedlock
import fencedlock.asyncpg
import fencedlock.django
import fencedlock.ledger
import fencedlock.mysql
import fencedlock.psycopg
import fencedlock.sqlalchemy
import fencedlock.testing
import psycopg
import pymysql
import redis
import redis.asyncio
import sqlalchemy
from django.conf import settings
from django.db import connections, transaction
from django.test import override_settings
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from sqlalchemy.ext.asyncio import create_async_engine

REDIS_PORT = int(os.environ["REDIS_PORTS"].split(",")[0])
# Django uses psycopg2 only if it cannot import psycopg 3. Nothing may import the library's module for that either.
if "--without-psycopg3" in sys.argv:
    sys.modules["psycopg"] = sys.modules["fencedlock.psycopg"] = None
    del fencedlock.psycopg


async def resolve(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


def drive(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as finished:
        return finished.value
    raise AssertionError("a synchronous integration suspended")


@asynccontextmanager
async def enter(manager: Any, is_async: bool) -> AsyncIterator[Any]:
    if is_async:
        async with manager as value:
            yield value
    else:
        with manager as value:
            yield value


class Psycopg:
    """`connect` lends a connection in autocommit mode, and `begin` one in a transaction."""

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        self.url, self.is_async = url, is_async
        cursor = fencedlock.psycopg.AsyncCursor if is_async else fencedlock.psycopg.Cursor
        options = {"autocommit": True, "cursor_factory": cursor, "prepare_threshold": None if pooler else 5}
        self.pool = (AsyncConnectionPool if is_async else ConnectionPool)(url, min_size=0, max_size=size, kwargs=options, open=False)
        self.fences = (fencedlock.psycopg.async_fences if is_async else fencedlock.psycopg.fences)(self.pool.connection, take_url=take_url)
        self.open, self.close = self.pool.open, self.pool.close

    def connect(self) -> Any:
        return enter(self.pool.connection(), self.is_async)

    @asynccontextmanager
    async def begin(self) -> AsyncIterator[Any]:
        async with self.connect() as connection, enter(connection.transaction(), self.is_async):
            yield connection

    async def cursor(self, connection: Any) -> Any:
        return connection.cursor()

    async def execute(self, connection: Any, sql: str) -> Any:
        cursor = await self.cursor(connection)
        await resolve(cursor.execute(sql))
        return (await resolve(cursor.fetchone()) or [""])[0] if cursor.description else ""

    async def copy(self, cursor: Any, row: list[str]) -> None:
        if hasattr(cursor, "copy_from"):
            cursor.copy_from(io.StringIO("\t".join(row)), "items", columns=["run", "note"])
        else:
            async with enter(cursor.copy("copy items (run, note) from stdin"), self.is_async) as rows:
                await resolve(rows.write_row(row))

    def hold_unfenced(self) -> Any:
        return fencedlock.psycopg.fences(lambda: psycopg.connect(self.url)).hold("test/report", "", redis.Redis("127.0.0.1", REDIS_PORT).lock("unfenced"))


class Django(Psycopg):
    has_pool = True

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        self.alias, self.is_async = uuid.uuid4().hex, False
        parts = psycopg.conninfo.conninfo_to_dict(url)
        options = {"sslmode": "disable"} | ({"pool": {"min_size": 0, "max_size": size}} if self.has_pool else {})
        database = {"NAME": parts["dbname"], "HOST": parts["host"], "PORT": parts["port"], "USER": "shop", "PASSWORD": "shop", "OPTIONS": options}
        if take_url:
            database["FENCEDLOCK_TAKE"] = {"PORT": sqlalchemy.make_url(take_url).port}
        connections.settings[self.alias] = connections.configure_settings({"default": {"ENGINE": "django.db.backends.postgresql", **database}})["default"]
        self.fences = fencedlock.django.fences(self.alias)

    def open(self) -> None:
        pass

    def close(self) -> None:
        connections[self.alias].close()
        connections[self.alias].close_pool()

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Any]:
        try:
            yield connections[self.alias]
        finally:
            connections[self.alias].close()

    @asynccontextmanager
    async def begin(self) -> AsyncIterator[Any]:
        async with self.connect() as connection:
            with transaction.atomic(self.alias):
                yield connection

    @contextmanager
    def hold_unfenced(self) -> Iterator[None]:
        with override_settings(INSTALLED_APPS=[]), self.fences.hold("test/report", "", redis.Redis("127.0.0.1", REDIS_PORT).lock("unfenced")):
            yield


class SqlAlchemy(Psycopg):
    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        self.is_async = is_async
        create = create_async_engine if is_async else sqlalchemy.create_engine
        options = {
            "postgresql": {"prepare_threshold": None if pooler else 5},
            "postgresql+asyncpg": {"ssl": False} | ({"statement_cache_size": 0, "prepared_statement_cache_size": 0} if pooler else {}),
            "mysql+pymysql": {"ssl_disabled": True},
        }.get(url.partition(":")[0], {})
        self.engine = create(url.replace("postgresql:", "postgresql+psycopg:"), pool_size=size, max_overflow=0, connect_args=options)
        self.fences = fencedlock.sqlalchemy.fences(self.engine, take_url=take_url and take_url.replace("postgresql:", "postgresql+psycopg:"))
        self.autocommit = self.engine.execution_options(isolation_level="AUTOCOMMIT")
        self.open, self.close = lambda: None, self.engine.dispose

    def connect(self) -> Any:
        return enter(self.autocommit.connect(), self.is_async)

    def begin(self) -> Any:
        return enter(self.engine.begin(), self.is_async)

    async def cursor(self, connection: Any) -> Any:
        return (await connection.get_raw_connection() if self.is_async else connection.connection).driver_connection.cursor()

    async def execute(self, connection: Any, sql: str) -> Any:
        result = await resolve(connection.exec_driver_sql(sql))
        return result.scalar() if result.returns_rows else ""


class SqlAlchemyAsyncpg(SqlAlchemy):
    async def cursor(self, connection: Any) -> Any:
        # SQLAlchemy begins its transaction with the first statement.
        await connection.exec_driver_sql("select 1")
        return (await connection.get_raw_connection()).driver_connection

    async def copy(self, cursor: Any, row: list[str]) -> None:
        await cursor.copy_records_to_table("items", records=[row], columns=["run", "note"])


class Asyncpg(Psycopg):
    copy = SqlAlchemyAsyncpg.copy

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        self.url, self.take_url, self.is_async = url, take_url, True
        self.options = {"min_size": 0, "max_size": size, "statement_cache_size": 0 if pooler else 100}

    async def open(self) -> None:
        pool = await asyncpg.create_pool(self.url, connection_class=fencedlock.asyncpg.Connection, **self.options)
        self.fences, self.connect, self.close = fencedlock.asyncpg.fences(pool.acquire, take_url=self.take_url), pool.acquire, pool.terminate

    async def cursor(self, connection: Any) -> Any:
        return connection

    async def execute(self, connection: Any, sql: str) -> Any:
        return await connection.fetchval(sql)


class PyMySql(Psycopg):
    """One connection, which stands for a pool of one. The library keeps others, which are opened with the driver's default: no autocommit."""

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        parts, self.is_async = sqlalchemy.make_url(url), False
        self.options = {"host": parts.host, "port": parts.port, "user": parts.username, "database": parts.database, "ssl_disabled": True}
        self.connection = self.new(autocommit=True, client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS)
        self.fences = fencedlock.mysql.fences(lambda: self.new(cursorclass=pymysql.cursors.DictCursor))
        self.open, self.close = lambda: None, self.connection.close

    def new(self, **options: Any) -> Any:
        return fencedlock.mysql.install(pymysql.connect(**self.options, **options))

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Any]:
        self.connection.ping(reconnect=True)
        yield self.connection

    @asynccontextmanager
    async def begin(self) -> AsyncIterator[Any]:
        self.connection.begin()
        try:
            yield self.connection
        except BaseException:
            self.connection.rollback()
            raise
        self.connection.commit()

    async def execute(self, connection: Any, sql: str) -> Any:
        with closing(connection.cursor()) as cursor:
            cursor.execute(sql)
            return (cursor.fetchone() or [""])[0] if cursor.description else ""

    def hold_unfenced(self) -> Any:
        return fencedlock.mysql.fences(lambda: pymysql.connect(**self.options)).hold("test/report", "", redis.Redis("127.0.0.1", REDIS_PORT).lock("unfenced"))


class DjangoMySql(Django):
    """The backend has no pool. A persistent connection serves one request after another."""

    execute = PyMySql.execute

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        parts, self.alias, self.is_async = sqlalchemy.make_url(url), uuid.uuid4().hex, False
        database = {"NAME": parts.database, "HOST": parts.host, "PORT": parts.port, "USER": parts.username, "CONN_MAX_AGE": None}
        connections.settings[self.alias] = connections.configure_settings({"default": {"ENGINE": "django.db.backends.mysql", **database}})["default"]
        self.fences = fencedlock.django.fences(self.alias)
        self.database = connections[self.alias]
        self.database.inc_thread_sharing()

    def close(self) -> None:
        self.database.close()

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Any]:
        try:
            yield self.database
        finally:
            self.database.close_if_unusable_or_obsolete()


class DjangoPsycopg2(Django):
    """Django has no pool for psycopg2. A persistent connection serves one request after another."""

    has_pool = False
    close, connect = DjangoMySql.close, DjangoMySql.connect

    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        super().__init__(url, size, pooler, is_async, take_url)
        connections.settings[self.alias]["CONN_MAX_AGE"] = None
        self.database = connections[self.alias]
        self.database.inc_thread_sharing()
        assert self.database.Database.__name__ == "psycopg2"


class DjangoSqlite(DjangoMySql):
    def __init__(self, url: str, size: int, pooler: bool, is_async: bool, take_url: str | None) -> None:
        self.alias, self.is_async = uuid.uuid4().hex, False
        connections.settings[self.alias] = connections.configure_settings({"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})["default"]
        self.fences = fencedlock.django.fences(self.alias)
        self.database = connections[self.alias]


class RowLock:
    def __init__(self, session: Session, key: str, ordered: bool) -> None:
        self.session, self.arguments, self.ordered = session, f"('{key}', '{uuid.uuid4()}')", ordered

    def call(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return coroutine if self.session.is_async else drive(coroutine)

    def acquire(self) -> Any:
        async def acquire() -> Any:
            token = await self.session.execute(None, f"select acquire{self.arguments}")
            return (token or None) if self.ordered else token > 0

        return self.call(acquire())

    def release(self) -> Any:
        return self.call(self.session.execute(None, f"select release{self.arguments}"))


class RemoteLock:
    """The test answers its calls, on the session's connection."""

    def __init__(self, session: Session) -> None:
        self.session = session

    call = RowLock.call

    async def ask(self, request: str) -> str:
        self.session.handler.wfile.write(f"{request}\n".encode())
        return (await self.session.read())[0]

    def acquire(self) -> Any:
        async def acquire() -> bool:
            return await self.ask("acquire") == "yes"

        return self.call(acquire())

    def release(self) -> Any:
        async def release() -> None:
            if await self.ask("release") == "expired":
                raise RuntimeError("the lock has expired")

        return self.call(release())


def outcome_of(error: Exception) -> str:
    if isinstance(error, fencedlock.LostOwnership):
        return "stale-snapshot" if isinstance(error, fencedlock.StaleSnapshot) else "lost"
    if isinstance(error, fencedlock.InvalidClaim):
        return "invalid-claim"
    return "busy" if isinstance(error, fencedlock.NotAcquired) else "error"


class Rollback(Exception):
    pass


class Session:
    # The session of the most recent `open`.
    latest: Session

    def __init__(self, handler: socketserver.StreamRequestHandler, access: str, port: str, database: str, size: str, route: str, take_port: str = "") -> None:
        self.arguments = access, port, database, size, route, take_port
        access = access.removesuffix("-oldest")
        self.handler, self.is_async, self.is_embedded = handler, "async" in access or "aiosqlite" in access, "sqlite" in access
        self.losses = ExitStack()
        kinds = {
            "psycopg": Psycopg,
            "asyncpg": Asyncpg,
            "django": Django,
            "django-psycopg2": DjangoPsycopg2,
            "django-mysqlclient": DjangoMySql,
            "django-sqlite": DjangoSqlite,
            "sqlalchemy-asyncpg": SqlAlchemyAsyncpg,
            "pymysql": PyMySql,
        }
        kind = kinds.get(access.removesuffix("-async"), SqlAlchemy)
        url = f"postgresql://shop:shop@127.0.0.1:{port}/{database}?sslmode=disable"
        if "mysql" in access:
            url = f"mysql+{'pymysql' if 'pymysql' in access else 'mysqldb'}://{database}@127.0.0.1:{port}/{database}"
        elif self.is_embedded:
            url = f"sqlite{'+aiosqlite' if self.is_async else ''}:///{tempfile.mkdtemp(dir='.')}/database"
        elif access in ("sqlalchemy-psycopg2", "sqlalchemy-asyncpg"):
            url = f"postgresql+{access.removeprefix('sqlalchemy-')}://shop:shop@127.0.0.1:{port}/{database}"
        self.access = kind(url, int(size), route == "pgbouncer", self.is_async, url.replace(f":{port}/", f":{take_port}/") if take_port else None)
        self.redis = (redis.asyncio.Redis if self.is_async else redis.Redis)(host="127.0.0.1", port=REDIS_PORT)

    def reply(self, outcome: str, value: object = "") -> None:
        self.handler.wfile.write(f"{outcome}\t{' '.join(str(value).splitlines())}\n".encode())

    async def serve(self) -> None:
        await resolve(self.access.open())
        Session.latest = self
        if self.is_async:
            self.loop = asyncio.get_running_loop()
            # Each attached session waits for its commands on a thread.
            self.loop.set_default_executor(ThreadPoolExecutor(16))
        if self.is_embedded:
            await self.execute(None, "create table items (run varchar(64), note varchar(64))")
        try:
            await self.block(None, None, "")
        except EOFError:
            pass
        finally:
            with suppress(AssertionError):
                self.losses.close()
            self.access.fences.close()
            await resolve(self.access.close())
            await resolve(self.redis.aclose() if self.is_async else self.redis.close())

    def attach(self, handler: socketserver.StreamRequestHandler) -> None:
        """Serves another session with this one's pool. An integration without a pool gets a connection of its own."""
        if isinstance(self.access, PyMySql | DjangoMySql | DjangoPsycopg2):
            drive(Session(handler, *self.arguments).serve())
            return
        other = copy.copy(self)
        other.handler = handler
        with suppress(EOFError, CancelledError):
            commands = other.block(None, None, "")
            asyncio.run_coroutine_threadsafe(commands, self.loop).result() if self.is_async else drive(commands)

    async def read(self) -> list[str]:
        line = await asyncio.to_thread(self.handler.rfile.readline) if self.is_async else self.handler.rfile.readline()
        return line.decode().rstrip("\n").split("\t")

    async def send_request(self, attempt: fencedlock.ledger.Attempt) -> Any:
        self.reply("ok", f"call {attempt.number} {attempt.key or '-'}")
        state, answer = await self.read()
        if state == "throw":
            raise RuntimeError(answer)
        return None if state == "nothing" else getattr(fencedlock.ledger, state.title())(answer)

    async def perform(self, schema: str, table: str, item: str, key: str, seconds: str) -> str:
        ledger = self.access.fences.ledger(schema, table)
        options = {"key": key or None, "key_ttl": timedelta(seconds=float(seconds)) if seconds else None, "request": {"cents": 42}}
        if self.is_async:
            result = await ledger.aperform(item, self.send_request, **options)
        else:
            result = ledger.perform(item, lambda attempt: drive(self.send_request(attempt)), **options)
        match result:
            case fencedlock.ledger.Now(outcome):
                return f"now {type(outcome).__name__.lower()} {outcome.answer}"
            case fencedlock.ledger.Before(answer):
                return f"before {answer}"
        return f"unsettled {result.attempt.number}"

    async def block(self, connection: Any, hold: Any, greeting: str) -> None:
        """Serves commands until one ends the innermost hold or transaction."""
        self.reply("ok", greeting)
        while True:
            match await self.read():
                case [""]:
                    raise EOFError
                case ["end" | "commit"]:
                    return
                case ["rollback"]:
                    raise Rollback
                case ["fail", sql]:
                    await self.execute(connection, sql)
                    return
                case words:
                    try:
                        self.reply("ok", await self.command(connection, hold, words) or "")
                    except EOFError:
                        raise
                    except Rollback:
                        self.reply("ok")
                    except Exception as error:
                        self.reply(outcome_of(error), error)

    def lend(self, connection: Any) -> Any:
        return nullcontext(connection) if connection else self.access.connect()

    async def execute(self, connection: Any, sql: str) -> Any:
        async with self.lend(connection) as lent:
            return await self.access.execute(lent, sql)

    def hold(self, kind: str, name: str, key: str, allow_procedures: bool = False) -> Any:
        if kind == "ordered":
            return enter(self.access.fences.hold_ordered(name, RowLock(self, key, True)), self.is_async)
        if kind == "several":
            keys = key.split(",")
            return enter(self.access.fences.hold(name, keys, self.redis.lock(keys[0], timeout=600, blocking=False)), self.is_async)
        if kind.startswith("remote"):
            lock = RemoteLock(self)
        else:
            lock = RowLock(self, key, False) if kind == "row" else self.redis.lock(key, timeout=600, blocking=False)
        return enter(self.access.fences.hold(name, key, lock, waits=kind == "remote-waiting" or None, allow_procedures=allow_procedures), self.is_async)

    async def spawn_running(self, first: str, second: str) -> None:
        """Both statements run in one task."""
        has_begun, may_continue = Future[None](), Future[None]()

        async def wait(future: Future[None]) -> None:
            await asyncio.wrap_future(future) if self.is_async else future.result()

        async def work() -> None:
            try:
                await self.execute(None, first)
            except Exception as error:
                has_begun.set_exception(error)
                return
            has_begun.set_result(None)
            await wait(may_continue)
            await self.execute(None, second)

        async def join() -> None:
            may_continue.set_result(None)
            await running

        running, self.spawned = self.task(work, inherit=True)(), join
        await wait(has_begun)

    def task(self, function: Callable[[], Coroutine[Any, Any, Any]], inherit: bool, propagates: bool = False) -> Callable[[], Any]:
        """Returns a function that starts the task, and returns an awaitable of its result."""
        context = contextvars.copy_context() if inherit else contextvars.Context()
        if self.is_async and propagates:
            return fencedlock.propagate(lambda: asyncio.create_task(function()))
        if self.is_async:
            return lambda: asyncio.create_task(function(), context=context)
        target = fencedlock.propagate(lambda: drive(function())) if propagates else lambda: context.run(drive, function())

        async def result(future: Any) -> Any:
            return future.result()

        return lambda: result(ThreadPoolExecutor(1).submit(target))

    async def command(self, connection: Any, hold: Any, words: list[str]) -> Any:
        match words:
            case ["hold" | "hold-procedures" as verb, kind, name, key]:
                async with self.hold(kind, name, key, allow_procedures=verb == "hold-procedures") as inner:
                    if type(self.access) is Django and not connection:
                        # As at the end of a request: the take's connection returns to the pool.
                        connections[self.access.alias].close()
                    await self.block(connection, inner, inner.claim)
            case ["claim", text]:
                with fencedlock.claim(bytes.fromhex(text).decode()):
                    await self.block(connection, hold, "")
            case ["forwarded", name, kind, *text]:
                with fencedlock.forwarded(name, bytes.fromhex(text[0]).decode() if text else None, triggers=kind == "triggers"):
                    await self.block(connection, hold, "")
            case ["perform", *arguments]:
                return await self.perform(*arguments)
            case ["lose", name, key]:
                self.losses.enter_context(fencedlock.testing.lose_ownership(name, None if key == "*" else key))
            case ["lose-end"]:
                self.losses.close()
            case ["exec-hex", sql]:
                await self.execute(connection, bytes.fromhex(sql).decode())
            case ["begin"]:
                async with self.access.begin() as opened:
                    await self.block(opened, hold, "")
            case ["exec" | "query", sql]:
                return await self.execute(connection, sql)
            case ["prepare", sql]:
                self.prepared = sql
            case ["run"]:
                await self.execute(connection, self.prepared)
            case ["other", sql]:
                return await self.task(lambda: self.execute(None, sql), inherit=False)()
            case ["spawn", sql]:
                self.spawned = self.task(lambda: self.execute(None, sql), inherit=True)
            case ["propagate", sql]:
                self.spawned = self.task(lambda: self.execute(None, sql), inherit=True, propagates=True)
            case ["spawn-hold", kind, name, key, sql]:

                async def work() -> None:
                    async with self.hold(kind, name, key):
                        await self.execute(None, sql)

                self.spawned = self.task(work, inherit=True)
            case ["spawn-running", first, second]:
                await self.spawn_running(first, second)
            case ["revoke", name, key]:
                await self.access.fences.arevoke(name, key) if self.is_async else self.access.fences.revoke(name, key)
            case ["install", *arguments]:
                await self.access.fences.ainstall(*arguments) if self.is_async else self.access.fences.install(*arguments)
            case ["join"]:
                await self.spawned()
            case ["extend"]:
                await hold.aextend() if self.is_async else hold.extend()
            case ["fork-hold", name, key]:
                if child := os.fork():
                    return ["ok", "busy"][os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])]
                fences = fencedlock.psycopg.fences(lambda: psycopg.connect(self.access.url, cursor_factory=fencedlock.psycopg.Cursor))
                try:
                    with fences.hold(name, key, redis.Redis("127.0.0.1", REDIS_PORT).lock(key, blocking=False)):
                        os._exit(0)
                except BaseException as error:
                    os._exit(1 if isinstance(error, fencedlock.NotAcquired) else 2)
            case ["on-commit", sql]:
                transaction.on_commit(lambda: connection.cursor().execute(sql), self.access.alias)
            case ["unfenced"]:
                with self.access.hold_unfenced():
                    pass
            case _:
                async with self.lend(connection) as lent:
                    return await self.cursor_command(await self.access.cursor(lent), words)

    async def cursor_command(self, cursor: Any, words: list[str]) -> Any:
        match words:
            case ["batch", sql]:
                await resolve(cursor.executemany(sql, [()]))
            case ["copy", *row]:
                await self.access.copy(cursor, row)
            case ["stream", sql]:
                return len([row async for row in cursor.stream(sql)] if self.is_async else list(cursor.stream(sql)))
            case ["pipeline", sql]:
                with cursor.connection.pipeline():
                    cursor.execute("select 1")
                    cursor.execute(sql)
                return cursor.rowcount
            case ["share", run]:

                async def write(claim: str) -> None:
                    with fencedlock.claim(claim):
                        for _ in range(50):
                            await resolve(cursor.connection.execute("insert into items (run, note) values (%s, %s)", [run, claim]))

                for task in [self.task(lambda n=n: write(f"test/lease={n}@shared"), inherit=False)() for n in range(4)]:
                    await task
            case _:
                raise ValueError(words)


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        command, *arguments = self.rfile.readline().decode().split()
        if command == "attach":
            Session.latest.attach(self)
            return
        session = Session(self, *arguments)
        (asyncio.run if session.is_async else drive)(session.serve())


settings.configure(INSTALLED_APPS=["fencedlock.django.Config"])
django.setup()
with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
    print(server.server_address[1], flush=True)
    server.serve_forever()
