"""psycopg 3. The integrations for Django and SQLAlchemy use these cursors too.

    pool = ConnectionPool(url, kwargs={"cursor_factory": fencedlock.psycopg.Cursor})
    fences = fencedlock.psycopg.fences(pool.connection)
"""

# The overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import asyncio
import functools
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, aclosing, asynccontextmanager, contextmanager, nullcontext
from typing import Any, Self
from weakref import WeakKeyDictionary

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import Row, tuple_row
from psycopg.sql import Composable

from . import _claims, _sql
from ._errors import FencingError
from ._fences import Fences

__all__ = ["AsyncCursor", "Cursor", "async_fences", "fences", "install"]

_AnyConnection = psycopg.Connection[Any] | psycopg.AsyncConnection[Any]

# Threads and tasks may share a connection. No other statement may come between a claim and the statement that it is for.
_thread_locks: WeakKeyDictionary[_AnyConnection, AbstractContextManager[Any]] = WeakKeyDictionary()
_task_locks: WeakKeyDictionary[_AnyConnection, asyncio.Lock] = WeakKeyDictionary()


def _claim_statement(connection: _AnyConnection, query: object) -> bytes | None:
    """The statement to run before `query`. It is repeated each time, because a rollback to a savepoint can undo it."""
    claims = _claims.current()
    if not claims:
        return None
    if isinstance(query, Composable):
        query = query.as_string(connection)
    needed = _sql.needs_claim(query.decode(errors="replace") if isinstance(query, bytes) else str(query))
    # A failed transaction accepts only a rollback.
    return _sql.set_claim(claims).encode() if needed and connection.info.transaction_status != TransactionStatus.INERROR else None


def _autocommits(connection: _AnyConnection) -> bool:
    return connection.autocommit and connection.info.transaction_status != TransactionStatus.INTRANS


class Cursor(psycopg.Cursor[Row]):
    """A `cursor_factory` that sends the current claims with each statement."""

    @contextmanager
    def _claimed(self, query: object) -> Iterator[None]:
        connection = self.connection
        with _thread_locks.setdefault(connection, threading.RLock()), _sql.refusals():
            statement = _claim_statement(connection, query)
            with connection.transaction() if statement and _autocommits(connection) else nullcontext():
                if statement:
                    psycopg.Cursor(connection).execute(statement, prepare=False)
                yield

    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        with self._claimed(query):
            return super().execute(query, *args, **kwargs)

    def executemany(self, query: Any, *args: Any, **kwargs: Any) -> None:
        with self._claimed(query):
            super().executemany(query, *args, **kwargs)

    def stream(self, query: Any, *args: Any, **kwargs: Any) -> Iterator[Row]:
        with self._claimed(query):
            yield from super().stream(query, *args, **kwargs)

    @contextmanager
    def copy(self, statement: Any, *args: Any, **kwargs: Any) -> Iterator[psycopg.Copy]:
        with self._claimed(statement), super().copy(statement, *args, **kwargs) as copy:
            yield copy


class AsyncCursor(psycopg.AsyncCursor[Row]):
    """`Cursor` for an AsyncConnection."""

    @asynccontextmanager
    async def _claimed(self, query: object) -> AsyncIterator[None]:
        connection = self.connection
        async with _task_locks.setdefault(connection, asyncio.Lock()):
            with _sql.refusals():
                statement = _claim_statement(connection, query)
                async with connection.transaction() if statement and _autocommits(connection) else nullcontext():
                    if statement:
                        await psycopg.AsyncCursor(connection).execute(statement, prepare=False)
                    yield

    async def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        async with self._claimed(query):
            return await super().execute(query, *args, **kwargs)

    async def executemany(self, query: Any, *args: Any, **kwargs: Any) -> None:
        async with self._claimed(query):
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


@functools.cache
def _combine(fenced: type, existing: type) -> Any:
    return existing if issubclass(existing, fenced) else type(existing.__name__, (fenced, existing), {})


def install(connection: object) -> None:
    """Fences a connection and keeps the behaviour of its `cursor_factory`, such as client-side binding."""
    if not isinstance(connection, psycopg.Connection | psycopg.AsyncConnection):
        raise FencingError(f"fencedlock needs psycopg 3, and this connection is from {type(connection).__module__}")
    fenced: type = Cursor if isinstance(connection, psycopg.Connection) else AsyncCursor
    existing: type = connection.cursor_factory
    connection.cursor_factory = _combine(fenced, existing)


def _check(connection: _AnyConnection) -> None:
    if not issubclass(connection.cursor_factory, Cursor | AsyncCursor):
        raise FencingError("this connection would write without the claim: set its cursor_factory to fencedlock.psycopg.Cursor or AsyncCursor")
    if connection.info.transaction_status in (TransactionStatus.INTRANS, TransactionStatus.INERROR):
        raise FencingError("a fence is taken in a transaction of its own: give fences() a function that returns an idle connection")


def _query(connection: psycopg.Connection[Any], statement: str, parameters: Sequence[object]) -> object:
    _check(connection)
    with connection.transaction(), psycopg.Cursor(connection, row_factory=tuple_row) as cursor:
        cursor.execute(_sql.READ_COMMITTED, prepare=False)
        return cursor.execute(statement, parameters, prepare=False).fetchall()[0][0]


def fences(connect: Callable[[], AbstractContextManager[psycopg.Connection[Any]]]) -> Fences:
    """`connect` lends an idle, fenced connection, as a pool's `connection` method does."""

    def query(statement: str, parameters: Sequence[object]) -> object:
        with connect() as connection:
            return _query(connection, statement, parameters)

    return Fences(query)


def async_fences(connect: Callable[[], AbstractAsyncContextManager[psycopg.AsyncConnection[Any]]]) -> Fences:
    """`fences` for `async with`."""

    async def query(statement: str, parameters: Sequence[object]) -> object:
        async with connect() as connection:
            _check(connection)
            async with connection.transaction(), psycopg.AsyncCursor(connection, row_factory=tuple_row) as cursor:
                await cursor.execute(_sql.READ_COMMITTED, prepare=False)
                await cursor.execute(statement, parameters, prepare=False)
                return (await cursor.fetchall())[0][0]

    return Fences(query)
