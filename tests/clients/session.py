"""The scenarios' view of a worker, the database and the lock services. README.md describes the commands."""

import hashlib
import json
import socket
import uuid
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import psycopg
import pymysql
import pytest
import redis
from libraries import RELEASE, languages
from remote_lock import RemoteLock, ScriptedLock
from servers import TIMEOUT, MySql, eventually

REPORT = "test/report"
# Its takes terminate a former owner's open transaction almost at once.
IMPATIENT = "test/impatient"
ORDERED = "test/ordered"
# Its guard has checked transactions in mode Observe.
OBSERVED = "test/observed"
# Its guard is from `fencedlock guard install-for-tests`.
TESTED = "test/tested"
# A lock with a Lease, on MySQL.
LEADER = "test/leader"
# The functions of REPORT on PostgreSQL.
LOCK_TICKET, LOCK_BEGIN, LOCK_END, LOCK_ENTER = (
    f"lock:{hashlib.sha256(REPORT.encode()).hexdigest()[:16]}:{operation}" for operation in ["ticket", "begin_hold", "end_hold", "enter"]
)

PROTOCOL = json.loads((Path(__file__).parent / "protocol.json").read_text(encoding="utf-8"))


def integrations(kind: str) -> dict[str, str]:
    """The integrations in a field of `Language`, each with the name of its worker."""
    return {access: name for name, language in languages().items() for access in getattr(language, kind)}


LANGUAGES, MYSQL_LANGUAGES, EMBEDDED_LANGUAGES = integrations("postgres"), integrations("mysql"), integrations("embedded")
# The first integration of each language.
MAIN = [access for language in languages().values() if language.is_main for access in language.postgres[:1]]
MYSQL_MAIN = [access for language in languages().values() if language.is_main for access in language.mysql[:1]]
WORKER_OF = LANGUAGES | MYSQL_LANGUAGES | EMBEDDED_LANGUAGES
# The values of `access` for a test that runs on both servers.
EVERY_SERVER = [*LANGUAGES, *(pytest.param(access, marks=pytest.mark.on_mysql) for access in MYSQL_LANGUAGES)]
# The values of `guard` for a test that runs with and without triggers.
EVERY_GUARD = ["triggers", "checked"]


def message(name: str, **values: str) -> str:
    return PROTOCOL["messages"][name].format(**values)


def newer(reason: str) -> pytest.MarkDecorator:
    """Skips a test with the last release's libraries. The reason says what they do instead."""
    return pytest.mark.skipif(RELEASE is not None, reason=f"the last release's libraries {reason}")


def knows_owner(access: str) -> bool:
    """True if the library can tell which thread or task a hold or a transaction belongs to."""
    return not WORKER_OF[access].startswith(("go", "node"))


class Session:
    def __init__(self, port: int) -> None:
        # It serves the holds of the kinds `remote…`.
        self.lock: RemoteLock = ScriptedLock()
        with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection:
            self._file = connection.makefile("rw", encoding="utf-8")

    def close(self) -> None:
        self._file.close()

    def send(self, *words: object) -> None:
        print(*words, sep="\t", file=self._file, flush=True)

    def answer(self) -> tuple[str, str]:
        while True:
            outcome, _, value = self._file.readline().rstrip("\n").partition("\t")
            if outcome == "acquire":
                self.send("yes" if self.lock.acquire() else "no")
            elif outcome == "release":
                self.send("ok" if self.lock.release() else "expired")
            else:
                return outcome, value

    def attempt(self, *words: object) -> tuple[str, str]:
        self.send(*words)
        return self.answer()

    def expect(self, expected: str, *words: object) -> str:
        outcome, value = self.attempt(*words)
        assert outcome == expected, f"{words}: {outcome} {value}"
        return value

    def ok(self, *words: object) -> str:
        return self.expect("ok", *words)

    def lost(self, *words: object) -> str:
        return self.expect("lost", *words)

    def reenter(self, name: str, key: str) -> str:
        """Holds a key again, with a lock that grants that. The last release's libraries do not call the lock."""
        return self.ok("hold", "redis" if RELEASE else "remote-reentrant", name, key)

    def hold_with_procedures(self, name: str, key: str) -> str:
        """The last release's libraries always allow procedures."""
        return self.ok("hold" if RELEASE else "hold-procedures", "redis", name, key)

    def end_lost_hold(self) -> None:
        """The last release's libraries only log the loss."""
        self.expect("ok" if RELEASE else "lost", "end")

    def lost_in_transaction(self, *words: object) -> None:
        """The refusal may already come when the transaction begins."""
        outcome, value = self.attempt("begin")
        assert outcome in ("ok", "lost"), value
        if outcome == "ok":
            self.lost(*words)
            self.ok("rollback")


