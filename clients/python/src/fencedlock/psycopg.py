"""psycopg 3. The integrations for Django and SQLAlchemy use these cursors too.

    pool = ConnectionPool(url, kwargs={"cursor_factory": fencedlock.psycopg.Cursor})
    fences = fencedlock.psycopg.fences(pool.connection)
"""

# The overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import asyncio
import functools
import re
import threading
from collections.abc import AsyncIterator, Callable, Generator, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, aclosing, asynccontextmanager, contextmanager, nullcontext
from typing import Any, Self
from weakref import WeakKeyDictionary, ref

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import Row, tuple_row
from psycopg.sql import Composable

from . import _claims, _postgres, _psycopg_pool, _sql, _transactions
from ._coroutines import finish, resolve
from ._errors import FencingError
from ._fences import Fences, Query
from ._setting import Fencing

__all__ = ["AsyncCursor", "Cursor", "async_fences", "fences", "install"]

_AnyConnection = psycopg.Connection[Any] | psycopg.AsyncConnection[Any]

_COMMIT = re.compile("COMMIT|PREPARE TRANSACTION")
_ROLLBACK = re.compile("ROLLBACK(?! TO)")

# Threads and tasks may share a connection. No other statement may come between a claim and the statement that it is for.
_thread_locks: WeakKeyDictionary[_AnyConnection, AbstractContextManager[Any]] = WeakKeyDictionary()
_task_locks: WeakKeyDictionary[_AnyConnection, asyncio.Lock] = WeakKeyDictionary()


def _is_in_transaction(connection: _AnyConnection) -> bool:
    return connection.info.transaction_status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN)


def _has_failed(connection: _AnyConnection) -> bool:
    """A failed transaction accepts only a rollback."""
    return connection.info.transaction_status == TransactionStatus.INERROR


def _text(connection: _AnyConnection, query: object) -> str:
    plain = query.as_string(connection) if isinstance(query, Composable) else query
    return plain.decode(errors="replace") if isinstance(plain, bytes) else str(plain)


def _plan(connection: _AnyConnection, query: object, is_repeated: bool) -> _postgres.Plan | None:
    def text() -> str:
        return _sql.repeated(_text(connection, query)) if is_repeated else _text(connection, query)

    if _claims.scopes.get() or _transactions.begun_in(connection):
        _watch_commits(connection)
    plan = _postgres.plan(connection, text, _is_in_transaction, _autocommits)
    return None if _has_failed(connection) else plan


