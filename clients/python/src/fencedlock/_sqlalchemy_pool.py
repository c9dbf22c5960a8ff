"""The connections for SQLAlchemy's takes. The engine's own may all belong to transactions that wait for a take."""

import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any

from sqlalchemy import Engine, event
from sqlalchemy.exc import DisconnectionError
from sqlalchemy.pool import Pool


class SecondPool:
    """A pool with the settings and listeners of the engine's. It is disposed with the engine."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        # The engine of each copy, by process and by the engine's pool.
        self._copies: dict[tuple[int, Pool], Engine] = {}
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
        key = os.getpid(), self._engine.pool
        if copy := self._copies.get(key):
            return copy

        pool = self._engine.pool.recreate()
        event.listen(pool, "checkout", self._ping)
        # Threads that arrive together all get the same one.
        return self._copies.setdefault(key, Engine(pool, self._engine.dialect, self._engine.url))

    def _ping(self, connection: Any, *_: object) -> None:  # noqa: ANN401
        """An idle connection may time out while the application's are busy."""
        try:
            self._engine.dialect.do_ping(connection)
        except Exception as error:
            raise DisconnectionError(str(error)) from error

    def _dispose(self, _engine: Engine) -> None:
        copies, self._copies = self._copies, {}
        for (process, _), copy in list(copies.items()):
            # A forked child must not close its parent's connections.
            if process == os.getpid():
                copy.dispose()
