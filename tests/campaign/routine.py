"""The operations of an ordinary day. None of them loses a commit, and none is followed by a command of fencedlock."""

import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from campaign.checker import PATIENCE
from campaign.holds import Hold, take_spare_key
from campaign.kube import Object
from campaign.patroni import MAX_MEMBERS, Patroni
from campaign.process import Process, Timeout, until
from campaign.schedule import CONDITIONAL_LOCK, MYSQL_LOCKS, POSTGRES_LOCKS, REPLICATED_LOCK, Step
from campaign.takeovers import stranger

if TYPE_CHECKING:
    from campaign.world import World

IDLE_SECONDS = 150.0
"""Long enough for the shortest `expectClaimsEvery` to lapse, although claims are recorded only once a minute."""

RESTARTS = {"restart-postgres": POSTGRES_LOCKS, "switch-postgres": POSTGRES_LOCKS, "restart-mysql": MYSQL_LOCKS, "switch-mysql": (REPLICATED_LOCK,)}
"""The operations that end every hold of these locks."""

RBAC = "rbac.authorization.k8s.io"
NEIGHBOUR = "other-operator"

NEIGHBOUR_RULES = [
    {"apiGroups": ["apps"], "resources": ["statefulsets"], "verbs": ["create", "update"]},
    {"apiGroups": [""], "resources": ["pods"], "verbs": ["create", "delete", "list"]},
    {"apiGroups": [RBAC], "resources": ["rolebindings"], "verbs": ["create"]},
    {"apiGroups": [RBAC], "resources": ["clusterroles"], "resourceNames": ["view"], "verbs": ["bind"]},
    {"apiGroups": [""], "resources": ["serviceaccounts"], "verbs": ["impersonate"]},
]
"""What operators that run workloads for their tenants usually may do."""


def neighbour_rbac(includes_workers: bool) -> list[Object]:
    """The ClusterRole and binding of an operator that has nothing to do with any lock. With `includes_workers`, every account gets that role."""
    common = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": NEIGHBOUR}}
    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": NEIGHBOUR}
    every_account = {"apiGroup": RBAC, "kind": "Group", "name": "system:serviceaccounts"}
    subject = every_account if includes_workers else {"kind": "ServiceAccount", "name": NEIGHBOUR, "namespace": NEIGHBOUR}
    binding = {**common, "kind": "ClusterRoleBinding", "roleRef": role, "subjects": [subject]}
    return [{**common, "kind": "ClusterRole", "rules": NEIGHBOUR_RULES}, binding]


def await_verdicts(world: World, seconds: float, locks: Iterable[str] = ()) -> list[str]:
    """Waits until each lock, or each of `locks`, has the best verdict that it can have, and returns those that do not."""
    accepts_risk = {CONDITIONAL_LOCK, *world.checked_locks}

    def unprotected() -> list[str]:
        world.replace_workers()
        verdicts = {lock: world.observer.locks[lock]["verdict"] for lock in locks or world.all_locks}
        return [lock for lock, verdict in verdicts.items() if verdict != "Enforced" and not (verdict == "RiskAccepted" and lock in accepts_risk)]

    with suppress(Timeout):
        until("every verdict to return", lambda: not unprotected(), seconds)
        return []
    return unprotected()


