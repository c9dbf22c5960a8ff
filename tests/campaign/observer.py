"""Writes down every status that the operator gives, and, when a grant became active, how far each boundary had come."""

import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from campaign.history import History
from campaign.kube import Kube, Object, Refused, Unreachable, path_of
from campaign.schedule import CONTROLLER_LOCK, ORDERED_LOCK
from campaign.writers import Failed, Servers, Stale, connect


def awaits_only_neighbours(status: Object) -> bool:
    """Whether a boundary's only unaccepted limit is that the guards of other locks are not proven at the moment."""
    coverage = status.get("coverage", {})
    unaccepted = [limit["name"] for limit in status["limits"] if not limit.get("accepted")]
    return unaccepted == ["WritesNotCovered"] and "awaitingProof" in coverage and coverage["awaitingProof"]["count"] == coverage["uncovered"]["count"]


class Observer:
    """Follows locks and boundaries on threads of its own."""

    def __init__(self, kubeconfig: Path, history: History, statuses: History, servers: Servers) -> None:
        self._kubeconfig = kubeconfig
        self._history = history
        self._statuses = statuses
        """Receives every version of every status in full. The checker does not read it."""
        self._servers = servers
        self.life = 0
        """How often a server was restored. Numbers of different lives cannot be compared."""
        self.looks = threading.Lock()
        """Held while boundaries are looked at."""
        self.locks: dict[str, Object] = {}
        """The last status of each lock."""
        self.writes: dict[str, Object] = {}
        """The last status of each boundary."""
        self.granted: dict[str, list[tuple[int, str]]] = defaultdict(list)
        """Every active grant of each lock."""
        self._marked: dict[str, tuple[int, bool]] = {}
        self._versions: list[tuple[str, float]] = []
        self._latest: dict[str, Object] = {}
        self._fences: dict[str, int] = {}
        self._fell_from: dict[str, int] = {}
        self._open: set[str] = set()
        """Locks that lacked their last boundary, and were not enforced since: what is not declared is not fenced."""
        self._leases: dict[str, tuple[str | None, str | None]] = {}
        self._counters: dict[str, int] = {}
        self._announced: set[str] = set()
        self._reasons: dict[str, set[str]] = {}
        statuses_and_leases = ("fencedlocks", "status", self._lock), ("writeboundaries", "status", self._boundary), ("leases", "spec", self._lease)
        for follows in (*statuses_and_leases, ("events", "", self._event)):
            threading.Thread(target=self._follow, args=follows, daemon=True).start()
        threading.Thread(target=self._mark, daemon=True).start()

    def _follow(self, kind: str, part: str, see: Callable[[str, Object], None]) -> None:
        kube = Kube(self._kubeconfig, timeout=30)
        while True:
            try:
                for item in kube.follow(path_of(kind)):
                    see(item["metadata"]["name"], {} if item.get("deleted") else item.get(part, {}) if part else item)
            except (Unreachable, Refused):
                time.sleep(0.1)

    def busiest(self) -> tuple[str, int]:
        """Which status had most versions within ten seconds, since this was asked last, and how many."""
        versions, self._versions = self._versions, []
        ((name, _), count), *_ = Counter(versions).most_common(1) or [(("", 0), 0)]
        return name, count

    def _record_version(self, name: str, status: Object) -> None:
        # A repeated list and a change of the metadata deliver a status that nobody has written again.
        if self._latest.get(name) != status:
            self._latest[name] = status
            self._versions.append((name, time.monotonic() // 10))
            self._statuses.add("version", name=name, status=status)
            self._record_reasons(name, status)

    def _record_reasons(self, name: str, status: Object) -> None:
        messages = {part["reason"]: part.get("message", "") for part in (status, *status.get("conditions", [])) if part.get("reason")}
        limit = messages.pop("LimitNotAccepted", None)
        # A lock only repeats the limits of its boundaries.
        if limit is not None and "limits" in status:
            messages["NeighbourProofPending" if awaits_only_neighbours(status) else "LimitNotAccepted"] = limit
        for reason in messages.keys() - self._reasons.get(name, set()):
            self._record_reason(name, reason, messages[reason])
        self._reasons[name] = set(messages)

    def _record_reason(self, name: str, reason: str, message: str) -> None:
        self._history.add("reason", lock=name.rpartition("-")[2], name=name, reason=reason, message=message[:300])

    def _lock(self, name: str, status: Object) -> None:
        self._record_version(name, status)
        told = {key: status.get(key) for key in ("epoch", "grant", "verdict", "reason", "provenAt", "revoked")}
        if name == ORDERED_LOCK and (owner := status.get("owner") or {}).get("holder"):
            # It has no grant. Its status names the owner who last took the fence.
            told["grant"] = {"epoch": status["epoch"], "holder": owner["holder"], "state": owner["grant"]}
        if self.locks.get(name) != told:
            self._history.add("status", lock=name, **told)
            self.locks[name] = told
            if told["reason"] == "BoundaryMissing":
                self._open.add(name)
            elif told["verdict"] == "Enforced":
                self._open.discard(name)
            grant = told["grant"] or {}
            if grant.get("state") == "Active" and (grant["epoch"], grant["holder"]) not in self.granted[name]:
                self.granted[name].append((grant["epoch"], grant["holder"]))

    def _boundary(self, name: str, status: Object) -> None:
        self._record_version(name, status)
        self._record_fence(name, status.get("fence", {}).get("epoch", 0))
        if (counter := status.get("guardCounter", 0)) != self._counters.get(name, 0):
            self._history.add("counter", boundary=name, before=self._counters.get(name, 0), value=counter)
            self._counters[name] = counter
        told = {key: status.get(key) for key in ("verdict", "reason", "provenAt")}
        if self.writes.get(name) != told:
            self._history.add("boundary", boundary=name, **told)
            self.writes[name] = told

    def _record_fence(self, name: str, epoch: int) -> None:
        lock = name.partition("-")[2]
        if epoch < self._fences.get(name, 0):
            self._history.add("fence-fell", lock=lock, boundary=name)
            self._fell_from.setdefault(name, self._fences[name])
        elif name in self._fell_from and epoch >= self._fell_from[name]:
            self._history.add("fence-regained", lock=lock, boundary=name)
            del self._fell_from[name]
        self._fences[name] = epoch

    def _event(self, name: str, event: Object) -> None:
        if not event or name in self._announced:
            return
        self._announced.add(name)
        subject, reason = event["involvedObject"]["name"], event["reason"]
        self._record_reason(subject, reason, event["message"])

        # The lock's Events repeat those of its boundaries.
        if event["involvedObject"]["kind"] == "FencedLock" and reason != "FenceRolledBack":
            return
        if reason in ("FailoverRecovered", "FenceRolledBack", "WritesRefused"):
            self._history.add("announced", lock=subject.partition("-")[2], boundary=subject, reason=reason, note=event["message"][:160])

    def _lease(self, name: str, spec: Object) -> None:
        told = (spec.get("holderIdentity"), spec.get("acquireTime"))
        if self._leases.get(name) != told:
            self._history.add("lease", lock=name, holder=told[0], transitions=spec.get("leaseTransitions"))
            self._leases[name] = told

    def awaits_restore(self, lock: str) -> bool:
        """Whether a lock's status says that it waits for a restore, and does not call it protected."""
        status = self._latest.get(lock, {})
        reasons = [problem["reason"] for problem in status.get("problems", [])]
        return "AwaitingRestore" in reasons and status["verdict"] not in ("Enforced", "RiskAccepted")

    def has_seen(self, lock: str, epoch: int) -> bool:
        """Whether the status with this epoch was written down, or a later one."""
        return (self.locks[lock]["epoch"] or 0) >= epoch

    def mark(self, what: str, lock: str, epoch: int, holder: str | None, still: Callable[[], bool] = lambda: True, last: int | None = None) -> None:
        """Writes down the last number of each boundary of a lock, or of all up to one, if something is still so afterwards."""
        for boundary in self._servers.boundaries[lock][:last]:
            reader = connect(boundary, self._servers, None)
            try:
                number = reader.last()[0]
            finally:
                reader.close()
            if still():
                self._history.add(what, lock=lock, boundary=boundary, life=self.life, epoch=epoch, holder=holder, n=number)

    def _mark(self) -> None:
        """What is accepted above a number that was read after a grant was active was accepted later; what is there before it is active came too early."""
        kube = Kube(self._kubeconfig)
        while True:
            time.sleep(0.01 + 3 * self._servers.idle)
            for lock, status in list(self.locks.items()):
                # The ordered lock's status may show a take that a failover will lose. Its workers record the marks.
                grant = (status.get("grant") or {}) if lock != ORDERED_LOCK else {}
                told = lock, grant.get("epoch", 0), grant.get("holder")

                def is_pending(lock: str = lock, epoch: int = told[1]) -> bool:
                    now = kube.call("GET", path_of("fencedlocks", lock)).get("status", {}).get("grant") or {}
                    return now.get("epoch") == epoch and now.get("state") == "Pending"

                with suppress(Failed, Stale, Unreachable, Refused), self.looks:
                    # A controller need not wait for its grant, so none of its writes is early.
                    if grant.get("state") == "Pending" and lock != CONTROLLER_LOCK:
                        self.mark("early", *told, is_pending)
                    elif grant.get("state") == "Active" and (state := (grant["epoch"], lock in self._open)) != self._marked.get(lock):
                        self.mark("mark", *told, last=-1 if state[1] else None)
                        self._marked[lock] = state
