"""Acquires the application's lock and takes its fence."""

import functools
import socket
import uuid
from collections.abc import Callable, Sequence, Set
from contextlib import suppress
from typing import Any

from . import _locks, _migration, _setting, _takes
from ._callbacks import Attempt, Overtaken
from ._connections import ApplicationCheck, Limit, Query
from ._coroutines import finish
from ._errors import FencingError
from ._guard import Guard, Taken
from ._hold import Hold
from ._locks import Acquisition, AnyLock, OrderedLock
from .ledger import Ledger

Key = str | int | uuid.UUID
Keys = Key | Sequence[Key] | Set[Key]


class Fences:
    """The fences of one database. The function `fences` of each database integration returns one."""

    def __init__(
        self,
        query: Query,
        fencing: Callable[[], object],
        *,
        dialect: str = "postgresql",
        close: Callable[[], None] = lambda: None,
        check: ApplicationCheck | None = None,
    ) -> None:
        """`fencing` returns the application's own value for FENCEDLOCK_FENCING, or None. Each hold asks for it."""
        self._query, self._fencing, self._dialect, self._close, self._check = query, fencing, dialect, close, check
        self._holder = f"{socket.gethostname()}_{uuid.uuid4()}"

    def hold(self, name: str, key: Keys, lock: AnyLock, *, waits: bool | None = None, require_check: bool = False, allow_procedures: bool = False) -> Hold:
        """Holds `lock`, and the fence of `key` under the FencedLock `name` (namespace/name). The key of a lock without keys is "".

        If `lock` locks several keys at once, pass a list of them.
        `lock` has `acquire()` and `release()`, or is a context manager, which yields False if it is busy. It may also be a function that returns
        one of these, or that acquires the lock and returns an unlock function, or None if it is busy.
        `waits` says whether the lock waits for its owner, so that every worker takes a turn. By default, only a lock of a known class does.
        If no statement of the block was checked, the hold logs a warning, or with `require_check` raises NothingChecked.
        On MySQL, `allow_procedures` permits CALL, although what a former owner's procedure commits stays.
        """
        _locks.check_form(lock)
        guard = self._guard(name)
        take = functools.partial(_takes.acquire_and_take, guard, lock, _locks.waits(lock) if waits is None else waits)
        return Hold(guard, _texts(key), take, require_check=require_check, allow_procedures=allow_procedures)

    def hold_ordered(self, name: str, lock: OrderedLock, *, require_check: bool = False) -> Hold:
        """Holds `lock`, and presents its token to the fence of the FencedLock `name`."""
        guard = self._guard(name)
        return Hold(guard, [""], functools.partial(_takes.acquire_and_present, guard, lock, self._holder), require_check=require_check, is_ordered=True)

    def run[T](
        self,
        name: str,
        key: Keys,
        using: Callable[[Callable[..., Any]], T],
        work: Callable[..., object],
        *,
        waits: bool = False,
        require_check: bool = False,
        allow_procedures: bool = False,
    ) -> T:
        """`hold` for a lock that takes a callback. `using(callback)` must call it under the lock, and its result is returned.

        `work` gets the callback's arguments, and runs at most once. `using` is called again if another worker takes the fence first.
        Raises NotAcquired if `using` returns without calling back, or passes False.
        """
        result: T = finish(self._run(name, key, using, work, waits, is_async=False, require_check=require_check, allow_procedures=allow_procedures))
        return result

    async def arun(
        self,
        name: str,
        key: Keys,
        using: Callable[..., object],
        work: Callable[..., object],
        *,
        waits: bool = False,
        require_check: bool = False,
        allow_procedures: bool = False,
    ) -> Any:  # noqa: ANN401
        """`run` for a lock that awaits its callback."""
        return await self._run(name, key, using, work, waits, is_async=True, require_check=require_check, allow_procedures=allow_procedures)

    def revoke(self, name: str, key: Keys) -> None:
        """Voids the claims of a key without acquiring its lock, as when a job is cancelled. It waits for the owner's open transaction.

        Raises NotAcquired if a transaction of a hold that has ended cleanly stays open. With fencing off, it does nothing.
        """
        finish(self.arevoke(name, key))

    async def arevoke(self, name: str, key: Keys) -> None:
        await _takes.revoke(self._guard(name), _texts(key))

    def install(self, name: str, worker_role: str | None = None) -> None:
        """Installs or upgrades the guard of the FencedLock `name` on PostgreSQL. `worker_role` is a further role that may take keys."""
        finish(self.ainstall(name, worker_role))

    async def ainstall(self, name: str, worker_role: str | None = None) -> None:
        if script := _migration.script(self._dialect, name, worker_role):
            await self._guard(name).run_script(script)

    def ledger(self, schema: str, table: str) -> Ledger:
        """The operation ledger that `fencedlock ledger print` has created in this database."""
        if self._dialect == "mysql":
            raise FencingError("the ledger needs PostgreSQL")
        return Ledger(lambda statement, parameters: self._query(statement, parameters, Limit.NONE), schema, table)

    def close(self) -> None:
        """Closes the connections that the library keeps for its own calls. A later hold opens new ones."""
        self._close()

    def _guard(self, name: str) -> Guard:
        return Guard(name, self._query, lambda: _setting.is_off(self._fencing()), is_mysql=self._dialect == "mysql", check=self._check)

    async def _run(self, name: str, key: Keys, using: Callable[..., object], work: Callable[..., object], waits: bool, is_async: bool, **options: bool) -> Any:  # noqa: ANN401
        guard, keys = self._guard(name), _texts(key)
        taker = _takes.Taker(guard, waits)

        async def take(missing: Sequence[str], _is_async: bool) -> tuple[Acquisition, list[Taken]]:
            return Acquisition(), await taker.take(missing)

        await taker.prepare(keys)
        while True:
            with suppress(Overtaken):
                return await Attempt(name, Hold(guard, keys, take, **options), work).run(using, is_async)


def _texts(keys: Keys) -> list[str]:
    """They are sorted, so that two workers meet at their first common key."""
    given: list[object] = list(keys) if isinstance(keys, list | tuple | Set) else [keys]
    if not given:
        raise ValueError('the list of keys is empty: pass at least one, or "" for a lock without keys')
    for key in given:
        if not isinstance(key, Key):
            raise TypeError(f"the key must be a str, int or UUID, not {type(key).__name__}")
    return sorted(set(map(str, given)))
