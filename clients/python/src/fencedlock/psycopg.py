"""psycopg 3. The integrations for Django and SQLAlchemy use these cursors too.

    pool = ConnectionPool(url, kwargs={"cursor_factory": fencedlock.psycopg.Cursor})
    fences = fencedlock.psycopg.fences(pool.connection)
"""

# The overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import asyncio
import dataclasses
import functools
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, aclosing, asynccontextmanager, contextmanager, nullcontext, suppress
from typing import Any, Self
from weakref import WeakKeyDictionary

import psycopg
from psycopg.rows import Row, tuple_row

from . import _connections, _postgres, _postgres_sql, _psycopg_internals, _sql
from ._coroutines import finish, resolve
from ._errors import FencingError
from ._fences import Fences
from ._psycopg_internals import SESSION, AnyConnection, Pipelining
from ._setting import Fencing

__all__ = ["AsyncCursor", "Cursor", "async_fences", "fences", "install"]

# Threads and tasks may share a connection. No other statement may come between a claim and the statement that it is for.
_thread_locks: WeakKeyDictionary[AnyConnection, AbstractContextManager[Any]] = WeakKeyDictionary()
_task_locks: WeakKeyDictionary[AnyConnection, asyncio.Lock] = WeakKeyDictionary()


def _plan(connection: AnyConnection, query: object, is_repeated: bool) -> _postgres.Plan | None:
    text = functools.partial(_psycopg_internals.text_of, connection, query)
    return SESSION.plan(connection, (lambda: _postgres_sql.repeated(text())) if is_repeated else text)


class Cursor(Pipelining, psycopg.Cursor[Row]):
    """A `cursor_factory` that sends the current claims with each statement."""

    @contextmanager
    def _claimed(self, query: object, is_repeated: bool = False, is_simple: bool = False) -> Iterator[None]:
        connection = self.connection
        with _thread_locks.setdefault(connection, threading.RLock()), _sql.refusals():
            plan = _plan(connection, query, is_repeated)
            check = finish(plan.check()) if plan else ""
            if not (plan and check) or (is_simple and self._can_pipeline(plan.statement)):
                with plan.running() if plan else nullcontext(), self._preceded_by(check):
                    yield
                return

            with connection.transaction() if plan.autocommits else nullcontext(), plan.running():
                psycopg.Cursor(connection).execute(check.encode(), prepare=False)
                yield

    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        with self._claimed(query, is_simple=True):
            return super().execute(query, *args, **kwargs)

    def executemany(self, query: Any, *args: Any, **kwargs: Any) -> None:
        with self._claimed(query, is_repeated=True):
            super().executemany(query, *args, **kwargs)

    def stream(self, query: Any, *args: Any, **kwargs: Any) -> Iterator[Row]:
        with self._claimed(query):
            yield from super().stream(query, *args, **kwargs)

    @contextmanager
    def copy(self, statement: Any, *args: Any, **kwargs: Any) -> Iterator[psycopg.Copy]:
        with self._claimed(statement), super().copy(statement, *args, **kwargs) as copy:
            yield copy


class AsyncCursor(Pipelining, psycopg.AsyncCursor[Row]):
    """`Cursor` for an AsyncConnection."""

    @asynccontextmanager
    async def _claimed(self, query: object, is_repeated: bool = False, is_simple: bool = False) -> AsyncIterator[None]:
        connection = self.connection
        async with _task_locks.setdefault(connection, asyncio.Lock()):
            with _sql.refusals():
                plan = _plan(connection, query, is_repeated)
                check = await plan.check() if plan else ""
                if not (plan and check) or (is_simple and self._can_pipeline(plan.statement)):
                    with plan.running() if plan else nullcontext(), self._preceded_by(check):
                        yield
                    return

                async with connection.transaction() if plan.autocommits else nullcontext():
                    with plan.running():
                        await psycopg.AsyncCursor(connection).execute(check.encode(), prepare=False)
                        yield

    async def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        async with self._claimed(query, is_simple=True):
            return await super().execute(query, *args, **kwargs)

    async def executemany(self, query: Any, *args: Any, **kwargs: Any) -> None:
        async with self._claimed(query, is_repeated=True):
            await super().executemany(query, *args, **kwargs)

    async def stream(self, query: Any, *args: Any, **kwargs: Any) -> AsyncIterator[Row]:
        stream: Any = super().stream(query, *args, **kwargs)
        async with self._claimed(query), aclosing(stream):
            async for row in stream:
                yield row

    @asynccontextmanager
    async def copy(self, statement: Any, *args: Any, **kwargs: Any) -> AsyncIterator[psycopg.AsyncCopy]:
        async with self._claimed(statement), super().copy(statement, *args, **kwargs) as copy:
            yield copy


