"""The writers of the keyed lock's table: workers that follow docs/keys.md but stall at any step, and a web tier without a lock.

Every take and every write of a worker adds an entry to `report_log`, as the last statement of its transaction. The checker reads that log.
"""

import json
import random
import sys
import time
from collections import deque
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from campaign.history import History
from campaign.kube import NAMESPACE
from campaign.postgres_client import connect
from campaign.schedule import KEYED_LOCK
from campaign.web import is_postgres_refusal
from campaign.writers import Failed, Redis, Servers, Stale

LOCK = f"{NAMESPACE}/{KEYED_LOCK}"
WEB_ROLE = "web"
REPORTS = 16
SPARE = REPORTS
"""The report that only the harness takes."""
TURN = 2.0
"""For how many seconds the workers compete for one report. It is then idle for long enough that its fence is swept."""
EXPIRY = 0.25
STALL = 0.6
PAUSE = 0.05
"""The time between two jobs or web writes, which leaves the CPU to the servers."""

RELEASE = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])"


class Hang(Exception):
    """The job stops permanently with an open transaction, which only the next take can end."""


@dataclass(frozen=True)
class Attempt:
    """An acquisition of a report's lock, and the ticket that was read before it."""

    report: int
    ticket: int
    acquired_at: int
    """The machine's monotonic clock after the acquisition, in nanoseconds. Only the checker uses it."""


def value(database: psycopg.Connection, sql: str, *parameters: object) -> str:
    """The result of a query with one row and one column."""
    return str(database.execute(sql.encode(), parameters).fetchall()[0][0])


def insert_line(database: psycopg.Connection, claim: str, report: int, total: int | None) -> None:
    """Writes to the guarded table in the open transaction."""
    database.execute("select set_config('fencedlock.claim', %s, true)", (claim,))
    database.execute("insert into report_lines (report, total) values (%s, %s)", (report, total))


def commit(database: psycopg.Connection, action: str, claim: str, report: int, number: int | None) -> None:
    """Logs the open transaction, and commits it."""
    database.execute("insert into report_log (action, claim, report, number) values (%s, %s, %s, %s)", (action, claim, report, number))
    database.execute("commit")


def try_write(database: psycopg.Connection, claim: str, report: int) -> None:
    """Writes without reading first. Whether the guard was right to accept it, the checker decides from the log."""
    database.execute("begin")
    insert_line(database, claim, report, None)
    commit(database, "write", claim, report, None)


