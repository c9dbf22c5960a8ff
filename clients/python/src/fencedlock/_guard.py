"""The calls of one lock's guard. Each is one message, in a transaction of its own."""

import enum
import functools
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from . import _claims, _must_change, _sql, _transactions, _unfenced
from ._connections import IS_DIRECT, LIMIT_SECONDS, ApplicationCheck, Limit, NoConnection, Query
from ._coroutines import resolve
from ._errors import FencingError


class State(enum.Enum):
    """What the guard says about a claim."""

    # It is current, and the workers' writes pass without it.
    OPTIONAL = "optional"
    # It is current, and triggers demand it.
    REQUIRED = "required"
    LOST = "lost"
    UNKNOWN = "unknown"


class Mode(enum.Enum):
    """What the guard says about itself. One that does not answer counts as enforcing."""

    ENFORCED = "enforced"
    OBSERVED = "observed"
    # It serves tests, and refuses former owners.
    TESTING = "testing"
    REMOVED = "removed"


class Taken(NamedTuple):
    """A key's claim. It is empty with fencing off."""

    claim: str = ""
    mode: Mode = Mode.ENFORCED
    state: State = State.UNKNOWN

    @property
    def defers_reads(self) -> bool:
        """Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold."""
        return self.state is State.OPTIONAL and bool(_sql.checked(self.claim))


class Guard:
    """While the caller may have an open transaction, a call has a time limit, because a pooler may have no other connection until that ends."""

    def __init__(self, name: str, query: Query, is_off: Callable[[], bool], is_mysql: bool, check: ApplicationCheck | None) -> None:
        self.name, self.is_off, self.is_mysql = name, is_off, is_mysql
        self._query, self._check = query, check

    async def check_application(self) -> None:
        if self._check:
            await self._send(self._check, Limit.ANSWER, Limit.NONE)

    async def ticket(self) -> int:
        if self.is_mysql:
            return int(await self.call(_sql.MYSQL_TICKET, [self.name]))
        return int(await self.call(self._own(_sql.TICKET, "ticket"), []))

    async def take(self, key: str, ticket: int | None, is_waiting_lock: bool, pairs: str) -> list[str]:
        """The words of the answer, which is never `blocked`."""
        if self.is_mysql:
            # Its take cannot tell that it will wait.
            return _words(await self.call(_sql.MYSQL_BEGIN_HOLD, [self.name, key, ticket, is_waiting_lock, pairs], Limit.CONNECTION))

        statement = self._own(_sql.BEGIN_HOLD, "begin_hold")
        may_block = IS_DIRECT if _transactions.may_be_open() else True
        answer = await self.call(statement, [key, ticket, is_waiting_lock, may_block, pairs])
        if answer == "blocked":
            answer = await self.call(statement, [key, ticket, is_waiting_lock, True, pairs], Limit.NONE)
        return _words(answer)

    async def end(self, claims: str, has_succeeded: bool) -> tuple[Mode, State]:
        """Through a pooler it always has a time limit, because the lock's waiters may fill that with their transactions."""
        if self.is_mysql:
            query = functools.partial(self._query, _sql.MYSQL_END_HOLD, [self.name, claims, has_succeeded])
        else:
            query = functools.partial(self._query, self._own(_sql.END_HOLD, "end_hold"), [claims, has_succeeded])

        try:
            mode, state = _words(await self._send(query, Limit.ANSWER, Limit.SLOW_ANSWER))
            return Mode(mode), State(state)
        except Exception:
            # The work may be committed, so this must not fail the hold.
            return Mode.ENFORCED, State.UNKNOWN

    async def extend(self, claim: str) -> None:
        await self.call(_sql.MYSQL_EXTEND_KEY if self.is_mysql else _sql.EXTEND_KEY, [self.name, claim])

    async def mode(self) -> Mode:
        """A guard from a migration cannot know that it serves a test."""
        answer = await self._ask(f"{self.name}=mode")
        mode = next((mode for mode in Mode if mode.value == answer), Mode.ENFORCED)
        return Mode.TESTING if mode is Mode.ENFORCED and _must_change.is_in_test() else mode

    async def is_enforced(self) -> bool:
        """Whether code that must change fails."""
        return await self.mode() is Mode.ENFORCED

    async def is_current(self, claim: str) -> bool:
        return await self._ask(claim) == State.OPTIONAL.value

    async def skips_fence(self) -> bool:
        if not self.is_off():
            return False
        # Asked at each hold, because a guard can begin to enforce at any time.
        if not await self.call(_sql.MAY_SKIP_FENCE, [self.name]):
            raise FencingError(
                f"fencing is off, but this database has an enforcing guard for {self.name}, or this database user cannot rule one out: "
                "remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema"
            )
        return True

    async def run_script(self, script: str) -> None:
        with _claims.using(()):
            await resolve(self._query(script, None, Limit.NONE))

    async def call(self, statement: str, parameters: Sequence[object], limit: Limit = Limit.ANSWER) -> Any:  # noqa: ANN401
        return await self._send(functools.partial(self._query, statement, parameters), limit, Limit.NONE)

    async def _send(self, query: Callable[[Limit], Any], in_transaction: Limit, otherwise: Limit) -> Any:  # noqa: ANN401
        try:
            with _claims.using(()), _sql.refusals():
                return await resolve(query(in_transaction if _transactions.may_be_open() else otherwise))
        except NoConnection as setting:
            problem = f"the hold of {self.name} got no database connection within {LIMIT_SECONDS} s"
            raise FencingError(f"{problem}. Behind a pooler, give its calls a separate address with {setting}") from None
        except Exception as error:
            if _sql.sqlstate(error) in _sql.NO_GUARD:
                raise _unfenced.no_guard(self.name, self.is_mysql) from error
            raise

    async def _ask(self, question: str) -> str:
        try:
            return _words(await self.call(_sql.MYSQL_CLAIM_STATE if self.is_mysql else _sql.CLAIM_STATE, [self.name, question]))[0]
        except Exception:
            return State.UNKNOWN.value

    def _own(self, template: str, operation: str) -> str:
        return template.format(_sql.function_name(self.name, operation))


def _words(answer: str | bytes) -> list[str]:
    return (answer.decode() if isinstance(answer, bytes) else answer).split(" ")
