"""The connections for the guard's calls. The application's own may all belong to transactions that wait for such a call."""

# The drivers have no common type.
# ruff: noqa: ANN401

import asyncio
import contextvars
import enum
import os
import socket
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Coroutine, Iterator, Sequence
from concurrent import futures
from contextlib import AbstractContextManager, AsyncExitStack, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from typing import Any

from . import _coroutines, _sql, _transactions, _watchdog
from ._coroutines import finish, resolve
from ._errors import FencingError

LIMIT_SECONDS = 2
_LONG_LIMIT_SECONDS = 10
# Cloud firewalls drop an idle connection after four minutes or more, without telling the client.
_MAX_IDLE_SECONDS = 230
# The event loop keeps only weak references to its tasks.
_tasks: set[asyncio.Task[Any]] = set()
# As a parameter of a call, it stands for whether that call's connection is direct.
IS_DIRECT = object()


class Limit(enum.Enum):
    """What must happen within `seconds`. Only a pooler can withhold an answer, so on a direct connection each limit is one for getting the connection."""

    NONE = enum.auto()
    CONNECTION = enum.auto()
    ANSWER = enum.auto()
    SLOW_ANSWER = enum.auto()

    @property
    def seconds(self) -> float:
        return _LONG_LIMIT_SECONDS if self is Limit.SLOW_ANSWER else LIMIT_SECONDS


_ANSWER_LIMITS = (Limit.ANSWER, Limit.SLOW_ANSWER)
# Runs a statement in a transaction of its own at READ COMMITTED, and returns its value or an awaitable of it. A script has None for parameters, and no value.
Query = Callable[[str, Sequence[object] | None, Limit], Any]


class NoConnection(Exception):
    """A call has passed its limit. The argument is the setting for a separate address."""


class _WasClosed(Exception):
    """The server has closed a connection while it was idle, so the call needs another."""


@dataclass(frozen=True)
class Driver:
    """What differs between the drivers."""

    run: Callable[[Any, str, Sequence[object] | None], Any]
    # True for a connection, and false for a context manager that lends one.
    is_connection: Callable[[object], bool]
    is_broken: Callable[[Any, Exception], bool]
    close: Callable[[Any], object]
    # Ends a call that another thread or task is making.
    interrupt: Callable[[Any], object]
    # Prepares a connection that only the library will use.
    adopt: Callable[[Any], object] = lambda _: None
    # The ID of the server's process that a connection got at login. Without it, no connection counts as direct.
    process_id: Callable[[Any], int] | None = None
    is_async: bool = False


def shut_down(descriptor: int) -> None:
    """Unlike a cancel request, this also ends a wait in a pooler's queue."""
    with socket.socket(fileno=socket.dup(descriptor)) as duplicate:
        duplicate.shutdown(socket.SHUT_RDWR)


@dataclass
class _Address:
    """Where the connections of one pool lead."""

    # True if no pooler is in the way. None until the first call whose answer has a limit.
    is_direct: bool | None = None

    async def examine(self, driver: Driver, connection: Any) -> None:
        """A pooler invents the process ID that it gives a client at login."""
        if self.is_direct is None and driver.process_id:
            self.is_direct = await resolve(driver.run(connection, _sql.PROCESS_ID, [])) == driver.process_id(connection)


@dataclass
class _Call:
    """One statement. Its caller may abandon it, which breaks the connection that it is using."""

    driver: Driver
    address: _Address
    statement: str
    parameters: Sequence[object] | None
    limit: Limit
    connection: Any = None
    is_abandoned: bool = False
    mutex: threading.Lock = field(default_factory=threading.Lock)

    async def run(self, connection: Any) -> Any:
        with self.mutex:
            if self.is_abandoned:
                return None
            self.connection = connection
        try:
            if self.limit in _ANSWER_LIMITS:
                await self.address.examine(self.driver, connection)
            parameters = self.parameters and [bool(self.address.is_direct) if value is IS_DIRECT else value for value in self.parameters]
            return await resolve(self.driver.run(connection, self.statement, parameters))
        finally:
            with self.mutex:
                self.connection = None

    def is_late(self) -> bool:
        """For a call that has no answer after the limit's time."""
        return self.connection is None or (self.limit in _ANSWER_LIMITS and not self.address.is_direct)

    def abandon(self) -> None:
        with self.mutex, suppress(Exception):
            self.is_abandoned = True
            if self.connection is not None:
                self.driver.interrupt(self.connection)

    def abandoned_if_late(self) -> AbstractContextManager[None]:
        """Limits a call on the caller's thread, once it has its connection."""
        return _watchdog.interrupting_after(self.limit.seconds, lambda: self.abandon() if self.is_late() else None)


