"""A Redis server that keeps every write, with the users of docs/redis.md."""

import shutil
import signal
import subprocess
from collections.abc import Iterable
from contextlib import closing, suppress
from pathlib import Path

from campaign.database import OPERATOR_PASSWORD
from campaign.disk import Disk, Snapshot
from campaign.process import Process, port, until
from campaign.writers import Failed, Redis, Stale


def _shut_down(server: Process) -> None:
    def has_ended() -> bool:
        # Redis ignores the request while it writes its first append-only file.
        server.tell(signal.SIGTERM)
        return not server.runs()

    until("Redis to shut down", has_ended)


class RedisServer:
    """The server and its data. `operator` is what `fencedlock guard print` says about the operator's user, and `others` are ACL rules of further users."""

    def __init__(self, folder: Path, logs: Path, operator: Iterable[str], others: Iterable[str]) -> None:
        self.port = port()
        self._data, self._logs = folder / "data", logs
        self._snapshot = Snapshot(self._data)
        self.disk = Disk(folder, 100)
        self._data.mkdir()
        users = [line.removeprefix("ACL SETUSER ").replace("PASSWORD", OPERATOR_PASSWORD) for line in operator if line.startswith("ACL SETUSER ")]
        # Redis replays the append-only file as `default`, which therefore keeps its permissions.
        users += [*others, "adm on >adm ~* &* +@all", "default off nopass ~* &* +@all"]
        (self._data / "users.acl").write_text("".join(f"user {user.replace(' reset ', ' ')}\n" for user in users))
        self._replica: Process | None = None
        self._replica_port, self._replica_data = port(), folder / "replica"
        self.start()

    def _serve(self, number: int, data: Path, *options: str) -> Process:
        settings = {"port": number, "bind": "127.0.0.1", "dir": data, "aclfile": data / "users.acl", "appendonly": "yes", "save": ""}
        settings |= {"appendfsync": "always", "masteruser": "adm", "masterauth": "adm", "repl-diskless-sync-delay": 0}
        command = ["redis-server", *(word for name, value in settings.items() for word in (f"--{name}", str(value))), *options]
        return Process("redis", command, self._logs / "redis.log")

    def start(self) -> None:
        """Starts it, with what it had."""
        self.disk.make_room()
        self.process = self._serve(self.port, self._data)
        until("Redis", self._serves)

    def _serves(self) -> bool:
        with suppress(Failed, Stale):
            Redis(self.port, "a", None).close()
            return True
        return False

    def _ask(self, number: int, *words: str) -> object:
        with closing(Redis(number, "", None)) as admin:
            return admin.ask(*words)

    def _follows(self) -> bool:
        with suppress(Failed):
            return "master_link_status:up" in str(self._ask(self._replica_port, "INFO", "replication"))
        return False

    def restart(self) -> None:
        """Shuts the primary down, and starts it again."""
        _shut_down(self.process)
        self.start()

    def toggle_replica(self) -> None:
        """Adds a replica with the primary's users, or removes it."""
        replica, self._replica = self._replica, None
        if replica:
            _shut_down(replica)
            return

        shutil.rmtree(self._replica_data, ignore_errors=True)
        self._replica_data.mkdir()
        shutil.copy(self._data / "users.acl", self._replica_data)
        self._replica = self._serve(self._replica_port, self._replica_data, "--replicaof", "127.0.0.1", str(self.port))
        until("Redis's replica to follow", self._follows)

    def switch_over(self) -> None:
        """Promotes the replica with FAILOVER, gives it the primary's address as a Service would, and removes the former primary."""
        if not self._replica:
            self.toggle_replica()
        assert self._replica
        until("Redis's replica to follow", self._follows)
        until("Redis to begin the failover", self._begins_failover)
        until("Redis to fail over", lambda: "role:master" in str(self._ask(self._replica_port, "INFO", "replication")))

        _shut_down(self.process)
        self._ask(self._replica_port, "CONFIG", "SET", "port", str(self.port))
        self.process, self._replica = self._replica, None
        self._data, self._replica_data = self._replica_data, self._data

    def _begins_failover(self) -> bool:
        # The primary refuses until it has seen the replica's first acknowledgement.
        with suppress(Failed):
            return self._ask(self.port, "FAILOVER", "TO", "127.0.0.1", str(self._replica_port)) == "OK"
        return False

    def download_snapshot(self) -> None:
        """Makes a backup over the replication protocol, and discards it."""
        login = ["--user", "adm", "--pass", "adm", "--no-auth-warning"]
        subprocess.run(["redis-cli", "-p", str(self.port), *login, "--rdb", "-"], check=True, capture_output=True)

    def try_password(self, user: str, password: str) -> bool:
        """Replaces a user's password on each node, also in the ACL file, and returns whether that was acknowledged."""
        with suppress(Failed):
            for number in (self.port, self._replica_port) if self._replica else (self.port,):
                self._ask(number, "ACL", "SETUSER", user, "resetpass", f">{password}")
                self._ask(number, "ACL", "SAVE")
            return True
        return False

    def copy(self) -> None:
        """Keeps a copy of data and users as they are."""
        self._snapshot.take(self.process.send)

    def restore(self) -> None:
        """Brings back the copy."""
        self.process.kill()
        self._snapshot.restore()
        self.start()

    def make_room(self) -> None:
        """Ends a full disk, and starts the server again if that ended it."""
        self.disk.make_room()
        if not self.process.runs():
            self.start()

    def ensure_serving(self) -> None:
        """Waits until the server answers, and starts it if it exits instead."""
        until("Redis to answer or exit", lambda: not self.process.runs() or self._serves())
        self.make_room()

    def end(self) -> None:
        """Ends the server."""
        self.process.kill()
        if self._replica:
            self._replica.kill()
        self.disk.end()
