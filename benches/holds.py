"""Measures what a hold costs on a guard with checked transactions. Run it with hack/bench/holds.sh. It prints one JSON object per line.

`postgres` and `mysql` time a short hold of one client with the Python library, with durable commits: it acquires a Redis lock, runs one
transaction with a SELECT and an UPDATE, and releases the lock. The sides are the plain lock, a hand-written fence, and fencedlock.
Each sample is the mean of one round, and the samples of all sides are in the same order. They also report the median over the rounds of
fencedlock's time divided by the hand-written fence's, and each side's round trips to the database.

`counts` reports the counts of tests/clients/test_cost.py, and `round-trips` those of test_round_trips.py. Both take the names of
workers, such as `python`, and otherwise use all.
"""

# The modules of tests/clients are not type-checked, and the two drivers have no common type.
# mypy: disable-error-code="import-not-found, import-untyped"
# ruff: noqa: ANN401

import json
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import costs
import fencedlock
import fencedlock.mysql
import fencedlock.psycopg
import pymysql
import servers
from libraries import Libraries, languages
from psycopg_pool import ConnectionPool
from relay import counting_relay
from session import REPORT, MySqlRun, Run

IS_TINY = bool(os.environ.get("FENCEDLOCK_BENCH_TINY"))
ROUNDS, ROUND_SECONDS = (1, 0.02) if IS_TINY else (30, 0.25)
TABLES = """
create table accounts (id int primary key, balance bigint not null);
insert into accounts values (1, 0);
create table fences (name varchar(64) primary key, epoch bigint not null);
insert into fences values ('report', 0);
"""

# Runs one hold. It calls its argument between the take and the transaction.
Side = Callable[[Callable[[], object]], None]
# Lends a cursor in a transaction.
Transaction = Callable[[], AbstractContextManager[Any]]


class FormerOwner(Exception):
    """The refusal of the hand-written fence."""


@dataclass(frozen=True)
class Server:
    name: str
    pid: int
    # A `Run` of tests/clients/session.py.
    run: Any
    # Opens the connections of all sides through a port.
    connect: Callable[[ExitStack, int], Database]


@dataclass(frozen=True)
class Database:
    # On a connection without the library.
    transaction: Transaction
    # The hand-written fence: a committed increment that returns the epoch, and the query that locks it.
    take: Callable[[], int]
    read_epoch: str
    fences: fencedlock.Fences
    fenced_transaction: Transaction


def report(name: str, unit: str, samples: Sequence[float]) -> None:
    print(json.dumps({"name": name, "unit": unit, "samples": samples}), flush=True)


def start_postgres(stack: ExitStack, directory: Path, redis_port: int, schema: str, is_durable: bool) -> Any:
    server = stack.enter_context(servers.postgres(directory, is_durable))
    server.create("checked")
    connection = stack.enter_context(server.connect("checked"))
    connection.execute(schema)
    server.guard("checked", servers.boundary("Postgres", REPORT, transactions={}, writerRoles=["shop"]))
    return Run(connection, [redis_port])


def start_mysql(stack: ExitStack, directory: Path, redis_port: int, schema: str, is_durable: bool) -> Any:
    server = stack.enter_context(servers.mysql(directory, is_durable))
    server.script(schema)
    server.guard(REPORT, servers.boundary("MySQL", REPORT, transactions={}, writerUsers=["shop"]))
    return MySqlRun(server, [redis_port])


def postgres(stack: ExitStack, directory: Path, redis_port: int) -> Server:
    run = start_postgres(stack, directory, redis_port, TABLES, is_durable=True)
    return Server("pg", int((directory / "postgres/data/postmaster.pid").read_text().split()[0]), run, connect_postgres)


def mysql(stack: ExitStack, directory: Path, redis_port: int) -> Server:
    run = start_mysql(stack, directory, redis_port, f"use shop; {TABLES}", is_durable=True)
    name = "mariadb" if "MariaDB" in run.server.query("select version()")[0][0] else "mysql"
    return Server(name, int((directory / "mysql/pid").read_text()), run, connect_mysql)