@dataclass
class _Spares:
    """The connections of one process and event loop."""

    # Bounds the calls from outside transactions. The application's pool bounds the others.
    slots: Any
    # Each with the time of its last use, the oldest first.
    idle: deque[tuple[Any, float]] = field(default_factory=deque)


_SparesByOwner = dict[tuple[int, asyncio.AbstractEventLoop | None], _Spares]


class Connections:
    """Keeps up to `size` connections that `connect` has opened. If that returns a context manager instead, each call borrows a connection from it."""

    def __init__(self, driver: Driver, connect: Callable[[], Any], size: int | None = None, setting: str = "take_url") -> None:
        self._driver, self._connect, self._size, self._setting = driver, connect, size, setting
        self._spares: _SparesByOwner = {}
        self._address = _Address()
        self._borrows = False
        weakref.finalize(self, _close_all, driver, self._spares)

    def query(self, statement: str, parameters: Sequence[object] | None, limit: Limit) -> Any:
        call = _Call(self._driver, self._address, statement, parameters, limit)
        if self._driver.is_async:
            return self._in_task(call)

        spares, is_in_transaction = self._spares_of(None), _transactions.may_be_open()
        if limit in _ANSWER_LIMITS:
            with self._idle_at_once(spares, is_in_transaction) as connection, suppress(_WasClosed):
                if connection is not None:
                    return self._on_this_thread(call, connection, spares)

        work = self._run(call, spares, is_in_transaction)
        # A lent connection may belong to the caller's thread.
        if limit is Limit.SLOW_ANSWER and self._borrows:
            with call.abandoned_if_late():
                return finish(work)
        return finish(work) if limit is Limit.NONE else self._in_thread(call, work)

    def query_on(self, connection: Any, statement: str, parameters: Sequence[object] | None, limit: Limit, discard: Callable[[], object]) -> Any:
        """A call on the application's own connection to the same address. If it passes its limit, that breaks the connection, and `discard` runs."""
        call = _Call(self._driver, self._address, statement, parameters, limit)
        try:
            with nullcontext() if limit is Limit.NONE else call.abandoned_if_late():
                return finish(call.run(connection))
        finally:
            if call.is_abandoned:
                discard()

    def close(self) -> None:
        """A later call opens a new connection."""
        _close_all(self._driver, self._spares)

    @contextmanager
    def _idle_at_once(self, spares: _Spares, is_in_transaction: bool) -> Iterator[Any]:
        """An idle connection, or None if the call would have to wait or connect."""
        if is_in_transaction or not self._size:
            yield self._take_idle(spares)
        elif spares.slots.acquire(blocking=False):
            try:
                yield self._take_idle(spares)
            finally:
                spares.slots.release()
        else:
            yield None

    def _on_this_thread(self, call: _Call, connection: Any, spares: _Spares) -> Any:
        try:
            with call.abandoned_if_late():
                value = finish(self._run_and_keep(call, connection, spares))
        except Exception as error:
            if call.is_abandoned:
                raise NoConnection(self._setting) from None
            if self._driver.is_broken(connection, error):
                raise _WasClosed from error
            raise

        if value is None and call.is_abandoned:
            raise NoConnection(self._setting)
        return value

    def _in_thread(self, call: _Call, work: Coroutine[Any, Any, Any]) -> Any:
        """The drivers cannot put a time limit on connecting."""
        result: futures.Future[Any] = futures.Future()

        def run() -> None:
            try:
                result.set_result(finish(work))
            except BaseException as error:
                result.set_exception(error)

        threading.Thread(target=contextvars.copy_context().run, args=[run], name="fencedlock", daemon=True).start()
        try:
            if not futures.wait([result], call.limit.seconds).done and call.is_late():
                raise NoConnection(self._setting)
            return result.result()
        finally:
            call.abandon()

    async def _in_task(self, call: _Call) -> Any:
        """The caller's cancellation does not reach the driver, which would wait for the server."""
        task = asyncio.create_task(self._run(call, self._spares_of(_coroutines.running_loop()), _transactions.may_be_open()))
        _tasks.add(task)
        task.add_done_callback(_forget)
        try:
            if call.limit is not Limit.NONE:
                await asyncio.wait([task], timeout=call.limit.seconds)
                if not task.done() and call.is_late():
                    raise NoConnection(self._setting)
            await asyncio.wait([task])
            return task.result()
        finally:
            call.abandon()

    def _spares_of(self, loop: asyncio.AbstractEventLoop | None) -> _Spares:
        owner = os.getpid(), loop
        if owner not in self._spares:
            _close_all(self._driver, self._spares, lambda other: other is not None and other.is_closed())
            slots = (asyncio.Semaphore if loop else threading.Semaphore)(self._size) if self._size else nullcontext()
            self._spares.setdefault(owner, _Spares(slots))
        return self._spares.get(owner) or _Spares(nullcontext())

    async def _run(self, call: _Call, spares: _Spares, is_in_transaction: bool) -> Any:
        async with AsyncExitStack() as stack:
            # A take that has a slot may be waiting for the caller's transaction.
            if not is_in_transaction:
                await self._enter(stack, spares.slots)

            while (connection := self._take_idle(spares)) is not None:
                try:
                    return await self._run_and_keep(call, connection, spares)
                except Exception as error:
                    # The server may have closed it while it was idle.
                    if call.is_abandoned or not self._driver.is_broken(connection, error):
                        raise

            opened = self._connect()
            # An application's function may return closing(connection).
            opened = vars(opened)["thing"] if isinstance(opened, closing) else opened
            opened = opened if hasattr(opened, "__aenter__") else await resolve(opened)
            if not self._driver.is_connection(opened):
                self._borrows = True
                return await call.run(await self._enter(stack, opened))
            self._driver.adopt(opened)
            return await self._run_and_keep(call, opened, spares)

    async def _enter(self, stack: AsyncExitStack, manager: Any) -> Any:
        return await stack.enter_async_context(manager) if self._driver.is_async else stack.enter_context(manager)

    def _take_idle(self, spares: _Spares) -> Any:
        with suppress(IndexError):
            while time.monotonic() - spares.idle[0][1] > _MAX_IDLE_SECONDS:
                _close(self._driver, spares.idle.popleft()[0])
            return spares.idle.pop()[0]
        return None

    async def _run_and_keep(self, call: _Call, connection: Any, spares: _Spares) -> Any:
        is_usable = False
        try:
            value = await call.run(connection)
            is_usable = True
            return value
        except Exception as error:
            is_usable = not (isinstance(error, FencingError) or self._driver.is_broken(connection, error))
            raise
        finally:
            has_room = any(spares is kept for kept in list(self._spares.values())) and (self._size is None or len(spares.idle) < self._size)
            if is_usable and has_room and not call.is_abandoned:
                spares.idle.append((connection, time.monotonic()))
            else:
                _close(self._driver, connection)


