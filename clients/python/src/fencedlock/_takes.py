"""Acquires the application's lock, and takes its keys."""

from collections.abc import Sequence
from contextlib import suppress

from . import _claims, _key_order, _locks, _must_change, _sql, _transactions
from ._callbacks import Overtaken
from ._connections import Limit
from ._errors import CrossedKeys, FencingError
from ._guard import Guard, Mode, State, Taken
from ._locks import Acquisition, AnyLock, OrderedLock


class Taker:
    """The takes of one hold. One ticket serves all its keys.

    Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
    A waiting lock begins without one, because it would be outdated by the lock's turn.
    """

    def __init__(self, guard: Guard, is_waiting_lock: bool, lock: object = None, is_for_work: bool = True) -> None:
        self._guard, self._is_waiting_lock, self._lock, self._is_for_work = guard, is_waiting_lock, lock, is_for_work
        self._ticket: int | None = None

    async def prepare(self, keys: Sequence[str]) -> None:
        """Runs before the lock is first acquired."""
        if self._is_for_work:
            await self._guard.check_application()
        await _review_own_transactions(self._guard, keys)
        if not self._is_waiting_lock and not await self._guard.skips_fence():
            self._ticket = await self._guard.ticket()

    async def take(self, keys: Sequence[str]) -> list[Taken]:
        """Takes all keys or none. Raises Overtaken if another worker was faster for one of them, and keeps the next ticket."""
        if not keys or (await self._guard.skips_fence() if self._is_waiting_lock else self._ticket is None):
            return [Taken() for _ in keys]

        takes: list[Taken] = []
        try:
            for key in keys:
                takes.append(await self._claim_of_test(key) or await self._take(key))
        except BaseException:
            if takes:
                await self._guard.end(_claims.union(*(taken.claim for taken in takes)), has_succeeded=False)
            raise
        return takes

    async def _claim_of_test(self, key: str) -> Taken | None:
        """A test may run in one transaction, for which a take would wait."""
        own = next((scope.claim for scope in reversed(_transactions.kept_scopes()) if scope.lock_and_key == (self._guard.name, key)), "")
        if own and self._is_for_work and await self._guard.mode() is Mode.TESTING and await self._guard.is_current(own):
            return Taken(own, Mode.TESTING, State.OPTIONAL)
        return None

    async def _take(self, key: str) -> Taken:
        name = self._guard.name
        match await self._guard.take(key, self._ticket, self._is_waiting_lock, _key_order.pairs(_transactions.kept_scopes(), (name, key))):
            case ["taken", mode, state, claim]:
                return Taken(claim, Mode(mode), State(state))
            case ["refused", ticket]:
                self._ticket = int(ticket)
                raise Overtaken(f"another worker has taken the key of {name}, so the lock is acquired again")
            case ["busy"]:
                raise _locks.not_acquired(name, self._lock, f"a transaction of the previous hold of {name} is still open, so the key is busy")
            case ["crossed"]:
                raise CrossedKeys(_key_order.CROSSED.format(name))
            case answer:
                raise FencingError(f"the guard of {name} has answered {' '.join(answer)!r}: upgrade this library")


async def acquire_and_take(guard: Guard, lock: AnyLock, is_waiting_lock: bool, keys: Sequence[str], is_async: bool) -> tuple[Acquisition, list[Taken]]:
    _locks.check_usable(lock, is_async)
    taker = Taker(guard, is_waiting_lock, lock)
    if keys:
        await taker.prepare(keys)

    while True:
        acquisition = await _locks.acquire(guard.name, lock, is_async)
        try:
            return acquisition, await _take_while_owned(taker, keys, acquisition)
        except BaseException as error:
            await acquisition.give_up(error)
            if not isinstance(error, Overtaken):
                raise


async def _take_while_owned(taker: Taker, keys: Sequence[str], acquisition: Acquisition) -> list[Taken]:
    while True:
        try:
            return await taker.take(keys)
        except Overtaken:
            if not await acquisition.is_owned():
                raise


async def acquire_and_present(guard: Guard, lock: OrderedLock, holder: str, keys: Sequence[str], is_async: bool) -> tuple[Acquisition, list[Taken]]:
    """For a lock with ordered tokens."""
    _locks.check_usable(lock, is_async)
    await guard.check_application()
    if not keys or await guard.skips_fence():
        return await _locks.acquire_token(guard.name, lock), [Taken() for _ in keys]
    if guard.is_mysql:
        raise FencingError("MySQL does not support ordered tokens: use hold() with `epochs: Database`")

    while True:
        floor = await guard.call(_sql.FLOOR, [guard.name])
        acquisition = await _locks.acquire_token(guard.name, lock)
        try:
            # It may wait for the previous owner's transaction.
            return acquisition, [Taken(await guard.call(_sql.TAKE, [guard.name, floor, acquisition.value, holder], Limit.CONNECTION))]
        except BaseException as error:
            await acquisition.give_up(error)
            if _sql.sqlstate(error) != _sql.FENCE_MOVED:
                raise


async def revoke(guard: Guard, keys: Sequence[str]) -> None:
    if guard.is_off():
        return
    taker = Taker(guard, is_waiting_lock=False, is_for_work=False)
    await taker.prepare(keys)

    takes: list[Taken] = []
    while not takes:
        with suppress(Overtaken):
            takes = await taker.take(keys)
    await guard.end(_claims.union(*(taken.claim for taken in takes)), has_succeeded=False)


async def _review_own_transactions(guard: Guard, keys: Sequence[str]) -> None:
    """Looks at the caller's transactions that have outlasted its earlier holds."""
    earlier, wanted = _transactions.kept_scopes(), [(guard.name, key) for key in keys]
    for scope in earlier:
        if scope.lock_and_key in wanted:
            await _reject_second_hold(guard, scope.claim)

    if _key_order.reverses_an_order(earlier, wanted) and not (earlier[-1].claim and await guard.is_enforced()):
        _must_change.report_transaction(FencingError(_must_change.PREFIX + _key_order.OPPOSITE.format(guard.name)))


async def _reject_second_hold(guard: Guard, claim: str) -> None:
    """A take would wait for the caller's own transaction. MySQL does not show whether a trigger has locked the key."""
    error = FencingError(
        f"{_must_change.PREFIX}this open transaction has used an earlier hold of the same key of {guard.name}, so a take would wait for it: "
        "commit before you hold the key again, or put one hold around the whole transaction"
    )
    if not claim or (_sql.checked(claim) and not await guard.is_enforced()):
        _must_change.report_transaction(error)
    elif _sql.checked(claim) if guard.is_mysql else await guard.call(_sql.IS_KEY_LOCKED, [claim]):
        raise error
