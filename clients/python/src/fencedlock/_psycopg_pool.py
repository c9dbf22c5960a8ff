"""Lends connections for takes without waiting for an exhausted pool of psycopg_pool. Its connections may all belong to transactions that wait for a take."""

# The package is optional, and has no public API to open a connection like the pool's.
# ruff: noqa: ANN401

import asyncio
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, AsyncExitStack, ExitStack, asynccontextmanager, contextmanager, suppress
from typing import Any
from weakref import WeakKeyDictionary

# Enough for the pool to connect. It ends the wait if another thread was faster for the last connection.
_TIMEOUT_SECONDS = 0.5
# At most as many connections as the pool may have are open beside it.
_limits: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()


def _pool_of(connect: object, kind: str) -> Any:
    pool = getattr(connect, "__self__", None)
    return pool if isinstance(pool, getattr(sys.modules.get("psycopg_pool"), kind, ())) else None


def _should_ask(pool: Any) -> bool:
    """A closed pool raises its own error. A request to an exhausted one would count as an error in its statistics."""
    stats = pool.get_stats()
    # The size includes the connection that is being opened for the first waiting request.
    can_grow = stats["pool_size"] + max(stats["requests_waiting"] - 1, 0) < stats["pool_max"]
    # A place in a limited queue is left to the application.
    return bool(pool.closed or stats["pool_available"] or (can_grow and not pool.max_waiting))


def _if_exhausted() -> AbstractContextManager[None]:
    module = sys.modules["psycopg_pool"]
    return suppress(module.PoolTimeout, module.TooManyRequests)


@contextmanager
def lend(connect: Callable[[], AbstractContextManager[Any]]) -> Iterator[Any]:
    """Calls `connect`, unless it is the method `connection` of an exhausted pool."""
    with ExitStack() as stack:
        pool, connection = _pool_of(connect, "ConnectionPool"), None
        if pool is None:
            connection = stack.enter_context(connect())
        elif _should_ask(pool):
            with _if_exhausted():
                connection = stack.enter_context(pool.connection(_TIMEOUT_SECONDS))
        if connection is None:
            stack.enter_context(_limits.setdefault(pool, threading.Semaphore(pool.max_size or sys.maxsize)))
            connection = pool._connect()
            connection._pool = None
            stack.callback(connection.close)
        yield connection


@asynccontextmanager
async def lend_async(connect: Callable[[], AbstractAsyncContextManager[Any]]) -> AsyncIterator[Any]:
    async with AsyncExitStack() as stack:
        pool, connection = _pool_of(connect, "AsyncConnectionPool"), None
        if pool is None:
            connection = await stack.enter_async_context(connect())
        elif _should_ask(pool):
            with _if_exhausted():
                connection = await stack.enter_async_context(pool.connection(_TIMEOUT_SECONDS))
        if connection is None:
            await stack.enter_async_context(_limits.setdefault(pool, asyncio.Semaphore(pool.max_size or sys.maxsize)))
            connection = await pool._connect()
            connection._pool = None
            stack.push_async_callback(connection.close)
        yield connection
