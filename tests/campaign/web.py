"""Web tiers: writers that hold no lock, use the same servers as the workers, and must never be refused."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import NoReturn

import psycopg

from campaign import ordered
from campaign.checker import PATIENCE
from campaign.history import History
from campaign.kube import Kube, Refused, Unreachable, path_of
from campaign.postgres_client import connect
from campaign.process import Timeout, until
from campaign.writers import MYSQL_TABLES, Failed, MySqlSession, Redis, Stale

NAME = "web"
"""The web tier's login to MariaDB, its password in Redis, its ServiceAccount and its ConfigMap."""

PAUSE_SECONDS = 0.1

BROKEN_MYSQL_GUARD = (1142, 1146, 1305, 1370, 1449)
"""The errors of a trigger that lacks a privilege, a table, a routine or its definer."""

Session = Iterator[None]
"""Connects, and then yields after each write. It raises `Stale` for a refusal, and `Failed` for the effects of a fault."""


def is_postgres_refusal(error: psycopg.Error) -> bool:
    """Whether a guard caused the error. Class 42 is a missing privilege or function, which only a trigger can need. No injected fault causes either class."""
    return (error.sqlstate or "").startswith(("FL", "42"))


def postgres(url: str) -> Session:
    """Inserts into the ordered lock's shared table."""
    try:
        with connect(url, ordered.WEB_ROLE) as database:
            while True:
                database.execute(ordered.WEB_WRITE.encode())
                yield
    except psycopg.Error as error:
        raise (Stale if is_postgres_refusal(error) else Failed)(f"{error.sqlstate}: {error}") from error


def mysql(port: int) -> Session:
    """Inserts into the MySQL lock's shared table."""
    try:
        with MySqlSession(port, NAME) as session:
            while True:
                session.query(f"insert into {MYSQL_TABLES[0]} () values ()")
                yield
    except Failed as error:
        if error.args[0] in BROKEN_MYSQL_GUARD:
            raise Stale(*error.args) from error
        raise


def redis(port: int, user: str) -> Session:
    """Increments a key that no boundary declares."""
    with closing(Redis(port, "", None, (user, NAME))) as server:
        while True:
            server.ask("INCR", NAME)
            yield


def objects(kubeconfig: Path) -> Session:
    """Patches a ConfigMap that no boundary declares, in the namespace of the guarded ones and of the fenced controller."""
    try:
        with closing(Kube(kubeconfig)) as kube:
            while True:
                kube.merge(path_of("configmaps", NAME), {"data": {"at": str(time.monotonic())}})
                yield
                time.sleep(4 * PAUSE_SECONDS)
    except (Unreachable, Refused) as error:
        # An API server that cannot load a policy's parameters refuses every write that the policy matches.
        is_refused = isinstance(error, Refused) and "fencedlock" in str(error) and "failed to configure" not in str(error)
        raise (Stale if is_refused else Failed)(str(error)) from error


class WebTier:
    """Writes on a thread of its own. Its findings are reported for `lock`, whose guard is on the same server."""

    def __init__(self, history: History, lock: str, connect: Callable[[], Session]) -> None:
        self._history, self._lock, self._connect = history, lock, connect
        self._writes = 0
        self._writing = threading.Lock()
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> NoReturn:
        while True:
            try:
                session = self._connect()
                while True:
                    with self._writing:
                        next(session)
                    self._writes += 1
                    time.sleep(PAUSE_SECONDS)
            except (Failed, Stale) as error:
                self._history.add("web-refused" if isinstance(error, Stale) else "failed", lock=self._lock, why=str(error)[:400])
                time.sleep(0.5)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Writes nothing meanwhile, as during the load of a dump."""
        with self._writing:
            yield

    def await_progress(self) -> None:
        """Waits for the next write, and records a timeout."""
        before = self._writes
        with suppress(Timeout):
            until("the web tier to write", lambda: self._writes > before, PATIENCE)
        self._history.add("progress", lock=self._lock, idle=[] if self._writes > before else [NAME])
