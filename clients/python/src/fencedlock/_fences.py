"""Acquires the application's lock and takes its fence."""

import functools
import socket
import uuid
from collections.abc import Callable, Sequence, Set
from contextlib import suppress
from typing import Any, TypeVar

from . import _claims, _key_order, _locks, _must_change, _setting, _sql, _transactions
from ._callbacks import Attempt, Overtaken
from ._coroutines import finish, resolve
from ._ending import ClaimStates, Mode
from ._errors import CrossedKeys, FencingError
from ._hold import Hold, Take
from ._locks import Acquisition, AnyLock, OrderedLock
from .ledger import Ledger

T = TypeVar("T")
# Runs a statement of `_sql`, or its equivalent, in a transaction of its own at READ COMMITTED, commits, and returns its value or an awaitable of it.
Query = Callable[[str, Sequence[object]], Any]
Key = str | int | uuid.UUID
Keys = Key | Sequence[Key] | Set[Key]


class _NoGuard(FencingError):
    """The database lacks the guard's routine."""


class Fences:
    """The fences of one database. The function `fences` of each database integration returns one."""

    def __init__(self, query: Query, fencing: Callable[[], object] = lambda: None, *, is_mysql: bool = False) -> None:
        """`fencing` returns the application's own value for FENCEDLOCK_FENCING, or None. Each hold asks for it."""
        self._run_query = query
        self._fencing = fencing
        self._is_mysql = is_mysql
        self._holder = f"{socket.gethostname()}_{uuid.uuid4()}"

    def hold(self, name: str, key: Keys, lock: AnyLock, *, require_check: bool = False) -> Hold:
        """Holds `lock`, and the fence of `key` under the FencedLock `name` (namespace/name). The key of a lock without keys is "".

        If `lock` locks several keys at once, pass a list of them.
        `lock` has `acquire()` and `release()`, or is a context manager, which yields False if it is busy. It may also be a function that returns
        one of these, or that acquires the lock and returns an unlock function, or None if it is busy.
        If no statement of the block was checked, the hold logs a warning, or with `require_check` raises NothingChecked.
        """
        _locks.check_form(lock)
        return self._hold(name, _texts(key), functools.partial(self._take_keys, name, lock), require_check)

    def hold_ordered(self, name: str, lock: OrderedLock, *, require_check: bool = False) -> Hold:
        """Holds `lock`, and presents its token to the fence of the FencedLock `name`."""
        return self._hold(name, [""], functools.partial(self._take_ordered, name, lock), require_check, is_ordered=True)

    def run(self, name: str, key: Keys, using: Callable[[Callable[..., Any]], T], work: Callable[..., object], *, require_check: bool = False) -> T:
        """`hold` for a lock that takes a callback. `using(callback)` must call it under the lock, and its result is returned.

        `work` gets the callback's arguments, and runs at most once. `using` is called again if another worker takes the fence first.
        Raises NotAcquired if `using` returns without calling back, or passes False.
        """
        result: T = finish(self._run(name, _texts(key), using, work, require_check, is_async=False))
        return result

    async def arun(self, name: str, key: Keys, using: Callable[..., object], work: Callable[..., object], *, require_check: bool = False) -> Any:  # noqa: ANN401
        """`run` for a lock that awaits its callback."""
        return await self._run(name, _texts(key), using, work, require_check, is_async=True)

    def ledger(self, schema: str, table: str) -> Ledger:
        """The operation ledger that `fencedlock ledger print` has created in this database."""
        if self._is_mysql:
            raise FencingError("the ledger needs PostgreSQL")
        return Ledger(self._run_query, schema, table)

    def _hold(self, name: str, keys: Sequence[str], take: Take, require_check: bool, is_ordered: bool = False) -> Hold:
        states = None if is_ordered else self._states(name)
        return Hold(name, keys, take, functools.partial(self._query, _sql.EXTEND_KEY, name), states, self._is_mysql, require_check)

    def _states(self, name: str) -> ClaimStates:
        return ClaimStates(name, functools.partial(self._query, _sql.CLAIM_STATE, name))

    async def _query(self, statement: str, *parameters: object) -> Any:  # noqa: ANN401
        try:
            with _claims.using(()), _sql.refusals():
                return await resolve(self._run_query(statement, parameters))
        except Exception as error:
            if _sql.sqlstate(error) in _sql.NO_GUARD:
                problem = f"this database has no guard for {parameters[0]}: apply its WriteBoundary, and wait for GuardInstalled"
                raise _NoGuard(f"{problem}. {_setting.HINT}") from error
            raise

    async def _try_take(self, statement: str, *parameters: object) -> str | None:
        try:
            claim = await self._query(statement, *parameters)
        except Exception as error:
            if _sql.sqlstate(error) == _sql.FENCE_MOVED:
                return None
            raise
        if claim is None:
            raise CrossedKeys(_key_order.CROSSED.format(parameters[0]))
        return str(claim)

    async def _skips_fence(self, name: str) -> bool:
        if not _setting.is_off(self._fencing()):
            return False
        # Asked at each hold, because a guard can begin to enforce at any time.
        if not await self._query(_sql.MAY_SKIP_FENCE, name):
            raise FencingError(
                f"fencing is off, but this database has an enforcing guard for {name}, or this database user cannot rule one out: "
                "remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema"
            )
        return True

    async def _check_own_transactions(self, name: str, keys: Sequence[str]) -> None:
        """Looks at the caller's transactions that have outlasted its earlier holds."""
        earlier, wanted = _transactions.kept_scopes(), [(name, key) for key in keys]
        for scope in earlier:
            if scope.lock_and_key in wanted:
                await self._reject_second_hold(name, scope.claim)

        if _key_order.reverses_an_order(earlier, wanted) and not (earlier[-1].claim and await self._states(name).is_enforced()):
            _must_change.report_transaction(FencingError(_must_change.PREFIX + _key_order.OPPOSITE.format(name)))

    async def _reject_second_hold(self, name: str, claim: str) -> None:
        """A take would wait for the caller's own transaction, and then terminate it. MySQL does not show whether a trigger has locked the key."""
        error = FencingError(
            f"{_must_change.PREFIX}this open transaction has used an earlier hold of the same key of {name}, so a take would wait for it: "
            "commit before you hold the key again, or put one hold around the whole transaction"
        )
        if not claim or (_sql.checked(claim) and not await self._states(name).is_enforced()):
            _must_change.report_transaction(error)
        elif _sql.checked(claim) if self._is_mysql else await self._query(_sql.IS_KEY_LOCKED, claim):
            raise error

    async def _ticket(self, name: str) -> int | None:
        """None with fencing off. Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor."""
        return None if await self._skips_fence(name) else int(await self._query(_sql.TICKET, name))

    async def _claim(self, name: str, key: str, ticket: int | None) -> str:
        if ticket is None:
            return ""
        try:
            claim = await self._take_checked(name, key, ticket)
        except _NoGuard as error:
            # The same guard has issued the ticket, so it exists.
            raise FencingError(
                f"the guard for {name} is outdated: upgrade the operator, or apply the output of `fencedlock guard print`. "
                "On MySQL, the database user needs EXECUTE on fencedlock.*"
            ) from error.__cause__
        if claim is None:
            raise Overtaken(f"another worker has taken the key of {name}, so the lock is acquired again")
        return claim

    async def _take_checked(self, name: str, key: str, ticket: int) -> str | None:
        earlier = _transactions.kept_scopes()
        own = next((scope.claim for scope in reversed(earlier) if scope.lock_and_key == (name, key)), "")
        # A test may run in one transaction, for which a take would wait.
        if own and await self._states(name).mode() is Mode.TESTING and await self._states(name).is_current(own):
            return own

        if pairs := _key_order.pairs(earlier, (name, key)):
            try:
                return await self._try_take(_sql.TAKE_UNLESS_CROSSED, name, ticket, key, pairs)
            except CrossedKeys:
                # In mode Observe, no take waits.
                if await self._states(name).mode() is not Mode.OBSERVED:
                    raise
        return await self._try_take(_sql.TAKE_CHECKED, name, ticket, key)

    async def _take_keys(self, name: str, lock: AnyLock, keys: Sequence[str], is_async: bool) -> tuple[Acquisition, list[str]]:
        """One ticket serves all keys. If another worker is faster for one of them, all are taken again."""
        _locks.check_mode(lock, is_async)
        await self._check_own_transactions(name, keys)
        ticket = await self._ticket(name)
        while True:
            acquisition = await _locks.acquire(name, lock, is_async)
            try:
                while True:
                    try:
                        return acquisition, [await self._claim(name, key, ticket) for key in keys]
                    except Overtaken:
                        ticket = await self._query(_sql.TICKET, name)
                        if not await acquisition.is_owned():
                            raise
            except Overtaken as error:
                await acquisition.release(error)
            except BaseException as error:
                await acquisition.release(error)
                raise

    async def _take_ordered(self, name: str, lock: OrderedLock, _keys: Sequence[str], is_async: bool) -> tuple[Acquisition, list[str]]:
        _locks.check_mode(lock, is_async)
        if await self._skips_fence(name):
            return await _locks.acquire_token(name, lock), [""]
        while True:
            floor = await self._query(_sql.FLOOR, name)
            acquisition = await _locks.acquire_token(name, lock)
            try:
                if claim := await self._try_take(_sql.TAKE, name, floor, acquisition.value, self._holder):
                    return acquisition, [claim]
            except BaseException as error:
                await acquisition.release(error)
                raise
            await acquisition.release(None)

    async def _run(
        self, name: str, keys: Sequence[str], using: Callable[..., object], work: Callable[..., object], require_check: bool, is_async: bool
    ) -> Any:  # noqa: ANN401
        async def take(ticket: int | None, missing: Sequence[str], _is_async: bool) -> tuple[Acquisition, list[str]]:
            return Acquisition(), [await self._claim(name, key, ticket) for key in missing]

        is_reentry = all(_claims.held((name, key)) for key in keys)
        await self._check_own_transactions(name, keys)
        while True:
            ticket = None if is_reentry else await self._ticket(name)
            attempt = Attempt(name, self._hold(name, keys, functools.partial(take, ticket), require_check), work)
            with suppress(Overtaken):
                return await attempt.run((lambda callback: callback()) if is_reentry else using, is_async)


def _texts(keys: Keys) -> list[str]:
    """They are sorted, so that two workers meet at their first common key."""
    given: list[object] = list(keys) if isinstance(keys, list | tuple | Set) else [keys]
    if not given:
        raise ValueError('the list of keys is empty: pass at least one, or "" for a lock without keys')
    for key in given:
        if not isinstance(key, Key):
            raise TypeError(f"the key must be a str, int or UUID, not {type(key).__name__}")
    return sorted(set(map(str, given)))
