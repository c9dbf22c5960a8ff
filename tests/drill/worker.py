"""A job that rebuilds a report under a Redis lock. usage: LOCK_URL=… STORE_URL=… JOB=NAME worker.py CLASS

Each record says which epoch wrote it. The data is right if the newest epoch wrote last.
"""

import os
import random
import sys
import time

import stores

JOB = os.environ.get("JOB", "")
REPORT, RUN, FENCE, LOCK, EPOCH = (f"{JOB}:{name}" for name in ["report", "run", "fence", "lock", "epoch"])
ACQUIRE = "if redis.call('exists', KEYS[1]) == 1 then return 0 end local n = redis.call('incr', KEYS[2]) redis.call('set', KEYS[1], n, 'px', ARGV[1]) return n"
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"


class Document:
    """Correct: the record keeps the highest epoch, and each write compares it."""

    options: dict[str, bool] = {}

    def __init__(self, epoch: int) -> None:
        self.epoch, self.store = epoch, stores.connect(os.environ["STORE_URL"], **self.options)
        for _ in range(int(os.environ.get("HEARTBEATS", 0))):
            self.store.call("ping")

    def run(self) -> None:
        self.store.read(REPORT)
        self.save()

    def save(self) -> bool:
        return self.store.write_unless_newer(REPORT, self.epoch, (self.epoch, self.epoch))

    def write_unfenced(self, name: str) -> None:
        self.store.write(name, (self.epoch, self.epoch))


class NoComparison(Document):
    def save(self) -> bool:
        self.write_unfenced(REPORT)
        return True


class EpochNotStored(Document):
    def save(self) -> bool:
        return self.store.write_unless_newer(REPORT, self.epoch, (0, self.epoch))


class FindThenUpdate(NoComparison):
    def save(self) -> bool:
        return self.store.read(REPORT)[0] <= self.epoch and super().save()


class UnfencedProgress(Document):
    def run(self) -> None:
        self.write_unfenced(RUN)
        super().run()


class UnfencedCompletion(Document):
    def run(self) -> None:
        if self.save():
            self.write_unfenced(RUN)


class UnfencedFailure(Document):
    def run(self) -> None:
        if not self.save():
            self.write_unfenced(RUN)


class RetriesWithStoredEpoch(Document):
    def run(self) -> None:
        if not self.save():
            stored = self.store.read(REPORT)[0]
            self.store.write_unless_newer(REPORT, stored, (stored, self.epoch))


class Transaction(Document):
    """Correct: each owner raises a fence, and locks it in the transaction that writes. A successor waits for that lock."""

    def run(self) -> None:
        self.store.write_unless_newer(FENCE, self.epoch, (self.epoch, self.epoch))
        self.save()

    def save(self) -> bool:
        with self.store.transaction():
            if self.is_owner():
                self.write()
        return True

    def is_owner(self) -> bool:
        return self.store.read_and_lock(FENCE)[0] == self.epoch

    def write(self) -> None:
        self.write_unfenced(REPORT)


class EndedTransaction(Transaction):
    """Correct: the store ends a stalled transaction, so the successor goes on."""

    options = {"ends_stalled_transactions": True}


class Middleware(Transaction):
    def save(self) -> bool:
        if self.store.read(FENCE)[0] == self.epoch:
            self.write()
        return True


class FenceOnlyRead(Transaction):
    def is_owner(self) -> bool:
        return self.store.read(FENCE)[0] == self.epoch


class FenceOnlyReadInSnapshot(FenceOnlyRead):
    """Under snapshot isolation, two writes of one record conflict. So successive owners write different records."""

    def write(self) -> None:
        self.write_unfenced(REPORT if self.epoch % 2 else RUN)


class SessionNotPassed(EndedTransaction):
    def write(self) -> None:
        stores.connect(os.environ["STORE_URL"]).write(REPORT, (self.epoch, self.epoch))


class FetchesCurrentClaim(Transaction):
    def run(self) -> None:
        self.store.write_unless_newer(FENCE, self.epoch, (self.epoch, self.epoch))
        self.claim = self.store.read(FENCE)[0]
        self.save()

    def is_owner(self) -> bool:
        return self.store.read_and_lock(FENCE)[0] == self.claim


class SkipsFinishedWork(Document):
    """Correct, and a successor may find nothing to do."""

    def run(self) -> None:
        if self.store.read(REPORT)[1] == 0:
            self.save()


class WritesDirectly(NoComparison):
    """Reads through STORE_URL, and writes through DIRECT_URL."""

    def save(self) -> bool:
        self.store = stores.connect(os.environ["DIRECT_URL"])
        return super().save()


class WritesTheSameValue(Document):
    def save(self) -> bool:
        self.store.write(REPORT, (1, 1))
        return True


