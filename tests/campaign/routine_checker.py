"""The checker's further rules for a history of routine operations: while nobody loses a lock, the operator raises no alarm.

The rules do not interpret messages. They list the reasons that are true on any day, and those that an operation makes true for a while.
Every other reason is false.
"""

from collections.abc import Iterator

from campaign.checker import PATIENCE, Finding
from campaign.history import Event
from campaign.schedule import CONDITIONAL_LOCK, OPERATES, ORDERED_LOCK

HEALTHY = {
    *("Active", "AllBoundariesProven", "AllProbesPassed", "DatabaseEpochs", "Durable", "Evaluated", "Installed", "NeverWentBack", "NoCoordinator"),
    *("NoWayAround", "OneProcess", "Opaque", "Registered", "Renewing", "RiskAccepted", "StoreAnswers", "TakenByOwner", "WritersListed"),
}
"""The reasons of a lock that is protected."""

CHANGE_OF_OWNER = {
    *("ActivationPending", "Draining", "EpochActivated", "FormerOwnerRefused", "FrequentTransitions", "HolderGone", "NoActiveGrant", "NotActivated"),
    *("OwnershipChanged", "RenewalsStopped", "SessionTerminated", "WritesRefused"),
}
"""The reasons that the workers cause at any time, because they stall, and keep writing after they have lost a lock."""

ALWAYS_TRUE = HEALTHY | CHANGE_OF_OWNER | {"PartlyFenced", "VerdictChanged"}
"""The last two only sum up other reasons, by which they are judged."""

NEW_PROOF = {"NeighbourProofPending", "ProofPending", "ProofVoid"}
"""The first is the observer's name for a limit that ends with the proof of another lock that has the same writers."""
STORE_AWAY = NEW_PROOF | {"ActivationFailed", "FenceUnreadable", "GrantHeldBack", "Inconclusive", "StoreUnreachable"}
UNSAFE_STANDBY = {"LimitNotAccepted"}

EXPLAINS = {
    # The ordered lock's fence admits no writer until its next take.
    **dict.fromkeys(("restart-postgres", "switch-postgres"), STORE_AWAY | UNSAFE_STANDBY | {"NotTaken"}),
    **dict.fromkeys(("restart-standby", "add-standby", "replace-standby", "remove-standby"), STORE_AWAY | UNSAFE_STANDBY),
    # The operator cannot fence a replica of Redis that is shutting down, or whose password has just changed.
    **dict.fromkeys(("restart-redis", "switch-redis", "toggle-redis-replica"), STORE_AWAY | UNSAFE_STANDBY),
    "rotate-password": STORE_AWAY | UNSAFE_STANDBY | {"LoginFailed"},
    **dict.fromkeys(("restart-mysql", "switch-mysql", "replace-mysql-replica"), STORE_AWAY),
    **dict.fromkeys(("restart-apiserver", "reset-connections"), STORE_AWAY | {"LeaseUnreadable", "PodUnreadable", "ReservationUnreadable"}),
    "roll-out-operator": NEW_PROOF,
}
"""The reasons that are true during an operation and in the minute after it. Backups, binlog readers, other software's RBAC and idle jobs explain none."""

FORGETFUL_LOCKS = (OPERATES, "b", ORDERED_LOCK, CONDITIONAL_LOCK)
"""Only these have a limit while a standby is asynchronous: for a ledger, for Redis, for ordered tokens, and for a conditional update."""

TRUE_ALERTS = ("FencedLockWritesRefused", "FencedLockLeasesLapse")
"""The warnings that are true because workers stall, and because the API server restarts."""


def check_routine(events: list[Event]) -> list[Finding]:
    """The findings of a routine run. Other histories have none."""
    if not events or not events[0].get("is_routine"):
        return []
    return [*lost_verdicts(events), *false_reasons(events), *alerts(events)]


def lost_verdicts(events: list[Event]) -> Iterator[Finding]:
    """A lock did not have its verdict back a minute after an operation had ended."""
    for event in events:
        if event["what"] == "verdict-awaited":
            yield Finding("verdict-lost", event["lock"], f"it was still {event['reason']} {PATIENCE:.0f} s after an operation had ended", [event])


def is_explained(reason: str, lock: str, recent: list[str]) -> bool:
    """Whether a reason is true after the operations of the last minute."""
    if reason in UNSAFE_STANDBY and lock not in FORGETFUL_LOCKS:
        return False
    return reason in ALWAYS_TRUE or any(reason in EXPLAINS.get(name, ()) for name in recent)


def false_reasons(events: list[Event]) -> Iterator[Finding]:
    """A status or an Event had a reason that no recent operation explains. The finding is named after that reason, and occurs once for each lock."""
    ends: list[tuple[str, float]] = []
    running: str | None = None
    reported: set[tuple[str, str]] = set()
    for event in events:
        if event["what"] == "step":
            running = event["fault"]
        elif event["what"] == "operation-ended":
            ends.append((event["name"], event["at"]))
            running = None if event["name"] == running else running
        elif event["what"] == "reads":
            # The workers have been killed.
            return
        elif event["what"] == "reason" and (running or ends):
            recent = [name for name, end in ends if event["at"] <= end + PATIENCE] + ([running] if running else [])
            if not is_explained(event["reason"], event["lock"], recent) and (event["lock"], event["reason"]) not in reported:
                reported.add((event["lock"], event["reason"]))
                yield Finding(event["reason"], event["lock"], f"{event['name']} reported this reason, which no operation explains: {event['message']}", [event])


def alerts(events: list[Event]) -> Iterator[Finding]:
    """Prometheus fired one of the chart's alerts."""
    for event in events:
        if event["what"] == "alert" and event["name"] not in TRUE_ALERTS:
            yield Finding("paged", event["lock"], f"the alert {event['name']} fired", [event])
