"""The replicated lock: a lock per key with epochs from MariaDB, whose replica is semi-synchronous with the default timeout."""

import shutil
import signal
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from campaign import manifests, mysql
from campaign.checker import PATIENCE
from campaign.database import OPERATOR_PASSWORD
from campaign.disk import Disk, replace_folder
from campaign.holds import take_spare_key, try_old_ticket
from campaign.kube import NAMESPACE, Object
from campaign.process import Process, Timeout, port, until
from campaign.replicated_worker import SPARE, TABLE, Client
from campaign.schedule import REPLICATED_LOCK, WORKERS
from campaign.writers import MySqlSession, Stale

if TYPE_CHECKING:
    from campaign.world import World

SECRET = "replicated"
BOUNDARY = f"mysql-{REPLICATED_LOCK}"

SCHEMA = f"""
{mysql.OPERATOR_USER}; create user worker; create schema app;
create table {TABLE} (id bigint auto_increment primary key, report int not null, total bigint, epoch bigint not null, index (report, total));
grant select, insert on {TABLE} to worker;
"""
"""Writers only insert, so nothing but the guard makes one wait for another."""


def declaration() -> list[Object]:
    """The lock and its boundary."""
    store = {"connection": {"secretKeyRef": {"name": SECRET, "key": "url"}}, "writerUsers": ["worker"], "patience": "2s"}
    tables = [dict(zip(("schema", "name"), TABLE.split("."), strict=True))]
    boundary: Object = {"type": "MySQL", "mysql": {**store, "tables": tables}}
    return manifests.keyed_lock(REPLICATED_LOCK, BOUNDARY, boundary)


class Pair:
    """A primary at a fixed address, and its replica."""

    def __init__(self, folder: Path, logs: Path) -> None:
        self.port, self._replica_port = port(), port()
        self.server = 0
        """The primary's `server_id`, which grows with each failover."""
        self._replica_id = 1_000_000
        self._folder, self._logs = folder, logs
        self._disk = Disk(folder, 500)
        self._processes: dict[str, Process] = {}

    def begin(self, setup: str) -> None:
        """Creates the servers and the table, and applies the output of `fencedlock guard print`."""
        (self._folder / "replica").mkdir()
        mysql.install(self._folder / "replica/data", self._logs / "mariadb-replica.log")
        self._start_from_replica()
        mysql.run_script(self.port, SCHEMA + setup)

    def _start(self, role: str, number: int, *options: str) -> None:
        folder = self._folder / role
        # Replication begins anew with each primary, from two equal copies of the data.
        shutil.rmtree(folder / "log", ignore_errors=True)
        (folder / "log").mkdir()
        files = {"log-bin": "binlog"} if role == "primary" else {"relay-log": "relay", "master-info-file": "source", "relay-log-info-file": "position"}
        command = [*mysql.command(folder, number), *options, *(f"--{name}={folder / 'log' / file}" for name, file in files.items())]
        self._processes[role] = Process(f"mariadb-{role}", command, self._logs / f"mariadb-{role}.log")
        until(f"MariaDB's {role}", partial(mysql.try_sql, number, "do 0"))

    def _start_from_replica(self) -> None:
        self.server += 1
        (self._folder / "primary").mkdir(exist_ok=True)
        replace_folder(self._folder / "primary/data", self._folder / "replica/data")
        self._start("replica", self._replica_port, f"--server-id={self._replica_id}", "--rpl-semi-sync-slave-enabled")
        self._start("primary", self.port, f"--server-id={self.server}", "--rpl-semi-sync-master-enabled")
        source = f"master_host = '127.0.0.1', master_port = {self.port}, master_user = 'root', master_use_gtid = no, master_connect_retry = 1"
        mysql.run_script(self._replica_port, f"change master to {source}; start replica")

    def is_synchronous(self) -> bool:
        """Whether commits currently wait for the replica."""
        with MySqlSession(self.port, "root") as session:
            status = dict(session.query("show global status like 'Rpl_semi_sync_master%'"))
        return (status["Rpl_semi_sync_master_status"], status["Rpl_semi_sync_master_clients"]) == ("ON", "1")

    def stop_waiting(self) -> None:
        """Makes the replication asynchronous, until the next promotion."""
        mysql.run_script(self.port, "set global rpl_semi_sync_master_enabled = off")

    def lose_replica(self) -> None:
        """Shuts the replica down, after it has applied everything that it acknowledged."""
        with MySqlSession(self._replica_port, "root", PATIENCE) as session:
            session.query("stop replica io_thread")
            file, position = session.query("show replica status")[0][5:7]
            session.query("do master_pos_wait(%s, %s)", file, position)
        self._processes["replica"].shut_down()

    def switch_over(self) -> None:
        """Blocks writes until the replica has everything, and then starts the replica at the primary's address."""
        with MySqlSession(self.port, "root", PATIENCE) as primary, MySqlSession(self._replica_port, "root", PATIENCE) as replica:
            primary.query("flush tables with read lock")
            replica.query("do master_pos_wait(%s, %s)", *primary.query("show master status")[0][:2])
            self._processes["primary"].kill()
        self.lose_replica()
        self._start_from_replica()

    def replace_replica(self) -> None:
        """Reconnects the replica under an ID that the primary has never seen."""
        self._replica_id += 1
        mysql.run_script(self._replica_port, f"stop replica; set global server_id = {self._replica_id}; start replica")
        until("the new replica to be synchronous", self.is_synchronous)

    def promote(self) -> None:
        """Kills the primary, and starts the lost replica at its address, with a replica of its own."""
        self._processes["primary"].kill()
        self._start_from_replica()

    def end(self) -> None:
        """Ends the servers, and removes their data."""
        for process in self._processes.values():
            process.kill()
        self._disk.end()


