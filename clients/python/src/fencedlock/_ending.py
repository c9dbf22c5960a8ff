"""Asks the guard how a hold has ended, and whether it enforces."""

import enum
import logging
from collections.abc import Awaitable, Callable, Sequence

from . import _claims, _sql
from ._errors import LostOwnership

_log = logging.getLogger("fencedlock")


class State(enum.Enum):
    """What the guard says about a claim."""

    # It is current, and the workers' writes pass without it.
    OPTIONAL = "optional"
    # It is current, and triggers demand it.
    REQUIRED = "required"
    LOST = "lost"
    # The guard is from an earlier version, or did not answer.
    UNKNOWN = "unknown"


class Mode(enum.Enum):
    """What the guard says about itself. One that does not answer counts as enforcing."""

    ENFORCED = "enforced"
    OBSERVED = "observed"
    # It is from `fencedlock guard install-for-tests`, and refuses former owners.
    TESTING = "testing"


# Whether each lock's last claim that was not lost was optional.
_is_optional: dict[str, bool] = {}


class ClaimStates:
    """The states of one lock's claims. `query` sends `_sql.CLAIM_STATE` for a claim."""

    def __init__(self, name: str, query: Callable[[str], Awaitable[object]]) -> None:
        self._name, self._query = name, query

    async def defers_reads(self, claim: str) -> bool:
        """Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold."""
        if not _sql.checked(claim):
            return False
        if self._name not in _is_optional:
            await self._ask(claim)
        return _is_optional.get(self._name, False)

    async def ends_cleanly(self, scopes: Sequence[_claims.Scope]) -> bool:
        """Call it before the lock is released, because a healthy successor makes the claims stale too. It logs a lost hold."""
        states = {await self._ask(scope.claim) for scope in scopes if scope.claim}
        if State.LOST in states:
            _log.warning(
                "fencedlock: the hold of %s was lost before it ended. If a write bypassed the library, as from a thread pool, it was not fenced", self._name
            )
        return states <= {State.OPTIONAL} and not any(scope.is_lost for scope in scopes)

    async def mode(self) -> Mode:
        try:
            return Mode(await self._query(f"{self._name}=mode"))
        except Exception:
            return Mode.ENFORCED

    async def is_enforced(self) -> bool:
        """Whether code that must change fails."""
        return await self.mode() is Mode.ENFORCED

    async def is_current(self, claim: str) -> bool:
        return await self._ask(claim) is State.OPTIONAL

    async def _ask(self, claim: str) -> State:
        try:
            state = State(await self._query(claim))
        except LostOwnership:
            state = State.LOST
        except Exception:
            # The work may be committed, so this must not fail the hold.
            state = State.UNKNOWN

        if state is not State.LOST:
            _is_optional[self._name] = state is State.OPTIONAL
        return state
