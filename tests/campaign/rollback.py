"""Restores and lossy promotions of a SQL server, after which nobody runs a command, and former owners write at once.

A fault whose name ends with `-unseen` happens while no operator runs. The guard alone must then refuse every earlier claim, and admit the next owner of a key.
"""

import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING

from campaign import migrations, ordered
from campaign.checker import PATIENCE
from campaign.dump import Dump
from campaign.holds import take_spare_key, try_old_ticket
from campaign.patroni import Patroni
from campaign.process import Timeout, until
from campaign.routine import await_verdicts
from campaign.schedule import CHECKED_MYSQL_LOCK, CONDITIONAL_LOCK, MYSQL_LOCKS, NEEDS, ORDERED_LOCK, POSTGRES_LOCKS, UNSEEN
from campaign.writers import Failed, Owner, Postgres, Stale, connect

if TYPE_CHECKING:
    from campaign.world import World

RECOVERY_MARGIN = 1_000_000
"""The epochs that a recovery skips at least."""

LATE_HOLDER = "late"
"""A worker of the ordered lock that stalled before its take, until the takes of its successors were lost."""


def roll_back(world: World, fault: str) -> None:
    """Copies a server, lets its locks change their owners, and then goes back to the copy."""
    kind, database, mysql = fault.removesuffix(UNSEEN), world.database, world.mysql
    if set(NEEDS[fault]).isdisjoint(world.all_locks):
        return
    rollback = Rollback(world, "mysql" if kind.endswith("-mysql") else "postgres", is_unseen=fault.endswith(UNSEEN))

    match kind:
        case "snapshot-postgres":
            database.copy()
            rollback.carry_out(database.restore)
        case "promote-cascade":
            database.keep_cascading_standby()
            rollback.carry_out(database.promote_cascading_standby)
        case "dump-postgres":
            rollback.load(database.dump())
        case "snapshot-mysql" if mysql:
            mysql.copy()
            rollback.carry_out(mysql.restore)
        case "dump-mysql" if mysql:
            rollback.load(mysql.dump())
        case "reuse-timeline" if isinstance(database, Patroni):
            _reuse_timeline(world, database, rollback)
        case other:
            raise AssertionError(other)


def _reuse_timeline(world: World, patroni: Patroni, rollback: Rollback) -> None:
    """The primary crashes, and its successor is lost later. Patroni then promotes the first again, onto the timeline number that the second has used."""
    if not patroni.standbys:
        patroni.add_member()
    first = patroni.crash_primary()
    timeline = patroni.timeline()

    # Both servers skip to the same epochs. Only the operator can tell, if it has read those of the second.
    rollback.expect_repeated_epochs()
    rollback.carry_out(partial(patroni.bring_back, first))
    if patroni.timeline() != timeline:
        world.history.add("broken", lock="", why=f"Patroni did not use timeline {timeline} again")


def lose_guards(world: World) -> None:
    """Drops the operator's schema, like a restore from a dump without it. The operators must wait for `fencedlock recover`."""
    world.faults.end()
    migrations.await_ended()

    def drop() -> None:
        until("the schema to be dropped", partial(world.database.try_sql, "drop schema fencedlock cascade"))
        await_waiting(world, [lock for lock in POSTGRES_LOCKS if lock in world.all_locks])

    world.restore("restore-postgres", drop)


def await_waiting(world: World, locks: list[str]) -> None:
    """Waits until these locks say that they wait for a restore, and records those that do not, or that are called protected meanwhile."""

    def unaware() -> list[str]:
        return [lock for lock in locks if lock != CONDITIONAL_LOCK and not world.observer.awaits_restore(lock)]

    with suppress(Timeout):
        until("the locks to wait for the restore", lambda: not unaware(), PATIENCE)
    for lock in unaware():
        world.history.add("restore-unnoticed", lock=lock, verdict=world.observer.locks[lock]["verdict"])


