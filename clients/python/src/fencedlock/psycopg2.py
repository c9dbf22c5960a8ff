"""psycopg2. The integrations for Django and SQLAlchemy use its connection too.

    def connect():
        return psycopg2.connect(url, connection_factory=fencedlock.psycopg2.Connection)

    fences = fencedlock.psycopg2.fences(lambda: contextlib.closing(connect()))
"""

# The driver has no type annotations, and the overrides pass their arguments on unchanged.
# ruff: noqa: ANN401

import functools
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any
from weakref import WeakKeyDictionary

import psycopg2
from psycopg2 import extensions
from psycopg2.sql import Composable

from . import _claims, _connections, _postgres, _postgres_sql, _sql
from ._coroutines import finish
from ._errors import FencingError
from ._fences import Fences
from ._postgres_guards import Database
from ._setting import Fencing

__all__ = ["Connection", "fences", "install"]

# Threads may share a connection. No other statement may come between a claim and the statement that it is for.
_thread_locks: WeakKeyDictionary[Any, AbstractContextManager[Any]] = WeakKeyDictionary()


def _send(connection: Any, statement: str, parameters: Sequence[object] | None = None) -> Any:
    with extensions.cursor(connection) as cursor:
        cursor.execute(statement, parameters)
        return cursor.fetchone()[0] if cursor.description else None


async def _ask(connection: Any, query: str) -> Any:
    return _send(connection, query)


def _status(connection: Any) -> Any:
    return extensions.TRANSACTION_STATUS_UNKNOWN if connection.closed else connection.get_transaction_status()


def _is_idle(connection: Any) -> bool:
    return bool(_status(connection) == extensions.TRANSACTION_STATUS_IDLE)


_SESSION = _postgres.Session(
    database=lambda connection: Database(connection, connection.dsn, functools.partial(_ask, connection)),
    is_in_transaction=lambda connection: _status(connection) not in (extensions.TRANSACTION_STATUS_IDLE, extensions.TRANSACTION_STATUS_UNKNOWN),
    # The driver does not notice that SQL text has ended its transaction, and would begin no other.
    autocommits=lambda connection: connection.autocommit or (_is_idle(connection) and connection.status == extensions.STATUS_BEGIN),
    has_failed=lambda connection: _status(connection) == extensions.TRANSACTION_STATUS_INERROR,
    sees_endings=lambda connection: isinstance(connection, Connection),
)


def _expand(connection: Any, query: Any) -> Any:
    return query.as_string(connection) if isinstance(query, Composable) else query


@contextmanager
def _claimed(connection: Any, query: object, is_repeated: bool = False, can_prefix: bool = False) -> Iterator[str]:
    """With `can_prefix`, it yields the text that the caller must put before the statement. The server runs one message as one transaction."""

    def text() -> str:
        plain = _expand(connection, query)
        decoded = plain.decode(errors="replace") if isinstance(plain, bytes) else str(plain)
        return _postgres_sql.repeated(decoded) if is_repeated else decoded

    with _thread_locks.setdefault(connection, threading.RLock()), _sql.refusals():
        plan = _SESSION.plan(connection, text)
        check = finish(plan.check()) if plan else ""
        with plan.running() if plan else nullcontext():
            if not (plan and check):
                yield ""
            elif plan.autocommits and _is_idle(connection) and not (can_prefix and connection.autocommit):
                with _transaction(connection, check):
                    yield ""
            elif can_prefix:
                yield f"{check};\n"
            else:
                _send(connection, check)
                yield ""


@contextmanager
def _transaction(connection: Any, check: str) -> Iterator[None]:
    """A transaction in autocommit mode. Inside `with connection`, the driver begins one even then, and it is left to the driver."""

    def end(statement: str) -> None:
        if connection.status != extensions.STATUS_BEGIN:
            _send(connection, statement)

    try:
        _send(connection, f"begin; {check}")
        yield
    except BaseException:
        # It fails only with the connection, which rolls back too.
        with suppress(psycopg2.Error):
            end("rollback")
        raise
    end("commit")


