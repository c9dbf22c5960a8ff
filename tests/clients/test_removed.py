"""A guard that was removed without --purge lets holds go on, and each process says that they are not fenced."""

import uuid
from collections.abc import Callable
from pathlib import Path

import fixtures
import pytest
from servers import Postgres, boundary, eventually, remove_guard
from session import MySqlRun, Run, message, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.parametrize("route", ["direct"]), newer("do not report a removed guard")]
guard = fixtures.checked_guard
access = fixtures.every_server


def install_guard(run: Run, postgres: Postgres, name: str) -> str:
    """Returns the URL of the database's administrator."""
    if isinstance(run, MySqlRun):
        run.server.guard(name, boundary("MySQL", name, transactions={}, writerUsers=["shop"]))
        return run.server.admin_url()
    postgres.guard("checked", boundary("Postgres", name, transactions={}, writerRoles=["shop"]))
    return postgres.url("checked", "postgres")


def test_a_removed_guard_is_reported_once(connect: Connect, run: Run, postgres: Postgres, start_worker: Callable[..., int], tmp_path: Path) -> None:
    name = f"test/removed-{uuid.uuid4().hex[:8]}"
    url, worker = install_guard(run, postgres, name), connect(port=start_worker())

    def work() -> None:
        hold(worker, run, name)
        worker.ok("exec", run.insert("work"))
        worker.ok("end")

    def warnings() -> int:
        return (tmp_path / "log").read_text().count(message("removed_guard", lock=name))

    work()
    assert warnings() == 0

    remove_guard(url, name)
    work()
    work()
    assert (eventually("the warning", warnings), run.notes()) == (1, ["work"] * 3)
