"""The workers of the locks with checked transactions. They acquire no lock, as if each had expired at once, so only `enter` separates them.

After each take, a worker counts the rows that former owners have committed for its report. The checker compares that with the table at the end.
"""

import hashlib
import json
import random
import sys
import time
from collections import deque
from pathlib import Path
from typing import Any, NoReturn

import psycopg

from campaign.history import History
from campaign.kube import NAMESPACE
from campaign.postgres_client import connect
from campaign.schedule import CHECKED_POSTGRES_LOCK
from campaign.writers import Failed, MySqlSession, Servers, Stale, parse

WORKER = "checked_worker"
TABLE = "checked.totals"
REPORTS = 2
SPARE = REPORTS
"""The report that only the harness takes."""
ISOLATION_LEVELS = ("read committed", "repeatable read", "serializable")
PAUSE_SECONDS = 0.15
"""The longest pause between two statements that race with the other worker. It also leaves the CPU to the servers."""

TIMEOUT_SECONDS = 60
"""Longer than a take waits for a stalled owner."""

WRONG_CALL = ("FL003", 30003)
"""The error of `take_key` on a guard with checked transactions, in PostgreSQL and in MariaDB."""


class PostgresSession:
    """A connection to PostgreSQL. The first argument of an error is its SQLSTATE."""

    def __init__(self, url: str, user: str) -> None:
        try:
            self._database = connect(url, user)
        except psycopg.Error as error:
            raise Failed(error.sqlstate, str(error)) from error

    def query(self, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Runs a statement, and returns its rows."""
        try:
            cursor = self._database.execute(sql.encode(), parameters or None)
            return cursor.fetchall() if cursor.description else []
        except psycopg.Error as error:
            raise (Stale if error.sqlstate in ("FL002", "FL004", "40001") else Failed)(error.sqlstate, str(error)) from error

    def close(self) -> None:
        """Ends the connection."""
        self._database.close()


class Client:
    """One connection to the server of a lock. Records each take and write."""

    def __init__(self, lock: str, life: int, servers: Servers, history: History) -> None:
        self._lock, self._life, self._history, self._defect = lock, life, history, servers.defect
        self._is_postgres, self._knows_function = lock == CHECKED_POSTGRES_LOCK, False
        self.session = PostgresSession(servers.postgres, WORKER) if self._is_postgres else MySqlSession(servers.mysql, WORKER, TIMEOUT_SECONDS)

    def record(self, what: str, **more: object) -> None:
        """Adds an event of this lock."""
        self._history.add(what, lock=self._lock, life=self._life, **more)

    def _call(self, routine: str, *arguments: object) -> list[tuple[Any, ...]]:
        return self.session.query(f"{'select' if self._is_postgres else 'call'} fencedlock.{routine}({', '.join(['%s'] * len(arguments))})", *arguments)

    def ticket(self) -> int:
        """Reads a ticket."""
        return int(self._call("ticket", f"{NAMESPACE}/{self._lock}")[0][0])

    def _take(self, routine: str, report: int, ticket: int) -> str:
        claim = str(self._call(routine, f"{NAMESPACE}/{self._lock}", ticket, str(report))[0][0])
        if routine == "take_key" or not claim.endswith("-checked"):
            self.record("unchecked-take", routine=routine, claim=claim)
        return claim

    def take(self, report: int, ticket: int) -> str:
        """Takes a report's fence, and returns the claim."""
        claim = self._take("take_checked", report, ticket)
        self.mark("checked-take", report, parse(claim)[0])
        return claim

    def take_unchecked(self, report: int) -> None:
        """Calls `take_key`, which must fail."""
        try:
            self._take("take_key", report, self.ticket())
        except Failed as error:
            if error.args[0] not in WRONG_CALL:
                raise

    def mark(self, what: str, report: int, epoch: int) -> None:
        """Records how many rows of a report have a lower epoch, none of which may write any more."""
        rows = self.session.query(f"select count(*) from {TABLE} where report = %s and epoch < %s", report, epoch)[0][0]
        self.record(what, report=report, epoch=epoch, former_rows=rows)

    def enter(self, claim: str, isolation: str = ISOLATION_LEVELS[0]) -> None:
        """Begins a checked transaction."""
        if self._defect == "check-before-begin":
            self._call("enter", claim)
        level = f"isolation level {isolation}"
        for statement in [f"begin {level}"] if self._is_postgres else [f"set transaction {level}", "begin"]:
            self.session.query(statement)
        if self._defect != "check-before-begin":
            self._check(claim)

    def _check(self, claim: str) -> None:
        """As in the libraries, a connection's first check in PostgreSQL is the shared function, and later ones are the lock's own."""
        if self._knows_function:
            digest = hashlib.sha256(f"{NAMESPACE}/{self._lock}".encode()).hexdigest()[:16]
            self._call(f'"lock:{digest}:enter"', claim, False)
        else:
            self._call("enter", claim)
            self._knows_function = self._is_postgres

    def total(self, report: int) -> int:
        """Reads a report's total."""
        return int(self.session.query(f"select coalesce(max(total), 0) from {TABLE} where report = %s", report)[0][0])

    def write(self, claim: str, report: int, total: int | None) -> None:
        """Adds a row, and commits."""
        epoch = parse(claim)[0]
        self.session.query(f"insert into {TABLE} (report, total, epoch, claim) values (%s, %s, %s, %s)", report, total, epoch, claim)
        self.session.query("commit")
        self.record("checked-write", report=report, total=total, epoch=epoch)

    def refused(self, refusal: Stale) -> None:
        """Records a refusal, and ends its transaction."""
        code = str(refusal.args[0])
        self.record("checked-refused", is_former_owner=code in ("FL002", "30002"), code=code)
        self.session.query("rollback")

    def close(self) -> None:
        """Ends the connection."""
        self.session.close()


class Worker:
    """Increments the totals of reports. It also retries old claims, and abandons open transactions."""

    def __init__(self, name: str) -> None:
        self._dice = random.Random(name)
        self._claims: deque[tuple[str, int]] = deque(maxlen=100)
        self._hung: tuple[Client, int] | None = None
        """A connection whose transaction only a take of this report can end. The worker retries that report until it has taken it."""

    def _pause(self) -> None:
        time.sleep(self._dice.uniform(0, PAUSE_SECONDS))

    def _job(self, client: Client) -> bool:
        """Returns False if it has abandoned the connection."""
        report = self._hung[1] if self._hung else self._dice.randrange(REPORTS)
        claim = client.take(report, client.ticket())
        self._claims.append((claim, report))
        if self._hung:
            self._hung[0].close()
            self._hung = None
        for _ in range(self._dice.randint(1, 2)):
            self._pause()
            client.enter(claim, self._dice.choice(ISOLATION_LEVELS))
            total = client.total(report)
            if self._dice.random() < 0.01:
                self._hung = client, report
                return False
            self._pause()
            client.write(claim, report, total + 1)
        return True

    def _step(self, client: Client) -> bool:
        chance = self._dice.random()
        try:
            if chance < 0.02:
                client.take_unchecked(self._dice.randrange(REPORTS))
            elif chance < 0.2 and self._claims:
                claim, report = self._dice.choice(self._claims)
                client.enter(claim, self._dice.choice(ISOLATION_LEVELS))
                client.write(claim, report, None)
            else:
                return self._job(client)
        except Stale as refusal:
            client.refused(refusal)
        return True

    def run(self, lock: str, life: int, servers: Servers, history: History) -> NoReturn:
        """Works until it is killed. A job never continues on another connection, which might lead to a server that lacks what it read."""
        while True:
            client = None
            try:
                client = Client(lock, life, servers, history)
                while self._step(client):
                    self._pause()
            except Failed as error:
                history.add("failed", lock=lock, why=str(error)[:120])
                if client:
                    client.close()
                time.sleep(0.3)


def main(settings: dict[str, Any]) -> None:
    """Runs a worker."""
    history = History(Path(settings["history"]), settings["name"])
    try:
        Worker(settings["name"]).run(settings["lock"], settings["life"], Servers(**settings["servers"]), history)
    except Exception as error:
        history.add_failure(settings["lock"], error)
        raise


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
