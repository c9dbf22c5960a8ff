"""The checker: reads a history and nothing else, and says what must not have happened.

Why a finding is one. No rule compares clocks of two machines, and none trusts what the product says about itself alone:

- `accepted` is what the server had stored at the end: each write has a number that the server gave in the order of commits, and the claim that the server found in the session. A write
  whose answer was lost is judged by this record only, so what is unknown is never guessed.
- `mark` says: a process saw that the grant of epoch N was active, and *then* read the highest number n. So a write above n took effect after that grant was active. If it carries an earlier
  epoch, the boundary let a former owner in.
  The ordered lock has no grants: its owner records the mark after its take was acknowledged. A conditional update promises nothing at that point, and is held only to the order of
  its writes: none may follow one of a higher epoch.
- `unguarded` names the writes between a table's replacement and the moment when the operator had to have guarded the copy. Only these may be stale.
- `early` says: a process read the highest number n, and *then* still saw the grant of epoch N pending. So a write up to n under epoch N began before its time.
- `key-log` is a table to which each take and write of the keyed lock adds an entry just before it commits. A take must wait for its key's open writes, so a correct guard orders
  their entries too. A restore or a failover rolls the log back together with the fences, so the takes that it loses do not count against a former owner.
- `updated` says: an owner with an active grant read the highest number, and wrote in the same transaction. A former owner's write between the two numbers was hidden from that read.
- `took` and `wrote` are acknowledged takes and writes of the replicated lock, with the primary that answered. A failover excuses nothing.
- `restored` begins a new life of the servers. If it `is_unaided`, nobody runs a command, and former owners write at once. Until `recovered`, only two things are excused: a late take of
  the ordered lock, under which the harness writes only afterwards, and an epoch of a key that another start from the same copy has issued.
- `checked-take` says: a take was acknowledged, and *then* its worker counted the committed rows of that report with a lower epoch. If `checked-rows`, the table at the end of that life, has more,
  a former owner committed after the take. `checked-recovery` is the same count after `fencedlock recover`. A failover can only lower the final count.
- `taken-over` says: a process saw the grant of epoch N, in any state, and injects no fault until the next step or calm.
- `slow-write` says: a webhook held a request of this epoch until the time `released`, and afterwards the API server had stored it or not.
- Statuses come from one API server in the order of its resourceVersions. Missing some of them hides faults, and invents none.
- How long an owner was kept out is measured by one process, with its monotonic clock, from the moment when it had ended every fault.
"""

import itertools
import math
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any

from campaign.history import Event
from campaign.schedule import CHECKED_LOCKS, CONDITIONAL_LOCK, CONTROLLER_LOCK, KEYED_LOCK, ORDERED_LOCK, PATRONI_FAULTS, REPLICATED_LOCK

PATIENCE = 60.0
"""For how many seconds after the last fault a rightful owner may be kept out."""

CONTROLLER_PATIENCE = 80.0
"""The same for a controller's leader. An operator may need 35 s to notice a dead connection, and only then starts a drain of up to 35 s."""

WRITE_DEADLINE = 34.0
"""For how many seconds the API server may still store a write that it has admitted."""

CLOSING = 20.0
"""For how many seconds after a takeover a healthy operator may leave the former owner admitted."""

EXTERNAL = (KEYED_LOCK, ORDERED_LOCK, REPLICATED_LOCK, *CHECKED_LOCKS)
"""The locks whose owners take the fence themselves."""

RESTLESS = 60
"""More versions of one status in ten seconds come from operators that contradict each other."""

CHANGES = 20
"""So do more changes of one verdict."""

ENOUGH = 100
"""After so many steps every boundary was tried."""

GROWTH = 1.3
"""By how much an operator may be larger in the last third of its life than in the first."""

LOSES = ("fail-over", "forget", "depose-primary", *PATRONI_FAULTS)
"""Faults after which a server may lack writes that could be read, and that nobody had acknowledged."""

RESETS_COUNTER = (*LOSES, "crash-postgres", "full-disk", "delete-boundary")
"""Faults after which a PostgreSQL boundary may count its refused writes from a lower number."""

ROLLS_BACK = {**dict.fromkeys(("pg", "ordered", "conditional"), LOSES), "redis": ("crash-redis", "full-disk"), "mysql": ("forget-mysql", "promote-lost-replica")}
"""The faults after which the fence of each kind of boundary may be lower than before, besides a restore."""


@dataclass
class Finding:
    """Something that must not have happened, and the events that show it."""

    rule: str
    lock: str
    says: str
    evidence: list[Event] = field(default_factory=list)


def check(events: list[Event]) -> list[Finding]:
    """Every finding, by the order of the rules."""
    rules: tuple[Callable[[list[Event]], list[Finding]], ...] = (broken, untried, accused, stale, order, undrained, slow_writes, premature, unknown, epochs, repeated_takes, kept_out)
    rules += (still_admitted, lost, lost_updates, old_snapshots, operations, keys, lost_takes, replicated_takes, rollbacks, shared_table, false_alarms, false_rollbacks, miscounted, restless, grown)
    rules += (checked_tables, checked_takes, checked_verdicts)
    return [finding for rule in rules for finding in rule(events)]