def install(connection: object) -> None:
    """Fences a connection and keeps the behaviour of its `cursor_factory`, such as client-side binding."""
    if not isinstance(connection, AnyConnection):
        raise FencingError(f"fencedlock needs psycopg 3, and this connection is from {type(connection).__module__}")
    fenced: type = Cursor if isinstance(connection, psycopg.Connection) else AsyncCursor
    existing: type = connection.cursor_factory
    connection.cursor_factory = _postgres.combine(fenced, existing)


def _require_fenced(connection: Any) -> None:
    if not issubclass(connection.cursor_factory, Cursor | AsyncCursor):
        raise FencingError("this connection would write without the claim: set its cursor_factory to fencedlock.psycopg.Cursor or AsyncCursor")


async def _run(connection: Any, statement: str, parameters: Sequence[object] | None) -> object:
    _require_fenced(connection)
    if SESSION.is_in_transaction(connection):
        raise FencingError(_sql.NOT_IDLE)

    is_async, autocommit = isinstance(connection, psycopg.AsyncConnection), connection.autocommit
    set_autocommit = connection.set_autocommit if is_async else functools.partial(setattr, connection, "autocommit")
    cursor: Any = (psycopg.AsyncClientCursor if is_async else psycopg.ClientCursor)(connection, row_factory=tuple_row)
    await resolve(set_autocommit(True))
    try:
        # The server runs the statements of one message as one transaction.
        await resolve(cursor.execute(f"{_sql.READ_COMMITTED}; {statement}".encode(connection.info.encoding), parameters))
        cursor.nextset()
        return None if parameters is None else (await resolve(cursor.fetchall()))[0][0]
    finally:
        # It fails only with the connection.
        with suppress(psycopg.Error):
            await resolve(set_autocommit(autocommit))


_DRIVER = _connections.Driver(
    run=_run,
    is_connection=lambda opened: isinstance(opened, AnyConnection),
    is_broken=lambda connection, _error: connection.closed,
    close=lambda connection: connection.pgconn.finish(),
    interrupt=lambda connection: _connections.shut_down(connection.pgconn.socket),
    process_id=lambda connection: connection.pgconn.backend_pid,
)
_ASYNC_DRIVER = dataclasses.replace(_DRIVER, is_async=True)


def _fences(driver: _connections.Driver, connect: Callable[[], Any], fencing: Fencing | None, take_url: str | None) -> Fences:
    pool: Any = getattr(connect, "__self__", None)
    is_pool = isinstance(pool, getattr(sys.modules.get("psycopg_pool.base"), "BasePool", ()))
    check = None
    if take_url:
        check = _connections.ApplicationCheck(driver, _psycopg_internals.opener(pool) if is_pool else connect, _require_fenced)
        kind: Any = psycopg.AsyncConnection if driver.is_async else psycopg.Connection
        connect = functools.partial(kind.connect, take_url, cursor_factory=AsyncCursor if driver.is_async else Cursor)

    connections = _psycopg_internals.beside(pool, driver, take_url, connect if take_url else None) if is_pool else _connections.Connections(driver, connect)
    return Fences(connections.query, lambda: fencing, close=connections.close, check=check)


def fences(connect: Callable[[], AbstractContextManager[psycopg.Connection[Any]]], *, fencing: Fencing | None = None, take_url: str | None = None) -> Fences:
    """`connect` is a pool's `connection` method, a function that opens a fenced connection, or one that lends an idle one without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set. `take_url` is a separate address for the library's own calls, such as one that bypasses PgBouncer.
    """
    return _fences(_DRIVER, connect, fencing, take_url)


def async_fences(
    connect: Callable[[], AbstractAsyncContextManager[psycopg.AsyncConnection[Any]] | Awaitable[psycopg.AsyncConnection[Any]]],
    *,
    fencing: Fencing | None = None,
    take_url: str | None = None,
) -> Fences:
    """`fences` for `async with`."""
    return _fences(_ASYNC_DRIVER, connect, fencing, take_url)
