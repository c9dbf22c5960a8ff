"""Migrations of guarded PostgreSQL tables, as docs/postgres.md describes them."""

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from campaign import conditional, keyed, ordered
from campaign.checker import PATIENCE
from campaign.history import History
from campaign.kube import path_of
from campaign.process import Timeout, until
from campaign.schedule import CONDITIONAL_LOCK, KEYED_LOCK, ORDERED_LOCK, Step

if TYPE_CHECKING:
    from campaign.world import World

ATTEMPTS = 8
THREAD = "migration"

SCHEMA_CHANGES = (
    "alter table {0} drop column if exists note, add column note text",
    # A volatile default makes the server rewrite the table.
    "alter table {0} drop column if exists note, add column note float8 default random()",
    "reindex table {0}",
)

SWAP = """
drop table if exists retired_{0};
lock table {0};
create table copy_{0} (like {0} including all);
insert into copy_{0} select * from {0};
grant select, insert, update, delete on copy_{0} to ledger_app;
revoke all on {0} from ledger_app;
alter table {0} rename to retired_{0};
alter table copy_{0} rename to {0};
"""


def migrate(history: History, lock: str, sql: str, try_sql: Callable[[str], bool]) -> None:
    """Runs DDL in the background, and retries while a stalled writer or a fault blocks it."""

    def attempts() -> None:
        for _ in range(ATTEMPTS):
            if try_sql(sql):
                history.add("migrated", lock=lock, sql=sql)
                return
            time.sleep(1)

    threading.Thread(target=attempts, name=THREAD, daemon=True).start()


def await_ended() -> None:
    """Waits for the migrations that still run. One of them would break a dump, or its load."""
    for thread in threading.enumerate():
        if thread.name == THREAD:
            thread.join()


def change_schemas(world: World, step: Step) -> None:
    """Alters a table behind each kind of PostgreSQL guard. The guards promise everything meanwhile."""
    tables = {step.lock: f"writes_{step.lock}", KEYED_LOCK: keyed.TABLE, ORDERED_LOCK: ordered.TABLE, CONDITIONAL_LOCK: conditional.TABLE}
    change = SCHEMA_CHANGES[step.number % len(SCHEMA_CHANGES)]
    for lock, table in tables.items():
        if lock in world.all_locks:
            migrate(world.history, lock, change.format(table), world.database.try_sql)


def swap_table(world: World, step: Step) -> None:
    """Replaces a guarded table with a copy, which has no trigger. It is created with its index in one transaction, unlike a table that a dump loads.

    The operator must add the trigger by itself, at the latest in the next takeover that begins after the swap. The writes until then are
    recorded as `unguarded`.
    """
    lock, table, boundary = step.lock, f"writes_{step.lock}", f"pg-{step.lock}"
    world.faults.end()
    # A boundary that was just created again may not count for the next grant yet.
    with suppress(Timeout):
        until("the lock to be enforced", partial(world.is_enforced, [lock]), PATIENCE)
    with world.database.admin() as admin:
        with admin.transaction():
            admin.execute(f"set local role ledger_owner; {SWAP.format(table)}".encode())
            copied: int = admin.execute(f"select coalesce(max(n), 0) from {table}".encode()).fetchall()[0][0]
        # Only a higher epoch is certain to be activated after the swap.
        epoch: int = world.kube.call("GET", path_of("fencedlocks", lock))["status"]["epoch"]
        triggers = "select from pg_trigger where tgrelid = %s::regclass"
        if step.one:
            world.faults.await_takeover({lock: epoch})
        else:
            with suppress(Timeout):
                until("the copy to be guarded", lambda: admin.execute(triggers, (table,)).fetchall(), PATIENCE)
    world.history.add("unguarded", lock=lock, boundary=boundary, life=world.observer.life, first=copied + 1, last=world.last(boundary)[0])
    world.faults.try_predecessors(lock)
