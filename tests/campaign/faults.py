"""What happens to the world."""

import math
import signal
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from functools import partial
from typing import TYPE_CHECKING

from campaign.checker import PATIENCE, pod_of
from campaign.kube import Object, Refused, Unreachable, path_of
from campaign.lost_network import keep_request, lose_network
from campaign.migrations import change_schemas, migrate, swap_table
from campaign.mysql import REBUILD, SWAP
from campaign.process import Timeout, until
from campaign.promotion import depose_primary
from campaign.rollback import lose_guards, roll_back
from campaign.schedule import (
    CONTROLLER_LOCK,
    FOLLOWERS,
    MIGRATION_INTERVAL,
    MYSQL_LOCK,
    NODE_LOSS_INTERVAL,
    NODE_LOSS_STEP,
    OF_ONE_LOCK,
    PATRONI_FAULTS,
    REBUILD_STEP,
    ROLLBACKS,
    SWAP_STEP,
    WORKERS,
    Step,
)
from campaign.takeovers import foreign_holder, restart_unseen
from campaign.writers import Failed, Owner, Stale, connect

if TYPE_CHECKING:
    from campaign.database import Database
    from campaign.redis_server import RedisServer
    from campaign.world import World

STEAL_INTERVAL = 8.0


class Faults:
    """Carries out the steps of a schedule, and ends what lasts."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._lasting: list[tuple[int, Callable[[], object]]] = []
        """What ends faults that last, and with which step."""
        self._filled: set[Database | RedisServer] = set()
        """The servers whose disk was full since all faults last ended."""

    def inject(self, step: Step) -> None:
        """Carries out one step's fault, and ends earlier ones that are due."""
        world = self._world
        self._go_on(step.number)
        world.replace_workers()
        world.history.add("step", number=step.number, fault=step.fault, lock=step.lock, one=step.one, lasts=step.lasts, extra=step.extra)
        self._inject_extra(step)
        if CONTROLLER_LOCK in world.boundaries:
            self._inject_into_controller(step)
        self._inject_into_keyed_locks(step)
        self._inject_into_mysql(step)
        if step.fault in OF_ONE_LOCK:
            for lock in (FOLLOWERS[step.lock], step.lock):
                if lock in world.locks:
                    self._carry_out(replace(step, lock=lock))
        elif step.fault:
            self._carry_out(step)

    def _inject_extra(self, step: Step) -> None:
        world = self._world
        match step.extra:
            case "steal-all":
                for lock in world.locks:
                    self._carry_out(replace(step, fault="steal", lock=lock))
            case "migrate-postgres":
                change_schemas(world, step)
            case "swap-table":
                if step.lock in world.locks:
                    swap_table(world, step)
            case "forget-mysql" | "promote-lost-replica":
                if world.replicated:
                    world.replicated.fail_over(is_unseen=step.extra == "forget-mysql")
            case "restart-unseen" | "foreign-holder":
                if CONTROLLER_LOCK in world.boundaries:
                    (restart_unseen if step.extra == "restart-unseen" else foreign_holder)(world)
            case "lose-network" | "delete-cut-off":
                if CONTROLLER_LOCK in world.boundaries:
                    lose_network(world, is_deleted=step.extra == "delete-cut-off")
            case "keep-request":
                if CONTROLLER_LOCK in world.boundaries:
                    keep_request(world)
            case fault if fault in (*ROLLBACKS, *PATRONI_FAULTS):
                roll_back(world, fault)
            case "lose-guards":
                lose_guards(world)
            case "depose-primary":
                depose_primary(world)
            case "rotate-credentials":
                first, second = world.credentials.rotate(is_secret_first=bool(step.one))
                if not first():
                    self._lasting.append((step.number, first))
                self._lasting.append((step.number + step.lasts, second))
            case "dead-connections":
                for name in ["databases"] if step.lock != "c" else [f"operator-{one}" for one in world.operators]:
                    world.ways[name].black_hole()
            case other:
                assert not other, other

    def await_takeover(self, epochs: dict[str, int]) -> None:
        """Steals all these locks at once, and waits until each has an active grant above its given epoch. A timeout shows up as a finding later."""
        world = self._world
        stolen_at = -math.inf

        def have_new_owners() -> bool:
            nonlocal stolen_at
            statuses = {lock: world.observer.locks[lock] for lock in epochs}
            # Repeated, because a worker may have just started. Rarely, or no grant would have time to become active.
            if time.monotonic() - stolen_at > STEAL_INTERVAL:
                stolen_at = time.monotonic()
                world.replace_workers()
                for (lock, _), worker in world.workers.items():
                    if lock in epochs and (statuses[lock]["epoch"] or 0) <= epochs[lock]:
                        worker.tell(signal.SIGUSR1)
            grants = {lock: status["grant"] or {} for lock, status in statuses.items()}
            return all(grant.get("state") == "Active" and grant["epoch"] > epochs[lock] for lock, grant in grants.items())

        with suppress(Timeout):
            until("new owners", have_new_owners, PATIENCE)

    def try_predecessors(self, lock: str) -> None:
        """Writes as the last few former owners of a lock."""
        self.try_former(lock, self._world.owners(lock)[-4:-1])

    def _carry_out(self, step: Step) -> None:
        world = self._world
        match step.fault:
            case "steal":
                for one in range(WORKERS):
                    if step.lasts > 1:
                        # From an owner in the midst of a write, which is what a guard is there for.
                        world.workers[step.lock, one].tell(signal.SIGUSR2)
                    world.workers[step.lock, one].tell(signal.SIGUSR1)
            case "stop-worker":
                self._pause(world.workers[step.lock, step.one].send, step)
            case "kill-worker":
                world.workers[step.lock, step.one].kill()
                world.start_worker(step.lock, step.one)
            case "stop-operator":
                self._pause(world.operators[step.one].send, step)
            case "kill-operator":
                # The other one lives long enough to show whether it grows.
                world.start_operator(1)
            case "former-owner":
                threading.Thread(target=self.try_predecessors, args=(step.lock,), daemon=True).start()
            case "wrong-times":
                self._wrong_times(step)
            case "jump-clock":
                # Not back: the API server's certificate would not be valid yet.
                world.clock(step.one, f"+{step.lasts * 10}m")
                self._lasting.append((step.number + step.lasts, partial(world.clock, step.one, "+0")))
            case "change-boundary":
                with suppress(Unreachable, Refused):
                    patience = {"spec": {"mysql" if step.lock == MYSQL_LOCK else "postgres": {"patience": f"{2 + step.one}s"}}}
                    world.quick.merge(path_of("writeboundaries", world.boundaries[step.lock][0]), patience)
            case "delete-boundary":
                self._take_away(path_of("writeboundaries", world.servers.boundaries[step.lock][-1]), step)
            case "take-right" if step.one:
                self._take_away(path_of("rolebindings", "fencedlock"), step)
            case "take-right":
                self._take_role(step)
            case _:
                self._inject_below(step)

    def _inject_into_controller(self, step: Step) -> None:
        """Repeats a fault of lock `c`'s workers for the controller's replicas."""
        controller = self._world.controller
        if step.number % NODE_LOSS_INTERVAL == NODE_LOSS_STEP:
            controller.lose_node()
        if step.lock != "c" or len(controller.replicas) < WORKERS:
            return
        match step.fault:
            case "steal":
                for replica in controller.replicas:
                    replica.tell(signal.SIGUSR1)
            case "stop-worker":
                self._pause(controller.replicas[step.one].send, step)
            case "kill-worker":
                controller.replicas[step.one].kill()
            case "wrong-times":
                self._wrong_times(replace(step, lock=CONTROLLER_LOCK))
            case "former-owner":
                threading.Thread(target=self.try_former_pods, daemon=True).start()

    def _inject_into_keyed_locks(self, step: Step) -> None:
        """Repeats a fault of lock `b`'s workers for those of the locks per key. They lose their locks without help."""
        if step.lock != "b":
            return
        for keyed in self._world.keyed_locks.values():
            if step.fault == "stop-worker":
                self._pause(keyed.workers[step.one].send, step)
            elif step.fault == "kill-worker":
                keyed.workers[step.one].kill()
                keyed.start_worker(step.one)

    def _inject_into_mysql(self, step: Step) -> None:
        """Repeats a fault of Redis or of the operator's role for MariaDB. Also starts the migrations."""
        server = self._world.mysql
        if not server:
            return
        if migration := {SWAP_STEP: SWAP, REBUILD_STEP: REBUILD}.get(step.number % MIGRATION_INTERVAL):
            migrate(self._world.history, MYSQL_LOCK, migration, partial(server.try_sql, timeout=PATIENCE))
        match step.fault:
            case "crash-redis":
                server.restart()
            case "stop-redis":
                self._pause(server.process.send, step)
            case "full-disk" if not step.one and server.disk.fill():
                self._lasting.append((step.number + step.lasts, server.restart))
            case "take-right" if not step.one:
                server.try_sql("alter user fencedlock account lock")
                self._lasting.append((step.number + step.lasts, partial(server.try_sql, "alter user fencedlock account unlock")))

    def try_former_pods(self) -> None:
        """Writes with the tokens of the controller's former leaders. The guard admits the last owner's pod under any epoch."""
        owners = self._world.observer.granted[CONTROLLER_LOCK][-4:]
        self.try_former(CONTROLLER_LOCK, [owner for owner in owners if pod_of(owner[1]) != pod_of(owners[-1][1])])

    def _inject_below(self, step: Step) -> None:
        """Those of servers, disks and of what lies between."""
        world = self._world
        database, redis = world.database, world.redis
        match step.fault:
            case "cut-operator":
                self._cut(f"operator-{step.one}", step)
            case "cut-workers" | "cut-writes" | "cut-databases" | "cut-standby":
                self._cut("worker" if step.fault == "cut-workers" else step.fault.removeprefix("cut-"), step)
            case "slow-operator" | "slow-databases":
                way = world.ways["databases" if step.fault == "slow-databases" else f"operator-{step.one}"]
                way.slow()
                self._lasting.append((step.number + step.lasts, way.hurry))
            case "reset":
                world.ways["databases" if step.one else "writes"].reset()
            case "full-disk":
                server: Database | RedisServer = database if step.one else redis
                if server.disk.fill():
                    self._filled.add(server)
                    self._lasting.append((step.number + step.lasts, server.make_room))
            case "crash-postgres":
                database.kill()
                database.start()
            case "stop-postgres":
                self._pause(database.primary.send, step)
            case "crash-redis":
                redis.process.kill()
                redis.start()
            case "stop-redis":
                self._pause(redis.process.send, step)
            case "forget":
                if step.lock in world.locks:
                    self._forget(step)
            case "fail-over":
                # First, so that what waits there does not arrive when the other faults end.
                world.ways["standby"].kill()
                self.end()
                database.fail_over()
                self.repair_logins()
            case "stop-apiserver" | "stop-etcd":
                self._pause(partial(world.plane.send, step.fault.removeprefix("stop-")), step)
            case "kill-apiserver":
                self.end()
                world.plane.restart_apiserver()
            case "restore-postgres" | "restore-redis" | "restore-etcd":
                self.end()
                world.restore(step.fault)
            case other:
                raise AssertionError(other)

    def _forget(self, step: Step) -> None:
        """The standby is cut off while a lock changes hands; then the primary crashes, comes back with what nobody had acknowledged, and is lost."""
        world, observer = self._world, self._world.observer
        self.end()
        epoch = observer.locks[step.lock]["epoch"] or 0
        holder = (observer.locks[step.lock]["grant"] or {}).get("holder")
        owners = [worker for (lock, _), worker in world.workers.items() if lock == step.lock and worker.name == holder]
        # It sleeps through all of this. Its own commits would wait for the standby, and the next owner for them.
        for owner in owners:
            owner.send(signal.SIGSTOP)
        world.ways["standby"].cut()

        def is_at(state: str) -> bool:
            grant = observer.locks[step.lock]["grant"] or {}
            return grant.get("epoch", 0) > epoch and grant.get("state") == state

        def is_taken() -> bool:
            # Again and again: a worker may have begun a moment ago.
            for one in range(WORKERS):
                world.workers[step.lock, one].tell(signal.SIGUSR1)
            return is_at("Pending")

        def waits() -> bool:
            # Who moves a fence holds this lock on it. The operator does the same to its canaries.
            with world.database.admin() as admin:
                found = admin.execute("""select from pg_locks l join pg_stat_activity a using (pid) join pg_class c on c.oid = l.relation
                    where a.wait_event = 'SyncRep' and l.mode = 'ExclusiveLock' and c.relname like '%fence' and c.relname not like '%canary%'""")
                return bool(found.fetchall())

        with suppress(Timeout):
            until("the next grant", is_taken, 5)
            until("its activation to wait for the standby", waits, 12)
        world.database.kill()
        world.database.start()
        with suppress(Timeout):
            # It must not be active before the standby knows of it.
            until("a grant that would be forgotten", partial(is_at, "Active"), 8)
        # Nobody may mend the fence before its former owner has tried it.
        for operator in world.operators.values():
            operator.send(signal.SIGSTOP)
        world.ways["standby"].kill()
        world.database.fail_over()
        self.repair_logins()
        if is_at("Active") and holder:
            with observer.looks:
                observer.mark("mark", step.lock, observer.locks[step.lock]["epoch"], None)
            self.try_former(step.lock, [(epoch, holder)])
        for process in (*owners, *world.operators.values()):
            process.send(signal.SIGCONT)

    def try_former(self, lock: str, owners: list[tuple[int, str]], last: int | None = None) -> bool:
        """Writes as former owners of a lock, who slept until now, to its boundaries up to `last`. Returns whether a write was refused."""
        world = self._world
        is_refused = False
        for epoch, name in owners:
            for boundary in world.servers.boundaries[lock][:last]:
                told = {"lock": lock, "boundary": boundary, "life": world.observer.life, "epoch": epoch, "holder": name}
                try:
                    with closing(connect(boundary, world.servers, Owner(epoch, name, world.passwords.get(name, "")))) as writer:
                        sent = time.monotonic()
                        writer.write(0)
                        # Whether that was a fault, the checker decides from the server's own record.
                        world.history.add("tried", **told, sent=round(sent, 3))
                except Stale:
                    world.history.add("refused", **told, count=1)
                    is_refused = True
                except Failed as error:
                    world.history.add("failed", **told, why=str(error)[:120])
        return is_refused

    def _wrong_times(self, step: Step) -> None:
        """Writes into a Lease that it was renewed long ago, or will be, and for how long it lasts."""
        wrong = datetime.now(timezone.utc) + timedelta(days=(step.one * 2 - 1) * step.lasts)
        spec = {"renewTime": wrong.strftime("%Y-%m-%dT%H:%M:%S.%fZ"), "leaseDurationSeconds": step.lasts}
        with suppress(Unreachable, Refused):
            self._world.quick.merge(path_of("leases", step.lock), {"spec": spec})

    def _take_away(self, path: str, step: Step) -> None:
        """Deletes an object, and creates it again later."""
        with suppress(Unreachable, Refused):
            found = self._world.quick.call("GET", path)
            found["metadata"] = {"name": found["metadata"]["name"]}
            found.pop("status", None)
            # First: a request without an answer may take effect.
            self._lasting.append((step.number + step.lasts, partial(self._give_back, path.rsplit("/", 1)[0], found)))
            self._world.quick.call("DELETE", path)

    def _give_back(self, path: str, item: Object) -> bool:
        try:
            self._world.quick.call("POST", path, item)
        except Refused as error:
            return error.code == 409
        except Unreachable:
            return False
        return True

    def _take_role(self, step: Step) -> None:
        """Takes the operators' rights in PostgreSQL."""
        self._world.database.try_sql("revoke ledger_owner from fencedlock")
        self._lasting.append((step.number + step.lasts, self._give_role))

    def _give_role(self) -> bool:
        return self._world.database.try_sql("grant ledger_owner to fencedlock")

    def repair_logins(self) -> None:
        """Repeats the changes of the operators' logins that a failover or a restore may have lost."""
        until("the operators' role to be granted", self._give_role)
        self._world.credentials.reapply()

    def _pause(self, send: Callable[[signal.Signals], None], step: Step) -> None:
        """Stops a process, for as long as the step says."""
        send(signal.SIGSTOP)
        self._lasting.append((step.number + step.lasts, partial(send, signal.SIGCONT)))

    def _cut(self, name: str, step: Step) -> None:
        """Cuts a way, for as long as the step says."""
        way = self._world.ways[name]
        way.cut()
        self._lasting.append((step.number + step.lasts, way.join))

    def _go_on(self, number: int | None = None) -> None:
        """Ends the faults that last until this step, or all."""
        for one in [one for one in self._lasting if number is None or one[0] <= number]:
            self._lasting.remove(one)
            if one[1]() is False:
                # What it needs is still away. Again with the next step.
                self._lasting.append(one)

    def end(self) -> None:
        """Ends all faults."""

        def have_ended() -> bool:
            self._go_on()
            return not self._lasting

        until("every fault to end", have_ended)
        # A server that ran out of space may have been exiting when it got room again.
        while self._filled:
            self._filled.pop().ensure_serving()
