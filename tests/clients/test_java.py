"""The cases for Java's own API. They are the public methods of workers/java/*Cases.java, and print their stack traces to the worker's standard error."""

import itertools
import re
from collections.abc import Callable
from contextlib import closing

import pytest
from libraries import ALL, RELEASE, WORKERS, Libraries
from session import EVERY_GUARD, WORKER_OF, MySqlRun, Run, Session, newer

# It needs a process that has not logged the warning yet.
WARNING = "LockCases.inANewProcessTheWarningWaitsForTheFlush"


def cases(*classes: str) -> list[str]:
    """The cases of the worker under test, which may be that of a release."""
    files = [WORKERS / f"java/{name}.java" for name in classes]
    sources = {file.stem: file.read_text() for file in files if file.exists() or not RELEASE}
    found = [f"{name}.{method}" for name, source in sources.items() for method in re.findall(r"^    public void (\w+)\(\)", source, re.MULTILINE)]
    return [case for case in found if case != WARNING]


def stacks(*default: tuple[str, str]) -> pytest.MarkDecorator:
    """Each driver with each guard. Only the given pairs run without CLIENTS_ALL."""

    def marks(access: str, guard: str) -> list[pytest.MarkDecorator]:
        return ([] if access == "jdbc" else [pytest.mark.on_mysql]) + ([] if (access, guard) in default else [pytest.mark.slow])

    pairs = itertools.product(["jdbc", "jdbc-mariadb", "jdbc-mysql"], ["triggers", "checked"])
    return pytest.mark.parametrize(("access", "guard"), [pytest.param(*pair, marks=marks(*pair)) for pair in pairs])


@pytest.fixture
def run_case(access: str, run: Run, worker_port: Callable[[str], int]) -> Callable[..., None]:
    def run_on(case: str, port: int | None = None) -> None:
        server = (run.server.port, "shop") if isinstance(run, MySqlRun) else (run.database.info.port, run.database.info.dbname)
        with closing(Session(port or worker_port(WORKER_OF[access]))) as session:
            session.ok("case", access, *server, run.key, "direct", *case.split("."))

    return run_on


@stacks(("jdbc", "triggers"), ("jdbc-mariadb", "checked"))
@pytest.mark.parametrize("case", cases("TransactionCases", "JdbcCases"))
def test_jdbc(run_case: Callable[..., None], case: str) -> None:
    run_case(case)


@pytest.mark.parametrize("guard", ["checked"])
@pytest.mark.parametrize(
    ("access", "case"),
    [
        *(("jdbc", case) for case in cases("CheckedCases") if ".onMySql" not in case),
        *(
            pytest.param(access, case, marks=[pytest.mark.on_mysql, *marks])
            for access, marks in [("jdbc-mariadb", []), ("jdbc-mysql", [pytest.mark.slow])]
            for case in cases("CheckedCases")
            if ".onPostgres" not in case
        ),
    ],
)
def test_without_triggers(run_case: Callable[..., None], case: str) -> None:
    run_case(case)


@pytest.mark.parametrize("case", cases("LockCases"))
@pytest.mark.parametrize("access", ["jdbc"])
def test_locks(run_case: Callable[..., None], case: str) -> None:
    run_case(case)


@newer("lack these calls")
@pytest.mark.parametrize(("access", "guard"), [("jdbc", "checked")])
@pytest.mark.parametrize("case", cases("EndingCases", "PipelineCases"))
def test_endings_and_pipelines(run_case: Callable[..., None], case: str) -> None:
    run_case(case)


@newer("lack these cases")
@stacks(("jdbc", "checked"), ("jdbc-mariadb", "checked"))
@pytest.mark.parametrize("case", cases("ThreadCases"))
def test_threads(run_case: Callable[..., None], case: str) -> None:
    run_case(case)


@newer("lack these calls")
@pytest.mark.parametrize(("access", "guard"), [("jdbc", "checked")])
@pytest.mark.parametrize("case", cases("StarterCases"))
@pytest.mark.parametrize("worker_name", ["spring4", *(["spring3"] if ALL else [])])
def test_the_starter_and_flyway(run_case: Callable[..., None], worker_port: Callable[[str], int], worker_name: str, case: str) -> None:
    run_case(case, worker_port(worker_name))


@pytest.mark.parametrize("access", ["jdbc"])
def test_the_warning(run_case: Callable[..., None], libraries: Libraries) -> None:
    with libraries.worker("java", {}) as port:
        run_case(WARNING, port)


@stacks(("jdbc", "checked"))
@pytest.mark.parametrize("case", cases("JtaCases"))
def test_jta(run_case: Callable[..., None], worker_port: Callable[[str], int], case: str) -> None:
    """Only the starter's worker has Hibernate and a transaction manager."""
    run_case(case, worker_port("spring4"))


@pytest.mark.slow
@pytest.mark.parametrize("guard", EVERY_GUARD)
@pytest.mark.parametrize("case", cases("TransactionCases", "JdbcCases", "LockCases"))
@pytest.mark.parametrize("access", ["jdbc-older"])
def test_older_libraries(run_case: Callable[..., None], case: str) -> None:
    run_case(case)
