"""PostgreSQL, with a streaming standby and a subscriber to the application's tables."""

import subprocess
from collections.abc import Callable
from contextlib import AbstractContextManager, closing, suppress
from functools import cached_property
from pathlib import Path

import psycopg
from campaign.kube import Object
from campaign.process import Timeout, until

from differential.compare import Outcome, without_name
from differential.history import SNAPSHOT_LEVELS, TABLES, Dialect
from differential.store import CONSTANT_TABLE, GUARDED, LOCK_TIMEOUT, MARKER_TABLE, PASSWORD, ROOT, UNGUARDED, Connection, Failed, Store, initial_rows

STANDBY, SUBSCRIBER = "the streaming standby", "the logical subscriber"
SUBSCRIBER_DATABASE = "subscriber"
"""It is on the primary's server, which saves starting another one."""

# Autovacuum is off because new statistics could change a query's plan, and so its conflicts at SERIALIZABLE.
SETTINGS = ["wal_level=logical", "wal_retrieve_retry_interval=100ms", "autovacuum=off", f"lock_timeout={LOCK_TIMEOUT}s", "shared_buffers=32MB"]

OPERATOR_ROLES = "app_owner, worker, web, pg_read_all_stats, pg_signal_backend"
"""The roles that docs/postgres.md and docs/shared-tables.md grant to the operator."""


class PostgresConnection(Connection):
    """A session of psycopg."""

    def __init__(self, port: int, database: str, login: str = "") -> None:
        self._database = database
        user, password = (login, PASSWORD) if login else ("postgres", "postgres")
        self._connection = psycopg.connect(
            host="127.0.0.1", port=port, dbname=database, user=user, password=password, sslmode="disable", autocommit=True, prepare_threshold=None
        )
        self._notices: list[str] = []
        self._connection.add_notice_handler(lambda notice: self._notices.append(notice.message_primary or ""))
        self.id = self._connection.info.backend_pid

    def run(self, sql: str) -> Outcome:
        self._notices.clear()
        try:
            cursor = self._connection.execute(sql.encode())
        except psycopg.Error as error:
            outcome = Outcome(sqlstate=error.sqlstate or "08006", message=error.diag.message_primary or str(error))
        else:
            rows = tuple(cursor.fetchall()) if cursor.description else None
            # The command tag is the only sign that a COMMIT has rolled back.
            outcome = Outcome(rows, max(cursor.rowcount, 0), warnings=tuple(self._notices), message=cursor.statusmessage or "")
        return without_name(outcome, self._database)

    def close(self) -> None:
        self._connection.close()


