"""python -m campaign run --seed N --steps M   |   check HISTORY   |   figures HISTORY..."""

import argparse
import json
import signal
import sys
import threading
import time
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path

from campaign.checker import Finding, check
from campaign.defects import FAULT_OF, LOCK_OF, NEEDS_OPEN_WRITE, PROGRAM, WORLD
from campaign.history import Event, History, read
from campaign.report import figures, tell
from campaign.routine import Routine
from campaign.routine_checker import check_routine
from campaign.schedule import (
    ALL_LOCKS,
    CHECKED_LOCKS,
    CONTROLLER_LOCK,
    EXTRA_FAULTS,
    FAULTS,
    LOCKS,
    NEEDS,
    OPERATIONS,
    OWNERS,
    PATRONI_FAULTS,
    ROLLBACKS,
    SLOW_FAULTS,
    routine_schedule,
    schedule,
)
from campaign.world import ROOT, Release, World

CALM = 50
"""After so many steps all faults end, and each lock's owner has to write."""

UPGRADE = 15
"""With this step the present program replaces the last release."""

COPY = 50
"""After so many steps the copies are renewed that a restore brings back."""

INCONCLUSIVE = ("violated", "false-alarm", "miscounted", "restless", "untried", "campaign-broken")
"""Findings that do not count as detecting a defect: the product's own reports, and gaps in the run."""


def missing(expected: Iterable[str], findings: list[Finding]) -> list[str]:
    """The expected findings, as LOCK:RULE, that did not occur. Whether a stale write is also `false-green` depends on the moment."""
    found = {f"{finding.lock}:{finding.rule}" for finding in findings}
    return sorted(set(expected) - found - {name.replace("false-green", "stale-write") for name in found})


def findings_of(events: list[Event]) -> list[Finding]:
    """The findings of all rules."""
    return check(events) + check_routine(events)


def judge(path: Path, expected: Iterable[str] = ()) -> int:
    """Checks a history, and prints the report. It passes if it has every expected finding, or if none is expected and it has none."""
    events = read(path)
    findings = findings_of(events)
    print(tell(events, findings))
    if expected:
        absent = missing(expected, findings)
        print(f"\nexpected, but not found: {', '.join(absent)}; the history is {path}" if absent else f"\nfound as expected: {', '.join(expected)}")
        return 1 if absent else 0
    if findings:
        print(f"\nseed {events[0]['seed']}: {len(findings)} findings; the whole history is {path}, and the logs are beside it", file=sys.stderr)
    return 1 if findings else 0


def locks_of(arguments: argparse.Namespace) -> tuple[str, ...]:
    """The locks of a run."""
    if arguments.routine:
        return arguments.locks or ALL_LOCKS + CHECKED_LOCKS
    if arguments.locks or arguments.all:
        return arguments.locks or ALL_LOCKS
    if arguments.defect in LOCK_OF:
        return *LOCKS, LOCK_OF[arguments.defect]
    return LOCKS if arguments.upgrade_from or arguments.defect in FAULT_OF else (*LOCKS, CONTROLLER_LOCK)


def names(known: Iterable[str], text: str) -> tuple[str, ...]:
    """Parses a list with commas."""
    given = tuple(text.split(","))
    if unknown := [name for name in given if name not in known]:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is none of {', '.join(known)}")
    return given


def inject_faults(world: World, arguments: argparse.Namespace) -> None:
    """Carries out a schedule of faults."""
    for step in schedule(arguments.seed, arguments.steps, arguments.all, world.all_locks, arguments.faults):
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
        # The next takeover would hide an owner whom a slow fault has left blocked.
        is_slow = step.extra in (*SLOW_FAULTS, *ROLLBACKS, *PATRONI_FAULTS)
        if step.number % CALM == 0 or step.number == arguments.steps or is_slow or arguments.defect and step.number % 25 == 0:
            world.calm()
            if arguments.defect and not arguments.expect:
                world.write_down()
                if any(finding.rule not in INCONCLUSIVE for finding in check(read(world.logs / "history.jsonl"))):
                    print(f"{arguments.defect}: found within {step.number} steps")
                    break
        if step.number % COPY == 0:
            world.copy()


def run_operations(world: World, arguments: argparse.Namespace) -> None:
    """Carries out a schedule of routine operations."""
    routine = Routine(world)
    for step in routine_schedule(arguments.seed, arguments.steps, arguments.operations):
        routine.carry_out(step)
        if step.number % CALM == 0 and not routine.has_idle_jobs:
            world.calm()

    routine.resume_jobs()
    if not arguments.expect:
        world.calm()


