"""Histories, and how a seed generates one. Any subsequence of a history is a history too, so that it can be shrunk."""

import itertools
import random
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

GUARDED_TABLES = ("orders", "items")
TABLES = (*GUARDED_TABLES, "notes")
"""Each has the columns `id` and `n`. No boundary guards `notes`."""

SESSIONS = {"worker-1": "worker", "worker-2": "worker", "worker-3": "worker", "web-1": "web", "web-2": "web", "reader": "reader"}
"""The connections of a history, each with its login."""
WORKERS = tuple(session for session, login in SESSIONS.items() if login == "worker")

SNAPSHOT_LEVELS = ("repeatable read", "serializable")
ISOLATION_LEVELS = ("read uncommitted", "read committed", *SNAPSHOT_LEVELS)

Mode = Literal["Observe", "Enforce"]
Scope = Literal["tables", "sharedTables", "schema", "none"]
Ending = Literal["commit", "rollback"]


@dataclass(frozen=True)
class Setup:
    """The guard with which a history starts."""

    mode: Mode
    has_keys: bool
    """True for a lock per key with epochs from the database, false for a Lease."""
    scope: Scope
    """The field that lists the tables. `schema` is `sharedTables` with the name `*`."""
    is_checked: bool = False
    """True for checked transactions. They need keys, and only they allow the scope `none`."""

    def __str__(self) -> str:
        scope = {"tables": "tables of its own", "sharedTables": "shared tables", "schema": "a whole schema", "none": "no table"}[self.scope]
        return f"mode {self.mode}, {'keys' if self.has_keys else 'a Lease'}, {scope}{', checked transactions' if self.is_checked else ''}"


@dataclass(frozen=True)
class Begin:
    """Begins a transaction, unless the session has one. The level also applies to the session's later statements."""

    session: str
    isolation: str


@dataclass(frozen=True)
class End:
    """Ends the session's transaction, if it has one."""

    session: str
    ending: Ending


@dataclass(frozen=True)
class Statement:
    """Runs SQL in which `{orders}` stands for the present name of that table."""

    session: str
    sql: str
    writes: str = ""
    """The table that it writes, if any."""
    unblock: Ending = "commit"
    """How other transactions end if the statement waits for a lock."""


@dataclass(frozen=True)
class Acquire:
    """Makes a worker the owner of a key, or of the Lease. The previous owner is not told."""

    session: str
    key: str


@dataclass(frozen=True)
class Join:
    """Gives a worker's connection the claim of the key's present owner, who then writes through several connections."""

    session: str
    key: str


@dataclass(frozen=True)
class Release:
    """Makes a worker continue without a claim."""

    session: str


@dataclass(frozen=True)
class Migration:
    """Changes the definition of a table."""

    table: str
    sql: str


@dataclass(frozen=True)
class Rename:
    """Renames a table, or renames it back."""

    table: str


@dataclass(frozen=True)
class UpdateBoundary:
    """Declares the tables under their present names."""


@dataclass(frozen=True)
class SwitchMode:
    """Switches the boundary to the other mode."""


@dataclass(frozen=True)
class LoginChange:
    """Changes the operator's login. A replacement also repairs a dropped or restricted one."""

    change: Literal["replace", "drop", "lock", "revoke"]


SessionStep = Begin | End | Statement | Acquire | Join | Release
AdminStep = Migration | Rename | UpdateBoundary | SwitchMode | LoginChange
Step = SessionStep | AdminStep

READS = (
    "select * from {table} where id > 0 order by id",
    "select count(*), sum(n) from {table} where id > 0",
    "select * from {table} where id = {id}",
)
READ_OF_ALL_TABLES = "select " + ", ".join("(select sum(n) from {{" + table + "}} where id > 0)" for table in TABLES)
LOCKING_READS = (
    "select * from {table} where id = {id} for update",
    "select * from {table} where id between {id} and {id} + 2 order by id for update skip locked",
)
WRITES = (
    "insert into {table} (n) values ({n})",
    "insert into {table} (id, n) values ({id}, {n})",
    "insert into {table} (n) select n from {other} where id = {id}",
    "update {table} set n = n + {n} where id = {id}",
    "update {table} set n = {n} where id between {id} and {id} + 2",
    "delete from {table} where id = {id}",
)
SET_SAVEPOINT, ROLL_BACK_TO_SAVEPOINT, RELEASE_SAVEPOINT = "savepoint s", "rollback to savepoint s", "release savepoint s"
MIGRATIONS = (
    "alter table {table} add column extra_{id} int default {n}",
    "alter table {table} drop column spare",
    "alter table {table} add constraint positive_{unique} check (n >= 0)",
)


@dataclass(frozen=True)
class Dialect:
    """The statements that only one kind of server has."""

    locking_reads: Sequence[str]
    writes: Sequence[str]
    migrations: Sequence[str]
    session_reads: Sequence[str]
    """Reads of the session's last generated ID, which a trigger could change."""


