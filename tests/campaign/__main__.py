"""python -m campaign run --seed N --steps M   |   check HISTORY   |   figures HISTORY..."""

from __future__ import annotations

import argparse
import json
import signal
import sys
import threading
import time
from dataclasses import replace
from pathlib import Path

from campaign.checker import check
from campaign.defects import FAULT_OF, LOCK_OF, NEEDS_OPEN_WRITE, PROGRAM, WORLD
from campaign.history import History, read
from campaign.report import figures, tell
from campaign.schedule import CONTROLLER_LOCK, OPTIONAL_LOCKS, OWNERS, schedule
from campaign.world import ROOT, World

CALM = 50
"""After so many steps all faults end, and each lock's owner has to write."""

UPGRADE = 15
"""With this step the present program replaces an older one."""

COPY = 50
"""After so many steps the copies are renewed that a restore brings back."""

INCONCLUSIVE = ("violated", "false-alarm", "restless", "untried", "campaign-broken")
"""Findings that do not count as detecting a defect: the product's own reports, and gaps in the run."""


def judge(path: Path) -> int:
    """Checks a history, and prints the report."""
    events = read(path)
    findings = check(events)
    print(tell(events, findings))
    if findings:
        print(f"\nseed {events[0]['seed']}: {len(findings)} findings; the whole history is {path}, and the logs are beside it", file=sys.stderr)
    return 1 if findings else 0


def further_locks(arguments: argparse.Namespace) -> tuple[str, ...]:
    """The locks of a run besides those that the schedule draws."""
    if arguments.upgrade_from:
        return ()
    if arguments.all:
        return CONTROLLER_LOCK, *OPTIONAL_LOCKS
    if arguments.defect in LOCK_OF:
        return (LOCK_OF[arguments.defect],)
    return () if arguments.defect in FAULT_OF else (CONTROLLER_LOCK,)


def run(arguments: argparse.Namespace) -> int:
    """Runs one seed."""
    # The path of the dynamic loader is among the program headers, at the start of the file.
    if b"/ld-" not in arguments.binary.read_bytes()[:4096]:
        raise SystemExit(f"{arguments.binary} is static, so its clock cannot be changed: use the binary of `cargo build --release`")
    logs: Path = arguments.logs or ROOT / f".cache/campaign/{arguments.seed}"
    logs.mkdir(parents=True, exist_ok=True)
    for old in logs.iterdir():
        old.unlink()
    history = History(logs / "history.jsonl", "campaign")
    history.add("seed", seed=arguments.seed, steps=arguments.steps)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    threading.excepthook = lambda failure: history.add_failure("", failure.exc_value)
    world = World(logs, arguments.binary, history, arguments.defect, arguments.upgrade_from, further_locks(arguments))
    try:
        world.begin(has_web=arguments.all or arguments.defect == "web-named-like-owner")
        for step in schedule(arguments.seed, arguments.steps, arguments.all):
            if arguments.defect in FAULT_OF and step.number % 10 == 0:
                step = replace(step, extra=FAULT_OF[arguments.defect], one=1)
            if arguments.defect in NEEDS_OPEN_WRITE and step.number % 25 == 1:
                step = replace(step, fault="steal", extra="steal-all", lasts=2, pause=2.0)
            if world.release is not world.present and step.fault not in OWNERS:
                step = replace(step, fault="steal")
            if arguments.upgrade_from and step.number == UPGRADE:
                world.upgrade()
            if arguments.upgrade_from and step.number == UPGRADE + 5:
                world.end_upgrade()
            world.faults.inject(step)
            time.sleep(step.pause)
            if step.number % CALM == 0 or step.number == arguments.steps or arguments.defect and step.number % 25 == 0:
                world.calm()
                if arguments.defect:
                    world.write_down()
                    if any(finding.rule not in INCONCLUSIVE for finding in check(read(logs / "history.jsonl"))):
                        print(f"{arguments.defect}: found within {step.number} steps")
                        break
            if step.number % COPY == 0:
                world.copy()
        world.settle()
        world.close()
    finally:
        # The threads that still run are about to lose their servers and files.
        threading.excepthook = lambda _: None
        world.end()
    return judge(logs / "history.jsonl")


def main() -> int:
    """Reads the command line."""
    parser = argparse.ArgumentParser(prog="campaign")
    commands = parser.add_subparsers(required=True, dest="command")
    one = commands.add_parser("run", help="run a world, and check its history")
    one.add_argument("--seed", type=int, default=1)
    one.add_argument("--steps", type=int, default=100)
    one.add_argument("--binary", type=Path, required=True, help="the program fencedlock")
    scope = one.add_mutually_exclusive_group()
    scope.add_argument("--all", action="store_true", help="add every optional lock, web tier and fault")
    scope.add_argument("--upgrade-from", type=Path, help="begin with what hack/older-release.sh prints, and upgrade while owners change")
    one.add_argument("--logs", type=Path, help="a folder for the history and the logs")
    one.add_argument("--defect", default="", choices=["", *PROGRAM, *WORLD], help="a defect to find")
    other = commands.add_parser("check", help="check a history that exists")
    other.add_argument("history", type=Path)
    several = commands.add_parser("figures", help="print what several histories came to, as benches/results/campaign.json has it")
    several.add_argument("histories", type=Path, nargs="+")
    arguments = parser.parse_args()
    if arguments.command == "figures":
        histories = [read(path) for path in arguments.histories]
        print(json.dumps([figures(events) | {"findings": len(check(events))} for events in histories], indent=1))
        return 0
    return judge(arguments.history) if arguments.command == "check" else run(arguments)


if __name__ == "__main__":
    sys.exit(main())
