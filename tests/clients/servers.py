"""Private servers on the loopback address. None outlives the test process."""

import functools
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg
import pymysql

ROOT = Path(__file__).resolve().parents[2]
CLIENTS = ROOT / ".cache/clients"
TIMEOUT = 120


def eventually[T](what: str, condition: Callable[[], T]) -> T:
    deadline, pause = time.monotonic() + TIMEOUT, 0.001
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(pause)
        pause = min(2 * pause, 0.02)
    return result


def run(*command: object, **options: Any) -> str:  # noqa: ANN401
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, **options)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@contextmanager
def process(*command: object, setpriv: tuple[str, ...] = (), **options: Any) -> Iterator[subprocess.Popen[str]]:  # noqa: ANN401
    with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *setpriv, *map(str, command)], text=True, **options) as child:
        try:
            yield child
        finally:
            child.kill()


def free_port() -> int:
    return int(run("bash", "-c", ". hack/lib.sh && free_port", cwd=ROOT))


def wait_for_port(port: int, child: subprocess.Popen[str]) -> None:
    def listens() -> bool:
        assert child.poll() is None, f"{child.args} exited"
        with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True
        return False

    eventually(f"port {port}", listens)


def boundary(kind: str, lock: str, mode: str = "Enforce", **section: object) -> str:
    """The manifest of a WriteBoundary with the name of its lock."""
    namespace, name = lock.split("/")
    spec = {"lockRef": {"name": name}, "type": kind, "mode": mode, kind.lower(): {"connection": {"secretKeyRef": {"name": "db", "key": "url"}}, **section}}
    return json.dumps({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"namespace": namespace, "name": name}, "spec": spec})


def install_for_tests(url: str, lock: str) -> None:
    run(os.environ["FENCEDLOCK"], "guard", "install-for-tests", lock, "--worker-role", "shop", env=os.environ | {"FENCEDLOCK_DATABASE_URL": url})


def remove_guard(url: str, lock: str) -> None:
    """Removes the guard of `boundary`, without --purge."""
    namespace, name = lock.split("/")
    run(os.environ["FENCEDLOCK"], "guard", "remove", name, "--namespace", namespace, "--yes", env=os.environ | {"FENCEDLOCK_DATABASE_URL": url})


class Postgres:
    """The role `shop` owns the databases. Passwords equal role names."""

    def __init__(self, port: int) -> None:
        self.port = port
        with self.connect("postgres", "postgres") as admin:
            admin.execute("create role shop login password 'shop'; create role fencedlock")

    def url(self, database: str, role: str = "shop") -> str:
        return f"postgresql://{role}:{role}@127.0.0.1:{self.port}/{database}?sslmode=disable"

    def connect(self, database: str, role: str = "shop") -> psycopg.Connection:
        return psycopg.connect(self.url(database, role), autocommit=True)

    def create(self, database: str) -> None:
        with self.connect("postgres", "postgres") as admin:
            admin.execute(f"create database {database} owner shop")

    def guard(self, database: str, manifest: str, flag: str = "--database-epochs") -> None:
        script = run(os.environ["FENCEDLOCK"], "guard", "print", "--operator-role", "fencedlock", flag, input=manifest)
        with self.connect(database, "postgres") as admin:
            admin.execute(script)

    def open_copy(self, database: str) -> None:
        environment = os.environ | {"FENCEDLOCK_DATABASE_URL": self.url(database, "postgres")}
        run(os.environ["FENCEDLOCK"], "guard", "open-copy", "--yes", "--confirm-copy", env=environment)


@contextmanager
def postgres(directory: Path, is_durable: bool = False) -> Iterator[Postgres]:
    command = [ROOT / "hack/servers/postgres/server.sh", directory / "postgres", f"fsync={'on' if is_durable else 'off'}", "max_connections=200"]
    # The script stops its server when its standard input closes.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
        yield Postgres(int(script.stdout.readline().removeprefix("ready ")))