class Run:
    """The key and the rows of one test."""

    SESSION_ID = "pg_backend_pid()"
    CLAIM = "coalesce(current_setting('fencedlock.claim', true), '')"
    ENTER = "select fencedlock.enter(%s)"
    TICKET_ROUTINE, BEGIN_ROUTINE, END_ROUTINE = LOCK_TICKET, LOCK_BEGIN, LOCK_END
    CONNECTIONS = "select sessions from pg_stat_database where datname = current_database()"
    REFUSAL = "does not own its key"
    FAILURE, FAILURE_MESSAGE = "select 1 / 0", "division by zero"

    def __init__(self, database: psycopg.Connection, redis_ports: list[int]) -> None:
        self.key = uuid.uuid4().hex
        self.database = database
        self.is_checked = database.info.dbname == "checked"
        self.port, self.database_name = database.info.port, database.info.dbname
        self.redis = [redis.Redis("127.0.0.1", port) for port in redis_ports]

    @property
    def take_routine(self) -> str:
        return "fencedlock.take_checked" if self.is_checked else "fencedlock.take_key"

    def connect(self, user: str = "shop") -> psycopg.Connection:
        """A new connection in autocommit mode, without the library."""
        return psycopg.connect(self.database.info.dsn, user=user, password=user, autocommit=True)

    def insert(self, note: str) -> str:
        return f"insert into items (run, note) values ('{self.key}', '{note}')"

    def writes(self, access: str) -> list[tuple[str, ...]]:
        """One command for each way to write."""
        commands = [("exec", self.insert("exec")), ("query", self.insert("query") + " returning note"), ("batch", self.insert("batch"))]
        return [*commands, ("copy", self.key, "copy")] if access in integrations("with_copy") else commands

    def session_id(self, worker: Session) -> int:
        return int(worker.ok("query", f"select concat('', {self.SESSION_ID})"))

    def terminate(self, session_id: int) -> None:
        self.database.execute("select pg_terminate_backend(%s, 60000)", [session_id])

    def rows(self) -> list[tuple[str, str]]:
        """The committed notes, each with the claim that it arrived with."""
        return self.database.execute("select note, claim from items where run = %s order by id", [self.key]).fetchall()

    def notes(self) -> list[str]:
        return [note for note, _ in self.rows()]

    def take_statement(self, name: str = REPORT) -> str:
        return f"select {self.take_routine}('{name}', fencedlock.ticket('{name}'), '{self.key}')"

    def take(self, name: str = REPORT) -> str:
        """Takes the fence as a successor would."""
        return self.database.execute(self.take_statement(name)).fetchone()[0]

    def take_concurrently(self) -> str:
        """Like `take`, but the other methods work while it waits."""
        with self.connect() as connection:
            return connection.execute(self.take_statement()).fetchone()[0]

    def lock_waits(self) -> int:
        """A number that rises when a statement with this run's key begins to wait for a lock."""
        return self.database.execute("select from pg_stat_activity where wait_event_type = 'Lock' and strpos(query, %s) > 0", [self.key]).rowcount

    def lock_waits_of_takes(self) -> int:
        """Like `lock_waits`, for a take whose key is a parameter."""
        return self.database.execute("select from pg_stat_activity where wait_event = 'advisory' and datname = current_database()").rowcount

    def read_committed(self) -> AbstractContextManager[None]:
        """Makes READ COMMITTED the default of new connections."""
        return nullcontext()

    @contextmanager
    def without_routines(self, *routines: str) -> Iterator[None]:
        """Removes routines of the guard."""
        with self.connect("postgres") as admin:
            admin.execute(";".join(f'alter function fencedlock."{name}" rename to "hidden_{name}"' for name in routines))
            try:
                yield
            finally:
                for name in routines:
                    admin.execute(f'drop function if exists fencedlock."{name}"; alter function fencedlock."hidden_{name}" rename to "{name}"')

    @contextmanager
    def _failing(self, name: str, parameters: str, text: str) -> Iterator[None]:
        with self.without_routines(name), self.connect("postgres") as admin:
            admin.execute(f"""create function fencedlock."{name}"({parameters}) returns void language plpgsql as $$ begin raise '{text}'; end $$""")
            admin.execute(f'grant execute on function fencedlock."{name}" to shop')
            yield

    def failing_shared_enter(self, text: str) -> AbstractContextManager[None]:
        """On PostgreSQL, makes `fencedlock.enter` fail, but not the lock's own function."""
        return self._failing("enter", "text", text)

    @contextmanager
    def failing_enter(self, text: str) -> Iterator[None]:
        """Makes the check fail with an error that is no refusal."""
        with self.failing_shared_enter(text), self._failing(LOCK_ENTER, "text, boolean", text):
            yield

    def is_current(self, claim: str) -> bool:
        try:
            self.database.execute("select fencedlock.extend_key(%s, %s)", [claim.partition("=")[0], claim])
        except psycopg.Error as error:
            assert error.sqlstate == "FL002"
            return False
        return True

    def is_locked(self) -> bool:
        query = "select from locks where key = %(key)s union all select from shedlock where name = %(key)s and lock_until > timezone('utc', now())"
        return any(server.exists(self.key) for server in self.redis) or self.database.execute(query, {"key": self.key}).rowcount > 0

    def expire(self) -> None:
        """Lets the lock expire, whichever service has it."""
        for server in self.redis:
            server.pexpire(self.key, 0)
        self.database.execute("delete from locks where key = %s", [self.key])
        self.database.execute("update shedlock set lock_until = '2000-01-01' where name = %s", [self.key])


