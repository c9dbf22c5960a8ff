"""`perform` in Python, Java and Node: its results, and a drill of each language's program against a provider with idempotency keys."""

import json
import os
import shlex
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import fixtures
import pytest
import servers
from drills import Drill, delete_key, jdbc_url, psql
from languages.node import application
from libraries import RELEASE, Libraries
from psycopg import sql
from session import LANGUAGES, MAIN, Run, Session, message
from test_protocol import encode
from test_scenarios import Connect, hold

direct = pytest.mark.parametrize("route", ["direct"])
retries = pytest.mark.skipif(RELEASE is not None, reason="the last release's libraries retry no step")
checked = pytest.mark.parametrize("guard", ["checked"])

PAYMENTS = "test/payments"
# Each character could be taken for a quote or a placeholder.
SCHEMA, TABLE = 'Pay"ments', "it's %s {} $1 ?"
OPERATIONS = sql.Identifier(SCHEMA, TABLE).as_string()
WITH_LEDGER = [access for access, worker in LANGUAGES.items() if not worker.startswith(("go", "ruby"))]
FIRST_WITH_LEDGER = [access for access in WITH_LEDGER if access in MAIN]
# The command of a `charge` program, and its environment.
Program = tuple[list[object], dict[str, str]]
_installed: set[str] = set()

guard = fixtures.every_guard
access = fixtures.each_of(WITH_LEDGER)


@pytest.fixture(autouse=True)
def ledger(request: pytest.FixtureRequest, guard: str, redis_ports: list[int], postgres: servers.Postgres) -> None:
    """Creates the ledger and its lock's guard, once in each database. A take terminates a stalled transaction after a second."""
    run = Run(request.getfixturevalue("checked_database" if guard == "checked" else "database"), redis_ports)
    database = run.database.info.dbname
    if database in _installed:
        return
    manifest = json.loads(servers.boundary("External", PAYMENTS))
    del manifest["spec"]["mode"]
    location = manifest["spec"]["external"] | {"schema": SCHEMA, "table": TABLE}
    manifest["spec"]["external"] = {"receiver": "provider", "idempotencyKey": {"template": "charge-{workItem}", "ttl": "24h"}, "ledger": location}
    run.database.execute(sql.SQL("create schema {}").format(sql.Identifier(SCHEMA)))
    with postgres.connect(database, "postgres") as admin:
        admin.execute(servers.run(os.environ["FENCEDLOCK"], "ledger", "print", "--writer-role", "shop", input=json.dumps(manifest)))

    section = {"transactions": {}} if run.is_checked else {"tables": [{"schema": SCHEMA, "name": TABLE}]}
    postgres.guard(database, servers.boundary("Postgres", PAYMENTS, writerRoles=["shop"], patience="1s", **section))
    _installed.add(database)


def perform(run: Run, key: str = "", seconds: str = "") -> tuple[str, ...]:
    return "perform", SCHEMA, TABLE, f"it's {run.key}", key, seconds


def recorded(run: Run, columns: str = "state, answer") -> list[tuple[Any, ...]]:
    """What is committed."""
    return run.database.execute(f"select {columns} from {OPERATIONS} where work_item = 'it''s {run.key}' order by attempt").fetchall()


@pytest.mark.everywhere
def test_a_work_item_is_sent_once_whatever_transaction_is_open(connect: Connect, run: Run) -> None:
    worker = connect()
    claim = hold(worker, run, PAYMENTS)
    worker.ok("begin")
    worker.ok("exec", run.insert("rolled back"))
    worker.ok("exec", "savepoint open")
    assert worker.ok(*perform(run, "key", "90.5")) == "call 1 key"
    epoch = int(claim.partition("=")[2].partition("@")[0])
    assert recorded(run, "state, epoch, key_ttl::text, request") == [("sent", epoch, "00:01:30.5", {"cents": 42})]
    assert worker.ok("confirmed", 'é "%s" \\') == 'now confirmed é "%s" \\'
    worker.ok("rollback")

    assert worker.ok(*perform(run, "key")) == 'before é "%s" \\'
    assert (recorded(run), run.rows()) == ([("confirmed", 'é "%s" \\')], [])


@direct
@checked
@pytest.mark.core
@pytest.mark.parametrize("access", FIRST_WITH_LEDGER)
def test_the_next_owner_repeats_a_stalled_request_with_its_key(connect: Connect, run: Run) -> None:
    first, second = connect(), connect()
    hold(first, run, PAYMENTS)
    assert first.ok(*perform(run, "first")) == "call 1 first"
    run.expire()
    hold(second, run, PAYMENTS)
    first.lost("confirmed", "too late")
    assert recorded(run) == [("sent", None)]

    assert second.ok(*perform(run, "second")) == "call 1 first"
    assert second.ok("confirmed", "ch_1") == "now confirmed ch_1"
    first.lost(*perform(run, "first"))
    assert recorded(run, "state, answer, sends") == [("confirmed", "ch_1", 2)]


