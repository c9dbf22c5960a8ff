"""The promotion of a cascading standby that lags. The primary has only ever seen its synchronous standby, so the locks are Enforced until then."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from campaign.checker import PATIENCE
from campaign.process import Timeout, until
from campaign.schedule import LOCKS

if TYPE_CHECKING:
    from campaign.world import World


def promote_cascading_standby(world: World) -> None:
    """Stops a standby of the standby, lets the locks change their owners, and then promotes it in place of both other servers."""
    world.faults.end()
    world.database.keep_cascading_standby()

    locks = [lock for lock in LOCKS if lock in world.locks]
    world.faults.await_takeover({lock: world.observer.locks[lock]["epoch"] or 0 for lock in locks})
    for keyed in world.restorable_locks.values():
        keyed.await_progress()
    # An operator must have read a later position than the standby has. The manual states that window.
    world.run_for(["drill"], [name.partition("-")[2] for name in postgres_boundaries(world)])

    world.restore("restore-postgres", is_promotion=True)


def postgres_boundaries(world: World) -> list[str]:
    """The boundaries with a guard that the operator manages in PostgreSQL."""
    return [name for name in world.observer.writes if name.startswith(("pg-", "ordered-"))]


def await_recoveries(world: World, before: dict[str, int]) -> None:
    """Waits until the operators have recovered each of these boundaries once more than `before`, and records a timeout."""

    def unrecovered() -> list[str]:
        return [name for name, count in before.items() if world.observer.recoveries[name] <= count]

    with suppress(Timeout):
        until("the operators to recover the locks", lambda: not unrecovered(), PATIENCE)
    for name in unrecovered():
        lock = name.partition("-")[2]
        world.history.add("promotion-unnoticed", lock=lock, verdict=world.observer.locks[lock]["verdict"])