class Routine:
    """Carries out the steps of a routine schedule."""

    def __init__(self, world: World) -> None:
        assert isinstance(world.database, Patroni)
        if locks := await_verdicts(world, 2 * PATIENCE):
            raise Timeout(f"locks {locks} were not protected before the first operation")
        self._world, self._patroni = world, world.database
        self._has_neighbour = False
        self._binlog_reader: Process | None = None
        self._idle_until: float | None = None
        self._holds: dict[str, Hold] = {}

    def carry_out(self, step: Step) -> None:
        """Runs one operation, and waits until every lock has its verdict back."""
        world = self._world
        if self._idle_until and time.monotonic() > self._idle_until:
            self.resume_jobs()
        world.replace_workers()

        world.history.add("step", number=step.number, fault=step.fault, one=step.one)
        self._operation(step)()
        world.history.add("operation-ended", name=step.fault)
        for lock, keyed in world.keyed_locks.items():
            if lock in RESTARTS.get(step.fault, ()) and (hold := take_spare_key(world, lock, keyed)):
                self._holds[lock] = hold
                if world.defect == "recover-after-restart":
                    world.run_for(["recover", "--yes"], [lock])

        time.sleep(step.pause)
        for lock in await_verdicts(world, PATIENCE - step.pause):
            world.history.add("verdict-awaited", lock=lock, reason=world.observer.locks[lock]["reason"])
        self._holds = {lock: hold for lock, hold in self._holds.items() if hold.check(world)}

    def _operation(self, step: Step) -> Callable[[], object]:
        world, pair = self._world, self._world.replicated.pair if self._world.replicated else None
        operations: dict[str, Callable[[], object] | None] = {
            "restart-postgres": self._patroni.restart_primary,
            "restart-standby": partial(self._with_standby, self._patroni.restart_member, step),
            "switch-postgres": partial(self._with_standby, self._patroni.switch_over, step),
            "add-standby": self._add_standby,
            "replace-standby": partial(self._with_standby, self._replace_standby, step),
            "remove-standby": partial(self._remove_standby, step),
            "restart-redis": world.redis.restart,
            "toggle-redis-replica": world.redis.toggle_replica,
            "switch-redis": world.redis.switch_over,
            "restart-mysql": world.mysql.restart_with_new_id if world.mysql else None,
            "switch-mysql": pair.switch_over if pair else None,
            "replace-mysql-replica": pair.replace_replica if pair else None,
            "toggle-binlog-reader": self._toggle_binlog_reader if world.mysql else None,
            "back-up": self._back_up,
            "rotate-password": partial(self._rotate_password, step),
            "restart-apiserver": world.plane.restart_apiserver,
            "reset-connections": self._reset_connections,
            "roll-out-operator": world.roll_out_operators,
            "roll-out-workers": partial(self._roll_out_workers, step),
            "toggle-neighbour": self._toggle_neighbour,
            "idle-jobs": self._idle_jobs,
        }
        # A run without a lock in MariaDB has no such server.
        return operations[step.fault] or (lambda: None)

    def _with_standby(self, operation: Callable[[int], None], step: Step) -> None:
        if not self._patroni.standbys:
            self._patroni.add_member()
            self._world.history.add("operation-ended", name="add-standby")
        operation(self._standby(step))

    def _standby(self, step: Step) -> int:
        return self._patroni.standbys[step.one % len(self._patroni.standbys)]

    def _add_standby(self) -> None:
        if len(self._patroni.standbys) < MAX_MEMBERS - 1:
            self._patroni.add_member()

    def _replace_standby(self, member: int) -> None:
        self._patroni.remove_member(member)
        self._patroni.add_member()

    def _remove_standby(self, step: Step) -> None:
        if self._patroni.standbys:
            self._patroni.remove_member(self._standby(step))

    def _toggle_binlog_reader(self) -> None:
        reader, self._binlog_reader = self._binlog_reader, None
        if reader:
            reader.kill()
            return

        assert self._world.mysql
        options = ["--read-from-remote-server", "--stop-never", "--result-file=/dev/null", self._world.mysql.binary_log()]
        self._binlog_reader = Process("binlog-reader", self._world.mysql.client("mariadb-binlog", *options), self._world.logs / "binlog-reader.log")

    def _back_up(self) -> None:
        world = self._world
        world.database.copy()
        world.database.dump()
        world.redis.download_snapshot()
        if world.mysql:
            world.mysql.dump()

    def _rotate_password(self, step: Step) -> None:
        for change in self._world.credentials.rotate(is_secret_first=bool(step.one)):
            until("the password to change", change)

    def _reset_connections(self) -> None:
        for way in self._world.ways.values():
            way.reset()

        if self._world.defect == "holder-renamed":
            take_lease = stranger(self._world)
            take_lease()

    def _roll_out_workers(self, step: Step) -> None:
        """Replaces one worker of each lock. Requests of earlier owners arrive late."""
        world = self._world
        for lock in world.locks:
            world.workers[lock, step.one].kill()
            threading.Thread(target=world.faults.try_predecessors, args=(lock,), daemon=True).start()
        for replica in world.controller.replicas[step.one : step.one + 1]:
            replica.kill()
            threading.Thread(target=world.faults.try_former_pods, daemon=True).start()
        world.replace_workers()

    def _toggle_neighbour(self) -> None:
        if self._has_neighbour:
            self._world.kubectl("delete", "clusterrole,clusterrolebinding", NEIGHBOUR)
        else:
            self._world.apply(*neighbour_rbac(includes_workers=self._world.defect == "workers-impersonate"))
        self._has_neighbour = not self._has_neighbour

    def _idle_jobs(self) -> None:
        """Stops the jobs of the locks per key, while further operations run."""
        if not self._idle_until:
            self._idle_until = time.monotonic() + IDLE_SECONDS
            for keyed in self._world.keyed_locks.values():
                keyed.stop()

    def resume_jobs(self) -> None:
        """Lets idle jobs write again, once they have been idle for long enough."""
        if self._idle_until:
            time.sleep(max(0.0, self._idle_until - time.monotonic()))
            self._idle_until = None
            for keyed in self._world.keyed_locks.values():
                keyed.start()

    @property
    def has_idle_jobs(self) -> bool:
        """Whether some jobs have nothing to write at present."""
        return self._idle_until is not None
