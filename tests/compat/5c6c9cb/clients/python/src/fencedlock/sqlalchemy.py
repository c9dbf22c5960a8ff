"""SQLAlchemy with psycopg 3, synchronous or asynchronous, or with mysqlclient or PyMySQL."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any

from sqlalchemy import Engine, event
from sqlalchemy.pool import ConnectionPoolEntry

from . import mysql
from ._errors import FencingError
from ._fences import Fences

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncEngine

__all__ = ["fences"]


def fences(engine: "Engine | AsyncEngine") -> Fences:
    """Fences each connection that is checked out from now on, so call it where the engine is created."""
    driver = engine.dialect.driver
    if driver in ("mysqldb", "pymysql") and isinstance(engine, Engine):
        _on_checkout(engine, mysql.install)
        return mysql.fences(lambda: _connect(engine))
    if driver != "psycopg":
        raise FencingError(f"fencedlock cannot fence {driver}: use a postgresql+psycopg://, mysql+mysqldb:// or mysql+pymysql:// URL")
    from . import psycopg

    _on_checkout(engine if isinstance(engine, Engine) else engine.sync_engine, psycopg.install)
    if isinstance(engine, Engine):
        return psycopg.fences(lambda: _connect(engine))
    return psycopg.async_fences(lambda: _connect_async(engine))


def _on_checkout(engine: Engine, install: Callable[[Any], object]) -> None:
    def listener(_connection: object, entry: ConnectionPoolEntry, _proxy: object) -> None:
        install(entry.driver_connection)

    event.listen(engine, "checkout", listener)


@contextmanager
def _connect(engine: Engine) -> Iterator[Any]:
    with engine.connect() as connection:
        yield connection.connection.driver_connection


@asynccontextmanager
async def _connect_async(engine: "AsyncEngine") -> AsyncIterator[Any]:
    async with engine.connect() as connection:
        yield (await connection.get_raw_connection()).driver_connection