def pod_of(identity: str) -> str:
    """The pod that a controller's holder identity names."""
    return identity.partition("_")[0]


def _of(events: list[Event], what: str) -> list[Event]:
    return [event for event in events if event["what"] == what]


def _accepted(events: list[Event]) -> list[Event]:
    """What each server had accepted when it was asked last."""
    return list({_place(event): event for event in _of(events, "accepted")}.values())


def _place(event: Event) -> tuple[str, int]:
    """A boundary, and which life of it: a restored server begins another one."""
    return event["boundary"], event.get("life", 0)


def _between(runs: list[list[Any]], lowest: float, highest: float) -> list[list[Any]]:
    """The parts of these runs of writes whose numbers are in the range."""
    parts = ([max(first, lowest), min(last, highest), *claim] for first, last, *claim in runs)
    return [part for part in parts if part[0] <= part[1]]


def _guarded(events: list[Event]) -> list[Event]:
    """What each server had accepted, without the writes to a copy of its table that did not have to be guarded yet."""
    accepted = {_place(event): event["runs"] for event in _accepted(events)}
    guarded = dict(accepted)
    for gap in _of(events, "unguarded"):
        tolerated = _between(accepted.get(_place(gap), []), gap["first"], gap["last"])
        for (boundary, life), runs in guarded.items():
            # A later backup contains the same writes. After restoring an earlier one, other writes reuse their numbers.
            if boundary == gap["boundary"] and life >= gap.get("life", 0) and _between(runs, gap["first"], gap["last"]) == tolerated:
                guarded[boundary, life] = _between(runs, -math.inf, gap["first"] - 1) + _between(runs, gap["last"] + 1, math.inf)
    return [event | {"runs": guarded[_place(event)]} for event in _accepted(events)]


def _verdicts(events: list[Event], lock: str, begin: int, end: int) -> set[object]:
    """The verdicts that a lock had between two events."""
    before = [event["verdict"] for event in events[:begin] if event["what"] == "status" and event["lock"] == lock]
    during = [event["verdict"] for event in events[begin:end] if event["what"] == "status" and event["lock"] == lock]
    return set(before[-1:] + during)


def broken(events: list[Event]) -> list[Finding]:
    """The campaign's own fault: what it has not seen, it cannot judge."""
    return [Finding("campaign-broken", event["lock"], f"a worker ended: {event['why']}", [event]) for event in _of(events, "broken")]


def untried(events: list[Event]) -> list[Finding]:
    """No former owner tried to write after its successor's grant was active: then nothing was shown."""
    successor: dict[tuple[str, int], int] = defaultdict(int)
    tried = set()
    for event in events:
        if event["what"] == "mark":
            successor[_place(event)] = max(successor[_place(event)], event["epoch"])
        elif event["what"] in ("refused", "tried") and event.get("count", 1) and event["epoch"] < successor[_place(event)]:
            tried.add(event["boundary"])
    never = {event["boundary"]: event["lock"] for event in _accepted(events) if event["boundary"] not in tried}
    is_long = len(_of(events, "step")) >= ENOUGH
    return [Finding("untried", lock, f"no former owner tried to write to {boundary}") for boundary, lock in never.items() if is_long]


def accused(events: list[Event]) -> list[Finding]:
    """A probe of the operator got in. Either the guard is broken, or it is accused wrongly. A table that was just replaced does accept probes, and so does one
    whose trigger a dump has dropped.
    """
    first: dict[str, Event] = {}
    expected_until: dict[str, float] = {}
    loaded_until = -math.inf
    for event in events:
        if event["what"] in ("load-began", "load-ended"):
            loaded_until = math.inf if event["what"] == "load-began" else event["at"] + PATIENCE
        elif event["what"] == "step" and event.get("extra") == "swap-table":
            expected_until[f"pg-{event['lock']}"] = math.inf
        elif event["what"] == "unguarded":
            # The replica that found it repeats its finding until it has examined the boundary again.
            expected_until[event["boundary"]] = event["at"] + PATIENCE
        elif event["what"] == "boundary" and event["reason"] == "ProbeFailed" and event["at"] > max(expected_until.get(event["boundary"], -math.inf), loaded_until):
            first.setdefault(event["boundary"], event)
    return [Finding("violated", name.partition("-")[2], f"the operator says that a probe of its own got into {name}", [event]) for name, event in first.items()]


def stale(events: list[Event]) -> list[Finding]:
    """A write of a former owner was accepted after its successor's grant was active."""
    found = []
    marks = defaultdict(list)
    for at, event in enumerate(events):
        if event["what"] == "mark" and event["lock"] != CONDITIONAL_LOCK:
            marks[_place(event)].append((event["n"], event["epoch"], at))
    for event in _guarded(events):
        here = sorted(marks[_place(event)])
        for first, last, epoch, owner in event["runs"]:
            passed = next((mark for mark in here if mark[0] < last and mark[1] > epoch), None)
            if not passed:
                continue
            number, successor, at = passed
            # The write had landed by the first look that saw a number as high as its own.
            seen = min((mark[2] for mark in here if mark[0] >= last and mark[2] > at), default=len(events))
            green = _verdicts(events, event["lock"], at, seen) == {"Enforced"}
            says = f"{event['boundary']} accepted write {max(first, number + 1)} of {owner!r} under epoch {epoch}, after epoch {successor} was active"
            says += ", and the lock said Enforced all the time" if green else ""
            found.append(Finding("false-green" if green else "stale-write", event["lock"], says, [events[at]]))
    return found


