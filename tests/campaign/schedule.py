"""The seeded scheduler: from a seed to faults. It looks at no world, so the same seed gives the same schedule everywhere."""

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

LOCKS = ("a", "b", "c")
OPERATES = "a"
"""The lock whose owner also keeps a ledger of operations."""
CONTROLLER_LOCK = "d"
"""The lock with a ServiceAccount boundary. It is not drawn: its replicas get the faults of lock `c`'s workers."""
KEYED_LOCK = "e"
"""The lock per key in Redis. It is not drawn either: its workers get the faults of lock `b`'s workers."""
MYSQL_LOCK = "f"
"""The lock with a MySQL boundary. It is not drawn either: it gets the faults of lock `a`, and its server those of Redis."""
ORDERED_LOCK = "g"
"""The lock in etcd, whose owners take the fence themselves. It gets the faults of lock `c`."""
CONDITIONAL_LOCK = "h"
"""The lock that relies on a conditional update. It gets the faults of lock `b`."""
REPLICATED_LOCK = "i"
"""The lock per key in MariaDB, which has a replica. Its workers get the faults of lock `b`'s workers."""
ALL_LOCKS = (*LOCKS, CONTROLLER_LOCK, KEYED_LOCK, MYSQL_LOCK, ORDERED_LOCK, CONDITIONAL_LOCK, REPLICATED_LOCK)
CHECKED_POSTGRES_LOCK, CHECKED_MYSQL_LOCK = CHECKED_LOCKS = ("j", "k")
"""The locks per key with checked transactions. Their workers get the faults of lock `b`'s workers. Only `--locks` selects them, so the seeds of `--all` keep their load."""
POSTGRES_LOCKS = (*LOCKS, KEYED_LOCK, ORDERED_LOCK, CONDITIONAL_LOCK, CHECKED_POSTGRES_LOCK)
MYSQL_LOCKS = (MYSQL_LOCK, CHECKED_MYSQL_LOCK)
"""The locks in the MariaDB without a replica."""
DRAWN_AS = {MYSQL_LOCK: "a", KEYED_LOCK: "b", CONDITIONAL_LOCK: "b", REPLICATED_LOCK: "b", CONTROLLER_LOCK: "c", ORDERED_LOCK: "c"} | dict.fromkeys(CHECKED_LOCKS, "b")
"""The drawn lock whose faults each other lock gets."""
FOLLOWERS = {"a": MYSQL_LOCK, "b": CONDITIONAL_LOCK, "c": ORDERED_LOCK}
"""The lock that also gets the faults of a drawn lock's workers and boundary."""
SWAP_STEP, REBUILD_STEP, MIGRATION_INTERVAL = 10, 35, 50
"""The steps in which the MySQL tables are swapped and rebuilt, and the number of steps until the next time."""
NODE_LOSS_STEP = 51
"""The step in which the controller's leader loses its node. It follows a period without faults, so there is a leader."""
NODE_LOSS_INTERVAL = 250
"""The number of steps until the next node loss."""
WORKERS = 2
OPERATORS = 2

# How often each fault comes up, compared with the others.
FAULTS = {
    "steal": 30,
    "stop-worker": 20,
    "kill-worker": 12,
    "former-owner": 10,
    "wrong-times": 4,
    "jump-clock": 5,
    "cut-operator": 6,
    "cut-workers": 3,
    "cut-writes": 8,
    "reset": 4,
    "cut-databases": 5,
    "slow-operator": 3,
    "slow-databases": 3,
    "take-right": 3,
    "change-boundary": 4,
    "delete-boundary": 3,
    "full-disk": 3,
    "stop-operator": 12,
    "kill-operator": 10,
    "crash-postgres": 4,
    "stop-postgres": 4,
    "cut-standby": 4,
    "fail-over": 3,
    "forget": 0.2,
    "crash-redis": 4,
    "stop-redis": 4,
    "stop-apiserver": 3,
    "stop-etcd": 3,
    "kill-apiserver": 0.2,
    "restore-postgres": 0.15,
    "restore-redis": 0.15,
    "restore-etcd": 0.15,
}

UNSEEN = "-unseen"
"""The suffix of a rollback during which no operator runs."""

ROLLBACKS = tuple(kind + suffix for kind in ("dump-postgres", "snapshot-postgres", "promote-cascade", "dump-mysql", "snapshot-mysql") for suffix in ("", UNSEEN))
"""The faults in which a SQL server loses commits, and nobody runs a command."""

PATRONI_FAULTS = ("reuse-timeline", f"reuse-timeline{UNSEEN}")
"""Rollbacks that only `--faults` selects. Their run has PostgreSQL under Patroni, and so no other fault of a server."""

EXTRA_FAULTS = {
    "": 88,
    "steal-all": 5,
    "migrate-postgres": 3,
    "rotate-credentials": 1.5,
    "dead-connections": 1.5,
    "swap-table": 0.5,
    "depose-primary": 0.5,
    "lose-guards": 0.1,
    **dict.fromkeys(ROLLBACKS, 0.15),
}
"""The faults that `--all` adds to a step. They have their own dice, so a seed has the same other faults with and without them."""

