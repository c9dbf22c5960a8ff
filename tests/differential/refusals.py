"""The documented refusals: the only permitted differences between a guarded and an unguarded database."""

from dataclasses import dataclass
from typing import Literal

from differential.history import Mode


@dataclass(frozen=True)
class Write:
    """What the manual's rules need to know about a write to a guarded table."""

    mode: Mode
    claim: Literal["none", "current", "former"]
    is_shared_with: bool
    """True if the boundary lists the login in `sharedWith`."""
    has_old_snapshot: bool
    """True if the transaction reads from a snapshot that is older than the key's present owner."""
    is_postgres: bool


def refusal_of_entry(mode: Mode, is_current: bool, has_old_snapshot: bool) -> frozenset[str]:
    """The SQLSTATEs of which `fencedlock.enter` must get one. With an old snapshot, only PostgreSQL's is called."""
    if mode == "Observe":
        return frozenset()
    return frozenset(([] if is_current else ["FL002"]) + (["40001"] if has_old_snapshot else []))


def required_refusal(write: Write) -> frozenset[str]:
    """The SQLSTATEs of which the write must get one (docs/reference/sqlstates.md). Empty if the guard must not affect it."""
    old_snapshot = {"40001" if write.is_postgres else "FL002"} if write.has_old_snapshot else set()
    if write.mode == "Observe":
        return frozenset()
    if write.claim == "none":
        return frozenset(() if write.is_shared_with else {"FL001"})
    if write.claim == "former":
        return frozenset({"FL002"} | old_snapshot)
    return frozenset(old_snapshot)
