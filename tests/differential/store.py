"""What the suite needs from a kind of server. One server has both databases, and its replicas copy the guarded one."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path

from campaign.kube import Object

from differential.compare import Difference, Effect, Outcome, compare_rows
from differential.history import TABLES, Dialect

ROOT = Path(__file__).resolve().parents[2]

GUARDED, UNGUARDED = "with_guard", "no_guard"
"""The names of the two databases."""

PASSWORD = "secret"
"""The password of each login that needs one."""

LOCK_TIMEOUT = 60
"""The seconds after which a statement fails that waits for something other than a transaction of the history."""

MARKER_TABLE = "marker"
"""An unguarded table whose only row shows how far a replica has come."""
CONSTANT_TABLE = "constants"
"""An unguarded table that nothing writes, so reading it never waits."""


class Failed(Exception):
    """A statement that the suite relies on has failed."""


class Connection(ABC):
    """A session in autocommit mode."""

    id: int
    """The server's number for it."""

    @abstractmethod
    def run(self, sql: str) -> Outcome:
        """Runs a statement. An error is an outcome too."""

    @abstractmethod
    def close(self) -> None:
        """Ends the session."""

    def require(self, *statements: str) -> Outcome:
        """Runs statements that must succeed, and returns the outcome of the last one."""
        outcome = Outcome()
        for sql in statements:
            outcome = self.run(sql)
            if outcome.sqlstate:
                raise Failed(f"{sql}: {outcome}")
        return outcome

    def value(self, sql: str) -> object:
        """The first value that a query returns."""
        rows = self.require(sql).rows
        if not rows:
            raise Failed(f"{sql}: no rows")
        return rows[0][0]

    def tables(self, names: Mapping[str, str]) -> dict[str, Outcome]:
        """The rows of each table, given its present name."""
        return {table: self.run(f"select * from {names[table]} order by id") for table in TABLES}


def initial_rows(table: str) -> list[str]:
    """The statements that fill an empty table.

    In MySQL, the operator's probes lock the first row of a table for a moment, at times that no seed determines. So no history uses the row -1.
    """
    return [f"insert into {table} (id, n) values (-1, 0)", f"insert into {table} (n) values (10), (20), (30), (40), (50)"]


class Store(ABC):
    """A server with its replicas."""

    name: str
    is_postgres: bool
    dialect: Dialect
    schema: str
    """The schema of the guarded tables."""
    snapshot_levels: tuple[str, ...]
    """The isolation levels at which a transaction reads from one snapshot."""
    forget_generated_id: str
    """The statement that resets the session's last generated ID."""
    like_entry: str
    """A statement that begins a transaction's work as `fencedlock.enter` does, for the unguarded database."""
    replicas: tuple[str, ...]
    side_effects: tuple[str, ...] = ()
    """What a boundary has to accept because of the replicas."""

    _marker = 0

    @abstractmethod
    def start(self) -> None:
        """Starts the servers without waiting for them. Only the main thread may call this."""

    @abstractmethod
    def stop(self) -> None:
        """Stops the servers."""

    @abstractmethod
    def reset(self) -> None:
        """Removes the guard and the operator's logins, creates both databases anew, and restarts replication."""

    @abstractmethod
    def connect(self, database: str, login: str = "") -> Connection:
        """A session on the primary, by default an administrator's."""

    @abstractmethod
    def is_waiting(self, connection: Connection) -> bool:
        """Whether the session waits for a row lock. This is false as soon as the commit that frees the lock has returned."""

    @abstractmethod
    def set_isolation(self, level: str) -> str:
        """The statement that sets a session's isolation level."""

    @abstractmethod
    def truncate(self, table: str) -> str:
        """The statement that empties a table, and restarts its generated IDs."""

    @contextmanager
    def without_cleanup(self) -> Iterator[None]:
        """Suspends background work of the server that could change results."""
        yield

    def migrate(self, database: str, sql: str) -> Outcome:
        """Runs DDL as an administrator."""
        with closing(self.connect(database)) as admin:
            return admin.run(sql)

    @abstractmethod
    def boundary_spec(self, fields: Object) -> Object:
        """The spec of a boundary, given the fields that PostgreSQL and MySQL have in common."""

    @abstractmethod
    def create_login(self, login: str) -> str:
        """Creates a login for the operator, and returns its URL."""

    @abstractmethod
    def prepare_guard(self, print_script: Callable[[], str]) -> None:
        """Does what the guide asks of an administrator before a boundary is declared. `print_script` runs `fencedlock guard print`."""

    def prepare_replicas(self) -> None:
        """Does what the manual demands before the `side_effects` are accepted."""
        return

    @abstractmethod
    def hand_over(self, login: str, successor: str) -> None:
        """Gives the objects that a login owns to its successor."""

    @abstractmethod
    def drop_login(self, login: str) -> None:
        """Drops a login of the operator, and ends its sessions."""

    @abstractmethod
    def lock_login(self, login: str) -> None:
        """Forbids logging in."""

    @abstractmethod
    def revoke_privileges(self, login: str) -> None:
        """Revokes everything that an administrator has granted to a login."""

    @abstractmethod
    def replica(self, name: str) -> AbstractContextManager[Connection]:
        """An administrator's session in a replica's copy of the guarded database."""

    @abstractmethod
    def await_marker(self, replica: str, marker: int) -> str:
        """Waits until a replica has the marker. Returns why it never will, or an empty string."""

    def catch_up(self, replica: str) -> str:
        """Waits until a replica has every commit so far. Returns why it never will, or an empty string."""
        self._marker += 1
        with closing(self.connect(GUARDED)) as admin:
            admin.require(f"update {MARKER_TABLE} set n = {self._marker}")
        return self.await_marker(replica, self._marker)

    def check_replicas(self, names: Mapping[str, str]) -> list[Difference]:
        """Checks that each replica still runs, and has the primary's rows."""
        with closing(self.connect(GUARDED)) as admin:
            expected = admin.tables(names)
        stopped, differences = [], []
        for name in self.replicas:
            if reason := self.catch_up(name):
                stopped.append(f"{name}: {reason}")
                continue
            with self.replica(name) as replica:
                differences.append(compare_rows(Effect.REPLICA_DIFFERS, ("the primary", expected), (name, replica.tables(names))))
        differences.append(Difference(Effect.REPLICA_STOPS, tuple(stopped)) if stopped else None)
        return [difference for difference in differences if difference]
