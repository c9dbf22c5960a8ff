"""The protocol is written once, as coroutines. With a synchronous lock and database they never suspend, so they run without an event loop."""

import asyncio
from collections.abc import Awaitable, Coroutine
from typing import Any

from ._errors import FencingError

_ASYNCHRONOUS = "the database or the lock is asynchronous: use `async with`, `aextend`, `acheck`, `arun`, `ainstall` and `arevoke`"


async def resolve[T](value: T | Awaitable[T]) -> T:
    return await value if isinstance(value, Awaitable) else value


def finish[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that must not suspend."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        result: T = finished.value
        return result
    coroutine.close()
    raise FencingError(_ASYNCHRONOUS)


def running_loop() -> asyncio.AbstractEventLoop:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        raise FencingError(_ASYNCHRONOUS) from None
