"""The lock with a MySQL boundary: its MariaDB server, its tables, which a web tier shares, and their migrations."""

import os
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from campaign.database import OPERATOR_PASSWORD
from campaign.disk import Disk, Snapshot
from campaign.dump import Dump
from campaign.process import Process, port, until
from campaign.writers import MYSQL_TABLES, Failed, MySqlSession

SERVER = shutil.which("mariadbd") or "/usr/sbin/mariadbd"
OPTIONS = ["--innodb-log-file-size=16M", "--innodb-buffer-pool-size=32M", "--innodb-use-native-aio=0", "--innodb-flush-method=fsync"]
OPTIONS += ["--user=root"] if os.getuid() == 0 else []
# MariaDB's default format locks what a trigger reads, which would hide a missing lock.
BINARY_LOG = ["--binlog-format=ROW", "--sync-binlog=1", "--log-bin-trust-function-creators=1"]

OPERATOR_USER = f"create user fencedlock identified by '{OPERATOR_PASSWORD}'"
SCHEMA = f"""
{OPERATOR_USER}; create user worker, web;
create schema app;
create table app.head (n bigint not null); insert into app.head values (0);
"""
TABLE = """
create table {table} (id bigint auto_increment primary key, n bigint unique, claim varchar(200));
grant select, insert on {table} to worker, web;
"""
NUMBERING = """
delimiter $$
create trigger {table}_number before insert on {table} for each row if @fencedlock_claim is not null then
  update head set n = n + 1;
  set new.n = (select n from head), new.claim = @fencedlock_claim;
end if$$
delimiter ;
"""
"""Runs after the guard. The row in `head` stays locked until the commit, so the numbers follow the order of commits. The web tier's rows get none."""

SWAP = "rename table {0} to app.swapped, {1} to {0}, app.swapped to {1}".format(*MYSQL_TABLES)
"""Both tables are guarded, so no stale write may land while the operator replaces their triggers."""
REBUILD = f"alter table {MYSQL_TABLES[0]} force, algorithm = copy"


def install(data: Path, log: Path) -> None:
    """Creates a server's data directory."""
    program = ["mariadb-install-db", "--no-defaults", f"--datadir={data}", "--auth-root-authentication-method=normal", "--skip-test-db"]
    with log.open("a") as out:
        subprocess.run([*program, *OPTIONS], check=True, stdout=out, stderr=out)


def command(folder: Path, port: int) -> list[str]:
    """The command that serves the directory `data` in a folder."""
    settings = {"datadir": folder / "data", "socket": folder / "socket", "pid-file": folder / "pid", "bind-address": "127.0.0.1", "port": port}
    return [SERVER, "--no-defaults", *OPTIONS, *BINARY_LOG, "--skip-name-resolve", *(f"--{name}={value}" for name, value in settings.items())]


def run_script(port: int, script: str) -> None:
    """Runs statements as root."""
    subprocess.run(["mariadb", "--no-defaults", "--user=root", "--host=127.0.0.1", f"--port={port}"], input=script, check=True, text=True)


def try_sql(port: int, sql: str, timeout: float = 1) -> bool:
    """Runs a statement as root, and returns whether it was acknowledged."""
    with suppress(Failed), MySqlSession(port, "root", timeout) as session:
        session.query("set session lock_wait_timeout = 2")
        session.query(sql)
        return True
    return False


class MariaDb:
    """The server and its data."""

    def __init__(self, folder: Path, logs: Path) -> None:
        self.port = port()
        self._folder, self._log = folder, logs / "mariadb.log"
        self._data, self._spool = folder / "data", folder / "spool"
        self._data_disk = Disk(folder, 500)
        self.disk = Disk(self._spool, 500)
        """Holds the binary log and temporary files. The tables' disk is never filled: InnoDB may not recover from a crash after a failed TRUNCATE."""
        self._binary_log = self._spool / "log"
        self._binary_log.mkdir()
        self._server_id = 1
        self._snapshot = Snapshot(self._data, self._binary_log)

    def begin(self, setup: str) -> None:
        """Creates the server and its tables, and applies the output of `fencedlock guard print`."""
        install(self._data, self._log)
        self.start()
        tables, numbering = ("".join(text.format(table=table) for table in MYSQL_TABLES) for text in (TABLE, NUMBERING))
        run_script(self.port, SCHEMA + tables + setup + numbering)

    def start(self) -> None:
        """Starts the server with the data that it has."""
        self.disk.make_room()
        files = [f"--tmpdir={self._spool}", f"--log-bin={self._binary_log / 'binlog'}", f"--server-id={self._server_id}"]
        self.process = Process("mariadb", [*command(self._folder, self.port), *files], self._log)
        until("MariaDB", lambda: self.try_sql("do 0"))

    def restart(self) -> None:
        """Kills the server, and starts it again. That also ends a full disk, for which it would otherwise wait a minute."""
        self.process.kill()
        self.start()

    def restart_with_new_id(self) -> None:
        """Shuts the server down, and starts it with another `server_id`, as some container images do at each start."""
        self.process.shut_down()
        self._server_id += 1
        self.start()

    def binary_log(self) -> str:
        """The name of the current file of the binary log."""
        with MySqlSession(self.port, "root") as session:
            return str(session.query("show master status")[0][0])

    def try_sql(self, sql: str, timeout: float = 1) -> bool:
        """Runs a statement as root, and returns whether it was acknowledged."""
        return try_sql(self.port, sql, timeout)

    def copy(self) -> None:
        """Keeps a copy of the data, as a crash would leave it."""
        self._snapshot.take(self.process.send)

    def client(self, program: str, *arguments: str) -> list[str]:
        """The command of one of MariaDB's programs, as root."""
        return [program, "--no-defaults", "--user=root", "--host=127.0.0.1", f"--port={self.port}", *arguments]

    def dump(self) -> Dump:
        """Makes a logical backup, with the guards last."""
        with MySqlSession(self.port, "root") as session:
            schemas = sorted(name for name, in session.query("show schemas") if name in ("app", "checked", "fencedlock"))
        command = self.client("mariadb-dump", "--single-transaction", "--routines", "--hex-blob", "--databases", *schemas)
        script = subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout
        return Dump(script, "\nLOCK TABLES `writes` WRITE", self.client("mariadb", "--force", "--unbuffered"))

    def restore(self) -> None:
        """Brings back the copy."""
        self.process.kill()
        self._snapshot.restore()
        self.start()

    def end(self) -> None:
        """Ends the server, and removes its data."""
        if hasattr(self, "process"):
            self.process.kill()
        self.disk.end()
        self._data_disk.end()
