"""SQLAlchemy with psycopg 3, psycopg2, asyncpg, mysqlclient or PyMySQL. With fencing off, also SQLite and other databases."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.pool import ConnectionPoolEntry

from . import _postgres, _sql, _sqlalchemy_sessions, _transactions, _unfenced, mysql
from ._fences import Fences
from ._setting import Fencing
from ._sqlalchemy_pool import SecondPool

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncEngine

__all__ = ["fences"]

_DRIVERS = ("psycopg", "psycopg2", "asyncpg", "mysqldb", "pymysql")


def fences(engine: "Engine | AsyncEngine", *, fencing: Fencing | None = None) -> Fences:
    """Fences each connection that is checked out from now on, so call it where the engine is created.

    `fencing` applies unless FENCEDLOCK_FENCING is set. If the database or driver cannot be fenced, holds fail, and other statements work.
    """
    driver = engine.dialect.driver
    core = engine if isinstance(engine, Engine) else engine.sync_engine
    if driver not in _DRIVERS or (driver == "asyncpg" and isinstance(engine, Engine)):
        return _unsupported(core, fencing)
    _sqlalchemy_sessions.install(core)
    takes = SecondPool(core)
    if driver in ("mysqldb", "pymysql"):
        _on("checkout", core, mysql.install)
        return mysql.fences(takes.connect, fencing=fencing)
    # A refusal at COMMIT passes no cursor, and may come after the hold.
    event.listen(core, "handle_error", lambda context: _sql.raise_if_refused(context.original_exception))
    if driver == "psycopg":
        from . import psycopg

        _on("checkout", core, psycopg.install)
        if isinstance(engine, Engine):
            return psycopg.fences(takes.connect, fencing=fencing)
        return psycopg.async_fences(takes.connect_async, fencing=fencing)
    if driver == "psycopg2":
        from . import psycopg2

        _on("checkout", core, psycopg2.install)
        _watch_commits(core, psycopg2._check_reads)
        return psycopg2.fences(takes.connect, fencing=fencing)
    from . import asyncpg

    def replace_if_unfenced(connection: object) -> None:
        # The driver makes isinstance true for every connection.
        if not issubclass(type(connection), asyncpg.Connection):
            raise DisconnectionError("the statements that this connection has prepared would carry no claim")

    _on("connect", core, asyncpg.install, insert=True)
    _on("checkout", core, replace_if_unfenced)
    return asyncpg.fences(takes.connect_async, fencing=fencing)


def _watch_commits(engine: Engine, check_reads: Callable[[Any], None]) -> None:
    """For a driver that does not show its commits. Those of a raw connection pass no event."""

    def begin(connection: Connection) -> None:
        if not connection.invalidated:
            _postgres.watch_commits(connection.connection.driver_connection)

    def commit(connection: Connection) -> None:
        if not connection.invalidated:
            check_reads(connection.connection.driver_connection)

    event.listen(engine, "begin", begin)
    event.listen(engine, "commit", commit)
    _on("checkout", engine, lambda connection: _postgres.watch_commits(connection, False))


def _unsupported(engine: Engine, fencing: Fencing | None) -> Fences:
    dialect, problem = engine.dialect, None
    if dialect.name in ("postgresql", "mysql", "mariadb"):
        problem = f"fencedlock cannot fence the driver {dialect.driver}: use psycopg, psycopg2, asyncpg, mysqldb or pymysql in the engine's URL"

    def check(connection: Connection, _cursor: object, statement: str, *_: object) -> None:
        _unfenced.check(statement, problem)
        _transactions.use(connection, Connection.in_transaction)

    event.listen(engine, "before_cursor_execute", check)
    return Fences(_unfenced.other_driver(problem) if problem else _unfenced.other_database(dialect.name), lambda: fencing)


def _on(name: str, engine: Engine, action: Callable[[Any], object], insert: bool = False) -> None:
    def listener(_connection: object, entry: ConnectionPoolEntry, *_: object) -> None:
        action(entry.driver_connection)

    event.listen(engine, name, listener, insert=insert)
