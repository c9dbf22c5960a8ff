"""Wins the leader election of the `kubernetes` package, and writes to PostgreSQL under the grant of its Lease.

    NAMESPACE=default LOCK=report-writer DATABASE_URL=postgresql://… python worker.py

It exits with 3 when it has lost the lock. Run it under a supervisor that restarts it.
"""

import os
import socket
import time
import traceback
import uuid

import fencedlock.kubernetes
import fencedlock.psycopg
import psycopg
from kubernetes import config
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

NAMESPACE, LOCK = os.environ["NAMESPACE"], os.environ["LOCK"]
# <pod>_<random>: the operator finds the pod, and no two processes share an identity.
IDENTITY = f"{socket.gethostname()}_{uuid.uuid4()}"


def lead() -> None:
    try:
        grant = fencedlock.kubernetes.wait_for_grant(f"{NAMESPACE}/{LOCK}", IDENTITY)
        print(f"working under epoch {grant.epoch}", flush=True)
        with fencedlock.claim(grant.claim), psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, cursor_factory=fencedlock.psycopg.Cursor) as database:
            while True:
                try:
                    database.execute("insert into receipts (item) values (%s)", [grant.epoch])
                except psycopg.errors.SerializationFailure as error:
                    # After a restart of the database, the owner gets this until the operator has readmitted it.
                    print(f"will retry: {error}", flush=True)
                time.sleep(1)
                grant.check()
    except Exception as error:
        traceback.print_exc()
        # This runs in a thread, which sys.exit would end while the election goes on.
        os._exit(3 if isinstance(error, fencedlock.LostOwnership) else 1)


config.load_config()
election = electionconfig.Config(
    LeaseLock(LOCK, NAMESPACE, IDENTITY), lease_duration=15, renew_deadline=10, retry_period=2, onstarted_leading=lead, onstopped_leading=lambda: os._exit(3)
)
leaderelection.LeaderElection(election).run()
