"""The forms of an application's lock. `acquire` gives each the same interface."""

import functools
import inspect
import logging
import sys
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Any, Protocol

from ._coroutines import resolve
from ._errors import FencingError, NotAcquired

_log = logging.getLogger("fencedlock")

_FORMS = "an object with acquire() and release(), a context manager, or a function that returns one of these or an unlock function"


class Lock(Protocol):
    """A lock without a fencing token, such as redis-py's. If it also has `owned()`, a contended take is repeated without releasing it."""

    def acquire(self) -> bool | Awaitable[bool]: ...

    def release(self) -> object: ...


class OrderedLock(Protocol):
    """A lock whose service issues increasing tokens. `acquire` returns the token, or None if the lock is busy."""

    def acquire(self) -> int | None | Awaitable[int | None]: ...

    def release(self) -> object: ...


AnyLock = Lock | AbstractContextManager[Any] | AbstractAsyncContextManager[Any] | Callable[[], object]


class Acquisition:
    """One acquisition of a lock. The base class stands for a lock that other code acquires and releases."""

    # What the lock returned when it was acquired.
    value: object = None
    # True if its release has failed, as it does after the lock has expired.
    has_failed = False

    async def is_owned(self) -> bool:
        """False if the lock cannot tell."""
        return False

    async def release(self, error: BaseException | None, is_left_open: bool = False) -> bool:
        """`error` is that of the block, and `is_left_open` is true if its transaction is. Returns True if the lock suppresses the error."""
        return False


class _Releasable(Acquisition):
    def __init__(self, value: object, release: Callable[[], object], owned: Callable[[], object] = lambda: False) -> None:
        self.value, self._release, self._owned = value, release, owned

    async def is_owned(self) -> bool:
        return bool(await resolve(self._owned()))

    async def release(self, error: BaseException | None, is_left_open: bool = False) -> bool:
        """An expired lock cannot be released. That must neither hide LostOwnership nor fail work that has been committed."""
        try:
            await resolve(self._release())
        except Exception as failure:
            self.has_failed = True
            # The lock's error rolls the transaction back. The guard cannot replace that if it only observes, or if the successor takes no fence.
            if error is None and is_left_open:
                raise
            _log.warning("the lock was not released: %s", failure)
        return False


class _Entered(Acquisition):
    """A context manager's exit may do more than release, so its errors are raised as by `with`."""

    def __init__(self, value: object, leave: Callable[..., object]) -> None:
        self.value, self._leave = value, leave

    async def release(self, error: BaseException | None, is_left_open: bool = False) -> bool:
        try:
            return bool(await resolve(self._leave(type(error) if error else None, error, error.__traceback__ if error else None)))
        except Exception as failure:
            self.has_failed = failure is not error
            if not isinstance(error, FencingError):
                raise
            _log.warning("the lock was not released: %s", failure)
            return False


def _has_methods(lock: object) -> bool:
    return hasattr(lock, "acquire") and hasattr(lock, "release")


def _is_lock_object(lock: object) -> bool:
    return _has_methods(lock) or hasattr(lock, "__enter__") or hasattr(lock, "__aenter__")


def check_form(lock: object) -> None:
    if not (_is_lock_object(lock) or callable(lock)):
        raise TypeError(f"the lock must be {_FORMS}, not {type(lock).__name__}")


def check_mode(lock: object, is_async: bool) -> None:
    entry = next((getattr(lock, name) for name in ("acquire", "__enter__", "__aenter__") if hasattr(lock, name)), lock)
    if not is_async and inspect.iscoroutinefunction(entry):
        raise FencingError("the lock is asynchronous: use `async with`")


def is_refusal(value: object) -> bool:
    """True if a context manager or a callback reports a busy lock. None is what one without a value passes."""
    return isinstance(value, int) and not value


async def acquire(name: str, lock: Any, is_async: bool) -> Acquisition:  # noqa: ANN401
    """Raises NotAcquired if the lock reports that it is busy. The lock's own errors pass unchanged."""
    if _has_methods(lock):
        if not (value := await resolve(lock.acquire())):
            raise not_acquired(name, lock)
        return _Releasable(value, lock.release, getattr(lock, "owned", lambda: False))
    if _is_lock_object(lock):
        return await _enter(name, lock, is_async)
    result = await resolve(lock())
    if _is_lock_object(result):
        check_mode(result, is_async)
        return await acquire(name, result, is_async)
    if callable(release := getattr(result, "release", result)):
        return _Releasable(result, release)
    if result:
        raise TypeError(f"the lock's function returned {type(result).__name__}, which cannot be released: return an unlock function, or None if it is busy")
    raise not_acquired(name)


async def acquire_token(name: str, lock: OrderedLock) -> Acquisition:
    if (token := await resolve(lock.acquire())) is None:
        raise not_acquired(name)
    return _Releasable(token, lock.release)


async def _enter(name: str, manager: Any, is_async: bool) -> Acquisition:  # noqa: ANN401
    # A contended take acquires the lock again, but a generator can be entered only once. This is how contextlib's decorators get a new one.
    manager = getattr(manager, "_recreate_cm", lambda: manager)()
    if is_async and hasattr(manager, "__aenter__"):
        entered = _Entered(await manager.__aenter__(), manager.__aexit__)
    else:
        entered = _Entered(manager.__enter__(), manager.__exit__)
    if is_refusal(entered.value):
        await entered.release(None)
        raise not_acquired(name)
    return entered


def not_acquired(name: str, lock: object = None) -> NotAcquired:
    """With redis-py or valkey-py, the error is also the LockError that `with lock` raises."""
    message = f"the lock of {name} is held by another worker"
    for base in type(lock).__mro__:
        package, _, module = base.__module__.partition(".")
        if package in ("redis", "valkey") and module in ("lock", "asyncio.lock"):
            return _lock_error(sys.modules[f"{package}.exceptions"].LockError, message, getattr(lock, "name", None))
    return NotAcquired(message)


def _lock_error(base: type, message: str, lock_name: object) -> NotAcquired:
    error: NotAcquired = _also(base)(message)
    vars(error).update(message=message, lock_name=lock_name)
    return error


@functools.cache
def _also(base: type) -> Any:  # noqa: ANN401
    # Task queues pickle errors, and this class has no name to import.
    def reduce(error: Any) -> tuple[object, ...]:  # noqa: ANN401
        return _lock_error, (base, error.message, error.lock_name)

    return type(NotAcquired.__name__, (NotAcquired, base), {"__module__": NotAcquired.__module__, "__reduce__": reduce})
