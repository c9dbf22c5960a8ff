"""MariaDB, or the MySQL server that MYSQL_SERVER names, with a plain replica and two filtered ones."""

import os
import re
import shutil
import subprocess
import textwrap
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path

import pymysql
from campaign.kube import Object
from campaign.mysql import BINARY_LOG
from campaign.process import Process, Timeout, port, until
from pymysql.constants import CLIENT

from differential.compare import Outcome, without_name
from differential.history import TABLES, Dialect
from differential.store import CONSTANT_TABLE, GUARDED, LOCK_TIMEOUT, MARKER_TABLE, PASSWORD, ROOT, UNGUARDED, Connection, Failed, Store, initial_rows

PRIMARY, TABLE_FILTERED = "the primary", "the replica with replicate_wild_do_table"
REPLICA_FILTERS = {
    "the plain replica": [],
    TABLE_FILTERED: [f"--replicate-wild-do-table={GUARDED}.%"],
    "the replica with replicate_do_db": [f"--replicate-do-db={GUARDED}"],
}
OPTIONS = [
    *BINARY_LOG,
    f"--lock-wait-timeout={LOCK_TIMEOUT}",
    f"--innodb-lock-wait-timeout={LOCK_TIMEOUT}",
    # New statistics could change a query's plan, and so the rows that it locks.
    "--innodb-stats-auto-recalc=0",
    # With this setting of MariaDB, a boundary has to accept that the guard causes errors.
    "--loose-innodb-snapshot-isolation=0",
]
REPLICA_OPTIONS = ["--skip-log-bin", "--skip-slave-start", "--relay-log=relay", "--performance-schema=0", "--loose-replica-parallel-workers=0"]

APPLICATION_LOGINS = {"worker": "select, insert, update, delete", "web": "select, insert, update, delete", "reader": "select"}


class MySqlConnection(Connection):
    """A session of PyMySQL."""

    def __init__(self, server_port: int, login: str = "", database: str = "") -> None:
        self._database = database
        user = login or "root"
        self._connection = pymysql.connect(
            host="127.0.0.1", port=server_port, user=user, database=database or None, autocommit=True, ssl_disabled=True, client_flag=CLIENT.FOUND_ROWS
        )
        self.id = int(str(self.value("select connection_id()")))

    def run(self, sql: str) -> Outcome:
        with self._connection.cursor() as cursor:
            try:
                cursor.execute(sql)
            except pymysql.Error as error:
                outcome = Outcome(sqlstate=getattr(error, "sqlstate", None) or "HY000", message=" ".join(map(str, error.args)))
            else:
                rows = tuple(cursor.fetchall()) if cursor.description else None
                outcome = Outcome(rows, cursor.rowcount, cursor.lastrowid or 0)
                if cursor.warning_count:
                    cursor.execute("show warnings")
                    outcome = replace(outcome, warnings=tuple(message for _, _, message in cursor.fetchall()))
        return without_name(outcome, self._database) if self._database else outcome

    def record(self, sql: str) -> dict[str, object]:
        """The first row of a result, by column."""
        with self._connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute(sql)
            return dict(cursor.fetchone() or {})

    def close(self) -> None:
        with suppress(pymysql.Error):
            self._connection.close()


