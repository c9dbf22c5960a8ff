"""The connections for SQLAlchemy's takes. The engine's own may all belong to transactions that wait for a take."""

import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any

from sqlalchemy import Engine, event
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.pool import Pool, QueuePool


class SecondPool:
    """A pool with the settings and listeners of the engine's. It keeps one idle connection, and is disposed with the engine."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        # The process, the engine's pool, and the engine of its copy.
        self._copy: tuple[int, Pool, Engine] | None = None
        event.listen(engine, "engine_disposed", self._dispose)

    @contextmanager
    def connect(self) -> Iterator[Any]:
        with self._second_engine().connect() as connection:
            yield connection.connection.driver_connection

    @asynccontextmanager
    async def connect_async(self) -> AsyncIterator[Any]:
        from sqlalchemy.ext.asyncio import AsyncEngine

        async with AsyncEngine(self._second_engine()).connect() as connection:
            yield (await connection.get_raw_connection()).driver_connection

    def _second_engine(self) -> Engine:
        """It is created late, so that it has the listeners that the application adds during its start."""
        copy = self._copy
        if copy is None or copy[:2] != (os.getpid(), self._engine.pool):
            pool = self._engine.pool.recreate()
            if isinstance(pool, QueuePool):
                # This limits only the idle connections, for which a copy has no public setting.
                pool._pool.maxsize = 1
            event.listen(pool, "checkout", self._ping)
            copy = self._copy = os.getpid(), self._engine.pool, Engine(pool, self._engine.dialect, self._engine.url)
        return copy[2]

    def _ping(self, connection: Any, *_: object) -> None:  # noqa: ANN401
        """The idle connection may time out while the application's are busy."""
        try:
            self._engine.dialect.do_ping(connection)
        except Exception as error:
            raise DisconnectionError(str(error)) from error

    def _dispose(self, _engine: Engine) -> None:
        copy, self._copy = self._copy, None
        # A forked child must not close its parent's connection.
        if copy and copy[0] == os.getpid():
            copy[2].dispose()