@direct
@pytest.mark.everywhere
def test_only_the_owner_records_anything(worker: Session, run: Run) -> None:
    worker.lost(*perform(run))
    hold(worker, run, PAYMENTS)
    current = run.take(PAYMENTS)
    worker.lost(*perform(run))
    worker.end_lost_hold()
    assert recorded(run) == []

    worker.ok("claim", encode(current))
    assert worker.ok(*perform(run)) == "call 1 -"


@direct
@pytest.mark.everywhere
@pytest.mark.parametrize(("key", "seconds"), [("", ""), ("key", "0")], ids=["no key", "expired key"])
def test_an_unknown_outcome_is_not_repeated_without_a_remembered_key(worker: Session, run: Run, key: str, seconds: str) -> None:
    hold(worker, run, PAYMENTS)
    worker.ok(*perform(run, key, seconds))
    assert worker.ok("unknown", "timeout") == "now unknown timeout"
    assert worker.ok(*perform(run, key, seconds)) == "unsettled 1"
    assert recorded(run, "state, sends") == [("unknown", 1)]


@contextmanager
def failing_steps(run: Run, sqlstate: str, times: int) -> Iterator[Callable[[], int]]:
    """Fails the next attempts at a step, as a guard does until it has readmitted a Lease's owner. Yields a function that counts the attempts."""
    with run.connect("postgres") as admin:
        admin.execute(f"""
            create sequence attempts;
            create function fail_step() returns trigger language plpgsql security definer as $$ begin
              if nextval('public.attempts') <= {times} then raise 'not yet' using errcode = '{sqlstate}'; end if;
              return new;
            end $$;
            create trigger fail_step before insert or update on {OPERATIONS} for each row execute function fail_step()""")
        try:
            yield lambda: admin.execute("select last_value from attempts").fetchone()[0]
        finally:
            admin.execute("drop function fail_step cascade; drop sequence attempts")


@direct
@checked
@retries
@pytest.mark.core
def test_each_step_waits_until_its_owner_is_readmitted(worker: Session, run: Run) -> None:
    hold(worker, run, PAYMENTS)
    with failing_steps(run, "40001", 2):
        assert worker.ok(*perform(run, "key")) == "call 1 key"
    with failing_steps(run, "40001", 2) as attempts:
        assert worker.ok("confirmed", "ch_1") == "now confirmed ch_1"
        assert attempts() == 3
    assert recorded(run, "state, sends") == [("confirmed", 1)]


@direct
@checked
@retries
@pytest.mark.parametrize("access", FIRST_WITH_LEDGER)
@pytest.mark.parametrize(("sqlstate", "expected"), [("23505", 1), pytest.param("40001", 31, marks=pytest.mark.slow)])
def test_a_step_that_keeps_failing_is_an_error_but_no_loss(worker: Session, run: Run, sqlstate: str, expected: int) -> None:
    hold(worker, run, PAYMENTS)
    with failing_steps(run, sqlstate, 1000) as attempts:
        assert "not yet" in worker.expect("error", *perform(run))
        assert attempts() == expected
    assert worker.ok(*perform(run)) == "call 1 -"


@direct
def test_a_failure_allows_another_attempt_unless_it_was_a_retry(worker: Session, run: Run) -> None:
    hold(worker, run, PAYMENTS)
    for attempt, reported, expected in [(1, "failed", "failed"), (2, "unknown", "unknown"), (2, "failed", "unknown")]:
        assert worker.ok(*perform(run, "key")) == f"call {attempt} key"
        assert worker.ok(reported, "a\0b") == f"now {expected} a\0b"
    assert recorded(run) == [("failed", "a\ufffdb"), ("unknown", "a\ufffdb")]


@direct
def test_a_callbacks_error_passes_through_and_leaves_the_outcome_unknown(worker: Session, run: Run) -> None:
    hold(worker, run, PAYMENTS)
    for command, expected in [("throw", "secret"), ("nothing", "must return")]:
        worker.ok(*perform(run, "key"))
        assert expected in worker.expect("error", command, "secret")
        ((state, answer),) = recorded(run)
        assert (state, answer.endswith(("Error", "Exception"))) == ("unknown", True)

    worker.ok(*perform(run, "key"))
    run.take(PAYMENTS)
    assert "secret" in worker.expect("error", "throw", "secret")
    assert recorded(run, "state") == [("sent",)]


@direct
def test_a_missing_ledger_and_a_simulated_loss_send_nothing(worker: Session, run: Run) -> None:
    hold(worker, run, PAYMENTS)
    assert "no ledger public.missing" in worker.expect("error", "perform", "public", "missing", run.key, "", "")
    worker.ok("lose", PAYMENTS, run.key)
    assert message("simulated_loss", lock=PAYMENTS) in worker.lost(*perform(run))
    assert recorded(run) == []


