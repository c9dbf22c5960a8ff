"""asyncpg. The integration for SQLAlchemy uses this connection too.

    pool = await asyncpg.create_pool(url, connection_class=fencedlock.asyncpg.Connection)
    fences = fencedlock.asyncpg.fences(pool.acquire)
"""

# The driver has no type annotations, and the overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import functools
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext, suppress
from typing import Any

import asyncpg
from asyncpg.prepared_stmt import PreparedStatement

from . import _asyncpg_pipeline, _claims, _connections, _postgres, _postgres_sql, _sql
from ._errors import FencingError
from ._fences import Fences
from ._postgres_guards import Database
from ._setting import Fencing

__all__ = ["Connection", "fences", "install"]

# The driver's transaction API sends these through `execute`. They drop no claim, because the next statement sets it again.
_TRANSACTION_API = re.compile(r"(BEGIN[A-Z ]*|COMMIT|ROLLBACK);?")
# The driver returns no rows of a message with several statements. This one returns none at another isolation level, and does nothing.
_IF_READ_COMMITTED = "select ({}) where pg_catalog.current_setting('transaction_isolation') = 'read committed'"
# The methods that execute one prepared statement once.
_CAN_PIPELINE = ("execute", "fetch", "fetchrow", "fetchval")

_send = asyncpg.Connection.execute


def _is_in_transaction(connection: Any) -> bool:
    return not connection.is_closed() and connection.is_in_transaction()


_SESSION = _postgres.Session(
    database=lambda connection: Database(connection, (connection._addr, connection._params.database), functools.partial(_ask, connection)),
    is_in_transaction=_is_in_transaction,
    autocommits=lambda connection: not _is_in_transaction(connection),
)


async def _ask(connection: Any, query: str) -> Any:
    """Behind a pooler, the driver needs a transaction to prepare and run a statement on one server connection."""
    async with nullcontext() if connection.is_in_transaction() else _transaction(connection, "begin"):
        return await asyncpg.Connection.fetchval(connection, query)


@asynccontextmanager
async def _claimed(connection: Any, query: str, can_prefix: bool = False, can_pipeline: bool = False) -> AsyncIterator[str]:
    """With `can_prefix`, it may yield text that the caller must put before the statement. The server runs one message as one transaction."""
    with _sql.refusals():
        plan = _SESSION.plan(connection, lambda: query)
        with plan.running() if plan else nullcontext():
            check = await plan.check() if plan else ""
            if plan and check and can_prefix and plan.statement.has_query:
                yield f"{check};\n"
                return

            if plan and check and can_pipeline and plan.autocommits and plan.statement.is_plain and _asyncpg_pipeline.is_available(connection):
                with _asyncpg_pipeline.preceded_by(connection, check):
                    yield ""
                return

            if check and connection.is_in_transaction():
                # A failed transaction accepts only a rollback.
                with suppress(asyncpg.InFailedSQLTransactionError):
                    await _send(connection, check)
            # Asked again: the driver learns the outcome of a cancelled COMMIT only with its next query.
            async with _transaction(connection, f"begin; {check}") if check and not connection.is_in_transaction() else nullcontext():
                yield ""


@asynccontextmanager
async def _transaction(connection: Any, begin: str) -> AsyncIterator[None]:
    has_begun = False
    try:
        await _send(connection, begin)
        has_begun = True
        yield
    except BaseException as error:
        # The driver sends nothing while another task uses the connection. A rollback would fail too, and close it.
        if has_begun or not isinstance(error, asyncpg.InterfaceError):
            await _roll_back(connection)
        raise
    await _send(connection, "commit")


async def _check_before_commit(connection: Any, check: str) -> None:
    """Like a failed commit, a refusal ends the transaction."""
    try:
        with suppress(asyncpg.InFailedSQLTransactionError):
            await _send(connection, check)
    except BaseException:
        await _roll_back(connection)
        raise


async def _roll_back(connection: Any) -> None:
    """Closes the connection if this fails or is cancelled. Otherwise its next user would write into a transaction that never commits."""
    try:
        await _send(connection, "rollback")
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
        async with _claimed(self._connection, self.get_query(), can_pipeline=name in _CAN_PIPELINE):
            return await getattr(PreparedStatement, name)(self, *args, **kwargs)

    return method


class _PreparedStatement(PreparedStatement):  # type: ignore[misc]
    """Carries the claims of each execution."""

    __slots__ = ()

    executemany, fetch, fetchmany, fetchrow, fetchval = map(_prepared_method, ("executemany", "fetch", "fetchmany", "fetchrow", "fetchval"))

    def cursor(self, *args: Any, **kwargs: Any) -> Any:
        return _CursorFactory(self._connection, self.get_query(), super().cursor(*args, **kwargs))


def _can_pipeline(connection: Any, name: str) -> bool:
    """A method of the application's class might send its statement in another way, which the check would not precede."""
    return name in _CAN_PIPELINE and getattr(getattr(super(Connection, connection), name), "__func__", None) is getattr(asyncpg.Connection, name)


