"""The block of code that runs under a lock."""

import logging
from collections.abc import Awaitable, Callable, Sequence
from types import TracebackType
from typing import Any, Self, TypeVar, overload

from . import _check, _claims, _losses, _sql, _transactions
from ._coroutines import finish, resolve
from ._ending import ClaimStates
from ._errors import FencingError, NothingChecked
from ._locks import Acquisition

T = TypeVar("T")
# Acquires the lock, and returns it with a claim for each of the keys. The second argument is true under `async with`.
Take = Callable[[Sequence[str], bool], Awaitable[tuple[Acquisition, list[str]]]]

_log = logging.getLogger("fencedlock")
# The first hold of each lock that has checked nothing. Only that one warns, so that idle jobs do not flood the log.
_first_idle: dict[str, _claims.Scope] = {}


class Hold:
    """A context manager, for `with` or `async with`. The statements in its block carry the claim.

    Entering raises NotAcquired if the lock is busy. A thread or task that already holds the key keeps its claim, even one that is no longer current.
    If `release()` or an unlock function fails, leaving raises its error only if the block succeeded and a transaction that it used is still open.
    """

    # One for each key.
    _scopes: list[_claims.Scope]
    # The scopes of the holds that took these keys. They differ from `_scopes` after a re-entry.
    _outermost: list[_claims.Scope]
    _acquisition: Acquisition
    _is_async: bool

    def __init__(
        self,
        name: str,
        keys: Sequence[str],
        take: Take,
        extend: Callable[[str], Awaitable[object]],
        states: ClaimStates | None,
        is_mysql: bool,
        require_check: bool,
    ) -> None:
        """`states` is None for an ordered token, whose guard does not tell how a hold has ended."""
        self._name, self._keys = name, keys
        self._take, self._extend, self._states = take, extend, states
        self._is_mysql = is_mysql
        self._require_check = require_check
        self._used = False

    @property
    def claim(self) -> str:
        """namespace/lock=epoch@holder, on one line for each key. It is empty with fencing off."""
        return _claims.union(*(scope.claim for scope in self._scopes))

    @property
    def lock_value(self) -> Any:  # noqa: ANN401
        """What acquiring the lock returned, such as the value of `with lock as value`. It is None after a re-entry."""
        return self._acquisition.value

    def extend(self) -> None:
        """Restarts each key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock."""
        finish(self.aextend())

    async def aextend(self) -> None:
        _losses.refuse(*self._outermost)
        for scope in self._scopes:
            if scope.claim:
                await self._extend(scope.claim)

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
        _losses.refuse(*self._outermost)
        if not self.claim:
            return await resolve(work()) if work else None
        return await _check.check(execute, work, (*self._outermost, *self._scopes), self._is_mysql)

    async def _enter(self, is_async: bool) -> Self:
        if self._used:
            raise FencingError("a Hold can be entered only once: call hold() again")
        self._used, self._is_async = True, is_async
        outer = {key: scope for key in self._keys if (scope := _claims.held((self._name, key)))}
        missing = [key for key in self._keys if key not in outer]
        self._acquisition, taken = await self._take(missing, is_async) if missing else (Acquisition(), [])
        claims = {key: scope.claim for key, scope in outer.items()} | dict(zip(missing, taken, strict=True))
        own = {key: _claims.Scope(claims[key], (self._name, key), _claims.owner()) for key in self._keys}
        self._scopes, self._outermost = list(own.values()), list((own | outer).values())
        try:
            for scope in self._scopes:
                scope.defers_reads = bool(self._states and await self._states.defers_reads(scope.claim))
                scope.is_enforced = self._is_enforced
        except BaseException as error:
            await self._acquisition.release(error)
            raise

        for scope in self._scopes:
            _claims.enter(scope)
        return self

    def _is_enforced(self) -> bool:
        try:
            return self._states is None or finish(self._states.is_enforced())
        except FencingError:
            # The database is asynchronous, so a statement cannot wait for its answer.
            return True

    async def __aenter__(self) -> Self:
        return await self._enter(is_async=True)

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        for scope in self._scopes:
            _claims.leave(scope)
        _transactions.end_hold(self._scopes)
        # Each statement has carried the claims of all keys.
        first = self._scopes[0]
        try:
            await self._find_clean_end(error)
            # A refusal at COMMIT or at the end of a pipeline passes no cursor.
            _sql.raise_if_refused(error)
            if error is None and self.claim and not first.has_statement:
                self._report_idle()
        except BaseException as failure:
            await self._release(failure)
            raise
        is_suppressed = await self._release(error, _transactions.is_left_open_by(first))
        return is_suppressed and not isinstance(error, FencingError)

    async def _find_clean_end(self, error: BaseException | None) -> None:
        taken = [scope for scope in self._scopes if scope in self._outermost]
        is_clean = self._states is not None and await self._states.ends_cleanly(taken)
        # Whatever has the scope of a re-entry has that of the outer hold too, which decides.
        for scope in self._scopes:
            scope.ended_cleanly = is_clean or scope not in taken

        if is_clean and error is None and any(scope.defers_reads for scope in taken):
            for listener in _transactions.clean_end_listeners:
                await listener(taken, self._is_async)
            _transactions.note_left_open(taken)

    async def _release(self, error: BaseException | None, is_left_open: bool = False) -> bool:
        try:
            return await self._acquisition.release(error, is_left_open)
        finally:
            if self._acquisition.has_failed:
                self._note_failed_release()

    def _note_failed_release(self) -> None:
        """The lock may have expired, so the hold's leftover work stays checked."""
        for scope in self._scopes:
            scope.ended_cleanly = False

    def __enter__(self) -> Self:
        return finish(self._enter(is_async=False))

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        return finish(self.__aexit__(kind, error, traceback))

    def _report_idle(self) -> None:
        name, first = self._name, self._scopes[0]
        message = (
            f"fencedlock: no statement was checked in the hold of {name}. Its writes are not fenced if they use another pool or driver, "
            "run in another thread or without the hold's context, or are committed after the hold."
        )
        if self._require_check:
            raise NothingChecked(message)
        if self._scopes == self._outermost and _first_idle.setdefault(name, first) is first:
            _log.warning("%s", message)
