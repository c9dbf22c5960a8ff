"""Cancels a job at each of its messages to PostgreSQL, and then runs healthy jobs: first with the plain lock, and then with a hold.

usage: sweep.py ACCESS PORT KEY. It prints the number of points and the problems of each side, as JSON.
"""

# The drivers have no common type.
# ruff: noqa: ANN401

import asyncio
import itertools
import json
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any

import asyncpg
import fencedlock.asyncpg
import fencedlock.psycopg
import fencedlock.sqlalchemy
from psycopg_pool import AsyncConnectionPool
from sqlalchemy.ext.asyncio import create_async_engine

ACCESS, PORT, KEY = sys.argv[1:]
WRITE = f"insert into items (run, note) values ('{KEY}', 'job')"
# Enough to use each pooled connection.
HEALTHY_JOBS = 3
Job = Callable[[], Awaitable[None]]


class CancellingRelay:
    """Cancels `task` just before it forwards the message with the number `point`."""

    def __init__(self) -> None:
        self.task: asyncio.Future[None] | None = None
        self.point = 0

    async def serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        with suppress(asyncio.CancelledError):
            from_server, to_server = await asyncio.open_connection("127.0.0.1", PORT)
            await asyncio.gather(self._forward(from_client, to_server, is_counted=True), self._forward(from_server, to_client, is_counted=False))

    async def _forward(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter, is_counted: bool) -> None:
        with suppress(ConnectionError):
            while data := await source.read(65536):
                self.point -= is_counted
                if self.point == 0 and self.task:
                    self.task.cancel()
                    self.task = None
                sink.write(data)
        sink.close()


@asynccontextmanager
async def database(port: int) -> AsyncIterator[tuple[Any, Job]]:
    """Yields the fences, and a function that writes in a transaction."""
    address = f"shop:shop@127.0.0.1:{port}/checked"
    async with AsyncExitStack() as stack:
        if ACCESS == "asyncpg":
            pool = await asyncpg.create_pool(f"postgresql://{address}?sslmode=disable", connection_class=fencedlock.asyncpg.Connection, min_size=0, max_size=2)
            stack.callback(pool.terminate)
            fences, connect = fencedlock.asyncpg.fences(pool.acquire), pool.acquire
        elif ACCESS == "psycopg-async":
            options = {"autocommit": True, "cursor_factory": fencedlock.psycopg.AsyncCursor}
            pool = await stack.enter_async_context(AsyncConnectionPool(f"postgresql://{address}?sslmode=disable", min_size=1, kwargs=options, open=False))
            fences, connect = fencedlock.psycopg.async_fences(pool.connection), pool.connection
        else:
            driver, options = ("asyncpg", {"ssl": False}) if ACCESS == "sqlalchemy-asyncpg" else ("psycopg", {"sslmode": "disable"})
            engine = create_async_engine(f"postgresql+{driver}://{address}", connect_args=options)
            stack.push_async_callback(engine.dispose)
            fences, connect = fencedlock.sqlalchemy.fences(engine), None

        async def write() -> None:
            if connect:
                async with connect() as connection, connection.transaction():
                    await connection.execute(WRITE)
            else:
                async with engine.begin() as connection:
                    await connection.exec_driver_sql(WRITE)

        yield fences, write


async def failures_of_healthy_jobs(job: Job) -> set[str]:
    failures = set()
    for _ in range(HEALTHY_JOBS):
        try:
            await asyncio.wait_for(job(), 60)
        except Exception as error:
            failures.add(f"a later job fails with {error!r}")
    return failures


async def sweep(relay: CancellingRelay, port: int, is_held: bool) -> dict[str, object]:
    lock, problems = asyncio.Lock(), set()
    async with database(port) as (fences, write):

        async def job() -> None:
            async with fences.hold("test/report", KEY, lock) if is_held else lock:
                await write()

        problems |= await failures_of_healthy_jobs(job)
        for point in itertools.count(1):
            task = relay.task = asyncio.ensure_future(job())
            relay.point = point
            await asyncio.wait([task])
            is_past_last_message, relay.task = relay.task is not None, None
            if is_past_last_message:
                return {"points": point - 1, "problems": sorted(problems)}

            if not task.cancelled():
                problems.add(f"the cancellation becomes {task.exception()!r}")
            problems |= await failures_of_healthy_jobs(job)


async def main() -> None:
    relay = CancellingRelay()
    server = await asyncio.start_server(relay.serve, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    print(json.dumps({"plain": await sweep(relay, port, is_held=False), "hold": await sweep(relay, port, is_held=True)}))


asyncio.run(main())
