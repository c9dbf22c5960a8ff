"""A failover after which the former primary stays up, and stays writable for the connections that the operators already have.

An activation over such a connection succeeds and fences nothing, so the former owner's writes to the new primary reveal it.
"""

import time
from typing import TYPE_CHECKING

import psycopg

from campaign.kube import path_of
from campaign.process import until
from campaign.schedule import LOCKS

if TYPE_CHECKING:
    from campaign.world import World

GRACE_SECONDS = 5.0
"""For how long the former primary acknowledges no commit. An activation may use a connection that is two seconds old, and no check can do better."""

SESSIONS = "from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()"


def _terminate(server: psycopg.Connection, condition: str) -> None:
    query = f"select pg_terminate_backend(pid) {SESSIONS} and {condition}".encode()
    until("sessions of the former primary to end", lambda: not server.execute(query).fetchall())


def _acknowledge_alone(server: psycopg.Connection, is_alone: bool) -> None:
    server.execute("alter system set synchronous_standby_names = ''" if is_alone else "alter system set synchronous_standby_names = 'walreceiver'")
    server.execute("select pg_reload_conf()")


def depose_primary(world: World) -> None:
    """Promotes the standby, lets every lock change its owner while both servers are writable, and then makes the former primary a standby."""
    database = world.database
    locks = [lock for lock in LOCKS if lock in world.locks]
    world.faults.end()
    with database.admin() as former:
        with world.observer.looks:
            world.ways["standby"].kill()
            # Every client asks for a writable server, so new connections now pass this one by.
            former.execute("set synchronous_commit = local; alter database postgres set default_transaction_read_only = on")
            if world.defect == "former-primary-still-used":
                former.execute("alter role fencedlock set default_transaction_read_only = off")
            # Writes that the former primary acknowledged would be lost, through no fault of the operator.
            world.ways["writes"].reset()
            _terminate(former, "usename <> 'fencedlock'")
            database.promote()
        with database.admin() as promoted:
            # There is no third server that could be its standby.
            _acknowledge_alone(promoted, True)
            world.faults.repair_logins()
            time.sleep(GRACE_SECONDS)
            _terminate(former, "(state <> 'idle' or usename <> 'fencedlock')")
            _acknowledge_alone(former, True)
            world.history.add("deposed", connections=former.execute(f"select count(*) {SESSIONS}".encode()).fetchall()[0][0])
            world.faults.await_takeover({lock: world.kube.call("GET", path_of("fencedlocks", lock))["status"]["epoch"] for lock in locks})
            for lock in locks:
                world.faults.try_predecessors(lock)
            _acknowledge_alone(promoted, False)
    database.follow()