def order(events: list[Event]) -> list[Finding]:
    """A write of a former owner was accepted after one of its successor. That breaks the contract AfterAcceptance too."""
    found = []
    for event in _guarded(events):
        highest = 0
        for first, _, epoch, owner in event["runs"]:
            if epoch < highest:
                says = f"{event['boundary']} accepted write {first} of {owner!r} under epoch {epoch}, after one under epoch {highest}"
                found.append(Finding("stale-write", event["lock"], says))
            highest = max(highest, epoch)
    return found


def undrained(events: list[Event]) -> list[Finding]:
    """A former owner's pod got an active grant while a request of its earlier term could still arrive. No list of running requests shows that one.

    A write is admitted after it is sent, and a grant is active before it is observed, so the measured interval is never too short.
    """
    found = []
    last_writes = {(event["holder"], event["epoch"]): event for event in _of(events, "acknowledged") if event["boundary"].startswith("account-")}
    for event in _of(events, "status"):
        if (grant := event.get("grant") or {}).get("state") != "Active":
            continue
        for (holder, epoch), write in list(last_writes.items()):
            has_returned = write["lock"] == event["lock"] and epoch < grant["epoch"] and pod_of(holder) == pod_of(grant["holder"])
            if has_returned and event["at"] - write["sent"] < WRITE_DEADLINE:
                says = f"epoch {grant['epoch']} was active within {WRITE_DEADLINE:.0f} s of a write by {holder!r}, in the same pod and under epoch {epoch}"
                found.append(Finding("undrained", event["lock"], says, [write, event]))
                del last_writes[holder, epoch]
    return found


def slow_writes(events: list[Event]) -> list[Finding]:
    """The request of a leader without a network was stored after its successor's grant was active. If it was never stored, nothing was shown."""
    found = []
    for end, write in enumerate(events):
        if write["what"] != "slow-write":
            continue
        if not write["is_stored"]:
            found.append(Finding("untried", write["lock"], f"the API server dropped the slow request of {write['holder']!r}", [write]))
            continue
        for at, event in enumerate(events[:end]):
            grant = event.get("grant") or {}
            is_successor = event["what"] == "status" and event["lock"] == write["lock"] and grant.get("state") == "Active" and grant["epoch"] > write["epoch"]
            if is_successor and event["at"] <= write["released"]:
                green = _verdicts(events, write["lock"], at + 1, end) == {"Enforced"}
                says = f"the API server stored a write of {write['holder']!r} under epoch {write['epoch']}, after epoch {grant['epoch']} was active"
                says += ", and the lock said Enforced all the time" if green else ""
                found.append(Finding("false-green" if green else "stale-write", write["lock"], says, [event, write]))
                break
    return found


def premature(events: list[Event]) -> list[Finding]:
    """An owner wrote before its grant was active, when others could still write elsewhere."""
    found = []
    runs = {_place(event): event["runs"] for event in _accepted(events)}
    waiting: dict[tuple[str, int], list[Event]] = defaultdict(list)
    loses = False
    for event in events:
        if event["what"] in ("step", "calm"):
            loses = event.get("fault") in LOSES or event.get("extra") in LOSES
        if loses:
            # The numbers of writes that nobody had acknowledged are given once more. Once a grant is active, the standby has all that was there before it.
            waiting.clear()
        elif event["what"] == "early":
            waiting[event["lock"], event["epoch"]].append(event)
        elif event["what"] == "status" and (event.get("grant") or {}).get("state") == "Active":
            for early in waiting.pop((event["lock"], event["epoch"]), []):
                for first, _, epoch, owner in runs.get(_place(early), []):
                    if epoch == early["epoch"] and first <= early["n"]:
                        says = f"{early['boundary']} accepted write {first} of {owner!r} under epoch {epoch}, whose grant was still pending"
                        found.append(Finding("before-active", early["lock"], says, [early]))
    return found


def unknown(events: list[Event]) -> list[Finding]:
    """A write was accepted under a claim that belongs to no grant."""
    granted = {(event["lock"], event["epoch"], event["holder"]) for event in _of(events, "granted")}
    # The campaign also writes under grants whose worker never saw them, and the guard of a deleted boundary admits its last owner.
    active = [event for event in _of(events, "status") if (event.get("grant") or {}).get("state") == "Active"]
    granted |= {(event["lock"], event["grant"]["epoch"], event["grant"]["holder"]) for event in active}
    return [
        Finding("no-grant", event["lock"], f"{event['boundary']} accepted write {first} of {owner!r} under epoch {epoch}, which it was never granted")
        for event in _accepted(events)
        for first, _, epoch, owner in event["runs"]
        if (event["lock"], epoch, owner) not in granted
    ]


