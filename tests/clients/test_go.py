"""The calls that only the Go library has. Most of the tests are in Go, beside the worker."""

import functools
import os
import re
from pathlib import Path

import pytest
import servers
from languages import go, go_oldest
from libraries import Libraries
from session import EVERY_GUARD, REPORT, MySqlRun, Run, Session, message, newer

pytestmark = pytest.mark.parametrize("route", ["direct"])
# The first words of the names of each integration's tests.
GROUPS = {"pgx": "Any|Pgx|Locks", "sql": "Any|Stdlib", "sql-pq": "Any|Pq", "sql-mysql": "Any|MySQL"}
CHECKED_GROUPS = {
    "pgx": "CheckedAny|CheckedPostgres|CheckedPgx",
    "sql": "CheckedAny|CheckedPostgres",
    "sql-pq": "CheckedAny|CheckedPostgres",
    "sql-mysql": "CheckedAny|CheckedMySQL",
}
CASES = [
    pytest.param(access + suffix, marks=marks + [pytest.mark.on_mysql] * (access == "sql-mysql"))
    for suffix, marks in [("", []), ("-oldest", [pytest.mark.slow])]
    for access in GROUPS
]


@functools.cache
def compiled_tests(libraries: Libraries, is_oldest: bool) -> Path:
    module = (go_oldest if is_oldest else go).worker_module(libraries)
    return go.build(module, "tests", "test", "-c", "-vet=off")


@pytest.mark.parametrize("guard", EVERY_GUARD)
@pytest.mark.parametrize("access", CASES)
def test_the_go_tests(access: str, route: str, guard: str, run: Run, libraries: Libraries, redis_ports: list[int]) -> None:
    name = access.removesuffix("-oldest")
    groups = f"{GROUPS[name]}|{CHECKED_GROUPS[name]}" if guard == "checked" else GROUPS[name]
    port, database = (run.server.port, "shop") if isinstance(run, MySqlRun) else (run.database.info.port, run.database.info.dbname)
    environment = os.environ | {"ACCESS": name, "PORT": str(port), "DATABASE": database, "REDIS_PORT": str(redis_ports[0]), "FENCEDLOCK_FENCING": ""}
    output = servers.run(compiled_tests(libraries, name != access), "-test.v", "-test.run", f"^Test({groups})", env=environment)
    assert set(re.findall(f"--- PASS: Test({groups})", output)) == set(groups.split("|"))


@pytest.mark.slow
def test_every_package_works_at_the_oldest_versions(route: str) -> None:
    output = servers.run("go", "test", "./...", cwd=servers.ROOT / "clients/go", env=os.environ | go.SETTINGS)
    assert re.search(rf"^ok\s+{go.MODULE}/lease", output, re.MULTILINE)


@pytest.mark.parametrize("access", ["pgx"])
def test_the_application_switches_fencing_off(worker: Session, run: Run) -> None:
    worker.ok("set-fencing", "false")
    assert message("invalid_setting", value="false") in worker.expect("error", "hold", "redis", REPORT, run.key)
    worker.ok("set-fencing", "off")
    assert message("off_refused", lock=REPORT) in worker.expect("error", "hold", "redis", REPORT, run.key)
    assert (worker.ok("hold", "redis", "test/unguarded", run.key), run.is_locked()) == ("", True)


@newer("do not call begin_checked")
@pytest.mark.on_mysql
@pytest.mark.parametrize("guard", ["checked"])
@pytest.mark.parametrize("access", ["sql-mysql"])
def test_a_second_pool_tells_an_outdated_guard_from_none(worker: Session, run: MySqlRun) -> None:
    """The pool has issued no claim, so its server need not have a guard."""
    worker.ok("claim", run.take().encode().hex())
    with run.without_routines("begin_checked", "commit_checked"):
        assert "the guard is outdated" in worker.expect("error", "exec", run.insert("outdated"))
    with run.without_routines("begin_checked", "commit_checked", "enter"):
        worker.ok("exec", run.insert("unguarded"))
    assert run.notes() == ["unguarded"]