class Rollback:
    """One loss of a server's recent commits. Create it just before the copy is made."""

    def __init__(self, world: World, server: str, is_unseen: bool) -> None:
        self._world, self._server, self._is_unseen = world, server, is_unseen
        locks = [lock for lock in (POSTGRES_LOCKS if server == "postgres" else MYSQL_LOCKS) if lock in world.all_locks]
        self._locks = [lock for lock in locks if lock in world.locks]
        self._keyed = {lock: world.restorable_locks[lock] for lock in locks if lock in world.restorable_locks}
        self._needs_recovery = [ORDERED_LOCK] if ORDERED_LOCK in locks else []

        world.faults.end()
        migrations.await_ended()
        await_verdicts(world, PATIENCE, locks)
        # A copy from before an incarnation's first take would repeat its epochs.
        for keyed in self._keyed.values():
            keyed.await_progress()
        self._tickets = {lock: keyed.ticket() for lock, keyed in self._keyed.items()}

    def expect_repeated_epochs(self) -> None:
        """Lets the operators read the epochs of this incarnation, which the copy will issue again."""
        for keyed in self._keyed.values():
            keyed.await_progress()
        self._world.run_for(["drill"], self._keyed)
        self._needs_recovery += self._keyed

    def load(self, dump: Dump) -> None:
        """Loads a dump in place. If operators run, the load pauses before the rows until they have seen it."""
        world = self._world
        # MariaDB's dump replaces the guards last.
        waiting = [] if self._is_unseen else [lock for lock in (*self._locks, *self._keyed) if lock != CHECKED_MYSQL_LOCK]

        def before_rows() -> None:
            await_waiting(world, waiting)
            if world.defect == "triggers-before-rows":
                world.database.try_sql("".join(line for line in dump.script.splitlines() if line.startswith("CREATE TRIGGER")))

        def load() -> None:
            world.history.add("load-began")
            errors = dump.load(before_rows)
            world.history.add("load-ended")
            if errors:
                world.history.add("load-failed", lock=[*self._locks, *self._keyed][0], why=errors[:1000])

        self.carry_out(load, is_dump=True)

    def carry_out(self, go_back: Callable[[], None], is_dump: bool = False) -> None:
        """Replaces the owners, calls `go_back`, and tries what the former owners have."""
        world = self._world
        world.faults.await_takeover({lock: world.observer.locks[lock]["epoch"] or 0 for lock in self._locks})
        for keyed in self._keyed.values():
            keyed.await_progress()
        world.stop_workers()
        owners = {lock: world.owners(lock)[-30:] for lock in self._locks}
        epochs = {lock: world.observer.locks[lock]["epoch"] for lock in self._needs_recovery}

        with world.observer.looks:
            world.write_down()
            with self._operators_stopped(is_dump):
                world.begin_life(f"restore-{self._server}", is_unaided=True)
                with ExitStack() as stack:
                    for tier in world.web_tiers if is_dump else []:
                        stack.enter_context(tier.paused())
                    go_back()
                late = self._try_former_owners(owners)

            world.faults.repair_logins()
            await_recoveries(world, epochs)
            if late:
                world.faults.try_former(ORDERED_LOCK, late)
            world.history.add("recovered")
        world.start_workers()

    @contextmanager
    def _operators_stopped(self, is_dump: bool) -> Iterator[None]:
        """Paused operators continue with what they had cached. They could hold a lock that a dump waits for, so there they are killed."""
        operators = dict(self._world.operators) if self._is_unseen else {}
        for operator in operators.values():
            operator.send(signal.SIGKILL if is_dump else signal.SIGSTOP)
        yield
        for one, operator in operators.items():
            if is_dump:
                self._world.start_operator(one)
            else:
                operator.send(signal.SIGCONT)

    def _try_former_owners(self, owners: dict[str, list[tuple[int, str]]]) -> list[tuple[int, str]]:
        """Returns the claim of a late take of the ordered lock, if the guard has accepted one."""
        world = self._world
        for lock, known in owners.items():
            # A Lease's last owner is readmitted. The ordered lock's has to start again.
            lowest = known[-1][0] + (lock == ORDERED_LOCK)
            world.observer.mark("mark", lock, lowest, None, last=1)
            world.faults.try_former(lock, [owner for owner in known if owner[0] < lowest], last=1)
            if self._is_unseen and lock not in (ORDERED_LOCK, CONDITIONAL_LOCK):
                self._try_owner(lock, *known[-1])

        for lock, keyed in self._keyed.items():
            keyed.try_restored_claims()
            try_old_ticket(world, lock, keyed, self._tickets[lock])
            take_spare_key(world, lock, keyed)
            # An incarnation's first take must not revive the claims of other keys.
            keyed.try_restored_claims()

        return self._take_late(owners[ORDERED_LOCK][-1][0]) if ORDERED_LOCK in owners else []

    def _try_owner(self, lock: str, epoch: int, holder: str) -> None:
        """Until it is readmitted, a Lease's owner must be told to retry, not to stop."""
        world = self._world
        try:
            with suppress(Failed), closing(connect(world.boundaries[lock][0], world.servers, Owner(epoch, holder))) as writer:
                writer.write(0)
        except Stale as refusal:
            world.history.add("hold-disturbed", lock=lock, claim=f"{epoch}@{holder}", why=str(refusal.__cause__)[:200])

    def _take_late(self, highest: int) -> list[tuple[int, str]]:
        """Repeats the take that the copy contains, which must fail. Then takes with a slightly higher token, which the limit FailoverMayForget allows."""
        world = self._world
        _, epoch, holder = world.last(world.boundaries[ORDERED_LOCK][0])
        with closing(Postgres(world.servers.postgres, ORDERED_LOCK, None, ordered.WORKER_ROLE)) as database:
            floor = database.floor()
            with suppress(Stale, Failed):
                database.take(floor, epoch - floor, holder)
                world.history.add("voided-claim-admitted", lock=ORDERED_LOCK, claim=f"{epoch}@{holder}")
            # A take at the highest epoch would hide the rollback.
            with suppress(Stale, Failed):
                return [(database.take(floor, epoch + 1 - floor, LATE_HOLDER), LATE_HOLDER)] if epoch + 1 < highest else []
        return []


def await_recoveries(world: World, before: dict[str, int]) -> None:
    """Waits until the operators have raised each of these locks far above its epoch from `before`, and records a timeout."""

    def unrecovered() -> list[str]:
        return [lock for lock, epoch in before.items() if not world.observer.has_seen(lock, epoch + RECOVERY_MARGIN)]

    with suppress(Timeout):
        until("the operators to recover the locks", lambda: not unrecovered(), PATIENCE)
    for lock in unrecovered():
        world.history.add("restore-unnoticed", lock=lock, verdict=world.observer.locks[lock]["verdict"])
