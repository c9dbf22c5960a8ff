"""Sends a check and a statement of asyncpg in one round trip, for which the driver has no API.

The check's messages go directly before the driver's, without a Sync. The server runs both as one transaction, and skips the statement if the check fails.
The driver takes the check's answers for the start of the statement's, so the check must return no row.
"""

# The driver has no type annotations.
# ruff: noqa: ANN401

import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import asyncpg

# Another version might send a statement in a way that skips the check. Its statements get a transaction instead.
_IS_TESTED_VERSION = asyncpg.__version__.startswith(("0.30.", "0.31.", "0.32."))
# The server evaluates the volatile functions of a subquery even if nothing uses their values.
_WITHOUT_ROWS = "select from ({}) as checks having pg_catalog.count(*) = 0"


def is_available(connection: Any) -> bool:
    """False while another task's statement is using this."""
    return _IS_TESTED_VERSION and not isinstance(connection._protocol, _Protocol)


@contextmanager
def preceded_by(connection: Any, check: str) -> Iterator[None]:
    """The check precedes each prepared statement that the block executes, including the driver's retry after a change of the schema."""
    original = connection._protocol
    connection._protocol = _Protocol(original, connection._transport, check)
    try:
        yield
    finally:
        connection._protocol = original


class _Protocol:
    """Stands in for the driver's protocol object, which is compiled and accepts no other method."""

    def __init__(self, original: Any, transport: Any, check: str) -> None:
        self._original, self._transport, self._check = original, transport, check
        self._is_running = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self._original, name)

    async def bind_execute(self, *args: Any, **kwargs: Any) -> Any:
        # This statement is another task's, which the driver rejects while the connection is busy.
        if self._is_running:
            return await self._original.bind_execute(*args, **kwargs)

        self._is_running = True
        try:
            return await self._execute_after_check(*args, **kwargs)
        finally:
            self._is_running = False

    async def _execute_after_check(self, state: Any, args: Any, portal_name: str, limit: int, return_extra: bool, timeout: Any) -> Any:
        # The request that cancels an earlier statement must not hit the check.
        if self._original._is_cancelling():
            await self._sync(timeout)
        # The check replaces the server's unnamed statement.
        if not state.name:
            state.mark_unprepared()

        sent_before = self._original.queries_count
        self._transport.write(_messages(_WITHOUT_ROWS.format(self._check)))
        try:
            result = await self._original.bind_execute(state, args, portal_name, limit, return_extra, timeout)
        except BaseException:
            if self._original.queries_count == sent_before:
                await self._end_check()
            raise

        # A statement that stops at its limit has no status, and must not get that of the check.
        return (result[0], None, False) if return_extra and 0 < limit == len(result[0]) else result

    async def _end_check(self) -> None:
        """The driver has rejected the statement, as for a wrong argument. The check's transaction would stay open."""
        try:
            with suppress(asyncpg.PostgresError):
                await self._sync(None)
        except BaseException as error:
            self._original.abort()
            if not isinstance(error, Exception):
                raise

    async def _sync(self, timeout: Any) -> None:
        await self._original.close_portal("", timeout)


def _messages(query: str) -> bytes:
    """Parse, Bind and Execute for the unnamed statement and portal, without parameters or a limit of rows."""
    bodies = {b"P": b"\0" + query.encode() + b"\0" + struct.pack("!h", 0), b"B": b"\0\0" + struct.pack("!hhh", 0, 0, 0), b"E": b"\0" + struct.pack("!i", 0)}
    return b"".join(kind + struct.pack("!i", len(body) + 4) + body for kind, body in bodies.items())
