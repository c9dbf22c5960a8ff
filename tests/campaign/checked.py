"""The locks with checked transactions: one in PostgreSQL and one in MariaDB. Their table has no trigger, and the operator has no privilege on it."""

from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

from campaign import manifests, mysql
from campaign.checked_worker import REPORTS, SPARE, TABLE, WORKER, Client, PostgresSession
from campaign.checker import PATIENCE
from campaign.kube import NAMESPACE, Object
from campaign.process import Process, Timeout, until
from campaign.schedule import CHECKED_POSTGRES_LOCK, WORKERS
from campaign.writers import Failed, MySqlSession, Stale

if TYPE_CHECKING:
    from campaign.world import World

SCHEMA = f"""
create user {WORKER}; create schema checked;
create table {TABLE} (report int not null, total bigint, epoch bigint not null, claim varchar(200) not null);
create index by_report on {TABLE} (report, total);
grant select, insert on {TABLE} to {WORKER};
"""
"""Writers only insert, and no constraint connects their rows. Below SERIALIZABLE, nothing but the guard makes one wait for another."""


def declaration(lock: str) -> list[Object]:
    """The lock and its boundary."""
    is_postgres = lock == CHECKED_POSTGRES_LOCK
    kind, section, writers, prefix = ("Postgres", "postgres", "writerRoles", "pg") if is_postgres else ("MySQL", "mysql", "writerUsers", "mysql")
    store = {"connection": {"secretKeyRef": {"name": "servers", "key": section}}, "transactions": {}, writers: [WORKER], "patience": "2s"}
    acceptance = manifests.acceptance(["UnclaimedWritesPass"], "each transaction calls enter")
    return manifests.keyed_lock(lock, f"{prefix}-{lock}", {"type": kind, section: store, "riskAcceptance": acceptance})


class CheckedLock:
    """A lock's table and its workers."""

    def __init__(self, world: World, lock: str) -> None:
        self._world, self._lock = world, lock
        self.workers: dict[int, Process] = {}

    def declare(self) -> None:
        """Creates the table, the lock and its boundary."""
        world, (lock, boundary) = self._world, declaration(self._lock)
        if self._lock == CHECKED_POSTGRES_LOCK:
            with world.database.admin() as admin:
                admin.execute(f"{SCHEMA} grant usage on schema checked to {WORKER}".encode())
        else:
            assert world.mysql
            setup = world.print("guard", boundary, "--namespace", NAMESPACE, "--operator-role", "fencedlock", "--database-epochs")
            mysql.run_script(world.mysql.port, SCHEMA + setup)
        world.apply(lock, boundary)

    def start_worker(self, one: int) -> None:
        """Starts a worker under a new name."""
        world = self._world
        self.workers[one] = world.spawn("checked_worker", self._lock, f"{self._lock}{one}-{len(world.passwords) + 1}", "", world.servers)

    def start(self) -> None:
        """Starts the workers."""
        for one in range(WORKERS):
            self.start_worker(one)

    def stop(self) -> None:
        """Kills the workers."""
        for worker in self.workers.values():
            worker.kill()

    def _query(self, sql: str) -> list[tuple[Any, ...]]:
        servers = self._world.servers
        results: list[list[tuple[Any, ...]]] = []

        def answers() -> bool:
            with suppress(Failed):
                session = PostgresSession(servers.reader, "postgres") if self._lock == CHECKED_POSTGRES_LOCK else MySqlSession(servers.mysql_reader, "root")
                with closing(session):
                    results.append(session.query(sql))
            return bool(results)

        until(f"the server of lock {self._lock} to answer", answers)
        return results[0]

    def await_progress(self) -> None:
        """Waits until a worker has completed a job, and records a timeout."""
        count = f"select count(total) from {TABLE}"
        before = self._query(count)
        with suppress(Timeout):
            until(f"the workers of lock {self._lock}", lambda: self._query(count) > before, PATIENCE)
        self._world.history.add("progress", lock=self._lock, idle=[] if self._query(count) > before else [WORKER])

    def await_enforced(self) -> None:
        """Waits for the best verdict of a guard without triggers, and records a timeout."""

        def is_proven() -> bool:
            status = self._world.observer.locks[self._lock]
            return bool(status["verdict"] == "RiskAccepted")

        try:
            until(f"lock {self._lock} to be proven", is_proven, PATIENCE)
        except Timeout:
            self._world.history.add("end", waits=[self._lock])

    def _client(self) -> closing[Client]:
        world = self._world
        return closing(Client(self._lock, world.observer.life, world.servers, world.history))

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
            client.enter(claim)
            client.write(claim, SPARE, None)

    def try_restored_claims(self) -> None:
        """Writes with the last claim of each report that workers take. All of them must be void."""
        for report in range(REPORTS):
            for epoch, claim in self._query(f"select epoch, claim from {TABLE} where report = {report} order by epoch desc limit 1"):
                with self._client() as client:
                    client.mark("checked-recovery", report, epoch + 1)
                    try:
                        client.enter(claim)
                        client.write(claim, report, None)
                    except Stale as refusal:
                        client.refused(refusal)

    def write_down(self) -> None:
        """Copies the table into the history."""
        entries = self._query(f"select report, total, epoch from {TABLE}")
        self._world.history.add("checked-rows", lock=self._lock, life=self._world.observer.life, entries=entries)
