"""The checker's further rules for a history of routine operations: while nobody loses a lock, the operator raises no alarm.

The rules do not interpret messages. They list the reasons that are true on any day, and those that an operation makes true for a while.
Every other reason is false.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from campaign.checker import PATIENCE, Finding
from campaign.history import Event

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

NEW_PROOF = {"ProofPending", "ProofVoid"}
STORE_AWAY = NEW_PROOF | {"ActivationFailed", "FenceUnreadable", "GrantHeldBack", "Inconclusive", "StoreUnreachable"}
RECOVERY = {"FailoverRecovered", "NotTaken"}
UNSAFE_STANDBY = {"LimitNotAccepted"}

EXPLAINS = {
    **dict.fromkeys(("restart-postgres", "switch-postgres"), STORE_AWAY | UNSAFE_STANDBY),
    **dict.fromkeys(("restart-standby", "add-standby", "replace-standby", "remove-standby"), STORE_AWAY | UNSAFE_STANDBY),
    # The operator cannot fence a replica of Redis that is shutting down, or whose password has just changed.
    **dict.fromkeys(("restart-redis", "switch-redis", "toggle-redis-replica"), STORE_AWAY | UNSAFE_STANDBY),
    "rotate-password": STORE_AWAY | UNSAFE_STANDBY | {"LoginFailed"},
    **dict.fromkeys(("restart-mysql", "replace-mysql-replica"), STORE_AWAY),
    # This replica's commits are not awaited for long, so it may lack some.
    "switch-mysql": STORE_AWAY | RECOVERY,
    **dict.fromkeys(("restart-apiserver", "reset-connections"), STORE_AWAY | {"LeaseUnreadable", "PodUnreadable", "ReservationUnreadable"}),
    # A new process has no position with which to compare the next primary.
    "roll-out-operator": NEW_PROOF | RECOVERY,
}
"""The reasons that are true during an operation and in the minute after it. Backups, binlog readers, other software's RBAC and idle jobs explain none."""


def check_routine(events: list[Event]) -> list[Finding]:
    """The findings of a routine run. Other histories have none."""
    if not events or not events[0].get("is_routine"):
        return []
    return [*lost_verdicts(events), *false_reasons(events), *critical_alerts(events)]


def lost_verdicts(events: list[Event]) -> Iterator[Finding]:
    """A lock did not have its verdict back a minute after an operation had ended."""
    for event in events:
        if event["what"] == "verdict-awaited":
            yield Finding("verdict-lost", event["lock"], f"it was still {event['reason']} {PATIENCE:.0f} s after an operation had ended", [event])


def false_reasons(events: list[Event]) -> Iterator[Finding]:
    """A status or an Event had a reason that no recent operation explains. The finding is named after that reason, and occurs once for each lock."""
    explained_until: dict[str, float] = {}
    reported: set[tuple[str, str]] = set()
    for event in events:
        if event["what"] == "step":
            explained_until[event["fault"]] = math.inf
        elif event["what"] == "operation-ended":
            explained_until[event["name"]] = event["at"] + PATIENCE
        elif event["what"] == "reads":
            # The workers have been killed.
            return
        elif event["what"] == "reason" and explained_until:
            recent = [name for name, end in explained_until.items() if event["at"] <= end]
            is_true = event["reason"] in ALWAYS_TRUE or any(event["reason"] in EXPLAINS.get(name, ()) for name in recent)
            if not is_true and (event["lock"], event["reason"]) not in reported:
                reported.add((event["lock"], event["reason"]))
                yield Finding(event["reason"], event["lock"], f"{event['name']} reported this reason, which no operation explains: {event['message']}", [event])


def critical_alerts(events: list[Event]) -> Iterator[Finding]:
    """Prometheus fired one of the chart's critical alerts."""
    for event in events:
        if event["what"] == "alert" and event["severity"] == "critical":
            yield Finding("paged", event["lock"], f"the critical alert {event['name']} fired", [event])
