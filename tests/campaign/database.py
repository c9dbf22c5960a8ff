"""PostgreSQL, as a pair: a primary, and a standby without which no commit is acknowledged."""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

import psycopg

from campaign.disk import Disk, replace_folder
from campaign.dump import Dump
from campaign.process import Process, port, until
from campaign.schedule import LOCKS
from campaign.writers import tables

OPERATOR_PASSWORD = "op"
"""The operator's password on every server, until it is rotated."""

ROLES = f"""
create role ledger_owner; create role ledger_app login; create role fencedlock login password '{OPERATOR_PASSWORD}';
grant create on database postgres to fencedlock;
grant ledger_owner, ledger_app, pg_signal_backend, pg_read_all_stats to fencedlock;
"""


def url(role: str, ports: list[int]) -> str:
    """Leads to whichever server is the primary."""
    hosts = ",".join(f"127.0.0.1:{number}" for number in ports)
    return f"postgresql://{role}@{hosts}/postgres?target_session_attrs=read-write&sslmode=disable"


class Database:
    """The servers, their data and their ports."""

    def __init__(self, folder: Path, logs: Path, relay: Callable[[str, int], list[int]], servers: int = 2) -> None:
        self._relay = relay
        self._logs = logs
        self._bin = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: float(path.parent.name))
        self._user = "postgres" if os.getuid() == 0 else ""
        self._data = [folder / str(one) for one in range(servers)]
        self._copy = folder / "copy"
        self._cascade = folder / "cascade"
        self.ports = [port() for _ in range(servers)]
        self._primary = 0
        self._processes: dict[int, Process] = {}
        self.disk = Disk(folder, 500 * servers)  # Each server may keep 256 MB of WAL.
        if self._user:
            shutil.chown(folder, self._user)

    def admin(self) -> psycopg.Connection:
        """A superuser's connection to the primary."""
        return psycopg.connect(host="127.0.0.1", port=self.ports[self._primary], user="postgres", autocommit=True, connect_timeout=3)

    def try_sql(self, sql: str) -> bool:
        """Runs a statement as a superuser, and returns whether it was acknowledged. It waits neither for the standby nor long for a lock."""
        with suppress(psycopg.Error), self.admin() as admin:
            admin.execute(f"set synchronous_commit = local; set lock_timeout = '2s'; {sql}".encode())
            return True
        return False

    def _run(self, program: str, *arguments: str) -> None:
        become = ["setpriv", "--reuid", self._user, "--regid", self._user, "--init-groups", "--"] if self._user else []
        with (self._logs / "postgres-tools.log").open("a") as log:
            subprocess.run([*become, str(self._bin / program), *arguments], check=True, stdout=log, stderr=log, cwd="/")

    def _command(self, data: Path, number: int) -> list[str]:
        settings = {"port": number, "listen_addresses": "127.0.0.1", "unix_socket_directories": "", "max_connections": 200, "shared_buffers": "32MB"}
        settings |= {"min_wal_size": "32MB", "max_wal_size": "128MB", "wal_keep_size": "128MB"}
        options = [word for name, value in settings.items() for word in ("-c", f"{name}={value}")]
        return [str(self._bin / "postgres"), "-D", str(data), *options]

    def _start(self, one: int) -> None:
        self.disk.make_room()
        command = self._command(self._data[one], self.ports[one])

        def serves() -> bool:
            # What a killed server started may live a moment longer, and the next one refuses to start beside it.
            if one not in self._processes or not self._processes[one].runs():
                self._processes[one] = Process(f"postgres-{one}", command, self._logs / f"postgres-{one}.log", self._user)
            with suppress(psycopg.Error), psycopg.connect(host="127.0.0.1", port=self.ports[one], user="postgres", connect_timeout=3):
                return True
            return False

        until(f"PostgreSQL's server {one}", serves)

    def begin(self, setups: Iterable[str]) -> None:
        """Makes the servers and the tables of the drawn locks, and runs the SQL of further locks."""
        self._run("initdb", "--pgdata", str(self._data[0]), "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C.UTF-8")
        rules = self._data[0] / "pg_hba.conf"
        rules.write_text(f"host all fencedlock 127.0.0.1/32 password\n{rules.read_text()}")
        self._start(0)
        self.create_tables(setups)
        with self.admin() as admin:
            # Every copy has this setting, too. The name is a standby's: whoever makes a copy must not acknowledge a commit.
            admin.execute("alter system set synchronous_standby_names = 'walreceiver'")
            admin.execute("select pg_reload_conf()")
        self.follow()

    def create_tables(self, setups: Iterable[str]) -> None:
        """Creates the roles and the tables of the drawn locks, and runs further SQL."""
        with self.admin() as admin:
            admin.execute(ROLES.encode())
            for lock in LOCKS:
                admin.execute(f"{tables(lock)} grant select, insert, update, delete on writes_{lock}, head_{lock} to ledger_app".encode())
            for setup in setups:
                admin.execute(setup.encode())

    def follow(self) -> None:
        """Makes the other server a standby of the primary, from nothing."""
        one = 1 - self._primary
        if one in self._processes:
            self._processes[one].kill()
        shutil.rmtree(self._data[one], ignore_errors=True)
        self._back_up(self._data[one], "--write-recovery-conf")
        way = self._relay("standby", self.ports[self._primary])[0]
        with (self._data[one] / "postgresql.auto.conf").open("a") as settings:
            settings.write(f"primary_conninfo = 'host=127.0.0.1 port={way} user=postgres'\n")
        self._start(one)

    def _back_up(self, path: Path, *more: str) -> None:
        source = f"host=127.0.0.1 port={self.ports[self._primary]} user=postgres"
        self._run("pg_basebackup", "--pgdata", str(path), "--dbname", source, "--checkpoint=fast", "--no-sync", *more)

    def kill(self) -> None:
        """Ends the primary as a crash does."""
        self.primary.kill()

    def start(self) -> None:
        """Starts the primary again."""
        self._start(self._primary)

    def fail_over(self) -> None:
        """The primary is lost, and the standby takes its place; then it gets a standby of its own. What had not arrived there is lost."""
        self.kill()
        self.promote()
        self.follow()

    def promote(self) -> None:
        """Makes the standby the primary, and leaves the former primary as it is."""
        self._primary = 1 - self._primary
        self._run("pg_ctl", "--pgdata", str(self._data[self._primary]), "--wait", "promote")

    def copy(self) -> None:
        """Keeps a copy of the data, and of nothing that came later."""
        shutil.rmtree(self._copy, ignore_errors=True)
        self._back_up(self._copy)

    def dump(self) -> Dump:
        """Makes a logical backup."""
        server = ["--host=127.0.0.1", f"--port={self.ports[self._primary]}", "--username=postgres", "postgres"]
        script = subprocess.run([str(self._bin / "pg_dump"), "--clean", "--if-exists", *server], check=True, text=True, stdout=subprocess.PIPE).stdout
        return Dump(script, "\nCOPY public.", [str(self._bin / "psql"), "--no-psqlrc", "--quiet", *server])

    def keep_cascading_standby(self) -> None:
        """Starts a third server that replicates from the standby, and shuts it down once it streams."""
        shutil.rmtree(self._cascade, ignore_errors=True)
        self._back_up(self._cascade, "--write-recovery-conf")
        source = self.ports[1 - self._primary]
        with (self._cascade / "postgresql.auto.conf").open("a") as settings:
            settings.write(f"primary_conninfo = 'host=127.0.0.1 port={source} user=postgres'\n")

        def streams() -> bool:
            with psycopg.connect(host="127.0.0.1", port=source, user="postgres") as standby:
                return bool(standby.execute("select from pg_stat_replication where state = 'streaming'").fetchall())

        server = Process("postgres-cascade", self._command(self._cascade, port()), self._logs / "postgres-cascade.log", self._user)
        until("the cascading standby to stream", streams)
        server.shut_down()

    def promote_cascading_standby(self) -> None:
        """Loses both servers, and promotes the third in the standby's place."""
        self.stop()
        standby = 1 - self._primary
        shutil.rmtree(self._data[standby])
        self._cascade.rename(self._data[standby])
        self._start(standby)
        self.promote()
        self.follow()

    def restore(self) -> None:
        """Brings back the copy."""
        self.stop()
        replace_folder(self._data[self._primary], self._copy)
        self._start(self._primary)
        self.follow()

    @property
    def primary(self) -> Process:
        """The server that writes."""
        return self._processes[self._primary]

    def make_room(self) -> None:
        """Ends a full disk, and starts the servers again that it ended."""
        self.disk.make_room()
        for one in [one for one, process in self._processes.items() if not process.runs()]:
            self._start(one)

    def ensure_serving(self) -> None:
        """Waits until both servers answer, and starts those that have exited."""
        for one in self._processes:
            self._start(one)

    def stop(self) -> None:
        """Ends the servers."""
        for process in self._processes.values():
            process.kill()

    def end(self) -> None:
        """Ends the servers, and removes their data."""
        self.stop()
        self.disk.end()
