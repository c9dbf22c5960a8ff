"""asyncpg. The integration for SQLAlchemy uses this connection too.

    pool = await asyncpg.create_pool(url, connection_class=fencedlock.asyncpg.Connection)
    fences = fencedlock.asyncpg.fences(pool.acquire)
"""

# The driver has no type annotations, and the overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import asyncio
import dataclasses
import functools
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Any

import asyncpg
from asyncpg.prepared_stmt import PreparedStatement

from . import _claims, _postgres, _sql
from ._errors import FencingError
from ._fences import Fences
from ._setting import Fencing

__all__ = ["Connection", "fences", "install"]

_Connect = Callable[[], AbstractAsyncContextManager[Any]]

# The driver's transaction API sends these through `execute`. They drop no claim, because the next statement sets it again.
_TRANSACTION_API = re.compile(r"(BEGIN[A-Z ]*|COMMIT|ROLLBACK);?")


def _is_in_transaction(connection: Any) -> bool:
    return not connection.is_closed() and connection.is_in_transaction()


async def _send(connection: Any, statement: str, *parameters: str) -> Any:
    if _sql.has_value(statement):
        return await asyncpg.Connection.fetchval(connection, statement.replace("%s", "$1"), *parameters)
    return await asyncpg.Connection.execute(connection, statement)


@asynccontextmanager
async def _claimed(connection: Any, query: str) -> AsyncIterator[None]:
    with _sql.refusals():
        plan = _postgres.plan(connection, lambda: query, _is_in_transaction, lambda connection: not _is_in_transaction(connection))
        if not plan:
            yield
            return
        after = None
        if connection.is_in_transaction():
            # A failed transaction accepts only a rollback, and one whose COMMIT was cancelled may have ended.
            with suppress(asyncpg.InFailedSQLTransactionError, asyncpg.NoActiveSQLTransactionError):
                after = await plan.before(functools.partial(_send, connection))
        # Asked again: the driver learns the outcome of a cancelled COMMIT only with its next query.
        if connection.is_in_transaction() or not plan.claims:
            try:
                yield
            finally:
                if after and _is_in_transaction(connection):
                    with suppress(asyncpg.InFailedSQLTransactionError):
                        await after()
        else:
            try:
                await dataclasses.replace(plan, read=None, is_deferred=False).before(functools.partial(_begin_and_send, connection))
                yield
            except BaseException:
                await _roll_back(connection)
                raise
            await _send(connection, "commit")


async def _begin_and_send(connection: Any, statement: str, *parameters: str) -> Any:
    """A statement whose result is not needed here travels with BEGIN."""
    if statement == _sql.HAS_ENTER:
        return await _send(connection, statement)
    if _sql.finds_function(statement):
        await _send(connection, "begin")
        return await _send(connection, statement, *parameters)
    await _send(connection, f"begin; {statement % tuple(map(_sql.literal, parameters))}")
    return ""


async def _check_reads(connection: Any, check: str) -> None:
    """Like a failed commit, a refusal ends the transaction."""
    try:
        with suppress(asyncpg.InFailedSQLTransactionError):
            await asyncpg.Connection.execute(connection, check)
    except BaseException:
        await _roll_back(connection)
        raise


async def _roll_back(connection: Any) -> None:
    """Closes the connection if this fails or is cancelled. Otherwise its next user would write into a transaction that never commits."""
    try:
        await asyncpg.Connection.execute(connection, "rollback")
    except BaseException as error:
        connection.terminate()
        if not isinstance(error, Exception):
            raise


class _CursorFactory:
    """Sets the claim when the cursor is opened. A cursor needs a transaction, so the claim lasts as long as it does."""

    def __init__(self, connection: Any, query: str, inner: Any) -> None:
        self._connection, self._query, self._inner = connection, query, inner

    async def _set_claim(self) -> None:
        async with _claimed(self._connection, self._query):
            pass

    def __await__(self) -> Generator[Any, None, Any]:
        yield from self._set_claim().__await__()
        return (yield from self._inner.__await__())

    async def __aiter__(self) -> AsyncIterator[Any]:
        await self._set_claim()
        async for row in self._inner:
            yield row


def _prepared_method(name: str) -> Callable[..., Awaitable[Any]]:
    async def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        async with _claimed(self._connection, self.get_query()):
            return await getattr(PreparedStatement, name)(self, *args, **kwargs)

    return method


