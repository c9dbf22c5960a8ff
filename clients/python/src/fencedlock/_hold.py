"""The block of code that runs under a lock."""

import logging
from collections.abc import Awaitable, Callable
from types import TracebackType
from typing import Any, Self, TypeVar, overload

from . import _check, _claims, _losses, _sql, _transactions
from ._coroutines import finish, resolve
from ._errors import FencingError, NothingChecked
from ._locks import Acquisition

T = TypeVar("T")
# Acquires the lock, and returns it with the claim. The argument is true under `async with`.
Take = Callable[[bool], Awaitable[tuple[Acquisition, str]]]

_log = logging.getLogger("fencedlock")
# The first hold of each lock that has checked nothing. Only that one warns, so that idle jobs do not flood the log.
_first_idle: dict[str, _claims.Scope] = {}


class Hold:
    """A context manager, for `with` or `async with`. The statements in its block carry the claim.

    Entering raises NotAcquired if the lock is busy. A thread or task that already holds the key keeps its claim, even one that is no longer current.
    If `release()` or an unlock function fails, leaving raises its error only if the block succeeded and a transaction that it used is still open.
    """

    _scope: _claims.Scope
    # The scope of the hold that acquired the lock. It differs from `_scope` after a re-entry.
    _outermost: _claims.Scope
    _acquisition: Acquisition

    def __init__(self, lock_and_key: tuple[str, str], take: Take, extend: Callable[[str], Awaitable[object]], is_mysql: bool, require_check: bool) -> None:
        self._lock_and_key = lock_and_key
        self._take, self._extend = take, extend
        self._is_mysql = is_mysql
        self._require_check = require_check
        self._used = False

    @property
    def claim(self) -> str:
        """namespace/lock=epoch@holder. It is empty with fencing off."""
        return self._scope.claim

    @property
    def lock_value(self) -> Any:  # noqa: ANN401
        """What acquiring the lock returned, such as the value of `with lock as value`. It is None after a re-entry."""
        return self._acquisition.value

    def extend(self) -> None:
        """Restarts the key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock."""
        finish(self.aextend())

    async def aextend(self) -> None:
        _losses.refuse(self._outermost)
        if self.claim:
            await self._extend(self.claim)

    @overload
    def check(self, execute: Callable[[str], object]) -> None: ...

    @overload
    def check(self, execute: Callable[[str], object], work: Callable[[], T]) -> T: ...

    def check(self, execute: Callable[[str], object], work: Callable[[], object] | None = None) -> object:
        """Fences a transaction of any driver. Call it before the transaction's first query, and again after a rollback to an earlier savepoint.

        `execute` runs one statement without parameters in that transaction. `work` runs next, and its result is returned.
        MySQL's triggers need `work`, because the claim must be removed from the connection after the writes. A refusal raises LostOwnership.
        """
        return finish(self.acheck(execute, work))

    async def acheck(self, execute: Callable[[str], object], work: Callable[[], object] | None = None) -> Any:  # noqa: ANN401
        """`check` for functions that may return an awaitable."""
        _losses.refuse(self._outermost)
        if not self.claim:
            return await resolve(work()) if work else None
        return await _check.check(execute, work, (self._outermost, self._scope), self._is_mysql)

    async def _enter(self, is_async: bool) -> Self:
        if self._used:
            raise FencingError("a Hold can be entered only once: call hold() again")
        self._used = True
        outer = _claims.held(self._lock_and_key)
        self._acquisition, claim = (Acquisition(), outer.claim) if outer else await self._take(is_async)
        self._scope = _claims.Scope(claim, self._lock_and_key, _claims.owner())
        self._outermost = outer or self._scope
        _claims.enter(self._scope)
        return self

    async def __aenter__(self) -> Self:
        return await self._enter(is_async=True)

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        _claims.leave(self._scope)
        _transactions.end_hold(self._scope)
        try:
            # A refusal at COMMIT or at the end of a pipeline passes no cursor.
            _sql.raise_if_refused(error)
            if error is None and self.claim and not self._scope.has_statement:
                self._report_idle()
        except FencingError as failure:
            await self._acquisition.release(failure)
            raise
        is_suppressed = await self._acquisition.release(error, _transactions.is_left_open_by(self._scope))
        return is_suppressed and not isinstance(error, FencingError)

    def __enter__(self) -> Self:
        return finish(self._enter(is_async=False))

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        return finish(self.__aexit__(kind, error, traceback))

    def _report_idle(self) -> None:
        name = self._lock_and_key[0]
        message = (
            f"fencedlock: no statement was checked in the hold of {name}. Its writes are not fenced if they use another pool or driver, "
            "run in another thread or without the hold's context, or are committed after the hold."
        )
        if self._require_check:
            raise NothingChecked(message)
        if self._scope is self._outermost and _first_idle.setdefault(name, self._scope) is self._scope:
            _log.warning("%s", message)