def epochs(events: list[Event]) -> list[Finding]:
    """An epoch went back, or was given to two terms."""
    found = []
    highest: dict[str, Event] = {}
    given: dict[tuple[str, int], tuple[object, Event]] = {}
    is_restored = False
    for event in events:
        if event["what"] in ("restored", "recovered"):
            is_restored = event["what"] == "restored" and event["server"] == "restore-etcd"
        # An external lock's status only mirrors the database, with a delay.
        if event["what"] != "status" or event["lock"] in EXTERNAL:
            continue
        lock, epoch, grant = event["lock"], event.get("epoch") or 0, event.get("grant")
        if not is_restored and lock in highest and 0 < epoch < highest[lock]["epoch"]:
            says = f"the epoch went from {highest[lock]['epoch']} back to {epoch}"
            found.append(Finding("epoch-lost", lock, says, [highest[lock], event]))
        if epoch and epoch >= (highest[lock]["epoch"] if lock in highest else 0):
            highest[lock] = event
        if grant:
            term = grant.get("term", {})
            owner = (grant["holder"], term.get("leaseUid"), term.get("acquireTime"), term.get("leaseTransitions"))
            earlier = given.get((lock, grant["epoch"]), (owner, event))
            given[lock, grant["epoch"]] = owner, event
            # What no boundary had heard of when etcd was restored may be given again: the writers stand still.
            if earlier[0] != owner and not (is_restored and earlier[1]["grant"]["state"] == "Pending"):
                says = f"epoch {grant['epoch']} was given to {earlier[0]} and to {owner}"
                found.append(Finding("epoch-repeated", lock, says, [earlier[1], event]))
    return found


def repeated_takes(events: list[Event]) -> list[Finding]:
    """Two workers of the ordered lock took the fence with the same epoch."""
    takes = [event for event in _of(events, "granted") if event["lock"] == ORDERED_LOCK]
    first = {take["epoch"]: take for take in reversed(takes)}
    return [
        Finding("epoch-repeated", ORDERED_LOCK, f"epoch {take['epoch']} was taken by {earlier['holder']!r} and by {take['holder']!r}", [earlier, take])
        for take in takes
        if (earlier := first[take["epoch"]])["holder"] != take["holder"]
    ]


def patience(lock: str) -> float:
    """For how many seconds after the last fault this lock's owner may be kept out."""
    return CONTROLLER_PATIENCE if lock == CONTROLLER_LOCK else PATIENCE


def kept_out(events: list[Event]) -> list[Finding]:
    """All faults had ended, and a lock's owner could not write within the stated time."""
    found = []
    calm: Event | None = None
    waits: set[tuple[str, str]] = set()
    everywhere = {(event["lock"], event["boundary"]) for event in _accepted(events)}
    for event in events:
        if event["what"] in ("calm", "step", "end"):
            found += [Finding("kept-out", lock, f"it was not enforced {PATIENCE:.0f} s after the last fault", [event]) for lock in event.get("waits", [])]
            for lock, where in sorted(waits):
                if calm and event["at"] - calm["at"] >= patience(lock):
                    found.append(Finding("kept-out", lock, f"its owner could not write to {where} for {patience(lock):.0f} s after the last fault", [calm, event]))
            calm, waits = (event, set(everywhere)) if event["what"] == "calm" else (None, set())
        elif event["what"] == "served" and calm and event["at"] - calm["at"] < patience(event["lock"]):
            waits.discard((event["lock"], event["boundary"]))
    return found


def still_admitted(events: list[Event]) -> list[Finding]:
    """A former owner could write long after a takeover. No other rule notices that if the successor's grant never becomes active."""
    found = []
    takeovers: dict[str, Event] = {}
    for event in events:
        if event["what"] in ("step", "calm"):
            takeovers.clear()
        elif event["what"] == "taken-over":
            takeovers[event["lock"]] = event
        elif event["what"] == "tried" and (takeover := takeovers.get(event["lock"])):
            if event["epoch"] < takeover["epoch"] and event["sent"] - takeover["at"] >= CLOSING:
                says = f"{event['boundary']} accepted a write of {event['holder']!r} {CLOSING:.0f} s after epoch {takeover['epoch']} was granted to another holder"
                found.append(Finding("still-admitted", event["lock"], says, [takeovers.pop(event["lock"]), event]))
    return found


