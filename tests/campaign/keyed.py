"""The keyed lock: a Redis lock per report, with epochs from the database, on a table that a web tier writes too."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import psycopg

from campaign.checked_worker import SPARE as CHECKED_SPARE
from campaign.checker import PATIENCE
from campaign.database import url
from campaign.keyed_worker import LOCK, SPARE, WEB_ROLE, commit, try_write, value
from campaign.kube import Object
from campaign.manifests import keyed_lock
from campaign.postgres_client import connect
from campaign.process import Process, Timeout, until
from campaign.schedule import KEYED_LOCK, WORKERS
from campaign.writers import Failed, Stale

if TYPE_CHECKING:
    from campaign.world import World

WORKER_ROLE = "report_worker"
TABLE = "report_lines"

TABLES = f"""
create role {WORKER_ROLE} login; create role {WEB_ROLE} login;
grant {WORKER_ROLE}, {WEB_ROLE} to fencedlock;
create table report_lines (report int not null, total bigint, written_by name not null default session_user);
create index on report_lines (report, total);
alter table report_lines owner to ledger_owner;
grant select, insert on report_lines to {WORKER_ROLE}, {WEB_ROLE};
create table report_log (n bigint generated always as identity, action text not null, claim text, report int, number bigint);
grant insert on report_log to {WORKER_ROLE};
"""
"""`report_lines` is guarded. Writers only insert, so nothing but the guard makes one wait for another."""

AGE_FENCES = rf"""
do $$ declare fences regclass; begin
  for fences in select oid from pg_class where relnamespace = to_regnamespace('fencedlock') and relname like '%\_keys' and relname not like '%canary%' loop
    execute format('update %1$s set taken_at = ''epoch'' where key in
      (select key from %1$s where key not in (''{SPARE}'', ''{CHECKED_SPARE}'') and taken_at between now() - interval ''1 min'' and now() - interval ''3 s''
         for update skip locked)', fences);
  end loop;
end $$
"""


def declaration(expects_claims: bool) -> list[Object]:
    """The lock and its boundary."""
    boundary: Object = {"type": "Postgres"} | ({"expectClaimsEvery": "1m"} if expects_claims else {})
    boundary["harmlessWrites"] = [{"target": "public.report_log", "reason": "the checker's record"}]
    boundary["postgres"] = {
        "connection": {"secretKeyRef": {"name": "servers", "key": "postgres"}},
        "sharedTables": [{"schema": "public", "name": TABLE, "keyColumn": "report"}],
        "writerRoles": [WORKER_ROLE],
        "sharedWith": [WEB_ROLE],
        "patience": "2s",
        "keyRetention": "1m",
    }
    return keyed_lock(KEYED_LOCK, f"pg-{KEYED_LOCK}", boundary)


class KeyedLock:
    """The lock's table, its workers and its web tier."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.workers: dict[int, Process] = {}
        self._web: Process | None = None

    def declare(self) -> None:
        """Creates the tables, the lock and its boundary."""
        with self._world.database.admin() as admin:
            admin.execute(TABLES.encode())

        scaffold, defect = self._world.scaffold, self._world.defect
        lock, boundary = declaration(expects_claims=defect == "claims-expected-from-idle-job" or bool(scaffold and scaffold.expects_claims))
        self._world.apply(lock, boundary)
        threading.Thread(target=self._age_fences, daemon=True).start()

    def _age_fences(self) -> None:
        """Backdates idle fences, so that the operator sweeps them sooner than the shortest keyRetention allows."""
        while True:
            time.sleep(2)
            with suppress(psycopg.Error), self._world.database.admin() as admin:
                admin.execute(AGE_FENCES.encode())

    def _spawn(self, prefix: str, role: str) -> Process:
        world = self._world
        servers = replace(world.servers, postgres=url(role, world.ways["writes"].ports[: len(world.database.ports)]))
        return world.spawn("keyed_worker", KEYED_LOCK, f"{prefix}-{len(world.passwords) + 1}", "", servers)

    def start_worker(self, one: int) -> None:
        """Starts a worker under a new name."""
        self.workers[one] = self._spawn(f"{KEYED_LOCK}{one}", WORKER_ROLE)

    def start(self) -> None:
        """Starts the workers and the web tier."""
        for one in range(WORKERS):
            self.start_worker(one)
        self._web = self._spawn(WEB_ROLE, WEB_ROLE)

    def stop(self) -> None:
        """Kills the workers and the web tier."""
        for process in (*self.workers.values(), self._web):
            if process:
                process.kill()

    def _query(self, sql: str) -> list[tuple[Any, ...]]:
        rows: list[list[tuple[Any, ...]]] = []

        def answers() -> bool:
            with suppress(psycopg.OperationalError), self._world.database.admin() as admin:
                rows.append(admin.execute(sql.encode()).fetchall())
            return bool(rows)

        until("PostgreSQL to answer", answers)
        return rows[0]

    def _idle_roles(self) -> Callable[[], list[str]]:
        """A function that returns the roles that have not completed a job or a web write since this call."""
        counts = f"select written_by, count(*) from report_lines where total is not null or written_by = '{WEB_ROLE}' group by 1"
        before = dict(self._query(counts))

        def idle() -> list[str]:
            now = dict(self._query(counts))
            return [role for role in (WORKER_ROLE, WEB_ROLE) if now.get(role, 0) <= before.get(role, 0)]

        return idle

    def await_progress(self) -> None:
        """Waits until a worker and the web tier have written, and records the roles that could not."""
        idle = self._idle_roles()
        with suppress(Timeout):
            until("the writers of the shared table", lambda: not idle(), PATIENCE)
        self._world.history.add("progress", lock=KEYED_LOCK, idle=idle())

    def await_enforced(self) -> None:
        """Waits until the lock is Enforced, and records a timeout."""

        def is_enforced() -> bool:
            status = self._world.observer.locks[KEYED_LOCK]
            return bool(status["verdict"] == "Enforced")

        try:
            until("the keyed lock to be enforced", is_enforced, PATIENCE)
        except Timeout:
            self._world.history.add("end", waits=[KEYED_LOCK])

    @contextmanager
    def _session(self) -> Iterator[psycopg.Connection]:
        try:
            with connect(url(WORKER_ROLE, self._world.database.ports)) as database:
                yield database
        except psycopg.Error as error:
            raise (Stale if error.sqlstate in ("FL002", "FL004") else Failed)(f"{error.sqlstate}: {error}") from error

    def try_restored_claims(self) -> None:
        """Logs that every claim is void, and then writes with the last one of each report that workers take."""
        self._query("insert into report_log (action) values ('recover') returning n")
        takes = f"select distinct on (report) claim, report from report_log where action = 'take' and report <> {SPARE} order by report, n desc"
        for claim, report in self._query(takes):
            with suppress(Stale), self._session() as database:
                try_write(database, claim, report)

    def ticket(self) -> int:
        """Reads a ticket."""
        with self._session() as database:
            return int(value(database, "select fencedlock.ticket(%s)", LOCK))

    def take_spare(self, ticket: int) -> str:
        """Takes the spare key, and returns the claim."""
        with self._session() as database:
            database.execute("begin")
            claim = value(database, "select fencedlock.take_key(%s, %s::bigint, %s)", LOCK, ticket, str(SPARE))
            commit(database, "take", claim, SPARE, time.monotonic_ns())
            return claim

    def write_spare(self, claim: str) -> None:
        """Writes under the spare key's claim."""
        with self._session() as database:
            try_write(database, claim, SPARE)

    def write_down(self) -> None:
        """Copies the log into the history."""
        entries = self._query("select action, claim, report, number from report_log order by n")
        self._world.history.add("key-log", lock=KEYED_LOCK, life=self._world.observer.life, entries=entries)