class MySqlRun(Run):
    """A run on MySQL or MariaDB. Its only lock service is Redis."""

    SESSION_ID = "connection_id()"
    CLAIM = "coalesce(convert(@fencedlock_claim using utf8mb4), '')"
    ENTER = "call fencedlock.enter(%s)"
    TICKET_ROUTINE, BEGIN_ROUTINE, END_ROUTINE = "ticket", "begin_hold", "end_hold"
    CONNECTIONS = "show global status like 'Connections'"
    REFUSAL = "is not from the owner"
    FAILURE, FAILURE_MESSAGE = "select * from missing", "doesn't exist"

    def __init__(self, server: MySql, redis_ports: list[int]) -> None:
        self.key = uuid.uuid4().hex
        self.server = server
        self.is_checked = server.is_checked
        self.port, self.database_name = server.port, "shop"
        self.redis = [redis.Redis("127.0.0.1", port) for port in redis_ports]

    def connect(self, user: str = "shop") -> pymysql.Connection:
        connection = self.server.connect(user)
        connection.select_db("shop")
        return connection

    def writes(self, access: str) -> list[tuple[str, ...]]:
        # With checked transactions, a hold rejects procedures.
        routine = "select add_note" if self.is_checked else "call add_item"
        return [("exec", self.insert("exec")), ("query", f"{routine}('{self.key}', 'query')"), ("batch", self.insert("batch"))]

    def terminate(self, session_id: int) -> None:
        self.server.query(f"kill {session_id}")
        eventually("the session to end", lambda: not self.server.query(f"select 1 from information_schema.processlist where id = {session_id}"))

    def rows(self) -> list[tuple[str, str]]:
        return self.server.query(f"select note, claim from shop.items where run = '{self.key}' order by id")

    def take(self, name: str = REPORT) -> str:
        ((ticket,),) = self.server.query(f"call fencedlock.ticket('{name}')", "shop")
        return self.server.query(f"call {self.take_routine}('{name}', {ticket}, '{self.key}')", "shop")[0][0]

    take_concurrently = take

    def lock_waits(self) -> int:
        return int(self.server.query("show global status like 'Innodb_row_lock_waits'")[0][1])

    lock_waits_of_takes = lock_waits

    @contextmanager
    def read_committed(self) -> Iterator[None]:
        self.server.query("set global transaction isolation level read committed")
        try:
            yield
        finally:
            self.server.query("set global transaction isolation level repeatable read")

    @contextmanager
    def without_routines(self, *routines: str) -> Iterator[None]:
        drop = ";".join(f"drop procedure if exists fencedlock.{name}" for name in routines)
        self.server.script(drop)
        try:
            yield
        finally:
            self.server.script(drop)
            self.server.create_procedures()

    @contextmanager
    def failing_enter(self, text: str) -> Iterator[None]:
        with self.without_routines("enter"):
            self.server.query(f"create procedure fencedlock.enter(claims blob) signal sqlstate '45000' set message_text = '{text}'")
            yield

    def is_current(self, claim: str) -> bool:
        try:
            self.server.query(f"call fencedlock.extend_key('{claim.partition('=')[0]}', '{claim}')", "shop")
        except pymysql.Error as error:
            assert error.args[0] == 30002
            return False
        return True

    def is_locked(self) -> bool:
        return any(server.exists(self.key) for server in self.redis)

    def expire(self) -> None:
        for server in self.redis:
            server.pexpire(self.key, 0)