class ReplicatedLock:
    """The lock's servers and workers."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.pair = Pair(world.folder / "replicated", world.logs)
        self.workers: dict[int, Process] = {}

    def declare(self) -> None:
        """Creates the servers, the lock and its boundary."""
        world, (lock, boundary) = self._world, declaration()
        # The replica is connected when the guard is installed.
        boundary["spec"]["acceptSideEffects"] = ["FilteredReplicas"]
        self.pair.begin(world.print("guard", boundary, "--namespace", NAMESPACE, "--operator-role", "fencedlock", "--database-epochs"))
        url = f"mysql://fencedlock:{OPERATOR_PASSWORD}@127.0.0.1:{self.pair.port}"
        world.apply({"kind": "Secret", "apiVersion": "v1", "metadata": {"name": SECRET}, "stringData": {"url": url}}, lock, boundary)

    def start_worker(self, one: int) -> None:
        """Starts a worker under a new name."""
        world = self._world
        name = f"{REPLICATED_LOCK}{one}-{len(world.passwords) + 1}"
        self.workers[one] = world.spawn("replicated_worker", REPLICATED_LOCK, name, "", replace(world.servers, mysql=self.pair.port))

    def start(self) -> None:
        """Starts the workers."""
        for one in range(WORKERS):
            self.start_worker(one)

    def stop(self) -> None:
        """Kills the workers."""
        for worker in self.workers.values():
            worker.kill()

    def _rows(self) -> list[tuple[int, int | None, int]]:
        with MySqlSession(self.pair.port, "root") as session:
            return session.query(f"select report, total, epoch from {TABLE} order by id")

    def await_progress(self) -> None:
        """Waits for a worker's next write, and records a timeout."""
        before = len(self._rows())
        with suppress(Timeout):
            until("the workers of the replicated lock", lambda: len(self._rows()) > before, PATIENCE)
        self._world.history.add("progress", lock=REPLICATED_LOCK, idle=[] if len(self._rows()) > before else ["worker"])

    def _is_enforced(self) -> bool:
        return self._world.observer.locks.get(REPLICATED_LOCK, {}).get("verdict") == "Enforced"

    def await_enforced(self) -> None:
        """Waits until the guard is proven on a primary with a replica, and records a timeout."""
        try:
            until("the replicated lock to be proven", lambda: self._is_enforced() and self.pair.is_synchronous(), PATIENCE)
        except Timeout:
            self._world.history.add("end", waits=[REPLICATED_LOCK])

    def _client(self) -> closing[Client]:
        return closing(Client(self.pair.port, self._world.history))

    def ticket(self) -> int:
        """Reads a ticket."""
        with self._client() as client:
            return client.ticket()

    def take_spare(self, ticket: int) -> str:
        """Takes the spare key, and returns the claim."""
        with self._client() as client:
            return client.take(SPARE, ticket)

    def write_spare(self, claim: str) -> None:
        """Writes under the spare key's claim."""
        with self._client() as client:
            client.mark_fresh(claim)
            client.write(claim, SPARE, None)

    def fail_over(self, is_unseen: bool) -> None:
        """Takes a key while the replica is lost, promotes that replica, and then uses the claim and the ticket of the key's former owner.

        With `is_unseen`, that take commits after the timeout, and the operators are paused. Otherwise commits no longer wait for the replica.
        """
        world = self._world
        world.faults.end()
        self.await_enforced()
        former, ticket = self.take_spare(self.ticket()), self.ticket()
        self.pair.lose_replica()
        if not is_unseen:
            self.pair.stop_waiting()
        self.take_spare(self.ticket())

        operators = list(world.operators.values()) if is_unseen else []
        for operator in operators:
            operator.send(signal.SIGSTOP)
        self.pair.promote()
        with suppress(Stale):
            self.write_spare(former)
        try_old_ticket(world, REPLICATED_LOCK, self, ticket)

        # An incarnation's first take must not revive the claims of other keys.
        self.await_progress()
        with suppress(Stale):
            self.write_spare(former)
        take_spare_key(world, REPLICATED_LOCK, self)
        for operator in operators:
            operator.send(signal.SIGCONT)

    def write_down(self) -> None:
        """Copies the table into the history."""
        self._world.history.add("totals", lock=REPLICATED_LOCK, entries=self._rows())