@contextmanager
def pgbouncer(directory: Path, server: Postgres, pool_size: int = 10, query_wait_timeout: int = TIMEOUT) -> Iterator[int]:
    """Transaction mode. All clients of the database `single` or `checked_single` share one server connection."""
    port = free_port()
    (directory / "users.txt").write_text('"shop" "shop"\n')
    (directory / "pgbouncer.ini").write_text(f"""
[databases]
scenarios = host=127.0.0.1 port={server.port} pool_size={pool_size}
single = host=127.0.0.1 port={server.port} dbname=scenarios pool_size=1
checked = host=127.0.0.1 port={server.port} pool_size={pool_size}
checked_single = host=127.0.0.1 port={server.port} dbname=checked pool_size=1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = plain
auth_file = {directory}/users.txt
pool_mode = transaction
query_wait_timeout = {query_wait_timeout}
stats_users = shop
ignore_startup_parameters = extra_float_digits
""")
    # It refuses to run as root, and Debian installs it outside an ordinary user's PATH.
    user = ("--reuid", "postgres", "--regid", "postgres", "--clear-groups") if os.geteuid() == 0 else ()
    with process(shutil.which("pgbouncer") or "/usr/sbin/pgbouncer", directory / "pgbouncer.ini", setpriv=user, stderr=subprocess.DEVNULL) as child:
        wait_for_port(port, child)
        yield port


class MySql:
    """MariaDB, or the MySQL that MYSQL_SERVER names. The users `shop` and `stranger` each own the schema of their name. None has a password."""

    def __init__(self, port: int, socket_path: Path) -> None:
        self.port, self.socket_path = port, socket_path
        self.is_checked = False
        self.script("".join(f"create user {name}; create schema {name}; grant all on {name}.* to {name};" for name in ["shop", "stranger"]))
        self.script("create user fencedlock")

    def connect(self, user: str = "root") -> pymysql.Connection:
        return pymysql.connect(unix_socket=str(self.socket_path), user=user, autocommit=True, ssl_disabled=True)

    def query(self, statement: str, user: str = "root") -> list[tuple[Any, ...]]:
        with self.connect(user) as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall())

    def script(self, script: str, user: str = "root") -> None:
        run("mariadb", "--no-defaults", f"--user={user}", "--default-character-set=utf8mb4", f"--socket={self.socket_path}", input=script)

    def install(self, manifest: str, *flags: str) -> None:
        self.script(run(os.environ["FENCEDLOCK"], "guard", "print", "--operator-role", "fencedlock", *flags, input=manifest))

    def epoch(self, lock: str) -> int:
        return int(self.query(f"select epoch from fencedlock.fences join fencedlock.guards on id = guard where lock_name = '{lock}'")[0][0])

    def activate(self, lock: str, epoch: int, claim: str) -> None:
        """Moves the fence of a lock with a Lease, as the operator does."""
        self.query(f"update fencedlock.fences join fencedlock.guards on id = guard set epoch = {epoch}, claim = '{claim}' where lock_name = '{lock}'")

    def guard(self, lock: str, manifest: str) -> None:
        """Applies the set-up script, then lets `shop` take keys. That is the operator's part, which needs a control plane."""
        self.install(manifest, "--database-epochs")
        spec, is_observing = json.loads(manifest)["spec"]["mysql"], json.loads(manifest)["spec"]["mode"] == "Observe"
        # The operator adds 30 s to the patience.
        timeout = int(spec["patience"].removesuffix("s")) + 30 if "patience" in spec else TIMEOUT
        self.query(f"update fencedlock.guards set key_lock = lock_name, key_writers = '\\nshop\\n', take_timeout = {timeout} where lock_name = '{lock}'")
        self.is_checked = "transactions" in spec
        admits_unclaimed = "sharedTables" not in spec or "shop" in spec.get("sharedWith", [])
        record = json.dumps({"admitsUnclaimed": admits_unclaimed, "isObserving": is_observing}, separators=(",", ":"))
        self.query(f"update fencedlock.guards set record = '{record}' where lock_name = '{lock}'")
        if self.is_checked:
            self.query(f"update fencedlock.guards set key_writers = '\\0shop\\0' where lock_name = '{lock}'")
            self.query(f"replace into fencedlock.check_modes select key_lock, id, {not is_observing} from fencedlock.guards where lock_name = '{lock}'")
        # A row of no incarnation, so the first take begins one.
        self.query("insert ignore into fencedlock.active_incarnations (guard, process, server_id, seal) select id, 0, 0, 0 from fencedlock.guards")
        self.create_procedures()

    @contextmanager
    def enforcing(self, lock: str) -> Iterator[None]:
        """Switches a guard with checked transactions from mode Observe to Enforce and back, as the operator does."""

        def switch(is_enforced: bool) -> None:
            before, after = (f'"isObserving":{json.dumps(value)}' for value in (is_enforced, not is_enforced))
            self.query(f"update fencedlock.guards set record = replace(record, '{before}', '{after}') where lock_name = '{lock}'")
            self.query(f"update fencedlock.check_modes set is_enforced = {is_enforced} where key_lock = '{lock}'")

        switch(True)
        try:
            yield
        finally:
            switch(False)

    @contextmanager
    def snapshot_isolation(self, is_on: bool) -> Iterator[None]:
        """Sets MariaDB's innodb_snapshot_isolation for new connections. MySQL has none."""
        settings = self.query("show global variables like 'innodb_snapshot_isolation'")
        for name, _ in settings:
            self.query(f"set global {name} = {is_on}")
        try:
            yield
        finally:
            for name, value in settings:
                self.query(f"set global {name} = {value}")

    def admin_url(self) -> str:
        self.script("create user if not exists admin; grant all on *.* to admin with grant option")
        return f"mysql://admin@127.0.0.1:{self.port}"

    def install_for_tests(self, lock: str) -> None:
        install_for_tests(self.admin_url(), lock)

    def create_procedures(self) -> None:
        """Creates those of the operator's procedures that are missing."""
        for definition in procedures():
            self.query(f"create procedure if not exists fencedlock.{definition}")


