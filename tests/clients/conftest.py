"""The servers and workers are shared by all tests. Each test has a key of its own."""

import functools
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import psycopg
import pytest
import servers
from harm import Harm
from libraries import ALL, RELEASE, Libraries
from servers import boundary
from session import (
    IMPATIENT,
    LANGUAGES,
    LEADER,
    MAIN,
    MYSQL_LANGUAGES,
    MYSQL_MAIN,
    OBSERVED,
    ORDERED,
    REPORT,
    TESTED,
    WORKER_OF,
    MySqlRun,
    Run,
    Session,
)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "core_with_variations: a basic scenario, which `make test-clients VARIANT=core` varies too")
    config.addinivalue_line("markers", "core: like `everywhere`, and `make test-clients VARIANT=core` runs it")
    config.addinivalue_line("markers", "everywhere: `make test-clients` runs it with each single variation of README.md")
    config.addinivalue_line("markers", "triggers: it does not run on a guard without triggers")
    config.addinivalue_line("markers", "slow: it runs only with CLIENTS_ALL")
    config.addinivalue_line("markers", "on_mysql: it uses MySQL, although it is not in test_mysql.py")
    config.addinivalue_line("markers", "harmed_by_release(*prefixes, reason): with CLIENTS_RELEASE, it must find harm in these workers, by default in all")


def parameter(item: pytest.Item, name: str) -> str | None:
    return item.callspec.params.get(name) if hasattr(item, "callspec") else None


def is_selected(item: pytest.Item) -> bool:
    """The rule of README.md. A value that a test names itself is no variation."""
    marks = {mark.name for mark in item.iter_markers()}
    access, route, is_checked = parameter(item, "access"), parameter(item, "route"), parameter(item, "guard") == "checked"
    if (is_checked and "triggers" in marks) or (route == "pgbouncer" and access in MYSQL_LANGUAGES):
        return False
    if ALL or "slow" in marks:
        return ALL
    named = {name for mark in item.iter_markers("parametrize") for name in ("access", "route", "guard") if name in mark.args[0]}
    variations = {
        "access": access not in (None, *MAIN, *MYSQL_MAIN),
        "route": route == "pgbouncer",
        "guard": item.path.name in (("test_scenarios.py", "test_mysql.py") if is_checked else ("test_differential.py",)),
    }
    count = sum(is_varied for name, is_varied in variations.items() if name not in named)
    if "core_with_variations" not in marks and item.config.getoption("markexpr") == "core":
        return count == 0
    return count <= (1 if marks & {"core", "everywhere"} else 0)


def expect_harm_of_release(item: pytest.Item) -> None:
    for mark in item.iter_markers("harmed_by_release"):
        if WORKER_OF[parameter(item, "access")].startswith(mark.args or ""):
            item.add_marker(pytest.mark.xfail(reason=f"in the last release, {mark.kwargs['reason']}", raises=Harm, strict=True))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item)])
    items[:] = filter(is_selected, items)
    if RELEASE:
        for item in items:
            expect_harm_of_release(item)


@pytest.fixture(scope="session")
def directory() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="fencedlock-clients-") as name:
        # As root, the servers run as another user.
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture(scope="session")
def libraries(directory: Path) -> Libraries:
    return Libraries(directory)


@pytest.fixture(scope="session")
def postgres(directory: Path) -> Iterator[servers.Postgres]:
    with servers.postgres(directory) as server:
        yield server


@contextmanager
def scenarios_database(postgres: servers.Postgres, name: str) -> Iterator[psycopg.Connection]:
    postgres.create(name)
    with postgres.connect(name) as connection:
        connection.execute((Path(__file__).parent / "schema.sql").read_text())
        yield connection


@pytest.fixture(scope="session")
def database(postgres: servers.Postgres) -> Iterator[psycopg.Connection]:
    with scenarios_database(postgres, "scenarios") as connection:
        for lock, patience, flag in [(REPORT, "2m", "--database-epochs"), (IMPATIENT, "1s", "--database-epochs"), (ORDERED, "2m", "--external-lock")]:
            tables = [{"schema": "public", "name": "items"}]
            postgres.guard("scenarios", boundary("Postgres", lock, sharedTables=tables, writerRoles=["shop"], sharedWith=["shop"], patience=patience), flag)
        yield connection


