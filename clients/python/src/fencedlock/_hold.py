"""The block of code that runs under a lock."""

from collections.abc import Awaitable, Callable, Sequence
from types import TracebackType
from typing import Any, Self, overload

from . import _check, _claims, _locks, _losses, _sql, _transactions, _warnings
from ._coroutines import finish, resolve
from ._errors import FencingError, LostOwnership, NothingChecked
from ._guard import Guard, Mode, State, Taken
from ._locks import Acquisition

# Acquires the lock, and returns it with a take of each of the keys, of which a re-entry has none. The second argument is true under `async with`.
Take = Callable[[Sequence[str], bool], Awaitable[tuple[Acquisition, list[Taken]]]]


class Hold:
    """A context manager, for `with` or `async with`. The statements in its block carry the claim.

    Entering always calls the lock, and raises NotAcquired if that is busy. A thread or task that already holds the key keeps its claim, even a stale one.
    Leaving raises the first of: the block's error, LostOwnership if another worker has taken over, the lock's error, and NothingChecked.
    """

    # One for each key.
    _scopes: list[_claims.Scope]
    # The scopes of the holds that took these keys. They differ from `_scopes` after a re-entry.
    _outermost: list[_claims.Scope]
    _acquisition: Acquisition
    _is_async: bool

    def __init__(self, guard: Guard, keys: Sequence[str], take: Take, *, require_check: bool, allow_procedures: bool = False, is_ordered: bool = False) -> None:
        self._guard, self._name, self._keys, self._take = guard, guard.name, keys, take
        self._require_check, self._allow_procedures, self._is_ordered = require_check, allow_procedures, is_ordered
        self._used = False

    @property
    def claim(self) -> str:
        """namespace/lock=epoch@holder, on one line for each key. It is empty with fencing off."""
        return _claims.union(*(scope.claim for scope in self._scopes))

    @property
    def lock_value(self) -> Any:  # noqa: ANN401
        """What acquiring the lock returned, such as the value of `with lock as value`."""
        return self._acquisition.value

    def extend(self) -> None:
        """Restarts each key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock."""
        finish(self.aextend())

    async def aextend(self) -> None:
        _losses.refuse(*self._outermost)
        for scope in self._scopes:
            if scope.claim:
                await self._guard.extend(scope.claim)

    @overload
    def check(self, execute: Callable[[str], object]) -> None: ...

    @overload
    def check[T](self, execute: Callable[[str], object], work: Callable[[], T]) -> T: ...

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
        return await _check.check(execute, work, (*self._outermost, *self._scopes), self._guard.is_mysql)

    async def _enter(self, is_async: bool) -> Self:
        if self._used:
            raise FencingError("a Hold can be entered only once: call hold() again")
        self._used, self._is_async = True, is_async
        outer = {key: scope for key in self._keys if (scope := _claims.held((self._name, key)))}
        missing = [key for key in self._keys if key not in outer]
        self._acquisition, takes = await self._take(missing, is_async)

        own = {key: _claims.Scope(scope.claim, defers_reads=scope.defers_reads) for key, scope in outer.items()}
        own |= {key: _claims.Scope(taken.claim, defers_reads=taken.defers_reads) for key, taken in zip(missing, takes, strict=True)}
        self._scopes, self._outermost = [own[key] for key in self._keys], [outer.get(key, own[key]) for key in self._keys]
        for key, scope in zip(self._keys, self._scopes, strict=True):
            scope.lock_and_key, scope.owner = (self._name, key), _claims.owner()
            scope.is_enforced, scope.allows_procedures = self._is_enforced, self._allow_procedures
            _claims.enter(scope)

        if any(taken.mode is Mode.REMOVED for taken in takes):
            await self._report_removed()
        return self

    async def _report_removed(self) -> None:
        message = f"fencedlock: the guard of {self._name} was removed, so its holds are not fenced"
        _warnings.once(message)
        if self._require_check:
            await self.__aexit__(NothingChecked, error := NothingChecked(message), None)
            raise error

    def _is_enforced(self) -> bool:
        try:
            return self._is_ordered or finish(self._guard.is_enforced())
        except FencingError:
            # The database is asynchronous, so a statement cannot wait for its answer.
            return True

    async def __aenter__(self) -> Self:
        return await self._enter(is_async=True)

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        for scope in self._scopes:
            _claims.leave(scope)
        _transactions.end_hold(self._scopes)

        failure, loss = error, None
        try:
            # A refusal at COMMIT or at the end of a pipeline passes no cursor.
            failure = _sql.as_refusal(error) if error else self._review_idle()
            loss = await self._end(has_succeeded=failure is None)
        except BaseException as interruption:
            failure = interruption
        if loss and (failure is None or (error is None and isinstance(failure, NothingChecked))):
            failure = loss

        try:
            if await self._acquisition.release(failure) and failure is error and not isinstance(error, FencingError):
                failure = loss
        except BaseException as release_error:
            self._note_failed_release()
            failure = _locks.prevailing_error(failure, release_error) if isinstance(release_error, Exception) else release_error

        if failure is not None and failure is not error:
            raise failure
        return error is not None and failure is None

    async def _end(self, has_succeeded: bool) -> LostOwnership | None:
        """Call it before the lock is released, because a healthy successor makes the claims stale too."""
        taken = [scope for scope in self._scopes if scope in self._outermost]
        claims, is_simulated_loss = _claims.union(*(scope.claim for scope in taken)), any(scope.is_lost for scope in taken)
        has_succeeded = has_succeeded and not is_simulated_loss

        # Whatever has the scope of a re-entry has that of the outer hold too, which decides.
        for scope in self._scopes:
            scope.ended_cleanly = scope not in taken
        mode, state = Mode.ENFORCED, State.UNKNOWN if self._is_ordered else State.OPTIONAL
        if claims and not self._is_ordered:
            mode, state = await self._guard.end(claims, has_succeeded)

        if is_simulated_loss:
            return _losses.error(self._name)
        if state is State.LOST:
            return self._report_loss(mode)
        if has_succeeded and state is State.OPTIONAL:
            await self._end_cleanly(taken)
        return None

    async def _end_cleanly(self, taken: Sequence[_claims.Scope]) -> None:
        if any(scope.defers_reads for scope in taken):
            for listener in _transactions.clean_end_listeners:
                await listener(taken, self._is_async)
        # This precedes the release, after which a successor's take would make a follow-up task fail.
        for scope in taken:
            scope.ended_cleanly = True

    def _report_loss(self, mode: Mode) -> LostOwnership | None:
        message = f"the hold of {self._name} was lost before it ended. What it has committed stands, and a write that bypassed the library was not fenced"
        _warnings.log.warning("fencedlock: %s", message)
        return LostOwnership(message) if mode in (Mode.ENFORCED, Mode.TESTING) else None

    def _note_failed_release(self) -> None:
        """The lock may have expired, so the hold's leftover work stays checked."""
        for scope in self._scopes:
            scope.ended_cleanly = False

    def __enter__(self) -> Self:
        return finish(self._enter(is_async=False))

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool | None:
        return finish(self.__aexit__(kind, error, traceback))

    def _review_idle(self) -> NothingChecked | None:
        # Each statement has carried the claims of all keys.
        if not self.claim or self._scopes[0].has_statement:
            return None

        message = (
            f"fencedlock: no statement was checked in the hold of {self._name}. Its writes are not fenced if they use another pool or driver, "
            "run in another thread or without the hold's context, or are committed after the hold."
        )
        if self._require_check:
            return NothingChecked(message)
        if self._scopes == self._outermost:
            _warnings.once(message)
        return None
