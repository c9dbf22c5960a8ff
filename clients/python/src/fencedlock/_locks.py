"""The forms of an application's lock. `acquire` gives each the same interface."""

import functools
import importlib
import inspect
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from types import FunctionType, MethodDescriptorType
from typing import Any, Protocol

from ._coroutines import resolve
from ._errors import FencingError, LostOwnership, NotAcquired, NothingChecked

_FORMS = "an object with acquire() and release(), a context manager, or a function that returns one of these or an unlock function"
# The classes whose `acquire()` waits, by package and name. Those of Redis wait only if they are configured to.
_WAITING = {
    ("_thread", "lock"),
    ("_thread", "RLock"),
    ("asyncio", "Lock"),
    ("asyncio", "Semaphore"),
    ("threading", "Semaphore"),
    ("multiprocessing", "Lock"),
    ("multiprocessing", "RLock"),
    ("kazoo", "Lock"),
}
_REDIS = {("redis", "Lock"), ("valkey", "Lock")}
_READ_LOCKS = {("kazoo", "ReadLock"), ("aiorwlock", "_ReaderLock"), ("readerwriterlock", "_aReader")}
_SEMAPHORES = {("threading", "Semaphore"), ("asyncio", "Semaphore"), ("kazoo", "Semaphore")}
# The attributes that show how many owners one of these admits.
_OWNER_COUNTS = ("_value", "_initial_value", "_bound_value", "max_leases")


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

    async def is_owned(self) -> bool:
        """False if the lock cannot tell."""
        return False

    async def release(self, error: BaseException | None) -> bool:
        """`error` is that of the block. Returns True if the lock suppresses it, and raises the lock's own error."""
        return False

    async def give_up(self, error: BaseException) -> None:
        """Releases the lock before any work has begun. A failure must not hide `error`."""
        try:
            await self.release(error)
        except Exception as failure:
            note_failed_release(error, failure)


class _Releasable(Acquisition):
    def __init__(self, value: object, release: Callable[[], object], owned: Callable[[], object] = lambda: False) -> None:
        self.value, self._release, self._owned = value, release, owned

    async def is_owned(self) -> bool:
        return bool(await resolve(self._owned()))

    async def release(self, error: BaseException | None) -> bool:
        await resolve(self._release())
        return False


class _Entered(Acquisition):
    def __init__(self, value: object, leave: Callable[..., object]) -> None:
        self.value, self._leave = value, leave

    async def release(self, error: BaseException | None) -> bool:
        return bool(await resolve(self._leave(type(error) if error else None, error, error.__traceback__ if error else None)))


def note_failed_release(error: BaseException, failure: Exception) -> None:
    if failure is not error:
        error.add_note(f"The lock was not released: {failure!r}")


def prevailing_error(error: BaseException | None, failure: Exception) -> BaseException:
    """What a hold raises if `error` has passed through its lock, and the lock has raised `failure`."""
    is_translated = failure.__cause__ is error and not isinstance(error, FencingError)
    if error is None or is_translated or isinstance(error, NothingChecked):
        return failure
    if isinstance(error, LostOwnership) and error.__cause__ is None and failure is not error:
        error.__cause__ = failure
    else:
        note_failed_release(error, failure)
    return error


def _name(kind: type) -> tuple[str, str]:
    return kind.__module__.partition(".")[0], kind.__name__


def waits(lock: Any) -> bool:  # noqa: ANN401
    """True only if acquiring the lock is known to wait for its owner. A subclass with an `acquire` of its own may not."""
    kind = _name(next((base for base in type(lock).__mro__ if "acquire" in vars(base)), type(lock)))
    return bool(lock.blocking and lock.blocking_timeout != 0) if kind in _REDIS else kind in _WAITING


def _reject_shared(lock: object) -> None:
    kinds = set(map(_name, type(lock).__mro__))
    if kinds & _READ_LOCKS or (kinds & _SEMAPHORES and any(getattr(lock, count, 1) > 1 for count in _OWNER_COUNTS)):
        raise FencingError("a shared lock has several owners at once, so it cannot be fenced: put the hold around the exclusive lock only")


def _has_method(lock: object, name: str) -> bool:
    """The methods of a class's instances do not count: a class such as `threading.Lock` is a function that returns a lock."""
    member = next((vars(base)[name] for base in lock.__mro__ if name in vars(base)), None) if isinstance(lock, type) else None
    return hasattr(lock, name) and not isinstance(member, FunctionType | MethodDescriptorType)


def _has_methods(lock: object) -> bool:
    return _has_method(lock, "acquire") and _has_method(lock, "release")


def _is_lock_object(lock: object) -> bool:
    return _has_methods(lock) or _has_method(lock, "__enter__") or _has_method(lock, "__aenter__")


def check_form(lock: object) -> None:
    if not (_is_lock_object(lock) or callable(lock)):
        raise TypeError(f"the lock must be {_FORMS}, not {type(lock).__name__}")


def check_usable(lock: object, is_async: bool) -> None:
    _reject_shared(lock)
    entry = next((getattr(lock, name) for name in ("acquire", "__enter__", "__aenter__") if _has_method(lock, name)), lock)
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
        check_usable(result, is_async)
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


def not_acquired(name: str, lock: object = None, message: str = "") -> NotAcquired:
    """With redis-py or valkey-py, the error is also the LockError that `with lock` raises."""
    message = message or f"the lock of {name} is held by another worker"
    for package, _ in _REDIS.intersection(map(_name, type(lock).__mro__)):
        return _lock_error(importlib.import_module(f"{package}.exceptions").LockError, message, getattr(lock, "name", None))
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
