"""A worker as users write them, with one fault: it goes on writing after it lost the lock.

It takes the Lease, waits until the lock's status grants that acquisition an epoch (docs/write-a-client.md), and writes as fast as it can. When somebody else has the Lease it competes
anew, while its former self still writes under the former epoch, as a program does that was paused between two looks at its Lease. SIGUSR1 makes it take the Lease from a living owner, as
a candidate does whose clock is wrong. SIGUSR2 makes its next writes last.
"""

import json
import os
import random
import signal
import sys
import threading
import time
from contextlib import closing, suppress
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from campaign.history import History
from campaign.kube import Kube, Object, Refused, Unreachable, path_of
from campaign.ledger import Ledger
from campaign.schedule import MYSQL_LOCK, OPERATES
from campaign.writers import Failed, MySql, Owner, Servers, Stale, Writer, connect, is_old_snapshot

LEASE = 2.0
BUSY_LEASE = 4.0
"""The duration with many locks. A busy machine must not take Leases away while no fault is injected."""
RENEW = 0.5
LOOK = 0.1
LINGER = 3.0
"""How long a refused owner goes on trying after it lost the lock."""

Term = tuple[str, datetime | None, int]


def instant(text: str | None) -> datetime | None:
    """A time of the API server."""
    return datetime.fromisoformat(text) if text else None


def term_of(lease: Object) -> Term:
    """What tells one acquisition of a Lease from another."""
    spec = lease["spec"]
    return lease["metadata"]["uid"], instant(spec.get("acquireTime")), spec.get("leaseTransitions", 0)


