"""A hold waits neither for the application's pool nor for its own transaction, and reports that it has fenced nothing."""

from pathlib import Path

import pytest
from libraries import RELEASE, Libraries
from servers import eventually
from session import EVERY_GUARD, EVERY_SERVER, IMPATIENT, LANGUAGES, MAIN, ORDERED, REPORT, Run, Session, message
from test_scenarios import Connect, hold

pytestmark = pytest.mark.parametrize("route", ["direct"])


@pytest.mark.parametrize("access", EVERY_SERVER)
def test_a_take_does_not_wait_for_the_pool(connect: Connect, run: Run) -> None:
    worker = connect(single=True)
    worker.ok("begin")
    # Some frameworks borrow the connection only for the first statement. This one starts no snapshot.
    worker.ok("exec", "savepoint borrowed")
    claim = hold(worker, run)
    worker.ok("extend")
    worker.ok("exec", run.insert("held"))
    worker.ok("end")
    worker.ok("commit")
    assert run.rows() == [("held", claim)]


@pytest.mark.parametrize("access", MAIN)
def test_a_hold_without_a_statement_warns_once(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int], tmp_path: Path) -> None:
    log = tmp_path / "log"
    with log.open("w") as file, libraries.worker(LANGUAGES[access], {"REDIS_PORTS": str(redis_ports[0])}, file) as port:
        worker = connect(port=port)
        worker.ok("hold", "ordered", ORDERED, run.key + "2")
        worker.ok("exec", run.insert("checked"))
        worker.ok("end")
        for name in [REPORT, REPORT, IMPATIENT]:
            hold(worker, run, name)
            worker.ok("other", run.insert("without the claim") + " returning note")
            worker.ok("end")
        eventually("the last warning", lambda: message("nothing_checked", lock=IMPATIENT) in log.read_text())
    assert [log.read_text().count(message("nothing_checked", lock=name)) for name in [ORDERED, REPORT, IMPATIENT]] == [0, 1, 1]


@pytest.mark.parametrize(
    ("access", "guard"),
    [
        *((access, guard) for access in ["psycopg", "django", "asyncpg", "jdbc", "boot4", "rails"] for guard in ["triggers", "checked"]),
        *(pytest.param(access, "checked", marks=pytest.mark.on_mysql) for access in ["pymysql", "django-mysqlclient", "jdbc-mariadb", "rails-mysql"]),
    ],
)
def test_a_second_hold_does_not_wait_for_its_own_transaction(worker: Session, run: Run) -> None:
    for _ in range(2):
        worker.ok("begin")
        hold(worker, run)
        worker.ok("exec", run.insert("first"))
        worker.ok("end")
        worker.ok("query", "select 'between the holds'")
        assert message("own_transaction", lock=REPORT) in worker.expect("error", "hold", "redis", REPORT, run.key)
        assert not run.is_locked()
        worker.ok("commit")
    assert len(run.rows()) == 2


@pytest.mark.parametrize("access", ["psycopg", "jdbc", "rails"])
def test_a_second_hold_works_if_no_trigger_has_locked_the_key(worker: Session, run: Run) -> None:
    worker.ok("begin")
    hold(worker, run)
    worker.ok("query", "select 'read'")
    worker.ok("end")
    assert run.is_current(hold(worker, run))


@pytest.mark.parametrize("guard", EVERY_GUARD[1:])
@pytest.mark.parametrize("access", ["pgx", "node-pg"])
def test_a_library_that_cannot_tell_whose_transaction_it_is_warns(
    connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int], tmp_path: Path
) -> None:
    """The take waits for the transaction, and then fails. With the last release's libraries, it terminates the transaction."""
    log = tmp_path / "log"
    with log.open("w") as file, libraries.worker(LANGUAGES[access], {"REDIS_PORTS": str(redis_ports[0])}, file) as port:
        worker = connect(port=port)
        for name in [REPORT, REPORT, IMPATIENT]:
            worker.ok("begin")
            hold(worker, run, name)
            worker.ok("exec", run.insert(name))
            worker.ok("end")
            if name == REPORT:
                worker.ok("commit")
        if RELEASE:
            hold(worker, run, IMPATIENT)
            worker.ok("end")
            worker.expect("error", "commit")
        else:
            assert message("busy_key", lock=IMPATIENT) in worker.expect("busy", "hold", "redis", IMPATIENT, run.key)
            worker.ok("commit")
    assert run.notes() == [REPORT, REPORT, *([] if RELEASE else [IMPATIENT])]
    assert [log.read_text().count(message("left_open", lock=name)) for name in [REPORT, IMPATIENT]] == [0, 1]