class MySql(Store):
    """The primary and its replicas."""

    is_postgres = False
    schema = GUARDED
    snapshot_levels = ("repeatable read",)
    forget_generated_id = "do last_insert_id(0)"
    # It starts no snapshot. A rollback to a savepoint that precedes every read and write releases all locks.
    like_entry = f"select n from {CONSTANT_TABLE} where id = 1 lock in share mode"
    replicas = tuple(REPLICA_FILTERS)
    side_effects = ("FilteredReplicas",)
    dialect = Dialect(
        locking_reads=("select * from {table} where id between {id} and {id} + 2 order by id lock in share mode",),
        writes=(
            "insert into {table} (id, n) values ({id}, {n}) on duplicate key update n = n + 1",
            "insert ignore into {table} (id, n) values ({id}, {n})",
            # With any DELETE trigger, replacing a row with an equal one counts 2 rows instead of 1.
            "replace into {table} (id, n) values ({id}, {unique})",
        ),
        migrations=("alter table {table} modify n bigint not null", "alter table {table} force, algorithm = copy"),
        session_reads=("select last_insert_id()",),
    )

    def __init__(self, folder: Path, logs: Path) -> None:
        self._is_mariadb = not os.environ.get("MYSQL_SERVER")
        self.name = "MariaDB" if self._is_mariadb else "MySQL"
        self._folders = {server: folder / f"mysql-{number}" for number, server in enumerate((PRIMARY, *self.replicas))}
        self._ports = {server: port() for server in self._folders}
        self._logs = logs
        self._processes: list[Process] = []

    def start(self) -> None:
        for server, folder in self._folders.items():
            options = ["--log-bin=binlog"] if server == PRIMARY else [*REPLICA_OPTIONS, *REPLICA_FILTERS[server]]
            command = [str(ROOT / "hack/servers/mysql/start.sh"), str(folder), str(self._ports[server]), *OPTIONS, *options]
            self._processes.append(Process(server, command, self._logs / f"{folder.name}.log"))

    def stop(self) -> None:
        for process in self._processes:
            process.kill()
        for folder in self._folders.values():
            with suppress(FileNotFoundError):
                shutil.copy(folder / "log.err", self._logs / f"{folder.name}.log")

    @cached_property
    def _admins(self) -> dict[str, MySqlConnection]:
        """A session on each server. None has a default schema, which would make replicate_do_db apply its statements."""
        admins = {}

        def connect(server: str) -> bool:
            with suppress(pymysql.Error):
                admins[server] = MySqlConnection(self._ports[server])
            return server in admins

        for server in self._ports:
            until(f"{server} of {self.name} to start", partial(connect, server), 180)
        return admins

    def reset(self) -> None:
        for name in self.replicas:
            self._admins[name].require("stop replica", "reset replica all")
        for admin in self._admins.values():
            self._remove_everything(admin)
            for login in APPLICATION_LOGINS:
                admin.require(f"create user {login}")
            for database in (GUARDED, UNGUARDED):
                self._create_database(admin, database)
        status = self._admins[PRIMARY].record("show master status" if self._is_mariadb else "show binary log status")
        source = f"SOURCE_host = '127.0.0.1', SOURCE_port = {self._ports[PRIMARY]}, SOURCE_user = 'root'"
        source += f", SOURCE_log_file = '{status['File']}', SOURCE_log_pos = {status['Position']}"
        change = f"change master to {source.replace('SOURCE', 'master')}" if self._is_mariadb else f"change replication source to {source}"
        for name in self.replicas:
            self._admins[name].require(change, "start replica")
        for name in self.replicas:
            if reason := self.catch_up(name):
                raise Failed(f"{name} does not start: {reason}")

    @staticmethod
    def _remove_everything(admin: Connection) -> None:
        accounts = "select user, host from mysql.user where user not in ('root', 'mysql', 'PUBLIC') and user not like '%.sys' and user not like 'mysql.%'"
        for user, host in admin.require(accounts).rows or ():
            # An account without a host is a role of MariaDB.
            admin.require(f"drop user '{user}'@'{host}'" if host else f"drop role {user}")
            _end_sessions(admin, str(user))
        admin.require(*(f"drop schema if exists {schema}" for schema in (GUARDED, UNGUARDED, "fencedlock")))

    @staticmethod
    def _create_database(admin: Connection, database: str) -> None:
        admin.require(f"create schema {database}")
        for table in (f"{database}.{table}" for table in TABLES):
            admin.require(f"create table {table} (id int auto_increment primary key, n int not null, spare int)", *initial_rows(table))
        for table in (f"{database}.{table}" for table in (MARKER_TABLE, CONSTANT_TABLE)):
            admin.require(f"create table {table} (id int primary key, n int)", f"insert into {table} values (1, 0)")
        admin.require(*(f"grant {privileges} on {database}.* to {login}" for login, privileges in APPLICATION_LOGINS.items()))

    def connect(self, database: str, login: str = "") -> Connection:
        return MySqlConnection(self._ports[PRIMARY], login, database)

    def is_waiting(self, connection: Connection) -> bool:
        # Each source alone is not enough. The counter falls only when the session wakes up, and the lock system also shows a
        # request that is about to be withdrawn.
        admin = self._admins[PRIMARY]
        if admin.record("show global status like 'Innodb_row_lock_current_waits'")["Value"] == "0":
            return False
        if not self._is_mariadb:
            waits = "performance_schema.data_lock_waits join performance_schema.threads on thread_id = requesting_thread_id"
            return admin.value(f"select count(*) from {waits} where processlist_id = {connection.id}") != 0
        # MariaDB's tables of locks are cached.
        report = str(admin.record("show engine innodb status")["Status"]).rpartition("\nTRANSACTIONS\n")[2]
        return bool(re.search(rf"^LOCK WAIT .*\n\w+ thread id {connection.id},", report, re.MULTILINE))

    def set_isolation(self, level: str) -> str:
        return f"set session transaction isolation level {level}"

    def truncate(self, table: str) -> str:
        return f"truncate {table}"

    @contextmanager
    def without_cleanup(self) -> Iterator[None]:
        # Purging a deleted row changes which gaps are locked. InnoDB purges nothing that an open snapshot can see.
        with closing(self.connect(UNGUARDED)) as admin:
            admin.require("start transaction with consistent snapshot")
            yield

    def boundary_spec(self, fields: Object) -> Object:
        return {"type": "MySQL", "mysql": fields | {"writerUsers": ["worker"]}}

    def create_login(self, login: str) -> str:
        self._admins[PRIMARY].require(f"create user {login} identified by '{PASSWORD}'")
        return f"mysql://{login}:{PASSWORD}@127.0.0.1:{self._ports[PRIMARY]}"

    def prepare_guard(self, print_script: Callable[[], str]) -> None:
        client = ["mariadb", "--no-defaults", "--user=root", "--host=127.0.0.1", f"--port={self._ports[PRIMARY]}"]
        done = subprocess.run(client, input=print_script(), text=True, capture_output=True, check=False)
        if done.returncode:
            raise Failed(f"the script of `fencedlock guard print`: {done.stderr.strip().splitlines()[-1]}")

    def prepare_replicas(self) -> None:
        self._admins[TABLE_FILTERED].require("create schema fencedlock")

    def hand_over(self, login: str, successor: str) -> None:
        """Objects have no owner here."""

    def drop_login(self, login: str) -> None:
        self._change_login(login, f"drop user {login}")

    def lock_login(self, login: str) -> None:
        self._change_login(login, f"alter user {login} account lock")

    def revoke_privileges(self, login: str) -> None:
        self._change_login(login, f"revoke all privileges, grant option from {login}")

    def _change_login(self, login: str, sql: str) -> None:
        self._admins[PRIMARY].require(sql)
        _end_sessions(self._admins[PRIMARY], login)

    def replica(self, name: str) -> AbstractContextManager[Connection]:
        return closing(MySqlConnection(self._ports[name], database=GUARDED))

    def await_marker(self, replica: str, marker: int) -> str:
        admin = self._admins[replica]

        def error() -> str:
            return textwrap.shorten(str(admin.record("show replica status")["Last_SQL_Error"]), 250)

        try:
            until("the last commit to arrive", lambda: admin.value(f"select n from {GUARDED}.{MARKER_TABLE}") == marker or error())
        except Timeout as timeout:
            return str(timeout)
        return error()


def _end_sessions(admin: Connection, login: str) -> None:
    for (session,) in admin.require(f"select id from information_schema.processlist where user = '{login}'").rows or ():
        # It may have ended meanwhile.
        admin.run(f"kill {session}")
