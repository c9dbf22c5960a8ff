"""What a campaign came to, for a person: figures, and each finding with the part of the history that shows it."""

import json
import re
from collections import Counter

from campaign.checker import Finding, growth
from campaign.history import Event

LINES = 40
SHOWN = 5


def figures(events: list[Event]) -> dict[str, object]:
    """What was done."""
    accepted = sum(run[1] - run[0] + 1 for event in events if event["what"] == "accepted" for run in event["runs"])
    steps = [event for event in events if event["what"] == "step"]
    faults = Counter(fault for step in steps for fault in (step["fault"], step.get("extra")) if fault)
    return {
        "seed": events[0]["seed"],
        "steps": len(steps),
        "faults": dict(sorted(faults.items())),
        "grants": len({(event["lock"], event["epoch"]) for event in events if event["what"] == "granted"}),
        "writesAccepted": accepted,
        "staleWritesRefused": sum(event["count"] for event in events if event["what"] == "refused"),
        "keyTakes": sum(event["what"] in ("key-taken", "took", "checked-take") for event in events),
        "keyRefusals": dict(sorted(Counter(event["sqlstate"] for event in events if event["what"] == "key-refused").items())),
        "checkedTransactions": {what: sum(event["what"] == f"checked-{what}" for event in events) for what in ("write", "refused")},
        "oldSnapshotsRefused": sum(event["what"] == "snapshot-refused" for event in events),
        "migrations": sum(event["what"] == "migrated" for event in events),
        "operator": growth(events),
        "statusWritesIn10s": max((event["count"] for event in events if event["what"] == "versions"), default=0),
    }


def _line(event: Event) -> str:
    if event["what"] == "status":
        grant = event.get("grant") or {}
        says = f"{event['verdict']} ({event.get('reason')}), epoch {event['epoch']}, {grant.get('state', 'no grant')} {grant.get('epoch', '')} {grant.get('holder', '')}"
    else:
        left_out = ("at", "by", "what", "boundary", "life", "runs", "entries", *(() if event["what"] == "step" else ("lock",)))
        says = " ".join(f"{key}={value}" for key, value in event.items() if key not in left_out)
    # The end of a name is a hash where its owner has a password.
    by, says = (re.sub(r"_[0-9a-f]{64}", "", text) for text in (event["by"], says))
    return f"  {event['at']:>10.3f}  {by:<9} {event['what']:<12} {says}"


def shortened(events: list[Event], finding: Finding) -> str:
    """What happened to the lock around the evidence, with the faults."""
    places = {event.get("boundary") for event in finding.evidence} - {None}

    def is_about(event: Event) -> bool:
        if event["what"] in ("step", "calm", "restored", "recovered"):
            return True
        is_there = not places or event.get("boundary") in (None, *places)
        return event.get("lock") == finding.lock and is_there and event["what"] not in ("failed", "accepted", "early", "reason")

    about = [event for event in events if is_about(event) or any(event is one for one in finding.evidence)]
    at = [at for at, event in enumerate(about) if any(event is one for one in finding.evidence)] or [len(about)]
    return "\n".join(_line(event) for event in about[max(0, at[0] - LINES // 2) : at[-1] + LINES // 2])


def tell(events: list[Event], findings: list[Finding]) -> str:
    """The whole report."""
    parts = [json.dumps(figures(events), indent=2)]
    # One of each kind first, so that a frequent finding hides no other.
    firsts = list({(finding.lock, finding.rule): finding for finding in reversed(findings)}.values())[::-1]
    shown = firsts + [finding for finding in findings if finding not in firsts][: max(0, SHOWN - len(firsts))]
    for finding in shown:
        parts.append(f"\nFOUND {finding.rule}, lock {finding.lock}: {finding.says}\n{shortened(events, finding)}")
    if len(findings) > len(shown):
        parts.append(f"\n{len(findings)} findings in all: {dict(Counter(finding.rule for finding in findings))}")
    return "\n".join(parts)
