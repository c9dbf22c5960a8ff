"""The workers of the replicated lock. They read their data after their take, but some have begun the transaction before it.

At MySQL's default isolation level such a transaction reads from its first snapshot, so the guard has to refuse its write.
"""

import json
import random
import sys
import time
from contextlib import closing
from pathlib import Path
from typing import Any, NoReturn

from campaign.history import History
from campaign.kube import NAMESPACE
from campaign.schedule import REPLICATED_LOCK
from campaign.writers import Failed, MySqlSession, Stale, is_old_snapshot, parse

LOCK = f"{NAMESPACE}/{REPLICATED_LOCK}"
TABLE = "app.totals"
REPORTS = 2
SPARE = REPORTS
"""The report that only the harness takes."""
PAUSE_SECONDS = 0.3
"""The longest pause before a take and after a job. It lets the other worker in, and leaves the CPU to the servers."""

TIMEOUT_SECONDS = 60
"""Longer than a take waits for a stalled owner, or a commit for a lost replica."""


class Client:
    """Two connections to one primary, because a take cannot run inside the application's transaction. Records each take and write."""

    def __init__(self, port: int, history: History) -> None:
        self._history = history
        self._takes, self._work = (MySqlSession(port, "worker", TIMEOUT_SECONDS) for _ in range(2))
        (self._server,), (other,) = (session.query("select @@server_id")[0] for session in (self._takes, self._work))
        if other != self._server:
            raise Failed("the primary changed")

    def _record(self, what: str, claim: str, report: int, **more: object) -> None:
        self._history.add(what, lock=REPLICATED_LOCK, server=self._server, report=report, epoch=parse(claim)[0], **more)

    def list_work(self) -> None:
        """Begins the next write's transaction with a query, which fixes its snapshot."""
        self._work.query("start transaction")
        self._work.query(f"select max(id) from {TABLE}")

    def ticket(self) -> int:
        """Reads a ticket."""
        return int(self._takes.query("call fencedlock.ticket(%s)", LOCK)[0][0])

    def take(self, report: int, ticket: int) -> str:
        """Takes a report's fence, and returns the claim."""
        claim = str(self._takes.query("call fencedlock.take_key(%s, %s, %s)", LOCK, ticket, str(report))[0][0])
        self._record("took", claim, report)
        return claim

    def mark_fresh(self, claim: str) -> None:
        """Tells the guard that the working connection has no snapshot from before this claim."""
        self._work.query("set @fencedlock_fresh_claim = %s", claim)

    def total(self, report: int) -> int:
        """Reads a report's total."""
        return int(self._work.query(f"select coalesce(max(total), 0) from {TABLE} where report = %s", report)[0][0])

    def write(self, claim: str, report: int, total: int | None) -> None:
        """Adds a row, and commits."""
        sent = time.monotonic()
        self._work.query("set @fencedlock_claim = %s", claim)
        self._work.query(f"insert into {TABLE} (report, total, epoch) values (%s, %s, %s)", report, total, parse(claim)[0])
        self._work.query("commit")
        self._record("wrote", claim, report, sent=round(sent, 3))

    def roll_back(self) -> None:
        """Ends a refused transaction."""
        self._work.query("rollback")

    def close(self) -> None:
        """Ends both connections."""
        self._takes.close()
        self._work.close()


def job(client: Client, history: History, dice: random.Random) -> None:
    """Increments one total. It acquires no lock, as if each had expired at once, so only the fence separates the workers."""
    report, is_early = dice.randrange(REPORTS), dice.random() < 0.5
    try:
        if is_early:
            client.list_work()
        time.sleep(dice.uniform(0, PAUSE_SECONDS))
        claim = client.take(report, client.ticket())
        if not is_early:
            client.mark_fresh(claim)
        client.write(claim, report, client.total(report) + 1)
    except Stale as error:
        if is_old_snapshot(error):
            history.add("snapshot-refused", lock=REPLICATED_LOCK, is_early=is_early)
        client.roll_back()


def work(name: str, port: int, history: History) -> NoReturn:
    """Works until it is killed."""
    dice = random.Random(name)
    while True:
        try:
            with closing(Client(port, history)) as client:
                while True:
                    job(client, history, dice)
                    time.sleep(dice.uniform(0, PAUSE_SECONDS))
        except Failed as error:
            history.add("failed", lock=REPLICATED_LOCK, why=str(error)[:120])
            time.sleep(0.5)


def main(settings: dict[str, Any]) -> None:
    """Runs a worker."""
    history = History(Path(settings["history"]), settings["name"])
    try:
        work(settings["name"], settings["servers"]["mysql"], history)
    except Exception as error:
        history.add_failure(REPLICATED_LOCK, error)
        raise


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
