"""How an owner writes to each kind of boundary, and how the order is read in which the server accepted writes.

Every accepted write leaves a number, and the epoch and the owner that it was made under. The server gives the number in the order in which writes take effect, so whoever reads the last
number now knows that every higher one took effect afterwards.
"""

import itertools
import json
import socket
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol, Self

import psycopg
import pymysql
from psycopg.types.numeric import Int8

from campaign import conditional, ordered
from campaign.kube import NAMESPACE, Kube, Refused, Unreachable, path_of
from campaign.postgres_client import with_timeouts

Run = tuple[int, int, int, str]
"""Accepted writes in a row under one claim: the first number, the last, the epoch, the owner."""

BOUNDARIES = {"a": ["pg-a"], "b": ["pg-b", "redis-b"], "c": ["pg-c", "objects-c"], "d": ["account-d"], "f": ["mysql-f"], "g": ["ordered-g"], "h": ["conditional-h"]}
"""Where the writes of each lock land."""

MYSQL_TABLES = ("app.writes", "app.spare")
"""The guarded tables in MySQL. Writers use the first name, and a swap exchanges the names."""

AWHILE = 0.01
"""How long a write to an object takes at least. An API server that does nothing else than this has no time for the operators."""


class Stale(Exception):
    """The boundary refused the write, because its author does not own the lock."""


class Failed(Exception):
    """No answer, or another one. Whether the write took effect, only the server's own record tells."""


@dataclass(frozen=True)
class Owner:
    """Whose writes they are."""

    epoch: int
    name: str
    password: str = ""


@dataclass(frozen=True)
class Servers:
    """Where the servers are: a way for writers, and for somebody who only reads."""

    postgres: str
    reader: str
    redis: int
    redis_reader: int
    kubeconfig: str
    boundaries: dict[str, list[str]]
    mysql: int
    mysql_reader: int
    etcd: str
    defect: str
    idle: float
    """The seconds that pollers add to each round, and writers in part, so that many locks leave enough CPU to the API server."""


class Writer(Protocol):
    """A connection of one owner, or of somebody who reads."""

    def last(self) -> tuple[int, int, str]:
        """The last write that was accepted: its number, epoch and owner."""

    def write(self, pause: float) -> int:
        """Writes, and returns the number. With a pause, the write is under way for that long."""

    def runs(self) -> list[Run]:
        """All accepted writes."""

    def close(self) -> None:
        """Ends the connection."""


def connect(boundary: str, servers: Servers, owner: Owner | None) -> Writer:
    """Connects to a boundary as an owner, or as somebody who only reads."""
    kind, _, lock = boundary.partition("-")
    match kind:
        case "pg":
            return Postgres(servers.postgres if owner else servers.reader, lock, owner)
        case "ordered" if owner:
            return Postgres(servers.postgres, lock, owner, ordered.WORKER_ROLE)
        case "conditional" if owner:
            return Conditional(servers.postgres, lock, owner, servers.defect)
        case "ordered" | "conditional":
            return Postgres(servers.reader, lock, None)
        case "redis":
            return Redis(servers.redis if owner else servers.redis_reader, lock, owner)
        case "mysql":
            return MySql(servers.mysql if owner else servers.mysql_reader, lock, owner)
        case "account" if owner:
            # Each pod has its own token.
            return Objects(Path(servers.kubeconfig).with_stem(owner.name), lock, owner)
        case _:
            return Objects(Path(servers.kubeconfig), lock, owner)


def tables(lock: str) -> str:
    """What a lock guards in PostgreSQL: `writes`. The row in `head` is locked until a writer has committed, so that numbers are given in the order of commits. The claim is what the
    server finds in the session that writes."""
    return f"""
create table writes_{lock} (n bigint primary key, claim text not null default current_setting('fencedlock.claim', true));
create table head_{lock} (n bigint not null);
insert into head_{lock} values (0);
alter table writes_{lock} owner to ledger_owner;
"""


