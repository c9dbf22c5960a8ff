"""A worker that follows docs/lock-services.md with a lock in etcd, but stalls before its take, repeats old takes, and keeps writing after it lost the lock.

SIGUSR1 makes it revoke the etcd lease of a live owner, as if that had expired.
"""

import json
import sys
import threading
import time
from contextlib import closing, suppress

from campaign import etcd
from campaign.kube import Object
from campaign.ordered import KEY, WORKER_ROLE
from campaign.worker import Worker
from campaign.writers import Failed, Owner, Postgres, Stale, connect

TTL_SECONDS = 4
STALL_SECONDS = 1.5


class OrderedWorker(Worker):
    """Competes through etcd's JSON gateway. The fencing token is the revision that created the key."""

    lease = ""
    """The etcd lease of the key while this worker believes that it owns the lock."""
    previous: tuple[int, int] | None = None
    """The floor and the token of its last acquisition."""

    def compete(self) -> None:
        held_by = next((key["lease"] for key in self._etcd("kv/range", key=KEY).get("kvs", [])), None)
        steals = self.steals.is_set()
        self.steals.clear()
        if held_by == self.lease:
            self._etcd("lease/keepalive", ID=self.lease)
            return
        self.lease, self.epoch = "", 0
        if held_by and not steals:
            return
        # After a failure the lease is not renewed, so the lock expires.
        with suppress(Failed, Stale), closing(Postgres(self.servers.postgres, self.lock, None, WORKER_ROLE)) as database:
            floor = database.floor()
            if held_by:
                self._etcd("lease/revoke", ID=held_by)
            self._acquire(database, floor)

    def on_refusal(self, epoch: int) -> None:
        """Lets the lock expire if the current claim was refused. A recovery has voided it."""
        if epoch == self.epoch:
            self.lease = ""

    def _acquire(self, database: Postgres, floor: int) -> None:
        lease = self._etcd("lease/grant", TTL=TTL_SECONDS)["ID"]
        is_free = {"key": KEY, "target": "CREATE", "create_revision": 0}
        answer = self._etcd("kv/txn", compare=[is_free], success=[{"request_put": {"key": KEY, "lease": lease}}])
        if not answer.get("succeeded"):
            return
        token = int(answer["header"]["revision"])
        previous, self.previous = self.previous, (floor, token)
        # Only here, before a valid take: three refused takes in a row would make the lock Unproven until the next owner.
        if previous and self.dice.random() < 0.7:
            self._resume(database, *previous)
        elif self.dice.random() < 0.5:
            time.sleep(STALL_SECONDS)
        epoch = self._take(database, floor, token)
        self.lease, self.epoch, self.is_enforced = lease, epoch, True
        threading.Thread(target=self.work, args=(self.servers.boundaries[self.lock][0], epoch), daemon=True).start()

    def _take(self, database: Postgres, floor: int, token: int) -> int:
        epoch = database.take(floor, token, self.name)
        self.history.add("granted", lock=self.lock, epoch=epoch, holder=self.name)
        return epoch

    def _resume(self, database: Postgres, floor: int, token: int) -> None:
        """Resumes an earlier acquisition just before its take. The checker decides whether its write should have been accepted."""
        with suppress(Stale):
            owner = Owner(self._take(database, floor, token), self.name)
            with closing(connect(self.servers.boundaries[self.lock][0], self.servers, owner)) as writer:
                writer.write(0)

    def _etcd(self, method: str, **request: object) -> Object:
        return etcd.call(self.servers.etcd, method, **request)


if __name__ == "__main__":
    OrderedWorker(json.loads(sys.argv[1])).run()
