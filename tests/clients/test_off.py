"""FENCEDLOCK_FENCING=off keeps the application's lock on any database, unless the lock has an enforcing guard there."""

import functools
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import fixtures
import pytest
import servers
import test_scenarios as shared
from libraries import Libraries
from servers import ROOT, MySql, Postgres, eventually
from session import EMBEDDED_LANGUAGES, EVERY_SERVER, LANGUAGES, MAIN, MYSQL_LANGUAGES, MYSQL_MAIN, PROTOCOL, REPORT, WORKER_OF, Run, Session, message, newer

OFF = {"FENCEDLOCK_FENCING": "off"}
# The database NAME has a guard for the lock test/NAME, which admits writes without a claim.
MODES = {"enforced": "Enforce", "observed": "Observe", "opened": "Enforce", "disguised": "Enforce"}
Open = Callable[..., Session]
with_embedded = pytest.mark.parametrize("access", [*EVERY_SERVER, *EMBEDDED_LANGUAGES])

access = fixtures.every_server


def boundary(kind: str, name: str, schema: str, writer: str) -> str:
    writers = {"writerRoles" if kind == "Postgres" else "writerUsers": [writer], "sharedWith": [writer]}
    return servers.boundary(kind, f"test/{name}", MODES[name], sharedTables=[{"schema": schema, "name": "items"}], **writers)


@pytest.fixture(scope="module")
def postgres_port(postgres: Postgres) -> int:
    for name in ["plain", *MODES]:
        postgres.create(name)
        with postgres.connect(name) as connection:
            connection.execute("create table items (run text, note text)")
        if name in MODES:
            postgres.guard(name, boundary("Postgres", name, "public", "shop"))
    postgres.open_copy("opened")
    with postgres.connect("disguised", "postgres") as admin:
        for (definition,) in admin.execute("select pg_get_functiondef(oid) from pg_proc where proname ~ '_judge$'").fetchall():
            admin.execute(definition.replace("errcode = ", "errcode="))
    return postgres.port


@pytest.fixture(scope="module")
def mysql_port(mysql: MySql) -> int:
    for name in ["plain", "narrow", "visitor", "editor", "delegate", *MODES]:
        privileges = "select, insert" if name == "narrow" else "all"
        mysql.script(f"create user {name}; create schema {name}; create table {name}.items (run text, note text); grant {privileges} on {name}.* to {name}")
        if name in MODES:
            mysql.install(boundary("MySQL", name, name, name), "--database-epochs")
    mysql.script("""
        grant insert on enforced.items to visitor;
        grant insert (run) on enforced.items to editor;
        create role worker; grant insert on enforced.items to worker; grant execute on fencedlock.* to worker;
        create role tester; grant select on plain.* to tester;
        grant worker to delegate; grant tester to plain;
        grant select on fencedlock.* to opened, disguised;
        insert into fencedlock.openings select id, now() from fencedlock.guards where lock_name = 'test/opened';
        update fencedlock.guards set lock_name = 'test/other' where lock_name = 'test/disguised';""")
    for role, user in [("worker", "delegate"), ("tester", "plain")]:
        mysql.query(f"set default role {role} /*M! for */ /*!80000 to */ {user}")
    return mysql.port


@pytest.fixture(scope="module")
def off_worker(libraries: Libraries, redis_ports: list[int], directory: Path) -> Iterator[Callable[[str], int]]:
    def start(language: str) -> int:
        log = stack.enter_context((directory / f"off-{language}.log").open("w"))
        return stack.enter_context(libraries.worker(language, OFF | {"REDIS_PORTS": str(redis_ports[0])}, log))

    with ExitStack() as stack:
        yield functools.cache(start)


@pytest.fixture
def open_off(request: pytest.FixtureRequest, access: str, off_worker: Callable[[str], int]) -> Iterator[Open]:
    """Opens a session on a database, by default of the worker that has fencing off."""
    server = 0 if access in EMBEDDED_LANGUAGES else request.getfixturevalue("mysql_port" if access in MYSQL_LANGUAGES else "postgres_port")
    with ExitStack() as stack:

        def open_session(database: str, port: int | None = None) -> Session:
            session = stack.enter_context(closing(Session(port or off_worker(WORKER_OF[access]))))
            session.ok("open", access, server, database, 3, "direct")
            return session

        yield open_session


def count(worker: Session, run: Run) -> int:
    return int(worker.ok("query", f"select cast(count(*) as char(9)) from items where run = '{run.key}'"))