@functools.cache
def procedures() -> list[str]:
    """Their definitions, from the name on. `guard print` leaves them to the operator, so they come from a guard for tests on a server of its own."""
    names = ["ticket", "take_key", "take_checked", "begin_hold", "end_hold", "extend_key", "enter", "begin_checked", "commit_checked", "claim_state"]
    with tempfile.TemporaryDirectory(prefix="fencedlock-procedures-") as directory, mysql(Path(directory)) as server:
        server.install_for_tests("test/procedures")
        return [server.query(f"show create procedure fencedlock.{name}")[0][2].partition(" PROCEDURE ")[2] for name in names]


@contextmanager
def mysql(directory: Path, is_durable: bool = False) -> Iterator[MySql]:
    port, socket_path = free_port(), directory / "mysql/socket"
    options = [f"--innodb-flush-log-at-trx-commit={int(is_durable)}", "--character-set-server=utf8mb4"]
    if is_durable:
        options += ["--log-bin=binlog", "--sync-binlog=1", "--binlog-format=ROW"]
    with process(ROOT / "hack/servers/mysql/start.sh", socket_path.parent, port, *options) as child:
        eventually("the socket", lambda: socket_path.exists() or child.poll() is not None)
        assert child.poll() is None, socket_path.with_name("log.err").read_text()
        wait_for_port(port, child)
        yield MySql(port, socket_path)


@contextmanager
def redis_server(directory: Path, *options: object) -> Iterator[int]:
    port = free_port()
    with process("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", directory, *options, stdout=subprocess.DEVNULL) as child:
        wait_for_port(port, child)
        yield port
