"""A Redis server that keeps every write, with the users of docs/redis.md."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import closing, suppress
from pathlib import Path

from campaign.database import OPERATOR_PASSWORD
from campaign.disk import Disk, Snapshot
from campaign.process import Process, port, until
from campaign.writers import Failed, Redis, Stale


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
        self.start()

    def start(self) -> None:
        """Starts it, with what it had."""
        self.disk.make_room()
        settings = {"port": self.port, "bind": "127.0.0.1", "dir": self._data, "aclfile": self._data / "users.acl", "appendonly": "yes", "save": ""}
        settings["appendfsync"] = "always"
        command = ["redis-server", *(word for name, value in settings.items() for word in (f"--{name}", str(value)))]
        self.process = Process("redis", command, self._logs / "redis.log")
        until("Redis", self._serves)

    def _serves(self) -> bool:
        with suppress(Failed, Stale):
            Redis(self.port, "a", None).close()
            return True
        return False

    def try_password(self, user: str, password: str) -> bool:
        """Replaces a user's password, also in the ACL file, and returns whether that was acknowledged."""
        with suppress(Failed), closing(Redis(self.port, "", None)) as admin:
            admin.ask("ACL", "SETUSER", user, "resetpass", f">{password}")
            admin.ask("ACL", "SAVE")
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
        self.disk.end()