def _watch_commits(connection: _AnyConnection) -> None:
    """The driver has no public hook. `commit()`, `transaction()` and two-phase commits all send their statements through this method."""
    send = getattr(type(connection), "_exec_command", None)
    if send is None or "_exec_command" in vars(connection):
        return
    # A reference cycle would keep a connection open, with its transaction, after the application has dropped it.
    reference = ref(connection)

    def send_command(command: object, *args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
        connection: Any = reference()
        text = _text(connection, command)
        check = _postgres.check_of_reads(connection) if _COMMIT.match(text) or _ROLLBACK.match(text) else None
        if check and _COMMIT.match(text) and not _has_failed(connection):
            try:
                yield from send(connection, check)
            except psycopg.DatabaseError as error:
                # A failed commit ends its transaction.
                if _has_failed(connection):
                    yield from send(connection, "ROLLBACK")
                _sql.raise_if_refused(error)
                raise
        return (yield from send(connection, command, *args, **kwargs))

    vars(connection)["_exec_command"] = send_command
    _postgres.watch_commits(connection)


def _autocommits(connection: _AnyConnection) -> bool:
    return connection.autocommit and connection.info.transaction_status != TransactionStatus.INTRANS


async def _send(connection: _AnyConnection, statement: str, *parameters: str) -> object:
    kind: Any = psycopg.Cursor if isinstance(connection, psycopg.Connection) else psycopg.AsyncCursor
    cursor = kind(connection, row_factory=tuple_row)
    if statement != _sql.DEFINE_CLAIM:
        await resolve(cursor.execute(statement, parameters or None, prepare=False))
        return (await resolve(cursor.fetchall()))[0][0] if _sql.has_value(statement) else None
    # Otherwise the driver follows the rollback with DEALLOCATE ALL, which takes a snapshot.
    threshold, connection.prepare_threshold = connection.prepare_threshold, None
    try:
        # A pipeline accepts only one statement at a time.
        for part in statement.split(";") if connection.pgconn.pipeline_status else [statement]:
            await resolve(cursor.execute(part, prepare=False))
    finally:
        connection.prepare_threshold = threshold
    return None


class Cursor(psycopg.Cursor[Row]):
    """A `cursor_factory` that sends the current claims with each statement."""

    @contextmanager
    def _claimed(self, query: object, is_repeated: bool = False) -> Iterator[None]:
        connection = self.connection
        with _thread_locks.setdefault(connection, threading.RLock()), _sql.refusals():
            plan = _plan(connection, query, is_repeated)
            if not plan:
                yield
                return
            with connection.transaction() if _autocommits(connection) else nullcontext():
                after = finish(plan.before(functools.partial(_send, connection)))
                try:
                    yield
                finally:
                    if after and _is_in_transaction(connection) and not _has_failed(connection):
                        finish(after())

    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        with self._claimed(query):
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


class AsyncCursor(psycopg.AsyncCursor[Row]):
    """`Cursor` for an AsyncConnection."""

    @asynccontextmanager
    async def _claimed(self, query: object, is_repeated: bool = False) -> AsyncIterator[None]:
        connection = self.connection
        async with _task_locks.setdefault(connection, asyncio.Lock()):
            with _sql.refusals():
                plan = _plan(connection, query, is_repeated)
                if not plan:
                    yield
                    return
                async with connection.transaction() if _autocommits(connection) else nullcontext():
                    after = await plan.before(functools.partial(_send, connection))
                    try:
                        yield
                    finally:
                        if after and _is_in_transaction(connection) and not _has_failed(connection):
                            await after()

    async def execute(self, query: Any, *args: Any, **kwargs: Any) -> Self:
        async with self._claimed(query):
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
    if not isinstance(connection, psycopg.Connection | psycopg.AsyncConnection):
        raise FencingError(f"fencedlock needs psycopg 3, and this connection is from {type(connection).__module__}")
    fenced: type = Cursor if isinstance(connection, psycopg.Connection) else AsyncCursor
    existing: type = connection.cursor_factory
    connection.cursor_factory = _postgres.combine(fenced, existing)


def _check(connection: _AnyConnection) -> None:
    if not issubclass(connection.cursor_factory, Cursor | AsyncCursor):
        raise FencingError("this connection would write without the claim: set its cursor_factory to fencedlock.psycopg.Cursor or AsyncCursor")
    if connection.info.transaction_status in (TransactionStatus.INTRANS, TransactionStatus.INERROR):
        raise FencingError(_sql.NOT_IDLE)


def _query(connection: psycopg.Connection[Any], statement: str, parameters: Sequence[object]) -> object:
    _check(connection)
    with connection.transaction(), psycopg.Cursor(connection, row_factory=tuple_row) as cursor:
        cursor.execute(_sql.READ_COMMITTED, prepare=False)
        return cursor.execute(statement, parameters, prepare=False).fetchall()[0][0]


def _queries(connect: Callable[[], AbstractContextManager[psycopg.Connection[Any]]]) -> Query:
    def query(statement: str, parameters: Sequence[object]) -> object:
        with _psycopg_pool.lend(connect) as connection:
            return _query(connection, statement, parameters)

    return query


def fences(connect: Callable[[], AbstractContextManager[psycopg.Connection[Any]]], *, fencing: Fencing | None = None) -> Fences:
    """`connect` is a pool's `connection` method, or another function that lends an idle, fenced connection without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set.
    """
    return Fences(_queries(connect), lambda: fencing)


def async_fences(connect: Callable[[], AbstractAsyncContextManager[psycopg.AsyncConnection[Any]]], *, fencing: Fencing | None = None) -> Fences:
    """`fences` for `async with`."""

    async def query(statement: str, parameters: Sequence[object]) -> object:
        async with _psycopg_pool.lend_async(connect) as connection:
            _check(connection)
            async with connection.transaction(), psycopg.AsyncCursor(connection, row_factory=tuple_row) as cursor:
                await cursor.execute(_sql.READ_COMMITTED, prepare=False)
                await cursor.execute(statement, parameters, prepare=False)
                return (await cursor.fetchall())[0][0]

    return Fences(query, lambda: fencing)