SLOW_FAULTS = {"restart-unseen": 25, "lose-network": 40, "keep-request": 45, "forget-mysql": 70, "promote-lost-replica": 85, "foreign-holder": 100, "delete-cut-off": 110}
SLOW_FAULTS |= {"dump-postgres": 55, "dump-mysql": 60, "snapshot-mysql-unseen": 95, "promote-cascade-unseen": 115}
"""Further faults of `--all`, and the step of each. They take up to two minutes, so each has a step of its own. The early restart leaves an operator a long life, for `grown`."""

NEEDS = {"forget": LOCKS, "swap-table": LOCKS, "forget-mysql": (REPLICATED_LOCK,), "promote-lost-replica": (REPLICATED_LOCK,)}
NEEDS |= dict.fromkeys(("foreign-holder", "restart-unseen", "lose-network", "delete-cut-off", "keep-request"), (CONTROLLER_LOCK,))
NEEDS |= {fault: MYSQL_LOCKS if "mysql" in fault else POSTGRES_LOCKS for fault in (*ROLLBACKS, *PATRONI_FAULTS, "lose-guards")}
"""Faults that do nothing unless one of these locks runs."""

OWNERS = ("steal", "stop-worker", "kill-worker", "former-owner")
"""Faults of those who own locks. Others come up only once the program is the present one, where it was upgraded."""

CHOSEN_PAUSE = 2.0
"""The seconds after each fault of `--faults`, so that it takes effect before the next."""

OBSERVED_PAUSE = 15.0
"""The seconds after each operation of `--operations`, and after the last of any run. They include a poll of each store."""

OF_ONE_LOCK = (*OWNERS, "wrong-times", "change-boundary", "delete-boundary")
"""Faults that concern only the step's lock."""

SERVERS = ("full-disk", "stop-postgres", "stop-redis", "stop-apiserver", "stop-etcd", "cut-workers", "cut-databases", "take-right")


OPERATIONS = {
    "toggle-neighbour": 14,
    "reset-connections": 12,
    "roll-out-workers": 10,
    "rotate-password": 8,
    "toggle-binlog-reader": 8,
    "toggle-redis-replica": 8,
    "back-up": 6,
    "restart-redis": 5,
    "replace-mysql-replica": 4,
    "switch-redis": 3,
    "roll-out-operator": 3,
    "restart-mysql": 2,
    "switch-mysql": 2,
    "restart-postgres": 2,
    "switch-postgres": 2,
    "add-standby": 2,
    "remove-standby": 2,
    "restart-standby": 1,
    "replace-standby": 1,
    "restart-apiserver": 1,
    "idle-jobs": 1,
}
"""The routine operations, and how often each comes up. The slow ones are rarer."""


@dataclass(frozen=True)
class Step:
    """One fault. Who `one` is depends on the kind; what can be undone is undone `lasts` steps later."""

    number: int
    fault: str
    lock: str
    one: int
    lasts: int
    pause: float
    """Seconds until the next step: the world has to live with the fault for a while."""
    extra: str = ""
    """A second fault, which is injected first."""


def schedule(seed: int, steps: int, has_extras: bool = False, locks: Sequence[str] = LOCKS, faults: Sequence[str] = ()) -> Iterator[Step]:
    """The steps of a seed. A longer schedule begins with the shorter one. Any given `faults` come in turn, instead of the drawn ones."""
    drawn = sorted({DRAWN_AS.get(lock, lock) for lock in locks})
    slow = {number: fault for fault, number in SLOW_FAULTS.items() if has_extras}
    dice, extra_dice = random.Random(seed), random.Random(f"extra {seed}")
    for number in range(1, steps + 1):
        fault = dice.choices(list(FAULTS), list(FAULTS.values()))[0]
        extra = extra_dice.choices(list(EXTRA_FAULTS), list(EXTRA_FAULTS.values()))[0] if has_extras else ""
        extra = slow.get(number, extra)
        # Mostly short; now and then long enough for Leases to run out.
        lasts = dice.choice((1, 1, 2, 4, 15))
        # While a server is away nobody gets a lock, and nothing is tried.
        lasts = min(lasts, 4) if fault in SERVERS else lasts
        step = Step(number, fault, dice.choice(drawn), dice.randrange(2), lasts, round(dice.uniform(0.02, 0.25), 3), extra)
        if faults:
            chosen = faults[(number - 1) % len(faults)]
            step = replace(step, fault=chosen if chosen in FAULTS else "", extra="" if chosen in FAULTS else chosen, pause=CHOSEN_PAUSE)
        yield step


def routine_schedule(seed: int, steps: int, operations: Sequence[str] = ()) -> Iterator[Step]:
    """The routine operations of a seed. Any given `operations` come in turn, instead of the drawn ones."""
    dice = random.Random(f"routine {seed}")
    for number in range(1, steps + 1):
        step = Step(number, dice.choices(list(OPERATIONS), list(OPERATIONS.values()))[0], "", dice.randrange(2), 0, round(dice.uniform(0.2, 1.0), 3))
        if operations:
            step = replace(step, fault=operations[(number - 1) % len(operations)])
        yield replace(step, pause=OBSERVED_PAUSE) if operations or number == steps else step
