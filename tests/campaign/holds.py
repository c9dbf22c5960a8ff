"""Holds that the harness itself begins on a lock per key, right after its server has returned. Nothing may disturb them."""

import time
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from campaign.checker import PATIENCE
from campaign.process import Timeout, until
from campaign.writers import Failed, Stale

if TYPE_CHECKING:
    from campaign.world import World

HOLD_SECONDS = 45.0
"""Several polls long, and shorter than the time after which an idle fence is swept."""


class Keys(Protocol):
    """A lock per key, with a spare key that no worker uses. The methods raise `Stale` and `Failed`."""

    def ticket(self) -> int:
        """Reads a ticket."""

    def take_spare(self, ticket: int) -> str:
        """Takes the spare key, and returns the claim."""

    def write_spare(self, claim: str) -> None:
        """Writes under the spare key's claim."""


@dataclass(frozen=True)
class Hold:
    """The claim of a spare key."""

    lock: str
    keys: Keys
    claim: str
    began: float

    def check(self, world: World) -> bool:
        """Writes under the claim, and records a refusal. Returns whether the hold goes on."""
        if time.monotonic() - self.began > HOLD_SECONDS:
            return False
        try:
            with suppress(Failed):
                self.keys.write_spare(self.claim)
        except Stale as refusal:
            world.history.add("hold-disturbed", lock=self.lock, claim=self.claim, why=str(refusal)[:200])
            return False
        return True


def try_old_ticket(world: World, lock: str, keys: Keys, ticket: int) -> None:
    """Takes the spare key with a ticket of an earlier incarnation, which must fail."""
    with suppress(Stale):
        world.history.add("old-ticket-accepted", lock=lock, claim=keys.take_spare(ticket))


def take_spare_key(world: World, lock: str, keys: Keys) -> Hold | None:
    """Takes the spare key and writes, as its next owner. Records a failure."""
    holds: list[Hold] = []

    # Repeated, because a running operator may recover the lock between two steps.
    def works() -> bool:
        with suppress(Stale, Failed):
            began, claim = time.monotonic(), keys.take_spare(keys.ticket())
            keys.write_spare(claim)
            holds.append(Hold(lock, keys, claim, began))
        return bool(holds)

    with suppress(Timeout):
        until(f"the next owner of a key of lock {lock}", works, PATIENCE)
    world.history.add("progress", lock=lock, idle=[] if holds else ["next owner"])
    return holds[0] if holds else None
