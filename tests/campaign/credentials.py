"""The operator's logins to PostgreSQL, Redis and MariaDB, and their rotation: docs/secrets.md."""

import secrets
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from campaign.database import OPERATOR_PASSWORD, url
from campaign.kube import Refused, Unreachable, path_of
from campaign.process import until

if TYPE_CHECKING:
    from campaign.world import World

Change = Callable[[], bool]
"""Applies the latest password in one place, and returns whether that was acknowledged. It can be repeated."""


class Credentials:
    """One password for all servers, and the way by which the operators reach them."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._postgres, self._redis, self._mysql = world.relay_servers("databases")
        self._password = OPERATOR_PASSWORD

    def _urls(self) -> dict[str, str]:
        login = f"fencedlock:{self._password}"
        return {
            "postgres": url(login, self._postgres),
            "redis": f"redis://{login}@127.0.0.1:{self._redis}",
            "mysql": f"mysql://{login}@127.0.0.1:{self._mysql}",
        }

    def publish(self) -> None:
        """Creates the Secret."""
        self._world.apply({"kind": "Secret", "apiVersion": "v1", "metadata": {"name": "servers"}, "stringData": self._urls()})

    def _change_secret(self) -> bool:
        with suppress(Unreachable, Refused):
            self._world.quick.merge(path_of("secrets", "servers"), {"stringData": self._urls()})
            return True
        return False

    def _change_servers(self) -> bool:
        world = self._world
        changed = [world.database.try_sql(f"alter role fencedlock password '{self._password}'"), world.redis.try_password("fencedlock", self._password)]
        if world.mysql:
            changed.append(world.mysql.try_sql(f"alter user fencedlock identified by '{self._password}'"))
        return all(changed)

    def rotate(self, is_secret_first: bool) -> tuple[Change, Change]:
        """Chooses a new password, and returns the two halves of its rotation."""
        self._password = secrets.token_hex(8)
        return (self._change_secret, self._change_servers) if is_secret_first else (self._change_servers, self._change_secret)

    def reapply(self) -> None:
        """Repeats the last rotation, which a restore or a failover may have undone."""
        if self._password != OPERATOR_PASSWORD:
            until("the latest password to be set", lambda: self._change_servers() and self._change_secret())