class Postgres(Store):
    """The primary and its replicas."""

    name = "PostgreSQL"
    is_postgres = True
    schema = "app"
    snapshot_levels = SNAPSHOT_LEVELS
    forget_generated_id = "discard sequences"
    # Every query takes the snapshot.
    like_entry = "select 1"
    replicas = (STANDBY, SUBSCRIBER)
    dialect = Dialect(
        locking_reads=("select * from {table} where id between {id} and {id} + 2 order by id for share",),
        writes=(
            "insert into {table} as old (id, n) values ({id}, {n}) on conflict (id) do update set n = old.n + 1 returning *",
            "insert into {table} (id, n) values ({id}, {n}) on conflict do nothing",
            "insert into {table} (n) values ({n}) returning id",
        ),
        migrations=("alter table {table} alter n type bigint", "create index on {table} (spare)"),
        session_reads=("select lastval()",),
    )

    def __init__(self, folder: Path, logs: Path) -> None:
        self._folder, self._logs = folder / "postgres", logs
        self._server: subprocess.Popen[str] | None = None

    def start(self) -> None:
        # The script stops the servers when its input ends, even if the suite is killed.
        command = [str(ROOT / "hack/servers/postgres/server.sh"), str(self._folder), *SETTINGS]
        self._server = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd="/", start_new_session=True)

    def stop(self) -> None:
        for log in self._folder.glob("*.log"):
            (self._logs / f"postgres-{log.name}").write_bytes(log.read_bytes())
        if self._server:
            self._server.communicate()

    def _read_port(self) -> int:
        assert self._server and self._server.stdout
        answer = self._server.stdout.readline()
        if not answer.startswith("ready "):
            raise Failed(f"PostgreSQL did not start: see {self._logs}")
        return int(answer.split()[1])

    @cached_property
    def _ports(self) -> tuple[int, int]:
        """The ports of the primary and the standby. The first use creates the databases and the standby."""
        assert self._server
        primary = self._read_port()
        with closing(PostgresConnection(primary, "postgres")) as admin:
            admin.require("create role app_owner", *(f"create role {login} login password '{PASSWORD}'" for login in ("worker", "web", "reader")))
            for database in (GUARDED, UNGUARDED, SUBSCRIBER_DATABASE):
                admin.require(f"create database {database}", f"alter database {database} set search_path = app")
        print(f"standby {self._folder / 'standby'}", file=self._server.stdin, flush=True)
        return primary, self._read_port()

    @cached_property
    def _admin(self) -> Connection:
        return self.connect(GUARDED)

    def reset(self) -> None:
        for (login,) in self._admin.require("select rolname from pg_roles where rolname like 'operator%'").rows or ():
            self.drop_login(str(login))
        with self.replica(SUBSCRIBER) as subscriber:
            subscriber.require("drop subscription if exists app")
            self._admin.require("drop publication if exists app")
            for database in (GUARDED, UNGUARDED, SUBSCRIBER_DATABASE):
                self._create_tables(database)
            self._admin.require(f"create publication app for table {', '.join((*TABLES, MARKER_TABLE))}")
            # Within one server, CREATE SUBSCRIPTION would wait for its own transaction while it creates the slot.
            self._admin.require("select pg_create_logical_replication_slot('app', 'pgoutput')")
            source = f"host=127.0.0.1 port={self._ports[0]} dbname={GUARDED} user=postgres password=postgres"
            subscriber.require(f"create subscription app connection '{source}' publication app with (create_slot = false, copy_data = false)")

    def _create_tables(self, database: str) -> None:
        with closing(self.connect(database)) as admin:
            admin.require("drop schema if exists app, fencedlock cascade", "create schema app authorization app_owner", "set role app_owner")
            for table in TABLES:
                admin.require(f"create table {table} (id int generated by default as identity primary key, n int not null, spare int)", *initial_rows(table))
            for table in (MARKER_TABLE, CONSTANT_TABLE):
                admin.require(f"create table {table} (id int primary key, n int)", f"insert into {table} values (1, 0)")
            admin.require(
                "grant usage on schema app to worker, web, reader",
                "grant select on all tables in schema app to worker, web, reader",
                f"grant insert, update, delete on {', '.join(TABLES)} to worker, web",
                "grant usage on all sequences in schema app to worker, web",
            )

    def connect(self, database: str, login: str = "") -> Connection:
        return PostgresConnection(self._ports[0], database, login)

    def is_waiting(self, connection: Connection) -> bool:
        return self._admin.value(f"select pg_blocking_pids({connection.id})") != []

    def set_isolation(self, level: str) -> str:
        return f"set session characteristics as transaction isolation level {level}"

    def truncate(self, table: str) -> str:
        return f"truncate {table} restart identity"

    def migrate(self, database: str, sql: str) -> Outcome:
        # Logical replication carries no DDL, so an administrator repeats it on the subscriber, after the earlier changes.
        is_replicated = database == GUARDED and not self.catch_up(SUBSCRIBER)
        outcome = super().migrate(database, sql)
        if is_replicated and not outcome.sqlstate:
            with self.replica(SUBSCRIBER) as subscriber:
                subscriber.require(sql)
        return outcome

    def boundary_spec(self, fields: Object) -> Object:
        return {"type": "Postgres", "postgres": fields | {"writerRoles": ["worker"]}}

    def create_login(self, login: str) -> str:
        self._admin.require(f"create role {login} login password '{PASSWORD}'", f"grant create on database {GUARDED} to {login}")
        self._admin.require(f"grant {OPERATOR_ROLES} to {login}")
        return f"postgresql://{login}:{PASSWORD}@127.0.0.1:{self._ports[0]}/{GUARDED}?sslmode=disable"

    def prepare_guard(self, print_script: Callable[[], str]) -> None:
        """The operator installs the guard itself."""

    def hand_over(self, login: str, successor: str) -> None:
        # As in the manual. Without the timeout, this could deadlock with a proof.
        sql = f"set local lock_timeout = '100ms'; reassign owned by {login} to {successor}"

        def is_reassigned() -> bool:
            outcome = self._admin.run(sql)
            if outcome.sqlstate and outcome.sqlstate != psycopg.errors.LockNotAvailable.sqlstate:
                raise Failed(f"{sql}: {outcome}")
            return not outcome.sqlstate

        until(f"the objects of {login} to be reassigned", is_reassigned)

    def drop_login(self, login: str) -> None:
        self.lock_login(login)
        self.hand_over(login, "app_owner")
        self._admin.require(f"drop owned by {login}", f"drop role {login}")

    def lock_login(self, login: str) -> None:
        self._admin.require(f"alter role {login} nologin")
        end_sessions = f"select count(pg_terminate_backend(pid)) from pg_stat_activity where usename = '{login}'"
        until(f"the sessions of {login} to end", lambda: self._admin.value(end_sessions) == 0)

    def revoke_privileges(self, login: str) -> None:
        self._admin.require(f"revoke {OPERATOR_ROLES} from {login}", f"revoke create on database {GUARDED} from {login}")

    def replica(self, name: str) -> AbstractContextManager[Connection]:
        return closing(PostgresConnection(self._ports[1], GUARDED) if name == STANDBY else self.connect(SUBSCRIBER_DATABASE))

    def await_marker(self, replica: str, marker: int) -> str:
        def has_marker() -> bool:
            # The standby may not have the database yet, and ends a session that is in the way of DDL.
            with suppress(psycopg.Error), self.replica(replica) as session:
                return session.run(f"select n from {MARKER_TABLE}").rows == ((marker,),)
            return False

        try:
            until("the last commit to arrive", has_marker)
        except Timeout as timeout:
            return str(timeout)
        return ""