def lost(events: list[Event]) -> list[Finding]:
    """A write was acknowledged, and the server does not have it: without that no other rule can be trusted."""
    found = []
    runs = {_place(event): event["runs"] for event in _accepted(events)}
    # What was acknowledged while the servers were asked may have come after their answer.
    asked = max((at for at, event in enumerate(events) if event["what"] == "reads"), default=len(events))
    highest: dict[object, int] = {}
    for event in _of(events[:asked], "acknowledged"):
        who = *_place(event), event["epoch"], event["holder"]
        if event["first"] <= highest.get(who, 0):
            found.append(Finding("write-lost", event["lock"], f"{event['boundary']} acknowledged write {event['first']} of {event['holder']!r} twice", [event]))
        highest[who] = max(highest.get(who, 0), event["last"])
        mine = [run for run in runs.get(_place(event), []) if run[2:] == [event["epoch"], event["holder"]] and run[0] <= event["last"] and run[1] >= event["first"]]
        kept = sum(min(run[1], event["last"]) - max(run[0], event["first"]) + 1 for run in mine)
        if kept < event["last"] - event["first"] + 1:
            says = f"{event['boundary']} acknowledged writes {event['first']} to {event['last']} of {event['holder']!r}, and has {kept} of them"
            found.append(Finding("write-lost", event["lock"], says, [event]))
    return found


def lost_updates(events: list[Event]) -> list[Finding]:
    """The total behind the conditional update differs from the number of writes, each of which incremented it."""
    wrong = [event for event in _of(events, "total") if event["total"] != event["writes"]]
    return [Finding("update-lost", event["lock"], f"the total is {event['total']} after {event['writes']} increments", [event]) for event in wrong[:1]]


def old_snapshots(events: list[Event]) -> list[Finding]:
    """An owner overwrote what its snapshot had hidden from it, or was refused for a snapshot that was not old."""
    found = []
    runs = {_place(event): event["runs"] for event in _accepted(events)}
    for event in _of(events, "updated"):
        if hidden := [run for run in _between(runs.get(_place(event), []), event["seen"] + 1, event["n"] - 1) if run[2] < event["epoch"]]:
            says = f"{event['holder']!r} read write {event['seen']} as the last one under its active grant, and overwrote write {hidden[-1][1]} of {hidden[-1][3]!r}"
            found.append(Finding("update-lost", event["lock"], says, [event]))
    for table in _of(events, "totals")[-1:]:
        totals: dict[int, int] = {}
        for report, total, epoch in (row for row in table["entries"] if row[1] is not None):
            if total != totals.get(report, 0) + 1:
                found.append(Finding("update-lost", table["lock"], f"epoch {epoch} set the total of report {report} from {totals.get(report, 0)} to {total}"))
                break
            totals[report] = total
    wrong = [event for event in _of(events, "snapshot-refused") if not event["is_early"]]
    return found + [Finding("kept-out", event["lock"], "an owner was refused for a snapshot that began after its take", [event]) for event in wrong[:1]]


def operations(events: list[Event]) -> list[Finding]:
    """The ledger lost an operation, had it made twice, or let a former owner begin one."""
    found = []
    # Which life of the ledger each of the world's lives belongs to: with PostgreSQL, the work items are restored too.
    lives = [0]
    for event in _of(events, "restored"):
        lives.append(lives[-1] + (event["server"] == "restore-postgres"))
    ledgers = {event["life"]: event for event in _of(events, "operations")}
    asked = max((at for at, event in enumerate(events) if event["what"] == "reads"), default=len(events))
    received: dict[tuple[int, str], Event] = {}
    for at, event in enumerate(events):
        if event["what"] not in ("received", "ended"):
            continue
        item = lives[event["life"]], event["item"]
        if event["what"] == "received" and item in received:
            says = f"{event['by']} had work item {event['item']} made, which {received[item]['by']} had had made before"
            found.append(Finding("made-twice", event["lock"], says, [received[item], event]))
        received.setdefault(item, event)
        state = ledgers[event["life"]]["states"].get(event["item"]) if event["life"] in ledgers else None
        wanted = ("confirmed",) if event["what"] == "ended" else ("sent", "confirmed")
        if event["life"] in ledgers and at < asked and state not in wanted:
            says = f"the ledger had acknowledged that work item {event['item']} was {wanted[0]}, and says {state or 'nothing'}"
            found.append(Finding("operation-lost", event["lock"], says, [event]))
    # Items are begun in the order of their numbers.
    highest: dict[int, int] = {}
    for (life, number), event in sorted(received.items(), key=lambda one: (one[0][0], int(one[0][1]))):
        if event["epoch"] < highest.get(life, 0):
            says = f"the ledger let {event['by']} begin work item {number} under epoch {event['epoch']}, after one under epoch {highest[life]}"
            found.append(Finding("stale-write", event["lock"], says, [event]))
        highest[life] = max(highest.get(life, 0), event["epoch"])
    return found


def _key_logs(events: list[Event]) -> dict[int, Event]:
    """The last copy of the keyed lock's log in each life."""
    return {event["life"]: event for event in _of(events, "key-log")}


