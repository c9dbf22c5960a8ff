"""PostgreSQL under real Patroni: one to three members, whose standbys are all synchronous."""

import json
import os
import shutil
import signal
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, Request, build_opener

import psycopg

from campaign import etcd
from campaign.alerts import fetch
from campaign.database import Database
from campaign.process import Process, port, until

MAX_MEMBERS = 3

SETTINGS = {
    "loop_wait": 1,
    "retry_timeout": 20,
    "ttl": 60,
    "synchronous_mode": True,
    "synchronous_node_count": MAX_MEMBERS - 1,
    "postgresql": {
        "use_pg_rewind": True,
        "parameters": {"max_connections": 200, "shared_buffers": "32MB", "min_wal_size": "32MB", "max_wal_size": "64MB", "wal_keep_size": "32MB"},
    },
}
"""Patroni's cluster-wide settings. Its loop is shorter than the default, so that a run fits in more operations."""

ACCESS_RULES = ["host all fencedlock 127.0.0.1/32 password", "host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"]


class Patroni(Database):
    """The members, by the index of their port. Each gets a name that none had before."""

    def __init__(self, folder: Path, logs: Path, relay: Callable[[str, int], list[int]], etcd_url: str) -> None:
        super().__init__(folder, logs, relay, MAX_MEMBERS)
        self._etcd = etcd_url
        self._api_ports = [port() for _ in range(MAX_MEMBERS)]
        self._names: dict[int, str] = {}
        self._added = 0

    @property
    def standbys(self) -> list[int]:
        """The members other than the primary."""
        return [member for member in self._processes if member != self._primary]

    def begin(self, setups: Iterable[str]) -> None:
        """Starts a single member, and creates the tables."""
        self.add_member()
        self.create_tables(setups)

    def add_member(self) -> None:
        """Starts a member without data, and waits until it is in service."""
        member = next(index for index in range(MAX_MEMBERS) if index not in self._processes)
        self._added += 1
        self._names[member] = f"shop-{self._added}"
        shutil.rmtree(self._data[member], ignore_errors=True)
        self._start_member(member)

    def remove_member(self, member: int) -> None:
        """Shuts a standby down for good."""
        self._stop_member(member)
        self._await_service()

    def restart_member(self, member: int) -> None:
        """Restarts a member with its Patroni, as the deletion of its pod does. A standby may become the primary meanwhile."""
        self._stop_member(member)
        self._start_member(member)

    def restart_primary(self) -> None:
        """Restarts the primary's PostgreSQL and Patroni."""
        self.restart_member(self._primary)

    def switch_over(self, candidate: int) -> None:
        """Makes a standby the primary, as `patronictl switchover` does."""
        request = {"leader": self._names[self._primary], "candidate": self._names[candidate]}
        until("Patroni to switch over", partial(self._post, "switchover", request))
        self._await_service()

    def crash_primary(self) -> int:
        """Kills the primary with its Patroni, and waits until a standby leads. Returns the member that was killed."""
        member = self._primary
        self._crash(member)
        self._await_service()
        return member

    def bring_back(self, member: int) -> None:
        """Loses the only running member, and promotes one that crashed earlier, as `patronictl failover` does."""
        self._crash(self._primary)
        self._launch(member)
        self._primary = member

        def is_promoted() -> bool:
            # Refused until the member has recovered from its crash.
            with suppress(OSError):
                self._post("failover", {"candidate": self._names[member]})
            return self._leads(member)

        until("Patroni to fail over", is_promoted, 120)

    def timeline(self) -> str:
        """The primary's timeline."""
        with self.admin() as admin:
            return str(admin.execute("select left(pg_walfile_name(pg_current_wal_lsn()), 8)").fetchall()[0][0])

    def _crash(self, member: int) -> None:
        """Also deletes the member's keys, which would expire only after a minute."""
        self._processes.pop(member).kill()
        self._quit_server(member)
        until("the server to end", lambda: not (self._data[member] / "postmaster.pid").exists())
        for name in ("leader", f"members/{self._names[member]}"):
            etcd.call(self._etcd, "kv/deleterange", key=etcd.key(f"/service/shop/{name}"))

    def _post(self, path: str, body: object) -> bool:
        request = Request(f"http://127.0.0.1:{self._api_ports[self._primary]}/{path}", json.dumps(body).encode())
        try:
            with build_opener(ProxyHandler({})).open(request, timeout=60):
                return True
        except HTTPError as error:
            # The candidate is not yet listed as a synchronous standby.
            if error.code == 412:
                return False
            raise

    def _configuration(self, member: int) -> dict[str, object]:
        api, server = f"127.0.0.1:{self._api_ports[member]}", f"127.0.0.1:{self.ports[member]}"
        postgresql = {
            "listen": server,
            "connect_address": server,
            "data_dir": str(self._data[member]),
            "bin_dir": str(self._bin),
            "pgpass": str(self._data[member].with_suffix(".pass")),
            "basebackup": [{"checkpoint": "fast"}, "no-sync"],
            "parameters": {"unix_socket_directories": ""},
            "pg_hba": ACCESS_RULES,
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "standby", "password": "standby"}},
        }
        return {
            "scope": "shop",
            "name": self._names[member],
            "etcd3": {"hosts": urlsplit(self._etcd).netloc},
            "restapi": {"listen": api, "connect_address": api},
            "watchdog": {"mode": "off"},
            "log": {"level": "WARNING"},
            "bootstrap": {"dcs": SETTINGS, "initdb": ["no-sync", {"encoding": "UTF8"}, {"locale": "C.UTF-8"}]},
            "postgresql": postgresql,
        }

    def _start_member(self, member: int) -> None:
        self._launch(member)
        self._await_service()

    def _launch(self, member: int) -> None:
        path, name = self._data[member].with_suffix(".yaml"), self._names[member]
        path.write_text(json.dumps(self._configuration(member)))
        command = ["env", f"--chdir={path.parent}", "patroni", str(path)]
        self._processes[member] = Process(name, command, self._logs / f"patroni-{member}.log", self._user)

    def _stop_member(self, member: int) -> None:
        self._processes[member].shut_down()
        del self._processes[member]

    def _await_service(self) -> None:
        until("Patroni's members to be in service", lambda: any(self._leads(member) for member in self._processes), 120)

    def _leads(self, member: int) -> bool:
        """Whether a member is the primary, with all others as its synchronous standbys. Remembers it if so."""
        query = """
            select not pg_is_in_recovery() and exists (select from pg_roles where rolname = 'standby')
              and (current_setting('synchronous_standby_names') <> '') = (%(standbys)s > 0)
              and (select count(*) from pg_stat_replication where sync_state = 'sync' and state = 'streaming') = %(standbys)s"""
        with suppress(psycopg.Error), psycopg.connect(host="127.0.0.1", port=self.ports[member], user="postgres", connect_timeout=3) as server:
            if server.execute(query, {"standbys": len(self._processes) - 1}).fetchall() == [(True,)] and self._has_recorded_standbys(member):
                self._primary = member
                return True
        return False

    def _has_recorded_standbys(self, member: int) -> bool:
        # Patroni 3.0 keeps waiting for a synchronous standby that leaves before it is recorded in etcd.
        with suppress(OSError):
            members = json.loads(fetch(self._api_ports[member], "/cluster"))["members"]
            return [other["role"] for other in members].count("sync_standby") == len(self._processes) - 1
        return False

    def stop(self) -> None:
        """Kills all members."""
        super().stop()
        for member in self._processes:
            self._quit_server(member)

    def _quit_server(self, member: int) -> None:
        """PostgreSQL is no child of Patroni, so it needs a signal of its own. This one ends it without a checkpoint."""
        with suppress(OSError, IndexError):
            os.kill(int((self._data[member] / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