def connect_postgres(stack: ExitStack, port: int) -> Database:
    url = f"postgresql://shop:shop@127.0.0.1:{port}/checked?sslmode=disable"
    plain, fenced = (
        stack.enter_context(ConnectionPool(url, min_size=1, kwargs={"autocommit": True, **options}))
        for options in [{}, {"cursor_factory": fencedlock.psycopg.Cursor}]
    )
    plain.wait()
    fenced.wait()

    @contextmanager
    def transaction(pool: Any) -> Iterator[Any]:
        with pool.connection() as connection, connection.transaction(), connection.cursor() as cursor:
            yield cursor

    def take() -> int:
        with plain.connection() as connection:
            return int(connection.execute("update fences set epoch = epoch + 1 where name = 'report' returning epoch").fetchall()[0][0])

    return Database(
        transaction=lambda: transaction(plain),
        take=take,
        read_epoch="select epoch from fences where name = 'report' for share",
        fences=fencedlock.psycopg.fences(fenced.connection),
        fenced_transaction=lambda: transaction(fenced),
    )


def connect_mysql(stack: ExitStack, port: int) -> Database:
    plain, fenced = (
        stack.enter_context(pymysql.connect(host="127.0.0.1", port=port, user="shop", database="shop", autocommit=True, ssl_disabled=True)) for _ in range(2)
    )
    fencedlock.mysql.install(fenced)

    @contextmanager
    def transaction(connection: Any) -> Iterator[Any]:
        connection.begin()
        try:
            with connection.cursor() as cursor:
                yield cursor
        except BaseException:
            connection.rollback()
            raise
        connection.commit()

    def take() -> int:
        with plain.cursor() as cursor:
            cursor.execute("update fences set epoch = last_insert_id(epoch + 1) where name = 'report'")
            return int(cursor.lastrowid)

    return Database(
        transaction=lambda: transaction(plain),
        take=take,
        read_epoch="select epoch from fences where name = 'report' lock in share mode",
        fences=fencedlock.mysql.fences(lambda: nullcontext(fenced)),
        fenced_transaction=lambda: transaction(fenced),
    )


def sides_of(database: Database, run: Any) -> dict[str, Side]:
    def lock() -> Any:
        return run.redis[0].lock(run.key, timeout=60, blocking=False)

    def work(cursor: Any) -> None:
        cursor.execute("select balance from accounts where id = 1")
        cursor.execute("update accounts set balance = %s where id = 1", [cursor.fetchone()[0] + 1])

    def plain(stall: Callable[[], object]) -> None:
        with lock():
            stall()
            with database.transaction() as cursor:
                work(cursor)

    def hand_written(stall: Callable[[], object]) -> None:
        with lock():
            epoch = database.take()
            stall()
            with database.transaction() as cursor:
                cursor.execute(database.read_epoch)
                if cursor.fetchone()[0] != epoch:
                    raise FormerOwner
                work(cursor)

    def fenced(stall: Callable[[], object]) -> None:
        with database.fences.hold(REPORT, run.key, lock()):
            stall()
            with database.fenced_transaction() as cursor:
                work(cursor)

    return {"plain": plain, "hand_written": hand_written, "fencedlock": fenced}


def assert_refused(side: Side, successor: Callable[[], object], refusal: type[Exception]) -> None:
    with suppress(refusal):
        side(successor)
        raise AssertionError("a former owner has committed")


def cpu_nanoseconds(server: int) -> dict[Path, int]:
    """The CPU time of each thread of a process and of its children."""
    times = {}
    for process in Path("/proc").glob("[0-9]*"):
        # A process may end at any time.
        with suppress(FileNotFoundError, ProcessLookupError):
            parent = int((process / "stat").read_text().rpartition(")")[2].split()[1])
            if server in (int(process.name), parent):
                for thread in process.glob("task/*/schedstat"):
                    with suppress(FileNotFoundError, ProcessLookupError):
                        times[thread] = int(thread.read_text().split()[0])
    return times


def run_round(side: Side, server: int) -> tuple[float, float]:
    """Returns the elapsed time and the server's CPU time, in milliseconds per hold."""
    before = cpu_nanoseconds(server)
    holds, elapsed, start = 0, 0.0, time.perf_counter()
    while elapsed < ROUND_SECONDS:
        side(lambda: None)
        holds, elapsed = holds + 1, time.perf_counter() - start
    cpu = sum(after - before.get(thread, 0) for thread, after in cpu_nanoseconds(server).items())
    return elapsed * 1e3 / holds, cpu / 1e6 / holds


