"""SQLAlchemy with psycopg 3, psycopg2, asyncpg, mysqlclient or PyMySQL. With fencing off, also SQLite and other databases."""

import functools
import importlib
from types import ModuleType
from typing import Any

from sqlalchemy import URL, Connection, Engine, create_engine, event
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.pool import ConnectionPoolEntry, NullPool, Pool, QueuePool
from sqlalchemy.util import greenlet_spawn

# It needs greenlet, which a synchronous application may lack.
lazy from sqlalchemy.ext.asyncio import AsyncEngine

from . import _connections, _sql, _sqlalchemy_sessions, _unfenced
from ._fences import Fences
from ._setting import Fencing
from ._sqlalchemy_sessions import MODULES

__all__ = ["fences"]

_INSTALLED = "fencedlock.installed"


def fences(engine: Engine | AsyncEngine, *, fencing: Fencing | None = None, take_url: str | URL | None = None) -> Fences:
    """Fences each connection that any engine of this process checks out from now on, so call it where the engine is created.

    `fencing` applies unless FENCEDLOCK_FENCING is set. If the database or driver cannot be fenced, holds fail, and other statements work.
    `take_url` is a separate address for the library's own calls, with the same driver, such as one that bypasses PgBouncer.
    """
    core = engine if isinstance(engine, Engine) else engine.sync_engine
    dialect = "mysql" if core.dialect.name == "mariadb" else core.dialect.name
    if core.driver not in MODULES or (core.dialect.is_async and core is engine):
        return _unsupported(core, dialect, fencing)

    _fence_all_engines()
    module = _module(core.driver)
    driver = getattr(module, "_ASYNC_DRIVER", module._DRIVER) if core.dialect.is_async else module._DRIVER
    connect = functools.partial(_open_like, create_engine(take_url, poolclass=NullPool, _is_async=driver.is_async) if take_url else core)
    connections = _connections.Connections(driver, functools.partial(greenlet_spawn, connect) if driver.is_async else connect, _size(core.pool))
    event.listen(core, "engine_disposed", lambda _engine: connections.close())
    return Fences(connections.query, lambda: fencing, dialect=dialect, close=connections.close)


def _module(driver: str) -> ModuleType:
    return importlib.import_module(f"fencedlock.{MODULES[driver]}")


def _size(pool: Pool) -> int | None:
    """An application without a pool wants no idle connections."""
    if isinstance(pool, QueuePool):
        return pool.size() + max(pool._max_overflow, 0) if pool.size() else None
    return 0 if isinstance(pool, NullPool) else None


def _open_like(engine: Engine) -> Any:  # noqa: ANN401
    """A connection of the driver, with the settings and listeners of the engine's pool."""
    connection = Engine(engine.pool.recreate(), engine.dialect, engine.url).connect()
    opened = connection.connection.driver_connection
    connection.detach()
    return opened


@functools.cache
def _fence_all_engines() -> None:
    event.listen(Engine, "do_connect", _before_connect)
    event.listen(Pool, "connect", _install, insert=True)
    event.listen(Pool, "checkout", _after_checkout)
    # A refusal at COMMIT passes no cursor, and may come after the hold.
    event.listen(Engine, "handle_error", lambda context: _sql.raise_if_refused(context.original_exception))
    _sqlalchemy_sessions.install()


def _before_connect(dialect: Any, *_: object) -> None:  # noqa: ANN401
    """A driver's module must be imported before the connections that it fences are opened."""
    if dialect.driver in MODULES:
        _module(dialect.driver)


def _driver_of(entry: ConnectionPoolEntry) -> str | None:
    packages = (base.__module__.partition(".")[0].lower() for base in entry.driver_connection.__class__.__mro__)
    return next((package for package in packages if package in MODULES), None)


def _install(_connection: object, entry: ConnectionPoolEntry) -> None:
    if driver := _driver_of(entry):
        _module(driver).install(entry.driver_connection)
    entry.info[_INSTALLED] = True


def _after_checkout(connection: object, entry: ConnectionPoolEntry, *_: object) -> None:
    if _INSTALLED in entry.info:
        return
    if _driver_of(entry) in ("asyncpg", "psycopg2"):
        raise DisconnectionError("this connection is older than fences(), so some of its statements would carry no claim")
    _install(connection, entry)


def _unsupported(engine: Engine, dialect: str, fencing: Fencing | None) -> Fences:
    problem = None
    if dialect in ("postgresql", "mysql"):
        problem = f"fencedlock cannot fence the driver {engine.driver}: use psycopg, psycopg2, asyncpg, mysqldb or pymysql in the engine's URL"

    def check(_connection: Connection, _cursor: object, statement: str, *_: object) -> None:
        _unfenced.check(statement, problem)

    event.listen(engine, "before_cursor_execute", check)
    return Fences(_unfenced.other_driver(problem) if problem else _unfenced.other_database(dialect), lambda: fencing, dialect=dialect)