@with_embedded
def test_the_lock_is_kept_without_a_guard(open_off: Open, run: Run, access: str, directory: Path) -> None:
    first, second = open_off("plain"), open_off("plain")
    assert first.ok("hold", "redis", REPORT, run.key) == ""
    second.expect("busy", "hold", "redis", REPORT, run.key)
    first.reenter(REPORT, run.key)
    first.ok("exec", run.insert("re-entered"))
    first.ok("end")
    first.ok("extend")
    for ending in ["rollback", "commit"]:
        first.ok("begin")
        first.ok("hold", "redis", REPORT, run.key + "2")
        first.ok("exec", run.insert(ending))
        first.ok("end")
        first.ok(ending)
    assert (count(first, run), run.is_locked()) == (2, True)
    first.ok("end")
    assert not run.is_locked()
    log = directory / f"off-{WORKER_OF[access]}.log"
    assert eventually("the warning", lambda: log.read_text().count(message("off_warning"))) == 1


# The Node library sees only the transactions of node-postgres.
@pytest.mark.parametrize("access", [*MAIN, "django", *(access for access in EMBEDDED_LANGUAGES if not access.startswith("node"))])
def test_a_failed_release_fails_the_open_transaction(open_off: Open, run: Run) -> None:
    worker = open_off("plain")
    shared.stall_in_a_request(worker, run)
    assert count(worker, run) == 0


@with_embedded
def test_the_test_helper_needs_no_guard(open_off: Open, run: Run) -> None:
    worker = open_off("plain")
    worker.ok("lose", REPORT, run.key)
    worker.ok("hold", "redis", REPORT, run.key)
    worker.ok("begin")
    assert count(worker, run) == 0
    assert message("simulated_loss", lock=REPORT) in worker.lost("exec", run.insert("stale"))
    worker.ok("rollback")
    worker.lost("extend")
    worker.lost("fail", run.insert("stale"))
    worker.ok("hold", "redis", REPORT, run.key)
    worker.ok("exec", run.insert("second attempt"))
    worker.ok("lose-end")
    assert count(worker, run) == 1


@with_embedded
def test_fencing_is_never_switched_off_automatically(open_off: Open, run: Run, access: str, worker_port: Callable[[str], int]) -> None:
    worker = open_off("plain", worker_port(WORKER_OF[access]))
    worker.ok("exec", run.insert("outside a hold"))
    expected = message("unsupported_database", database="") if access in EMBEDDED_LANGUAGES else message("no_guard", lock=REPORT)
    assert expected in worker.expect("error", "hold", "redis", REPORT, run.key)
    assert (count(worker, run), run.is_locked()) == (1, False)


@pytest.mark.everywhere
def test_an_enforcing_guard_fails_the_hold(open_off: Open, run: Run) -> None:
    worker = open_off("enforced")
    refusal = message("off_refused", lock="test/enforced")
    assert refusal in worker.expect("error", "hold", "redis", "test/enforced", run.key)
    assert not run.is_locked()
    worker.ok("begin")
    worker.ok("exec", run.insert("before"))
    assert refusal in worker.expect("error", "hold", "redis", "test/enforced", run.key)
    worker.ok("exec", run.insert("after"))
    worker.ok("commit")
    assert count(worker, run) == 2, "the caller's transaction survives"


def test_a_former_owner_writes_if_the_check_misses_the_guard(open_off: Open, run: Run) -> None:
    """The defect twin: this guard enforces, but was altered so that the check does not recognise it."""
    former, current = open_off("disguised"), open_off("disguised")
    former.ok("hold", "redis", "test/disguised", run.key)
    run.expire()
    current.ok("hold", "redis", "test/disguised", run.key)
    former.ok("exec", run.insert("stale"))
    assert count(current, run) == 1


@pytest.mark.parametrize(("guard", "route"), [("checked", "direct")])
def test_a_guard_without_triggers_fails_the_hold(connect: Open, run: Run, access: str, off_worker: Callable[[str], int]) -> None:
    worker = connect(port=off_worker(WORKER_OF[access]))
    assert message("off_refused", lock=REPORT) in worker.expect("error", "hold", "redis", REPORT, run.key)


@pytest.mark.parametrize("name", ["observed", "opened"])
def test_a_guard_that_does_not_enforce_allows_the_hold(open_off: Open, run: Run, name: str) -> None:
    worker = open_off(name)
    worker.ok("hold", "redis", f"test/{name}", run.key)
    worker.ok("exec", run.insert("admitted"))
    assert (count(worker, run), run.is_locked()) == (1, True)


