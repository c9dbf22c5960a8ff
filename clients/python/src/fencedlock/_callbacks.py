"""A lock that takes a callback, such as `with_lock(key, function)`."""

from collections.abc import Callable

from . import _locks
from ._coroutines import finish, resolve
from ._errors import FencingError, NotAcquired
from ._hold import Hold


class Overtaken(NotAcquired):
    """Another worker took the fence first. The lock sees this error, so that it does not record the work as done."""


class Attempt:
    """One call of the lock's function. `hold` takes the fence with a ticket from before that call."""

    def __init__(self, name: str, hold: Hold, work: Callable[..., object]) -> None:
        self._name, self._hold, self._work = name, hold, work
        self._may_begin = True
        self._has_begun = False
        self._failure: BaseException | None = None

    async def run(self, using: Callable[[Callable[..., object]], object], is_async: bool) -> object:
        """Returns the lock's result. The lock cannot suppress one of the library's errors, and its own error hides none of the work."""
        is_raised = False
        try:
            result = await resolve(using(self._callback if is_async else lambda *values: finish(self._callback(*values))))
        except Exception as error:
            if self._has_begun and error is not self._failure:
                self._hold._note_failed_release()
            self._failure = _locks.prevailing_error(self._failure, error)
            is_raised = True
        finally:
            self._may_begin = False
        if self._failure and (is_raised or isinstance(self._failure, FencingError)):
            raise self._failure
        if not self._has_begun:
            raise self._failure or _locks.not_acquired(self._name)
        return result

    async def _callback(self, *values: object) -> object:
        if not self._may_begin:
            raise self._failure or FencingError(f"the lock of {self._name} must call its callback once, before it returns")
        if values and _locks.is_refusal(values[0]):
            return None
        self._may_begin = False
        try:
            async with self._hold:
                self._has_begun = True
                return await resolve(self._work(*values))
        except BaseException as error:
            self._failure = error
            raise