@direct
@checked
@pytest.mark.parametrize("access", FIRST_WITH_LEDGER)
def test_the_claim_of_the_process_is_used(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_CLAIM": run.take(PAYMENTS), "REDIS_PORTS": str(redis_ports[0])}) as port:
        worker = connect(port=port)
        worker.ok(*perform(run))
        assert worker.ok("confirmed", "ch_1") == "now confirmed ch_1"
        run.take(PAYMENTS)
        worker.lost(*perform(run))


@direct
@checked
@pytest.mark.parametrize("access", FIRST_WITH_LEDGER)
def test_fencing_off_is_not_taken_for_a_loss(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_FENCING": "off", "REDIS_PORTS": str(redis_ports[0])}) as port:
        worker = connect(port=port)
        hold(worker, run, "test/unguarded")
        assert "the ledger needs a claim, and fencing is off" in worker.expect("error", *perform(run))


@direct
@pytest.mark.on_mysql
@pytest.mark.parametrize(("access", "guard"), [("pymysql", "triggers"), ("jdbc-mariadb", "triggers")])
def test_mysql_is_rejected(worker: Session, run: Run) -> None:
    hold(worker, run)
    assert "the ledger needs PostgreSQL" in worker.expect("error", *perform(run))


@pytest.fixture
def charges(tmp_path: Path) -> Path:
    """The provider's only state: a line for each charge, with its idempotency key."""
    (tmp_path / "charges").touch()
    return tmp_path / "charges"


@pytest.fixture
def provider(charges: Path) -> Iterator[str]:
    """Yields its URL. POST makes a charge unless its key is known. Both methods answer with the number of charges."""
    mutex = threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            key = self.headers.get("Idempotency-Key", "")
            with mutex, charges.open("a") as file:
                if not key or key not in charges.read_text().splitlines():
                    print(key, file=file)
            self.do_GET()

        def do_GET(self) -> None:
            body = str(len(charges.read_text().splitlines())).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        yield f"http://127.0.0.1:{server.server_port}/charges"
        server.shutdown()


@pytest.fixture(params=["python", "java", "node"])
def program(request: pytest.FixtureRequest, libraries: Libraries, run: Run, postgres: servers.Postgres, provider: str, redis_ports: list[int]) -> Program:
    database = run.database.info.dbname
    settings = {"DATABASE_URL": postgres.url(database), "REDIS_URL": f"redis://127.0.0.1:{redis_ports[0]}", "PROVIDER_URL": provider}
    environment = os.environ | settings | {"INVOICE": run.key, "SCHEMA": SCHEMA, "TABLE": TABLE, "FENCEDLOCK_FENCING": ""}
    if request.param == "python":
        return [sys.executable, libraries.python_programs / "charge.py"], environment | {"PYTHONPATH": libraries.python_path}
    if request.param == "java":
        return [*libraries.command("java")[:-1], "Charge"], environment | {"DATABASE_URL": jdbc_url(postgres, database)}
    return ["node", application(libraries.directory, "node-frameworks") / "charge.mjs"], environment | {"DRIVER": request.param.removeprefix("node-")}


@pytest.fixture
def drill(program: Program, run: Run, postgres: servers.Postgres, charges: Path, redis_ports: list[int]) -> Drill:
    """The check is that there is exactly one charge."""
    forget = psql(postgres, run.database.info.dbname, f"delete from {OPERATIONS} where work_item = '{run.key}'", "postgres")
    file = shlex.quote(str(charges))
    return Drill(
        *program,
        via=["DATABASE_URL", "REDIS_URL", "PROVIDER_URL"],
        reset=f"{forget} && : > {file}",
        expire=delete_key(redis_ports[0], run.key),
        check=f"test $(wc -l < {file}) = 1",
    )


@pytest.mark.parametrize("program", ["python", "java", "node", "node-postgres.js"], indirect=True)
def test_each_step_counts_as_a_checked_statement(program: Program, charges: Path, run: Run) -> None:
    command, environment = program

    def warns(*arguments: str) -> bool:
        result = subprocess.run([*map(str, command), *arguments], env=environment, capture_output=True, text=True, timeout=servers.TIMEOUT)
        assert result.returncode == 0, result.stderr
        return message("nothing_checked", lock=PAYMENTS) in result.stderr

    assert [warns(), warns(), warns("twin")] == [False, False, True]
    assert charges.read_text() == f"charge-{run.key}\n"


@checked
@pytest.mark.core
@pytest.mark.parametrize("program", ["python"], indirect=True)
def test_a_sample_of_stalls_leaves_one_charge(drill: Drill) -> None:
    assert drill.run("--sample", 3)["outcome"] == "Passed"


@checked
def test_every_stall_leaves_one_charge(drill: Drill) -> None:
    drill.passes_at_every_point()


@checked
def test_a_stall_charges_twice_without_the_ledger_and_a_key(drill: Drill) -> None:
    """The defect twin."""
    replace(drill, command=[*drill.command, "twin"]).fails()
