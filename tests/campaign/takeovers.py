"""Takeovers of the controller's lock that the operator did not see in time, or whose winner it cannot admit."""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from campaign.checker import CLOSING, PATIENCE
from campaign.kube import Object, path_of
from campaign.process import Process, Timeout, until
from campaign.schedule import CONTROLLER_LOCK

if TYPE_CHECKING:
    from campaign.world import World

LEASE = path_of("leases", CONTROLLER_LOCK)
FENCE_PERMISSIONS = path_of("roles", "fencedlock-writers.fencedlock", "fencedlock")

RESTART_DELAY_SECONDS = 8.0
"""How long after the takeover a container restarts. It exceeds the operator's margin for clocks of different nodes."""

STRANGER = "stranger"
"""A holder that names no pod."""


def grant_of(world: World) -> Object:
    """The controller's grant as last observed."""
    return world.observer.locks[CONTROLLER_LOCK]["grant"] or {}


def holder_of(world: World) -> str:
    """The holder of the controller's Lease."""
    return str(world.kube.call("GET", LEASE)["spec"].get("holderIdentity"))


def await_leader(world: World) -> Process:
    """Waits until a running replica holds the Lease and has an active grant. It may need two drains if the Lease changes hands meanwhile."""
    leaders: list[Process] = []

    def leads() -> bool:
        world.controller.reconcile()
        grant = grant_of(world)
        if grant.get("state") == "Active" and grant["holder"] == holder_of(world):
            leaders.extend(replica for replica in world.controller.replicas if replica.name == grant["holder"])
        return bool(leaders)

    until("the controller to have a leader", leads, 2 * PATIENCE)
    return leaders[0]


def _depose(world: World, leader: Process, compete: Callable[[], object]) -> None:
    """Stalls the leader until another holder has a grant, and then writes with the leader's token until that is refused."""
    epoch = grant_of(world)["epoch"]
    leader.send(signal.SIGSTOP)

    def has_successor() -> bool:
        compete()
        return bool(grant_of(world).get("epoch", 0) > epoch)

    def is_refused() -> bool:
        compete()
        time.sleep(0.5)
        return world.faults.try_former(CONTROLLER_LOCK, [(epoch, leader.name)])

    until("the successor's grant", has_successor, PATIENCE)
    world.history.add("taken-over", lock=CONTROLLER_LOCK, epoch=grant_of(world)["epoch"])
    with suppress(Timeout):
        until("the former leader to be refused", is_refused, CLOSING + 5)
    leader.send(signal.SIGCONT)


def restart_unseen(world: World) -> None:
    """While no operator runs, the leader loses the Lease, and its container restarts. Later that container wins the Lease again."""
    world.faults.end()
    former = await_leader(world)
    for operator in world.operators.values():
        operator.kill()
    former.send(signal.SIGSTOP)

    def is_taken() -> bool:
        world.controller.reconcile()
        return holder_of(world) != former.name

    until("the standby to take over", is_taken)
    time.sleep(RESTART_DELAY_SECONDS)
    world.controller.restart_container(former)
    for one in world.operators:
        world.start_operator(one)
    successor = await_leader(world)
    # On a busy machine, the restarted container may have won the Lease already.
    if successor.name != former.name:
        _depose(world, successor, world.controller.reconcile)


def stranger(world: World) -> Callable[[], object]:
    """A function that takes or renews the Lease for a holder that is no pod."""
    return lease_for(world, STRANGER)


def lease_for(world: World, holder: str) -> Callable[[], object]:
    """A function that takes or renews the Lease for a new term of this holder."""

    def now() -> str:
        return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")

    def renew() -> None:
        world.kube.merge(LEASE, {"spec": {**term, "renewTime": now()}})

    term = {"holderIdentity": holder, "acquireTime": now(), "leaseTransitions": world.kube.call("GET", LEASE)["spec"]["leaseTransitions"] + 1}
    return renew


@contextmanager
def _read_only_fence(world: World) -> Iterator[None]:
    """Withholds the operators' permission to update the Role that is the controller's fence."""
    rules = world.kube.call("GET", FENCE_PERMISSIONS)["rules"]
    world.kube.merge(FENCE_PERMISSIONS, {"rules": [rule | {"verbs": [verb for verb in rule["verbs"] if verb != "update"]} for rule in rules]})
    yield
    world.kube.merge(FENCE_PERMISSIONS, {"rules": rules})


def foreign_holder(world: World) -> None:
    """A holder that is no pod takes the Lease. The guard cannot admit it, and must still refuse the former leader."""
    world.faults.end()
    leader = await_leader(world)

    with _read_only_fence(world) if world.defect == "fence-not-writable" else nullcontext():
        _depose(world, leader, stranger(world))
