"""The command line. hack/test/differential.sh provides what it needs."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import threading
from collections import Counter
from collections.abc import Collection
from contextlib import ExitStack
from pathlib import Path

from differential.cluster import Cluster
from differential.compare import Effect
from differential.defects import PROGRAM, SETUP
from differential.explorer import CAUSES, Explorer, Finding, causes
from differential.history import generate
from differential.mysql import MySql
from differential.postgres import Postgres
from differential.store import ROOT, Store

STORES: dict[str, type[Postgres | MySql]] = {"postgres": Postgres, "mysql": MySql}


def could_become(finding: Finding, names: Collection[str]) -> bool:
    """Whether shrinking, which can only remove causes, could give a finding one of these names."""
    wanted = (name.split("-after-") for name in names)
    return any(effect == finding.difference.effect and set(needed) <= set(causes(finding.result.steps)) for effect, *needed in wanted)


def explore(cluster: Cluster, store: Store, arguments: argparse.Namespace) -> bool:
    """Plays the seeds on one store, and prints the findings. Returns whether the store has passed."""
    explorer, missing, counts, shown = Explorer(cluster, store), set(arguments.expect), Counter[str](), set[Effect]()
    for seed in arguments.seeds:
        setup, steps = generate(seed, arguments.steps, store.dialect)
        result = explorer.play(setup, steps)
        counts += result.counts + Counter(histories=1)
        title = f"{store.name}, seed {seed} ({setup})"
        (arguments.logs / f"{store.name}-{seed}.txt").write_text("\n".join([title, *result.transcript, ""]))
        print(f"{title}: {', '.join(difference.effect for difference in result.differences) or 'no difference'}", flush=True)
        for finding in (Finding(difference, result) for difference in result.differences):
            print("\n".join(f"  ! {line}" for line in finding.difference.details), flush=True)
            # Shrinking takes minutes, so a fault that many seeds show is shrunk once.
            if could_become(finding, missing) if arguments.expect else finding.difference.effect not in shown:
                shortest = explorer.shrink(setup, finding, arguments.shrink_seconds)
                print(f"\n{title}: {shortest.name}\n{shortest}\n", flush=True)
                missing.discard(shortest.name)
            shown.add(finding.difference.effect)
        if arguments.expect and not missing:
            break
    print(f"{store.name}: {', '.join(f'{count} {name}' for name, count in sorted(counts.items()))}")
    if arguments.expect:
        print(f"{store.name}: expected, but not found: {', '.join(sorted(missing))}" if missing else f"{store.name}: found {', '.join(arguments.expect)}")
    return not missing if arguments.expect else not shown


def run(arguments: argparse.Namespace, folder: Path) -> bool:
    """Starts the servers, and explores the stores side by side, because each mostly waits for the operator."""
    passed: list[bool] = []

    def explore_store(store: Store) -> None:
        passed.append(explore(cluster, store, arguments))

    with ExitStack() as stack:
        stores = [STORES[name](folder, arguments.logs) for name in dict.fromkeys(arguments.stores)]
        for store in stores:
            stack.callback(store.stop)
            store.start()
        cluster = Cluster(arguments.binary, arguments.defect, folder, arguments.logs)
        stack.callback(cluster.stop)
        cluster.start()
        # After an interruption, the threads lose their servers. That is no news.
        stack.callback(setattr, threading, "excepthook", lambda _: None)
        threads = [threading.Thread(target=explore_store, args=[store], name=store.name, daemon=True) for store in stores]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    return passed == [True] * len(stores)


def seeds(text: str) -> list[int]:
    """Parses a list such as `3,10-12`."""
    ranges = (part.partition("-") for part in text.split(","))
    numbers = [seed for first, _, last in ranges for seed in range(int(first), int(last or first) + 1)]
    if not numbers:
        raise argparse.ArgumentTypeError(f"{text} has no seed: put the lower number first")
    return numbers


def finding_name(text: str) -> str:
    """Checks the name of a finding."""
    effect, *needed = text.split("-after-")
    if effect not in list(Effect) or not set(needed) <= set(CAUSES):
        raise argparse.ArgumentTypeError(f"use one of {', '.join(Effect)}, optionally followed by -after-{' or -after-'.join(CAUSES)}")
    return text


def main() -> int:
    """Runs the suite."""
    description = "Compares guarded with unguarded databases. See tests/differential/README.md."
    parser = argparse.ArgumentParser(prog="hack/test/differential.sh", description=description)
    parser.add_argument("--binary", type=Path, required=True, help="the fencedlock binary; the script passes the debug build")
    parser.add_argument("--defect", default="", choices=["", *PROGRAM, *SETUP], help="a defect to inject; needs --stores mysql")
    parser.add_argument("--stores", nargs="+", choices=STORES, default=list(STORES), help="mysql is MariaDB, unless MYSQL_SERVER names a server")
    parser.add_argument("--seeds", type=seeds, default="1-4", help="such as 7 or 3,10-12; each seed is one history")
    parser.add_argument("--steps", type=int, default=300, help="the length of each history")
    parser.add_argument("--shrink-seconds", type=float, default=300, help="the time limit for shrinking one history")
    parser.add_argument("--expect", nargs="+", type=finding_name, default=[], metavar="FINDING", help="pass only if each of these is found")
    parser.add_argument("--logs", type=Path, default=ROOT / "target/differential", help="the folder for the histories and the servers' logs")
    arguments = parser.parse_args()
    arguments.logs.mkdir(parents=True, exist_ok=True)
    (arguments.logs / "operator.log").unlink(missing_ok=True)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    # Commits and DDL are much faster in memory. PostgreSQL may run as another user, who has to reach its files.
    folder = Path(tempfile.mkdtemp(prefix="fencedlock-differential.", dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None))
    folder.chmod(0o755)
    try:
        has_passed = run(arguments, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    if not has_passed:
        print(f"differential: failed. Repeat one history with --stores and --seeds. The histories and logs are in {arguments.logs}", file=sys.stderr)
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