def run(arguments: argparse.Namespace) -> int:
    """Runs one seed."""
    locks = tuple(dict.fromkeys(locks_of(arguments)))
    for fault in arguments.faults:
        if not set(NEEDS.get(fault, locks)) & set(locks):
            raise SystemExit(f"the fault {fault} needs lock {' or '.join(NEEDS[fault])}: add it to --locks")
    has_patroni = not set(PATRONI_FAULTS).isdisjoint(arguments.faults)
    if has_patroni and (others := set(arguments.faults) - {*PATRONI_FAULTS, *OWNERS}):
        raise SystemExit(f"the fault {others.pop()} cannot be injected under Patroni: run it without reuse-timeline")
    present = Release(arguments.binary, ROOT / "charts/fencedlock")
    # The path of the dynamic loader is among the program headers, at the start of the file.
    if not arguments.routine and "jump-clock" in (arguments.faults or FAULTS) and b"/ld-" not in present.program.read_bytes()[:4096]:
        raise SystemExit(f"{present.program} is static, so its clock cannot be changed: use the binary of `cargo build --release`, or --faults without jump-clock")
    logs: Path = arguments.logs or ROOT / f".cache/campaign/{arguments.seed}"
    logs.mkdir(parents=True, exist_ok=True)
    for old in logs.iterdir():
        old.unlink()
    history = History(logs / "history.jsonl", "campaign")
    history.add("seed", seed=arguments.seed, steps=arguments.steps, is_routine=arguments.routine)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    threading.excepthook = lambda failure: history.add_failure("", failure.exc_value)
    world = World(logs, present, history, arguments.defect, arguments.upgrade_from, locks, arguments.routine)
    try:
        world.begin(has_web=arguments.all or arguments.routine or arguments.defect == "web-named-like-owner", has_patroni=has_patroni or arguments.routine)
        (run_operations if arguments.routine else inject_faults)(world, arguments)
        if not arguments.expect:
            world.settle()
        else:
            history.add("end")
        world.close()
    finally:
        # The threads that still run are about to lose their servers and files.
        threading.excepthook = lambda _: None
        world.end()
    return judge(logs / "history.jsonl", arguments.expect)


def main() -> int:
    """Reads the command line."""

    def release(folder: str) -> Release:
        return Release.of(Path(folder).resolve())

    parser = argparse.ArgumentParser(prog="campaign")
    commands = parser.add_subparsers(required=True, dest="command")
    one = commands.add_parser("run", help="run a world, and check its history")
    one.add_argument("--seed", type=int, default=1)
    one.add_argument("--steps", type=int, default=100)
    one.add_argument("--binary", type=Path, required=True, help="the program fencedlock")
    scope = one.add_mutually_exclusive_group()
    scope.add_argument("--all", action="store_true", help="add every optional web tier and fault, and the locks e to i")
    scope.add_argument("--upgrade-from", type=release, help="begin with what hack/setup/older-release.sh prints, and upgrade while owners change")
    scope.add_argument("--routine", action="store_true", help="run routine operations instead of faults, with every lock")
    one.add_argument("--operations", type=partial(names, OPERATIONS), default=(), help="with --routine, run only these operations, in turn")
    one.add_argument("--locks", type=partial(names, ALL_LOCKS + CHECKED_LOCKS), default=(), help="run only these locks, such as d,i")
    faults = [fault for fault in FAULTS | EXTRA_FAULTS | SLOW_FAULTS | dict.fromkeys(PATRONI_FAULTS) if fault]
    one.add_argument("--faults", type=partial(names, faults), default=(), help="inject only these faults, in turn")
    one.add_argument("--expect", nargs="+", default=(), metavar="LOCK:RULE", help="pass only if each of these is found")
    one.add_argument("--logs", type=Path, help="a folder for the history and the logs")
    one.add_argument("--defect", default="", choices=["", *PROGRAM, *WORLD], help="a defect to find")
    other = commands.add_parser("check", help="check a history that exists")
    other.add_argument("history", type=Path)
    several = commands.add_parser("figures", help="print what several histories came to, as benches/results/campaign.json has it")
    several.add_argument("histories", type=Path, nargs="+")
    arguments = parser.parse_args()
    if arguments.command == "figures":
        histories = [read(path) for path in arguments.histories]
        print(json.dumps([figures(events) | {"findings": len(findings_of(events))} for events in histories], indent=1))
        return 0
    return judge(arguments.history) if arguments.command == "check" else run(arguments)


if __name__ == "__main__":
    sys.exit(main())