class _PreparedStatement(PreparedStatement):  # type: ignore[misc]
    """Carries the claims of each execution."""

    __slots__ = ()

    executemany, fetch, fetchmany, fetchrow, fetchval = map(_prepared_method, ("executemany", "fetch", "fetchmany", "fetchrow", "fetchval"))

    def cursor(self, *args: Any, **kwargs: Any) -> Any:
        return _CursorFactory(self._connection, self.get_query(), super().cursor(*args, **kwargs))


def _method(name: str, text: str | None = None) -> Callable[..., Awaitable[Any]]:
    """`text` stands for the statement of a method whose first argument is not SQL."""

    async def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        async with _claimed(self, text or (args[0] if args else kwargs.get("query") or kwargs.get("command", ""))):
            return await getattr(super(Connection, self), name)(*args, **kwargs)

    return method


class Connection(asyncpg.Connection):  # type: ignore[misc]
    """A `connection_class` that sends the current claims with each statement."""

    __slots__ = ()
    _sends_claims = True

    executemany, fetch, fetchmany, fetchrow, fetchval = map(_method, ("executemany", "fetch", "fetchmany", "fetchrow", "fetchval"))
    copy_from_query = _method("copy_from_query")
    copy_from_table = _method("copy_from_table", "select")
    copy_to_table = _method("copy_to_table", "copy")
    copy_records_to_table = _method("copy_records_to_table", "copy")

    async def execute(self, query: str, *args: Any, **kwargs: Any) -> Any:
        if _TRANSACTION_API.fullmatch(query):
            _postgres.watch_commits(self)
            if query.startswith("BEGIN") and not self.is_in_transaction() and (claim := _postgres.after_begin(self)):
                await super().execute(f"{query.rstrip(';')}; {claim}", *args, **kwargs)
                return "BEGIN"
            with _sql.refusals():
                if not query.startswith("BEGIN") and (check := _postgres.check_of_reads(self)) and query.startswith("COMMIT"):
                    await _check_reads(self, check)
                return await super().execute(query, *args, **kwargs)
        async with _claimed(self, query):
            return await super().execute(query, *args, **kwargs)

    async def reset(self, **kwargs: Any) -> None:
        # A pool calls this in the context of the connection's last user.
        with _claims.using(()):
            await super().reset(**kwargs)

    async def prepare(self, query: str, **kwargs: Any) -> Any:
        if _claims.current():
            # Rejects transaction control before the server rejects the text for a less helpful reason.
            _sql.needs_claim(query)
        statement = await super().prepare(query, **kwargs)
        statement.__class__ = _PreparedStatement
        return statement

    def cursor(self, query: str, *args: Any, **kwargs: Any) -> Any:
        return _CursorFactory(self, query, super().cursor(query, *args, **kwargs))


def install(connection: Any) -> None:
    """Fences an existing connection, and keeps the behaviour of its class. Statements that it has already prepared carry no claim."""
    if not issubclass(type(connection), asyncpg.Connection):
        raise FencingError(f"fencedlock needs a connection of asyncpg, and this one is from {type(connection).__module__}")
    existing: type = type(connection)
    connection.__class__ = _postgres.combine(Connection, existing)


def _without_waiting(connect: _Connect) -> _Connect:
    """If `connect` is a pool's method, the result opens a connection like the pool's whenever that is exhausted. The pool has no public API for this."""
    pool: Any = getattr(connect, "__self__", None)
    if not isinstance(pool, asyncpg.Pool):
        return connect
    limit = asyncio.Semaphore(pool.get_max_size())

    @asynccontextmanager
    async def lend() -> AsyncIterator[Any]:
        # A pool that is not open raises its own error.
        if pool.is_closing() or pool._queue is None or not pool._queue.empty():
            async with connect() as connection:
                yield connection
            return
        async with limit:
            connection = await pool._get_new_connection()
            try:
                if pool._setup:
                    await pool._setup(connection)
                yield connection
            finally:
                connection.terminate()

    return lend


def fences(connect: _Connect, *, fencing: Fencing | None = None) -> Fences:
    """`connect` is a pool's `acquire` method, or another function that lends an idle, fenced connection without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set.
    """
    lend = _without_waiting(connect)

    async def query(statement: str, parameters: Sequence[object]) -> object:
        numbered = statement % tuple(f"${index + 1}" for index in range(len(parameters)))
        async with lend() as connection:
            # A pool lends a proxy, which forwards attributes but has a class of its own.
            if not hasattr(connection, "_sends_claims"):
                raise FencingError("this connection would write without the claim: set its connection_class to fencedlock.asyncpg.Connection")
            if connection.is_in_transaction():
                raise FencingError(_sql.NOT_IDLE)
            async with connection.transaction(isolation="read_committed"):
                return await connection.fetchval(numbered, *parameters)

    return Fences(query, lambda: fencing)
