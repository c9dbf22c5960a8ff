"""A hold does not wait for the application's pool, and reports that it has fenced nothing."""

from pathlib import Path

import pytest
from libraries import Libraries
from servers import eventually
from session import EVERY_SERVER, IMPATIENT, LANGUAGES, MAIN, ORDERED, REPORT, Run, message
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.unreleased, pytest.mark.parametrize("route", ["direct"])]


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