class _Cursor(extensions.cursor):  # type: ignore[misc]
    _prefix = b""

    @property
    def query(self) -> Any:
        """The application's statement, without the check."""
        sent = super().query
        return sent and sent.removeprefix(self._prefix)

    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Any:
        with _claimed(self.connection, query, can_prefix=self.name is None and isinstance(query, str | bytes | Composable)) as prefix:
            if prefix:
                self._prefix, query = prefix.encode(), _expand(self.connection, query)
                query = (self._prefix if isinstance(query, bytes) else prefix) + query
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

    def cursor(self, name: str | None = None, cursor_factory: Any = None, withhold: bool = False, scrollable: bool | None = None, **kwargs: Any) -> Any:
        # After `install`, the application's class may have a default of its own.
        fenced = _fenced(cursor_factory or self.cursor_factory or type(super().cursor()))
        return super().cursor(name, cursor_factory=fenced, withhold=withhold, scrollable=scrollable, **kwargs)

    def commit(self) -> None:
        self._check_before_commit()
        super().commit()

    def rollback(self) -> None:
        self._end()
        super().rollback()

    def tpc_prepare(self) -> None:
        self._check_before_commit()
        super().tpc_prepare()

    def tpc_commit(self, *xid: Any) -> None:
        self._check_before_commit()
        super().tpc_commit(*xid)

    def _end(self) -> str:
        """The driver leaves open a transaction that SQL text has begun."""
        return "" if self.status == extensions.STATUS_READY else _SESSION.end(self)

    def _check_before_commit(self) -> None:
        """Like a failed commit, a refusal ends the transaction."""
        if not (check := self._end()):
            return
        try:
            with _sql.refusals():
                _send(self, check)
        except Exception:
            with suppress(psycopg2.Error):
                self.rollback()
            raise


# A connection of the driver's own class cannot get another one, so `install` could see neither its commits nor all its cursors.
_Extensible = type("connection", (extensions.connection,), {"__module__": extensions.connection.__module__})
_connect = psycopg2._connect
psycopg2._connect = lambda dsn, connection_factory=None, **options: _connect(dsn, connection_factory=connection_factory or _Extensible, **options)


def install(connection: Any) -> None:
    """Fences an existing connection. If it is older than the import of this module, a cursor with a `cursor_factory` of its own carries no claim."""
    if not isinstance(connection, extensions.connection):
        raise FencingError(f"fencedlock needs a connection of psycopg2, and this one is from {type(connection).__module__}")
    existing: type = type(connection)
    if issubclass(existing, extensions.connection) and existing is not extensions.connection:
        connection.__class__ = _postgres.combine(Connection, existing)
    else:
        connection.cursor_factory = _fenced(connection.cursor_factory)


def _require_fenced(connection: Any) -> None:
    if not isinstance(connection, Connection) and connection.cursor_factory is not _fenced(connection.cursor_factory):
        raise FencingError("this connection would write without the claim: set its connection_factory to fencedlock.psycopg2.Connection")


def _run(connection: Any, statement: str, parameters: Sequence[object] | None) -> object:
    _require_fenced(connection)
    if _SESSION.is_in_transaction(connection):
        raise FencingError(_sql.NOT_IDLE)

    autocommit = connection.autocommit
    if not autocommit:
        connection.autocommit = True
    try:
        # The server runs the statements of one message as one transaction.
        value = _send(connection, f"{_sql.READ_COMMITTED}; {statement}", parameters)
        # Inside `with connection`, the driver begins one even in autocommit mode.
        connection.commit()
        return value
    finally:
        # These fail only with the connection.
        with suppress(psycopg2.Error):
            connection.rollback()
            if not autocommit:
                connection.autocommit = False


_DRIVER = _connections.Driver(
    run=_run,
    is_connection=lambda opened: isinstance(opened, extensions.connection),
    is_broken=lambda connection, _error: bool(connection.closed),
    close=lambda connection: connection.close(),
    interrupt=lambda connection: _connections.shut_down(connection.fileno()),
    adopt=lambda connection: setattr(connection, "autocommit", True),
    process_id=lambda connection: connection.get_backend_pid(),
)


def fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None, take_url: str | None = None) -> Fences:
    """`connect` returns `closing` of a new, fenced connection, or lends an idle one without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set. `take_url` is a separate address for the library's own calls, such as one that bypasses PgBouncer.
    """

    def open_or_lend() -> Any:
        # `with connection` does not close it, so it may be the application's.
        return nullcontext(lent) if isinstance(lent := connect(), extensions.connection) else lent

    check = _connections.ApplicationCheck(_DRIVER, open_or_lend, _require_fenced) if take_url else None
    connections = _connections.Connections(_DRIVER, functools.partial(psycopg2.connect, take_url, connection_factory=Connection) if take_url else open_or_lend)
    return Fences(connections.query, lambda: fencing, close=connections.close, check=check)