class Worker:
    """A process that competes for one lock."""

    def __init__(self, told: dict[str, Any]) -> None:
        self.lock: str = told["lock"]
        self.name: str = told["name"]
        self.history = History(Path(told["history"]), self.name)
        self.kube = Kube(Path(told["servers"]["kubeconfig"]))
        self.life: int = told["life"]
        self.password: str = told["password"]
        self.is_eager: bool = told["servers"]["defect"] == "eager-worker"
        self.knows: bool = told["knows"]
        self.servers = Servers(**told["servers"])
        self.lease_seconds = BUSY_LEASE if self.servers.idle else LEASE
        self.dice = random.Random(self.name)
        self.steals = threading.Event()
        self.lasts_until = 0.0
        self.term: Term | None = None
        self.epoch = 0
        self.is_enforced = False
        self.early: MySql | None = None
        """A transaction that began before this worker acquired the Lease."""
        self.seen: tuple[object, float] = (None, time.monotonic())

    def run(self) -> None:
        """Competes for ever."""
        threading.excepthook = lambda failure: self.broke(failure.exc_value)
        sys.excepthook = lambda _, why, __: self.broke(why)
        signal.signal(signal.SIGUSR1, lambda *_: self.steals.set())
        signal.signal(signal.SIGUSR2, self.last)
        while True:
            try:
                self.compete()
            except (Unreachable, Refused):
                pass
            time.sleep(LOOK + self.servers.idle)

    def compete(self) -> None:
        """Looks at the Lease once, and renews or takes it where it may."""
        path = path_of("leases", self.lock)
        lease = self.kube.call("GET", path)
        spec = lease["spec"]
        now = time.monotonic()
        if self.seen[0] != spec.get("renewTime"):
            self.seen = (spec.get("renewTime"), now)
        wall = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        if spec.get("holderIdentity") == self.name:
            if self.term != term_of(lease):
                self.term, self.epoch = term_of(lease), 0
            if now - self.seen[1] > RENEW:
                spec["renewTime"] = wall
                self.kube.call("PUT", path, lease)
            if not self.epoch:
                self.begin()
            self.steals.clear()
            return
        self.term, self.epoch = None, 0
        if self.steals.is_set() or not spec.get("holderIdentity") or now - self.seen[1] > self.lease_seconds:
            spec |= {"holderIdentity": self.name, "acquireTime": wall, "renewTime": wall, "leaseDurationSeconds": int(self.lease_seconds)}
            spec["leaseTransitions"] = spec.get("leaseTransitions", 0) + 1
            self.acquire(lease)
            self.steals.clear()

    def acquire(self, lease: Object) -> None:
        """Writes the Lease that names this worker as its new holder."""
        if self.lock == MYSQL_LOCK:
            self.begin_early()
        self.kube.call("PUT", path_of("leases", self.lock), lease)

    def begin_early(self) -> None:
        """Fixes the snapshot of the next term's first transaction, as any query before the acquisition does."""
        if self.early:
            self.early.close()
            self.early = None
        with suppress(Failed):
            early = MySql(self.servers.mysql, self.lock, None, "worker")
            early.query("start transaction with consistent snapshot")
            self.early = early

    def write_early(self, early: MySql, owner: Owner, told: dict[str, Any]) -> None:
        """Reads the last write and adds the next, in the transaction that began before the acquisition."""
        with closing(early), suppress(Failed):
            try:
                early.claim(owner)
                seen, number = early.last()[0], early.write(0)
                early.query("commit")
                self.history.add("updated", **told, seen=seen, n=number)
            except Stale as error:
                if is_old_snapshot(error):
                    self.history.add("snapshot-refused", lock=self.lock, is_early=True)

    def begin(self) -> None:
        """Begins to write if this very acquisition has its epoch."""
        status = self.kube.call("GET", path_of("fencedlocks", self.lock)).get("status", {})
        grant = status.get("grant") or {}
        term = grant.get("term", {})
        theirs = (term.get("leaseUid"), instant(term.get("acquireTime")), term.get("leaseTransitions", 0))
        is_active = grant.get("state") == "Active" or self.is_eager
        if not is_active or grant.get("holder") != self.name or theirs != self.term:
            return
        self.epoch, self.is_enforced = grant["epoch"], self.knows or status.get("verdict") == "Enforced"
        self.history.add("granted", lock=self.lock, epoch=self.epoch, holder=self.name)
        for boundary in self.servers.boundaries[self.lock]:
            threading.Thread(target=self.work, args=(boundary, self.epoch), daemon=True).start()
        if self.lock == OPERATES:
            threading.Thread(target=self.operate, args=(self.epoch,), daemon=True).start()

    def work(self, boundary: str, epoch: int) -> None:
        """Writes under one epoch until the boundary has refused that for a while."""
        owner = Owner(epoch, self.name, self.password)
        told = {"lock": self.lock, "boundary": boundary, "life": self.life, "epoch": epoch, "holder": self.name}
        writer: Writer | None = None
        first = last = refused = 0
        last_sent = 0.0
        since, said, began = 0.0, time.monotonic(), False
        while self.epoch == epoch or not since or time.monotonic() - since < LINGER:
            try:
                writer = writer or connect(boundary, self.servers, owner)
                # The last boundary of a lock may be deleted for a while, and then it is not fenced.
                if not began and (self.is_enforced or boundary != self.servers.boundaries[self.lock][-1]) and not self.is_eager:
                    # The grant is active everywhere. Whatever former owners get accepted from now on has a higher number.
                    self.history.add("mark", **told, n=writer.last()[0])
                    began = True
                    early, self.early = self.early, None
                    if early:
                        self.write_early(early, owner, told)
                sent = time.monotonic()
                number = writer.write(self.pause())
                if not last or number != last + 1:
                    if last:
                        self.history.add("acknowledged", **told, first=first, last=last, sent=round(last_sent, 3))
                    first = number
                last, last_sent = number, sent
                since = 0.0
                time.sleep(self.servers.idle / 4)
            except Stale:
                since = since or time.monotonic()
                refused += 1
                self.on_refusal(epoch)
                time.sleep(0.02 + self.servers.idle / 2)
            except Failed as error:
                self.history.add("failed", **told, why=str(error)[:120])
                if writer:
                    writer.close()
                writer = None
                time.sleep(0.1)
            if time.monotonic() - said > 1:
                said = time.monotonic()
                if last:
                    self.history.add("acknowledged", **told, first=first, last=last, sent=round(last_sent, 3))
                    first = last = 0
                if refused:
                    self.history.add("refused", **told, count=refused)
                    refused = 0
        self.history.add("refused", **told, count=refused)

    def on_refusal(self, epoch: int) -> None:
        """Called after each refused write. The owner of a Lease keeps trying, because the operator admits it again after a failover."""

    def operate(self, epoch: int) -> None:
        """Makes operations at a receiver that refuses nobody, until the ledger has refused that for a while."""
        told = {"lock": self.lock, "life": self.life, "epoch": epoch}
        ledger: Ledger | None = None
        since = 0.0
        while self.epoch == epoch or not since or time.monotonic() - since < LINGER:
            try:
                ledger = ledger or Ledger(self.servers.postgres, self.lock, Owner(epoch, self.name))
                for item in ledger.open():
                    if ledger.begin(item):
                        self.history.add("received", **told, item=str(item))
                        time.sleep(self.pause() or 0.02)
                        ledger.end(item)
                        self.history.add("ended", **told, item=str(item))
                since = 0.0
            except Stale:
                since = since or time.monotonic()
                time.sleep(0.1)
            except Failed:
                if ledger:
                    ledger.close()
                ledger = None
                time.sleep(0.1)

    def last(self, *_: object) -> None:
        """Whatever begins now is still under way when the lock changes hands."""
        self.lasts_until = time.monotonic() + 0.3

    def pause(self) -> float:
        """For how long the next write is under way."""
        if time.monotonic() < self.lasts_until:
            return 1.5
        return self.dice.choices((0, 0.02, 1.5), (180, 20, 0.5))[0]

    def broke(self, why: BaseException | None) -> None:
        """A fault of the campaign's own must not look like a quiet worker."""
        self.history.add_failure(self.lock, why)
        os._exit(1)


if __name__ == "__main__":
    Worker(json.loads(sys.argv[1])).run()