def _method(name: str, text: str | None = None) -> Callable[..., Awaitable[Any]]:
    """`text` stands for the statement of a method whose first argument is not SQL."""

    async def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        query = text or (args[0] if args else kwargs.get("query") or kwargs.get("command", ""))
        async with _claimed(self, query, can_pipeline=_can_pipeline(self, name)):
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
        if not _TRANSACTION_API.fullmatch(query):
            async with _claimed(self, query, can_prefix=not args, can_pipeline=bool(args) and _can_pipeline(self, "execute")) as prefix:
                return await super().execute(prefix + query, *args, **kwargs)

        with _sql.refusals():
            if query.startswith("BEGIN"):
                _SESSION.begin(self, keeps_claims=True)
            elif (check := _SESSION.end(self)) and query.startswith("COMMIT"):
                await _check_before_commit(self, check)
            return await super().execute(query, *args, **kwargs)

    async def reset(self, **kwargs: Any) -> None:
        # A pool calls this in the context of the connection's last user.
        with _claims.using(()):
            await super().reset(**kwargs)

    async def prepare(self, query: str, **kwargs: Any) -> Any:
        # The server would reject the text for a less helpful reason.
        if _claims.current() and _postgres_sql.parse(query).controls_transaction:
            raise FencingError(_postgres.DROPS_CLAIM)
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


def _require_fenced(connection: Any) -> None:
    # A pool lends a proxy, which forwards attributes but has a class of its own.
    if not hasattr(connection, "_sends_claims"):
        raise FencingError("this connection would write without the claim: set its connection_class to fencedlock.asyncpg.Connection")


async def _run(connection: Any, statement: str, parameters: Sequence[object] | None) -> object:
    _require_fenced(connection)
    if connection.is_in_transaction():
        raise FencingError(_sql.NOT_IDLE)
    if parameters is None:
        return await connection.execute(f"{_sql.READ_COMMITTED}; {statement}")

    numbered = statement % tuple(f"${index + 1}" for index in range(len(parameters)))
    if (row := await connection.fetchrow(_IF_READ_COMMITTED.format(numbered), *parameters)) is not None:
        return row[0]
    async with connection.transaction(isolation="read_committed"):
        return await connection.fetchval(numbered, *parameters)


_DRIVER = _connections.Driver(
    run=_run,
    # The driver makes isinstance true for a pool's proxy.
    is_connection=lambda opened: issubclass(type(opened), asyncpg.Connection),
    is_broken=lambda connection, _error: connection.is_closed(),
    close=lambda connection: connection.terminate(),
    interrupt=lambda connection: connection.terminate(),
    process_id=lambda connection: connection.get_server_pid(),
    is_async=True,
)


async def _open_like(pool: Any) -> Any:
    connection = await pool._get_new_connection()
    if pool._setup:
        await pool._setup(connection)
    return connection


def _beside(pool: Any, url: str | None) -> _connections.Connections:
    """The library's connections for a pool. They are opened like the pool's, and closed with it. The pool has no public API for either."""

    async def connect() -> Any:
        return await (asyncpg.connect(url, connection_class=Connection) if url else _open_like(pool))

    def closing_too(method: Callable[[Any], Any]) -> Callable[[Any], Any]:
        def close(pool: Any) -> Any:
            for connections in pool._fencedlock.values():
                connections.close()
            return method(pool)

        return close

    # A pool accepts neither an attribute nor a weak reference, so it gets a class of its own.
    if not hasattr(base := type(pool), "_fencedlock"):
        members = {"__slots__": (), "_fencedlock": {}, "close": closing_too(base.close), "terminate": closing_too(base.terminate)}
        pool.__class__ = type(base.__name__, (base,), members)
    by_url: dict[str | None, _connections.Connections] = pool._fencedlock
    if url not in by_url:
        by_url[url] = _connections.Connections(_DRIVER, connect, pool.get_max_size())
    return by_url[url]


def fences(connect: Callable[[], AbstractAsyncContextManager[Any] | Awaitable[Any]], *, fencing: Fencing | None = None, take_url: str | None = None) -> Fences:
    """`connect` is a pool's `acquire` method, a function that opens a fenced connection, or one that lends an idle one without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set. `take_url` is a separate address for the library's own calls, such as one that bypasses PgBouncer.
    """
    if isinstance(pool := getattr(connect, "__self__", None), asyncpg.Pool):
        connections, connect = _beside(pool, take_url), functools.partial(_open_like, pool)
    else:
        connections = _connections.Connections(_DRIVER, functools.partial(asyncpg.connect, take_url, connection_class=Connection) if take_url else connect)
    check = _connections.ApplicationCheck(_DRIVER, connect, _require_fenced) if take_url else None
    return Fences(connections.query, lambda: fencing, close=connections.close, check=check)
