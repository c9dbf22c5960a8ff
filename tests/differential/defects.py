"""Defects that the suite must find in MariaDB: `--defect NAME`. Each one is in the guard or in its set-up, so the real servers show the fault."""

from collections.abc import Iterable

from campaign.defects import MYSQL_CLAIM_IS_FRESH, Patches

from differential.store import GUARDED

PROGRAM: dict[str, Patches] = {"fresh-claim-ignored": [(MYSQL_CLAIM_IS_FRESH, "false")]}
"""The defects that are patched into a copy of the binary."""

SETUP = {
    "replicas-not-prepared": "the administrator accepts the side effect FilteredReplicas without preparing the replicas",
    "role-withheld": "the operator lacks the guard's role, so its triggers run as its own login",
    "trigger-granted-per-table": "the guard's role has TRIGGER on each table, instead of on their schema",
}
"""The defects in what the administrator does."""


def alter_script(script: str, defect: str, login: str, tables: Iterable[str]) -> str:
    """The output of `fencedlock guard print`, with a defect if that concerns it."""
    match defect:
        case "role-withheld":
            old, new = f"grant fencedlock_guard to `{login}`@`%`;", "do 0;"
        case "trigger-granted-per-table":
            old = f"grant trigger on `{GUARDED}`.* to fencedlock_guard;"
            new = " ".join(old.replace("*", table) for table in tables)
        case _:
            return script

    if old not in script:
        raise RuntimeError(f"the script has no {old!r}: adapt the defect {defect}")
    return script.replace(old, new)