def generate(seed: int, length: int, dialect: Dialect) -> tuple[Setup, list[Step]]:
    """The history of a seed. Any 4 consecutive seeds have both modes with both locks, and any 48 have every setup."""
    scopes: Sequence[Scope] = ("sharedTables", "tables", "schema")
    setup = Setup("Enforce" if seed % 2 else "Observe", has_keys=seed % 4 >= 2, scope=scopes[seed % 3])
    if setup.has_keys and seed % 48 >= 24:
        setup = replace(setup, is_checked=True, scope="none" if seed % 48 < 36 else setup.scope)
    return setup, _Generator(random.Random(seed), dialect, keys=("a", "b") if setup.has_keys else ("",)).steps(length)


class _Generator:
    """Draws steps. It follows who has a transaction or a claim only to make useful steps more likely."""

    def __init__(self, draw: random.Random, dialect: Dialect, keys: Sequence[str]) -> None:
        self._draw, self._dialect, self._keys = draw, dialect, keys
        self._in_transaction: set[str] = set()
        self._has_not_read: set[str] = set()
        self._has_savepoint: set[str] = set()
        self._owners: dict[str, str] = {}
        self._unique = itertools.count(10_000, 10_000)

    def steps(self, length: int) -> list[Step]:
        """Starts with an owner. The operator needs seconds for an administrator's change, so there is one in about 100 steps."""
        steps: list[Step] = [self._acquire(WORKERS[0])]
        while len(steps) < length:
            steps += self._administration() if self._draw.random() < 0.01 else [self._application()]
        return steps[:length]

    def _administration(self) -> list[Step]:
        self._in_transaction.clear()
        rename = Rename(self._draw.choice(GUARDED_TABLES))
        choices: list[list[Step]] = [[rename], [rename, UpdateBoundary()], [UpdateBoundary()], [SwitchMode()]]
        choices += [[LoginChange("replace")], [LoginChange("replace")], [LoginChange("drop")], [LoginChange("lock")], [LoginChange("revoke")]]
        return self._draw.choices(choices, weights=(2, 2, 1, 2, 1, 1, 1, 1, 1))[0]

    def _application(self) -> Step:
        draw = self._draw
        session = draw.choice([*SESSIONS, *self._owners.values(), *self._owners.values()])
        if draw.random() < 0.01:
            table = draw.choice(TABLES)
            return Migration(table, self._fill([*MIGRATIONS, *self._dialect.migrations], table))
        if session in WORKERS and draw.random() < (0.02 if session in self._owners.values() else 0.12):
            return self._change_claim(session)
        if session not in self._in_transaction and draw.random() < (0.7 if session in WORKERS else 0.3):
            self._in_transaction.add(session)
            self._has_not_read.add(session)
            self._has_savepoint.discard(session)
            return Begin(session, draw.choice([*ISOLATION_LEVELS, "repeatable read", "repeatable read"]))
        if session in self._in_transaction and draw.random() < (0.1 if session in self._has_not_read else 0.35):
            self._in_transaction.remove(session)
            return End(session, self._ending())
        if session in self._in_transaction and draw.random() < 0.15:
            return Statement(session, self._savepoint(session))
        return self._statement(session)

    def _savepoint(self, session: str) -> str:
        if session not in self._has_savepoint:
            self._has_savepoint.add(session)
            return SET_SAVEPOINT
        if self._draw.random() < 0.8:
            return ROLL_BACK_TO_SAVEPOINT
        self._has_savepoint.remove(session)
        return RELEASE_SAVEPOINT

    def _change_claim(self, session: str) -> Step:
        chance = self._draw.random()
        if chance < 0.45:
            return self._acquire(session)
        return Join(session, self._draw.choice(self._keys)) if chance < 0.85 else Release(session)

    def _acquire(self, session: str) -> Acquire:
        key = self._draw.choice(self._keys)
        self._owners[key] = session
        return Acquire(session, key)

    def _statement(self, session: str) -> Statement:
        table, dialect = self._draw.choice([*GUARDED_TABLES, *TABLES]), self._dialect
        chance = 1 if SESSIONS[session] == "reader" else self._draw.random()
        if chance < 0.55:
            return Statement(session, self._fill([*WRITES, *dialect.writes], table), table, self._ending())
        if chance < 0.67:
            reads = [*LOCKING_READS, *dialect.locking_reads]
        elif session in self._has_not_read:
            # A transaction's first plain read shows when its snapshot began, and the more it reads, the better.
            self._has_not_read.remove(session)
            reads = [READ_OF_ALL_TABLES]
        else:
            reads = [*READS, READ_OF_ALL_TABLES, *dialect.session_reads]
        return Statement(session, self._fill(reads, table), unblock=self._ending())

    def _ending(self) -> Ending:
        return "commit" if self._draw.random() < 0.8 else "rollback"

    def _fill(self, templates: Sequence[str], table: str) -> str:
        draw = self._draw
        other = draw.choice([name for name in TABLES if name != table])
        values = {"id": draw.randint(1, 7), "n": draw.randint(1, 99), "unique": next(self._unique)}
        return draw.choice(templates).format(table=f"{{{table}}}", other=f"{{{other}}}", **values)
