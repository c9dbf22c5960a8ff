"""psycopg2. The integrations for Django and SQLAlchemy use its cursor too.

    def connect():
        return psycopg2.connect(url, connection_factory=fencedlock.psycopg2.Connection)

    fences = fencedlock.psycopg2.fences(lambda: contextlib.closing(connect()))
"""

# The driver has no type annotations, and the overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Any
from weakref import WeakKeyDictionary

import psycopg2
from psycopg2 import extensions
from psycopg2.sql import Composable

from . import _claims, _postgres, _sql
from ._coroutines import finish
from ._errors import FencingError
from ._fences import Fences, Query
from ._setting import Fencing

__all__ = ["Connection", "fences", "install"]

# Threads may share a connection. No other statement may come between a claim and the statement that it is for.
_thread_locks: WeakKeyDictionary[Any, AbstractContextManager[Any]] = WeakKeyDictionary()


def _send(connection: Any, statement: str, *parameters: str) -> Any:
    with extensions.cursor(connection) as cursor:
        cursor.execute(statement, parameters or None)
        return cursor.fetchone()[0] if cursor.description else None


def _status(connection: Any) -> Any:
    return extensions.TRANSACTION_STATUS_UNKNOWN if connection.closed else connection.get_transaction_status()


def _is_in_transaction(connection: Any) -> bool:
    return _status(connection) not in (extensions.TRANSACTION_STATUS_IDLE, extensions.TRANSACTION_STATUS_UNKNOWN)


def _autocommits(connection: Any) -> bool:
    """Also true for a transaction that SQL text has begun, and will end."""
    return bool(connection.autocommit or (_status(connection) == extensions.TRANSACTION_STATUS_IDLE and connection.status == extensions.STATUS_BEGIN))


def _check_reads(connection: Any) -> None:
    """Runs before a commit. Like a failed commit, a refusal ends the transaction."""
    check = _postgres.check_of_reads(connection)
    if not check or _status(connection) != extensions.TRANSACTION_STATUS_INTRANS:
        return
    try:
        with _sql.refusals():
            _send(connection, check)
    except Exception:
        with suppress(psycopg2.Error):
            connection.rollback()
        raise


@contextmanager
def _claimed(connection: Any, query: object, is_repeated: bool = False) -> Iterator[None]:
    def text() -> str:
        plain = query.as_string(connection) if isinstance(query, Composable) else query
        return plain.decode(errors="replace") if isinstance(plain, bytes) else str(plain)

    with _thread_locks.setdefault(connection, threading.RLock()), _sql.refusals():
        plan = _postgres.plan(connection, (lambda: _sql.repeated(text())) if is_repeated else text, _is_in_transaction, _autocommits)
        status = _status(connection)
        # A failed transaction accepts only a rollback.
        if not plan or status == extensions.TRANSACTION_STATUS_INERROR:
            yield
            return
        # The driver does not notice that SQL text has ended its transaction, and would begin no other.
        if status == extensions.TRANSACTION_STATUS_IDLE and (connection.autocommit or connection.status == extensions.STATUS_BEGIN):
            with _transaction(connection, plan):
                yield
        else:
            after = _prepare(connection, plan)
            try:
                yield
            finally:
                if after and _status(connection) == extensions.TRANSACTION_STATUS_INTRANS:
                    finish(after())


def _prepare(connection: Any, plan: _postgres.Plan, begin: str = "") -> _postgres.After | None:
    """`begin` travels with the first statement."""

    async def send(statement: str, *parameters: str) -> Any:
        nonlocal begin
        statement, begin = begin + statement, ""
        return _send(connection, statement, *parameters)

    return finish(plan.before(send))