@pytest.mark.parametrize("access", MAIN)
def test_each_hold_asks_about_its_own_lock(open_off: Open, run: Run, postgres: Postgres) -> None:
    worker = open_off("enforced")
    worker.ok("hold", "redis", "test/enforce", run.key + "2")
    with postgres.connect("enforced") as owner:
        owner.execute("alter table items disable trigger user")
        try:
            worker.ok("hold", "redis", "test/enforced", run.key)
            worker.ok("end")
        finally:
            owner.execute("alter table items enable trigger user")
    assert message("off_refused", lock="test/enforced") in worker.expect("error", "hold", "redis", "test/enforced", run.key)


@pytest.mark.parametrize("access", MYSQL_MAIN)
@pytest.mark.parametrize(
    "user",
    [
        pytest.param("narrow", id="in its own schema"),
        pytest.param("visitor", id="in another schema"),
        pytest.param("editor", id="by column", marks=newer("miss privileges on single columns")),
        pytest.param("delegate", id="through a role", marks=newer("miss the privileges of a role")),
    ],
)
@pytest.mark.on_mysql
def test_a_user_who_writes_tables_whose_triggers_it_cannot_see_is_refused(open_off: Open, run: Run, user: str) -> None:
    assert message("off_refused", lock="test/enforced") in open_off(user).expect("error", "hold", "redis", "test/enforced", run.key)


@pytest.mark.parametrize(("access", "route"), [(access, "pgbouncer") for access in MAIN])
def test_an_ordered_lock_is_checked_too_and_behind_pgbouncer(connect: Open, run: Run, access: str, off_worker: Callable[[str], int]) -> None:
    worker = connect(port=off_worker(LANGUAGES[access]))
    assert message("off_refused", lock="test/ordered") in worker.expect("error", "hold", "ordered", "test/ordered", run.key)
    assert not run.is_locked()
    assert worker.ok("hold", "ordered", "test/unguarded", run.key) == ""
    assert run.is_locked()


@pytest.mark.parametrize(("access", "route"), [(access, "direct") for access in MAIN])
def test_the_claim_of_fencedlock_run_is_still_sent(connect: Open, run: Run, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    claim = run.take()
    with libraries.worker(LANGUAGES[access], OFF | {"FENCEDLOCK_CLAIM": claim, "REDIS_PORTS": str(redis_ports[0])}) as port:
        worker = connect(port=port)
        worker.ok("exec", run.insert("outside"))
        worker.ok("hold", "redis", "test/unguarded", run.key)
        worker.ok("exec", run.insert("inside"))
        run.take()
        worker.lost("exec", run.insert("stale"))
    assert run.rows() == [("outside", claim), ("inside", claim)]


def check_statements(server: str) -> list[str]:
    return ["\n".join(lines).replace("$1", "%s").replace("?", "%s") for lines in PROTOCOL["may_skip_fence"][server]]


def oldest_stored_keys() -> Path:
    """The folder of the oldest release that has stored guards with keys."""
    compat = ROOT / "tests/compat"
    folders = [compat / commit for commit in (compat / "releases.txt").read_text().split()]
    return next(folder for folder in folders if (folder / "demo/mariadb.sql").exists())


def test_the_check_recognises_the_released_guards_of_postgres(postgres: Postgres) -> None:
    release = oldest_stored_keys()
    postgres.create("released")
    servers.run("psql", "-v", "ON_ERROR_STOP=1", "-f", release / "roles.sql", "-f", release / "database.sql", postgres.url("released", "postgres"))
    (statement,) = check_statements("postgres")

    def answers() -> list[bool]:
        with postgres.connect("released") as stranger:
            return [stranger.execute(statement, [f"team-{release.name}/{lock}"]).fetchone()[0] for lock in ["import", "report", "missing"]]

    assert answers() == [False, True, True], "only the first lock's guard is in mode Enforce"
    postgres.open_copy("released")
    assert answers() == [True, True, True]


@pytest.mark.slow
def test_the_check_recognises_the_released_guard_of_mariadb(directory: Path) -> None:
    release = oldest_stored_keys() / "demo"
    (directory / "released").mkdir()
    with servers.mysql(directory / "released") as server:
        server.script("create user stock; create user web")
        # The binary rows of the dump do not matter here.
        server.script((release / "mariadb.sql").read_text(errors="replace") + (release / "mariadb-grants.sql").read_text() + "grant all on depot.* to shop")
        # The release has no table of opened guards, so only the second statement works.
        _, statement = check_statements("mysql")

        def answer(user: str, lock: str) -> int:
            with server.connect(user) as connection, connection.cursor() as cursor:
                cursor.execute("use depot")
                cursor.execute(statement, [lock])
                return cursor.fetchone()[0]

        assert [answer(user, "default/stock") for user in ["root", "shop", "stock", "web"]] == [0, 0, 0, 0]
        assert answer("shop", "default/other") == 1