class KeyedWorker:
    """Increments the totals of reports, each under its Redis lock and its fence."""

    def __init__(self, name: str, life: int, history: History, servers: Servers, reads_early: bool) -> None:
        self._name = name
        self._life = life
        self._history = history
        self._servers = servers
        self._reads_early = reads_early
        self._dice = random.Random(name)
        self._attempts: deque[Attempt] = deque(maxlen=300)
        self._claims: deque[tuple[str, int]] = deque(maxlen=300)
        self._report = 0
        self._hung: psycopg.Connection | None = None
        """The connection of a job that hangs on `_report`. The worker retries that report until it has taken it."""

    def run(self) -> None:
        """Works until it is killed. A job never continues on another connection, which might lead to a server that lacks what it read."""
        while True:
            database = None
            try:
                database = connect(self._servers.postgres)
                with closing(Redis(self._servers.redis, KEYED_LOCK, None)) as redis:
                    while True:
                        self._work(database, redis)
                        time.sleep(PAUSE)
            except Hang:
                self._hung = database
            except (psycopg.Error, Failed, Stale) as error:
                self._history.add("failed", lock=KEYED_LOCK, why=str(error)[:120])
                if database:
                    database.close()
                time.sleep(0.2)

    def _work(self, database: psycopg.Connection, redis: Redis) -> None:
        try:
            if self._hung or not self._claims or self._dice.random() < 0.7:
                self._job(database, redis)
            else:
                self._misbehave(database)
        except psycopg.Error as error:
            if error.sqlstate not in ("FL002", "FL004", "FL005", "40001"):
                raise
            self._history.add("key-refused", lock=KEYED_LOCK, sqlstate=error.sqlstate)
            database.execute("rollback")

    def _job(self, database: psycopg.Connection, redis: Redis) -> None:
        if not self._hung:
            self._report = int(time.monotonic() / TURN) % REPORTS
        report, owner = self._report, f"{self._name}-{self._dice.getrandbits(64)}"
        read = "select coalesce(max(total), 0) from report_lines where report = %s"
        ticket = int(value(database, "select fencedlock.ticket(%s)", LOCK))
        self._stall()
        if redis.ask("SET", f"report:{report}", owner, "NX", "PX", str(int(EXPIRY * 1000))) != "OK":
            return
        attempt = Attempt(report, ticket, time.monotonic_ns())
        self._attempts.append(attempt)
        early = value(database, read, report) if self._reads_early else None
        self._stall()
        claim = self._take(database, attempt)
        if self._hung:
            self._hung.close()
            self._hung = None
        self._stall()

        database.execute("begin isolation level repeatable read" if self._dice.random() < 0.5 else "begin")
        # Before the snapshot: a table that is rewritten after it would appear empty.
        database.execute("lock table report_lines in access share mode")
        total = 1 + int(value(database, read, report) if early is None else early)
        self._stall()
        insert_line(database, claim, report, total)
        self._stall(may_hang=True)
        commit(database, "write", claim, report, total)
        redis.ask("EVAL", RELEASE, "1", f"report:{report}", owner)

    def _take(self, database: psycopg.Connection, attempt: Attempt) -> str:
        # A take must be durable whatever the application has configured.
        database.execute("begin; set local synchronous_commit = off")
        claim = value(database, "select fencedlock.take_key(%s, %s::bigint, %s)", LOCK, attempt.ticket, str(attempt.report))
        self._report = attempt.report
        self._stall(may_hang=True)
        commit(database, "take", claim, attempt.report, attempt.acquired_at)
        self._history.add("key-taken", lock=KEYED_LOCK, life=self._life, report=attempt.report, claim=claim)
        self._claims.append((claim, attempt.report))
        return claim

    def _misbehave(self, database: psycopg.Connection) -> None:
        """Resumes a job of up to a minute ago before its take or its write, or writes to the wrong report."""
        match self._dice.choice(("take", "write", "wrong report")):
            case "take":
                self._take(database, self._dice.choice(self._attempts))
            case "write":
                try_write(database, *self._dice.choice(self._claims))
            case _:
                claim, report = self._claims[-1]
                try_write(database, claim, (report + 1) % REPORTS)

    def _stall(self, may_hang: bool = False) -> None:
        chance = self._dice.random()
        if chance < 0.005 and may_hang and not self._hung:
            raise Hang
        if chance < 0.03:
            time.sleep(STALL)


def serve_web(url: str, history: History) -> None:
    """Writes without a claim until it is killed."""
    while True:
        with suppress(psycopg.OperationalError), closing(connect(url)) as database:
            try:
                while True:
                    database.execute("insert into report_lines (report) values (%s)", (random.randrange(REPORTS),))
                    time.sleep(PAUSE)
            except psycopg.Error as error:
                what = "web-refused" if is_postgres_refusal(error) else "failed"
                history.add(what, lock=KEYED_LOCK, why=f"{error.sqlstate}: {error.diag.message_primary}"[:120])
        time.sleep(0.2)


def main(settings: dict[str, Any]) -> None:
    """Runs the web tier or a worker."""
    name: str = settings["name"]
    history = History(Path(settings["history"]), name)
    servers = Servers(**settings["servers"])
    try:
        if name.startswith(WEB_ROLE):
            serve_web(servers.postgres, history)
        else:
            KeyedWorker(name, settings["life"], history, servers, servers.defect == "read-before-take").run()
    except Exception as error:
        history.add_failure(KEYED_LOCK, error)
        raise


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