@pytest.fixture(scope="session")
def checked_database(postgres: servers.Postgres) -> Iterator[psycopg.Connection]:
    with scenarios_database(postgres, "checked") as connection:
        for lock, patience in [(REPORT, "2m"), (IMPATIENT, "1s")]:
            postgres.guard("checked", boundary("Postgres", lock, transactions={}, writerRoles=["shop"], patience=patience))
        postgres.guard("checked", boundary("Postgres", OBSERVED, "Observe", transactions={}, writerRoles=["shop"]))
        servers.install_for_tests(postgres.url("checked", "postgres"), TESTED)
        yield connection


@pytest.fixture(scope="session")
def mysql(directory: Path) -> Iterator[servers.MySql]:
    with servers.mysql(directory) as server:
        server.script((Path(__file__).parent / "schema-mysql.sql").read_text())
        for lock, tables in [(REPORT, ["items", "counters"]), (IMPATIENT, ["items"]), (LEADER, ["counters"])]:
            manifest = boundary("MySQL", lock, sharedTables=[{"schema": "shop", "name": table} for table in tables], writerUsers=["shop"], sharedWith=["shop"])
            server.install(manifest) if lock == LEADER else server.guard(lock, manifest)
        yield server


@pytest.fixture(scope="session")
def checked_mysql(directory: Path) -> Iterator[servers.MySql]:
    """A lock's name is unique within a server, so these guards need one of their own."""
    (directory / "checked").mkdir()
    with servers.mysql(directory / "checked") as server:
        server.script((Path(__file__).parent / "schema-mysql.sql").read_text())
        server.guard(REPORT, boundary("MySQL", REPORT, transactions={}, writerUsers=["shop"]))
        server.guard(IMPATIENT, boundary("MySQL", IMPATIENT, transactions={}, writerUsers=["shop"], patience="1s"))
        server.guard(OBSERVED, boundary("MySQL", OBSERVED, "Observe", transactions={}, writerUsers=["shop"]))
        server.install_for_tests(TESTED)
        yield server


@pytest.fixture(scope="session")
def pgbouncer(directory: Path, postgres: servers.Postgres) -> Iterator[int]:
    with servers.pgbouncer(directory, postgres) as port:
        yield port


@pytest.fixture(scope="session")
def redis_ports(directory: Path) -> Iterator[list[int]]:
    with ExitStack() as stack:
        yield [stack.enter_context(servers.redis_server(directory)) for _ in range(3)]


@pytest.fixture(scope="session")
def worker_port(libraries: Libraries, redis_ports: list[int]) -> Iterator[Callable[[str], int]]:
    with ExitStack() as stack:
        yield functools.cache(lambda language: stack.enter_context(libraries.worker(language, {"REDIS_PORTS": ",".join(map(str, redis_ports))})))


@pytest.fixture
def guard() -> str:
    """The kind of guard: "triggers", or "checked" for guards with `transactions` and no tables."""
    return "triggers"


@pytest.fixture
def run(request: pytest.FixtureRequest, guard: str, redis_ports: list[int]) -> Run:
    prefix = "checked_" if guard == "checked" else ""
    if parameter(request.node, "access") in MYSQL_LANGUAGES:
        return MySqlRun(request.getfixturevalue(f"{prefix}mysql"), redis_ports)
    return Run(request.getfixturevalue(f"{prefix}database"), redis_ports)


@pytest.fixture(params=LANGUAGES)
def access(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(params=["direct", "pgbouncer"])
def route(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def connect(request: pytest.FixtureRequest, access: str, route: str, run: Run, worker_port: Callable[[str], int]) -> Iterator[Callable[..., Session]]:
    """Opens sessions. With `single`, the pool and PgBouncer each have one connection."""
    server_port = request.getfixturevalue("pgbouncer") if route == "pgbouncer" else run.port
    with ExitStack() as stack:

        def open_session(single: bool = False, port: int | None = None, database: str | None = None) -> Session:
            session = stack.enter_context(closing(Session(port or worker_port(WORKER_OF[access]))))
            if route == "pgbouncer" and single:
                database = "checked_single" if run.is_checked else "single"
            session.ok("open", access, server_port, database or run.database_name, 1 if single else 3, route)
            return session

        yield open_session


@pytest.fixture
def start_worker(access: str, libraries: Libraries, redis_ports: list[int], tmp_path: Path) -> Iterator[Callable[..., int]]:
    """Starts a worker with these variables, and returns its port. Its warnings go to the file `log` in `tmp_path`."""
    with ExitStack() as stack:

        def start(**variables: str) -> int:
            log = stack.enter_context((tmp_path / "log").open("w"))
            return stack.enter_context(libraries.worker(WORKER_OF[access], variables | {"REDIS_PORTS": str(redis_ports[0])}, log))

        yield start


@pytest.fixture
def worker(connect: Callable[..., Session]) -> Session:
    return connect()