class ApplicationCheck:
    """With a separate address, no call sees the application's connections. So this passes one from `connect` to `require_fenced`, until that has succeeded."""

    def __init__(self, driver: Driver, connect: Callable[[], Any], require_fenced: Callable[[Any], None]) -> None:
        self._connections = Connections(replace(driver, run=lambda connection, *_: require_fenced(connection), process_id=None), connect, size=0)
        self._has_passed = False

    async def __call__(self, limit: Limit) -> None:
        if not self._has_passed:
            await resolve(self._connections.query("", None, limit))
            self._has_passed = True


def _forget(task: asyncio.Task[Any]) -> None:
    _tasks.discard(task)
    # Otherwise asyncio logs the error of an abandoned call.
    if not task.cancelled():
        task.exception()


def _close(driver: Driver, connection: Any) -> None:
    with suppress(Exception):
        driver.close(connection)


def _close_all(driver: Driver, by_owner: _SparesByOwner, matches: Callable[[asyncio.AbstractEventLoop | None], bool] = lambda _: True) -> None:
    """A forked child must not close its parent's connections."""
    for process, loop in list(by_owner):
        if process == os.getpid() and matches(loop) and (spares := by_owner.pop((process, loop), None)):
            with suppress(IndexError):
                while True:
                    _close(driver, spares.idle.pop()[0])