def time_holds(stack: ExitStack, server: Server) -> None:
    database = server.connect(stack, server.run.port)
    sides = sides_of(database, server.run)
    assert_refused(sides["hand_written"], database.take, FormerOwner)
    assert_refused(sides["fencedlock"], server.run.take, fencedlock.LostOwnership)
    # The first round warms the connections and is not reported.
    for side in sides.values():
        run_round(side, server.pid)

    names = list(sides)
    rounds: dict[str, list[tuple[float, float]]] = {name: [] for name in names}
    for number in range(ROUNDS):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            rounds[name].append(run_round(sides[name], server.pid))

    for name, samples in rounds.items():
        report(f"{server.name}_short_hold_{name}_ms", "ms", [elapsed for elapsed, _ in samples])
        report(f"{server.name}_short_hold_{name}_server_cpu_ms", "ms", [cpu for _, cpu in samples])
    ratios = [ours / theirs for (ours, _), (theirs, _) in zip(rounds["fencedlock"], rounds["hand_written"], strict=True)]
    report(f"{server.name}_short_hold_over_hand_written", "ratio", [statistics.median(ratios)])


def count_short_holds(server: Server) -> None:
    """The relay takes time, so these are not the connections that are timed."""
    with counting_relay(server.run.port) as relay, ExitStack() as stack:
        for name, side in sides_of(server.connect(stack, relay.port), server.run).items():
            counts = []
            for _ in range(costs.WARMING_ROUNDS * 2):
                before = relay.round_trips
                side(lambda: None)
                counts.append(relay.round_trips - before)
            report(f"{server.name}_short_hold_{name}_round_trips", "round trips", [min(counts)])


def start_both(stack: ExitStack, directory: Path, redis_port: int) -> tuple[Any, Any]:
    """Returns a `Run` on PostgreSQL and one on MySQL, with the tables of the tests."""
    tests = servers.ROOT / "tests/clients"
    return (
        start_postgres(stack, directory, redis_port, (tests / "schema.sql").read_text(), is_durable=False),
        start_mysql(stack, directory, redis_port, (tests / "schema-mysql.sql").read_text(), is_durable=False),
    )


def workers(directory: Path, redis_port: int, names: Sequence[str]) -> Iterator[tuple[str, Any, int]]:
    """Starts each worker in turn, and yields its name, its `Language` and its port."""
    libraries = Libraries(directory)
    for name in names or [name for name, language in languages().items() if language.is_main or not IS_TINY]:
        with libraries.worker(name, {"REDIS_PORTS": str(redis_port)}) as port:
            yield name, languages()[name], port


def count_round_trips(stack: ExitStack, directory: Path, redis_port: int, names: Sequence[str]) -> None:
    on_postgres, on_mysql = start_both(stack, directory, redis_port)
    many_writes, integrations = (2, 1) if IS_TINY else (100, None)

    for _, language, port in workers(directory, redis_port, names):
        for server, run, accesses in [("pg", on_postgres, language.postgres), ("mysql", on_mysql, language.mysql)]:
            for access in accesses[:integrations]:
                for figure, added in asdict(costs.added_cost(port, access, run, many_writes)).items():
                    report(f"{server}_{access}_{figure}", "connections" if figure == "new_connections" else "added round trips", [added])


def count(stack: ExitStack, directory: Path, redis_port: int, names: Sequence[str]) -> None:
    on_postgres, on_mysql = start_both(stack, directory, redis_port)
    holds, integrations = (costs.SESSIONS, 1) if IS_TINY else (costs.HOLDS, None)

    connections: dict[str, list[int]] = defaultdict(list)
    for name, language, port in workers(directory, redis_port, names):
        library = "java" if name.startswith("spring") else name.partition("_")[0]
        if name == "java":
            report("mysql_short_hold_statements", "statements", [len(costs.statements_of_short_hold(port, language.mysql[0], on_mysql))])
        for run, accesses in [(on_postgres, language.postgres), (on_mysql, language.mysql)]:
            connections[library] += [costs.connections_for_holds(port, access, run, holds) for access in accesses[:integrations]]

    for library, counts in connections.items():
        report(f"connections_for_{costs.HOLDS}_holds_{library}", "connections", [max(counts)])


def main() -> None:
    part, *names = sys.argv[1:] or [""]
    timed, counted = {"postgres": postgres, "mysql": mysql}, {"counts": count, "round-trips": count_round_trips}
    if not (part in timed and not names or part in counted and set(names) <= set(languages())):
        sys.exit(f"usage: hack/bench/holds.sh postgres | mysql | counts [WORKER…] | round-trips [WORKER…]\nworkers: {' '.join(languages())}")

    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="fencedlock-holds-")))
        # As root, the servers run as another user.
        directory.chmod(0o755)
        redis_port = stack.enter_context(servers.redis_server(directory))
        if part in counted:
            counted[part](stack, directory, redis_port, names)
        else:
            server = timed[part](stack, directory, redis_port)
            time_holds(stack, server)
            count_short_holds(server)


if __name__ == "__main__":
    main()