def claim(lock: str, owner: Owner | None) -> str:
    """The options of a connection that carries an owner's claim."""
    return f"-c fencedlock.claim={NAMESPACE}/{lock}={owner.epoch}@{owner.name}" if owner else ""


def parse(text: str | None) -> tuple[int, str]:
    """The epoch and the owner of a claim; 0 and nobody where there was none."""
    epoch, _, owner = (text or "").partition("=")[2].partition("@")
    return int(epoch or 0), owner


class Postgres:
    """Rows in a guarded table."""

    def __init__(self, url: str, lock: str, owner: Owner | None, role: str | None = None) -> None:
        self._lock = lock
        try:
            self._database = psycopg.connect(
                with_timeouts(url), user=role, autocommit=True, options=claim(lock, owner), prepare_threshold=1, cursor_factory=psycopg.RawCursor
            )
        except psycopg.Error as error:
            raise Failed(str(error)) from error

    def _query(self, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
        try:
            return self._database.execute(sql.encode(), parameters).fetchall()
        except psycopg.Error as error:
            if error.sqlstate in ("FL002", "FL004"):
                raise Stale from error
            raise Failed(f"{error.sqlstate}: {error}") from error

    def floor(self) -> int:
        """The floor of an external lock."""
        return int(self._query("select fencedlock.floor($1)", f"{NAMESPACE}/{self._lock}")[0][0])

    def take(self, floor: int, token: int, name: str) -> int:
        """Takes the fence of an external lock, and returns the epoch."""
        return parse(self._query("select fencedlock.take($1, $2::bigint, $3::bigint, $4)", f"{NAMESPACE}/{self._lock}", floor, token, name)[0][0])[0]

    def last(self) -> tuple[int, int, str]:
        rows = self._query(f"select n, claim from writes_{self._lock} where n > 0 order by n desc limit 1")
        return (rows[0][0], *parse(rows[0][1])) if rows else (0, 0, "")

    def _insert(self) -> int:
        lock = self._lock
        return int(self._query(f"with h as (update head_{lock} set n = n + 1 returning n) insert into writes_{lock} (n) select n from h returning n")[0][0])

    def write(self, pause: float) -> int:
        return self._write_in_transaction(pause) if pause else self._insert()

    def _write_in_transaction(self, pause: float) -> int:
        try:
            with self._database.transaction():
                number = self._insert()
                time.sleep(pause)
        except psycopg.Error as error:
            raise Failed(f"{error.sqlstate}: {error}") from error
        return number

    def runs(self) -> list[Run]:
        islands = f"select claim, n, n - row_number() over (partition by claim order by n) as island from writes_{self._lock} where n > 0"
        rows = self._query(f"select min(n), max(n), claim from ({islands}) i group by claim, island order by 1")
        return [(first, last, *parse(claim)) for first, last, claim in rows]

    def close(self) -> None:
        self._database.close()


class Conditional(Postgres):
    """Increments a total with the declared statement. The record of the write comes first, so its lock on `head` also covers the read."""

    def __init__(self, url: str, lock: str, owner: Owner, defect: str) -> None:
        super().__init__(url, lock, owner, conditional.WORKER_ROLE)
        self._owner, self._defect = owner, defect

    def _insert(self) -> int:
        number = super()._insert()
        total = int(self._query(f"select total from {conditional.TABLE} where id = $1", conditional.KEY)[0][0])
        is_accepted = self._query(conditional.STATEMENT, conditional.KEY, str(total + 1), Int8(self._owner.epoch), self._owner.name)
        if not is_accepted and self._defect != "empty-result-ignored":
            raise Stale
        return number

    def write(self, pause: float) -> int:
        return self._write_in_transaction(max(pause, AWHILE))


def is_old_snapshot(refusal: Stale) -> bool:
    """Whether MySQL's guard refused a current claim because the transaction's snapshot predates it."""
    return "snapshot is older" in str(refusal)


class MySqlSession:
    """A connection to MariaDB. The first argument of `Failed` is the error's number."""

    def __init__(self, port: int, user: str, timeout: float = 10) -> None:
        try:
            self._database = pymysql.connect(host="127.0.0.1", port=port, user=user, autocommit=True, connect_timeout=3, read_timeout=timeout, ssl_disabled=True)
        except pymysql.Error as error:
            raise Failed(*error.args) from error

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def query(self, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
        try:
            with self._database.cursor() as cursor:
                cursor.execute(sql, parameters or None)
                return list(cursor.fetchall())
        except pymysql.Error as error:
            raise (Stale if error.args[0] in (30001, 30002, 30004) else Failed)(*error.args) from error

    def close(self) -> None:
        with suppress(pymysql.Error):
            self._database.close()


class MySql(MySqlSession):
    """Rows in two guarded tables. A trigger of the campaign adds the number, and the claim that it finds in the session."""

    def __init__(self, port: int, lock: str, owner: Owner | None, user: str = "root") -> None:
        super().__init__(port, "worker" if owner else user)
        self._lock = lock
        if owner:
            self.claim(owner)
            self.query("set @fencedlock_fresh_claim = @fencedlock_claim")

    def claim(self, owner: Owner) -> None:
        """Makes the following writes those of this owner."""
        self.query("set @fencedlock_claim = %s", f"{NAMESPACE}/{self._lock}={owner.epoch}@{owner.name}")

    @staticmethod
    def _rows(suffix: str = "") -> str:
        return " union all ".join(f"(select n, claim from {table} where n is not null {suffix})" for table in MYSQL_TABLES)

    def last(self) -> tuple[int, int, str]:
        latest = "order by n desc limit 1"
        rows = self.query(f"{self._rows(latest)} {latest}")
        return (rows[0][0], *parse(rows[0][1])) if rows else (0, 0, "")

    def write(self, pause: float) -> int:
        insert = f"insert into {MYSQL_TABLES[0]} () values () returning n"
        if not pause:
            return int(self.query(insert)[0][0])
        self.query("start transaction")
        try:
            number = int(self.query(insert)[0][0])
        except Stale:
            self.query("rollback")
            raise
        time.sleep(pause)
        self.query("commit")
        return number

    def runs(self) -> list[Run]:
        islands = f"select claim, n, n - row_number() over (partition by claim order by n) as island from ({self._rows()}) w"
        rows = self.query(f"select min(n), max(n), claim from ({islands}) i group by claim, island order by 1")
        return [(first, last, *parse(claim)) for first, last, claim in rows]


class Redis:
    """Entries at the end of a list. The server says how long it is by then."""

    def __init__(self, port: int, lock: str, owner: Owner | None, login: tuple[str, str] = ("adm", "adm")) -> None:
        self._list = f"{lock}:writes"
        self._owner = owner
        try:
            self._socket = socket.create_connection(("127.0.0.1", port), timeout=5)
        except OSError as error:
            raise Failed(str(error)) from error
        self._answers = self._socket.makefile("rb")
        if owner:
            self.ask("AUTH", f"fl.{NAMESPACE}.{lock}.{owner.epoch}", owner.password)
        else:
            self.ask("AUTH", *login)

    def _answer(self) -> object:
        line = self._answers.readline()
        kind, rest = line[:1], line[1:].strip().decode()
        match kind:
            case b"+":
                return rest
            case b":":
                return int(rest)
            case b"$":
                return None if rest == "-1" else self._answers.read(int(rest) + 2)[:-2].decode()
            case b"*":
                return [self._answer() for _ in range(int(rest))]
            case b"-" if rest.split()[0] in ("WRONGPASS", "NOAUTH", "NOPERM"):
                raise Stale(rest)
            case _:
                raise Failed(rest or "the connection ended")

    def ask(self, *words: str) -> object:
        """One command's answer."""
        try:
            self._socket.sendall(f"*{len(words)}\r\n".encode() + b"".join(b"$%d\r\n%s\r\n" % (len(word.encode()), word.encode()) for word in words))
            return self._answer()
        except (OSError, ValueError) as error:
            raise Failed(str(error)) from error

    def last(self) -> tuple[int, int, str]:
        # Both in one transaction, so that the number belongs to the entry.
        self.ask("MULTI")
        self.ask("LLEN", self._list)
        self.ask("LINDEX", self._list, "-1")
        answer = self.ask("EXEC")
        assert isinstance(answer, list)
        return (answer[0], *self._parse(answer[1])) if answer[0] else (0, 0, "")

    @staticmethod
    def _parse(entry: str) -> tuple[int, str]:
        epoch, _, owner = entry.partition("@")
        return int(epoch), owner

    def write(self, pause: float) -> int:
        assert self._owner
        entry = f"{self._owner.epoch}@{self._owner.name}"
        if not pause:
            number = self.ask("RPUSH", self._list, entry)
        else:
            self.ask("MULTI")
            self.ask("RPUSH", self._list, entry)
            time.sleep(pause)
            answer = self.ask("EXEC")
            number = answer[0] if isinstance(answer, list) else None
        assert isinstance(number, int)
        return number

    def runs(self) -> list[Run]:
        entries = self.ask("LRANGE", self._list, "0", "-1")
        assert isinstance(entries, list)
        found, at = [], 0
        for entry, same in itertools.groupby(entries):
            count = len(list(same))
            found.append((at + 1, at + count, *self._parse(entry)))
            at += count
        return found

    def close(self) -> None:
        self._socket.close()


class Objects:
    """A ConfigMap that keeps who wrote it. Each write replaces the version that its author has read, so none is lost between two."""

    def __init__(self, kubeconfig: Path, lock: str, owner: Owner | None) -> None:
        self._kube = Kube(kubeconfig)
        self._path = path_of("configmaps", f"writes-{lock}")
        self._owner = owner

    def write(self, pause: float) -> int:
        assert self._owner
        owner = self._owner
        try:
            while True:
                found = self._kube.call("GET", self._path)
                runs = json.loads(found["data"]["runs"])
                claimed = found["metadata"].get("annotations", {}).get("fencedlock.dev/claim", "0.0.").split(".", 2)
                sequence = int(claimed[1]) + 1 if int(claimed[0]) == owner.epoch else 1
                number: int = runs[-1][1] + 1 if runs else 1
                if runs and runs[-1][2:] == [owner.epoch, owner.name]:
                    runs[-1][1] = number
                else:
                    runs.append([number, number, owner.epoch, owner.name])
                time.sleep(max(pause, AWHILE))
                annotations = {"fencedlock.dev/claim": f"{owner.epoch}.{sequence}.{owner.name}"}
                with suppress(Conflict):
                    self._patch({"metadata": {"resourceVersion": found["metadata"]["resourceVersion"], "annotations": annotations}, "data": {"runs": json.dumps(runs)}})
                    return number
                # Whoever came first goes on writing, and this owner would never get to the guard.
                pause = 0
        except (Unreachable, Refused) as error:
            # An API server that has just started knows nobody's rights yet.
            raise Failed(str(error)) from error

    def _patch(self, change: object) -> None:
        try:
            self._kube.merge(self._path, change)
        except Refused as error:
            if error.code == 409:
                raise Conflict from error
            if "fencedlock" in str(error):
                raise Stale(str(error)) from error
            raise Failed(str(error)) from error

    def runs(self) -> list[Run]:
        try:
            return [(first, last, epoch, owner) for first, last, epoch, owner in json.loads(self._kube.call("GET", self._path)["data"]["runs"])]
        except (Unreachable, Refused) as error:
            raise Failed(str(error)) from error

    def last(self) -> tuple[int, int, str]:
        return max(((last, epoch, owner) for _, last, epoch, owner in self.runs()), default=(0, 0, ""))

    def close(self) -> None:
        self._kube.close()


class Conflict(Exception):
    """Somebody else wrote the object since it was read."""