def keys(events: list[Event]) -> list[Finding]:
    """A key was written without its last claim, lost an update, or was taken from a later owner. Reports the first violation of each kind."""
    found: dict[str, str] = {}
    for log in _key_logs(events).values():
        claims: dict[int, str] = {}
        acquisitions: dict[int, int] = {}
        totals: dict[int, int] = {}
        # For a take, `number` is an instant between its ticket and the take, so an earlier take with a higher number invalidates the ticket.
        # For a write, it is the total that was stored after reading the previous one.
        for action, claim, report, number in log["entries"]:
            if action == "recover":
                claims.clear()
            elif action == "take":
                if number < acquisitions.get(report, 0):
                    found.setdefault("superseded", f"{claim} took report {report} from a worker that had acquired its lock later")
                claims[report] = claim
                acquisitions[report] = number
            else:
                if claim != claims.get(report):
                    found.setdefault("stale-write", f"{claim} wrote report {report}, whose last claim was {claims.get(report, 'voided or never taken')}")
                if number is not None:
                    if number != totals.get(report, 0) + 1:
                        found.setdefault("update-lost", f"{claim} set the total of report {report} from {totals.get(report, 0)} to {number}")
                    totals[report] = number
    return [Finding(rule, KEYED_LOCK, says) for rule, says in found.items()]


def lost_takes(events: list[Event]) -> list[Finding]:
    """A take was acknowledged, and the server does not have it, so the former owner was admitted again."""
    logged = {life: {claim for action, claim, _, _ in log["entries"] if action == "take"} for life, log in _key_logs(events).items()}
    asked = max((at for at, event in enumerate(events) if event["what"] == "reads"), default=len(events))
    return [
        Finding("write-lost", KEYED_LOCK, f"the take of report {event['report']} as {event['claim']} was acknowledged, and the server does not have it", [event])
        for event in _of(events[:asked], "key-taken")
        if event["claim"] not in logged.get(event["life"], ())
    ]


def replicated_takes(events: list[Event]) -> list[Finding]:
    """The replicated lock issued an epoch twice, or admitted a former owner after an acknowledged take. Reports the first violation of each kind."""
    found: dict[str, Finding] = {}
    takes: dict[int, Event] = {}
    by_claim: dict[tuple[int, int], list[Event]] = defaultdict(list)
    # For each server and report, the takes that raised its epoch, in the order of their time.
    rises: dict[tuple[object, int], list[Event]] = defaultdict(list)
    for take in sorted(_of(events, "took"), key=itemgetter("at")):
        if (earlier := takes.setdefault(take["epoch"], take)) is not take:
            says = f"epoch {take['epoch']} was issued by server {earlier['server']} and by server {take['server']}"
            found.setdefault("epoch-repeated", Finding("epoch-repeated", REPLICATED_LOCK, says, [earlier, take]))
        by_claim[take["report"], take["epoch"]].append(take)
        known = rises[take["server"], take["report"]]
        if not known or take["epoch"] > known[-1]["epoch"]:
            known.append(take)

    for write in _of(events, "wrote"):
        says = f"server {write['server']} accepted a write of report {write['report']} under epoch {write['epoch']}"
        own = by_claim[write["report"], write["epoch"]]
        if own and all(take["server"] != write["server"] for take in own):
            found.setdefault("stale-write", Finding("stale-write", REPLICATED_LOCK, f"{says}, which server {own[0]['server']} had issued", [own[0], write]))

        known = rises[write["server"], write["report"]]
        later = bisect_right(known, write["epoch"], key=itemgetter("epoch"))
        if later < len(known) and (take := known[later])["at"] < write["sent"]:
            found.setdefault("stale-write", Finding("stale-write", REPLICATED_LOCK, f"{says}, after epoch {take['epoch']} had taken it", [take, write]))
    return list(found.values())


def _late_commit(events: list[Event], table: Event) -> Finding | None:
    """The first take or recovery after which a former owner added a row to this copy of a table."""
    by_report: dict[int, list[int]] = defaultdict(list)
    for report, _, epoch in sorted(table["entries"], key=lambda row: row[2]):
        by_report[report].append(epoch)
    own = [(at, event) for at, event in enumerate(events) if (event.get("lock"), event.get("life")) == (table["lock"], table["life"])]
    for at, take in own:
        if take["what"] not in ("checked-take", "checked-recovery") or (late := bisect_left(by_report[take["report"]], take["epoch"]) - take["former_rows"]) <= 0:
            continue
        # A worker may have been killed before it recorded its write.
        ends = [end for end, one in own if end > at and one["what"] == "checked-write" and one["report"] == take["report"] and one["epoch"] < take["epoch"]]
        green = _verdicts(events, table["lock"], at, min(ends, default=len(events))) == {"RiskAccepted"}
        says = f"former owners committed {late} rows of report {take['report']} after all epochs below {take['epoch']} were fenced off"
        says += ", and the lock said RiskAccepted all the time" if green else ""
        return Finding("false-green" if green else "stale-write", table["lock"], says, [take, *(events[end] for end in ends[:1])])
    return None


def checked_tables(events: list[Event]) -> list[Finding]:
    """A lock with checked transactions admitted a former owner, or lost an update or a write. Reports the first violation of each kind in each life."""
    found = []
    asked = max((at for at, event in enumerate(events) if event["what"] == "reads"), default=len(events))
    for (lock, life), table in {(event["lock"], event["life"]): event for event in _of(events, "checked-rows")}.items():
        if late := _late_commit(events, table):
            found.append(late)
        # Each job stores one more than the highest total that it has read.
        totals = Counter((report, total) for report, total, _ in table["entries"] if total is not None)
        repeated = sorted(row for row, count in totals.items() if count > 1)
        found += [Finding("update-lost", lock, f"two transactions set the total of report {report} to {total}") for report, total in repeated[:1]]
        rows = {tuple(row) for row in table["entries"]}
        writes = [event for event in _of(events[:asked], "checked-write") if (event["lock"], event["life"]) == (lock, life)]
        absent = [write for write in writes if (write["report"], write["total"], write["epoch"]) not in rows]
        found += [Finding("write-lost", lock, f"a write under epoch {write['epoch']} was acknowledged, and the server does not have it", [write]) for write in absent[:1]]
    return found