@contextmanager
def _transaction(connection: Any, plan: _postgres.Plan) -> Iterator[None]:
    """A transaction in autocommit mode. Inside `with connection`, the driver begins one even then, and it is left to the driver."""

    def end(statement: str) -> None:
        if connection.status != extensions.STATUS_BEGIN:
            _send(connection, statement)

    try:
        _prepare(connection, plan, "begin; ")
        yield
    except BaseException:
        # It fails only with the connection, which rolls back too.
        with suppress(psycopg2.Error):
            end("rollback")
        raise
    end("commit")


class _Cursor(extensions.cursor):  # type: ignore[misc]
    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, query):
            return super().execute(query, *args, **kwargs)

    def executemany(self, query: Any, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, query, is_repeated=True):
            return super().executemany(query, *args, **kwargs)

    def callproc(self, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, "call"):
            return super().callproc(*args, **kwargs)

    def copy_from(self, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, "copy"):
            return super().copy_from(*args, **kwargs)

    def copy_expert(self, sql: Any, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, sql):
            return super().copy_expert(sql, *args, **kwargs)


class _CursorFunction:
    """A `cursor_factory` that is no class cannot be extended, so its cursors work only outside holds."""

    def __init__(self, function: Any) -> None:
        self._function = function

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        if _claims.current():
            raise FencingError(f"fencedlock needs a class as the cursor_factory of psycopg2, not {self._function!r}")
        return self._function(*args, **kwargs)


def _fenced(cursor_factory: object) -> Any:
    existing = cursor_factory or extensions.cursor
    if isinstance(existing, _CursorFunction):
        return existing
    return _postgres.combine(_Cursor, existing) if isinstance(existing, type) else _CursorFunction(existing)


class Connection(extensions.connection):  # type: ignore[misc]
    """A `connection_factory` whose cursors send the current claims with each statement, whatever their class."""

    def cursor(self, name: str | None = None, cursor_factory: Any = None, *args: Any, **kwargs: Any) -> Any:
        _postgres.watch_commits(self)
        return super().cursor(name, _fenced(cursor_factory or self.cursor_factory), *args, **kwargs)

    def commit(self) -> None:
        _check_reads(self)
        super().commit()

    def tpc_prepare(self) -> None:
        _check_reads(self)
        super().tpc_prepare()

    def tpc_commit(self, *xid: Any) -> None:
        _check_reads(self)
        super().tpc_commit(*xid)


def install(connection: Any) -> None:
    """Fences an existing connection. Unlike with `Connection`, a cursor that is created with a `cursor_factory` of its own carries no claim."""
    if not isinstance(connection, extensions.connection):
        raise FencingError(f"fencedlock needs a connection of psycopg2, and this one is from {type(connection).__module__}")
    connection.cursor_factory = _fenced(connection.cursor_factory)


def _queries(connect: Callable[[], AbstractContextManager[Any]]) -> Query:
    def query(statement: str, parameters: Sequence[object]) -> object:
        lent = connect()
        # An error inside `with connection` would roll back the application's transaction.
        if isinstance(lent, extensions.connection) and _is_in_transaction(lent):
            raise FencingError(_sql.NOT_IDLE)
        with lent as connection:
            if not isinstance(connection, Connection) and connection.cursor_factory is not _fenced(connection.cursor_factory):
                raise FencingError("this connection would write without the claim: set its connection_factory to fencedlock.psycopg2.Connection")
            if connection.get_transaction_status() in (extensions.TRANSACTION_STATUS_INTRANS, extensions.TRANSACTION_STATUS_INERROR):
                raise FencingError(_sql.NOT_IDLE)
            try:
                # The server runs these as one transaction, also in autocommit mode.
                with extensions.cursor(connection) as cursor:
                    cursor.execute(f"{_sql.READ_COMMITTED}; {statement}", parameters)
                    (value,) = cursor.fetchone()
            except BaseException:
                with suppress(psycopg2.Error):
                    connection.rollback()
                raise
            connection.commit()
            return value

    return query


def fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`connect` lends an idle, fenced connection without waiting for a pool. `fencing` applies unless FENCEDLOCK_FENCING is set."""
    return Fences(_queries(connect), lambda: fencing)