class LeavesASlowWrite(Document):
    """When it is refused, it sends a slow write to PostgreSQL, and exits without the answer."""

    def run(self) -> None:
        if not self.save():
            self.store.connection.pgconn.send_query(f"update records set writer = {self.epoch} from pg_sleep(2) where name = '{REPORT}'".encode())
            os._exit(0)


class RecordsItsWorkSeparately(Document):
    """Counts a run, and only then records that the work is done."""

    def run(self) -> None:
        if self.store.read(REPORT)[1] == 0:
            self.store.write(RUN, (0, self.store.read(RUN)[1] + 1))
            self.write_unfenced(REPORT)


class SendsAToken(Document):
    """Correct. After three runs, its heartbeats come earlier, and its last write has a random word. TOKEN says how long that is."""

    condition = "tonumber(redis.call('get', KEYS[1]):match('%d+')) <= tonumber(ARGV[1])"

    def run(self) -> None:
        is_early_run = self.epoch < 4
        lengths = {"constant": 6, "longer after three runs": 6 if is_early_run else 9, "longer in each run": 6 + self.epoch}
        token = "".join(random.choices("ghijklmnopqrstuvwxyz", k=lengths[os.environ["TOKEN"]]))

        for _ in range(0 if is_early_run else 2):
            self.store.call("ping")
        if not self.save():
            return
        if is_early_run:
            self.store.call("ping")

        script = f"if {self.condition} then redis.call('set', KEYS[1], ARGV[1] .. ' ' .. ARGV[1]) end"
        self.store.call("eval", f"--{token}\n{script}", 1, RUN, f"{self.epoch:04}")


class SendsATokenUnfenced(SendsAToken):
    condition = "true"


class HidesItsWriteLater(Document):
    """After four runs, its unfenced write has a random word, and grows. It also follows heartbeats then."""

    def save(self) -> bool:
        if self.store.read(REPORT)[0] > self.epoch:
            return False

        is_late_run = self.epoch > 4
        for _ in range(8 if is_late_run else 0):
            self.store.call("ping")

        token = "".join(random.choices("ghijklmnopqrstuvwxyz", k=self.epoch if is_late_run else 0))
        self.store.call("eval", f"--{token}\nredis.call('set', KEYS[1], ARGV[1])", 1, REPORT, f"{self.epoch} {self.epoch}")
        return True


class Grows(Document):
    """Correct. After four runs, its last write is two bytes longer, as if its numbers had gained a digit."""

    condition = SendsAToken.condition
    asks_again = False

    def run(self) -> None:
        is_late_run = self.epoch > 4
        if not self.save():
            return
        if self.asks_again and is_late_run and self.store.read(REPORT)[0] > self.epoch:
            return

        script = f"if {self.condition} then redis.call('set', KEYS[1], ARGV[1] .. ' ' .. ARGV[1]) end"
        self.store.call("eval", script + ("  " if is_late_run else ""), 1, RUN, f"{self.epoch:04}")


class GrowsUnfenced(Grows):
    condition = "true"


class GrowsBehindAReadUnfenced(GrowsUnfenced):
    """After four runs, a read takes the place of the write. A stall at the read does no harm."""

    asks_again = True


class GrowsAndShifts(Grows):
    """Correct. After four runs, the write also comes one message later, as if two records no longer arrived together."""

    def save(self) -> bool:
        reads = range(2 if self.epoch > 4 else 1)
        return super().save() and all(self.store.read(REPORT)[0] <= self.epoch for _ in reads)


class GrowsAndShiftsUnfenced(GrowsAndShifts):
    """Only a stall at the write itself does harm."""

    condition = "true"


class Daemon(NoComparison):
    """Never exits."""

    def run(self) -> None:
        super().run()
        time.sleep(3600)


class FencedDaemon(Daemon):
    save = Document.save


def run_under_a_session_lock(locks: stores.Redis, job: type[Document]) -> None:
    """Waits for a lock of MySQL on one connection, and writes on another."""
    session = stores.connect(os.environ["STORE_URL"])
    session.execute("select get_lock(%s, 600)", JOB)
    job(int(locks.call("incr", EPOCH))).run()


def main() -> None:
    locks = stores.Redis(os.environ["LOCK_URL"])
    if job := {"SessionLock": NoComparison, "FencedSessionLock": Document}.get(sys.argv[1]):
        return run_under_a_session_lock(locks, job)

    lifetime, attempts = os.environ.get("LOCK_MILLISECONDS", 600_000), int(os.environ.get("LOCK_ATTEMPTS", 1))
    epoch = next(filter(None, (int(locks.call("eval", ACQUIRE, 2, LOCK, EPOCH, lifetime)) for _ in range(attempts))), 0)
    if epoch == 0:
        print("another worker holds the lock")
        return

    globals()[sys.argv[1]](epoch).run()
    locks.call("eval", RELEASE, 1, LOCK, epoch)


if __name__ == "__main__":
    main()