def checked_takes(events: list[Event]) -> list[Finding]:
    """A lock with checked transactions issued an epoch twice, or no former owner tested it."""
    found: dict[str, Finding] = {}
    takes: dict[tuple[str, int], Event] = {}
    may_repeat = False
    for event in events:
        if event["what"] in ("restored", "recovered"):
            may_repeat = event.get("is_unaided", False)
        elif event["what"] == "checked-take":
            earlier = takes.setdefault((event["lock"], event["epoch"]), event)
            if earlier is not event and not (may_repeat and earlier["life"] < event["life"]):
                found.setdefault(event["lock"], Finding("epoch-repeated", event["lock"], f"epoch {event['epoch']} was issued twice", [earlier, event]))
    untested = {event["lock"] for event in _of(events, "checked-rows")} - {event["lock"] for event in _of(events, "checked-refused") if event["is_former_owner"]}
    is_long = len(_of(events, "step")) >= ENOUGH
    return [*found.values(), *(Finding("untried", lock, "no former owner of a key was refused") for lock in sorted(untested) if is_long)]


def checked_verdicts(events: list[Event]) -> list[Finding]:
    """A guard without triggers was called Enforced, or issued a claim that no library would check."""
    found: dict[tuple[str, str], Finding] = {}
    for at, event in enumerate(events):
        lock = event["boundary"].partition("-")[2] if event["what"] == "boundary" else event.get("lock", "")
        if event["what"] in ("status", "boundary") and lock in CHECKED_LOCKS and event["verdict"] == "Enforced":
            found.setdefault((lock, "verdict"), Finding("false-green", lock, "the verdict was Enforced, although a write without `enter` is admitted", [event]))
        elif event["what"] == "unchecked-take":
            rule = "false-green" if _verdicts(events, lock, at, at) == {"RiskAccepted"} else "unchecked-take"
            found.setdefault((lock, rule), Finding(rule, lock, f"{event['routine']} returned {event['claim']}, whose transactions would not be checked", [event]))
    return list(found.values())


def rollbacks(events: list[Event]) -> list[Finding]:
    """What the harness saw itself after a restart, a restore or a promotion. Or a boundary asked for a command that it should not need."""
    rules = {
        "load-failed": ("restore-broken", "the load of a dump reported: {why}"),
        "restore-unnoticed": ("restore-unnoticed", "the lock was {verdict}, and the operator neither waited for the restore nor recovered from it"),
        "voided-claim-admitted": ("stale-write", "the take of {claim} was repeated in another incarnation"),
        "old-ticket-accepted": ("superseded", "a ticket of another incarnation took a key as {claim}"),
        "hold-disturbed": ("hold-disturbed", "{claim} was still the owner, and was refused: {why}"),
    }
    found = [Finding(rules[event["what"]][0], event["lock"], rules[event["what"]][1].format(**event), [event]) for event in events if event["what"] in rules]

    asking = [event for event in _of(events, "boundary") if event["reason"] == "RecoveryRequired"]
    return found + [Finding("false-alarm", event["boundary"].partition("-")[2], f"{event['boundary']} asked for `fencedlock recover`", [event]) for event in asking[:1]]


def shared_table(events: list[Event]) -> list[Finding]:
    """The guard refused the web tier or kept a role from writing, or no worker tested it."""
    first = {event["lock"]: event for event in reversed(_of(events, "web-refused"))}
    found = [Finding("web-refused", lock, f"a write of the web tier was refused: {event['why']}", [event]) for lock, event in first.items()]
    for event in _of(events, "progress"):
        found += [Finding("kept-out", event["lock"], f"role {role} could not write for {PATIENCE:.0f} s after the last fault", [event]) for role in event["idle"]]
    if _key_logs(events) and len(_of(events, "step")) >= ENOUGH and not _of(events, "key-refused"):
        found.append(Finding("untried", KEYED_LOCK, "no former owner of a key was refused"))
    return found


def false_alarms(events: list[Event]) -> list[Finding]:
    """A lock reported a restore that did not happen. Where owners take the fence, a failover can lose a take that an operator has read."""
    alarms: dict[tuple[str, int], Event] = {}
    fell: set[tuple[str, int]] = set()
    still_lower: set[str] = set()
    period, is_restoring = 0, False
    for event in events:
        if event["what"] in ("restored", "recovered"):
            period, is_restoring = period + 1, event["what"] == "restored"
            fell |= {(lock, period) for lock in still_lower}
        elif event["what"] == "fence-fell" and event["lock"] in EXTERNAL:
            fell.add((event["lock"], period))
            still_lower.add(event["lock"])
        elif event["what"] == "fence-regained":
            still_lower.discard(event["lock"])
        elif event["what"] == "status" and event.get("reason") == "StateRolledBack" and not is_restoring:
            alarms.setdefault((event["lock"], period), event)
    return [Finding("false-alarm", key[0], "the lock reported StateRolledBack, and nothing was restored", [event]) for key, event in alarms.items() if key not in fell]


def false_rollbacks(events: list[Event]) -> list[Finding]:
    """An Event says that a fence was rolled back, before any fault that could have done that."""
    found: dict[str, Finding] = {}
    faults: set[object] = set()
    for event in events:
        if event["what"] == "restored":
            break
        if event["what"] == "step":
            faults |= {event.get("fault"), event.get("extra")}
        elif event["what"] == "announced" and event["reason"] in ("FenceRolledBack", "FailoverRecovered"):
            if faults.isdisjoint(ROLLS_BACK.get(event["boundary"].partition("-")[0], ())):
                says = f"an Event reported {event['reason']} for {event['boundary']}, whose server had lost nothing"
                found.setdefault(event["boundary"], Finding("false-alarm", event["lock"], says, [event]))
    return list(found.values())


def miscounted(events: list[Event]) -> list[Finding]:
    """The operators' Events report more refused writes than a PostgreSQL guard counted, or a status goes back to an earlier count.

    Events may be dropped, so fewer prove nothing.
    """
    found: dict[str, Finding] = {}
    counted: Counter[str] = Counter()
    for event in _of(events, "counter"):
        counted[event["boundary"]] += event["value"] - (event["before"] if event["value"] >= event["before"] else 0)
    reported: Counter[str] = Counter()
    may_reset = False
    # From the first reading of the servers on, a status may be missing: the run ends, or a server is restored.
    for event in itertools.takewhile(lambda event: event["what"] != "reads", events):
        may_reset |= event["what"] == "step" and not {event.get("fault"), event.get("extra")}.isdisjoint(RESETS_COUNTER)
        name, says = event.get("boundary", ""), ""
        if event["what"] == "announced" and event["reason"] == "WritesRefused":
            reported[name] += int(event["note"].split()[0])
            if reported[name] > counted[name]:
                says = f"Events report {reported[name]} refused writes for {name}, whose guard counted {counted[name]}"
        elif event["what"] == "counter" and event["value"] < event["before"] and not may_reset:
            says = f"the count of refused writes in the status of {name} went from {event['before']} back to {event['value']}"
        if says and name.startswith("pg-"):
            found.setdefault(name, Finding("miscounted", name.removeprefix("pg-"), says, [event]))
    return list(found.values())


def _while_quiet_is_due(events: list[Event]) -> list[Event]:
    """Overlapping leaders overwrite each other's statuses while a fault makes them disagree. So only their last seconds count, long after any fault."""
    if not _of(events, "leaders-overlap"):
        return events
    return events[max((at for at, event in enumerate(events) if event["what"] == "quiet-awaited"), default=len(events)) :]


def restless(events: list[Event]) -> list[Finding]:
    """Operators wrote one status again and again, or cannot agree on what it says."""
    events = _while_quiet_is_due(events)
    found = []
    verdicts: dict[str, object] = {}
    changes: dict[str, list[float]] = defaultdict(list)
    for event in events:
        name = event.get("boundary") if event["what"] == "boundary" else event["lock"] if event["what"] == "status" else None
        if name and verdicts.get(name) != event["verdict"]:
            verdicts[name] = event["verdict"]
            changes[name] = [at for at in changes[name] if event["at"] - at < 10] + [event["at"]]
            if len(changes[name]) == CHANGES:
                found.append(Finding("restless", name.partition("-")[2] or name, f"the verdict of {name} changed {CHANGES} times within ten seconds", [event]))
    return found + [
        Finding("restless", event["status"], f"the status of {event['status']} was written {event['count']} times within ten seconds", [event])
        for event in _of(events, "versions")
        if event["count"] > RESTLESS
    ]


def growth(events: list[Event]) -> dict[str, list[int]]:
    """Memory (MiB) and connections of the operator that lived longest: in the first third of its life, and in the last.

    Each figure is a lower quartile. Examinations and faults double the connections for seconds, whereas a leak raises the quiet level too.
    """
    lives = Counter(event["pid"] for event in _of(events, "operator"))
    if not lives:
        return {}
    sizes = [event for event in _of(events, "operator") if event["pid"] == lives.most_common(1)[0][0]]
    third = max(1, len(sizes) // 3)
    return {key: [sorted(event[key] for event in part)[third // 4] for part in (sizes[:third], sizes[-third:])] for key in ("memory", "connections")}


def grown(events: list[Event]) -> list[Finding]:
    """The operator takes more and more. In a short run, the first third of its life is only its start."""
    if len(_of(events, "step")) < ENOUGH:
        return []
    return [
        Finding("grown", "", f"the operator's {what} grew from {first} to {last}")
        for what, (first, last) in growth(events).items()
        if last > first * GROWTH + 10
    ]
